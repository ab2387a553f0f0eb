//! Finds the messages of an mbox: a plain file, one with gzip, a folder of Apple Mail, or standard
//! input.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader};
use std::os::fd::AsFd as _;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context as _, anyhow};
use cassmail_formats::UidlFormat;
use cassmail_formats::mbox::{self, Mark, MboxIndex};
use cassmail_server::print::{self, messages};
use flate2::bufread::MultiGzDecoder;

use super::files::{FileMailbox, MboxPart, MessageFiles, changed_ids, source_name};
use super::links;
use super::run::{SourceList, SourceMessage};

/// Whether messages that are marked as deleted are imported.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Deleted {
    LeaveOut,
    Import,
}

/// Lists the messages of a file.
pub(super) fn read(
    path: &Path,
    format: Option<&UidlFormat>,
    deleted: Deleted,
) -> anyhow::Result<FileMailbox> {
    let failed = || format!("failed to read {}", path.display());
    let file = open(path).with_context(failed)?;
    let index = mbox::index(&file, format).with_context(failed)?;
    let remarks = remarks(&index);
    let (mut list, mut parts) = (Vec::new(), Vec::new());
    let (mut with_folder_data, mut with_deletion) = (0, 0);
    for message in index.messages {
        match message.mark {
            Some(Mark::FolderData) => with_folder_data += 1,
            Some(Mark::Deleted) if deleted == Deleted::LeaveOut => with_deletion += 1,
            Some(Mark::Deleted) | None => {
                parts.push(MboxPart {
                    bytes: message.start..message.end,
                    is_exported: message.is_exported,
                });
                list.push(SourceMessage {
                    former_id: message.ignored_id,
                    digest: Some(message.digest),
                    ..SourceMessage::from(message.unique_id)
                });
            }
        }
    }
    let mut mailbox = FileMailbox {
        // There may be several such files, for example one for each year.
        list: SourceList::archive(source_name(path), list),
        files: MessageFiles::Mbox(Arc::new(file), parts),
        left_out: 0,
        losses: Vec::new(),
        remarks,
    };
    mailbox.leave_out(
        with_folder_data,
        "no mail, but data of the old server (X-IMAP)",
    );
    let reason = "marked as deleted, trash or spam; to import such messages: --with-deleted";
    mailbox.leave_out(with_deletion, reason);
    Ok(mailbox)
}

/// Opens the file, the one in a folder of Apple Mail, or standard input for `-`.
fn open_as_it_is(path: &Path) -> anyhow::Result<File> {
    if path.as_os_str() == "-" {
        return Ok(io::stdin().as_fd().try_clone_to_owned()?.into());
    }
    let of_apple_mail = path.join("mbox");
    let path = match (path.is_dir(), of_apple_mail.is_file()) {
        (false, _) => path,
        (true, true) => &of_apple_mail,
        (true, false) => {
            return Err(anyhow!(
                "it is a folder without a file mbox; name a file in it, or use --maildir; in Apple \
                 Mail, export the mailbox first"
            ));
        }
    };

    links::check_owners(path)?;
    Ok(File::open(path)?)
}

/// Opens an mbox. A pipe or a compressed file is copied to an unnamed temporary file, since it has
/// to be read twice.
fn open(path: &Path) -> anyhow::Result<File> {
    let mut file = BufReader::new(open_as_it_is(path)?);
    let is_gzip = file.fill_buf()?.starts_with(b"\x1f\x8b");
    if !is_gzip && file.get_ref().metadata()?.is_file() {
        return Ok(file.into_inner());
    }
    let copied = tempfile::tempfile().and_then(|mut copy| {
        if is_gzip {
            io::copy(&mut MultiGzDecoder::new(file), &mut copy)?;
        } else {
            io::copy(&mut file, &mut copy)?;
        }
        Ok(copy)
    });
    let folder = std::env::temp_dir();
    copied.with_context(|| format!("failed to unpack it into {} (TMPDIR)", folder.display()))
}

/// Remarks about the places where the mbox is ambiguous.
fn remarks(index: &MboxIndex) -> Vec<String> {
    let mut remarks: Vec<_> = changed_ids(&index.changed).into_iter().collect();
    if let Some(first) = index.from_lines.first() {
        let lines = print::count(index.from_lines.len() as u64, "line", "lines");
        remarks.push(format!(
            "{lines} with \"From \" taken for text, not for the beginning of a message; the first \
             is line {first}"
        ));
    }
    if let Some(first) = index.odd_separators.first() {
        let lines = print::count(index.odd_separators.len() as u64, "line", "lines");
        remarks.push(format!(
            "{lines} with \"From \" and no date taken for the beginning of a message, since a \
             header follows; the first is line {first}"
        ));
    }
    if index.with_two_ids > 0 {
        remarks.push(format!(
            "{} with X-UIDL and X-UID: X-UIDL is the unique ID; Dovecot ignores it unless \
             pop3_reuse_xuidl is on; to do the same: --uidl-format",
            messages(index.with_two_ids)
        ));
    }
    remarks
}
