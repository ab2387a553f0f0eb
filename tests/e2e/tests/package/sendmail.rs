//! The package `cassmail-sendmail`, with the programs that call it.

use crate::machine::{DebianMachine, package, sendmail_package, until_listening};
use crate::setup::SETUP;

/// The postmaster.
const ANN: &str = "ann@clinic.example";

/// As a hardened PHP-FPM runs: no set-user-ID or set-group-ID program gains anything.
const AS_WEB_SERVER: &str =
    "setpriv --reuid www-data --regid www-data --clear-groups --no-new-privs";

/// Starts cron, which runs the job of the user daemon as after a boot.
const CRON: &str = "rm -f /run/crond.reboot /run/crond.pid
    setsid cron -f > /run/cron.log 2>&1 < /dev/null &
    cron=$!";

fn with_both_packages(program: &str) -> Option<DebianMachine> {
    let machine = DebianMachine::with_program(program)?;
    machine.install();
    machine.typed(&format!(
        "rm -f /etc/mailname; apt-get install --yes {}; grep . /etc/mailname
        echo box.provider.example > /etc/mailname",
        sendmail_package().display()
    ));
    let said = machine.run(SETUP).assert_success().stderr;
    assert!(!said.contains("cassmail-sendmail"), "{said}");
    Some(machine)
}

/// Lines of a shell that wait until a command prints this number of lines, for a minute at most.
fn until_lines(command: &str, lines: usize) -> String {
    let is_complete = format!("[ $({command} 2> /dev/null | wc -l) = {lines} ]");
    format!(
        "for try in $(seq 300); do {is_complete} && break; sleep 0.2; done
        {command} >&2; {is_complete}"
    )
}

/// All messages of the postmaster, once there is this number of them.
fn mailbox(machine: &DebianMachine, messages: usize) -> String {
    let list = format!("cassmail mailbox list {ANN}");
    let complete = until_lines(&list, messages);
    machine.typed(&format!(
        "{complete}
        for id in $({list} | cut -f 1); do cassmail mailbox raw {ANN} $id; done"
    ))
}

#[track_caller]
fn assert_count(text: &str, part: &str, count: usize) {
    assert_eq!(text.matches(part).count(), count, "{part}: {text}");
}

#[test]
fn cron_and_php_deliver_to_the_postmaster_also_while_the_service_is_down() {
    let Some(machine) = with_both_packages("cron") else {
        return;
    };
    // Neither needs the configuration.
    machine.typed(
        "chown root:cassmail /etc/cassmail; chmod 750 /etc/cassmail
        echo '@reboot daemon echo The backup is done.' > /etc/cron.d/backup",
    );
    let php = r#"php -r 'exit(mail("root", "Order", "Two trams.", "Bcc: root") ? 0 : 1);'"#;
    let send = |done: String| {
        machine.typed(&format!(
            "{AS_WEB_SERVER} {php}\n{CRON}\n{done}\nkill $cron"
        ))
    };
    send(until_lines(&format!("cassmail mailbox list {ANN}"), 2));
    machine.typed("systemctl stop");
    send(until_lines("mailq", 2));

    // Each user sees their own message, and can read no other.
    assert_count(
        &machine.typed(&format!("{AS_WEB_SERVER} mailq")),
        "\troot\n",
        1,
    );
    let file = machine.typed("ls /var/spool/cassmail/$(id -u daemon)/*");
    for look in ["ls /var/spool/cassmail", &format!("cat {file}")] {
        let refused = machine.run(&format!("{AS_WEB_SERVER} {look}"));
        assert!(refused.stderr.contains("Permission denied"), "{refused:?}");
    }

    machine.typed(&["systemctl start", &until_listening(25)].concat());
    let mail = mailbox(&machine, 4);
    for part in [
        "Return-Path: <daemon@mail.clinic.example>",
        "\r\nFrom: <daemon@mail.clinic.example> (Cron Daemon)\r\n",
        "\r\n\r\nThe backup is done.\r\n",
        "Return-Path: <www-data@mail.clinic.example>",
        "\r\n\r\nTwo trams.\r\n",
    ] {
        assert_count(&mail, part, 2);
    }
    assert_count(&mail, "Bcc", 0);
    machine.typed(&until_lines("mailq", 0));
}

#[test]
fn mail_mutt_and_git_send_as_the_account_of_their_user() {
    let Some(machine) = with_both_packages("cron") else {
        return;
    };
    let unknown = machine
        .run(&format!("cassmail relay set --user wwwdata {ANN}"))
        .assert_success();
    assert!(
        unknown.stderr.contains("has no user wwwdata"),
        "{unknown:?}"
    );
    machine.typed(&format!(
        "cassmail relay set --user www-data {ANN}
        install -d -o www-data /var/tmp/web; cd /var/tmp/web; export HOME=$PWD
        {AS_WEB_SERVER} sh -euc '
            echo text | mail -s by-mail root@box.provider.example
            echo text | mutt -s by-mutt root
            git init --quiet; git config user.name Ann; git config user.email {ANN}
            touch file; git add file; git commit --quiet --message by-git
            git send-email --confirm=never --suppress-cc=all --to {ANN} -1'"
    ));
    let mail = mailbox(&machine, 3);
    assert_count(&mail, &format!("Return-Path: <{ANN}>"), 3);
    for subject in ["by-mail", "by-mutt", "[PATCH] by-git"] {
        assert_count(&mail, &format!("\r\nSubject: {subject}\r\n"), 1);
    }
}

#[test]
fn a_user_with_many_messages_does_not_hold_up_another() {
    let Some(machine) = DebianMachine::new() else {
        return;
    };
    machine.install();
    let said = machine.run(SETUP).assert_success().stderr;
    assert!(said.contains("apt install ./cassmail-sendmail_"), "{said}");
    machine.typed(&format!(
        "systemctl stop
        for number in 1 2 3 4 5; do echo many | cassmail sendmail root; done
        echo few | {AS_WEB_SERVER} cassmail sendmail root
        systemctl start {}",
        until_listening(25)
    ));
    let mail = mailbox(&machine, 6);
    let texts = mail.lines().filter(|line| ["many", "few"].contains(line));
    assert_eq!(
        texts.collect::<Vec<_>>().join(" "),
        "many few many many many many"
    );
}

#[test]
fn a_second_server_leaves_the_mail_to_the_installed_one() {
    let Some(machine) = DebianMachine::new() else {
        return;
    };
    machine.install();
    machine.run(SETUP).assert_success();
    machine.typed(&format!(
        "systemctl stop
        echo text | cassmail sendmail root
        setpriv --reuid cassmail --regid cassmail --init-groups \\
            --inh-caps +net_bind_service --ambient-caps +net_bind_service \\
            cassmail --config /etc/cassmail/cassmail.toml serve --store memory > /run/log 2>&1 &
        second=$!
        {}
        kill $second; wait $second",
        until_lines("grep 'left to the installed server' /run/log", 1)
    ));
    machine.typed(&["systemctl start", &until_listening(25)].concat());
    assert_count(&mailbox(&machine, 1), "\r\ntext\r\n", 1);
}

#[test]
fn only_the_second_package_replaces_exim() {
    let Some(machine) = DebianMachine::with_program("exim4-daemon-light") else {
        return;
    };
    let owner = "dpkg --search /usr/sbin/sendmail /usr/bin/mailq | cut -d : -f 1 | uniq";
    machine.typed(&format!("apt-get install --yes {}", package().display()));
    assert_eq!(machine.typed(owner), "exim4-daemon-light\n");
    machine.typed(&format!(
        "apt-get install --yes {}",
        sendmail_package().display()
    ));
    assert_eq!(machine.typed(owner), "cassmail-sendmail\n");
    machine.typed("newaliases; test -x /usr/lib/sendmail; man --where sendmail mailq newaliases");
}
