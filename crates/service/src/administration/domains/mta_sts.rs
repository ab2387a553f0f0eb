//! Sets and withdraws the MTA-STS policy of a hosted domain (RFC 8461).

use cassmail_dns::LookupError;
use cassmail_mail::Domain;
use cassmail_outbound::{DnsCheck, MxHost, OwnStsPolicy};
use cassmail_store::directory::{DomainEntry, OwnStsMode, StsSetting};

use crate::administration::older_nodes::NewerSetting;
use crate::administration::{AdminResult, Administration, AdministrationError};

impl Administration {
    /// Gives a domain a policy that lists its present MX records, or withdraws its policy.
    ///
    /// Other servers cache an enforced policy for a week. So that mode is refused while a name of
    /// this server in the policy has no valid certificate, or if none of its names has one.
    pub async fn set_mta_sts(
        &self,
        name: &Domain,
        mode: OwnStsMode,
        dns: &DnsCheck,
        has_valid_certificate: impl Fn(&Domain) -> bool,
    ) -> AdminResult<()> {
        let entry = self.served(name).await?;
        if mode == OwnStsMode::Off {
            // A repetition must not begin the week of the withdrawal again.
            return match &entry.mta_sts {
                Some(old) if old.mode != mode => self.put_mta_sts(&entry, mode, Vec::new()).await,
                _ if !self.are_changes_merged().await? => Ok(()),
                same => {
                    self.change_domain(&entry, DomainEntry::MTA_STS.set(same.clone()))
                        .await
                }
            };
        }
        self.check_all_nodes_know(NewerSetting::MtaSts).await?;
        let hosts = dns.mx_hosts(name).await.map_err(|error| match error {
            LookupError::Failed(why) => {
                AdministrationError::MxLookupFailed(entry.name.clone(), why)
            }
            _ => AdministrationError::NoMxRecords(entry.name.clone(), error),
        })?;
        if mode == OwnStsMode::Enforce {
            let is_valid = |host: &MxHost| has_valid_certificate(&host.name);
            let own = hosts
                .iter()
                .find(|host| host.is_this_server && !is_valid(host));
            // The DNS may not show that a host is this server, so one has to prove it.
            let any = hosts.first().filter(|_| !hosts.iter().any(is_valid));
            if let Some(host) = own.or(any) {
                return Err(AdministrationError::NoValidCertificate(host.name.clone()));
            }
        }
        let mx = hosts.into_iter().map(|host| host.name).collect();
        self.put_mta_sts(&entry, mode, mx).await
    }

    async fn put_mta_sts(
        &self,
        entry: &DomainEntry,
        mode: OwnStsMode,
        mx: Vec<Domain>,
    ) -> AdminResult<()> {
        let changed_at = self.clock.wall();
        let setting = Some(StsSetting {
            mode,
            mx,
            changed_at,
        });
        self.change_domain(entry, DomainEntry::MTA_STS.set(setting))
            .await
    }

    /// The policy that a domain publishes now. It is cached, so a change by another node may be
    /// some seconds late.
    pub async fn mta_sts_policy(&self, name: &Domain) -> AdminResult<Option<OwnStsPolicy>> {
        let entry = self.directory.cached_domain(name).await?;
        let setting = entry.as_ref().and_then(|entry| entry.mta_sts.as_ref());
        Ok(setting.and_then(|setting| OwnStsPolicy::of(setting, self.clock.wall())))
    }
}
