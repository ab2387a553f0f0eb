//! Exim with its own configuration, since Debian's cannot refuse the recipients that the tests
//! need.

use cassmail_testbed::{EnclosedProgram, Enclosure};

use super::{CHAIN, KEY, MAIL, MAILBOXES, NAME, NextServer, PASSWORD, Place, USER};

pub(super) struct Exim;

/// If this file exists, it accepts mail for all mailboxes.
const ACCEPTS_ALL: &str = "/run/accepts-all";

impl NextServer for Exim {
    const PACKAGE: &'static str = "exim4-daemon-light";

    fn start(enclosure: &Enclosure, place: &Place) -> Vec<EnclosedProgram> {
        enclosure.write("/etc/exim4/exim4.conf", &settings(place));
        // Exim reads the key without root's permissions.
        let words = ["chown", "Debian-exim", KEY];
        enclosure.run(&words).assert_success();
        let words = ["exim4", "-bdf", "-q30m"];
        vec![enclosure.serve(&words, place.submission)]
    }

    fn accept_all(home: &EnclosedProgram) {
        home.run(&["touch", ACCEPTS_ALL]).assert_success();
    }
}

fn settings(place: &Place) -> String {
    let Place {
        address,
        submission,
        ..
    } = place;
    let mailboxes = MAILBOXES.join(" : ");
    format!(
        r"primary_hostname = {NAME}
local_interfaces = <; [{address}]:25 ; [127.0.0.1]:{submission}
host_lookup =
tls_advertise_hosts = *
tls_certificate = {CHAIN}
tls_privatekey = {KEY}
log_file_path = /var/log/exim4/%slog
acl_smtp_rcpt = recipient
acl_smtp_data = data

begin acl
recipient:
  deny condition = ${{if eq{{$received_port}}{{{submission}}}}}
       !authenticated = *
       message = 530 5.7.0 Authentication required
  deny local_parts = full
       message = 552 5.2.2 Mailbox full
  defer local_parts = grey
        condition = ${{if !exists{{{ACCEPTS_ALL}}}}}
        message = 450 4.2.0 Greylisted, try again later
  defer local_parts = busy
        condition = ${{if !exists{{{ACCEPTS_ALL}}}}}
        message = 421 4.3.2 Too many connections
  accept domains = far.example
         local_parts = {mailboxes}
  deny message = 550 5.1.1 User unknown
data:
  accept

begin routers
mailbox:
  driver = accept
  domains = far.example
  local_parts = {mailboxes}
  transport = maildir

begin transports
maildir:
  driver = appendfile
  directory = {MAIL}/$local_part_data
  maildir_format
  user = mail
  group = mail

begin authenticators
plain:
  driver = plaintext
  public_name = PLAIN
  server_prompts = :
  server_condition = ${{if and{{{{eq{{$auth2}}{{{USER}}}}}{{eq{{$auth3}}{{{PASSWORD}}}}}}}}}
  server_set_id = $auth2
  server_advertise_condition = ${{if def:tls_in_cipher}}
"
    )
}
