//! Compares the names of folders with the patterns of a LIST (RFC 3501 6.3.8).

use cassmail_mail::FolderName;

use crate::command::ListRequest;

/// Maximum size of all patterns of a command in bytes, each with the reference. The time of a LIST
/// is that times the size of all names.
pub(super) const MAX_PATTERNS_SIZE: usize = 2048;

const SEPARATOR: u8 = b'/';

/// The only level that ignores case.
const INBOX: &str = "INBOX";

/// Patterns in UTF-8, each with the reference before it.
pub(super) struct Patterns(Vec<Vec<u8>>);

impl Patterns {
    /// None if they are larger than [`MAX_PATTERNS_SIZE`].
    pub(super) fn of(request: &ListRequest) -> Option<Self> {
        let reference = shortened(&request.reference);
        let mut size = 0_usize;
        let mut patterns = Vec::new();
        for pattern in &request.patterns {
            let whole = [reference.clone(), shortened(pattern)].concat();
            size = size.saturating_add(whole.len());
            if size > MAX_PATTERNS_SIZE {
                return None;
            }
            patterns.push(whole);
        }
        Some(Self(patterns))
    }

    pub(super) fn matches(&self, name: &FolderName) -> bool {
        let is_in_inbox = name.levels().next() == Some(INBOX);
        let caseless = if is_in_inbox { INBOX.len() } else { 0 };
        let name = name.as_str().as_bytes();
        self.0
            .iter()
            .any(|pattern| is_match(pattern, name, caseless))
    }
}

/// Decodes a pattern, and replaces each run of wildcards by one that matches the same.
fn shortened(written: &[u8]) -> Vec<u8> {
    let decoded = FolderName::decode_text(written);
    let text = decoded.as_ref().map_or(written, String::as_bytes);

    let mut pattern = Vec::new();
    for &byte in text {
        match (pattern.last_mut(), byte) {
            (Some(last @ (b'*' | b'%')), b'*') => *last = b'*',
            (Some(b'*' | b'%'), b'%') => {}
            _ => pattern.push(byte),
        }
    }
    pattern
}

/// Whether a pattern matches a name whose first `caseless` bytes are capitals that ignore case. No
/// choice is ever taken back, so wildcards cost nothing extra.
fn is_match(pattern: &[u8], name: &[u8], caseless: usize) -> bool {
    // Whether the pattern so far matches no byte of the name, and each longer prefix of it.
    let mut matches_empty = true;
    let mut matches_prefix = vec![false; name.len()];
    for &wanted in pattern {
        // Whether the prefix that is one byte shorter matches, without and with `wanted`.
        let mut shorter_before = matches_empty;
        matches_empty &= wanted == b'*' || wanted == b'%';
        let mut shorter_after = matches_empty;

        for (index, (prefix, &byte)) in matches_prefix.iter_mut().zip(name).enumerate() {
            let before = *prefix;
            *prefix = match wanted {
                b'*' => before || shorter_after,
                b'%' => before || (shorter_after && byte != SEPARATOR),
                _ if index < caseless => shorter_before && byte == wanted.to_ascii_uppercase(),
                _ => shorter_before && byte == wanted,
            };
            shorter_before = before;
            shorter_after = *prefix;
        }

        if !matches_empty && !matches_prefix.contains(&true) {
            return false;
        }
    }
    matches_prefix.last() == Some(&true)
}

#[cfg(test)]
mod tests {
    use cassmail_mail::Random;

    use super::*;

    /// The definition of the RFC, which takes exponential time.
    fn by_definition(pattern: &[u8], name: &[u8]) -> bool {
        let Some((&first, rest)) = pattern.split_first() else {
            return name.is_empty();
        };
        let is_wildcard = first == b'*' || first == b'%';
        let takes_a_byte = name
            .split_first()
            .is_some_and(|(&byte, shorter)| match first {
                b'*' => by_definition(pattern, shorter),
                b'%' => byte != SEPARATOR && by_definition(pattern, shorter),
                _ => byte == first && by_definition(rest, shorter),
            });
        takes_a_byte || (is_wildcard && by_definition(rest, name))
    }

    #[test]
    fn random_patterns_match_what_the_definition_says() {
        let mut random = Random::new(1);
        let mut text = |bytes: &[u8]| -> Vec<u8> {
            let length = 1 + random.below(6);
            (0..length)
                .map(|_| bytes[random.below(bytes.len())])
                .collect()
        };
        for _ in 0..20_000 {
            let pattern = text(b"ab/*%");
            let name = text(b"ab/");
            let expected = by_definition(&pattern, &name);
            assert_eq!(
                is_match(&shortened(&pattern), &name, 0),
                expected,
                "{pattern:?} {name:?}"
            );
        }
    }
}
