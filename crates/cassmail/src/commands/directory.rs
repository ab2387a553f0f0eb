//! `domain`, `account` and `alias`: the commands that manage addresses.

mod account;
mod alias;
mod app_password;
mod bulk;
mod caps;
mod domain;
mod figures;
mod forward;
mod mta_sts;
mod search;
mod sending_limits;
mod show;
mod vacation;
mod warnings;

pub(crate) use account::{account, check};
pub(crate) use alias::alias;
pub(crate) use domain::domain;
pub(crate) use search::search;

/// A target, with a remark if it gets no mail.
fn target_with_remark(target: &String, missing: &[String], disabled: &[String]) -> String {
    if missing.contains(target) {
        format!("{target} (no such account)")
    } else if disabled.contains(target) {
        format!("{target} (disabled)")
    } else {
        target.clone()
    }
}
