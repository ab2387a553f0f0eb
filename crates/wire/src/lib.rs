//! Splits bytes into lines, and defines the traits between the protocols and the rest of the
//! server.
//!
//! A protocol session is a plain value: a [`ProtocolSession`] takes bytes, answers and time, and
//! returns steps. A [`Handler`] answers its questions. `cassmail-net` drives both without knowing
//! the protocol; the protocol crates know neither sockets nor stores.
//!
//! Also here: [`Lines`] (lines with a length limit), [`Unstuffer`] and [`Stuffer`] (the dots of RFC
//! 5321 4.5.2 and RFC 1939 3), and both sides of SASL.
//!
//! Not in this crate, on purpose: I/O, a clock, a runtime, logging.
//!
//! Read first: [`ProtocolSession`], [`Step`], [`Handler`].

#![cfg_attr(
    not(test),
    deny(
        clippy::unwrap_used,
        clippy::expect_used,
        clippy::panic,
        clippy::indexing_slicing,
        clippy::arithmetic_side_effects
    )
)]

mod buffer_file;
mod handler;
mod https;
mod line;
mod mailbox_port;
mod outgoing;
mod peer;
mod rate;
pub mod sasl;
mod session;
mod stuffer;
mod unstuffer;

pub use buffer_file::{BufferError, BufferFile, BufferFiles, BufferFuture, BufferedText};
pub use handler::{Acceptor, ConnectionRefusal, Handler};
pub use https::{FilterClient, HttpsClient, HttpsError, HttpsExchange, HttpsFile, HttpsRequest};
pub use line::{InputLine, Lines};
pub use mailbox_port::{ClearTextLogin, ForeignProtocol, HTTP_METHODS, TlsOffer};
pub use outgoing::{
    CertificateCheck, ConnectFailure, ConnectionEnd, ConnectionRequest, ConnectionRequests,
    ServerIdentity, TlsFailure,
};
pub use peer::{ChannelBindings, Peer, SessionId, Source, Standing, TlsParameters, TlsVersion};
pub use rate::{Rate, TokenBucket};
pub use session::{CloseReason, Load, ProtocolSession, Step};
pub use stuffer::Stuffer;
pub use unstuffer::{BareLf, TextFault, TextStep, Unstuffer};

/// The parts of [`CertificateCheck::Records`].
pub use cassmail_mail::{TlsaMatching, TlsaRecord, TlsaSelector, TlsaUsage};
