//! Parses transcript files.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cassmail_wire::Load;

use crate::pattern::{Kind, Pattern};

/// The side of the dialogue that the session has. The transcript has both.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    /// The session sends the lines `C:` and receives those of the server.
    Client,
    /// The session sends the lines `S:` and receives those of the client.
    Server,
}

impl Side {
    /// A line that the session sends, as it is written in the file.
    pub(crate) fn write_line(self, line: &str) -> String {
        match self {
            Self::Client => format!("C: {line}"),
            Self::Server => format!("S: {line}"),
        }
    }

    /// The marker that a line would have if the session was the server.
    fn as_server(self, marker: &str) -> String {
        let exchanged = |letter| match (self, letter) {
            (Self::Client, 'C') => 'S',
            (Self::Client, 'S') => 'C',
            (_, letter) => letter,
        };
        marker.chars().map(exchanged).collect()
    }
}

/// A parsed transcript.
#[derive(Debug, Clone)]
pub struct Transcript {
    pub(crate) path: PathBuf,
    pub(crate) side: Side,
    pub(crate) source: String,
    pub(crate) about: Vec<String>,
    pub(crate) settings: Vec<String>,
    pub(crate) entries: Vec<ScriptEntry>,
}

/// Why a file is no transcript.
#[derive(Debug, thiserror::Error)]
pub enum ParseError {
    /// The file cannot be read.
    #[error("failed to read {path}")]
    Read {
        /// The file.
        path: PathBuf,
        /// Why.
        source: std::io::Error,
    },
    /// A line does not follow the format.
    #[error("{path}:{line}: {what}")]
    Line {
        /// The file.
        path: PathBuf,
        /// The line, counted from one.
        line: usize,
        /// What is wrong with it.
        what: String,
    },
}

/// A line of the file with a meaning.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ScriptEntry {
    /// Counted from one.
    pub(crate) line: usize,
    /// The text of the line.
    pub(crate) text: String,
    pub(crate) item: Item,
}

/// The meaning of a line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Item {
    /// The session receives this.
    Input(Vec<u8>),
    /// The session sends such a line.
    Output(Pattern),
    Reply(Kind),
    Question(Pattern),
    Never(Pattern),
    Answer(String),
    Note(Pattern),
    Wait(Duration),
    Tls,
    Close,
    Closed(Option<String>),
    Stop,
    /// The handler has news for the session.
    Changed,
    Load(Load),
}

impl Item {
    /// Whether later input has to wait for it.
    pub(crate) fn is_barrier(&self) -> bool {
        matches!(
            self,
            Self::Wait(_)
                | Self::Tls
                | Self::Close
                | Self::Closed(_)
                | Self::Stop
                | Self::Changed
                | Self::Load(_)
        )
    }
}

impl Transcript {
    /// Reads a file for a session with this side.
    pub fn read(path: &Path, side: Side) -> Result<Self, ParseError> {
        let source = std::fs::read_to_string(path).map_err(|source| ParseError::Read {
            path: path.to_owned(),
            source,
        })?;
        Self::parse(path, &source, side)
    }

    /// Parses the text of a file.
    pub fn parse(path: &Path, source: &str, side: Side) -> Result<Self, ParseError> {
        let mut transcript = Self {
            path: path.to_owned(),
            side,
            source: source.to_owned(),
            about: Vec::new(),
            settings: Vec::new(),
            entries: Vec::new(),
        };
        for (index, text) in source.lines().enumerate() {
            transcript
                .take_line(index + 1, text)
                .map_err(|what| ParseError::Line {
                    path: path.to_owned(),
                    line: index + 1,
                    what,
                })?;
        }
        if transcript.about.is_empty() {
            return Err(ParseError::Line {
                path: path.to_owned(),
                line: 1,
                what: "a transcript begins with a comment: what, which RFC section".to_owned(),
            });
        }
        Ok(transcript)
    }

    /// The file.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The comment at the top.
    pub fn about(&self) -> &[String] {
        &self.about
    }

    /// The words behind `@ with`.
    pub fn settings(&self) -> &[String] {
        &self.settings
    }

    /// Whether it can run against a real socket. Questions and notes are not visible there and are
    /// skipped.
    pub fn is_live(&self) -> bool {
        self.not_live_because().is_none()
    }

    /// Why it cannot run against a real socket, in words: its session is a client, or it answers
    /// for the handler, changes the time or stops the process.
    pub fn not_live_because(&self) -> Option<&'static str> {
        if self.side == Side::Client {
            return Some("its session is a client");
        }
        self.entries.iter().find_map(|entry| match entry.item {
            Item::Answer(_) => Some("it answers for the handler"),
            Item::Wait(_) => Some("it turns the clock"),
            Item::Stop => Some("it stops the process"),
            Item::Changed => Some("it needs another session"),
            Item::Load(_) => Some("it loads the process"),
            _ => None,
        })
    }

    /// What the session receives, in one piece.
    pub fn input(&self) -> Vec<u8> {
        let said = self.entries.iter().filter_map(|entry| match &entry.item {
            Item::Input(bytes) => Some(bytes.as_slice()),
            _ => None,
        });
        said.flatten().copied().collect()
    }

    /// What the session receives, split where it sends something.
    pub fn turns(&self) -> Vec<Vec<u8>> {
        let mut turns = vec![Vec::new()];
        for entry in &self.entries {
            match (&entry.item, turns.last_mut()) {
                (Item::Input(bytes), Some(turn)) => turn.extend_from_slice(bytes),
                (Item::Output(_) | Item::Reply(_), Some(turn)) if !turn.is_empty() => {
                    turns.push(Vec::new());
                }
                _ => {}
            }
        }
        turns.retain(|turn| !turn.is_empty());
        turns
    }

    /// Whether TLS starts during the dialogue.
    pub fn starts_tls(&self) -> bool {
        self.entries.iter().any(|entry| entry.item == Item::Tls)
    }

    /// The questions that it expects, in its order, if their first word is `verb`.
    pub fn questions<'a>(&'a self, verb: &'a str) -> impl Iterator<Item = &'a Pattern> {
        let questions = self.entries.iter().filter_map(|entry| match &entry.item {
            Item::Question(pattern) => Some(pattern),
            _ => None,
        });
        questions.filter(move |pattern| pattern.begins_with(verb))
    }

    /// Whether it forbids a question.
    pub fn forbids(&self, question: &str) -> bool {
        self.entries
            .iter()
            .any(|entry| matches!(&entry.item, Item::Never(pattern) if pattern.matches(question)))
    }

    fn take_line(&mut self, line: usize, text: &str) -> Result<(), String> {
        if let Some(comment) = text.strip_prefix('#') {
            if self.entries.is_empty() {
                self.about.push(comment.trim().to_owned());
            }
            return Ok(());
        }
        if text.is_empty() {
            return Ok(());
        }
        let (marker, rest) = text.split_at_checked(2).unwrap_or((text, ""));
        let rest = rest.strip_prefix(' ').unwrap_or(rest);
        if marker == "@ "
            && let Some(words) = rest.strip_prefix("with ")
        {
            let words = words.split_whitespace().map(str::to_owned);
            self.settings.extend(words);
            return Ok(());
        }
        let item = parse_item(&self.side.as_server(marker), rest)?;
        self.entries.push(ScriptEntry {
            line,
            text: text.to_owned(),
            item,
        });
        Ok(())
    }
}

/// Parses a line with the marker that it has if the session is the server.
fn parse_item(marker: &str, rest: &str) -> Result<Item, String> {
    let pattern = || Pattern(rest.to_owned());
    Ok(match marker {
        "C:" => Item::Input([rest.as_bytes(), b"\r\n"].concat()),
        "C=" => Item::Input(unquote(rest)?),
        "C*" => Item::Input(repeated(rest)?),
        "S:" => Item::Output(pattern()),
        "S~" => Item::Reply(Kind::from_word(rest).ok_or("no such class of replies")?),
        "?:" => Item::Question(pattern()),
        "?!" => Item::Never(pattern()),
        "!:" => Item::Answer(rest.to_owned()),
        "N:" => Item::Note(pattern()),
        "@ " => act(rest)?,
        _ => return Err("a line begins with C: C= C* S: S~ ?: ?! !: N: @ or #".to_owned()),
    })
}

fn act(rest: &str) -> Result<Item, String> {
    let (word, argument) = rest.split_once(' ').unwrap_or((rest, ""));
    Ok(match word {
        "wait" => Item::Wait(duration(argument).ok_or("a duration is 10ms, 10s, 10m or 10h")?),
        "tls" => Item::Tls,
        "close" => Item::Close,
        "closed" => Item::Closed((!argument.is_empty()).then(|| argument.to_owned())),
        "stop" => Item::Stop,
        "changed" => Item::Changed,
        "load" => Item::Load(load(argument).ok_or("a load is usual, high or full")?),
        _ => return Err("an act is with, wait, tls, close, closed, stop or load".to_owned()),
    })
}

fn load(word: &str) -> Option<Load> {
    Some(match word {
        "usual" => Load::Usual,
        "high" => Load::High,
        "full" => Load::Full,
        _ => return None,
    })
}

fn duration(text: &str) -> Option<Duration> {
    let digits = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let count: u64 = digits.parse().ok()?;
    let seconds = match &text[digits.len()..] {
        "ms" => return Some(Duration::from_millis(count)),
        "s" => Some(count),
        "m" => count.checked_mul(60),
        "h" => count.checked_mul(3600),
        _ => None,
    };
    seconds.map(Duration::from_secs)
}

/// Bytes that `C*` may repeat, at most: more than any message, and less than the memory of any
/// machine.
const MAX_REPEATED_SIZE: usize = 256 * 1024 * 1024;

fn repeated(rest: &str) -> Result<Vec<u8>, String> {
    let (count, text) = rest
        .split_once(' ')
        .ok_or("C* has a number and a text in quotes")?;
    let count: usize = count.parse().map_err(|_| "C* begins with a number")?;
    let text = unquote(text)?;
    match text.len().checked_mul(count) {
        Some(octets) if octets <= MAX_REPEATED_SIZE => Ok(text.repeat(count)),
        _ => Err("C* says more than 256 MiB".to_owned()),
    }
}

fn unquote(text: &str) -> Result<Vec<u8>, String> {
    let inner = text
        .strip_prefix('"')
        .and_then(|text| text.strip_suffix('"'))
        .ok_or("exact bytes stand in quotes")?;
    let mut bytes = Vec::with_capacity(inner.len());
    let mut rest = inner.as_bytes();
    while let Some((&byte, after)) = rest.split_first() {
        rest = after;
        if byte != b'\\' {
            bytes.push(byte);
            continue;
        }
        let (byte, after) = unescape(rest).ok_or("escapes are \\r \\n \\t \\0 \\\\ \\\" \\xHH")?;
        bytes.push(byte);
        rest = after;
    }
    Ok(bytes)
}

fn unescape(rest: &[u8]) -> Option<(u8, &[u8])> {
    let (&letter, after) = rest.split_first()?;
    let byte = match letter {
        b'r' => b'\r',
        b'n' => b'\n',
        b't' => b'\t',
        b'0' => 0,
        b'\\' | b'"' => letter,
        b'x' => {
            let (digits, after) = after.split_at_checked(2)?;
            // The number parser would accept a sign, which is no digit.
            let digits = std::str::from_utf8(digits).ok()?.trim_start_matches('+');
            let byte = u8::from_str_radix(digits, 16).ok()?;
            return (digits.len() == 2).then_some((byte, after));
        }
        _ => return None,
    };
    Some((byte, after))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(source: &str) -> Result<Transcript, ParseError> {
        Transcript::parse(Path::new("test.txt"), source, Side::Server)
    }

    fn items(source: &str) -> Vec<Item> {
        let transcript = parse(&format!("# test\n{source}")).unwrap();
        transcript.entries.into_iter().map(|e| e.item).collect()
    }

    #[test]
    fn every_marker_has_its_meaning() {
        let pattern = |text: &str| Pattern(text.to_owned());
        assert_eq!(
            items("S: 220 *\nC: NOOP\nC:\nS~ done\n?: a\n!: b\nN: c\n@ wait 5m\n@ closed quit"),
            [
                Item::Output(pattern("220 *")),
                Item::Input(b"NOOP\r\n".to_vec()),
                Item::Input(b"\r\n".to_vec()),
                Item::Reply(Kind::Done),
                Item::Question(pattern("a")),
                Item::Answer("b".to_owned()),
                Item::Note(pattern("c")),
                Item::Wait(Duration::from_mins(5)),
                Item::Closed(Some("quit".to_owned())),
            ]
        );
    }

    #[test]
    fn the_lines_of_the_server_are_the_input_of_a_client() {
        let source = "# test\nS: 220 x\nS= \"y\"\nC: EHLO *\n";
        let transcript = Transcript::parse(Path::new("test.txt"), source, Side::Client).unwrap();
        assert_eq!(transcript.input(), b"220 x\r\ny");
        let last = transcript.entries.last().map(|entry| &entry.item);
        assert_eq!(last, Some(&Item::Output(Pattern("EHLO *".to_owned()))));
    }

    #[test]
    fn exact_bytes_are_unescaped_and_repeated() {
        assert_eq!(
            items(r#"C= "a\r\n\x00\\\"""#),
            [Item::Input(b"a\r\n\0\\\"".to_vec())]
        );
        assert_eq!(items(r#"C* 3 "x\n""#), [Item::Input(b"x\nx\nx\n".to_vec())]);
    }

    #[test]
    fn a_turn_is_what_the_client_says_between_two_replies() {
        let source = "# test\nS: 220 x\nC: A\nC: B\nS: 250 a\nS: 250 b\nC= \"c\"\n@ close\n";
        let transcript = parse(source).unwrap();
        assert_eq!(transcript.turns(), [b"A\r\nB\r\n".to_vec(), b"c".to_vec()]);
        assert!(!transcript.starts_tls());
    }

    #[test]
    fn numbers_that_are_too_large_are_refused() {
        for line in [
            "C* 18446744073709551615 \"xx\"",
            "C* 9999999999999 \"x\"",
            "@ wait 18446744073709551615h",
            "C= \"\\x+1\"",
        ] {
            assert!(parse(&format!("# test\n{line}\n")).is_err(), "{line}");
        }
    }

    #[test]
    fn errors_name_file_and_line() {
        let error = parse("# test\nX: what\n").unwrap_err().to_string();
        assert!(error.starts_with("test.txt:2: a line begins"), "{error}");
        assert!(parse("C: NOOP\n").is_err());
    }

    #[test]
    fn scripted_answers_time_and_shutdown_prevent_a_live_run() {
        for (source, live) in [
            ("# t\nS: 220 *\nC: QUIT\n@ closed\n", true),
            ("# t\n?: x\nN: y\n?! z\n", true),
            ("# t\n!: x\n", false),
            ("# t\n@ wait 1s\n", false),
            ("# t\n@ stop\n", false),
            ("# t\n@ load high\n", false),
            ("# t\n@ tls\n", true),
        ] {
            assert_eq!(parse(source).unwrap().is_live(), live, "{source}");
        }
    }
}
