//! Writes the text of a new server's configuration file.

use std::fmt::Write as _;
use std::path::Path;

use cassmail_config::Listener;
use cassmail_service::administration::accounts::ADVISED_PASSWORD_LENGTH;

use super::acme::{Authority, PORTS};
use super::imap;
use super::questions::NewServer;

/// The data folder of a new server.
pub(super) const DATA_FOLDER: &str = "/var/lib/cassmail/cassmail-data";

/// The address families of this machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Families {
    Both,
    /// The default listeners would not start, since the system has no IPv6.
    OnlyIpv4,
}

impl Families {
    pub(super) fn of_this_machine() -> Self {
        if Path::new("/proc/net/if_inet6").exists() {
            Self::Both
        } else {
            Self::OnlyIpv4
        }
    }
}

/// What the store holds before this server is set up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Installation {
    New,
    /// Other servers serve this number of domains.
    Joined {
        domains: usize,
    },
}

impl Installation {
    /// Whether the postmaster gets the notices. One of several domains may be that of a customer,
    /// and notices name the accounts of all.
    pub(super) fn notifies_postmaster(self) -> bool {
        matches!(self, Self::New | Self::Joined { domains: 1 })
    }

    /// The lines about SCRAM. The clients of other servers may rely on its announcement.
    fn scram_lines(self) -> &'static str {
        match self {
            Self::New => {
                "# Clients that choose SCRAM would be refused after an import of password hashes.\n\
                 announce_scram = false"
            }
            Self::Joined { .. } => "# If the other servers set announce_scram, copy it to here.",
        }
    }
}

/// The text of the file. `listeners` are the default ones, `store` has the lines for the store.
pub(super) fn text(
    server: &NewServer,
    [chain, key]: [&Path; 2],
    families: Families,
    listeners: &[Listener],
    store: &str,
    installation: Installation,
) -> String {
    let NewServer {
        domain, hostname, ..
    } = server;
    let (chain, key) = (chain.display(), key.display());
    let notified = if installation.notifies_postmaster() {
        format!("\"postmaster@{domain}\"")
    } else {
        String::new()
    };
    let scram = installation.scram_lines();
    let serves_imap = imap::is_among(listeners);

    let mut text = format!(
        "# The configuration of cassmail, written by cassmail setup.\n\
         #\n\
         # It has only what differs from the defaults. All settings, with explanations:\n\
         #     cassmail config default\n\
         # After a change:\n\
         #     sudo cassmail config check && sudo systemctl restart cassmail\n\
         \n\
         # The name of this server. Other servers and mail programs see it, and the certificate\n\
         # must have it.\n\
         hostname = \"{hostname}\"\n\
         \n\
         # Users of this domain may log in with the part of their address before the @.\n\
         default_domain = \"{domain}\"\n\
         \n\
         # The mail and the accounts, unless they are on Cassandra.\n\
         data_dir = \"{DATA_FOLDER}\"\n\
         \n\
         [imap]\n\
         # Mail programs keep their mail and folders on the server, on the ports 993 and 143.\n\
         enabled = {serves_imap}\n\
         \n\
         [inbound]\n\
         # Forged mail is marked; the most doubtful mail is greylisted or refused.\n\
         mode = \"enforce\"\n\
         \n\
         [notices]\n\
         # Who is told of problems. Add an address at another server, too. To try it:\n\
         #     sudo cassmail status --test-notice\n\
         to = [{notified}]\n\
         # Users are told when their mailbox is nearly full.\n\
         quota_warning = true\n\
         \n\
         [login]\n\
         # Shorter passwords are refused, also in imports and by the API.\n\
         min_password_length = {ADVISED_PASSWORD_LENGTH}\n\
         {scram}\n\
         {store}\n\
         [tls]\n\
         # After each renewal by certbot, a hook of the package replaces both files.\n\
         certificate = \"{chain}\"\n\
         key = \"{key}\"\n"
    );
    if families == Families::OnlyIpv4 {
        text.push_str(
            "\n# The default listeners, without IPv6, which this machine does not have.\n",
        );
        for listener in listeners {
            let addresses = listener.addresses.iter().filter(|one| one.is_ipv4());
            let addresses: Vec<String> = addresses.map(|one| format!("\"{one}\"")).collect();
            // The default listeners have the names of their roles. Writing to a string cannot fail.
            let _ = write!(
                text,
                "[[listener]]\nname = \"{name}\"\nrole = \"{name}\"\naddresses = [{}]\n",
                addresses.join(", "),
                name = listener.name
            );
        }
    }
    text
}

/// The tables with which the server orders its certificates.
pub(super) fn ordering(authority: &Authority, families: Families) -> String {
    let [in_clear, with_tls] = PORTS.map(|port| match families {
        Families::Both => format!("[\"0.0.0.0:{port}\", \"[::]:{port}\"]"),
        Families::OnlyIpv4 => format!("[\"0.0.0.0:{port}\"]"),
    });
    let directory = match authority {
        Authority::LetsEncrypt => String::new(),
        // A string of JSON is one of TOML, too.
        Authority::Other(url) => format!("directory = {}\n", serde_json::json!(url)),
    };
    format!(
        "\n[tls.acme]\n\
         # The server orders and renews its certificates. They take the place of a self-signed\n\
         # one above.\n\
         accept_terms = true\n\
         {directory}\n\
         [web]\n\
         # The page for users, and the settings for mail programs.\n\
         listen = {with_tls}\n\
         # Here the authority verifies the names of this server.\n\
         listen_in_clear = {in_clear}\n"
    )
}

#[cfg(test)]
mod tests {
    use cassmail_config::load;

    use super::*;

    fn written(families: Families, more: &str) -> cassmail_config::Loaded {
        written_for(Installation::New, families, more)
    }

    fn written_for(
        installation: Installation,
        families: Families,
        more: &str,
    ) -> cassmail_config::Loaded {
        let server = NewServer {
            domain: "b\u{fc}cher.example".parse().unwrap(),
            hostname: "mail.xn--bcher-kva.example".parse().unwrap(),
            account: "ann@b\u{fc}cher.example".parse().unwrap(),
        };
        let files = ["/etc/cassmail/a.pem", "/etc/cassmail/b.pem"].map(Path::new);
        let defaults = imap::listeners(true).unwrap();
        let text = text(&server, files, families, &defaults, "", installation) + more;
        load(Some(("cassmail.toml", &text)), []).unwrap()
    }

    #[test]
    fn the_file_has_the_answers_and_is_valid() {
        let loaded = written(Families::Both, "");
        cassmail_config::check(&loaded).unwrap();
        let identity = &loaded.settings.identity;
        let domain = identity.default_domain.as_ref().unwrap();
        assert_eq!(domain.as_str(), "b\u{fc}cher.example");
        assert_eq!(identity.data_dir, Path::new(DATA_FOLDER));
        assert_eq!(loaded.settings.login.min_password_length, Some(8));
        let notices = &loaded.settings.notices;
        assert_eq!(
            notices.to,
            ["postmaster@b\u{fc}cher.example".parse().unwrap()]
        );
        assert!(notices.quota_warning);
        let key = loaded.settings.tls.key.as_deref();
        assert_eq!(key, Some(Path::new("/etc/cassmail/b.pem")));
        assert!(loaded.settings.imap.enabled);
        assert_eq!(loaded.settings.listeners, imap::listeners(true).unwrap());
    }

    #[test]
    fn only_a_new_installation_hides_scram() {
        for (installation, is_announced) in [
            (Installation::New, false),
            (Installation::Joined { domains: 1 }, true),
        ] {
            let login = written_for(installation, Families::Both, "").settings.login;
            assert!(login.scram);
            assert_eq!(login.announce_scram, is_announced);
        }
    }

    #[test]
    fn a_server_that_orders_certificates_has_both_web_ports() {
        let url = "https://ca.example/directory";
        for (families, count) in [(Families::Both, 2), (Families::OnlyIpv4, 1)] {
            let more = ordering(&Authority::Other(url.to_owned()), families);
            let loaded = written(families, &more);
            cassmail_config::check(&loaded).unwrap();
            let cassmail_config::Settings { acme, web, .. } = loaded.settings;
            assert!(acme.accept_terms && acme.directory == url);
            assert_eq!((web.listen.len(), web.listen[0].port()), (count, 443));
            assert_eq!(web.listen_in_clear[0].port(), 80);
        }
    }

    #[test]
    fn without_ipv6_the_default_listeners_have_their_ipv4_addresses() {
        let loaded = written(Families::OnlyIpv4, "");
        cassmail_config::check(&loaded).unwrap();
        let mut expected = imap::listeners(true).unwrap();
        for listener in &mut expected {
            listener.addresses.retain(std::net::SocketAddr::is_ipv4);
        }
        assert_eq!(loaded.settings.listeners, expected);
    }
}
