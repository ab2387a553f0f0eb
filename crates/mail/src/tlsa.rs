//! What the DNS says about the certificate of a mail server (DANE).

use std::fmt;

use crate::hex;

/// A TLSA record by which a mail server can be verified (RFC 6698 2.1).
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct TlsaRecord {
    /// The certificate that it describes.
    pub usage: TlsaUsage,
    /// The part of it that is compared.
    pub selector: TlsaSelector,
    /// How it is compared.
    pub matching: TlsaMatching,
    /// What it has to be.
    pub data: Box<[u8]>,
}

/// The certificate that a record describes (RFC 7672 3.1).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum TlsaUsage {
    /// That of an authority, which has issued the server's one: DANE-TA.
    Authority,
    /// That of the server itself: DANE-EE.
    Server,
}

/// The part of a certificate that is compared (RFC 6698 2.1.2).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum TlsaSelector {
    /// All of it.
    Certificate,
    /// Its public key, with the name of the algorithm.
    Key,
}

/// How a part of a certificate is compared (RFC 6698 2.1.3).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum TlsaMatching {
    /// As it is.
    Exact,
    /// By its SHA-256 digest.
    Sha256,
    /// By its SHA-512 digest.
    Sha512,
}

impl TlsaRecord {
    /// Reads the fields of a record. None if no mail server can be verified by it: the two usages
    /// with public authorities are not for mail (RFC 7672 3.1.3).
    pub fn usable(usage: u8, selector: u8, matching: u8, data: &[u8]) -> Option<Self> {
        let usage = match usage {
            2 => TlsaUsage::Authority,
            3 => TlsaUsage::Server,
            _ => return None,
        };
        let selector = match selector {
            0 => TlsaSelector::Certificate,
            1 => TlsaSelector::Key,
            _ => return None,
        };
        let (matching, is_whole) = match matching {
            0 => (TlsaMatching::Exact, !data.is_empty()),
            1 => (TlsaMatching::Sha256, data.len() == 32),
            2 => (TlsaMatching::Sha512, data.len() == 64),
            _ => return None,
        };
        is_whole.then(|| Self {
            usage,
            selector,
            matching,
            data: data.into(),
        })
    }
}

impl fmt::Display for TlsaRecord {
    /// Writes the fields as in a zone file (RFC 6698 2.2).
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let usage = match self.usage {
            TlsaUsage::Authority => 2,
            TlsaUsage::Server => 3,
        };
        let selector = match self.selector {
            TlsaSelector::Certificate => 0,
            TlsaSelector::Key => 1,
        };
        let matching = match self.matching {
            TlsaMatching::Exact => 0,
            TlsaMatching::Sha256 => 1,
            TlsaMatching::Sha512 => 2,
        };
        write!(f, "{usage} {selector} {matching} {}", hex(&self.data))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// RFC 7672 3.1.3.
    #[test]
    fn only_some_records_are_for_mail_servers() {
        let record = TlsaRecord::usable(2, 1, 0, &[0x0a, 0xff]).unwrap();
        assert_eq!(record.to_string(), "2 1 0 0aff");
        let usable = |usage, selector, matching, octets| {
            TlsaRecord::usable(usage, selector, matching, &vec![7; octets]).is_some()
        };
        for (usage, selector, matching, octets) in
            [(3, 1, 1, 32), (3, 0, 2, 64), (2, 0, 1, 32), (2, 1, 0, 5)]
        {
            assert!(usable(usage, selector, matching, octets));
            assert!(!usable(usage, selector, 3, octets));
            assert!(!usable(usage, 2, matching, octets));
            assert!(!usable(usage - 2, selector, matching, octets));
            assert!(!usable(usage, selector, matching, 0));
        }
        assert!(!usable(3, 1, 1, 64));
    }
}
