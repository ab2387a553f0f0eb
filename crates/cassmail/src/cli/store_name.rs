//! The argument that names the source or the target of `copy`.

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

/// A store, as it is named on the command line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum StoreName {
    /// An embedded store in its data folder.
    Embedded(PathBuf),
    /// The keyspace that the `[store.cassandra]` of a configuration names.
    Cassandra(PathBuf),
}

impl FromStr for StoreName {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text.split_once(':') {
            Some(("embedded", folder)) if !folder.is_empty() => Ok(Self::Embedded(folder.into())),
            Some(("cassandra", file)) if !file.is_empty() => Ok(Self::Cassandra(file.into())),
            _ => Err("expected embedded:DIR or cassandra:FILE (a configuration file)"),
        }
    }
}

impl fmt::Display for StoreName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Embedded(folder) => write!(f, "embedded:{}", folder.display()),
            Self::Cassandra(file) => write!(f, "cassandra:{}", file.display()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_store_is_named_by_kind_and_location() {
        let parsed = |text: &str| text.parse::<StoreName>();
        let folder = StoreName::Embedded("/var/lib/cassmail".into());
        assert_eq!(parsed("embedded:/var/lib/cassmail"), Ok(folder.clone()));
        assert_eq!(folder.to_string(), "embedded:/var/lib/cassmail");
        let file = StoreName::Cassandra("a:b.toml".into());
        assert_eq!(parsed("cassandra:a:b.toml"), Ok(file));
        for wrong in ["", "embedded:", "memory:", "/var/lib/cassmail", "cassandra"] {
            assert!(parsed(wrong).is_err(), "{wrong}");
        }
    }
}
