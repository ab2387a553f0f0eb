//! The old names of renamed settings. They continue to work, but only `docs/reference/old-names.md`
//! shows them.

/// The old name of each renamed setting, and its present one.
pub const OLD_NAMES: [(&str, &str); 2] = [
    ("admin.readings", "admin.metrics_listen"),
    ("tls.further", "tls.additional_certificates"),
];

/// The present name of a setting.
pub(crate) fn present_name(key: &str) -> &str {
    let renamed = OLD_NAMES.iter().find(|(old, _)| *old == key);
    renamed.map_or(key, |(_, present)| present)
}
