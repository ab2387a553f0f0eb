//! `mailbox export`: writes mailboxes for other servers, which then show the same unique IDs.
//!
//! All mailboxes come in one call, which is one record of the audit log. A mailbox that fails is
//! named, and the next run exports those that are not there yet.

use std::collections::{HashMap, HashSet, VecDeque};
use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow};
use axum::Json;
use cassmail_admin::Client;
use cassmail_admin::api::exports::{EXPORT, ExportEvent, ExportPart, ExportReader, ExportRequest};
use cassmail_formats::UidlFormat;

use super::export_files::{MailboxWriter, MaildirExport, MboxExport};
use super::maildir::{self, NewFiles};
use super::mbox::{self, Deleted};
use super::selection::{addresses, check_path, filled_path};
use super::{listing, messages};
use crate::cli::ExportArgs;
use crate::commands::api::refused;
use crate::exit::{Failure, Outcome};
use crate::print;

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
    /// The first of them, once it has begun. After an error, the rest of it is ignored.
    current: Option<io::Result<RunningExport>>,
    /// A path on each file system that was written to.
    file_systems: HashMap<u64, PathBuf>,
    failures: usize,
}

/// A mailbox that is being written.
struct RunningExport {
    writer: Box<dyn MailboxWriter>,
    listed: usize,
    written: usize,
    removed: usize,
    /// The ID of the current message.
    id: String,
    /// A line about each message that cannot be read.
    damaged: Vec<String>,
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
        file_systems: HashMap::new(),
        failures: 0,
    };
    for address in &addresses {
        match format.free_path(client, address, path).await {
            Ok(Some(path)) => export.pending.push_back((address.clone(), path)),
            Ok(None) => {}
            Err(failure) if args.selection.address.is_some() => return Err(failure),
            Err(failure) => export.fail(address, &failure.reason()),
        }
    }
    if !export.pending.is_empty() {
        export.receive(client).await?;
    }
    export.sync().map_err(Failure::failed)?;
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
    /// The path for a mailbox; none if an earlier export there has all its messages.
    async fn free_path(
        self,
        client: &Client,
        address: &str,
        path: &Path,
    ) -> Outcome<Option<PathBuf>> {
        let path = filled_path(path, address)?;
        let (there, is_used) = match self {
            Self::Maildir if MaildirExport::is_used(&path) => {
                let there = maildir::read_inbox(&path, &UidlFormat::default(), NewFiles::Later);
                (there, "is not empty")
            }
            Self::Mbox if path.is_file() => (mbox::read(&path, None, Deleted::Import), "exists"),
            Self::Maildir | Self::Mbox => return Ok(Some(path)),
        };
        let refusal = |why: &str| {
            let path = path.display();
            Failure::failed(anyhow!(
                "{path} {is_used}{why}; remove it, or name a new path"
            ))
        };
        let there = there.map_err(|_| refusal(""))?.list.messages;
        let there: HashSet<_> = there.iter().map(|one| one.unique_id.as_str()).collect();
        let here = listing::messages(client, address).await?;
        match here
            .iter()
            .filter(|one| !there.contains(&*one.uidl))
            .count()
        {
            0 if here.is_empty() && !there.is_empty() => Err(refusal("")),
            0 => {
                let number = messages(here.len());
                print::data(format!("{address}: {number} in {} already", path.display()));
                Ok(None)
            }
            missing => Err(refusal(&format!(
                ", without {} of this mailbox",
                messages(missing)
            ))),
        }
    }

    fn create(self, path: &Path) -> io::Result<Box<dyn MailboxWriter>> {
        Ok(match self {
            Self::Maildir => Box::new(MaildirExport::create(path)?),
            Self::Mbox => Box::new(MboxExport::create(path)?),
        })
    }
}

impl Export {
    /// Requests and writes the pending mailboxes.
    async fn receive(&mut self, client: &Client) -> Outcome {
        let addresses = self.pending.iter().map(|(address, _)| address.clone());
        let request = Json(ExportRequest {
            addresses: addresses.collect(),
        });
        let (mut reader, mut read) = (ExportReader::default(), Ok(()));
        let take = |piece: &[u8]| {
            if read.is_ok() {
                read = reader.feed(piece, |part| self.accept(part));
            }
        };
        let fetched = client.fetch(&EXPORT, [], &request, take).await;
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
            ExportPart::Event(ExportEvent::Mailbox { messages }) => {
                let path = self.pending.front().map(|(_, path)| path);
                let writer = path.map(|path| self.format.create(path));
                self.current = writer.map(|writer| Ok(RunningExport::new(writer?, messages)));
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
        match finished.and_then(|is_complete| Ok((is_complete, path.metadata()?))) {
            Ok((is_complete, metadata)) => {
                self.failures += usize::from(!is_complete);
                self.file_systems.insert(metadata.dev(), path);
            }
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

    /// Makes all that was written durable at once: a sync for each file would take far longer.
    fn sync(&self) -> anyhow::Result<()> {
        for path in self.file_systems.values() {
            let synced = File::open(path).and_then(|file| Ok(rustix::fs::syncfs(file)?));
            synced.with_context(|| format!("failed to write {} to disk", path.display()))?;
        }
        Ok(())
    }
}

impl RunningExport {
    fn new(writer: Box<dyn MailboxWriter>, listed: usize) -> Self {
        Self {
            writer,
            listed,
            written: 0,
            removed: 0,
            id: String::new(),
            damaged: Vec::new(),
        }
    }

    fn accept(&mut self, part: ExportPart<'_>) -> io::Result<()> {
        match part {
            ExportPart::Data(piece) => self.writer.write(piece),
            ExportPart::Event(ExportEvent::Message { id, uidl }) => {
                self.id = id;
                let id = self.id.parse().map_err(io::Error::other)?;
                self.writer
                    .begin(id, uidl.parse().map_err(io::Error::other)?)
            }
            ExportPart::Event(ExportEvent::MessageEnd) => {
                self.written += 1;
                self.writer.end()
            }
            ExportPart::Event(ExportEvent::MessageRemoved) => {
                self.removed += 1;
                self.writer.discard()
            }
            ExportPart::Event(ExportEvent::MessageDamaged { reason }) => {
                self.damaged
                    .push(format!("message {} left out: {reason}", self.id));
                self.writer.discard()
            }
            ExportPart::Event(event) => Err(io::Error::other(format!("unexpected {event:?}"))),
        }
    }

    /// Completes the mailbox and tells the result. Returns whether no message was damaged.
    fn finish(self, address: &str, path: &Path) -> io::Result<bool> {
        if self.written + self.removed + self.damaged.len() != self.listed {
            let text = format!("{} of {} received", messages(self.written), self.listed);
            return Err(io::Error::other(text));
        }
        self.writer.finish()?;
        for line in &self.damaged {
            print::remark(format!("{address}: {line}"));
        }
        if self.removed > 0 {
            let removed = messages(self.removed);
            print::remark(format!(
                "{address}: {removed} left out: removed during the export"
            ));
        }
        let written = messages(self.written);
        print::data(format!(
            "{address}: {written} written to {}",
            path.display()
        ));
        Ok(self.damaged.is_empty())
    }
}
