//! The choice of a limit: inherited, none, or a number of its own.

use maud::html;

use super::{Form, count, size};
use crate::api::{RequestedBound, Size};
use crate::pages::frame::Typed;
use crate::problem::Problem;

/// What a limit counts.
#[derive(Clone, Copy)]
pub(in crate::pages) enum Unit {
    Bytes,
    /// With its noun, such as `message`.
    Of(&'static str),
}

impl Unit {
    /// A limit in words; none and 0 are no limit.
    pub(in crate::pages) fn show(self, limit: Option<u64>) -> String {
        match (limit.filter(|max| *max > 0), self) {
            (None, _) => "unlimited".to_owned(),
            (Some(max), Self::Bytes) => size(max),
            (Some(max), Self::Of(noun)) => count(max, noun),
        }
    }
}

/// The field for a limit.
pub(in crate::pages) struct Limit<'a> {
    pub(in crate::pages) name: &'a str,
    pub(in crate::pages) label: &'a str,
    pub(in crate::pages) unit: Unit,
    /// As the API shows it: none is inherited, 0 is no limit.
    pub(in crate::pages) own: Option<u64>,
    /// Such as "As the domain (1 GiB)"; none if nothing can be inherited.
    pub(in crate::pages) inherited: Option<String>,
    pub(in crate::pages) may_be_unlimited: bool,
}

impl Form<'_> {
    pub(in crate::pages) fn limit(mut self, limit: &Limit<'_>) -> Self {
        let Limit { name, own, .. } = *limit;
        let exact = own.filter(|max| *max > 0).map(|max| match limit.unit {
            Unit::Bytes => Size(max).to_string(),
            Unit::Of(_) => max.to_string(),
        });
        let exact = exact.unwrap_or_default();
        let (amount, unit) = exact.split_once(' ').unwrap_or((&exact, "GiB"));
        let mut units = vec!["MiB", "GiB"];
        units.extend([unit].iter().filter(|unit| !["MiB", "GiB"].contains(unit)));
        let chosen = match own {
            None if limit.inherited.is_some() => "default",
            None | Some(0) => "none",
            Some(_) => "own",
        };
        let error = self.error_for(&[name], false);
        let [amount_name, unit_name, before_name] = field_names(name);
        let typed = |name, initial| self.typed().map_or(initial, |typed| typed.text(name));
        let radio = |value: &str, label: &str| {
            html! {
                label {
                    input type="radio" name=(name) value=(value)
                        checked[typed(name, chosen) == value];
                    (label)
                }
            }
        };
        let shown = html! {
            fieldset.field {
                legend { (limit.label) }
                @if let Some(label) = &limit.inherited { div.choice { (radio("default", label)) } }
                @if limit.may_be_unlimited || chosen == "none" {
                    div.choice { (radio("none", "Unlimited")) }
                }
                div.choice {
                    (radio("own", if limit.inherited.is_some() { "Own:" } else { "At most:" }))
                    input type="text" inputmode="decimal" name=(amount_name)
                        value=(typed(&amount_name, amount)) aria-label={ (limit.label) ": amount" }
                        autocomplete="off" aria-invalid=[error.flag()]
                        aria-describedby=[error.id()] autofocus[error.is_there()];
                    @match limit.unit {
                        Unit::Of(noun) => span { (count(2, noun).trim_start_matches("2 ")) },
                        Unit::Bytes => select name=(unit_name)
                            aria-label={ (limit.label) ": unit" } {
                            @for one in units {
                                option selected[one == typed(&unit_name, unit)] { (one) }
                            }
                        },
                    }
                }
                (error)
            }
        };
        let present = match limit.unit {
            _ if chosen != "own" => chosen.to_owned(),
            Unit::Bytes => format!("{amount} {unit}"),
            Unit::Of(_) => amount.to_owned(),
        };
        self.remember(&before_name, amount)
            .remember(&present_name(name), &present)
            .with_field(shown)
    }
}

fn field_names(name: &str) -> [String; 3] {
    ["amount", "unit", "before"].map(|part| format!("{name}_{part}"))
}

fn present_name(name: &str) -> String {
    format!("{name}_present")
}

/// The limit in such a field, unless it is still as the form has shown it.
pub(in crate::pages) fn limit_changed(
    form: &Typed,
    name: &str,
) -> Result<Option<RequestedBound>, Problem> {
    Ok(limit_sent(form, name)?.filter(|sent| sent.0 != form.text(&present_name(name))))
}

/// The limit in such a field; none if the form has no such field.
pub(in crate::pages) fn limit_sent(
    form: &Typed,
    name: &str,
) -> Result<Option<RequestedBound>, Problem> {
    let [amount, unit, before] = field_names(name).map(|name| form.text(&name).trim().to_owned());
    let text = match form.optional(name) {
        None => return Ok(None),
        Some("own") => {
            // As the pages print numbers. In a size, a comma may be meant as the decimal point.
            let is_grouped =
                unit.is_empty() && amount.split(',').skip(1).all(|group| group.len() == 3);
            let amount = if is_grouped {
                amount.replace(',', "")
            } else {
                amount
            };
            let text = format!("{amount} {unit}").trim().to_owned();
            let is_number = amount.starts_with(|first: char| first.is_ascii_digit());
            let is_whole = !unit.is_empty() || amount.bytes().all(|digit| digit.is_ascii_digit());
            if !is_number || !is_whole || !matches!(text.parse(), Ok(Size(1..))) {
                let example = if unit.is_empty() { "500" } else { "5 or 2.5" };
                let text = format!("type a number above 0, such as {example}");
                return Err(Problem::invalid(name, text));
            }
            text
        }
        // Without the script, typing does not select the choice.
        Some(_) if !amount.is_empty() && amount != before => {
            let text = "select the choice beside this number, or empty the field";
            return Err(Problem::invalid(name, text));
        }
        Some(word) => word.to_owned(),
    };
    Ok(Some(RequestedBound(text)))
}
