//! `domain records`, `outbound check`: compare the DNS records that mail needs with the published
//! ones.

use cassmail_admin::Client;
use cassmail_admin::api::dns::{self, RecordInfo, RecordState};
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::print;

use super::api::{ApiAnswer, all_domains, call};
use super::output::{prefixed, print_json, print_list, word};
use crate::cli::OutboundCommand;

/// Maximum number of domains whose records `outbound check` includes: each needs several look-ups.
/// With more domains, it checks only the server.
const MAX_CHECKED_DOMAINS: usize = 10;

/// Runs `domain records`.
pub(super) async fn records(client: &Client, domain: &str, json: bool, zone: bool) -> Outcome {
    if zone {
        let file = call(client, &dns::SHOW_ZONE, [domain], &()).await?;
        print::data(file.text.trim_end());
        return Ok(());
    }
    let records = call(client, &dns::LIST_OF_DOMAIN, [domain], &()).await?;
    print_list(&records, json, line);
    Ok(())
}

/// Runs an `outbound` command.
pub(crate) async fn outbound(client: &Client, command: OutboundCommand) -> Outcome {
    let OutboundCommand::Check { address, json } = command;
    match address {
        Some(address) => route(client, &address, json).await,
        None => check(client, json).await,
    }
}

/// Checks the DNS records. Fails if one is missing or different, so that scripts notice it.
async fn check(client: &Client, json: bool) -> Outcome {
    let checked = call(client, &dns::CHECK, [], &()).await?;
    if let Some(smarthost) = &checked.smarthost {
        print::remark(format!("mail to other servers goes to {smarthost}"));
    }
    let mut records = checked.items()?;
    let domains = all_domains(client).await?;
    if domains.len() <= MAX_CHECKED_DOMAINS {
        for domain in &domains {
            let of_domain = call(client, &dns::LIST_OF_DOMAIN, [&domain.name], &()).await?;
            merge(&mut records, of_domain);
        }
    } else {
        print::remark("to check a domain, use: cassmail domain records NAME");
    }
    let is_wrong = |state| matches!(state, RecordState::Missing | RecordState::Different);
    let wrong = records.iter().filter(|one| is_wrong(one.state)).count();
    print_list(&records, json, line);
    if wrong == 0 {
        return Ok(());
    }
    let count = print::count(wrong as u64, "record is", "records are");
    Err(Failure::failed(anyhow::anyhow!(
        "{count} missing or different in the DNS"
    )))
}

/// Adds the records of a domain. A name has one SPF record: if the domain lists one for the
/// hostname, it replaces that of the server.
fn merge(records: &mut Vec<ApiAnswer<RecordInfo>>, of_domain: Vec<ApiAnswer<RecordInfo>>) {
    records.retain(|old| {
        let is_spf = old
            .value
            .as_ref()
            .is_some_and(|it| it.starts_with("v=spf1"));
        let is_same = |new: &ApiAnswer<RecordInfo>| new.kind == old.kind && new.name == old.name;
        !(is_spf && of_domain.iter().any(is_same))
    });
    records.extend(of_domain);
}

async fn route(client: &Client, address: &str, json: bool) -> Outcome {
    let route = call(client, &dns::SHOW_ROUTE, [address], &()).await?;
    if json {
        print_json(&route);
        return check_probes(&route.hosts);
    }
    if let Some(problem) = &route.problem {
        return Err(Failure::failed(anyhow::anyhow!("{address}: {problem}")));
    }
    if route.is_local {
        print::data("this server");
    }
    for host in &route.hosts {
        let (name, address, tls) = (&host.name, &host.address, &host.tls);
        let policy = host.policy.as_ref().map(|policy| format!(" ({policy})"));
        let policy = policy.unwrap_or_default();
        let probed = prefixed("\tclient certificate ", host.client_certificate.as_ref());
        print::data(format!("{name}\t{address}\tTLS {tls}{policy}{probed}"));
    }
    check_probes(&route.hosts)
}

/// Fails if the test of a client certificate has failed.
fn check_probes(hosts: &[dns::RouteHostInfo]) -> Outcome {
    let mut probes = hosts.iter().flat_map(|host| &host.client_certificate);
    if probes.any(|result| result.starts_with("failed")) {
        return Err(Failure::failed(anyhow::anyhow!(
            "the test of the client certificate has failed"
        )));
    }
    Ok(())
}

/// The line of a record: state, type, name, value, and remarks.
fn line(record: &RecordInfo) -> String {
    let found = record.found.join(", ");
    let value = record.value.as_deref().unwrap_or(match record.state {
        RecordState::Present => &found,
        _ => "-",
    });
    let is_other = record.state == RecordState::Different && !found.is_empty();
    let found = is_other.then(|| format!("found: {found}"));
    let notes = found.as_deref().into_iter().chain(record.note.as_deref());
    let notes: Vec<&str> = notes.collect();
    let state = word(record.state);
    let columns = [&state, &record.kind, &record.name, value, &notes.join("; ")].join("\t");
    columns.trim_end().to_owned()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::commands::api::parse;

    #[test]
    fn a_record_is_a_line_with_what_is_there_instead() {
        let line = |json: &_| line(&parse(json).unwrap());
        let mut record = json!({
            "type": "MX", "name": "x.example", "value": "10 mx.here.example.",
            "state": "present", "found": ["5 mx.here.example."], "note": null,
        });
        assert_eq!(line(&record), "present\tMX\tx.example\t10 mx.here.example.");
        record["state"] = json!("different");
        record["note"] = json!("why");
        let expected = "different\tMX\tx.example\t10 mx.here.example.\t\
            found: 5 mx.here.example.; why";
        assert_eq!(line(&record), expected);
        record["found"] = json!([]);
        record["value"] = json!(null);
        assert_eq!(line(&record), "different\tMX\tx.example\t-\twhy");
        let own = json!({
            "type": "A", "name": "mx.here.example", "state": "present",
            "found": ["192.0.2.1", "2001:db8::1"],
        });
        let expected = "present\tA\tmx.here.example\t192.0.2.1, 2001:db8::1";
        assert_eq!(line(&own), expected);
    }

    #[test]
    fn a_hostname_that_is_a_domain_has_one_spf_record() {
        let record = |kind, value| {
            let record = json!({
                "type": kind, "name": "x.example", "value": value, "state": "missing", "found": [],
            });
            ApiAnswer::read(record).unwrap()
        };
        let mut records = vec![record("A", ""), record("TXT", "v=spf1 a -all")];
        merge(&mut records, vec![record("TXT", "v=spf1 mx -all")]);
        let expected = [record("A", ""), record("TXT", "v=spf1 mx -all")];
        assert_eq!(json!(records), json!(expected));
    }
}
