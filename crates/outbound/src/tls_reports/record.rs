//! The DNS record with which a domain asks for TLS reports (RFC 8460 3).

use std::fmt;
use std::str::FromStr;

use cassmail_mail::{Address, Domain};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

/// Where a domain wants its reports.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TlsReportRecord {
    /// At least one URI, in the order of the record. A report goes to one of them.
    pub(super) uris: Vec<ReportUri>,
}

/// A URI to which reports are sent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ReportUri {
    /// A mailbox.
    Mailbox(Address),
    /// A web server, at port 443.
    Web { host: Domain, path: String },
}

/// Why a text is not a usable TLSRPT record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum TlsReportRecordError {
    /// The text is another kind of record.
    #[error("the record does not begin with v=TLSRPTv1;")]
    Version,
    /// The record has no usable `mailto` or `https` URI.
    #[error("the field rua is missing, or has no usable URI")]
    NoUri,
}

/// Maximum number of URIs of a record that are tried.
const MAX_URIS: usize = 4;

/// Maximum bytes of the path of a URI.
const MAX_PATH_SIZE: usize = 1000;

/// The bytes that are percent-encoded in the address of a `mailto` URI.
const MAILTO_ENCODE_SET: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'@')
    .remove(b'.')
    .remove(b'-')
    .remove(b'_');

impl TlsReportRecord {
    /// Finds the record among the TXT records of a domain. It must be the only one.
    pub(super) fn among(texts: &[String]) -> Option<Self> {
        let mut records = texts.iter().filter(|text| fields(text).is_some());
        let (record, None) = (records.next()?, records.next()) else {
            return None;
        };
        record.parse().ok()
    }
}

/// The fields after the version; none if the text is no TLSRPT record.
fn fields(text: &str) -> Option<&str> {
    text.strip_prefix("v=TLSRPTv1")?
        .trim_start()
        .strip_prefix(';')
}

impl FromStr for TlsReportRecord {
    type Err = TlsReportRecordError;

    /// Unknown fields and URIs are ignored.
    fn from_str(text: &str) -> Result<Self, TlsReportRecordError> {
        let fields = fields(text).ok_or(TlsReportRecordError::Version)?;
        let mut fields = fields.split(';').map(str::trim);
        let uris = fields.find_map(|field| field.strip_prefix("rua="));
        let uris = uris.ok_or(TlsReportRecordError::NoUri)?;
        let uris = uris.split(',').filter_map(|uri| uri.trim().parse().ok());
        let uris: Vec<_> = uris.take(MAX_URIS).collect();
        if uris.is_empty() {
            return Err(TlsReportRecordError::NoUri);
        }
        Ok(Self { uris })
    }
}

impl FromStr for ReportUri {
    type Err = TlsReportRecordError;

    fn from_str(uri: &str) -> Result<Self, TlsReportRecordError> {
        let uri =
            uri.split_once(':')
                .and_then(|(scheme, rest)| match &scheme.to_ascii_lowercase()[..] {
                    "mailto" => mailbox(rest),
                    "https" => web(rest),
                    _ => None,
                });
        uri.ok_or(TlsReportRecordError::NoUri)
    }
}

/// Reads the address of a `mailto` URI. Its header fields are ignored.
fn mailbox(rest: &str) -> Option<ReportUri> {
    let encoded = rest.split('?').next()?;
    let address = percent_decode_str(encoded).decode_utf8().ok()?;
    let address: Address = address.parse().ok()?;
    (!address.domain().is_literal()).then_some(ReportUri::Mailbox(address))
}

/// Reads an `https` URI. Only port 443 is allowed: other ports could belong to servers that do not
/// expect reports.
fn web(rest: &str) -> Option<ReportUri> {
    let rest = rest.strip_prefix("//")?;
    let rest = rest.split('#').next()?;
    let end = rest.find(['/', '?']).unwrap_or(rest.len());
    let (host, path) = rest.split_at(end);
    let host = host.strip_suffix(":443").unwrap_or(host);
    let is_name = !host.contains(['@', ':', '[']);
    let host: Domain = host.parse().ok().filter(|_| is_name)?;
    let host = host.storable()?;
    let path = if path.starts_with('/') {
        path.to_owned()
    } else {
        format!("/{path}")
    };
    let is_path = path.len() <= MAX_PATH_SIZE && path.bytes().all(|octet| octet.is_ascii_graphic());
    is_path.then_some(ReportUri::Web { host, path })
}

impl fmt::Display for TlsReportRecord {
    /// Writes the record as a domain would publish it.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("v=TLSRPTv1; rua=")?;
        for (number, uri) in self.uris.iter().enumerate() {
            let comma = if number == 0 { "" } else { "," };
            write!(f, "{comma}{uri}")?;
        }
        Ok(())
    }
}

impl fmt::Display for ReportUri {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Mailbox(address) => {
                let address = address.to_string();
                write!(
                    f,
                    "mailto:{}",
                    utf8_percent_encode(&address, MAILTO_ENCODE_SET)
                )
            }
            Self::Web { host, path } => write!(f, "https://{host}{path}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_whose_a_label_is_too_long_is_not_used() {
        let text = format!("v=TLSRPTv1;rua=https://{}\u{fc}", "a".repeat(57));
        let record = text.parse::<TlsReportRecord>();
        assert_eq!(record, Err(TlsReportRecordError::NoUri));
    }

    /// The URIs that a record names.
    fn uris(texts: &[&str]) -> Vec<String> {
        let texts: Vec<String> = texts.iter().map(|&text| text.to_owned()).collect();
        let record = TlsReportRecord::among(&texts);
        let uris = record.iter().flat_map(|record| &record.uris);
        uris.map(ToString::to_string).collect()
    }

    /// RFC 8460 3.
    #[test]
    fn a_record_names_mailboxes_and_web_servers() {
        for (record, expected) in [
            (
                "v=TLSRPTv1;rua=mailto:reports@far.example",
                vec!["mailto:reports@far.example"],
            ),
            (
                "v=TLSRPTv1 ; x=1; rua=HTTPS://Far.example:443/v1?a=b#c , \
                 MAILTO:b%C3%BCro%2Btls@far.example?subject=x;",
                vec![
                    "https://far.example/v1?a=b",
                    "mailto:b%C3%BCro%2Btls@far.example",
                ],
            ),
            (
                "v=TLSRPTv1; rua=https://far.example?x",
                vec!["https://far.example/?x"],
            ),
        ] {
            assert_eq!(uris(&[record, "v=spf1 -all"]), expected, "{record}");
            let read: TlsReportRecord = record.parse().unwrap();
            assert_eq!(read.to_string().parse(), Ok(read));
        }
    }

    /// RFC 8460 3.
    #[test]
    fn a_domain_without_exactly_one_usable_record_gets_no_reports() {
        let good = "v=TLSRPTv1; rua=mailto:reports@far.example";
        assert_eq!(uris(&[good]).len(), 1);
        for none in [
            &[][..],
            &[good, good],
            &[good, "v=TLSRPTv1; x=y"],
            &["v=TLSRPTv2; rua=mailto:reports@far.example"],
            &["v=TLSRPTv1"],
            &["v=TLSRPTv1; RUA=mailto:reports@far.example"],
            &["v=TLSRPTv1; rua="],
            &["v=TLSRPTv1; rua=mailto:reports"],
            &["v=TLSRPTv1; rua=mailto:reports@[192.0.2.1]"],
            &["v=TLSRPTv1; rua=http://far.example/"],
            &["v=TLSRPTv1; rua=https://far.example:25/"],
            &["v=TLSRPTv1; rua=https://user@far.example/"],
            &["v=TLSRPTv1; rua=https://[::1]/"],
            &["v=TLSRPTv1; rua=https:far.example"],
            &["v=TLSRPTv1; rua=https://far.example/a b"],
        ] {
            assert_eq!(uris(none), [""; 0], "{none:?}");
        }
        let many = format!("{good}{}", ",mailto:x@far.example".repeat(9));
        assert_eq!(uris(&[&many]).len(), MAX_URIS);
    }
}
