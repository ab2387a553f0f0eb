//! The pages of the manual about an installed server, typed by an ordinary user with sudo.

use std::fs;
use std::path::Path;

use cassmail_testbed::{ManualStep, is_alike, manual_steps, settings};

use crate::machine::{DebianMachine, package, until_listening};
use crate::setup::{CURL, SETUP};
use crate::user::{HOME, User};

/// The server of the provider in the page about smarthosts.
const SMARTHOST: &str = include_str!("smarthost.sh");

/// Answers to `cassmail setup`, as the page has them; the password is typed twice.
const ANSWERS: [&str; 6] = [
    "clinic.example",
    "",
    "ann",
    "",
    "three blue trams",
    "three blue trams",
];

#[test]
fn the_first_manual_page_leads_to_a_traced_message() {
    let Some(machine) = DebianMachine::on_the_internet() else {
        return;
    };
    machine.publish_name();
    let user = User::of(&machine);
    let mut printed = 0;
    for step in manual_steps("manual/getting-started.md") {
        match step {
            ManualStep::Run { command, .. } if command.starts_with("sudo apt install") => {
                machine.typed(&format!("cp {} {HOME}", package().display()));
                user.typed("sudo apt install ./*.deb");
            }
            ManualStep::Run { command, output } if command == "sudo cassmail setup" => {
                set_up(&machine, &User::line(&command), &output);
                machine.assert_trusted();
            }
            step => printed += usize::from(user.follow(&step)),
        }
    }
    assert_eq!(printed, 6);
}

/// The DNS gets the name of the server only after `setup`.
#[test]
fn the_page_about_installation_leads_to_a_trusted_certificate() {
    let Some(machine) = DebianMachine::on_the_internet() else {
        return;
    };
    machine.install();
    let user = User::of(&machine);
    let mut printed = 0;
    for step in manual_steps("manual/installation.md") {
        match &step {
            ManualStep::Run { command, output } if command.contains(" setup ") => {
                let said = user.typed(command);
                let is_said = |line| said.lines().any(|one| is_alike(line, one));
                assert!(
                    output.lines().all(|line| line == "..." || is_said(line)),
                    "{said}"
                );
                // Until then mail programs get the self-signed certificate.
                machine.typed(&format!("{CURL} pop3s://mail.clinic.example"));
                machine.publish_name();
            }
            step => printed += usize::from(user.follow(step)),
        }
    }
    assert_eq!(printed, 2);
    machine.assert_trusted();
}

#[test]
fn a_store_is_maintained_as_the_manual_describes() {
    let Some(machine) = DebianMachine::new() else {
        return;
    };
    machine.install();
    machine.run(SETUP).assert_success();
    let printed = User::of(&machine).follow_page("manual/storage-and-backup.md");
    assert_eq!(printed, 7);
}

#[test]
fn the_recipes_work_as_they_are_written() {
    let Some(machine) = DebianMachine::new() else {
        return;
    };
    machine.install();
    machine.run(SETUP).assert_success();
    assert_eq!(User::of(&machine).follow_page("manual/recipes.md"), 13);
}

/// The page begins without a store, and says to type `sudo cassmail` on an installed server.
#[test]
fn accounts_are_managed_as_the_manual_describes_while_the_server_is_stopped() {
    let Some(machine) = DebianMachine::new() else {
        return;
    };
    machine.install();
    machine.run(&format!("{SETUP} --no-start")).assert_success();

    // The page begins without a store, and with nothing that leads to its domain.
    machine.typed("rm -r /var/lib/cassmail/cassmail-data");
    machine.typed("sed -i '/^to = /d' /etc/cassmail/cassmail.toml");

    let user = User::of(&machine);
    for mut step in manual_steps("manual/accounts.md") {
        if let ManualStep::Run { command, .. } = &mut step {
            *command = command.replace("cassmail ", "sudo cassmail ");
        }
        user.follow(&step);
    }
    assert_eq!(machine.typed("find /var/lib/cassmail ! -user cassmail"), "");
}

/// The smarthost has room for Carl's mail before an administrator lets cassmail try again.
#[test]
fn mail_goes_out_through_a_smarthost_as_the_manual_describes() {
    let Some(machine) = DebianMachine::with_program("exim4-daemon-light") else {
        return;
    };
    machine.install();
    machine.run(SETUP).assert_success();
    machine.typed(&[SMARTHOST, &until_listening(2525)].concat());
    let user = User::of(&machine);
    let mut printed = 0;
    for step in manual_steps("manual/smarthost.md") {
        if matches!(&step, ManualStep::Run { command, .. } if command.contains(" retry ")) {
            machine.typed("touch /run/room");
        }
        printed += usize::from(user.follow(&step));
    }
    assert_eq!(printed, 5);
    let arrived = machine.typed("cat /run/mail/new/*");
    assert!(arrived.contains("You are on duty on Sunday."), "{arrived}");
}

fn set_up(machine: &DebianMachine, command: &str, output: &str) {
    let shown = machine
        .run_in_terminal(HOME, command, &ANSWERS)
        .assert_success();
    let shown = String::from_utf8(shown.stdout).expect("text");
    let last = output.lines().last().expect("it prints something");
    let end = shown.find(last).map(|at| at + last.len());
    let shown = end.map_or(&*shown, |end| &shown[..end]);
    assert!(
        is_alike(output, shown),
        "printed:\n{shown}\ninstead of:\n{output}"
    );
}

/// From the sources, on a system without dpkg.
#[test]
fn a_server_can_be_installed_by_hand_as_the_manual_describes() {
    let Some(machine) = DebianMachine::new() else {
        return;
    };
    let page = fs::read_to_string("../../docs/manual/installation.md").expect("a page");
    let (_, section) = page.split_once("## Other systems").expect("the section");
    let (_, by_hand) = section
        .split_once("Then create the user")
        .expect("the step");
    let lines = by_hand.lines().skip_while(|line| !line.starts_with("    "));
    let typed: Vec<&str> = lines.map_while(|line| line.strip_prefix("    ")).collect();
    assert_eq!(typed.len(), 5);

    let sources = Path::new("../..").canonicalize().expect("the sources");
    let binary = settings::binary().canonicalize().expect("the binary");
    machine.typed(&format!(
        "install {} /usr/local/bin/cassmail
        cd {}
        {}",
        binary.display(),
        sources.display(),
        typed.join("\n")
    ));
    machine.run(SETUP).assert_success();
    assert_eq!(
        machine.typed("cassmail account list"),
        "ann@clinic.example\n"
    );
    let renew = "RENEWED_DOMAINS=other.example /etc/letsencrypt/renewal-hooks/deploy/cassmail";
    machine.typed(renew);
}
