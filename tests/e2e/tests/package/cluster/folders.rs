//! What the files of Cassandra show of mail in folders.

use std::fs;

use super::site::{SETUP_PAGE, Site, nodes_folder};
use crate::encryption::{kinds_in, new_prefix, prepare_markers};

/// The kinds of `file_mail.py`, in alphabetical order.
const KINDS: &str = "copied deleted draft expunged large moved";

/// Returns the beginning of the markers.
fn file_mail(site: &Site) -> String {
    let prefix = new_prefix(site);
    site.typed(&format!(
        "python3 /run/file_mail.py bob@clinic.example {prefix}"
    ));
    prefix
}

#[test]
fn no_file_shows_filed_mail_that_is_encrypted_or_whose_account_was_reclaimed() {
    let Some(site) = Site::start("1x1") else {
        return;
    };
    site.follow(SETUP_PAGE, "The first server");
    prepare_markers(&site);
    fs::write(site.file("/run/file_mail.py"), include_str!("file_mail.py")).unwrap();

    site.typed("cassmail encryption use $(cassmail encryption status | cut -f 1)");
    let encrypted = file_mail(&site);
    site.typed("cassmail encryption use none");
    let clear = file_mail(&site);

    // Compactions would remove files during a search.
    site.typed("nodetool disableautocompaction; nodetool flush");
    let node = format!("{}/node1", nodes_folder());
    let tables = format!("{node}/data/cassmail");
    let files = format!("{tables} {node}/commitlog");
    let summaries = format!("{tables}/mbox_summary-*");
    assert_eq!(kinds_in(&site, &clear, &files), KINDS);
    assert!(kinds_in(&site, &clear, &summaries).contains("draft"));
    assert_eq!(kinds_in(&site, &encrypted, &files), "");

    site.typed("cassmail account remove bob@clinic.example --yes");
    site.typed("cassmail-cassandra reclaim");
    assert_eq!(kinds_in(&site, &clear, &tables), "");

    // Cassandra closes the newest file of its commit log only when it is full, or the node stops.
    site.typed("nodetool drain");
    assert_eq!(kinds_in(&site, &clear, &files), "");
}
