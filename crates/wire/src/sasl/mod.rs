//! Both sides of SASL (RFC 4422 3), for SMTP (RFC 4954), POP3 (RFC 5034) and IMAP.
//!
//! The client's side is [`ClientExchange`]. All other types belong to the server's side.
//!
//! There, an exchange takes responses and returns challenges, questions or the client's login
//! attempt. The handler chooses salt, iterations and nonce of a SCRAM exchange and verifies the
//! login. So there is no password, key or randomness here, and a test can play every part.
//!
//! ```text
//!          begin          respond                   the handler's verdict
//!  (none) ------> Exchange ------> Verify -----------------------------> done, or a last
//!                  ^    |                                                challenge, which the
//!                  |    +--> Starting ---> (the handler: ScramStart)     client has to answer
//!                  +-----------------------+
//! ```

mod bearer;
mod client;
mod exchange;
mod login;
mod mechanism;
mod password;
mod response;
mod saslprep;
pub mod scram;
mod text;

pub use bearer::BearerForm;
pub use client::{ChallengeError, ClientExchange, Credentials};
pub use exchange::{Conclusion, Exchange, SaslRefusal, SaslStep};
pub use login::{LoginAttempt, LoginRefusal, LoginSuccess, Proof};
pub use mechanism::{BearerOffer, Channel, Mechanism, Offer, ScramOffer};
pub use response::{Response, decode_challenge, encode_challenge};
pub use saslprep::saslprep;
pub use text::{text, windows_1252};
