//! Reads password hashes: cassmail's own, and those that other mail servers store.
//!
//! There are three formats: `$6$...` of crypt(5), `{SSHA}...` of LDAP and Dovecot, and hexadecimal
//! digits of hMailServer. Reading computes nothing, so thousands of hashes take no time.
//! `verify.rs` next to this file compares them with a password.

use std::borrow::Cow;

use argon2::password_hash::phc::{Output, PasswordHash, Salt};
use argon2::{Algorithm, Params, Version};
use base64::alphabet;
use base64::engine::general_purpose::{GeneralPurpose, NO_PAD, PAD};
use base64::engine::{DecodePaddingMode, Engine as _};
use cassmail_wire::sasl::scram::ScramKeys;

use super::crypt64;
use super::james::{JAMES, JamesHash};

/// A hash that can be compared with a password.
pub(super) enum Hash<'a> {
    Argon2 {
        algorithm: Algorithm,
        params: Params,
        salt: Salt,
        output: Output,
    },
    ShaCrypt {
        function: ShaCryptFunction,
        rounds: u32,
        salt: &'a str,
        digest: &'a str,
    },
    Bcrypt {
        cost: u32,
        salt: [u8; 16],
        digest: [u8; 23],
        key: BcryptKey<'a>,
    },
    Yescrypt {
        params: yescrypt::Params,
        salt: Vec<u8>,
        digest: Vec<u8>,
    },
    Md5Crypt {
        salt: &'a str,
        digest: &'a str,
    },
    /// One digest over password and salt.
    Digest {
        function: DigestFunction,
        salt: DigestSalt,
        digest: Vec<u8>,
    },
    /// With SHA-1, as in Dovecot.
    Pbkdf2 {
        rounds: u32,
        salt: &'a str,
        digest: Vec<u8>,
    },
    Scram(ScramKeys),
    James(JamesHash),
}

/// What bcrypt gets instead of the password. `$bcrypt-sha256$` of Passlib, the default of Mailu,
/// gives it a digest in base64, so that long passwords count whole.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum BcryptKey<'a> {
    Password,
    /// Version 1 of `$bcrypt-sha256$`.
    Sha256,
    /// Version 2 of `$bcrypt-sha256$`, with the text of the salt as the key of the HMAC.
    HmacSha256(&'a str),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ShaCryptFunction {
    Sha256,
    Sha512,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DigestFunction {
    Md5,
    Sha1,
    Sha256,
    Sha512,
}

/// Where the salt of a simple digest stands.
pub(super) enum DigestSalt {
    None,
    BeforePassword(Vec<u8>),
    AfterPassword(Vec<u8>),
}

/// Why a text is not accepted as a password hash. The messages never repeat the hash.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum HashError {
    /// The text has the format of no scheme.
    #[error("expected a password hash, such as $6$... or {{SSHA}}...")]
    NotAHash,
    /// A scheme that is not implemented.
    #[error("unsupported password hash {0}")]
    Unsupported(String),
    /// A digest that can be the hash of several schemes.
    #[error(
        "hash without its scheme; write its {{SCHEME}} before it, or for Apache James, export the \
         algorithm and headings, too"
    )]
    NoScheme,
    /// The column `algorithm` of Apache James is empty, or names one that is not implemented.
    #[error(
        "unknown algorithm of Apache James; expected PBKDF2, PBKDF2-SHA512, MD5, SHA-1 or SHA-2"
    )]
    UnknownJamesAlgorithm,
    /// A part is missing or cannot be decoded.
    #[error("malformed {0} hash")]
    Malformed(&'static str),
    /// Each login with it would take too long.
    #[error("{scheme} hash too expensive to verify; expected at most {limit}")]
    TooExpensive {
        /// The scheme.
        scheme: &'static str,
        /// The limit.
        limit: &'static str,
    },
}

/// Maximum length of a hash in bytes. Those of all schemes are shorter.
const MAX_HASH_LENGTH: usize = 512;

// Maximum costs of hashes from other servers: about a second of one processor, and a few seconds
// for the largest argon2. They share one thread, which no import may block for longer.
const IMPORTED_ARGON2: Argon2Limits = Argon2Limits {
    kib: 1024 * 1024,
    passes: 8,
    text: "1 GiB of memory and 8 passes",
};
const MAX_ROUNDS: u32 = 1_000_000;
const MAX_BCRYPT_COST: u32 = 14;
const MAX_YESCRYPT_BYTES: u64 = 256 << 20;

/// The highest cost that `login.memory` and `login.iterations` can have.
const OWN_ARGON2: Argon2Limits = Argon2Limits {
    kib: 4 * 1024 * 1024,
    passes: 1000,
    text: "4 GiB of memory and 1000 passes",
};

struct Argon2Limits {
    kib: u32,
    passes: u32,
    text: &'static str,
}

/// The smallest block count of yescrypt that crypt(3) creates.
const MIN_YESCRYPT_BLOCKS: u64 = 1024;

/// The scheme of Passlib, which Dovecot does not know.
pub(crate) const BCRYPT_SHA256: &str = "bcrypt-sha256";

/// The schemes that have only the format `$id$...`.
const CRYPT_SCHEMES: [&str; 7] = [
    "ARGON2",
    "ARGON2I",
    "ARGON2ID",
    "BLF-CRYPT",
    "MD5-CRYPT",
    "SHA256-CRYPT",
    "SHA512-CRYPT",
];

/// The schemes of one digest, and whether a salt follows the digest.
const DIGESTS: [(&str, DigestFunction, bool); 11] = [
    ("MD5", DigestFunction::Md5, false),
    ("PLAIN-MD5", DigestFunction::Md5, false),
    ("LDAP-MD5", DigestFunction::Md5, false),
    ("SMD5", DigestFunction::Md5, true),
    ("SHA", DigestFunction::Sha1, false),
    ("SHA1", DigestFunction::Sha1, false),
    ("SSHA", DigestFunction::Sha1, true),
    ("SHA256", DigestFunction::Sha256, false),
    ("SSHA256", DigestFunction::Sha256, true),
    ("SHA512", DigestFunction::Sha512, false),
    ("SSHA512", DigestFunction::Sha512, true),
];

impl<'a> Hash<'a> {
    /// Reads a hash from another server.
    pub(super) fn imported(text: &'a str) -> Result<Self, HashError> {
        let hash = Self::read(text)?;
        hash.check_cost(&IMPORTED_ARGON2)?;
        Ok(hash)
    }

    /// Reads a hash from the store. It may have been created here, with the cost of the
    /// configuration.
    pub(super) fn stored(text: &'a str) -> Result<Self, HashError> {
        let hash = Self::read(text)?;
        hash.check_cost(&OWN_ARGON2)?;
        Ok(hash)
    }

    fn read(text: &'a str) -> Result<Self, HashError> {
        if text.len() > MAX_HASH_LENGTH {
            return Err(HashError::NotAHash);
        }
        if let Some((scheme, rest)) = split_scheme(text) {
            return Self::of_scheme(&scheme, rest);
        }
        match crypt_id(text) {
            Some(id) => Self::of_crypt(id, text),
            None => Self::of_digest(text),
        }
    }

    /// The scheme, as Dovecot calls it.
    pub(super) fn scheme(&self) -> &'static str {
        match self {
            Self::Argon2 { algorithm, .. } => match algorithm {
                Algorithm::Argon2id => "ARGON2ID",
                _ => "ARGON2I",
            },
            Self::ShaCrypt { function, .. } => function.scheme(),
            Self::Bcrypt { key, .. } => match key {
                BcryptKey::Password => "BLF-CRYPT",
                _ => BCRYPT_SHA256,
            },
            Self::Yescrypt { .. } => "yescrypt",
            Self::Md5Crypt { .. } => "MD5-CRYPT",
            Self::Digest { function, salt, .. } => match (function, salt) {
                (DigestFunction::Md5, DigestSalt::None) => "MD5",
                (DigestFunction::Md5, _) => "SMD5",
                (DigestFunction::Sha1, DigestSalt::None) => "SHA",
                (DigestFunction::Sha1, _) => "SSHA",
                (DigestFunction::Sha256, DigestSalt::None) => "SHA256",
                (DigestFunction::Sha256, _) => "SSHA256",
                (DigestFunction::Sha512, DigestSalt::None) => "SHA512",
                (DigestFunction::Sha512, _) => "SSHA512",
            },
            Self::Pbkdf2 { .. } => "PBKDF2",
            Self::Scram(_) => "SCRAM-SHA-256",
            Self::James(_) => JAMES,
        }
    }

    /// The memory that its computation needs; `None` if that is next to none.
    pub(super) fn memory_bytes(&self) -> Option<u64> {
        match self {
            Self::Argon2 { params, .. } => Some(u64::from(params.m_cost()) * 1024),
            Self::Yescrypt { params, .. } => Some(yescrypt_octets(params)),
            _ => None,
        }
    }

    fn check_cost(&self, argon2: &Argon2Limits) -> Result<(), HashError> {
        let (is_affordable, limit) = match self {
            Self::Argon2 { params, .. } => (
                params.m_cost() <= argon2.kib && params.t_cost() <= argon2.passes,
                argon2.text,
            ),
            Self::ShaCrypt { rounds, .. } | Self::Pbkdf2 { rounds, .. } => {
                (*rounds <= MAX_ROUNDS, "1000000 rounds")
            }
            Self::Scram(keys) => (keys.iterations() <= MAX_ROUNDS, "1000000 rounds"),
            Self::James(hash) => (hash.rounds() <= MAX_ROUNDS, "1000000 rounds"),
            Self::Bcrypt { cost, .. } => (*cost <= MAX_BCRYPT_COST, "cost 14"),
            Self::Yescrypt { params, .. } => (
                yescrypt_octets(params) <= MAX_YESCRYPT_BYTES,
                "256 MiB of memory",
            ),
            Self::Md5Crypt { .. } | Self::Digest { .. } => return Ok(()),
        };

        let scheme = self.scheme();
        let error = HashError::TooExpensive { scheme, limit };
        is_affordable.then_some(()).ok_or(error)
    }

    /// Reads what follows `{SCHEME}`.
    fn of_scheme(scheme: &str, text: &'a str) -> Result<Self, HashError> {
        let (name, encoding) = split_encoding(scheme);
        let crypt_scheme = CRYPT_SCHEMES.into_iter().find(|known| *known == name);
        match (name, crypt_id(text), crypt_scheme) {
            (JAMES, ..) => return JamesHash::read(text).map(Self::James),
            ("PBKDF2", ..) => return pbkdf2(text).ok_or(HashError::Malformed("PBKDF2")),
            ("SCRAM-SHA-256", ..) => {
                return scram(text).ok_or(HashError::Malformed("SCRAM-SHA-256"));
            }
            ("CRYPT" | "MD5", Some(id), _) | (_, Some(id), Some(_)) => {
                return Self::of_crypt(id, text);
            }
            (_, None, Some(scheme)) => return Err(HashError::Malformed(scheme)),
            _ => {}
        }

        if let Some((name, function, is_salted)) = DIGESTS.iter().find(|(known, ..)| *known == name)
        {
            let digest = digest(*function, encoding, *is_salted, text);
            return digest.ok_or(HashError::Malformed(name));
        }

        let scheme = if name == "CRYPT" { "DES-CRYPT" } else { name };
        Err(HashError::Unsupported(scheme.to_owned()))
    }

    /// Reads `$id$...`.
    fn of_crypt(id: &str, text: &'a str) -> Result<Self, HashError> {
        let (scheme, hash) = match id {
            "argon2id" | "argon2i" => ("ARGON2", argon2(text)),
            "6" => ("SHA512-CRYPT", sha_crypt(ShaCryptFunction::Sha512, text)),
            "5" => ("SHA256-CRYPT", sha_crypt(ShaCryptFunction::Sha256, text)),
            "2a" | "2b" | "2y" => ("BLF-CRYPT", bcrypt(text)),
            BCRYPT_SHA256 => (BCRYPT_SHA256, bcrypt_sha256(text)),
            "y" => ("yescrypt", yescrypt(text)),
            "1" => ("MD5-CRYPT", md5_crypt(text)),
            _ => return Err(HashError::Unsupported(format!("${id}$"))),
        };
        hash.ok_or(HashError::Malformed(scheme))
    }

    /// Reads a digest without a scheme. hMailServer stores SHA-256 behind a salt of six hexadecimal
    /// digits; old versions stored MD5 without a salt.
    fn of_digest(text: &'a str) -> Result<Self, HashError> {
        let hexadecimal = octets_of_hex(text);
        let is_hexadecimal = hexadecimal.is_some();
        let base64 = || octets_of_base64(text).filter(|_| text.ends_with('='));
        let digest = hexadecimal.or_else(base64).ok_or(HashError::NotAHash)?;

        match digest.len() {
            35 if is_hexadecimal => Ok(Self::Digest {
                function: DigestFunction::Sha256,
                salt: DigestSalt::BeforePassword(text.as_bytes()[..6].to_owned()),
                digest: digest[3..].to_owned(),
            }),
            16 if is_hexadecimal => Ok(Self::Digest {
                function: DigestFunction::Md5,
                salt: DigestSalt::None,
                digest,
            }),
            16 | 20 | 32 | 64 => Err(HashError::NoScheme),
            _ => Err(HashError::NotAHash),
        }
    }
}

impl ShaCryptFunction {
    fn scheme(self) -> &'static str {
        match self {
            Self::Sha256 => "SHA256-CRYPT",
            Self::Sha512 => "SHA512-CRYPT",
        }
    }

    /// The length of the digest as text.
    fn length(self) -> usize {
        match self {
            Self::Sha256 => 43,
            Self::Sha512 => 86,
        }
    }
}

impl DigestFunction {
    fn octets(self) -> usize {
        match self {
            Self::Md5 => 16,
            Self::Sha1 => 20,
            Self::Sha256 => 32,
            Self::Sha512 => 64,
        }
    }
}

/// Splits `{SCHEME}rest`. The scheme is returned in upper case.
pub(super) fn split_scheme(text: &str) -> Option<(String, &str)> {
    let (scheme, rest) = text.strip_prefix('{')?.split_once('}')?;
    let is_name = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '.' | '_');
    let is_scheme = (3..=32).contains(&scheme.len()) && scheme.chars().all(is_name);
    is_scheme.then(|| (scheme.to_ascii_uppercase(), rest))
}

/// Splits a scheme such as `SSHA.HEX` into its name and the encoding of the hash.
fn split_encoding(scheme: &str) -> (&str, DigestEncoding) {
    match scheme.rsplit_once('.') {
        Some((name, "HEX")) => (name, DigestEncoding::Hexadecimal),
        Some((name, "B64" | "BASE64")) => (name, DigestEncoding::Base64),
        _ => (scheme, DigestEncoding::ByLength),
    }
}

/// A hash or a marked password in its usual spelling: `{SHA512-CRYPT}$6$...` for the same in base64
/// after `{SHA512-CRYPT.B64}`, and `{PLAIN-MD5}` for Courier's `{MD5RAW}`. Hashes are stored in
/// this spelling, which Dovecot and all versions of cassmail read. Other texts stay as they are.
pub fn usual_spelling(text: &str) -> Cow<'_, str> {
    let respelled = || {
        let (scheme, rest) = split_scheme(text)?;
        let (name, decoded) = match split_encoding(&scheme) {
            ("MD5RAW", _) => return Some(format!("{{PLAIN-MD5}}{rest}")),
            (_, DigestEncoding::ByLength) => return None,
            (name, DigestEncoding::Base64) => (name, octets_of_base64(rest)?),
            (name, DigestEncoding::Hexadecimal) => (name, octets_of_hex(rest)?),
        };
        let decoded = String::from_utf8(decoded).ok()?;
        let is_md5_crypt = name == "MD5" && md5_crypt(&decoded).is_some();
        let is_digest = !is_md5_crypt && DIGESTS.iter().any(|(known, ..)| *known == name);
        (!is_digest).then(|| format!("{{{name}}}{decoded}"))
    };
    respelled().map_or(Cow::Borrowed(text), Cow::Owned)
}

/// The id of `$id$...`. A short text with an unknown id is none: it may be a password.
fn crypt_id(text: &str) -> Option<&str> {
    const KNOWN: [&str; 9] = ["1", "2a", "2b", "2y", "5", "6", "y", "argon2i", "argon2id"];
    const MIN_UNKNOWN_HASH_LENGTH: usize = 20;
    let (id, rest) = text.strip_prefix('$')?.split_once('$')?;
    let is_name = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_');
    let is_id = (1..=32).contains(&id.len()) && id.chars().all(is_name);
    let is_long =
        rest.len() >= MIN_UNKNOWN_HASH_LENGTH && rest.chars().all(|c| c.is_ascii_graphic());
    (is_id && (is_long || KNOWN.contains(&id) && !rest.is_empty())).then_some(id)
}

/// The fields of `$id$one$two`, without the id.
fn fields<const N: usize>(text: &str) -> Option<[&str; N]> {
    let fields: Vec<&str> = text.split('$').skip(2).collect();
    fields.try_into().ok()
}

fn argon2(text: &str) -> Option<Hash<'_>> {
    let hash = PasswordHash::new(text).ok()?;
    let is_current = hash.version == Some(Version::V0x13.into());
    let salt = hash.salt?;
    let output = hash.hash?;
    (is_current && salt.len() >= argon2::MIN_SALT_LEN).then_some(())?;
    Some(Hash::Argon2 {
        algorithm: Algorithm::new(hash.algorithm).ok()?,
        params: Params::try_from(&hash).ok()?,
        salt,
        output,
    })
}

fn sha_crypt(function: ShaCryptFunction, text: &str) -> Option<Hash<'_>> {
    let (rounds, salt, digest) = match fields(text) {
        Some([rounds, salt, digest]) => (number(rounds.strip_prefix("rounds=")?)?, salt, digest),
        None => {
            let [salt, digest] = fields(text)?;
            (sha_crypt::Params::RECOMMENDED_ROUNDS, salt, digest)
        }
    };
    let is_whole = digest.len() == function.length() && rounds >= sha_crypt::Params::ROUNDS_MIN;
    is_whole.then_some(Hash::ShaCrypt {
        function,
        rounds,
        salt,
        digest,
    })
}

fn bcrypt(text: &str) -> Option<Hash<'_>> {
    let [cost, rest] = fields(text)?;
    let (salt, digest) = rest.split_at_checked(22)?;
    bcrypt_of(cost, salt, digest, BcryptKey::Password)
}

/// Reads `$bcrypt-sha256$v=2,t=2b,r=12$salt$digest`, and `$bcrypt-sha256$2b,12$salt$digest`.
fn bcrypt_sha256(text: &str) -> Option<Hash<'_>> {
    let [params, salt, digest] = fields(text)?;
    match params.strip_prefix("v=2,t=2b,r=") {
        Some(cost) => bcrypt_of(cost, salt, digest, BcryptKey::HmacSha256(salt)),
        None => {
            let cost = params.strip_prefix("2a,").or(params.strip_prefix("2b,"))?;
            bcrypt_of(cost, salt, digest, BcryptKey::Sha256)
        }
    }
}

fn bcrypt_of<'a>(cost: &str, salt: &str, digest: &str, key: BcryptKey<'a>) -> Option<Hash<'a>> {
    /// Some programs leave random bits at the end of the salt.
    const ENGINE: GeneralPurpose = GeneralPurpose::new(
        &alphabet::BCRYPT,
        NO_PAD.with_decode_allow_trailing_bits(true),
    );
    let cost = number(cost).filter(|cost| (4..=31).contains(cost))?;
    Some(Hash::Bcrypt {
        cost,
        salt: ENGINE.decode(salt).ok()?.try_into().ok()?,
        digest: ENGINE.decode(digest).ok()?.try_into().ok()?,
        key,
    })
}

/// Reads yescrypt with the parameters that crypt(3) chooses: one thread, and no more time than the
/// memory takes. The library reveals no others, so their cost could not be limited.
fn yescrypt(text: &str) -> Option<Hash<'_>> {
    let [params, salt, digest] = fields(text)?;
    let params: yescrypt::Params = params.parse().ok()?;
    let blocks = params.n();
    let size = params.r();
    let usual = yescrypt::Params::new(yescrypt::Mode::default(), blocks, size, 1).ok()?;
    let digest = crypt64::decode(digest).filter(|digest| digest.len() == 32)?;
    (params == usual && blocks >= MIN_YESCRYPT_BLOCKS).then_some(Hash::Yescrypt {
        params,
        salt: crypt64::decode(salt)?,
        digest,
    })
}

/// The memory that yescrypt needs.
fn yescrypt_octets(params: &yescrypt::Params) -> u64 {
    let block = 128 * u64::from(params.r());
    block.saturating_mul(params.n())
}

fn md5_crypt(text: &str) -> Option<Hash<'_>> {
    let [salt, digest] = fields(text)?;
    (salt.len() <= 8 && digest.len() == 22).then_some(Hash::Md5Crypt { salt, digest })
}

/// How a digest is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum DigestEncoding {
    /// Hexadecimal, if a digest without a salt has this length; else base64.
    ByLength,
    Base64,
    Hexadecimal,
}

fn digest<'a>(
    function: DigestFunction,
    encoding: DigestEncoding,
    is_salted: bool,
    text: &str,
) -> Option<Hash<'a>> {
    let length = function.octets();
    let is_hexadecimal = match encoding {
        DigestEncoding::ByLength => !is_salted && text.len() == 2 * length,
        DigestEncoding::Base64 => false,
        DigestEncoding::Hexadecimal => true,
    };
    let mut digest = if is_hexadecimal {
        octets_of_hex(text)?
    } else {
        octets_of_base64(text)?
    };

    let salt = (digest.len() >= length).then(|| digest.split_off(length))?;
    let salt = match is_salted {
        true => DigestSalt::AfterPassword(salt),
        false if salt.is_empty() => DigestSalt::None,
        false => return None,
    };
    Some(Hash::Digest {
        function,
        salt,
        digest,
    })
}

/// Reads `$1$salt$rounds$digest`.
fn pbkdf2(text: &str) -> Option<Hash<'_>> {
    let [salt, rounds, digest] = fields(text)?;
    let rounds = number(rounds).filter(|rounds| *rounds > 0)?;
    let digest = octets_of_hex(digest).filter(|digest| digest.len() == 20)?;
    text.starts_with("$1$").then_some(Hash::Pbkdf2 {
        rounds,
        salt,
        digest,
    })
}

/// Reads `iterations,salt,stored-key,server-key`.
fn scram<'a>(text: &str) -> Option<Hash<'a>> {
    let parts: Vec<&str> = text.split(',').collect();
    let [iterations, salt, stored_key, server_key] = parts.try_into().ok()?;
    let keys = format!("SCRAM-SHA-256${iterations}:{salt}${stored_key}:{server_key}");
    let keys: ScramKeys = keys.parse().ok()?;
    (keys.iterations() > 0).then_some(Hash::Scram(keys))
}

/// A number without a sign.
pub(super) fn number(text: &str) -> Option<u32> {
    let is_number = text.bytes().all(|octet| octet.is_ascii_digit());
    is_number.then(|| text.parse().ok())?
}

pub(super) fn octets_of_base64(text: &str) -> Option<Vec<u8>> {
    const ENGINE: GeneralPurpose = GeneralPurpose::new(
        &alphabet::STANDARD,
        PAD.with_decode_padding_mode(DecodePaddingMode::Indifferent),
    );
    ENGINE.decode(text).ok()
}

pub(super) fn octets_of_hex(text: &str) -> Option<Vec<u8>> {
    let digit = |octet: u8| char::from(octet).to_digit(16);
    let (pairs, rest) = text.as_bytes().as_chunks();
    let octet = |&[high, low]: &[u8; 2]| u8::try_from(digit(high)? * 16 + digit(low)?).ok();
    rest.is_empty().then(|| pairs.iter().map(octet).collect())?
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error(text: &str) -> Option<HashError> {
        Hash::imported(text).err()
    }

    #[test]
    fn schemes_that_cannot_be_verified_are_refused_by_name() {
        for (text, scheme) in [
            ("{DES-CRYPT}ab01FAX.bQRSU", "DES-CRYPT"),
            ("{CRYPT}ab01FAX.bQRSU", "DES-CRYPT"),
            (
                "{cram-md5}e02d374fde0dc75a17a557039a3a5338c7743304777dccd376f332bee68d2cf6",
                "CRAM-MD5",
            ),
            ("{NTLM}8846F7EAEE8FB117AD06BDD830B7586C", "NTLM"),
            ("$P$B12345678abcdefghijklmnopqrstu", "$P$"),
            (
                "$2x$05$/OK.fbVrR/bpIqNJ5ianF.CE5elHaaO4EbggVDjb8P19RukzXSM3e",
                "$2x$",
            ),
        ] {
            let expected = Some(HashError::Unsupported(scheme.to_owned()));
            assert_eq!(error(text), expected, "{text}");
        }
    }

    #[test]
    fn damaged_hashes_are_refused() {
        let sha512 = "A".repeat(86);
        for (text, scheme) in [
            ("$1$old$hash".to_owned(), "MD5-CRYPT"),
            (format!("$6$salt${}", &sha512[1..]), "SHA512-CRYPT"),
            (format!("$6$rounds=+5000$salt${sha512}"), "SHA512-CRYPT"),
            (format!("$6$rounds=999$salt${sha512}"), "SHA512-CRYPT"),
            ("{SHA512-CRYPT.B64}c2FsdA==".to_owned(), "SHA512-CRYPT"),
            ("$2y$10$abc".to_owned(), "BLF-CRYPT"),
            ("$y$j9T$salt$hash".to_owned(), "yescrypt"),
            ("$argon2id$v=19$m=8$x".to_owned(), "ARGON2"),
            ("{SSHA}c2FsdA==".to_owned(), "SSHA"),
            ("{SHA256.HEX}00".to_owned(), "SHA256"),
            ("{PBKDF2}$1$salt$0$00".to_owned(), "PBKDF2"),
            (
                "{SCRAM-SHA-256}4096,c2FsdA==,AA==,AA==".to_owned(),
                "SCRAM-SHA-256",
            ),
        ] {
            assert_eq!(error(&text), Some(HashError::Malformed(scheme)), "{text}");
        }
    }

    #[test]
    fn hashes_that_would_take_too_long_are_refused() {
        let argon2 = |costs: &str| format!("$argon2id$v=19${costs}$c2FsdHNhbHQ$aGFzaGhhc2hoYXNo");
        let sha512 = "A".repeat(86);
        let bcrypt = ".".repeat(53);
        let digest = "00".repeat(20);
        for (affordable, expensive) in [
            (argon2("m=1048576,t=8,p=1"), argon2("m=1048577,t=1,p=1")),
            (argon2("m=8,t=8,p=1"), argon2("m=8,t=9,p=1")),
            (
                format!("$6$rounds=1000000$salt${sha512}"),
                format!("$6$rounds=1000001$salt${sha512}"),
            ),
            (format!("$2y$14${bcrypt}"), format!("$2y$15${bcrypt}")),
            (
                format!("{{PBKDF2}}$1$salt$1000000${digest}"),
                format!("{{PBKDF2}}$1$salt$1000001${digest}"),
            ),
            // 256 and 512 MiB.
            (
                format!("$y$jDT$salt${}", ".".repeat(43)),
                format!("$y$jET$salt${}", ".".repeat(43)),
            ),
        ] {
            assert_eq!(error(&affordable), None, "{affordable}");
            let error = error(&expensive);
            assert!(
                matches!(error, Some(HashError::TooExpensive { .. })),
                "{error:?}"
            );
        }
    }

    /// Their cost is that of the configuration, which may have been higher.
    #[test]
    fn hashes_that_were_created_here_may_be_more_expensive() {
        let hash = "$argon2id$v=19$m=8,t=1000,p=1$c2FsdHNhbHQ$aGFzaGhhc2hoYXNo";
        assert!(Hash::stored(hash).is_ok());
        assert!(Hash::stored(&hash.replace("t=1000", "t=1001")).is_err());
    }

    #[test]
    fn passwords_are_not_taken_for_hashes() {
        for text in [
            "",
            "secret",
            "twelve=",
            "$5 a day",
            "$100$",
            "$ecret$word",
            "{a}b",
            "!",
            "deadbeef",
            "$argon2id$",
            "{SSHA",
            "a{SSHA}b",
        ] {
            assert_eq!(error(text), Some(HashError::NotAHash), "{text}");
        }
    }

    #[test]
    fn digests_need_a_scheme_unless_it_is_certain() {
        for (octets, expected) in [
            (16, None),
            (20, Some(HashError::NoScheme)),
            (32, Some(HashError::NoScheme)),
            (35, None),
            (64, Some(HashError::NoScheme)),
        ] {
            assert_eq!(error(&"0f".repeat(octets)), expected, "{octets}");
        }
        let sha = "W8r/fyL/UzygmbNAjq2HbA67qac=";
        assert_eq!(error(sha), Some(HashError::NoScheme));
    }
}
