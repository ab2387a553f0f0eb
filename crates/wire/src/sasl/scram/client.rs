//! The client's part of a SCRAM exchange.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cassmail_mail::Secret;
use subtle::ConstantTimeEq;

use super::keys::ClientProof;
use super::message::{self, Verdict};
use crate::sasl::client::{ChallengeError, Credentials};
use crate::sasl::mechanism::Gs2Header;

/// Hash iterations that a server may ask for, at most. These take a few tenths of a second, during
/// which the thread does nothing else.
const MAX_ITERATIONS: u32 = 600_000;

/// Waits for the server's first message (RFC 5802 5).
#[derive(Debug)]
pub struct ServerFirst {
    password: Secret,
    nonce: String,
    /// What the second message repeats of the channel.
    binding: Vec<u8>,
    client_first_bare: String,
}

impl ServerFirst {
    /// Returns the client's first message, too.
    pub(in crate::sasl) fn begin(
        credentials: &Credentials,
        nonce: &str,
        header: Gs2Header<'_>,
    ) -> (Self, Vec<u8>) {
        let user = message::write_saslname(&credentials.user);
        let bare = format!("n={user},r={nonce}");
        let first = format!("{}{bare}", header.text).into_bytes();
        let waiting = Self {
            password: credentials.password.clone(),
            nonce: nonce.to_owned(),
            binding: [header.text.as_bytes(), header.binding].concat(),
            client_first_bare: bare,
        };
        (waiting, first)
    }

    pub(in crate::sasl) fn respond(
        self,
        challenge: &[u8],
    ) -> Result<(ServerFinal, Vec<u8>), ChallengeError> {
        let text = std::str::from_utf8(challenge).map_err(|_| ChallengeError::Malformed)?;
        let first = message::server_first(text).ok_or(ChallengeError::Malformed)?;
        let salt = STANDARD.decode(first.salt);
        let salt = salt.map_err(|_| ChallengeError::Malformed)?;
        // The server has to add something, or an old exchange could be repeated.
        let added = first.nonce.strip_prefix(&self.nonce);
        if added.is_none_or(str::is_empty) {
            return Err(ChallengeError::OtherNonce);
        }
        if first.iterations > MAX_ITERATIONS {
            return Err(ChallengeError::TooManyIterations);
        }
        let binding = STANDARD.encode(&self.binding);
        let without_proof = format!("c={binding},r={}", first.nonce);
        let signed = [&self.client_first_bare, text, &without_proof].join(",");
        let proof = ClientProof::compute(&self.password, &salt, first.iterations, &signed);
        let last = format!("{without_proof},p={}", STANDARD.encode(proof.proof));
        let waiting = ServerFinal {
            signature: proof.server_signature,
        };
        Ok((waiting, last.into_bytes()))
    }
}

/// Waits for the server's proof that it has the keys of the password.
pub struct ServerFinal {
    signature: [u8; 32],
}

impl std::fmt::Debug for ServerFinal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("ServerFinal(...)")
    }
}

impl ServerFinal {
    /// Whether the login succeeds; false if the server reports an error instead of its proof.
    pub(in crate::sasl) fn verify(self, challenge: &[u8]) -> Result<bool, ChallengeError> {
        let text = std::str::from_utf8(challenge).map_err(|_| ChallengeError::Malformed)?;
        match message::server_final(text).ok_or(ChallengeError::Malformed)? {
            Verdict::Error => Ok(false),
            Verdict::Signature(signature) => {
                let signature = STANDARD.decode(signature);
                let signature = signature.map_err(|_| ChallengeError::Malformed)?;
                if bool::from(signature.ct_eq(&self.signature)) {
                    Ok(true)
                } else {
                    Err(ChallengeError::WrongSignature)
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SERVER_FIRST: &str = "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,\
                                s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096";

    fn begin() -> ServerFirst {
        let credentials = Credentials {
            user: "user".to_owned(),
            password: Secret::new("pencil".to_owned()),
        };
        let header = Gs2Header {
            text: "n,,",
            binding: &[],
        };
        let (waiting, first) = ServerFirst::begin(&credentials, "rOprNGfwEbeRWgbNEkqO", header);
        assert_eq!(first, b"n,,n=user,r=rOprNGfwEbeRWgbNEkqO");
        waiting
    }

    /// RFC 7677 3.
    #[test]
    fn the_client_plays_the_example_of_rfc_7677() {
        let (waiting, last) = begin().respond(SERVER_FIRST.as_bytes()).unwrap();
        let expected = "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,\
                        p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";
        assert_eq!(String::from_utf8(last).unwrap(), expected);
        let verdict = waiting.verify(b"v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
        assert_eq!(verdict, Ok(true));
    }

    #[test]
    fn a_server_that_does_not_know_the_password_is_not_believed() {
        let waiting = || begin().respond(SERVER_FIRST.as_bytes()).unwrap().0;
        let other = b"v=7rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=";
        assert_eq!(waiting().verify(other), Err(ChallengeError::WrongSignature));
        assert_eq!(waiting().verify(b"v="), Err(ChallengeError::WrongSignature));
        assert_eq!(waiting().verify(b"e=invalid-proof"), Ok(false));
        assert_eq!(waiting().verify(b""), Err(ChallengeError::Malformed));
    }

    #[test]
    fn hostile_first_messages_end_the_exchange() {
        let nonce = "rOprNGfwEbeRWgbNEkqO";
        for (message, error) in [
            (String::new(), ChallengeError::Malformed),
            (format!("r={nonce}x,s=AAAA"), ChallengeError::Malformed),
            (format!("r={nonce}x,s=A,i=4096"), ChallengeError::Malformed),
            (format!("r={nonce}x,s=AAAA,i=0"), ChallengeError::Malformed),
            (format!("r={nonce}x,s=AAAA,i=+9"), ChallengeError::Malformed),
            (
                format!("m=x,r={nonce}x,s=AAAA,i=9"),
                ChallengeError::Malformed,
            ),
            (
                format!("r={nonce},s=AAAA,i=4096"),
                ChallengeError::OtherNonce,
            ),
            (
                "r=other,s=AAAA,i=4096".to_owned(),
                ChallengeError::OtherNonce,
            ),
            (
                format!("r={nonce}x,s=AAAA,i=4294967295"),
                ChallengeError::TooManyIterations,
            ),
        ] {
            let answer = begin().respond(message.as_bytes());
            assert_eq!(answer.unwrap_err(), error, "{message}");
        }
    }
}
