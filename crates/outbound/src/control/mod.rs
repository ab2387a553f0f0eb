//! Shows the queue to administrators, and applies their changes.

pub(crate) mod activity;
pub(crate) mod counts;
pub(crate) mod node_status;
pub(crate) mod other_nodes;
pub(crate) mod queue_control;
pub(crate) mod queue_view;
