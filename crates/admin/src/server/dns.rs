//! `/v1/domains/{name}/records`, `/v1/outbound`: what the DNS has, and what mail needs there.

use axum::Json;
use axum::http::StatusCode;
use cassmail_mail::{Address, Domain};
use cassmail_outbound::{DnsCheck, DnsRecord, RecipientRoute, RouteHost};
use futures_util::future::join_all;

use super::{Api, ApiResult, Call, Routes};
use crate::api::List;
use crate::api::dns::{
    CHECK, LIST_OF_DOMAIN, OutboundCheck, RecordInfo, RecordState, RouteHostInfo, RouteInfo,
    SHOW_ROUTE, SHOW_ZONE, ZoneFile,
};
use crate::problem::Problem;
use crate::status::{dns_findings, log_failure};

pub(super) fn serve(routes: Routes) -> Routes {
    routes
        .serve(LIST_OF_DOMAIN, list_of_domain)
        .serve(SHOW_ZONE, show_zone)
        .serve(CHECK, check)
        .serve(SHOW_ROUTE, show_route)
}

impl From<DnsRecord> for RecordInfo {
    fn from(record: DnsRecord) -> Self {
        use cassmail_outbound::RecordState as State;
        Self {
            kind: record.kind.to_owned(),
            name: record.name,
            value: record.value,
            state: match record.state {
                State::Present => RecordState::Present,
                State::Missing => RecordState::Missing,
                State::Different => RecordState::Different,
                State::Recommended => RecordState::Recommended,
                State::Obsolete => RecordState::Obsolete,
                State::Unknown => RecordState::Unknown,
            },
            found: record.found,
            note: record.note,
        }
    }
}

/// Describes a host, and tests the client certificate if it gets one.
async fn host_info(api: &Api, host: RouteHost) -> RouteHostInfo {
    let probed = match (host.probe, &api.server) {
        (Some(probe), Some(server)) => Some(server.probe(probe).await),
        (Some(_), None) => Some(Err("the test needs a running cassmail".to_owned())),
        (None, _) => None,
    };
    RouteHostInfo {
        name: host.name,
        address: host.address.to_string(),
        tls: host.tls.to_owned(),
        policy: host.policy.map(str::to_owned),
        client_certificate: probed.map(|result| match result {
            Ok(true) => "accepted".to_owned(),
            Ok(false) => "not requested".to_owned(),
            Err(reason) => format!("failed: {reason}"),
        }),
    }
}

pub(super) fn dns_check(api: &Api) -> ApiResult<&DnsCheck> {
    let text = "this server does not look up other servers";
    let missing = || Problem::new(StatusCode::SERVICE_UNAVAILABLE, text);
    api.dns_check.as_deref().ok_or_else(missing)
}

async fn list_of_domain(api: Api, call: Call<Domain, ()>) -> ApiResult<List<RecordInfo>> {
    let (domain, check) = (api.administration.domain(&call.at).await?, dns_check(&api)?);
    let optional = async {
        let ports = api.public_port.as_ref()?.client_settings.srv_ports();
        Some(check.optional_records(&domain.name, ports).await)
    };
    let needed = async {
        // The check of the policy renews the cached MX records, so it comes first.
        let policy = api.mta_sts_record(&domain).await;
        let mut records = check.domain_renewed(&domain.name).await;
        records.extend(policy);
        records
    };
    let (mut records, optional) = tokio::join!(needed, optional);
    let noted = dns_findings::note(&api, &domain.name, &records).await;
    log_failure("note the state of DNS records", noted);
    // Optional records never need attention.
    records.extend(optional.unwrap_or_default());
    Ok(List(records.into_iter().map(Into::into).collect()))
}

async fn show_zone(api: Api, call: Call<Domain, ()>) -> ApiResult<Json<ZoneFile>> {
    let List(records) = list_of_domain(api, call).await?;
    let text = super::zone_file::of(&records);
    Ok(Json(ZoneFile { text }))
}

async fn check(api: Api, _: Call<(), ()>) -> ApiResult<Json<OutboundCheck>> {
    let check = dns_check(&api)?;
    let records = check.server().await.into_iter();
    Ok(Json(OutboundCheck {
        records: records.map(Into::into).collect(),
        smarthost: check.smarthost().map(str::to_owned),
    }))
}

async fn show_route(api: Api, call: Call<Address, ()>) -> ApiResult<Json<RouteInfo>> {
    let route = dns_check(&api)?.route(&call.at).await;
    let is_local = route == RecipientRoute::Local;
    let (hosts, problem) = match route {
        RecipientRoute::Local => (Vec::new(), None),
        RecipientRoute::Remote(hosts) => (hosts, None),
        RecipientRoute::None(why) => (Vec::new(), Some(why)),
    };
    Ok(Json(RouteInfo {
        is_local,
        hosts: join_all(hosts.into_iter().map(|host| host_info(&api, host))).await,
        problem,
    }))
}
