//! SORT (RFC 5256 3): collects the sort keys of the messages that a search has found. Envelopes
//! come from cached summaries, or else from the headers.

use std::collections::VecDeque;

use bytes::Bytes;
use cassmail_headers::mime::{Envelope, Extent, SummaryReader};
use cassmail_mail::{FolderMessage, FolderView};

use super::result;
use super::sort_table::SortTable;
use crate::command::{Numbering, SortCriterion};
use crate::job::{Context, Next, ask};
use crate::question::{Answer, MAX_SUMMARIES, Question, ReadRefusal, Refusal};
use crate::verbs::messages::next_portion;

/// Messages whose keys are taken from one view, if no header is needed.
const PORTION_SIZE: usize = 5000;

struct Sort {
    numbering: Numbering,
    table: SortTable,
    /// The positions that are in no portion yet.
    positions: std::vec::IntoIter<usize>,
    /// The messages of the portion that need an envelope.
    portion: VecDeque<(usize, FolderMessage)>,
}

/// The header of a message that is being read.
struct HeaderScan {
    position: usize,
    message: FolderMessage,
    reader: SummaryReader,
    offset: u64,
}

pub(super) fn sort(
    criteria: Vec<SortCriterion>,
    positions: Vec<usize>,
    numbering: Numbering,
) -> Next {
    let sort = Box::new(Sort {
        numbering,
        table: SortTable::new(criteria, positions.len()),
        positions: positions.into_iter(),
        portion: VecDeque::new(),
    });
    next_portion(|view, context| sort.begin_portion(view, context))
}

impl Sort {
    /// A message that another session has removed meanwhile is left out, as in SEARCH.
    fn begin_portion(mut self: Box<Self>, view: &FolderView, context: &mut Context<'_>) -> Next {
        let needs_envelopes = self.table.needs_envelopes();
        let size = if needs_envelopes {
            MAX_SUMMARIES
        } else {
            PORTION_SIZE
        };

        let positions = self.positions.by_ref().take(size);
        for (position, message) in context.state.known.in_view(positions, view) {
            match message {
                Some(message) if needs_envelopes => {
                    self.portion.push_back((position, message.clone()));
                }
                Some(message) => self.table.add(position, message, &Envelope::default()),
                None => {}
            }
        }
        if self.portion.is_empty() {
            return self.end_portion(context);
        }

        let uids = self
            .portion
            .iter()
            .map(|(_, message)| message.uid)
            .collect();
        ask!(
            Question::Summaries(uids),
            |Answer::Summaries(found), context| {
                self.add_summaries(found);
                self.next_header(context)
            }
        )
    }

    /// Takes the messages that have a summary out of the portion.
    fn add_summaries(&mut self, summaries: Vec<Option<Bytes>>) {
        let decode = if self.table.needs_addresses() {
            Envelope::of_summary
        } else {
            Envelope::brief_of_summary
        };

        let mut summaries = summaries.into_iter();
        for (position, message) in std::mem::take(&mut self.portion) {
            let bytes = summaries.next().flatten();
            match bytes.and_then(|bytes| decode(&bytes, message.entry.size)) {
                Some(envelope) => self.table.add(position, &message, &envelope),
                None => self.portion.push_back((position, message)),
            }
        }
    }

    fn next_header(mut self: Box<Self>, context: &mut Context<'_>) -> Next {
        let Some((position, message)) = self.portion.pop_front() else {
            return self.end_portion(context);
        };
        self.read_header(Box::new(HeaderScan {
            position,
            message,
            reader: SummaryReader::new(Extent::Header),
            offset: 0,
        }))
    }

    fn read_header(mut self: Box<Self>, mut scan: Box<HeaderScan>) -> Next {
        if scan.offset >= scan.message.entry.size || scan.reader.has_enough() {
            return self.end_header(*scan);
        }

        let question = Question::Read(scan.message.uid, scan.offset);
        ask!(question, |Answer::Piece(piece), _| {
            match piece {
                Ok(piece) => {
                    scan.reader.feed(&piece);
                    scan.offset = scan.offset.saturating_add(piece.len() as u64);
                    return self.read_header(scan);
                }
                Err(ReadRefusal::TryLater) => return Next::refused(Refusal::TryLater),
                // One message must not keep a webmail program from listing the others.
                Err(ReadRefusal::Unreadable) => {
                    self.table
                        .add(scan.position, &scan.message, &Envelope::default());
                }
                Err(ReadRefusal::Gone) => {}
            }
            Next::pause(|context| self.next_header(context))
        })
    }

    fn end_header(mut self: Box<Self>, scan: HeaderScan) -> Next {
        let message = &scan.message;
        let summary = scan.reader.finish();
        self.table
            .add(scan.position, message, &summary.structure.envelope);

        let Some(encoded) = summary.encode(message.entry.size) else {
            return Next::pause(|context| self.next_header(context));
        };
        let question = Question::CacheSummary(message.uid, encoded);
        ask!(question, |Answer::Done, _| Next::pause(
            |context| self.next_header(context)
        ))
    }

    fn end_portion(self: Box<Self>, context: &mut Context<'_>) -> Next {
        if self.positions.len() > 0 {
            return next_portion(|view, context| self.begin_portion(view, context));
        }
        if !self.table.needs_envelopes() {
            return self.end(context);
        }
        ask!(Question::CloseMessage, |Answer::Done, context| self
            .end(context))
    }

    fn end(self, context: &mut Context<'_>) -> Next {
        let positions = self.table.into_sorted_positions();
        result::write_list("SORT", &positions, self.numbering, context)
    }
}
