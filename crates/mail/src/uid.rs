//! The numbers by which IMAP clients recognize messages (RFC 3501 2.3.1.1).

use std::fmt;
use std::num::NonZeroU32;

/// The number of a message in its mail folder. Under one [`UidValidity`], it never names another
/// message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Uid(NonZeroU32);

impl Uid {
    /// The lowest UID.
    pub const FIRST: Self = Self(NonZeroU32::MIN);

    /// The UID with this number. None for zero, and from 2^31 on: Thunderbird would never notice
    /// the removal of such a message.
    pub fn new(number: u32) -> Option<Self> {
        i32::try_from(number).ok()?;
        NonZeroU32::new(number).map(Self)
    }

    /// The number of the UID.
    pub fn get(self) -> u32 {
        self.0.get()
    }

    /// The next higher UID; none after the last one.
    pub fn successor(self) -> Option<Self> {
        Self::new(self.get().checked_add(1)?)
    }
}

impl fmt::Display for Uid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Changes when the UIDs of a mail folder may name other messages than before. Clients then drop
/// what they have cached.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct UidValidity(pub NonZeroU32);

impl fmt::Display for UidValidity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uids_are_above_zero_and_below_two_to_the_31st() {
        assert_eq!(Uid::new(0), None);
        assert_eq!(Uid::FIRST.successor(), Uid::new(2));
        assert_eq!(Uid::new((1 << 31) - 1).unwrap().successor(), None);
    }
}
