//! Connects the ordering of certificates with the listeners, the DNS and HTTPS.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use axum::http::header::HOST;
use axum::http::{HeaderValue, Request, Response, Uri};
use bytes::Bytes;
use cassmail_acme::{Acme, CertificateFacts, Internet, Listeners, Options, Parts};
use cassmail_config::Settings;
use cassmail_dns::{
    DnsResolver, LookupError, RecordData, RecordKind, RecordSource as _, Resolver as _,
};
use cassmail_mail::{Domain, UnixTime};
use cassmail_net::{Certificates, IssuedCertificate, ProcessClock, TlsClient, WebClient};
use cassmail_store::Store;
use cassmail_telemetry::Metrics;
use cassmail_wire::HttpsRequest;
use futures_util::future::BoxFuture;

use super::outbound;
use crate::exit::{Failure, Outcome};

/// The time limit for one request to the authority, and the size limit for its answer.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(45);
const MAX_ANSWER_SIZE: usize = 64 * 1024;

/// Prepares the ordering; none if it is off.
pub(crate) fn setup(
    settings: &Settings,
    store: &Arc<dyn Store>,
    certificates: Option<&Certificates>,
    tls_client: &TlsClient,
    clock: &ProcessClock,
    metrics: &Arc<Metrics>,
) -> Outcome<Option<Arc<Acme>>> {
    let Some(certificates) = certificates.filter(|_| settings.acme.accept_terms) else {
        return Ok(None);
    };
    let hostname = crate::settings::hostname(settings).canonical();
    certificates.set_hostname(hostname.as_str());
    let node = getrandom::u64().map_err(|error| Failure::software(anyhow::anyhow!("{error}")))?;
    let options = Options {
        directory: settings.acme.directory.clone(),
        hostname,
        names: settings.acme.names.clone(),
        // Otherwise a proxy in front has their certificates, or nothing is served at these names.
        has_names_of_domains: !settings.web.listen.is_empty(),
        secret: outbound::store_secret(settings)?,
        folder: settings.identity.data_dir.join("certificates"),
        node,
    };
    let internet = Network {
        resolver: outbound::resolver(settings)?,
        web: WebClient::new(tls_client.clone(), clock.clone()),
    };
    let parts = Parts {
        store: Arc::clone(store),
        internet: Arc::new(internet),
        listeners: Arc::new(ServerCertificates {
            certificates: certificates.clone(),
            tls_client: tls_client.clone(),
        }),
        clock: Arc::new(clock.clone()),
        metrics: Arc::clone(metrics),
    };
    Ok(Some(Arc::new(Acme::new(options, parts))))
}

struct Network {
    resolver: DnsResolver,
    web: WebClient,
}

impl Network {
    async fn send(&self, mut request: Request<Bytes>) -> Result<Response<Bytes>, String> {
        let uri = request.uri().clone();
        let no_url = || format!("{uri} is no URL with https");
        let authority = uri
            .authority()
            .filter(|_| uri.scheme_str() == Some("https"));
        let authority = authority.ok_or_else(no_url)?;
        let host = authority.host().trim_matches(['[', ']']);
        let port = authority.port_u16().unwrap_or(443);
        let addresses = self.resolver.configured_host(host, 0).await.result;
        let addresses = addresses.map_err(|error| format!("{host}: {error}"))?;
        let path = uri.path_and_query().ok_or_else(no_url)?;
        let to = HttpsRequest {
            to: addresses
                .into_iter()
                .map(|ip| SocketAddr::new(ip, port))
                .collect(),
            host: host.to_owned(),
            path: path.to_string(),
            max_size: MAX_ANSWER_SIZE,
            timeout: REQUEST_TIMEOUT,
        };
        *request.uri_mut() = Uri::from(path.clone());
        let field = HeaderValue::from_str(authority.as_str()).map_err(|_| no_url())?;
        request.headers_mut().insert(HOST, field);
        let answer = self.web.request(&to, request).await;
        answer.map_err(|error| format!("{host}: {error}"))
    }
}

impl Internet for Network {
    fn request(&self, request: Request<Bytes>) -> BoxFuture<'_, Result<Response<Bytes>, String>> {
        Box::pin(self.send(request))
    }

    fn addresses<'a>(&'a self, name: &'a Domain) -> BoxFuture<'a, Option<Vec<IpAddr>>> {
        Box::pin(async move {
            match self.resolver.addresses(name).await.result {
                Ok(addresses) => Some(addresses),
                Err(LookupError::Failed(_)) => None,
                Err(_) => Some(Vec::new()),
            }
        })
    }

    fn alias_target<'a>(&'a self, name: &'a Domain) -> BoxFuture<'a, Option<Domain>> {
        Box::pin(async move {
            let records = self.resolver.records(name.as_str(), RecordKind::Alias);
            match records.await.result.ok()?.first()? {
                RecordData::Alias(target) => target.parse().ok(),
                _ => None,
            }
        })
    }
}

struct ServerCertificates {
    certificates: Certificates,
    tls_client: TlsClient,
}

impl Listeners for ServerCertificates {
    fn has_configured(&self, name: &Domain, at: UnixTime) -> bool {
        self.certificates
            .has_valid_configured(name.as_str(), at.as_micros())
    }

    fn is_trusted(&self, name: &Domain, chain: &str, key: &[u8]) -> bool {
        let issued = IssuedCertificate::read(name.as_str(), chain.as_bytes(), key);
        issued.is_ok_and(|issued| issued.is_trusted_by(&self.tls_client))
    }

    fn install(&self, name: &Domain, chain: &str, key: &[u8]) -> Result<CertificateFacts, String> {
        let issued = IssuedCertificate::read(name.as_str(), chain.as_bytes(), key);
        let issued = issued.map_err(|error| error.to_string())?;
        let facts = CertificateFacts {
            not_before: UnixTime::from_secs(issued.not_before),
            not_after: UnixTime::from_secs(issued.not_after),
            is_trusted: issued.is_trusted_by(&self.tls_client),
            serial: issued.serial.clone(),
            issuer_key_id: issued.issuer_key_id.clone(),
        };
        self.certificates.add_issued(issued);
        Ok(facts)
    }

    fn remove(&self, name: &Domain) {
        self.certificates.remove_issued(name.as_str());
    }
}
