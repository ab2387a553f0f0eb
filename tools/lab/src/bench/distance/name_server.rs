//! A name server on the loopback that knows no name, so that checks of senders ask nobody else.

use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::thread;

use anyhow::Result;

/// Starts the server, which ends with the process.
pub(super) fn start() -> Result<SocketAddr> {
    let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))?;
    let address = socket.local_addr()?;
    thread::spawn(move || {
        let mut message = [0; 1500];
        while let Ok((length, client)) = socket.recv_from(&mut message) {
            // The query becomes its response with QR, RA and NXDOMAIN. RFC 1035 4.1.1.
            message[2] |= 0x80;
            message[3] = 0x83;
            drop(socket.send_to(&message[..length], client));
        }
    });
    Ok(address)
}
