//! Configures and starts Postfix.

use std::fmt::Display;
use std::fs;
use std::os::unix::fs::chown;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result};

use crate::ports::greets;
use crate::{EnclosedProgram, Enclosure, Instance, Process, STARTUP, create_folder, read_log};

/// The log in an enclosure.
const LOG: &str = "/var/log/postfix.log";

/// The command that starts Postfix with high process IDs. Dovecot tells its clients apart by these
/// IDs, and each enclosure counts them from 1, so low IDs would collide with Dovecot's own.
const START_COMMAND: &str = "echo 10000 > /proc/sys/kernel/ns_last_pid; exec postfix start-fg";

/// The configuration of a Postfix.
#[derive(Debug, Default)]
#[must_use]
pub struct Postfix {
    settings: Vec<String>,
    services: Vec<String>,
    without_chroot: Option<&'static str>,
}

impl Postfix {
    /// Begins with `myhostname`, and without a port.
    pub fn new(hostname: &str) -> Self {
        Self::default().set("myhostname", hostname)
    }

    /// Sets a parameter of `main.cf`.
    pub fn set(self, name: &str, value: impl Display) -> Self {
        self.set_all(&[&format!("{name}={value}")])
    }

    /// Sets parameters, each as `name=value`.
    pub fn set_all(mut self, settings: &[&str]) -> Self {
        self.settings
            .extend(settings.iter().map(|&setting| setting.into()));
        self
    }

    /// Offers STARTTLS with the certificate in these files.
    pub fn certificate(self, chain: impl Display, key: impl Display) -> Self {
        self.set("smtpd_tls_security_level", "may")
            .set("smtpd_tls_cert_file", chain)
            .set("smtpd_tls_key_file", key)
    }

    /// Checks logins with the Dovecot at this port of the loopback.
    pub fn logins_by_dovecot(self, port: u16) -> Self {
        self.set("smtpd_sasl_type", "dovecot")
            .set("smtpd_sasl_path", format!("inet:127.0.0.1:{port}"))
    }

    /// Adds lines to `master.cf`.
    pub fn services(mut self, lines: &str) -> Self {
        self.services.extend(lines.lines().map(str::to_owned));
        self
    }

    /// Receives mail at this port of the loopback, with these options of `smtpd`.
    pub fn listen(self, port: u16, options: &str) -> Self {
        self.services(&format!("127.0.0.1:{port} inet n - n - - smtpd {options}"))
    }

    /// Receives mail at port 25 of this address.
    pub fn listen_as_mx(self, address: impl Display) -> Self {
        self.services(&format!("{address}:25 inet n - n - - smtpd"))
    }

    /// Takes Debian's services with this `name/type` out of their chroot, which lacks resolv.conf.
    pub fn without_chroot(mut self, services: &'static str) -> Self {
        self.without_chroot = Some(services);
        self
    }

    /// Applies these settings to Debian's, starts Postfix, and waits until it listens on `port`.
    pub fn start(self, enclosure: &Enclosure, port: u16) -> EnclosedProgram {
        self.configure(enclosure);
        Self::start_configured(enclosure, port)
    }

    /// Changes Debian's configuration, and removes its listener on port 25 of all addresses.
    pub fn configure(self, enclosure: &Enclosure) {
        let postconf = |option: &str, words: &[&str]| {
            let words = [&["postconf", option], words].concat();
            enclosure.run(&words).assert_success();
        };

        let postfix = self.set("maillog_file", LOG);
        let settings: Vec<_> = postfix.settings.iter().map(String::as_str).collect();
        postconf("-e", &settings);

        postconf("-MX", &["smtp/inet"]);
        if let Some(services) = postfix.without_chroot {
            postconf("-F", &[&format!("{services}/chroot=n")]);
        }
        for line in &postfix.services {
            let name_and_type: Vec<_> = line.split(' ').take(2).collect();
            postconf("-M", &[&format!("{}={line}", name_and_type.join("/"))]);
        }
    }

    /// Starts Postfix with the configuration and the queue that the enclosure has.
    pub fn start_configured(enclosure: &Enclosure, port: u16) -> EnclosedProgram {
        enclosure.serve(&["sh", "-c", START_COMMAND], port)
    }

    /// The log of the Postfix in an enclosure.
    pub fn log(program: &EnclosedProgram) -> String {
        read_log(&program.enclosure.file(LOG))
    }

    /// Starts Postfix with nothing but this configuration, and waits until it greets on `port`.
    pub fn start_instance(self, folder: &Path, port: u16) -> Result<Instance> {
        let configuration = folder.join("configuration");
        let queue = folder.join("queue");
        let data = folder.join("data");
        for subfolder in [&configuration, &queue, &data] {
            create_folder(subfolder, 0o755);
        }
        chown(&data, Some(user_id("postfix")?), None)?;

        let postfix = self
            .set("queue_directory", queue.display())
            .set("data_directory", data.display());
        let write =
            |name, lines: &[String]| fs::write(configuration.join(name), lines.join("\n") + "\n");
        write("main.cf", &postfix.settings)?;
        write("master.cf", &postfix.services)?;

        let command = |verb| {
            let mut command = Command::new("postfix");
            command.arg("-c").arg(&configuration).arg(verb);
            command
        };
        let instance = Instance {
            process: Process::start(&mut command("start-fg"), &folder.join("output"))?,
            port,
            // The process is a script that waits for the master, and passes no signal on.
            stop: Some(command("stop")),
        };

        instance.process.wait_until(STARTUP, || greets(port))?;
        Ok(instance)
    }
}

/// The ID of a system user.
fn user_id(name: &str) -> Result<u32> {
    let users = fs::read_to_string("/etc/passwd").context("there are no users")?;
    users
        .lines()
        .map(|line| line.split(':').collect::<Vec<_>>())
        .find(|fields| fields.first() == Some(&name))
        .and_then(|fields| fields.get(2)?.parse().ok())
        .with_context(|| format!("there is no user {name}"))
}
