//! Relay clients: networks of devices, and users of the machine.

use std::fmt;
use std::net::Ipv6Addr;
use std::str::FromStr;

use cassmail_mail::{LocalPart, Network};

/// The shortest prefix of an IPv4 network: that of 10.0.0.0/8. More would be an open relay.
const MIN_IPV4_PREFIX: u8 = 8;

/// The shortest prefix of an IPv6 network: that of a site.
const MIN_IPV6_PREFIX: u8 = 48;

/// The first 32 bits of IPv6 addresses that stand for IPv4 addresses: mapped and compatible ones,
/// and those of NAT64. A small network of them is the whole IPv4 internet.
const EMBEDDED_IPV4: [Ipv6Addr; 2] = [
    Ipv6Addr::UNSPECIFIED,
    Ipv6Addr::new(0x64, 0xff9b, 0, 0, 0, 0, 0, 0),
];

/// A sender that does not log in.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RelayClient {
    /// All devices of a network, on listeners with the role `mx`.
    Network(RelayNetwork),
    /// The user of the machine with this name, who calls `sendmail`.
    User(LocalUser),
}

/// A network that is small enough to relay.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RelayNetwork(pub(super) Network);

/// The name of a user of the machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocalUser(pub(super) LocalPart);

/// Why a text is no relay client.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RelayClientError {
    /// The text is no network.
    #[error("expected an IP address, or a network such as 192.0.2.0/24 or 2001:db8::/64")]
    NoNetwork,
    /// The network has a shorter prefix than this one.
    #[error("too large, strangers could relay; expected a prefix of at least /{0}")]
    TooLarge(u8),
    /// An IPv6 network that stands for IPv4 addresses.
    #[error("these IPv6 addresses stand for IPv4 addresses; name the IPv4 network instead")]
    EmbeddedIpv4,
    /// The address is not the first one of this network.
    #[error("ambiguous; write the address alone for one device, or {0} for its whole network")]
    HostBits(RelayNetwork),
    /// The text is no name of a user.
    #[error("expected the name of a user of the machine, such as www-data")]
    NoUser,
}

impl RelayClient {
    /// The name in the store.
    pub(crate) fn key(&self) -> String {
        match self {
            Self::Network(network) => format!("network/{network}"),
            Self::User(user) => format!("user/{user}"),
        }
    }

    /// The client with this name in the store; none for a kind of a later version.
    pub(crate) fn from_key(key: &str) -> Option<Self> {
        match key.split_once('/')? {
            ("network", network) => network.parse().ok().map(Self::Network),
            ("user", user) => user.parse().ok().map(Self::User),
            _ => None,
        }
    }
}

impl FromStr for RelayNetwork {
    type Err = RelayClientError;

    fn from_str(text: &str) -> Result<Self, RelayClientError> {
        let given: Network = text.parse().map_err(|_| RelayClientError::NoNetwork)?;
        let [first, _] = given.bounds();
        let min_prefix = if first.is_ipv4() {
            MIN_IPV4_PREFIX
        } else {
            MIN_IPV6_PREFIX
        };
        if given.prefix() < min_prefix {
            return Err(RelayClientError::TooLarge(min_prefix));
        }
        let mut embedded = EMBEDDED_IPV4
            .iter()
            .filter_map(|&at| Network::new(at.into(), 32));
        if !first.is_loopback() && embedded.any(|network| network.contains(first)) {
            return Err(RelayClientError::EmbeddedIpv4);
        }
        match Network::new(first, given.prefix()) {
            Some(whole) if whole != given => Err(RelayClientError::HostBits(Self(whole))),
            _ => Ok(Self(given)),
        }
    }
}

impl fmt::Display for RelayNetwork {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl FromStr for LocalUser {
    type Err = RelayClientError;

    fn from_str(text: &str) -> Result<Self, RelayClientError> {
        let is_foreign = |c: char| c.is_whitespace() || matches!(c, ':' | '/');
        let name = LocalPart::from_name(text).ok();
        let name = name.filter(|_| text.len() <= 256 && !text.contains(is_foreign));
        name.map(Self).ok_or(RelayClientError::NoUser)
    }
}

impl fmt::Display for LocalUser {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_is_stored_under_one_name_however_it_is_written() {
        for (text, key) in [
            ("192.0.2.7", "network/192.0.2.7/32"),
            ("10.0.0.0/8", "network/10.0.0.0/8"),
            ("2001:DB8:0::/48", "network/2001:db8::/48"),
            ("::1", "network/::1/128"),
        ] {
            let client = RelayClient::Network(text.parse().unwrap());
            assert_eq!(client.key(), key);
            assert_eq!(RelayClient::from_key(key), Some(client));
        }
        let user = RelayClient::User("www-data".parse().unwrap());
        assert_eq!(user.key(), "user/www-data");
        assert_eq!(RelayClient::from_key("user/www-data"), Some(user));
        assert_eq!(RelayClient::from_key("certificate/x"), None);
    }

    #[test]
    fn networks_that_would_let_strangers_relay_are_refused() {
        use RelayClientError::{EmbeddedIpv4, HostBits, NoNetwork, TooLarge};
        for (text, error) in [
            ("0.0.0.0/0", TooLarge(8)),
            ("128.0.0.0/1", TooLarge(8)),
            ("::/0", TooLarge(48)),
            ("2002::/16", TooLarge(48)),
            ("::ffff:0:0/96", EmbeddedIpv4),
            ("::ffff:192.0.2.7", EmbeddedIpv4),
            ("::1/64", EmbeddedIpv4),
            ("64:ff9b::/96", EmbeddedIpv4),
            ("192.0.2.7/24", HostBits("192.0.2.0/24".parse().unwrap())),
            ("192.0.2.0/33", NoNetwork),
            ("192.0.2.0/", NoNetwork),
            ("printer", NoNetwork),
        ] {
            assert_eq!(text.parse::<RelayNetwork>(), Err(error), "{text}");
        }
    }
}
