//! Runs a transcript against a session.

use std::collections::VecDeque;
use std::fmt::Write as _;
use std::time::Duration;

use bytes::Bytes;
use cassmail_mail::Moment;
use cassmail_wire::{
    ChannelBindings, CloseReason, ProtocolSession, Step, TlsParameters, TlsVersion,
};

use crate::batch::{Cut, InputBatch, batches};
use crate::failure::TranscriptFailure;
use crate::pattern::printable;
use crate::transcript::{Item, ScriptEntry, Side, Transcript};

type QuestionOf<S> = <<S as Scripted>::Session as ProtocolSession>::Question;
type AnswerOf<S> = <<S as Scripted>::Session as ProtocolSession>::Answer;
type NoteOf<S> = <<S as Scripted>::Session as ProtocolSession>::Note;

/// The environment of a session during a transcript: a handler with default answers.
pub trait Scripted: Sized {
    /// The side of the dialogue that the session has.
    const SIDE: Side = Side::Server;

    /// The session.
    type Session: ProtocolSession;

    /// Creates the environment and the session; `settings` are the words behind `@ with`.
    ///
    /// # Errors
    /// What is wrong with the settings.
    fn begin(settings: &[String]) -> Result<(Self, Self::Session), String>;

    /// The text of this question for `?:`.
    fn question_text(&mut self, question: &QuestionOf<Self>) -> String;

    /// The default answer, if the transcript gives none.
    fn usual_answer(&mut self, question: QuestionOf<Self>) -> AnswerOf<Self>;

    /// The answer with this text behind `!:`.
    ///
    /// # Errors
    /// What is wrong with the text.
    fn scripted_answer(
        &mut self,
        text: &str,
        question: QuestionOf<Self>,
    ) -> Result<AnswerOf<Self>, String>;

    /// Receives a piece of a message.
    fn body(&mut self, piece: Bytes);

    /// The text of this note for `N:`.
    fn note_text(&mut self, note: &NoteOf<Self>) -> String;
}

/// The result of every TLS handshake in transcripts, also with TLS from the first octet. Each
/// channel binding consists of equal octets.
pub fn tls_parameters() -> TlsParameters {
    TlsParameters {
        version: TlsVersion::Tls13,
        cipher: "TLS_AES_256_GCM_SHA384",
        server_name: None,
        bindings: ChannelBindings {
            exporter: Some([7; 32]),
            server_end_point: Some([9; 32].into()),
        },
        flaw: None,
        is_certificate_requested: false,
    }
}

/// Runs a transcript with one split of its input.
pub(crate) fn perform<S: Scripted>(
    transcript: &Transcript,
    cut: Cut,
) -> Result<Corrections, Box<TranscriptFailure>> {
    run::<S>(transcript, cut, Strictness::Check)
}

/// Runs a transcript as written and records what the lines of the session should be.
pub(crate) fn record<S: Scripted>(
    transcript: &Transcript,
) -> Result<Corrections, Box<TranscriptFailure>> {
    run::<S>(transcript, Cut::AsWritten, Strictness::Record)
}

/// Corrections to the lines of the session: new contents by line number, and lines to insert behind
/// a line.
#[derive(Debug, Default)]
pub(crate) struct Corrections {
    pub(crate) replaced: Vec<(usize, Option<String>)>,
    pub(crate) inserted: Vec<(usize, String)>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Strictness {
    Check,
    Record,
}

fn run<S: Scripted>(
    transcript: &Transcript,
    cut: Cut,
    strictness: Strictness,
) -> Result<Corrections, Box<TranscriptFailure>> {
    let (world, session) = S::begin(&transcript.settings).map_err(|what| {
        Box::new(TranscriptFailure {
            place: transcript.path.display().to_string(),
            run: cut.to_string(),
            what,
            before: Vec::new(),
        })
    })?;
    let mut performance = Performance::<S> {
        transcript,
        cut,
        strictness,
        world,
        session,
        now: Moment::default(),
        output: Vec::new(),
        expected: VecDeque::new(),
        notes: VecDeque::new(),
        waiting: WaitState::ForInput(None),
        log: Vec::new(),
        line: 0,
        corrections: Corrections::default(),
    };
    for batch in batches(transcript, cut) {
        performance.play(&batch)?;
    }
    performance.finish()?;
    Ok(performance.corrections)
}

/// What the session waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum WaitState {
    ForInput(Option<Moment>),
    ForTls,
    Closed(CloseReason),
}

struct Performance<'a, S: Scripted> {
    transcript: &'a Transcript,
    cut: Cut,
    strictness: Strictness,
    world: S,
    session: S::Session,
    now: Moment,
    /// Output of the session that no line has matched yet.
    output: Vec<u8>,
    expected: VecDeque<&'a ScriptEntry>,
    notes: VecDeque<String>,
    waiting: WaitState,
    log: Vec<String>,
    /// The current line of the file.
    line: usize,
    corrections: Corrections,
}

type Played = Result<(), Box<TranscriptFailure>>;

impl<'a, S: Scripted> Performance<'a, S> {
    fn play(&mut self, batch: &InputBatch<'a>) -> Played {
        let is_note = |entry: &&ScriptEntry| matches!(entry.item, Item::Note(_));
        let (notes, others): (Vec<_>, Vec<_>) = batch.expected.iter().copied().partition(is_note);
        self.expected = others.into();
        self.expected
            .retain(|entry| !matches!(entry.item, Item::Never(_)));
        if let Some(act) = batch.act {
            self.line = act.line;
            self.log.push(act.text.clone());
            self.act(act)?;
        } else if self.line == 0 {
            self.tick_and_settle()?;
        }
        self.feed(batch)?;
        self.nothing_is_missing()?;
        self.notes_came(&notes)
    }

    fn act(&mut self, act: &ScriptEntry) -> Played {
        match &act.item {
            Item::Wait(time) => self.wait(*time),
            Item::Tls if self.waiting == WaitState::ForTls => {
                self.session.tick(self.now);
                self.session.tls_started(tls_parameters());
                self.settle()
            }
            Item::Tls => self.fail("the session has not asked for TLS"),
            Item::Close => {
                self.session.tick(self.now);
                self.session.peer_closed();
                self.settle()
            }
            Item::Stop => {
                self.session.tick(self.now);
                self.session.stop();
                self.settle()
            }
            Item::Changed => {
                self.session.tick(self.now);
                self.session.changed();
                self.settle()
            }
            Item::Load(load) => {
                self.session.tick(self.now);
                self.session.load_changed(*load);
                self.settle()
            }
            Item::Closed(word) => self.has_closed(word.as_deref()),
            _ => Ok(()),
        }
    }

    fn has_closed(&mut self, word: Option<&str>) -> Played {
        let WaitState::Closed(reason) = self.waiting else {
            return self.fail("the session has not closed");
        };
        match word {
            Some(word) if word != reason.as_str() => {
                let what = format!("it closed with the reason {}", reason.as_str());
                self.fail(&what)
            }
            _ => Ok(()),
        }
    }

    /// Lets time pass, and stops at every deadline on the way.
    fn wait(&mut self, time: Duration) -> Played {
        let end = self.now.after(time);
        while let WaitState::ForInput(Some(deadline)) = self.waiting
            && deadline > self.now
            && deadline <= end
        {
            self.now = deadline;
            self.tick_and_settle()?;
        }
        self.now = end;
        self.tick_and_settle()
    }

    fn tick_and_settle(&mut self) -> Played {
        if matches!(self.waiting, WaitState::ForInput(_)) {
            self.session.tick(self.now);
            self.settle()?;
        }
        Ok(())
    }

    fn feed(&mut self, batch: &InputBatch<'a>) -> Played {
        for entry in &batch.inputs {
            self.log.push(entry.text.clone());
            self.line = entry.line;
        }
        if self.cut == Cut::AsWritten
            && !batch.input.is_empty()
            && !matches!(self.waiting, WaitState::ForInput(_))
        {
            return self.fail("the session takes no input here");
        }
        for piece in batch.pieces(self.cut) {
            // The driver discards input for a closed session, and input in clear behind STARTTLS.
            if matches!(self.waiting, WaitState::ForInput(_)) {
                self.session.tick(self.now);
                self.session.receive(piece);
                self.settle()?;
            }
        }
        Ok(())
    }

    /// Calls the session until it waits.
    fn settle(&mut self) -> Played {
        self.waiting = loop {
            let step = self.session.next(&mut self.output);
            self.take_lines()?;
            match step {
                Step::Flush => {}
                Step::Ask(question) => self.ask(question)?,
                Step::Body(piece) => self.world.body(piece),
                Step::Note(note) => {
                    let text = self.world.note_text(&note);
                    self.notes.push_back(text);
                }
                Step::StartTls => break WaitState::ForTls,
                // The moment has passed already, so the session continues at once.
                Step::Idle { until: Some(until) } if until <= self.now => {
                    self.session.tick(self.now);
                }
                Step::Idle { until } => break WaitState::ForInput(until),
                Step::Close(reason) => break WaitState::Closed(reason),
            }
        };
        Ok(())
    }

    fn ask(&mut self, question: QuestionOf<S>) -> Played {
        let text = self.world.question_text(&question);
        self.log.push(format!("   asked: {text}"));
        self.must_not_be_forbidden(&text)?;
        self.forget_replies_in_front_of(&text);
        if let Some(entry) = self.expected.front()
            && let Item::Question(pattern) = &entry.item
            && pattern.matches(&text)
        {
            self.line = entry.line;
            self.expected.pop_front();
        }
        let answer = match self.expected.front() {
            Some(entry) if let Item::Answer(text) = &entry.item => {
                self.line = entry.line;
                self.expected.pop_front();
                match self.world.scripted_answer(text, question) {
                    Ok(answer) => answer,
                    Err(what) => return self.fail(&what),
                }
            }
            _ => self.world.usual_answer(question),
        };
        self.session.tick(self.now);
        self.session.answer(answer);
        Ok(())
    }

    fn must_not_be_forbidden(&mut self, text: &str) -> Played {
        for entry in &self.transcript.entries {
            if let Item::Never(pattern) = &entry.item
                && pattern.matches(text)
            {
                self.line = entry.line;
                return self.fail(&format!("must not be asked:\n  {text}"));
            }
        }
        Ok(())
    }

    /// While recording: the session did not send the replies that the file has before this
    /// question.
    fn forget_replies_in_front_of(&mut self, question: &str) {
        let is_reply =
            |entry: &&ScriptEntry| matches!(entry.item, Item::Output(_) | Item::Reply(_));
        let next = self.expected.iter().find(|entry| !is_reply(entry));
        let is_next = next.is_some_and(
            |entry| matches!(&entry.item, Item::Question(pattern) if pattern.matches(question)),
        );
        while self.strictness == Strictness::Record
            && is_next
            && let Some(entry) = self.expected.pop_front_if(|entry| is_reply(&&**entry))
        {
            self.corrections.replaced.push((entry.line, None));
        }
    }

    /// Compares all complete lines that the session has sent.
    fn take_lines(&mut self) -> Played {
        while let Some(end) = self.output.windows(2).position(|pair| pair == b"\r\n") {
            let line = printable(&self.output[..end]);
            self.output.drain(..end + 2);
            self.log.push(format!("   came:  {line}"));
            self.take_line(&line)?;
        }
        Ok(())
    }

    fn take_line(&mut self, line: &str) -> Played {
        let Some(entry) = self.expected.front().copied() else {
            return self.differs(None, line);
        };
        let goes_on = match &entry.item {
            Item::Output(pattern) if pattern.matches(line) => false,
            Item::Reply(kind) if kind.matches(line) => kind.continues_after(line),
            _ => return self.differs(Some(entry), line),
        };
        self.line = entry.line;
        if !goes_on {
            self.expected.pop_front();
        }
        Ok(())
    }

    fn differs(&mut self, entry: Option<&'a ScriptEntry>, line: &str) -> Played {
        if self.strictness == Strictness::Check {
            self.line = entry.map_or(self.line, |entry| entry.line);
            let expected = entry.map_or("nothing", |entry| &entry.text).to_owned();
            return self.fail(&format!(
                "expected  {expected}\ncame      {}",
                S::SIDE.write_line(line)
            ));
        }
        match entry {
            Some(entry) if matches!(entry.item, Item::Output(_) | Item::Reply(_)) => {
                self.line = entry.line;
                self.expected.pop_front();
                let line = Some(S::SIDE.write_line(line));
                self.corrections.replaced.push((entry.line, line));
            }
            _ => self
                .corrections
                .inserted
                .push((self.line, S::SIDE.write_line(line))),
        }
        Ok(())
    }

    fn nothing_is_missing(&mut self) -> Played {
        while let Some(entry) = self.expected.pop_front() {
            let is_reply = matches!(entry.item, Item::Output(_) | Item::Reply(_));
            if self.strictness == Strictness::Record && is_reply {
                self.corrections.replaced.push((entry.line, None));
                continue;
            }
            self.line = entry.line;
            let rest = printable(&self.output);
            let mut what = format!("expected  {}\ncame      nothing", entry.text);
            if !rest.is_empty() {
                let _ = write!(what, " but this without a line end: {rest}");
            }
            return self.fail(&what);
        }
        Ok(())
    }

    fn notes_came(&mut self, expected: &[&ScriptEntry]) -> Played {
        for entry in expected {
            let Item::Note(pattern) = &entry.item else {
                continue;
            };
            let Some(found) = self.notes.iter().position(|note| pattern.matches(note)) else {
                self.line = entry.line;
                let what = format!("expected  {}\nnoted     {:?}", entry.text, self.notes);
                return self.fail(&what);
            };
            self.notes.drain(..=found);
        }
        if self.cut == Cut::AsWritten {
            self.notes.clear();
        }
        Ok(())
    }

    fn finish(&mut self) -> Played {
        let last = self.transcript.entries.last().map(|entry| &entry.item);
        let says_closed = matches!(last, Some(Item::Closed(_)));
        if let WaitState::Closed(reason) = self.waiting
            && !says_closed
        {
            let what = format!("the file ends without `@ closed {}`", reason.as_str());
            return self.fail(&what);
        }
        if !self.output.is_empty() {
            let what = format!("sent without a line end: {}", printable(&self.output));
            return self.fail(&what);
        }
        Ok(())
    }

    fn fail(&self, what: &str) -> Played {
        const MAX_SHOWN_LINES: usize = 12;
        let skipped = self.log.len().saturating_sub(MAX_SHOWN_LINES);
        Err(Box::new(TranscriptFailure {
            place: format!("{}:{}", self.transcript.path.display(), self.line),
            run: self.cut.to_string(),
            what: what.to_owned(),
            before: self.log[skipped..].to_vec(),
        }))
    }
}
