//! The length of new passwords of accounts.

use cassmail_mail::{Address, Secret};
use cassmail_telemetry::event;

use crate::administration::{AdminResult, Administration, AdministrationError};

/// The number of characters that a password should have if no minimum is configured (NIST SP
/// 800-63B). Web pages require it; programs only get a warning, since they may be older than it.
pub const ADVISED_PASSWORD_LENGTH: usize = 8;

/// Maximum number of bytes of a password.
const MAX_PASSWORD_BYTES: usize = 1024;

/// Whether a password has fewer characters than [`ADVISED_PASSWORD_LENGTH`].
pub fn is_short_password(password: &str) -> bool {
    password.chars().count() < ADVISED_PASSWORD_LENGTH
}

/// A warning for a password that does not fit into the 255 bytes of a POP3 command (RFC 2449 4).
pub fn long_password_warning(password: &str) -> Option<&'static str> {
    const MAX_PASS_BYTES: usize = 255 - "PASS \r\n".len();
    (password.len() > MAX_PASS_BYTES).then_some(
        "warning: the password has more than 248 bytes, too many for the command PASS of POP3; \
         choose a shorter one",
    )
}

impl Administration {
    /// The configured minimum number of characters of a new password, if there is one.
    pub fn min_password_length(&self) -> Option<usize> {
        Some(self.passwords.min_length()).filter(|length| *length > 0)
    }

    /// Refuses a password that is too short, or that POP3's PASS and SASL cannot carry.
    pub(crate) fn check_password(&self, password: &Secret) -> AdminResult<()> {
        let (text, min_length) = (password.expose(), self.min_password_length().unwrap_or(1));
        let is_carried = text.len() <= MAX_PASSWORD_BYTES && !text.contains(['\0', '\r', '\n']);
        if !is_carried || text.chars().count() < min_length {
            return Err(AdministrationError::BadPassword(min_length));
        }
        Ok(())
    }

    /// Logs a short password that is accepted because no minimum is configured.
    pub(super) fn warn_if_short(&self, address: &Address, password: &Secret) {
        if self.min_password_length().is_none() && is_short_password(password.expose()) {
            let text = "short password accepted; to refuse such, set login.min_password_length";
            tracing::warn!(event = event::SERVICE_ADVICE, user = %address, "{text}");
        }
    }
}
