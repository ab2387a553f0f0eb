//! Manages deputies: accounts that get copies of another account's mail.

use cassmail_directory::Resolution;
use cassmail_mail::Address;
use cassmail_store::directory::{Author, Deputy, Profile, Target};

use crate::administration::older_nodes::NewerSetting;
use crate::administration::{AdminResult, Administration, AdministrationError};

/// At most this many deputies of an account: each delivery looks them up.
const MAX_DEPUTIES: usize = 20;

impl Administration {
    /// The deputies who get copies of an account's mail now, in the order in which they were added.
    pub async fn deputies(&self, address: &Address) -> AdminResult<Vec<Deputy>> {
        let (_, profile, _) = self.account(address).await?;
        let profile = self.directory.without_ended_targets(profile).await?;
        Ok(self.present_deputies(profile.deputies))
    }

    /// Lets another account of this server get copies of all new mail. For one that does, the end
    /// is changed.
    pub async fn add_deputy(&self, address: &Address, deputy: Deputy) -> AdminResult<()> {
        let (id, profile, _) = self.account(address).await?;
        if deputy.until.is_some_and(|until| until <= self.clock.wall()) {
            return Err(AdministrationError::PastDay);
        }
        match self.directory.resolve(&deputy.address).await? {
            Resolution::Found(to) if to.include(id) => {
                return Err(AdministrationError::DeputyOfItself(profile.address));
            }
            Resolution::Found(to) if !to.accounts.is_empty() || to.forwarded_by.is_some() => {}
            Resolution::Disabled => {}
            Resolution::Unknown => {
                return Err(AdministrationError::NoSuchAccount(deputy.address));
            }
            Resolution::Found(_) | Resolution::NotLocal => {
                return Err(AdministrationError::ForeignDeputy(deputy.address));
            }
        }
        self.check_all_nodes_know(NewerSetting::Deputy).await?;

        let current = self
            .directory
            .without_ended_targets(profile.clone())
            .await?;
        let present = self.present_deputies(current.deputies);
        let (same, others): (Vec<_>, Vec<_>) = present
            .iter()
            .partition(|there| self.is_same(&there.address, &deputy.address));
        if others.len() >= MAX_DEPUTIES {
            return Err(AdministrationError::TooManyDeputies(
                profile.address,
                MAX_DEPUTIES,
            ));
        }
        if present.len() < profile.deputies.len() {
            // Another data center may have prolonged one, so this is no administrator's change.
            let ended = profile.deputies.iter().filter(|one| !present.contains(one));
            let removal = Profile::DEPUTIES.remove(ended).by(Author::Server);
            // If it fails, they stay without an effect.
            let _ = self
                .store
                .change_profile(id, removal.only_if_unchanged(&profile))
                .await;
        }

        let Target { address, binding } = self
            .directory
            .bind(self.directory.new_name(&deputy.address))
            .await?;
        let new = Deputy {
            address,
            binding,
            ..deputy
        };
        let change = Profile::DEPUTIES
            .remove(same)
            .and(Profile::DEPUTIES.add([&new]));
        self.change_profile(id, &profile, change).await
    }

    /// Ends the copies for a deputy.
    pub async fn remove_deputy(&self, address: &Address, deputy: &Address) -> AdminResult<()> {
        let (id, profile, _) = self.account(address).await?;
        let mut meant = self.present_deputies(profile.deputies.clone());
        meant.retain(|there| self.is_same(&there.address, deputy));
        if meant.is_empty() {
            // Scripts end the copies of an account after its removal, which has ended them already.
            if self.directory.means_removed_account(deputy).await? {
                return Ok(());
            }
            let deputy = deputy.clone();
            return Err(AdministrationError::NoSuchDeputy(deputy, profile.address));
        }
        self.change_profile(id, &profile, Profile::DEPUTIES.remove(&meant))
            .await
    }

    pub(crate) fn present_deputies(&self, mut deputies: Vec<Deputy>) -> Vec<Deputy> {
        let now = self.clock.wall();
        deputies.retain(|deputy| deputy.until.is_none_or(|until| until > now));
        deputies
    }
}
