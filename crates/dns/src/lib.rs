//! All look-ups in the DNS: hosts that receive mail for a domain, their certificates, addresses,
//! names and texts.
//!
//! [`Resolver`] is the interface. [`DnsResolver`] asks name servers, or in tests a table. Both
//! sources have only records; what these mean for mail is decided here, by the same code for both.
//!
//! The checks of senders need plain records of names that strangers choose. They ask a
//! [`RecordSource`], through a [`RecordCache`].
//!
//! Names are absolute: a search list would turn a misspelled domain into a host of this network. It
//! applies only to hosts that an administrator has configured.
//!
//! Not in this crate, on purpose: connections to mail servers; which of the found hosts is this
//! server, and where mail goes instead, which is up to the caller.
//!
//! Read first: [`Resolver`], [`LookupError`], then `mail_hosts.rs`.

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

mod allowed_networks;
mod answer;
mod client_lookups;
mod dane;
mod dns_resolver;
mod hosts_file;
mod mail_hosts;
mod name_servers;
mod record;
mod record_cache;
mod registered_domain;
mod resolver;
mod shuffle;
mod table;

pub use allowed_networks::{AllowedNetworks, PRIVATE_VIEW, is_private};
pub use answer::{DnsAnswer, DnsFailure, LookupError, ProofError};
pub use client_lookups::ClientLookups;
pub use dns_resolver::{DnsLimits, DnsResolver};
pub use name_servers::unsupported_name_servers;
pub use record::{RecordData, RecordKind, is_within, reverse_labels, reverse_name};
pub use record_cache::RecordCache;
pub use registered_domain::registered_domain;
pub use resolver::{
    DnsLookup, HostCertificates, MailHost, ProofCheck, RecordSet, RecordSource, Resolver,
};
pub use table::TableError;
