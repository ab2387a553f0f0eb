//! Passes the events of one exported mailbox to its writer, counts its messages, and says what is
//! missing.

use std::io;
use std::path::Path;

use cassmail_admin::api::exports::{ExportEvent, ExportPart};
use cassmail_mail::{Attributes, Flags, InternalDate};
use cassmail_server::print::{self, messages};

use super::export_files::{MailboxWriter, MessageHead};

/// A mailbox that is being written.
pub(super) struct RunningExport {
    writer: Box<dyn MailboxWriter>,
    /// Whether an earlier export is only compared.
    is_check: bool,
    listed: usize,
    written: usize,
    removed: usize,
    /// The ID of the current message.
    id: String,
    /// A line about each message that cannot be read.
    damaged: Vec<String>,
    /// The folders that have mail, and are not exported.
    left_out: Vec<String>,
}

impl RunningExport {
    /// Begins with an INBOX that has `listed` messages.
    pub(super) fn new(
        writer: Box<dyn MailboxWriter>,
        is_check: bool,
        listed: usize,
        left_out: Vec<String>,
    ) -> Self {
        Self {
            writer,
            is_check,
            listed,
            written: 0,
            removed: 0,
            id: String::new(),
            damaged: Vec::new(),
            left_out,
        }
    }

    pub(super) fn accept(&mut self, part: ExportPart<'_>) -> io::Result<()> {
        match part {
            ExportPart::Data(piece) => self.writer.write(piece),
            ExportPart::Event(ExportEvent::Folder {
                name,
                messages,
                uids,
            }) => {
                self.listed += messages;
                self.writer
                    .begin_folder(&name.parse().map_err(io::Error::other)?, uids)
            }
            ExportPart::Event(ExportEvent::Message {
                id,
                uidl,
                uid,
                flags,
                date,
            }) => {
                self.id = id;
                let flags = Flags::from_names(flags.iter().map(String::as_str));
                self.writer.begin(MessageHead {
                    id: self.id.parse().map_err(io::Error::other)?,
                    unique_id: uidl.parse().map_err(io::Error::other)?,
                    uid,
                    attributes: Attributes {
                        flags: flags.map_err(io::Error::other)?,
                        date: date.map(|seconds| InternalDate { seconds }),
                        origin: None,
                    },
                })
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

    /// Completes the mailbox and prints the result. Returns whether it has all mail.
    pub(super) fn finish(self, address: &str, path: &Path) -> io::Result<bool> {
        if self.written + self.removed + self.damaged.len() != self.listed {
            let text = format!("{} of {} received", messages(self.written), self.listed);
            return Err(io::Error::other(text));
        }
        for line in self.writer.finish()?.iter().chain(&self.damaged) {
            print::remark(format!("{address}: {line}"));
        }
        if !self.left_out.is_empty() {
            let names: Vec<_> = self
                .left_out
                .iter()
                .map(|name| format!("{name:?}"))
                .collect();
            print::remark(format!(
                "{address}: an mbox has only the INBOX, not {}; --maildir exports all folders",
                names.join(", ")
            ));
        }
        if self.removed > 0 {
            let removed = messages(self.removed);
            print::remark(format!(
                "{address}: {removed} left out: removed during the export"
            ));
        }
        let written = messages(self.written);
        let path = path.display();
        print::data(if self.is_check {
            format!("{address}: {written} in {path} already")
        } else {
            format!("{address}: {written} written to {path}")
        });
        Ok(self.damaged.is_empty() && self.left_out.is_empty())
    }
}
