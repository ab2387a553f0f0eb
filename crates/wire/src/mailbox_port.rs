//! What the ports of POP3 and IMAP have in common before a login.

/// The methods of RFC 9110 9.1, PATCH of RFC 5789, and the preface of RFC 9113 3.4, each with its
/// space.
pub const HTTP_METHODS: [&[u8]; 10] = [
    b"GET ",
    b"HEAD ",
    b"POST ",
    b"PUT ",
    b"DELETE ",
    b"CONNECT ",
    b"OPTIONS ",
    b"TRACE ",
    b"PATCH ",
    b"PRI ",
];

/// Whether STARTTLS or STLS is offered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TlsOffer {
    /// Yes: there is a certificate.
    Offered,
    /// No.
    Absent,
}

/// Whether passwords may be sent in clear.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClearTextLogin {
    /// Yes: for trusted networks, or networks with their own encryption.
    Allowed,
    /// No; TLS comes first (RFC 8314 4.1).
    Refused,
}

/// Other protocols that clients use on such a port.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ForeignProtocol {
    /// A TLS handshake, although TLS begins with a command here.
    Tls,
    /// A request of a web browser, possibly controlled by a web page.
    Http,
}
