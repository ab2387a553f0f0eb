//! Writes responses (RFC 3501 7). Text of users and of messages goes only through
//! [`Output::string`], so it cannot leave its string.

mod completion;
mod structure;
mod text;

use std::fmt::Write as _;

use cassmail_mail::{FolderName, InternalDate, Uid};
use cassmail_wire::ConnectionRefusal;

pub(crate) use self::completion::{Completion, Status};
pub(crate) use self::structure::Extensions;
pub(crate) use self::text::Text;
use crate::command::{MONTHS, utc};

/// Stands for NUL, which no literal may contain (RFC 3501 4.3.1). Sizes and offsets stay the same.
const NUL_REPLACEMENT: u8 = 0x80;

/// The output of a session.
pub(crate) struct Output<'a> {
    bytes: &'a mut Vec<u8>,
    limit: usize,
}

impl<'a> Output<'a> {
    /// Appends to `bytes`, which have to be sent when there are `limit` of them.
    pub(crate) fn new(bytes: &'a mut Vec<u8>, limit: usize) -> Self {
        Self { bytes, limit }
    }

    /// Whether a command has to pause until the output is sent.
    pub(crate) fn is_full(&self) -> bool {
        self.bytes.len() >= self.limit
    }

    /// Writes words of the protocol.
    pub(crate) fn text(&mut self, text: impl Text) -> &mut Self {
        text.write_to(self.bytes);
        self
    }

    /// Writes a line of the protocol.
    pub(crate) fn line(&mut self, text: impl Text) {
        self.text(text).end_line();
    }

    pub(crate) fn end_line(&mut self) {
        self.bytes.extend_from_slice(b"\r\n");
    }

    /// Writes a quoted string, or a literal if the string has bytes that quotes cannot have.
    pub(crate) fn string(&mut self, string: &[u8]) -> &mut Self {
        // Without an early end, this is one pass of vector instructions.
        let is_plain = |byte: u8| matches!(byte, b' '..=b'~') && byte != b'"' && byte != b'\\';
        if string.iter().fold(true, |all, &byte| all & is_plain(byte)) {
            self.bytes.push(b'"');
            self.bytes.extend_from_slice(string);
            return self.text("\"");
        }

        let is_quotable = |byte: &u8| byte.is_ascii() && !b"\0\r\n".contains(byte);
        if !string.iter().all(is_quotable) {
            self.begin_literal(string.len() as u64);
            self.literal_data(string);
            return self;
        }

        self.bytes.push(b'"');
        for &byte in string {
            if byte == b'"' || byte == b'\\' {
                self.bytes.push(b'\\');
            }
            self.bytes.push(byte);
        }
        self.bytes.push(b'"');
        self
    }

    /// Writes the name of a folder in modified UTF-7 (RFC 3501 5.1.3).
    pub(crate) fn folder_name(&mut self, name: &FolderName) -> &mut Self {
        let encoded = name.to_utf7();
        let is_word = encoded.bytes().all(|byte| byte.is_ascii_alphanumeric());
        if is_word && !encoded.eq_ignore_ascii_case("NIL") {
            self.text(encoded)
        } else {
            self.string(encoded.as_bytes())
        }
    }

    /// Writes a string, or NIL.
    pub(crate) fn nstring(&mut self, string: Option<&[u8]>) -> &mut Self {
        match string {
            Some(string) => self.string(string),
            None => self.text("NIL"),
        }
    }

    /// Announces a literal. Exactly this many bytes have to follow.
    pub(crate) fn begin_literal(&mut self, size: u64) {
        self.text("{").text(size).line("}");
    }

    /// Writes bytes of a literal.
    pub(crate) fn literal_data(&mut self, data: &[u8]) {
        if memchr::memchr(0, data).is_none() {
            self.bytes.extend_from_slice(data);
        } else {
            let replace = |&byte| if byte == 0 { NUL_REPLACEMENT } else { byte };
            self.bytes.extend(data.iter().map(replace));
        }
    }

    /// Writes the value of INTERNALDATE.
    pub(crate) fn date_time(&mut self, date: InternalDate) -> &mut Self {
        let time = utc(date);
        let month = usize::from(time.month().unsigned_abs()).saturating_sub(1);
        self.text(format_args!(
            "\"{:02}-{}-{:04} {:02}:{:02}:{:02} +0000\"",
            time.day(),
            MONTHS.get(month).copied().unwrap_or_default(),
            time.year(),
            time.hour(),
            time.minute(),
            time.second()
        ))
    }
}

/// UIDs as a set such as `2,4:7`, in their order (RFC 4315 4).
pub(crate) fn uid_set(uids: impl Iterator<Item = Uid>) -> String {
    let uids: Vec<_> = uids.collect();
    let mut set = String::new();
    for run in uids.chunk_by(|uid, next| uid.successor() == Some(*next)) {
        let _ = match run {
            [only] => write!(set, "{only},"),
            [first, .., last] => write!(set, "{first}:{last},"),
            [] => Ok(()),
        };
    }
    set.pop();
    set
}

/// The greeting for a connection that is closed at once (RFC 3501 7.1.5).
pub fn connection_refused(why: ConnectionRefusal) -> Vec<u8> {
    let text = match why {
        ConnectionRefusal::TooManyConnections => "too many connections, try again later",
        ConnectionRefusal::TooManyFromSource => {
            "too many connections from your address, try again later"
        }
        ConnectionRefusal::Stopping => "server shutting down, try again later",
    };
    format!("* BYE [UNAVAILABLE] {text}\r\n").into_bytes()
}
