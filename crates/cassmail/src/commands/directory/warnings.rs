//! Warns after a change that makes mail bounce.
//!
//! The change is made by then, so errors are ignored: a server of an older version does not have
//! these calls.

use cassmail_admin::Client;
use cassmail_admin::api::addresses::{self, DeliveryInfo, ReferenceInfo, SourceInfo, SourcesInfo};
use cassmail_admin::api::{Endpoint, List, PathVariable};
use cassmail_server::print;

/// Maximum number of warnings after one change: an account may be a target of hundreds of aliases.
const MAX_WARNINGS: usize = 10;

/// Warns if mail for an address, or for one of its targets, does not arrive. `name` is what the
/// warning calls the entry.
pub(super) async fn of_delivery(client: &Client, address: &str, name: &str) {
    if let Some(domain) = address.strip_prefix("*@") {
        warn(&[format!(
            "* is no wildcard; set a catch-all: cassmail alias add @{domain} ADDRESS"
        )]);
    }
    if let Some(delivery) = delivery(client, address).await {
        warn(&delivery.warnings(name));
    }
}

/// Warns if a domain rejects mail for its postmaster.
pub(super) async fn of_postmaster(client: &Client, domain: &str) {
    let address = format!("postmaster@{domain}");
    if delivery(client, &address)
        .await
        .is_some_and(|delivery| !delivery.delivers)
    {
        warn(&[format!(
            "{address} delivers to no one yet; create that account, or name another: cassmail \
             domain add {domain} --postmaster ACCOUNT"
        )]);
    }
}

/// Warns of the references to a disabled account that now deliver to no one.
pub(super) async fn of_disabled(client: &Client, address: &str) {
    let all = references(client, &addresses::LIST_REFERENCES, address).await;
    warn(&all.iter().filter_map(to_no_one).collect::<Vec<_>>());
}

/// Names the forwards and copies that end with an account. Afterwards they are no longer listed.
pub(super) async fn before_removal(client: &Client, address: &str) {
    let all = references(client, &addresses::LIST_REFERENCES, address).await;
    let is_alias = |target: &str| {
        all.iter()
            .any(|other| other.address.eq_ignore_ascii_case(target))
    };
    let warnings: Vec<_> = all
        .iter()
        .filter(|reference| match reference.kind.as_str() {
            "copy" => true,
            "forward" => !is_alias(&reference.target),
            _ => false,
        })
        .map(|reference| format!("{} will no longer reach {address}", described(reference)))
        .collect();
    warn(&warnings);
}

/// Warns of the references to a removed address.
pub(super) async fn of_removed(client: &Client, address: &str) {
    let all = references(client, &addresses::LIST_REFERENCES, address).await;
    let still_named = all.iter().map(|reference| {
        format!(
            "{} still names {}; a catch-all or a later account gets that mail",
            described(reference),
            reference.target
        )
    });
    let warnings: Vec<_> = all
        .iter()
        .filter_map(to_no_one)
        .chain(still_named)
        .collect();
    warn(&warnings);
}

/// What already leads to an address that an account is about to get.
pub(super) async fn sources_of(client: &Client, address: &str) -> SourcesInfo {
    let sources = references(client, &addresses::LIST_REFERENCES, address)
        .await
        .into_iter()
        .map(|ReferenceInfo { kind, address, .. }| SourceInfo { kind, address })
        .collect();
    SourcesInfo {
        sources,
        sources_unknown: false,
    }
}

/// Warns of the references to addresses in a removed domain.
pub(super) async fn of_removed_domain(client: &Client, domain: &str) {
    let all = references(client, &addresses::LIST_DOMAIN_REFERENCES, domain).await;
    let at_another_server = |one: &ReferenceInfo| {
        let (address, target) = (described(one), &one.target);
        format!("{address} still names {target}, which is now at another server")
    };
    let warnings = all
        .iter()
        .map(|one| to_no_one(one).unwrap_or_else(|| at_another_server(one)));
    warn(&warnings.collect::<Vec<_>>());
}

fn to_no_one(reference: &ReferenceInfo) -> Option<String> {
    (!reference.delivers).then(|| format!("{} now delivers to no one", reference.address))
}

fn described(reference: &ReferenceInfo) -> String {
    let ReferenceInfo { kind, address, .. } = reference;
    match kind.as_str() {
        "forward" | "copy" => format!("a {kind} of {address}"),
        _ => address.clone(),
    }
}

async fn delivery(client: &Client, address: &str) -> Option<DeliveryInfo> {
    let shown = client.ask(&addresses::SHOW, [address], ()).await;
    Some(shown.ok()?.0)
}

async fn references<At: PathVariable>(
    client: &Client,
    endpoint: &Endpoint<At, (), List<ReferenceInfo>>,
    name: &str,
) -> Vec<ReferenceInfo> {
    let listed = client.ask(endpoint, [name], ()).await;
    listed.map(|List(all)| all).unwrap_or_default()
}

fn warn(warnings: &[String]) {
    for warning in warnings.iter().take(MAX_WARNINGS) {
        print::remark(format!("warning: {warning}"));
    }
    if warnings.len() > MAX_WARNINGS {
        print::remark(format!(
            "warning: and {} more",
            warnings.len() - MAX_WARNINGS
        ));
    }
}
