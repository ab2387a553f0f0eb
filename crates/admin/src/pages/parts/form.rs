//! A form that changes something. After a refusal it has what was typed, and the problem at its
//! field.

use axum::http::StatusCode;
use maud::{Markup, Render, html};

use super::sentence;
use crate::pages::frame::{CONFIRMED, FORM_TOKEN, PAGE, PageUser, Refusal, TAG, Typed};

/// A form, to which fields are added in their order.
#[must_use]
pub(in crate::pages) struct Form<'a> {
    action: String,
    refusal: Option<&'a Refusal>,
    parts: Vec<Markup>,
    has_fields: bool,
    has_file: bool,
}

impl PageUser {
    pub(in crate::pages) fn form(&self, action: impl Into<String>) -> Form<'_> {
        Form::new(action.into(), self.form_token(), self.refusal.as_deref())
            .hidden(PAGE, &self.here)
    }

    /// A form that is sent to the address of its page, so that loading that shows it again.
    pub(in crate::pages) fn own_form(&self) -> Form<'_> {
        self.form(&self.here)
    }
}

impl<'a> Form<'a> {
    /// A form of the session with this token. The refusal counts if it is of this form.
    pub(in crate::pages) fn new(action: String, token: &str, refusal: Option<&'a Refusal>) -> Self {
        let path = action.split('?').next().unwrap_or_default();
        let form = Self {
            refusal: refusal.filter(|one| one.action == path),
            action,
            parts: Vec::new(),
            has_fields: false,
            has_file: false,
        };
        form.hidden(FORM_TOKEN, token)
    }

    /// Lets the change succeed only if the state is still the one with this tag. After a refusal
    /// for another reason, the typed values still belong to the earlier state.
    pub(in crate::pages) fn tag(self, tag: &str) -> Self {
        let is_stale = |one: &&Refusal| one.problem.status == StatusCode::PRECONDITION_FAILED;
        let earlier = self.refusal.filter(|one| !is_stale(one));
        let tag = earlier
            .and_then(|one| one.typed.optional(TAG))
            .unwrap_or(tag);
        self.hidden(TAG, tag)
    }

    pub(in crate::pages) fn hidden(self, name: &str, value: &str) -> Self {
        self.text(html! { input type="hidden" name=(name) value=(value); })
    }

    /// A hidden copy of what the form has shown at first, to tell what the user has changed. A
    /// value that is sent again unchanged would undo a change in another data center.
    pub(in crate::pages) fn remember(self, name: &str, value: &str) -> Self {
        let first = self
            .typed()
            .map_or(value, |typed| typed.text(name))
            .to_owned();
        self.hidden(name, &first)
    }

    /// Adds something that is no field.
    pub(in crate::pages) fn text(mut self, markup: impl Render) -> Self {
        self.parts.push(markup.render());
        self
    }

    /// Folds the last field away, unless `is_open` or a refused form is about it.
    pub(in crate::pages) fn folded(mut self, name: &str, summary: &str, is_open: bool) -> Self {
        let is_meant =
            |one: &Refusal| one.typed.is_set(name) || one.problem.field.as_deref() == Some(name);
        let is_open = is_open || self.refusal.is_some_and(is_meant);
        let field = self.parts.pop().unwrap_or_default();
        self.text(html! { details open[is_open] { summary { (summary) } (field) } })
    }

    /// Tells password managers whose password this is. The field is not sent.
    pub(in crate::pages) fn password_of(self, name: &str) -> Self {
        self.text(html! { input type="text" value=(name) autocomplete="username" readonly hidden; })
    }

    /// The box that has to be ticked for what cannot be undone.
    pub(in crate::pages) fn confirmation(mut self, text: &str) -> Self {
        let error = self.error_for(&[CONFIRMED], false);
        self.with_field(html! {
            div.field {
                label.check {
                    input type="checkbox" name=(CONFIRMED) value="yes" required
                        aria-describedby=[error.id()] autofocus[error.is_there()];
                    (text)
                }
                (error)
            }
        })
    }

    /// A form of one plain button.
    pub(in crate::pages) fn button(self, label: &str) -> Markup {
        self.finish(&html! { button { (label) } })
    }

    /// One of several equal buttons, which screen readers tell apart by `subject`.
    pub(in crate::pages) fn button_for(self, label: &str, subject: &str) -> Markup {
        self.finish(&html! { button aria-label={ (label) ": " (subject) } { (label) } })
    }

    /// Ends with the filled button of the page, and the way back.
    pub(in crate::pages) fn submit(self, label: &str, back: &str) -> Markup {
        self.with_buttons("primary", label, back)
    }

    /// Ends with a red button for what cannot be undone, and the way back.
    pub(in crate::pages) fn submit_removal(self, label: &str, back: &str) -> Markup {
        self.with_buttons("danger", label, back)
    }

    fn with_buttons(mut self, class: &str, label: &str, back: &str) -> Markup {
        self.has_fields = true;
        self.finish(&html! { div.buttons { button.(class) { (label) } a href=(back) { "Back" } } })
    }

    fn finish(self, buttons: &Markup) -> Markup {
        html! {
            form.fields[self.has_fields] method="post" action=(self.action)
                enctype=[self.has_file.then_some("multipart/form-data")] {
                @for part in &self.parts { (part) }
                (buttons)
            }
        }
    }

    pub(super) fn with_field(mut self, field: Markup) -> Self {
        self.has_fields = true;
        self.text(field)
    }

    /// Lets the form be as large as a file.
    pub(in crate::pages) fn with_file(mut self) -> Self {
        self.has_file = true;
        self
    }

    /// What was typed, if the form was refused.
    pub(super) fn typed(&self) -> Option<&Typed> {
        self.refusal.map(|one| &*one.typed)
    }

    /// The problem, if it is about one of these fields. The first field that `may_be_meant` also
    /// gets a problem of the input that names no field, such as a name that is taken.
    pub(super) fn error_for(&mut self, names: &[&str], may_be_meant: bool) -> FieldError {
        let is_first = may_be_meant && !self.has_fields;
        let text = self.refusal.and_then(|refusal| {
            let problem = &refusal.problem;
            let text = match problem.field.as_deref() {
                Some(field) if names.contains(&field) => {
                    let text = problem.detail.strip_prefix(field);
                    text.and_then(|text| text.strip_prefix(": "))
                        .unwrap_or(&problem.detail)
                }
                None if is_first && matches!(problem.status, 404 | 409 | 422) => &problem.detail,
                _ => return None,
            };
            refusal.note_shown();
            Some(sentence(text))
        });
        FieldError(text)
    }
}

/// The problem at a field, if there is one. A page has one at most.
pub(super) struct FieldError(Option<String>);

impl FieldError {
    pub(super) fn is_there(&self) -> bool {
        self.0.is_some()
    }

    /// For `aria-describedby`.
    pub(super) fn id(&self) -> Option<&'static str> {
        self.0.as_ref().map(|_| "error")
    }

    /// For `aria-invalid`.
    pub(super) fn flag(&self) -> Option<&'static str> {
        self.0.as_ref().map(|_| "true")
    }
}

impl Render for FieldError {
    fn render(&self) -> Markup {
        html! { @if let Some(text) = &self.0 { span.error #error { (text) } } }
    }
}
