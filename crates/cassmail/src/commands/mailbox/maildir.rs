//! Finds the messages of a Maildir, with the unique IDs that the old server has given them.

use std::fs::{self, File};
use std::io::{self, BufRead as _};
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use anyhow::{Context as _, anyhow};
use cassmail_formats::maildir::{self, IdSource};
use cassmail_formats::{CourierList, Digester, MessageDigest, UidList, UidlFormat, UniqueIds};
use cassmail_mail::Uidl;
use cassmail_server::print::messages;
use cassmail_service::may_be_counter;

use super::files::{FileMailbox, MessageFiles, changed_ids, source_name};
use super::links;
use super::run::{SourceList, SourceMessage};

/// The subfolders with messages: those that were read are in `cur`, the others in `new`.
pub(super) const MESSAGE_FOLDERS: [&str; 2] = ["cur", "new"];

/// Whether files without a unique ID are imported.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NewFiles {
    /// Not yet: the old server still runs, and will give them their unique IDs.
    Later,
    /// Yes: the old server is off.
    Now,
}

/// There is no Maildir at a path.
#[derive(Debug, thiserror::Error)]
#[error("{0} is no Maildir: it has neither cur nor new")]
pub(super) struct NoMaildir(String);

/// Lists the inbox of a Maildir.
pub(super) fn read_inbox(
    folder: &Path,
    format: &UidlFormat,
    new_files: NewFiles,
) -> anyhow::Result<FileMailbox> {
    let mut remarks = Vec::new();
    let source = id_source(folder, format, &mut remarks)?;
    let (mut mailbox, changed_ids) = read(folder, &source, new_files)?;
    remarks.extend(changed_ids);
    mailbox.remarks.splice(..0, remarks);
    for (place, message) in mailbox.list.messages.iter_mut().enumerate() {
        if may_be_counter(&message.unique_id) {
            let file = mailbox.files.open(place).ok();
            message.digest = file.map(|file| file.header_digest());
        }
    }
    Ok(mailbox)
}

/// Lists a folder of a Maildir besides the inbox. POP3 has never shown its messages, so their file
/// names are their unique IDs. An account without that folder has nothing to import.
pub(super) fn read_folder(maildir: &Path, name: &str) -> anyhow::Result<FileMailbox> {
    if name.contains('/') || name.trim_start_matches('.').is_empty() {
        return Err(anyhow!(
            "expected the name of a folder, such as .Archive, got {name}"
        ));
    }
    let places = [maildir.join(name), maildir.join(format!(".{name}"))];
    let Some(folder) = places.iter().find(|place| is_maildir(place)) else {
        // A wrong path is an error.
        message_files(maildir)?;
        return Ok(FileMailbox {
            list: SourceList::archive(source_name(&places[0]), Vec::new()),
            files: MessageFiles::Maildir(maildir.to_owned(), Vec::new()),
            left_out: 0,
            losses: Vec::new(),
            remarks: vec![format!("no folder {name}")],
        });
    };
    links::check_owners(folder)?;
    let (mut mailbox, changed_ids) = read(folder, &IdSource::FileNames, NewFiles::Now)?;
    mailbox.remarks.splice(..0, changed_ids);
    mailbox.list.is_whole = false;
    if let MessageFiles::Maildir(_, files) = &mailbox.files {
        for (message, file) in mailbox.list.messages.iter_mut().zip(files) {
            // A file that cannot be read is named when it is imported.
            message.digest = digest_of(&folder.join(file)).ok();
            message.file_name = None;
        }
    }
    Ok(mailbox)
}

/// Lists the messages of one directory with `cur` and `new`. Also returns a remark about the unique
/// IDs that had to be changed, which matters only where POP3 shows them.
pub(super) fn read(
    folder: &Path,
    source: &IdSource,
    new_files: NewFiles,
) -> anyhow::Result<(FileMailbox, Option<String>)> {
    let (files, ignored) = message_files(folder)?;
    let names: Vec<_> = files.iter().map(|file| name_of(file).to_vec()).collect();
    let listing = maildir::list(&names, source);
    drop(names);
    let (mut ids, mut list, mut listed_files) = (UniqueIds::default(), Vec::new(), Vec::new());
    let known = listing.messages.into_iter();
    let known = known.map(|message| (message.file, Some(message.unique_id)));
    let unseen = listing.unseen.iter().filter(|_| new_files == NewFiles::Now);
    for (file, unique_id) in known.chain(unseen.map(|&file| (file, None))) {
        let name = name_of(&files[file]);
        let base_name = String::from_utf8_lossy(maildir::base_name(name));
        let unique_id = ids.add(unique_id.as_ref().map_or(&*base_name, Uidl::as_str));
        // Older versions took flags without a colon for a part of the name.
        let has_other_flags = !name.contains(&b':') && maildir::base_name(name) != name;
        let former_id = || UniqueIds::default().add(&String::from_utf8_lossy(name));
        list.push(SourceMessage {
            former_id: has_other_flags.then(former_id),
            file_name: Some(base_name.into()),
            ..SourceMessage::from(unique_id)
        });
        listed_files.push(files[file].clone());
    }
    let mut mailbox = FileMailbox {
        list: SourceList::inbox(source_name(folder), list),
        files: MessageFiles::Maildir(folder.to_owned(), listed_files),
        left_out: 0,
        losses: Vec::new(),
        remarks: Vec::new(),
    };
    match (listing.unseen.len(), new_files) {
        (0, _) => {}
        (number, NewFiles::Later) => {
            let reason = "not in the list of the old server yet; imported with --final";
            mailbox.leave_out(number, reason);
        }
        (number, NewFiles::Now) => mailbox.remarks.push(format!(
            "{} of {} not in the list of the old server: the file name is the unique ID",
            messages(number),
            files.len()
        )),
    }
    if let Some(first) = ignored.iter().min() {
        let reason = format!("a hidden file or a folder, such as {}", first.display());
        mailbox.leave_out(ignored.len(), &reason);
    }
    Ok((mailbox, changed_ids(&listing.changed)))
}

/// Whether a folder has `cur` or `new`. One is enough, since archives and git leave out empty
/// folders.
pub(super) fn is_maildir(folder: &Path) -> bool {
    MESSAGE_FOLDERS
        .iter()
        .any(|part| folder.join(part).is_dir())
}

/// Paths within a Maildir.
type Paths = Vec<Box<Path>>;

/// The files of all messages, and the ignored entries: hidden files and folders.
pub(super) fn message_files(folder: &Path) -> anyhow::Result<(Paths, Paths)> {
    let (mut files, mut ignored, mut is_found) = (Vec::new(), Vec::new(), false);
    for part in MESSAGE_FOLDERS {
        let path = folder.join(part);
        let failed = || format!("failed to read {}", path.display());
        let entries = match fs::read_dir(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            entries => entries.with_context(failed)?,
        };
        is_found = true;
        for entry in entries {
            let entry = entry.with_context(failed)?;
            let name = entry.file_name();
            let is_folder = entry.file_type().is_ok_and(|kind| kind.is_dir());
            let is_ignored = is_folder || name.as_bytes().starts_with(b".");
            let paths = if is_ignored { &mut ignored } else { &mut files };
            paths.push(Path::new(part).join(name).into_boxed_path());
        }
    }
    if !is_found {
        return Err(NoMaildir(folder.display().to_string()).into());
    }
    Ok((files, ignored))
}

pub(super) fn name_of(file: &Path) -> &[u8] {
    file.file_name().unwrap_or_default().as_bytes()
}

fn digest_of(path: &Path) -> io::Result<MessageDigest> {
    links::check_owners(path)?;
    let mut file = io::BufReader::with_capacity(64 * 1024, File::open(path)?);
    let mut digester = Digester::default();
    while let piece @ [_, ..] = file.fill_buf()? {
        digester.feed(piece);
        let length = piece.len();
        file.consume(length);
    }
    Ok(digester.finish())
}

/// A remark about the folders besides the inbox, if there are any. They are not imported, since
/// POP3 never showed them.
pub(super) fn other_folders(folder: &Path) -> Option<String> {
    let entries = fs::read_dir(folder).ok()?.filter_map(Result::ok);
    let folders = entries.filter(|entry| is_maildir(&entry.path()));
    let mut names: Vec<_> = folders.map(|entry| entry.file_name()).collect();
    names.sort();
    let first = names.first()?.to_string_lossy().into_owned();
    let number = cassmail_server::print::count(names.len() as u64, "folder", "folders");
    Some(format!(
        "{number} besides the inbox not imported, such as {first}: POP3 shows none; to import one: \
         --folder; to import all for IMAP: --folders"
    ))
}

/// Reads the list of unique IDs of Dovecot or Courier. If both exist, the newer one counts.
fn id_source(
    folder: &Path,
    format: &UidlFormat,
    remarks: &mut Vec<String>,
) -> anyhow::Result<IdSource> {
    const LIST_FILES: [&str; 2] = ["dovecot-uidlist", "courierpop3dsizelist"];
    let [dovecot, courier] = LIST_FILES.map(|name| folder.join(name));
    let changed = |path: &Path| fs::metadata(path).and_then(|about| about.modified()).ok();
    let times = (changed(&dovecot), changed(&courier));
    let is_dovecot = times.0 >= times.1;
    let path = match times {
        (None, None) => return Ok(IdSource::FileNames),
        _ if is_dovecot => &dovecot,
        _ => &courier,
    };
    if let (Some(_), Some(_)) = times {
        let name = LIST_FILES[usize::from(!is_dovecot)];
        remarks.push(format!(
            "unique IDs are those of {name}, which is newer than the other list"
        ));
    }
    let failed = || format!("failed to read {}", path.display());
    let file = File::open(path).with_context(failed)?;
    Ok(if is_dovecot {
        IdSource::Dovecot(UidList::read(file).with_context(failed)?, format.clone())
    } else {
        IdSource::Courier(CourierList::read(file).with_context(failed)?)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A Maildir with the files `1.a` (read), `2.b` and `3.c`.
    fn maildir() -> tempfile::TempDir {
        let folder = tempfile::tempdir().unwrap();
        for part in ["cur", "new", ".Sent/cur"] {
            fs::create_dir_all(folder.path().join(part)).unwrap();
        }
        for file in ["cur/1.a:2,S", "new/2.b", "new/3.c", "new/.nfs1"] {
            fs::write(folder.path().join(file), file).unwrap();
        }
        folder
    }

    fn read(folder: &Path, new_files: NewFiles) -> (Vec<String>, Vec<String>) {
        let mailbox = read_inbox(folder, &UidlFormat::default(), new_files).unwrap();
        (unique_ids(&mailbox), mailbox.remarks)
    }

    fn unique_ids(mailbox: &FileMailbox) -> Vec<String> {
        let messages = mailbox.list.messages.iter();
        messages.map(|one| one.unique_id.to_string()).collect()
    }

    #[test]
    fn a_copy_through_windows_without_empty_folders_keeps_its_unique_ids() {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("cur")).unwrap();
        fs::write(folder.path().join("cur/1.a_2,S"), "x").unwrap();
        let list = "3 V16 N9\r\n1 :1.a:2,S\r\n";
        fs::write(folder.path().join("dovecot-uidlist"), list).unwrap();
        let (ids, remarks) = read(folder.path(), NewFiles::Now);
        assert_eq!(
            (ids, remarks),
            (vec!["0000000100000010".to_owned()], vec![])
        );
    }

    #[test]
    fn a_maildir_without_a_list_has_its_file_names_as_ids() {
        let folder = maildir();
        let (ids, remarks) = read(folder.path(), NewFiles::Later);
        assert_eq!(ids, ["1.a", "2.b", "3.c"]);
        let remark = "1 folder besides the inbox not imported, such as .Sent: POP3 shows none; to \
                      import one: --folder; to import all for IMAP: --folders";
        assert_eq!(other_folders(folder.path()).unwrap(), remark);
        let hidden = "1 message left out: a hidden file or a folder, such as new/.nfs1";
        assert_eq!(remarks, [hidden]);
    }

    #[test]
    fn new_files_wait_until_the_old_server_is_off() {
        let folder = maildir();
        let list = "3 V16 N9\n1 :2.b\n2 POLD O1 :1.a\n";
        fs::write(folder.path().join("dovecot-uidlist"), list).unwrap();
        let (ids, remarks) = read(folder.path(), NewFiles::Later);
        assert_eq!(ids, ["OLD", "0000000100000010"]);
        assert!(
            remarks[0].starts_with("1 message left out: not in the list"),
            "{remarks:?}"
        );
        let (ids, remarks) = read(folder.path(), NewFiles::Now);
        assert_eq!(ids, ["OLD", "0000000100000010", "3.c"]);
        assert!(remarks[0].starts_with("1 message of 3 not in the list"));
    }

    #[test]
    fn another_folder_has_its_file_names_as_ids() {
        let maildir = maildir();
        fs::write(maildir.path().join(".Sent/cur/4.d:2,S"), "x").unwrap();
        for name in [".Sent", "Sent"] {
            let folder = read_folder(maildir.path(), name).unwrap();
            assert_eq!(unique_ids(&folder), ["4.d"]);
            assert!(!folder.list.is_whole);
        }
        let missing = read_folder(maildir.path(), ".Junk").unwrap();
        assert_eq!(
            (missing.list.messages.len(), &*missing.remarks[0]),
            (0, "no folder .Junk")
        );
        for wrong in ["..", ".", "", "../other"] {
            assert!(read_folder(maildir.path(), wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_folder_that_is_no_maildir_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        let read = read_inbox(folder.path(), &UidlFormat::default(), NewFiles::Now);
        let error = format!("{:#}", read.err().unwrap());
        assert!(error.contains(" is no Maildir: "), "{error}");
    }
}
