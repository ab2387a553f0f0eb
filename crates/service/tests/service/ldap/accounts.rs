//! Imports, switches and renames accounts whose passwords are in LDAP.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use cassmail_mail::Secret;
use cassmail_pop3::client::Login;
use cassmail_service::administration::accounts::{
    LdapImportOptions, LdapImportOutcome, NewPassword,
};
use cassmail_service::administration::domains::CapsChange;
use cassmail_service::{
    Administration, AdministrationError, FetchHandler, OldServerSession, OldServers, ServerUrl,
};
use cassmail_store::directory::Profile;

use super::{ANN, BOB, Clinic, DISABLED, GROUP, MINUTE};
use crate::node::{PASSWORD, address, let_others_work};

/// Plans an import and carries it out. Returns the name and the outcome of each address.
pub(super) async fn import(admin: &Administration, converts: bool) -> String {
    import_with(
        admin,
        LdapImportOptions {
            converts,
            is_new_directory: false,
        },
    )
    .await
}

pub(super) async fn import_with(admin: &Administration, options: LdapImportOptions) -> String {
    let plan = admin
        .plan_ldap_import(address(BOB).domain(), options)
        .await
        .unwrap();
    for binding in &plan.bindings {
        admin.bind_to_ldap_entry(binding).await.unwrap();
    }

    for (user, outcome) in &plan.outcomes {
        match outcome {
            LdapImportOutcome::Created(marker) => {
                let password = NewPassword::Hash(marker.clone());
                admin.add_account(&address(user), password).await.unwrap();
            }
            LdapImportOutcome::Converted => admin.use_ldap_password(&address(user)).await.unwrap(),
            _ => {}
        }
    }

    let lines = plan.outcomes.iter().map(|(address, outcome)| {
        let line = format!("{address} {outcome:?}").replace("@here.example", "");
        line.split('(').next().unwrap().to_owned()
    });
    lines.collect::<Vec<_>>().join(", ")
}

#[tokio::test]
async fn an_import_gives_each_new_user_one_account_and_takes_nothing_away() {
    let clinic = Clinic::build().await;
    let admin = &clinic.node.administration;
    admin
        .add_alias(&address("team@here.example"), vec![address(BOB)])
        .await
        .unwrap();
    admin
        .remove_account(&address("dave@here.example"))
        .await
        .unwrap();

    clinic.users.lock().remove(ANN);
    for user in [
        "carol@", "dave@", "team@", "Eve@ e@", "twin@", "TWIN@", "<x@",
    ] {
        clinic.put_user(&user.replace('@', "@here.example"), "new");
    }
    clinic.put_user("zoe@also.example", "new");

    let expected = "<x Failed, ann Missing, bob Unchanged, carol Local, dave Skipped, e Skipped, \
                    eve Created, team Skipped, twin Failed";
    assert_eq!(import(admin, false).await, expected);
    assert_eq!(
        import(admin, false).await,
        expected.replace("Created", "Unchanged")
    );

    assert_eq!(clinic.log_in("carol", PASSWORD).await, "in");
    clinic
        .node
        .deliver(&[ANN], "Subject: results\r\n\r\n")
        .await;
    assert_eq!(clinic.node.maildrop(ANN).await.len(), 1);
}

#[tokio::test]
async fn a_user_whose_address_has_changed_gets_no_second_account() {
    let clinic = Clinic::build().await;
    let admin = &clinic.node.administration;
    // One account is converted by an import, one by hand, and one is created.
    let [carol, eve] = ["carol@here.example", "eve@here.example"];
    clinic.put_user(carol, "of carol");
    admin.use_ldap_password(&address(carol)).await.unwrap();
    clinic.put_user(eve, "of eve");
    import(admin, false).await;

    for old in [BOB, carol, eve] {
        let new = old.replace('@', ".new@");
        let password = clinic.users.lock().remove(old).unwrap();
        clinic.put_user(&new, &password);
        assert!(import(admin, false).await.contains(".new Failed"), "{old}");

        admin
            .rename_account(&address(old), &address(&new))
            .await
            .unwrap();
        assert_eq!(clinic.log_in(&new, &password).await, "in");
        let report = import(admin, false).await;
        assert!(
            report.split(", ").all(|line| line.ends_with("Unchanged")),
            "{report}"
        );
    }
}

#[tokio::test]
async fn an_address_that_goes_to_another_entry_is_reported_until_that_is_confirmed() {
    let clinic = Clinic::build().await;
    let admin = &clinic.node.administration;
    clinic.put_user(BOB, "of his successor");
    clinic.put_user("robert@here.example", "of bob");

    for converts in [false, true] {
        let report = import(admin, converts).await;
        assert!(
            report.starts_with("ann Unchanged, bob Failed") && report.ends_with("robert Failed"),
            "{report}"
        );
    }

    admin.use_ldap_password(&address(BOB)).await.unwrap();
    let report = import(admin, false).await;
    assert_eq!(report, "ann Unchanged, bob Unchanged, robert Created");
}

#[tokio::test]
async fn a_conversion_adds_the_id_that_an_account_lacks() {
    let clinic = Clinic::build().await;
    let admin = &clinic.node.administration;
    clinic.put_user("eve@here.example", "without an ID");
    import(admin, false).await;

    clinic.put_user("eve@here.example", "of eve");
    assert!(import(admin, true).await.ends_with("eve Converted"));
    assert!(import(admin, true).await.ends_with("eve Unchanged"));
}

#[tokio::test]
async fn an_import_respects_the_cap() {
    let clinic = Clinic::build().await;
    let admin = &clinic.node.administration;
    let caps = CapsChange {
        accounts: Some(Some(5)),
        ..CapsChange::default()
    };
    admin.set_caps(address(BOB).domain(), caps).await.unwrap();
    clinic.put_user("eve@here.example", "new");
    clinic.put_user("fay@here.example", "new");

    let report = import(admin, false).await;

    assert!(
        report.contains("Created") && report.contains("Failed"),
        "{report}"
    );
}

#[tokio::test]
async fn without_a_complete_list_nobody_is_reported_as_missing() {
    let clinic = Clinic::build().await;
    let admin = &clinic.node.administration;

    clinic.servers[0].set_down(true);
    assert_eq!(import(admin, false).await, "ann Unchanged, bob Unchanged");

    clinic.set_down(true);
    let result = admin
        .plan_ldap_import(address(BOB).domain(), LdapImportOptions::default())
        .await;
    assert!(matches!(result, Err(AdministrationError::LdapFailed(_))));
}

#[tokio::test]
async fn an_account_has_a_local_password_or_that_in_ldap() {
    let clinic = Clinic::build().await;
    let admin = &clinic.node.administration;
    let bob = address(BOB);
    let local = Secret::new("local".to_owned());
    let try_both_passwords = async || {
        [
            clinic.log_in(BOB, "local").await,
            clinic.log_in(BOB, "of bob").await,
        ]
    };

    assert!(
        admin
            .set_password(&bob, NewPassword::Clear(local.clone()))
            .await
            .is_err()
    );
    assert_eq!(try_both_passwords().await, ["wrong", "in"]);

    admin.use_local_password(&bob, local).await.unwrap();
    assert_eq!(try_both_passwords().await, ["in", "wrong"]);

    admin.use_ldap_password(&bob).await.unwrap();
    assert_eq!(try_both_passwords().await, ["wrong", "in"]);
}

#[tokio::test]
async fn a_renamed_account_is_searched_at_its_new_address() {
    let clinic = Clinic::build().await;
    let admin = &clinic.node.administration;
    let robert = "robert@here.example";
    assert_eq!(clinic.log_in(BOB, "of bob").await, "in");

    admin
        .rename_account(&address(BOB), &address(robert))
        .await
        .unwrap();
    assert_eq!(clinic.log_in(BOB, "of bob").await, "wrong");
    clinic.put_user(robert, "of bob");
    clinic.node.advance(MINUTE);
    assert_eq!(clinic.log_in(BOB, "of bob").await, "in");

    let result = admin
        .rename_domain(address(BOB).domain(), "new.example".parse().unwrap())
        .await;
    assert!(matches!(result, Err(AdministrationError::OtherLdap(..))));

    let result = admin
        .rename_account(&address(ANN), &address("ann@also.example"))
        .await;
    assert!(matches!(result, Err(AdministrationError::OtherLdap(..))));
}

#[tokio::test]
async fn an_account_that_ldap_does_not_know_keeps_its_password() {
    let clinic = Clinic::build().await;

    let result = clinic
        .node
        .administration
        .use_ldap_password(&address("carol@here.example"))
        .await;

    assert!(matches!(
        result,
        Err(AdministrationError::NotConvertible(..))
    ));
}

#[tokio::test]
async fn a_conversion_takes_in_disabled_users_and_names_all_that_stay_local() {
    let clinic = Clinic::build().await;
    clinic.put_user("carol@here.example", DISABLED);
    clinic.put_user("gone@here.example", DISABLED);
    clinic.put_user("staff@here.example", GROUP);

    assert_eq!(
        import(&clinic.node.administration, true).await,
        "ann Unchanged, bob Unchanged, carol Converted, dave NotInLdap, staff Skipped"
    );
    assert_eq!(clinic.log_in("carol", PASSWORD).await, "wrong");
}

#[tokio::test]
async fn a_user_gets_an_account_at_an_address_that_is_theirs_alone() {
    let clinic = Clinic::build().await;
    let admin = &clinic.node.administration;
    admin
        .add_alias(&address("team@here.example"), vec![address(BOB)])
        .await
        .unwrap();
    for user in ["eva@ carol@", "team@ fay@", "dave@ gus@", "dave@ hal@"] {
        clinic.put_user(&user.replace('@', "@here.example"), "new");
    }

    let report = import(admin, false).await;
    assert!(
        report.contains("eva Created, fay Created, gus Created, hal Created"),
        "{report}"
    );
}

/// Counts the logins that it gets.
#[derive(Default)]
struct OldProvider(AtomicUsize);

impl OldServers for OldProvider {
    fn run<'a>(
        &'a self,
        _: &'a ServerUrl,
        _: Login,
        handler: FetchHandler,
    ) -> OldServerSession<'a> {
        self.0.fetch_add(1, Ordering::Relaxed);
        Box::pin(async { (handler, Ok(())) })
    }
}

#[tokio::test]
async fn an_old_provider_gets_no_password_of_ldap_and_a_move_keeps_its_own() {
    let clinic = Clinic::build().await;
    let node = &clinic.node;
    let carol = "carol@here.example";
    let provider = Arc::new(OldProvider::default());
    node.old_mailboxes.connect_with(provider.clone());
    let domain = address(BOB).domain().clone();
    let url = "pop3s://old.example".parse().ok();
    node.administration
        .set_old_server(domain, url)
        .await
        .unwrap();

    for (user, password, logins) in [(BOB, "of bob", 0), (carol, PASSWORD, 1)] {
        let id = node
            .directory
            .account(&address(user))
            .await
            .unwrap()
            .unwrap();
        node.store
            .change_profile(id, Profile::HAS_OLD_MAILBOX.set(true))
            .await
            .unwrap();

        node.pop3(format!("USER {user}\r\nPASS {password}\r\n").as_bytes())
            .await;
        let_others_work().await;
        assert_eq!(provider.0.load(Ordering::Relaxed), logins);
    }

    clinic.put_user(carol, "of carol");
    assert!(
        import(&node.administration, true)
            .await
            .contains("carol Failed")
    );
}
