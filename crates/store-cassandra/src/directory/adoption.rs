//! Writes the addresses and accounts that `copy` brings from another store.

use std::sync::Arc;

use cassmail_mail::Address;
use cassmail_store::directory::Adoption;
use cassmail_store::{StoreError, StoreResult};

use crate::cassandra::Core;
use crate::error::Verb;
use crate::heal::breaker::Fallback;

impl Core {
    /// Gives an address the state that it has in another store; `Conflict` if that contradicts its
    /// state here.
    pub(super) async fn adopt(
        self: &Arc<Self>,
        verb: Verb,
        address: &Address,
        adoption: Adoption,
    ) -> StoreResult<()> {
        let address_row = self.address_row(verb, address).await?;
        let new_entry = adoption
            .over(address_row.entry.as_ref())
            .map_err(|kind| StoreError::new(kind, verb))?;

        match (adoption, new_entry) {
            (
                Adoption::Account {
                    id,
                    generation,
                    profile,
                    credentials,
                },
                Some(_),
            ) => {
                let account = (&profile, &credentials);
                let place = self.account_place(verb, id, generation).await?;
                self.create_generation(verb, address, &address_row, place, account)
                    .await
                    .map(drop)
            }
            (
                Adoption::Account {
                    id,
                    profile,
                    credentials,
                    ..
                },
                None,
            ) => {
                self.repeat_of(verb, id, &credentials).await?;
                let account_row = self.required_account(verb, id).await?;
                self.put_account(verb, id, &account_row, Some((&profile, &credentials)))
                    .await
            }
            (_, Some(entry)) => {
                self.change_address(verb, address, &address_row, (entry, Fallback::Refused))
                    .await
            }
            (_, None) => Ok(()),
        }
    }

    /// Gives an address the state that it has in another store, whatever it is here.
    pub(super) async fn overwrite(
        self: &Arc<Self>,
        verb: Verb,
        address: &Address,
        adoption: Adoption,
    ) -> StoreResult<()> {
        let address_row = self.address_row(verb, address).await?;

        if let Adoption::Account {
            id,
            generation,
            profile,
            credentials,
        } = &adoption
        {
            let account = (profile, credentials);
            let Some(account_row) = self.existing_account(verb, *id).await? else {
                let place = self.account_place(verb, *id, *generation).await?;
                return self
                    .create_generation(verb, address, &address_row, place, account)
                    .await
                    .map(drop);
            };
            self.put_account(verb, *id, &account_row, Some(account))
                .await?;
        }

        let entry = (adoption.entry(), Fallback::Refused);
        self.change_address(verb, address, &address_row, entry)
            .await
    }
}
