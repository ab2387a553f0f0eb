//! The addresses to which cassmail may connect to deliver mail.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;

/// The networks of `outbound.allowed_networks`.
///
/// By default hosts from the DNS must have a public address, since any domain can publish an MX
/// record that names a machine behind the firewall. Hosts from the configuration may be anywhere.
#[derive(Clone, Default)]
pub struct AllowedNetworks(Option<Arc<dyn Fn(IpAddr) -> bool + Send + Sync>>);

impl AllowedNetworks {
    /// Allows the addresses for which `contains` is true, and no others.
    pub fn only(contains: impl Fn(IpAddr) -> bool + Send + Sync + 'static) -> Self {
        Self(Some(Arc::new(contains)))
    }

    /// Whether cassmail may connect to an address that comes from the DNS.
    pub fn allows_found(&self, address: IpAddr) -> bool {
        match &self.0 {
            Some(contains) => !is_mapped(address) && contains(address),
            None => is_public(address),
        }
    }

    /// Whether cassmail may connect to an address of a host that is in the configuration.
    pub fn allows_configured(&self, address: IpAddr) -> bool {
        self.0.is_none() || self.allows_found(address)
    }
}

impl fmt::Debug for AllowedNetworks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = match self.0 {
            Some(_) => "AllowedNetworks(listed)",
            None => "AllowedNetworks(public)",
        };
        f.write_str(text)
    }
}

/// Whether this is an IPv4 address in the form of an IPv6 address. Connecting to it would avoid the
/// rules for IPv4.
fn is_mapped(address: IpAddr) -> bool {
    matches!(address, IpAddr::V6(address) if address.to_ipv4_mapped().is_some())
}

/// Why nothing follows from an address of this server for which [`is_private`] holds.
pub const PRIVATE_VIEW: &str = "only a private address of this server is known here, as from \
    /etc/hosts or behind NAT; set dns.name_servers to name servers that show the public DNS";

/// Whether an address means something only on this machine or in its network. That includes
/// link-local addresses, and those of providers behind their NAT.
pub fn is_private(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(v4) => {
            v4.is_private()
                || v4.is_link_local()
                || matches!(v4.octets(), [0 | 127, ..] | [100, 64..=127, ..])
        }
        IpAddr::V6(v6) => v6.is_loopback() || v6.is_unique_local() || v6.is_unicast_link_local(),
    }
}

/// Whether a server in the internet can have this address, by the registries of special-purpose
/// addresses at IANA.
fn is_public(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => is_public_ipv4(address),
        IpAddr::V6(address) => is_public_ipv6(address),
    }
}

fn is_public_ipv4(address: Ipv4Addr) -> bool {
    let octets = address.octets();
    // Protocol assignments, documentation, former relays to IPv6, benchmarks.
    let is_special = matches!(
        octets,
        [192, 0, 0 | 2, _]
            | [192, 88, 99, _]
            | [198, 18 | 19, ..]
            | [198, 51, 100, _]
            | [203, 0, 113, _]
    );
    let is_multicast_or_reserved = matches!(octets, [224..=255, ..]);
    !(is_private(address.into()) || is_special || is_multicast_or_reserved)
}

fn is_public_ipv6(address: Ipv6Addr) -> bool {
    match address.segments() {
        // Machines without IPv4 reach it through a gateway, under these addresses.
        [0x64, 0xff9b, 0, 0, 0, 0, high, low] => {
            let bits = u32::from(high).wrapping_shl(16) | u32::from(low);
            is_public_ipv4(Ipv4Addr::from_bits(bits))
        }
        // Protocol assignments, with Teredo; 6to4, which contains IPv4 addresses; documentation.
        [0x2001, 0..=0x1ff | 0xdb8, ..] | [0x2002, ..] | [0x3fff, 0..=0xfff, ..] => false,
        // All other addresses that are assigned to machines in the internet begin like this.
        [0x2000..=0x3fff, ..] => true,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ip(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    #[test]
    fn hosts_from_the_dns_have_public_addresses() {
        let allowed = AllowedNetworks::default();
        for public in [
            "1.1.1.1",
            "9.255.255.255",
            "11.0.0.0",
            "100.63.255.255",
            "100.128.0.0",
            "172.15.255.255",
            "172.32.0.0",
            "192.0.1.1",
            "192.167.255.255",
            "198.17.255.255",
            "198.20.0.0",
            "223.255.255.255",
            "2001:200::1",
            "2001:4860:4860::8888",
            "2a00:1450::1",
            "3fff:1000::1",
            "64:ff9b::808:808",
        ] {
            assert!(allowed.allows_found(ip(public)), "{public}");
        }
        for internal in [
            "0.0.0.0",
            "10.0.0.1",
            "100.64.0.1",
            "100.127.255.255",
            "127.0.0.1",
            "127.255.255.255",
            "169.254.169.254",
            "172.16.0.1",
            "172.31.255.255",
            "192.0.0.8",
            "192.0.2.1",
            "192.88.99.1",
            "192.168.1.1",
            "198.18.0.1",
            "198.19.255.255",
            "198.51.100.1",
            "203.0.113.1",
            "224.0.0.1",
            "240.0.0.1",
            "255.255.255.255",
            "::",
            "::1",
            "::7f00:1",
            "::ffff:127.0.0.1",
            "::ffff:8.8.8.8",
            "64:ff9b::7f00:1",
            "64:ff9b::a00:1",
            "64:ff9b:1::808:808",
            "100::1",
            "2001::1",
            "2001:2::1",
            "2001:db8::1",
            "2002:7f00:1::",
            "3fff::1",
            "5f00::1",
            "fc00::1",
            "fd12:3456::1",
            "fe80::1",
            "fec0::1",
            "ff02::1",
        ] {
            assert!(!allowed.allows_found(ip(internal)), "{internal}");
            assert!(allowed.allows_configured(ip(internal)), "{internal}");
        }
    }

    #[test]
    fn listed_networks_exclude_all_others() {
        let loopback = AllowedNetworks::only(|address| address.is_loopback());
        let any_ipv6 = AllowedNetworks::only(|address| address.is_ipv6());
        for allows in [
            AllowedNetworks::allows_found,
            AllowedNetworks::allows_configured,
        ] {
            assert!(allows(&loopback, ip("127.0.0.1")));
            assert!(allows(&loopback, ip("::1")));
            assert!(!allows(&loopback, ip("1.1.1.1")));
            assert!(allows(&any_ipv6, ip("::1")));
            assert!(!allows(&any_ipv6, ip("::ffff:127.0.0.1")));
        }
    }
}
