//! An IMAP client that sends random commands, and gives the responses to its view and the history.

use std::collections::BTreeSet;
use std::rc::Rc;

use super::client_view::{ClientView, FlagSet, flag_set};
use super::history::{Event, FLAGS, FlagWrite, Span};
use super::{Disturbance, World, text_of};
use crate::connection::{Imap, append};
use crate::node::PASSWORD;
use crate::reply::{Reply, Response, between, number_after};

/// Above this number of messages, clients stop copying.
const MAX_MESSAGES: usize = 30;

pub(super) struct Client {
    world: Rc<World>,
    number: usize,
    imap: Imap,
    state: State,
    view: ClientView,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Anonymous,
    LoggedIn,
    Examining,
    Selected,
}

/// The messages of a command.
struct Targets {
    /// `UID ` or nothing.
    prefix: &'static str,
    set: String,
    uids: Vec<u32>,
}

/// A command that has ended.
struct Exchange {
    reply: Reply,
    span: Span,
    /// The UIDs whose flags the responses have given.
    reported: BTreeSet<u32>,
}

impl Client {
    pub(super) async fn new(world: Rc<World>, number: usize) -> Self {
        let mut imap = world.node.connect().await;
        imap.after_answer = world.after_answer();
        Self {
            world,
            number,
            imap,
            state: State::Anonymous,
            view: ClientView::default(),
        }
    }

    /// Sends a random command, and sometimes a NOOP after it.
    pub(super) async fn act(&mut self) {
        let may_write = self.state == State::Selected;
        match (self.state, self.world.below(100)) {
            (State::Anonymous, _) => self.log_in().await,
            (State::LoggedIn, _) | (_, 0) => self.select().await,
            (_, 1) => *self = Self::new(Rc::clone(&self.world), self.number).await,
            (_, 2..4) => self.close().await,
            (_, 4..10) => self.poll().await,
            (_, 10..16) => self.idle().await,
            (_, 16..22) => self.search().await,
            (_, 22..30) => self.append().await,
            (_, 30..40) => self.fetch_text().await,
            (_, 40..45) if self.view.slots.len() < MAX_MESSAGES => self.copy("COPY").await,
            (_, 45..52) if may_write => self.copy("MOVE").await,
            (_, 52..60) if may_write => self.expunge().await,
            (_, 60..86) if may_write => self.store().await,
            _ => self.list().await,
        }

        // Otherwise the next listing would often hide a response that is missing.
        if self.state == State::Selected && self.world.once_in(4) {
            self.poll().await;
        }
    }

    /// Asserts that a NOOP brings the client up to date, once nothing else happens.
    pub(super) async fn finish(mut self) {
        if self.state == State::Anonymous {
            self.log_in().await;
        }
        if self.state == State::LoggedIn {
            self.select().await;
        }
        assert!(self.run("NOOP").await.reply.is_ok());

        let view = self.world.history.borrow().folder.latest();
        self.view.assert_agrees_with(&view);
        let listing = self.run("UID FETCH 1:* FLAGS").await;
        assert_eq!(listing.reported.len(), view.messages().len());
        self.view.assert_agrees_with(&view);
    }

    async fn log_in(&mut self) {
        if self
            .run(&format!("LOGIN bob {PASSWORD}"))
            .await
            .reply
            .is_ok()
        {
            self.state = State::LoggedIn;
        }
    }

    async fn select(&mut self) {
        let (command, state) = if self.world.once_in(5) {
            ("EXAMINE INBOX", State::Examining)
        } else {
            ("SELECT INBOX", State::Selected)
        };

        self.view = ClientView::default();
        let is_ok = self.run(command).await.reply.is_ok();
        self.state = if is_ok { state } else { State::LoggedIn };
    }

    async fn close(&mut self) {
        let Exchange { reply, span, .. } = self.run("CLOSE").await;
        assert_eq!(reply.lines(), [""; 0]);

        let is_acknowledged = reply.is_ok();
        if self.state == State::Selected {
            self.record(
                span,
                Event::Expunge {
                    uids: None,
                    is_acknowledged,
                },
            );
        }
        if is_acknowledged {
            self.state = State::LoggedIn;
        }
    }

    /// After a NOOP, all that the client remembers has to be current.
    async fn poll(&mut self) {
        let Exchange { reply, span, .. } = self.run("NOOP").await;
        if !reply.is_ok() {
            return;
        }

        for slot in &self.view.slots {
            if let Some((uid, flags)) = slot.uid.zip(slot.flags.clone()) {
                self.record(span, Event::StillListed { uid });
                self.record(span, Event::FlagsRead { uid, flags });
            }
        }
    }

    async fn idle(&mut self) {
        let begin = self.world.history.borrow_mut().tick();
        let mut output = self.imap.send("a IDLE\r\n").await;
        for _ in 0..self.world.below(6) {
            self.world.pause().await;
            output += &self.imap.send("").await;
        }
        output += &self.imap.send("DONE\r\n").await;
        self.take_reply("IDLE", begin, Reply::parse(&output));
    }

    async fn list(&mut self) {
        let prefix = if self.view.slots.is_empty() {
            "UID "
        } else {
            self.prefix()
        };
        let items = self
            .world
            .choose(&["UID", "UID FLAGS", "UID FLAGS RFC822.SIZE INTERNALDATE"]);
        let reply = self
            .run(&format!("{prefix}FETCH 1:* ({items})"))
            .await
            .reply;

        if reply.is_ok() && prefix.is_empty() {
            assert!(reply.count_lines_with(" FETCH ") > 0);
        }
    }

    async fn fetch_text(&mut self) {
        let Some(Targets { prefix, set, uids }) = self.targets() else {
            return self.list().await;
        };
        let item = self.world.choose(&["BODY[]", "BODY.PEEK[]"]);
        let command = format!("{prefix}FETCH {set} (UID RFC822.SIZE {item})");
        let Exchange { reply, span, .. } = self.run(&command).await;

        let with_text = reply
            .responses
            .iter()
            .filter(|response| !response.literals.is_empty());
        for response in with_text {
            let uid = number_after(&response.line, "UID ").unwrap();
            assert!(uids.contains(&uid));
            if item == "BODY[]" && self.state == State::Selected {
                let write = FlagWrite {
                    flag: "\\Seen",
                    is_set: true,
                    span,
                    is_acknowledged: reply.is_ok(),
                };
                self.world.history.borrow_mut().record_write(uid, write);
            }
        }

        if reply.is_temporary_bye() {
            *self = Self::new(Rc::clone(&self.world), self.number).await;
        }
    }

    async fn search(&mut self) {
        let prefix = self.prefix();
        let Exchange { reply, span, .. } = self.run(&format!("{prefix}SEARCH BODY odd")).await;
        assert_eq!(
            reply.count_lines_with("* SEARCH"),
            usize::from(reply.is_ok())
        );
        let lines = reply.lines();
        let Some(found) = lines.iter().find_map(|line| line.strip_prefix("* SEARCH")) else {
            return;
        };

        let found: Vec<u32> = found
            .split_whitespace()
            .map(|word| word.parse().unwrap())
            .collect();
        if prefix.is_empty() {
            for number in found {
                self.view.check_number(number as usize);
            }
        } else {
            self.record(span, Event::OddSizesFound { uids: found });
        }
    }

    async fn store(&mut self) {
        let Some(Targets { prefix, set, uids }) = self.targets() else {
            return self.list().await;
        };
        let sign = self.world.choose(&["+", "+", "-", ""]);
        let silent = self.world.choose(&["", ".SILENT"]);
        let names = self.flag_names();
        let command = format!("{prefix}STORE {set} {sign}FLAGS{silent} ({names})");
        let Exchange {
            reply,
            span,
            reported,
        } = self.run(&command).await;

        let named = flag_set(&names);
        let changed = FLAGS
            .into_iter()
            .filter(|flag| sign.is_empty() || named.contains(*flag));
        for flag in changed {
            let is_set = sign != "-" && named.contains(flag);
            for &uid in &uids {
                let is_acknowledged = reply.is_ok();
                let write = FlagWrite {
                    flag,
                    is_set,
                    span,
                    is_acknowledged,
                };
                self.world.history.borrow_mut().record_write(uid, write);

                // After a silent STORE, the client works out the flags itself.
                if is_acknowledged && !silent.is_empty() && !reported.contains(&uid) {
                    self.assume_flag(uid, flag, is_set);
                }
            }
        }
    }

    fn assume_flag(&mut self, uid: u32, flag: &str, is_set: bool) {
        let slot = self
            .view
            .slots
            .iter_mut()
            .find(|slot| slot.uid == Some(uid));
        match slot.and_then(|slot| slot.flags.as_mut()) {
            Some(flags) if is_set => flags.extend([flag.to_owned()]),
            Some(flags) => flags.retain(|name| name != flag),
            None => {}
        }
    }

    async fn append(&mut self) {
        let size = self.world.history.borrow_mut().new_size();
        let names = self.flag_names();
        let date = format!("01-Feb-{} 10:00:00 +0000", 1900 + size);
        let command = append(&format!("({names}) \"{date}\""), &text_of(size));
        let Exchange { reply, span, .. } = self.run(&command).await;

        let mut history = self.world.history.borrow_mut();
        if reply.is_ok() {
            history.note_accepted(size);
        }
        if let Some(code) = between(&reply.completion, "[APPENDUID ", "]") {
            let (validity, uid) = code.split_once(' ').unwrap();
            let uid = uid.parse().unwrap();
            history.check_constant(0, "UIDVALIDITY", validity);
            history.check_constant(uid, "date", &date);
            history.record(
                span,
                Event::Appended {
                    uid,
                    size,
                    flags: flag_set(&names),
                },
            );
        }
    }

    async fn expunge(&mut self) {
        let targets = self.targets().filter(|targets| !targets.prefix.is_empty());
        let command = match &targets {
            Some(targets) => format!("UID EXPUNGE {}", targets.set),
            None => "EXPUNGE".to_owned(),
        };
        let Exchange { reply, span, .. } = self.run(&command).await;

        let uids = targets.map(|targets| targets.uids);
        self.record(
            span,
            Event::Expunge {
                uids,
                is_acknowledged: reply.is_ok(),
            },
        );
    }

    async fn copy(&mut self, verb: &str) {
        let Some(Targets { prefix, set, uids }) = self.targets() else {
            return self.list().await;
        };
        let Exchange { reply, span, .. } = self.run(&format!("{prefix}{verb} {set} INBOX")).await;

        let is_move = verb == "MOVE";
        let lines = reply.lines().into_iter().chain([reply.completion.as_str()]);
        for code in lines.filter_map(|line| between(line, "[COPYUID ", "]")) {
            let sets: Vec<_> = code.split(' ').skip(1).map(expand).collect();
            assert_eq!(sets[0].len(), sets[1].len());
            for (&original, &copy) in sets[0].iter().zip(&sets[1]) {
                assert!(uids.contains(&original));
                self.record(
                    span,
                    Event::Copied {
                        original,
                        copy,
                        is_move,
                    },
                );
            }
        }

        if reply.completion.starts_with("NO [UNAVAILABLE]") {
            self.record(span, Event::CopyFailed);
        }
        if is_move {
            self.record(span, Event::MoveRequested { uids });
        }
    }

    fn prefix(&self) -> &'static str {
        self.world.choose(&["", "UID "])
    }

    fn flag_names(&self) -> String {
        let names: Vec<_> = FLAGS
            .into_iter()
            .filter(|_| self.world.once_in(3))
            .collect();
        names.join(" ")
    }

    /// Chooses some of the messages whose UIDs the client knows; none if it finds none.
    fn targets(&self) -> Option<Targets> {
        let slots = &self.view.slots;
        let is_chosen = |_: &_| self.world.below(slots.len()) < 3;
        let known = (1..)
            .zip(slots)
            .filter_map(|(number, slot)| Some((number, slot.uid?)));
        let (numbers, mut uids): (Vec<u32>, Vec<u32>) = known.filter(is_chosen).unzip();

        // A client may have learned a UID on another connection.
        let prefix = self.prefix();
        if !prefix.is_empty() && self.world.once_in(3) {
            uids.extend(self.world.history.borrow().last_uid());
        }

        let set = if prefix.is_empty() { &numbers } else { &uids };
        let set: Vec<_> = set.iter().map(u32::to_string).collect();
        (!set.is_empty()).then(|| Targets {
            prefix,
            set: set.join(","),
            uids,
        })
    }

    fn record(&self, span: Span, event: Event) {
        self.world.history.borrow_mut().record(span, event);
    }

    async fn run(&mut self, command: &str) -> Exchange {
        assert_eq!(self.imap.send("").await, "", "a response outside a command");
        let begin = self.world.history.borrow_mut().tick();
        let reply = self.imap.run(command).await;
        self.take_reply(command, begin, reply)
    }

    fn take_reply(&mut self, command: &str, begin: u64, reply: Reply) -> Exchange {
        let end = self.world.history.borrow_mut().tick();
        let number = self.number;
        let lines = reply.lines();
        let completion = &reply.completion;
        let entry = format!("{begin}-{end} #{number} {command:.70?} {lines:?} {completion}");
        self.world.history.borrow_mut().transcript.push(entry);

        let may_fail = self.world.disturbance == Disturbance::DelaysAndFaults;
        let is_text_lost = command.contains("[]") && reply.is_temporary_bye();
        let is_outage = may_fail && (is_text_lost || completion.starts_with("NO [UNAVAILABLE]"));
        let is_outdated = completion.starts_with("NO [EXPUNGEISSUED]");
        assert!(
            reply.is_ok() || is_outage || is_outdated,
            "{command}: {completion}"
        );

        // RFC 3501 7.4.1.
        let keeps_numbers = ["FETCH", "STORE", "SEARCH"]
            .iter()
            .any(|verb| command.starts_with(verb));
        let has_expunge = lines.iter().any(|line| line.ends_with(" EXPUNGE"));
        assert!(!(keeps_numbers && has_expunge), "EXPUNGE during {command}");

        // The flags of a removed message are those that the session remembers.
        let has_current_flags = !completion.contains("[EXPUNGEISSUED]");
        let span = Span { begin, end };
        let mut reported = BTreeSet::new();
        for response in &reply.responses {
            if let Some((uid, flags)) = self.take_response(response, span) {
                reported.insert(uid);
                if has_current_flags {
                    self.record(span, Event::FlagsRead { uid, flags });
                }
            }
        }
        Exchange {
            reply,
            span,
            reported,
        }
    }

    /// Returns the UID and the flags of a response that has flags of a message.
    fn take_response(&mut self, response: &Response, span: Span) -> Option<(u32, FlagSet)> {
        let line = response.line.as_str();
        let words: Vec<_> = line.split(' ').collect();
        let number = || words[1].parse().unwrap();

        match words[1..] {
            ["FLAGS", ..] => self.view.define_flags(line),
            ["OK", "[UIDNEXT", ..] => self.view.take_uid_next(number_after(line, "UIDNEXT ")?),
            ["OK", "[UIDVALIDITY", validity, ..] => {
                let mut history = self.world.history.borrow_mut();
                history.check_constant(0, "UIDVALIDITY", validity.trim_end_matches(']'));
            }
            [_, "EXISTS"] => self.view.take_exists(number()),
            [_, "EXPUNGE"] => {
                let uid = self.view.take_expunge(number())?;
                self.record(span, Event::ExpungeAnnounced { uid });
            }
            [_, "FETCH", ..] => {
                let (uid, flags) = self.view.take_fetch(number(), line);
                self.check_constants(uid, response);
                return Some((uid, flags?));
            }
            _ => {}
        }
        None
    }

    /// RFC 3501 2.3.1.1: a UID has one size, one date and one text.
    fn check_constants(&self, uid: u32, response: &Response) {
        let mut history = self.world.history.borrow_mut();
        if let Some(date) = between(&response.line, "INTERNALDATE \"", "\"") {
            history.check_constant(uid, "date", date);
        }
        if let Some(size) = number_after(&response.line, "RFC822.SIZE ") {
            history.check_constant(uid, "size", &size.to_string());
            assert!(response.literals.iter().all(|text| *text == text_of(size)));
        }
    }
}

/// The UIDs of a set in a response code, in their order.
fn expand(set: &str) -> Vec<u32> {
    let uids = set.split(',').flat_map(|range| {
        let (first, last) = range.split_once(':').unwrap_or((range, range));
        first.parse().unwrap()..=last.parse().unwrap()
    });
    uids.collect()
}
