//! The client's side of SASL (RFC 4422 3), for servers that want a login.

use cassmail_mail::Secret;

use super::bearer::BearerForm;
use super::mechanism::{Channel, Mechanism};
use super::scram::{ServerFinal, ServerFirst};

/// A user name with its password.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Credentials {
    /// The user name.
    pub user: String,
    /// The password.
    pub password: Secret,
}

/// An exchange that waits for a challenge or for the result.
#[derive(Debug)]
pub enum ClientExchange {
    /// LOGIN: the server asks for the name.
    LoginName(Credentials),
    /// LOGIN: the server asks for the password.
    LoginPassword(Secret),
    /// SCRAM: the server sends salt and iterations.
    ScramFirst(ServerFirst),
    /// SCRAM: the server proves that it knows the password, too.
    ScramFinal(ServerFinal),
    /// OAUTHBEARER, XOAUTH2: the token was sent. A challenge says why it is refused.
    TokenSent(BearerForm),
    /// The server has refused the proof or the token, and will say so.
    Refused,
    /// Everything was sent and verified; the result follows.
    Complete,
}

/// Why the client ends an exchange. The server may be an impostor, so the password must not be
/// sent to it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ChallengeError {
    /// The mechanism has no such challenge.
    #[error("the server sent a challenge that the mechanism does not have")]
    Unexpected,
    /// The challenge does not follow the grammar of the mechanism.
    #[error("the server sent a malformed challenge")]
    Malformed,
    /// The nonce does not begin with the client's.
    #[error("the challenge belongs to another login attempt")]
    OtherNonce,
    /// Computing the proof would take too long.
    #[error("the server asks for too many hash iterations")]
    TooManyIterations,
    /// The server does not have the keys of the password.
    #[error("the server does not know the password")]
    WrongSignature,
}

impl ClientExchange {
    /// Begins an exchange; returns the initial response, if the mechanism has one. `nonce` is
    /// random for each exchange: printable ASCII without commas. `offered` is the server's list.
    ///
    /// None for a mechanism that needs a token, see [`ClientExchange::begin_with_token`].
    pub fn begin(
        mechanism: Mechanism,
        credentials: &Credentials,
        nonce: &str,
        offered: &[Mechanism],
        channel: Channel<'_>,
    ) -> Option<(Self, Option<Vec<u8>>)> {
        let Credentials { user, password } = credentials;
        match mechanism {
            Mechanism::Plain => {
                let message = format!("\0{user}\0{}", password.expose());
                Some((Self::Complete, Some(message.into_bytes())))
            }
            Mechanism::Login => Some((Self::LoginName(credentials.clone()), None)),
            Mechanism::ScramSha256 | Mechanism::ScramSha256Plus => {
                let binds = mechanism == Mechanism::ScramSha256Plus;
                let is_bindable = offered.contains(&Mechanism::ScramSha256Plus);
                let header = channel.gs2_header(binds, is_bindable);
                let (waiting, message) = ServerFirst::begin(credentials, nonce, header);
                Some((Self::ScramFirst(waiting), Some(message)))
            }
            Mechanism::OAuthBearer | Mechanism::XOAuth2 => None,
        }
    }

    /// Begins an exchange with an access token (OAuth 2) instead of a password. None for a
    /// mechanism that needs a password.
    pub fn begin_with_token(
        mechanism: Mechanism,
        user: &str,
        token: &Secret,
    ) -> Option<(Self, Vec<u8>)> {
        let form = match mechanism {
            Mechanism::OAuthBearer => BearerForm::OAuthBearer,
            Mechanism::XOAuth2 => BearerForm::XOAuth2,
            _ => return None,
        };
        Some((Self::TokenSent(form), form.message(user, token)))
    }

    /// Reads a challenge; returns the response.
    ///
    /// # Errors
    /// The exchange has to be cancelled.
    pub fn respond(self, challenge: &[u8]) -> Result<(Self, Vec<u8>), ChallengeError> {
        match self {
            // The texts of these challenges differ between servers, their order does not.
            Self::LoginName(Credentials { user, password }) => {
                Ok((Self::LoginPassword(password), user.into_bytes()))
            }
            Self::LoginPassword(password) => {
                Ok((Self::Complete, password.expose().as_bytes().to_vec()))
            }
            Self::ScramFirst(waiting) => {
                let (next, message) = waiting.respond(challenge)?;
                Ok((Self::ScramFinal(next), message))
            }
            // The result cannot carry data, so the client answers with nothing (RFC 4954 4).
            Self::ScramFinal(waiting) => {
                let is_proved = waiting.verify(challenge)?;
                let next = if is_proved {
                    Self::Complete
                } else {
                    Self::Refused
                };
                Ok((next, Vec::new()))
            }
            Self::TokenSent(form) => Ok((Self::Refused, form.acknowledgement())),
            Self::Refused | Self::Complete => Err(ChallengeError::Unexpected),
        }
    }

    /// Whether a success that the server reports now is to be believed.
    pub fn is_complete(&self) -> bool {
        matches!(self, Self::Complete | Self::TokenSent(_))
    }
}

#[cfg(test)]
mod tests {
    use super::super::exchange::{Conclusion, Exchange, SaslStep};
    use super::super::scram::{ScramKeys, ScramStart};
    use super::super::{BearerOffer, LoginSuccess, Offer, Proof, ScramOffer};
    use super::*;
    use crate::peer::ChannelBindings;

    const NONCE: &str = "client";

    fn credentials(password: &str) -> Credentials {
        Credentials {
            user: "b,o=b".to_owned(),
            password: Secret::new(password.to_owned()),
        }
    }

    /// Runs an exchange against the server's side; returns whether the server accepts the login,
    /// and whether the client believes it.
    fn run(mechanism: Mechanism, password: &str, channel: Channel<'_>) -> (bool, bool) {
        let offer = Offer {
            scram: ScramOffer::WithBinding,
            ..Offer::default()
        };
        let offered = offer.mechanisms(channel);
        let begun =
            ClientExchange::begin(mechanism, &credentials(password), NONCE, &offered, channel);
        let (mut client, initial) = begun.unwrap();
        let (mut server, mut challenge) = Exchange::begin(mechanism, &offer, channel);
        let mut response = initial;
        loop {
            let said = match response.take() {
                Some(said) => said,
                None => {
                    let (next, said) = client.respond(&challenge).unwrap();
                    client = next;
                    said
                }
            };
            (server, challenge) = match server.respond(&said) {
                SaslStep::Challenge(next, challenge) => (next, challenge),
                SaslStep::Start(starting) => {
                    assert_eq!(starting.user(), "b,o=b");
                    starting.start(&ScramStart {
                        nonce: "server".to_owned(),
                        salt: b"salt".to_vec(),
                        iterations: 16,
                    })
                }
                SaslStep::Verify(attempt, conclusion) => {
                    assert_eq!(attempt.user, "b,o=b");
                    let Some(success) = check(&attempt.proof) else {
                        return (false, client.is_complete());
                    };
                    if conclusion == Conclusion::Signature {
                        let signature = conclusion.accepted(&success).unwrap();
                        let (next, last) = client.respond(&signature).unwrap();
                        assert_eq!(last, b"");
                        client = next;
                    }
                    return (true, client.is_complete());
                }
                step => panic!("{step:?}"),
            };
        }
    }

    fn check(proof: &Proof) -> Option<LoginSuccess> {
        let password = Secret::new("secret".to_owned());
        match proof {
            Proof::Password(sent) => (*sent == password).then(LoginSuccess::default),
            Proof::Scram(proof) => {
                let keys = ScramKeys::derive(&password, b"salt", 16);
                let server_signature = Some(keys.verify(proof)?);
                Some(LoginSuccess { server_signature })
            }
            Proof::Token(_) => None,
        }
    }

    #[test]
    fn both_sides_agree_in_every_mechanism() {
        let end_point = ChannelBindings {
            exporter: None,
            server_end_point: Some([9; 32].into()),
        };
        let exporter = ChannelBindings {
            exporter: Some([7; 32]),
            ..end_point.clone()
        };
        for bindings in [&end_point, &exporter] {
            let channel = Channel::Tls(bindings);
            for mechanism in [
                Mechanism::ScramSha256Plus,
                Mechanism::ScramSha256,
                Mechanism::Plain,
                Mechanism::Login,
            ] {
                assert_eq!(run(mechanism, "secret", channel), (true, true));
                assert!(!run(mechanism, "wrong", channel).0);
            }
        }
        assert_eq!(
            run(Mechanism::ScramSha256, "secret", Channel::Clear),
            (true, true)
        );
    }

    #[test]
    fn both_sides_agree_about_tokens() {
        let offer = Offer {
            bearer: Some(BearerOffer::default()),
            ..Offer::default()
        };
        let bindings = ChannelBindings::default();
        let token = Secret::new("ya29.x".to_owned());
        for mechanism in [Mechanism::OAuthBearer, Mechanism::XOAuth2] {
            let begun = ClientExchange::begin_with_token(mechanism, "bob@here.example", &token);
            let (client, message) = begun.unwrap();
            assert!(client.is_complete(), "there is nothing to verify");
            let (server, _) = Exchange::begin(mechanism, &offer, Channel::Tls(&bindings));
            let SaslStep::Verify(attempt, conclusion) = server.respond(&message) else {
                panic!("the server cannot read the token");
            };
            assert_eq!(attempt.user, "bob@here.example");
            assert_eq!(attempt.proof, Proof::Token(token.clone()));
            assert!(matches!(conclusion, Conclusion::Status(_)));
            // The server says why it refuses the token, and waits for an answer.
            let (client, response) = client.respond(b"{\"status\":\"401\"}").unwrap();
            let expected: &[u8] = match mechanism {
                Mechanism::OAuthBearer => b"\x01",
                _ => b"",
            };
            assert_eq!((client.is_complete(), &*response), (false, expected));
        }
        let password = ClientExchange::begin_with_token(Mechanism::Plain, "bob", &token);
        assert!(password.is_none());
    }

    #[test]
    fn a_further_challenge_ends_the_exchange() {
        let credentials = credentials("secret");
        let begin =
            |mechanism| ClientExchange::begin(mechanism, &credentials, NONCE, &[], Channel::Clear);
        let (plain, _) = begin(Mechanism::Plain).unwrap();
        assert_eq!(plain.respond(b"").unwrap_err(), ChallengeError::Unexpected);
        assert!(begin(Mechanism::XOAuth2).is_none());
    }
}
