//! The configuration profile with which Apple's devices set up an account.

use cassmail_mail::Address;
use maud::{Markup, PreEscaped, Render, html};
use sha2::{Digest as _, Sha256};

use super::client_settings::{ClientPort, ClientSettings};

/// The media type by which Apple's devices recognize a profile. Its file name ends with
/// `.mobileconfig`.
pub(crate) const APPLE_PROFILE_TYPE: &str = "application/x-apple-aspen-config";

const PROLOG: PreEscaped<&str> = PreEscaped(concat!(
    r#"<?xml version="1.0" encoding="UTF-8"?>"#,
    r#"<!DOCTYPE plist PUBLIC "-//Apple//DTD PLIST 1.0//EN" "#,
    r#""http://www.apple.com/DTDs/PropertyList-1.0.dtd">"#,
));

const TRUE: PreEscaped<&str> = PreEscaped("<true/>");

impl ClientSettings {
    /// The profile for an account, with IMAP if that is served; none if there is no port to fetch
    /// mail or none for submission. It has no password: the device asks for it.
    pub fn apple_profile(&self, address: &Address) -> Option<String> {
        let (account_type, incoming) = match self.imap.first() {
            Some(imap) => ("EmailTypeIMAP", imap),
            None => ("EmailTypePOP", self.pop3.first()?),
        };
        let submission = self.submission.first()?;
        let address = address.to_string();
        let profile = html! {
            (PROLOG)
            plist version="1.0" { dict {
                (self.payload_keys("Configuration", &address))
                key { "PayloadContent" }
                array { dict {
                    (self.payload_keys("com.apple.mail.managed", &address))
                    (text("EmailAccountType", account_type))
                    (text("EmailAccountDescription", &address))
                    (text("EmailAddress", &address))
                    (self.server_keys("Incoming", *incoming, &address))
                    (self.server_keys("Outgoing", *submission, &address))
                    key { "OutgoingPasswordSameAsIncomingPassword" } (TRUE)
                } }
            } }
        };
        Some(profile.into_string())
    }

    /// The keys that every payload has. Its identifier is the same at each download, so that a new
    /// profile replaces the one that is installed. One for IMAP must not replace one for POP3,
    /// whose mail may exist only on the device.
    fn payload_keys(&self, kind: &str, address: &str) -> Markup {
        let hostname = self.hostname.canonical();
        let protocol = if self.imap.is_empty() { "" } else { " imap" };
        let uuid = uuid_of(&format!("{kind} {hostname} {address}{protocol}"));
        html! {
            (text("PayloadType", kind))
            key { "PayloadVersion" } integer { "1" }
            (text("PayloadIdentifier", format!("cassmail.{uuid}")))
            (text("PayloadUUID", uuid))
            (text("PayloadDisplayName", address))
        }
    }

    /// Apple has one switch for both kinds of TLS.
    fn server_keys(&self, direction: &str, port: ClientPort, address: &str) -> Markup {
        let name = |key| format!("{direction}MailServer{key}");
        html! {
            (text(&name("HostName"), self.hostname.canonical().as_str()))
            key { (name("PortNumber")) } integer { (port.number) }
            key { (name("UseSSL")) } (TRUE)
            (text(&name("Authentication"), "EmailAuthPassword"))
            (text(&name("Username"), address))
        }
    }
}

fn text(key: &str, value: impl Render) -> Markup {
    html! { key { (key) } string { (value) } }
}

/// A UUID of version 8 from the hash of a name (RFC 9562 5.8).
fn uuid_of(name: &str) -> String {
    let mut bytes = Sha256::digest(name);
    bytes[6] = bytes[6] & 0x0f | 0x80;
    bytes[8] = bytes[8] & 0x3f | 0x80;
    let hex = |group: &[u8]| {
        let number = group
            .iter()
            .fold(0, |all, &byte| all << 8 | u64::from(byte));
        format!("{number:0width$X}", width = 2 * group.len())
    };
    let groups = [0..4, 4..6, 6..8, 8..10, 10..16];
    groups.map(|group| hex(&bytes[group])).join("-")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn profile(address: &str) -> String {
        let settings = ClientSettings::for_tests();
        settings.apple_profile(&address.parse().unwrap()).unwrap()
    }

    #[test]
    fn a_profile_has_the_best_ports_and_no_password() {
        let profile = profile("ann@here.example");
        for part in [
            "<key>EmailAccountType</key><string>EmailTypeIMAP</string>",
            "<key>IncomingMailServerHostName</key><string>mx.here.example</string>",
            "<key>IncomingMailServerPortNumber</key><integer>993</integer>",
            "<key>OutgoingMailServerPortNumber</key><integer>465</integer>",
            "<key>OutgoingMailServerUseSSL</key><true/>",
            "<key>OutgoingMailServerUsername</key><string>ann@here.example</string>",
        ] {
            assert!(profile.contains(part), "{part} in {profile}");
        }
        assert!(!profile.contains("<key>IncomingPassword</key>"));
    }

    #[test]
    fn a_profile_for_imap_does_not_replace_one_for_pop3() {
        let mut settings = ClientSettings::for_tests();
        settings.imap.clear();
        let address = "ann@here.example";
        let for_pop3 = settings.apple_profile(&address.parse().unwrap()).unwrap();
        assert!(for_pop3.contains("EmailTypePOP") && for_pop3.contains("<integer>995<"));

        let identifier = uuid_of(&format!("Configuration mx.here.example {address}"));
        assert!(for_pop3.contains(&identifier));
        assert!(!profile(address).contains(&identifier));
    }

    #[test]
    fn an_address_stays_text() {
        let profile = profile(r#""</string>&"@here.example"#);
        let escaped = "<string>&quot;&lt;/string&gt;&amp;&quot;@here.example</string>";
        assert!(profile.contains(escaped), "{profile}");
        assert!(!profile.contains("</string>&"), "{profile}");
    }

    #[test]
    fn a_uuid_is_the_start_of_the_hash_with_version_and_variant() {
        assert_eq!(uuid_of("abc"), "BA7816BF-8F01-8FEA-8141-40DE5DAE2223");
    }

    #[test]
    fn there_is_no_profile_without_a_port_for_submission() {
        let mut settings = ClientSettings::for_tests();
        settings.submission.clear();
        let address = "ann@here.example".parse().unwrap();
        assert_eq!(settings.apple_profile(&address), None);
    }
}
