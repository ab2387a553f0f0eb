//! Exim: `queue_only` fills the queue; then four queue runners send it.

use std::thread;

use cassmail_testbed::{EnclosedProgram, Enclosure};

use super::{Protocol, Relay, Route};

pub(super) struct Exim;

/// A runner sends one message after the other.
const QUEUE_RUNNERS: usize = 4;

impl Relay for Exim {
    const PACKAGE: &'static str = "exim4-daemon-light";
    /// The messages that follow on an open connection, besides the runners.
    const MAX_CONNECTIONS: usize = 2 * QUEUE_RUNNERS;

    fn launch(enclosure: &Enclosure, route: Route) -> EnclosedProgram {
        let own = format!("[127.0.0.1]:{}", route.own_port);
        let words = ["exim4", "-bdf", "-q30m", "-odq", "-oX", &own];
        enclosure.serve(&words, route.own_port)
    }

    fn configure(enclosure: &Enclosure, route: Route) {
        // The answers to the questions of Debian's package for a host on the Internet.
        let answers = "dc_eximconfig_configtype='internet'\ndc_other_hostnames='relay.example'\n\
             dc_local_interfaces='127.0.0.1'\ndc_readhost=''\ndc_relay_domains=''\n\
             dc_minimaldns='false'\ndc_relay_nets=''\ndc_smarthost=''\nCFILEMODE='644'\n\
             dc_use_split_config='false'\ndc_hide_mailname=''\ndc_mailname_in_oh='true'\n\
             dc_localdelivery='mail_spool'\n";
        enclosure.write("/etc/exim4/update-exim4.conf.conf", answers);
        // Debian's own way to send without the DNS, with the transport that is normally found by
        // it.
        let hosts = format!("here.example: 127.0.0.1::{}\n", route.next_port);
        enclosure.write("/etc/exim4/hubbed_hosts", &hosts);
        // Exim considers every loopback address its own, on any port, unless it is told otherwise.
        let router = "/^hubbed_hosts:/a self = send";
        let template = "/etc/exim4/exim4.conf.template";
        enclosure
            .run(&["sed", "-i", router, template])
            .assert_success();
        if route.protocol == Protocol::Lmtp {
            // Exim's default is a service name that Debian's list of services does not have.
            let transport = format!(
                "/^remote_smtp:/,/driver/s/driver.*/&\\n  protocol = lmtp\\n  port = {}/",
                route.next_port
            );
            enclosure
                .run(&["sed", "-i", &transport, template])
                .assert_success();
        }
        enclosure.run(&["update-exim4.conf"]).assert_success();
    }

    fn release(_home: &EnclosedProgram) {}

    fn flush(home: &EnclosedProgram) {
        // A runner may be killed with the server at any moment.
        thread::scope(|scope| {
            for _ in 0..QUEUE_RUNNERS {
                scope.spawn(|| home.run(&["exim4", "-qff"]));
            }
        });
    }

    fn is_empty(home: &EnclosedProgram) -> bool {
        let count = home.run(&["exim4", "-bpc"]);
        count.stdout == b"0\n"
    }
}
