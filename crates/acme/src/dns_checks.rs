//! Asks the DNS about names before they are ordered: failed orders count against an account.

use std::net::IpAddr;

use cassmail_mail::Domain;
use futures_util::future::join_all;

use crate::Acme;
use crate::names::{self, Kind, Obstacle};

/// Names about which the DNS is asked at once.
const CHECKS_PER_STEP: usize = 32;

impl Acme {
    /// Asks the DNS about some names that are due; false if there are none.
    pub(crate) async fn check_names(&self) -> bool {
        let Self { parts, .. } = self;
        let now = parts.clock.wall();
        let due = self.inventory.lock().next_checks(CHECKS_PER_STEP, now);
        let needs_own = due.iter().any(|(_, kind)| *kind == Kind::OfDomain);
        let own = if needs_own {
            self.own_addresses().await
        } else {
            None
        };
        let checks = due
            .iter()
            .map(|(name, kind)| self.obstacle(name, *kind, own.as_deref()));
        let found = join_all(checks).await;
        let mut inventory = self.inventory.lock();
        for ((name, _), obstacle) in due.iter().zip(found) {
            if let Some(state) = inventory.names.get_mut(name) {
                state.note_check(obstacle, parts.clock.wall());
            }
        }
        !due.is_empty()
    }

    /// An alias of a configured name points here, whatever their addresses are: the name server of
    /// a machine often has those of `/etc/hosts` for its name.
    async fn obstacle(
        &self,
        name: &Domain,
        kind: Kind,
        own: Option<&[IpAddr]>,
    ) -> Option<Obstacle> {
        let Self { options, parts, .. } = self;
        let addresses = parts.internet.addresses(name).await;
        let obstacle = names::obstacle(kind, addresses.as_deref(), own)?;
        if !matches!(obstacle, Obstacle::PointsElsewhere | Obstacle::PrivateView) {
            return Some(obstacle);
        }
        let target = parts.internet.alias_target(name).await;
        let mut configured = options.names.iter().chain([&options.hostname]);
        let is_alias = configured.any(|own| Some(own.canonical()) == target);
        (!is_alias).then_some(obstacle)
    }

    /// Whether the DNS cannot show when the hostname appears in public.
    pub(crate) async fn is_hidden_hostname(&self, name: &Domain) -> bool {
        *name == self.options.hostname
            && self
                .parts
                .internet
                .addresses(name)
                .await
                .into_iter()
                .flatten()
                .any(cassmail_dns::is_private)
    }

    /// The addresses of all configured names; none if the DNS answers for none of them.
    async fn own_addresses(&self) -> Option<Vec<IpAddr>> {
        let Self { options, parts, .. } = self;
        let names = options.names.iter().chain([&options.hostname]);
        let found = join_all(names.map(|name| parts.internet.addresses(name))).await;
        let answers = found.into_iter().flatten();
        answers.reduce(|all, more| [all, more].concat())
    }
}
