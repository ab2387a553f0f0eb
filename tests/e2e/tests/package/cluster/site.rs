//! A machine with the package and a cluster of Cassandra, on which cassmail has an ordinary role.

use std::ops::Deref;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use cassmail_testbed::{ManualStep, Wait, is_alike, manual_section, settings};

use crate::machine::{DebianMachine, until_listening};

pub(super) const SETUP_PAGE: &str = "manual/cassandra.md";
pub(super) const OPERATION_PAGE: &str = "manual/cassandra-operation.md";
pub(super) const GROWTH_PAGE: &str = "manual/cassandra-growth.md";

/// The first node of the cluster.
pub(super) const HOST: &str = "127.0.237.1";

/// The option of `lab` that lets nodes leave the ring.
pub(super) const CHANGING_RING: &str = "--jvm -Dcassandra.ring_delay_ms=10000";

/// The answers to `setup`, after the password of the role.
pub(super) const ANSWERS: [&str; 6] = [
    "clinic.example",
    "",
    "ann",
    "n",
    "three blue trams",
    "three blue trams",
];

/// Lets one test run at a time, since a cluster takes all processors of a small machine.
static TURN: Mutex<()> = Mutex::new(());

pub(super) struct Site {
    machine: DebianMachine,
    _turn: MutexGuard<'static, ()>,
}

impl Deref for Site {
    type Target = DebianMachine;

    fn deref(&self) -> &DebianMachine {
        &self.machine
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        self.run("lab wipe");
    }
}

impl Site {
    /// Installs the package, and passes `cluster` as arguments to `cargo lab cassandra start`.
    pub(super) fn start(cluster: &str) -> Option<Self> {
        let turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
        let site = Self {
            machine: DebianMachine::new()?,
            _turn: turn,
        };

        site.install();
        std::fs::write(site.file("/run/users.py"), include_str!("users.py")).unwrap();
        let lab = settings::lab().canonicalize().expect("the program lab");
        let tools = include_str!("tools.sh");
        site.typed(&format!(
            "lab='{} cassandra --net 237'\n{tools}",
            lab.display()
        ));

        site.typed(&format!("lab wipe; lab start {cluster}"));
        site.follow(SETUP_PAGE, "Timers");
        Some(site)
    }

    /// Types a section of the manual. Each line of output that it shows has to be printed.
    #[track_caller]
    pub(super) fn follow(&self, page: &str, heading: &str) {
        for step in manual_section(page, heading) {
            match step {
                ManualStep::Write { file, text } => self.append(&file, &for_this_site(&text)),
                ManualStep::Run { command, output } => {
                    let stdout = self.enter(&for_this_site(&command));
                    let is_printed = |expected| stdout.lines().any(|line| is_alike(expected, line));
                    assert!(output.lines().all(is_printed), "{command}\n{stdout}");
                }
            }
        }
    }

    /// Runs a command and returns its output. Answers the questions of `setup`, and waits for a
    /// server that the command starts.
    #[track_caller]
    fn enter(&self, command: &str) -> String {
        if command.ends_with(&format!("setup --cassandra {HOST}")) {
            let answers = [&["cassmail"][..], &ANSWERS].concat();
            // Without sudo, which would put a terminal of its own in between.
            let result = self.run_in_terminal("/", command.trim_start_matches("sudo "), &answers);
            return String::from_utf8(result.assert_success().stdout).expect("text");
        }

        let output = self.typed(&format!("cd /usr/share/cassmail/cassandra\n{command}"));
        if command.ends_with("start cassmail") {
            self.wait_for("ss --listening --tcp --numeric", ":995 ");
        }
        output
    }

    pub(super) fn append(&self, file: &str, text: &str) {
        self.typed(&format!("cat >> {file} << 'THE END'\n{text}THE END"));
    }

    /// Adds settings, and restarts the server.
    pub(super) fn configure(&self, text: &str) {
        self.append("/etc/cassmail/cassmail.toml", text);
        self.enter("systemctl restart cassmail");
    }

    /// From now on, `nodetool` and `hostname` act as on this Cassandra node.
    pub(super) fn go_to(&self, node: u32) {
        self.typed(&format!("echo {node} > /run/node"));
    }

    /// Runs the command of a timer on a node, and returns what it prints.
    pub(super) fn run_timer(&self, timer: &str, node: u32) -> String {
        self.go_to(node);
        self.typed(&format!(
            "export STATE_DIRECTORY=/run/state-{node}
            $(sed -n 's/^ExecStart=//p' /etc/systemd/system/{timer}.service)"
        ))
    }

    /// Repeats shell commands until their output contains these words, and returns that output.
    #[track_caller]
    pub(super) fn wait_for(&self, lines: &str, words: &str) -> String {
        let wait = Wait::up_to(Duration::from_mins(5)).every(Duration::from_secs(2));
        let mut output = String::new();
        let is_found = wait.is_met(|| {
            output = self.run(&format!("exec 2>&1\n{lines}")).text();
            output.contains(words)
        });

        let log = || self.typed("tail /run/cassmail.log || true");
        assert!(is_found, "{lines}\nlacks {words}:\n{output}\n{}", log());
        output
    }

    #[track_caller]
    pub(super) fn wait_until_mail_flows(&self) {
        self.wait_for(
            "mail-users send ann@clinic.example 1 100; echo got 250",
            "got 250",
        );
    }

    /// Adds Bob, and leaves a message in the queue: its smarthost does not run yet.
    pub(super) fn add_bob_and_waiting_mail(&self) {
        self.configure("[outbound.smarthost]\nhost = '127.0.0.1:2525'\ntls = 'off'\n");
        self.typed(
            "echo 'three blue trams' | cassmail account add bob@clinic.example --password-stdin
            mail-users send carl@far.example 1 100",
        );
    }

    pub(super) fn start_smarthost(&self) {
        let start = "setsid mail-users smarthost > /run/smarthost 2>&1 < /dev/null &";
        self.typed(&format!("{start}{}", until_listening(2525)));
    }

    /// Waits until the message of [`Self::add_bob_and_waiting_mail`] has arrived, once.
    pub(super) fn wait_for_waiting_mail(&self) {
        let lines = "cassmail queue retry --all --yes || true; cat /run/smarthost";
        let transcript = self.wait_for(lines, "\n.\n");
        assert_eq!(transcript.matches("RCPT TO:<carl@far.example>").count(), 1);
    }
}

/// The folder that has a folder for each Cassandra node.
pub(super) fn nodes_folder() -> String {
    let target = Path::new("../../target").canonicalize().unwrap();
    format!("{}/cassandra/net-237", target.display())
}

/// The statements and commands of a procedure on [`GROWTH_PAGE`], in their order.
pub(super) fn procedure(heading: &str) -> Vec<String> {
    section(heading)
        .iter()
        .filter_map(|line| line.strip_prefix("       "))
        .map(|line| line.trim_start_matches("$ ").to_owned())
        .collect()
}

/// The headings of the procedures to which the numbered steps of this one refer.
pub(super) fn procedure_links<const N: usize>(heading: &str) -> [String; N] {
    let headings: Vec<_> = section(heading)
        .iter()
        .filter(|line| line.starts_with(|first: char| first.is_ascii_digit()))
        .filter_map(|line| Some(line.split_once('[')?.1.split_once(']')?.0.to_owned()))
        .collect();
    headings.try_into().expect(heading)
}

/// The lines of a section on [`GROWTH_PAGE`].
fn section(heading: &str) -> Vec<String> {
    let page = std::fs::read_to_string(format!("../../docs/{GROWTH_PAGE}")).unwrap();
    let (_, rest) = page.split_once(&format!("## {heading}\n")).expect(heading);
    rest.lines()
        .take_while(|line| !line.starts_with('#'))
        .map(str::to_owned)
        .collect()
}

/// Replaces the addresses and the password of the manual.
pub(super) fn for_this_site(text: &str) -> String {
    text.replace("10.0.1.", "127.0.237.")
        .replace("10.0.9.1", HOST)
        .replace("'SECRET'", "cassmail")
}
