//! The cases in which cassmail's sending is compared with that of Postfix.
//!
//! A [`Case`] is one message for a domain of its own, whose [`Host`]s follow a script: each step of
//! the dialogue can fail in each way. A test submits all messages to a sender, lets it deliver them
//! to the [`Servers`] twice, and collects in an [`Observer`] what became of each recipient.
//!
//! | test | sender | servers | checks |
//! |---|---|---|---|
//! | `tests/e2e/tests/servers/compared/sending` | Postfix | on sockets | `postfix.txt` is right |
//! | the same | the binary | on sockets | each difference has a reason |
//! | `crates/service/tests/service/beside_postfix` | the service | in memory | the same |
//!
//! The reasons are in `docs/engineering/differences.md`. This crate has no sockets and no clock,
//! and uses no crate of cassmail.
//!
//! Read first: `cases.rs`, then `postfix.txt`.

mod case;
mod cases;
mod differences;
mod host;
mod message;
mod observer;
mod sender_state;
mod servers;
mod session;
mod verdicts;
mod zone;

pub use case::{Case, DOMAIN, Origin, POSTMASTER, recipient_key};
pub use cases::cases;
pub use differences::Comparison;
pub use host::{Host, Reach};
pub use observer::{Observer, Status};
pub use sender_state::SenderState;
pub use servers::{ReceivedMessage, Servers};
pub use session::{Next, SMARTHOST_PASSWORD, SMARTHOST_USER, Session};
pub use verdicts::Verdicts;
pub use zone::{OTHER_DOMAIN, Record, all_hosts, zone};
