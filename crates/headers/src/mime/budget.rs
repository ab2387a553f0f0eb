//! Counts the memory that a structure takes for the values of fields.

/// Bytes that an allocator may need for one string, besides its content.
const ALLOCATION_OVERHEAD: usize = 16;

/// The memory that is still available, in bytes.
#[derive(Debug)]
pub(super) struct Budget(usize);

/// A value that owns strings.
pub(super) trait Strings {
    /// The lengths of its strings, in bytes.
    fn lengths(&self) -> impl Iterator<Item = usize>;
}

impl Strings for Vec<u8> {
    fn lengths(&self) -> impl Iterator<Item = usize> {
        [self.len()].into_iter()
    }
}

impl Budget {
    pub(super) fn new(size: usize) -> Self {
        Self(size)
    }

    /// Subtracts the memory of a value. False if the value does not fit, and has to be left out.
    pub(super) fn charge<T: Strings>(&mut self, value: &T) -> bool {
        let size = value
            .lengths()
            .map(|length| length.saturating_add(ALLOCATION_OVERHEAD))
            .fold(size_of::<T>(), usize::saturating_add);

        let rest = self.0.checked_sub(size);
        self.0 = rest.unwrap_or(self.0);
        rest.is_some()
    }

    /// The text, if there is one and it fits.
    pub(super) fn keep(&mut self, text: Option<Vec<u8>>) -> Option<Vec<u8>> {
        text.map(compact).filter(|text| self.charge(text))
    }
}

/// The list without spare capacity, which a budget does not count.
pub(super) fn compact<T>(mut list: Vec<T>) -> Vec<T> {
    list.shrink_to_fit();
    list
}
