//! The DNS records of all cases.

use std::net::IpAddr;
use std::sync::LazyLock;

use crate::case::{Case, Route};
use crate::cases::cases;
use crate::host::{Host, Reach};

/// The domain of the authors of forwarded mail. Its mail host accepts everything.
pub const OTHER_DOMAIN: &str = "elsewhere.example";

/// The data of a record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Record {
    /// A or AAAA.
    Address(IpAddr),
    /// MX, with its preference. The name is empty for the root.
    MailHost(u16, String),
    /// CNAME.
    Alias(String),
    /// TXT.
    Text(&'static str),
    /// No record: each question for the name gets SERVFAIL.
    Failure,
}

/// The mail host of [`OTHER_DOMAIN`].
fn other_host() -> &'static Host {
    static HOST: LazyLock<Host> = LazyLock::new(|| {
        let mut host = Host::working();
        host.assign_address(u16::MAX - 1);
        host
    });
    &HOST
}

/// The hosts of all cases, and that of [`OTHER_DOMAIN`].
pub fn all_hosts() -> impl Iterator<Item = &'static Host> {
    let of_cases = cases().iter().flat_map(|case| &case.hosts);
    of_cases.chain([other_host()])
}

/// All records, each with its name. Other names do not exist.
pub fn zone() -> &'static [(String, Record)] {
    static ZONE: LazyLock<Vec<(String, Record)>> = LazyLock::new(|| {
        let mut zone: Vec<_> = cases().iter().flat_map(records).collect();
        let address = Record::Address(other_host().address);
        zone.push((OTHER_DOMAIN.to_owned(), address));
        zone
    });
    &ZONE
}

fn records(case: &Case) -> Vec<(String, Record)> {
    let mut records = Vec::new();
    let mut add = |name: &str, record| {
        let entry = (name.to_owned(), record);
        if !records.contains(&entry) {
            records.push(entry);
        }
    };
    for host in &case.hosts {
        let name = case.host_name(host);
        match host.reach {
            Reach::NoAddress => {}
            Reach::LookupFails => add(&name, Record::Failure),
            _ => add(&name, Record::Address(host.address)),
        }
        let mx = |name: &str| Record::MailHost(host.preference, name.to_owned());
        let other_name = format!("other.{}", case.domain());
        for domain in domains(case) {
            match case.route {
                Route::Mx => add(&domain, mx(&name)),
                Route::ImplicitMx => add(&domain, Record::Address(host.address)),
                Route::DomainIsAlias => {
                    add(&domain, Record::Alias(other_name.clone()));
                    add(&other_name, mx(&name));
                }
                Route::MxIsAlias => {
                    add(&domain, mx(&other_name));
                    add(&other_name, Record::Alias(name.clone()));
                }
                Route::MxIsAddress => add(&domain, mx(&host.address.to_string())),
                Route::NullMx => add(&domain, Record::MailHost(0, String::new())),
                Route::NoRecords | Route::Smarthost => add(&domain, Record::Text("no mail")),
                Route::LookupFails => add(&domain, Record::Failure),
                Route::NoDomain => return Vec::new(),
            }
        }
    }
    records
}

/// The domain of each recipient, in ASCII.
fn domains(case: &Case) -> Vec<String> {
    let domain = |address: String| {
        let (_, domain) = address.rsplit_once('@').expect("addresses have a domain");
        domain.replace("b\u{fc}cher", "xn--bcher-kva")
    };
    case.recipients().into_iter().map(domain).collect()
}
