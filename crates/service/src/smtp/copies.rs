//! How many copies a message has, and for whom.
//!
//! A mailbox gets a copy for each recipient address that delivers to it, with that address in
//! `Delivered-To`: small offices have one mailbox for a whole domain, and programs that fetch it
//! sort by this field. An address that was given twice counts once.

use std::collections::{BTreeMap, HashMap, HashSet};

use cassmail_directory::Receiver;
use cassmail_mail::{AccountId, Address};

/// A mailbox gets at most this many copies of one message. Further recipients are refused, and the
/// client is asked to send another message.
pub(crate) const MAX_COPIES_PER_MAILBOX: usize = 20;

/// One copy: its receiver, and the address from RCPT; none for `<Postmaster>`.
pub(crate) type RecipientCopy<'a> = (Receiver, Option<&'a Address>);

/// All copies, each account at most once in a round; nearly always there is one round. A round is a
/// message of the store.
pub(crate) fn rounds<'a>(
    recipients: impl ExactSizeIterator<Item = (&'a [Receiver], Option<&'a Address>)>,
    canonical: impl Fn(&Address) -> Address,
) -> Vec<Vec<RecipientCopy<'a>>> {
    // Nearly every message has one recipient, and the directory names each of its accounts once.
    if recipients.len() == 1 {
        let copies = |(receivers, named): (&'a [Receiver], _)| {
            let copy = move |&receiver| (receiver, named);
            receivers.iter().map(copy)
        };
        return vec![recipients.flat_map(copies).collect()];
    }

    let mut rounds: Vec<Vec<RecipientCopy<'a>>> = vec![Vec::new()];
    let mut seen = HashSet::new();
    let mut copies: HashMap<AccountId, usize> = HashMap::new();
    for (receivers, named) in recipients {
        let name = named.map(&canonical);
        for &receiver in receivers {
            if !seen.insert((receiver.account, name.clone())) {
                continue;
            }
            let round = copies.entry(receiver.account).or_default();
            match rounds.get_mut(*round) {
                Some(copies) => copies.push((receiver, named)),
                None => rounds.push(vec![(receiver, named)]),
            }
            *round += 1;
        }
    }
    rounds
}

/// Splits rounds so that all copies in one have the same key. Rounds with equal keys are adjacent.
pub(crate) fn split_by<'a, K: Ord>(
    rounds: Vec<Vec<RecipientCopy<'a>>>,
    key: impl Fn(&RecipientCopy<'a>) -> K,
) -> Vec<Vec<RecipientCopy<'a>>> {
    let mut parts: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (number, round) in rounds.into_iter().enumerate() {
        for copy in round {
            parts.entry((key(&copy), number)).or_default().push(copy);
        }
    }
    let mut rounds: Vec<_> = parts.into_values().collect();
    // A message has at least one round.
    rounds.resize(rounds.len().max(1), Vec::new());
    rounds
}

#[cfg(test)]
mod tests {
    use super::*;

    fn receiver(number: u8) -> Receiver {
        let account = AccountId::from_key([number; 16]);
        Receiver::new(account, cassmail_store::directory::Quota::default())
    }

    #[test]
    fn a_mailbox_gets_a_copy_for_each_address_that_delivers_to_it() {
        let [ann, ben] = [1, 2].map(receiver);
        let named = ["sales@a.example", "SALES@a.example", "team@a.example"];
        let named: Vec<Address> = named.iter().map(|name| name.parse().unwrap()).collect();
        let recipients = [
            (&[ann][..], Some(&named[0])),
            (&[ann], Some(&named[1])),
            (&[ann, ben], Some(&named[2])),
            (&[ben], None),
        ];
        let lower = |address: &Address| address.with_local(address.local().to_lowercase());
        let rounds = rounds(recipients.into_iter(), lower);
        let texts = |round: &[RecipientCopy<'_>]| -> Vec<(AccountId, Option<String>)> {
            let text = |copy: &RecipientCopy<'_>| (copy.0.account, copy.1.map(ToString::to_string));
            round.iter().map(text).collect()
        };
        let text = |text: &str| Some(text.to_owned());
        assert_eq!(
            rounds.iter().map(|round| texts(round)).collect::<Vec<_>>(),
            [
                [
                    (ann.account, text("sales@a.example")),
                    (ben.account, text("team@a.example"))
                ],
                [(ann.account, text("team@a.example")), (ben.account, None)],
            ]
        );
    }
}
