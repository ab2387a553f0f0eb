//! The result of reading one line of a file.

/// A line of a file; several lines if they belong together.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Line<T> {
    /// Where it begins in the file, from 1.
    pub number: usize,
    /// Its entry, or why it has none.
    pub entry: Result<T, NoEntry>,
}

/// Why a line has no entry. The reasons never repeat a password.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NoEntry {
    /// The line is understood, and nothing has to be created for it.
    LeftOut(String),
    /// The line is not understood, or asks for something that is not possible.
    Rejected(String),
}

impl NoEntry {
    pub(crate) fn left_out(reason: &str) -> Self {
        Self::LeftOut(reason.to_owned())
    }

    /// A rejected line, with its reason.
    pub fn rejected(reason: impl std::fmt::Display) -> Self {
        Self::Rejected(reason.to_string())
    }
}

/// Completes a name without a domain; an address stays as it is.
pub fn with_domain(name: &str, domain: Option<&str>) -> Result<String, NoEntry> {
    match domain {
        _ if name.contains('@') => Ok(name.to_owned()),
        Some(domain) => Ok(format!("{name}@{domain}")),
        None => Err(NoEntry::rejected(
            "name without a domain; add the option: --domain DOMAIN",
        )),
    }
}
