//! The options of an IMAP listener.

use cassmail_wire::sasl::Offer;

use crate::limits::Limits;

/// What a listener offers its sessions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Options {
    /// Whether a connection in clear can start TLS.
    pub tls: TlsOffer,
    /// Whether a connection in clear may log in.
    pub clear_text_login: ClearTextLogin,
    /// The mechanisms besides passwords.
    pub sasl: Offer,
    /// Maximum size of the message of an APPEND in bytes.
    pub max_message_size: u64,
    /// The limits of a session.
    pub limits: Limits,
}

/// Whether STARTTLS is offered.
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

impl Default for Options {
    /// A login needs TLS.
    fn default() -> Self {
        Self {
            tls: TlsOffer::Offered,
            clear_text_login: ClearTextLogin::Refused,
            sasl: Offer::default(),
            max_message_size: 50 * 1024 * 1024,
            limits: Limits::default(),
        }
    }
}
