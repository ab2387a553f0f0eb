//! Runs a demo without privileges in a network of its own, and types into it.

use std::ffi::OsString;
use std::fs;
use std::io::{self, PipeWriter, Write as _};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::time::Duration;

use cassmail_skip::skip;
use cassmail_testbed::{Process, Wait, installed, run, settings, supervised};
use rustix::process::{Signal, geteuid, kill_process, kill_process_group};
use tempfile::TempDir;

const PROMPT: &str = "demo> ";

/// Time limit for each step, of which downloading Cassandra is the longest.
const STEP_TIMEOUT: Duration = Duration::from_mins(15);

const STEP: Wait = Wait::up_to(STEP_TIMEOUT).every(Duration::from_millis(200));

/// Prepares a new network, says so in the file `$0`, and keeps it open.
const NETWORK: &str = r#"ip link set lo up; touch "$0"; exec sleep infinity"#;

/// Whether the programs for the demo and for its tests are installed.
pub(crate) fn has_programs() -> bool {
    let Some(missing) = ["java", "mvn", "curl"].iter().find(|name| !installed(name)) else {
        return true;
    };
    skip(&format!("{missing} is not installed"));
    false
}

/// The arguments of `lab` for a demo with the program under test. Each test has its own net.
pub(crate) fn demo_arguments(net: u8) -> Vec<OsString> {
    let words = ["demo", "--net", &net.to_string(), "--program"].map(OsString::from);
    [&words[..], &[settings::binary().into()]].concat()
}

/// A running demo.
pub(crate) struct Terminal {
    demo: Process,
    /// The process that keeps the network open after the demo.
    network: Process,
    input: Option<PipeWriter>,
    /// The number of prompts that the test has seen.
    prompts: usize,
    net: u8,
    /// Has the output of the demo, and its temporary files in `tmp`.
    folder: TempDir,
}

impl Terminal {
    /// Starts a demo and does not wait; none if it cannot be tested here.
    pub(crate) fn start(net: u8) -> Option<Self> {
        if !geteuid().is_root() {
            skip("only root can create a network");
            return None;
        }
        if !has_programs() {
            return None;
        }
        // The download needs the real network. A test that was killed may have left a cluster.
        for words in [&["install"][..], &["wipe", "--net", &net.to_string()]] {
            let mut lab = Command::new(settings::lab());
            run(lab.arg("cassandra").args(words), b"", STEP_TIMEOUT).assert_success();
        }
        let folder = tempfile::tempdir().expect("a temporary folder");
        let network = create_network(&folder.path().join("network"));
        let (typed, input) = io::pipe().expect("a pipe");
        let mut demo = in_network(&network, folder.path());
        let output = folder.path().join("output");
        // Tests that a script runs in the background ignore Ctrl-C, which the demo would inherit.
        demo.args(["env", "--default-signal=INT"]);
        demo.arg(settings::lab()).args(demo_arguments(net));
        let demo = Process::start_with(demo.process_group(0), typed.into(), &output, &output);
        Some(Self {
            demo: demo.expect("the demo starts"),
            network,
            input: Some(input),
            prompts: 0,
            net,
            folder,
        })
    }

    /// Polls until a condition holds while the demo runs.
    pub(crate) fn until(&self, what: &str, holds: impl Fn() -> bool) {
        self.demo.wait_until(STEP, holds).expect(what);
    }

    /// Waits for the next prompt; returns what was printed since the last one.
    pub(crate) fn until_prompt(&mut self) -> String {
        let seen = self.prompts;
        self.until("prompt", || self.demo.log().matches(PROMPT).count() > seen);
        self.prompts += 1;
        let output = self.demo.log();
        output.split(PROMPT).nth(seen).expect("a prompt").to_owned()
    }

    pub(crate) fn type_line(&mut self, line: &str) {
        let input = self.input.as_mut().expect("the input is open");
        writeln!(input, "{line}").expect("the demo runs");
    }

    /// Types a command; returns the answer.
    pub(crate) fn enter(&mut self, command: &str) -> String {
        self.type_line(command);
        self.until_prompt()
    }

    #[track_caller]
    pub(crate) fn heal(&mut self) {
        let answer = self.enter("heal");
        assert!(answer.ends_with("have all mail.\n"), "{answer}");
    }

    /// Runs a line in another terminal, where it has to succeed; returns what it prints.
    #[track_caller]
    pub(crate) fn shell(&self, line: &str) -> String {
        let mut shell = in_network(&self.network, self.folder.path());
        let ended = run(shell.args(["sh", "-c", line]), b"", STEP_TIMEOUT);
        String::from_utf8(ended.assert_success().stdout).expect("text")
    }

    pub(crate) fn close_input(&mut self) {
        self.input = None;
    }

    /// Sends a signal as a terminal does: to the whole process group.
    pub(crate) fn signal_group(&self, signal: Signal) {
        kill_process_group(self.demo.pid(), signal).expect("the demo runs");
    }

    /// Kills the demo, and no other process.
    pub(crate) fn kill(&self) {
        kill_process(self.demo.pid(), Signal::KILL).expect("the demo runs");
    }

    /// Waits for the end of the demo.
    pub(crate) fn wait(&self) -> ExitStatus {
        self.demo.finish(STEP_TIMEOUT).expect("the demo ends")
    }

    /// The names of the processes and of the folders that the demo has.
    pub(crate) fn leftovers(&self) -> Vec<String> {
        let temporary = fs::read_dir(self.folder.path().join("tmp")).expect("a folder");
        let temporary = temporary.map(|entry| entry.expect("an entry").path());
        let cluster = PathBuf::from(format!("../../target/cassandra/net-{}", self.net));
        let folders = temporary.chain(cluster.exists().then_some(cluster));
        let folders = folders.map(|folder| folder.display().to_string());
        self.processes().into_iter().chain(folders).collect()
    }

    /// The names of the processes in the network, except for the one that keeps it open.
    fn processes(&self) -> Vec<String> {
        let holder = PathBuf::from(format!("/proc/{}", self.network.id()));
        let network_of = |process: &Path| fs::read_link(process.join("ns/net")).ok();
        let network = network_of(&holder);
        let all = fs::read_dir("/proc").expect("processes").flatten();
        all.map(|entry| entry.path())
            .filter(|process| *process != holder && network_of(process) == network)
            .filter_map(|process| fs::read_to_string(process.join("comm")).ok())
            .map(|name| name.trim().to_owned())
            .collect()
    }

    pub(crate) fn until_nothing_is_left(&self) {
        let is_clean = Wait::up_to(Duration::from_mins(2)).is_met(|| self.leftovers().is_empty());
        assert!(is_clean, "{:?}", self.leftovers());
        assert!(!self.network.has_ended());
    }

    /// The network has only the loopback. So the kernel counts each attempt to reach another host,
    /// and each datagram for a name server on this one.
    pub(crate) fn assert_nothing_was_sent_outside(&self) {
        let counters = fs::read_to_string(format!("/proc/{}/net/snmp", self.network.id()));
        let counters = counters.expect("the network exists");
        for (protocol, name) in [("Ip:", "OutNoRoutes"), ("Udp:", "OutDatagrams")] {
            let mut lines = counters.lines().filter(|line| line.starts_with(protocol));
            let mut words = || lines.next().expect("names, then values").split(' ');
            let found = words().zip(words()).find(|(found, _)| *found == name);
            assert_eq!(found, Some((name, "0")));
        }
    }
}

/// Starts the process that keeps a new network open, and waits until it has written `marker`.
fn create_network(marker: &Path) -> Process {
    let mut unshare = supervised("unshare");
    unshare.args(["--net", "sh", "-euc", NETWORK]).arg(marker);
    let network = Process::spawn(&mut unshare).expect("unshare starts");
    let created = network.wait_until(STEP, || marker.exists());
    created.expect("a network");
    network
}

/// A command that runs its arguments in a network, without capabilities, with `tmp` in `folder` for
/// temporary files.
fn in_network(network: &Process, folder: &Path) -> Command {
    let temporary = folder.join("tmp");
    fs::create_dir_all(&temporary).expect("a temporary folder");
    let mut command = Command::new("nsenter");
    command.args(["--net", "--target", &network.id().to_string()]);
    command.args(["setpriv", "--bounding-set", "-all", "--inh-caps", "-all"]);
    command.env("TMPDIR", temporary);
    command
}
