//! Finds accounts, aliases, domains and messages.

mod account_search;
mod alias_search;
mod message_search;
pub(super) mod name_scan;
mod name_search;
mod trace_search;
mod trace_view;

pub use account_search::{AccountFilter, AccountOrder, MAX_ACCOUNT_READS, SortPosition};
pub use alias_search::AccountAliases;
pub use message_search::MessageHistories;
pub use name_scan::{AddressSelection, ListPage, ListPosition, ListPositionError, NamePattern};
pub use name_search::{ExactName, FoundNames, NameMatches};
pub use trace_search::{
    MessageLocation, MessageTrace, SourceRange, SourceRangeError, TraceCriteria, TracePage,
    TraceSearch,
};
