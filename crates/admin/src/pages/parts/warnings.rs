//! Warnings after a change with which mail no longer arrives.

use axum::Json;

use super::readable_name;
use crate::api::List;
use crate::api::addresses::{self, ReferenceInfo};
use crate::pages::frame::Submission;

impl Submission {
    /// A notice, followed by warnings if mail for `address` does not arrive. `name` is what these
    /// call the entry.
    pub(in crate::pages) async fn with_warnings(
        &self,
        notice: String,
        address: &str,
        name: &str,
    ) -> String {
        // The change is made, also if its effect cannot be read.
        let Ok(Json(delivery)) = self.user.get(&addresses::SHOW, [address], &()).await else {
            return notice;
        };
        let warnings = delivery.warnings(name).into_iter();
        warnings.fold(notice, |notice, warning| format!("{notice} {warning}."))
    }

    /// A notice, followed by what still leads to an address or a domain that gets no more mail.
    pub(in crate::pages) async fn with_references(&self, notice: String, name: &str) -> String {
        let all = if name.contains('@') {
            self.user
                .get(&addresses::LIST_REFERENCES, [name], &())
                .await
        } else {
            self.user
                .get(&addresses::LIST_DOMAIN_REFERENCES, [name], &())
                .await
        };
        let all = all.map(|List(all)| all).unwrap_or_default();
        let (alive, dead): (Vec<_>, Vec<_>) = all.iter().partition(|one| one.delivers);
        let dead = names(&dead).map(|names| format!("Mail now reaches nobody for: {names}."));
        let alive = names(&alive).map(|names| format!("It is still a target of: {names}."));
        [notice]
            .into_iter()
            .chain(dead)
            .chain(alive)
            .collect::<Vec<_>>()
            .join(" ")
    }
}

/// The first few; none if there are none.
fn names(all: &[&ReferenceInfo]) -> Option<String> {
    let mut names: Vec<_> = all
        .iter()
        .take(3)
        .map(|one| readable_name(&one.address))
        .collect();
    names.extend(
        all.len()
            .checked_sub(3)
            .filter(|more| *more > 0)
            .map(|more| format!("and {more} more")),
    );
    (!names.is_empty()).then(|| names.join(", "))
}
