//! What people and administrators do, and how each step changes what is expected.

use std::collections::BTreeSet;

use cassmail_mail::{Address, Secret};
use cassmail_service::Administration;
use cassmail_service::administration::accounts::NewPassword;
use cassmail_service::administration::aliases::ForwardingChange;
use cassmail_store::directory::{
    AccountState, Deputy, Forwarding, LDAP_MARKER, LoginService, Profile,
};

use super::hoster::{Account, Credential, DOMAINS, Hoster};
use super::surroundings::Person;
use crate::support::STORE_TIMEOUT;

const NAMES: [&str; 3] = ["chief", "mueller", "reception"];

impl Hoster {
    pub(super) async fn change_anything(&mut self) {
        let address = self.any_address();
        let other = self.any_address();
        if !self.accounts.contains_key(&address) {
            return self.give_away(address, other).await;
        }

        match self.random.below(20) {
            0..=3 => self.pass_mail_on(&address, other).await,
            4 | 16..=19 => self.add_copy_to_alias(&address).await,
            5 | 6 => self.add_app_password(address).await,
            7 | 8 => self.leave(address).await,
            9 => self.rename(&address, other).await,
            10 => self.switch_state(&address).await,
            11 => {
                self.hire(&address);
            }
            12 | 13 => self.switch_password(&address).await,
            14 if self.random.once_in(4) => self.replace_customer(&address).await,
            _ => self.fetch_mail(&address).await,
        }
    }

    pub(super) fn admin(&self) -> &Administration {
        &self.services.administration
    }

    pub(super) fn account(&mut self, address: &Address) -> &mut Account {
        self.accounts.get_mut(address).unwrap()
    }

    pub(super) fn all_addresses() -> impl Iterator<Item = Address> {
        DOMAINS
            .into_iter()
            .flat_map(|domain| NAMES.map(|name| format!("{name}@{domain}").parse().unwrap()))
    }

    fn any_address(&mut self) -> Address {
        let name = NAMES[self.random.below(NAMES.len())];
        let domain = DOMAINS[self.random.below(DOMAINS.len())];
        format!("{name}@{domain}").parse().unwrap()
    }

    /// A new person gets an address, in LDAP also if somebody else has had it there.
    fn hire(&mut self, address: &Address) -> Person {
        let person = Person(self.credentials.len());
        self.credentials.push(Credential {
            person,
            address: address.clone(),
            password: person.password(),
        });
        if address.domain().as_str() == DOMAINS[0] {
            self.ldap.0.lock().insert(address.clone(), person);
        }
        person
    }

    /// Removes an account, and perhaps its aliases before or afterwards.
    async fn leave(&mut self, address: Address) {
        if self.random.once_in(2) {
            self.remove_aliases_of(&address).await;
        }

        if self.random.once_in(2) {
            // As 0.4.0 does it, or a node that crashes right afterwards.
            self.store.remove_account(address.clone()).await.unwrap();
        } else {
            self.admin().remove_account(&address).await.unwrap();
        }
        self.expect_free(std::slice::from_ref(&address));

        if self.random.once_in(2) {
            self.remove_aliases_of(&address).await;
        }
    }

    /// Gives an address without an account to the catch-all, an alias or a new person.
    async fn give_away(&mut self, address: Address, other: Address) {
        if self.aliases.targets.contains_key(&address) {
            match self.random.below(6) {
                0 if address != other => return self.put_alias(address, other).await,
                1 | 2 => self.remove_alias(&address).await,
                // Aliases last long enough to get copies, and to see their accounts leave.
                _ => return,
            }
        }

        match self.random.below(7) {
            0 => self.set_catch_all(address.domain(), other).await,
            1..=3 if address != other => self.put_alias(address, other).await,
            _ => self.create_account(address).await,
        }
    }

    async fn create_account(&mut self, address: Address) {
        let owner = self.hire(&address);
        let uses_ldap = address.domain().as_str() == DOMAINS[0];
        let password = if uses_ldap {
            NewPassword::Hash([LDAP_MARKER, &owner.entry_id()].concat())
        } else {
            NewPassword::Clear(Secret::new(owner.password()))
        };
        self.admin().add_account(&address, password).await.unwrap();

        let id = self
            .services
            .live_status
            .directory
            .account_at(&address)
            .await
            .unwrap()
            .unwrap();
        let account = Account {
            id,
            owner,
            is_enabled: true,
            uses_ldap,
            forward: None,
            deputies: Vec::new(),
            copies_to_aliases: BTreeSet::new(),
            mail: Vec::new(),
        };
        self.expect_end_of_copies_to(&address);
        self.accounts.insert(address, account);
    }

    /// Adds a forward or a copy, also as 0.4.0 has stored them.
    async fn pass_mail_on(&mut self, from: &Address, to: Address) {
        let Some(target) = self
            .accounts
            .get(&to)
            .filter(|_| *from != to)
            .map(|account| account.id)
        else {
            return;
        };
        let id = self.account(from).id;
        let deputy = Deputy::new(to.clone(), None);
        let is_older = self.random.once_in(3);

        if self.random.once_in(2) {
            self.account(from).deputies.push(target);
            if is_older {
                return self
                    .store
                    .change_profile(id, Profile::DEPUTIES.add([&deputy]))
                    .await
                    .unwrap();
            }
            return self.admin().add_deputy(from, deputy).await.unwrap();
        }

        self.account(from).forward = Some(target);
        if is_older {
            let forwarding = Forwarding {
                targets: vec![deputy.target()],
                keeps_copy: false,
            };
            return self
                .store
                .change_profile(id, Profile::FORWARDING.set(Some(forwarding)))
                .await
                .unwrap();
        }
        let change = ForwardingChange {
            targets: Some(vec![to]),
            keeps_copy: None,
        };
        self.admin().set_forwarding(from, change).await.unwrap();
    }

    async fn add_app_password(&mut self, address: Address) {
        let name = format!("phone {}", self.credentials.len());
        let password = self
            .admin()
            .add_app_password(&address, &name, vec![LoginService::Pop3])
            .await
            .unwrap();
        let person = self.account(&address).owner;
        self.credentials.push(Credential {
            person,
            address,
            password: password.expose().to_owned(),
        });
    }

    async fn rename(&mut self, from: &Address, to: Address) {
        if *from != to && self.admin().rename_account(from, &to).await.is_ok() {
            self.expect_renaming(from, &to);
        }
    }

    async fn switch_state(&mut self, address: &Address) {
        let account = self.account(address);
        account.is_enabled = !account.is_enabled;
        let state = if account.is_enabled {
            AccountState::Enabled
        } else {
            AccountState::Disabled
        };
        self.admin().set_state(address, state).await.unwrap();
    }

    /// Gives an account to the person who has its address in LDAP, with either kind of password.
    async fn switch_password(&mut self, address: &Address) {
        let holder = self.ldap.0.lock().get(address).copied();
        let Some(holder) = holder else {
            return;
        };

        let credentials = self
            .store
            .account(self.accounts[address].id)
            .await
            .unwrap()
            .unwrap()
            .1;
        if credentials.uses_ldap() && self.random.once_in(3) {
            self.admin()
                .use_local_password(address, Secret::new(holder.password()))
                .await
                .unwrap();
            self.account(address).uses_ldap = false;
        } else if credentials.ldap_entry.is_some() {
            self.admin().use_ldap_password(address).await.unwrap();
            self.account(address).uses_ldap = true;
        } else {
            // For an account that was never in LDAP, a conversion means the same person.
            return;
        }
        self.account(address).owner = holder;
    }

    async fn replace_customer(&mut self, address: &Address) {
        let domain = address.domain();
        self.admin().purge_domain(domain).await.unwrap();
        self.admin().add_domain(domain.clone(), None).await.unwrap();

        let addresses: Vec<_> = Self::all_addresses()
            .filter(|address| address.domain() == domain)
            .collect();
        self.expect_free(&addresses);
        for address in &addresses {
            self.expect_end_of_copies_to(address);
        }
        self.aliases.catch_alls.remove(domain);
        self.check_sources_of_domain(domain).await;
    }

    async fn fetch_mail(&mut self, address: &Address) {
        let account = self.account(address);
        let id = account.id;
        let fetched = account.mail.split_off(account.mail.len() / 2);
        let count = fetched.len();
        assert_eq!(
            self.store
                .remove(id.inbox(), fetched, STORE_TIMEOUT)
                .await
                .unwrap()
                .count(),
            count
        );
    }
}
