//! Answers that real servers do not give on demand. `tests/e2e` has OpenLDAP and Samba.

mod checks;
mod damage;
mod messages;
mod server;
mod start_tls;
