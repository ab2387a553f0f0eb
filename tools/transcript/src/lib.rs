//! Transcripts: a file in `tests/transcripts` is an SMTP, POP3 or IMAP dialogue and a test, which
//! a postmaster can read.
//!
//! ```text
//! # RFC 5321 4.1.1.4. What this shows, and which pitfall it prevents.
//! @ with submission            settings of the session, for `Scripted::begin`; at the head
//! S: 220 *                     a line of the server; `*` is free text; bytes that are not
//!                              printable ASCII are written \xHH, a backslash \\
//! S: * 3 EXISTS                a first word `*` stands for itself, as in IMAP
//! S~ done                      a whole reply of which only the class matters: done, continue,
//!                              trylater, never (SMTP), ok, err (POP3); `listing` is all lines up
//!                              to the lone dot
//! C: NOOP                      a line of the client; CRLF is added
//! C= "raw\r\n\x00"             exact bytes of the client (\r \n \t \0 \\ \" \xHH)
//! C* 1000 "x"                  the same, many times
//! ?: recipient <b@x.example>   the session must ask this here, `*` as above; questions that no
//!                              line names get the default answer
//! !: unknown                   the answer to the question before it, or to the next question
//! ?! commit*                   this must not be asked, in the whole file
//! N: refused RCPT 550*         this must be noted for the log before the next client line
//! @ wait 5m                    time passes (ms, s, m, h)
//! @ tls                        the session has asked for TLS; the handshake succeeds
//! @ close                      the client closes
//! @ closed timed-out           the session has closed; the word for its ending may be left out
//! @ stop                       the server begins its shutdown
//! @ changed                    the handler has news, as when mail arrives during IDLE
//! @ load high                  the load of the process: usual, high, full
//! ```
//!
//! If the session is a client ([`Scripted::SIDE`]), the sides are exchanged: it has to send the
//! lines `C:` and receives `S:`, `S=` and `S*`.
//!
//! Consecutive client lines arrive together. Every file runs as written, then with all input in one
//! piece, byte by byte, and split in two at every byte; `@` lines are waited for. The session has
//! to ask and send the same in all runs.
//!
//! Files without `!:`, `@ wait`, `@ stop`, `@ changed` and `@ load` run against a real socket as
//! well, as written and octet by octet, see [`run_live`].
//!
//! This crate is for tests only.
//!
//! Read first: [`Scripted`], [`check_folder`], [`Transcript`].

mod batch;
mod bless;
mod failure;
mod folder;
mod live;
mod pattern;
mod perform;
mod sasl;
#[cfg(test)]
mod tests;
mod transcript;

pub use bless::bless;
pub use failure::TranscriptFailure;
pub use folder::{check, check_folder, transcripts_for, transcripts_in};
pub use live::{Connection, Live, Pace, run_live, run_live_at};
pub use pattern::Pattern;
pub use perform::{Scripted, tls_parameters};
pub use sasl::{Accounts, proof_text};
pub use transcript::{ParseError, Side, Transcript};
