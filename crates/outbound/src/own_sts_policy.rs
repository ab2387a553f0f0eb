//! The MTA-STS policy that a hosted domain publishes (RFC 8461 3.2). The policies of other domains
//! are in `route/mta_sts`.

use std::time::Duration;

use cassmail_mail::{Domain, UnixTime};
use cassmail_store::directory::{OwnStsMode, StsSetting};
use sha2::{Digest as _, Sha256};

/// How long other servers cache a policy that is enforced.
const ENFORCED_TTL: Duration = Duration::from_hours(7 * 24);

/// How long other servers cache a policy that keeps no mail back.
const UNENFORCED_TTL: Duration = Duration::from_hours(24);

/// The policy of a hosted domain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OwnStsPolicy {
    /// The policy file.
    pub text: String,
    /// When a policy that is being withdrawn is no longer served; none for all others.
    pub ends_at: Option<UnixTime>,
}

impl OwnStsPolicy {
    /// The policy that a setting stands for at this time. After `off` it has the mode `none` until
    /// all cached policies have expired (RFC 8461 8.3); then there is no policy.
    pub fn of(setting: &StsSetting, now: UnixTime) -> Option<Self> {
        let withdrawn_at = setting.changed_at.after(ENFORCED_TTL);
        let (mode, max_age, ends_at) = match setting.mode {
            OwnStsMode::Enforce => ("enforce", ENFORCED_TTL, None),
            OwnStsMode::Testing => ("testing", UNENFORCED_TTL, None),
            OwnStsMode::Off if now < withdrawn_at => ("none", UNENFORCED_TTL, Some(withdrawn_at)),
            OwnStsMode::Off => return None,
        };
        let hosts = setting.mx.iter().map(|name| format!("mx: {name}\r\n"));
        let (hosts, max_age) = (hosts.collect::<Vec<_>>().concat(), max_age.as_secs());
        let text = format!("version: STSv1\r\nmode: {mode}\r\n{hosts}max_age: {max_age}\r\n");
        Some(Self { text, ends_at })
    }

    /// The name of the web server that has the policy of a domain, in ASCII.
    pub fn host(domain: &Domain) -> String {
        format!("mta-sts.{}", domain.canonical())
    }

    /// The ID for the TXT record (RFC 8461 3.1). It is a hash of the text, so all nodes agree.
    pub fn id(&self) -> String {
        let hash = Sha256::digest(&self.text);
        let start = hash.iter().take(size_of::<u64>());
        let number = start.fold(0, |all, &byte| all << 8 | u64::from(byte));
        format!("{number:016x}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::StsPolicy;

    fn policy(mode: OwnStsMode, hosts: &[&str], age_seconds: u64) -> Option<OwnStsPolicy> {
        let setting = StsSetting {
            mode,
            mx: hosts.iter().map(|name| name.parse().unwrap()).collect(),
            changed_at: UnixTime::from_secs(0),
        };
        OwnStsPolicy::of(&setting, UnixTime::from_secs(age_seconds))
    }

    /// RFC 8461 3.2.
    #[test]
    fn senders_read_each_mode_with_its_hosts_and_its_lifetime() {
        let hosts = ["a.example", "b.example"];
        let listed = "mx: a.example\nmx: b.example\nmax_age";
        for (mode, hosts, expected) in [
            (
                OwnStsMode::Enforce,
                &hosts[..],
                format!("enforce\n{listed}: 604800"),
            ),
            (
                OwnStsMode::Testing,
                &hosts,
                format!("testing\n{listed}: 86400"),
            ),
            (OwnStsMode::Off, &[], "none\nmax_age: 86400".to_owned()),
        ] {
            let read: StsPolicy = policy(mode, hosts, 0).unwrap().text.parse().unwrap();
            assert_eq!(
                read.to_string(),
                format!("version: STSv1\nmode: {expected}\n")
            );
        }
    }

    /// RFC 8461 8.3.
    #[test]
    fn only_a_withdrawn_policy_ends_after_a_week() {
        assert!(policy(OwnStsMode::Off, &[], 604_799).is_some());
        assert_eq!(policy(OwnStsMode::Off, &[], 604_800), None);
        assert!(policy(OwnStsMode::Testing, &["a.example"], 604_800).is_some());
    }

    #[test]
    fn the_id_changes_with_the_text_alone() {
        let id = |mode, host, age| policy(mode, &[host], age).unwrap().id();
        let first = id(OwnStsMode::Testing, "a.example", 0);
        assert_eq!(id(OwnStsMode::Testing, "a.example", 9), first);
        assert_ne!(id(OwnStsMode::Testing, "b.example", 0), first);
        assert_ne!(id(OwnStsMode::Enforce, "a.example", 0), first);
    }
}
