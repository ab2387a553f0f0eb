//! Orders what is due, one name at a time.
//!
//! A node first writes a *claim* into the name's record, waits a moment, and reads it back. Of
//! claims that cross, the store keeps one, and the other nodes give way. This is no lock: data
//! centers that are cut off from each other both order, which costs one certificate more.

use std::time::Duration;

use cassmail_mail::Domain;
use cassmail_store::sets::certificates::{self, OrderRecord, StoredCertificate};
use cassmail_store::{StoreResult, seal};
use cassmail_telemetry::{Outcome, event};

use crate::account::AccountKey;
use crate::authority::{Authority, Issued};
use crate::error::OrderError;
use crate::name_state::HeldCertificate;
use crate::schedule::{self, DAY};
use crate::transport::Transport;
use crate::{Acme, CertificateFacts};

/// The time in which a claim that was written at the same moment arrives.
const CLAIM_DELAY: Duration = Duration::from_secs(1);

/// An order ends well before its claim.
const ORDER_TIMEOUT: Duration = schedule::CLAIM_TTL.saturating_sub(Duration::from_mins(5));

/// If only the authority can tell whether the DNS has a new server's name, it is asked this often,
/// for a day. Let's Encrypt allows five failures in an hour.
const BLIND_ORDER_INTERVAL: Duration = Duration::from_mins(20);
const MAX_BLIND_ORDERS: u32 = 72;

/// Places the orders of a node.
pub(crate) struct Orderer<'a> {
    acme: &'a Acme,
    /// The result of the last order while the store does not have it. No other order begins.
    unsaved: Option<OrderResult>,
}

struct OrderResult {
    name: Domain,
    certificate: Option<StoredCertificate>,
    record: OrderRecord,
}

impl<'a> Orderer<'a> {
    pub(crate) fn new(acme: &'a Acme) -> Self {
        let unsaved = None;
        Self { acme, unsaved }
    }

    /// Does a bounded piece of what is due; true if more may be.
    pub(crate) async fn step(&mut self) -> bool {
        let has_checked = self.acme.check_names().await;
        let ordered = self.order_next().await;
        let last_error = ordered.as_ref().err().map(OrderError::line);
        let before = std::mem::replace(&mut self.acme.inventory.lock().last_error, last_error);
        match ordered {
            Ok(true) => true,
            Ok(false) => self.acme.ask_about_renewals().await || has_checked,
            Err(error) => {
                if before.is_none() {
                    let text = "no certificates can be ordered, those in use stay";
                    tracing::warn!(event = event::ACME_STORE, error = error.line(), "{text}");
                }
                has_checked
            }
        }
    }

    /// False if nothing is due. An error is about this node, not about a name.
    async fn order_next(&mut self) -> Result<bool, OrderError> {
        self.save().await?;
        let now = self.acme.parts.clock.wall();
        let Some(name) = self.acme.inventory.lock().next_order(now) else {
            return Ok(false);
        };
        // A node with the wrong secret must not replace the key of all others. An administrator
        // may, since the right one may be lost.
        let key = match self.acme.account_key().await {
            Err(OrderError::AccountKey(_)) if self.is_requested(&name) => None,
            key => key?,
        };
        if let Some(claim) = self.claim(&name).await? {
            self.unsaved = Some(self.order(name, key, &claim).await);
            self.save().await?;
        }
        Ok(true)
    }

    fn is_requested(&self, name: &Domain) -> bool {
        let inventory = self.acme.inventory.lock();
        inventory.names.get(name).is_some_and(|it| it.is_requested)
    }

    /// None if another node has ordered the name, or does so now.
    async fn claim(&self, name: &Domain) -> StoreResult<Option<OrderRecord>> {
        let Acme { options, parts, .. } = self.acme;
        let before = self.refresh(name).await?;
        let now = parts.clock.wall();
        if self.acme.inventory.lock().next_order(now).as_ref() != Some(name) {
            return Ok(None);
        }
        let claim = schedule::claimed(before, options, now);
        certificates::put_order(&*parts.store, name, &claim).await?;
        if let Some(state) = self.acme.inventory.lock().names.get_mut(name) {
            state.note_order(claim.clone());
        }
        parts.clock.sleep(CLAIM_DELAY).await;
        Ok((self.refresh(name).await? == claim).then_some(claim))
    }

    /// Reads all orders, which count toward the limits, and the certificate of this name. Returns
    /// its order.
    async fn refresh(&self, name: &Domain) -> StoreResult<OrderRecord> {
        let orders = self.acme.read_orders().await?;
        let order = orders.get(name).cloned().unwrap_or_default();
        self.acme.inventory.lock().orders = orders;
        self.acme.load(&[(name.clone(), order.clone())]).await?;
        Ok(order)
    }

    async fn order(
        &self,
        name: Domain,
        key: Option<AccountKey>,
        claim: &OrderRecord,
    ) -> OrderResult {
        let Acme { parts, .. } = self.acme;
        let transport = Transport::new(parts);
        // An order that is given up expires at the authority.
        let issued = tokio::select! {
            biased;
            issued = self.obtain(&name, key, &transport) => issued,
            () = parts.clock.sleep(ORDER_TIMEOUT) => Err(OrderError::TimedOut),
        };
        let installed = issued.and_then(|issued| self.install(&name, issued));
        parts.metrics.certificate_ordered(Outcome::of(&installed));
        let now = parts.clock.wall();
        let (certificate, record) = match installed {
            Ok((stored, facts)) => {
                let days = facts
                    .not_after
                    .since(facts.not_before)
                    .as_secs()
                    .div_ceil(DAY.as_secs());
                tracing::info!(event = event::ACME_ORDER, %name, days, "got a new certificate");
                (Some(stored), schedule::issued(claim, &facts, now))
            }
            Err(error) => {
                let mut record =
                    schedule::failed(claim, error.line(), transport.retry_after(), now);
                if matches!(error, OrderError::NotVerified(_))
                    && record.failures <= MAX_BLIND_ORDERS
                    && self.replaceable(&name).is_none()
                    && self.acme.is_hidden_hostname(&name).await
                {
                    record.wait_until = record.wait_until.min(now.after(BLIND_ORDER_INTERVAL));
                }
                tracing::warn!(
                    event = event::ACME_ORDER,
                    %name,
                    error = error.line(),
                    retry_minutes = record.wait_until.since(now).as_secs() / 60,
                    "failed to get a certificate, the one in use stays"
                );
                (None, record)
            }
        };
        OrderResult {
            name,
            certificate,
            record,
        }
    }

    /// If two nodes have created an account at once, all nodes answer challenges for the one that
    /// stays. So the order of the other one is repeated.
    async fn obtain(
        &self,
        name: &Domain,
        key: Option<AccountKey>,
        transport: &Transport,
    ) -> Result<Issued, OrderError> {
        let replaces = self.replaceable(name);
        let order_with = async |key: &AccountKey| {
            let authority = Authority::connect(self.acme, transport, key).await?;
            authority.order(name, replaces.as_ref()).await
        };
        let key = match key {
            Some(key) => key,
            None => self.acme.create_account(transport).await?,
        };
        let issued = order_with(&key).await;
        if matches!(issued, Err(OrderError::NotVerified(_)))
            && let Ok(Some(stored)) = self.acme.account_key().await
            && stored != key
        {
            return order_with(&stored).await;
        }
        issued
    }

    fn replaceable(&self, name: &Domain) -> Option<CertificateFacts> {
        let inventory = self.acme.inventory.lock();
        let held = inventory.names.get(name)?.certificate.as_ref()?;
        held.is_of_authority.then(|| held.facts.clone())
    }

    /// Uses a new certificate, before the store has it.
    fn install(
        &self,
        name: &Domain,
        Issued { chain, key }: Issued,
    ) -> Result<(StoredCertificate, CertificateFacts), OrderError> {
        let Acme { options, parts, .. } = self.acme;
        let sealed = seal(options.secret.as_ref(), name.as_str(), key.as_bytes());
        let sealed = sealed.map_err(|error| OrderError::Unusable(error.to_string()))?;
        let mut inventory = self.acme.inventory.lock();
        let now = parts.clock.wall();
        if inventory
            .names
            .get(name)
            .is_some_and(|state| state.stays_trusted(now))
            && !parts.listeners.is_trusted(name, &chain, key.as_bytes())
        {
            return Err(OrderError::Untrusted);
        }
        let facts = parts.listeners.install(name, &chain, key.as_bytes());
        let facts = facts.map_err(OrderError::Unusable)?;
        let stored = StoredCertificate {
            chain,
            key: sealed,
            directory: options.directory.clone(),
            not_before: facts.not_before,
        };
        let held = HeldCertificate::new(facts.clone(), true);
        match inventory.names.get_mut(name) {
            Some(state) => self.acme.hold(name, state, held, &stored),
            // Its domain was removed meanwhile.
            None => parts.listeners.remove(name),
        }
        Ok((stored, facts))
    }

    /// Stores the result of the last order, if the store does not have it yet.
    async fn save(&mut self) -> StoreResult<()> {
        let store = &*self.acme.parts.store;
        let Some(result) = &self.unsaved else {
            return Ok(());
        };
        let OrderResult { name, record, .. } = result;
        let is_outdated = match &result.certificate {
            Some(certificate) => {
                certificates::put(store, name, certificate).await?;
                false
            }
            // A failure does not hide what another node has achieved meanwhile.
            None => {
                let stored = certificates::order(store, name).await?;
                stored.is_some_and(|stored| stored.issued_at != record.issued_at)
            }
        };
        if !is_outdated {
            certificates::put_order(store, name, record).await?;
        }
        self.refresh(name).await?;
        self.unsaved = None;
        Ok(())
    }
}
