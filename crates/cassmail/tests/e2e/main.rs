//! The real binary over real sockets, with the clients of `tools/testbed`.

mod connections;
mod transcripts;
mod upgrade;
