//! Mail programs that leave their mail on the server, before and after a move. To them, the server
//! keeps its name, its port and its users; only the DNS leads from Dovecot to cassmail.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use cassmail_skip::skip;
use cassmail_testbed::{
    Configuration, Conversation, Enclosure, GETMAIL, Port, Server, installed, set_mode,
};

use super::{FINALLY_BY_POP3, messages_in_files};
use crate::compared::dovecot::Dovecot;
use crate::skip;
use crate::thunderbird::{PopAccount, Thunderbird, TlsMode};

/// The name of the server in all programs.
const HOST: &str = "mail.here.example";

/// Dovecot listens on the first address, cassmail on the second.
const ADDRESSES: [&str; 2] = ["127.0.0.1", "127.0.0.2"];

#[test]
fn mail_programs_fetch_only_the_new_message_after_a_move() {
    let layers = ["dovecot", "thunderbird"].map(skip::installed);
    let [Some(of_dovecot), Some(of_thunderbird)] = layers else {
        return;
    };
    let folder = tempfile::tempdir().expect("there is room for temporary files");
    let dovecot = Dovecot::start(of_dovecot, &folder.path().join("dovecot"));
    let messages = messages_in_files();
    dovecot.fill("bob", &messages);
    let port = dovecot.port(Port::Pop3);
    let programs = MailPrograms::new(of_thunderbird, &folder.path().join("programs"), port);
    programs.find_server_at(ADDRESSES[0]);
    for program in MailProgram::installed() {
        assert_eq!(programs.fetch(program), messages.len(), "{program:?}");
    }

    let listener = format!(
        "[[listener]]\nname = \"moved\"\nrole = \"pop3\"\naddresses = [\"{}:{port}\"]\n",
        ADDRESSES[1]
    );
    let server = Server::configured_with(&Configuration::default(), &listener);
    server.administer(&["domain", "add", "here.example"], "");
    let account = "bob@here.example,secret\n";
    server.administer(&["account", "import", "-", "--await-import"], account);
    let url = format!("pop3://{}:{port}", ADDRESSES[0]);
    let import = [
        &["mailbox", "import", "bob@here.example", "--from", &url],
        &FINALLY_BY_POP3[..],
    ];
    server.administer(&import.concat(), "secret");
    drop(dovecot);
    let mut conversation = Conversation::open(server.port(Port::Mx)).expect("a greeting");
    let new = b"Subject: after the move\r\n\r\ntext\r\n";
    let reply = conversation.offer_to("bob@here.example", new);
    assert!(reply.expect("a reply").starts_with("250"));

    programs.find_server_at(ADDRESSES[1]);
    for program in MailProgram::installed() {
        let before = server.log().len();
        assert_eq!(programs.fetch(program), messages.len() + 1, "{program:?}");
        let session = server.logged("pop3.session.closed", before);
        assert!(session.contains("retrieved=1 "), "{program:?}: {session}");
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum MailProgram {
    Thunderbird,
    Getmail,
    Fetchmail,
}

impl MailProgram {
    /// The programs that are installed.
    fn installed() -> Vec<Self> {
        let mut all = vec![Self::Thunderbird];
        for (program, name) in [(Self::Getmail, "getmail"), (Self::Fetchmail, "fetchmail")] {
            if installed(name) {
                all.push(program);
            } else {
                skip(&format!("{name} is not installed"));
            }
        }
        all
    }
}

/// The programs in one enclosure, whose `/run` has their mail.
struct MailPrograms {
    thunderbird: Thunderbird,
    port: u16,
}

impl MailPrograms {
    fn new(layers: PathBuf, folder: &Path, port: u16) -> Self {
        fs::create_dir(folder).expect("a temporary folder");
        let thunderbird = Thunderbird::new(layers, folder);
        let enclosure = &thunderbird.enclosure;
        for path in ["cur", "new", "tmp"].map(|part| format!("/run/getmail/mail/{part}")) {
            // getmail delivers as another user than root.
            create_open(enclosure, &path);
        }
        create_open(enclosure, "/run/getmail/mail");
        create_open(enclosure, "/run/fetchmail/mail");
        let getmail = format!(
            "[retriever]\ntype = SimplePOP3Retriever\nserver = {HOST}\nport = {port}\n\
             username = bob\npassword = secret\n\
             [destination]\ntype = Maildir\npath = /run/getmail/mail/\nuser = mail\n\
             [options]\nread_all = false\ndelete = false\n"
        );
        enclosure.write("/run/getmail/getmailrc", &getmail);
        let fetchmail = format!(
            "set no bouncemail\nset invisible\n\
             poll {HOST} service {port} protocol pop3 timeout 60 bad-header accept\n\
             user bob there with password secret is root here\n\
             options keep sslproto ''\nmda 'cat > $(mktemp /run/fetchmail/mail/XXXXXXXX)'\n"
        );
        enclosure.write("/run/fetchmail/fetchmailrc", &fetchmail);
        let private = fs::Permissions::from_mode(0o600);
        let file = enclosure.file("/run/fetchmail/fetchmailrc");
        fs::set_permissions(file, private).expect("a writable file");
        Self { thunderbird, port }
    }

    /// Changes what the DNS says.
    fn find_server_at(&self, address: &str) {
        let hosts = format!("127.0.0.1 localhost\n{address} {HOST}\n");
        self.thunderbird.enclosure.write("/etc/hosts", &hosts);
    }

    /// Fetches new mail; returns how many messages the program has now.
    fn fetch(&self, program: MailProgram) -> usize {
        match program {
            MailProgram::Thunderbird => {
                let account = PopAccount {
                    host: HOST,
                    port: self.port,
                    tls: TlsMode::Clear,
                    user: "bob",
                    password: "secret",
                    certificate: Vec::new(),
                };
                self.thunderbird.works(&account, &["fetch"])[0]
            }
            MailProgram::Getmail => {
                self.run(&[GETMAIL, ["--quiet", "--getmaildir", "/run/getmail"]].concat());
                self.count("/run/getmail/mail/new")
            }
            MailProgram::Fetchmail => {
                let file = "/run/fetchmail/fetchmailrc";
                self.run(&[
                    "fetchmail",
                    "--nodetach",
                    "--nosyslog",
                    "--silent",
                    "-f",
                    file,
                ]);
                self.count("/run/fetchmail/mail")
            }
        }
    }

    #[track_caller]
    fn run(&self, words: &[&str]) {
        let home = ["env", "HOME=/run/fetchmail", "FETCHMAILHOME=/run/fetchmail"];
        let words = [&home, words].concat();
        self.thunderbird.enclosure.run(&words).assert_success();
    }

    fn count(&self, folder: &str) -> usize {
        let folder = self.thunderbird.enclosure.file(folder);
        fs::read_dir(folder).expect("the folder is there").count()
    }
}

/// Creates a folder that every user may write to.
fn create_open(enclosure: &Enclosure, path: &str) {
    let folder = enclosure.file(path);
    fs::create_dir_all(&folder).expect("a temporary folder");
    set_mode(folder, 0o777);
}
