//! The FETCH response for one message whose text is needed (RFC 3501 7.4.2).
//!
//! 1. **Scan** the message for its structure, as far as the items need it, unless its cached
//!    summary has that.
//! 2. **Open** it where its sections begin. Up to here, a failure only leaves the message out.
//! 3. **Write** the response, each section piece by piece. A failure now closes the connection: the
//!    size of a literal cannot be taken back.

use cassmail_headers::mime::{Extent, FieldFilter, ShortHeader, Structure, Summary, SummaryReader};
use cassmail_mail::{FlagChange, FolderMessage, SystemFlag, Uid};

use super::Fetch;
use super::section::{SectionReader, slice};
use super::summaries::Summaries;
use crate::command::{FetchItem, FetchItems, SectionKind};
use crate::job::{Context, Next, ask};
use crate::question::{Answer, Question};
use crate::response::Extensions;
use crate::selected::number_of;
use crate::tally::count;

/// How much of a message has to be scanned for these items; none if they need no structure.
pub(super) fn extent_of(items: &FetchItems) -> Option<Extent> {
    let for_attributes = items.attributes.iter().filter_map(|item| match item {
        FetchItem::Uid | FetchItem::Flags | FetchItem::InternalDate | FetchItem::Size => None,
        FetchItem::Envelope => Some(Extent::Header),
        FetchItem::Body | FetchItem::BodyStructure => Some(Extent::Whole),
    });
    let for_sections = items.sections.iter().filter_map(|fetch| {
        match (fetch.section.path.is_empty(), &fetch.section.kind) {
            (true, SectionKind::Whole) => None,
            (true, _) => Some(Extent::Header),
            (false, _) => Some(Extent::Whole),
        }
    });
    for_attributes.chain(for_sections).max()
}

/// The message that was read last, with its structure: a large attachment is fetched in many parts.
pub(crate) struct OpenMessage {
    uid: Uid,
    /// How much of the structure is valid.
    extent: Option<Extent>,
    structure: Option<Structure>,
    /// Set if the structure is from a cached summary, so that the message may never be opened.
    cached_header: Option<ShortHeader>,
}

impl OpenMessage {
    fn unread(uid: Uid) -> Box<Self> {
        Box::new(Self {
            uid,
            extent: None,
            structure: None,
            cached_header: None,
        })
    }

    fn cached(uid: Uid, summary: Summary) -> Box<Self> {
        Box::new(Self {
            uid,
            extent: Some(summary.extent),
            structure: Some(summary.structure),
            cached_header: summary.header,
        })
    }

    fn scanned(uid: Uid, mut summary: Summary) -> Box<Self> {
        summary.header = None;
        Self::cached(uid, summary)
    }
}

pub(super) struct MessageFetch {
    fetch: Box<Fetch>,
    position: usize,
    message: FolderMessage,
    /// The index of the section that is written next.
    next_section: usize,
    /// Whether the response has an item already, so that the next one needs a space.
    has_item: bool,
    becomes_seen: bool,
}

impl MessageFetch {
    pub(super) fn begin(
        fetch: Box<Fetch>,
        position: usize,
        message: FolderMessage,
        context: &mut Context<'_>,
    ) -> Next {
        let open = &mut context.state.open_message;
        open.take_if(|open| open.uid != message.uid);
        let open = open.get_or_insert_with(|| OpenMessage::unread(message.uid));
        let missing = extent_of(&fetch.items).filter(|&extent| open.extent < Some(extent));

        let this = Box::new(Self {
            becomes_seen: fetch.items.sets_seen && !message.attributes.flags.has(SystemFlag::Seen),
            fetch,
            position,
            message,
            next_section: 0,
            has_item: false,
        });
        match missing {
            Some(extent) => this.use_summary_or_scan(extent, context),
            None => this.open(context),
        }
    }

    fn use_summary_or_scan(mut self: Box<Self>, extent: Extent, context: &mut Context<'_>) -> Next {
        let uid = self.message.uid;
        if let Some(uids) = self.fetch.summaries.to_load(uid, self.fetch.later_uids()) {
            let question = Question::Summaries(uids.clone());
            return ask!(question, |Answer::Summaries(found), context| {
                self.fetch.summaries = Summaries::answered(uids, found);
                self.use_summary_or_scan(extent, context)
            });
        }

        let summary = self.fetch.summaries.take(&self.message);
        let Some(summary) = summary.filter(|summary| summary.extent >= extent) else {
            return self.scan(Box::new(SummaryReader::new(extent)), 0, context);
        };
        context.state.open_message = Some(OpenMessage::cached(uid, summary));
        self.open(context)
    }

    fn scan(
        self: Box<Self>,
        mut reader: Box<SummaryReader>,
        offset: u64,
        context: &mut Context<'_>,
    ) -> Next {
        if offset >= self.message.entry.size || reader.has_enough() {
            return self.end_scan(reader.finish(), context);
        }

        ask!(
            Question::Read(self.message.uid, offset),
            |Answer::Piece(piece), context| match piece {
                Ok(piece) => {
                    reader.feed(&piece);
                    self.scan(reader, offset.saturating_add(piece.len() as u64), context)
                }
                Err(refusal) => self.fetch.skip(self.position, refusal, context),
            }
        )
    }

    fn end_scan(self: Box<Self>, summary: Summary, context: &mut Context<'_>) -> Next {
        let uid = self.message.uid;
        let to_cache = self.fetch.summaries.is_used().then_some(&summary);
        let encoded = to_cache.and_then(|summary| summary.encode(self.message.entry.size));
        context.state.open_message = Some(OpenMessage::scanned(uid, summary));

        let Some(encoded) = encoded else {
            return self.open(context);
        };
        let question = Question::CacheSummary(uid, encoded);
        ask!(question, |Answer::Done, context| self.open(context))
    }

    fn open(self: Box<Self>, context: &mut Context<'_>) -> Next {
        let readers = (0..self.fetch.items.sections.len())
            .filter(|&index| self.cached_fields(index, context).is_none())
            .filter_map(|index| self.section_reader(index, context));
        let Some(offset) = readers.filter_map(|reader| reader.next_offset()).min() else {
            return self.begin_response(context);
        };

        ask!(
            Question::OpenMessage(self.message.uid, offset),
            |Answer::Opened(opened), context| {
                match opened {
                    Ok(()) => self.begin_response(context),
                    Err(refusal) => self.fetch.skip(self.position, refusal, context),
                }
            }
        )
    }

    /// The cached header and the filter for it, if they give the text of a section.
    fn cached_fields<'a>(
        &'a self,
        index: usize,
        context: &'a Context<'_>,
    ) -> Option<(&'a ShortHeader, &'a FieldFilter)> {
        let open = context.state.open_message.as_ref()?;
        let header = open.cached_header.as_ref()?;
        let filter = self.fetch.items.sections.get(index)?.top_fields()?;
        ShortHeader::suffices_for(filter).then_some((header, filter))
    }

    /// The text of a section, if the cached summary has it.
    fn cached_section(&self, index: usize, context: &Context<'_>) -> Option<Vec<u8>> {
        let (header, filter) = self.cached_fields(index, context)?;
        let window = self.fetch.items.sections.get(index)?.window.clone();
        Some(slice(&header.select(filter)?, window).to_vec())
    }

    fn section_reader(&self, index: usize, context: &Context<'_>) -> Option<SectionReader> {
        let fetch = self.fetch.items.sections.get(index)?;
        let open = context.state.open_message.as_ref();
        let structure = open.and_then(|open| open.structure.as_ref());
        Some(SectionReader::new(
            fetch,
            self.message.entry.size,
            structure,
        ))
    }

    fn begin_response(mut self: Box<Self>, context: &mut Context<'_>) -> Next {
        let mut items = self.fetch.items.attributes.clone();
        if self.becomes_seen {
            let flags = &mut self.message.attributes.flags;
            *flags = FlagChange::Add(SystemFlag::Seen.into()).apply(flags);
            if !items.contains(&FetchItem::Flags) {
                items.push(FetchItem::Flags);
            }
        }

        let open = context.state.open_message.take();
        let structure = open.as_ref().and_then(|open| open.structure.as_ref());
        write_attributes(&items, self.position, &self.message, structure, context);
        context.state.open_message = open;

        self.has_item = !items.is_empty();
        Next::continue_with(|context| self.begin_section(context))
    }

    fn begin_section(mut self: Box<Self>, context: &mut Context<'_>) -> Next {
        if let Some(text) = self.cached_section(self.next_section, context) {
            self.announce_section(text.len() as u64, context);
            context.output.literal_data(&text);
            return Next::continue_with(|context| self.begin_section(context));
        }

        match self.section_reader(self.next_section, context) {
            Some(reader) => self.measure(reader, 0, context),
            None => self.end_response(context),
        }
    }

    /// Header fields are filtered twice: their size comes first, and a header can have any size.
    fn measure(
        self: Box<Self>,
        mut reader: SectionReader,
        mut size: u64,
        context: &mut Context<'_>,
    ) -> Next {
        if let Some(size) = reader.known_size() {
            return self.begin_literal(size, context);
        }
        let Some(offset) = reader.next_offset() else {
            return self.begin_literal(size, context);
        };

        self.read(offset, move |this, piece, context| {
            reader.feed(piece, |bytes| {
                size = size.saturating_add(bytes.len() as u64);
            });
            this.measure(reader, size, context)
        })
    }

    fn begin_literal(mut self: Box<Self>, size: u64, context: &mut Context<'_>) -> Next {
        let Some(reader) = self.section_reader(self.next_section, context) else {
            return Next::BreakOff(self.message.uid);
        };
        self.announce_section(size, context);
        self.send(reader)
    }

    /// Writes the name of the next section, and begins its literal.
    fn announce_section(&mut self, size: u64, context: &mut Context<'_>) {
        let fetch = self.fetch.items.sections.get(self.next_section);
        let label = fetch.map_or("", |fetch| &fetch.label);
        let separator = if self.has_item { " " } else { "" };
        context.output.text(separator).text(label).text(" ");
        context.output.begin_literal(size);

        self.has_item = true;
        self.next_section = self.next_section.saturating_add(1);
    }

    fn send(self: Box<Self>, mut reader: SectionReader) -> Next {
        let Some(offset) = reader.next_offset() else {
            return Next::continue_with(|context| self.begin_section(context));
        };

        self.read(offset, move |this, piece, context| {
            reader.feed(piece, |bytes| context.output.literal_data(bytes));
            Next::continue_with(|_| this.send(reader))
        })
    }

    /// Reads a piece within the response.
    fn read(
        self: Box<Self>,
        offset: u64,
        then: impl FnOnce(Box<Self>, &[u8], &mut Context<'_>) -> Next + Send + 'static,
    ) -> Next {
        let uid = self.message.uid;
        ask!(
            Question::Read(uid, offset),
            |Answer::Piece(piece), context| match piece {
                Ok(piece) => then(self, &piece, context),
                Err(_) => Next::BreakOff(uid),
            }
        )
    }

    fn end_response(self, context: &mut Context<'_>) -> Next {
        let mut fetch = self.fetch;
        context.output.line(")");

        count(
            &mut context.state.tally.fetched,
            (self.next_section > 0).into(),
        );
        if self.becomes_seen {
            fetch.seen.push(self.message.uid);
        }
        Next::pause(|context| fetch.next_message(context))
    }
}

/// Begins the response for a message, with the items that are not sections.
pub(super) fn write_attributes(
    items: &[FetchItem],
    position: usize,
    message: &FolderMessage,
    structure: Option<&Structure>,
    context: &mut Context<'_>,
) {
    let FolderMessage {
        uid,
        entry,
        attributes,
    } = message;
    let output = &mut context.output;
    if items.contains(&FetchItem::Flags) {
        context
            .state
            .known
            .note_flags(position, &attributes.flags, output);
    }

    output.text("* ").text(number_of(position)).text(" FETCH (");
    for (index, item) in items.iter().enumerate() {
        output.text(if index == 0 { "" } else { " " });
        match (item, structure) {
            (FetchItem::Uid, _) => output.text("UID ").text(uid),
            (FetchItem::Flags, _) => output.text("FLAGS (").text(&attributes.flags).text(")"),
            (FetchItem::InternalDate, _) => output
                .text("INTERNALDATE ")
                .date_time(attributes.date_of(entry.id)),
            (FetchItem::Size, _) => output.text("RFC822.SIZE ").text(entry.size),
            (FetchItem::Envelope, Some(structure)) => {
                output.text("ENVELOPE ").envelope(&structure.envelope)
            }
            (FetchItem::Body, Some(structure)) => output
                .text("BODY ")
                .structure(&structure.root, Extensions::Omitted),
            (FetchItem::BodyStructure, Some(structure)) => output
                .text("BODYSTRUCTURE ")
                .structure(&structure.root, Extensions::Included),
            // The message was scanned if any of these items is asked for.
            (FetchItem::Envelope | FetchItem::Body | FetchItem::BodyStructure, None) => output,
        };
    }
}
