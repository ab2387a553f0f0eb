//! Manages deputies: accounts that get copies of another account's mail.

use cassmail_directory::Resolution;
use cassmail_mail::Address;
use cassmail_store::{Deputy, Profile};

use super::accounts::{AdminResult, Administration};
use super::error::AdministrationError;
use super::older_nodes::NewerSetting;

/// At most this many deputies of an account: each delivery looks them up.
const MAX_DEPUTIES: usize = 20;

impl Administration {
    /// The deputies who get copies of an account's mail now, in the order in which they were added.
    pub async fn deputies(&self, address: &Address) -> AdminResult<Vec<Deputy>> {
        let (_, profile, _) = self.account(address).await?;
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
        let mut deputies = self.present_deputies(profile.deputies);
        deputies.retain(|there| !self.is_same(&there.address, &deputy.address));
        if deputies.len() >= MAX_DEPUTIES {
            return Err(AdministrationError::TooManyDeputies(
                profile.address,
                MAX_DEPUTIES,
            ));
        }
        deputies.push(Deputy {
            address: self.directory.new_name(&deputy.address),
            ..deputy
        });
        let profile = Profile {
            deputies,
            ..profile
        };
        Ok(self.changed(self.store.put_profile(id, profile).await)?)
    }

    /// Ends the copies for a deputy.
    pub async fn remove_deputy(&self, address: &Address, deputy: &Address) -> AdminResult<()> {
        let (id, profile, _) = self.account(address).await?;
        let mut deputies = self.present_deputies(profile.deputies);
        let before = deputies.len();
        deputies.retain(|there| !self.is_same(&there.address, deputy));
        if deputies.len() == before {
            let deputy = deputy.clone();
            return Err(AdministrationError::NoSuchDeputy(deputy, profile.address));
        }
        let profile = Profile {
            deputies,
            ..profile
        };
        Ok(self.changed(self.store.put_profile(id, profile).await)?)
    }

    pub(super) fn present_deputies(&self, mut deputies: Vec<Deputy>) -> Vec<Deputy> {
        let now = self.clock.wall();
        deputies.retain(|deputy| deputy.until.is_none_or(|until| until > now));
        deputies
    }
}
