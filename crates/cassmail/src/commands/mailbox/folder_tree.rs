//! Finds the folders of a Maildir, in the layouts Maildir++ and `LAYOUT=fs`, and its subscriptions.

use std::collections::BTreeSet;
use std::ffi::{OsStr, OsString};
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use cassmail_admin::api::imports::{OldFolderInfo, OldFolderListInfo};
use cassmail_formats::maildir_import::{StoredName, read_subscriptions};
use cassmail_mail::FolderName;
use cassmail_store::folders::MAX_FOLDERS;

use super::files::source_name;
use super::imap_details::{self, UID_LIST, read_optional};
use super::links::resolve_within;
use super::maildir::{MESSAGE_FOLDERS, is_maildir, message_files};
use crate::cli::Vanished;

/// A file that Dovecot writes only at the top of a Maildir.
const TOP_MARK: &str = "dovecot-uidvalidity";

const CONVERSION: &str =
    "make a plain Maildir of it with doveadm backup, as in docs/manual/moving-imap.md";

/// The folders of one account.
pub(super) struct FolderTree {
    /// The name of the source, which is that of the inbox.
    pub(super) source: String,
    /// The inbox is the last, so that it is as recent as possible.
    pub(super) folders: Vec<FolderDirectory>,
    subscriptions: BTreeSet<FolderName>,
    /// What cannot be kept.
    pub(super) losses: Vec<String>,
}

/// A folder, and the directory with its `cur` and `new`.
pub(super) struct FolderDirectory {
    pub(super) name: FolderName,
    pub(super) path: PathBuf,
    info: OldFolderInfo,
}

impl FolderTree {
    pub(super) fn read(root: &Path) -> anyhow::Result<Self> {
        let inbox = inbox_directory(root);
        check_is_top(root, &inbox)?;

        let (mut directories, links) = find_directories(root)?;
        directories.retain(|directory| root.join(directory) != inbox);
        check_no_dirname(root, &directories)?;
        let nested = directories.iter().find(|path| dotted_name(path).is_none());
        if let Some(nested) = nested {
            check_is_of_dovecot(root, &inbox, nested)?;
        }

        let left_out =
            |link: &PathBuf| format!("{} is left out: it is a symbolic link", quoted(link));
        let mut losses: Vec<_> = links.iter().map(left_out).collect();

        let mut names = BTreeSet::from([FolderName::inbox()]);
        let mut folders = Vec::new();
        for directory in &directories {
            let name = name_for(directory, &mut names, &mut losses);
            folders.push(FolderDirectory::read(name, root.join(directory))?);
        }
        if inbox != root && is_maildir(root) && !message_files(root)?.0.is_empty() {
            let name = free_name(&FolderName::inbox(), &mut names);
            losses.push(format!(
                "the mail of a second inbox, at the top, goes to {name}"
            ));
            folders.push(FolderDirectory::read(name, root.to_owned())?);
        }
        if is_folder(&inbox) {
            folders.push(FolderDirectory::read(FolderName::inbox(), inbox.clone())?);
        }

        let separator = if nested.is_some() { b'/' } else { b'.' };
        Ok(Self {
            source: source_name(&inbox),
            folders,
            subscriptions: subscriptions(root, separator, names)?,
            losses,
        })
    }

    /// The folders as the API takes them.
    pub(super) fn info(&self, vanished: Option<Vanished>, is_last: bool) -> OldFolderListInfo {
        OldFolderListInfo {
            source: self.source.clone(),
            folders: self
                .folders
                .iter()
                .map(|folder| folder.info.clone())
                .collect(),
            subscriptions: self.subscriptions.iter().map(ToString::to_string).collect(),
            vanished: vanished.map(Into::into),
            is_last,
        }
    }
}

impl FolderDirectory {
    fn read(name: FolderName, path: PathBuf) -> anyhow::Result<Self> {
        let messages = imap_details::list_files(&path)?.list.messages.len();
        let uid_list = imap_details::read_uid_list(&path)?;
        let info = imap_details::folder_info(&name, uid_list.as_ref().ok(), messages);
        Ok(Self { name, path, info })
    }
}

/// The directory of the inbox: the Maildir itself, unless Dovecot's `INBOX=` has put it below.
pub(super) fn inbox_directory(root: &Path) -> PathBuf {
    let places = [root.to_owned(), root.join("INBOX"), root.join(".INBOX")];
    let is_own = |place: &&PathBuf| *place == root || !place.is_symlink();
    let mut inboxes = places
        .iter()
        .filter(is_own)
        .filter(|place| is_maildir(place));
    let with_list = inboxes.clone().find(|place| place.join(UID_LIST).exists());
    with_list
        .or_else(|| inboxes.next())
        .unwrap_or(&places[0])
        .clone()
}

/// Without a list, all `folders` are subscribed: many clients show no others.
fn subscriptions(
    root: &Path,
    separator: u8,
    folders: BTreeSet<FolderName>,
) -> anyhow::Result<BTreeSet<FolderName>> {
    let read = |file| read_subscriptions(file, separator);
    let Some(listed) = read_optional(root, "subscriptions", read)? else {
        return Ok(folders);
    };

    // A space at the end of a line counts only if a folder has it.
    let meant = |name: FolderName| match name.as_str().trim_end().parse() {
        Ok(trimmed) if !folders.contains(&name) => trimmed,
        _ => name,
    };
    Ok(listed.into_iter().map(meant).collect())
}

/// Archives and git leave out the empty `cur` and `new` of a folder without mail.
fn is_folder(directory: &Path) -> bool {
    is_maildir(directory) || directory.join(UID_LIST).exists()
}

/// Fails unless `root` is the Maildir of an account. Those of others may be below any other path.
fn check_is_top(root: &Path, inbox: &Path) -> anyhow::Result<()> {
    if is_folder(inbox) {
        return Ok(());
    }
    if root.join("mailboxes").is_dir() {
        bail!(
            "{} is in Dovecot's format mdbox or sdbox; {CONVERSION}",
            root.display()
        );
    }
    // Dovecot creates an inbox only when it is needed.
    if !root.join(TOP_MARK).exists() {
        message_files(inbox)?;
    }
    Ok(())
}

/// Only Dovecot has folders whose directories begin with no dot. Without its files, these may be
/// accounts: one with the name "new" makes a domain look like a Maildir.
fn check_is_of_dovecot(root: &Path, inbox: &Path, nested: &Path) -> anyhow::Result<()> {
    if !root.join(TOP_MARK).exists() && !inbox.join(UID_LIST).exists() {
        bail!(
            "{} may be the Maildir of another account; correct the path, or if it is a folder, \
             create the file {}",
            quoted(&root.join(nested)),
            root.join(TOP_MARK).display()
        );
    }
    Ok(())
}

/// The directories of all folders below `root`, and the links that give them further names; both
/// relative to it and sorted.
fn find_directories(root: &Path) -> anyhow::Result<(Vec<PathBuf>, Vec<PathBuf>)> {
    let mut found = Vec::new();
    let mut links = Vec::new();
    let mut unread = vec![PathBuf::new()];
    while let Some(parent) = unread.pop() {
        for name in subdirectories(&root.join(&parent))? {
            let directory = parent.join(name);
            let path = root.join(&directory);
            if path.is_symlink() {
                resolve_within(root, &path).with_context(|| quoted(&path))?;
                links.push(directory);
                continue;
            }
            if path.join(TOP_MARK).exists() {
                bail!(
                    "{} is the whole Maildir of an account, and no folder; correct the path, or \
                     move that away",
                    quoted(&path)
                );
            }

            if is_folder(&path) {
                found.push(directory.clone());
            }
            unread.push(directory);
        }
        if found.len() + unread.len() > 2 * MAX_FOLDERS {
            bail!("{} has more than {MAX_FOLDERS} folders", root.display());
        }
    }
    found.sort();
    links.sort();
    Ok((found, links))
}

/// The names of the directories in one, except for its own `cur`, `new` and `tmp`. A link without a
/// target may have been a directory.
fn subdirectories(path: &Path) -> anyhow::Result<Vec<OsString>> {
    let failed = || format!("failed to read {}", path.display());
    let mut names = Vec::new();
    for entry in fs::read_dir(path).with_context(failed)? {
        let entry = entry.with_context(failed)?;
        let name = entry.file_name();
        let has_messages = name == "tmp" || MESSAGE_FOLDERS.iter().any(|part| name == *part);
        let path = entry.path();
        let is_dangling = path.is_symlink() && !path.exists();
        if is_dangling || (path.is_dir() && (!has_messages || is_folder(&path))) {
            names.push(name);
        }
    }
    Ok(names)
}

/// With Dovecot's `DIRNAME=`, each folder is one level deeper than its name says.
fn check_no_dirname(root: &Path, directories: &[PathBuf]) -> anyhow::Result<()> {
    let [first, _, ..] = directories else {
        return Ok(());
    };
    let is_like_first = |directory: &PathBuf| directory.file_name() == first.file_name();
    let last_level = first.file_name().unwrap_or_default();
    let has_such_inbox = is_maildir(&root.join("INBOX").join(last_level));
    if directories.iter().all(is_like_first) && (has_such_inbox || directories.len() > 2) {
        bail!(
            "all folders of {} end with {}, as with Dovecot's DIRNAME; {CONVERSION}",
            root.display(),
            quoted(last_level.as_ref())
        );
    }
    Ok(())
}

/// What follows the dot in the name of a directory of Maildir++; none for any other directory.
fn dotted_name(directory: &Path) -> Option<&[u8]> {
    let name = directory.as_os_str().as_bytes().strip_prefix(b".")?;
    (!name.contains(&b'/')).then_some(name)
}

/// The name for the folder in a directory, which is added to `names`.
fn name_for(
    directory: &Path,
    names: &mut BTreeSet<FolderName>,
    losses: &mut Vec<String>,
) -> FolderName {
    let stored = match dotted_name(directory) {
        Some(name) => StoredName::of_levels(name.split(|&byte| byte == b'.')),
        None => StoredName::of_levels(directory.iter().map(OsStr::as_bytes)),
    };

    let name = free_name(&stored.name, names);
    if stored.is_changed || name != stored.name {
        losses.push(format!(
            "{} cannot keep its name, and becomes {name}; clients download it again",
            quoted(directory)
        ));
    }
    name
}

/// This name, or else one with a number. It is added to `names`.
fn free_name(wanted: &FolderName, names: &mut BTreeSet<FolderName>) -> FolderName {
    let mut name = wanted.clone();
    let mut number = 1;
    while !names.insert(name.clone()) {
        number += 1;
        name = wanted.numbered(number);
    }
    name
}

/// Users have chosen the names of directories, so control characters are escaped.
fn quoted(directory: &Path) -> String {
    format!("{:?}", directory.to_string_lossy())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    fn maildir(directories: &[&str]) -> tempfile::TempDir {
        let root = without_files(directories);
        fs::write(root.path().join(TOP_MARK), "").unwrap();
        root
    }

    fn without_files(directories: &[&str]) -> tempfile::TempDir {
        let root = tempfile::tempdir().unwrap();
        for directory in directories {
            fs::create_dir_all(root.path().join(directory)).unwrap();
        }
        root
    }

    fn names(tree: &FolderTree) -> Vec<&str> {
        tree.folders
            .iter()
            .map(|folder| folder.name.as_str())
            .collect()
    }

    #[test]
    fn both_layouts_give_the_same_folders_and_subscriptions() {
        for (directories, subscription) in [
            (
                ["cur", ".a.b/cur", ".B&APw-ro/new", "sieve/tmp"],
                "a.b \n \n",
            ),
            (["cur", "a/b/cur", "B&APw-ro/new", "a/tmp"], "a/b"),
            (["INBOX/cur", "a/b/cur", "B&APw-ro/new", "a/tmp"], "a/b"),
        ] {
            let root = maildir(&directories);
            fs::write(root.path().join("subscriptions"), subscription).unwrap();

            let tree = FolderTree::read(root.path()).unwrap();
            assert_eq!(names(&tree), ["B\u{fc}ro", "a/b", "INBOX"]);
            assert_eq!(tree.info(None, false).subscriptions, ["a/b"]);
            assert_eq!(tree.losses, [""; 0]);
        }
    }

    #[test]
    fn two_directories_never_become_one_folder() {
        let root = maildir(&["cur", ".a/cur", "a/cur", ".inbox/cur"]);

        let tree = FolderTree::read(root.path()).unwrap();
        assert_eq!(names(&tree), ["a", "INBOX (2)", "a (2)", "INBOX"]);
        assert_eq!(tree.losses.len(), 2);
    }

    #[test]
    fn a_second_name_of_a_folder_is_named_and_left_out() {
        let root = maildir(&["cur", ".Sent/cur"]);
        symlink(".Sent", root.path().join(".Alias")).unwrap();

        let tree = FolderTree::read(root.path()).unwrap();
        assert_eq!(names(&tree), ["Sent", "INBOX"]);
        assert_eq!(
            tree.losses,
            ["\".Alias\" is left out: it is a symbolic link"]
        );
    }

    #[test]
    fn a_link_out_of_the_maildir_or_to_nothing_is_refused() {
        let other = maildir(&["cur"]);
        fs::write(other.path().join("secret"), "x").unwrap();
        for (link, target) in [
            (".Shared", ""),
            (".Work", "gone"),
            (".Sent/cur", "gone"),
            ("subscriptions", "secret"),
        ] {
            let root = maildir(&["cur", ".Sent/new"]);
            symlink(other.path().join(target), root.path().join(link)).unwrap();

            let error = FolderTree::read(root.path()).err().unwrap();
            assert!(
                format!("{error:#}").contains("symbolic link"),
                "{link}: {error:#}"
            );
        }
    }

    #[test]
    fn a_directory_above_a_maildir_is_refused() {
        for directories in [
            ["ann/cur", "ben/cur"],
            ["ann/cur", "new"],
            ["Maildir/cur", "x"],
        ] {
            let root = without_files(&directories);
            assert!(FolderTree::read(root.path()).is_err(), "{directories:?}");
        }

        let root = maildir(&["cur", "ann/cur"]);
        fs::write(root.path().join("ann").join(TOP_MARK), "").unwrap();
        assert!(FolderTree::read(root.path()).is_err());
    }

    #[test]
    fn no_directory_with_mail_is_passed_over() {
        let root = maildir(&["new", ".INBOX/cur", "tmp/cur"]);
        for file in ["new/1.a", ".INBOX/dovecot-uidlist"] {
            fs::write(root.path().join(file), "").unwrap();
        }

        let tree = FolderTree::read(root.path()).unwrap();
        assert_eq!(names(&tree), ["tmp", "INBOX (2)", "INBOX"]);
    }

    #[test]
    fn other_formats_of_dovecot_are_refused_with_the_way_to_convert_them() {
        for directories in [["mailboxes", "storage"], ["INBOX/x/cur", "Sent/x/cur"]] {
            let root = maildir(&directories);
            let error = FolderTree::read(root.path()).err().unwrap();
            assert!(error.to_string().contains("doveadm backup"), "{error}");
        }
    }
}
