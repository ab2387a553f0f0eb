//! Sizes and limits as people type and read them.

use cassmail_admin::api::Size;
use cassmail_server::exit::{Failure, Outcome};

/// Converts a size with a unit to a number of bytes. Other words, such as `none`, are left for the
/// server to check.
pub(super) fn parse_size(option: &str, text: &str) -> Outcome<String> {
    let is_word = !text.contains(|c: char| c.is_ascii_digit()) && !text.ends_with("iB");
    let has_unit = !is_word && text.ends_with(|c: char| c.is_ascii_alphabetic());
    match text.parse() {
        Ok(Size(bytes)) => Ok(bytes.to_string()),
        Err(error) if has_unit => Err(Failure::usage(format!("{option}: {error}, got {text}"))),
        Err(_) => Ok(text.to_owned()),
    }
}

/// A limit of a rule, in which 0 is written as "none".
pub(super) fn bound(limit: Option<u64>, shown: fn(u64) -> String) -> Option<String> {
    limit.map(|limit| match limit {
        0 => "none".to_owned(),
        _ => shown(limit),
    })
}

/// A number without a unit, for functions that also take [`size`].
pub(super) fn number(number: u64) -> String {
    number.to_string()
}

/// A size for people, such as "1.5 KiB", rounded down.
pub(super) fn size(octets: u64) -> String {
    const UNITS: [&str; 4] = ["KiB", "MiB", "GiB", "TiB"];
    if octets < 1024 {
        return format!("{octets} bytes");
    }
    let mut whole = octets;
    let mut rest = 0;
    let mut unit = "";
    for name in UNITS {
        if whole < 1024 {
            break;
        }
        rest = whole % 1024;
        whole /= 1024;
        unit = name;
    }
    match rest * 10 / 1024 {
        0 => format!("{whole} {unit}"),
        tenths => format!("{whole}.{tenths} {unit}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_converted_to_bytes_and_other_words_are_kept() {
        for (text, sent) in [
            ("2GiB", "2147483648"),
            ("2 GiB", "2147483648"),
            ("1G", "1073741824"),
            ("1GB", "1000000000"),
            ("1000", "1000"),
            ("none", "none"),
            ("default", "default"),
        ] {
            assert_eq!(parse_size("--size", text).unwrap(), sent);
        }
        assert!(parse_size("--size", "many GiB").is_err());
        assert!(parse_size("--size", "99999999999 TiB").is_err());
    }

    #[test]
    fn sizes_are_rounded_down_to_a_short_text() {
        for (octets, text) in [
            (0, "0 bytes"),
            (1023, "1023 bytes"),
            (1024, "1 KiB"),
            (1536, "1.5 KiB"),
            ((1 << 20) - 1, "1023.9 KiB"),
            (1 << 30, "1 GiB"),
            (u64::MAX, "16777215.9 TiB"),
        ] {
            assert_eq!(size(octets), text);
        }
    }
}
