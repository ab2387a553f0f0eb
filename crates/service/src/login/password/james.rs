//! The password hashes of Apache James.
//!
//! James keeps the digest and its algorithm in two columns, and salts with the user name. Here all
//! three are one text, which stays valid when the account gets another address:
//! `{JAMES}PBKDF2-SHA512/plain$NAME$DIGEST`, with the name in base64.
//!
//! An algorithm is `NAME` or `NAME/MODE`. Digests are in base64, but the JPA back end writes those
//! of MD5 and SHA in hexadecimal. The legacy modes lose the last incomplete group of base64.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use md5::Md5;
use pbkdf2::pbkdf2_hmac_array;
use sha1::Sha1;
use sha2::{Sha224, Sha256, Sha384, Sha512};
use subtle::ConstantTimeEq as _;

use super::schemes::{HashError, number, octets_of_base64, octets_of_hex};
use super::verify::digest;

/// The name of the scheme.
pub(crate) const JAMES: &str = "JAMES";

const DEFAULT_ROUNDS: u32 = 1000;
const DEFAULT_KEY_BITS: u32 = 512;

/// Minimum size of a PBKDF2 key. With a much shorter one, other passwords would match, too.
const MIN_KEY_BITS: u32 = 64;

/// A hash of Apache James.
pub(super) struct JamesHash {
    function: HashFunction,
    salting: Salting,
    user_name: String,
    digest: Vec<u8>,
    /// Whether the JPA back end has written the digest, which hashes UTF-8 instead of Latin-1.
    is_hexadecimal: bool,
}

#[derive(Clone, Copy)]
enum HashFunction {
    Pbkdf2Sha1(Pbkdf2Cost),
    Pbkdf2Sha512(Pbkdf2Cost),
    /// One digest of the salt and the password.
    Digest(fn([&[u8]; 2]) -> Vec<u8>),
}

#[derive(Clone, Copy)]
struct Pbkdf2Cost {
    rounds: u32,
    key_bits: u32,
}

/// Whether the user name is the salt of a simple digest. For PBKDF2 it always is.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Salting {
    Salted,
    Unsalted,
    /// The row has no mode, so the configuration of James decided. Each login tries both.
    Unknown,
}

/// The text of a hash from the columns of James' table. The digest must have no line ends.
pub fn james_hash(algorithm: &str, user_name: &str, digest: &str) -> String {
    // James turns each name into lower case before it uses it.
    let user_name = BASE64.encode(user_name.to_lowercase());
    format!("{{{JAMES}}}{algorithm}${user_name}${digest}")
}

impl JamesHash {
    /// Reads what follows `{JAMES}`.
    pub(super) fn read(text: &str) -> Result<Self, HashError> {
        const MALFORMED: HashError = HashError::Malformed(JAMES);
        let fields: Vec<_> = text.split('$').collect();
        let [algorithm, user_name, digest] = fields[..] else {
            return Err(MALFORMED);
        };

        let (name, mode) = algorithm.split_once('/').unwrap_or((algorithm, ""));
        let function = HashFunction::named(name).ok_or(HashError::UnknownJamesAlgorithm)?;
        let salting = Salting::of_mode(mode).ok_or(HashError::UnknownJamesAlgorithm)?;

        let user_name = octets_of_base64(user_name).ok_or(MALFORMED)?;
        let user_name = String::from_utf8(user_name).map_err(|_| MALFORMED)?;

        let size = function.output_bytes();
        let is_hexadecimal =
            matches!(function, HashFunction::Digest(_)) && digest.len() == 2 * size;
        let digest = if is_hexadecimal {
            octets_of_hex(digest)
        } else {
            octets_of_base64(digest)
        };
        let legacy_size = size - size % 3;
        let digest = digest
            .filter(|digest| [size, legacy_size].contains(&digest.len()))
            .ok_or(MALFORMED)?;

        Ok(Self {
            function,
            salting,
            user_name,
            digest,
            is_hexadecimal,
        })
    }

    /// The number of iterations of the hash function.
    pub(super) fn rounds(&self) -> u32 {
        match self.function {
            HashFunction::Pbkdf2Sha1(cost) | HashFunction::Pbkdf2Sha512(cost) => cost.rounds,
            HashFunction::Digest(_) => 1,
        }
    }

    /// Whether this is the hash of a password. Of a long PBKDF2 key only the first block is
    /// computed: each other one costs as much, and proves no more.
    pub(super) fn matches(&self, password: &str) -> bool {
        let salt = self.encode(&self.user_name);
        match self.function {
            HashFunction::Pbkdf2Sha1(cost) => {
                let key = pbkdf2_hmac_array::<Sha1, 20>(password.as_bytes(), &salt, cost.rounds);
                self.begins_like(&key)
            }
            HashFunction::Pbkdf2Sha512(cost) => {
                let key = pbkdf2_hmac_array::<Sha512, 64>(password.as_bytes(), &salt, cost.rounds);
                self.begins_like(&key)
            }
            HashFunction::Digest(digest) => {
                let password = self.encode(password);
                let matches_with = |salt: &[u8]| self.begins_like(&digest([salt, &password]));
                match self.salting {
                    Salting::Salted => matches_with(&salt),
                    Salting::Unsalted => matches_with(&[]),
                    Salting::Unknown => matches_with(&salt) || matches_with(&[]),
                }
            }
        }
    }

    /// Whether other passwords have the same hash as this one, since James hashes `?` in place of
    /// each letter outside of Latin-1.
    pub(super) fn is_ambiguous_for(&self, password: &str) -> bool {
        let is_of_latin_1 =
            matches!(self.function, HashFunction::Digest(_)) && !self.is_hexadecimal;
        is_of_latin_1 && self.encode(password).contains(&b'?')
    }

    /// The bytes that James hashes for a text. Java writes `?` for what Latin-1 does not have.
    fn encode(&self, text: &str) -> Vec<u8> {
        if self.is_hexadecimal {
            return text.into();
        }
        text.chars()
            .map(|letter| u8::try_from(letter).unwrap_or(b'?'))
            .collect()
    }

    fn begins_like(&self, computed: &[u8]) -> bool {
        let length = computed.len().min(self.digest.len());
        computed[..length].ct_eq(&self.digest[..length]).into()
    }
}

impl HashFunction {
    fn named(name: &str) -> Option<Self> {
        let name = name.to_ascii_uppercase();
        let parts: Vec<_> = name.split('-').collect();
        Some(match parts[..] {
            ["PBKDF2", "SHA512", ref numbers @ ..] => {
                Self::Pbkdf2Sha512(Pbkdf2Cost::read(numbers)?)
            }
            ["PBKDF2", ref numbers @ ..] => Self::Pbkdf2Sha1(Pbkdf2Cost::read(numbers)?),
            ["MD5"] => Self::Digest(digest::<Md5>),
            ["SHA", "1"] | ["SHA1" | "SHA"] => Self::Digest(digest::<Sha1>),
            ["SHA", "224"] | ["SHA224"] => Self::Digest(digest::<Sha224>),
            ["SHA", "256"] | ["SHA256"] => Self::Digest(digest::<Sha256>),
            ["SHA", "384"] | ["SHA384"] => Self::Digest(digest::<Sha384>),
            ["SHA", "512"] | ["SHA512"] => Self::Digest(digest::<Sha512>),
            _ => return None,
        })
    }

    fn output_bytes(self) -> usize {
        match self {
            Self::Pbkdf2Sha1(cost) | Self::Pbkdf2Sha512(cost) => cost.key_bits as usize / 8,
            Self::Digest(digest) => digest([&[], &[]]).len(),
        }
    }
}

impl Pbkdf2Cost {
    /// Reads the optional numbers of `PBKDF2-ROUNDS-BITS`.
    fn read(numbers: &[&str]) -> Option<Self> {
        let number_or = |place: usize, default| {
            numbers
                .get(place)
                .map_or(Some(default), |text| number(text))
        };
        let rounds = number_or(0, DEFAULT_ROUNDS)?;
        let key_bits = number_or(1, DEFAULT_KEY_BITS)?;

        let is_valid = numbers.len() <= 2 && rounds > 0 && key_bits >= MIN_KEY_BITS;
        is_valid.then_some(Self { rounds, key_bits })
    }
}

impl Salting {
    fn of_mode(mode: &str) -> Option<Self> {
        match mode.to_ascii_lowercase().as_str() {
            "" => Some(Self::Unknown),
            "plain" | "legacy" => Some(Self::Unsalted),
            "salted" | "legacy_salted" => Some(Self::Salted),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::schemes::Hash;
    use super::*;

    #[test]
    fn a_digest_has_to_fit_a_known_and_affordable_algorithm() {
        let error = |algorithm, bytes| {
            let hash = james_hash(algorithm, "ann", &BASE64.encode(vec![7; bytes]));
            Hash::imported(&hash).err()
        };

        for algorithm in [
            "",
            "MD2",
            "SHA-512/256",
            "PBKDF2-SHA256",
            "PBKDF2-0",
            "PBKDF2-1-8",
        ] {
            assert_eq!(
                error(algorithm, 64),
                Some(HashError::UnknownJamesAlgorithm),
                "{algorithm}"
            );
        }
        for bytes in [0, 20, 57, 65] {
            assert_eq!(error("PBKDF2", bytes), Some(HashError::Malformed(JAMES)));
        }
        assert_eq!(error("PBKDF2-1000000", 64), None);
        assert!(matches!(
            error("PBKDF2-1000001", 64),
            Some(HashError::TooExpensive { .. })
        ));
    }
}
