//! Configures and starts Dovecot 2.3.

use std::fmt::Display;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::Result;

use crate::{EnclosedProgram, Enclosure, Instance, Machine, Process, Wait, create_folder};

/// The configuration of a Dovecot.
#[derive(Debug)]
#[must_use]
pub struct Dovecot(String);

impl Dovecot {
    /// Begins with these lines, and listens only on the loopback.
    pub fn new(settings: &str) -> Self {
        Self(format!("listen = 127.0.0.1\n{settings}\n"))
    }

    /// Sets a setting outside of all sections.
    pub fn set(self, name: &str, value: impl Display) -> Self {
        Self(format!("{}{name} = {value}\n", self.0))
    }

    /// Adds a section such as `service pop3`. Dovecot merges sections for the same service.
    pub fn section(self, name: &str, lines: &str) -> Self {
        Self(format!("{}{name} {{\n{lines}\n}}\n", self.0))
    }

    /// Offers TLS with the certificate in these files.
    pub fn certificate(self, chain: impl Display, key: impl Display) -> Self {
        self.set("ssl", "yes")
            .set("ssl_cert", format!("<{chain}"))
            .set("ssl_key", format!("<{key}"))
    }

    /// Checks passwords in a file; `args` end with its path.
    pub fn password_file(self, args: &str) -> Self {
        self.section("passdb", &format!("driver = passwd-file\nargs = {args}"))
    }

    /// Gives the mail of all users to one user and group of the system.
    pub fn users(self, owner: impl Display, home: &str) -> Self {
        let args = format!("uid={owner} gid={owner} home={home}");
        self.section("userdb", &format!("driver = static\nargs = {args}"))
    }

    /// Sets the port of a listener of a service; 0 turns it off.
    pub fn listen(self, service: &str, listener: &str, port: u16) -> Self {
        let listener = format!("inet_listener {listener} {{\nport = {port}\n}}");
        self.section(&format!("service {service}"), &listener)
    }

    /// Starts Dovecot, and waits until it listens on `port`. The configuration goes to `file`:
    /// `local.conf` adds to Debian's configuration, `dovecot.conf` replaces it.
    pub fn start(self, enclosure: &Enclosure, file: &str, port: u16) -> EnclosedProgram {
        let Self(text) = self.set("log_path", "/run/dovecot.log");
        enclosure.write(&format!("/etc/dovecot/{file}"), &text);
        enclosure.serve(&["dovecot", "-F"], port)
    }

    /// Starts Dovecot on a machine, in addition to the configuration of Debian, and waits until
    /// `doveadm` finds it.
    pub fn start_on(self, machine: &Machine) {
        let Self(text) = self.set("log_path", "/run/dovecot.log");
        machine.typed(&format!(
            "cat > /etc/dovecot/conf.d/99-test.conf << 'END'\n{text}END"
        ));
        // The end of a command kills its process group, perhaps before a daemon has left it.
        machine.typed("setsid --wait dovecot > /dev/null 2>&1");

        Wait::up_to(Duration::from_mins(1)).until("Dovecot runs", || {
            machine
                .run("test -s /run/dovecot/master.pid")
                .status
                .success()
        });
    }

    /// Starts Dovecot with nothing but this configuration, and waits until it listens on `port`.
    pub fn start_instance(mut self, folder: &Path, port: u16) -> Result<Instance> {
        for (setting, name) in [("base_dir", "run"), ("state_dir", "state")] {
            create_folder(&folder.join(name), 0o755);
            self = self.set(setting, folder.join(name).display());
        }
        let file = folder.join("dovecot.conf");
        fs::write(&file, self.0)?;

        let mut command = Command::new("dovecot");
        command.args(["-F", "-c"]).arg(file);
        let instance = Instance {
            process: Process::start(&mut command, &folder.join("output"))?,
            port,
            stop: None,
        };

        instance.process.wait_for_port(port)?;
        Ok(instance)
    }
}
