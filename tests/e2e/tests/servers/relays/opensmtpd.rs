//! OpenSMTPD: its delivery process is paused until the queue is full.

use cassmail_testbed::{EnclosedProgram, Enclosure};

use super::{Protocol, Relay, Route};

pub(super) struct OpenSmtpd;

impl Relay for OpenSmtpd {
    const PACKAGE: &'static str = "opensmtpd";
    /// The default of max-conn-per-route.
    const MAX_CONNECTIONS: usize = 20;

    fn launch(enclosure: &Enclosure, route: Route) -> EnclosedProgram {
        let words = ["/usr/sbin/smtpd", "-d", "-P", "mta"];
        enclosure.serve(&words, route.own_port)
    }

    fn configure(enclosure: &Enclosure, route: Route) {
        // Debian's configuration with other addresses.
        let settings = format!(
            "table aliases file:/etc/aliases\nlisten on 127.0.0.1 port {}\n\
             action \"local\" maildir alias <aliases>\n\
             action \"relay\" relay host {}://127.0.0.1:{}\n\
             match for local action \"local\"\nmatch from local for any action \"relay\"\n",
            route.own_port,
            match route.protocol {
                Protocol::Smtp => "smtp",
                Protocol::Lmtp => "lmtp",
            },
            route.next_port
        );
        enclosure.write("/etc/smtpd.conf", &settings);
        enclosure.write("/etc/mailname", "relay.example\n");
    }

    fn release(home: &EnclosedProgram) {
        home.run(&["smtpctl", "resume", "mta"]).assert_success();
    }

    fn flush(home: &EnclosedProgram) {
        home.run(&["smtpctl", "schedule", "all"]);
    }

    fn is_empty(home: &EnclosedProgram) -> bool {
        let listed = home.run(&["smtpctl", "show", "queue"]);
        listed.status.success() && listed.stdout.is_empty()
    }
}
