//! `domain`, `account`, `alias`, and the lists that they share.

mod account;
mod alias;
mod app_password;
mod domain;
mod forward;
mod sending_limits;
mod warnings;

use serde_json::Value;

pub(crate) use account::{account, check};
pub(crate) use alias::alias;
pub(crate) use domain::domain;

/// A target, with a remark if it gets no mail.
fn with_doubt(address: &str, listed: &Value) -> String {
    let mut remarks = DEAD_ENDS.iter();
    match remarks.find(|(field, _)| is_among(address, &listed[field])) {
        Some((_, remark)) => format!("{address} ({remark})"),
        None => address.to_owned(),
    }
}

/// The fields that list targets without mail, each with its remark.
const DEAD_ENDS: [(&str, &str); 2] = [("missing", "no such account"), ("disabled", "disabled")];

fn is_among(address: &str, list: &Value) -> bool {
    list.as_array()
        .is_some_and(|list| list.iter().any(|one| one == address))
}
