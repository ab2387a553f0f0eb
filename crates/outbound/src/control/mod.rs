//! Shows the queue to administrators, and applies their changes: hold, release, retry, cancel.
//!
//! Read first: `queue_control.rs` for the changes, and `viewing.rs` for the overview by
//! destination. `other_nodes.rs` exchanges that overview between nodes.

pub(crate) mod activity;
pub(crate) mod counting;
pub(crate) mod counts;
mod filters;
pub(crate) mod node_status;
pub(crate) mod other_nodes;
pub(crate) mod queue_control;
pub(crate) mod queue_view;
pub(crate) mod viewing;
