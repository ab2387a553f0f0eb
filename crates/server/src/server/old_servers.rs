//! Opens the connections to the old servers of domains, from which accounts move here.

use std::sync::Arc;
use std::time::Duration;

use cassmail_config::Settings;
use cassmail_dns::{AllowedNetworks, DnsLimits, DnsResolver, Resolver as _};
use cassmail_net::{Connector, ProcessClock, Server};
use cassmail_pop3::client::{Failure as SessionFailure, FailureKind, Login, Options, ServerUrl};
use cassmail_service::{FetchHandler, OldMailboxes, OldServerSession, OldServers};

use crate::exit::Outcome;
use crate::wiring::outbound::tls;
use crate::wiring::pop3_client::run_session;

/// Maximum time that a first login waits for each reply of the old server.
const REPLY_TIMEOUT: Duration = Duration::from_mins(1);

/// Sessions with old servers, over the network.
struct OldServerConnections {
    connector: Connector,
    resolver: DnsResolver,
}

impl OldServers for OldServerConnections {
    fn run<'a>(
        &'a self,
        server: &'a ServerUrl,
        login: Login,
        handler: FetchHandler,
    ) -> OldServerSession<'a> {
        let options = Options {
            tls: server.tls,
            login,
            timeout: REPLY_TIMEOUT,
        };
        Box::pin(async move {
            let found = self.resolver.configured_host(&server.host, 0).await.result;
            match found {
                Ok(addresses) => {
                    run_session(&self.connector, server, &addresses, &options, handler).await
                }
                Err(error) => {
                    let failure = SessionFailure {
                        kind: FailureKind::Broken,
                        text: format!("failed to find {}: {error}", server.host),
                    };
                    (handler, Err(failure))
                }
            }
        })
    }
}

/// Lets logins connect to old servers. Call it before the first login.
pub(crate) fn connect(
    server: &Server,
    settings: &Settings,
    mailboxes: &OldMailboxes,
    clock: &ProcessClock,
) -> Outcome {
    let tls = tls(settings, clock)?;
    let name_servers = settings.dns.name_servers.clone();
    // An administrator has named the host, so `outbound.allowed_networks` does not apply.
    let allowed = AllowedNetworks::default();
    mailboxes.connect_with(Arc::new(OldServerConnections {
        connector: server.connector(tls),
        resolver: DnsResolver::new(name_servers, allowed, DnsLimits::default()),
    }));
    Ok(())
}
