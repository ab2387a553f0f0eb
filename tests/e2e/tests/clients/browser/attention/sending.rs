//! The items about mail for other servers.

use std::net::{Ipv4Addr, TcpListener};
use std::time::Duration;

use cassmail_skip::skip;
use cassmail_testbed::{Record, faketime};

use super::clinic;
use crate::browser::content::ANN;
use crate::browser::next_server::{NextServer, SMTP_PORT};
use crate::browser::site::{ADMINISTRATOR, Site};
use crate::skip::present_if;

/// Sends a message, and waits until the other server has deferred it.
fn queue_a_message(site: &Site) {
    site.submit(ANN, &["office@busy.example"]);
    site.open_until("/queue", "452 4.2.2");
}

#[track_caller]
fn wait_until_all_is_sent(site: &Site) {
    site.wait_until("the queue is empty", || site.run("queue list").is_empty());
}

#[test]
#[ignore = "takes long"]
fn an_account_that_may_not_send_is_let_send_again() {
    let Some(site) = clinic() else { return };
    let unknown: Vec<_> = (0..20)
        .map(|number| format!("unknown{number}@far.example"))
        .collect();
    site.submit(ANN, &unknown.iter().map(String::as_str).collect::<Vec<_>>());
    let item = site.see("held_senders", ANN);
    site.press(&item, "Let it send again");
    site.see_gone(&item);
    site.submit(ANN, &["m.rossi@far.example"]);
}

#[test]
#[ignore = "takes long"]
fn held_mail_is_released() {
    let Some(site) = clinic() else { return };
    queue_a_message(&site);
    site.run("queue hold --all --yes");
    site.next_server.accept_all();
    let item = site.see("held_mail", "");
    site.press(&item, "Review");
    site.browser.choose("Select all that match");
    site.browser.follow("Release");
    site.browser.follow("Release 1");
    site.see_gone(&item);
    wait_until_all_is_sent(&site);
}

#[test]
#[ignore = "takes long"]
fn mail_that_has_waited_for_hours_is_sent_now() {
    let has_faketime = present_if("libfaketime", faketime().is_some());
    let Some(mut site) = has_faketime.then(clinic).flatten() else {
        return;
    };
    queue_a_message(&site);
    site.server.start_again_after(Duration::from_hours(5));
    site.wait_until("it is tried again", || site.next_server.deferred() > 1);
    site.next_server.accept_all();
    site.log_in(ADMINISTRATOR);
    let item = site.see("delayed_mail", "");
    site.press(&item, "Send now");
    site.browser.follow("Send 1");
    site.see_gone(&item);
    wait_until_all_is_sent(&site);
}

#[test]
#[ignore = "takes long"]
fn a_configuration_that_holds_all_mail_is_shown_until_it_is_changed() {
    let Some(mut site) = clinic() else { return };
    site.configure("mode = \"on\"", "mode = \"hold\"");
    site.restart();
    site.submit(ANN, &["m.rossi@far.example"]);
    let item = site.see("outbound_held", "");
    site.press(&item, "Show");
    site.browser.assert_says("m.rossi@far.example");
    site.configure("mode = \"hold\"", "mode = \"on\"");
    site.restart();
    site.see_gone(&item);
    wait_until_all_is_sent(&site);
}

/// The server says so only after ten minutes without an answer from five networks.
#[test]
#[ignore = "takes long"]
fn mail_is_sent_now_when_other_servers_can_be_reached_again() {
    let Some(mut site) = clinic() else { return };
    site.server.shorten_periods(60);
    site.log_in(ADMINISTRATOR);

    let addresses = [1, 2, 3, 4, 5].map(|network| (Ipv4Addr::new(127, network, 35, 1), SMTP_PORT));
    // Nobody else may listen there.
    if addresses
        .iter()
        .any(|address| TcpListener::bind(address).is_err())
    {
        return skip("port 25 cannot be used");
    }
    for (number, (address, _)) in addresses.iter().enumerate() {
        let domain = format!("closed{number}.example").leak();
        site.names.add(domain, Record::Address(*address));
        site.submit(ANN, &[&format!("office@{domain}")]);
    }
    site.wait_for_up_to(Duration::from_mins(5), "the server is cut off", || {
        site.server.log().contains("no other server can be reached")
    });
    let item = site.see("outbound_unreachable", "");
    for address in addresses {
        NextServer::listen(address);
    }
    site.press(&item, "Send now");
    site.browser.follow("Send 5");
    site.see_gone(&item);
    wait_until_all_is_sent(&site);
}
