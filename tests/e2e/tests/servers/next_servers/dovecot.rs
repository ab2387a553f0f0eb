//! Dovecot checks logins for Postfix, also with SCRAM.

use std::path::Path;

use cassmail_testbed::{EnclosedProgram, Enclosure, free_port};

use super::{PASSWORD, USER};
use crate::skip::installed;

/// Starts it; returns the port for login checks. CI installs it with Postfix.
pub(super) fn start(folder: &Path) -> (u16, EnclosedProgram) {
    let layers = installed("dovecot").expect("Postfix needs Dovecot for logins");
    let enclosure = Enclosure::new(layers, folder.join("dovecot"));
    let port = free_port();
    let settings = format!(
        "protocols =\nssl = no\nlisten = 127.0.0.1\nlog_path = /run/dovecot.log\n\
         auth_mechanisms = plain login scram-sha-256\n\
         passdb {{\n driver = passwd-file\n args = /etc/dovecot/users\n}}\n\
         userdb {{\n driver = static\n args = uid=mail gid=mail home=/run\n}}\n\
         service auth {{\n inet_listener login {{\n port = {port}\n }}\n}}\n"
    );
    enclosure.write("/etc/dovecot/dovecot.conf", &settings);
    enclosure.write(
        "/etc/dovecot/users",
        &format!("{USER}:{{PLAIN}}{PASSWORD}\n"),
    );
    let output = folder.join("dovecot-output");
    let home = enclosure.serve(&["dovecot", "-F"], &output, port);
    (port, home)
}
