//! `domain records`, `outbound check`: compare the DNS records that mail needs with the published
//! ones.

use cassmail_admin::Client;
use cassmail_admin::api::{dns, domains};
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::print;
use serde_json::Value;

use super::api::{self, call, text};
use crate::cli::OutboundCommand;

/// Maximum number of domains whose records `outbound check` includes: each needs several look-ups.
/// With more domains, it checks only the server.
const MAX_CHECKED_DOMAINS: usize = 10;

/// Runs `domain records`.
pub(super) async fn records(client: &Client, domain: &str, json: bool, zone: bool) -> Outcome {
    if zone {
        let file = call(client, &dns::SHOW_ZONE, [domain], &()).await?;
        print::data(text(&file["text"]).trim_end());
        return Ok(());
    }
    show(records_of(client, domain).await?, json);
    Ok(())
}

async fn records_of(client: &Client, domain: &str) -> Outcome<Vec<Value>> {
    let records = call(client, &dns::LIST_OF_DOMAIN, [domain], &()).await?;
    Ok(api::items(records))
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
    let mut checked = call(client, &dns::CHECK, [], &()).await?;
    if let Some(smarthost) = checked["smarthost"].as_str() {
        print::remark(format!("mail to other servers goes to {smarthost}"));
    }
    let mut records = api::items(checked["records"].take());
    let domains = api::all(client, &domains::LIST, "name").await?;
    if domains.len() <= MAX_CHECKED_DOMAINS {
        for domain in &domains {
            merge(
                &mut records,
                records_of(client, text(&domain["name"])).await?,
            );
        }
    } else {
        print::remark("to check a domain, use: cassmail domain records NAME");
    }
    let is_wrong = |record: &&Value| ["missing", "different"].contains(&text(&record["state"]));
    let wrong = records.iter().filter(is_wrong).count();
    show(records, json);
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
fn merge(records: &mut Vec<Value>, of_domain: Vec<Value>) {
    let is_listed = |record: &Value| {
        let is_same = |other: &Value| ["type", "name"].iter().all(|key| other[key] == record[key]);
        text(&record["value"]).starts_with("v=spf1") && of_domain.iter().any(is_same)
    };
    records.retain(|record| !is_listed(record));
    records.extend(of_domain);
}

async fn route(client: &Client, address: &str, json: bool) -> Outcome {
    let route = call(client, &dns::SHOW_ROUTE, [address], &()).await?;
    if json {
        print::data(format!("{route:#}"));
        return Ok(());
    }
    if let Some(problem) = route["problem"].as_str() {
        return Err(Failure::failed(anyhow::anyhow!("{address}: {problem}")));
    }
    if route["is_local"] == true {
        print::data("this server");
    }
    for host in route["hosts"].as_array().into_iter().flatten() {
        let [name, address, tls] = ["name", "address", "tls"].map(|key| text(&host[key]));
        let policy = host["policy"].as_str();
        let policy = policy.map(|policy| format!(" ({policy})"));
        let policy = policy.unwrap_or_default();
        print::data(format!("{name}\t{address}\tTLS {tls}{policy}"));
    }
    Ok(())
}

fn show(records: Vec<Value>, json: bool) {
    if json {
        api::print_json(records);
    } else {
        records.iter().map(line).for_each(print::data);
    }
}

/// The line of a record: state, type, name, value, and remarks.
fn line(record: &Value) -> String {
    let [state, kind, name] = ["state", "type", "name"].map(|key| text(&record[key]));
    let found = record["found"].as_array().map(Vec::as_slice);
    let found: Vec<&str> = found.unwrap_or_default().iter().map(text).collect();
    let found = found.join(", ");
    let value = record["value"].as_str().unwrap_or(match state {
        "present" => &found,
        _ => "-",
    });
    let is_other = state == "different" && !found.is_empty();
    let found = is_other.then(|| format!("found: {found}"));
    let notes = found.as_deref().into_iter().chain(record["note"].as_str());
    let notes: Vec<&str> = notes.collect();
    let columns = [state, kind, name, value, &notes.join("; ")].join("\t");
    columns.trim_end().to_owned()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_record_is_a_line_with_what_is_there_instead() {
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
        let record = |kind, value| json!({ "type": kind, "name": "x.example", "value": value });
        let mut records = vec![record("A", ""), record("TXT", "v=spf1 a -all")];
        merge(&mut records, vec![record("TXT", "v=spf1 mx -all")]);
        assert_eq!(records, [record("A", ""), record("TXT", "v=spf1 mx -all")]);
    }
}
