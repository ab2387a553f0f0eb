//! Reads a file from one separator to the next.

use std::io::{self, BufRead as _, BufReader, Read, Seek, SeekFrom};

use super::metadata::Metadata;
use super::separator::{has_date, is_separator};
use super::{EXPORT_SUFFIX, FROM, MAX_HEADER_SIZE};
use crate::header::Fields;
use crate::{Digester, MessageDigest};

/// The bytes that are read of a line at once: enough for every separator and every field that
/// matters.
const MAX_LINE_PART: u64 = 64 * 1024;

/// A message between two separators.
pub(super) struct FoundMessage {
    pub(super) start: u64,
    pub(super) end: u64,
    pub(super) metadata: Metadata,
    pub(super) digest: MessageDigest,
    pub(super) is_exported: bool,
}

/// Finds the messages of a file.
pub(super) struct MboxReader<R> {
    file: BufReader<R>,
    length: u64,
    /// The current line, or a part of a long one; empty at the end of the file.
    line: Vec<u8>,
    /// Where it begins, in bytes.
    line_start: u64,
    line_number: u64,
    /// Whether it is the continuation of a long line.
    is_continued: bool,
    /// The lines that begin with `From ` and were taken for text.
    pub(super) from_lines: Vec<u64>,
    /// Whether the first separator has a date.
    has_dates: bool,
    /// The separators without a date, if the first one has one.
    pub(super) odd_separators: Vec<u64>,
}

impl<R: Read + Seek> MboxReader<R> {
    /// Goes to the first separator. An empty file has none.
    pub(super) fn open(mut file: R) -> io::Result<Self> {
        let length = file.seek(SeekFrom::End(0))?;
        file.rewind()?;
        let mut reader = Self {
            file: BufReader::with_capacity(128 * 1024, file),
            length,
            line: Vec::new(),
            line_start: 0,
            line_number: 1,
            is_continued: false,
            from_lines: Vec::new(),
            has_dates: false,
            odd_separators: Vec::new(),
        };
        read_line(&mut reader.file, &mut reader.line)?;
        if let Some(rest) = reader.line.strip_prefix(b"\xef\xbb\xbf") {
            (reader.line, reader.line_start) = (rest.to_vec(), 3);
        }
        while !reader.line.is_empty() && reader.line.trim_ascii().is_empty() {
            reader.advance()?;
        }
        reader.has_dates = has_date(&reader.line);
        match wrong_beginning(&reader.line) {
            Some(text) => Err(io::Error::new(io::ErrorKind::InvalidData, text)),
            None => Ok(reader),
        }
    }

    /// The message after the current line, which is a separator.
    pub(super) fn next_message(&mut self) -> io::Result<Option<FoundMessage>> {
        if self.line.is_empty() {
            return Ok(None);
        }
        if self.has_dates && !has_date(&self.line) {
            self.odd_separators.push(self.line_number);
        }
        let separator = self.line.trim_ascii_end();
        let has_suffix = separator.ends_with(EXPORT_SUFFIX.as_bytes());
        self.skip_line()?;
        if has_suffix && self.line.starts_with(b"X-UIDL: ") {
            return self.exported_message().map(Some);
        }
        let (start, mut digester) = (self.line_start, Digester::default());
        let header = self.header()?;
        digester.feed(&header);
        let end = match self.stated_end(&header)? {
            Some(end) => self.read_to(end, &mut digester)?,
            None => self.read_to_separator(&mut digester)?,
        };
        Ok(Some(FoundMessage {
            start,
            end,
            metadata: Metadata::of(&header),
            digest: digester.finish(),
            is_exported: false,
        }))
    }

    /// A message of an export. All its fields are its own, also `Content-Length`.
    fn exported_message(&mut self) -> io::Result<FoundMessage> {
        let metadata = Metadata::of_export(&self.line);
        self.skip_line()?;
        let (start, mut digester) = (self.line_start, Digester::default());
        let end = self.read_to_separator(&mut digester)?;
        Ok(FoundMessage {
            start,
            end,
            metadata,
            digest: digester.finish(),
            is_exported: true,
        })
    }

    /// Reads the header with its empty line.
    fn header(&mut self) -> io::Result<Vec<u8>> {
        let mut header = Vec::new();
        while header.len() <= MAX_HEADER_SIZE && !self.is_at_end_of_message()? {
            let is_last = self.is_at_empty_line();
            header.extend_from_slice(&self.line);
            self.pass_text()?;
            if is_last {
                break;
            }
        }
        Ok(header)
    }

    /// The end that `Content-Length` gives, if it is right: a separator or the end of the file
    /// follows. Programs that change a message often leave the old length.
    fn stated_end(&mut self, header: &[u8]) -> io::Result<Option<u64>> {
        let field = Fields::of(header).find(|field| field.is("Content-Length"));
        let length = field.and_then(|field| field.text().parse().ok());
        let end = length.map(|length| self.line_start.saturating_add(length));
        let Some(end) = end.filter(|end| *end <= self.length) else {
            return Ok(None);
        };
        let [before, first, second, third] = self.peek(end.saturating_sub(1))?;
        // The line end of the last line may not be counted, and then there is no empty line.
        let is_right = if is_empty_line(&first) {
            second.is_empty() || is_separator(&second, &third)
        } else {
            first.is_empty() || (before == b"\n" && is_separator(&first, &second))
        };
        Ok(is_right.then_some(end))
    }

    /// Reads a body up to its stated end, and goes to the separator after it.
    fn read_to(&mut self, end: u64, digester: &mut Digester) -> io::Result<u64> {
        while self.line_start < end && !self.line.is_empty() {
            digester.feed(&self.line);
            self.pass_text()?;
        }
        if is_empty_line(&self.line) {
            self.advance()?;
        }
        Ok(end)
    }

    /// Reads up to the next separator, and returns the end of the message. The empty line before a
    /// separator belongs to the file.
    fn read_to_separator(&mut self, digester: &mut Digester) -> io::Result<u64> {
        let mut empty_line_start = None;
        while !self.is_at_end_of_message()? {
            empty_line_start = self.is_at_empty_line().then_some(self.line_start);
            digester.feed(&self.line);
            self.pass_text()?;
        }
        Ok(empty_line_start.unwrap_or(self.line_start))
    }

    fn is_at_end_of_message(&mut self) -> io::Result<bool> {
        if !self.is_at_from_line() {
            return Ok(self.line.is_empty());
        }
        let [_, next] = self.peek(self.line_end().saturating_sub(1))?;
        Ok(is_separator(&self.line, &next))
    }

    fn is_at_from_line(&self) -> bool {
        !self.is_continued && self.line.starts_with(FROM)
    }

    fn is_at_empty_line(&self) -> bool {
        !self.is_continued && is_empty_line(&self.line)
    }

    fn line_end(&self) -> u64 {
        self.line_start.saturating_add(length_of(&self.line))
    }

    /// Goes past a line that belongs to a message.
    fn pass_text(&mut self) -> io::Result<()> {
        if self.is_at_from_line() {
            self.from_lines.push(self.line_number);
        }
        self.advance()
    }

    /// Goes past all parts of the current line.
    fn skip_line(&mut self) -> io::Result<()> {
        self.advance()?;
        while self.is_continued && !self.line.is_empty() {
            self.advance()?;
        }
        Ok(())
    }

    fn advance(&mut self) -> io::Result<()> {
        self.is_continued = !self.line.ends_with(b"\n");
        let ended_lines = u64::from(!self.is_continued);
        self.line_number = self.line_number.saturating_add(ended_lines);
        self.line_start = self.line_end();
        read_line(&mut self.file, &mut self.line)
    }

    /// The byte at this position and the lines after it, without moving on.
    fn peek<const N: usize>(&mut self, position: u64) -> io::Result<[Vec<u8>; N]> {
        let mut parts = [const { Vec::new() }; N];
        let here = self.line_end();
        self.seek(here, position)?;
        if let Some((byte, lines)) = parts.split_first_mut() {
            self.file.by_ref().take(1).read_to_end(byte)?;
            for line in lines {
                read_line(&mut self.file, line)?;
            }
        }
        let read = parts.iter().map(|part| length_of(part)).sum();
        self.seek(position.saturating_add(read), here)?;
        Ok(parts)
    }

    /// Keeps the buffer if the target is in it.
    fn seek(&mut self, from: u64, to: u64) -> io::Result<()> {
        self.file.seek_relative(to.wrapping_sub(from).cast_signed())
    }
}

/// Reads a line with its end, or the next part of a long one.
fn read_line(file: &mut BufReader<impl Read>, line: &mut Vec<u8>) -> io::Result<()> {
    line.clear();
    file.take(MAX_LINE_PART).read_until(b'\n', line).map(drop)
}

fn length_of(bytes: &[u8]) -> u64 {
    u64::try_from(bytes.len()).unwrap_or(u64::MAX)
}

fn is_empty_line(line: &[u8]) -> bool {
    matches!(line, b"\n" | b"\r\n")
}

/// Why a file with this first line cannot be read, and what to do.
fn wrong_beginning(line: &[u8]) -> Option<&'static str> {
    match line {
        [] => None,
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [b'F', 0, ..] | [0, b'F', ..] => {
            Some("it is in UTF-16; convert it first: iconv -f UTF-16 -t UTF-8")
        }
        [b'P', b'K', 3, 4, ..] | [b'B', b'Z', b'h', ..] | [0xfd, b'7', b'z', ..] => {
            Some("it is compressed; unpack it first")
        }
        [0x28, 0xb5, 0x2f, 0xfd, ..] => Some("it is compressed; unpack it first: unzstd"),
        _ if !line.trim_ascii_start().starts_with(FROM) => {
            Some("it does not begin with \"From \", as files in the format mbox do")
        }
        _ if line.trim_ascii_end().contains(&b'\r') => {
            Some("its lines end with CR alone; convert it first: tr '\\r' '\\n'")
        }
        _ => None,
    }
}
