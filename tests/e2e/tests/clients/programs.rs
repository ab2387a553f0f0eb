//! The settings with which each client reaches an endpoint.

use std::process::Command;

use cassmail_testbed::{GETMAIL, PASSWORD};

use crate::endpoint::{ClientRun, TlsMode, run_successfully};

impl ClientRun<'_> {
    /// Runs curl with this configuration.
    pub(crate) fn curl(&self, config: &str) {
        let config = self.write("curlrc", config.as_bytes());
        let mut command = self.command("curl");
        command.args(["--disable", "--silent", "--show-error", "--fail-early"]);
        run_successfully(command.arg("--config").arg(config), b"");
    }

    /// A command for swaks that sends as alice. Submission ports get a login with this mechanism.
    pub(crate) fn swaks(&self, mechanism: &str) -> Command {
        let mut command = self.command("swaks");
        command.args(["--server", "127.0.0.1", "--port", &self.port().to_string()]);
        command.args(["--ehlo", "client.example", "--from", "alice@example.org"]);
        command.args(["--to", &self.endpoint.address(), "--timeout", "60"]);
        command.args(match self.endpoint.tls {
            TlsMode::Clear => None,
            TlsMode::Upgrade => Some("--tls"),
            TlsMode::Implicit => Some("--tls-on-connect"),
        });

        if self.endpoint.is_submission() {
            command.args(["--auth", mechanism, "--auth-user", "alice@example.org"]);
            command.args(["--auth-password", PASSWORD]);
        }
        command
    }

    /// A command for msmtp that sends its input as alice, with extra settings. Submission ports get
    /// a login with this mechanism.
    pub(crate) fn msmtp(&self, mechanism: &str, settings: &str) -> Command {
        let mut config = format!("from alice@example.org\n{settings}");
        if self.endpoint.is_submission() {
            config += &login_lines("alice@example.org", mechanism);
        }

        let mut command = self.msmtp_or_mpop("msmtp", &config);
        command.args(["--", &self.endpoint.address()]);
        command
    }

    /// Runs mpop with extra settings. It leaves the mail on the server.
    pub(crate) fn mpop(&self, mechanism: &str, settings: &str) {
        run_successfully(&mut self.mpop_command(mechanism, settings), b"");
    }

    /// A command for mpop with extra settings. By default it leaves the mail on the server.
    pub(crate) fn mpop_command(&self, mechanism: &str, settings: &str) -> Command {
        let login = login_lines(&self.endpoint.address(), mechanism);
        let home = self.home.display();
        let config = format!("{login}keep on\nuidls_file {home}/uidls\n{settings}");

        let mut command = self.msmtp_or_mpop("mpop", &config);
        command.arg("--quiet");
        command
    }

    /// A command for fetchmail that gives each message to `mda`, with these options of the user.
    pub(crate) fn fetchmail(&self, options: &str, mda: &str) -> Command {
        let ssl = match self.endpoint.tls {
            TlsMode::Clear => "sslproto ''",
            TlsMode::Upgrade => "sslproto 'tls1.2+' no sslcertck",
            TlsMode::Implicit => "ssl no sslcertck",
        };
        let config = format!(
            "set no bouncemail\nset invisible\n\
             poll 127.0.0.1 service {} protocol pop3 timeout 60 bad-header accept\n\
             user '{}' there with password '{PASSWORD}' is root here\n\
             options {options} no rewrite pass8bits no mimedecode {ssl}\nmda '{mda}'\n",
            self.port(),
            self.endpoint.address(),
        );
        let config = self.write("fetchmailrc", config.as_bytes());

        let mut command = self.command("fetchmail");
        command
            .env("FETCHMAILHOME", self.home)
            .args(["--nodetach", "--nosyslog", "--pidfile"])
            .arg(self.home.join("pid"));
        command.arg("-f").arg(config);
        command
    }

    /// A command for getmail that gives each message to `mda`, a shell and its script, with these
    /// lines of `[options]`.
    pub(crate) fn getmail(&self, options: &str, mda: &str) -> Command {
        let (shell, script) = mda.split_once(' ').expect("a shell and its script");
        let kind = if self.endpoint.tls == TlsMode::Implicit {
            "SimplePOP3SSLRetriever"
        } else {
            "SimplePOP3Retriever"
        };
        let config = format!(
            "[retriever]\ntype = {kind}\nserver = 127.0.0.1\nport = {}\nusername = {}\n\
             password = {PASSWORD}\n\
             [destination]\ntype = MDA_external\npath = {shell}\narguments = (\"{script}\",)\n\
             allow_root_commands = true\n\
             [options]\n{options}delivered_to = false\nreceived = false\n",
            self.port(),
            self.endpoint.address(),
        );
        self.write("getmailrc", config.as_bytes());

        let mut command = self.command(GETMAIL[0]);
        command.args(&GETMAIL[1..]);
        command.arg("--getmaildir").arg(self.home).arg("--quiet");
        command
    }

    fn msmtp_or_mpop(&self, program: &str, settings: &str) -> Command {
        let on_off = |is_on: bool| if is_on { "on" } else { "off" };
        let config = format!(
            "account default\nhost 127.0.0.1\nport {}\ntimeout 60\n\
             tls {}\ntls_starttls {}\ntls_certcheck off\n{settings}",
            self.port(),
            on_off(self.endpoint.tls != TlsMode::Clear),
            on_off(self.endpoint.tls == TlsMode::Upgrade)
        );
        let config = self.write(&format!("{program}rc"), config.as_bytes());

        let mut command = self.command(program);
        command.arg(format!("--file={}", config.display()));
        command
    }

    /// Runs mutt as alice on the file `mailbox`. `settings` end with the keys to press.
    pub(crate) fn mutt_sending(&self, settings: &str) {
        let scheme = self.endpoint.scheme("smtp");
        let port = self.port();
        let user = if self.endpoint.is_submission() {
            "alice%40example.org@"
        } else {
            ""
        };
        let home = self.home.display();

        self.mutt(&format!(
            "set smtp_url = \"{scheme}://{user}127.0.0.1:{port}/\"\n\
             set smtp_pass = \"{PASSWORD}\"\nset from = \"alice@example.org\"\n\
             set envelope_from_address = \"alice@example.org\"\nset use_envelope_from = yes\n\
             set spoolfile = \"{home}/mailbox\"\nset bounce = yes\n{settings}"
        ));
    }

    /// Runs mutt on the mailbox of the endpoint. `settings` end with the keys to press.
    pub(crate) fn mutt_fetching(&self, settings: &str) {
        let scheme = self.endpoint.scheme("pop");
        let port = self.port();
        let account = self.endpoint.account;

        self.mutt(&format!(
            "set spoolfile = \"{scheme}://{account}%40example.org@127.0.0.1:{port}/\"\n\
             set pop_pass = \"{PASSWORD}\"\n\
             set pop_delete = no\nset delete = no\nset pipe_decode = no\n{settings}"
        ));
    }

    fn mutt(&self, settings: &str) {
        let is_upgraded = self.endpoint.tls == TlsMode::Upgrade;
        let starttls = if is_upgraded { "yes" } else { "no" };
        let config = format!(
            "set ssl_starttls = {starttls}\nset ssl_force_tls = {starttls}\n\
             set ssl_verify_host = no\nset ssl_verify_dates = no\nset certificate_file = \"{}\"\n\
             set folder = \"{}\"\nset quit = yes\nset wait_key = no\nset sleep_time = 0\n\
             set hostname = client.example\nset sort = mailbox-order\n{settings}",
            self.certificate().display(),
            self.home.display()
        );
        run_successfully(&mut self.mutt_command(&config), b"");
    }

    /// A command for mutt in a terminal, with nothing but this configuration.
    pub(crate) fn mutt_command(&self, config: &str) -> Command {
        let config = self.write("muttrc", config.as_bytes());

        // The FIFO keeps the terminal's input open: mutt would take end of file for a key press.
        let terminal = format!(
            "rm -f keys && mkfifo keys && exec script -qec 'mutt -F {}' /dev/null <> keys",
            config.display()
        );
        let mut command = self.command("sh");
        command.args(["-c", &terminal]);
        command
    }
}

/// A login in the configuration of msmtp and mpop.
fn login_lines(user: &str, mechanism: &str) -> String {
    format!("auth {mechanism}\nuser {user}\npassword {PASSWORD}\n")
}
