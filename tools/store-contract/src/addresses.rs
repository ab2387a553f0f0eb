//! Tests of addresses and aliases.

use cassmail_mail::{AccountId, Address, Domain, LocalPart};
use cassmail_store::directory::{AddressEntry, AddressFilter, AliasSenders, DomainEntry};
use cassmail_store::{ErrorKind, NewAlias, Records as _};

use crate::Fixture;
use crate::fixture::{kind, new_account, together};
use crate::samples::address;

/// Accounts: address records are never dropped, even if their domain is removed.
pub async fn a_removed_domain_keeps_its_address_records(fixture: Fixture) {
    let store = fixture.store();
    let entry = DomainEntry::new(domain("example.org"));
    store.put_record(&entry).await.unwrap();
    let alice = fixture.account("alice").await;
    let removed = store.remove_record::<DomainEntry>(&entry.name).await;
    removed.unwrap();
    let found = store.resolve(address("alice@example.org")).await.unwrap();
    let kept = AddressEntry::Account {
        id: alice,
        generation: 1,
    };
    assert_eq!(found, Some(kept));
}

/// Accounts::resolve.
pub async fn an_unknown_address_has_no_record(fixture: Fixture) {
    fixture.account("alice").await;
    let store = fixture.store();
    for unknown in ["bob@example.org", "alice@example.net", "alic@example.org"] {
        assert_eq!(store.resolve(address(unknown)).await.unwrap(), None);
    }
}

/// Accounts::resolve, Promise.
pub async fn an_address_resolves_to_its_account(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let entry = resolve(&fixture, "alice@example.org").await;
    let account = AddressEntry::Account {
        id: alice,
        generation: 1,
    };
    assert_eq!(entry, Some(account));
}

/// Addresses must be in the directory's canonical form: here they are compared byte by byte.
pub async fn addresses_are_compared_byte_by_byte(fixture: Fixture) {
    let upper = fixture.account("Alice").await;
    let lower = fixture.account("alice").await;
    assert_ne!(upper, lower);
    assert_eq!(resolve(&fixture, "ALICE@example.org").await, None);
}

/// Accounts::resolve: the whole grammar of local parts is supported.
pub async fn unusual_addresses_are_stored_unchanged(fixture: Fixture) {
    let awkward = [
        r#""a b"@example.org"#,
        r#""a@b"@example.org"#,
        r#""a\"\\b"@example.org"#,
        r#""/../"@example.org"#,
        "!#$%&'*+-/=?^_`{|}~@example.org",
        "b\u{fc}ro@b\u{fc}cher.example",
        "user@[IPv6:2001:db8::1]",
    ];
    for text in awkward {
        let created = fixture.store().create_account(new_account(text, "p")).await;
        let id = created.unwrap();
        let (profile, _) = fixture.store().account(id).await.unwrap().unwrap();
        assert_eq!(profile.address.to_string(), text);
    }
    let listed = page(&fixture, None, 100).await;
    assert_eq!(listed.len(), 5, "those of example.org: {listed:?}");
}

/// Accounts::addresses: the order, where one name is a prefix of another.
pub async fn addresses_are_listed_in_the_order_of_their_local_parts(fixture: Fixture) {
    for name in ["b", "a", "ab", "a.b", "a-b", "B", "\"a b\"", "\u{fc}", "z"] {
        fixture.account(name).await;
    }
    let names = page(&fixture, None, 100).await;
    assert_eq!(
        names,
        ["B", "a", "a b", "a-b", "a.b", "ab", "b", "z", "\u{fc}"]
    );
}

/// Accounts::addresses: consecutive pages.
pub async fn pages_of_addresses_have_no_gap_or_overlap(fixture: Fixture) {
    fixture.accounts(25).await;
    let mut seen = Vec::new();
    loop {
        let next = page(&fixture, seen.last(), 10).await;
        assert!(next.len() <= 10);
        if next.is_empty() {
            break;
        }
        seen.extend(next);
    }
    let mut expected: Vec<_> = (0..25).map(|n| format!("user{n}")).collect();
    expected.sort();
    assert_eq!(seen, expected);
}

/// Accounts::addresses: after a name that does not exist (any more).
pub async fn a_page_can_begin_after_a_name_that_does_not_exist(fixture: Fixture) {
    for name in ["a", "c", "d"] {
        fixture.account(name).await;
    }
    let behind = "b".to_owned();
    assert_eq!(page(&fixture, Some(&behind), 10).await, ["c", "d"]);
    let last = "d".to_owned();
    assert!(page(&fixture, Some(&last), 10).await.is_empty());
}

/// Accounts::addresses: of this domain only, also where one name is a prefix of another.
pub async fn addresses_of_other_domains_are_not_listed(fixture: Fixture) {
    fixture.account("alice").await;
    for other in ["bob@example.orga", "bob@example.or", "bob@a.example.org"] {
        let created = fixture
            .store()
            .create_account(new_account(other, "p"))
            .await;
        created.unwrap();
    }
    assert_eq!(page(&fixture, None, 10).await, ["alice"]);
}

/// Accounts::addresses: only those in use; the others do not shorten a page.
pub async fn removed_addresses_do_not_shorten_a_page(fixture: Fixture) {
    fixture.accounts(20).await;
    for n in 0..15 {
        let gone = address(&format!("user{n}@example.org"));
        fixture.store().remove_account(gone).await.unwrap();
    }
    let names = page(&fixture, None, 4).await;
    assert_eq!(names, ["user15", "user16", "user17", "user18"]);
}

/// Accounts::addresses: aliases are addresses in use.
pub async fn aliases_are_listed_among_the_addresses(fixture: Fixture) {
    fixture.account("alice").await;
    put_alias(&fixture, "sales", &["alice@example.org"]).await;
    let listed = fixture
        .store()
        .addresses(domain("example.org"), AddressFilter::InUse, None, 10)
        .await
        .unwrap();
    let alias = AddressEntry::Alias {
        targets: vec![address("alice@example.org")],
        senders: AliasSenders::Anyone,
        generation: 0,
    };
    let id = AccountId::of(&address("alice@example.org"), 1);
    let account = AddressEntry::Account { id, generation: 1 };
    let expected = [
        (address("alice@example.org"), account),
        (address("sales@example.org"), alias),
    ];
    assert_eq!(listed, expected);
}

/// Accounts::addresses: only accounts or only aliases, in full pages, however many others are
/// between.
pub async fn a_filter_lists_only_accounts_or_only_aliases(fixture: Fixture) {
    fixture.accounts(30).await;
    for n in (0..30).step_by(3) {
        put_alias(&fixture, &format!("user{n}-alias"), &["user1@example.org"]).await;
    }
    // The earlier kind of an address does not matter.
    for gone in ["user4@example.org", "user5@example.org"] {
        let removed = fixture.store().remove_account(address(gone)).await;
        removed.unwrap();
    }
    put_alias(&fixture, "user4", &["user1@example.org"]).await;
    let accounts = (0..30).filter(|n| ![4, 5].contains(n));
    let mut accounts: Vec<_> = accounts.map(|n| format!("user{n}")).collect();
    accounts.sort();
    let aliases = (0..30).step_by(3).map(|n| format!("user{n}-alias"));
    let mut aliases: Vec<_> = aliases.chain(["user4".to_owned()]).collect();
    aliases.sort();
    for (filter, expected) in [
        (AddressFilter::Accounts, accounts),
        (AddressFilter::Aliases, aliases),
    ] {
        let mut seen: Vec<String> = Vec::new();
        loop {
            let next = page_of(&fixture, filter, seen.last(), 4).await;
            let is_last = next.len() < 4;
            seen.extend(next);
            if is_last {
                break;
            }
        }
        assert_eq!(seen, expected, "{filter:?}");
    }
}

/// Accounts::address_names, Promise: the names that `addresses` lists, each once and in its order.
pub async fn pages_of_names_have_each_account_and_alias_once(fixture: Fixture) {
    fixture.accounts(30).await;
    let store = fixture.store();
    for gone in ["user4@example.org", "user5@example.org"] {
        store.remove_account(address(gone)).await.unwrap();
    }
    for alias in ["user4", "user7-alias"] {
        put_alias(&fixture, alias, &["user1@example.org"]).await;
    }
    let all = store.addresses(domain("example.org"), AddressFilter::InUse, None, 100);
    let all = all.await.unwrap();
    let expected: Vec<_> = all
        .iter()
        .map(|(address, entry)| {
            (
                address.local().clone(),
                AddressFilter::Accounts.matches(entry),
            )
        })
        .collect();
    assert_eq!(expected.len(), 30);
    for limit in [1, 7, 30, 1000] {
        let (mut seen, mut after) = (Vec::new(), None);
        for _ in 0..=expected.len() {
            let page = store.address_names(domain("example.org"), after, limit);
            let page = page.await.unwrap();
            seen.extend(
                page.names
                    .into_iter()
                    .map(|one| (one.local, one.is_account)),
            );
            after = page.next;
            if after.is_none() {
                break;
            }
        }
        assert_eq!((&seen, after), (&expected, None), "{limit}");
    }
}

/// Accounts::put_alias, Promise: targets in their order.
pub async fn an_alias_resolves_to_its_targets(fixture: Fixture) {
    let targets = [
        "zoe@example.org",
        "alice@example.org",
        "\"x y\"@far.example",
    ];
    put_alias(&fixture, "sales", &targets).await;
    assert_eq!(targets_of(&fixture, "sales").await, targets);
}

/// Accounts::put_alias, Retry, and a change.
pub async fn an_alias_can_be_put_again_and_changed(fixture: Fixture) {
    put_alias(&fixture, "sales", &["alice@example.org"]).await;
    put_alias(&fixture, "sales", &["alice@example.org"]).await;
    assert_eq!(targets_of(&fixture, "sales").await, ["alice@example.org"]);
    put_alias(&fixture, "sales", &["bob@example.org"]).await;
    assert_eq!(targets_of(&fixture, "sales").await, ["bob@example.org"]);
    let restricted = NewAlias {
        targets: vec![address("bob@example.org")],
        senders: AliasSenders::LoggedIn,
    };
    let (store, sales) = (fixture.store(), address("sales@example.org"));
    store
        .put_alias(sales.clone(), restricted.clone())
        .await
        .unwrap();
    assert_eq!(
        store.resolve(sales).await.unwrap(),
        Some(restricted.into_entry(0))
    );
}

/// Accounts::put_alias, Errors.
pub async fn an_alias_at_an_account_is_a_conflict(fixture: Fixture) {
    fixture.account("alice").await;
    let before = resolve(&fixture, "alice@example.org").await;
    let targets = vec![address("bob@example.org")];
    let put = fixture
        .store()
        .put_alias(address("alice@example.org"), targets.into())
        .await;
    assert_eq!(kind(put), ErrorKind::Conflict);
    assert_eq!(resolve(&fixture, "alice@example.org").await, before);
}

/// Accounts::remove_alias, Promise.
pub async fn a_removed_alias_is_not_in_use(fixture: Fixture) {
    put_alias(&fixture, "sales", &["alice@example.org"]).await;
    let sales = address("sales@example.org");
    fixture.store().remove_alias(sales).await.unwrap();
    let entry = resolve(&fixture, "sales@example.org").await;
    assert!(entry.is_none_or(|entry| !entry.is_in_use()));
    assert!(page(&fixture, None, 10).await.is_empty());
}

/// Accounts::remove_alias, Retry and Errors.
pub async fn removing_an_alias_that_does_not_exist_is_missing(fixture: Fixture) {
    let sales = address("sales@example.org");
    let store = fixture.store();
    let never = store.remove_alias(sales.clone()).await;
    assert_eq!(kind(never), ErrorKind::Missing);
    put_alias(&fixture, "sales", &["alice@example.org"]).await;
    store.remove_alias(sales.clone()).await.unwrap();
    assert_eq!(kind(store.remove_alias(sales).await), ErrorKind::Missing);
}

/// Accounts::remove_alias, Errors: an account is no alias.
pub async fn removing_an_alias_at_an_account_is_missing(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let store = fixture.store();
    let removed = store.remove_alias(address("alice@example.org"));
    assert_eq!(kind(removed.await), ErrorKind::Missing);
    assert!(fixture.store().account(alice).await.unwrap().is_some());
}

/// Accounts: simultaneous changes of different addresses do not disturb each other.
pub async fn many_aliases_put_at_once_all_exist(fixture: Fixture) {
    let puts = (0..100).map(|n| {
        let store = fixture.store();
        let alias = address(&format!("alias{n:03}@example.org"));
        async move {
            store
                .put_alias(alias, vec![address("x@y.example")].into())
                .await
        }
    });
    for put in together(puts).await {
        put.unwrap();
    }
    let expected: Vec<_> = (0..100).map(|n| format!("alias{n:03}")).collect();
    assert_eq!(page(&fixture, None, 1000).await, expected);
}

pub(crate) async fn put_alias(fixture: &Fixture, name: &str, targets: &[&str]) {
    let targets: Vec<_> = targets.iter().map(|target| address(target)).collect();
    let alias = address(&format!("{name}@example.org"));
    fixture
        .store()
        .put_alias(alias, NewAlias::from(targets))
        .await
        .unwrap();
}

pub(crate) async fn resolve(fixture: &Fixture, text: &str) -> Option<AddressEntry> {
    fixture.store().resolve(address(text)).await.unwrap()
}

async fn targets_of(fixture: &Fixture, name: &str) -> Vec<String> {
    match resolve(fixture, &format!("{name}@example.org")).await {
        Some(AddressEntry::Alias { targets, .. }) => {
            targets.iter().map(Address::to_string).collect()
        }
        other => panic!("no alias: {other:?}"),
    }
}

/// The names on a page of example.org, after the last one of the previous page.
async fn page(fixture: &Fixture, after: Option<&String>, limit: usize) -> Vec<String> {
    page_of(fixture, AddressFilter::InUse, after, limit).await
}

/// The names that a filter selects on a page of example.org, after the last one of the previous
/// page.
async fn page_of(
    fixture: &Fixture,
    filter: AddressFilter,
    after: Option<&String>,
    limit: usize,
) -> Vec<String> {
    let after = after.map(|name| LocalPart::from_name(name).unwrap());
    let found = fixture
        .store()
        .addresses(domain("example.org"), filter, after, limit)
        .await
        .unwrap();
    let name = |(address, _): (Address, _)| address.local().as_str().to_owned();
    found.into_iter().map(name).collect()
}

pub(crate) fn domain(name: &str) -> Domain {
    name.parse().expect("a domain")
}
