//! Data that several nodes change item by item. `set_kinds.rs` declares each kind of set.

pub mod certificates;
mod forwarding_keys;
mod import_origins;
mod imported_folders;
mod imports;
mod inbound_counts;
mod inbound_rules;
mod last_logins;
mod refused_messages;
mod relays;
mod removed_aliases;
mod sender_pattern;
mod senders;
mod sending_stops;
mod set_kinds;
mod signing_keys;
mod sts_policies;
mod tls_sessions;
mod uid_epochs;
mod user_page;

pub use forwarding_keys::{ForwardingKey, forwarding_keys, put_forwarding_keys};
pub(crate) use import_origins::convert_import_origins;
pub use import_origins::{
    ImportOrigin, count_import_withdrawal, import_origins, import_withdrawals,
    import_withdrawals_item, put_import_origins, remove_import_origins,
};
pub use imported_folders::{
    ImportedFolder, ImportedUids, OldNumbering, imported_folder, imported_folders, imported_uids,
    put_imported_folders, put_imported_uids,
};
pub use imports::{
    ImportDigest, ImportedMessages, forget_imported_messages, forget_removed_imports,
    imported_messages, put_imported_messages, put_removed_imports, removed_imports,
    removed_imports_among,
};
pub use inbound_counts::{
    InboundCounts, expire_inbound_counts, inbound_counts, put_inbound_counts,
};
pub use inbound_rules::{
    Access, InboundRules, MarkStyle, RuleChange, Vacation, change_inbound_rules, inbound_rules,
};
pub use last_logins::{
    LoginDay, last_imap_login, last_login, logins_recorded_since, put_last_imap_logins,
    put_last_logins, put_logins_recorded_since,
};
pub use refused_messages::{put_refused_messages, refused_messages};
pub use relays::{put_relay, relays};
pub use removed_aliases::{RemovedAlias, SoleAccount, put_removed_alias, removed_alias};
pub use sender_pattern::{SenderPattern, SenderPatternError};
pub use senders::{FurtherSenders, change_further_senders, further_senders, put_further_senders};
pub use sending_stops::{
    HeldSender, SendingStops, SuppressedRecipient, change_sending_stops, put_pause,
    put_sending_stops, sending_stops,
};
pub use set_kinds::{DomainGeneration, ItemSet, SetKind, SetOwner};
pub use signing_keys::{
    StoredKey, put_signing_keys, remove_signing_keys, signing_keys, signing_keys_everywhere,
};
pub use sts_policies::{StoredStsPolicy, change_sts_policies, put_sts_policies, sts_policies};
pub use tls_sessions::{TlsDay, TlsFailures, TlsSessions, add_tls_sessions, tls_sessions};
pub use uid_epochs::{
    first_import_epoch, first_import_item, first_new_uid, put_first_import_epoch, put_first_new_uid,
};
pub use user_page::{
    StoredCode, StoredRenaming, StoredSession, UserPageItem, put_user_page_items, user_page_items,
};
