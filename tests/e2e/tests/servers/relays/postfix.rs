//! Postfix: `defer_transports` keeps mail in the queue until that setting is removed.

use cassmail_testbed::{EnclosedProgram, Enclosure};

use super::{COMMAND_TIMEOUT, Protocol, Relay, Route};

pub(super) struct Postfix;

impl Relay for Postfix {
    const PACKAGE: &'static str = "postfix";
    /// The default of default_destination_concurrency_limit.
    const MAX_CONNECTIONS: usize = 20;

    fn program(_route: Route) -> Vec<String> {
        ["postfix", "start-fg"].map(str::to_owned).into()
    }

    fn configure(enclosure: &Enclosure, route: Route) {
        let own = format!("127.0.0.1:{}", route.own_port);
        let settings = [
            "myhostname=relay.example".to_owned(),
            "maillog_file=/var/log/postfix.log".to_owned(),
            "inet_protocols=ipv4".to_owned(),
            match route.protocol {
                Protocol::Smtp => format!("relayhost=[127.0.0.1]:{}", route.next_port),
                Protocol::Lmtp => {
                    format!("default_transport=lmtp:inet:127.0.0.1:{}", route.next_port)
                }
            },
            "defer_transports=smtp lmtp".to_owned(),
        ];
        for setting in &settings {
            enclosure
                .run(&["postconf", "-e", setting], COMMAND_TIMEOUT)
                .assert_success();
        }
        let service = format!("{own}/inet={own} inet n - y - - smtpd");
        enclosure
            .run(&["postconf", "-MX", "smtp/inet"], COMMAND_TIMEOUT)
            .assert_success();
        enclosure
            .run(&["postconf", "-M", &service], COMMAND_TIMEOUT)
            .assert_success();
    }

    fn release(home: &EnclosedProgram) {
        home.run(&["postconf", "-e", "defer_transports="], COMMAND_TIMEOUT)
            .assert_success();
        home.run(&["postfix", "reload"], COMMAND_TIMEOUT)
            .assert_success();
    }

    fn flush(home: &EnclosedProgram) {
        home.run(&["postqueue", "-f"], COMMAND_TIMEOUT);
    }

    fn is_empty(home: &EnclosedProgram) -> bool {
        let listed = home.run(&["postqueue", "-p"], COMMAND_TIMEOUT);
        listed.stdout.starts_with(b"Mail queue is empty")
    }
}
