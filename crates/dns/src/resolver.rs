//! The questions that cassmail asks the DNS.

use std::net::IpAddr;
use std::pin::Pin;
use std::sync::Arc;

use cassmail_mail::{Domain, TlsaRecord};
use futures_util::future::BoxFuture;

use crate::answer::{DnsAnswer, ProofError};
use crate::record::{RecordData, RecordKind};

/// A look-up that is running. Dropping it cancels it.
pub type DnsLookup<'a, T> = Pin<Box<dyn Future<Output = DnsAnswer<T>> + Send + 'a>>;

/// A check that is running. Dropping it cancels it.
pub type ProofCheck<'a> = Pin<Box<dyn Future<Output = Result<(), ProofError>> + Send + 'a>>;

/// The records of one kind that a name has.
pub type RecordSet = Arc<[RecordData]>;

/// Looks up plain records, for protocols that have rules of their own for them, such as SPF.
pub trait RecordSource: Send + Sync {
    /// Finds the records of a name, following aliases. The name is in lower case and has no dot at
    /// its end. Its labels may have any characters; one that the DNS cannot have does not exist.
    fn records<'a>(&'a self, name: &'a str, kind: RecordKind) -> DnsLookup<'a, RecordSet>;

    /// Whether any name server responds. It tells a slow domain from a dead name server.
    fn responds(&self) -> BoxFuture<'_, bool>;
}

/// Looks up names. Every look-up ends in limited time, and its results are limited in number.
///
/// `random` is any random number. It determines the order of what is equally good, so that the load
/// is spread over hosts and addresses.
pub trait Resolver: RecordSource {
    /// Finds the hosts that receive mail for a domain (RFC 5321 5): those of its MX records, or the
    /// domain itself if it has an address and no MX record. The best preference comes first.
    ///
    /// At least one host has an address, but perhaps only forbidden ones. Of very many hosts, the
    /// worst ones are missing ([`DnsLimits::hosts`](crate::DnsLimits::hosts)).
    ///
    /// The caller has to look for this server among the hosts, by name and by address. It must
    /// leave out that host and all that are not better, or mail can run in circles.
    fn mail_hosts<'a>(&'a self, domain: &'a Domain, random: u64) -> DnsLookup<'a, Vec<MailHost>>;

    /// Replaces the cached MX and TXT records of a name with the present ones, for an administrator
    /// who may just have changed them. Without a cache there is nothing to do.
    fn renew<'a>(&'a self, _name: &'a Domain) -> BoxFuture<'a, ()> {
        Box::pin(std::future::ready(()))
    }

    /// Finds the addresses of a host that an administrator has configured, such as a smarthost. It
    /// is a name, in `/etc/hosts` or in the DNS, or an address. The search list of the system
    /// completes a name that does not end with a dot.
    fn configured_host<'a>(&'a self, host: &'a str, random: u64) -> DnsLookup<'a, Vec<IpAddr>>;

    /// Finds the addresses of a name, as other servers see them: in the DNS only.
    fn addresses<'a>(&'a self, name: &'a Domain) -> DnsLookup<'a, Vec<IpAddr>>;

    /// Finds the addresses of a host that a domain names, such as its web server, in the DNS only.
    /// Those to which cassmail must not connect are left out.
    fn allowed_addresses<'a>(&'a self, name: &'a Domain) -> DnsLookup<'a, Vec<IpAddr>>;

    /// Finds by which certificates a mail host of a domain can be verified (DANE, RFC 7672 2.2).
    /// [`LookupError::NoRecords`](crate::LookupError::NoRecords) if the DNS proves nothing about
    /// that. After a failure, someone may have forged answers, so the host must not get mail.
    fn certificates<'a>(
        &'a self,
        domain: &'a Domain,
        host: &'a Domain,
    ) -> DnsLookup<'a, HostCertificates>;

    /// Checks that the name server validates DNSSEC. Without that, DANE is not used.
    fn check_dnssec(&self) -> ProofCheck<'_>;

    /// Finds the names of an address (reverse DNS).
    fn names(&self, address: IpAddr) -> DnsLookup<'_, Vec<Domain>>;

    /// Finds the texts (TXT records) of a name, such as those for SPF, DKIM and DMARC. Control
    /// characters are replaced, so that texts can be printed.
    fn texts<'a>(&'a self, name: &'a Domain) -> DnsLookup<'a, Vec<String>>;
}

/// A host that receives mail for a domain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MailHost {
    /// Its name.
    pub name: Domain,
    /// The preference of its MX record; lower is better.
    pub preference: u16,
    /// Where to connect, IPv4 first. Empty if the name has no allowed address, or if its look-up
    /// failed.
    pub addresses: Vec<IpAddr>,
    /// Addresses that [`AllowedNetworks`](crate::AllowedNetworks) excludes. Never connect to them;
    /// they only help to recognize this server.
    pub forbidden: Vec<IpAddr>,
}

/// What the DNS proves about the certificate of a mail host (DANE).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostCertificates {
    /// The records that describe it. Without any, the host certainly has TLS, but nothing can
    /// verify it.
    pub records: Vec<TlsaRecord>,
    /// The names that an authority may confirm in it (RFC 7672 3.2), in ASCII. The first one has
    /// the records, and the host expects it in the handshake.
    pub names: Vec<String>,
}
