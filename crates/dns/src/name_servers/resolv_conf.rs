//! Reads the name servers and the search list of the system in `/etc/resolv.conf`.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;

/// The port of name servers, if the file has none.
const DEFAULT_PORT: u16 = 53;

/// At most this many name servers are used, as by the system itself.
const MAX_NAME_SERVERS: usize = 3;

/// At most this many domains of the search list are tried: each costs a question.
const MAX_SEARCH_DOMAINS: usize = 6;

/// The name servers of the system. Without the file, or without servers in it, this machine is one.
pub(super) fn name_servers(resolv_conf: &Path) -> Vec<SocketAddr> {
    servers_in(&read(resolv_conf))
}

/// The name servers in the file that are left out, as they are written.
pub(super) fn unsupported_servers(resolv_conf: &Path) -> Vec<String> {
    let text = read(resolv_conf);
    let unsupported = written_servers(&text).filter(|written| address_of(written).is_none());
    unsupported.map(str::to_owned).collect()
}

/// The domains that complete a short name. The last line `search` or `domain` counts.
pub(super) fn search_list(resolv_conf: &Path) -> Vec<String> {
    let text = read(resolv_conf);
    let list = text.lines().rev().find_map(|line| {
        let mut words = line.split_whitespace();
        matches!(words.next()?, "search" | "domain").then_some(words)
    });
    let domains = list.into_iter().flatten();
    let domains = domains.take_while(|word| !word.starts_with(['#', ';']));
    let domains = domains.map(|domain| domain.trim_end_matches('.').to_owned());
    domains.take(MAX_SEARCH_DOMAINS).collect()
}

/// Whether an address can be reached only through a named interface, which the DNS library cannot
/// choose.
pub(super) fn needs_interface(address: &SocketAddr) -> bool {
    matches!(address, SocketAddr::V6(address) if address.ip().is_unicast_link_local())
}

fn read(resolv_conf: &Path) -> String {
    String::from_utf8_lossy(&fs::read(resolv_conf).unwrap_or_default()).into_owned()
}

fn written_servers(text: &str) -> impl Iterator<Item = &str> {
    text.lines().filter_map(|line| {
        let mut words = line.split_whitespace();
        let is_server = words.next() == Some("nameserver");
        words.next().filter(|_| is_server)
    })
}

fn address_of(written: &str) -> Option<SocketAddr> {
    let with_port = written.parse().ok();
    let address = with_port.or_else(|| Some(SocketAddr::new(written.parse().ok()?, DEFAULT_PORT)));
    address.filter(|address| !needs_interface(address))
}

fn servers_in(text: &str) -> Vec<SocketAddr> {
    let servers = written_servers(text).filter_map(address_of);
    let servers = servers.take(MAX_NAME_SERVERS);
    let servers: Vec<SocketAddr> = servers.collect();
    if servers.is_empty() {
        return vec![SocketAddr::new(Ipv4Addr::LOCALHOST.into(), DEFAULT_PORT)];
    }
    servers
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn servers(text: &str) -> Vec<String> {
        servers_in(text).iter().map(ToString::to_string).collect()
    }

    #[test]
    fn the_first_three_name_servers_are_used() {
        let text = "; written by hand\nsearch x\noptions rotate\n nameserver  192.0.2.1 # first\n\
            nameserver ::1\n#nameserver 192.0.2.9\nnameserver fe80::1%eth0\nnameserver\n\
            nameserver 192.0.2.2:5353\nnameserver 192.0.2.3\n";
        assert_eq!(
            servers(text),
            ["192.0.2.1:53", "[::1]:53", "192.0.2.2:5353"]
        );
    }

    #[test]
    fn without_name_servers_this_machine_is_asked() {
        assert_eq!(servers("search x"), ["127.0.0.1:53"]);
        let folder = tempfile::tempdir().unwrap();
        assert_eq!(name_servers(&folder.path().join("none")), servers_in(""));
    }

    #[test]
    fn servers_that_are_left_out_are_named() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let text = "nameserver fe80::53%lo\nnameserver ::1\nnameserver fe80::1\nnameserver ns\n";
        fs::write(&file, text).unwrap();
        let unsupported = unsupported_servers(file.path());
        assert_eq!(unsupported, ["fe80::53%lo", "fe80::1", "ns"]);
        assert_eq!(servers(text), ["[::1]:53"]);
    }

    proptest! {
        #[test]
        fn any_text_is_read(text in prop::collection::vec(any::<char>(), 0..32)) {
            let text = format!("nameserver {} x", String::from_iter(text));
            prop_assert!(!servers_in(&text).is_empty());
        }
    }
}
