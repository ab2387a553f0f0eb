//! mutt as a reader, controlled by keys in its own terminal.

use std::path::{Path, PathBuf};

use cassmail_testbed::{Maildrop, Port};

use super::Fetcher;
use crate::endpoint::{ClientRun, with_crlf};

/// mutt stores each message that it opens in its cache, unchanged but for line ends. A pipe to
/// `/dev/null` makes it open all of them.
pub(super) struct Mutt;

impl Fetcher for Mutt {
    const NAME: &'static str = "mutt";

    fn fetch(client: &ClientRun<'_>) -> Vec<Vec<u8>> {
        let cache = client.home.join("cache");
        std::fs::create_dir(&cache).expect("a temporary folder");
        let keys = "<tag-pattern>~A<enter><tag-prefix><pipe-message>cat > /dev/null<enter><exit>";
        client.mutt_fetching(&format!(
            "set message_cachedir = \"{}\"\nset pipe_split = yes\npush \"{keys}\"\n",
            cache.display()
        ));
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
