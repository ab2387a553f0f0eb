//! Dovecot as Debian installs it, with mailboxes that the test can write.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use cassmail_testbed::{EnclosedProgram, Enclosure, Port, free_port, write_certificate};

use super::PEOPLE;

/// A running Dovecot with a port for each of its services.
pub(crate) struct Dovecot {
    pop3: u16,
    pop3s: u16,
    lmtp: u16,
    login: u16,
    people: PathBuf,
    certificate: PathBuf,
    _home: EnclosedProgram,
}

/// The folder of the mailboxes, as the test sees it.
const PEOPLE_FOLDER: &str = "/run/people";

/// A user who may open all mailboxes, and their password.
pub(crate) const MASTER: [&str; 2] = ["mover", "open sesame"];

/// The passwords of the transcripts by SMTP and POP3.
const PASSWORDS: [&str; 2] = ["secret", "sesame"];

impl Dovecot {
    pub(crate) fn start(layers: PathBuf, folder: &Path) -> Self {
        let enclosure = Enclosure::new(layers, folder.to_owned());
        let known_by = PASSWORDS.map(|password| {
            let people = PEOPLE.map(|name| format!("{name}:{{PLAIN}}{password}\n"));
            enclosure.write(&format!("/etc/dovecot/{password}"), &people.concat());
            format!(
                "passdb {{\n driver = passwd-file\n args = username_format=%n \
                 /etc/dovecot/{password}\n}}\n"
            )
        });
        let mailboxes = format!(
            "userdb {{\n driver = static\n args = uid=mail gid=mail home={PEOPLE_FOLDER}/%n\n}}\n"
        );
        let [master, password] = MASTER;
        let masters = format!("{master}:{{PLAIN}}{password}\n");
        enclosure.write("/etc/dovecot/masters", &masters);
        let masters = "passdb {\n driver = passwd-file\n args = /etc/dovecot/masters\n \
             master = yes\n result_success = continue\n}\n";
        let users = masters.to_owned() + &known_by.concat() + &mailboxes;
        enclosure.write("/etc/dovecot/conf.d/auth-system.conf.ext", &users);
        let [chain, key] = ["chain", "key"].map(|name| format!("/etc/dovecot/{name}.pem"));
        write_certificate(
            &["here.example"],
            &enclosure.file(&chain),
            &enclosure.file(&key),
        );
        let [pop3, pop3s, lmtp, login] = [(); 4].map(|()| free_port());
        // All tests come from one address, which must not be delayed after wrong passwords.
        let settings = format!(
            "listen = 127.0.0.1\nhostname = here.example\nlog_path = /run/dovecot.log\n\
             mail_location = maildir:~/Maildir\nfirst_valid_uid = 1\nfirst_valid_gid = 1\n\
             auth_failure_delay = 0\nauth_mechanisms = plain login\nauth_username_format = %Ln\n\
             auth_master_user_separator = *\n\
             mail_max_userip_connections = 100\nrecipient_delimiter = +\n\
             ssl = yes\nssl_cert = <{chain}\nssl_key = <{key}\n\
             service pop3-login {{\n inet_listener pop3 {{\n port = {pop3}\n }}\n \
             inet_listener pop3s {{\n port = {pop3s}\n ssl = yes\n }}\n}}\n\
             service lmtp {{\n inet_listener lmtp {{\n port = {lmtp}\n }}\n}}\n\
             service auth {{\n inet_listener login {{\n port = {login}\n }}\n}}\n\
             service anvil {{\n unix_listener anvil-auth-penalty {{\n mode = 0\n }}\n}}\n"
        );
        enclosure.write("/etc/dovecot/local.conf", &settings);
        let people = enclosure.file(PEOPLE_FOLDER);
        make(&people);
        let home = enclosure.serve(&["dovecot", "-F"], &folder.join("output"), pop3);
        Self {
            pop3,
            pop3s,
            lmtp,
            login,
            people,
            certificate: enclosure.file(&chain),
            _home: home,
        }
    }

    pub(crate) fn port(&self, port: Port) -> u16 {
        match port {
            Port::Lmtp => self.lmtp,
            Port::Pop3s => self.pop3s,
            _ => self.pop3,
        }
    }

    /// The socket on which Postfix checks logins.
    pub(super) fn login_port(&self) -> u16 {
        self.login
    }

    /// The Maildir of an account.
    pub(crate) fn maildir(&self, name: &str) -> PathBuf {
        self.people.join(name).join("Maildir")
    }

    /// The certificate of the server.
    pub(crate) fn certificate(&self) -> &Path {
        &self.certificate
    }

    /// Lets Dovecot use a Maildir that the test has written.
    pub(crate) fn adopt(&self, name: &str) {
        allow_all(&self.people.join(name));
    }

    /// Replaces all messages of an account by these.
    pub(crate) fn fill(&self, name: &str, messages: &[Vec<u8>]) {
        write_maildir(&self.people.join(name), messages);
    }
}

/// Replaces the folder `Maildir` of a user, which every other user may change, too.
pub(crate) fn write_maildir(home: &Path, messages: &[Vec<u8>]) {
    drop(fs::remove_dir_all(home));
    let folders = ["", "Maildir", "Maildir/new", "Maildir/cur", "Maildir/tmp"];
    for folder in folders {
        make(&home.join(folder));
    }
    for (number, message) in (1..).zip(messages) {
        let path = home.join(format!("Maildir/new/{number}.M{number}.here"));
        fs::write(&path, message).expect("a temporary folder");
        allow(&path, 0o666);
    }
}

/// A folder that every user may write to, including Dovecot.
fn make(folder: &Path) {
    fs::create_dir_all(folder).expect("a temporary folder");
    allow(folder, 0o777);
}

/// Lets every user write to a folder and to everything in it.
fn allow_all(path: &Path) {
    allow(path, 0o777);
    for entry in fs::read_dir(path).into_iter().flatten() {
        allow_all(&entry.expect("the folder is ours").path());
    }
}

fn allow(path: &Path, mode: u32) {
    fs::set_permissions(path, fs::Permissions::from_mode(mode)).expect("a writable file");
}
