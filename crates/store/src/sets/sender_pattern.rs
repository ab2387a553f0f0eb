//! The senders that an allow or block entry names.

use std::fmt;
use std::str::FromStr;

use cassmail_mail::{Address, Domain, Network};

/// An address, a domain with all below it, or a network. It has one spelling: in lower case, with
/// A-labels, and without host bits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SenderPattern {
    /// One address.
    Address(Address),
    /// A domain and its subdomains.
    Domain(Domain),
    /// The clients in a network.
    Network(Network),
}

/// The text is no [`SenderPattern`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "expected an address, a domain (which includes its subdomains) or a network such as \
     192.0.2.0/24, without wildcards"
)]
pub struct SenderPatternError;

impl SenderPattern {
    /// The spelling in which addresses of senders are compared.
    pub fn spelling(address: &Address) -> Address {
        let lower = address.with_local(address.local().to_lowercase());
        lower.canonical()
    }

    fn parse(text: &str) -> Option<Self> {
        if let Ok(network) = text.parse::<Network>() {
            let [first, _] = network.bounds();
            // Clients are never seen with such an address.
            let is_mapped = first.to_canonical() != first;
            let network = Network::new(first, network.prefix());
            return network.filter(|_| !is_mapped).map(Self::Network);
        }
        // Other servers name a domain in these ways.
        let prefixes = ["*@", "@", "*.", "."];
        let name = prefixes.iter().find_map(|prefix| text.strip_prefix(prefix));
        if name.is_none() && text.contains('@') {
            let address = text.parse().ok().filter(|_| !text.contains('*'))?;
            return Self::spelling(&address).storable().map(Self::Address);
        }
        let name = name.unwrap_or(text).trim_end_matches('.');
        let is_number = |label: &str| label.bytes().all(|byte| byte.is_ascii_digit());
        let domain = name.parse::<Domain>().ok()?.storable()?;
        let last_label = domain.as_str().rsplit('.').next()?;
        let is_name = !domain.is_literal() && !is_number(last_label);
        is_name.then_some(Self::Domain(domain))
    }
}

impl FromStr for SenderPattern {
    type Err = SenderPatternError;

    fn from_str(text: &str) -> Result<Self, SenderPatternError> {
        let text = text.trim();
        let bare = text
            .strip_prefix('<')
            .and_then(|rest| rest.strip_suffix('>'));
        Self::parse(bare.unwrap_or(text)).ok_or(SenderPatternError)
    }
}

impl fmt::Display for SenderPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Address(address) => address.fmt(f),
            Self::Domain(domain) => domain.fmt(f),
            Self::Network(network) => network.fmt(f),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_pattern_has_one_spelling() {
        for (typed, stored) in [
            (" <Offers@Shop.Example> ", "offers@shop.example"),
            ("Shop.Example.", "shop.example"),
            ("@shop.example", "shop.example"),
            ("*@shop.example", "shop.example"),
            ("*.shop.example", "shop.example"),
            (".shop.example", "shop.example"),
            ("b\u{fc}cher.example", "xn--bcher-kva.example"),
            ("J\u{30c}@shop.example", "\u{1f0}@shop.example"),
            ("192.0.2.7", "192.0.2.7/32"),
            ("192.0.2.7/24", "192.0.2.0/24"),
            ("2001:DB8::1/32", "2001:db8::/32"),
        ] {
            let pattern: SenderPattern = typed.parse().unwrap();
            assert_eq!(pattern.to_string(), stored);
            assert_eq!(stored.parse(), Ok(pattern));
        }
    }

    #[test]
    fn what_would_never_match_is_refused() {
        let texts = "|*|@|news*@shop.example|shop.*|192.0.2|192.0.2.*|192.0.2.0/33|[192.0.2.1]|\
                     ::ffff:192.0.2.1|a b|offers@|192.0.2.\u{ff11}";
        for text in texts.split('|') {
            assert!(text.parse::<SenderPattern>().is_err(), "{text}");
        }
    }

    #[test]
    fn a_pattern_whose_stored_spelling_would_be_too_long_is_refused() {
        for text in [
            "\u{130}".repeat(400) + "@shop.example",
            "a".repeat(60) + "\u{fc}.example",
        ] {
            assert_eq!(text.parse::<SenderPattern>(), Err(SenderPatternError));
        }
    }
}
