//! The base64 of crypt(5): its own alphabet, the lowest bits first, and no padding.

const ALPHABET: &[u8; 64] = b"./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";

/// Encodes octets.
pub(super) fn encode(octets: &[u8]) -> String {
    let mut text = String::with_capacity(octets.len() * 4 / 3 + 1);
    for group in octets.chunks(3) {
        let places = group.iter().rev();
        let mut bits = places.fold(0, |bits, octet| bits << 8 | usize::from(*octet));
        for _ in 0..=group.len() {
            text.push(char::from(ALPHABET[bits % 64]));
            bits /= 64;
        }
    }
    text
}

/// Decodes a text; none if it is not the encoding of any octets.
pub(super) fn decode(text: &str) -> Option<Vec<u8>> {
    let mut octets = Vec::with_capacity(text.len() * 3 / 4);
    for group in text.as_bytes().chunks(4) {
        let mut bits = 0;
        for letter in group.iter().rev() {
            let value = ALPHABET.iter().position(|known| known == letter)?;
            bits = bits << 6 | value;
        }

        for _ in 1..group.len() {
            octets.push(u8::try_from(bits % 256).ok()?);
            bits /= 256;
        }

        // A single letter at the end has no octet, and unused bits are zero.
        if bits != 0 || group.len() == 1 {
            return None;
        }
    }
    Some(octets)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_length_is_decoded_as_it_was_encoded() {
        for length in 0..9 {
            let octets: Vec<u8> = (0..length).map(|number| 251 - 29 * number).collect();
            let text = encode(&octets);
            assert_eq!(text.len(), (octets.len() * 8).div_ceil(6));
            assert_eq!(decode(&text), Some(octets));
        }
        assert_eq!(encode(b"\x01"), "/.");
    }

    #[test]
    fn texts_that_encode_nothing_are_refused() {
        for text in ["a", "abcde", "a-", "zz", "\u{fc}."] {
            assert_eq!(decode(text), None, "{text}");
        }
    }
}
