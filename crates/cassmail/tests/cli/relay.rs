//! `relay`.

use crate::directory::{ALONE, CommandTarget, on_each_way};
use crate::run::run;

const BOB: &str = "bob@here.example";

on_each_way!(a_relay_follows_its_account_and_ends_with_it);

fn a_relay_follows_its_account_and_ends_with_it(target: CommandTarget) {
    let server = target.furnished();
    let set = server.run(&["relay", "set", "--network", "192.0.2.0/24", BOB]);
    assert_eq!(
        set.done(),
        "network 192.0.2.0/24 sends as bob@here.example\n"
    );
    server.run(&["relay", "set", "--user", "root", BOB]).done();
    let refused = server.run(&["relay", "set", "--network", "0.0.0.0/0", BOB]);
    assert!(
        refused.error(1).contains("strangers could relay"),
        "{refused:?}"
    );

    server
        .run(&["account", "rename", BOB, "rob@here.example"])
        .done();
    assert_eq!(
        server.run(&["relay", "list"]).done(),
        "network\t192.0.2.0/24\trob@here.example\nuser\troot\trob@here.example\n"
    );
    server.run(&["relay", "remove", "--user", "root"]).done();
    let missing = server.run(&["relay", "remove", "--user", "root"]);
    assert!(
        missing.error(1).starts_with("user root has no relay"),
        "{missing:?}"
    );
    server
        .run(&["account", "remove", "rob@here.example"])
        .done();
    assert_eq!(server.run(&["relay", "list"]).done(), "");
}

#[test]
fn relays_are_copied_with_their_store() {
    let server = ALONE.furnished();
    server
        .run(&["relay", "set", "--network", "192.0.2.7", BOB])
        .done();
    let [from, to] = ["data", "copy"].map(|name| server.path(name).display().to_string());
    let stores = [from, to.clone()].map(|folder| format!("embedded:{folder}"));
    run(&["copy", "--from", &stores[0], "--to", &stores[1]]).done();
    let listed = run(&["relay", "list", "--data", &to]);
    assert_eq!(listed.done(), "network\t192.0.2.7/32\tbob@here.example\n");
}
