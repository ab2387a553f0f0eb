//! App passwords: one for each device or program, created here and shown once.
//!
//! They are random, out of more than 2^100, so they can neither be guessed nor found from their
//! hash, however fast hashes are computed. So SHA-256 is enough, and a login with one costs next to
//! nothing. For passwords that people choose see [`crate::Passwords`].

use cassmail_mail::{Secret, hex};
use cassmail_store::directory::{AppPassword, Credentials, LoginService};
use cassmail_wire::sasl::Proof;
use cassmail_wire::sasl::scram::ScramKeys;
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq as _;

/// 32 letters and digits that are hard to confuse; each is worth five bits.
const ALPHABET: &[u8; 32] = b"abcdefghijkmnpqrstuvwxyz23456789";

/// Number of letters of an app password: 120 bits.
const PASSWORD_LENGTH: usize = 24;

/// Draws a password, such as `k3ft9xwq...`.
pub(crate) fn draw() -> Result<Secret, getrandom::Error> {
    let mut random = [0; PASSWORD_LENGTH];
    getrandom::fill(&mut random)?;
    let letter = |octet: &u8| char::from(ALPHABET[usize::from(octet % 32)]);
    Ok(Secret::new(random.iter().map(letter).collect::<String>()))
}

/// The forms in which a typed password may have been drawn: older ones had a hyphen behind each
/// four letters. People type either with hyphens, with spaces, or with neither.
fn drawn_forms(typed: &Secret) -> [Secret; 3] {
    let is_letter = |c: &char| !matches!(c, '-' | ' ');
    let letters: Vec<char> = typed.expose().chars().filter(is_letter).collect();
    let groups = letters.chunks(4).map(|group| group.iter().collect());
    let hyphenated = groups.collect::<Vec<String>>().join("-");
    [
        typed.clone(),
        Secret::new(letters.iter().collect::<String>()),
        Secret::new(hyphenated),
    ]
}

/// The digest that is stored in place of a password.
pub(crate) fn digest(password: &Secret) -> String {
    hex(&Sha256::digest(password.expose().as_bytes()))
}

/// The name of the app password that matches, if it is valid for the service.
pub(crate) fn matching(
    credentials: &Credentials,
    password: &Secret,
    service: LoginService,
) -> Option<String> {
    let found = find(credentials, password).filter(|app| app.services.contains(service))?;
    Some(found.name.clone())
}

/// The app password that a client has sent or proved, if it does not open the service.
pub(super) fn of_other_service<'a>(
    credentials: &'a Credentials,
    proof: &Proof,
    service: Option<LoginService>,
) -> Option<&'a AppPassword> {
    let is_for_others =
        |app: &&AppPassword| !service.is_some_and(|service| app.services.contains(service));

    match proof {
        Proof::Password(password) => find(credentials, password).filter(is_for_others),
        Proof::Scram(proof) => {
            let mut candidates = credentials.app_passwords.iter().filter(is_for_others);
            candidates.find(|app| {
                let keys = app.scram_sha_256.as_deref().map(str::parse::<ScramKeys>);
                matches!(keys, Some(Ok(keys)) if keys.verify(proof).is_some())
            })
        }
        Proof::Token(_) => None,
    }
}

/// The app password that was typed, whichever services it opens.
fn find<'a>(credentials: &'a Credentials, password: &Secret) -> Option<&'a AppPassword> {
    if credentials.app_passwords.is_empty() {
        return None;
    }

    let digests = drawn_forms(password).map(|form| digest(&form));
    let is_it = |kept: &str| {
        let kept = kept.as_bytes();
        digests.iter().any(|own| own.as_bytes().ct_eq(kept).into())
    };
    let mut all = credentials.app_passwords.iter();
    all.find(|app| is_it(&app.sha_256))
}

#[cfg(test)]
mod tests {
    use cassmail_store::directory::ServiceSet;

    use super::*;

    #[test]
    fn passwords_have_24_letters_and_differ() {
        let drawn = [draw().unwrap(), draw().unwrap()];
        assert_ne!(drawn[0], drawn[1]);
        for password in drawn {
            let letters = password.expose().as_bytes();
            assert_eq!(letters.len(), PASSWORD_LENGTH);
            assert!(letters.iter().all(|letter| ALPHABET.contains(letter)));
        }
    }

    #[test]
    fn hyphens_and_spaces_do_not_matter() {
        let forms = ["abcdefgh2345", "abcd-efgh-2345", "abcd efgh 2345"];
        for drawn in &forms[..2] {
            let mut credentials = Credentials::of_hash("*");
            credentials.app_passwords.push(AppPassword {
                name: "phone".to_owned(),
                services: ServiceSet::from_iter([LoginService::Pop3]),
                sha_256: digest(&Secret::new((*drawn).to_owned())),
                scram_sha_256: None,
                created_at: 0,
            });
            let opens = |typed: &str| {
                let typed = Secret::new(typed.to_owned());
                matching(&credentials, &typed, LoginService::Pop3).is_some()
            };
            assert!(forms.iter().all(|typed| opens(typed)), "{drawn}");
            assert!(!opens("abcdefgh2346") && !opens("") && !opens("-"));
        }
    }

    #[test]
    fn an_app_password_is_valid_only_for_its_services() {
        let phone = draw().unwrap();
        let mut credentials = Credentials::of_hash("*");
        credentials.app_passwords.push(AppPassword {
            name: "phone".to_owned(),
            services: ServiceSet::from_iter([LoginService::Pop3]),
            sha_256: digest(&phone),
            scram_sha_256: None,
            created_at: 0,
        });
        let opens = |password: &Secret, service| matching(&credentials, password, service);
        assert_eq!(opens(&phone, LoginService::Pop3).as_deref(), Some("phone"));
        assert_eq!(opens(&phone, LoginService::Submission), None);
        assert_eq!(opens(&phone, LoginService::Imap), None);
        assert_eq!(opens(&draw().unwrap(), LoginService::Pop3), None);
        assert_eq!(opens(&Secret::new(String::new()), LoginService::Pop3), None);
    }
}
