//! `setup`: from the installed package to a running server.
//!
//! Everything that can fail comes before the configuration gets its final name. So a setup that was
//! interrupted can be repeated, and one that is complete is never overwritten.

mod acme;
mod cassandra;
mod certificate;
mod configuration;
mod imap;
mod machine;
mod mail_keys;
mod questions;
mod service_user;

use std::fs::{self, Permissions};
use std::io::{BufRead as _, IsTerminal as _};
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread::sleep;
use std::time::Duration;

use anyhow::Context as _;
use cassmail_config::Listener;
use cassmail_mail::{Address, Domain};
use cassmail_net::PortUse;
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::paths::INSTALLED_CONFIGURATION;
use cassmail_server::print;
use cassmail_server::settings::{self, Target};

use self::acme::Authority;
use self::cassandra::Cluster;
use self::certificate::CertificateOrigin;
use self::configuration::{Families, Installation};
use self::questions::{AnswerSource, NewServer, Question, Subject};
use self::service_user::{ServiceUser, run_with_line};
use super::password::PasswordSource;
use crate::cli::SetupArgs;

/// Runs `setup`.
pub(crate) fn run(target: &Target, args: &SetupArgs) -> Outcome {
    let file = Path::new(INSTALLED_CONFIGURATION);
    check_preconditions(target, file)?;
    let user = ServiceUser::find()?;
    let source = PasswordSource::of(args.password_stdin);

    let folder = file.parent().unwrap_or(file);
    let examine = |host| Cluster::examine(host, args, folder);
    let cluster = args.cassandra.as_deref().map(examine).transpose()?;
    let is_joining = cluster.as_ref().is_some_and(Cluster::is_joined);
    if !is_joining {
        source.check()?;
    }

    let mut listeners = imap::default_listeners(cluster.as_ref())?;
    if !args.no_start {
        check_ports(&mut listeners)?;
    }
    let mut authority = acme::of_options(args)?;
    print::remark(format!("clock: {}", machine::clock()));

    let served_domains = cluster.as_ref().map_or(&[][..], |cluster| &cluster.domains);
    let server = ask_for_server(args, served_domains)?;
    // Scripts name the domain, and are asked nothing more than they answer.
    if authority.is_none() && args.domain.is_none() && std::io::stdin().is_terminal() {
        authority = acme::offer(&server.hostname)?;
    }

    let setup = Setup {
        server,
        authority,
        cluster,
        user,
        file,
        draft: file.with_extension("toml.new"),
    };
    setup.write_draft(&listeners)?;
    setup.prepare_store()?;
    if is_joining || cassmail_server::paths::is_store(Path::new(configuration::DATA_FOLDER)) {
        setup.check_keys()?;
    }
    if is_joining {
        print::remark(
            "this server joins the others; their accounts and passwords stay as they are",
        );
    } else {
        setup.create_account(source)?;
    }
    setup.install_certificate()?;
    setup.finish_configuration()?;

    if args.no_start {
        print::remark("configured, but not started: systemctl enable --now cassmail");
    } else {
        setup.start()?;
    }
    if let Some(advice) = machine::sendmail_advice() {
        print::remark(advice);
    }
    if imap::is_among(&listeners) && !is_joining {
        print::remark(format!(
            "with IMAP, mail stays on the server; to limit each mailbox: cassmail domain quota {} \
             --size 5GiB",
            setup.server.domain
        ));
    }
    setup.show_records()
}

/// Checks the options, that there is no configuration yet, and that the user is root.
fn check_preconditions(target: &Target, file: &Path) -> Outcome {
    if target.config.is_some() || target.data.is_some() {
        return Err(Failure::usage(format!(
            "setup always writes {INSTALLED_CONFIGURATION}, which the service reads; omit --config \
             and --data"
        )));
    }
    if file.exists() {
        return Err(Failure::failed(anyhow::anyhow!(
            "{INSTALLED_CONFIGURATION} exists already, and setup changes no existing \
             configuration; edit it, or add domains and accounts: cassmail domain add, cassmail \
             account add"
        )));
    }
    if !rustix::process::geteuid().is_root() {
        return Err(Failure::no_permission(
            "setup writes to /etc and starts a service; run it as root: sudo cassmail setup",
        ));
    }
    Ok(())
}

fn check_ports(listeners: &mut Vec<Listener>) -> Outcome {
    let needed = machine::ports(&imap::listeners(false)?);
    if let Some(why) = machine::occupied(&needed, PortUse::of) {
        return Err(Failure::unavailable(anyhow::anyhow!(why)));
    }

    imap::drop_if_occupied(listeners);
    let ports = machine::ports(listeners);
    let ports: Vec<String> = ports.iter().map(u16::to_string).collect();
    print::remark(format!("ports {}: free", ports.join(", ")));
    Ok(())
}

/// Asks for the domain, the host name and the first account. A server that joins others must name
/// one of their `served_domains`.
fn ask_for_server(args: &SetupArgs, served_domains: &[Domain]) -> Outcome<NewServer> {
    let system = rustix::system::uname();
    let machine_name = system.nodename().to_str().unwrap_or_default();
    let server = questions::ask(machine_name, &mut CommandLine::new(args, served_domains))?;

    let is_served = served_domains
        .iter()
        .any(|domain| domain.canonical() == server.domain.canonical());
    if !served_domains.is_empty() && !is_served {
        return Err(Failure::usage(format!(
            "the servers of this keyspace do not have the domain {}; name one of theirs, or \
             another --keyspace",
            server.domain
        )));
    }
    Ok(server)
}

/// Answers from options, else from the terminal. Without a terminal, defaults are taken.
struct CommandLine<'a> {
    args: &'a SetupArgs,
    has_terminal: bool,
    /// The domains of the servers that this one joins.
    served: &'a [Domain],
}

impl<'a> CommandLine<'a> {
    fn new(args: &'a SetupArgs, served: &'a [Domain]) -> Self {
        Self {
            served,
            args,
            has_terminal: std::io::stdin().is_terminal(),
        }
    }

    fn given(&self, question: &Question) -> Option<&String> {
        let given = match question.subject {
            Subject::Domain => &self.args.domain,
            Subject::Hostname => &self.args.hostname,
            Subject::Account => &self.args.account,
        };
        given.as_ref()
    }
}

impl AnswerSource for CommandLine<'_> {
    fn answer(&mut self, question: &Question) -> Outcome<String> {
        if let Some(given) = self.given(question) {
            return Ok(given.clone());
        }
        match (question.subject, self.served) {
            (Subject::Domain, [only]) => return Ok(only.to_string()),
            (Subject::Account, [_, ..]) => return Ok(String::new()),
            _ => {}
        }
        if !self.has_terminal {
            return match question.default {
                Some(_) => Ok(String::new()),
                None => Err(Failure::usage(format!(
                    "{} is missing, and standard input is not a terminal",
                    question.subject.option()
                ))),
            };
        }
        read_answer(&question.prompt())
    }

    fn refuse(&mut self, question: &Question, why: &str) -> Outcome {
        if self.given(question).is_some() || !self.has_terminal {
            let option = question.subject.option();
            return Err(Failure::usage(format!("{option}: {why}")));
        }
        print::remark(why);
        Ok(())
    }
}

/// Asks at the terminal.
fn read_answer(prompt: &str) -> Outcome<String> {
    print::prompt(prompt);
    let mut line = String::new();
    let read = std::io::stdin().lock().read_line(&mut line);
    let read = read.context("failed to read the answer");
    if read.map_err(Failure::failed)? == 0 {
        let text = "no answer; nothing was changed";
        return Err(Failure::failed(anyhow::anyhow!(text)));
    }
    Ok(line)
}

/// A setup whose questions are answered.
struct Setup<'a> {
    server: NewServer,
    /// None if the server orders no certificates.
    authority: Option<Authority>,
    /// None with the embedded store.
    cluster: Option<Cluster>,
    user: ServiceUser,
    /// The configuration.
    file: &'a Path,
    /// The path under which the configuration is written until it is known to work.
    draft: PathBuf,
}

impl Setup<'_> {
    fn folder(&self) -> &Path {
        self.file.parent().unwrap_or(Path::new("/"))
    }

    fn write_draft(&self, listeners: &[Listener]) -> Outcome {
        let folder = self.folder();
        if !folder.is_dir() {
            let created = fs::create_dir(folder);
            // The service has to enter the folder, whatever the umask of root is.
            let opened =
                created.and_then(|()| fs::set_permissions(folder, Permissions::from_mode(0o755)));
            let failed = || format!("failed to create {}", folder.display());
            opened.with_context(failed).map_err(Failure::unavailable)?;
        }

        let installation = match self.cluster.as_ref().map(|cluster| cluster.domains.len()) {
            None | Some(0) => Installation::New,
            Some(domains) => Installation::Joined { domains },
        };
        if installation != Installation::New {
            print::remark(format!(
                "SCRAM: announced; if the other servers set login.announce_scram, copy it into \
                 {INSTALLED_CONFIGURATION}"
            ));
        }
        if !installation.notifies_postmaster() {
            print::remark(format!(
                "notices: off, since there are several domains; copy notices.to from another \
                 server into {INSTALLED_CONFIGURATION}"
            ));
        }

        let [chain, key] = &certificate::files(folder);
        let families = Families::of_this_machine();
        let key_file_line = self.adopt_key_file()?;
        let store = match &self.cluster {
            Some(cluster) => cluster.configuration(&key_file_line),
            None if key_file_line.is_empty() => String::new(),
            None => format!("\n[store]\n{key_file_line}"),
        };
        let mut text = configuration::text(
            &self.server,
            [chain, key],
            families,
            listeners,
            &store,
            installation,
        );
        text.extend(
            self.authority
                .iter()
                .map(|one| configuration::ordering(one, families)),
        );
        self.user.write(&self.draft, 0o644, text.as_bytes())
    }

    /// Creates the folders for the data; with Cassandra also the secrets and the tables.
    fn prepare_store(&self) -> Outcome {
        let data = Path::new(configuration::DATA_FOLDER);
        self.user.create_own_folder(data.parent().unwrap_or(data))?;

        if let Some(cluster) = &self.cluster {
            cluster.prepare(self.user)?;
            self.user.create_own_folder(data)?;
        }
        Ok(())
    }

    /// Adds the domain and the account. After a removal of the package, the store still has both:
    /// then only the password changes.
    fn create_account(&self, source: PasswordSource) -> Outcome {
        let mut password = source.read()?;
        let data = Path::new(configuration::DATA_FOLDER);
        let (domain, account) = (self.server.domain.as_str(), self.server.account.to_string());
        let verb = if data.exists() && self.has_account(&account)? {
            print::remark(format!(
                "{account} exists already, with its mail; it gets a new password"
            ));
            "password"
        } else {
            self.run(&["domain", "add", domain, "--postmaster", &account])?;
            "add"
        };
        // Only a person can choose another password if one is too short.
        let more_tries = if source == PasswordSource::Terminal {
            2
        } else {
            0
        };
        let words = ["account", verb, &account, "--password-stdin"];
        for tries in 0.. {
            let command = self.user.cassmail(&self.draft, &words)?;
            if run_with_line(command, password.expose())?.success() {
                break;
            }
            if tries == more_tries {
                return Err(stopped());
            }
            password = source.read()?;
        }
        Ok(())
    }

    fn has_account(&self, account: &str) -> Outcome<bool> {
        let mut command = self.user.cassmail(&self.draft, &["account", "list"])?;
        let listed = command.stderr(Stdio::inherit()).output();
        let listed = listed.context("failed to list the accounts");
        let listed = listed.map_err(Failure::software)?;
        if !listed.status.success() {
            return Err(stopped());
        }
        let canonical = |text: &str| text.parse::<Address>().map(|one| one.canonical()).ok();
        let wanted = canonical(account);
        let listed = String::from_utf8_lossy(&listed.stdout);
        let mut addresses = listed.lines().filter_map(|line| line.split('\t').next());
        Ok(addresses.any(|address| canonical(address) == wanted))
    }

    fn install_certificate(&self) -> Outcome {
        let hostname = &self.server.hostname;
        let certbot = Path::new(certificate::CERTBOT_FOLDER);
        let origin = certificate::install(hostname, self.folder(), certbot, self.user)?;
        let hook = certificate::CERTBOT_HOOK;
        print::remark(match origin {
            CertificateOrigin::Certbot => "certificate: the one of certbot".to_owned(),
            // The result of the first order is reported after the start.
            _ if self.authority.is_some() => return Ok(()),
            CertificateOrigin::Kept => "certificate: the one that was there".to_owned(),
            CertificateOrigin::SelfSigned => {
                // A web server on port 80 has to answer for certbot, which asks how.
                let is_free = PortUse::of(80) == PortUse::Free;
                let how = if is_free { " --standalone" } else { "" };
                format!(
                    "certificate: self-signed, so mail programs will warn. When the DNS has \
                     {hostname}, get one that they trust:\n    apt install certbot\n    certbot \
                     certonly{how} -d {hostname} --deploy-hook {hook}"
                )
            }
        });
        Ok(())
    }

    /// Checks the configuration as the service will, and gives it its final name. Fails if another
    /// setup was faster.
    fn finish_configuration(&self) -> Outcome {
        self.run(&["config", "check"])?;
        let named = fs::hard_link(&self.draft, self.file);
        let named = named.and_then(|()| fs::remove_file(&self.draft));
        let failed = || format!("failed to create {}", self.file.display());
        named.with_context(failed).map_err(Failure::failed)
    }

    /// Starts the service where systemd runs, and waits until it is ready.
    fn start(&self) -> Outcome {
        /// Maximum number of checks whether the server answers, 100 ms apart: half a minute.
        const MAX_READY_CHECKS: usize = 300;
        if !machine::has_systemd() {
            let (user, file) = (service_user::NAME, self.file.display());
            print::remark(format!(
                "systemd does not run here. To start the server as its user, with the right to \
                 open its ports:\n    setpriv --reuid {user} --regid {user} --init-groups \
                 --inh-caps +net_bind_service --ambient-caps +net_bind_service cassmail --config \
                 {file} serve"
            ));
            return Ok(());
        }
        let failed = || {
            Failure::unavailable(anyhow::anyhow!(
                "the service does not start; to see why: journalctl --unit cassmail"
            ))
        };
        if !systemctl(&["enable", "--now", "cassmail"]) {
            return Err(failed());
        }
        let target = Target {
            config: Some(self.file.to_owned()),
            data: None,
        };
        let socket = settings::socket(&settings::load(&target)?.settings);
        for _ in 0..MAX_READY_CHECKS {
            if UnixStream::connect(&socket).is_ok() {
                print::remark("the server runs");
                self.report_first_order();
                return Ok(());
            }
            if !systemctl(&["is-active", "--quiet", "cassmail"]) {
                break;
            }
            sleep(Duration::from_millis(100));
        }
        Err(failed())
    }

    /// The server runs whatever the result is, so it is no failure.
    fn report_first_order(&self) {
        let list = || {
            let words = ["certificate", "list", "--json"];
            let listed = self.user.cassmail(self.file, &words).ok()?.output().ok()?;
            serde_json::from_slice(&listed.stdout).ok()
        };
        if self.authority.is_some() {
            print::remark(acme::first_result(&self.server.hostname, list));
        }
    }

    /// Prints the next steps, above all the records for the DNS. The server runs without them.
    fn show_records(&self) -> Outcome {
        let NewServer {
            domain, hostname, ..
        } = &self.server;
        print::remark("to keep removed mail for two weeks: cassmail trash set --days 14");
        print::remark(format!(
            "the DNS needs the address of this machine as {hostname}, and these records; to see \
             what is still missing: cassmail outbound check"
        ));
        let words = ["domain", "records", domain.as_str()];
        // If they cannot be listed, the command says why.
        let _ = self.user.cassmail(self.file, &words)?.status();
        Ok(())
    }

    /// Runs a command with the draft of the configuration.
    fn run(&self, words: &[&str]) -> Outcome {
        let status = self.user.cassmail(&self.draft, words)?.status();
        let status = status.context("failed to start this program again");
        if status.map_err(Failure::software)?.success() {
            Ok(())
        } else {
            Err(stopped())
        }
    }
}

/// The failure after a command of the setup has failed; that command has printed the reason.
fn stopped() -> Failure {
    Failure::failed(anyhow::anyhow!(
        "setup is not complete; fix the error above, then run it again"
    ))
}

fn systemctl(words: &[&str]) -> bool {
    let mut command = Command::new("systemctl");
    let ended = command.args(words).stdin(Stdio::null()).status();
    ended.is_ok_and(|status| status.success())
}
