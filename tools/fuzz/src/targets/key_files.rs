//! Files with keys for mail: they are accepted or refused without showing a key.

use cassmail_store::encryption::Keyring;

use super::Target;

pub(super) const TARGET: Target = Target {
    name: "key-files",
    about: "the file with the keys for stored mail",
    run,
    seeds,
    words: &[b"\r\n", b"\r", b"#", b"\xef\xbb\xbf", b"0123456789abcDEF"],
};

fn seeds() -> Vec<Vec<u8>> {
    let [first, second] = ["a1", "B2"].map(|digits| digits.repeat(32));
    let files = [
        format!("{first}\n"),
        format!("{first}\n# the new key\n{second}\n"),
        format!("\u{feff}{first}\r\n\r\n {second}"),
        format!("{first}\n{first}\n"),
    ];
    files.map(String::into_bytes).into()
}

fn run(data: &[u8]) {
    /// Digits of a key ID; no other number that is shown has more.
    const MAX_SHOWN_DIGITS: usize = 8;
    let shown = match Keyring::parse(data) {
        Ok(keyring) => {
            assert!(!keyring.is_empty());
            format!("{keyring:?}")
        }
        Err(error) => error.to_string(),
    };

    let mut numbers = shown.split(|letter: char| !letter.is_ascii_hexdigit());
    assert!(
        numbers.all(|digits| digits.len() <= MAX_SHOWN_DIGITS),
        "{shown}"
    );
}
