//! Tells passwords from the hashes that other servers store.
//!
//! A hash must not be set as a password: everyone with a copy of the old table could log in with
//! it, and the owner of the account could not.

use std::borrow::Cow;

use cassmail_service::{HashError, imported_scheme, james_hash, marked_password, usual_spelling};

/// The meaning of a value in the password column.
#[derive(Debug, PartialEq, Eq)]
pub enum PasswordValue<'a> {
    /// The password itself.
    Password(&'a str),
    /// A hash that the service can verify, and its scheme.
    Hash(&'a str, &'static str),
    /// The account was locked; its hash and scheme, if it has one that can be verified.
    Locked(Option<(&'a str, &'static str)>),
    /// No password was set.
    Missing,
}

/// Why a value can be used neither as a password nor as a hash.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum UnusableHash {
    /// It is a hash that cannot be verified.
    #[error(
        "{0}; this account needs a new password, or {{PLAIN}} before the value if it is no hash"
    )]
    Hash(HashError),
    /// Another program has written its name for the scheme before a hash.
    #[error("text before a password hash; remove it, so that the value begins with $ or {{")]
    Prefixed,
    /// The hash is in another file.
    #[error("the hash is in /etc/shadow, not in this file; if the password is x, write {{PLAIN}}x")]
    Shadowed,
    /// A passwd file does not say what the value is.
    #[error(
        "no scheme before the password; expected, for example, {{PLAIN}} or {{SHA512-CRYPT}}, as \
         in: doveadm pw"
    )]
    NoScheme,
}

/// Marks with which systems lock an account, alone or before its hash.
const LOCK_WORDS: [&str; 3] = ["*LOCKED*", "*LK*", "*NP*"];
const LOCK_SIGNS: [char; 2] = ['!', '*'];

/// Words that people write between signs in place of a password. Anyone could guess them.
const LOCK_NOTES: [&str; 12] = [
    "blocked",
    "deleted",
    "disable",
    "disabled",
    "expired",
    "inactive",
    "invalid",
    "lock",
    "locked",
    "nologin",
    "none",
    "suspended",
];

/// The first words of hashes such as `sha256:...` and `pbkdf2_sha256$...`.
const ALGORITHMS: [&str; 15] = [
    "argon2", "bcrypt", "crypt", "md5", "pbkdf2", "scram", "scrypt", "sha", "sha1", "sha256",
    "sha384", "sha512", "ssha", "ssha256", "ssha512",
];

/// The length of a hash of DES-CRYPT, the shortest of all.
const DES_LENGTH: usize = 13;

/// The length of the shortest digest in base64: MD5 in the legacy form of Apache James.
const MIN_DIGEST_LENGTH: usize = 20;

/// What programs write for no value, besides the words that are never passwords.
const NULL_WORDS: [&str; 8] = [
    "(null)",
    "<nil>",
    "<null>",
    "nan",
    "nil",
    "none",
    "null",
    "undefined",
];

/// A value as it is judged: in its usual spelling, and without line ends if it is a hash.
pub(super) fn normalized(value: &str) -> Cow<'_, str> {
    let joined = without_line_ends(value);
    if joined != value && imported_scheme(&joined).is_ok() {
        return usual_spelling(&joined).into_owned().into();
    }
    usual_spelling(value)
}

/// The value that stands for the columns of a user of Apache James.
pub(super) fn of_james(
    algorithm: &str,
    user_name: &str,
    digest: &str,
) -> Result<String, HashError> {
    if matches!(digest, "" | "null" | "NULL" | "\\N") {
        return Ok(String::new());
    }
    if matches!(algorithm, "NONE" | "NONE/plain") {
        return Ok(format!("{{PLAIN}}{digest}"));
    }

    let hash = james_hash(algorithm, user_name, &without_line_ends(digest));
    imported_scheme(&hash)?;
    Ok(hash)
}

/// Removes the line ends that encoders of base64 add, also where an export has escaped them once
/// or twice.
fn without_line_ends(value: &str) -> String {
    const LINE_ENDS: [&str; 6] = ["\r", "\n", r"\\r", r"\\n", r"\r", r"\n"];
    LINE_ENDS
        .iter()
        .fold(value.to_owned(), |text, end| text.replace(end, ""))
}

/// Reads a value from the table of another server.
pub(super) fn of_table(value: &str) -> Result<PasswordValue<'_>, UnusableHash> {
    match value {
        // What databases write for no value.
        "" | "NULL" | "\\N" => return Ok(PasswordValue::Missing),
        // What crypt(3) returns after an error.
        "*0" | "*1" => return Ok(PasswordValue::Locked(None)),
        "x" => return Err(UnusableHash::Shadowed),
        _ => {}
    }
    if let Some(password) = marked_password(value) {
        return Ok(PasswordValue::Password(password));
    }
    if let Some(locked) = locked(value) {
        return Ok(locked);
    }
    Ok(match hash_scheme(value)? {
        Some(scheme) => PasswordValue::Hash(value, scheme),
        None => PasswordValue::Password(value),
    })
}

/// Reads a value from a table that has hashes. There, what looks like DES-CRYPT or like a null
/// is no password.
pub(super) fn among_hashes(value: &str) -> Result<PasswordValue<'_>, UnusableHash> {
    let found = of_table(value)?;
    match found {
        PasswordValue::Password(_) if NULL_WORDS.contains(&&*value.to_lowercase()) => {
            Ok(PasswordValue::Missing)
        }
        PasswordValue::Password(_) if is_des(value) => Err(unsupported("DES-CRYPT")),
        PasswordValue::Password(_) if is_des(value.trim_start_matches(LOCK_SIGNS)) => {
            Ok(PasswordValue::Locked(None))
        }
        found => Ok(found),
    }
}

/// Reads a value from a passwd file, where everything without a mark is a hash.
pub(super) fn of_passwd_file(value: &str) -> Result<PasswordValue<'_>, UnusableHash> {
    match among_hashes(value)? {
        PasswordValue::Password(_) if has_lock_sign(value) => Ok(PasswordValue::Locked(None)),
        PasswordValue::Password(_) if marked_password(value).is_none() => {
            Err(UnusableHash::NoScheme)
        }
        found => Ok(found),
    }
}

/// Whether a column has hashes: one that is certain, or several different values that all look like
/// DES-CRYPT. A single such value proves nothing, since many passwords have 13 characters.
pub(super) fn are_hashes(values: impl Iterator<Item = String>) -> bool {
    let (mut first, mut are_different, mut are_des) = (None, false, true);
    for value in values {
        match of_table(&normalized(&value)) {
            Ok(PasswordValue::Password(_)) => {
                are_des &= is_des(value.trim_start_matches(LOCK_SIGNS));
                are_different |= *first.get_or_insert_with(|| value.clone()) != value;
            }
            Ok(PasswordValue::Missing | PasswordValue::Locked(None))
            | Err(UnusableHash::Shadowed) => {}
            Ok(_) | Err(_) => return true,
        }
    }
    are_des && are_different
}

/// Whether a password may also be a hash: of DES-CRYPT, or a digest with its salt in base64.
pub(super) fn may_be_hash(password: &str) -> bool {
    may_be_digest(password) || is_des(password.trim_start_matches(LOCK_SIGNS))
}

/// Whether a value looks like random bytes in base64. A short one has to have its padding.
fn may_be_digest(value: &str) -> bool {
    /// The length of a salted SHA-1 digest in base64.
    const MIN_UNPADDED_LENGTH: usize = 32;
    let is_padded = value.len() >= MIN_DIGEST_LENGTH && value.len().is_multiple_of(4);

    let digest = value.trim_end_matches('=');
    let is_base64 = digest
        .chars()
        .all(|c| c.is_ascii_alphanumeric() || matches!(c, '+' | '/'));
    let is_mixed = digest.contains(char::is_uppercase) && digest.contains(char::is_numeric);
    (is_padded || value.len() >= MIN_UNPADDED_LENGTH) && is_base64 && is_mixed
}

/// Whether a value begins as that of a locked account does.
pub(super) fn has_lock_sign(value: &str) -> bool {
    value.starts_with(LOCK_SIGNS)
}

/// Reads the value of a locked account; none if it is no such value.
fn locked(value: &str) -> Option<PasswordValue<'_>> {
    let after_word = LOCK_WORDS.iter().find_map(|word| value.strip_prefix(word));
    let hash = after_word.unwrap_or_else(|| value.trim_start_matches(LOCK_SIGNS));
    if hash == value || unmarked_scheme(value) == Some(MYSQL) {
        return None;
    }
    let is_note = LOCK_NOTES.contains(&&*hash.trim_end_matches(LOCK_SIGNS).trim().to_lowercase());
    match hash_scheme(hash) {
        Ok(Some(scheme)) => Some(PasswordValue::Locked(Some((hash, scheme)))),
        // A password may begin with a sign.
        Ok(None) if after_word.is_none() && !hash.is_empty() && !is_note => None,
        Ok(None) | Err(_) => Some(PasswordValue::Locked(None)),
    }
}

/// The scheme of a hash that can be verified; none if the value is no hash.
fn hash_scheme(value: &str) -> Result<Option<&'static str>, UnusableHash> {
    match imported_scheme(value) {
        Ok(scheme) => return Ok(Some(scheme)),
        Err(HashError::NotAHash) => {}
        Err(reason) => return Err(UnusableHash::Hash(reason)),
    }
    let joined = without_line_ends(value);
    if joined != value
        && (may_be_digest(&joined) || imported_scheme(&joined) != Err(HashError::NotAHash))
    {
        return Err(UnusableHash::Hash(HashError::NoScheme));
    }
    if let Some(scheme) = unmarked_scheme(value) {
        return Err(unsupported(scheme));
    }
    let start = value.find(['$', '{']);
    if start.is_some_and(|start| imported_scheme(&value[start..]).is_ok()) {
        return Err(UnusableHash::Prefixed);
    }
    algorithm(value).map_or(Ok(None), |name| Err(unsupported(name)))
}

const MYSQL: &str = "of MySQL";

/// Recognizes digests in hexadecimal that no `$id$` or `{SCHEME}` marks.
fn unmarked_scheme(value: &str) -> Option<&'static str> {
    let digits = |text: &str| {
        text.bytes()
            .all(|c| c.is_ascii_hexdigit())
            .then_some(text.len())
    };
    let after = |prefix: &str| value.strip_prefix(prefix).and_then(digits);
    let before_salt = value.split_once(':').and_then(|(digest, _)| digits(digest));
    let schemes = [
        (after("*") == Some(40), MYSQL),
        (after("md5") == Some(32), "of PostgreSQL"),
        (after("\\x").or(after("0x")) >= Some(32), "in hexadecimal"),
        (matches!(digits(value), Some(56 | 96)), "SHA-224 or SHA-384"),
        (
            matches!(before_salt, Some(32 | 40 | 64 | 128)),
            "of the form digest:salt",
        ),
    ];
    schemes
        .into_iter()
        .find_map(|(fits, scheme)| fits.then_some(scheme))
}

/// The algorithm with whose name a hash such as `sha256:...` begins.
fn algorithm(value: &str) -> Option<&'static str> {
    let (name, hash) = value.trim_start_matches('$').split_once([':', '$'])?;
    let word = name.split(|c: char| !c.is_ascii_alphanumeric()).next()?;
    let is_hash = hash.len() >= DES_LENGTH && value.chars().all(|c| c.is_ascii_graphic());
    let mut known = ALGORITHMS.into_iter();
    known.find(|known| is_hash && known.eq_ignore_ascii_case(word))
}

/// Whether a value has the format of DES-CRYPT, or of its extended form with `_`. The last
/// character has only four bits.
fn is_des(value: &str) -> bool {
    const EXTENDED_LENGTH: usize = 19;
    let extended = value.strip_prefix('_');
    let (text, length) = extended.map_or((value, DES_LENGTH), |rest| (rest, EXTENDED_LENGTH));
    let is_letter = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '/');
    let is_last = |c: char| ".26AEIMQUYcgkosw".contains(c);
    text.len() == length && text.chars().all(is_letter) && text.ends_with(is_last)
}

fn unsupported(scheme: &str) -> UnusableHash {
    UnusableHash::Hash(HashError::Unsupported(scheme.to_owned()))
}

/// Reads a value that was typed or generated. Here 32 hexadecimal digits are a good password.
///
/// # Errors
/// See [`UnusableHash`].
pub fn typed(value: &str) -> Result<PasswordValue<'_>, UnusableHash> {
    if let Some(password) = marked_password(value) {
        return Ok(PasswordValue::Password(password));
    }
    if !value.starts_with(['$', '{']) {
        return Ok(PasswordValue::Password(value));
    }
    match imported_scheme(value) {
        Ok(scheme) => Ok(PasswordValue::Hash(value, scheme)),
        Err(HashError::NotAHash) => Ok(PasswordValue::Password(value)),
        Err(why) => Err(UnusableHash::Hash(why)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHA512_CRYPT: &str = "$6$rounds=1000$Jd8sXk1/qPzW.0ab$aaF2MNWCjnNC7v34.trBFe66iib5TWlGqso\
                                mNk3vs1nmB646giiUrWw7FnGzGw0LXHW7vDuaKCM2PKyVPGEj9/";

    #[test]
    fn a_hash_of_another_server_is_never_a_password() {
        for (value, scheme) in [
            (SHA512_CRYPT, "SHA512-CRYPT"),
            ("{SHA}W8r/fyL/UzygmbNAjq2HbA67qac=", "SHA"),
            ("5f4dcc3b5aa765d61d8327deb882cf99", "MD5"),
        ] {
            let expected = Ok(PasswordValue::Hash(value, scheme));
            assert_eq!(of_table(value), expected, "{value}");
            assert_eq!(of_passwd_file(value), expected, "{value}");
        }
        for value in [
            "$6$salt$hash",
            "{SHA512-CRYPT}$6$salt$hash",
            "$2y$05$hash",
            "{SSHA}aGFzaA==",
            "{DES-CRYPT}ab01FAX.bQRSU",
            "W8r/fyL/UzygmbNAjq2HbA67qac=",
            "*2470C0C06DEE42FD1618BB99005ADCA2EC9D1E19",
            "md55f4dcc3b5aa765d61d8327deb882cf99",
            "\\x5f4dcc3b5aa765d61d8327deb882cf99",
            "5f4dcc3b5aa765d61d8327deb882cf99:salt",
            "sha256:1000:c2FsdHNhbHQ=:aGFzaGhhc2g=",
            "pbkdf2_sha256$600000$salt$aGFzaGhhc2g=",
            "$md5,rounds=5000$GUBv0xjJ$$mSwgIswdjlTY0YxV7HBVm0",
        ] {
            let found = of_table(value);
            assert!(
                matches!(found, Err(UnusableHash::Hash(_))),
                "{value}: {found:?}"
            );
        }
        let prefixed = format!("sha512-crypt:{SHA512_CRYPT}");
        assert_eq!(of_table(&prefixed), Err(UnusableHash::Prefixed));
        for des in ["abkT9ZVSEaKp.", "_J9..CCCCXBrJUJV154M"] {
            assert_eq!(among_hashes(des), Err(unsupported("DES-CRYPT")));
            assert_eq!(
                among_hashes(&format!("!{des}")),
                Ok(PasswordValue::Locked(None))
            );
        }
        assert_eq!(of_table("x"), Err(UnusableHash::Shadowed));
    }

    #[test]
    fn locked_accounts_are_recognized_with_their_hash() {
        for locked in [
            "!",
            "*",
            "!!",
            "!*",
            "*0",
            "*LK*",
            "*LOCKED*abkT9ZVSEaKp.",
            "!$6$salt$hash",
            "!{DES-CRYPT}ab01FAX.bQRSU",
        ] {
            assert_eq!(
                of_table(locked),
                Ok(PasswordValue::Locked(None)),
                "{locked}"
            );
        }
        for mark in ["!", "!!", "*", "*LK*", "*LOCKED*"] {
            let locked = [mark, SHA512_CRYPT].concat();
            let expected = Ok(PasswordValue::Locked(Some((SHA512_CRYPT, "SHA512-CRYPT"))));
            assert_eq!(of_table(&locked), expected);
        }
        for value in ["!Summer2026", "*star*"] {
            assert_eq!(among_hashes(value), Ok(PasswordValue::Password(value)));
            assert_eq!(of_passwd_file(value), Ok(PasswordValue::Locked(None)));
        }
        for value in ["!locked", "*Disabled*"] {
            assert_eq!(of_table(value), Ok(PasswordValue::Locked(None)));
        }
        assert_eq!(of_table(""), Ok(PasswordValue::Missing));
    }

    #[test]
    fn passwords_that_look_like_hashes_stay_passwords() {
        for password in [
            "three blue trams",
            "shadow:of-the-old-oak-tree",
            "thirteenchar5",
            "$5 a day",
            "$100$",
            "{a}b",
            "a{SSHA}b",
            "xx",
            "deadbeef",
            "twelve=",
        ] {
            let expected = Ok(PasswordValue::Password(password));
            assert_eq!(of_table(password), expected, "{password}");
            assert_eq!(of_passwd_file(password), Err(UnusableHash::NoScheme));
        }
        assert_eq!(of_table("{PLAIN}x"), Ok(PasswordValue::Password("x")));
        assert_eq!(of_passwd_file("{plain}x"), Ok(PasswordValue::Password("x")));
        let digits = "5f4dcc3b5aa765d61d8327deb882cf99";
        assert_eq!(typed(digits), Ok(PasswordValue::Password(digits)));
        let hash = "$argon2id$v=19$m=8,t=1,p=1$c2FsdHNhbHQ$aGFzaGhhc2hoYXNoaGFzaA";
        assert_eq!(typed(hash), Ok(PasswordValue::Hash(hash, "ARGON2ID")));
    }
}
