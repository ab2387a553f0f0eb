//! IP networks.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::str::FromStr;

/// An IP network, such as `192.0.2.0/24` or `2001:db8::/32`. A single address is one too.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Network {
    address: IpAddr,
    prefix: u8,
}

impl Network {
    /// Networks from which only this machine can send.
    pub const LOOPBACK: [Self; 2] = [
        Self {
            address: IpAddr::V4(Ipv4Addr::new(127, 0, 0, 0)),
            prefix: 8,
        },
        Self {
            address: IpAddr::V6(Ipv6Addr::LOCALHOST),
            prefix: 128,
        },
    ];

    /// The addresses that have the first `prefix` bits of `address`; none if it has fewer bits.
    pub fn new(address: IpAddr, prefix: u8) -> Option<Self> {
        (prefix <= bits_of(address)).then_some(Self { address, prefix })
    }

    /// The address as it was given, which may have host bits.
    pub fn address(&self) -> IpAddr {
        self.address
    }

    /// The number of leading bits that all addresses of the network share.
    pub fn prefix(&self) -> u8 {
        self.prefix
    }

    /// Whether the network contains the address. IPv4 and IPv6 have no address in common.
    pub fn contains(&self, address: IpAddr) -> bool {
        let [first, last] = self.bounds();
        (first..=last).contains(&address)
    }

    /// The first and the last address.
    pub fn bounds(&self) -> [IpAddr; 2] {
        let prefix = u32::from(self.prefix);
        match self.address {
            IpAddr::V4(address) => {
                let (bits, hosts) = (address.to_bits(), u32::MAX.unbounded_shr(prefix));
                [bits & !hosts, bits | hosts].map(|bits| Ipv4Addr::from_bits(bits).into())
            }
            IpAddr::V6(address) => {
                let (bits, hosts) = (address.to_bits(), u128::MAX.unbounded_shr(prefix));
                [bits & !hosts, bits | hosts].map(|bits| Ipv6Addr::from_bits(bits).into())
            }
        }
    }
}

fn bits_of(address: IpAddr) -> u8 {
    if address.is_ipv4() { 32 } else { 128 }
}

impl FromStr for Network {
    type Err = NetworkError;

    fn from_str(text: &str) -> Result<Self, NetworkError> {
        let error = || NetworkError(text.to_owned());
        let (address, prefix) = match text.split_once('/') {
            Some((address, prefix)) => (address, Some(prefix)),
            None => (text, None),
        };
        let address: IpAddr = address.parse().map_err(|_| error())?;
        let prefix = prefix.map_or(Ok(bits_of(address)), str::parse);
        Self::new(address, prefix.map_err(|_| error())?).ok_or_else(error)
    }
}

impl fmt::Display for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.address, self.prefix)
    }
}

/// The text is no network.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("read '{0}': expected an address or a network such as 192.0.2.0/24 or 2001:db8::/32")]
pub struct NetworkError(String);

#[cfg(test)]
mod tests {
    use super::*;

    fn ip(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    #[test]
    fn networks_are_read_and_contain_their_addresses() {
        let network = |text: &str| text.parse::<Network>().unwrap();
        assert!(network("192.0.2.0/24").contains(ip("192.0.2.255")));
        assert!(!network("192.0.2.0/24").contains(ip("192.0.3.0")));
        assert!(network("0.0.0.0/0").contains(ip("203.0.113.9")));
        assert!(!network("0.0.0.0/0").contains(ip("2001:db8::1")));
        assert!(network("2001:db8::/32").contains(ip("2001:db8:ffff::1")));
        assert!(network("::/0").contains(ip("2001:db8::1")));
        assert!(network("192.0.2.7").contains(ip("192.0.2.7")));
        for bad in ["", "192.0.2.0/33", "2001:db8::/129", "host", "192.0.2.0/-1"] {
            assert!(bad.parse::<Network>().is_err(), "{bad}");
        }
    }

    #[test]
    fn a_network_begins_with_the_leading_bits_of_its_address() {
        for (address, prefix, network) in [
            ("192.0.2.7", 32, "192.0.2.7"),
            ("192.0.2.7", 24, "192.0.2.0"),
            ("192.0.2.7", 0, "0.0.0.0"),
            ("2001:db8:0:1:2::3", 64, "2001:db8:0:1::"),
            ("2001:db8:0:1:2::3", 56, "2001:db8::"),
            ("2001:db8:0:1:2::3", 128, "2001:db8:0:1:2::3"),
        ] {
            let [first, _] = Network::new(ip(address), prefix).unwrap().bounds();
            assert_eq!(first, ip(network));
        }
    }
}
