//! Password hashes of other servers: whatever an import contains, it is accepted or refused without
//! showing it.

use cassmail_service::{imported_scheme, marked_password};

use super::Target;

pub(super) const TARGET: Target = Target {
    name: "password-hashes",
    about: "password hashes in the user tables of other servers",
    run,
    seeds,
    words: &[
        b"$",
        b"$6$",
        b"$y$j9T$",
        b"$argon2id$v=19$m=8,t=1,p=1$",
        b"rounds=1000000$",
        b"{SSHA512.hex}",
        b"{PBKDF2}",
        b"{SCRAM-SHA-256}",
        b"4294967296",
        b"\xc3\xbc",
    ],
};

fn seeds() -> Vec<Vec<u8>> {
    let hashes = include_str!("../../../../crates/service/tests/password-hashes.txt").lines();
    let hashes = hashes.filter_map(|line| line.split_once('\t'));
    hashes.map(|(_, hash)| hash.as_bytes().to_vec()).collect()
}

fn run(data: &[u8]) {
    /// Bytes of the longest error message, with the longest name of a scheme.
    const MAX_ERROR_LENGTH: usize = 120;
    let text = String::from_utf8_lossy(data);
    if let Err(error) = imported_scheme(&text) {
        assert!(error.to_string().len() <= MAX_ERROR_LENGTH, "{error}");
    }
    let password = marked_password(&text);
    assert!(password.is_none_or(|password| text.ends_with(password)));
}
