//! Adds what IMAP clients know to the list of one folder of a Maildir: UIDs, flags and dates.

use std::collections::{BTreeSet, HashMap};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use anyhow::Context as _;
use cassmail_admin::api::imports::OldFolderInfo;
use cassmail_formats::maildir::IdSource;
use cassmail_formats::maildir_import::{KeywordNames, date_before_copy};
use cassmail_formats::{ListError, UidList};
use cassmail_mail::{FolderName, InternalDate, Uid};
use cassmail_server::print::messages;

use super::files::{FileMailbox, MessageFiles, source_name};
use super::folder_tree::FolderDirectory;
use super::links::resolve_within;
use super::maildir::{self, NewFiles, name_of};
use super::run::{ImapDetails, SourceList};

/// The file in which Dovecot keeps the UIDs of a folder.
pub(super) const UID_LIST: &str = "dovecot-uidlist";

/// The highest UIDNEXT that is kept. It leaves room for a gap, and for new mail below 2^31.
const MAX_IMPORTED_UID_NEXT: u32 = 1 << 30;

/// Why the UIDs of a folder cannot be kept, as a clause.
type NoUids = &'static str;

/// Lists a folder besides the inbox. The names of its files are its unique IDs.
pub(super) fn list_files(directory: &Path) -> anyhow::Result<FileMailbox> {
    if maildir::is_maildir(directory) {
        let (mailbox, _changed_ids) =
            maildir::read(directory, &IdSource::FileNames, NewFiles::Now)?;
        return Ok(mailbox);
    }
    Ok(FileMailbox {
        list: SourceList::inbox(source_name(directory), Vec::new()),
        files: MessageFiles::Maildir(directory.to_owned(), Vec::new()),
        left_out: 0,
        remarks: Vec::new(),
        losses: Vec::new(),
    })
}

/// Reads one of Dovecot's lists; none if there is no such file.
pub(super) fn read_optional<T>(
    directory: &Path,
    name: &str,
    read: impl FnOnce(File) -> Result<T, ListError>,
) -> anyhow::Result<Option<T>> {
    let path = directory.join(name);
    let failed = || format!("failed to read {}", path.display());
    match resolve_within(directory, &path).and_then(File::open) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        file => read(file.with_context(failed)?)
            .map(Some)
            .with_context(failed),
    }
}

/// The UIDs of a folder, if they can be kept.
pub(super) fn read_uid_list(directory: &Path) -> anyhow::Result<Result<UidList, NoUids>> {
    Ok(match read_optional(directory, UID_LIST, UidList::read)? {
        None => Err("it has no dovecot-uidlist"),
        Some(list) if list.uid_validity == 0 => Err("its dovecot-uidlist has no UIDVALIDITY"),
        Some(list) if list.uid_next > MAX_IMPORTED_UID_NEXT => Err("its UIDs are above 2^30"),
        Some(list) => Ok(list),
    })
}

pub(super) fn folder_info(
    name: &FolderName,
    uid_list: Option<&UidList>,
    messages: usize,
) -> OldFolderInfo {
    OldFolderInfo {
        name: name.to_string(),
        uid_validity: uid_list.map(|list| list.uid_validity),
        uid_next: uid_list.map(|list| list.uid_next.max(1)),
        messages,
    }
}

/// Adds the details to each message of a folder, and says what cannot be kept.
pub(super) fn add(mailbox: &mut FileMailbox, folder: &FolderDirectory) -> anyhow::Result<()> {
    let MessageFiles::Maildir(directory, files) = &mailbox.files else {
        return Ok(());
    };
    check_no_link_leaves(directory, files)?;
    let uid_list = read_uid_list(directory)?;
    let keywords = read_optional(directory, "dovecot-keywords", KeywordNames::read)?;
    let keywords = keywords.unwrap_or_default();

    let uid_of = |file: &Path| Uid::new(uid_list.as_ref().ok()?.message(name_of(file))?.uid);
    let mut holders = HashMap::<Uid, usize>::new();
    for uid in files.iter().filter_map(|file| uid_of(file)) {
        *holders.entry(uid).or_default() += 1;
    }

    let mut lost_flags = BTreeSet::new();
    let mut copied_files = 0;
    for (message, file) in mailbox.list.messages.iter_mut().zip(files) {
        let modified = fs::metadata(directory.join(file))
            .ok()
            .map(|file| file.mtime());
        let before_copy = modified.and_then(|time| date_before_copy(name_of(file), time));
        copied_files += usize::from(before_copy.is_some());

        message.imap = Some(Box::new(ImapDetails {
            uid: uid_of(file).filter(|uid| holders[uid] == 1),
            flags: keywords.flags_of(name_of(file), &mut lost_flags),
            date: before_copy
                .or(modified)
                .map(|seconds| InternalDate { seconds }),
        }));
    }
    mailbox.list.folder = Some(folder_info(
        &folder.name,
        uid_list.as_ref().ok(),
        files.len(),
    ));

    let losses = &mut mailbox.losses;
    if let (Err(why), false) = (&uid_list, files.is_empty()) {
        losses.push(format!("clients download this folder again, since {why}"));
    }
    let ambiguous: usize = holders.values().filter(|&&count| count > 1).sum();
    if ambiguous > 0 {
        let number = messages(ambiguous);
        losses.push(format!(
            "{number} get new UIDs, since several files have the same"
        ));
    }
    // Dovecot lists each file before it moves that to `cur`.
    let is_unlisted = |file: &Path| file.starts_with("cur") && uid_of(file).is_none();
    let unlisted = files.iter().filter(|file| is_unlisted(file)).count();
    if uid_list.is_ok() && unlisted > 0 {
        let number = messages(unlisted);
        losses.push(format!(
            "{number} get new UIDs, since {UID_LIST} lacks them"
        ));
    }
    if !lost_flags.is_empty() {
        losses.push(format!(
            "flags are left out that are no valid keywords, or have no name in dovecot-keywords: \
             {lost_flags:?}"
        ));
    }
    if copied_files > 0 {
        losses.push(format!(
            "{} with the date in the file name, since the file is newer; copy with rsync -a to \
             keep dates",
            messages(copied_files)
        ));
    }
    Ok(())
}

fn check_no_link_leaves(directory: &Path, files: &[Box<Path>]) -> anyhow::Result<()> {
    let parts = maildir::MESSAGE_FOLDERS
        .iter()
        .map(|part| directory.join(part));
    let paths = parts.chain(files.iter().map(|file| directory.join(file)));
    for link in paths.filter(|path| path.is_symlink()) {
        resolve_within(directory, &link).with_context(|| link.display().to_string())?;
    }
    Ok(())
}
