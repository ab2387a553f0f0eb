//! Converts between names, records and errors of the DNS library and those of this crate.

use std::time::Duration;

use cassmail_mail::TlsaRecord;
use hickory_resolver::net::{DnsError, NetError, NoRecords};
use hickory_resolver::proto::op::{DnsResponse, Message, Query, ResponseCode};
use hickory_resolver::proto::rr::{Name, RData, Record, RecordType};

use crate::answer::DnsFailure;
use crate::record::{DnsRecord, RecordData, RecordKind, ServerAnswer};

/// A response with or without records.
pub(super) type Response = Result<DnsResponse, NoRecords>;

/// A name in the DNS has at most this many characters, without the dot at its end.
const MAX_NAME_LENGTH: usize = 253;

/// The question; none if no name in the DNS can be like this.
pub(super) fn query_for(name: &str, kind: RecordKind) -> Option<Query> {
    let kind = match kind {
        RecordKind::Ipv4 => RecordType::A,
        RecordKind::Ipv6 => RecordType::AAAA,
        RecordKind::Alias => RecordType::CNAME,
        RecordKind::MailHost => RecordType::MX,
        RecordKind::Name => RecordType::PTR,
        RecordKind::Service => RecordType::SRV,
        RecordKind::Text => RecordType::TXT,
        RecordKind::Tlsa => RecordType::TLSA,
    };
    if name.is_empty() || name.len() > MAX_NAME_LENGTH {
        return None;
    }
    let name = Name::from_labels(name.split('.').map(str::as_bytes)).ok()?;
    Some(Query::query(name, kind))
}

/// Separates responses from failures.
pub(super) fn response_of(result: Result<DnsResponse, NetError>) -> Result<Response, DnsFailure> {
    match result {
        Ok(response) => match response.response_code {
            ResponseCode::NoError | ResponseCode::NXDomain => Ok(Ok(response)),
            _ => Err(DnsFailure::ServerFailure),
        },
        Err(NetError::Dns(error)) => match error {
            DnsError::NoRecordsFound(none) if is_referral(&none) => Err(DnsFailure::Refused),
            DnsError::NoRecordsFound(none) => Ok(Err(none)),
            DnsError::ResponseCode(ResponseCode::Refused) => Err(DnsFailure::Refused),
            _ => Err(DnsFailure::ServerFailure),
        },
        Err(NetError::Timeout) => Err(DnsFailure::Timeout),
        Err(NetError::Busy) => Err(DnsFailure::Unreachable),
        Err(error) if error.is_transport_error() => Err(DnsFailure::Unreachable),
        Err(_) => Err(DnsFailure::InvalidAnswer),
    }
}

/// Whether the server names others instead of asking them. As an answer it would mean that the
/// domain has no records.
fn is_referral(none: &NoRecords) -> bool {
    none.response_code == ResponseCode::NoError && none.ns.is_some() && none.soa.is_none()
}

pub(super) fn answer_of(response: Result<Message, NoRecords>) -> ServerAnswer {
    match response {
        Ok(message) => ServerAnswer {
            exists: message.response_code != ResponseCode::NXDomain,
            records: message.answers.iter().filter_map(record_of).collect(),
            keep: Duration::ZERO,
            is_proved: message.authentic_data,
        },
        Err(none) => ServerAnswer {
            exists: none.response_code != ResponseCode::NXDomain,
            records: Vec::new(),
            keep: seconds(none.negative_ttl.unwrap_or(0)),
            is_proved: false,
        },
    }
}

fn seconds(seconds: u32) -> Duration {
    Duration::from_secs(seconds.into())
}

/// None for kinds of records that are not asked for, and for names that no host has.
fn record_of(record: &Record) -> Option<DnsRecord> {
    let data = match &record.data {
        RData::A(address) => RecordData::Address(address.0.into()),
        RData::AAAA(address) => RecordData::Address(address.0.into()),
        RData::CNAME(target) => RecordData::Alias(text_of(target)?),
        RData::MX(mx) => RecordData::MailHost(mx.preference, text_of(&mx.exchange)?),
        RData::PTR(name) => RecordData::Name(text_of(name)?),
        RData::SRV(service) => RecordData::Service {
            priority: service.priority,
            weight: service.weight,
            port: service.port,
            target: text_of(&service.target)?,
        },
        // Long texts are in several parts, without a separator.
        RData::TXT(text) => RecordData::Text(text.txt_data.concat()),
        RData::TLSA(tlsa) => {
            let (usage, selector) = (tlsa.cert_usage.into(), tlsa.selector.into());
            let matching = tlsa.matching.into();
            let record = TlsaRecord::usable(usage, selector, matching, &tlsa.cert_data);
            RecordData::Tlsa(record)
        }
        _ => return None,
    };
    Some(DnsRecord {
        // Macros of SPF can put spaces into a name.
        owner: text_with_spaces(&record.name)?,
        data,
        keep: seconds(record.ttl),
    })
}

/// A name as text, if every label can be written without escapes.
fn text_of(name: &Name) -> Option<String> {
    text_with_spaces(name).filter(|text| !text.contains(' '))
}

fn text_with_spaces(name: &Name) -> Option<String> {
    let is_plain = |label: &[u8]| label.iter().all(|c| matches!(c, b' '..=b'~') && *c != b'.');
    if !name.iter().all(is_plain) {
        return None;
    }
    let labels: Vec<&[u8]> = name.iter().collect();
    let text = String::from_utf8(labels.join(&b'.')).ok()?;
    Some(text.to_ascii_lowercase())
}
