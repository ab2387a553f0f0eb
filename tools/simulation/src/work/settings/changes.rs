//! The call that changes each setting, and the value that the checker is to expect.

use std::fmt::Display;

use cassmail_service::administration::accounts::{
    QuotaChange, RetentionChange, SendersChange, SendingLimitsChange,
};
use cassmail_service::administration::administrators::Principal;
use cassmail_service::administration::aliases::{AliasChange, ForwardingChange, TargetsChange};
use cassmail_service::administration::domains::CapsChange;
use cassmail_service::administration::mail::{InboundEntry, Marked, RuleAuthor, VacationPeriod};
use cassmail_service::{Administration, RelayClient};
use cassmail_store::directory::{
    AccountState, AliasSenders, Bound, Deputy, OwnStsMode, SelfService,
};
use cassmail_store::sets::Access;

use super::command::Failure;
use super::{ACCOUNT, ALIAS, Setting, Subject, parse, target};
use crate::checker::settings::{Change, Values, key};
use crate::server::Server;
use crate::work::DOMAIN;
use crate::work::accounts::address;

/// The value of a switch that is on, and of a member that is there.
pub(super) const ON: &str = "on";

/// One change, with the random choices that define it.
pub(super) struct Draw<'a> {
    pub(super) server: &'a Server,
    pub(super) subject: Subject,
    pub(super) setting: Setting,
    /// False if the setting gets its default, or a member is removed.
    pub(super) is_on: bool,
    /// Which member or part of the setting is meant.
    pub(super) member: usize,
    /// A value that no other change has.
    pub(super) number: u64,
    pub(super) administration: Administration,
    pub(super) principal: Principal,
    /// The password of the session, if a user makes the change.
    pub(super) session: Option<String>,
}

impl<'a> Draw<'a> {
    pub(super) fn new(server: &'a Server, subject: Subject, setting: Setting) -> Self {
        Self {
            server,
            subject,
            setting,
            is_on: true,
            member: 0,
            number: 1000 + server.run().next_number() as u64,
            administration: server.services.administration.clone(),
            principal: Principal::owner(),
            session: None,
        }
    }

    /// Describes the change for the checker: `member` gets `value`, or its default unless `is_on`.
    /// An empty `member` means the whole setting.
    pub(super) fn change(&self, member: impl Display, value: impl Display) -> Change {
        let value = self.on(value.to_string()).unwrap_or_default();
        let values = Values::from([((self.setting, member.to_string()), value)]);
        let mut change = Change::new(self.server, self.subject, values);
        change.command.is_by_user = self.session.is_some();
        change.session.clone_from(&self.session);
        change
    }

    /// Runs `call`, and records it for the checker as [`Self::change`] describes it.
    pub(super) async fn set<T>(
        &self,
        member: impl Display,
        value: impl Display,
        call: impl Future<Output = Result<T, impl Failure>>,
    ) {
        self.change(member, value).make(self.server, call).await;
    }

    fn on<T>(&self, value: T) -> Option<T> {
        self.is_on.then_some(value)
    }

    /// The members to add, and those to remove.
    fn add_or_remove<T: Clone>(&self, member: &T) -> (Vec<T>, Vec<T>) {
        [member.clone()].into_iter().partition(|_| self.is_on)
    }

    pub(super) async fn perform(self) {
        use Setting as S;
        match (self.subject, self.setting) {
            (Subject::Administrator, _) | (_, S::Token) => self.change_administrator().await,
            (_, S::Password | S::AppPassword | S::Sessions) => self.change_credentials().await,
            (_, S::Entry | S::Marked | S::Vacation) => self.change_rule().await,
            (_, S::Quota | S::Retention | S::SendingLimit | S::Cap) => self.change_limit().await,
            (Subject::Account, _) => self.change_account().await,
            (Subject::Alias, _) => self.change_alias().await,
            (Subject::Server, _) => self.change_server().await,
            _ => self.change_domain().await,
        }
    }

    fn state(&self) -> AccountState {
        self.on(AccountState::Disabled)
            .unwrap_or(AccountState::Enabled)
    }

    async fn change_account(&self) {
        let admin = &self.administration;
        let account = &address(ACCOUNT);
        let target = target(self.member);

        match self.setting {
            Setting::State => {
                self.set("", ON, admin.set_state(account, self.state()))
                    .await;
            }
            Setting::Logins => {
                self.set("", ON, admin.set_logins(account, !self.is_on))
                    .await;
            }
            Setting::Forward => {
                let change = ForwardingChange {
                    targets: Some(self.add_or_remove(&target).0),
                    keeps_copy: Some(true),
                };
                self.set("", target, admin.set_forwarding(account, change))
                    .await;
            }
            Setting::Deputy if self.is_on => {
                let deputy = Deputy::new(target.clone(), None);
                self.set(target, ON, admin.add_deputy(account, deputy))
                    .await;
            }
            Setting::Deputy => {
                self.set(&target, ON, admin.remove_deputy(account, &target))
                    .await;
            }
            _ => {
                let sender = target.with_domain(parse("far.example"));
                let (add, remove) = self.add_or_remove(&sender);
                let call = admin.change_further_senders(account, SendersChange { add, remove });
                self.set(sender, ON, call).await;
            }
        }
    }

    /// Changes the first or the second part of a limit.
    async fn change_limit(&self) {
        let admin = &self.administration;
        let account = &address(ACCOUNT);
        let domain = self.subject.domain();
        let part = self.member % 2;

        // `None` leaves a part unchanged, and `Some(None)` resets it.
        let [accounts, aliases] =
            [0, 1].map(|index| (index == part).then_some(self.on(self.number)));
        let [messages, octets] = [accounts, aliases].map(|edit| Some(edit?.map(Bound::from)));
        let quota = QuotaChange { messages, octets };
        let retention = RetentionChange {
            messages,
            octets,
            days: None,
        };
        let sending = SendingLimitsChange {
            messages,
            recipients: octets,
            remote_recipients: None,
        };
        let caps = CapsChange {
            accounts,
            aliases,
            octets: None,
        };

        let call = async {
            match (self.setting, self.subject == Subject::Account) {
                (Setting::Quota, true) => admin.set_quota(account, quota).await,
                (Setting::Quota, false) => admin.set_quota_of(domain, quota).await,
                (Setting::Retention, true) => admin.set_retention(account, retention).await,
                (Setting::Retention, false) => admin.set_retention_of(domain, retention).await,
                (Setting::Cap, _) => admin.set_caps(&domain, caps).await,
                (_, true) => admin.set_sending_limits(account, sending).await,
                (_, false) => admin.set_sending_limits_of(&domain, sending).await,
            }
        };
        self.set(part, self.number, call).await;
    }

    async fn change_rule(&self) {
        let admin = &self.administration;
        let scope = self.subject.scope();
        let name = format!("s{}.example", self.member);
        let (author, access) = match self.session {
            Some(_) => (RuleAuthor::User, Access::Allow),
            None => (RuleAuthor::Administrator, Access::Block),
        };
        let account = &address(ACCOUNT);
        let text = self.number.to_string();
        let sender = parse(&name);

        match (self.setting, self.is_on) {
            (Setting::Entry, true) => {
                let entry = InboundEntry {
                    scope,
                    sender,
                    access,
                    author,
                };
                self.set(name, format!("{access:?}"), admin.set_inbound_entry(entry))
                    .await;
            }
            (Setting::Entry, false) => {
                self.set(name, "", admin.remove_inbound_entry(&scope, sender, author))
                    .await;
            }
            (Setting::Vacation, true) => {
                let call = admin.set_vacation(account, &text, VacationPeriod::default());
                self.set("", &text, call).await;
            }
            (Setting::Vacation, false) => self.set("", "", admin.end_vacation(account)).await,
            _ => {
                // Adding the first domain gives the server a style, so that is its default.
                let default = (self.subject == Subject::Server).then_some(Marked::Subject);
                let style = self.on(Marked::Header).or(default);
                self.set("", ON, admin.set_marked(&scope, style)).await;
            }
        }
    }

    async fn change_domain(&self) {
        let admin = &self.administration;
        let name = self.subject.domain();
        let target = target(self.member);
        let recipient = self.on(target.clone());

        match self.setting {
            Setting::Life if self.is_on => {
                let mut change = self.change("", ON);
                change
                    .values
                    .insert(key(Setting::Postmaster), target.to_string());
                change
                    .make(self.server, admin.add_domain(name, recipient))
                    .await;
            }
            Setting::Life => {
                let mut change = self.change("", "");
                // A removal that fails may have removed the rules.
                change.may_reset = vec![Setting::Entry, Setting::Marked];
                change.make(self.server, admin.purge_domain(&name)).await;
            }
            Setting::State => {
                self.set("", ON, admin.set_state_of(&name, self.state()))
                    .await;
            }
            Setting::Postmaster => {
                self.set("", target, admin.set_postmaster(name, recipient))
                    .await;
            }
            Setting::CatchAll => {
                self.set("", target, admin.set_catch_all(name, recipient))
                    .await;
            }
            Setting::OldServer => {
                let url = self.on(parse("pop3s://pop.old.example"));
                self.set("", ON, admin.set_old_server(name, url)).await;
            }
            Setting::SelfService => {
                let level = self.on(SelfService::WithForwarding).unwrap_or_default();
                self.set("", ON, admin.set_self_service(&name, level)).await;
            }
            _ => {
                let dns = self.server.services.dns_check.as_ref().expect("a resolver");
                let mode = self.on(OwnStsMode::Testing).unwrap_or_default();
                self.set("", ON, admin.set_mta_sts(&name, mode, dns, |_| true))
                    .await;
            }
        }
    }

    async fn change_alias(&self) {
        let admin = &self.administration;
        let alias = &address(ALIAS);
        let target = target(self.member);
        let mut change = TargetsChange::default();

        match self.setting {
            Setting::Life if self.is_on => self.add_alias().await,
            Setting::Life => self.set("", "", admin.remove_alias(alias)).await,
            Setting::TargetList => self.replace_targets().await,
            Setting::Target => {
                (change.add, change.remove) = self.add_or_remove(&target);
                self.set(target, ON, admin.change_alias(alias, change))
                    .await;
            }
            _ => {
                change.senders = Some(self.on(AliasSenders::LoggedIn).unwrap_or_default());
                self.set("", ON, admin.change_alias(alias, change)).await;
            }
        }
    }

    /// Adds the alias. One target is unique, so that the command fails if the alias exists.
    async fn add_alias(&self) {
        let targets = vec![
            target(self.member),
            address(&format!("t0+{}@{DOMAIN}", self.number)),
        ];
        let mut change = self.change("", ON);
        for target in &targets {
            change
                .values
                .insert((Setting::Target, target.to_string()), ON.to_owned());
        }

        let alias = address(ALIAS);
        let call = self.administration.add_alias(&alias, targets);
        let (_, command) = change.make(self.server, call).await;
        self.server
            .run()
            .check(|checker| checker.settings.check_needs_all(&command));
    }

    /// Replaces all targets. The call also adds a missing alias, without saying so in its reply.
    async fn replace_targets(&self) {
        let alias = address(ALIAS);
        let target = target(self.member);
        let values = Values::from([((Setting::Target, target.to_string()), ON.to_owned())]);
        let mut change = Change::new(self.server, self.subject, values);
        change.is_replacement = true;

        let mut addition = change.clone();
        addition.values.insert(key(Setting::Life), ON.to_owned());
        let addition_number = self.server.run().checker().settings.begun(addition);

        change.may_reset = vec![Setting::Target];
        let call = self
            .administration
            .put_alias(&alias, AliasChange::from(vec![target]));
        let (_, command) = change.make(self.server, call).await;
        self.server
            .run()
            .checker()
            .settings
            .may_have_added(addition_number, command);
    }

    async fn change_server(&self) {
        let admin = &self.administration;
        let target = target(self.member);
        let client = RelayClient::Network(parse("198.51.100.0/24"));

        match self.setting {
            Setting::Relay if self.is_on => {
                self.set("", &target, admin.set_relay(&client, &target))
                    .await;
            }
            Setting::Relay => self.set("", "", admin.remove_relay(&client)).await,
            _ => {
                let queue = self.server.queue();
                let provider = format!("s{}.example", self.member);
                self.set(&provider, ON, queue.set_paused(&provider, self.is_on))
                    .await;
            }
        }
    }
}
