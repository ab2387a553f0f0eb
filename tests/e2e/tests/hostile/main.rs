//! Attacks the real binary with a tenth of the connections of `cargo lab bench hostile`, which also
//! measures times. A normal client must be served meanwhile, and nothing of the attackers may
//! remain afterwards.

use std::time::Duration;

use cassmail_testbed::{ACCOUNTS, Options, PASSWORD, Port, Server, run, settings};

/// The time of each scene, and until the server notices that its clients have left.
const ATTACK_TIMEOUT: Duration = Duration::from_mins(10);

#[test]
fn a_client_is_served_during_attacks_and_all_resources_are_released() {
    let server = Server::start(Options {
        plaintext: true,
        ..Options::default()
    });
    let [neighbour, victims @ ..] = ACCOUNTS.map(|name| format!("{name}@example.org"));
    let address = |port| format!("127.0.0.1:{}", server.port(port));
    let mut attack = settings::generator();
    attack
        .arg("hostile")
        .args(["--smtp", &address(Port::Mx), "--pop3", &address(Port::Pop3)])
        .args(["--readings", &address(Port::Admin)])
        .args(["--neighbour", &neighbour, "--victims", &victims.join(",")])
        .args(["--password", PASSWORD])
        .args(["--pid", &server.process().id().to_string()])
        .args(["--strength", "10", "--seconds", "2"]);
    // The exit code says whether the normal client was served and nothing remained.
    run(&mut attack, b"", ATTACK_TIMEOUT).assert_success();
    server.terminate();
    server.wait_until_ended();
}
