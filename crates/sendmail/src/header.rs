//! The header of a local message: reads it, and changes single fields.

use std::io::BufRead;

use crate::error::SendmailError;
use crate::input::Lines;

/// Maximum size of a header in bytes. The server completes headers of up to 128 KiB.
pub(crate) const MAX_HEADER_SIZE: usize = 120 * 1024;

/// The fields of a header, each with its folds and with CRLF as line end.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Header {
    fields: Vec<Vec<u8>>,
}

impl Header {
    /// Reads up to the empty line. A line that is no field ends the header, too: it is returned as
    /// the beginning of the text. A byte order mark and the `From ` line of an mbox file are
    /// skipped.
    pub fn read(lines: &mut Lines<impl BufRead>) -> Result<(Self, Vec<u8>), SendmailError> {
        let (mut header, mut size) = (Self::default(), 0);
        let mut next = first_line(lines)?;
        while let Some(piece) = next {
            let line = piece.strip_suffix(b"\n").unwrap_or(&piece);
            let line = line.strip_suffix(b"\r").unwrap_or(line);
            let whole = [line, b"\r\n"].concat();
            size += whole.len();
            match (line.first(), header.fields.last_mut()) {
                (None, _) => break,
                (Some(b' ' | b'\t'), Some(field)) => field.extend(whole),
                _ if name_of(line).is_some() => header.fields.push(whole),
                _ => return Ok((header, piece)),
            }
            if size > MAX_HEADER_SIZE {
                return Err(SendmailError::Data(format!(
                    "the header is larger than {} KiB; if the input has none, begin it with an \
                     empty line",
                    MAX_HEADER_SIZE >> 10
                )));
            }
            next = lines.next_piece()?;
        }
        Ok((header, Vec::new()))
    }

    /// The values of all fields with this name.
    pub fn values(&self, name: &str) -> Vec<&[u8]> {
        let fields = self.fields.iter();
        fields.filter_map(|field| value_of(field, name)).collect()
    }

    /// Replaces the values of the fields with this name for which `change` returns one.
    pub fn change(&mut self, name: &str, change: impl Fn(&[u8]) -> Option<Vec<u8>>) {
        for field in &mut self.fields {
            if let Some(value) = value_of(field, name).and_then(&change) {
                *field = written(name, &value);
            }
        }
    }

    /// Appends a field.
    pub fn add(&mut self, name: &str, value: &str) {
        self.fields.push(written(name, value.as_bytes()));
    }

    pub(crate) fn remove(&mut self, name: &str) {
        self.fields.retain(|field| value_of(field, name).is_none());
    }

    /// The fields, and the empty line after them.
    pub fn encode(&self) -> Vec<u8> {
        [&self.fields.concat()[..], b"\r\n"].concat()
    }
}

fn first_line(lines: &mut Lines<impl BufRead>) -> Result<Option<Vec<u8>>, SendmailError> {
    let Some(line) = lines.next_piece()? else {
        return Ok(None);
    };
    if line.starts_with(b"\xff\xfe") || line.starts_with(b"\xfe\xff") {
        let text = "the message is in UTF-16; convert it: iconv -f UTF-16 -t UTF-8";
        return Err(SendmailError::Data(text.to_owned()));
    }
    let line = line.strip_prefix(b"\xef\xbb\xbf").unwrap_or(&line);
    if !line.ends_with(b"\n") && line.trim_ascii_end().contains(&b'\r') && name_of(line).is_some() {
        let text = r"the lines of the message end with CR alone; convert them: tr '\r' '\n'";
        return Err(SendmailError::Data(text.to_owned()));
    }
    if is_mbox_separator(line) {
        return Ok(lines.next_piece()?);
    }
    Ok(Some(line.to_vec()))
}

/// Whether a line is `From SENDER DATE`. The time with its seconds tells it from a sentence.
fn is_mbox_separator(line: &[u8]) -> bool {
    let is_time = |word: &[u8]| matches!(word, [b'0'..=b'2', _, b':', _, _, b':', _, _]);
    line.starts_with(b"From ")
        && name_of(line).is_none()
        && line.split(|&byte| byte == b' ').any(is_time)
}

/// The name of the field that begins with this line (RFC 5322 3.6.8, 4.5.8).
fn name_of(line: &[u8]) -> Option<&[u8]> {
    let name = line[..line.iter().position(|&byte| byte == b':')?].trim_ascii_end();
    (!name.is_empty() && name.iter().all(u8::is_ascii_graphic)).then_some(name)
}

/// The value of a field, if it has this name.
fn value_of<'f>(field: &'f [u8], name: &str) -> Option<&'f [u8]> {
    name_of(field).filter(|own| own.eq_ignore_ascii_case(name.as_bytes()))?;
    let value = field.splitn(2, |&byte| byte == b':').nth(1)?;
    Some(value.trim_ascii())
}

fn written(name: &str, value: &[u8]) -> Vec<u8> {
    [name.as_bytes(), b": ", value, b"\r\n"].concat()
}
