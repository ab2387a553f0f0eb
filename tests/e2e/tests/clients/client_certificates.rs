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
const VERSIONS: [&str; 2] = ["1.2", "1.3"];

/// A server with the listeners of the manual. Its folder has the authority, and Bob's certificate.
struct Clinic(Server);

impl Clinic {
    fn start() -> Self {
        let mut clinic = Self(Server::configured(&Configuration::DEFAULT));
        clinic.follow("Create an authority");
        clinic.follow("Issue a certificate");
        let server = &mut clinic.0;
        let mut listeners = file(PAGE, "cassmail.toml");
        for (usual, port) in [(25, Port::Mx), (465, Port::Submissions), (995, Port::Pop3s)] {
            let address = format!("127.0.0.1:{}", server.port(port));
            listeners = listeners.replace(&format!("0.0.0.0:{usual}"), &address);
        }
        let path = server.folder().join("cassmail.toml");
        let mut text = fs::read_to_string(&path).unwrap();
        let old = text.find("[[listener]]").unwrap()..text.find("[smtp]").unwrap();
        text.replace_range(old, &listeners);
        fs::write(path, text).unwrap();
        server.administer(&["config", "check"], "");
        server.terminate();
        server.wait_until_ended();
        server.start_again();
        server.add_domain_with(BOB);
        clinic
    }

    fn run(&self, command: &str, input: &str) -> ProgramResult {
        let command = command.replace("sudo cassmail", "cassmail --config cassmail.toml");
        let mut shell = shell(self.0.folder());
        run(
            shell.args(["-c", &command]),
            input.as_bytes(),
            Duration::from_mins(2),
        )
    }

    /// Types a section of the manual, which shows only standard output.
    fn follow(&self, heading: &str) {
        for step in manual_section(PAGE, heading) {
            match step {
                ManualStep::Write { file, text } => {
                    fs::write(self.0.folder().join(file), text).unwrap();
                }
                ManualStep::Run { command, output } => {
                    let printed = self.run(&command, "").assert_success().text();
                    assert!(is_alike(&output, &printed), "{command}: {printed}");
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
            self.0.port(port)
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
        let port = self.0.port(port);
        let command = format!("openssl s_client -ign_eof -connect 127.0.0.1:{port} {options}");
        self.run(&command, "QUIT\r\n")
    }

    #[track_caller]
    fn refuses(&self, words: &str, client: impl FnOnce() -> ProgramResult) {
        let before = self.0.log().len();
        assert!(!client().status.success());
        let line = self.0.logged("net.tls.failed", before);
        assert!(line.contains(words), "{line}");
    }
}

#[test]
fn mpop_and_msmtp_work_with_a_certificate_until_it_is_revoked() {
    if !["openssl", "mpop", "msmtp"].into_iter().all(present) {
        return;
    }
    let clinic = Clinic::start();
    let p256 = "openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=p256 \
        -keyout p256.key -out p256.csr && \
        openssl ca -config ca.cnf -batch -days 9 -in p256.csr -out p256.pem";
    clinic.run(p256, "").assert_success();
    for version in VERSIONS {
        for device in ["bob", "p256"] {
            clinic.msmtp(device, version).assert_success();
            let fetched = clinic.mpop(device, version).assert_success().text();
            assert!(
                fetched.contains(&format!("{device} {version}")),
                "{fetched}"
            );
        }
    }
    let line = clinic.0.logged("bob-laptop", 0);
    let facts = clinic.run(
        "openssl x509 -in bob.pem -noout -serial -fingerprint -sha256",
        "",
    );
    for fact in facts.assert_success().text().replace(':', "").lines() {
        assert!(
            line.contains(fact.split_once('=').unwrap().1),
            "{fact}: {line}"
        );
    }
    clinic.follow("Revoke a certificate");
    for version in VERSIONS {
        clinic.refuses("revoked", || clinic.mpop("bob", version));
        clinic.refuses("revoked", || clinic.msmtp("bob", version));
        clinic.mpop("p256", version).assert_success();
    }
}

#[test]
fn openssl_gets_no_session_to_resume_and_that_of_another_listener_opens_nothing() {
    if !present("openssl") {
        return;
    }
    let clinic = Clinic::start();
    let (versions, bob) = (["tls1_2", "tls1_3"], "-cert bob.pem -key bob.key");
    for version in versions {
        let saving = format!("-{version} -sess_out {version}");
        let printed = clinic.s_client(Port::Pop3s, &format!("{saving} {bob}"));
        assert!(printed.text().contains("+OK"), "{printed:?}");
        assert!(!clinic.0.folder().join(version).exists());
        clinic.s_client(Port::Mx, &format!("{saving} -starttls smtp"));
    }
    clinic.follow("Revoke a certificate");
    for version in versions {
        let resume =
            |port, more| clinic.s_client(port, &format!("-{version} -sess_in {version} {more}"));
        assert!(
            resume(Port::Mx, "-starttls smtp")
                .text()
                .contains("Reused,")
        );
        clinic.refuses("revoked", || resume(Port::Pop3s, bob));
        clinic.refuses("none_sent", || resume(Port::Pop3s, ""));
    }
}

#[test]
fn a_list_that_openssl_makes_without_crlnumber_is_refused_with_that_word() {
    if !present("openssl") {
        return;
    }
    let commands = "sed -i /crlnumber/d ca.cnf && \
        openssl ca -config ca.cnf -gencrl -crldays 30 -out ca.crl && sudo cassmail config check";
    let checked = Clinic::start().run(commands, "");
    assert!(checked.stderr.contains("set crlnumber"), "{checked:?}");
}
