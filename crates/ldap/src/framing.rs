//! Passes the messages of a server on to `ldap3`, unless they are too large or too deeply nested.
//!
//! The parser of `ldap3` recurses without a limit, and a stack overflow would end the process.

use std::io::{ErrorKind, Result};

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader};

/// Maximum nesting depth of BER elements. An entry needs six levels.
const MAX_DEPTH: usize = 16;

/// Maximum number of bytes of a message, which has the addresses of at most one user.
const MAX_MESSAGE_SIZE: usize = 1 << 20;

/// Maximum number of bytes of a primitive value. `ldap3` parses the value of a control as BER
/// again, so this also limits the nesting depth inside controls.
const MAX_VALUE_SIZE: usize = 4096;

/// The bit in the tag of an element that consists of other elements.
const CONSTRUCTED: u8 = 0x20;

/// Marks the long form in the first byte of a length: the other bits say how many bytes follow.
const LONG_FORM: u8 = 0x80;

/// Copies whole messages until the stream ends, or a message exceeds a limit.
pub async fn copy_messages(
    from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
) -> Result<()> {
    let mut from = BufReader::new(from);
    loop {
        to.write_all(&read_message(&mut from).await?).await?;
    }
}

/// Reads one element in BER, with all that it contains (RFC 4511 5.1).
async fn read_message(from: &mut (impl AsyncRead + Unpin)) -> Result<Vec<u8>> {
    let mut message = Vec::new();
    // The end offsets of the unfinished elements, outermost first.
    let mut open_ends = Vec::new();

    loop {
        let tag = append(from, &mut message, 1).await?[0];
        let length = append_length(from, &mut message).await?;
        let end = message.len().saturating_add(length);
        let max_end = open_ends.last().copied().unwrap_or(MAX_MESSAGE_SIZE);
        if open_ends.len() >= MAX_DEPTH || end > max_end {
            return Err(ErrorKind::InvalidData.into());
        }
        open_ends.push(end);

        if tag & CONSTRUCTED == 0 {
            if length > MAX_VALUE_SIZE {
                return Err(ErrorKind::InvalidData.into());
            }
            append(from, &mut message, length).await?;
        }

        open_ends.retain(|end| *end > message.len());
        if open_ends.is_empty() {
            return Ok(message);
        }
    }
}

/// Reads the length of an element, appends its bytes to `to`, and returns its value.
async fn append_length(from: &mut (impl AsyncRead + Unpin), to: &mut Vec<u8>) -> Result<usize> {
    let first = append(from, to, 1).await?[0];
    if first & LONG_FORM == 0 {
        return Ok(first.into());
    }

    let bytes = append(from, to, (first & !LONG_FORM).into()).await?;
    let shift_in = |length: usize, byte: &u8| length.saturating_mul(256) | usize::from(*byte);
    Ok(bytes.iter().fold(0, shift_in))
}

/// Reads `count` bytes, appends them to `to`, and returns them.
async fn append<'a>(
    from: &mut (impl AsyncRead + Unpin),
    to: &'a mut Vec<u8>,
    count: usize,
) -> Result<&'a [u8]> {
    let start = to.len();
    to.resize(start + count, 0);
    from.read_exact(&mut to[start..]).await?;
    Ok(&to[start..])
}
