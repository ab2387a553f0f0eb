//! The values by which IMAP sorts messages (RFC 5256 3).

use unicode_normalization::UnicodeNormalization as _;

use super::{Address, Envelope, sent_date};
use crate::decoded;

impl Envelope {
    /// The time of the field Date, in seconds since 1970; none if it has no valid day.
    pub fn sent_at(&self) -> Option<i64> {
        sent_date::seconds(self.date.as_deref()?)
    }

    /// The subject without the marks of replies and forwards, in a form that sorts byte by byte.
    pub fn subject_sort_key(&self) -> String {
        let subject = decoded(self.subject.as_deref().unwrap_or_default());
        base_subject(&collation_key(&subject)).to_owned()
    }
}

/// The local part of the first address, or the name of its group, in a form that sorts byte by
/// byte.
pub fn address_sort_key(addresses: &[Address]) -> String {
    match addresses.first() {
        Some(
            Address::Mailbox {
                local_part: text, ..
            }
            | Address::GroupStart(text),
        ) => collation_key(&decoded(text)),
        Some(Address::GroupEnd) | None => String::new(),
    }
}

/// Capital letters, with accents as characters of their own (RFC 5256 7).
fn collation_key(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_uppercase();
    }
    text.nfkd().flat_map(char::to_uppercase).collect()
}

/// RFC 5256 2.1, for a subject in capital letters.
fn base_subject(mut subject: &str) -> &str {
    loop {
        subject = subject.trim_matches(' ');
        let forwarded = subject.strip_prefix("[FWD:");
        let shorter = subject
            .strip_suffix("(FWD)")
            .or_else(|| without_leader(subject))
            .or_else(|| forwarded?.strip_suffix(']'));
        match shorter {
            Some(shorter) => subject = shorter,
            None => return subject,
        }
    }
}

/// Removes texts in brackets such as `[LIST]`, and a `RE:` or `FWD:` after them; none if there is
/// nothing to remove. The last text in brackets stays if nothing follows it.
fn without_leader(subject: &str) -> Option<&str> {
    let mut rest = subject;
    while let Some(after) = after_brackets(rest).filter(|after| !after.is_empty()) {
        rest = after;
    }

    let after_mark = ["RE", "FWD", "FW"].into_iter().find_map(|mark| {
        let after = rest.strip_prefix(mark)?.trim_start_matches(' ');
        after_brackets(after).unwrap_or(after).strip_prefix(':')
    });
    after_mark.or((rest.len() < subject.len()).then_some(rest))
}

fn after_brackets(text: &str) -> Option<&str> {
    let inside = text.strip_prefix('[')?;
    let end = inside.get(inside.find(['[', ']'])?..)?;
    Some(end.strip_prefix(']')?.trim_start_matches(' '))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn subject_key(subject: &str) -> String {
        let envelope = Envelope {
            subject: Some(subject.into()),
            ..Envelope::default()
        };
        envelope.subject_sort_key()
    }

    fn sent_at(date: &str) -> Option<i64> {
        let envelope = Envelope {
            date: Some(date.into()),
            ..Envelope::default()
        };
        envelope.sent_at()
    }

    /// RFC 5256 2.1.
    #[test]
    fn marks_of_replies_and_lists_are_no_part_of_a_subject() {
        for subject in [
            "trams",
            "Re: re:Fw [2] : trams",
            "[list] [2] Re: [list] trams (fwd) (FWD)",
            "[Fwd: Re: [fwd: trams]]",
            "=?utf-8?q?Re:_trams?=",
        ] {
            assert_eq!(subject_key(subject), "TRAMS", "{subject}");
        }
        for kept in ["[LIST]", "REPLY: A", "A (FWD) B", "[A[B] C"] {
            assert_eq!(subject_key(kept), kept);
        }
        assert_eq!(subject_key("[a] [b]"), "[B]");
    }

    /// RFC 5256 7.
    #[test]
    fn a_letter_with_an_accent_sorts_next_to_its_letter() {
        let keys = ["ar", "\u{c4}r", "a\u{308}s", "B"].map(subject_key);
        assert!(keys.is_sorted(), "{keys:?}");
    }

    /// RFC 5256 2.2.
    #[test]
    fn a_date_counts_with_its_zone_as_far_as_it_is_valid() {
        for (date, seconds) in [
            ("Fri, 2 Jan 1970 01:02:03 +0100", Some(86_400 + 123)),
            ("2 Jan 70 01:02 (comment) -0130", Some(86_400 + 3720 + 5400)),
            ("2 Jan 1970 00:00:00 EST", Some(86_400 + 5 * 3600)),
            ("2 Jan 1970 00:00:07 CEST", Some(86_400 + 7)),
            ("2 Jan 1970 25:00:00", Some(86_400)),
            ("yesterday", None),
        ] {
            assert_eq!(sent_at(date), seconds, "{date}");
        }
    }
}
