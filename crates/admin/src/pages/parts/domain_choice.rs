//! The domains among which a form or a list lets the user choose.

use axum::Json;
use axum::extract::Query;

use super::{Filters, readable_name};
use crate::api::search::{DOMAIN_NAMES, DomainQuery};
use crate::pages::frame::PageUser;
use crate::problem::Problem;

/// With more domains than this, the name is typed.
const MAX_CHOICES: usize = 300;

/// The user's domains that can have addresses; none if they are too many to choose from.
pub(in crate::pages) struct DomainChoice(Option<Vec<String>>);

impl DomainChoice {
    pub(in crate::pages) async fn of(user: &PageUser) -> Result<Self, Problem> {
        let wanted = Query(DomainQuery {
            limit: Some(MAX_CHOICES),
            ..DomainQuery::default()
        });
        let Json(found) = user.get(&DOMAIN_NAMES, [], &wanted).await?;
        Ok(Self(found.next.is_none().then_some(found.names)))
    }

    pub(in crate::pages) fn names(&self) -> Option<&[String]> {
        self.0.as_deref()
    }

    pub(in crate::pages) fn is_empty(&self) -> bool {
        self.names().is_some_and(<[String]>::is_empty)
    }

    /// The domain, if there is no other.
    pub(in crate::pages) fn only(&self) -> Option<String> {
        match self.names()? {
            [only] => Some(only.clone()),
            _ => None,
        }
    }
}

impl Filters<'_> {
    /// The filter `domain`, unless there is nothing to choose.
    pub(in crate::pages) fn domain(self, choice: &DomainChoice) -> Self {
        match choice.names() {
            None => self.search("domain", "Domain"),
            Some([] | [_]) => self,
            Some(names) => {
                let labels: Vec<_> = names.iter().map(|name| readable_name(name)).collect();
                let mut options = vec![("", "All domains")];
                options.extend(
                    names
                        .iter()
                        .zip(&labels)
                        .map(|(name, label)| (&**name, &**label)),
                );
                self.choice("domain", "Domain", &options)
            }
        }
    }
}
