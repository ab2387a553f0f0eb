//! Composes the plain messages that the server writes on its own (RFC 3834 5).

use bytes::Bytes;
use cassmail_headers::date;
use cassmail_mail::{Address, MessageId};

use super::SmtpService;

/// The text of a message that the server writes.
#[derive(Debug, Clone)]
pub struct Letter {
    /// One line of printable ASCII.
    pub subject: String,
    /// With LF as line end, and with lines that SMTP allows.
    pub body: String,
}

impl SmtpService {
    /// Header and body of a letter. `author` is the value of `From`.
    pub(crate) fn compose(
        &self,
        id: MessageId,
        author: &str,
        to: &Address,
        letter: &Letter,
    ) -> Bytes {
        let Letter { subject, body } = letter;
        let text = format!(
            "Return-Path: <>\n\
             Date: {date}\n\
             From: {author}\n\
             To: <{to}>\n\
             Subject: {subject}\n\
             Message-ID: <{id}@{hostname}>\n\
             Auto-Submitted: auto-generated\n\
             X-Auto-Response-Suppress: All\n\
             MIME-Version: 1.0\n\
             Content-Type: text/plain; charset=utf-8\n\
             Content-Transfer-Encoding: {encoding}\n\
             \n\
             {body}",
            date = date(self.clock.wall()),
            to = to.canonical(),
            hostname = self.options.hostname,
            encoding = if body.is_ascii() { "7bit" } else { "8bit" },
        );
        text.replace('\n', "\r\n").into()
    }
}

/// The value of `From` for a letter in the name of the server.
pub(crate) fn system_author(address: &Address) -> String {
    format!("Mail Delivery System <{}>", address.canonical())
}
