//! Mail programs find a new server by themselves.

use std::time::Duration;

use cassmail_skip::skip;
use cassmail_testbed::{Wait, layers};

use crate::machine::DebianMachine;
use crate::setup::SETUP;
use crate::thunderbird::Thunderbird;

/// Publishes the records that the server proposes, and orders the certificate for one of them.
const PUBLISH_RECORDS: &str = "
cassmail domain records clinic.example --zone >> /run/internet/root.zone
knotc --config /run/internet/knot.conf --blocking --force zone-reload .
cassmail certificate renew autoconfig.clinic.example";

#[test]
fn thunderbird_configures_itself_for_imap_and_finds_its_message_in_sent() {
    let Some(layers) = layers("thunderbird") else {
        return skip("thunderbird is not installed");
    };
    let Some(machine) = DebianMachine::on_the_internet() else {
        return;
    };
    machine.publish_name();
    machine.install();
    machine.typed(&format!("{SETUP} --accept-acme-terms\n{PUBLISH_RECORDS}"));
    Wait::up_to(Duration::from_mins(2)).until("autoconfig has its certificate", || {
        let fetch = "curl --silent https://autoconfig.clinic.example/mail/config-v1.1.xml";
        machine.run(fetch).status.success()
    });

    let folder = tempfile::tempdir().unwrap();
    let mut thunderbird = Thunderbird::new(layers, folder.path());
    thunderbird.enclosure.connect_to(&machine);
    thunderbird
        .enclosure
        .write("/etc/resolv.conf", &machine.typed("cat /etc/resolv.conf"));
    let authority = machine.typed("cat /run/internet/root.pem");
    let steps = ["send Rota", "count-sent", "open"];
    let counts = thunderbird.sets_up("ann@clinic.example", "three blue trams", &authority, &steps);

    assert_eq!(counts[1..], [1, 1]);
    let sent = machine.typed("cassmail mailbox list ann@clinic.example --folder Sent");
    assert_eq!(sent.lines().count(), 1);
}
