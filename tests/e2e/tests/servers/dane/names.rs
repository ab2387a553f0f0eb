//! A name server that validates signatures: unbound, with a signed root zone of its own.
//!
//! It has all names, so it asks no other server.

use std::fs;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

use cassmail_testbed::{EnclosedProgram, Enclosure, free_address, free_port};

use super::{Domain, Signature};

/// Signs the root zone with a new key, which the name server trusts.
const SIGN: &str = r#"
cd /run/names
key=$(ldns-keygen -a ECDSAP256SHA256 -k .)
ldns-signzone -o . -f signed.zone root.zone "$key"
mv "$key.key" trusted.key
"#;

/// The running name server.
pub(super) struct NameServer {
    /// The name server listens at port 53 of this address, for programs that know no other port.
    pub(super) address: Ipv4Addr,
    /// The name server also listens at this port of the loopback.
    pub(super) port: u16,
    _program: EnclosedProgram,
}

impl NameServer {
    /// Publishes the domains, whose mail host is at this address.
    pub(super) fn start(
        layers: PathBuf,
        folder: &Path,
        domains: &[Domain],
        mail_host: Ipv4Addr,
    ) -> Self {
        let enclosure = Enclosure::new(layers, folder.to_owned());
        let address = free_address(53).expect("enclosures need root, too");
        let port = free_port();
        let mut root = start_of_zone(".") + "names. 3600 IN A 127.0.0.1\n";
        let mut configuration = configuration(address, port) + &zone(".", "signed.zone");
        for domain in domains {
            let records = records(domain, mail_host);
            if domain.signature == Signature::NoZone {
                let name = format!("{}.example.", domain.name);
                root.extend([&*name, " 3600 IN NS names.\n"]);
                configuration += &zone(&name, domain.name);
                let file = format!("/run/names/{}", domain.name);
                enclosure.write(&file, &(start_of_zone(&name) + &records));
            } else {
                root += &records;
            }
        }
        enclosure.write("/run/names/root.zone", &root);
        enclosure.write("/run/names/unbound.conf", &configuration);
        enclosure.run(&["sh", "-euc", SIGN]).assert_success();
        remove_signatures(&enclosure.file("/run/names/signed.zone"), domains);
        let words = ["unbound", "-d", "-c", "/run/names/unbound.conf"];
        let program = enclosure.serve(&words, port);
        Self {
            address,
            port,
            _program: program,
        }
    }
}

fn configuration(address: Ipv4Addr, port: u16) -> String {
    format!(
        "server:\ndirectory: /run/names\nusername: \"\"\nchroot: \"\"\npidfile: \"\"\n\
         use-syslog: no\ndo-ip6: no\ninterface: {address}@53\ninterface: 127.0.0.1@{port}\n\
         outgoing-interface: 127.0.0.1\ntrust-anchor-file: trusted.key\nval-log-level: 2\n\
         remote-control:\ncontrol-enable: no\n"
    )
}

/// Lets the server use a file, and validate what is in it.
fn zone(name: &str, file: &str) -> String {
    format!("auth-zone:\nname: {name}\nzonefile: {file}\nfor-downstream: no\n")
}

fn start_of_zone(name: &str) -> String {
    format!("{name} 3600 IN SOA names. admin. 1 3600 600 86400 60\n{name} 3600 IN NS names.\n")
}

fn records(domain: &Domain, mail_host: Ipv4Addr) -> String {
    let name = format!("{}.example.", domain.name);
    let host = match domain.target {
        Some(target) => format!("CNAME {target}."),
        None => format!("A {mail_host}"),
    };
    let mut records = format!("{name} 3600 IN MX 10 mx.{name}\nmx.{name} 3600 IN {host}\n");
    let certificates = domain.records.iter();
    records.extend(certificates.map(|data| format!("_25._tcp.mx.{name} 3600 IN TLSA {data}\n")));
    records
}

/// Removes the signatures of certificates, as someone on the way would who forges them.
fn remove_signatures(zone: &Path, domains: &[Domain]) {
    let text = fs::read_to_string(zone).expect("the zone was signed");
    let forged = domains
        .iter()
        .filter(|domain| domain.signature == Signature::Removed);
    let forged: Vec<_> = forged
        .map(|domain| format!("_25._tcp.mx.{}.example.", domain.name))
        .collect();
    let is_removed = |line: &&str| {
        let is_of_domain = forged.iter().any(|name| line.starts_with(name));
        is_of_domain && line.contains("\tRRSIG\tTLSA ")
    };
    let rest = text.split_inclusive('\n').filter(|line| !is_removed(line));
    fs::write(zone, rest.collect::<String>()).expect("a temporary folder");
}
