//! Administrators and users change all kinds of settings, of few subjects, so that they collide.
//!
//! `calls.rs` lists what is changed, `changes.rs` does it, and `observe.rs` looks at the result.

mod calls;
mod changes;
pub(super) mod command;
mod logins;
pub(crate) mod observe;

use cassmail_mail::Address;
use cassmail_service::AdministrationError;
use cassmail_service::administration::mail::RulesScope;

use super::accounts::{address, password};
use super::{DOMAIN, PASSWORD};
use crate::random::Random;
use crate::server::Server;
use changes::Draw;
pub(super) use logins::password_text;

/// The domain of the account and the alias.
const LASTING_DOMAIN: &str = "set.example";
/// A domain without addresses, which is also removed and added again.
const SPARE_DOMAIN: &str = "spare.example";
const ACCOUNT: &str = "sam@set.example";
const ALIAS: &str = "team@set.example";
const ADMINISTRATOR: &str = "operator";

/// Number of the members that sets can have, such as the targets of the alias.
const MEMBERS: usize = 3;

/// The owner of settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Subject {
    Server,
    LastingDomain,
    SpareDomain,
    Account,
    Alias,
    Administrator,
    /// One of the accounts that are created, renamed and removed, by its number.
    NamedAccount(usize),
}

/// What can be changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Setting {
    /// Whether the subject exists.
    Life,
    State,
    Logins,
    Password,
    Sessions,
    AppPassword,
    Forward,
    Deputy,
    Sender,
    Quota,
    Retention,
    SendingLimit,
    Entry,
    Marked,
    Vacation,
    Postmaster,
    CatchAll,
    Cap,
    OldServer,
    SelfService,
    MtaSts,
    Target,
    /// All targets of the alias at once.
    TargetList,
    Restriction,
    Rights,
    SecondFactor,
    RecoveryCode,
    Token,
    Relay,
    Pause,
}

impl Subject {
    /// The subjects that [`set_up`] creates.
    pub(crate) const ALL: [Self; 6] = [
        Self::Server,
        Self::LastingDomain,
        Self::SpareDomain,
        Self::Account,
        Self::Alias,
        Self::Administrator,
    ];

    fn domain(self) -> cassmail_mail::Domain {
        match self {
            Self::SpareDomain => parse(SPARE_DOMAIN),
            _ => parse(LASTING_DOMAIN),
        }
    }

    fn scope(self) -> RulesScope {
        match self {
            Self::Server => RulesScope::Server,
            Self::Account => RulesScope::Account(address(ACCOUNT)),
            _ => RulesScope::Domain(self.domain()),
        }
    }
}

fn parse<T: std::str::FromStr<Err: std::fmt::Debug>>(text: &str) -> T {
    text.parse().expect("a valid name")
}

/// An account that is only there to be named in settings.
fn target(member: usize) -> Address {
    address(&format!("t{member}@{DOMAIN}"))
}

/// Chooses the settings that a run changes: a few settings of one or two subjects.
pub(crate) fn choose(random: &mut Random) -> Vec<(Subject, Setting)> {
    // Some runs change only settings that users and administrators share. Otherwise the two would
    // rarely compete for the last change of a setting.
    if random.clone().fork().percent(20) {
        let shared_settings = [
            Setting::Forward,
            Setting::Marked,
            Setting::Vacation,
            Setting::Entry,
        ];
        return shared_settings
            .map(|setting| (Subject::Account, setting))
            .into();
    }

    let mut selection = Vec::new();
    for _ in 0..random.between(1, 2) {
        let any_subject = random.pick(&Subject::ALL);
        let subject = random.weighted(&[(3, any_subject), (1, Subject::Account)]);
        let settings = calls::settings_of(subject);
        selection.extend((0..random.between(2, 6)).map(|_| (subject, random.pick(&settings))));

        if subject == Subject::Account && random.percent(50) {
            let logins = [Setting::Password, Setting::AppPassword, Setting::Sessions];
            selection.extend(logins.map(|setting| (subject, setting)));
        }
    }
    selection
}

/// Creates all subjects.
pub(crate) async fn set_up(server: &Server) -> Result<(), AdministrationError> {
    let administration = &server.services.administration;
    administration
        .add_domain(parse(LASTING_DOMAIN), None)
        .await?;
    for account in (0..MEMBERS).map(target).chain([address(ACCOUNT)]) {
        administration
            .add_account(&account, password(PASSWORD))
            .await?;
    }

    for subject in [Subject::SpareDomain, Subject::Alias, Subject::Administrator] {
        Box::pin(Draw::new(server, subject, Setting::Life).perform()).await;
    }
    Ok(())
}

/// Gives a setting a random value.
pub(super) async fn change(
    server: &Server,
    subject: Subject,
    setting: Setting,
    random: &mut Random,
) {
    let mut draw = Draw::new(server, subject, setting);
    draw.member = random.below(MEMBERS);
    // Users can do little while they are locked out.
    let locks_out = matches!(setting, Setting::State | Setting::Logins);
    draw.is_on = random.percent(if locks_out { 35 } else { 60 });

    if random.percent(50) {
        Box::pin(draw.act_as_user()).await;
    }
    Box::pin(draw.perform()).await;
}
