//! Sizes as people write them, in commands, imports, forms and the API.

use std::fmt;
use std::str::FromStr;

/// A number of bytes. As a text it may have a unit: `G` and `GiB` are 2^30 bytes, as in Dovecot,
/// and `GB` is 10^9. Case and a space before the unit do not matter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Size(pub u64);

/// A text that is no size.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("expected a size such as 500MiB, 2G or 1.5GB")]
pub struct SizeError;

/// The units with their bytes, the largest first.
const UNITS: [(&str, u64); 8] = [
    ("TiB", 1 << 40),
    ("TB", 1_000_000_000_000),
    ("GiB", 1 << 30),
    ("GB", 1_000_000_000),
    ("MiB", 1 << 20),
    ("MB", 1_000_000),
    ("KiB", 1 << 10),
    ("kB", 1_000),
];

impl Size {
    /// The size of a unit, such as `MiB`.
    pub fn of_unit(unit: &str) -> Option<Self> {
        let is = |name: &str| name.eq_ignore_ascii_case(unit);
        if ["B", "byte", "bytes"].into_iter().any(is) {
            return Some(Self(1));
        }
        let mut units = UNITS.into_iter();
        let found = units.find(|(name, _)| is(name) || name.strip_suffix("iB").is_some_and(is));
        found.map(|(_, bytes)| Self(bytes))
    }

    /// Reads a size in which a number without a unit counts `default_unit`.
    pub fn parse_in(text: &str, default_unit: Self) -> Result<Self, SizeError> {
        let text = text.trim();
        let number = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
        let Self(unit) = match &text[number.len()..] {
            "" => default_unit,
            unit => Self::of_unit(unit).ok_or(SizeError)?,
        };
        let hundredths = hundredths(number.trim_end()).ok_or(SizeError)?;
        if unit == 1 && hundredths % 100 != 0 {
            return Err(SizeError);
        }
        let bytes = hundredths.checked_mul(unit.into()).ok_or(SizeError)? / 100;
        bytes.try_into().map(Self).map_err(|_| SizeError)
    }
}

/// Reads a number with at most two decimals. Three are refused: 1.500 is 1500 in many countries.
fn hundredths(number: &str) -> Option<u128> {
    let (whole, decimals) = number.split_once('.').unwrap_or((number, "0"));
    if !matches!(decimals.len(), 1 | 2) || decimals.starts_with('+') {
        return None;
    }
    let whole: u64 = whole.parse().ok()?;
    let decimals: u8 = format!("{decimals:0<2}").parse().ok()?;
    Some(u128::from(whole) * 100 + u128::from(decimals))
}

impl FromStr for Size {
    type Err = SizeError;

    fn from_str(text: &str) -> Result<Self, SizeError> {
        Self::parse_in(text, Self(1))
    }
}

/// In the largest unit that gives a whole number, so that it is read back unchanged.
impl fmt::Display for Size {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut units = UNITS.into_iter();
        match units.find(|(_, bytes)| self.0 > 0 && self.0.is_multiple_of(*bytes)) {
            Some((unit, bytes)) => write!(f, "{} {unit}", self.0 / bytes),
            None => write!(f, "{} bytes", self.0),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_read_as_people_write_them() {
        for (bytes, texts) in [
            (2 << 30, ["2G", "2 GiB", "2gib", "2147483648"]),
            (2_000_000_000, ["2GB", "2\u{a0}GB", " 2 gb ", "2000 MB"]),
            (1536, ["1.5K", "1.50 KiB", "1536 bytes", "+1536"]),
        ] {
            for text in texts {
                assert_eq!(text.parse(), Ok(Size(bytes)), "{text}");
            }
        }
    }

    #[test]
    fn uncertain_and_impossible_sizes_are_refused() {
        for text in [
            "",
            "G",
            "-1",
            "1.5",
            "1,5G",
            "1.500 MB",
            "1.G",
            "1.+5G",
            "2 Gbit",
            "1e9",
            "99999999 TiB",
        ] {
            assert_eq!(text.parse::<Size>(), Err(SizeError), "{text}");
        }
    }

    #[test]
    fn a_shown_size_is_read_back_unchanged() {
        for (bytes, text) in [
            (2 << 30, "2 GiB"),
            (2_000_000_000, "2 GB"),
            (1_024_000, "1000 KiB"),
            (1025, "1025 bytes"),
            (u64::MAX, "18446744073709551615 bytes"),
        ] {
            assert_eq!(Size(bytes).to_string(), text);
            assert_eq!(text.parse(), Ok(Size(bytes)));
        }
    }
}
