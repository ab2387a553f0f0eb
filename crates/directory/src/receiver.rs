//! An account as the receiver of a message.

use cassmail_mail::{AccountId, Moment};
use cassmail_store::MailboxCount;
use cassmail_store::directory::Quota;

/// An account that gets a message, with its quota.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Receiver {
    /// The account.
    pub account: AccountId,
    /// The quota of the account, with the defaults of its domain.
    pub quota: Quota,
    /// The last count of its mailbox, if the look-up has found one, and when that was.
    pub count: Option<(MailboxCount, Moment)>,
    /// Whether the account only gets a copy, as the deputy of another receiver. Then its quota
    /// refuses nothing.
    pub is_deputy: bool,
}

impl Receiver {
    /// An account that gets its own mail.
    pub fn new(account: AccountId, quota: Quota) -> Self {
        Self {
            account,
            quota,
            count: None,
            is_deputy: false,
        }
    }
}
