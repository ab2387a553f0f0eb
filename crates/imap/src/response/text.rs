//! What can be written as words of the protocol. The frequent types avoid `fmt`, which would take
//! most of the time of a long listing.

use core::fmt::NumBuffer;
use std::fmt;
use std::io::Write as _;

use cassmail_mail::{Flags, SystemFlag, Uid};

/// A value that is written without quotes.
pub(crate) trait Text {
    fn write_to(&self, bytes: &mut Vec<u8>);
}

impl Text for str {
    fn write_to(&self, bytes: &mut Vec<u8>) {
        bytes.extend_from_slice(self.as_bytes());
    }
}

impl Text for String {
    fn write_to(&self, bytes: &mut Vec<u8>) {
        self.as_str().write_to(bytes);
    }
}

impl Text for u64 {
    fn write_to(&self, bytes: &mut Vec<u8>) {
        self.format_into(&mut NumBuffer::new()).write_to(bytes);
    }
}

impl Text for u32 {
    fn write_to(&self, bytes: &mut Vec<u8>) {
        u64::from(*self).write_to(bytes);
    }
}

impl Text for usize {
    fn write_to(&self, bytes: &mut Vec<u8>) {
        (*self as u64).write_to(bytes);
    }
}

impl Text for Uid {
    fn write_to(&self, bytes: &mut Vec<u8>) {
        self.get().write_to(bytes);
    }
}

impl Text for Flags {
    fn write_to(&self, bytes: &mut Vec<u8>) {
        let system = SystemFlag::ALL.into_iter().filter(|&flag| self.has(flag));
        let keywords = Some(self.keyword_text()).filter(|text| !text.is_empty());

        let mut separator = "";
        for names in system.map(|flag| -> &str { flag.name() }).chain(keywords) {
            std::mem::replace(&mut separator, " ").write_to(bytes);
            names.write_to(bytes);
        }
    }
}

impl Text for fmt::Arguments<'_> {
    fn write_to(&self, bytes: &mut Vec<u8>) {
        // Writing to memory does not fail.
        let _ = bytes.write_fmt(*self);
    }
}

impl<T: Text + ?Sized> Text for &T {
    fn write_to(&self, bytes: &mut Vec<u8>) {
        T::write_to(self, bytes);
    }
}
