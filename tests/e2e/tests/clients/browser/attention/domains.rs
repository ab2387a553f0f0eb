//! The items about domains and their DNS records.

use std::net::Ipv4Addr;

use cassmail_testbed::Record;

use super::clinic;
use crate::browser::content::{ANN, CLINIC, OF_CLINIC};
use crate::browser::site::{HOSTNAME, Site};

#[test]
#[ignore = "takes long"]
fn a_domain_without_a_postmaster_gets_one() {
    let Some(site) = clinic() else { return };
    site.run("domain add factory.example");
    let item = site.see("no_postmaster", "factory.example");
    site.press(&item, "Choose postmaster");
    site.browser.fill("postmaster", ANN);
    site.browser.follow("Save");
    site.see_gone(&item);
}

#[test]
#[ignore = "takes long"]
fn missing_dns_records_are_published_as_the_page_shows_them() {
    let Some(site) = clinic() else { return };
    let records = records(&site);
    let item = site.see("dns_records", CLINIC);
    publish(&site, &records);
    site.press(&item, "Show records");
    site.see_gone(&item);
}

#[test]
#[ignore = "takes long"]
fn records_that_could_not_be_checked_are_checked_again() {
    let Some(mut site) = clinic() else { return };
    let records = records(&site);
    site.names.add(CLINIC, Record::Failure);
    publish(&site, &records);
    // The server forgets the answers so far.
    site.restart();
    site.open(&format!("{OF_CLINIC}/records"));
    let item = site.see("not_checked", CLINIC);
    site.names.remove(CLINIC);
    publish(&site, &records);
    site.press(&item, "Check again");
    site.see_gone(&item);
}

/// The type, the name and the value of each record that the page offers to copy.
fn records(site: &Site) -> Vec<[String; 3]> {
    site.open(&format!("{OF_CLINIC}/records"));
    let shown = site.browser.ask(
        "return [...document.querySelectorAll('main li [data-copy]')].map(value => {
            const words = value.closest('li').innerText.split(/\\s+/);
            const place = words.findIndex(word => /^[A-Z]+$/.test(word));
            return [words[place], words[place + 1], value.textContent];
        });",
    );
    serde_json::from_value(shown).expect("a list of records")
}

fn publish(site: &Site, records: &[[String; 3]]) {
    site.names
        .add(HOSTNAME, Record::Address(Ipv4Addr::LOCALHOST));
    for [kind, name, value] in records {
        let record = match kind.as_str() {
            "MX" => Record::MailHost(10, HOSTNAME),
            "TXT" => Record::Text(value.clone().leak()),
            // Others are only recommended.
            _ => continue,
        };
        site.names.add(name.clone().leak(), record);
    }
}
