//! Follows the store: which names there are, and which certificates other nodes have got for them.

use std::collections::BTreeMap;
use std::time::Duration;

use cassmail_mail::{Domain, Moment};
use cassmail_store::directory::DomainEntry;
use cassmail_store::sets::certificates::{self, OrderRecord, StoredCertificate};
use cassmail_store::{Records as _, StoreResult, unseal};
use cassmail_telemetry::{chain, event};
use zeroize::Zeroizing;

use crate::name_state::{HeldCertificate, NameState};
use crate::names::{self, Kind};
use crate::schedule::{EXPIRY_MARGIN, WEEK};
use crate::{Acme, CertificateFacts, local_copy};

/// The domains are read this often even if their version stays the same.
const DOMAINS_TTL: Duration = Duration::from_mins(10);

/// Certificates that are read from the store at once.
const READ_BATCH_SIZE: usize = 50;

/// Reads what has changed in the store.
pub(crate) struct Follower<'a> {
    acme: &'a Acme,
    domains: Option<KnownDomains>,
}

struct KnownDomains {
    /// The names that they need.
    names: Vec<Domain>,
    version: Option<u64>,
    fresh_until: Moment,
}

impl<'a> Follower<'a> {
    pub(crate) fn new(acme: &'a Acme) -> Self {
        let domains = None;
        Self { acme, domains }
    }

    pub(crate) async fn follow(&mut self) -> StoreResult<()> {
        // On Cassandra the list needs every range of the ring. The hostname does not wait for it.
        if let Err(error) = self.read_domains().await {
            tracing::debug!(event = event::ACME_STORE, error = %chain(&error));
        }
        let domains = self.domains.as_ref().map(|known| known.names.as_slice());
        self.acme.set_names(domains.unwrap_or_default());
        let orders = self.acme.read_orders().await?;
        let changed = self.acme.note_orders(orders);
        for batch in changed.chunks(READ_BATCH_SIZE) {
            self.acme.load(batch).await?;
        }
        self.acme.drop_lapsed();
        if domains.is_some() {
            self.acme.remove_forgotten().await?;
        }
        Ok(())
    }

    async fn read_domains(&mut self) -> StoreResult<()> {
        let Acme { options, parts, .. } = self.acme;
        let (now, version) = (parts.clock.now(), parts.store.domains_version().await?);
        let is_fresh = |known: &KnownDomains| known.version == version && now < known.fresh_until;
        if version.is_some() && self.domains.as_ref().is_some_and(is_fresh) {
            return Ok(());
        }
        let entries = parts.store.list_records::<DomainEntry>().await?;
        self.domains = Some(KnownDomains {
            names: entries
                .iter()
                .flat_map(|entry| names::of_domain(options, entry))
                .collect(),
            version,
            fresh_until: now.after(DOMAINS_TTL),
        });
        Ok(())
    }
}

impl Acme {
    /// Adds the names that need a certificate, with their local copies, and drops the others.
    pub(crate) fn set_names(&self, of_domains: &[Domain]) {
        let listeners = &self.parts.listeners;
        let soon = self.parts.clock.wall().after(EXPIRY_MARGIN);
        let copied = local_copy::names(&self.options.folder);
        let mut wanted = names::wanted(&self.options, &[of_domains, &copied].concat());
        wanted.retain(|name, _| !listeners.has_configured(name, soon));
        let mut inventory = self.inventory.lock();
        let is_unwanted = |name: &Domain, _: &mut NameState| wanted.remove(name).is_none();
        for (name, _) in inventory.names.extract_if(.., is_unwanted) {
            listeners.remove(&name);
        }
        for (name, kind) in wanted {
            let mut state = NameState::new(kind);
            if copied.contains(&name) {
                let copy = local_copy::read(&self.options.folder, &name);
                state.certificate = copy.and_then(|copy| self.install_stored(&name, &copy));
            }
            inventory.names.insert(name, state);
        }
    }

    /// The last order of each name. What another authority has said holds up no order at this one.
    pub(crate) async fn read_orders(&self) -> StoreResult<BTreeMap<Domain, OrderRecord>> {
        let mut orders = certificates::orders(&*self.parts.store).await?;
        let is_foreign = |order: &&mut OrderRecord| order.directory != self.options.directory;
        for order in orders.values_mut().filter(is_foreign) {
            (order.wait_until, order.failures, order.error) = (order.started_at, 0, None);
        }
        Ok(orders)
    }

    /// Returns the orders that have changed, those of the most urgent names first.
    fn note_orders(&self, orders: BTreeMap<Domain, OrderRecord>) -> Vec<(Domain, OrderRecord)> {
        let mut inventory = self.inventory.lock();
        let changed = inventory.names.iter().filter_map(|(name, state)| {
            let order = orders.get(name).filter(|order| **order != state.record)?;
            Some((state.kind, (name.clone(), order.clone())))
        });
        let mut changed: Vec<_> = changed.collect();
        changed.sort_by_key(|(kind, _)| *kind);
        inventory.orders = orders;
        changed.into_iter().map(|(_, order)| order).collect()
    }

    /// Reads and uses the certificates of these orders. A certificate is stored before the result
    /// of its order, so it is not older than that.
    pub(crate) async fn load(&self, orders: &[(Domain, OrderRecord)]) -> StoreResult<()> {
        let names: Vec<_> = orders.iter().map(|(name, _)| name.clone()).collect();
        let stored = certificates::find(&*self.parts.store, &names).await?;
        for (name, order) in orders {
            let mut inventory = self.inventory.lock();
            let Some(state) = inventory.names.get_mut(name) else {
                continue;
            };
            state.record = order.clone();
            let stored = stored
                .get(name)
                .filter(|stored| self.is_news(stored, state));
            if let Some(stored) = stored
                && let Some(held) = self.install_stored(name, stored)
            {
                self.hold(name, state, held, stored);
            }
        }
        Ok(())
    }

    /// An older certificate of the same authority is not: the store may be from a backup.
    fn is_news(&self, stored: &StoredCertificate, state: &NameState) -> bool {
        let Some(held) = &state.certificate else {
            return true;
        };
        match (held.is_of_authority, self.is_of_authority(stored)) {
            (true, false) => false,
            (false, true) => true,
            _ => stored.not_before >= held.facts.not_before,
        }
    }

    fn is_of_authority(&self, stored: &StoredCertificate) -> bool {
        stored.directory == self.options.directory
    }

    /// None if it cannot be used. The name is then ordered again, if the account's key can be read.
    fn install_stored(&self, name: &Domain, stored: &StoredCertificate) -> Option<HeldCertificate> {
        let install = || -> Result<CertificateFacts, String> {
            let key = unseal(self.options.secret.as_ref(), name.as_str(), &stored.key);
            let key = Zeroizing::new(key.map_err(|error| format!("its key: {error}"))?);
            self.parts.listeners.install(name, &stored.chain, &key)
        };
        let facts = install().inspect_err(|error| {
            let text = "stored certificate cannot be used";
            tracing::warn!(event = event::ACME_STORE, %name, error, "{text}");
        });
        Some(HeldCertificate::new(
            facts.ok()?,
            self.is_of_authority(stored),
        ))
    }

    /// Notes that the listeners have this certificate, and copies it if it is new.
    pub(crate) fn hold(
        &self,
        name: &Domain,
        state: &mut NameState,
        held: HeldCertificate,
        stored: &StoredCertificate,
    ) {
        if state.certificate.as_ref().map(|old| &old.facts) == Some(&held.facts) {
            return;
        }
        state.certificate = Some(held);
        if (state.kind != Kind::OfDomain || local_copy::exists(&self.options.folder, name))
            && let Err(error) = local_copy::write(&self.options.folder, name, stored)
        {
            let text = "failed to copy the certificate into data_dir; a start needs the store";
            tracing::warn!(event = event::ACME_STORE, %name, %error, "{text}");
        }
    }

    fn drop_lapsed(&self) {
        let now = self.parts.clock.wall();
        for (name, state) in &mut self.inventory.lock().names {
            if state.has_lapsed(now) {
                self.parts.listeners.remove(name);
                local_copy::remove(&self.options.folder, name);
                state.certificate = None;
            }
        }
    }

    /// Removes what is stored for names that this node does not have. Other nodes may have them, so
    /// only after nobody has cared for a week.
    async fn remove_forgotten(&self) -> StoreResult<()> {
        let now = self.parts.clock.wall();
        let forgotten: Vec<_> = {
            let inventory = self.inventory.lock();
            let orders = inventory.orders.iter().filter(|(name, order)| {
                let is_old = now.since(order.expires_at.max(order.wait_until)) > WEEK;
                is_old && !inventory.names.contains_key(name)
            });
            orders.map(|(name, _)| name.clone()).collect()
        };
        certificates::remove(&*self.parts.store, &forgotten).await
    }
}
