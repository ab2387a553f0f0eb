//! Which part of a list is asked for.

use cassmail_mail::{Address, Domain, LocalPart};
use serde::{Deserialize, Serialize};
use utoipa::IntoParams;

use super::field;
use crate::problem::Problem;

/// The most entries on one page of a list.
const MAX_PAGE_SIZE: usize = 1000;

pub(crate) fn page_size(limit: Option<usize>) -> usize {
    limit.unwrap_or(MAX_PAGE_SIZE).clamp(1, MAX_PAGE_SIZE)
}

/// Which page of which domain.
#[derive(Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct DomainPage {
    pub domain: String,
    /// The last address of the previous page, or the part before its @.
    pub after: Option<String>,
    pub limit: Option<usize>,
}

impl DomainPage {
    /// The domain, if it can be read.
    pub(crate) fn domains(&self) -> Vec<Domain> {
        self.domain.parse().into_iter().collect()
    }

    /// The domain, and the name behind which the page begins.
    pub(crate) fn place(&self) -> Result<(Domain, Option<LocalPart>), Problem> {
        let domain: Domain = field("domain", &self.domain)?;
        let after = self.after.as_deref().map(|text| name_in(&domain, text));
        let after = after.transpose()?;
        Ok((domain, after))
    }
}

/// The name in front of the @, of an address as lists show it or alone.
fn name_in(domain: &Domain, text: &str) -> Result<LocalPart, Problem> {
    let Ok(address) = text.parse::<Address>() else {
        return field("after", text);
    };
    if address.domain().canonical() == domain.canonical() {
        return Ok(address.local().clone());
    }
    let text = format!("expected an address of {domain}, got {text:?}");
    Err(Problem::invalid("after", text))
}

/// Which page of a list that is one's own.
#[derive(Default, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ListRange {
    /// The last name of the previous page.
    pub after: Option<String>,
    pub limit: Option<usize>,
}

impl ListRange {
    /// A page of a list that is sorted by these names. Lines with the same name stay on one page,
    /// since the next page begins after that name.
    pub(crate) fn page<T>(&self, mut lines: Vec<T>, name: fn(&T) -> &str) -> Vec<T> {
        let after = self.after.as_deref();
        lines.retain(|line| after.is_none_or(|after| name(line) > after));
        let limit = page_size(self.limit);
        if let Some((page, behind)) = lines.split_at_checked(limit)
            && let Some(last) = page.last()
        {
            let more = behind.iter().take_while(|line| name(line) == name(last));
            let end = limit.saturating_add(more.count());
            lines.truncate(end);
        }
        lines
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_with_the_same_name_stay_on_one_page() {
        let lines = || ["a", "b", "b", "b", "c"].map(str::to_owned).to_vec();
        let page = |after: Option<&str>, limit| {
            let range = ListRange {
                after: after.map(str::to_owned),
                limit: Some(limit),
            };
            range.page(lines(), String::as_str).concat()
        };
        assert_eq!(page(None, 2), "abbb");
        assert_eq!(page(Some("b"), 2), "c");
        assert_eq!(page(None, 1), "a");
        assert_eq!(page(None, 5), "abbbc");
        assert_eq!(page(Some("c"), 5), "");
    }
}
