//! Mail addresses: a local part and a domain.

use std::fmt;
use std::str::FromStr;

use unicode_normalization::UnicodeNormalization as _;

use crate::domain::{Domain, DomainError};

/// The part before the `@`: the name of the mailbox, without quotes and backslashes.
///
/// Quoting has no meaning (RFC 5321 4.1.2: the quoted and the plain form are the same mailbox), so
/// `"bob"` and `bob` are equal. The printed form is quoted if the grammar requires it.
///
/// Addresses elsewhere may have names that accounts of this server cannot have, see
/// [`LocalPart::is_valid_account_name`]: forwarders put a whole address into that of the sender
/// (SRS, VERP), and some providers allowed names with two dots in a row.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LocalPart(Box<str>);

/// A mailbox address with a domain. Empty reverse paths and the bare `<Postmaster>` are not
/// addresses; see [`ReversePath`](crate::ReversePath) and the forward paths of the SMTP crate.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Address {
    local: LocalPart,
    domain: Domain,
}

/// Why a text is not an address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum AddressError {
    /// There is no `@` outside quotes.
    #[error("an address is a local part, an @ and a domain")]
    NoAt,
    /// The local part is neither a dot-string nor a quoted string (RFC 5321 4.1.2).
    #[error("a local part has letters, digits, dots and !#$%&'*+-/=?^_`{{|}}~, or it is in quotes")]
    BadLocalPart,
    /// The text is longer than any useful address.
    #[error("an address has at most {MAX_ADDRESS_LENGTH} bytes")]
    TooLong,
    /// The part behind the `@` is no domain.
    #[error(transparent)]
    Domain(#[from] DomainError),
}

/// Bytes of an address, at most. RFC 5321 4.5.3.1.3 has 254 octets, and 4.5.3.1 asks for more where
/// possible: addresses of forwarders contain others.
const MAX_ADDRESS_LENGTH: usize = 900;

impl LocalPart {
    /// The name of the mailbox, without quotes.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Creates a local part from an unquoted name, such as the key of a table.
    ///
    /// Empty names and control characters are refused; anything else can be printed as a quoted
    /// string.
    pub fn from_name(name: &str) -> Result<Self, AddressError> {
        if name.is_empty() || name.chars().any(char::is_control) {
            return Err(AddressError::BadLocalPart);
        }
        Ok(Self(name.into()))
    }

    /// Whether a new account or alias may have this name: every server accepts 64 octets (RFC 5321
    /// 4.5.3.1.1), and a dot at the start or end, or two in a row, is a mistake.
    pub fn is_valid_account_name(&self) -> bool {
        let is_plain = self.0.chars().all(|c| c == '.' || is_atom_character(c));
        self.0.len() <= 64 && (!is_plain || is_dot_string(&self.0))
    }

    /// This name with composed characters (NFC, RFC 6532 3.1), which most keyboards produce.
    #[must_use]
    pub fn composed(&self) -> Self {
        if self.0.is_ascii() {
            return self.clone();
        }
        Self(self.0.nfc().collect())
    }

    /// This name and all that look the same.
    fn spellings(&self) -> Vec<Self> {
        let mut all = vec![self.clone()];
        if !self.0.is_ascii() {
            for other in [self.composed(), Self(self.0.nfd().collect())] {
                if !all.contains(&other) {
                    all.push(other);
                }
            }
        }
        all
    }

    /// The octets of the printed form, with its quotes and backslashes.
    fn written_length(&self) -> usize {
        if is_dot_string(&self.0) {
            return self.0.len();
        }
        let backslashes = self.0.matches(['"', '\\']).count();
        self.0.len().saturating_add(backslashes).saturating_add(2)
    }

    /// This name in lower case, for directories that ignore case.
    #[must_use]
    pub fn to_lowercase(&self) -> Self {
        Self(self.0.to_lowercase().into_boxed_str())
    }
}

impl Address {
    /// Joins the two parts.
    pub fn new(local: LocalPart, domain: Domain) -> Self {
        Self { local, domain }
    }

    /// The part before the `@`.
    pub fn local(&self) -> &LocalPart {
        &self.local
    }

    /// The part behind the `@`.
    pub fn domain(&self) -> &Domain {
        &self.domain
    }

    /// Whether the address can be written without SMTPUTF8 (RFC 6531 3.2).
    pub fn is_ascii(&self) -> bool {
        self.local.0.is_ascii() && self.domain.is_ascii()
    }

    /// The octets of the printed form.
    pub fn written_length(&self) -> usize {
        let local = self.local.written_length();
        local
            .saturating_add(1)
            .saturating_add(self.domain.as_str().len())
    }

    /// The form in which all spellings of an address are equal. It can exceed the limits of an
    /// address, so a form that has to be read again is [`Self::storable`].
    #[must_use]
    pub fn canonical(&self) -> Self {
        Self {
            local: self.local.composed(),
            domain: self.domain.canonical(),
        }
    }

    /// The canonical form, unless it could not be read again from its text.
    pub fn storable(&self) -> Option<Self> {
        self.canonical().to_string().parse().ok()
    }

    /// All spellings of the address, this one first. Most addresses have only one.
    pub fn spellings(&self) -> Vec<Self> {
        let locals = self.local.spellings();
        let mut all = Vec::with_capacity(locals.len());
        for domain in self.domain.spellings() {
            all.extend(locals.iter().map(|local| Self {
                local: local.clone(),
                domain: domain.clone(),
            }));
        }
        all
    }

    /// This address in another domain.
    #[must_use]
    pub fn with_domain(&self, domain: Domain) -> Self {
        Self {
            local: self.local.clone(),
            domain,
        }
    }

    /// This address with another local part.
    #[must_use]
    pub fn with_local(&self, local: LocalPart) -> Self {
        Self {
            local,
            domain: self.domain.clone(),
        }
    }
}

impl FromStr for LocalPart {
    type Err = AddressError;

    /// Parses `Local-part` of RFC 5321 4.1.2 (`Dot-string` or `Quoted-string`), with the UTF-8 of
    /// RFC 6531 3.3, and with dots anywhere.
    fn from_str(text: &str) -> Result<Self, AddressError> {
        let name = if let Some(rest) = text.strip_prefix('"') {
            unquote(rest)?
        } else {
            let is_plain = text.chars().all(|c| c == '.' || is_atom_character(c));
            if text.is_empty() || !is_plain {
                return Err(AddressError::BadLocalPart);
            }
            text.to_owned()
        };
        Ok(Self(name.into_boxed_str()))
    }
}

/// Whether the text needs no quotes.
fn is_dot_string(text: &str) -> bool {
    let is_atom = |atom: &str| !atom.is_empty() && atom.chars().all(is_atom_character);
    text.split('.').all(is_atom)
}

/// `atext` of RFC 5322 3.2.3, outside the quoted strings of RFC 5322 3.2.4, extended by RFC 6531
/// 3.3 to all non-ASCII characters.
fn is_atom_character(c: char) -> bool {
    let is_special = matches!(
        c,
        '!' | '#'..='\'' | '*' | '+' | '-' | '/' | '=' | '?' | '^'..='`' | '{'..='~'
    );
    c.is_ascii_alphanumeric() || is_special || (!c.is_ascii() && !c.is_control())
}

/// Reads what follows the opening quote: `*QcontentSMTP DQUOTE`, with at least one character, since
/// no mailbox has an empty name.
fn unquote(rest: &str) -> Result<String, AddressError> {
    let inner = rest.strip_suffix('"').ok_or(AddressError::BadLocalPart)?;
    let mut name = String::with_capacity(inner.len());
    let mut characters = inner.chars();
    while let Some(c) = characters.next() {
        let kept = match c {
            '"' => return Err(AddressError::BadLocalPart),
            '\\' => characters.next().ok_or(AddressError::BadLocalPart)?,
            c => c,
        };
        if kept.is_control() {
            return Err(AddressError::BadLocalPart);
        }
        name.push(kept);
    }
    if name.is_empty() {
        Err(AddressError::BadLocalPart)
    } else {
        Ok(name)
    }
}

impl FromStr for Address {
    type Err = AddressError;

    /// Parses `Mailbox` of RFC 5321 4.1.2, without angle brackets.
    fn from_str(text: &str) -> Result<Self, AddressError> {
        if text.len() > MAX_ADDRESS_LENGTH {
            return Err(AddressError::TooLong);
        }
        let (local, domain) = split_at_sign(text).ok_or(AddressError::NoAt)?;
        let address = Self {
            local: local.parse()?,
            domain: domain.parse()?,
        };
        // The printed form may have quotes that the text does not have, and must be readable again.
        let may_be_too_long = text.len() > MAX_ADDRESS_LENGTH / 2;
        if may_be_too_long && address.to_string().len() > MAX_ADDRESS_LENGTH {
            return Err(AddressError::TooLong);
        }
        Ok(address)
    }
}

/// Splits at the `@` that is not inside a quoted local part.
fn split_at_sign(text: &str) -> Option<(&str, &str)> {
    if !text.starts_with('"') {
        return text.split_once('@');
    }
    let mut escaped = false;
    for (at, c) in text.char_indices().skip(1) {
        match c {
            _ if escaped => escaped = false,
            '\\' => escaped = true,
            '"' => {
                let (local, rest) = text.split_at_checked(at.checked_add(1)?)?;
                return Some((local, rest.strip_prefix('@')?));
            }
            _ => {}
        }
    }
    None
}

impl fmt::Display for LocalPart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if is_dot_string(&self.0) {
            return f.write_str(&self.0);
        }
        f.write_str("\"")?;
        for c in self.0.chars() {
            if matches!(c, '"' | '\\') {
                f.write_str("\\")?;
            }
            write!(f, "{c}")?;
        }
        f.write_str("\"")
    }
}

impl fmt::Debug for LocalPart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "LocalPart({self})")
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.local.fmt(f)?;
        f.write_str("@")?;
        self.domain.fmt(f)
    }
}

impl fmt::Debug for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Address({self})")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quoted_and_unquoted_local_parts_are_equal() {
        let plain: Address = "bob@example.org".parse().unwrap();
        let quoted: Address = r#""b\ob"@example.org"#.parse().unwrap();
        assert_eq!(plain, quoted);
        assert_eq!(quoted.to_string(), "bob@example.org");
    }

    #[test]
    fn local_parts_that_need_quotes_are_written_with_quotes() {
        for text in [
            r#""a b"@x.example"#,
            r#""a@b"@x.example"#,
            r#""a\"b\\c"@x.example"#,
        ] {
            let address: Address = text.parse().unwrap();
            assert_eq!(address.to_string(), text);
            assert_eq!(address.written_length(), text.len());
        }
    }

    /// RFC 5322 3.2.3, 3.2.4.
    #[test]
    fn malformed_addresses_are_refused() {
        for text in [
            "",
            "@",
            "a",
            "a@",
            "@b",
            "a b@c",
            "\"a@c",
            "\"\"@c",
            "a@b@c",
            "\"a\"b@c",
            "a\u{7}@c",
            "\"a\u{0}\"@c",
        ] {
            assert!(text.parse::<Address>().is_err(), "{text:?}");
        }
    }

    /// Names that forwarders, lists and some providers use.
    #[test]
    fn foreign_addresses_may_have_names_that_new_accounts_cannot_have() {
        for (text, written) in [
            (
                "firstname.lastname+caf_=firstname.lastname=cardiology.clinic.example@g.example",
                "firstname.lastname+caf_=firstname.lastname=cardiology.clinic.example@g.example",
            ),
            ("taro..yamada@c.example", "\"taro..yamada\"@c.example"),
            ("taro.@c.example", "\"taro.\"@c.example"),
        ] {
            let address: Address = text.parse().unwrap();
            assert_eq!(address.to_string(), written);
            assert_eq!(written.parse::<Address>().as_ref(), Ok(&address));
            assert!(!address.local().is_valid_account_name(), "{text}");
        }
        for text in ["a.b", "\"a b\"", &"a".repeat(64)] {
            assert!(
                text.parse::<LocalPart>().unwrap().is_valid_account_name(),
                "{text}"
            );
        }
        let endless = format!("{}@example.org", "a".repeat(MAX_ADDRESS_LENGTH));
        assert_eq!(endless.parse::<Address>(), Err(AddressError::TooLong));
    }

    #[test]
    fn addresses_with_utf8_need_smtputf8() {
        let address: Address = "b\u{fc}ro@b\u{fc}cher.example".parse().unwrap();
        assert!(!address.is_ascii());
    }

    #[test]
    fn all_spellings_of_an_address_have_the_same_canonical_form() {
        let composed: Address = "j\u{f6}rg@b\u{fc}cher.example".parse().unwrap();
        let typed: Address = "jo\u{308}rg@xn--bcher-kva.example".parse().unwrap();
        assert_eq!(composed.canonical(), typed.canonical());
        assert!(composed.spellings().contains(&typed));
        assert!(typed.spellings().contains(&composed));
        let plain: Address = "bob@example.org".parse().unwrap();
        assert_eq!(plain.spellings(), std::slice::from_ref(&plain));
        assert_eq!(plain.canonical(), plain);
    }
}
