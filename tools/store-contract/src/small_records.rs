//! Tests of small records, of all kinds.

use cassmail_store::directory::DomainEntry;
use cassmail_store::{ListedKind, RecordKind, Records as _};

use crate::Fixture;
use crate::fixture::together;

const LISTED: [ListedKind; 3] = [
    ListedKind::Domain,
    ListedKind::Administrator,
    ListedKind::Token,
];

const KINDS: [RecordKind; 5] = [
    RecordKind::Listed(LISTED[0]),
    RecordKind::Listed(LISTED[1]),
    RecordKind::Listed(LISTED[2]),
    RecordKind::Keyed,
    RecordKind::FurtherSenders,
];

async fn get(fixture: &Fixture, kind: RecordKind, name: &str) -> Option<Vec<u8>> {
    fixture
        .store()
        .get_row(kind, name.to_owned())
        .await
        .unwrap()
}

async fn put(fixture: &Fixture, kind: RecordKind, name: &str, row: impl AsRef<[u8]>) {
    let (name, row) = (name.to_owned(), row.as_ref().to_vec());
    fixture.store().put_row(kind, name, row).await.unwrap();
}

async fn list(fixture: &Fixture, kind: ListedKind) -> Vec<Vec<u8>> {
    fixture.store().list_rows(kind).await.unwrap()
}

/// `RecordRows::get_row`, Promise: every change that was acknowledged before is seen; `put_row`:
/// replaces the row of this kind and name, and no other one.
pub async fn the_last_row_of_each_record_is_read(fixture: Fixture) {
    for kind in KINDS {
        assert_eq!(get(&fixture, kind, "a").await, None);
    }
    for round in ["one", "two \0\u{ff}"] {
        for kind in KINDS {
            put(&fixture, kind, "a", format!("{kind:?} {round}")).await;
            put(&fixture, kind, "b", "other").await;
        }
        for kind in KINDS {
            let expected = format!("{kind:?} {round}").into_bytes();
            assert_eq!(get(&fixture, kind, "a").await, Some(expected));
            assert_eq!(get(&fixture, kind, "b").await, Some(b"other".to_vec()));
        }
    }
}

/// `RecordRows::put_row`: an empty row removes the record; Retry: harmless.
pub async fn an_empty_row_removes_a_record(fixture: Fixture) {
    for kind in KINDS {
        for row in ["", "", "one", "one", "", "", "two"] {
            put(&fixture, kind, "a", row).await;
            let expected = Some(row.as_bytes().to_vec()).filter(|row| !row.is_empty());
            assert_eq!(get(&fixture, kind, "a").await, expected);
        }
    }
}

/// `RecordRows::list_rows`, Promise: all records that exist, in the order of their names.
pub async fn records_are_listed_in_the_order_of_their_names(fixture: Fixture) {
    for kind in LISTED {
        assert!(list(&fixture, kind).await.is_empty());
        for name in ["m.example", "z.example", "b.example", "a.example"] {
            put(&fixture, kind.into(), name, "old").await;
            put(&fixture, kind.into(), name, format!("{kind:?} {name}")).await;
        }
        put(&fixture, kind.into(), "b.example", "").await;
    }
    for kind in LISTED {
        let names = ["a.example", "m.example", "z.example"];
        let expected = names.map(|name| format!("{kind:?} {name}").into_bytes());
        assert_eq!(list(&fixture, kind).await, expected);
    }
}

/// `RecordRows::put_row`, Promise: durable with the answer.
pub async fn small_records_survive_a_crash(mut fixture: Fixture) {
    for kind in KINDS {
        put(&fixture, kind, "a", "first").await;
        put(&fixture, kind, "b", "first").await;
        put(&fixture, kind, "a", "second").await;
        put(&fixture, kind, "b", "").await;
    }
    fixture.crash().await;
    for kind in KINDS {
        assert_eq!(get(&fixture, kind, "a").await, Some(b"second".to_vec()));
        assert_eq!(get(&fixture, kind, "b").await, None);
    }
    for kind in LISTED {
        assert_eq!(list(&fixture, kind).await, [b"second"]);
    }
}

/// `RecordRows::put_row`, Promise: of two rows that are put at once one stays, unmixed.
pub async fn of_rows_put_at_the_same_time_one_is_kept(fixture: Fixture) {
    let rows: Vec<_> = (0..20_u8).map(|n| vec![n; 300]).collect();
    for kind in [KINDS[0], RecordKind::Keyed] {
        let puts = rows.iter().map(|row| {
            let (store, row) = (fixture.store(), row.clone());
            async move { store.put_row(kind, "a".to_owned(), row).await.unwrap() }
        });
        together(puts).await;
        let left = get(&fixture, kind, "a").await.unwrap();
        assert!(rows.contains(&left), "{left:?}");
    }
}

/// Records: what is put is read and listed; it can be changed and removed.
pub async fn a_domain_is_put_changed_and_removed(fixture: Fixture) {
    let store = fixture.store();
    let mut domain = DomainEntry::new("a.example".parse().unwrap());
    for catch_all in ["all@b.example", "\"a b\"@b.example"] {
        domain.catch_all = catch_all.parse().ok();
        store.put_record(&domain).await.unwrap();
        let found = store.get_record::<DomainEntry>(&domain.name).await.unwrap();
        assert_eq!(found.as_ref(), Some(&domain));
        let listed = store.list_records::<DomainEntry>().await.unwrap();
        assert_eq!(listed, [domain.clone()]);
    }
    for _ in 0..2 {
        let removed = store.remove_record::<DomainEntry>(&domain.name).await;
        removed.unwrap();
        let found = store.get_record::<DomainEntry>(&domain.name).await.unwrap();
        assert_eq!(found, None);
    }
}
