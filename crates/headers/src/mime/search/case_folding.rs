//! Removes the differences of case and of Unicode composition from a text, for all scripts.

use encoding_rs::Encoding;
use unicode_normalization::char::decompose_compatible;

/// Appends the folded text in UTF-8. Each character is folded alone, so the result does not depend
/// on where a text is cut.
pub(super) fn fold(text: &str, output: &mut Vec<u8>) {
    let mut rest = text;
    loop {
        let ascii_length = Encoding::ascii_valid_up_to(rest.as_bytes());
        let (ascii, other) = rest.split_at_checked(ascii_length).unwrap_or((rest, ""));
        output.extend(ascii.bytes().map(|byte| byte.to_ascii_lowercase()));

        let mut characters = other.chars();
        let Some(character) = characters.next() else {
            return;
        };
        // Macs write a letter and its accent as two characters, other systems as one.
        decompose_compatible(character, |piece| fold_character(piece, output));
        rest = characters.as_str();
    }
}

/// The way through upper case joins letters with two lower forms, such as the Greek sigma, and
/// turns the German sharp s into `ss`.
fn fold_character(character: char, output: &mut Vec<u8>) {
    // The capital sharp s is its own upper case.
    let character = if character == '\u{1e9e}' {
        '\u{df}'
    } else {
        character
    };

    for folded in character.to_uppercase().flat_map(char::to_lowercase) {
        output.extend_from_slice(folded.encode_utf8(&mut [0; 4]).as_bytes());
    }
}
