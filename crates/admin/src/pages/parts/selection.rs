//! The boxes of a list, and the buttons that act on what is ticked. These lead to a page that says
//! what will happen, so the form itself changes nothing.

use maud::{Markup, Render, html};

use super::ListQuery;

/// The field of the box for all that match the filters.
pub(in crate::pages) const ALL: &str = "all";

pub(in crate::pages) struct Selection<'a> {
    /// The path of the page that asks.
    pub(in crate::pages) path: &'a str,
    /// The values of the field `action`, with their labels; empty if the user may do nothing.
    pub(in crate::pages) actions: &'a [(&'a str, &'a str)],
    /// The list whose filters are sent along, if all that match can be selected.
    pub(in crate::pages) list: Option<&'a ListQuery>,
}

impl Selection<'_> {
    /// The box of a row, if there is something to do with it.
    pub(in crate::pages) fn tick<'a>(&self, name: &'a str, value: &'a str) -> Option<Tick<'a>> {
        (!self.actions.is_empty()).then_some(Tick {
            name,
            value,
            subject: value,
            is_set: false,
        })
    }

    pub(in crate::pages) fn around(&self, table: &impl Render) -> Markup {
        if self.actions.is_empty() {
            return table.render();
        }
        html! {
            form action=(self.path) {
                (table.render())
                div.selection role="group" aria-label="With the selected" {
                    @if let Some(list) = self.list {
                        @for (name, value) in list.filter_fields() {
                            input type="hidden" name=(name) value=(value);
                        }
                        label.check {
                            input type="checkbox" name=(ALL) value="yes"; "Select all that match"
                        }
                    }
                    @for (action, label) in self.actions {
                        button name="action" value=(action) { (label) }
                    }
                }
            }
        }
    }
}

/// The box in the first column of a table.
pub(in crate::pages) struct Tick<'a> {
    name: &'a str,
    value: &'a str,
    subject: &'a str,
    is_set: bool,
}

impl<'a> Tick<'a> {
    /// What screen readers call the row, if that is not its value.
    pub(in crate::pages) fn about(self, subject: &'a str) -> Self {
        Self { subject, ..self }
    }

    pub(in crate::pages) fn set(self) -> Self {
        Self {
            is_set: true,
            ..self
        }
    }
}

impl Render for Tick<'_> {
    fn render(&self) -> Markup {
        html! {
            label {
                input type="checkbox" name=(self.name) value=(self.value) checked[self.is_set]
                    aria-label={ "Select " (self.subject) };
            }
        }
    }
}
