//! The binary format of trace events: records, each after its length, in pages.
//!
//! | part of a record | octets |
//! |---|---|
//! | version, kind | 1, 1 |
//! | id | 16 |
//! | node | text |
//! | session, source | 1 and 8 if there is one; 0, or 4 or 16 after that number |
//! | what happened | by kind |
//!
//! Texts follow their length, lists their number of items; both are varints. Readers skip records
//! of another version or kind, and what follows the fields that they know, so nodes of two versions
//! can share a store. New fields are added at the end.

use std::net::IpAddr;

use cassmail_mail::{AccountId, MessageId, UnixTime};

use super::{
    AcceptedMessage, AffectedAccount, EventId, EventKind, MailboxMessage, MessageDetails,
    RefusedCommand, RejectReason, RemoteAttempt, RemovedBy, ResolvedRecipient, SenderNotice,
    SmtpDetails, TraceEvent,
};
use crate::encoding::queue::{put_address, put_path, take_address, take_path};
use crate::encoding::{Decoder, octets, put_text, put_varint};

const VERSION: u8 = 1;

const ACCEPTED: u8 = 1;
const REFUSED: u8 = 2;
const RETRIEVED: u8 = 3;
const REMOVED: u8 = 4;
const SENT: u8 = 5;
const DEFERRED: u8 = 6;
const FAILED: u8 = 7;
const NOTIFIED: u8 = 8;
const IMPORTED: u8 = 9;
const MOVED: u8 = 10;

/// A page is full at this number of events or bytes, so that reading one is cheap.
const MAX_EVENTS_PER_PAGE: usize = 64;
const MAX_PAGE_SIZE: usize = 32 * 1024;

/// Encoded events, with the digests that find them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Page {
    /// The records.
    pub octets: Vec<u8>,
    /// The number of events.
    pub events: usize,
    /// The oldest of them.
    pub oldest: EventId,
    /// The newest.
    pub newest: EventId,
    /// The digests of all their keys, sorted, without duplicates.
    pub digests: Vec<u32>,
}

/// Encodes events into pages, in their order.
pub fn pack(events: &[TraceEvent]) -> Vec<Page> {
    let mut pages: Vec<Page> = Vec::with_capacity(events.len().div_ceil(MAX_EVENTS_PER_PAGE));
    for event in events {
        let has_room = |page: &&mut Page| {
            page.events < MAX_EVENTS_PER_PAGE && page.octets.len() < MAX_PAGE_SIZE
        };
        match pages.last_mut().filter(has_room) {
            Some(page) => page.put(event),
            None => pages.push(Page::of(event)),
        }
    }
    for page in &mut pages {
        page.digests.sort_unstable();
        page.digests.dedup();
    }
    pages
}

/// Decodes the events of a page; none if it is invalid.
pub fn unpack(octets: &[u8]) -> Option<Vec<TraceEvent>> {
    let mut decoder = Decoder(octets);
    let mut events = Vec::new();
    while !decoder.is_empty() {
        events.extend(decode(decoder.bytes()?));
    }
    Some(events)
}

impl Page {
    fn of(event: &TraceEvent) -> Self {
        let mut page = Self {
            octets: Vec::with_capacity(256),
            events: 0,
            oldest: event.id,
            newest: event.id,
            digests: Vec::with_capacity(8),
        };
        page.put(event);
        page
    }

    fn put(&mut self, event: &TraceEvent) {
        let record = encode(event);
        put_varint(&mut self.octets, octets(record.len()));
        self.octets.extend_from_slice(&record);
        self.events += 1;
        self.oldest = self.oldest.min(event.id);
        self.newest = self.newest.max(event.id);
        let digests = event.keys().into_iter().map(|key| key.digest());
        self.digests.extend(digests);
    }
}

fn encode(event: &TraceEvent) -> Vec<u8> {
    let kind = match &event.kind {
        EventKind::Accepted(_) => ACCEPTED,
        EventKind::Refused(_) => REFUSED,
        EventKind::Retrieved { .. } => RETRIEVED,
        EventKind::Removed { .. } => REMOVED,
        EventKind::Sent(_) => SENT,
        EventKind::Deferred(_) => DEFERRED,
        EventKind::Failed(_) => FAILED,
        EventKind::Notified(_) => NOTIFIED,
        EventKind::Imported { .. } => IMPORTED,
        EventKind::Moved { .. } => MOVED,
    };
    let mut out = Vec::with_capacity(256);
    out.extend([VERSION, kind]);
    out.extend(event.id.0.to_key());
    put_text(&mut out, &event.node);
    put_option(&mut out, event.session.as_ref(), |out, session| {
        out.extend(session.to_be_bytes());
    });
    match event.source {
        None => out.push(0),
        Some(IpAddr::V4(address)) => {
            out.push(4);
            out.extend(address.octets());
        }
        Some(IpAddr::V6(address)) => {
            out.push(16);
            out.extend(address.octets());
        }
    }
    put_kind(&mut out, &event.kind);
    out
}

fn put_kind(out: &mut Vec<u8>, kind: &EventKind) {
    match kind {
        EventKind::Accepted(accepted) => put_accepted_message(out, accepted),
        EventKind::Refused(refused) => put_refusal(out, refused),
        EventKind::Retrieved { of, octets } => {
            out.extend(of.message.to_key());
            out.extend(of.account.to_key());
            put_text(out, &of.user.to_string());
            put_varint(out, *octets);
        }
        EventKind::Removed {
            messages,
            account,
            user,
            by,
        } => {
            out.push(match by {
                RemovedBy::Owner => 1,
                RemovedBy::Retention => 2,
                RemovedBy::Administrator => 3,
            });
            out.extend(account.to_key());
            put_text(out, &user.to_string());
            put_list(out, messages, |out, id| out.extend(id.to_key()));
        }
        EventKind::Moved {
            messages,
            account,
            user,
        } => {
            out.extend(account.to_key());
            put_address(out, user);
            put_list(out, messages, |out, id| out.extend(id.to_key()));
        }
        EventKind::Imported {
            messages,
            account,
            user,
        } => {
            put_varint(out, *messages);
            out.extend(account.to_key());
            put_address(out, user);
        }
        EventKind::Sent(of) | EventKind::Deferred(of) | EventKind::Failed(of) => {
            put_remote_attempt(out, of);
        }
        EventKind::Notified(notice) => {
            out.extend(notice.message.to_key());
            out.extend(notice.report.to_key());
            put_path(out, &notice.reverse_path);
            put_list(out, &notice.recipients, put_address);
            // Older versions ignore what follows the fields that they know.
            out.extend(notice.is_vacation.then_some(1));
        }
    }
}

fn put_remote_attempt(out: &mut Vec<u8>, of: &RemoteAttempt) {
    out.extend(of.message.to_key());
    put_path(out, &of.reverse_path);
    put_list(out, &of.recipients, put_address);
    put_text(out, &of.server);
    put_text(out, &of.reply);
    put_option(out, of.next_at.as_ref(), |out, at| {
        put_varint(out, at.as_micros());
    });
    put_option(out, of.alias.as_ref(), put_address);
    put_option(out, of.original_sender.as_ref(), put_address);
}

fn put_accepted_message(out: &mut Vec<u8>, accepted: &AcceptedMessage) {
    out.extend(accepted.message.to_key());
    put_text(out, &accepted.smtp_details.helo);
    put_text(out, &accepted.smtp_details.with);
    put_option(out, accepted.smtp_details.tls.as_deref(), put_text);
    put_option(out, accepted.user.as_ref(), put_address);
    put_path(out, &accepted.reverse_path);
    put_varint(out, accepted.size);
    put_option(out, accepted.header_id.as_deref(), put_text);
    put_list(out, &accepted.recipients, |out, recipient| {
        put_option(out, recipient.named.as_ref(), put_address);
        put_list(out, &recipient.accounts, |out, id| out.extend(id.to_key()));
    });
    for recipient in &accepted.recipients {
        put_list(out, &recipient.copies, |out, id| out.extend(id.to_key()));
    }
    put_list(out, &accepted.checks, |out, text| put_text(out, text));
    put_option(out, accepted.details.as_ref(), put_details);
    for recipient in &accepted.recipients {
        put_list(out, &recipient.forwarders, |out, id| {
            out.extend(id.to_key());
        });
    }
}

fn put_details(out: &mut Vec<u8>, details: &MessageDetails) {
    put_option(out, details.author.as_ref(), put_address);
    put_option(out, details.sent_by.as_ref(), |out, id| {
        out.extend(id.to_key());
    });
    put_list(out, &details.affected, |out, one| {
        out.extend(one.account.to_key());
        put_option(out, one.remedy.as_ref(), |out, sender| {
            put_text(out, &sender.to_string());
        });
    });
    put_list(out, &details.copies, |out, id| out.extend(id.to_key()));
    put_option(out, details.copy_of.as_ref(), |out, id| {
        out.extend(id.to_key());
    });
}

fn put_refusal(out: &mut Vec<u8>, refused: &RefusedCommand) {
    out.push(refused.reason.number());
    put_text(out, &refused.command);
    put_option(out, refused.message.as_ref(), |out, id| {
        out.extend(id.to_key());
    });
    put_option(out, refused.user.as_ref(), put_address);
    put_option(out, refused.reverse_path.as_ref(), put_path);
    put_list(out, &refused.recipients, put_address);
    put_option(out, refused.about.as_deref(), put_text);
    put_option(out, refused.recipient.as_ref(), put_address);
    put_text(out, &refused.reply);
    put_list(out, &refused.checks, |out, text| put_text(out, text));
    put_option(out, refused.details.as_ref(), put_details);
}

fn put_option<T: ?Sized>(out: &mut Vec<u8>, some: Option<&T>, put: impl Fn(&mut Vec<u8>, &T)) {
    out.push(u8::from(some.is_some()));
    if let Some(some) = some {
        put(out, some);
    }
}

fn put_list<T>(out: &mut Vec<u8>, list: &[T], put: impl Fn(&mut Vec<u8>, &T)) {
    put_varint(out, octets(list.len()));
    for one in list {
        put(out, one);
    }
}

/// Decodes a record; none if it is of another version or kind, or damaged.
fn decode(record: &[u8]) -> Option<TraceEvent> {
    let decoder = &mut Decoder(record);
    if decoder.u8()? != VERSION {
        return None;
    }
    let kind = decoder.u8()?;
    let id = EventId(take_id(decoder)?);
    let node = take_text(decoder)?;
    let session = decoder.option(|decoder| decoder.array().map(u64::from_be_bytes))?;
    let source = match decoder.u8()? {
        0 => None,
        4 => Some(IpAddr::from(decoder.array::<4>()?)),
        16 => Some(IpAddr::from(decoder.array::<16>()?)),
        _ => return None,
    };
    let kind = match kind {
        ACCEPTED => EventKind::Accepted(Box::new(accepted_message(decoder)?)),
        REFUSED => EventKind::Refused(Box::new(refusal(decoder)?)),
        RETRIEVED => EventKind::Retrieved {
            of: MailboxMessage {
                message: take_id(decoder)?,
                account: take_account(decoder)?,
                user: take_address(decoder)?,
            },
            octets: decoder.varint()?,
        },
        REMOVED => removal(decoder)?,
        MOVED => EventKind::Moved {
            account: take_account(decoder)?,
            user: take_address(decoder)?,
            messages: decoder.list(take_id)?,
        },
        SENT => EventKind::Sent(Box::new(remote_attempt(decoder)?)),
        DEFERRED => EventKind::Deferred(Box::new(remote_attempt(decoder)?)),
        FAILED => EventKind::Failed(Box::new(remote_attempt(decoder)?)),
        NOTIFIED => EventKind::Notified(Box::new(SenderNotice {
            message: take_id(decoder)?,
            report: take_id(decoder)?,
            reverse_path: take_path(decoder)?,
            recipients: decoder.list(take_address)?,
            is_vacation: decoder.u8() == Some(1),
        })),
        IMPORTED => EventKind::Imported {
            messages: decoder.varint()?,
            account: take_account(decoder)?,
            user: take_address(decoder)?,
        },
        _ => return None,
    };
    Some(TraceEvent {
        id,
        node,
        session,
        source,
        kind,
    })
}

fn accepted_message(decoder: &mut Decoder<'_>) -> Option<AcceptedMessage> {
    let mut accepted = AcceptedMessage {
        message: take_id(decoder)?,
        smtp_details: SmtpDetails {
            helo: take_text(decoder)?,
            with: take_text(decoder)?,
            tls: decoder.option(take_text)?,
        },
        user: decoder.option(take_address)?,
        reverse_path: take_path(decoder)?,
        size: decoder.varint()?,
        header_id: decoder.option(take_text)?,
        recipients: decoder.list(|decoder| {
            Some(ResolvedRecipient {
                named: decoder.option(take_address)?,
                accounts: decoder.list(take_account)?,
                copies: Vec::new(),
                forwarders: Vec::new(),
            })
        })?,
        checks: Vec::new(),
        details: None,
    };
    for recipient in &mut accepted.recipients {
        recipient.copies = take_added(decoder, |rest| rest.list(take_account))?;
    }
    accepted.checks = take_added(decoder, |rest| rest.list(take_text))?;
    accepted.details = take_added(decoder, |rest| rest.option(take_details))?;
    for recipient in &mut accepted.recipients {
        recipient.forwarders = take_added(decoder, |rest| rest.list(take_account))?;
    }
    Some(accepted)
}

/// Decodes a field that the records of older versions end before.
fn take_added<T: Default>(
    decoder: &mut Decoder<'_>,
    take: impl Fn(&mut Decoder<'_>) -> Option<T>,
) -> Option<T> {
    if decoder.is_empty() {
        return Some(T::default());
    }
    take(decoder)
}

fn take_details(decoder: &mut Decoder<'_>) -> Option<MessageDetails> {
    Some(MessageDetails {
        author: decoder.option(take_address)?,
        sent_by: decoder.option(take_account)?,
        affected: decoder.list(|decoder| {
            Some(AffectedAccount {
                account: take_account(decoder)?,
                remedy: decoder
                    .option(take_text)?
                    .and_then(|sender| sender.parse().ok()),
            })
        })?,
        copies: decoder.list(take_id)?,
        copy_of: decoder.option(take_id)?,
    })
}

fn refusal(decoder: &mut Decoder<'_>) -> Option<RefusedCommand> {
    let number = decoder.u8()?;
    let reason = RejectReason::ALL
        .iter()
        .find(|reason| reason.number() == number);
    Some(RefusedCommand {
        reason: reason.copied().unwrap_or(RejectReason::Other),
        command: take_text(decoder)?,
        message: decoder.option(take_id)?,
        user: decoder.option(take_address)?,
        reverse_path: decoder.option(take_path)?,
        recipients: decoder.list(take_address)?,
        about: decoder.option(take_text)?,
        recipient: decoder.option(take_address)?,
        reply: take_text(decoder)?,
        checks: take_added(decoder, |rest| rest.list(take_text))?,
        details: take_added(decoder, |rest| rest.option(take_details))?,
    })
}

fn removal(decoder: &mut Decoder<'_>) -> Option<EventKind> {
    let by = match decoder.u8()? {
        1 => RemovedBy::Owner,
        2 => RemovedBy::Retention,
        3 => RemovedBy::Administrator,
        _ => return None,
    };
    Some(EventKind::Removed {
        by,
        account: take_account(decoder)?,
        user: take_address(decoder)?,
        messages: decoder.list(take_id)?,
    })
}

fn remote_attempt(decoder: &mut Decoder<'_>) -> Option<RemoteAttempt> {
    Some(RemoteAttempt {
        message: take_id(decoder)?,
        reverse_path: take_path(decoder)?,
        recipients: decoder.list(take_address)?,
        server: take_text(decoder)?,
        reply: take_text(decoder)?,
        next_at: decoder.option(|decoder| decoder.varint().map(UnixTime::from_micros))?,
        alias: take_added(decoder, |rest| rest.option(take_address))?,
        original_sender: take_added(decoder, |rest| rest.option(take_address))?,
    })
}

fn take_text(decoder: &mut Decoder<'_>) -> Option<String> {
    decoder.text().map(str::to_owned)
}

fn take_id(decoder: &mut Decoder<'_>) -> Option<MessageId> {
    decoder.array().map(MessageId::from_key)
}

fn take_account(decoder: &mut Decoder<'_>) -> Option<AccountId> {
    decoder.array().map(AccountId::from_key)
}

#[cfg(test)]
mod tests {
    use cassmail_mail::{Address, IdMinter, NodeId, ReversePath};

    use super::*;

    fn address(text: &str) -> Address {
        text.parse().unwrap()
    }

    fn details(message: MessageId, account: AccountId) -> MessageDetails {
        let remedy = "b.example".parse().ok();
        MessageDetails {
            author: Some(address("author@b.example")),
            sent_by: Some(account),
            affected: vec![AffectedAccount { account, remedy }],
            copies: vec![message],
            copy_of: Some(message),
        }
    }

    fn events() -> Vec<TraceEvent> {
        let minter = IdMinter::new(NodeId::from_random(7));
        let id = || minter.mint(UnixTime::from_micros(1_700_000_000_000_000));
        let bob = address("bob@here.example");
        let account = AccountId::of(&bob, 1);
        let message = id();
        let accepted = AcceptedMessage {
            message,
            smtp_details: SmtpDetails {
                helo: "client.example".to_owned(),
                with: "ESMTPS".to_owned(),
                tls: Some("TLSv1.3".to_owned()),
            },
            user: Some(bob.clone()),
            reverse_path: ReversePath::Null,
            size: 12_345,
            header_id: Some("x@y".to_owned()),
            recipients: [Vec::new(), vec![AccountId::of(&bob, 2)]]
                .map(|copies| ResolvedRecipient {
                    named: None,
                    accounts: vec![account],
                    forwarders: copies.clone(),
                    copies,
                })
                .to_vec(),
            checks: vec!["dkim=none".to_owned()],
            details: Some(details(message, account)),
        };
        let refused = RefusedCommand {
            command: "RCPT".to_owned(),
            message: Some(message),
            user: None,
            reverse_path: Some(ReversePath::Mailbox(address("a@b.example"))),
            recipients: vec![bob.clone()],
            about: Some("<unknown@here.example>".to_owned()),
            recipient: Some(address("unknown@here.example")),
            reply: "550 5.1.1 Recipient address rejected: User unknown".to_owned(),
            reason: RejectReason::UnknownRecipient,
            checks: vec!["dkim=none".to_owned()],
            details: Some(details(message, account)),
        };
        let retrieved = EventKind::Retrieved {
            of: MailboxMessage {
                message,
                account,
                user: bob.clone(),
            },
            octets: 99,
        };
        let removed = EventKind::Removed {
            messages: vec![message, id()],
            account,
            user: bob,
            by: RemovedBy::Retention,
        };
        let imported = EventKind::Imported {
            messages: 1204,
            account,
            user: address("bob@here.example"),
        };
        let mut by_administrator = removed.clone();
        if let EventKind::Removed { by, .. } = &mut by_administrator {
            *by = RemovedBy::Administrator;
        }
        let attempt = RemoteAttempt {
            message,
            reverse_path: ReversePath::Mailbox(address("bob@here.example")),
            recipients: vec![address("a@far.example"), address("b@far.example")],
            server: "mx.far.example [192.0.2.1]".to_owned(),
            reply: "450 4.2.0 Greylisted".to_owned(),
            next_at: Some(UnixTime::from_micros(1_700_000_300_000_000)),
            alias: Some(address("sales@here.example")),
            original_sender: Some(address("a@b.example")),
        };
        let notice = SenderNotice {
            is_vacation: true,
            message,
            report: id(),
            reverse_path: attempt.reverse_path.clone(),
            recipients: attempt.recipients.clone(),
        };
        let event = |kind, source: Option<&str>| TraceEvent {
            id: EventId(id()),
            node: "mx.example".to_owned(),
            session: source.map(|_| 0xABCD),
            source: source.map(|text| text.parse().unwrap()),
            kind,
        };
        vec![
            event(EventKind::Accepted(Box::new(accepted)), Some("192.0.2.1")),
            event(EventKind::Refused(Box::new(refused)), Some("2001:db8::1")),
            event(retrieved, Some("192.0.2.2")),
            event(removed, None),
            event(by_administrator, None),
            event(EventKind::Sent(Box::new(attempt.clone())), None),
            event(EventKind::Deferred(Box::new(attempt.clone())), None),
            event(EventKind::Failed(Box::new(attempt)), None),
            event(EventKind::Notified(Box::new(notice)), None),
            event(imported, None),
        ]
    }

    #[test]
    fn events_of_every_kind_are_decoded_as_they_were_encoded() {
        let events = events();
        let pages = pack(&events);
        assert_eq!(pages.len(), 1);
        assert_eq!(pages[0].events, 10);
        assert_eq!(unpack(&pages[0].octets), Some(events));
        assert!(pages[0].digests.is_sorted());
    }

    /// The released versions end a record at its length, and ignore what follows their fields.
    #[test]
    fn a_vacation_reply_is_the_record_of_a_report_with_one_more_byte() {
        let mut event = events().remove(8);
        let vacation = encode(&event);
        let EventKind::Notified(notice) = &mut event.kind else {
            panic!("{event:?}");
        };
        notice.is_vacation = false;
        let report = encode(&event);
        assert_eq!(vacation, [&report[..], &[1]].concat());
        assert_eq!(decode(&report), Some(event));
    }

    #[test]
    fn pages_are_small_and_have_every_event() {
        let events: Vec<_> = std::iter::repeat_with(events).take(100).flatten().collect();
        let pages = pack(&events);
        assert!(pages.iter().all(|page| page.events <= MAX_EVENTS_PER_PAGE));
        let unpacked = pages.iter().filter_map(|page| unpack(&page.octets));
        assert_eq!(unpacked.flatten().collect::<Vec<_>>(), events);
    }

    #[test]
    fn only_records_of_an_unknown_version_or_kind_are_skipped() {
        let mut octets = pack(&events())[0].octets.clone();
        for (at, other) in [(1, 99), (2, 99)] {
            // The first record begins after the two bytes of its length.
            octets[at + 1] = other;
            let left = unpack(&octets).unwrap();
            assert_eq!(left, events()[1..], "octet {at}");
        }
    }

    #[test]
    fn truncated_or_changed_pages_never_panic() {
        let octets = pack(&events())[0].octets.clone();
        for at in 0..octets.len() {
            unpack(&octets[..at]);
            for bit in 0..8 {
                let mut changed = octets.clone();
                changed[at] ^= 1 << bit;
                unpack(&changed);
            }
        }
    }
}
