//! Reads the addresses of a field with their names and groups (RFC 5322 3.4).

use super::budget::{Strings, compact};
use super::words::{Token, joined_words, single_spaced, tokens, words};
use crate::addresses::{angle_in, split_piece};
use crate::parameters::Quoting;

/// Stands for a local part that is missing, as in Dovecot.
pub(super) const MISSING_MAILBOX: &[u8] = b"MISSING_MAILBOX";

/// Stands for a domain that is missing, as in Dovecot. Clients take an address without a domain
/// for the start of a group (RFC 3501 7.4.2).
pub(super) const MISSING_DOMAIN: &[u8] = b"MISSING_DOMAIN";

/// An entry in a list of addresses (RFC 3501 7.4.2).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Address {
    /// The address of one recipient or author.
    Mailbox {
        /// The display name without quotes; for an address without brackets, its last comment.
        name: Option<Vec<u8>>,
        /// The obsolete source route, such as `@a.example,@b.example` (RFC 5322 4.4).
        route: Option<Vec<u8>>,
        /// The local part without quotes, or `MISSING_MAILBOX`.
        local_part: Vec<u8>,
        /// The domain, or `MISSING_DOMAIN`; never empty.
        domain: Vec<u8>,
    },
    /// The name of a group. Groups do not nest, and each has its end.
    GroupStart(Vec<u8>),
    /// The end of a group.
    GroupEnd,
}

impl Strings for Address {
    fn lengths(&self) -> impl Iterator<Item = usize> {
        let strings = match self {
            Self::Mailbox {
                name,
                route,
                local_part,
                domain,
            } => [
                name.as_ref(),
                route.as_ref(),
                Some(local_part),
                Some(domain),
            ],
            Self::GroupStart(name) => [Some(name), None, None, None],
            Self::GroupEnd => [None; 4],
        };
        strings.into_iter().flatten().map(Vec::len)
    }
}

/// The entries in an unfolded value. Whatever is malformed, the entries after it are still read.
pub(super) fn entries(value: &[u8]) -> impl Iterator<Item = Address> {
    let mut rest = value;
    let mut is_in_group = false;
    let next_entries = move || {
        if rest.is_empty() {
            return None;
        }
        let (piece, separator, after) = split_piece(rest);
        rest = after;

        let entry = if separator == b":" && !is_in_group {
            is_in_group = true;
            Some(Address::GroupStart(phrase(piece)))
        } else {
            mailbox(piece)
        };

        let ends_group = is_in_group && (separator == b";" || rest.is_empty());
        is_in_group &= !ends_group;
        Some([entry, ends_group.then_some(Address::GroupEnd)])
    };
    std::iter::from_fn(next_entries).flatten().flatten()
}

/// The start of a value that was cut, without the last address: that may be somebody else's now.
pub(super) fn without_last_entry(value: &[u8]) -> &[u8] {
    let mut rest = value;
    while let (_, [_], after) = split_piece(rest) {
        rest = after;
    }
    value.strip_suffix(rest).unwrap_or_default()
}

/// None if the piece has only white space and comments.
fn mailbox(piece: &[u8]) -> Option<Address> {
    if let Some(angle) = angle_in(piece) {
        let name = phrase(piece.get(..angle)?);
        let after = piece.get(angle..)?.get(1..)?;
        let address = split_once(after, b'>').map_or(after, |(address, _)| address);
        return Some(match split_once(address, b':') {
            Some((route, address)) if route.trim_ascii_start().starts_with(b"@") => {
                let route = compact(joined_words(route));
                new_mailbox(name, Some(route), address)
            }
            _ => new_mailbox(name, None, address),
        });
    }

    if let Some((_, domain)) = split_once(piece, b'@') {
        return Some(new_mailbox(last_comment(domain), None, piece));
    }

    // Without a domain, one atom is a local user, and anything else is only a name.
    let mut words = tokens(piece).filter(|token| !matches!(token, Token::Comment(_)));
    Some(match (words.next()?, words.next()) {
        (Token::Atom(_), None) => new_mailbox(last_comment(piece), None, piece),
        _ => new_mailbox(phrase(piece), None, b""),
    })
}

fn new_mailbox(name: Vec<u8>, route: Option<Vec<u8>>, address: &[u8]) -> Address {
    let (local_part, domain) = split_once(address, b'@').unwrap_or((address, b""));

    let local_part = match words(local_part).next() {
        Some(_) => dotted(local_part),
        None => MISSING_MAILBOX.to_vec(),
    };

    let domain = dotted(domain);
    let domain = domain.split(|byte| matches!(byte, b' ' | b'@')).next();
    let domain = domain.filter(|domain| !domain.is_empty());

    Address::Mailbox {
        name: (!name.is_empty()).then_some(name),
        route,
        local_part,
        domain: domain.unwrap_or(MISSING_DOMAIN).to_vec(),
    }
}

/// Splits at the first `separator` outside of quotes and comments.
fn split_once(text: &[u8], separator: u8) -> Option<(&[u8], &[u8])> {
    let mut quoting = Quoting::default();
    let mut halves = text.splitn(2, |&byte| quoting.is_outside(byte) && byte == separator);
    halves.next().zip(halves.next())
}

/// The words of a name, with single spaces between them.
fn phrase(text: &[u8]) -> Vec<u8> {
    let mut phrase = Vec::new();
    for word in words(text) {
        phrase.extend_from_slice(&word);
        phrase.push(b' ');
    }
    compact(single_spaced(&phrase))
}

/// The words of a local part or a domain. White space next to a dot is dropped (RFC 5322 4.4).
fn dotted(text: &[u8]) -> Vec<u8> {
    let mut joined = Vec::new();
    for word in words(text) {
        if !joined.is_empty() && !joined.ends_with(b".") && !word.starts_with(b".") {
            joined.push(b' ');
        }
        joined.extend_from_slice(&word);
    }
    compact(joined)
}

/// The text of the last comment; empty if there is none.
fn last_comment(text: &[u8]) -> Vec<u8> {
    let comments = tokens(text).filter_map(|token| match token {
        Token::Comment(comment) => Some(comment),
        _ => None,
    });
    compact(single_spaced(&comments.last().unwrap_or_default()))
}
