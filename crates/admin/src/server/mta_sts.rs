//! `/v1/domains/{name}/mta-sts`: the MTA-STS policy of a domain, and its record in the DNS.

use axum::Json;
use cassmail_mail::{Domain, UnixTime};
use cassmail_outbound::{DnsRecord, OwnStsPolicy, PolicyHosting};
use cassmail_store::directory::{DomainEntry, StsSetting};

use super::dns::dns_check;
use super::{Api, ApiResult, Call, Routes};
use crate::api::mta_sts::{MtaStsInfo, NewMtaSts, SET};

pub(super) fn serve(routes: Routes) -> Routes {
    routes.serve(SET, set)
}

impl MtaStsInfo {
    /// None once a policy is withdrawn.
    pub(super) fn of(setting: &StsSetting, now: UnixTime) -> Option<Self> {
        let policy = OwnStsPolicy::of(setting, now)?;
        Some(Self {
            mode: setting.mode,
            mx: setting.mx.iter().map(ToString::to_string).collect(),
            id: policy.id(),
            ends_at: policy.ends_at.map(UnixTime::as_secs),
        })
    }
}

async fn set(api: Api, call: Call<Domain, Json<NewMtaSts>>) -> ApiResult<()> {
    let (mode, dns) = (call.input.mode, dns_check(&api)?);
    let is_valid = |name: &Domain| api.has_valid_certificate(name.as_str());
    let set = api
        .administration
        .set_mta_sts(&call.at, mode, dns, is_valid);
    Ok(set.await?)
}

impl Api {
    /// The record `_mta-sts`, if a domain needs one or still has one.
    pub(crate) async fn mta_sts_record(&self, domain: &DomainEntry) -> Option<DnsRecord> {
        let (check, setting) = (self.dns_check.as_ref()?, domain.mta_sts.as_ref()?);
        let host = OwnStsPolicy::host(&domain.name);
        let hosting = match &self.public_port {
            None => PolicyHosting::NoPort,
            Some(port) if port.has_tls_in_front || self.has_valid_certificate(&host) => {
                PolicyHosting::Ready
            }
            Some(_) => PolicyHosting::NoCertificate,
        };
        // Nothing is known of the certificates of a server that does not run.
        let is_valid =
            |name: &Domain| self.server.is_none() || self.has_valid_certificate(name.as_str());
        check
            .mta_sts(&domain.name, setting, hosting, is_valid)
            .await
    }

    /// False without a running server.
    fn has_valid_certificate(&self, name: &str) -> bool {
        let server = self.server.as_ref();
        server.is_some_and(|server| server.has_valid_certificate(name))
    }
}
