//! mpop, msmtp and OpenSSL with client certificates that are made as the manual describes.

use std::fs;
use std::time::Duration;

use cassmail_testbed::{
    Configuration, ManualStep, PASSWORD, Port, ProgramResult, Server, is_alike, manual_section, run,
};

use crate::manual::{file, shell};
use crate::skip::present;

const PAGE: &str = "manual/client-certificates.md";
const BOB: &str = "bob@here.example";
const TLS_VERSIONS: [&str; 2] = ["1.2", "1.3"];

/// A server with the listeners of the manual. Its folder has the CA and Bob's certificate.
struct Clinic {
    server: Server,
}

impl Clinic {
    fn start() -> Self {
        let mut clinic = Self {
            server: Server::configured(&Configuration::DEFAULT),
        };
        clinic.follow("Create an authority");
        clinic.follow("Issue a certificate");
        clinic.configure_listeners();

        let server = &mut clinic.server;
        server.administer(&["config", "check"], "");
        server.terminate();
        server.wait_until_ended();
        server.start_again();

        server.add_domain_with(BOB);
        clinic
    }

    /// Replaces the configured listeners with the manual's, moved to the ports of this server.
    fn configure_listeners(&self) {
        let mut listeners = file(PAGE, "cassmail.toml");
        for (standard_port, port) in [(25, Port::Mx), (465, Port::Submissions), (995, Port::Pop3s)]
        {
            let address = format!("127.0.0.1:{}", self.server.port(port));
            listeners = listeners.replace(&format!("0.0.0.0:{standard_port}"), &address);
        }

        let path = self.server.folder().join("cassmail.toml");
        let mut text = fs::read_to_string(&path).unwrap();
        let old_listeners = text.find("[[listener]]").unwrap()..text.find("[smtp]").unwrap();
        text.replace_range(old_listeners, &listeners);
        fs::write(path, text).unwrap();
    }

    fn run(&self, command: &str, input: &str) -> ProgramResult {
        let command = command.replace("sudo cassmail", "cassmail --config cassmail.toml");
        let mut shell = shell(self.server.folder());
        run(
            shell.args(["-c", &command]),
            input.as_bytes(),
            Duration::from_mins(2),
        )
    }

    /// Follows a section of the manual, and compares the standard output with what it shows.
    fn follow(&self, heading: &str) {
        for step in manual_section(PAGE, heading) {
            match step {
                ManualStep::Write { file, text } => {
                    fs::write(self.server.folder().join(file), text).unwrap();
                }
                ManualStep::Run { command, output } => {
                    let stdout = self.run(&command, "").assert_success().text();
                    assert!(is_alike(&output, &stdout), "{command}: {stdout}");
                }
            }
        }
    }

    /// The options that mpop and msmtp have in common.
    fn options(&self, port: Port, device: &str, version: &str) -> String {
        format!(
            "--host=127.0.0.1 --port={} --tls=on --tls-starttls=off --tls-certcheck=off \
             --tls-cert-file={device}.pem --tls-key-file={device}.key \
             --tls-priorities=NORMAL:-VERS-ALL:+VERS-TLS{version} \
             --auth=plain --user={BOB} --passwordeval='echo {PASSWORD}'",
            self.server.port(port)
        )
    }

    fn msmtp(&self, device: &str, version: &str) -> ProgramResult {
        let options = self.options(Port::Submissions, device, version);
        let message = format!("From: {BOB}\n\n{device} {version}\n");
        self.run(&format!("msmtp {options} --from={BOB} {BOB}"), &message)
    }

    fn mpop(&self, device: &str, version: &str) -> ProgramResult {
        let options = self.options(Port::Pop3s, device, version);
        self.run(&format!("mpop {options} --delivery=mda,cat"), "")
    }

    fn s_client(&self, port: Port, options: &str) -> ProgramResult {
        let port = self.server.port(port);
        let command = format!("openssl s_client -ign_eof -connect 127.0.0.1:{port} {options}");
        self.run(&command, "QUIT\r\n")
    }

    /// Asserts that the client fails, and that the server logs a TLS failure with these words.
    #[track_caller]
    fn assert_refused(&self, words: &str, client: impl FnOnce() -> ProgramResult) {
        let log_offset = self.server.log().len();
        assert!(!client().status.success());

        let line = self.server.logged("net.tls.failed", log_offset);
        assert!(line.contains(words), "{line}");
    }
}

#[test]
fn mpop_and_msmtp_work_with_a_certificate_until_it_is_revoked() {
    if !["openssl", "mpop", "msmtp"].into_iter().all(present) {
        return;
    }

    let clinic = Clinic::start();
    let issue_p256 = "openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc \
        -subj /CN=p256 -keyout p256.key -out p256.csr && \
        openssl ca -config ca.cnf -batch -days 9 -in p256.csr -out p256.pem";
    clinic.run(issue_p256, "").assert_success();

    for version in TLS_VERSIONS {
        for device in ["bob", "p256"] {
            clinic.msmtp(device, version).assert_success();
            let mail = clinic.mpop(device, version).assert_success().text();
            assert!(mail.contains(&format!("{device} {version}")), "{mail}");
        }
    }

    // The log identifies a certificate by the same values as OpenSSL.
    let line = clinic.server.logged("bob-laptop", 0);
    let fields = clinic.run(
        "openssl x509 -in bob.pem -noout -serial -fingerprint -sha256",
        "",
    );
    for field in fields.assert_success().text().replace(':', "").lines() {
        let (_, value) = field.split_once('=').unwrap();
        assert!(line.contains(value), "{field}: {line}");
    }

    clinic.follow("Revoke a certificate");
    for version in TLS_VERSIONS {
        clinic.assert_refused("revoked", || clinic.mpop("bob", version));
        clinic.assert_refused("revoked", || clinic.msmtp("bob", version));
        clinic.mpop("p256", version).assert_success();
    }
}

#[test]
fn openssl_gets_no_session_to_resume_and_that_of_another_listener_opens_nothing() {
    if !present("openssl") {
        return;
    }

    let clinic = Clinic::start();
    let versions = ["tls1_2", "tls1_3"];
    let certificate = "-cert bob.pem -key bob.key";

    // Only the MX listener gives the client a session to save.
    for version in versions {
        let save_session = format!("-{version} -sess_out {version}");
        let result = clinic.s_client(Port::Pop3s, &format!("{save_session} {certificate}"));
        assert!(result.text().contains("+OK"), "{result:?}");
        assert!(!clinic.server.folder().join(version).exists());
        clinic.s_client(Port::Mx, &format!("{save_session} -starttls smtp"));
    }

    clinic.follow("Revoke a certificate");
    for version in versions {
        let resume = |port, options| {
            clinic.s_client(port, &format!("-{version} -sess_in {version} {options}"))
        };
        assert!(
            resume(Port::Mx, "-starttls smtp")
                .text()
                .contains("Reused,")
        );
        clinic.assert_refused("revoked", || resume(Port::Pop3s, certificate));
        clinic.assert_refused("none_sent", || resume(Port::Pop3s, ""));
    }
}

#[test]
fn a_list_that_openssl_makes_without_crlnumber_is_refused_with_that_word() {
    if !present("openssl") {
        return;
    }

    let commands = "sed -i /crlnumber/d ca.cnf && \
        openssl ca -config ca.cnf -gencrl -crldays 30 -out ca.crl && sudo cassmail config check";
    let result = Clinic::start().run(commands, "");
    assert!(result.stderr.contains("set crlnumber"), "{result:?}");
}
