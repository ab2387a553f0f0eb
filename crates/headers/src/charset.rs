//! Finds the charset that a message declares.

use encoding_rs::{BIG5, EUC_KR, Encoding, GBK, SHIFT_JIS, WINDOWS_874};

/// The charset with this label. Python and Java name some by their code page in Windows, which the
/// Encoding Standard does not list.
pub(crate) fn with_label(label: &str) -> Option<&'static Encoding> {
    match label.to_ascii_lowercase().as_str() {
        "cp874" | "ms874" => Some(WINDOWS_874),
        "cp932" => Some(SHIFT_JIS),
        "cp936" | "ms936" => Some(GBK),
        "cp949" | "ms949" => Some(EUC_KR),
        "cp950" | "ms950" => Some(BIG5),
        _ => Encoding::for_label_no_replacement(label.as_bytes()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn code_pages_of_windows_are_decoded() {
        for (label, bytes, text) in [
            ("CP936", b"\xd6\xd0", "\u{4e2d}"),
            ("cp949", b"\xc7\xd1", "\u{d55c}"),
            ("cp932", b"\x82\xa0", "\u{3042}"),
        ] {
            assert_eq!(with_label(label).unwrap().decode(bytes).0, text);
        }
    }
}
