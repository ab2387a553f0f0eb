//! What the user enters in a mail program, and the profile that does it on Apple's devices.

use axum::http::{StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use maud::{Markup, html};

use super::{User, page_below_home};
use crate::pages::frame::Outcome;
use crate::pages::parts::{facts, quiet, section};
use crate::problem::Problem;
use crate::public::{APPLE_PROFILE_TYPE, ClientPort};

pub(super) async fn show(user: User) -> Outcome {
    let settings = &user.site.options.client_settings;
    let has_imap = !settings.imap.is_empty();
    let has_profile = settings.apple_profile(&user.session.address).is_some();
    page_below_home("Settings for mail programs")
        .state("Use your password or, better, an app password for each device.")
        .show(html! {
            @if has_imap {
                (section("Incoming mail (IMAP)", Ok(server(&user, &settings.imap))))
            } @else {
                (section("Incoming mail (POP3)", Ok(server(&user, &settings.pop3))))
            }
            (section("Outgoing mail (SMTP)", Ok(server(&user, &settings.submission))))
            @if has_profile { (section("iPhone, iPad and Mac", Ok(profile_offer()))) }
            @if has_imap && !settings.pop3.is_empty() {
                (section("For programs without IMAP: POP3", Ok(server(&user, &settings.pop3))))
            }
        })
}

fn server(user: &User, ports: &[ClientPort]) -> Markup {
    let Some((best, others)) = ports.split_first() else {
        return html! { p { (quiet("Ask your administrator.")) } };
    };
    let hostname = user.site.options.client_settings.hostname.canonical();
    let others: Vec<_> = others.iter().map(|port| in_words(*port)).collect();
    facts([
        ("Server", Some(html! { (hostname) })),
        ("Port", Some(html! { (in_words(*best)) })),
        (
            "If that fails",
            (!others.is_empty()).then(|| html! { (others.join(", or ")) }),
        ),
        ("User name", Some(html! { bdi { (user.address()) } })),
    ])
}

fn in_words(port: ClientPort) -> String {
    format!("{} with {}", port.number, port.security.label())
}

fn profile_offer() -> Markup {
    html! {
        p {
            "Download the profile with Safari, and install it in the settings of the device. "
            "It has these values, and asks for the password."
        }
        p { a.button href="/mail.mobileconfig" { "Download profile" } }
    }
}

pub(super) async fn apple_profile(user: User) -> Response {
    let settings = &user.site.options.client_settings;
    let Some(profile) = settings.apple_profile(&user.session.address) else {
        let text = "this server has no profile; ask your administrator for the settings";
        return user
            .site
            .problem_page(Problem::new(StatusCode::NOT_FOUND, text));
    };
    let headers = [
        (header::CONTENT_TYPE, APPLE_PROFILE_TYPE),
        (
            header::CONTENT_DISPOSITION,
            "attachment; filename=\"mail.mobileconfig\"",
        ),
    ];
    (headers, profile).into_response()
}
