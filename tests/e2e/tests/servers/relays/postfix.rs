//! Postfix: `defer_transports` keeps mail in the queue until that setting is removed.

use cassmail_testbed::{EnclosedProgram, Enclosure, Postfix};

use super::{Protocol, Relay, Route};

impl Relay for Postfix {
    const PACKAGE: &'static str = "postfix";
    /// The default of default_destination_concurrency_limit.
    const MAX_CONNECTIONS: usize = 20;

    fn launch(enclosure: &Enclosure, route: Route) -> EnclosedProgram {
        Self::start_configured(enclosure, route.own_port)
    }

    fn configure(enclosure: &Enclosure, route: Route) {
        let (own, next) = (route.own_port, route.next_port);
        let (setting, next_hop) = match route.protocol {
            Protocol::Smtp => ("relayhost", format!("[127.0.0.1]:{next}")),
            Protocol::Lmtp => ("default_transport", format!("lmtp:inet:127.0.0.1:{next}")),
        };
        Self::new("relay.example")
            .set_all(&["inet_protocols=ipv4", "defer_transports=smtp lmtp"])
            .set(setting, next_hop)
            .services(&format!("127.0.0.1:{own} inet n - y - - smtpd"))
            .configure(enclosure);
    }

    fn release(home: &EnclosedProgram) {
        home.run(&["postconf", "-e", "defer_transports="])
            .assert_success();
        home.run(&["postfix", "reload"]).assert_success();
    }

    fn flush(home: &EnclosedProgram) {
        home.run(&["postqueue", "-f"]);
    }

    fn is_empty(home: &EnclosedProgram) -> bool {
        let listed = home.run(&["postqueue", "-p"]);
        listed.stdout.starts_with(b"Mail queue is empty")
    }
}
