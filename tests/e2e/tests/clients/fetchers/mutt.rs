//! mutt as a reader, controlled by keys in its own terminal.

use std::path::{Path, PathBuf};

use cassmail_testbed::{Maildrop, PASSWORD, Port};

use super::Fetcher;
use crate::endpoint::{ClientRun, TlsMode, with_crlf};

/// mutt stores each message that it opens in its cache, unchanged but for line ends. A pipe to
/// `/dev/null` makes it open all of them.
pub(super) struct Mutt;

impl Fetcher for Mutt {
    const NAME: &'static str = "mutt";

    fn fetch(client: &ClientRun<'_>) -> Vec<Vec<u8>> {
        let cache = client.home.join("cache");
        std::fs::create_dir(&cache).expect("a temporary folder");
        client.press(&config(client));
        let cached = cached(&cache);
        identifiers(client)
            .iter()
            .map(|name| std::fs::read(cached.join(name)).expect("mutt opened every message"))
            .map(|message| with_crlf(&message))
            .collect()
    }
}

/// The cache has one folder, named after the server and the account.
fn cached(cache: &Path) -> PathBuf {
    let mut folders = std::fs::read_dir(cache).expect("a writable folder");
    folders
        .next()
        .expect("mutt keeps a cache")
        .expect("a writable folder")
        .path()
}

fn identifiers(client: &ClientRun<'_>) -> Vec<String> {
    let maildrop =
        Maildrop::open_under_tls(client.server.port(Port::Pop3s), client.endpoint.account);
    maildrop
        .and_then(|mut maildrop| maildrop.identifiers())
        .expect("lists")
}

fn config(client: &ClientRun<'_>) -> String {
    let scheme = if client.endpoint.tls == TlsMode::Implicit {
        "pops"
    } else {
        "pop"
    };
    let starttls = if client.endpoint.tls == TlsMode::Upgrade {
        "yes"
    } else {
        "no"
    };
    let home = client.home.display();
    format!(
        "set spoolfile = \"{scheme}://{}%40example.org@127.0.0.1:{}/\"\n\
         set pop_pass = \"{PASSWORD}\"\n\
         set message_cachedir = \"{home}/cache\"\nset ssl_starttls = {starttls}\n\
         set ssl_force_tls = {starttls}\nset ssl_verify_host = no\nset ssl_verify_dates = no\n\
         set certificate_file = \"{}\"\nset folder = \"{home}\"\n\
         set sort = mailbox-order\nset pop_delete = no\nset quit = yes\nset delete = no\n\
         set sleep_time = 0\n\
         set pipe_split = yes\nset pipe_decode = no\nset wait_key = no\n\
         push \"<tag-pattern>~A<enter><tag-prefix><pipe-message>cat > /dev/null<enter><exit>\"\n",
        client.endpoint.account,
        client.port(),
        client.certificate().display(),
    )
}
