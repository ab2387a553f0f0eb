//! The start-up of the server, and the wiring in which each setting of the configuration becomes an
//! option of a crate. Commands use the same wiring to open a store. This crate makes no decisions
//! about mail.
//!
//! The generic driver of sessions is compiled here. So this crate needs optimization, and the
//! command line above it does not.
//!
//! Read first: `server/serve.rs` from top to bottom, to see how the parts are connected.
//!
//! A module imports only from its own row and from the rows below it:
//!
//! | Modules | Job |
//! |---|---|
//! | `server/` | `cassmail serve` |
//! | `wiring/` | Settings become options |
//! | `settings`, `paths`, `data_folder`, `store_owner` | Load settings; prepare the data folder |
//! | `runtime`, `print`, `exit` | Threads, output and exit codes |

pub mod data_folder;
pub mod exit;
pub mod paths;
pub mod print;
pub mod runtime;
mod server;
pub mod settings;
pub mod store_owner;
pub mod wiring;

pub use server::args::ServeArgs;
pub use server::serve::serve;
