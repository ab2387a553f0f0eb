//! The arguments of `cassmail serve`.

use clap::Args;

/// How to run the server.
#[derive(Debug, Args)]
pub struct ServeArgs {
    /// Development mode: loopback only, high ports, five accounts, a self-signed certificate
    #[arg(long)]
    pub(crate) dev: bool,
    /// Also allow POP3 and IMAP logins without TLS (with --dev)
    #[arg(long, requires = "dev")]
    pub(crate) dev_plaintext: bool,
    /// Add N to every port (with --dev)
    #[arg(long, value_name = "N", default_value_t = 0, requires = "dev")]
    pub(crate) port_offset: u16,
    /// Store mail on this Cassandra node, in the keyspace `cassmail_dev` (with --dev)
    #[arg(long, value_name = "HOST", requires = "dev", conflicts_with = "store")]
    pub(crate) cassandra: Option<String>,
    /// Store to use instead of the configured one: embedded, cassandra or memory
    #[arg(long, value_name = "KIND")]
    pub(crate) store: Option<String>,
    /// Log level, such as "info" or "warn,cassmail_net=debug"
    #[arg(long, value_name = "LEVEL")]
    pub(crate) log: Option<String>,
}
