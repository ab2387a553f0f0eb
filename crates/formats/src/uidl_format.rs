//! The format in which Dovecot writes unique IDs: its setting `pop3_uidl_format`.

use std::fmt::Write as _;
use std::str::FromStr;

/// How unique IDs are made of the numbers of a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UidlFormat(Vec<Part>);

#[derive(Debug, Clone, PartialEq, Eq)]
enum Part {
    Text(char),
    Variable(Variable, NumberFormat),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Variable {
    Uid,
    UidValidity,
    FileName,
    Guid,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct NumberFormat {
    is_hexadecimal: bool,
    /// The smallest number of digits.
    width: usize,
}

/// What a format can use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MessageNumbers<'m> {
    /// The number of the message.
    pub uid: u32,
    /// That of the mailbox.
    pub uid_validity: u32,
    /// The name of its file, up to the colon.
    pub file_name: &'m str,
    /// Its GUID, which is the file name in most Maildirs.
    pub guid: &'m str,
}

/// The format cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "expected a format such as %08Xu%08Xv, %v-%u or %f, as printed by \"doveconf -h \
     pop3_uidl_format\"; files do not say what {0:?} means, but POP3 does: import with --from"
)]
pub struct UidlFormatError(String);

/// More digits are no format, but a mistake.
const MAX_DIGITS: usize = 20;

impl Default for UidlFormat {
    /// The default of Dovecot: `%08Xu%08Xv`.
    fn default() -> Self {
        let number = NumberFormat {
            is_hexadecimal: true,
            width: 8,
        };
        Self(vec![
            Part::Variable(Variable::Uid, number),
            Part::Variable(Variable::UidValidity, number),
        ])
    }
}

impl UidlFormat {
    /// The unique ID of a message.
    pub fn unique_id(&self, message: MessageNumbers<'_>) -> String {
        let mut id = String::new();
        for part in &self.0 {
            match part {
                Part::Text(character) => id.push(*character),
                Part::Variable(Variable::Uid, format) => format.write(message.uid, &mut id),
                Part::Variable(Variable::UidValidity, format) => {
                    format.write(message.uid_validity, &mut id);
                }
                Part::Variable(Variable::FileName, _) => id.push_str(message.file_name),
                Part::Variable(Variable::Guid, _) => id.push_str(message.guid),
            }
        }
        id
    }
}

impl NumberFormat {
    fn write(self, number: u32, id: &mut String) {
        let width = self.width;
        let _ = if self.is_hexadecimal {
            write!(id, "{number:0width$x}")
        } else {
            write!(id, "{number:0width$}")
        };
    }
}

impl FromStr for UidlFormat {
    type Err = UidlFormatError;

    fn from_str(text: &str) -> Result<Self, UidlFormatError> {
        let mut parts = Vec::new();
        let mut rest = text;
        while let Some(character) = rest.chars().next() {
            rest = rest.get(character.len_utf8()..).unwrap_or_default();
            if character != '%' {
                parts.push(Part::Text(character));
                continue;
            }
            let read = match rest.strip_prefix('{') {
                Some(rest) => in_braces(rest),
                None => in_letters(rest),
            };
            let (part, others) = read.ok_or_else(|| UidlFormatError(text.to_owned()))?;
            parts.push(part);
            rest = others;
        }
        let is_any = |part: &Part| matches!(part, Part::Variable(..));
        if parts.iter().any(is_any) {
            Ok(Self(parts))
        } else {
            Err(UidlFormatError(text.to_owned()))
        }
    }
}

/// Up to Dovecot 2.3: `08Xu` behind the percent sign.
fn in_letters(text: &str) -> Option<(Part, &str)> {
    if let Some(rest) = text.strip_prefix('%') {
        return Some((Part::Text('%'), rest));
    }
    let digits = text
        .len()
        .saturating_sub(text.trim_start_matches(|c: char| c.is_ascii_digit()).len());
    let (width, rest) = text.split_at_checked(digits)?;
    let width = if width.is_empty() {
        0
    } else {
        width.parse().ok()?
    };
    let hexadecimal = rest.strip_prefix('X');
    let format = number_format(hexadecimal.is_some(), width)?;
    let mut letters = hexadecimal.unwrap_or(rest).chars();
    let variable = match letters.next()? {
        'u' => Variable::Uid,
        'v' => Variable::UidValidity,
        'f' => Variable::FileName,
        'g' => Variable::Guid,
        _ => return None,
    };
    Some((Part::Variable(variable, format), letters.as_str()))
}

/// Since Dovecot 2.4: `uid | hex(8)}` behind the opening brace.
fn in_braces(text: &str) -> Option<(Part, &str)> {
    let (inside, rest) = text.split_once('}')?;
    let mut words = inside.split('|').map(str::trim);
    let variable = match words.next()? {
        "uid" => Variable::Uid,
        "uidvalidity" => Variable::UidValidity,
        "filename" => Variable::FileName,
        "guid" => Variable::Guid,
        _ => return None,
    };
    let format = match words.next() {
        None => NumberFormat::default(),
        Some("hex") => number_format(true, 0)?,
        Some(filter) => {
            let width = filter.strip_prefix("hex(")?.strip_suffix(')')?;
            number_format(true, width.trim().parse().ok()?)?
        }
    };
    words
        .next()
        .is_none()
        .then_some((Part::Variable(variable, format), rest))
}

fn number_format(is_hexadecimal: bool, width: usize) -> Option<NumberFormat> {
    (width <= MAX_DIGITS).then_some(NumberFormat {
        is_hexadecimal,
        width,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const MESSAGE: MessageNumbers<'_> = MessageNumbers {
        uid: 10,
        uid_validity: 0x4C1B_6D2F,
        file_name: "1.M2.host",
        guid: "0a1b",
    };

    fn unique_id(format: &str) -> String {
        format.parse::<UidlFormat>().unwrap().unique_id(MESSAGE)
    }

    #[test]
    fn known_formats_give_the_ids_of_dovecot() {
        for format in ["%08Xu%08Xv", "%{uid | hex(8)}%{uidvalidity | hex(8)}"] {
            assert_eq!(unique_id(format), "0000000a4c1b6d2f");
            assert_eq!(format.parse(), Ok(UidlFormat::default()));
        }
        assert_eq!(unique_id("%v-%u"), "1276865839-10");
        assert_eq!(unique_id("%{uidvalidity}.%{uid}"), "1276865839.10");
        assert_eq!(unique_id("UID%u-%v"), "UID10-1276865839");
        assert_eq!(unique_id("%f"), "1.M2.host");
        assert_eq!(unique_id("%g%%"), "0a1b%");
    }

    #[test]
    fn formats_that_files_do_not_explain_are_refused() {
        for format in [
            "",
            "x",
            "%m",
            "%",
            "%{uid",
            "%{uid | md5}",
            "%99u",
            "%{uid|hex(x)}",
        ] {
            assert!(format.parse::<UidlFormat>().is_err(), "{format}");
        }
    }
}
