//! Finds the files of each mailbox, and the format of their unique IDs.

use std::collections::HashSet;
use std::io;
use std::path::{Path, PathBuf};

use anyhow::anyhow;
use cassmail_config::Settings;
use cassmail_formats::UidlFormat;
use cassmail_pop3::client::ServerUrl;
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::print;
use cassmail_service::unique_ids;

use super::files::FileMailbox;
use super::folder_tree::{FolderDirectory, FolderTree, inbox_directory};
use super::from_server::ServerListing;
use super::maildir::{self, NewFiles, NoMaildir};
use super::mbox::{self, Deleted};
use super::old_server::OldServer;
use super::selection::{MovingAccount, check_path, filled_path};
use super::{imap_details, links};
use crate::cli::ImportArgs;

/// Where the files of mailboxes are, and how to read them.
pub(super) struct FileSource<'a> {
    files: Files<'a>,
    /// The value of `--uidl-format`, or the format that `--like` has found.
    format: Option<UidlFormat>,
    new_files: NewFiles,
    deleted: Deleted,
}

/// Files by their format. The paths have variables.
#[derive(Clone, Copy)]
enum Files<'a> {
    /// The inbox of a Maildir.
    Maildir(&'a Path),
    /// All folders of a Maildir.
    Folders(&'a Path),
    /// A folder besides the inbox.
    Folder(&'a Path, &'a str),
    Mbox(&'a Path),
}

/// Common values of Dovecot's `pop3_uidl_format`, the default first.
const KNOWN_FORMATS: [&str; 7] = ["%08Xu%08Xv", "%v-%u", "%v.%u", "%u", "%f", "%g", "UID%u-%v"];

impl<'a> FileSource<'a> {
    /// The source that the command line names. With `--like`, it is compared with the old server.
    pub(super) async fn find(
        args: &'a ImportArgs,
        settings: &Settings,
        accounts: &[MovingAccount],
    ) -> Outcome<Self> {
        let files = match (&args.maildir, &args.folder, &args.mbox) {
            (Some(path), Some(folder), _) => Files::Folder(path, folder),
            (Some(path), None, _) if args.folders => Files::Folders(path),
            (Some(path), None, _) => Files::Maildir(path),
            (None, _, path) => Files::Mbox(path.as_deref().unwrap_or(Path::new(""))),
        };
        let (Files::Maildir(path)
        | Files::Folders(path)
        | Files::Folder(path, _)
        | Files::Mbox(path)) = files;
        check_path(path, &args.selection)?;
        let format = args.uidl_format.as_deref().map(str::parse).transpose();
        let mut source = Self {
            files,
            format: format.map_err(Failure::failed)?,
            new_files: if args.is_final || args.check {
                NewFiles::Now
            } else {
                NewFiles::Later
            },
            deleted: if args.with_deleted {
                Deleted::Import
            } else {
                Deleted::LeaveOut
            },
        };
        if let Some(url) = &args.like {
            source.compare(url, args, settings, accounts).await?;
        }
        Ok(source)
    }

    /// Finds the messages of an account; with `--folders`, those of its inbox.
    pub(super) fn mailbox(&self, account: &MovingAccount) -> Outcome<FileMailbox> {
        let old_address = &account.old_address;
        let mailbox = match self.files {
            Files::Maildir(path) => {
                let path = source_path(path, old_address)?;
                self.inbox(&path).map(|mut mailbox| {
                    mailbox.remarks.splice(..0, maildir::other_folders(&path));
                    mailbox
                })
            }
            Files::Folders(path) => self.inbox(&inbox_directory(&source_path(path, old_address)?)),
            Files::Folder(path, name) => {
                maildir::read_folder(&source_path(path, old_address)?, name)
            }
            Files::Mbox(path) => mbox::read(
                &source_path(path, old_address)?,
                self.format.as_ref(),
                self.deleted,
            ),
        };
        mailbox.map_err(|error| failure_for(account, error))
    }

    /// Finds the folders of an account; none without `--folders`.
    pub(super) fn folder_tree(&self, account: &MovingAccount) -> Outcome<Option<FolderTree>> {
        let Files::Folders(path) = self.files else {
            return Ok(None);
        };
        let maildir = source_path(path, &account.old_address)?;
        links::check_is_no_link(&maildir, path).map_err(Failure::failed)?;

        let tree = FolderTree::read(&maildir);
        tree.map(Some).map_err(|error| failure_for(account, error))
    }

    /// Finds the messages of one of these folders, with what IMAP clients know of them.
    pub(super) fn folder(
        &self,
        tree: &FolderTree,
        folder: &FolderDirectory,
    ) -> Outcome<FileMailbox> {
        let mailbox = if folder.name.is_inbox() && maildir::is_maildir(&folder.path) {
            self.inbox(&folder.path)
        } else {
            imap_details::list_files(&folder.path)
        };
        let mut mailbox = mailbox.map_err(Failure::failed)?;

        imap_details::add(&mut mailbox, folder).map_err(Failure::failed)?;
        mailbox.list.source.clone_from(&tree.source);
        Ok(mailbox)
    }

    fn inbox(&self, path: &Path) -> anyhow::Result<FileMailbox> {
        let format = self.format.clone().unwrap_or_default();
        maildir::read_inbox(path, &format, self.new_files)
    }

    /// Chooses the format that gives the unique IDs of the running old server. The first mailbox
    /// with messages decides.
    async fn compare(
        &mut self,
        url: &ServerUrl,
        args: &ImportArgs,
        settings: &Settings,
        accounts: &[MovingAccount],
    ) -> Outcome {
        let server =
            OldServer::find(url, &args.login, settings, args.selection.address.is_some()).await?;
        for account in accounts {
            let address = &account.address;
            let listed = server.open(account, ServerListing::default).await;
            let ServerListing(messages) = listed
                .map_err(|failure| Failure::failed(anyhow!("{address}: {}", failure.text)))?;
            let there: HashSet<_> = unique_ids(&messages).0.into_iter().collect();
            if there.is_empty() {
                continue;
            }
            let mut best = (0, "");
            for format in KNOWN_FORMATS {
                self.format = Some(format.parse().map_err(Failure::software)?);
                let here = self.mailbox(account)?.list.messages;
                let same = here
                    .iter()
                    .filter(|one| there.contains(&one.unique_id))
                    .count();
                if same > best.0 {
                    best = (same, format);
                }
            }
            let (same, format) = best;
            // Some mail may be newer than the files.
            if same * 10 < there.len() * 9 {
                return Err(Failure::failed(anyhow!(
                    "{address}: {same} of {} unique IDs of {} are found in the files; import from \
                     that server instead: --from",
                    there.len(),
                    url.host
                )));
            }
            self.format = Some(format.parse().map_err(Failure::software)?);
            print::remark(format!("unique IDs are those of {}: {format}", url.host));
            return Ok(());
        }
        Err(Failure::failed(anyhow!(
            "{} has no message to compare with; name the format: --uidl-format",
            url.host
        )))
    }
}

/// The path of the files of an account.
fn source_path(path: &Path, address: &str) -> Outcome<PathBuf> {
    let path = filled_path(path, address)?;
    links::check_owners(&path).map_err(Failure::failed)?;
    Ok(path)
}

/// Adds advice to an error that says that the files of an account are not there.
fn failure_for(account: &MovingAccount, error: anyhow::Error) -> Failure {
    let cause = error.downcast_ref::<io::Error>();
    let is_missing = cause.is_some_and(|cause| cause.kind() == io::ErrorKind::NotFound);
    if !is_missing && !error.is::<NoMaildir>() {
        return Failure::failed(error);
    }
    Failure::failed(anyhow!(
        "{error:#}; check the path, or if this account never got mail: cassmail mailbox open {}",
        account.address
    ))
}
