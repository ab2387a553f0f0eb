//! Encodes the parts of queue entries, the same way in all stores.

use std::fmt::Write as _;

use cassmail_mail::{
    AccountId, Address, Needs, QueueHint, QueuePart, RemoteDelivery, RemoteReply, ReversePath,
    SenderOptions, TlsNeed,
};

use super::options::{put_options, take_options};
use super::{Decoder, octets, put_bytes, put_text, put_varint};
use crate::queue::{EntryState, Notify, RecipientState};

/// The format of a [`RemoteDelivery`]. A decoder refuses all others.
const FORMAT: u8 = 1;

/// Writes a reverse path; an empty text is the null one.
pub fn put_path(value: &mut Vec<u8>, path: &ReversePath) {
    match path {
        ReversePath::Null => put_text(value, ""),
        ReversePath::Mailbox(address) => put_address(value, address),
    }
}

/// Reads what [`put_path`] writes.
pub fn take_path(decoder: &mut Decoder<'_>) -> Option<ReversePath> {
    match decoder.text()? {
        "" => Some(ReversePath::Null),
        address => address.parse().ok().map(ReversePath::Mailbox),
    }
}

/// Writes an address as a text.
pub fn put_address(value: &mut Vec<u8>, address: &Address) {
    /// Most addresses are shorter, so that their text is not moved while it grows.
    const ADDRESS_CAPACITY: usize = 64;
    let mut text = String::with_capacity(ADDRESS_CAPACITY);
    // Writing to a string cannot fail.
    let _ = write!(text, "{address}");
    put_text(value, &text);
}

/// Reads what [`put_address`] writes.
pub fn take_address(decoder: &mut Decoder<'_>) -> Option<Address> {
    decoder.text()?.parse().ok()
}

/// Writes whether an entry is sent.
pub fn put_state(value: &mut Vec<u8>, state: EntryState) {
    value.push(match state {
        EntryState::Active => 0,
        EntryState::Held => 1,
        EntryState::Cancelled(Notify::Sender) => 2,
        EntryState::Cancelled(Notify::None) => 3,
    });
}

/// Reads what [`put_state`] writes.
pub fn take_state(decoder: &mut Decoder<'_>) -> Option<EntryState> {
    Some(match decoder.u8()? {
        0 => EntryState::Active,
        1 => EntryState::Held,
        2 => EntryState::Cancelled(Notify::Sender),
        3 => EntryState::Cancelled(Notify::None),
        _ => return None,
    })
}

/// Writes the digests of destination and sender.
pub fn put_hint(value: &mut Vec<u8>, hint: QueueHint) {
    value.extend(hint.destination.to_be_bytes());
    value.extend(hint.sender.to_be_bytes());
}

/// Reads what [`put_hint`] writes.
pub fn take_hint(decoder: &mut Decoder<'_>) -> Option<QueueHint> {
    Some(QueueHint {
        destination: decoder.u64()?,
        sender: decoder.u64()?,
    })
}

/// Writes which of these are there, then the account. An older program refuses flags that it does
/// not know: it would send a message without the TLS that it needs.
pub fn put_sender(value: &mut Vec<u8>, account: Option<AccountId>, needs: Needs) {
    let flags = [
        account.is_some(),
        needs.eight_bit,
        needs.utf8_header,
        needs.tls == TlsNeed::Required,
        needs.tls == TlsNeed::Optional,
    ];
    let flags = flags.into_iter().rev();
    value.push(flags.fold(0, |all, flag| all << 1 | u8::from(flag)));
    value.extend(account.into_iter().flat_map(AccountId::to_key));
}

/// Reads what [`put_sender`] writes.
pub fn take_sender(decoder: &mut Decoder<'_>) -> Option<(Option<AccountId>, Needs)> {
    let flags = decoder.u8().filter(|flags| *flags < 1 << 5)?;
    let has = |bit: u8| flags >> bit & 1 == 1;
    let account = if has(0) {
        Some(AccountId::from_key(decoder.array()?))
    } else {
        None
    };
    let needs = Needs {
        eight_bit: has(1),
        utf8_header: has(2),
        tls: match (has(3), has(4)) {
            (false, false) => TlsNeed::Usual,
            (true, false) => TlsNeed::Required,
            (false, true) => TlsNeed::Optional,
            (true, true) => return None,
        },
    };
    Some((account, needs))
}

/// Writes the result for a recipient: its kind, then the reply, if there is one.
pub fn put_recipient_state(value: &mut Vec<u8>, state: &RecipientState) {
    let (kind, reply) = match state {
        RecipientState::Waiting(None) => (0, None),
        RecipientState::Waiting(Some(reply)) => (1, Some(reply)),
        RecipientState::Sent(reply) => (2, Some(reply)),
        RecipientState::Failed(reply) => (3, Some(reply)),
    };
    value.push(kind);
    if let Some(reply) = reply {
        put_reply(value, reply);
    }
}

/// Reads what [`put_recipient_state`] writes.
pub fn take_recipient_state(decoder: &mut Decoder<'_>) -> Option<RecipientState> {
    Some(match decoder.u8()? {
        0 => RecipientState::Waiting(None),
        1 => RecipientState::Waiting(Some(take_reply(decoder)?)),
        2 => RecipientState::Sent(take_reply(decoder)?),
        3 => RecipientState::Failed(take_reply(decoder)?),
        _ => return None,
    })
}

/// Writes the code, zero for none, the status and the text.
pub fn put_reply(value: &mut Vec<u8>, reply: &RemoteReply) {
    put_varint(value, reply.code().map_or(0, u64::from));
    let status = reply.status().map(|status| status.to_string());
    put_text(value, &status.unwrap_or_default());
    put_text(value, reply.text());
}

/// Reads what [`put_reply`] writes. Without a code there is a status: the server gave no reply, and
/// that says why.
pub fn take_reply(decoder: &mut Decoder<'_>) -> Option<RemoteReply> {
    let code = u16::try_from(decoder.varint()?).ok()?;
    let status = match decoder.text()? {
        "" => None,
        status => Some(status.parse().ok()?),
    };
    let text = decoder.text()?;
    Some(match code {
        0 => RemoteReply::missing(status?, text),
        code => RemoteReply::new(code, status, text),
    })
}

/// Writes the recipients of a message at other servers, at the end of a value.
pub fn put_remote(value: &mut Vec<u8>, remote: &RemoteDelivery) {
    value.push(FORMAT);
    put_sender(value, remote.account, remote.needs);
    put_varint(value, remote.skipped);
    put_bytes(value, &remote.prepended);
    put_varint(value, octets(remote.parts.len()));
    for part in &remote.parts {
        put_hint(value, part.hint);
        put_varint(value, octets(part.recipients.len()));
        for address in &part.recipients {
            put_address(value, address);
        }
    }
    put_options(value, &remote.options);
}

/// Reads what [`put_remote`] writes, up to the end.
pub fn take_remote(decoder: &mut Decoder<'_>) -> Option<RemoteDelivery> {
    if decoder.u8()? != FORMAT {
        return None;
    }
    let (account, needs) = take_sender(decoder)?;
    let mut remote = RemoteDelivery {
        account,
        skipped: decoder.varint()?,
        prepended: decoder.bytes()?.into(),
        needs,
        options: SenderOptions::default(),
        parts: Vec::new(),
    };
    for _ in 0..decoder.varint()? {
        let hint = take_hint(decoder)?;
        let mut recipients = Vec::new();
        for _ in 0..decoder.varint()? {
            recipients.push(take_address(decoder)?);
        }
        remote.parts.push(QueuePart { recipients, hint });
    }
    remote.options = take_options(decoder)?;
    Some(remote)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assert_read_back<T: PartialEq + std::fmt::Debug>(
        what: T,
        put: impl Fn(&mut Vec<u8>, &T),
        take: impl Fn(&mut Decoder<'_>) -> Option<T>,
    ) {
        let mut value = Vec::new();
        put(&mut value, &what);
        for end in 0..value.len() {
            assert_eq!(take(&mut Decoder(&value[..end])), None, "{end}");
        }
        let mut decoder = Decoder(&value);
        assert_eq!(take(&mut decoder), Some(what));
        assert!(decoder.is_empty());
    }

    #[test]
    fn values_are_decoded_whole_or_not_at_all() {
        let reply = RemoteReply::new(450, Some("4.2.1".parse().unwrap()), "later");
        for state in [
            RecipientState::Waiting(None),
            RecipientState::Waiting(Some(reply.clone())),
            RecipientState::Sent(RemoteReply::new(250, None, "queued as 7")),
            RecipientState::Failed(reply),
        ] {
            assert_read_back(state, put_recipient_state, take_recipient_state);
        }
        for state in [
            EntryState::Active,
            EntryState::Held,
            EntryState::Cancelled(Notify::Sender),
            EntryState::Cancelled(Notify::None),
        ] {
            assert_read_back(state, |value, state| put_state(value, *state), take_state);
        }
        let part = QueuePart {
            recipients: vec!["\"a b\"@far.example".parse().unwrap()],
            hint: QueueHint {
                destination: 1,
                sender: u64::MAX,
            },
        };
        let remote = RemoteDelivery {
            account: Some(AccountId::from_key([9; 16])),
            skipped: 300,
            prepended: b"DKIM-Signature: x\r\n"[..].into(),
            needs: Needs {
                eight_bit: false,
                utf8_header: true,
                tls: TlsNeed::Required,
            },
            options: SenderOptions::default(),
            parts: vec![part.clone(), part],
        };
        assert_read_back(remote, put_remote, take_remote);
    }

    #[test]
    fn the_needs_of_a_message_are_flags() {
        let needs = |tls| Needs {
            eight_bit: true,
            utf8_header: false,
            tls,
        };
        for (tls, flags) in [
            (TlsNeed::Usual, 0b0_0010),
            (TlsNeed::Required, 0b0_1010),
            (TlsNeed::Optional, 0b1_0010),
        ] {
            let mut value = Vec::new();
            put_sender(&mut value, None, needs(tls));
            assert_eq!(value, [flags]);
            assert_eq!(take_sender(&mut Decoder(&value)), Some((None, needs(tls))));
        }
        for unknown in [0b1_1000, 0b10_0000] {
            assert_eq!(take_sender(&mut Decoder(&[unknown])), None);
        }
    }
}
