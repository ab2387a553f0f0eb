//! Cases of settings that seeded runs do not reach: nodes of older versions, data left in the
//! tables, and periods of weeks.

use std::time::Duration;

use cassmail_mail::{AccountId, Address, Clock as _, Domain, Secret, UnixTime};
use cassmail_service::AdministrationError;
use cassmail_service::administration::accounts::NewPassword;
use cassmail_service::administration::administrators::{AdminIdentity, Principal};
use cassmail_simulation::cassandra::{Cql, Layout};
use cassmail_store::directory::{
    AccountState, AddressEntry, Administrator, Author, Change, Credentials, DomainAccess,
    DomainEntry, Profile, Rights, Role, SecondFactor,
};
use cassmail_store::sets::ItemSet;
use cassmail_store::{
    Accounts as _, ItemSets as _, Items, ReadScope, Record as _, Records as _, Store as _,
};
use scylla::value::CqlValue;

use crate::support::{TWO_BY_FOUR, TestCluster};

const DAY: Duration = Duration::from_hours(24);

fn address(name: &str) -> Address {
    format!("{name}@example.org").parse().expect("an address")
}

fn now(cluster: &TestCluster) -> CqlValue {
    CqlValue::BigInt(cluster.clock.wall().as_micros().cast_signed())
}

/// The first value that a statement finds.
fn cell(cluster: &TestCluster, select: &str) -> Option<CqlValue> {
    cluster.model.query(select, &[]).remove(0).remove(0)
}

fn text(cluster: &TestCluster, select: &str) -> String {
    let blob = cell(cluster, select).and_then(CqlValue::into_blob);
    String::from_utf8(blob.expect("a cell")).expect("JSON")
}

/// An older node keeps the fields that it does not know, including the mark of a merged base.
#[tokio::test]
async fn an_older_node_reads_each_change_and_no_edit_hides_its_own() {
    let cluster = TestCluster::upgrading(1, Layout::SINGLE);
    let store = cluster.server(0).await.store;
    let name = address("a").domain().clone();
    store
        .put_record(&DomainEntry::new(name.clone()))
        .await
        .unwrap();

    for is_finished in [false, true] {
        store
            .change_record(&name, DomainEntry::IS_DISABLED.set(true))
            .await
            .unwrap();
        assert_eq!(
            cell(&cluster, "SELECT edits FROM domain").is_some(),
            is_finished
        );
        let base = text(&cluster, "SELECT entry FROM domain");
        assert!(DomainEntry::decode(base.as_bytes()).unwrap().is_disabled);

        cluster.pass(Duration::from_secs(1)).await;
        let enabled = CqlValue::Blob(base.replace("true", "false").into());
        let values = [CqlValue::Text(name.to_string()), enabled, now(&cluster)];
        cluster.model.query(Cql::PutDomain.text(), &values);
        assert!(!store.list_records::<DomainEntry>().await.unwrap()[0].is_disabled);
        cluster.model.finish_upgrade();
    }
}

#[tokio::test]
async fn an_account_from_before_the_upgrade_keeps_the_changes_of_both_sides() {
    let cluster = TestCluster::upgrading(2, TWO_BY_FOUR);
    let servers = [cluster.server(0).await, cluster.server(1).await];
    let ann = servers[0].account("ann").await;
    cluster.model.finish_upgrade();

    cluster.model.cut(1);
    let changes = [
        Profile::STATE.set(AccountState::Disabled),
        Profile::AWAITS_IMPORT.set(true),
    ];
    for ((server, change), other) in servers.iter().zip(changes).zip(["dc2", "dc1"]) {
        server.store.change_profile(ann, change).await.unwrap();
        assert_eq!(server.store.lagging_data_centers().unwrap(), other);
    }
    cluster.model.calm();
    cluster.pass(Duration::from_mins(2)).await;

    for server in servers.iter().chain(&servers) {
        let profile = server.store.look_up(ann).await.unwrap().unwrap().profile;
        assert!(profile.awaits_import && !profile.allows_logins());
        assert_eq!(server.store.lagging_data_centers(), None);
        server.store.settled().await;
    }
}

#[tokio::test]
async fn a_withdrawn_hash_stays_in_no_cell() {
    let cluster = TestCluster::new(3, Layout::SINGLE);
    let server = cluster.server(0).await;
    let ann = server.account("ann").await;

    let change = Change::set_password(Credentials::of_hash("new"), 1, UnixTime::from_micros(0));
    server.store.change_credentials(ann, change).await.unwrap();
    for table in ["account", "mbox_dir"] {
        assert!(!text(&cluster, &format!("SELECT credentials FROM {table}")).contains("argon2id"));
    }

    server.store.remove_account(address("ann")).await.unwrap();
    assert_eq!(cell(&cluster, "SELECT edits FROM mbox_dir"), None);
}

#[tokio::test]
async fn a_removed_member_is_forgotten_after_ten_days_if_all_replicas_answer() {
    let cluster = TestCluster::new(4, TWO_BY_FOUR);
    let [team, ann, bob] = ["team", "ann", "bob"].map(address);
    let store = cluster.server(0).await.store;
    store
        .put_alias(team.clone(), vec![ann.clone(), bob.clone()].into())
        .await
        .unwrap();
    store
        .change_alias(team.clone(), AddressEntry::TARGETS.remove([&bob]))
        .await
        .unwrap();
    store.close().await.unwrap();

    for (days, is_cut, edits) in [(9, false, 2), (2, true, 2), (1, false, 1)] {
        cluster.pass(days * DAY).await;
        let store = cluster.server(0).await.store;
        if is_cut {
            cluster.model.cut(1);
        }
        store
            .change_alias(team.clone(), AddressEntry::TARGETS.add([&ann]))
            .await
            .unwrap();
        cluster.pass(Duration::from_mins(1)).await;

        let alias = store.resolve(team.clone()).await.unwrap().unwrap();
        assert!(alias.is_alias_of(&ann));
        store.close().await.unwrap();
        cluster.model.calm();
        let map = cell(&cluster, "SELECT edits FROM address").unwrap();
        assert_eq!(map.as_map().unwrap().len(), edits);
    }

    let store = cluster.server(1).await.store;
    let change = AddressEntry::TARGETS
        .remove([&ann])
        .and(AddressEntry::TARGETS.add([&bob]));
    store.change_alias(team.clone(), change).await.unwrap();
    let alias = store.resolve(team).await.unwrap().unwrap();
    assert!(alias.is_alias_of(&bob));
}

#[tokio::test]
async fn a_user_sets_a_rule_again_that_an_older_version_has_removed() {
    for days in [0, 2, 12] {
        let cluster = TestCluster::new(5, Layout::SINGLE);
        let set = ItemSet::AccountRules(AccountId::from_key([7; 16]));
        let [name, key] = [set.name(), "vacation".to_owned()].map(CqlValue::Text);
        let removal = [
            name,
            key,
            CqlValue::Blob(Vec::new()),
            now(&cluster),
            CqlValue::Int(86_400),
        ];
        cluster.model.query(Cql::PutItem.text(), &removal);
        cluster.pass(days * DAY).await;

        let store = cluster.server(0).await.store;
        let rule = Items::from([("vacation".to_owned(), b"away".to_vec())]);
        store
            .put_items_by(Author::User, set.clone(), rule.clone())
            .await
            .unwrap();

        assert_eq!(
            store.items(set, ReadScope::Local).await.unwrap(),
            rule,
            "{days}"
        );
    }
}

fn domain(letter: char) -> Domain {
    format!("{letter}.example").parse().unwrap()
}

/// A role for the domains with these letters, or with `*` for all.
fn rights(role: Role, letters: &str) -> Rights {
    let access = match letters {
        "*" => DomainAccess::All,
        _ => DomainAccess::Domains(letters.chars().map(domain).collect()),
    };
    Rights::of_role(role, access)
}

#[tokio::test]
async fn what_a_change_of_permissions_merely_keeps_undoes_nothing() {
    let low = Role::ReadOnly;
    let high = Role::HelpDesk;

    // A history has the rights before the cut, as set on each side, and after healing.
    for (history, names_role) in [
        ([(low, "*"), (low, "a"), (high, "*"), (high, "a")], true),
        ([(low, "a"), (low, "*"), (high, "a"), (high, "a")], true),
        ([(low, "a"), (high, "a"), (low, "ab"), (low, "ab")], true),
        ([(high, "a"), (low, "a"), (high, "ab"), (low, "ab")], false),
        ([(low, "a"), (high, "a"), (low, "*"), (low, "*")], false),
        (
            [(Role::Full, "*"), (low, "*"), (Role::Full, "a"), (low, "a")],
            false,
        ),
    ] {
        let [before, first, second, healed] = history.map(|(role, letters)| rights(role, letters));
        let cluster = TestCluster::new(7, TWO_BY_FOUR);
        let servers = [cluster.server(0).await, cluster.server(1).await];
        let [here, there] = servers.map(|server| server.services().admins);
        let owner = &Principal::owner();
        let name = || "alice".parse().unwrap();
        let password = Secret::new("long enough".to_owned());
        here.add(owner, name(), password, before).await.unwrap();

        cluster.model.cut(1);
        here.set_rights(owner, &name(), first).await.unwrap();
        if names_role {
            there.set_rights(owner, &name(), second).await.unwrap();
        } else {
            there.set_domains(owner, &name(), second).await.unwrap();
        }
        cluster.model.calm();
        cluster.pass(Duration::from_mins(2)).await;

        let actual = here.administrator(owner, &name()).await.unwrap().rights;
        assert_eq!(actual, healed, "{history:?}");
    }
}

#[tokio::test]
async fn no_login_keeps_a_domain_that_the_other_side_has_withdrawn_or_removed() {
    let cluster = TestCluster::new(6, TWO_BY_FOUR);
    let [here, there] =
        [cluster.server(0).await, cluster.server(1).await].map(|server| server.services());
    let owner = &Principal::owner();
    let password = || Secret::new("long enough".to_owned());
    let old = || "old".parse().unwrap();
    let new = || "new".parse().unwrap();
    here.administration
        .add_domain(domain('c'), None)
        .await
        .unwrap();
    here.admins
        .add(owner, old(), password(), rights(Role::ReadOnly, "abc"))
        .await
        .unwrap();

    cluster.model.cut(1);
    here.admins
        .set_rights(owner, &old(), rights(Role::ReadOnly, "ac"))
        .await
        .unwrap();
    here.administration
        .remove_domain(domain('c'))
        .await
        .unwrap();
    there
        .admins
        .set_rights(owner, &old(), rights(Role::HelpDesk, "abc"))
        .await
        .unwrap();
    there
        .admins
        .add(owner, new(), password(), rights(Role::HelpDesk, "ac"))
        .await
        .unwrap();
    let second_addition = here.administration.add_domain(domain('c'), None).await;
    assert!(
        second_addition.is_err(),
        "the next customer would get their logins"
    );
    cluster.model.calm();
    cluster.pass(Duration::from_mins(2)).await;

    let rights_of = async |name| {
        there
            .admins
            .administrator(owner, &name)
            .await
            .unwrap()
            .rights
    };
    assert_eq!(rights_of(old()).await, rights(Role::HelpDesk, "a"));
    here.administration
        .add_domain(domain('c'), None)
        .await
        .unwrap();
    assert_eq!(rights_of(new()).await, rights(Role::HelpDesk, "a"));

    for granted in [
        rights(Role::HelpDesk, "bc"),
        Rights::all(),
        rights(Role::HelpDesk, "ab"),
    ] {
        here.admins
            .set_rights(owner, &old(), granted.clone())
            .await
            .unwrap();
        assert_eq!(rights_of(old()).await, granted);
    }
}

#[tokio::test]
async fn ending_sessions_undoes_no_password_during_an_upgrade() {
    let cluster = TestCluster::upgrading(7, TWO_BY_FOUR);
    let here = cluster.server(0).await;
    let there = cluster.server(1).await;
    let ann = here.account("ann").await;

    cluster.model.cut(1);
    let change = Change::set_password(Credentials::of_hash("new"), 1, UnixTime::from_micros(0));
    here.store.change_credentials(ann, change).await.unwrap();
    there
        .services()
        .administration
        .end_sessions(&address("ann"))
        .await
        .unwrap();
    cluster.model.calm();
    cluster.pass(Duration::from_mins(2)).await;

    let (_, credentials) = there.store.account(ann).await.unwrap().unwrap();
    assert_eq!(credentials.password_hash, "new");
}

#[tokio::test]
async fn just_after_a_cut_no_command_builds_on_what_the_other_side_has_withdrawn() {
    let cluster = TestCluster::new(8, TWO_BY_FOUR);
    let [here, there] =
        [cluster.server(0).await, cluster.server(1).await].map(|server| server.services());
    let owner = &Principal::owner();
    let name = || "alice".parse().unwrap();
    for letter in ['a', 'c'] {
        here.administration
            .add_domain(domain(letter), None)
            .await
            .unwrap();
    }
    let password = Secret::new("long enough".to_owned());
    here.admins
        .add(
            owner,
            name(),
            password.clone(),
            rights(Role::HelpDesk, "ab"),
        )
        .await
        .unwrap();

    let far = cluster.server(1).await.store;
    let team = |letter| address("team").with_domain(domain(letter));
    let targets = vec![address("ann"), address("spy")];
    far.put_alias(team('a'), targets.into()).await.unwrap();
    cluster.pass(Duration::from_mins(2)).await;

    cluster.model.set_hints(false);
    cluster.model.cut(1);
    let removal = AddressEntry::TARGETS.remove([&address("spy")]);
    far.change_alias(team('a'), removal).await.unwrap();
    let lock_out = DomainEntry::IS_DISABLED.set(true);
    far.change_record(&domain('a'), lock_out).await.unwrap();
    let remaining_rights = rights(Role::HelpDesk, "b");
    there
        .admins
        .set_rights(owner, &name(), remaining_rights.clone())
        .await
        .unwrap();
    there
        .administration
        .remove_domain(domain('c'))
        .await
        .unwrap();
    cluster.model.calm();
    cluster.model.finish_gossip();

    // A new process has nothing to heal.
    let here = cluster.server(0).await.services();
    let stale_targets = here.administration.targets_of(&team('a')).await.unwrap();
    assert_eq!(stale_targets.len(), 2);

    let address = "new@c.example".parse().unwrap();
    let password = NewPassword::Clear(password);
    let addition = here.administration.add_account(&address, password).await;
    assert!(
        matches!(addition, Err(AdministrationError::NoSuchDomain(_))),
        "{addition:?}"
    );

    here.administration
        .rename_domain(&domain('a'), domain('z'))
        .await
        .unwrap();
    cluster.pass(Duration::from_mins(2)).await;
    assert_eq!(
        here.admins
            .administrator(owner, &name())
            .await
            .unwrap()
            .rights,
        remaining_rights
    );
    let targets = here.administration.targets_of(&team('z')).await.unwrap();
    assert_eq!(targets, stale_targets[..1]);
    let new_domain = far.get_record::<DomainEntry>(&domain('z')).await.unwrap();
    assert!(new_domain.unwrap().is_disabled);
}

#[tokio::test]
async fn the_withdrawn_password_of_an_administrator_leaves_no_token_and_no_second_factor() {
    let cluster = TestCluster::new(9, TWO_BY_FOUR);
    let [here, there] =
        [cluster.server(0).await, cluster.server(1).await].map(|server| server.services());
    let owner = &Principal::owner();
    let name = || "alice".parse().unwrap();
    let password = || Secret::new("long enough".to_owned());
    here.admins
        .add(owner, name(), password(), Rights::all())
        .await
        .unwrap();
    let administrator = here.admins.administrator(owner, &name()).await.unwrap();
    let alice = Principal {
        identity: AdminIdentity::Administrator(name()),
        password_epoch: Some(administrator.password_epoch()),
        ..Principal::owner()
    };
    let add_token = |label| {
        there
            .admins
            .add_token(&alice, label, Rights::all(), Duration::from_hours(1))
    };
    add_token("seen").await.unwrap();
    let store = cluster.server(1).await.store;

    cluster.model.cut(1);
    here.admins
        .set_password(owner, &name(), password())
        .await
        .unwrap();
    add_token("stolen").await.unwrap();
    there
        .admins
        .set_own_password(&alice, password())
        .await
        .unwrap();
    let factor = SecondFactor {
        key: "stolen".to_owned(),
        recovery_codes: Vec::new(),
    };
    let change = Administrator::SECOND_FACTOR
        .set(Some(factor))
        .by(Author::User);
    store.change_record(&name(), change).await.unwrap();
    cluster.model.calm();
    cluster.pass(Duration::from_mins(2)).await;

    assert!(add_token("held back").await.is_err());
    for admins in [&here.admins, &there.admins] {
        admins
            .set_own_password(&alice, password())
            .await
            .unwrap_err();
        let tokens = admins.tokens(owner).await.unwrap();
        assert!(
            tokens.iter().map(|token| &token.label).eq(["seen"]),
            "{tokens:?}"
        );
        let administrator = admins.administrator(owner, &name()).await.unwrap();
        assert!(administrator.second_factor.is_none());
        admins
            .set_password(owner, &name(), password())
            .await
            .unwrap();
    }
}

#[tokio::test]
async fn a_new_name_in_a_domain_that_the_other_side_has_removed_is_refused_for_that_reason() {
    for is_alias in [false, true] {
        let cluster = TestCluster::new(10, TWO_BY_FOUR);
        let far = cluster.server(1).await;
        let ann = address("ann");
        let there = far.services().administration;
        for name in [ann.domain().clone(), domain('c')] {
            there.add_domain(name, None).await.unwrap();
        }
        far.account("ann").await;
        cluster.pass(Duration::from_mins(2)).await;

        cluster.model.set_hints(false);
        cluster.model.cut(1);
        there.remove_domain(domain('c')).await.unwrap();
        far.store.close().await.unwrap();
        cluster.model.calm();
        cluster.model.finish_gossip();

        let here = cluster.server(0).await.services().administration;
        let new_address = ann.with_domain(domain('c'));
        let refusal = if is_alias {
            here.add_alias(&new_address, vec![ann]).await.unwrap_err()
        } else {
            here.rename_account(&ann, &new_address).await.unwrap_err()
        };
        assert!(
            matches!(refusal, AdministrationError::NoSuchDomain(_)),
            "{refusal:?}"
        );
    }
}
