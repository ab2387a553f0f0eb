//! The file from which Thunderbird and other mail programs read their settings (autoconfig).

use axum::Router;
use axum::http::header;
use axum::routing::get;
use maud::{Markup, PreEscaped, html};

use super::client_settings::{ClientPort, ClientSettings, PortSecurity};

/// The paths at `autoconfig.DOMAIN` and at the domain itself.
const PATHS: [&str; 2] = [
    "/mail/config-v1.1.xml",
    "/.well-known/autoconfig/mail/config-v1.1.xml",
];

/// The routes; none if there is no port to fetch mail or none for submission.
///
/// The mail program fills in address and domain. So the file is the same for every request: it
/// shows neither accounts nor domains, and needs no store.
pub(super) fn routes(settings: &ClientSettings) -> Router {
    let has_incoming = !settings.imap.is_empty() || !settings.pop3.is_empty();
    if !has_incoming || settings.submission.is_empty() {
        return Router::new();
    }
    let kind = [(header::CONTENT_TYPE, "application/xml; charset=utf-8")];
    let file = get((kind, settings.autoconfig().into_string()));
    let add = |router: Router, path| router.route(path, file.clone());
    PATHS.into_iter().fold(Router::new(), add)
}

impl ClientSettings {
    /// Mail programs take the first server of each kind that they support.
    fn autoconfig(&self) -> Markup {
        html! {
            (PreEscaped(r#"<?xml version="1.0" encoding="UTF-8"?>"#))
            clientConfig version="1.1" {
                emailProvider id=(self.hostname.canonical()) {
                    domain { "%EMAILDOMAIN%" }
                    displayName { "%EMAILDOMAIN%" }
                    @for port in &self.imap {
                        incomingServer type="imap" { (self.server_elements(*port)) }
                    }
                    @for port in &self.pop3 {
                        incomingServer type="pop3" { (self.server_elements(*port)) }
                    }
                    @for port in &self.submission {
                        outgoingServer type="smtp" { (self.server_elements(*port)) }
                    }
                }
            }
        }
    }

    fn server_elements(&self, port: ClientPort) -> Markup {
        let socket_type = match port.security {
            PortSecurity::ImplicitTls => "SSL",
            PortSecurity::StartTls => "STARTTLS",
        };
        html! {
            hostname { (self.hostname.canonical()) }
            port { (port.number) }
            socketType { (socket_type) }
            username { "%EMAILADDRESS%" }
            authentication { "password-cleartext" }
        }
    }
}
