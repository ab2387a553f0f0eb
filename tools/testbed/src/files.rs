//! Reads logs, and sets the permissions of files.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

/// The number of lines of a log that an error shows.
const TAIL_LINES: usize = 40;

/// The text of a log so far; empty if it does not exist yet.
pub fn read_log(path: &Path) -> String {
    String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).into_owned()
}

/// The last lines of a log.
pub fn tail(path: &Path) -> String {
    let text = read_log(path);
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(TAIL_LINES)..].join("\n")
}

/// Sets the permissions of a file or folder.
#[track_caller]
pub fn set_mode(path: impl AsRef<Path>, mode: u32) {
    fs::set_permissions(path, fs::Permissions::from_mode(mode)).expect("the file is ours");
}

/// Creates a folder with these permissions, and its missing parents.
#[track_caller]
pub fn create_folder(path: &Path, mode: u32) {
    fs::create_dir_all(path).expect("a writable folder");
    set_mode(path, mode);
}
