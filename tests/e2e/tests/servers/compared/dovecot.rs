//! Dovecot as Debian installs it, with mailboxes that the test can write.

use std::fs;
use std::path::{Path, PathBuf};

use cassmail_testbed::{
    EnclosedProgram, Enclosure, Port, create_folder, free_port, set_mode, write_certificate,
};

use super::PEOPLE;

/// A running Dovecot with a port for each of its services.
pub(crate) struct Dovecot {
    pop3: u16,
    pop3s: u16,
    imap: u16,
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

/// All tests come from one address, which must not be delayed after wrong passwords.
const SETTINGS: &str = "hostname = here.example\n\
    mail_location = maildir:~/Maildir\nfirst_valid_uid = 1\nfirst_valid_gid = 1\n\
    auth_failure_delay = 0\nauth_mechanisms = plain login\nauth_username_format = %Ln\n\
    auth_master_user_separator = *\n\
    mail_max_userip_connections = 100\nrecipient_delimiter = +\n\
    passdb {\n driver = passwd-file\n args = /etc/dovecot/masters\n \
    master = yes\n result_success = continue\n}\n\
    service anvil {\n unix_listener anvil-auth-penalty {\n mode = 0\n }\n}";

impl Dovecot {
    pub(crate) fn start(layers: PathBuf, folder: &Path) -> Self {
        Self::start_with(layers, folder, "")
    }

    /// Starts it with more lines of configuration.
    pub(crate) fn start_with(layers: PathBuf, folder: &Path, settings: &str) -> Self {
        let enclosure = Enclosure::new(layers, folder.to_owned());
        for password in PASSWORDS {
            let people = PEOPLE.map(|name| format!("{name}:{{PLAIN}}{password}\n"));
            enclosure.write(&format!("/etc/dovecot/{password}"), &people.concat());
        }
        let [master, password] = MASTER;
        let masters = format!("{master}:{{PLAIN}}{password}\n");
        enclosure.write("/etc/dovecot/masters", &masters);
        // The users of the system cannot log in.
        enclosure.write("/etc/dovecot/conf.d/auth-system.conf.ext", "");
        let [chain, key] = ["chain", "key"].map(|name| format!("/etc/dovecot/{name}.pem"));
        write_certificate(
            &["here.example"],
            &enclosure.file(&chain),
            &enclosure.file(&key),
        );
        let [pop3, pop3s, imap, lmtp, login] = [(); 5].map(|()| free_port());
        let people = enclosure.file(PEOPLE_FOLDER);
        create_folder(&people, 0o777);
        let home = cassmail_testbed::Dovecot::new(&format!("{SETTINGS}\n{settings}"))
            .password_file(&format!("username_format=%n /etc/dovecot/{}", PASSWORDS[0]))
            .password_file(&format!("username_format=%n /etc/dovecot/{}", PASSWORDS[1]))
            .users("mail", &format!("{PEOPLE_FOLDER}/%n"))
            .certificate(&chain, &key)
            .listen("pop3-login", "pop3", pop3)
            .listen("pop3-login", "pop3s", pop3s)
            .listen("imap-login", "imap", imap)
            .listen("imap-login", "imaps", 0)
            .listen("lmtp", "lmtp", lmtp)
            .listen("auth", "login", login)
            .start(&enclosure, "local.conf", pop3);
        for port in [pop3s, imap, lmtp, login] {
            home.process.wait_for_port(port).expect("Dovecot listens");
        }
        Self {
            pop3,
            pop3s,
            imap,
            lmtp,
            login,
            people,
            certificate: enclosure.file(&chain),
            _home: home,
        }
    }

    pub(crate) fn port(&self, port: Port) -> u16 {
        match port {
            Port::Imap => self.imap,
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
        create_folder(&home.join(folder), 0o777);
    }
    for (number, message) in (1..).zip(messages) {
        let path = home.join(format!("Maildir/new/{number}.M{number}.here"));
        fs::write(&path, message).expect("a temporary folder");
        set_mode(&path, 0o666);
    }
}

/// Lets every user write to a folder and to everything in it.
fn allow_all(path: &Path) {
    set_mode(path, 0o777);
    for entry in fs::read_dir(path).into_iter().flatten() {
        allow_all(&entry.expect("the folder is ours").path());
    }
}
