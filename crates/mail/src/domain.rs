//! Domain names and address literals: the part of an address behind the `@`.

use std::borrow::Cow;
use std::fmt;
use std::str::FromStr;

use idna::uts46::{AsciiDenyList, DnsLength, Hyphens, Uts46};

/// A domain in lower case, or an address literal with its brackets.
///
/// Case has no meaning (RFC 5321 2.4), so it is not kept. But a domain with non-ASCII letters has
/// two spellings, `b\u{fc}cher.example` and `xn--bcher-kva.example`, and keeps the one that was
/// used: programs sort mail by it. [`Domain::canonical`] makes both equal.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Domain(Box<str>);

/// Why a text is not a domain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum DomainError {
    /// The text is empty, or nothing is between two dots.
    #[error("a domain needs at least one character between dots")]
    EmptyLabel,
    /// More than 255 octets, or a label of more than 63 (RFC 5321 4.5.3.1.2, RFC 1035 2.3.4).
    #[error("a domain has at most 255 octets, a label at most 63")]
    TooLong,
    /// A character that no domain name has.
    #[error("a domain has letters, digits, hyphens inside labels, and dots")]
    BadCharacter,
    /// Brackets that hold no IPv4 or `IPv6:` address (RFC 5321 4.1.3).
    #[error("an address literal is [IPv4 address] or [IPv6:address]")]
    BadLiteral,
}

impl Domain {
    /// The text, in lower case.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The form in which all spellings of a domain are equal (RFC 5891 3.1): with A-labels, as in
    /// the DNS. A name without such a form stays as it is. A-labels can exceed the limits of a
    /// domain, so a form that has to be read again is [`Self::storable`].
    #[must_use]
    pub fn canonical(&self) -> Self {
        if self.has_one_spelling() {
            return self.clone();
        }
        a_labels(&self.0).map_or_else(|| self.clone(), |text| Self(text.into()))
    }

    /// The canonical form, unless it could not be read again from its text.
    pub fn storable(&self) -> Option<Self> {
        self.canonical().as_str().parse().ok()
    }

    /// The name with its letters, as people write it. A name that has no such form stays as it is.
    #[must_use]
    pub fn with_u_labels(&self) -> Self {
        if self.has_one_spelling() {
            return self.clone();
        }
        u_labels(&self.0).map_or_else(|| self.clone(), |text| Self(text.into()))
    }

    /// All spellings of the domain, this one first. Most domains have only one.
    pub fn spellings(&self) -> Vec<Self> {
        let mut all = vec![self.clone()];
        if !self.has_one_spelling() {
            let others = [a_labels(&self.0), u_labels(&self.0)];
            for other in others.into_iter().flatten() {
                let other = Self(other.into());
                if !all.contains(&other) {
                    all.push(other);
                }
            }
        }
        all
    }

    fn has_one_spelling(&self) -> bool {
        self.0.is_ascii() && !self.0.contains("xn--")
    }

    /// Whether this is an address literal such as `[192.0.2.1]` and not a name.
    pub fn is_literal(&self) -> bool {
        self.0.starts_with('[')
    }

    /// Whether the domain can be written without SMTPUTF8.
    pub fn is_ascii(&self) -> bool {
        self.0.is_ascii()
    }
}

impl FromStr for Domain {
    type Err = DomainError;

    /// Parses `Domain` or `address-literal` of RFC 5321 4.1.2, with U-labels of RFC 6531 3.3.
    fn from_str(text: &str) -> Result<Self, DomainError> {
        // Some letters take more octets in lower case.
        let text = text.to_lowercase();
        if text.len() > 255 {
            return Err(DomainError::TooLong);
        }
        match text.strip_prefix('[') {
            Some(rest) => literal(rest),
            None => name(text),
        }
    }
}

fn name(text: String) -> Result<Domain, DomainError> {
    for label in text.split('.') {
        check_label(label)?;
    }
    // Many letters need combining marks, which are no letters. The rules of IDNA (RFC 5892) decide
    // whether the marks are in the right place.
    let has_marks = text.chars().any(|c| !c.is_ascii() && !c.is_alphanumeric());
    if has_marks && a_labels(&text).is_none() {
        return Err(DomainError::BadCharacter);
    }
    Ok(Domain(text.into_boxed_str()))
}

/// Accepts everything that is in use elsewhere: underscores, and hyphens in odd places.
fn a_labels(text: &str) -> Option<Cow<'_, str>> {
    let (all, no_limit) = (AsciiDenyList::EMPTY, DnsLength::Ignore);
    let written = Uts46::new().to_ascii(text.as_bytes(), all, Hyphens::Allow, no_limit);
    let is_name = |label: &str| {
        !label.is_empty()
            && label
                .bytes()
                .all(|c| c.is_ascii_alphanumeric() || b"-_".contains(&c))
    };
    written.ok().filter(|text| text.split('.').all(is_name))
}

fn u_labels(text: &str) -> Option<Cow<'_, str>> {
    let all = AsciiDenyList::EMPTY;
    let (text, valid) = Uts46::new().to_unicode(text.as_bytes(), all, Hyphens::Allow);
    valid.is_ok().then_some(text)
}

fn check_label(label: &str) -> Result<(), DomainError> {
    if label.is_empty() {
        return Err(DomainError::EmptyLabel);
    }
    // Non-ASCII letters need more octets here than in the DNS.
    if label.is_ascii() && label.len() > 63 {
        return Err(DomainError::TooLong);
    }
    // Host names have no underscores, but such mail domains exist and do no harm.
    let allowed = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '_' || !c.is_ascii();
    if !label.chars().all(allowed) || label.starts_with('-') || label.ends_with('-') {
        return Err(DomainError::BadCharacter);
    }
    Ok(())
}

fn literal(rest: &str) -> Result<Domain, DomainError> {
    let inner = rest.strip_suffix(']').ok_or(DomainError::BadLiteral)?;
    let canonical = match inner.get(..5) {
        Some(tag) if tag.eq_ignore_ascii_case("IPv6:") => {
            let text = inner.get(5..).unwrap_or_default();
            let address = text
                .parse::<std::net::Ipv6Addr>()
                .map_err(|_| DomainError::BadLiteral)?;
            format!("[IPv6:{address}]")
        }
        _ => {
            let address = inner
                .parse::<std::net::Ipv4Addr>()
                .map_err(|_| DomainError::BadLiteral)?;
            format!("[{address}]")
        }
    };
    Ok(Domain(canonical.into_boxed_str()))
}

impl fmt::Display for Domain {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for Domain {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Domain({})", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn case_does_not_matter() {
        let upper: Domain = "Example.ORG".parse().unwrap();
        let lower: Domain = "example.org".parse().unwrap();
        assert_eq!(upper, lower);
    }

    #[test]
    fn all_spellings_of_a_domain_have_the_same_canonical_form() {
        for (one, other) in [
            ("b\u{fc}cher.example", "xn--bcher-kva.example"),
            ("B\u{dc}CHER.Example", "xn--BCHER-kva.example"),
            ("bu\u{308}cher.example", "xn--bcher-kva.example"),
            ("stra\u{df}e.example", "xn--strae-oqa.example"),
            (
                "\u{939}\u{93f}\u{928}\u{94d}\u{926}\u{940}.example",
                "xn--j2bd4cyah0f.example",
            ),
        ] {
            let [one, other] = [one, other].map(|text| text.parse::<Domain>().unwrap());
            assert_eq!(one.canonical(), other.canonical(), "{one}");
            assert!(one.spellings().contains(&other), "{one}");
            assert_eq!(one.spellings()[0], one);
            assert_eq!(one.with_u_labels(), other.with_u_labels());
            assert!(!other.with_u_labels().is_ascii(), "{other}");
            assert!(other.spellings().len() == 2, "{other}");
        }
        for alone in [
            "example.org",
            "under_score.example",
            "xn--99999999999.example",
        ] {
            let domain: Domain = alone.parse().unwrap();
            assert_eq!(domain.canonical(), domain);
            assert_eq!(domain.with_u_labels(), domain);
            assert_eq!(domain.spellings(), [domain]);
        }
    }

    #[test]
    fn a_canonical_form_beyond_the_limits_is_not_storable() {
        let storable = |text: &str| text.parse::<Domain>().unwrap().storable();
        let long_label = format!("{}\u{fc}.example", "a".repeat(60));
        let long_name = "\u{fc}.".repeat(40) + "example";

        assert_eq!(storable(&long_label), None);
        assert_eq!(storable(&long_name), None);
        assert_eq!(storable("\u{fc}.example"), "xn--tda.example".parse().ok());
    }

    /// RFC 5321 4.5.3.1.2.
    #[test]
    fn malformed_names_are_refused_with_their_reason() {
        for (text, error) in [
            ("", DomainError::EmptyLabel),
            ("a..b", DomainError::EmptyLabel),
            ("a.", DomainError::EmptyLabel),
            ("-a.b", DomainError::BadCharacter),
            ("a-.b", DomainError::BadCharacter),
            ("a b", DomainError::BadCharacter),
            ("a\r\nb", DomainError::BadCharacter),
            ("a\u{85}b", DomainError::BadCharacter),
            ("a\u{a0}b", DomainError::BadCharacter),
            ("\u{301}a.b", DomainError::BadCharacter),
            ("[1.2.3]", DomainError::BadLiteral),
            ("[IPv6:zz]", DomainError::BadLiteral),
            ("[1.2.3.4", DomainError::BadLiteral),
        ] {
            assert_eq!(text.parse::<Domain>(), Err(error), "{text:?}");
        }
        assert_eq!("a".repeat(64).parse::<Domain>(), Err(DomainError::TooLong));
        assert_eq!(
            "a.".repeat(200).parse::<Domain>(),
            Err(DomainError::TooLong)
        );
    }

    #[test]
    fn literals_are_kept_in_one_form() {
        let domain: Domain = "[ipv6:0:0::1]".parse().unwrap();
        assert_eq!(domain.as_str(), "[IPv6:::1]");
        assert!(domain.is_literal());
    }
}
