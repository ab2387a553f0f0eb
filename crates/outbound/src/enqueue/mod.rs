//! Before the 250: checks and prepares a message for other servers.

pub(crate) mod forwarding;
pub(crate) mod line_folder;
pub(crate) mod recipient_check;
pub(crate) mod remote_recipients;
pub(crate) mod return_address;
pub(crate) mod signing;
pub(crate) mod text_scan;
