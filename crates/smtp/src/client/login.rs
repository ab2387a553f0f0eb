//! Logs in to a server (RFC 4954 4).

use std::collections::VecDeque;

use cassmail_mail::Secret;
use cassmail_wire::sasl::{
    ChallengeError, Channel, ClientExchange, Mechanism, decode_challenge, encode_challenge,
};

use super::limits::Login;
use super::reply::ServerReply;
use crate::reply::Class;

/// The bytes of a command, at most (RFC 5321 4.5.3.1.4). An initial response that does not fit
/// follows after the server's reply (RFC 4954 4).
const MAX_COMMAND_LENGTH: usize = 512;

/// A login that waits for a reply.
#[derive(Debug)]
pub(super) struct LoginAttempts {
    exchange: LoginExchange,
    /// The initial response, encoded, if it was not sent with the command.
    initial: Option<Secret>,
    mechanism: Mechanism,
    /// The mechanisms that follow if the server refuses this one.
    others: VecDeque<Mechanism>,
}

#[derive(Debug)]
enum LoginExchange {
    Running(ClientExchange),
    /// The client has cancelled it, and the server will confirm that.
    Cancelled(ChallengeError),
}

/// What follows a reply.
#[derive(Debug)]
pub(super) enum LoginStep {
    /// The response was written.
    Continue(LoginAttempts),
    /// The session is logged in.
    Success,
    /// The server refused this mechanism; the next one may be tried.
    Refused(Mechanism, VecDeque<Mechanism>),
    /// The server does not accept logins now.
    TryLater,
    /// The server may be an impostor.
    Distrusted(ChallengeError),
}

impl LoginAttempts {
    /// Sends AUTH with the first of these mechanisms; none if there is none left.
    pub(super) fn begin(
        login: &Login,
        mut mechanisms: VecDeque<Mechanism>,
        offered: &[Mechanism],
        channel: Channel<'_>,
        output: &mut Vec<u8>,
    ) -> Option<Self> {
        let mechanism = mechanisms.pop_front()?;
        let (exchange, initial) = match login {
            Login::Password { credentials, nonce } => {
                ClientExchange::begin(mechanism, credentials, nonce, offered, channel)?
            }
            Login::Token { user, token } => {
                let (exchange, message) = ClientExchange::begin_with_token(mechanism, user, token)?;
                (exchange, Some(message))
            }
        };
        let mut initial = initial.map(|initial| encode_challenge(&initial));
        let mut command = format!("AUTH {}\r\n", mechanism.as_str());
        if let Some(response) = &initial {
            let whole = format!("AUTH {} {response}\r\n", mechanism.as_str());
            if whole.len() <= MAX_COMMAND_LENGTH {
                (command, initial) = (whole, None);
            }
        }
        output.extend_from_slice(command.as_bytes());
        Some(Self {
            exchange: LoginExchange::Running(exchange),
            initial: initial.map(Secret::new),
            mechanism,
            others: mechanisms,
        })
    }

    /// Takes the next reply.
    pub(super) fn feed(mut self, reply: &ServerReply, output: &mut Vec<u8>) -> LoginStep {
        if reply.class() == Class::Continue
            && let Some(initial) = self.initial.take()
        {
            output.extend_from_slice(initial.expose().as_bytes());
            output.extend_from_slice(b"\r\n");
            return LoginStep::Continue(self);
        }
        let exchange = match self.exchange {
            LoginExchange::Cancelled(error) => return LoginStep::Distrusted(error),
            LoginExchange::Running(exchange) => exchange,
        };
        match reply.class() {
            Class::Done if exchange.is_complete() => LoginStep::Success,
            Class::Done => LoginStep::Distrusted(ChallengeError::WrongSignature),
            Class::TryLater => LoginStep::TryLater,
            Class::Never => LoginStep::Refused(self.mechanism, self.others),
            Class::Continue => {
                // A challenge that is not base64 has no meaning in any mechanism.
                let challenge = reply.lines().next().and_then(decode_challenge);
                let exchange = match exchange.respond(&challenge.unwrap_or_default()) {
                    Ok((exchange, response)) => {
                        output.extend_from_slice(encode_challenge(&response).as_bytes());
                        LoginExchange::Running(exchange)
                    }
                    Err(error) => {
                        output.push(b'*');
                        LoginExchange::Cancelled(error)
                    }
                };
                output.extend_from_slice(b"\r\n");
                LoginStep::Continue(Self { exchange, ..self })
            }
        }
    }
}
