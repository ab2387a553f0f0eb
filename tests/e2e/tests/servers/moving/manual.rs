//! Types the page of the manual, with Debian's Dovecot as the old server of clinic.example.

use std::path::Path;

use cassmail_testbed::{
    Dovecot, Enclosure, Machine, ManualStep, is_alike, manual_section, manual_steps, settings,
};

use crate::skip::installed;

const OLD_SERVER: &str = include_str!("old_server.sh");
const FINAL_IMPORT_SCRIPT: &str = include_str!("last_day.sh");

/// Hashes that no login has replaced yet: Dovecot reads all of them in an export, too.
const HASHES: &str = "
schemes='SSHA SHA512-CRYPT BLF-CRYPT PBKDF2 PLAIN-MD5'
for scheme in $schemes; do
    echo \"$scheme@clinic.example:$(doveadm pw -s $scheme -p 'open sesame')\"
done > hashes
cassmail account import hashes
cassmail account export - > /etc/dovecot/people
# Dovecot looks at the file at most once a second, and delays a failure for longer.
doveadm auth test SSHA@clinic.example 'open sesame' || true
for scheme in $schemes; do
    doveadm auth test $scheme@clinic.example 'open sesame'
done
# Carl has no password.
! doveadm auth test carl@clinic.example ''
";

/// The password of the master user.
const MASTER_PASSWORD: &str = "open sesame";

/// The folder in which the commands are typed.
const HOME: &str = "/var/lib/cassmail";

#[test]
fn mailboxes_move_as_the_manual_describes_and_dovecot_can_take_them_back() {
    let Some(layers) = installed("dovecot") else {
        return;
    };
    let folder = tempfile::tempdir().expect("there is room for temporary files");
    let machine = Machine::start(&Enclosure::new(layers, folder.path().join("machine")));
    let binary = settings::binary().canonicalize().expect("the binary");
    machine.typed(&format!(
        "ln -s {} /usr/local/bin/cassmail\nmkdir {HOME}",
        binary.display()
    ));
    machine.typed(OLD_SERVER);
    Dovecot::new("listen = 192.0.2.7\nmail_location = maildir:~/Maildir\nfirst_valid_uid = 1")
        .password_file("/etc/dovecot/people")
        .users("mail", "/var/vmail/%d/%n")
        // No delays after wrong passwords.
        .set("auth_failure_delay", 0)
        .section(
            "service anvil",
            "unix_listener anvil-auth-penalty {\nmode = 0\n}",
        )
        .start_on(&machine);

    let mut printed = 0;
    for step in steps_without_james() {
        match step {
            ManualStep::Write { file, text } => {
                let path = Path::new(HOME).join(file);
                let path = path.display();
                machine.typed(&format!("cat > {path} << 'THE END'\n{text}THE END"));
            }
            ManualStep::Run { command, output } => {
                if command.contains("--from pop3s:") && command.contains("--final") {
                    machine.typed(FINAL_IMPORT_SCRIPT);
                }
                printed += usize::from(!output.is_empty());
                run_typed(&machine, &command, &output);
            }
        }
    }
    assert_eq!(printed, 15);
    dovecot_takes_the_export(&machine);
}

/// The steps of the page, without those that the tests of the package type with the real James.
fn steps_without_james() -> Vec<ManualStep> {
    const PAGE: &str = "manual/moving.md";
    let mut steps = manual_steps(PAGE);
    for heading in ["From Apache James", "The remaining mailboxes"] {
        let section = manual_section(PAGE, heading);
        let start = steps
            .windows(section.len())
            .position(|part| part == section)
            .expect(heading);
        steps.drain(start..start + section.len());
    }
    steps
}

fn run_typed(machine: &Machine, command: &str, output: &str) {
    let questions = output.lines().filter(|line| line.ends_with(':'));
    let answers: Vec<_> = questions.map(|_| MASTER_PASSWORD).collect();
    let ended = machine.run_in_terminal(HOME, command, &answers);
    let printed = ended.text();
    assert!(
        is_alike(output, &printed) && ended.status.success(),
        "{command}\nended with {}; printed:\n{printed}\ninstead of:\n{output}",
        ended.status
    );
}

/// The page has exported Ann's mailbox and all accounts.
fn dovecot_takes_the_export(machine: &Machine) {
    let log_in = |password: &str| {
        machine.run(&format!(
            "curl --silent --show-error --cacert /etc/dovecot/private/dovecot.pem \
             --connect-to ::192.0.2.7: --user 'ann@clinic.example:{password}' \
             --request UIDL pop3s://mail.clinic.example/"
        ))
    };
    let before = log_in("three blue trams").assert_success().stdout;
    assert_eq!(before.split(|&byte| byte == b'\n').count(), 4);
    machine.typed(&format!(
        "cd /var/vmail/clinic.example/ann
        rm -r Maildir
        cp -r {HOME}/ann Maildir
        chown -R mail:mail Maildir
        cp {HOME}/people.passwd /etc/dovecot/people"
    ));
    assert_eq!(log_in("three blue trams").assert_success().stdout, before);
    assert!(!log_in("open sesame").status.success());
    machine.typed(&format!("cd {HOME}\n{HASHES}"));
}
