//! What administrators and users both see of an account: app passwords and the vacation reply.

use cassmail_service::login_services;
use cassmail_store::directory::LoginService;
use maud::{Markup, html};

use super::{Choice, Column, Field, Form, Table, day, empty, word};
use crate::api::app_passwords::{AppPasswordInfo, NewAppPassword};
use crate::api::vacation::{VacationInfo, VacationRequest};
use crate::pages::frame::Typed;
use crate::problem::Problem;

/// What an app password for this service may do.
fn service_label(service: LoginService) -> &'static str {
    match service {
        LoginService::Pop3 => "Fetch mail by POP3",
        LoginService::Imap => "Read mail by IMAP",
        LoginService::Submission => "Send mail",
    }
}

/// The app passwords of an account; `removal` makes the form that removes one.
pub(in crate::pages) fn app_password_table<'a>(
    all: &[AppPasswordInfo],
    removal: impl Fn() -> Form<'a>,
) -> Markup {
    let columns = [
        Column::text("Name"),
        Column::short("May"),
        Column::short("Created").labelled(),
        Column::actions(),
    ];
    let mut table = Table::new("App passwords", columns);
    for one in all {
        let opened = one.service_set();
        let services = login_services().filter(|service| opened.contains(*service));
        let may: Vec<_> = services.map(service_label).collect();
        let remove = removal().hidden("name", &one.name);
        let remove = remove.button_for("Remove", &one.name);
        table.row([&one.name, &may.join(", "), &day(one.created_at), &remove]);
    }

    let without_imap = all.iter().filter(|app| !app.imap);
    let without_imap: Vec<_> = without_imap.map(|app| app.name.as_str()).collect();
    html! {
        (table.or(empty("No app passwords yet.", "")))
        @if !without_imap.is_empty() {
            p.quiet {
                "Not created for IMAP: " (without_imap.join(", ")) ". "
                "To use IMAP on such a device, give it a new app password."
            }
        }
    }
}

/// A password in groups, which are easier to type. What is copied has no spaces.
pub(in crate::pages) fn grouped_password(password: &str) -> Markup {
    let letters: Vec<_> = password.chars().collect();
    html! { @for group in letters.chunks(4) { span { (String::from_iter(group)) } } }
}

impl Form<'_> {
    /// The fields that [`Typed::app_password`] reads.
    pub(in crate::pages) fn app_password(self) -> Self {
        let choice = |service| Choice::new(word(service), service_label(service), true);
        let services: Vec<_> = login_services().map(choice).collect();
        self.field(Field::text("name", "Name").hint("Such as phone"))
            .any_of("services", "It may", &services)
    }

    /// The fields that [`Typed::vacation`] reads.
    pub(in crate::pages) fn vacation(self, reply: &VacationInfo) -> Self {
        let [text, from, until] =
            [&reply.text, &reply.from, &reply.until].map(|one| one.as_deref().unwrap_or_default());
        let first_day = Field::of_kind("date", "from", "From").hint("The first day, in UTC");
        self.field(Field::of_kind("textarea", "text", "Text").value(text))
            .field(first_day.value(from).optional())
            .field(Field::last_day().value(until))
    }
}

impl Typed {
    pub(in crate::pages) fn app_password(&self) -> Result<NewAppPassword, Problem> {
        let name = self.text("name").trim().to_owned();
        let services: Vec<LoginService> = self.values("services")?;
        Ok(NewAppPassword::new(name, services.into_iter().collect()))
    }

    pub(in crate::pages) fn vacation(&self) -> VacationRequest {
        VacationRequest {
            text: self.text("text").to_owned(),
            from: self.given("from"),
            until: self.given("until"),
        }
    }
}
