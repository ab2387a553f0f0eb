//! The table of targets; each file describes what must always hold.

mod addresses;
mod cassandra_records;
mod certificates;
mod configuration;
mod dkim;
mod dots;
mod embedded_records;
mod folder_names;
mod headers;
mod imap;
mod imap_folder;
mod imap_responses;
mod imap_world;
mod inbound;
mod key_files;
mod ldap_messages;
mod line_repairs;
mod lines;
mod lmtp;
mod mailbox_files;
mod mime;
mod password_hashes;
mod plain_text;
mod pop3;
mod pop3_client;
mod pop3_world;
mod proxy_header;
mod records;
mod sasl_exchange;
mod sender_auth;
mod sendmail;
mod smtp;
mod smtp_client;
mod smtp_command;
mod smtp_world;
mod sts_policies;
mod summaries;
mod surrogates;
mod tables;
mod test_session;
mod tls_report_records;
mod tokens;
mod transcript_file;

/// A function over bytes that panics when something that must always hold does not.
#[derive(Debug)]
pub struct Target {
    /// The name on the command line.
    pub name: &'static str,
    /// A short description.
    pub about: &'static str,
    /// Runs the target with an input.
    pub run: fn(&[u8]),
    /// The inputs to begin with.
    pub(crate) seeds: fn() -> Vec<Vec<u8>>,
    /// Words that are inserted into inputs, since they reach more code.
    pub words: &'static [&'static [u8]],
}

/// All targets.
pub const TARGETS: [Target; 41] = [
    smtp_command::TARGET,
    smtp::SESSION,
    smtp::LOGIN,
    lmtp::TARGET,
    smtp_client::TARGET,
    pop3::SESSION,
    pop3_client::TARGET,
    imap::SESSION,
    imap::MESSAGES,
    folder_names::TARGET,
    sasl_exchange::TARGET,
    tokens::TARGET,
    sts_policies::TARGET,
    tls_report_records::TARGET,
    password_hashes::TARGET,
    key_files::TARGET,
    tables::TARGET,
    plain_text::TARGET,
    proxy_header::TARGET,
    certificates::TARGET,
    ldap_messages::TARGET,
    dots::TARGET,
    lines::TARGET,
    addresses::TARGET,
    configuration::TARGET,
    transcript_file::TARGET,
    records::TARGET,
    embedded_records::TARGET,
    cassandra_records::TARGET,
    headers::TARGET,
    mime::TARGET,
    summaries::TARGET,
    line_repairs::TARGET,
    sendmail::TARGET,
    sender_auth::TARGET,
    inbound::TARGET,
    surrogates::TARGET,
    dkim::SIGNATURES,
    dkim::KEYS,
    mailbox_files::MAILDIR,
    mailbox_files::MBOX,
];

/// The target with this name.
pub fn find(name: &str) -> Option<&'static Target> {
    static ALL: &[Target] = &TARGETS;
    ALL.iter().find(|target| target.name == name)
}
