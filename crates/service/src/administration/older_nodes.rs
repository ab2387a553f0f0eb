//! Refuses settings that a node of an older version would misread, while one may use the store.
//!
//! Such a node would drop or reject mail, or let users see a mailbox that is not complete. Removing
//! these settings is always allowed.

use cassmail_store::Feature;

use super::{AdminResult, Administration, AdministrationError};

/// A setting that a released version does not know.
#[derive(Debug, Clone, Copy)]
pub(super) enum NewerSetting {
    RemoteTarget,
    DomainAlias,
    Renaming,
    Deputy,
    OldServer,
    AwaitedImport,
    ForeignHash,
    BcryptSha256Hash,
    JamesHash,
    LoginsOff,
    AccountForward,
    RestrictedAlias,
    DisabledDomain,
    SendingLimits,
    InboundRules,
    Caps,
    SelfService,
    MtaSts,
    Trash,
    DomainTrash,
    LdapPassword,
    JunkFolder,
}

impl NewerSetting {
    fn description(self) -> &'static str {
        match self {
            Self::RemoteTarget => "an alias with a target at another server",
            Self::DomainAlias => "an alias of a domain",
            Self::Renaming => "a renamed account or domain",
            Self::Deputy => "copies for another account",
            Self::OldServer => "the old server of a domain",
            Self::AwaitedImport => "an account that awaits its import",
            Self::ForeignHash => "a password hash of another server",
            Self::BcryptSha256Hash => "a password hash of Mailu",
            Self::JamesHash => "a password hash of Apache James",
            Self::LoginsOff => "an account whose logins are off",
            Self::AccountForward => "an account that forwards",
            Self::RestrictedAlias => "an alias that is only for users who have logged in",
            Self::DisabledDomain => "a disabled domain",
            Self::SendingLimits => "the sending limits of an account or a domain",
            Self::InboundRules => "rules for incoming mail",
            Self::Caps => "the caps of a domain",
            Self::SelfService => "the self-service setting of a domain",
            Self::MtaSts => "the MTA-STS policy of a domain",
            Self::Trash => "the trash",
            Self::DomainTrash => "the trash days of a domain",
            Self::LdapPassword => "a password in LDAP",
            Self::JunkFolder => "marked mail in the folder Junk",
        }
    }

    /// The feature that it is a part of; none if only nodes of schema 9 do not know it.
    fn feature(self) -> Option<Feature> {
        match self {
            Self::RemoteTarget
            | Self::DomainAlias
            | Self::Renaming
            | Self::Deputy
            | Self::OldServer
            | Self::AwaitedImport
            | Self::ForeignHash => None,
            Self::BcryptSha256Hash
            | Self::LoginsOff
            | Self::AccountForward
            | Self::RestrictedAlias
            | Self::DisabledDomain
            | Self::SendingLimits => Some(Feature::ItemRows),
            Self::InboundRules => Some(Feature::InboundRules),
            Self::Caps => Some(Feature::CapsAndSecondFactors),
            Self::SelfService | Self::MtaSts => Some(Feature::PublicPort),
            Self::Trash => Some(Feature::Trash),
            Self::DomainTrash => Some(Feature::DOMAIN_TRASH),
            Self::JamesHash => Some(Feature::JAMES_HASHES),
            Self::LdapPassword => Some(Feature::LdapPasswords),
            Self::JunkFolder => Some(Feature::Imap),
        }
    }
}

impl Administration {
    /// An older node ends no session of the users' page when it sets a password.
    pub(crate) async fn check_all_nodes_know_user_page(&self) -> AdminResult<()> {
        self.check_all_nodes_know(NewerSetting::SelfService).await
    }

    /// Checks that every node that may use the store knows a setting.
    pub(super) async fn check_all_nodes_know(&self, setting: NewerSetting) -> AdminResult<()> {
        let restriction = match setting.feature() {
            None => self.shared_store.upgrade_restriction().await?,
            Some(feature) if self.shared_store.all_nodes_know(feature).await? => None,
            Some(_) => Some("upgrade all nodes, then: cassmail store migrate --finish".to_owned()),
        };
        match restriction {
            Some(reason) => Err(AdministrationError::OlderNodes(
                setting.description(),
                reason,
            )),
            None => Ok(()),
        }
    }
}
