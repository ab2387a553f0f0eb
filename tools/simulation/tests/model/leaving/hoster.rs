//! A server with two customers, what is expected of it, and the checks.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cassmail_directory::Resolution;
use cassmail_mail::{AccountId, Address, Clock as _, IdMinter, MessageId, NodeId, Random};
use cassmail_outbound::CpuWork;
use cassmail_service::{LdapOptions, LoginFailure, ServiceOptions, Services};
use cassmail_store::Store;
use cassmail_store::directory::LoginService;
use cassmail_wire::Source;
use cassmail_wire::sasl::LoginAttempt;

use super::aliases::Aliases;
use super::surroundings::{LdapDirectory, Person, SkippingClock};
use crate::support::{STORE_TIMEOUT, delivery};
use crate::time::VirtualClock;

/// The first customer has LDAP.
pub(super) const DOMAINS: [&str; 2] = ["clinic.example", "shop.example"];

const COMMANDS_PER_DAY: usize = 8;

/// What is expected of an account.
pub(super) struct Account {
    pub(super) id: AccountId,
    pub(super) owner: Person,
    pub(super) is_enabled: bool,
    pub(super) uses_ldap: bool,
    pub(super) forward: Option<AccountId>,
    pub(super) deputies: Vec<AccountId>,
    /// The aliases that get copies, also those that were removed and may come back.
    pub(super) copies_to_aliases: BTreeSet<Address>,
    pub(super) mail: Vec<MessageId>,
}

/// A password that a person has entered into a device, with the address at that time.
pub(super) struct Credential {
    pub(super) person: Person,
    pub(super) address: Address,
    pub(super) password: String,
}

pub(super) struct Hoster {
    pub(super) seed: u64,
    pub(super) random: Random,
    pub(super) store: Arc<dyn Store>,
    pub(super) services: Services,
    pub(super) ldap: Arc<LdapDirectory>,
    pub(super) accounts: BTreeMap<Address, Account>,
    pub(super) aliases: Aliases,
    pub(super) credentials: Vec<Credential>,
    delivered: Vec<MessageId>,
    minter: Arc<IdMinter>,
    clock: Arc<SkippingClock>,
}

fn marker(id: MessageId) -> String {
    format!("Subject: the results {id}")
}

impl Hoster {
    pub(super) async fn new(seed: u64, store: Arc<dyn Store>, clock: VirtualClock) -> Self {
        let ldap = Arc::new(LdapDirectory::default());
        let mut options = ServiceOptions::for_tests(seed);
        options.passwords.cpu_work = CpuWork::InPlace;
        options.passwords.scram = None;
        options.logins.ldap = vec![LdapOptions {
            domains: vec![DOMAINS[0].parse().unwrap()],
            servers: vec![ldap.clone()],
            limits_guesses: None,
            refusal_ttl: Duration::from_mins(1),
        }];

        let minter = Arc::new(IdMinter::new(NodeId::from_random(1 << 8)));
        let clock = Arc::new(SkippingClock {
            clock,
            skipped: Duration::ZERO.into(),
        });
        let services = Services::new(
            store.clone(),
            minter.clone(),
            clock.clone(),
            &Arc::default(),
            options,
        )
        .unwrap();
        for domain in DOMAINS {
            services
                .administration
                .add_domain(domain.parse().unwrap(), None)
                .await
                .unwrap();
        }

        Self {
            seed,
            random: Random::new(seed),
            store,
            services,
            ldap,
            accounts: BTreeMap::new(),
            aliases: Aliases::default(),
            credentials: Vec::new(),
            delivered: Vec::new(),
            minter,
            clock,
        }
    }

    pub(super) async fn pass_a_day(&mut self) {
        for _ in 0..COMMANDS_PER_DAY {
            Box::pin(self.change_anything()).await;
        }
        *self.clock.skipped.lock() += Duration::from_hours(24);

        Box::pin(self.check_logins()).await;
        for address in Self::all_addresses() {
            let receivers = self.checked_receivers(&address).await;
            if !receivers.is_empty() && self.random.once_in(2) {
                self.deliver(&Vec::from_iter(receivers)).await;
            }
        }
    }

    async fn check_logins(&self) {
        for (
            number,
            Credential {
                person,
                address,
                password,
            },
        ) in (1..).zip(&self.credentials)
        {
            let attempt = LoginAttempt::of_password(address.to_string(), password);
            let source = Source::of([10, 0, 0, number].into());
            let opened = match self
                .services
                .live_status
                .logins
                .check(attempt, LoginService::Pop3, source)
                .await
            {
                Ok((user, _)) => Some(self.accounts[&user.address].owner),
                Err(LoginFailure::Wrong(_) | LoginFailure::Ldap(_)) => None,
                Err(failure) => panic!("seed {}: {failure:?}", self.seed),
            };

            let must_work = *password == person.password()
                && self.accounts.get(address).is_some_and(|account| {
                    let is_known =
                        !account.uses_ldap || self.ldap.0.lock().get(address) == Some(person);
                    account.owner == *person && account.is_enabled && is_known
                });
            if must_work || opened.is_some() {
                assert_eq!(
                    opened,
                    Some(*person),
                    "seed {}: the login at {address}",
                    self.seed
                );
            }
        }
    }

    async fn checked_receivers(&self, address: &Address) -> BTreeSet<AccountId> {
        let receivers = match self
            .services
            .live_status
            .directory
            .resolve(address)
            .await
            .unwrap()
        {
            Resolution::Found(to) => to
                .accounts
                .iter()
                .map(|receiver| receiver.account)
                .collect(),
            _ => BTreeSet::new(),
        };
        assert_eq!(
            receivers,
            self.expected_receivers(address),
            "seed {}: mail for {address}",
            self.seed
        );
        receivers
    }

    /// The last account in a chain of forwards, and the deputies of all on the way.
    fn expected_receivers(&self, address: &Address) -> BTreeSet<AccountId> {
        let in_service = |id| {
            self.accounts
                .values()
                .find(|account| account.id == id && account.is_enabled)
        };

        let mut chain = Vec::new();
        let mut receivers = BTreeSet::new();
        let mut next = self.account_reached_by(address);
        while let Some(account) = next.filter(|id| !chain.contains(id)).and_then(in_service) {
            chain.push(account.id);

            let by_aliases = account
                .copies_to_aliases
                .iter()
                .filter(|alias| self.aliases.targets.contains_key(alias))
                .filter_map(|alias| self.account_reached_by(alias));
            let deputies = account.deputies.iter().copied().chain(by_aliases);
            receivers.extend(deputies.filter(|&id| in_service(id).is_some()));

            next = account.forward;
        }
        receivers.extend(chain.last());
        receivers
    }

    async fn deliver(&mut self, receivers: &[AccountId]) {
        let id = self.minter.mint(self.clock.wall());
        let mut writer = self.store.begin(id).await.unwrap();
        writer.write(marker(id).into()).await.unwrap();
        let receipt = writer
            .commit(delivery(id, receivers), STORE_TIMEOUT)
            .await
            .unwrap();

        self.delivered.push(receipt.id());
        for account in self.accounts.values_mut() {
            account
                .mail
                .extend(receivers.contains(&account.id).then_some(id));
        }
    }

    pub(super) async fn check_kept_mail(&self) {
        for account in self.accounts.values() {
            let listed = self.store.list(account.id.inbox()).await.unwrap();
            assert!(
                listed.iter().map(|entry| &entry.id).eq(&account.mail),
                "seed {}",
                self.seed
            );
            for &id in &account.mail {
                let mut body = self.store.open(account.id.inbox(), id).await.unwrap();
                assert_eq!(body.next().await.unwrap().unwrap(), marker(id));
            }
        }
    }

    /// The texts of the messages that no account has any more.
    pub(super) fn removed_markers(&self) -> Vec<String> {
        let is_removed = |id: &MessageId| {
            self.accounts
                .values()
                .all(|account| !account.mail.contains(id))
        };
        self.delivered
            .iter()
            .copied()
            .filter(is_removed)
            .map(marker)
            .collect()
    }
}
