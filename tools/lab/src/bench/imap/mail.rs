//! The messages of a mailbox. Each follows from its number, so that every answer can be checked.
//!
//! They have the sizes of SPECmail2001. Small ones are plain text, larger ones also have HTML, and
//! the largest have an attachment.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::sync::LazyLock;

/// A word that only some subjects have, and one that only some bodies have.
pub(super) const SUBJECT_WORD: &str = "quarterly";
pub(super) const BODY_WORD: &str = "marmalade";

/// Sizes in KiB, and how many of 10,000 messages have each.
const SIZES: [(usize, u32); 10] = [
    (1, 1020),
    (2, 3071),
    (3, 2059),
    (4, 1078),
    (5, 588),
    (6, 374),
    (10, 744),
    (100, 979),
    (1000, 69),
    (2675, 18),
];

const MAX_PLAIN_SIZE: usize = 4 * 1024;
const MAX_TEXT_SIZE: usize = 10 * 1024;

/// Bytes of each generated line, with its CRLF.
const LINE_SIZE: usize = 78;

const MONTHS: [&str; 12] = [
    "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec",
];

static PROSE: LazyLock<String> = LazyLock::new(|| lines_of(b"eeettaaooiinshrdlucmwy,    T", 1000));
static BASE64: LazyLock<String> = LazyLock::new(|| {
    let alphabet = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    lines_of(alphabet, 40_000)
});

/// The message with this sequence number.
#[derive(Debug, Clone, Copy)]
pub(super) struct Mail(pub(super) u32);

impl Mail {
    pub(super) fn is_seen(self) -> bool {
        !self.0.is_multiple_of(10)
    }

    pub(super) fn has_subject_word(self) -> bool {
        self.0.is_multiple_of(47)
    }

    pub(super) fn has_body_word(self) -> bool {
        self.0.is_multiple_of(97)
    }

    pub(super) fn subject(self) -> String {
        let kind = if self.has_subject_word() {
            SUBJECT_WORD
        } else {
            "weekly"
        };
        format!("Re: The {kind} report on project {}", self.0)
    }

    /// Its Date in seconds, by a calendar whose months have 28 days. Not all mail arrives in order.
    pub(super) fn sent_at(self) -> u64 {
        u64::from(self.0) * 2900 + self.draw(1) % 20_000
    }

    /// The number of parts in its body; none if it is not multipart.
    pub(super) fn parts(self) -> Option<usize> {
        (self.size() > MAX_PLAIN_SIZE).then_some(2)
    }

    pub(super) fn text(self) -> String {
        let header = self.header();
        let size = self.size().saturating_sub(header.len());
        let plain = |size| self.plain_part(size);

        if self.size() <= MAX_PLAIN_SIZE {
            header + &plain(size)
        } else if self.size() <= MAX_TEXT_SIZE {
            header
                + &multipart(
                    "alternative",
                    &plain(size / 3),
                    &self.html_part(size * 2 / 3),
                )
        } else {
            header + &multipart("mixed", &plain(2048), &self.attachment(size - 2048))
        }
    }

    /// The size that it has about.
    fn size(self) -> usize {
        // A prime step, so that any 10,000 in a row have exactly the distribution.
        let mut rank = self.0 % 10_000 * 7919 % 10_000;
        for (kibibytes, share) in SIZES {
            match rank.checked_sub(share) {
                Some(rest) => rank = rest,
                None => return kibibytes * 1024,
            }
        }
        unreachable!("the shares add up to 10,000")
    }

    /// All fields but those of the content.
    fn header(self) -> String {
        let number = self.0;
        let sender = self.draw(2) % 500;
        let date = self.date();
        let subject = self.subject();
        let signature = self.excerpt(&BASE64, 3 * LINE_SIZE).trim_end();
        let signature = signature.replace("\r\n", "\r\n\t");
        format!(
            "Received: from mail.example.net (mail.example.net [192.0.2.25])\r\n\
             \tby mx.example.org with ESMTPS id {number:012X}; {date}\r\n\
             DKIM-Signature: v=1; a=rsa-sha256; d=example.net; s=mail; h=from:to:subject; b=\r\n\
             \t{signature}\r\n\
             From: Sender {sender} <sender{sender}@example.net>\r\n\
             To: The Owner <user1@example.org>\r\n\
             Subject: {subject}\r\n\
             Date: {date}\r\n\
             Message-ID: <{number}.{sender}@mail.example.net>\r\n\
             In-Reply-To: <{sender}.{number}@mx.example.org>\r\n\
             MIME-Version: 1.0\r\n"
        )
    }

    fn date(self) -> String {
        let time = self.sent_at();
        let days = time / 86_400;
        let month = MONTHS[usize::try_from(days / 28 % 12).expect("below 12")];
        format!(
            "{} {month} {} {:02}:{:02}:{:02} +0000",
            days % 28 + 1,
            2016 + days / 28 / 12,
            time / 3600 % 24,
            time / 60 % 60,
            time % 60
        )
    }

    fn plain_part(self, size: usize) -> String {
        let text = self.excerpt(&PROSE, size);
        let end = if self.has_body_word() {
            BODY_WORD
        } else {
            "regards"
        };
        format!("Content-Type: text/plain; charset=utf-8\r\n\r\n{text}{end}\r\n")
    }

    fn html_part(self, size: usize) -> String {
        let text = self.excerpt(&PROSE, size);
        format!(
            "Content-Type: text/html; charset=utf-8\r\n\
             Content-Transfer-Encoding: quoted-printable\r\n\r\n\
             <p class=3D\"text\">\r\n{text}</p>\r\n"
        )
    }

    fn attachment(self, size: usize) -> String {
        let number = self.0;
        let text = self.excerpt(&BASE64, size);
        format!(
            "Content-Type: application/pdf\r\n\
             Content-Disposition: attachment; filename=\"report-{number}.pdf\"\r\n\
             Content-Transfer-Encoding: base64\r\n\r\n{text}"
        )
    }

    /// Whole lines of about this size.
    fn excerpt(self, lines: &str, size: usize) -> &str {
        let count = size / LINE_SIZE;
        let starts = lines.len() / LINE_SIZE - count;
        let first = usize::try_from(self.draw(3) >> 33).expect("31 bits") % starts;
        &lines[first * LINE_SIZE..(first + count) * LINE_SIZE]
    }

    /// A random number for one of its properties.
    fn draw(self, property: u64) -> u64 {
        scrambled(u64::from(self.0) << 8 | property)
    }
}

fn multipart(subtype: &str, first: &str, second: &str) -> String {
    format!(
        "Content-Type: multipart/{subtype}; boundary=\"=_part\"\r\n\r\n\
         --=_part\r\n{first}\r\n--=_part\r\n{second}\r\n--=_part--\r\n"
    )
}

fn lines_of(alphabet: &[u8], count: u64) -> String {
    let mut text = String::new();
    for line in 0..count {
        for column in 0..LINE_SIZE as u64 - 2 {
            let [random, ..] = scrambled(line << 8 | column).to_be_bytes();
            text.push(char::from(alphabet[usize::from(random) % alphabet.len()]));
        }
        text.push_str("\r\n");
    }
    text
}

fn scrambled(number: u64) -> u64 {
    BuildHasherDefault::<DefaultHasher>::new().hash_one(number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ten_thousand_messages_have_the_mean_size_of_specmail() {
        let size: usize = (1..=10_000).map(|number| Mail(number).text().len()).sum();
        assert_eq!(size / 10_000 / 1024, 24);
    }
}
