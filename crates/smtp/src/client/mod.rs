//! The SMTP client session.
//!
//! ```text
//! Greeting -> Hello -> [StartTls -> Hello] -> [Login] -> Ready -> Envelope -> Body -> FinalDot -+
//!                                                          ^                                    |
//!                                                          +---------- the results -------------+
//! ```
//!
//! It runs one transaction after the other, as its handler says, and has a result for every
//! recipient that it has tried. A message counts as sent only after a 2yz reply to its final dot.

mod body;
mod capabilities;
mod envelope;
mod limits;
mod login;
mod note;
mod parameters;
mod question;
mod recipients;
mod reply;
mod session;
mod state;

pub use capabilities::{Capabilities, Extension};
pub use limits::{Limits, Login, Options, TlsUse};
pub use note::Note;
pub use question::*;
pub use session::{BAD_CONNECTION, Session};
