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
    let local_password = "a local password";
    server.administer(&["account", "add", ANN, "--password-stdin"], local_password);
    assert_login(&server, ANN, local_password, ACCEPTED);

    assert_eq!(commands.len(), 3);
    for step in commands {
        let ManualStep::Run { command, output } = step else {
            panic!("expected a command: {step:?}");
        };
        let line = command.strip_prefix("sudo cassmail ").unwrap();
        assert_eq!(typed(&server, line), (true, format!("{output}\n")));
    }
    assert_login(&server, ANN, local_password, REFUSED);

    let mut msmtp = client("msmtp", &server, Port::Submission, BOB);
    let message = format!("From: {BOB}\n\nLunch?\n");
    let limit = Duration::from_mins(2);
    run(msmtp.args(["--from", BOB, ANN]), message.as_bytes(), limit).assert_success();

    let mut mpop = client("mpop", &server, Port::Pop3, ANN);
    let result = run(mpop.arg("--delivery=mda,cat"), b"", limit).assert_success();
    assert!(result.text().contains("Lunch?"), "{result:?}");

    samba.user(&["rename", "ann", "--mail-address", "anna@clinic.example"]);
    let (is_success, output) = typed(&server, "ldap import clinic.example");
    let advice = format!("its user has the account {ANN}");
    assert!(!is_success && output.contains(&advice), "{output}");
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
        let log_offset = server.log().len();
        let replies = assert_login(&server, user, password, REFUSED);
        server.logged(reason, log_offset);
        replies
    };

    let new_password = "Four-red-buses";
    samba.user(&["setpassword", "ann", "--newpassword", new_password]);
    // The manual warns that the former password still works.
    assert_login(&server, ANN, PASSWORD, ACCEPTED);
    assert_login(&server, ANN, new_password, ACCEPTED);
    let wrong_password_replies = refusal(BOB, new_password, "wrong password");

    let initial_password = "Five-old-ships";
    samba.user(&[
        "setpassword",
        "ann",
        "--newpassword",
        initial_password,
        "--must-change-at-next-login",
    ]);
    assert_eq!(
        refusal(ANN, initial_password, "must be changed in LDAP"),
        wrong_password_replies
    );

    for (user, change, reason) in [
        (BOB, &["disable", "bob"][..], "disabled in LDAP"),
        (
            CAROL,
            &["setexpiry", "carol", "--days=-1"],
            "expired in LDAP",
        ),
    ] {
        let phone_password = app_password(&server, user);
        for password in [PASSWORD, &phone_password] {
            assert_login(&server, user, password, ACCEPTED);
        }

        samba.user(change);
        server.administer(&["session", "end", user], "");
        for password in [PASSWORD, &phone_password] {
            assert_eq!(refusal(user, password, reason), wrong_password_replies);
        }
        assert!(import(&server).contains(&format!("no longer in LDAP: {user}")));
    }

    samba.user(&["enable", "bob"]);
    let robert = "robert@clinic.example";
    let warning = "warning: logins need the new address in LDAP";
    assert_prints(&server, &format!("account rename {BOB} {robert}"), warning);
    assert_eq!(
        refusal(BOB, PASSWORD, "not found in LDAP"),
        wrong_password_replies
    );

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
    let change_in_directory =
        |new_password| samba.user(&["setpassword", "cassmail", "--newpassword", new_password]);

    // The password changes first in the file, then in the directory.
    site.write("ldap-password", "Six-tall-trees");
    thread::scope(|scope| {
        for user in [ANN, BOB, CAROL] {
            scope.spawn(|| assert_login(&server, user, PASSWORD, DEFERRED));
        }
    });
    change_in_directory("Six-tall-trees");
    site.write("ldap-password", "Six-tall-trees");
    assert_login(&server, ANN, PASSWORD, ACCEPTED);

    // Now the directory is first. Two changes, since the former password works for another hour.
    change_in_directory("Seven-wet-roads");
    change_in_directory("Eight-dry-hills");
    for user in [BOB, CAROL] {
        assert_login(&server, user, PASSWORD, DEFERRED);
    }
    site.write("ldap-password", "Eight-dry-hills");
    assert_login(&server, BOB, PASSWORD, ACCEPTED);
}

#[test]
fn a_leaver_opens_nothing_whenever_and_however_the_successor_gets_the_address() {
    let Some(site) = Site::with("samba") else {
        return;
    };

    let samba = site.samba();
    let server = site.cassmail(
        samba.address,
        &table(&[format!("ldaps://{HOST}")], SERVICE_LOGIN),
    );
    import(&server);

    let successor_password = "Nine-calm-lakes";
    for (name, address, early_step, last_step) in [
        (
            "ann",
            ANN,
            "account password @ --ldap",
            "account password @ --ldap",
        ),
        ("bob", BOB, "account remove @", "account add @ --ldap"),
        (
            "carol",
            CAROL,
            "session end @",
            "account password @ --local --password-stdin",
        ),
    ] {
        let administer = |line: &str| {
            server.administer(
                &line.replace('@', address).split(' ').collect::<Vec<_>>(),
                successor_password,
            );
        };
        let phone_password = app_password(&server, address);
        assert_login(&server, address, &phone_password, ACCEPTED);

        administer(early_step);
        samba.user(&["disable", name]);
        samba.user(&[
            "rename",
            name,
            "--mail-address",
            &format!("former.{address}"),
        ]);
        samba.user(&[
            "create",
            &format!("{name}2"),
            successor_password,
            "--mail-address",
            address,
        ]);
        assert_login(
            &server,
            address,
            &phone_password,
            if address == BOB { REFUSED } else { DEFERRED },
        );

        administer(last_step);
        assert_login(&server, address, successor_password, ACCEPTED);
        for password in [PASSWORD, &phone_password] {
            assert_login(&server, address, password, REFUSED);
        }
        server.command(&["ban", "lift", "127.0.0.1"], "");
    }
}
