//! What the operators of Cassandra see of encrypted mail.

use super::site::{SETUP_PAGE, Site, nodes_folder};
use crate::encryption::Markers;

#[test]
fn no_commit_log_hint_or_sstable_shows_encrypted_mail() {
    let Some(site) = Site::start("1x3") else {
        return;
    };
    site.follow(SETUP_PAGE, "The first server");

    // The other nodes keep hints for the third one. Compactions would remove files during a search.
    site.typed("lab nodetool 1 disableautocompaction; lab nodetool 3 drain; lab kill 3");
    site.wait_until_mail_flows();
    let markers = Markers::store(&site);

    let nodes = nodes_folder();
    markers.assert_hidden_in(&format!("{nodes}/node1/commitlog"));
    markers.assert_hidden_in(&format!("{nodes}/node[12]/hints"));

    site.typed("lab nodetool 1 snapshot cassmail");
    markers.assert_hidden_in(&format!("{nodes}/node1/data/cassmail"));
    markers.assert_readable_with_key("cassandra cassmail lab cql 1");
}
