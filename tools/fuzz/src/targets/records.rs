//! The records of domains, addresses, accounts and traces: what decodes is encoded and decoded
//! again as the same.

use cassmail_mail::{MessageId, ReversePath};
use cassmail_store::directory::{AddressEntry, Credentials, DomainEntry, Edit, Profile};
use cassmail_store::traces::{
    EventId, EventKind, RefusedCommand, RejectReason, TraceEvent, pack, unpack,
};
use cassmail_store::{MailboxCount, Record as _, UsageRecords};

use super::Target;

pub(super) const TARGET: Target = Target {
    name: "records",
    about: "records of domains, addresses, accounts and traces in all stores",
    run,
    seeds,
    words: &[
        b"{",
        b"}",
        b"[",
        b"]",
        b"\"",
        b":",
        b",",
        b"null",
        b"1e400",
        b"\"kind\":\"alias\"",
        b"\"targets\":[]",
        b"\"generation\":18446744073709551615",
        b"\\u0000",
        b"\\ud800",
    ],
};

fn seeds() -> Vec<Vec<u8>> {
    let texts: [&[u8]; 13] = [
        br#"[{"fields":{"name":"a","values":{"a.b":null,"g.h":2}}}]"#,
        br#"[{"member":{"list":"a.b","id_field":"d","id":"e","value":null}}]"#,
        br#"{"name":"here.example","postmaster":"b@here.example","catch_all":"b@here.example"}"#,
        br#"{"name":"here.example"}"#,
        br#"{"name":"old.example","alias_of":"here.example"}"#,
        br#"{"kind":"account","id":[1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16],"generation":1}"#,
        br#"{"kind":"alias","targets":["bob@here.example","carol@here.example"],"generation":2}"#,
        br#"{"kind":"removed","generation":3}"#,
        br#"{"address":"bob@here.example","state":"enabled","created_at":1700000000000000}"#,
        br#"{"password_hash":"$argon2id$v=19$m=8,t=1,p=1$c2FsdHNhbHQ$aGFzaA"}"#,
        br#"{"address":"b@here.example","state":"enabled","created_at":1,"quota":{"octets":9}}"#,
        br#"{"usage":{"messages":1,"octets":2},"at":3,"seen":{"4":{"messages":5,"octets":6}}}"#,
        br#"{"password_hash":"x","scram_sha_256":"4096:c2FsdA==:AA==:AA=="}"#,
    ];
    let mut seeds = texts.map(<[u8]>::to_vec).to_vec();
    seeds.extend(pack(&[refusal()]).into_iter().map(|page| page.octets));
    seeds
}

fn refusal() -> TraceEvent {
    let refusal = RefusedCommand {
        command: "RCPT".to_owned(),
        message: Some(MessageId::from_key([7; 16])),
        user: None,
        reverse_path: Some(ReversePath::Null),
        recipients: Vec::new(),
        about: Some("<unknown@here.example>".to_owned()),
        recipient: "unknown@here.example".parse().ok(),
        reply: "550 5.1.1 Recipient address rejected: User unknown".to_owned(),
        reason: RejectReason::UnknownRecipient,
        checks: Vec::new(),
        details: None,
    };
    TraceEvent {
        id: EventId(MessageId::from_key([8; 16])),
        node: "mx.here.example".to_owned(),
        session: Some(42),
        source: Some([192, 0, 2, 7].into()),
        kind: EventKind::Refused(Box::new(refusal)),
    }
}

fn run(data: &[u8]) {
    if let Some(events) = unpack(data) {
        let pages = pack(&events);
        let again = pages.iter().filter_map(|page| unpack(&page.octets));
        assert_eq!(again.flatten().collect::<Vec<_>>(), events);
    }
    if let Ok(edits) = serde_json::from_slice::<Vec<Edit>>(data) {
        let edited = Edit::apply_all(br#"{"a":{"b":["c",{"d":"e"}]},"f":1}"#, &edits);
        assert!(edited.iter().all(|row| row.starts_with(b"{")));
    }
    if let Ok(entry) = DomainEntry::decode(data) {
        assert_eq!(DomainEntry::decode(&entry.encode()).ok(), Some(entry));
    }
    if let Ok(entry) = AddressEntry::decode(data) {
        assert_eq!(AddressEntry::decode(&entry.encode()).ok(), Some(entry));
    }
    if let Ok(profile) = Profile::decode(data) {
        assert_eq!(Profile::decode(&profile.encode()).ok(), Some(profile));
    }
    if let Some(counted) = MailboxCount::decode(data) {
        assert_eq!(MailboxCount::decode(&counted.encode()), Some(counted));
    }
    let usage_records = UsageRecords::decode(data);
    let _ = usage_records.count();
    assert_eq!(UsageRecords::decode(&usage_records.encode()), usage_records);
    if let Ok(credentials) = Credentials::decode(data) {
        assert_eq!(
            Credentials::decode(&credentials.encode()).ok(),
            Some(credentials)
        );
    }
}
