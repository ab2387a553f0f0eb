//! Reads from a header the type and the transfer encoding of its body (RFC 2045 5, RFC 2045 6).

use super::field_buffer::FieldPiece;
use super::limits::MAX_TOKEN_LENGTH;
use super::parameter_list::{self, Parameter};
use super::words::{unfolded, words};
use crate::parameters::segments;

/// How a body is to be read, with the defaults filled in.
#[derive(Debug)]
pub(super) struct BodyFormat {
    pub(super) media_type: Vec<u8>,
    pub(super) subtype: Vec<u8>,
    pub(super) parameters: Vec<Parameter>,
    pub(super) encoding: Vec<u8>,
}

/// Whether a body contains other parts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum BodyKind {
    Single,
    Multipart,
    Message,
}

/// Collects the fields that decide the format. If one is repeated, the first one counts.
#[derive(Debug, Default)]
pub(super) struct FormatFields {
    content_type: Option<Vec<u8>>,
    encoding: Option<Vec<u8>>,
}

impl FormatFields {
    pub(super) fn read(&mut self, field: FieldPiece<'_>) {
        let value = match field.name {
            b"content-type" => &mut self.content_type,
            b"content-transfer-encoding" => &mut self.encoding,
            _ => return,
        };
        value.get_or_insert_with(|| unfolded(field.value));
    }

    /// In a digest, a part without a type is a message (RFC 2046 5.1.5). Elsewhere it is plain
    /// text, and so is a part with a malformed type (RFC 2045 5.2).
    pub(super) fn into_format(self, is_in_digest: bool) -> BodyFormat {
        let mut format = BodyFormat::plain_text();
        // Some programs add a semicolon, or even parameters.
        let encoding = self
            .encoding
            .as_deref()
            .and_then(|value| segments(value).next());
        if let Some(encoding) = encoding.and_then(only_token) {
            format.encoding = encoding;
        }

        if let Some(value) = &self.content_type {
            let (head, parameters) = parameter_list::split(value);
            format.parameters = parameters;
            if let Some((media_type, subtype)) = type_and_subtype(head) {
                format.set_type(&media_type, &subtype);
            }
        } else if is_in_digest {
            format.set_type(b"message", b"rfc822");
        }

        // IMAP has these names in its grammar, and Dovecot writes them in lower case.
        match format.kind() {
            BodyKind::Single => {}
            BodyKind::Multipart => format.media_type.make_ascii_lowercase(),
            BodyKind::Message => format.set_type(b"message", b"rfc822"),
        }
        format
    }
}

impl BodyFormat {
    /// The format of a body without a header.
    pub(super) fn plain_text() -> Self {
        Self {
            media_type: b"text".to_vec(),
            subtype: b"plain".to_vec(),
            parameters: Vec::new(),
            encoding: b"7bit".to_vec(),
        }
    }

    pub(super) fn set_type(&mut self, media_type: &[u8], subtype: &[u8]) {
        self.media_type = media_type.to_vec();
        self.subtype = subtype.to_vec();
    }

    pub(super) fn has_type(&self, media_type: &str) -> bool {
        self.media_type.eq_ignore_ascii_case(media_type.as_bytes())
    }

    pub(super) fn has_subtype(&self, subtype: &str) -> bool {
        self.subtype.eq_ignore_ascii_case(subtype.as_bytes())
    }

    pub(super) fn kind(&self) -> BodyKind {
        if self.has_type("multipart") {
            BodyKind::Multipart
        } else if self.has_type("message") && self.has_subtype("rfc822") {
            BodyKind::Message
        } else {
            BodyKind::Single
        }
    }

    /// The value of the first parameter with this name.
    pub(super) fn parameter(&self, name: &str) -> Option<&[u8]> {
        let parameter = self.parameters.iter().find(|entry| entry.is(name))?;
        Some(&parameter.value)
    }
}

fn type_and_subtype(head: &[u8]) -> Option<(Vec<u8>, Vec<u8>)> {
    let (media_type, rest) = head.split_at_checked(memchr::memchr(b'/', head)?)?;
    let subtype = words(rest.get(1..)?).next().filter(|word| is_token(word))?;
    Some((only_token(media_type)?, subtype.into_owned()))
}

/// None unless the text is one token, apart from comments.
fn only_token(text: &[u8]) -> Option<Vec<u8>> {
    let mut words = words(text);
    let word = words.next()?;
    (is_token(&word) && words.next().is_none()).then(|| word.into_owned())
}

/// RFC 2045 5.1.
fn is_token(word: &[u8]) -> bool {
    let is_allowed = |byte: &u8| byte.is_ascii_graphic() && !b"()<>@,;:\\\"/[]?=".contains(byte);
    (1..=MAX_TOKEN_LENGTH).contains(&word.len()) && word.iter().all(is_allowed)
}
