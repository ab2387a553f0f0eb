//! An MTA-STS policy, as a domain publishes it (RFC 8461 3.2).

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use cassmail_mail::Domain;

/// What a domain says about its mail servers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StsPolicy {
    pub(super) mode: StsMode,
    /// How long the policy is valid after it was fetched.
    pub(super) max_age: Duration,
    hosts: Vec<HostPattern>,
}

/// What happens if a mail server does not match the policy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum StsMode {
    /// The server gets no mail.
    Enforce,
    /// The server still gets mail.
    Testing,
    /// The domain has no policy any more.
    None,
}

/// The names of some mail servers.
#[derive(Debug, Clone, PartialEq, Eq)]
struct HostPattern {
    /// Whether `*.` precedes the name, which then stands for all names with one more label.
    is_wildcard: bool,
    name: Domain,
}

/// Why a text is not a valid policy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum StsPolicyError {
    /// The line with this number is not a field.
    #[error("line {0} has no colon")]
    Line(usize),
    /// A field is missing, or its value is not allowed.
    #[error("the field {0} is missing or invalid")]
    Field(&'static str),
}

/// Maximum number of `mx` patterns in a policy: ten times as many as large providers need.
const MAX_HOSTS: usize = 50;

/// The upper limit of `max_age`: a year of 365.25 days.
const MAX_POLICY_TTL: Duration = Duration::from_hours(8766);

impl StsPolicy {
    /// Whether the policy lists a mail server (RFC 8461 4.1).
    pub(super) fn lists(&self, host: &Domain) -> bool {
        let host = host.canonical();
        self.hosts.iter().any(|pattern| pattern.matches(&host))
    }
}

impl HostPattern {
    fn matches(&self, host: &Domain) -> bool {
        if self.is_wildcard {
            let parent = host.as_str().split_once('.').map(|(_, parent)| parent);
            return parent == Some(self.name.as_str());
        }
        *host == self.name
    }
}

impl FromStr for StsPolicy {
    type Err = StsPolicyError;

    /// Unknown fields are ignored, and so are repetitions of those that may be there once.
    fn from_str(text: &str) -> Result<Self, StsPolicyError> {
        let (mut version, mut mode, mut max_age) = (None, None, None);
        let mut hosts = Vec::new();
        for (number, line) in (1..).zip(text.lines()) {
            let line = line.trim();
            if line.is_empty() {
                continue;
            }
            let (name, value) = line.split_once(':').ok_or(StsPolicyError::Line(number))?;
            let value = value.trim();
            match name.trim() {
                "version" => keep_first(&mut version, value),
                "mode" => keep_first(&mut mode, value),
                "max_age" => keep_first(&mut max_age, value),
                "mx" if hosts.len() < MAX_HOSTS => hosts.push(value.parse()?),
                "mx" => return Err(StsPolicyError::Field("mx")),
                _ => {}
            }
        }
        if version != Some("STSv1") {
            return Err(StsPolicyError::Field("version"));
        }
        let mode = match mode {
            Some("enforce") => StsMode::Enforce,
            Some("testing") => StsMode::Testing,
            Some("none") => StsMode::None,
            _ => return Err(StsPolicyError::Field("mode")),
        };
        if hosts.is_empty() && mode != StsMode::None {
            return Err(StsPolicyError::Field("mx"));
        }
        let max_age = max_age.and_then(seconds);
        Ok(Self {
            mode,
            max_age: max_age.ok_or(StsPolicyError::Field("max_age"))?,
            hosts,
        })
    }
}

fn keep_first<'t>(field: &mut Option<&'t str>, value: &'t str) {
    field.get_or_insert(value);
}

fn seconds(value: &str) -> Option<Duration> {
    let is_number = value.bytes().all(|octet| octet.is_ascii_digit());
    let seconds = value.parse().ok().filter(|_| is_number)?;
    Some(Duration::from_secs(seconds).min(MAX_POLICY_TTL))
}

impl FromStr for HostPattern {
    type Err = StsPolicyError;

    fn from_str(text: &str) -> Result<Self, StsPolicyError> {
        let below = text.strip_prefix("*.");
        let name = below.unwrap_or(text).parse::<Domain>().ok();
        let name = name.and_then(|name| name.storable());
        let name = name.filter(|name| !name.is_literal());
        Ok(Self {
            is_wildcard: below.is_some(),
            name: name.ok_or(StsPolicyError::Field("mx"))?,
        })
    }
}

impl fmt::Display for StsPolicy {
    /// Writes the policy as a domain would publish it.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mode = match self.mode {
            StsMode::Enforce => "enforce",
            StsMode::Testing => "testing",
            StsMode::None => "none",
        };
        writeln!(f, "version: STSv1\nmode: {mode}")?;
        for HostPattern { is_wildcard, name } in &self.hosts {
            let star = if *is_wildcard { "*." } else { "" };
            writeln!(f, "mx: {star}{name}")?;
        }
        writeln!(f, "max_age: {}", self.max_age.as_secs())
    }
}

/// The ID of the current policy of a domain, from the TXT records at `_mta-sts` (RFC 8461 3.1).
/// None if it has no policy.
pub(crate) fn policy_id(texts: &[String]) -> Option<&str> {
    let mut records = texts
        .iter()
        .filter_map(|text| text.strip_prefix("v=STSv1")?.trim_start().strip_prefix(';'));
    let (record, None) = (records.next()?, records.next()) else {
        return None;
    };
    let mut fields = record.split(';').map(str::trim);
    let id = fields.find_map(|field| field.strip_prefix("id")?.trim_start().strip_prefix('='))?;
    let id = id.trim_start();
    let is_id = (1..=32).contains(&id.len()) && id.bytes().all(|c| c.is_ascii_alphanumeric());
    is_id.then_some(id)
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: &str = "version: STSv1\r\nmode: enforce\r\nmx: mail.far.example\r\n\
                        mx: *.Mx.far.example\r\nmx: b\u{fc}cher.example\r\nmax_age: 604800\r\n";

    fn lists(policy: &StsPolicy, host: &str) -> bool {
        policy.lists(&host.parse().unwrap())
    }

    /// RFC 8461 3.2, RFC 8461 4.1.
    #[test]
    fn a_policy_lists_names_and_those_with_one_label_more() {
        let policy: StsPolicy = GOOD.parse().unwrap();
        assert_eq!(policy.mode, StsMode::Enforce);
        assert_eq!(policy.max_age, Duration::from_hours(7 * 24));
        for host in [
            "mail.far.example",
            "MAIL.far.example",
            "a.mx.far.example",
            "xn--bcher-kva.example",
        ] {
            assert!(lists(&policy, host), "{host}");
        }
        for host in [
            "far.example",
            "x.mail.far.example",
            "mx.far.example",
            "a.b.mx.far.example",
        ] {
            assert!(!lists(&policy, host), "{host}");
        }
        assert_eq!(policy.to_string().parse(), Ok(policy));
    }

    #[test]
    fn unknown_and_repeated_fields_are_ignored() {
        let more = GOOD.replace("mode: enforce", "mode:testing\nfuture: x\nmode: enforce");
        let policy: StsPolicy = more.parse().unwrap();
        assert_eq!(policy.mode, StsMode::Testing);
        let none = "version: STSv1\nmode: none\nmax_age: 99999999999\n";
        let policy: StsPolicy = none.parse().unwrap();
        assert_eq!(
            (policy.mode, policy.max_age),
            (StsMode::None, MAX_POLICY_TTL)
        );
    }

    #[test]
    fn a_malformed_policy_is_refused() {
        for (from, to, error) in [
            ("version: STSv1", "version: STSv2", "version"),
            ("version: STSv1\r\n", "", "version"),
            ("mode: enforce", "mode: strict", "mode"),
            ("max_age: 604800", "max_age: +5", "max_age"),
            ("max_age: 604800", "max_age: ", "max_age"),
            ("mx: mail.far.example", "mx: [192.0.2.1]", "mx"),
            ("mx: mail.far.example", "mx: *", "mx"),
        ] {
            let policy = GOOD.replace(from, to).parse::<StsPolicy>();
            assert_eq!(policy, Err(StsPolicyError::Field(error)), "{to}");
        }
        let page = "<html>\nnot found".parse::<StsPolicy>();
        assert_eq!(page, Err(StsPolicyError::Line(1)));
        let no_hosts = "version: STSv1\nmode: testing\nmax_age: 1\n";
        assert!(no_hosts.parse::<StsPolicy>().is_err());
        let many = GOOD.to_owned() + &"mx: a.example\n".repeat(MAX_HOSTS);
        assert!(many.parse::<StsPolicy>().is_err());
    }

    /// RFC 8461 3.1.
    #[test]
    fn a_domain_has_a_policy_if_exactly_one_record_says_so() {
        let id = |texts: &[&str]| {
            let texts: Vec<String> = texts.iter().map(|&text| text.to_owned()).collect();
            policy_id(&texts).map(str::to_owned)
        };
        let good = "v=STSv1; id=20261224T09;";
        assert_eq!(id(&[good]).unwrap(), "20261224T09");
        assert_eq!(id(&["v=spf1 -all", "v=STSv1 ; x=y;id = 7"]).unwrap(), "7");
        let long = format!("v=STSv1; id={}", "7".repeat(33));
        for none in [
            &[][..],
            &[good, good],
            &["v=STSv1; id="],
            &["v=STSv1; id=a-b"],
            &["v=STSv1"],
            &["v=STSv12; id=7"],
            &[&long],
        ] {
            assert_eq!(id(none), None, "{none:?}");
        }
    }
}
