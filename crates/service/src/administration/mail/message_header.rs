//! Reads the header of a stored message, and decodes its fields for lists.

use std::collections::BTreeMap;

use cassmail_headers::{Fields, decoded};
use cassmail_store::{BodyReader, ErrorKind, StoreError, StoreFuture};

use crate::administration::AdminResult;

/// A longer header is cut to this many bytes.
const MAX_HEADER_SIZE: usize = 256 * 1024;

/// A longer header field in a list is cut to this many characters.
const MAX_FIELD_CHARS: usize = 500;

/// A header, as it is kept.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MessageHeader {
    /// Its octets, without the empty line.
    pub octets: Vec<u8>,
    /// The header was too long and is cut.
    pub is_cut: bool,
}

/// The decoded fields with these names; none if the message is gone. If the header cannot be read,
/// each field says why, so that the message stays in the list, where an administrator can find it.
pub(super) async fn read_fields(
    open: StoreFuture<'_, Box<dyn BodyReader>>,
    names: &[String],
) -> AdminResult<BTreeMap<String, String>> {
    let error = match async { read_header(open.await?).await }.await {
        Ok(header) => return Ok(decoded_fields(&header.octets, names)),
        Err(error) => error,
    };

    let reason = match (error.kind(), error.missing_key()) {
        (ErrorKind::Missing, _) => return Ok(BTreeMap::new()),
        _ if error.is_damage() => "(message is damaged)".to_owned(),
        (_, Some(id)) => format!("(key {id} is missing)"),
        (_, None) => return Err(error.into()),
    };
    let field = |name: &String| (name.clone(), reason.clone());
    Ok(names.iter().map(field).collect())
}

pub(super) async fn read_header(
    mut body: Box<dyn BodyReader>,
) -> Result<MessageHeader, StoreError> {
    let mut octets = Vec::new();
    loop {
        if let Some(end) = end_of_header(&octets) {
            octets.truncate(end);
            break;
        }
        if octets.len() > MAX_HEADER_SIZE {
            break;
        }
        match body.next().await? {
            Some(piece) => octets.extend_from_slice(&piece),
            None => break,
        }
    }
    let is_cut = octets.len() > MAX_HEADER_SIZE;
    octets.truncate(MAX_HEADER_SIZE);
    Ok(MessageHeader { octets, is_cut })
}

fn decoded_fields(header: &[u8], names: &[String]) -> BTreeMap<String, String> {
    let fields = Fields::of(header);
    let field = |name: &String| {
        let text = decoded(fields.values(name).next()?);
        Some((name.clone(), text.chars().take(MAX_FIELD_CHARS).collect()))
    };
    names.iter().filter_map(field).collect()
}

/// Where the empty line begins: behind the line end of the last field.
fn end_of_header(octets: &[u8]) -> Option<usize> {
    if octets.starts_with(b"\r\n") {
        return Some(0);
    }
    let ends = octets.windows(4).position(|four| four == b"\r\n\r\n");
    ends.map(|end| end + 2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_header_ends_in_front_of_the_first_empty_line() {
        assert_eq!(end_of_header(b"a: b\r\n\r\nc"), Some(6));
        assert_eq!(end_of_header(b"\r\nc"), Some(0));
        assert_eq!(end_of_header(b"a: b\r\nc"), None);
    }
}
