//! The data of released versions can be opened, and their commands, settings and calls go on
//! working.
//!
//! `tests/upgrade` has the data of each released version, and says how they were created.

mod encrypted;
mod offered;
mod released;
mod scripted;
mod stored;
