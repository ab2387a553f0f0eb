//! `mailbox export`: writes mailboxes for other servers, which then show the same unique IDs.
//!
//! All mailboxes come in one call, which is one record of the audit log. A mailbox that fails is
//! named, and the next run exports those that are not there yet. It compares the others.

use std::collections::{HashSet, VecDeque};
use std::io;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow};
use axum::Json;
use cassmail_admin::api::exports::{
    EXPORT, ExportEvent, ExportPart, ExportReader, ExportRequest, ExportedUids,
};
use cassmail_admin::{Client, ClientError};
use cassmail_formats::UidlFormat;
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::print::{self, messages};

use super::export_check::ExportCheck;
use super::export_files::{MailboxWriter, MboxExport};
use super::export_maildir::MaildirExport;
use super::export_progress::RunningExport;
use super::files::FileMailbox;
use super::listing;
use super::maildir::{self, NewFiles};
use super::mbox::{self, Deleted};
use super::selection::{addresses, check_path, filled_path};
use crate::cli::ExportArgs;
use crate::commands::api::refused;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Format {
    Maildir,
    Mbox,
}

/// Writes the mailboxes of a stream.
struct Export {
    format: Format,
    /// The addresses and paths of the mailboxes that have not ended, in the order of the stream.
    pending: VecDeque<(String, PathBuf)>,
    /// The first pending mailbox, once it has begun. After an error, the rest of its messages is
    /// ignored.
    current: Option<io::Result<RunningExport>>,
    failures: usize,
}

/// Exports all selected mailboxes. Those that fail are named, all others are exported.
pub(super) async fn export(client: &Client, args: &ExportArgs) -> Outcome {
    let (format, path) = match (&args.maildir, &args.mbox) {
        (Some(path), _) => (Format::Maildir, &**path),
        (None, path) => (Format::Mbox, path.as_deref().unwrap_or(Path::new(""))),
    };
    check_path(path, &args.selection)?;
    let addresses = addresses(client, &args.selection).await?;
    let mut export = Export {
        format,
        pending: VecDeque::new(),
        current: None,
        failures: 0,
    };
    for address in &addresses {
        match format.usable_path(client, address, path).await {
            Ok(path) => export.pending.push_back((address.clone(), path)),
            Err(failure) if args.selection.address.is_some() => return Err(failure),
            Err(failure) => export.fail(address, &failure.reason()),
        }
    }
    if !export.pending.is_empty() {
        export.receive(client).await?;
    }
    if export.failures == 0 {
        return Ok(());
    }
    let failed = print::count(export.failures as u64, "mailbox", "mailboxes");
    Err(Failure::failed(anyhow!(
        "{failed} of {} not exported completely, as named above; the next export leaves those out \
         that are complete",
        addresses.len()
    )))
}

impl Format {
    /// The path for a mailbox. Fails if it holds anything but an export with the same unique IDs.
    async fn usable_path(self, client: &Client, address: &str, path: &Path) -> Outcome<PathBuf> {
        let path = filled_path(path, address)?;
        let Some(there) = self.read(&path) else {
            return Ok(path);
        };
        let refusal = |why: &str| {
            let is_used = match self {
                Self::Maildir => "is not empty",
                Self::Mbox => "exists",
            };
            let path = path.display();
            Failure::failed(anyhow!(
                "{path} {is_used}{why}; remove it, or name a new path"
            ))
        };
        let there = there.map_err(|_| refusal(""))?.list.messages;
        let there: HashSet<_> = there.iter().map(|one| one.unique_id.as_str()).collect();
        let here = listing::messages(client, address).await?;
        let shared = here.iter().filter(|one| there.contains(&*one.uidl)).count();
        let why = match (here.len() - shared, there.len().saturating_sub(shared)) {
            (0, 0) => return Ok(path),
            (0, more) => format!(", with {} not in this mailbox", messages(more)),
            (missing, _) => format!(", without {} of this mailbox", messages(missing)),
        };
        Err(refusal(&why))
    }

    /// The writer for a mailbox, and whether it only compares an earlier export.
    fn writer(
        self,
        path: &Path,
        uids: Option<ExportedUids>,
        subscriptions: &[String],
    ) -> io::Result<(Box<dyn MailboxWriter>, bool)> {
        if let Some(earlier) = self.read(path).transpose().map_err(io::Error::other)? {
            return Ok((Box::new(ExportCheck::new(path, earlier)), true));
        }

        let writer: Box<dyn MailboxWriter> = match self {
            Self::Maildir => {
                let names = subscriptions.iter().map(|name| name.parse());
                let names = names.collect::<Result<_, _>>().map_err(io::Error::other)?;
                Box::new(MaildirExport::create(path, uids, names)?)
            }
            Self::Mbox => Box::new(MboxExport::create(path)?),
        };
        Ok((writer, false))
    }

    /// Lists what is at a path; none if it is free for an export.
    fn read(self, path: &Path) -> Option<anyhow::Result<FileMailbox>> {
        match self {
            Self::Maildir => MaildirExport::is_used(path)
                .then(|| maildir::read_inbox(path, &UidlFormat::default(), NewFiles::Later)),
            Self::Mbox => path
                .is_file()
                .then(|| mbox::read(path, None, Deleted::Import)),
        }
    }
}

impl Export {
    /// Requests and writes the pending mailboxes.
    async fn receive(&mut self, client: &Client) -> Outcome {
        let addresses = self.pending.iter().map(|(address, _)| address.clone());
        let mut request = Json(ExportRequest {
            addresses: addresses.collect(),
            folders: self.format == Format::Maildir,
        });
        let (mut reader, mut read) = (ExportReader::default(), Ok(()));
        let mut feed = |piece: &[u8]| {
            if read.is_ok() {
                read = reader.feed(piece, |part| self.accept(part));
            }
        };

        // A server of 0.5.0 or earlier has no folders, and refuses that field.
        let mut fetched = client.fetch(&EXPORT, [], &request, &mut feed).await;
        if matches!(&fetched, Err(ClientError::Refused(why)) if why.detail.contains("`folders`")) {
            request.folders = false;
            fetched = client.fetch(&EXPORT, [], &request, feed).await;
        }
        fetched.map_err(refused)?;

        let text = "unexpected response from the server, which may have another version";
        read.context(text).map_err(Failure::unavailable)?;
        while let Some((address, _)) = self.pending.pop_front() {
            self.fail(&address, "the server has ended the export early");
        }
        Ok(())
    }

    fn accept(&mut self, part: ExportPart<'_>) {
        match part {
            ExportPart::Event(ExportEvent::Mailbox {
                messages,
                uids,
                subscriptions,
                left_out,
            }) => {
                let begin = |(_, path): &(String, PathBuf)| {
                    let (writer, is_check) = self.format.writer(path, uids, &subscriptions)?;
                    Ok(RunningExport::new(writer, is_check, messages, left_out))
                };
                self.current = self.pending.front().map(begin);
            }
            ExportPart::Event(ExportEvent::MailboxEnd) => self.end_mailbox(),
            ExportPart::Event(ExportEvent::MailboxFailed { reason }) => {
                self.current = None;
                if let Some((address, _)) = self.pending.pop_front() {
                    self.fail(&address, &reason);
                }
            }
            part => {
                if let Some(Ok(current)) = &mut self.current
                    && let Err(error) = current.accept(part)
                {
                    self.current = Some(Err(error));
                }
            }
        }
    }

    fn end_mailbox(&mut self) {
        let Some((current, (address, path))) = self.current.take().zip(self.pending.pop_front())
        else {
            return;
        };
        let finished = current.and_then(|current| current.finish(&address, &path));
        match finished {
            Ok(is_complete) => self.failures += usize::from(!is_complete),
            Err(error) => self.fail(
                &address,
                &format!("failed to write {}: {error}", path.display()),
            ),
        }
    }

    fn fail(&mut self, address: &str, reason: &str) {
        self.failures += 1;
        print::remark(format!("{address}: {reason}"));
    }
}
