//! Splits the output of an IMAP session into responses, and lets `imap-codec` decode them: a
//! decoder that others have written from the same RFCs.

use imap_codec::decode::Decoder as _;
use imap_codec::{CommandCodec, ResponseCodec};

use super::test_session::{lines, shown};

/// Maximum depth of parentheses that `imap-codec` is sure to decode. RFC 3501 9 has no limit.
const MAX_DECODED_DEPTH: usize = 8;

/// The announcement of a literal at the end of a line.
pub(super) struct Literal {
    pub(super) size: usize,
    pub(super) is_synchronizing: bool,
}

impl Literal {
    pub(super) fn announced_by(line: &[u8]) -> Option<Self> {
        let line = String::from_utf8_lossy(line.strip_suffix(b"\n")?);
        let before_brace = line.trim_end_matches('\r').strip_suffix('}')?;
        let (_, inside) = before_brace.rsplit_once('{')?;

        let digits = inside.strip_suffix('+').unwrap_or(inside);
        let is_number = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
        is_number.then(|| Self {
            size: digits.parse().unwrap_or(usize::MAX),
            is_synchronizing: digits == inside,
        })
    }
}

/// A response with its literals and its line end.
pub(super) struct Response<'a> {
    pub(super) bytes: &'a [u8],
    /// The greatest depth of its parentheses.
    depth: usize,
}

/// The complete responses, and the beginning of one that is not complete.
pub(super) fn responses(mut output: &[u8]) -> (Vec<Response<'_>>, &[u8]) {
    let mut responses = Vec::new();
    while let Some(response) = Response::first_of(output) {
        output = &output[response.bytes.len()..];
        responses.push(response);
    }
    (responses, output)
}

impl<'a> Response<'a> {
    fn first_of(output: &'a [u8]) -> Option<Self> {
        let mut outside_literals = Vec::new();
        let mut end = 0;
        loop {
            let line = lines(output.get(end..)?).next()?;
            outside_literals.extend_from_slice(line.strip_suffix(b"\n")?);
            end += line.len();

            let Some(literal) = Literal::announced_by(line) else {
                return Some(Self {
                    bytes: &output[..end],
                    depth: depth(&outside_literals),
                });
            };
            end += literal.size;
        }
    }

    /// Whether it asks the client for more of its command.
    pub(super) fn is_continuation(&self) -> bool {
        self.bytes.starts_with(b"+ ")
    }

    /// The tag, if it ends a command; `*` for a command that has no valid tag.
    pub(super) fn completed_tag(&self) -> Option<&'a [u8]> {
        let tag = self.bytes.split(|&byte| byte == b' ').next()?;
        let is_tagged = tag != b"*" && tag != b"+";
        (is_tagged || self.bytes.starts_with(b"* BAD ")).then_some(tag)
    }

    pub(super) fn check_syntax(&self) {
        if let Some(result) = self.bytes.strip_prefix(b"* ESEARCH (TAG ") {
            return check_extended_search(result);
        }

        // `imap-codec` lacks the item of RFC 7889 3.1, which has the syntax of any other.
        let status = self.bytes.starts_with(b"* STATUS ").then(|| {
            let text = String::from_utf8_lossy(self.bytes);
            text.replace("APPENDLIMIT ", "MESSAGES ").into_bytes()
        });

        // It also lacks the extended data of RFC 5258 3.5.
        let list = self
            .bytes
            .strip_suffix(b" (\"CHILDINFO\" (\"SUBSCRIBED\"))\r\n");
        let known = status.or_else(|| Some([list?, b"\r\n"].concat()));

        match ResponseCodec::default().decode(known.as_deref().unwrap_or(self.bytes)) {
            Ok((rest, _)) => assert!(rest.is_empty(), "two responses: {}", shown(self.bytes)),
            Err(_) if self.depth > MAX_DECODED_DEPTH => {}
            Err(error) => panic!("{error:?}: {}", shown(self.bytes)),
        }
    }
}

/// `imap-codec` lacks ESEARCH (RFC 4731 4), so its string, numbers and set are decoded as the keys
/// of a search.
fn check_extended_search(result: &[u8]) {
    let mut keys = String::from_utf8_lossy(result).replace(") UID", ")");
    for name in [" MIN ", " MAX ", " COUNT "] {
        keys = keys.replace(name, " LARGER ");
    }

    let command = format!("a SEARCH (TEXT {keys}");
    let decoded = CommandCodec::default().decode(command.as_bytes());
    assert!(matches!(decoded, Ok(([], _))), "{}", shown(result));
}

/// The greatest depth of parentheses outside of quoted strings.
fn depth(text: &[u8]) -> usize {
    let mut greatest = 0;
    let mut depth = 0_usize;
    let mut is_quoted = false;

    let mut bytes = text.iter();
    while let Some(byte) = bytes.next() {
        match (byte, is_quoted) {
            (b'"', _) => is_quoted = !is_quoted,
            (b'\\', true) => _ = bytes.next(),
            (b'(', false) => depth += 1,
            (b')', false) => depth = depth.saturating_sub(1),
            _ => {}
        }
        greatest = greatest.max(depth);
    }
    greatest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_ends_and_parentheses_in_strings_do_not_count() {
        let output = b"* 1 FETCH (BODY[] {4}\r\n((\r\n RFC822 \"\\\"(\")\r\na OK done\r\n* 2 FE";
        let (responses, rest) = responses(output);

        let tags: Vec<_> = responses.iter().map(Response::completed_tag).collect();
        assert_eq!(tags, [None, Some(&b"a"[..])]);
        assert_eq!((responses[0].depth, rest), (1, &b"* 2 FE"[..]));
    }

    #[test]
    #[should_panic(expected = "Failed")]
    fn a_quoted_string_with_eight_bits_is_a_finding() {
        responses(b"* 1 FETCH (BODY[] \"\xc3\xbc\")\r\n").0[0].check_syntax();
    }
}
