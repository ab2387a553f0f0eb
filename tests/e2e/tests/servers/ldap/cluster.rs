//! Two nodes on one Cassandra lock out a user whom only the domain controller has disabled.

use std::thread;
use std::time::Duration;

use cassmail_testbed::{Maildrop, Port, STARTUP, Wire};

use super::logins::{ACCEPTED, REFUSED, app_password, assert_login, deliver, log_in};
use super::site::{ANN, BOB, CONFIGURATION, HOST, PASSWORD, SERVICE_LOGIN, Site, import, table};

const PERIOD_DIVISOR: u32 = 10;

#[test]
#[ignore = "needs Cassandra"]
fn five_minutes_after_samba_disables_a_user_no_node_accepts_them_but_mail_arrives() {
    let Some(site) = Site::with("samba") else {
        return;
    };

    let samba = site.samba();
    let table = table(&[format!("ldaps://{HOST}")], SERVICE_LOGIN);
    let mut first = site.cassmail(samba.address, &table);
    first.shorten_periods(PERIOD_DIVISOR);
    import(&first);
    let phone_password = app_password(&first, BOB);
    let mut second = first
        .next_to(&CONFIGURATION, &site.settings(samba.address, &table))
        .expect("CASSMAIL_STORE=cassandra");
    second.shorten_periods(PERIOD_DIVISOR);

    let logins = [
        (&first, PASSWORD),
        (&first, &*phone_password),
        (&second, PASSWORD),
        (&second, &*phone_password),
    ];
    for (node, password) in logins {
        assert_login(node, BOB, password, ACCEPTED);
    }

    samba.user(&["disable", "bob"]);

    thread::scope(|scope| {
        // The scope ends after the period, including the time that the logins take.
        scope.spawn(|| thread::sleep(Duration::from_mins(5) / PERIOD_DIVISOR));

        // Logins in between must not extend the lifetime of a cached login.
        thread::sleep(Duration::from_mins(3) / PERIOD_DIVISOR);
        for (node, password) in logins {
            log_in(node, BOB, password);
        }
    });

    for (node, password) in logins {
        assert_login(node, BOB, password, REFUSED);
    }
    for node in [&first, &second] {
        node.logged("disabled in LDAP", 0);
        assert_login(node, ANN, PASSWORD, ACCEPTED);
        deliver(node, BOB);
    }

    let local_password = "for the successor";
    first.administer(
        &["account", "password", BOB, "--local", "--password-stdin"],
        local_password,
    );
    let open = || Maildrop::over(Wire::connect(first.port(Port::Pop3))?, BOB, local_password);
    let messages = STARTUP.until_ok(open).unwrap().retrieve_all().unwrap();
    assert_eq!(messages.len(), 2);
}
