//! Shortens lists of recipients for log lines.

use crate::address::Address;

/// Maximum number of recipients in a log line or a trace event: a thousand would flood them.
pub const MAX_LISTED_RECIPIENTS: usize = 10;

/// The first recipients, separated by spaces. `None` stands for `<Postmaster>` without a domain.
pub fn recipient_list<'a>(recipients: impl Iterator<Item = Option<&'a Address>>) -> String {
    let mut text = String::new();
    for (number, named) in recipients.enumerate() {
        match number {
            0 => {}
            MAX_LISTED_RECIPIENTS => return text + " and more",
            _ => text.push(' '),
        }
        match named {
            Some(address) => text += &address.to_string(),
            None => text += "postmaster",
        }
    }
    text
}
