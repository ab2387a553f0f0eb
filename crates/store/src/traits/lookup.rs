//! What a store knows of an account and its mailbox after one read.

use std::any::Any;
use std::sync::Arc;

use crate::MailboxCount;
use crate::directory::{AddressEntry, Credentials, Profile};

/// The answer to [`Accounts::look_up_address`](crate::Accounts::look_up_address).
#[derive(Debug, Clone)]
pub struct AddressLookup {
    /// The record of the address.
    pub entry: AddressEntry,
    /// The account that the record names, if the store has read it anyway.
    pub account: Option<Box<AccountLookup>>,
}

impl From<AddressEntry> for AddressLookup {
    fn from(entry: AddressEntry) -> Self {
        Self {
            entry,
            account: None,
        }
    }
}

/// The answer to [`Accounts::look_up`](crate::Accounts::look_up).
#[derive(Debug, Clone)]
pub struct AccountLookup {
    /// The profile of the account.
    pub profile: Profile,
    /// Its credentials.
    pub credentials: Credentials,
    /// The last count of its mailbox, if the same read has found one.
    pub count: Option<MailboxCount>,
    /// Where its messages were at that moment.
    pub view: MailboxView,
}

/// What a store has read of a mailbox, and need not read again to list it. The default is nothing.
#[derive(Debug, Clone, Default)]
pub struct MailboxView(Option<Arc<dyn Any + Send + Sync>>);

impl MailboxView {
    /// A view with a content that only its store understands.
    pub fn new(content: impl Any + Send + Sync) -> Self {
        Self(Some(Arc::new(content)))
    }

    /// The content, if it has this type.
    pub fn content<T: Any>(&self) -> Option<&T> {
        self.0.as_deref()?.downcast_ref()
    }
}
