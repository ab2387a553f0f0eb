//! The options of an IMAP listener.

use cassmail_wire::sasl::Offer;
use cassmail_wire::{ClearTextLogin, TlsOffer};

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
