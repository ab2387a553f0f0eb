//! The pages of two nodes on one Cassandra.

use cassmail_testbed::{Configuration, Server};

use super::checks::{accessibility_everywhere, assert_none};
use super::content::{ANN, BEN};
use super::driver::PHONE;
use super::pictures;
use super::site::{CONFIGURATION, HOSTNAME, Site, block, deliver, is_blocked};
use crate::skip::on_a_cluster;

pub(super) const OTHER_HOSTNAME: &str = "mx2.hoster.example";

/// The number of received messages in the chart.
const RECEIVED: &str = "
    const rows = [...document.querySelectorAll('main li')].filter(row => row.querySelector('svg'));
    return rows.find(row => row.textContent.startsWith('Received')).querySelector('strong')
        .textContent;";

/// Starts a second node: in the other data center, if there is one.
pub(super) fn other_node(site: &Site) -> Server {
    let configuration = Configuration {
        hostname: OTHER_HOSTNAME,
        ..CONFIGURATION
    };
    let (first, more) = (&site.server, &site.surroundings);
    let other = first.beside(&configuration, more);
    let other = other.or_else(|| first.next_to(&configuration, more));
    other.expect("the store is on a cluster")
}

#[test]
fn the_main_pages_show_both_nodes_and_one_unblocks_who_is_blocked_on_the_other() {
    let Some(site) = on_a_cluster().then(Site::start).flatten() else {
        return;
    };
    site.write_certificate(60);
    site.run("config reload");
    let site = site.with_clinic();
    let (other, browser, mut found) = (other_node(&site), &site.browser, Vec::new());
    for node in [&site.server, &other, &other] {
        deliver(node, "m.rossi@far.example", ANN, "Hello");
    }
    site.wait_until("the chart has the mail of both nodes", || {
        site.open("/");
        browser.ask(RECEIVED) == "3"
    });
    let cassandra = cassmail_testbed::settings::cassandra()
        .contact_points
        .remove(0);
    let cassandra = cassandra.split(':').next().expect("an address");
    for path in ["/", "/nodes"] {
        site.open_until(path, OTHER_HOSTNAME);
        let shown = browser.ask_text(
            "return [...document.querySelectorAll('h2')].find(one => one.textContent === 'Cluster')
                .closest('section').innerText",
        );
        for name in ["dc1", HOSTNAME, OTHER_HOSTNAME, cassandra] {
            assert!(shown.contains(name), "{path} does not show {name}: {shown}");
        }
        found.extend(accessibility_everywhere(browser));
    }
    pictures::keep(browser, "cluster", pictures::WIDTH);

    block(&other, BEN);
    browser.resize(PHONE);
    site.open_until("/limits", BEN);
    browser.assert_says(OTHER_HOSTNAME);
    browser.follow_beside(BEN, "Unblock");
    site.wait_until("the other node accepts the login", || {
        !is_blocked(&other, BEN)
    });
    assert_none(&found);
}
