//! Tells the lines that separate messages from lines of text that begin with `From `.
//!
//! RFC 4155 asks for a sender and a time, after an empty line. Mail programs leave out each of
//! these, and some of them do not quote such lines in texts.

use super::FROM;

const MONTHS: [&[u8; 3]; 12] = [
    b"Jan", b"Feb", b"Mar", b"Apr", b"May", b"Jun", b"Jul", b"Aug", b"Sep", b"Oct", b"Nov", b"Dec",
];

const WEEKDAYS: [&[u8; 3]; 7] = [b"Mon", b"Tue", b"Wed", b"Thu", b"Fri", b"Sat", b"Sun"];

/// Fields with which headers begin, besides those with `X-`.
const FIRST_FIELDS: [&str; 14] = [
    "Authentication-Results",
    "Content-Length",
    "Content-Type",
    "Date",
    "Delivered-To",
    "Envelope-To",
    "From",
    "MIME-Version",
    "Message-ID",
    "Received",
    "Return-Path",
    "Status",
    "Subject",
    "To",
];

/// Whether a line separates two messages; `next` is the line after it.
pub(super) fn is_separator(line: &[u8], next: &[u8]) -> bool {
    let Some(rest) = line.strip_prefix(FROM) else {
        return false;
    };
    if has_date(rest) {
        return true;
    }
    let Some(field) = field_name(next) else {
        return false;
    };
    let words = words(rest);
    match words[..] {
        [] | [b"-"] => true,
        [sender] => sender.contains(&b'@') || begins_header(field),
        // A date in another language or form.
        _ => words.iter().any(|word| has_time(word)) && begins_header(field),
    }
}

/// Whether there is a date as in `Fri Jun  4 14:03:28 2010` or `Fri, 4 Jun 2010 14:03:28`.
pub(super) fn has_date(line: &[u8]) -> bool {
    let is_in =
        |names: &[&[u8; 3]], word: &[u8]| names.iter().any(|name| name.eq_ignore_ascii_case(word));
    let is_number = |word: &[u8]| word.iter().all(u8::is_ascii_digit);
    words(line).windows(5).any(|five| match *five {
        [weekday, first, second, third, fourth] if is_in(&WEEKDAYS, weekday) => {
            let is_asctime = is_in(&MONTHS, first) && is_number(second) && has_time(third);
            let is_rfc_5322 = is_number(first) && is_in(&MONTHS, second) && is_number(third);
            is_asctime || (is_rfc_5322 && has_time(fourth))
        }
        _ => false,
    })
}

fn words(line: &[u8]) -> Vec<&[u8]> {
    let words = line.split(|byte| byte.is_ascii_whitespace() || *byte == b',');
    words.filter(|word| !word.is_empty()).collect()
}

fn has_time(word: &[u8]) -> bool {
    word.windows(4).any(|four| match four {
        [hour, b':', tens, ones] => [hour, tens, ones].into_iter().all(u8::is_ascii_digit),
        _ => false,
    })
}

/// The name of the field with which a line begins (RFC 5322 2.2).
fn field_name(line: &[u8]) -> Option<&[u8]> {
    let name = line.get(..memchr::memchr(b':', line)?)?;
    (!name.is_empty() && name.iter().all(u8::is_ascii_graphic)).then_some(name)
}

fn begins_header(name: &[u8]) -> bool {
    let is_named = |known: &&str| name.eq_ignore_ascii_case(known.as_bytes());
    matches!(name, [b'X' | b'x', b'-', ..]) || FIRST_FIELDS.iter().any(is_named)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn separators_of_all_programs_are_recognized() {
        for (line, next) in [
            ("From ann@x.example Fri Jun  4 14:03:28 2010\n", "\n"),
            ("From 18443@xxx Fri Sep 26 17:18:40 +0000 2025\r\n", ""),
            ("From - Fri, 4 Jun 2010 14:03:28 GMT\n", "text\n"),
            ("From - \n", "Organization: x\n"),
            ("From \r\n", "X-Mozilla-Status: 0001\r\n"),
            ("From 18443@xxx\n", "ARC-Seal: i=1\n"),
            ("From root\n", "Received: by x\n"),
            ("From ann Fr 4. Juni 14:03:28 2010\n", "Return-Path: <>\n"),
        ] {
            assert!(is_separator(line.as_bytes(), next.as_bytes()), "{line}");
        }
    }

    #[test]
    fn lines_of_text_are_no_separators() {
        for (line, next) in [
            ("From 09:00 to 12:30 we are here.\n", "After that: call.\n"),
            ("From 09:00 to 12:30\n", "Phone: 110\n"),
            ("From Mon Jun 4 to Fri Jun 8\n", "\n"),
            ("From my notes:\n", "Subject: trams\n"),
            ("From home\n", "Phone: 110\n"),
            ("From ann@x.example\n", "\n"),
            ("From: ann@x.example\n", "To: ben@x.example\n"),
        ] {
            assert!(!is_separator(line.as_bytes(), next.as_bytes()), "{line}");
        }
    }
}
