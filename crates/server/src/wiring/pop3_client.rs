//! Opens sessions on POP3 servers from which mailboxes move here.

use std::net::{IpAddr, SocketAddr};

use cassmail_net::Connector;
use cassmail_pop3::client::{Failure, FailureKind, Options, ServerUrl, Session};
use cassmail_wire::{
    CertificateCheck, CloseReason, ConnectionEnd, ConnectionRequest, Handler, ServerIdentity,
};

/// Runs a session on the first address that answers. Returns the handler in any case.
pub async fn run_session<H>(
    connector: &Connector,
    server: &ServerUrl,
    addresses: &[IpAddr],
    options: &Options,
    mut handler: H,
) -> (H, Result<(), Failure>)
where
    H: Handler<Session = Session>,
{
    let mut failure = broken("the server has no address".to_owned());
    for &address in addresses {
        let to = SocketAddr::new(address, server.port);
        let request = ConnectionRequest {
            to,
            from: None,
            tls: ServerIdentity {
                name: server.host.clone(),
                certificate: CertificateCheck::Authorities,
                client_certificate: None,
            },
            session: Session::new(options.clone()),
            handler,
        };
        let (session, same, end) = connector.run(request).await;
        handler = same;
        match end {
            ConnectionEnd::NotConnected(_, why) => failure = broken(format!("{to}: {why}")),
            ConnectionEnd::TlsFailed(_, text) => {
                let kind = FailureKind::TlsFailed;
                return (handler, Err(Failure { kind, text }));
            }
            ConnectionEnd::Closed(CloseReason::Quit, _) => return (handler, Ok(())),
            ConnectionEnd::Closed(reason, why) => {
                let failure = session.failure().cloned();
                return (handler, Err(failure.unwrap_or_else(|| ended(reason, why))));
            }
        }
    }
    (handler, Err(failure))
}

fn broken(text: String) -> Failure {
    Failure {
        kind: FailureKind::Broken,
        text,
    }
}

/// The failure for a connection that has ended although its session reports no error.
fn ended(reason: CloseReason, why: Option<String>) -> Failure {
    broken(why.unwrap_or_else(|| format!("connection lost ({})", reason.as_str())))
}
