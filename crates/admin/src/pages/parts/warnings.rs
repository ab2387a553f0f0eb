//! Warnings before a change that cannot be undone, and after one with which mail no longer arrives.

use axum::Json;

use super::form::Form;
use super::{caution, readable_name};
use crate::api::List;
use crate::api::addresses::{self, ReferenceInfo};
use crate::api::effects::Effects;
use crate::pages::frame::{CONFIRMED, FORM_TOKEN, Submission};
use crate::problem::Problem;

impl Submission {
    /// The form that repeats this one with a tick, if its effects need one and it has none.
    pub(in crate::pages) async fn second_step(
        &self,
        action: String,
        effects: impl Future<Output = Result<Json<Effects>, Problem>>,
    ) -> Result<Option<Form<'_>>, Problem> {
        if self.form.is_set(CONFIRMED) {
            return Ok(None);
        }
        let warnings = effects.await?.0.warnings;
        let mut form = Form::new(action, self.user.form_token(), None);
        for (name, value) in self
            .form
            .pairs()
            .iter()
            .filter(|(name, _)| name != FORM_TOKEN)
        {
            form = form.hidden(name, value);
        }
        let form = form.text(caution(warnings.join(" ")));
        Ok((!warnings.is_empty()).then(|| form.confirmation("I know that this cannot be undone")))
    }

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
