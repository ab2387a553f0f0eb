//! The options of a POP3 listener.

use std::num::NonZeroU32;
use std::time::Duration;

use cassmail_wire::sasl::Offer;
use cassmail_wire::{ClearTextLogin, TlsOffer};

use crate::limits::Limits;
use crate::texts::Language;

/// What a listener offers its sessions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Options {
    /// Whether a connection in clear can start TLS.
    pub tls: TlsOffer,
    /// Whether a connection in clear may log in.
    pub clear_text_login: ClearTextLogin,
    /// The mechanisms besides passwords.
    pub sasl: Offer,
    /// The text behind IMPLEMENTATION in CAPA; none to leave the line out.
    pub implementation: Option<String>,
    /// EXPIRE before login: the days that every account keeps mail at least. None: only owners
    /// remove mail.
    pub expire: Option<NonZeroU32>,
    /// LOGIN-DELAY: the required time between two logins of an account. None: no limit.
    pub login_delay: Option<Duration>,
    /// The language that `LANG *` chooses.
    pub language: Language,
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
            implementation: Some("cassmail".to_owned()),
            expire: None,
            login_delay: None,
            language: Language::English,
            limits: Limits::default(),
        }
    }
}
