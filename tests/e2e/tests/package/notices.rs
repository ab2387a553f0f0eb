//! After `setup`, the administrator fetches notices with mpop.

use std::time::Duration;

use cassmail_testbed::Wait;

use crate::machine::{DebianMachine, until_listening};
use crate::setup::{CURL, SETUP};

/// Prints the new mail of Ann, who is the postmaster.
pub(crate) const MPOP: &str = "mpop --quiet --host=127.0.0.1 --port=995 --tls --tls-starttls=off \
    --tls-certcheck=off --user=ann --passwordeval='echo three blue trams' \
    --uidls-file=/run/uidls --delivery=mda,cat";

/// Refuses every session while `/run/refuse` exists.
const SMARTHOST: &str = include_str!("refusing_smarthost.py");

/// Lines of a shell that install a certificate of an authority, valid for so many days.
fn install_certificate(days: u32) -> String {
    format!(
        "cd /etc/cassmail
        new='openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes'
        $new -subj /CN=Authority -days 900 -keyout /run/ca.key -out /run/ca.pem
        $new -subj /CN=mail.clinic.example -days {days} -CA /run/ca.pem -CAkey /run/ca.key \
            -addext subjectAltName=DNS:mail.clinic.example -addext basicConstraints=CA:FALSE \
            -keyout /run/new.key -out /run/new.pem
        cat /run/new.key > privkey.pem
        cat /run/new.pem /run/ca.pem > fullchain.pem"
    )
}

/// Fetches mail until it has all these words, and returns it.
#[track_caller]
pub(crate) fn fetch_until(machine: &DebianMachine, words: &[&str]) -> String {
    let mut mail = String::new();
    let wait = Wait::up_to(Duration::from_mins(5)).every(Duration::from_secs(5));
    let has_arrived = wait.is_met(|| {
        mail += &machine.run(MPOP).text();
        words.iter().all(|words| mail.contains(words))
    });

    let state = || machine.run(&format!("cassmail status; {MPOP}"));
    assert!(has_arrived, "{words:?} not in:\n{mail}\n{:?}", state());
    mail
}

#[test]
fn disk_certificate_and_smarthost_are_reported_with_remedies_and_again_when_they_are_over() {
    let Some(machine) = DebianMachine::new() else {
        return;
    };
    machine.install();
    std::fs::write(machine.file("/run/smarthost.py"), SMARTHOST).unwrap();
    let send = format!(
        "echo 'Subject: rota' | {CURL} smtps://mail.clinic.example --crlf -T - \
            --mail-from ann@clinic.example --mail-rcpt carl@far.example"
    );

    // Of this disk, 1 GiB is below the default of `low_water`.
    machine.typed(&format!(
        "echo 10 > /run/wants-notices
        touch /run/refuse
        mkdir -p /var/lib/cassmail
        mount -t tmpfs -o size=2G,mode=700,uid=cassmail,gid=cassmail tmpfs /var/lib/cassmail
        {SETUP} --no-start
        {certificate}
        printf '%s\\n' [outbound.smarthost] 'host = \"127.0.0.1:2525\"' 'tls = \"off\"' \
            >> cassmail.toml
        setsid python3 /run/smarthost.py > /dev/null 2>&1 < /dev/null &
        systemctl start cassmail {server_listens} {smarthost_listens}
        {send}
        used=$(df --output=used -m /var/lib/cassmail | tail -n 1)
        fallocate --length $((800 - used))M /var/lib/cassmail/filler",
        certificate = install_certificate(3),
        server_listens = until_listening(995),
        smarthost_listens = until_listening(2525),
    ));
    let remedies = ["Free some space", "config reload", "554 5.7.1 Unpaid"];
    let notices = fetch_until(&machine, &remedies);
    assert_eq!(notices.matches("Message-ID:").count(), 1, "{notices}");
    assert!(notices.contains("Subject: mail.clinic.example: Mail to other servers fails"));

    machine.typed(&format!(
        "rm /var/lib/cassmail/filler /run/refuse
        {certificate}
        cassmail config reload
        cassmail queue retry --all --yes",
        certificate = install_certificate(90),
    ));
    let ends = [
        "Over: The disk",
        "Over: 1 certificate",
        "Over: Mail to other servers fails.",
    ];
    fetch_until(&machine, &ends);
}
