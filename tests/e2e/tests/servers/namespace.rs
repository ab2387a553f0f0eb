//! Runs a test in a network namespace that has the addresses of the scripted hosts, and no way out.

use std::process::Command;
use std::time::Duration;

use cassmail_testbed::{run, say, settings};

const TEST_TIMEOUT: Duration = Duration::from_mins(20);

/// Creates the networks that `cassmail_sending_cases::Reach` names, and runs its arguments. Hosts
/// that listen or refuse are local. Packets for silent hosts leave by an interface whose other end
/// drops them.
const NETWORK: &str = r#"
ip link set lo up
ip route add local 198.18.0.0/16 dev lo
ip route add local 2001:db8::/48 dev lo
echo 1 > /proc/sys/net/ipv6/ip_nonlocal_bind
ip link add void arp off up type veth peer name drain
ip link set drain up
ip address add 192.0.2.1/32 dev void
ip address add 2001:db8:ffff::1/128 dev void nodad
ip route add 198.19.0.0/17 dev void
ip route add 2001:db8:1::/48 dev void
exec "$@"
"#;

/// Runs the body of the current test. A thread cannot change its network without `unsafe`,
/// so the test program starts itself again in a new one.
pub(crate) fn in_own_network(body: impl FnOnce()) {
    if settings::has_own_network() {
        return body();
    }
    let thread = std::thread::current();
    let test = thread.name().expect("the thread of a test has its name");
    let program = std::env::current_exe().expect("tests know where they are");
    let mut command = Command::new("setpriv");
    command.args(["--pdeathsig", "KILL", "--", "unshare", "--net", "--"]);
    command.args(["sh", "-euc", NETWORK, "network"]);
    command.arg(program).args([test, "--exact", "--nocapture"]);
    // No cluster can be reached from there.
    command.env_remove("CASSMAIL_STORE");
    command.env(settings::OWN_NETWORK, "1");
    let result = run(&mut command, b"", TEST_TIMEOUT).assert_success();
    let summary = result.text();
    assert!(summary.contains(" 1 passed;"), "{test}: {summary}");
    result.stderr.lines().for_each(say);
}
