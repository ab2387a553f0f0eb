//! The records of a domain: who receives its mail (MX), who may send it (SPF), how it is signed
//! (DKIM), and what others do with forged mail (DMARC).

use std::collections::BTreeSet;
use std::iter::successors;
use std::net::IpAddr;
use std::time::Duration;

use cassmail_dns::{LookupError, MailHost, is_private};
use cassmail_mail::{Domain, UnixTime};
use cassmail_sender_auth::{SpfError, SpfQuery, SpfResult, is_spf_record, may_allow_others};
use cassmail_telemetry::chain;
use futures_util::future::join_all;

use super::{DnsCheck, DnsRecord, RecordState};
use crate::enqueue::signing::{DomainKey, DomainKeys, MailSigner, UnreadableKey};

/// How long the record of a replaced key is still needed, since mail is verified where it arrives.
const REPLACED_KEY_TTL: Duration = Duration::from_hours(7 * 24);

/// Maximum number of names, the domain and its parents, that are asked for a DMARC record.
const MAX_DMARC_LEVELS: usize = 8;

/// The record that asks for nothing, but shows that there is a policy: large providers require one.
const MINIMAL_DMARC_RECORD: &str = "v=DMARC1; p=none";

impl DnsCheck {
    /// The records that a domain needs; only MX if no mail is sent to other servers. The first call
    /// for a domain creates its signing key, which may take seconds.
    pub async fn domain(&self, domain: &Domain) -> Vec<DnsRecord> {
        let (domain, resolver) = (&domain.canonical(), self.resolver());
        let own_and_mx = async {
            tokio::join!(
                resolver.addresses(&self.options.hostname),
                resolver.mail_hosts(domain, 0)
            )
        };
        let Some(signer) = &self.signer else {
            let (own, hosts) = own_and_mx.await;
            return vec![self.mx(domain, hosts.result, &own.result.unwrap_or_default())];
        };
        let ((own, hosts), texts, dkim, dmarc) = tokio::join!(
            own_and_mx,
            resolver.texts(domain),
            self.dkim(signer, domain),
            self.dmarc(domain)
        );
        let own = own.result.unwrap_or_default();
        let mx = self.mx(domain, hosts.result, &own);
        // The SPF term that allows this server: `mx`, unless the domain has other MX hosts.
        let role = match mx.state {
            RecordState::Different | RecordState::Unknown if !mx.found.is_empty() => {
                format!("a:{}", self.options.hostname)
            }
            _ => "mx".to_owned(),
        };
        let spf = self.spf(domain, texts.result, role, own.clone()).await;
        let mut records = vec![mx, spf];
        records.extend(dkim);
        records.push(dmarc);
        let hostname = self.options.hostname.canonical();
        if self.smarthost().is_none() && hostname.as_str().ends_with(&format!(".{domain}")) {
            records.push(self.hostname_spf(own).await);
        }
        records
    }

    /// [`Self::domain`] for an administrator who may just have fixed the records: those that are
    /// wrong in the cache are asked for again.
    pub async fn domain_renewed(&self, domain: &Domain) -> Vec<DnsRecord> {
        let records = self.domain(domain).await;
        let is_wrong = |state| matches!(state, RecordState::Missing | RecordState::Different);
        let stale = records.iter().filter(|record| is_wrong(record.state));
        let names: BTreeSet<Domain> = stale.filter_map(|it| it.name.parse().ok()).collect();
        if names.is_empty() {
            return records;
        }
        join_all(names.iter().map(|name| self.resolver().renew(name))).await;
        self.domain(domain).await
    }

    /// The SPF record of the name in EHLO. Other servers use it for mail with a null sender, such
    /// as DSNs (RFC 7208 2.4). Other mail arrives without it, so it is only recommended.
    pub(super) async fn hostname_spf(&self, of_hostname: Vec<IpAddr>) -> DnsRecord {
        let hostname = &self.options.hostname;
        let texts = self.resolver().texts(hostname).await.result;
        let record = self.spf(hostname, texts, "a".to_owned(), of_hostname).await;
        if !matches!(record.state, RecordState::Missing | RecordState::Different) {
            return record;
        }
        let purpose = || "lets delivery reports of this server pass SPF".to_owned();
        DnsRecord {
            state: RecordState::Recommended,
            note: Some(record.note.unwrap_or_else(purpose)),
            ..record
        }
    }

    /// The records of the signing keys; none if all mail goes to servers that get no signature.
    async fn dkim(&self, signer: &MailSigner, domain: &Domain) -> Vec<DnsRecord> {
        if !self.options.uses_dkim() {
            return Vec::new();
        }
        match signer.keys(domain).await {
            Ok(keys) => key_records(&keys, self.clock.wall()),
            Err(error) => {
                let name = format!("_domainkey.{domain}");
                let unknown = DnsRecord::new("TXT", &name, RecordState::Unknown);
                vec![unknown.with_note(&chain(&error))]
            }
        }
    }

    /// Whether a mail host has the name of this server, or one of its addresses.
    pub(super) fn is_this_server(&self, host: &MailHost, of_hostname: &[IpAddr]) -> bool {
        let own = &self.options.own_addresses;
        let is_own = |address: &IpAddr| own.contains(address) || of_hostname.contains(address);
        let mut addresses = host.addresses.iter().chain(&host.forbidden);
        host.name == self.options.hostname || addresses.any(is_own)
    }

    fn mx(
        &self,
        domain: &Domain,
        hosts: Result<Vec<MailHost>, LookupError>,
        of_hostname: &[IpAddr],
    ) -> DnsRecord {
        let record = match hosts {
            Ok(hosts) => {
                let is_present = hosts
                    .iter()
                    .any(|host| self.is_this_server(host, of_hostname));
                let text = |host: &MailHost| format!("{} {}.", host.preference, host.name);
                let found = hosts.iter().map(text).collect();
                if is_present {
                    DnsRecord::new("MX", domain, RecordState::Present).with_found(found)
                } else {
                    DnsRecord::new("MX", domain, RecordState::Different)
                        .with_found(found)
                        .with_note(&"right only if that server passes the mail on to this one")
                        .unless_private(of_hostname)
                }
            }
            Err(error) => DnsRecord::not_found("MX", domain, error),
        };
        record.with_value(format!("10 {}.", self.options.hostname))
    }

    /// Checks the SPF record of a domain. `own` is the term that allows the addresses of the
    /// hostname.
    async fn spf(
        &self,
        domain: &Domain,
        texts: Result<Vec<String>, LookupError>,
        own: String,
        of_hostname: Vec<IpAddr>,
    ) -> DnsRecord {
        let texts = match texts {
            Err(error @ LookupError::Failed(_)) => {
                let terms = self.spf_terms(own, &of_hostname);
                let value = self.smarthost().is_none().then(|| whole_spf(&terms));
                let unknown = DnsRecord::not_found("TXT", domain, error);
                return DnsRecord { value, ..unknown };
            }
            texts => texts.unwrap_or_default(),
        };
        let found = texts
            .into_iter()
            .filter(|text| is_spf_record(text.as_bytes()));
        let found: Vec<String> = found.collect();
        let state = match found.len() {
            0 => RecordState::Missing,
            1 => RecordState::Present,
            _ => RecordState::Different,
        };
        let record = DnsRecord::new("TXT", domain, state).with_found(found.clone());
        if let Some(smarthost) = self.smarthost() {
            let note = format!("the operator of {smarthost} knows the value");
            let record = record.with_note(&note);
            let [text] = &found[..] else {
                return record;
            };
            let objection = self.check_smarthost_spf(domain, text, smarthost, of_hostname);
            return match objection.await {
                None => record,
                Some((state, why)) => DnsRecord {
                    state,
                    ..record.with_note(&format!("{why}; {note}"))
                },
            };
        }
        let terms = self.spf_terms(own, &of_hostname);
        let (whole, sources) = (whole_spf(&terms), self.sources(of_hostname));
        match &found[..] {
            [] => record.with_value(whole),
            [one] => {
                self.compare_spf(domain, record, one, &terms, &sources)
                    .await
            }
            _ => record
                .with_value(whole)
                .with_note(&"other servers ignore SPF records if there are several"),
        }
    }

    /// The SPF terms that let this server send. `own` allows the addresses of the hostname.
    fn spf_terms(&self, own: String, of_hostname: &[IpAddr]) -> String {
        let sources = self.sources(of_hostname.to_vec());
        let is_known = |address: &&IpAddr| of_hostname.contains(address) || is_private(**address);
        let others = sources.iter().filter(|address| !is_known(address));
        let others = others.map(|address| match address {
            IpAddr::V4(address) => format!("ip4:{address}"),
            IpAddr::V6(address) => format!("ip6:{address}"),
        });
        let mut terms: Vec<String> = others.collect();
        if terms.len() < sources.len() || terms.is_empty() {
            terms.insert(0, own);
        }
        terms.join(" ")
    }

    /// The state and the reason if the only SPF record seems to forbid the smarthost. A smarthost
    /// sends from addresses that only its operator knows, so any other server may be it.
    async fn check_smarthost_spf(
        &self,
        domain: &Domain,
        text: &str,
        smarthost: &str,
        mut own: Vec<IpAddr>,
    ) -> Option<(RecordState, String)> {
        own.extend(&self.options.own_addresses);
        match may_allow_others(self.resolver(), domain.as_str(), text.as_bytes(), &own).await {
            Ok(true) => return None,
            Ok(false) => {}
            Err(error) => return Some((state_after(&error), error.to_string())),
        }
        // A smarthost on this machine or in its network may send from the address of this server.
        let is_near = |address: &IpAddr| is_private(*address) || own.contains(address);
        let addresses = self.resolver().configured_host(smarthost, 0).await.result;
        let state = if addresses.is_ok_and(|all| all.iter().any(is_near)) {
            RecordState::Unknown
        } else {
            RecordState::Different
        };
        let why = "the present record lets no other server than this one send";
        Some((state, why.to_owned()))
    }

    /// Whether the only SPF record lets this server send; otherwise, what to add.
    async fn compare_spf(
        &self,
        domain: &Domain,
        record: DnsRecord,
        text: &str,
        terms: &str,
        sources: &[IpAddr],
    ) -> DnsRecord {
        let mut undecided = Vec::new();
        for address in sources {
            let query = SpfQuery {
                client: *address,
                local_part: "",
                domain: domain.as_str(),
                helo: self.options.hostname.as_str(),
            };
            match query.evaluate(self.resolver(), text.as_bytes()).await {
                // A record that allows this server by its name does so in each view of the DNS.
                Ok(SpfResult::Pass) if !text.to_ascii_lowercase().contains(" ip") => {}
                Ok(_) if is_private(*address) => undecided.push(*address),
                Ok(SpfResult::Pass) => {}
                Ok(_) => {
                    let rest = text.split_once(' ').map_or("-all", |(_, rest)| rest);
                    let record = record.with_value(format!("v=spf1 {terms} {rest}"));
                    let note = format!("the present record does not let {address} send");
                    return DnsRecord {
                        state: RecordState::Different,
                        ..record.with_note(&note)
                    };
                }
                Err(error) => {
                    return DnsRecord {
                        state: state_after(&error),
                        ..record.with_note(&error)
                    };
                }
            }
        }
        record.with_value(text).unless_private(&undecided)
    }

    /// Checks the DMARC record of a domain. That of a parent domain applies, too.
    async fn dmarc(&self, domain: &Domain) -> DnsRecord {
        let name = format!("_dmarc.{domain}");
        let levels = successors(Some(domain.as_str()), |name| Some(name.split_once('.')?.1));
        for level in levels
            .take(MAX_DMARC_LEVELS)
            .filter(|level| level.contains('.'))
        {
            let Ok(asked) = format!("_dmarc.{level}").parse() else {
                break;
            };
            let texts = match self.resolver().texts(&asked).await.result {
                Err(error @ LookupError::Failed(_)) => {
                    return DnsRecord::not_found("TXT", &name, error)
                        .with_value(MINIMAL_DMARC_RECORD);
                }
                texts => texts.unwrap_or_default(),
            };
            if let Some(text) = texts.into_iter().find(|text| text.starts_with("v=DMARC1")) {
                return DnsRecord::new("TXT", &asked, RecordState::Present)
                    .with_value(text.clone())
                    .with_found(vec![text]);
            }
        }
        DnsRecord::new("TXT", &name, RecordState::Missing).with_value(MINIMAL_DMARC_RECORD)
    }
}

/// The SPF record that allows only these terms.
fn whole_spf(terms: &str) -> String {
    format!("v=spf1 {terms} -all")
}

/// The state of an SPF record that could not be evaluated.
fn state_after(error: &SpfError) -> RecordState {
    match error {
        SpfError::Dns(_) => RecordState::Unknown,
        _ => RecordState::Different,
    }
}

/// The records of the latest key and of the older keys that are in the DNS, the latest first.
fn key_records(keys: &DomainKeys, now: UnixTime) -> Vec<DnsRecord> {
    let signing = keys.signing();
    let record = |key: &DomainKey| {
        let successor = signing.filter(|signing| signing.created_at() > key.created_at());
        let replaced_at = successor.and_then(DomainKey::published_at);
        record_of(key, replaced_at, now)
    };
    let latest = keys.usable.first();
    let others = keys.usable.iter().skip(1).filter(|key| !key.is_absent());
    let usable = latest.into_iter().chain(others).map(record);
    let unreadable = keys.unreadable.iter();
    let unreadable = unreadable.map(|key| unreadable_record(key, signing.is_some()));
    unreadable.chain(usable).collect()
}

/// The record of a key that cannot be read. It fails a check only if no older key signs.
fn unreadable_record(key: &UnreadableKey, is_signed: bool) -> DnsRecord {
    let state = if is_signed {
        RecordState::Unknown
    } else {
        RecordState::Different
    };
    let note = format!(
        "the key cannot be read: {}; or get a new key: publish \"v=DKIM1; p=\" at this name",
        chain(&key.reason)
    );
    DnsRecord::new("TXT", &key.name, state).with_note(&note)
}

fn record_of(key: &DomainKey, replaced_at: Option<UnixTime>, now: UnixTime) -> DnsRecord {
    let found = match &key.found {
        Some(Ok(found)) => found.clone(),
        Some(Err(error)) => {
            let record = DnsRecord::not_found("TXT", &key.name, *error);
            return record.with_value(key.key.record());
        }
        None => Vec::new(),
    };
    let record = |state| DnsRecord::new("TXT", &key.name, state).with_found(found);
    if replaced_at.is_some_and(|at| now.since(at) >= REPLACED_KEY_TTL) {
        let note = "a newer key signs, remove this record";
        return record(RecordState::Obsolete).with_note(&note);
    }
    let state = if key.is_published() {
        RecordState::Present
    } else {
        RecordState::Different
    };
    record(state).with_value(key.key.record())
}
