//! Opens a connection to a server, with TLS.
//!
//! `ldap3` gets one end of a socket pair instead of the TCP stream. Its own TLS support would add a
//! dozen crates to the build, and would bypass the limits of `framing`.

use std::net::IpAddr;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use cassmail_dns::Resolver;
use cassmail_mail::Clock;
use cassmail_net::{TlsClient, tls_failure};
use cassmail_service::{LdapError, LdapResult};
use cassmail_wire::{CertificateCheck, ServerIdentity, TlsFailure};
use ldap3::exop::Exop;
use ldap3::{Ldap, LdapConnAsync, LdapConnSettings, StdStream};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, copy, split};
use tokio::net::{TcpStream, UnixStream};
use tokio::task::JoinSet;
use url::Url;

use crate::framing::copy_messages;
use crate::results::{check_success, connection_lost, failed};

/// Maximum time for connecting to an IP address, if the server has another one to try.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// The OID of the StartTLS request (RFC 4511 4.14.1).
const START_TLS: &str = "1.3.6.1.4.1.1466.20037";

/// Maximum number of bytes from a server before TLS.
const MAX_START_TLS_SIZE: u64 = 256;

/// Maximum number of bytes from a server; enough for a million users.
const MAX_SESSION_SIZE: u64 = 256 << 20;

/// The address of a server, such as `ldaps://dc1.example.org`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LdapUrl {
    pub(crate) text: String,
    host: String,
    port: u16,
    tls: TlsUse,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TlsUse {
    Implicit,
    StartTls,
    /// The host is `localhost` or a loopback address.
    Off,
}

impl FromStr for LdapUrl {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text.contains('@') {
            // The URL is not quoted, since it may have a password.
            return Err("expected a URL without a user name or a password".to_owned());
        }

        let invalid_url =
            || format!("expected ldaps://HOST[:PORT] or ldap://HOST[:PORT], got {text:?}");
        let url = Url::parse(text).map_err(|_| invalid_url())?;
        if url.path().len() > 1 || text.contains(['?', '#', '%', ',']) {
            return Err(invalid_url());
        }

        let host = url
            .host_str()
            .ok_or_else(invalid_url)?
            .trim_matches(['[', ']']);
        let is_loopback =
            host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
        let (default_port, tls) = match url.scheme() {
            "ldaps" => (636, TlsUse::Implicit),
            "ldap" if is_loopback => (389, TlsUse::Off),
            "ldap" => (389, TlsUse::StartTls),
            _ => return Err(invalid_url()),
        };

        Ok(Self {
            text: text.to_owned(),
            host: host.to_owned(),
            port: url.port().unwrap_or(default_port),
            tls,
        })
    }
}

/// What all connections share.
#[derive(Clone)]
pub struct Transport {
    /// Finds the addresses of servers.
    pub resolver: Arc<dyn Resolver>,
    /// Verifies the certificates of servers.
    pub tls: TlsClient,
    /// Measures timeouts.
    pub clock: Arc<dyn Clock>,
}

/// An open connection, which is closed when this is dropped.
pub(crate) struct Connection {
    pub(crate) ldap: Ldap,
    _transfer: JoinSet<()>,
}

impl Transport {
    /// Connects to a server. TLS is left out only if both the URL and the peer are on the loopback.
    pub(crate) async fn open(&self, url: &LdapUrl) -> LdapResult<Connection> {
        let mut stream = self.connect(url).await?;
        stream.set_nodelay(true).map_err(failed)?;

        match url.tls {
            TlsUse::Off if stream.peer_addr().map_err(failed)?.ip().is_loopback() => {
                return Connection::over(stream).await;
            }
            TlsUse::Off | TlsUse::StartTls => start_tls(&mut stream).await?,
            TlsUse::Implicit => {}
        }

        let server = ServerIdentity {
            name: url.host.clone(),
            certificate: CertificateCheck::Authorities,
            client_certificate: None,
        };
        let (stream, _) = Box::pin(self.tls.connect(stream, &server))
            .await
            .map_err(|error| handshake_error(&error))?;
        Connection::over(Box::new(stream)).await
    }

    /// Connects to the first address that answers.
    async fn connect(&self, url: &LdapUrl) -> LdapResult<TcpStream> {
        let lookup = self.resolver.configured_host(&url.host, 0).await;
        let addresses = lookup
            .result
            .map_err(|error| failed(format!("failed to find {}: {error}", url.host)))?;
        let (last, others) = addresses
            .split_last()
            .ok_or_else(|| failed("the server has no address"))?;

        let connect = |address: IpAddr| async move {
            TcpStream::connect((address, url.port))
                .await
                .map_err(failed)
        };
        for address in others {
            if let Ok(stream) = self.within(CONNECT_TIMEOUT, connect(*address)).await {
                return Ok(stream);
            }
        }
        connect(*last).await
    }

    pub(crate) async fn within<T>(
        &self,
        timeout: Duration,
        work: impl Future<Output = LdapResult<T>>,
    ) -> LdapResult<T> {
        tokio::select! {
            biased;
            result = work => result,
            () = self.clock.sleep(timeout) => {
                Err(LdapError::Server(format!("no answer within {} seconds", timeout.as_secs())))
            }
        }
    }
}

impl Connection {
    async fn over(stream: impl AsyncRead + AsyncWrite + Send + 'static) -> LdapResult<Self> {
        let (ldap, transfer) = attach(stream, MAX_SESSION_SIZE).await?;
        Ok(Self {
            ldap,
            _transfer: JoinSet::from_iter([transfer]),
        })
    }
}

fn handshake_error(error: &std::io::Error) -> LdapError {
    match tls_failure(error) {
        TlsFailure::Untrusted => failed(format!("{error}; see tls.ca_certificates")),
        _ => failed(error),
    }
}

/// Sends StartTLS in an LDAP session of its own, so that no buffered plaintext can be mistaken for
/// an answer under TLS.
async fn start_tls(stream: &mut TcpStream) -> LdapResult<()> {
    let (mut ldap, transfer) = attach(stream, MAX_START_TLS_SIZE).await?;
    let request = async move {
        let name = Some(START_TLS.to_owned());
        ldap.extended(Exop { name, val: None }).await
    };

    let (answer, ()) = tokio::join!(request, transfer);
    check_success("StartTLS", &answer.map_err(connection_lost)?.1)
}

/// Starts an LDAP session on a stream, from which at most `max_size` bytes are read. The returned
/// future transfers the data until the session is dropped or the stream ends.
async fn attach(
    stream: impl AsyncRead + AsyncWrite,
    max_size: u64,
) -> LdapResult<(Ldap, impl Future<Output = ()>)> {
    let (mut ours, theirs) = UnixStream::pair().map_err(failed)?;
    let theirs = StdStream::Unix(theirs.into_std().map_err(failed)?);
    let settings = LdapConnSettings::new().set_std_stream(theirs);
    let (driver, ldap) = LdapConnAsync::with_settings(settings, "ldapi:///")
        .await
        .map_err(failed)?;

    let copying = async move {
        let (from_server, mut to_server) = split(stream);
        let (mut requests, answers) = ours.split();
        tokio::select! {
            _ = copy_messages(from_server.take(max_size), answers) => {}
            _ = copy(&mut requests, &mut to_server) => {}
        }
    };
    let transfer = async move {
        // An error here also fails the pending request, which reports it.
        let _ = tokio::join!(driver.drive(), copying);
    };
    Ok((ldap, transfer))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_loopback_is_asked_without_tls() {
        for (text, host, port, tls) in [
            ("ldaps://dc.example", "dc.example", 636, TlsUse::Implicit),
            ("LDAPS://[::1]:3269/", "::1", 3269, TlsUse::Implicit),
            ("ldap://10.0.0.1", "10.0.0.1", 389, TlsUse::StartTls),
            (
                "ldap://localhost.example",
                "localhost.example",
                389,
                TlsUse::StartTls,
            ),
            ("ldap://localhost", "localhost", 389, TlsUse::Off),
            ("ldap://127.0.0.1:1389", "127.0.0.1", 1389, TlsUse::Off),
        ] {
            let url: LdapUrl = text.parse().unwrap();
            assert_eq!((&*url.host, url.port, url.tls), (host, port, tls));
        }
    }

    #[test]
    fn no_part_of_a_url_is_ignored() {
        for text in [
            "dc.example",
            "dc.example:636",
            "ldap:///",
            "ldapi://x",
            "ldap://a/dc=b",
            "ldap://me@a",
            "ldap://a,b",
            "ldap://a ldap://b",
        ] {
            assert!(text.parse::<LdapUrl>().is_err(), "{text}");
        }
    }

    #[test]
    fn a_password_in_a_url_is_not_quoted() {
        let error = "ldaps://mail:hush@dc.example"
            .parse::<LdapUrl>()
            .unwrap_err();
        assert!(!error.contains("hush"), "{error}");
    }
}
