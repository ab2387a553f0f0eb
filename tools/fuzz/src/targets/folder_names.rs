//! Names of mail folders: each has one spelling in IMAP, and one directory in an export.

use cassmail_formats::maildir_export::storage_name;
use cassmail_mail::FolderName;

use super::Target;

pub(super) const TARGET: Target = Target {
    name: "folder-names",
    about: "names of folders: modified UTF-7, and their directories in an export",
    run,
    seeds,
    words: &[
        b"&",
        b"-",
        b"&-",
        b"/",
        b".",
        b"..",
        b"\\",
        b",",
        b"inbox",
        b"&APw-",
        b"&2D0",
        b"\xc3\xbc",
    ],
};

fn seeds() -> Vec<Vec<u8>> {
    let names = ["INBOX/a", "Entw&APw-rfe &- mehr/2026", "&2D3c7g-", "../x"];
    names.map(|name| name.as_bytes().to_vec()).to_vec()
}

fn run(data: &[u8]) {
    let Ok(text) = FolderName::decode_text(data) else {
        return;
    };
    let Ok(name) = text.parse::<FolderName>() else {
        return;
    };

    let written = name.to_utf7();
    assert!(written.bytes().all(|byte| (b' '..=b'~').contains(&byte)));
    let again = FolderName::decode_text(written.as_bytes());
    assert_eq!(again.as_deref(), Ok(name.as_str()));

    let numbered = name.numbered(2);
    assert_eq!(numbered.as_str().parse(), Ok(numbered.clone()));

    let directory = format!(".{}", storage_name(&name));
    assert!((2..=255).contains(&directory.len()), "{directory}");
    assert!(!directory.contains('/') && !directory.contains(".."));
}
