//! Samba as a domain controller. Each search at the root of its domain also returns a referral.

use std::process::Command;
use std::thread;
use std::time::Duration;

use cassmail_testbed::{ManualStep, Port, Server, manual_steps, run};

use super::logins::{ACCEPTED, DEFERRED, REFUSED, app_password, assert_login};
use super::site::{
    ANN, BOB, CAROL, HOST, PASSWORD, SERVICE_LOGIN, Site, assert_prints, import, table, typed,
};

#[test]
fn the_manual_leads_to_accounts_with_which_msmtp_sends_and_mpop_fetches() {
    let Some(site) = Site::with("samba") else {
        return;
    };
    let samba = site.samba();
    let steps = manual_steps("manual/ldap.md");
    let [ManualStep::Write { text, .. }, commands @ ..] = &steps[..] else {
        panic!("the page begins with the settings: {steps:?}");
    };
    let server = site.cassmail(samba.address, text);
    let local = "a local password";
    server.administer(&["account", "add", ANN, "--password-stdin"], local);
    assert_login(&server, ANN, local, ACCEPTED);
    assert_eq!(commands.len(), 3);
    for step in commands {
        let ManualStep::Run { command, output } = step else {
            panic!("expected a command: {step:?}");
        };
        let line = command.strip_prefix("sudo cassmail ").unwrap();
        assert_eq!(typed(&server, line), (true, format!("{output}\n")));
    }
    assert_login(&server, ANN, local, REFUSED);

    let mut msmtp = client("msmtp", &server, Port::Submission, BOB);
    let (message, limit) = (format!("From: {BOB}\n\nLunch?\n"), Duration::from_mins(2));
    run(msmtp.args(["--from", BOB, ANN]), message.as_bytes(), limit).assert_success();
    let mut mpop = client("mpop", &server, Port::Pop3, ANN);
    let fetched = run(mpop.arg("--delivery=mda,cat"), b"", limit).assert_success();
    assert!(fetched.text().contains("Lunch?"), "{fetched:?}");

    samba.user(&["rename", "ann", "--mail-address", "anna@clinic.example"]);
    let (is_success, printed) = typed(&server, "ldap import clinic.example");
    let advice = format!("its user has the account {ANN}");
    assert!(!is_success && printed.contains(&advice), "{printed}");
}

/// A command for msmtp or mpop, which chooses the mechanism itself.
fn client(program: &str, server: &Server, port: Port, user: &str) -> Command {
    let mut command = Command::new(program);
    command.env("HOME", server.folder());
    command.args(["--host=127.0.0.1", "--port", &server.port(port).to_string()]);
    command.args([
        "--tls=on",
        "--tls-certcheck=off",
        "--auth=on",
        "--user",
        user,
    ]);
    command.arg(format!("--passwordeval=echo {PASSWORD}"));
    command
}

#[test]
fn changes_of_users_reach_logins_and_only_the_log_has_the_reason_of_a_refusal() {
    let Some(site) = Site::with("samba") else {
        return;
    };
    let samba = site.samba();
    // Samba refuses passwords in clear, so this needs StartTLS.
    let server = site.cassmail(
        samba.address,
        &table(&[format!("ldap://{HOST}")], SERVICE_LOGIN),
    );
    import(&server);
    let refusal = |user: &str, password: &str, reason: &str| {
        let before = server.log().len();
        let replies = assert_login(&server, user, password, REFUSED);
        server.logged(reason, before);
        replies
    };

    let new = "Four-red-buses";
    samba.user(&["setpassword", "ann", "--newpassword", new]);
    // The manual warns that the former password still works.
    assert_login(&server, ANN, PASSWORD, ACCEPTED);
    assert_login(&server, ANN, new, ACCEPTED);
    let wrong = refusal(BOB, new, "wrong password");

    let first = "Five-old-ships";
    samba.user(&[
        "setpassword",
        "ann",
        "--newpassword",
        first,
        "--must-change-at-next-login",
    ]);
    assert_eq!(refusal(ANN, first, "must be changed in LDAP"), wrong);

    for (user, change, reason) in [
        (BOB, &["disable", "bob"][..], "disabled in LDAP"),
        (
            CAROL,
            &["setexpiry", "carol", "--days=-1"],
            "expired in LDAP",
        ),
    ] {
        let phone = app_password(&server, user);
        for password in [PASSWORD, &phone] {
            assert_login(&server, user, password, ACCEPTED);
        }
        samba.user(change);
        server.administer(&["session", "end", user], "");
        for password in [PASSWORD, &phone] {
            assert_eq!(refusal(user, password, reason), wrong);
        }
        assert!(import(&server).contains(&format!("no longer in LDAP: {user}")));
    }

    samba.user(&["enable", "bob"]);
    let robert = "robert@clinic.example";
    let warning = "warning: logins need the new address in LDAP";
    assert_prints(&server, &format!("account rename {BOB} {robert}"), warning);
    assert_eq!(refusal(BOB, PASSWORD, "not found in LDAP"), wrong);
    samba.user(&["rename", "bob", "--mail-address", "Robert@Clinic.example"]);
    server.administer(&["ban", "lift", robert], "");
    for name in [BOB, robert] {
        assert_login(&server, name, PASSWORD, ACCEPTED);
    }
}

#[test]
fn the_password_of_the_service_changes_in_either_order_without_a_lockout() {
    let Some(site) = Site::with("samba") else {
        return;
    };
    let samba = site.samba();
    samba.set_lockout_threshold(3);
    let server = site.cassmail(
        samba.address,
        &table(&[format!("ldaps://{HOST}")], SERVICE_LOGIN),
    );
    import(&server);
    let change = |new| samba.user(&["setpassword", "cassmail", "--newpassword", new]);

    site.write("ldap-password", "Six-tall-trees");
    thread::scope(|scope| {
        for user in [ANN, BOB, CAROL] {
            scope.spawn(|| assert_login(&server, user, PASSWORD, DEFERRED));
        }
    });
    change("Six-tall-trees");
    site.write("ldap-password", "Six-tall-trees");
    assert_login(&server, ANN, PASSWORD, ACCEPTED);

    // Twice, since the former password works for another hour.
    change("Seven-wet-roads");
    change("Eight-dry-hills");
    for user in [BOB, CAROL] {
        assert_login(&server, user, PASSWORD, DEFERRED);
    }
    site.write("ldap-password", "Eight-dry-hills");
    assert_login(&server, BOB, PASSWORD, ACCEPTED);
}
