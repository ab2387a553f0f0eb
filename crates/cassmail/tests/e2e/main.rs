//! The real binary over real sockets, with the clients of `tools/testbed/src`.

mod connections;
mod transcripts;
mod upgrade;
