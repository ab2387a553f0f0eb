//! Writes a report as a file (RFC 8460 4.4), and the message that carries it (RFC 8460 5.3).

use std::fmt::Write as _;
use std::io::{self, Write as _};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cassmail_headers::date;
use cassmail_mail::{Address, Domain, MessageId, UnixTime};
use cassmail_store::sets::{TlsDay, TlsFailures, TlsSessions};
use flate2::Compression;
use flate2::write::GzEncoder;
use jiff::Timestamp;
use serde::Serialize;

use super::day::{SECONDS_PER_DAY, due_at, start_of_day};

/// The media type of a compressed report.
pub(super) const MEDIA_TYPE: &str = "application/tlsrpt+gzip";

/// Maximum characters of a base64 line (RFC 2045 6.8).
const MAX_COLUMNS: usize = 76;

/// The report to a domain about one day.
#[derive(Debug)]
pub(super) struct TlsReport<'a> {
    pub(super) day: &'a TlsDay,
    /// The domain of this server that sends the report.
    pub(super) submitter: &'a Domain,
    /// What the domain has published, by kind.
    pub(super) policies: &'a [PublishedPolicy],
}

/// A policy as the domain has published it (RFC 8460 4.5).
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct PublishedPolicy {
    /// The kind of the policy, as in [`TlsSessions`].
    pub(super) kind: &'static str,
    /// The lines of the policy, or the TLSA records.
    pub(super) lines: Vec<String>,
    /// The MX hosts to which the policy applies.
    pub(super) hosts: Vec<String>,
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct ReportJson<'a> {
    organization_name: &'a str,
    date_range: RangeJson,
    contact_info: String,
    report_id: String,
    policies: Vec<PolicyJson<'a>>,
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct RangeJson {
    start_datetime: String,
    end_datetime: String,
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct PolicyJson<'a> {
    policy: AppliedJson<'a>,
    summary: SummaryJson,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    failure_details: Vec<FailureJson<'a>>,
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct AppliedJson<'a> {
    policy_type: &'a str,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    policy_string: &'a [String],
    policy_domain: &'a str,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    mx_host: &'a [String],
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct SummaryJson {
    total_successful_session_count: u64,
    total_failure_session_count: u64,
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct FailureJson<'a> {
    result_type: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    sending_mta_ip: Option<String>,
    receiving_mx_hostname: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    receiving_ip: Option<String>,
    failed_session_count: u64,
    #[serde(skip_serializing_if = "str::is_empty")]
    failure_reason_code: &'a str,
}

impl<'a> TlsReport<'a> {
    /// The ID of the report. It is the same if the report is repeated.
    fn id(&self) -> String {
        format!("{}_{}@{}", self.date(), self.day.domain, self.submitter)
    }

    /// The day that the report is about, as in `2026-12-24`.
    fn date(&self) -> String {
        let mut date = rfc3339(start_of_day(self.day.day));
        date.truncate(date.find('T').unwrap_or(date.len()));
        date
    }

    /// The address of the administrators of this server.
    pub(super) fn contact(&self) -> String {
        format!("postmaster@{}", self.submitter)
    }

    /// The ID of the message that carries the report.
    pub(super) fn message_id(&self) -> MessageId {
        MessageId::of_origin(due_at(self.day), &[b"tls report", self.id().as_bytes()])
    }

    /// The compressed file (RFC 8460 5.2).
    pub(super) fn file(&self) -> io::Result<Vec<u8>> {
        let mut file = GzEncoder::new(Vec::new(), Compression::default());
        file.write_all(&self.json())?;
        file.finish()
    }

    fn json(&self) -> Vec<u8> {
        let start = start_of_day(self.day.day);
        let last = UnixTime::from_micros(start.as_micros() + (SECONDS_PER_DAY - 1) * 1_000_000);
        let json = ReportJson {
            organization_name: self.submitter.as_str(),
            date_range: RangeJson {
                start_datetime: rfc3339(start),
                end_datetime: rfc3339(last),
            },
            contact_info: self.contact(),
            report_id: self.id(),
            policies: self.day.policies.iter().map(|of| self.policy(of)).collect(),
        };
        serde_json::to_vec_pretty(&json).unwrap_or_default()
    }

    fn policy(&self, sessions: &'a TlsSessions) -> PolicyJson<'a> {
        let mut published = self.policies.iter();
        let published = published.find(|one| one.kind == sessions.policy);
        PolicyJson {
            policy: AppliedJson {
                policy_type: &sessions.policy,
                policy_string: published.map_or(&[][..], |one| &one.lines[..]),
                policy_domain: self.day.domain.as_str(),
                mx_host: published.map_or(&[][..], |one| &one.hosts[..]),
            },
            summary: SummaryJson {
                total_successful_session_count: sessions.successful,
                total_failure_session_count: sessions.failed,
            },
            failure_details: sessions.failures.iter().map(FailureJson::from).collect(),
        }
    }

    /// The name of the file (RFC 8460 5.1).
    fn file_name(&self) -> String {
        let start = start_of_day(self.day.day).as_secs();
        let (submitter, domain) = (self.submitter, &self.day.domain);
        format!(
            "{submitter}!{domain}!{start}!{}.json.gz",
            start + SECONDS_PER_DAY - 1
        )
    }

    /// The whole message, as it is stored. It has `TLS-Required: No`, since a report matters most
    /// when the TLS of its recipient is broken.
    pub(super) fn message(&self, to: &Address, hostname: &Domain) -> io::Result<Vec<u8>> {
        let mut text = String::with_capacity(4096);
        // Writing to a string cannot fail.
        let _ = self.write_header(&mut text, to, hostname);
        let boundary = self.boundary();
        let name = self.file_name();
        let (day, domain) = (self.date(), &self.day.domain);
        let _ = write!(
            text,
            "--{boundary}\r\nContent-Type: text/plain; charset=us-ascii\r\n\r\n\
             This report says how TLS between {hostname} and the mail servers\r\n\
             of {domain} has worked on {day} (UTC).\r\n\r\n\
             --{boundary}\r\nContent-Type: {MEDIA_TYPE}\r\n\
             Content-Transfer-Encoding: base64\r\n\
             Content-Disposition: attachment;\r\n\tfilename=\"{name}\"\r\n\r\n"
        );
        let encoded = STANDARD.encode(self.file()?);
        let mut rest = encoded.as_str();
        while !rest.is_empty() {
            let (line, others) = rest.split_at(rest.len().min(MAX_COLUMNS));
            text.extend([line, "\r\n"]);
            rest = others;
        }
        let _ = write!(text, "--{boundary}--\r\n");
        Ok(text.into_bytes())
    }

    fn boundary(&self) -> String {
        format!("=_{}", self.message_id())
    }

    fn write_header(&self, text: &mut String, to: &Address, hostname: &Domain) -> std::fmt::Result {
        let (submitter, domain, id) = (self.submitter, &self.day.domain, self.id());
        write!(
            text,
            "Return-Path: <>\r\nDate: {}\r\nFrom: {}\r\nTo: <{to}>\r\n\
             Subject: Report Domain: {domain}\r\n\tSubmitter: {submitter}\r\n\
             \tReport-ID: <{id}>\r\n\
             Message-ID: <{}@{hostname}>\r\n\
             TLS-Report-Domain: {domain}\r\nTLS-Report-Submitter: {submitter}\r\n\
             TLS-Required: No\r\nAuto-Submitted: auto-generated\r\nMIME-Version: 1.0\r\n\
             Content-Type: multipart/report; report-type=tlsrpt;\r\n\tboundary=\"{}\"\r\n\r\n",
            date(due_at(self.day)),
            self.contact(),
            self.message_id(),
            self.boundary(),
        )
    }
}

impl<'a> From<&'a TlsFailures> for FailureJson<'a> {
    fn from(failures: &'a TlsFailures) -> Self {
        Self {
            result_type: &failures.result,
            sending_mta_ip: failures.from.map(|address| address.to_string()),
            receiving_mx_hostname: &failures.host,
            receiving_ip: failures.to.map(|address| address.to_string()),
            failed_session_count: failures.count,
            failure_reason_code: &failures.reason,
        }
    }
}

/// A time in the form of RFC 3339.
fn rfc3339(time: UnixTime) -> String {
    let seconds = i64::try_from(time.as_secs()).unwrap_or(i64::MAX);
    Timestamp::from_second(seconds)
        .unwrap_or_default()
        .to_string()
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;

    use flate2::read::GzDecoder;

    use super::*;

    fn far_day() -> TlsDay {
        let sessions = |policy: &str, successful, failures: Vec<TlsFailures>| TlsSessions {
            policy: policy.to_owned(),
            successful,
            failed: failures.iter().map(|one| one.count).sum(),
            failures,
        };
        let failures = |result: &str, reason: &str, count| TlsFailures {
            result: result.to_owned(),
            reason: reason.to_owned(),
            from: Some([192, 0, 2, 1].into()),
            host: "mx.far.example".to_owned(),
            to: Some([198, 51, 100, 7].into()),
            count,
        };
        let unlisted = TlsFailures {
            from: None,
            to: None,
            ..failures("validation-failure", "the policy does not list it", 1)
        };
        TlsDay {
            day: 20_811,
            domain: "far.example".parse().unwrap(),
            is_reported: false,
            policies: vec![
                sessions(
                    "sts",
                    12,
                    vec![failures("certificate-expired", "", 3), unlisted],
                ),
                sessions("no-policy-found", 1, Vec::new()),
            ],
        }
    }

    /// Writes a report to `far.example`.
    fn write<T>(write: impl FnOnce(&TlsReport<'_>) -> T) -> T {
        let lines = ["version: STSv1", "mode: testing", "mx: *.far.example"];
        write(&TlsReport {
            day: &far_day(),
            submitter: &"here.example".parse().unwrap(),
            policies: &[PublishedPolicy {
                kind: "sts",
                lines: lines.map(str::to_owned).to_vec(),
                hosts: vec!["*.far.example".to_owned()],
            }],
        })
    }

    fn file() -> Vec<u8> {
        write(|report| report.file().unwrap())
    }

    /// RFC 8460 4.4, RFC 8460 4.5, RFC 8460 5.2.
    #[test]
    fn a_report_has_the_policies_the_numbers_and_what_has_failed() {
        let mut json = String::new();
        let file = file();
        let mut unpacked = GzDecoder::new(&file[..]);
        unpacked.read_to_string(&mut json).unwrap();
        json.push('\n');
        assert!(
            json == include_str!("report.json"),
            "the report is now:\n{json}"
        );
    }

    /// RFC 8460 5.1, RFC 8460 5.3.
    #[test]
    fn a_message_carries_the_report_for_people_and_for_programs() {
        let to = "tls@far.example".parse().unwrap();
        let hostname = "mx.here.example".parse().unwrap();
        let message = write(|report| report.message(&to, &hostname)).unwrap();
        let message = String::from_utf8(message).unwrap();
        let (front, attached) = message.rsplit_once("\r\n\r\n").unwrap();
        let (encoded, end) = attached.split_once("--=_").unwrap();
        assert!(encoded.lines().all(|line| line.len() <= MAX_COLUMNS));
        let packed = STANDARD.decode(encoded.replace("\r\n", "")).unwrap();
        assert_eq!(packed, file());
        let lines = format!("{front}\r\n\r\n...\r\n--=_{end}").replace("\r\n", "\n");
        assert!(
            lines == include_str!("message.txt"),
            "the message is now:\n{lines}"
        );
    }
}
