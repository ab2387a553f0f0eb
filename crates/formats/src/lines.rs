//! Reads lists line by line, with limits.

use std::io::{self, BufRead, BufReader, Read};

/// The longest line in bytes: a file name has at most 255.
const MAX_LINE_LENGTH: u64 = 4096;

/// The largest number of lines. No mailbox that POP3 can list in reasonable time has more messages.
const MAX_LINES: usize = 5_000_000;

/// A list of unique IDs cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ListError {
    /// The list cannot be read.
    #[error(transparent)]
    Read(#[from] io::Error),
    /// A line has another form.
    #[error("line {line} is not in the format of {program}")]
    Malformed {
        /// The number of the line.
        line: usize,
        /// The program whose list it should be.
        program: &'static str,
    },
}

/// The lines of a list, without their line ends.
pub(crate) struct ListLines<R> {
    reader: BufReader<R>,
    number: usize,
    program: &'static str,
}

impl<R: Read> ListLines<R> {
    pub(crate) fn new(file: R, program: &'static str) -> Self {
        Self {
            reader: BufReader::new(file),
            number: 0,
            program,
        }
    }

    /// The next line that is not blank; none at the end.
    pub(crate) fn next_line(&mut self) -> Result<Option<Vec<u8>>, ListError> {
        loop {
            let line = self.read_line()?;
            if line
                .as_ref()
                .is_none_or(|line| !line.trim_ascii().is_empty())
            {
                return Ok(line);
            }
        }
    }

    fn read_line(&mut self) -> Result<Option<Vec<u8>>, ListError> {
        let mut line = Vec::new();
        let mut limited = self.reader.by_ref().take(MAX_LINE_LENGTH);
        limited.read_until(b'\n', &mut line)?;
        if line.is_empty() {
            return Ok(None);
        }
        self.number = self.number.saturating_add(1);
        let is_whole = line.pop_if(|last| *last == b'\n').is_some();
        let is_cut = !is_whole && limited.limit() == 0;
        if is_cut || self.number > MAX_LINES {
            return Err(self.malformed());
        }
        // A copy through Windows.
        line.pop_if(|last| *last == b'\r');
        if self.number == 1 && line.starts_with(b"\xef\xbb\xbf") {
            line.drain(..3);
        }
        if line.contains(&b'\r') {
            return Err(self.malformed());
        }
        Ok(Some(line))
    }

    /// The last line has another form.
    pub(crate) fn malformed(&self) -> ListError {
        ListError::Malformed {
            line: self.number,
            program: self.program,
        }
    }
}

/// Reads a decimal number.
pub(crate) fn number<T: std::str::FromStr>(text: &[u8]) -> Option<T> {
    let is_number = !text.is_empty() && text.iter().all(u8::is_ascii_digit);
    let text = std::str::from_utf8(text).ok().filter(|_| is_number)?;
    text.parse().ok()
}
