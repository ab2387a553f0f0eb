//! Answers the login questions of transcripts, for all protocols.

use cassmail_mail::Secret;
use cassmail_wire::sasl::scram::{ScramKeys, ScramStart};
use cassmail_wire::sasl::{LoginAttempt, LoginSuccess, Proof};

/// The accounts of the transcripts. All values that are random in a real server are fixed.
///
/// The server's part of the SCRAM nonce is `%house`, the salt is `salt of house`, and there are 16
/// iterations. The token `token-of-NAME` is valid for the account NAME.
#[derive(Debug, Clone, Copy)]
pub struct Accounts {
    /// Names without their domain.
    pub names: &'static [&'static str],
    /// The password of every account.
    pub password: &'static str,
}

const SALT: &[u8] = b"salt of house";
const ITERATIONS: u32 = 16;

impl Accounts {
    /// The parameters of every SCRAM exchange.
    pub fn start() -> ScramStart {
        ScramStart {
            nonce: "%house".to_owned(),
            salt: SALT.to_owned(),
            iterations: ITERATIONS,
        }
    }

    /// The account name for a correct login, and what the handler returns for it.
    pub fn check(&self, attempt: &LoginAttempt) -> Option<(String, LoginSuccess)> {
        let user = attempt.user.strip_suffix("@here.example");
        let user = user.unwrap_or(&attempt.user);
        let known = |name: &str| self.names.contains(&name).then(|| name.to_owned());
        match &attempt.proof {
            Proof::Password(password) => {
                let name = known(user).filter(|_| password.expose() == self.password)?;
                Some((name, LoginSuccess::default()))
            }
            Proof::Scram(proof) => {
                let password = Secret::new(self.password.to_owned());
                let keys = ScramKeys::derive(&password, SALT, ITERATIONS);
                let success = LoginSuccess {
                    server_signature: Some(keys.verify(proof)?),
                };
                Some((known(user)?, success))
            }
            Proof::Token(token) => {
                let owner = token.expose().strip_prefix("token-of-")?;
                let name = known(owner).filter(|_| user.is_empty() || user == owner)?;
                Some((name, LoginSuccess::default()))
            }
        }
    }
}

/// The text of a proof for `?:`. Tokens and passwords of transcripts are no secrets.
pub fn proof_text(proof: &Proof) -> String {
    match proof {
        Proof::Password(password) => password.expose().to_owned(),
        Proof::Scram(_) => "by SCRAM".to_owned(),
        Proof::Token(token) => format!("token {}", token.expose()),
    }
}
