//! Compares passwords with hashes of all schemes.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use cassmail_wire::sasl::scram::ScramKeys;
use cassmail_wire::sasl::{saslprep, windows_1252};
use md5::{Digest, Md5};
use pbkdf2::hmac::{Hmac, KeyInit as _, Mac as _};
use sha1::Sha1;
use sha2::{Sha256, Sha512};
use subtle::ConstantTimeEq as _;

use super::md5_crypt::md5_crypt;
use super::schemes::{BcryptKey, DigestFunction, DigestSalt, Hash, ShaCryptFunction};
use super::{Memory, PasswordError, argon2id, crypt64};

/// Maximum length in bytes of a password for crypt(3), which refuses longer ones. The time of
/// SHA-crypt grows with the length.
const MAX_CRYPT_PASSWORD_BYTES: usize = 512;

/// Compares a password with a stored hash.
pub(super) fn verify(
    stored: &str,
    password: &str,
    memory: &mut Memory,
) -> Result<bool, PasswordError> {
    let hash = Hash::stored(stored).map_err(|error| PasswordError::Stored(error.to_string()))?;
    for form in forms(password, &hash) {
        if hash.matches(&form, memory)? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Compares a password with SCRAM keys.
pub(super) fn verify_keys(keys: ScramKeys, password: &str) -> bool {
    let hash = Hash::Scram(keys);
    let matches = |form: &Vec<u8>| matches!(hash.matches(form, &mut Memory::new()), Ok(true));
    forms(password, &hash).iter().any(matches)
}

/// The octets that may have been hashed: cassmail hashes the SASLprep form, other servers what the
/// client sent, which was Windows-1252 from old clients.
fn forms(password: &str, hash: &Hash) -> Vec<Vec<u8>> {
    let mut forms = vec![saslprep(password).as_bytes().to_vec()];
    let typed = password.as_bytes().to_vec();
    let old = windows_1252(password).filter(|_| !matches!(hash, Hash::Argon2 { .. }));
    for form in [Some(typed), old].into_iter().flatten() {
        if !forms.contains(&form) {
            forms.push(form);
        }
    }
    forms
}

impl Hash<'_> {
    fn matches(&self, password: &[u8], memory: &mut Memory) -> Result<bool, PasswordError> {
        let is_equal = match self {
            Self::Argon2 {
                algorithm,
                params,
                salt,
                output,
            } => {
                let mut computed = vec![0; output.len()];
                argon2id::compute(*algorithm, params, password, salt, &mut computed, memory)
                    .map_err(not_computed)?;
                computed.ct_eq(output.as_bytes())
            }
            Self::ShaCrypt { .. } if password.len() > MAX_CRYPT_PASSWORD_BYTES => return Ok(false),
            Self::ShaCrypt {
                function,
                rounds,
                salt,
                digest,
            } => {
                let params = sha_crypt::Params::new(*rounds).map_err(not_computed)?;
                let computed = function.compute(password, salt.as_bytes(), params);
                computed.as_bytes().ct_eq(digest.as_bytes())
            }
            Self::Bcrypt {
                cost,
                salt,
                digest,
                key,
            } => {
                let computed = bcrypt::bcrypt(*cost, *salt, &key.of(password)?);
                computed[..digest.len()].ct_eq(digest)
            }
            Self::Yescrypt {
                params,
                salt,
                digest,
            } => {
                let mut computed = vec![0; digest.len()];
                yescrypt::yescrypt(password, salt, params, &mut computed).map_err(not_computed)?;
                computed.ct_eq(digest)
            }
            Self::Md5Crypt { salt, digest } => md5_crypt(password, salt.as_bytes())
                .as_bytes()
                .ct_eq(digest.as_bytes()),
            Self::Digest {
                function,
                salt,
                digest,
            } => function.compute(password, salt).ct_eq(digest),
            Self::Pbkdf2 {
                rounds,
                salt,
                digest,
            } => {
                let mut computed = vec![0; digest.len()];
                pbkdf2::pbkdf2_hmac::<Sha1>(password, salt.as_bytes(), *rounds, &mut computed);
                computed.ct_eq(digest)
            }
            Self::Scram(keys) => return Ok(keys.are_of(password)),
            Self::James(hash) => {
                return Ok(str::from_utf8(password).is_ok_and(|text| hash.matches(text)));
            }
        };
        Ok(is_equal.into())
    }
}

fn not_computed(error: impl std::fmt::Display) -> PasswordError {
    PasswordError::Stored(error.to_string())
}

impl ShaCryptFunction {
    /// The last part of `$6$salt$...`: it takes one octet of each third of the digest in turn.
    fn compute(self, password: &[u8], salt: &[u8], params: sha_crypt::Params) -> String {
        let (digest, turn) = match self {
            Self::Sha256 => {
                let digest = sha_crypt::sha256_crypt(password, salt, params);
                (digest.to_vec(), 1)
            }
            Self::Sha512 => {
                let digest = sha_crypt::sha512_crypt(password, salt, params);
                (digest.to_vec(), 2)
            }
        };

        let third = digest.len() / 3;
        let mut ordered = Vec::with_capacity(digest.len());
        for place in 0..third {
            let mut group = [2 * third + place, third + place, place];
            group.rotate_left(place * turn % 3);
            ordered.extend(group.map(|place| digest[place]));
        }
        ordered.extend(&digest[3 * third..]);
        crypt64::encode(&ordered)
    }
}

impl BcryptKey<'_> {
    /// The key of bcrypt: the password or its digest with a NUL at its end, at most 72 bytes.
    fn of(self, password: &[u8]) -> Result<Vec<u8>, PasswordError> {
        let text = match self {
            Self::Password => password.to_vec(),
            Self::Sha256 => BASE64.encode(Sha256::digest(password)).into_bytes(),
            Self::HmacSha256(salt) => {
                let mac = Hmac::<Sha256>::new_from_slice(salt.as_bytes()).map_err(not_computed)?;
                let digest = mac.chain_update(password).finalize().into_bytes();
                BASE64.encode(digest).into_bytes()
            }
        };
        Ok(text.into_iter().chain([0]).take(72).collect())
    }
}

impl DigestFunction {
    fn compute(self, password: &[u8], salt: &DigestSalt) -> Vec<u8> {
        let parts = match salt {
            DigestSalt::None => [password, &[]],
            DigestSalt::BeforePassword(salt) => [salt, password],
            DigestSalt::AfterPassword(salt) => [password, salt],
        };
        match self {
            Self::Md5 => digest::<Md5>(parts),
            Self::Sha1 => digest::<Sha1>(parts),
            Self::Sha256 => digest::<Sha256>(parts),
            Self::Sha512 => digest::<Sha512>(parts),
        }
    }
}

pub(super) fn digest<D: Digest>(parts: [&[u8]; 2]) -> Vec<u8> {
    let mut digest = D::new();
    for part in parts {
        digest.update(part);
    }
    digest.finalize().to_vec()
}

#[cfg(test)]
mod tests {
    use super::super::usual_spelling;
    use super::*;

    /// Lines of `NAME<tab>HASH`, from other programs.
    const HASHES: &str = include_str!("../../../tests/password-hashes.txt");

    fn password(name: &str) -> &'static str {
        match name {
            "umlauts" => "Gr\u{fc}\u{df}e aus K\u{f6}ln",
            "long" => {
                "Twelve green boats sail to the harbour of the old town, and 4 come back at dusk."
            }
            _ => panic!("no password has the name {name}"),
        }
    }

    #[test]
    fn hashes_of_other_programs_match_their_password_and_no_other() {
        let mut memory = Memory::new();
        let mut schemes = std::collections::BTreeSet::new();
        let lines = HASHES.lines();
        for line in lines.filter(|line| !line.is_empty() && !line.starts_with('#')) {
            let (name, hash) = line.split_once('\t').expect(line);
            let hash = &*usual_spelling(hash);
            let password = password(name);
            schemes.insert(Hash::imported(hash).expect(line).scheme());
            assert!(verify(hash, password, &mut memory).unwrap(), "{line}");
            let other = password.replacen('e', "a", 1);
            assert!(!verify(hash, &other, &mut memory).unwrap(), "{line}");
        }
        assert_eq!(schemes.len(), 19, "{schemes:?}");
    }

    /// The old server has hashed what an old client sent.
    #[test]
    fn a_password_may_have_been_hashed_in_windows_1252() {
        let hash = cassmail_mail::hex(&Md5::digest(b"Gr\xfcn48"));
        let mut memory = Memory::new();
        assert!(verify(&hash, "Gr\u{fc}n48", &mut memory).unwrap());
        assert!(!verify(&hash, "Grun48", &mut memory).unwrap());
    }

    #[test]
    fn an_empty_password_has_hashes_like_any_other() {
        let mut memory = Memory::new();
        for hash in [
            "$1$salt$UsdFqFVB.FsuinRDK5eE..",
            "{SHA}2jmj7l5rSw0yVb/vlWAYkK/YBwk=",
        ] {
            assert!(verify(hash, "", &mut memory).unwrap(), "{hash}");
            assert!(!verify(hash, "x", &mut memory).unwrap(), "{hash}");
        }
    }

    #[test]
    fn a_hash_from_the_store_is_not_computed_if_it_is_too_expensive() {
        let digest = "A".repeat(86);
        let hash = format!("$6$rounds=999999999$salt${digest}");
        let verified = verify(&hash, "x", &mut Memory::new());
        assert!(matches!(verified, Err(PasswordError::Stored(_))));
    }
}
