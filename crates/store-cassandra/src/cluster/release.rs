//! The versions of Cassandra that cassmail supports, and what 4.1 lacks.

/// The guardrails that cassmail advises and Cassandra 4.1 does not have.
pub(crate) const GUARDRAILS_SINCE_5_0: [&str; 3] = [
    "simplestrategy_enabled",
    "column_value_size_fail_threshold",
    "maximum_timestamp_fail_threshold",
];

/// The numbers of a node's `release_version`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Release(Vec<u32>);

impl Release {
    /// Reads a version such as `5.0.9` or `6.0-alpha2`. Any other text is an unsupported release.
    pub(crate) fn parse(version: &str) -> Self {
        let parts = version.split(['.', '-']);
        Self(parts.map_while(|part| part.parse().ok()).collect())
    }

    pub(crate) fn is_supported(&self) -> bool {
        matches!(self.0[..], [4, 1, ..] | [(5..), ..])
    }

    pub(crate) fn is_tested(&self) -> bool {
        matches!(self.0[..], [4, 1, (10..)] | [5, 0, (9..)])
    }

    /// Whether the node lacks unified compaction, the table `system_views.snapshots`, and
    /// [`GUARDRAILS_SINCE_5_0`].
    pub(crate) fn is_4_1(&self) -> bool {
        matches!(self.0[..], [4, 1, ..])
    }
}
