//! Administrators: tokens that expire, the login throttle, and the audit log.

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{Clock, IdMinter, NodeId, Secret};
use cassmail_service::administration::administrators::{
    AdminAccounts, AdminIdentity, AdminLoginAttempt, AdminLoginFailure, AdminLogins, AuditFilter,
    AuditLog, AuditedChange, Principal,
};
use cassmail_service::{PasswordOptions, Passwords, ThrottleOptions};
use cassmail_store::directory::{DomainAccess, Rights, Scope};
use cassmail_store::{AuditOutcome, MemoryStore, Store};
use cassmail_wire::{Rate, Source};

use crate::node::StillClock;

const PASSWORD: &str = "correct horse battery";
const DAY: Duration = Duration::from_hours(24);

/// Administrators, their logins and the audit log, with a clock.
struct AdminTest {
    clock: Arc<StillClock>,
    accounts: AdminAccounts,
    logins: AdminLogins,
    audit: AuditLog,
}

impl AdminTest {
    fn open() -> Self {
        let store: Arc<dyn Store> = Arc::new(MemoryStore::new());
        let clock = Arc::new(StillClock::default());
        let as_clock: Arc<dyn Clock> = clock.clone();
        let passwords = PasswordOptions {
            memory_kib: 8,
            iterations: 1,
            parallelism: 1,
            workers: 1,
            cpu_work: cassmail_outbound::CpuWork::OffThread,
            free_memory: || None,
            queue: 1,
            min_length: 8,
            scram: None,
        };
        let passwords = Arc::new(Passwords::new(&passwords).unwrap());
        let guesses = ThrottleOptions {
            per_source: Rate::per_hour(3),
            ..ThrottleOptions::default()
        };
        let logins = AdminLogins::new(
            Arc::clone(&store),
            Arc::clone(&passwords),
            Arc::clone(&as_clock),
            guesses,
            cassmail_service::administration::administrators::SecondFactorOptions::default(),
        );
        Self {
            accounts: AdminAccounts::new(Arc::clone(&store), passwords, Arc::clone(&as_clock)),
            logins: logins.unwrap(),
            audit: AuditLog::new(
                store,
                Arc::new(IdMinter::new(NodeId::from_random(1))),
                as_clock,
                30 * DAY,
            ),
            clock,
        }
    }

    fn pass(&self, time: Duration) {
        self.clock.advance(time);
    }

    async fn check(&self, login: &AdminLoginAttempt) -> Result<Principal, &'static str> {
        let source = Source::of([192, 0, 2, 7].into());
        let checked = self.logins.check(login, source).await;
        checked.map_err(|failure| match failure {
            AdminLoginFailure::Wrong(why) => why,
            AdminLoginFailure::TooMany(_) | AdminLoginFailure::CodeTooEarly(_) => "too many",
            AdminLoginFailure::Store(_)
            | AdminLoginFailure::Password(_)
            | AdminLoginFailure::SecondFactor(_) => "fault",
        })
    }
}

fn password(name: &str, password: &str) -> AdminLoginAttempt {
    AdminLoginAttempt::Password {
        name: name.to_owned(),
        password: Secret::new(password.to_owned()),
    }
}

#[tokio::test]
async fn a_token_is_valid_until_it_expires() {
    let test = AdminTest::open();
    let owner = Principal::owner();
    let made = test
        .accounts
        .add_token(&owner, "script", Rights::all(), 7 * DAY);
    let made = made.await.unwrap();
    let login = AdminLoginAttempt::Token(made.text);
    let known = test.check(&login).await.unwrap();
    assert!(matches!(
        known.identity,
        AdminIdentity::Token { owner: None, .. }
    ));
    test.pass(6 * DAY + Duration::from_hours(23));
    assert!(test.check(&login).await.is_ok());
    test.pass(Duration::from_hours(1));
    assert_eq!(test.check(&login).await, Err("the token has expired"));
}

#[tokio::test]
async fn a_request_from_before_a_reset_goes_on_only_with_a_token_that_is_kept() {
    let test = AdminTest::open();
    let (accounts, owner) = (&test.accounts, &Principal::owner());
    let (alice, secret) = (
        || "alice".parse().unwrap(),
        || Secret::new(PASSWORD.to_owned()),
    );
    let made = accounts.add(owner, alice(), secret(), Rights::all());
    made.await.unwrap();
    let by_password = test.check(&password("alice", PASSWORD)).await.unwrap();
    let mut logins = vec![(by_password.clone(), false)];
    for is_kept in [false, true] {
        let made = accounts.add_token(&by_password, "script", Rights::all(), DAY);
        let token = made.await.unwrap();
        let login = test.check(&AdminLoginAttempt::Token(token.text)).await;
        logins.push((login.unwrap(), is_kept));
        if !is_kept {
            accounts.revoke(owner, &token.id).await.unwrap();
        }
    }
    accounts
        .set_password(owner, &alice(), secret())
        .await
        .unwrap();
    for (by, is_kept) in logins {
        let made = accounts.add_token(&by, "late", Rights::all(), DAY).await;
        let set = accounts.set_password(&by, &alice(), secret()).await;
        assert_eq!([made.is_ok(), set.is_ok()], [is_kept; 2], "{by:?}");
    }
}

#[tokio::test]
async fn every_refused_login_is_delayed() {
    let test = AdminTest::open();
    let owner = Principal::owner();
    let alice = "alice".parse().unwrap();
    let secret = Secret::new(PASSWORD.to_owned());
    let made = test.accounts.add(&owner, alice, secret, Rights::all());
    made.await.unwrap();
    assert!(test.check(&password("Alice", PASSWORD)).await.is_ok());
    assert!(test.clock.slept.lock().is_empty());
    for login in [
        password("alice", "wrong"),
        password("unknown", PASSWORD),
        AdminLoginAttempt::Token(Secret::new("cassmail_aaaaaaaaaaaaaaaa_0".to_owned())),
    ] {
        assert!(test.check(&login).await.is_err());
        assert!(test.clock.slept.lock().pop().is_some(), "{login:?}");
    }
}

#[tokio::test]
async fn a_throttled_source_is_refused_without_a_check() {
    let test = AdminTest::open();
    for n in 0..3 {
        let wrong = password("alice", &format!("guess {n}"));
        assert_eq!(test.check(&wrong).await, Err("wrong name or password"));
    }
    let more = password("alice", "guess 3");
    assert_eq!(test.check(&more).await, Err("too many"));
    test.pass(Duration::from_hours(1));
    assert_eq!(test.check(&more).await, Err("wrong name or password"));
}

#[tokio::test]
async fn no_login_can_grant_more_permissions_than_it_has() {
    let test = AdminTest::open();
    let here: DomainAccess = DomainAccess::Domains(["here.example".parse().unwrap()].into());
    let some = Rights {
        role: cassmail_store::directory::Role::Custom,
        allows_foreign_senders: false,
        scopes: [Scope::AdminsWrite, Scope::AccountsRead].into(),
        domain_access: here,
    };
    let by = Principal {
        identity: AdminIdentity::Administrator("alice".parse().unwrap()),
        rights: some.clone(),
        password_epoch: None,
    };
    let secret = || Secret::new(PASSWORD.to_owned());
    let (owner, alice) = (Principal::owner(), "alice".parse().unwrap());
    let made = test.accounts.add(&owner, alice, secret(), some.clone());
    made.await.unwrap();
    let made = test
        .accounts
        .add(&by, "eve".parse().unwrap(), secret(), Rights::all());
    assert!(made.await.is_err());
    let made = test
        .accounts
        .add(&by, "dave".parse().unwrap(), secret(), some.clone());
    made.await.unwrap();
    assert!(
        test.accounts
            .add_token(&by, "x", Rights::all(), DAY)
            .await
            .is_err()
    );
    test.accounts.add_token(&by, "x", some, DAY).await.unwrap();
}

fn change(number: usize) -> AuditedChange {
    AuditedChange {
        who: format!("user {}", number % 2),
        from: "192.0.2.7".to_owned(),
        action: "PUT".to_owned(),
        resource: format!("/v1/domains/{number}.example"),
        domains: format!("{number}.example")
            .parse()
            .ok()
            .into_iter()
            .collect(),
        old: None,
        new: None,
    }
}

#[tokio::test]
async fn expired_audit_records_are_not_listed() {
    let test = AdminTest::open();
    for number in 0..4 {
        let begun = test.audit.begin(change(number)).await.unwrap();
        let outcome = AuditOutcome {
            status: 204,
            problem: None,
        };
        test.audit.end(begun, outcome).await.unwrap();
        test.pass(10 * DAY);
    }
    let filter = AuditFilter {
        limit: 10,
        ..AuditFilter::default()
    };
    let all = test.audit.read(&filter, &DomainAccess::All).await.unwrap();
    let resources: Vec<_> = all.iter().map(|one| one.resource.as_str()).collect();
    let expected = [
        "/v1/domains/3.example",
        "/v1/domains/2.example",
        "/v1/domains/1.example",
    ];
    assert_eq!(resources, expected);
    let domain_access = DomainAccess::Domains(["2.example".parse().unwrap()].into());
    let seen = test.audit.read(&filter, &domain_access).await.unwrap();
    assert_eq!(seen.len(), 1);
    let of_one = AuditFilter {
        who: Some("user 1".to_owned()),
        ..filter
    };
    let of_one = test.audit.read(&of_one, &DomainAccess::All).await.unwrap();
    assert_eq!(of_one.len(), 2);
}
