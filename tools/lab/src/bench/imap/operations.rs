//! The operations that are compared: their commands, and the answers that are right.

use std::ops::RangeInclusive;

use anyhow::{Context as _, Result, ensure};
use cassmail_testbed::{
    Conversation, FetchedItems, ImapConnection, ImapValue, Responses, fetched_items,
};

use super::mail::{BODY_WORD, Mail, SUBJECT_WORD};
use super::server::{announced_count, log_in, open_inbox};

/// The owner of the mailbox.
pub(super) const USER: &str = "user1@example.org";

/// The folder to which messages are moved. Between two turns it is empty.
const TARGET: &str = "Projects";

/// The fields that Thunderbird asks for.
const FIELDS: &str = "From To Cc Bcc Subject Date Message-ID Priority X-Priority References \
    Newsgroups In-Reply-To Content-Type Reply-To";

/// One row of the table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Operation {
    Login,
    LoginWithFlags,
    Status,
    Noop,
    Flag,
    HeaderFields,
    Structures,
    Texts,
    Sort,
    SearchSubjects,
    SearchBodies,
    Append,
    MoveOne,
    MoveMany,
}

/// The INBOX of [`USER`] on one server.
#[derive(Debug, Clone, Copy)]
pub(super) struct Inbox {
    pub(super) port: u16,
    /// Between two turns, it has [`Mail`] 1 to this number.
    pub(super) messages: u32,
    /// How many of the newest messages are fetched or moved at once.
    pub(super) selection: u32,
}

/// Runs one operation several times.
pub(super) struct Turn {
    operation: Operation,
    inbox: Inbox,
    repetitions: u32,
    /// None for an operation that logs in.
    session: Option<ImapConnection>,
    answers: Vec<Responses>,
}

impl Operation {
    /// Those that change UIDs come last, so that no server loses what it has cached.
    pub(super) const ALL: [Self; 14] = [
        Self::Login,
        Self::LoginWithFlags,
        Self::Status,
        Self::Noop,
        Self::Flag,
        Self::HeaderFields,
        Self::Structures,
        Self::Texts,
        Self::Sort,
        Self::SearchSubjects,
        Self::SearchBodies,
        Self::Append,
        Self::MoveOne,
        Self::MoveMany,
    ];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Login => "login",
            Self::LoginWithFlags => "login, SELECT, all flags",
            Self::Status => "STATUS",
            Self::Noop => "NOOP",
            Self::Flag => "one flag",
            Self::HeaderFields => "header fields of 1,000",
            Self::Structures => "ENVELOPE, BODYSTRUCTURE of 1,000",
            Self::Texts => "text of 1,000",
            Self::Sort => "SORT by date",
            Self::SearchSubjects => "SEARCH in subjects",
            Self::SearchBodies => "SEARCH in bodies",
            Self::Append => "APPEND",
            Self::MoveOne => "MOVE of 1",
            Self::MoveMany => "MOVE of 1,000",
        }
    }

    /// How often a turn repeats it, so that the server's other work matters little.
    pub(super) fn repetitions(self) -> u32 {
        match self {
            Self::Status | Self::Noop | Self::Flag | Self::Append => 100,
            Self::Login | Self::MoveOne => 50,
            Self::HeaderFields | Self::Structures => 10,
            Self::LoginWithFlags | Self::Texts | Self::Sort | Self::SearchSubjects => 3,
            Self::SearchBodies | Self::MoveMany => 1,
        }
    }
}

impl Inbox {
    /// Delivers the messages to an empty mailbox of cassmail, and sets their flags.
    pub(super) fn fill_by_smtp(self, smtp: u16) -> Result<()> {
        let mut sender = Conversation::open(smtp)?;
        for mail in self.all() {
            // No line begins with a dot.
            let reply = sender.offer_to(USER, mail.text().as_bytes())?;
            ensure!(reply.starts_with("250"), "{reply}");
        }

        let mut session = open_inbox(self.port, USER)?;
        session.command(format!("CREATE {TARGET}"))?;
        let seen: Vec<_> = self.all().filter(|mail| mail.is_seen()).collect();
        for portion in seen.chunks(1000) {
            let numbers: Vec<_> = portion.iter().map(|mail| mail.0.to_string()).collect();
            session.command(format!(
                "STORE {} +FLAGS.SILENT (\\Seen)",
                numbers.join(",")
            ))?;
        }
        Ok(())
    }

    /// Uploads the messages to an empty mailbox of Dovecot, many in each command (RFC 3502).
    pub(super) fn fill_by_imap(self) -> Result<()> {
        let mut session = log_in(self.port, USER)?;
        session.command(format!("CREATE {TARGET}"))?;
        for portion in Vec::from_iter(self.all()).chunks(200) {
            session.command(append_command(portion))?;
        }
        session.command("LOGOUT")?;
        Ok(())
    }

    fn all(self) -> impl Iterator<Item = Mail> {
        (1..=self.messages).map(Mail)
    }

    /// The sequence numbers of the newest messages.
    fn newest(self, count: u32) -> RangeInclusive<u32> {
        self.messages - count + 1..=self.messages
    }
}

impl Turn {
    /// Opens the session that the operation needs.
    pub(super) fn prepare(operation: Operation, inbox: Inbox, repetitions: u32) -> Result<Self> {
        let session = match operation {
            Operation::Login | Operation::LoginWithFlags => None,
            Operation::Status => Some(log_in(inbox.port, USER)?),
            _ => Some(open_inbox(inbox.port, USER)?),
        };
        Ok(Self {
            operation,
            inbox,
            repetitions,
            session,
            answers: Vec::new(),
        })
    }

    /// Does what is measured.
    pub(super) fn run(&mut self) -> Result<()> {
        for repetition in 0..self.repetitions {
            let commands = self.commands(repetition);
            let answer = match &mut self.session {
                Some(session) => run_all(session, &commands)?,
                None => run_all(&mut log_in(self.inbox.port, USER)?, &commands)?,
            };
            self.answers.push(answer);
        }
        Ok(())
    }

    /// Checks the answers, and leaves the mailbox as it was.
    pub(super) fn finish(mut self) -> Result<()> {
        for (repetition, answer) in (0..).zip(&self.answers) {
            let name = self.operation.name();
            let checked = self.check(repetition, answer);
            checked.with_context(|| format!("wrong answer to {name}"))?;
        }

        let commands = self.undoing_commands();
        if let Some(session) = &mut self.session {
            run_all(session, &commands)?;
            let count = announced_count(&session.command("EXAMINE INBOX")?);
            ensure!(count == Some(self.inbox.messages), "INBOX has {count:?}");
            session.command("LOGOUT")?;
        }
        Ok(())
    }

    fn commands(&self, repetition: u32) -> Vec<String> {
        let last = self.inbox.messages;
        let first = *self.inbox.newest(self.inbox.selection).start();

        let command = match self.operation {
            Operation::Login => "LOGOUT".to_owned(),
            Operation::LoginWithFlags => {
                let commands = ["SELECT INBOX", "UID FETCH 1:* (FLAGS)", "LOGOUT"];
                return commands.map(str::to_owned).into();
            }
            Operation::Status => "STATUS INBOX (MESSAGES UNSEEN UIDNEXT)".to_owned(),
            Operation::Noop => "NOOP".to_owned(),
            Operation::Flag => {
                let sign = if repetition.is_multiple_of(2) {
                    '+'
                } else {
                    '-'
                };
                format!("STORE {} {sign}FLAGS (\\Flagged)", last / 2)
            }
            Operation::HeaderFields => format!(
                "FETCH {first}:* (UID RFC822.SIZE FLAGS BODY.PEEK[HEADER.FIELDS ({FIELDS})])"
            ),
            Operation::Structures => format!("FETCH {first}:* (ENVELOPE BODYSTRUCTURE)"),
            Operation::Texts => format!("FETCH {first}:* (BODY.PEEK[])"),
            Operation::Sort => "SORT (REVERSE DATE) UTF-8 ALL".to_owned(),
            Operation::SearchSubjects => format!("SEARCH SUBJECT {SUBJECT_WORD}"),
            Operation::SearchBodies => format!("SEARCH BODY {BODY_WORD}"),
            Operation::Append => append_command(&[Mail(last + 1 + repetition)]),
            // The next message gets this number, so they keep their order.
            Operation::MoveOne => {
                let oldest = *self.inbox.newest(self.repetitions).start();
                format!("MOVE {oldest} {TARGET}")
            }
            Operation::MoveMany => format!("MOVE {first}:* {TARGET}"),
        };
        vec![command]
    }

    fn undoing_commands(&self) -> Vec<String> {
        let last = self.inbox.messages;
        match self.operation {
            Operation::Flag => vec![format!("STORE {} -FLAGS (\\Flagged)", last / 2)],
            Operation::Append => vec![
                format!("STORE {}:* +FLAGS (\\Deleted)", last + 1),
                "EXPUNGE".to_owned(),
            ],
            Operation::MoveOne | Operation::MoveMany => {
                vec![format!("SELECT {TARGET}"), "MOVE 1:* INBOX".to_owned()]
            }
            _ => Vec::new(),
        }
    }

    fn check(&self, repetition: u32, answer: &Responses) -> Result<()> {
        let inbox = self.inbox;
        let selected = inbox.newest(inbox.selection).map(Mail);

        let is_right = match self.operation {
            Operation::Login => answer.iter().any(|line| line.starts_with(b"* BYE")),
            Operation::LoginWithFlags => fetches_all(answer, inbox.all(), |mail, items| {
                has_flag(items, "\\Seen") == mail.is_seen()
            }),
            Operation::Status => {
                let unseen = inbox.all().filter(|mail| !mail.is_seen()).count();
                let line = String::from_utf8_lossy(&answer.concat()).replace(')', " ");
                line.contains(&format!("MESSAGES {} ", inbox.messages))
                    && line.contains(&format!("UNSEEN {unseen} "))
            }
            Operation::Noop => answer.is_empty(),
            Operation::Flag => fetches_all(answer, [Mail(inbox.messages / 2)], |_, items| {
                has_flag(items, "\\Flagged") == repetition.is_multiple_of(2)
            }),
            Operation::HeaderFields => fetches_all(answer, selected, has_fields),
            Operation::Structures => fetches_all(answer, selected, has_structure),
            Operation::Texts => fetches_all(answer, selected, |mail, items| {
                // A delivery puts its trace fields in front.
                items["BODY[]"].bytes().ends_with(mail.text().as_bytes())
            }),
            Operation::Sort => {
                let mut sorted: Vec<_> = inbox.all().collect();
                sorted.sort_by_cached_key(|mail| std::cmp::Reverse(mail.sent_at()));
                lists(answer, "SORT", sorted)
            }
            Operation::SearchSubjects => {
                let found = inbox.all().filter(|mail| mail.has_subject_word());
                lists(answer, "SEARCH", found)
            }
            Operation::SearchBodies => {
                let found = inbox.all().filter(|mail| mail.has_body_word());
                lists(answer, "SEARCH", found)
            }
            Operation::Append => announced_count(answer) == Some(inbox.messages + 1 + repetition),
            Operation::MoveOne => expunges(answer) == 1,
            Operation::MoveMany => expunges(answer) == inbox.selection as usize,
        };

        ensure!(is_right, "it begins with {}", beginning(answer));
        Ok(())
    }
}

fn append_command(messages: &[Mail]) -> String {
    let with_flags = |mail: &Mail| {
        let flags = if mail.is_seen() { "\\Seen" } else { "" };
        let text = mail.text();
        format!("({flags}) {{{}+}}\r\n{text}", text.len())
    };
    let messages: Vec<_> = messages.iter().map(with_flags).collect();
    format!("APPEND INBOX {}", messages.join(" "))
}

fn run_all(session: &mut ImapConnection, commands: &[String]) -> Result<Responses> {
    let mut responses = Vec::new();
    for command in commands {
        let answer = session.command(command);
        responses.extend(answer.with_context(|| format!("{command:.60}"))?);
    }
    Ok(responses)
}

/// Whether an answer has one FETCH for each of these messages, with items that are right for it.
fn fetches_all(
    answer: &Responses,
    messages: impl IntoIterator<Item = Mail>,
    is_right: impl Fn(Mail, &FetchedItems) -> bool,
) -> bool {
    let fetched = fetched_items(answer);
    let messages = Vec::from_iter(messages);
    let mut pairs = messages.iter().zip(&fetched);
    fetched.len() == messages.len() && pairs.all(|(&mail, items)| is_right(mail, items))
}

fn has_flag(items: &FetchedItems, name: &str) -> bool {
    let mut flags = items["FLAGS"].list().iter();
    flags.any(|flag| flag.bytes() == name.as_bytes())
}

fn has_fields(mail: Mail, items: &FetchedItems) -> bool {
    let section = items.iter().find(|(name, _)| name.starts_with("BODY["));
    let fields = section.map_or_default(|(_, fields)| fields.text());
    fields.contains(&format!("Subject: {}\r\n", mail.subject()))
        && !fields.contains("Received:")
        && items["RFC822.SIZE"].number() >= mail.text().len()
}

fn has_structure(mail: Mail, items: &FetchedItems) -> bool {
    let is_part = |value: &&ImapValue| matches!(value, ImapValue::List(_));
    let parts = items["BODYSTRUCTURE"].list().iter().take_while(is_part);
    items["ENVELOPE"].list()[1].text() == mail.subject()
        && parts.count() == mail.parts().unwrap_or(0)
}

/// Whether an answer has a response with this name and the numbers of these messages.
fn lists(answer: &Responses, name: &str, messages: impl IntoIterator<Item = Mail>) -> bool {
    let mut words = vec!["*".to_owned(), name.to_owned()];
    words.extend(messages.into_iter().map(|mail| mail.0.to_string()));
    answer.contains(&(words.join(" ") + "\r\n").into_bytes())
}

fn expunges(answer: &Responses) -> usize {
    let is_expunge = |line: &&Vec<u8>| line.ends_with(b" EXPUNGE\r\n");
    answer.iter().filter(is_expunge).count()
}

fn beginning(answer: &Responses) -> String {
    let bytes: Vec<u8> = answer.iter().flatten().copied().take(300).collect();
    bytes.escape_ascii().to_string()
}
