//! Decodes a text file: UTF-8, UTF-16 or Windows-1252, with the line ends of any system.

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};

/// The content of a text file, with LF as its line end. Bytes that cannot be decoded are U+FFFD.
#[derive(Debug, PartialEq, Eq)]
pub struct Text {
    content: String,
    is_windows_1252: bool,
}

/// Why a file is no text.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum TextError {
    /// A file of Excel or LibreOffice.
    #[error("this is a spreadsheet; save it as CSV and import that file")]
    Spreadsheet,
    /// A file of gzip.
    #[error("this file is compressed; unpack it with gunzip")]
    Compressed,
    /// Any other file with NUL in it.
    #[error("expected a text file in UTF-8 or UTF-16, got binary data")]
    Binary,
}

const BYTE_ORDER_MARK: char = '\u{feff}';

/// DOS programs write it at the end of a file.
const END_OF_FILE: char = '\u{1a}';

impl Text {
    /// Decodes the bytes of a file.
    pub fn decode(bytes: &[u8]) -> Result<Self, TextError> {
        // What .xlsx and .ods begin with, and .xls.
        if bytes.starts_with(b"PK\x03\x04") || bytes.starts_with(b"\xd0\xcf\x11\xe0") {
            return Err(TextError::Spreadsheet);
        }
        if bytes.starts_with(b"\x1f\x8b") {
            return Err(TextError::Compressed);
        }
        let encoding = encoding(bytes);
        let (decoded, ..) = encoding.decode(bytes);
        if decoded.contains('\0') {
            return Err(TextError::Binary);
        }
        Ok(Self {
            content: with_lf(decoded.trim_end_matches(END_OF_FILE)),
            is_windows_1252: encoding == WINDOWS_1252,
        })
    }

    /// The decoded text.
    pub fn as_str(&self) -> &str {
        &self.content
    }

    /// Whether the file is not Unicode. Nothing in such a file says which code page it has, so its
    /// letters outside of ASCII may be misread.
    pub fn is_windows_1252(&self) -> bool {
        self.is_windows_1252
    }
}

fn encoding(bytes: &[u8]) -> &'static Encoding {
    const SAMPLE_LENGTH: usize = 1000;
    let is_utf_16 = |high_byte: usize| {
        let high_bytes = bytes.iter().take(SAMPLE_LENGTH).skip(high_byte).step_by(2);
        high_bytes.filter(|byte| **byte == 0).count() * 4 > bytes.len().min(SAMPLE_LENGTH)
    };
    // One damaged line must not change the letters of all others.
    let has_utf_8_line = || {
        let mut lines = bytes.split(|byte| matches!(byte, b'\n' | b'\r'));
        lines.any(|line| !line.is_ascii() && str::from_utf8(line).is_ok())
    };
    match Encoding::for_bom(bytes) {
        Some((encoding, _)) => encoding,
        None if is_utf_16(1) => UTF_16LE,
        None if is_utf_16(0) => UTF_16BE,
        None if bytes.is_ascii() || has_utf_8_line() => UTF_8,
        None => WINDOWS_1252,
    }
}

/// Replaces CRLF and CR by LF. Removes the byte order marks of files that were concatenated.
fn with_lf(text: &str) -> String {
    let mut content = String::with_capacity(text.len() + 1);
    for part in text.split_terminator('\n') {
        for line in part.trim_end_matches('\r').split('\r') {
            content.push_str(line.trim_start_matches(BYTE_ORDER_MARK));
            content.push('\n');
        }
    }
    content
}
