//! Reads PROXY headers, versions 1 and 2, with which a proxy names its client.
//!
//! This code works on octets alone, without a socket. The listener accepts a header only from
//! listed addresses, and requires it there.
//!
//! Extensions (TLVs) of version 2 are skipped. For a connection that the proxy opened by itself
//! (`LOCAL`, `UNKNOWN`), or that it received over a Unix socket, only the proxy's address is known.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

/// Octets of a version 1 header with its CRLF, at most; the limit of the specification.
const MAX_V1_HEADER_SIZE: usize = 107;

/// Octets that may follow the fixed part of a version 2 header. Addresses need 36 (216 for Unix
/// sockets); the rest is for extensions, such as details of a TLS certificate.
const MAX_V2_PAYLOAD_SIZE: usize = 4096;

/// The beginning of a version 2 header. No mail protocol begins like this.
const SIGNATURE: [u8; 12] = *b"\r\n\r\n\0\r\nQUIT\n";

/// Octets of the fixed part of a version 2 header: signature, version and command, family, length.
const V2_FIXED_SIZE: usize = 16;

/// The beginning of a version 1 header.
const WORD: &[u8] = b"PROXY ";

/// Octets after which a header is complete or refused, at most.
pub const MAX_HEADER_SIZE: usize = V2_FIXED_SIZE + MAX_V2_PAYLOAD_SIZE;

/// The result of reading the octets so far.
#[derive(Debug, PartialEq, Eq)]
pub enum ParseProgress {
    /// An incomplete header.
    Part,
    /// A complete header. What follows belongs to the protocol behind it.
    Whole {
        /// The length of the header.
        octets: usize,
        /// The client; none if the proxy connected by itself.
        addresses: Option<ProxyAddresses>,
    },
}

/// The client of a proxy, and the address that it connected to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProxyAddresses {
    /// The client's address.
    pub source: SocketAddr,
    /// The address that the client connected to.
    pub destination: SocketAddr,
}

/// Why octets are no PROXY header.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ProxyError {
    /// They begin differently.
    #[error("the connection does not begin with a PROXY header")]
    Absent,
    /// The header is too long.
    #[error("the PROXY header is too long")]
    TooLong,
    /// The header is malformed.
    #[error("the PROXY header is malformed")]
    Malformed,
    /// The version, command or family is unknown, or does not belong to a connection.
    #[error("the PROXY header has an unknown version, command or address family")]
    Unknown,
}

/// Reads a header from the octets received so far.
///
/// # Errors
/// The octets are no header, and further octets cannot make them one.
pub fn read(input: &[u8]) -> Result<ParseProgress, ProxyError> {
    if begins_alike(input, &SIGNATURE) {
        read_binary(input)
    } else if begins_alike(input, WORD) {
        read_text(input)
    } else {
        Err(ProxyError::Absent)
    }
}

/// Whether one is a prefix of the other.
fn begins_alike(input: &[u8], wanted: &[u8]) -> bool {
    input.iter().zip(wanted).all(|(one, other)| one == other)
}

/// A version 1 header: `PROXY TCP4 192.0.2.7 192.0.2.1 56324 25` and CRLF.
fn read_text(input: &[u8]) -> Result<ParseProgress, ProxyError> {
    let searched = input.get(..MAX_V1_HEADER_SIZE).unwrap_or(input);
    let Some(end) = searched.windows(2).position(|pair| pair == b"\r\n") else {
        return if input.len() < MAX_V1_HEADER_SIZE {
            Ok(ParseProgress::Part)
        } else {
            Err(ProxyError::TooLong)
        };
    };
    let line = searched.get(..end).unwrap_or_default();
    let line = std::str::from_utf8(line).map_err(|_| ProxyError::Malformed)?;
    Ok(ParseProgress::Whole {
        octets: end.saturating_add(2),
        addresses: addresses_in_text(line)?,
    })
}

fn addresses_in_text(line: &str) -> Result<Option<ProxyAddresses>, ProxyError> {
    let mut words = line.split(' ').skip(1);
    let family = words.next().ok_or(ProxyError::Malformed)?;
    let is_ipv4 = match family {
        // The rest of the line is to be ignored.
        "UNKNOWN" => return Ok(None),
        "TCP4" => true,
        "TCP6" => false,
        _ => return Err(ProxyError::Unknown),
    };
    let mut word = || words.next().ok_or(ProxyError::Malformed);
    let (source, destination) = (address(word()?, is_ipv4)?, address(word()?, is_ipv4)?);
    let (source_port, destination_port) = (port(word()?)?, port(word()?)?);
    if words.next().is_some() {
        return Err(ProxyError::Malformed);
    }
    Ok(Some(ProxyAddresses {
        source: endpoint(source, source_port),
        destination: endpoint(destination, destination_port),
    }))
}

fn address(word: &str, is_ipv4: bool) -> Result<IpAddr, ProxyError> {
    let address: IpAddr = word.parse().map_err(|_| ProxyError::Malformed)?;
    (address.is_ipv4() == is_ipv4)
        .then_some(address)
        .ok_or(ProxyError::Malformed)
}

/// A number without sign, space or leading zero.
fn port(word: &str) -> Result<u16, ProxyError> {
    let is_written_well =
        word.bytes().all(|byte| byte.is_ascii_digit()) && (word == "0" || !word.starts_with('0'));
    let number = word.parse().ok().filter(|_| is_written_well);
    number.ok_or(ProxyError::Malformed)
}

/// A version 2 header: the fixed part, addresses, extensions.
fn read_binary(input: &[u8]) -> Result<ParseProgress, ProxyError> {
    let Some((fixed, rest)) = input.split_at_checked(V2_FIXED_SIZE) else {
        return Ok(ParseProgress::Part);
    };
    let &[.., kind, family, high, low] = fixed else {
        return Err(ProxyError::Malformed);
    };
    let length = usize::from(u16::from_be_bytes([high, low]));
    if length > MAX_V2_PAYLOAD_SIZE {
        return Err(ProxyError::TooLong);
    }
    let command = match kind {
        0x20 => Command::Local,
        0x21 => Command::Proxy,
        _ => return Err(ProxyError::Unknown),
    };
    let Some(block) = rest.get(..length) else {
        return Ok(ParseProgress::Part);
    };
    let addresses = match command {
        Command::Local => None,
        Command::Proxy => addresses_in_block(family, block)?,
    };
    Ok(ParseProgress::Whole {
        octets: V2_FIXED_SIZE.saturating_add(length),
        addresses,
    })
}

enum Command {
    /// The proxy connected by itself, for example for a health check.
    Local,
    /// The proxy connected for a client.
    Proxy,
}

fn addresses_in_block(family: u8, block: &[u8]) -> Result<Option<ProxyAddresses>, ProxyError> {
    const UNSPECIFIED: u8 = 0x00;
    const TCP_OVER_IPV4: u8 = 0x11;
    const TCP_OVER_IPV6: u8 = 0x21;
    const UNIX_STREAM: u8 = 0x31;
    match family {
        UNSPECIFIED => Ok(None),
        TCP_OVER_IPV4 => addresses_of::<4>(block, |octets| Ipv4Addr::from(octets).into()).map(Some),
        TCP_OVER_IPV6 => {
            addresses_of::<16>(block, |octets| Ipv6Addr::from(octets).into()).map(Some)
        }
        UNIX_STREAM if block.len() >= 216 => Ok(None),
        UNIX_STREAM => Err(ProxyError::Malformed),
        _ => Err(ProxyError::Unknown),
    }
}

/// Two addresses and two ports.
fn addresses_of<const OCTETS: usize>(
    block: &[u8],
    address: impl Fn([u8; OCTETS]) -> IpAddr,
) -> Result<ProxyAddresses, ProxyError> {
    let malformed = ProxyError::Malformed;
    let (source, rest) = block.split_first_chunk::<OCTETS>().ok_or(malformed)?;
    let (destination, rest) = rest.split_first_chunk::<OCTETS>().ok_or(malformed)?;
    let (source_port, rest) = rest.split_first_chunk::<2>().ok_or(malformed)?;
    let (destination_port, _extensions) = rest.split_first_chunk::<2>().ok_or(malformed)?;
    Ok(ProxyAddresses {
        source: endpoint(address(*source), u16::from_be_bytes(*source_port)),
        destination: endpoint(address(*destination), u16::from_be_bytes(*destination_port)),
    })
}

/// An IPv4-mapped IPv6 address becomes an IPv4 address.
fn endpoint(address: IpAddr, port: u16) -> SocketAddr {
    SocketAddr::new(address.to_canonical(), port)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn whole(octets: usize, source: &str, destination: &str) -> ParseProgress {
        ParseProgress::Whole {
            octets,
            addresses: Some(ProxyAddresses {
                source: source.parse().unwrap(),
                destination: destination.parse().unwrap(),
            }),
        }
    }

    fn binary(kind: u8, family: u8, block: &[u8]) -> Vec<u8> {
        let length = u16::try_from(block.len()).unwrap().to_be_bytes();
        [&SIGNATURE[..], &[kind, family], &length, block].concat()
    }

    /// Addresses 192.0.2.7 and 192.0.2.1, ports 56324 and 25.
    const IPV4: [u8; 12] = [192, 0, 2, 7, 192, 0, 2, 1, 0xdc, 0x04, 0, 25];

    #[test]
    fn texts_name_addresses_of_both_families() {
        let line = b"PROXY TCP4 192.0.2.7 192.0.2.1 56324 25\r\nEHLO x\r\n";
        let wanted = whole(41, "192.0.2.7:56324", "192.0.2.1:25");
        assert_eq!(read(line), Ok(wanted));
        let line = b"PROXY TCP6 2001:db8::7 2001:db8::1 56324 25\r\n";
        let wanted = whole(line.len(), "[2001:db8::7]:56324", "[2001:db8::1]:25");
        assert_eq!(read(line), Ok(wanted));
        let line = b"PROXY TCP6 ::ffff:192.0.2.7 ::ffff:192.0.2.1 1 25\r\n";
        let wanted = whole(line.len(), "192.0.2.7:1", "192.0.2.1:25");
        assert_eq!(read(line), Ok(wanted), "an IPv4 address in disguise");
    }

    #[test]
    fn unknown_clients_have_the_address_of_the_proxy() {
        let without_addresses = |octets| {
            Ok(ParseProgress::Whole {
                octets,
                addresses: None,
            })
        };
        assert_eq!(read(b"PROXY UNKNOWN\r\n"), without_addresses(15));
        assert_eq!(
            read(b"PROXY UNKNOWN ffff::1 x y z\r\nA"),
            without_addresses(29)
        );
        assert_eq!(read(&binary(0x20, 0x00, b"")), without_addresses(16));
        // LOCAL: the family has no meaning, and the addresses are skipped.
        assert_eq!(read(&binary(0x20, 0x77, b"abc")), without_addresses(19));
        assert_eq!(read(&binary(0x21, 0x00, b"abc")), without_addresses(19));
        assert_eq!(read(&binary(0x21, 0x31, &[0; 216])), without_addresses(232));
    }

    #[test]
    fn binary_headers_name_addresses_and_their_extensions_are_skipped() {
        let header = binary(0x21, 0x11, &IPV4);
        let wanted = whole(28, "192.0.2.7:56324", "192.0.2.1:25");
        assert_eq!(read(&header), Ok(wanted));
        let with_extensions = [&IPV4[..], &[0x02, 0, 1, b'x', 0x20, 0, 0]].concat();
        let header = [&binary(0x21, 0x11, &with_extensions)[..], b"EHLO"].concat();
        let wanted = whole(35, "192.0.2.7:56324", "192.0.2.1:25");
        assert_eq!(read(&header), Ok(wanted));
        let mut block = [0; 36];
        block[..4].copy_from_slice(&[0x20, 0x01, 0x0d, 0xb8]);
        block[15] = 7;
        block[16..20].copy_from_slice(&[0x20, 0x01, 0x0d, 0xb8]);
        block[31] = 1;
        block[33] = 9;
        block[35] = 25;
        let wanted = whole(52, "[2001:db8::7]:9", "[2001:db8::1]:25");
        assert_eq!(read(&binary(0x21, 0x21, &block)), Ok(wanted));
    }

    #[test]
    fn a_header_cut_anywhere_is_a_part_of_one() {
        let headers = [
            b"PROXY TCP4 192.0.2.7 192.0.2.1 56324 25\r\n".to_vec(),
            b"PROXY UNKNOWN\r\n".to_vec(),
            binary(0x21, 0x11, &IPV4),
            binary(0x20, 0x00, b"abc"),
        ];
        for header in headers {
            for cut in 0..header.len() {
                let part = &header[..cut];
                assert_eq!(
                    read(part),
                    Ok(ParseProgress::Part),
                    "{}",
                    part.escape_ascii()
                );
            }
            assert!(matches!(read(&header), Ok(ParseProgress::Whole { .. })));
        }
    }

    #[test]
    fn other_input_is_refused_at_its_first_wrong_octet() {
        for input in [
            &b"EHLO x\r\n"[..],
            b"X",
            b"proxy TCP4",
            b"PROXX",
            b"\r\n\r\nx",
            b"\x16\x03\x01",
        ] {
            assert_eq!(read(input), Err(ProxyError::Absent), "{input:?}");
        }
    }

    #[test]
    fn malformed_texts_are_refused() {
        for line in [
            "PROXY TCP4 192.0.2.7 192.0.2.1 56324\r\n",
            "PROXY TCP4 192.0.2.7 192.0.2.1 56324 25 1\r\n",
            "PROXY TCP4  192.0.2.7 192.0.2.1 56324 25\r\n",
            "PROXY TCP4 192.0.2.7 192.0.2.1 56324 25 \r\n",
            "PROXY TCP4 192.0.2.256 192.0.2.1 56324 25\r\n",
            "PROXY TCP4 2001:db8::7 2001:db8::1 56324 25\r\n",
            "PROXY TCP6 192.0.2.7 192.0.2.1 56324 25\r\n",
            "PROXY TCP4 192.0.2.7 192.0.2.1 65536 25\r\n",
            "PROXY TCP4 192.0.2.7 192.0.2.1 +1 25\r\n",
            "PROXY TCP4 192.0.2.7 192.0.2.1 01 25\r\n",
            "PROXY TCP4 192.0.2.7 192.0.2.1  25\r\n",
        ] {
            assert_eq!(read(line.as_bytes()), Err(ProxyError::Malformed), "{line}");
        }
        assert_eq!(read(b"PROXY \xff\r\n"), Err(ProxyError::Malformed));
        for line in ["PROXY UDP4 a b c d\r\n", "PROXY \r\n", "PROXY tcp4 x\r\n"] {
            assert_eq!(read(line.as_bytes()), Err(ProxyError::Unknown), "{line}");
        }
    }

    #[test]
    fn malformed_blocks_are_refused() {
        for length in 0..12 {
            let header = binary(0x21, 0x11, &IPV4[..length]);
            assert_eq!(read(&header), Err(ProxyError::Malformed), "{length}");
        }
        let header = binary(0x21, 0x21, &[0; 35]);
        assert_eq!(read(&header), Err(ProxyError::Malformed));
        let header = binary(0x21, 0x31, &[0; 215]);
        assert_eq!(read(&header), Err(ProxyError::Malformed));
        for (kind, family) in [
            (0x11, 0x11),
            (0x31, 0x11),
            (0x22, 0x11),
            (0x2f, 0x11),
            (0x21, 0x12),
            (0x21, 0x22),
            (0x21, 0x32),
            (0x21, 0x41),
            (0x21, 0x01),
            (0x21, 0xff),
        ] {
            let header = binary(kind, family, &[0; 216]);
            assert_eq!(read(&header), Err(ProxyError::Unknown), "{kind} {family}");
        }
    }

    #[test]
    fn headers_that_are_too_long_are_refused_before_their_end() {
        let line = [&b"PROXY UNKNOWN "[..], &[b'x'; 200]].concat();
        assert_eq!(
            read(&line[..MAX_V1_HEADER_SIZE - 1]),
            Ok(ParseProgress::Part)
        );
        assert_eq!(read(&line[..MAX_V1_HEADER_SIZE]), Err(ProxyError::TooLong));
        let just = [&line[..MAX_V1_HEADER_SIZE - 2], b"\r\n"].concat();
        assert!(read(&just).is_ok());
        let over = [&line[..MAX_V1_HEADER_SIZE - 1], b"\r\n"].concat();
        assert_eq!(read(&over), Err(ProxyError::TooLong));
        let header = binary(0x21, 0x11, &vec![0; MAX_V2_PAYLOAD_SIZE + 1]);
        assert_eq!(read(&header[..V2_FIXED_SIZE]), Err(ProxyError::TooLong));
        let header = binary(0x21, 0x11, &vec![0; MAX_V2_PAYLOAD_SIZE]);
        assert!(read(&header).is_ok());
        assert_eq!(header.len(), MAX_HEADER_SIZE);
    }
}
