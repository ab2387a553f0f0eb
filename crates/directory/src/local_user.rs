//! The IDs of users of the machine who send mail without having an account.

use cassmail_mail::{AccountId, Address};

/// The generation in the IDs of local users. Those of accounts begin at 1.
const LOCAL_USER_GENERATION: u64 = 0;

/// The ID of the local user with this address, which is USER@hostname.
pub fn local_user_id(address: &Address) -> AccountId {
    AccountId::of(address, LOCAL_USER_GENERATION)
}

/// Whether an ID is that of the local user with this address, and not of an account.
pub fn is_local_user(id: AccountId, address: &Address) -> bool {
    id == local_user_id(address)
}
