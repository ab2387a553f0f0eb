//! Splits the input of a transcript into pieces.

use crate::transcript::{Item, ScriptEntry, Side, Transcript};

/// How the input of the session is split.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cut {
    /// Consecutive lines arrive together, after everything that is expected before them.
    AsWritten,
    /// Everything up to the next `@` line arrives in one piece; for a client, everything up to its
    /// next line, since a server does not reply before it is asked.
    Joined,
    /// Byte by byte.
    Single,
    /// Like `Joined`, but split in two before this byte of the whole input.
    At(usize),
}

impl std::fmt::Display for Cut {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::AsWritten => f.write_str("as written"),
            Self::Joined => f.write_str("all input in one piece"),
            Self::Single => f.write_str("byte by byte"),
            Self::At(byte) => write!(f, "input cut in front of byte {byte}"),
        }
    }
}

/// An `@` line, then input, then what is expected after it.
#[derive(Debug, Default)]
pub(crate) struct InputBatch<'a> {
    pub(crate) act: Option<&'a ScriptEntry>,
    pub(crate) input: Vec<u8>,
    /// Where `input` begins in the whole input.
    pub(crate) offset: usize,
    pub(crate) inputs: Vec<&'a ScriptEntry>,
    pub(crate) expected: Vec<&'a ScriptEntry>,
}

/// The batches of a run.
pub(crate) fn batches(transcript: &Transcript, cut: Cut) -> Vec<InputBatch<'_>> {
    let mut batches = Vec::new();
    let mut batch = InputBatch::default();
    let mut offset = 0;
    let takes_turns = cut == Cut::AsWritten || transcript.side == Side::Client;
    for entry in &transcript.entries {
        let begins_another = match &entry.item {
            Item::Input(_) => takes_turns && !batch.expected.is_empty(),
            item => item.is_barrier(),
        };
        if begins_another {
            batches.push(std::mem::take(&mut batch));
            batch.offset = offset;
        }
        match &entry.item {
            Item::Input(bytes) => {
                batch.input.extend_from_slice(bytes);
                batch.inputs.push(entry);
                offset += bytes.len();
            }
            item if item.is_barrier() => batch.act = Some(entry),
            _ => batch.expected.push(entry),
        }
    }
    batches.push(batch);
    batches
}

impl InputBatch<'_> {
    /// The input in its pieces.
    pub(crate) fn pieces(&self, cut: Cut) -> Vec<&[u8]> {
        let pieces: Vec<&[u8]> = match cut {
            Cut::AsWritten | Cut::Joined => vec![&self.input],
            Cut::Single => self.input.chunks(1).collect(),
            Cut::At(byte) => {
                let at = byte.saturating_sub(self.offset).min(self.input.len());
                let (before, after) = self.input.split_at(at);
                vec![before, after]
            }
        };
        pieces.into_iter().filter(|p| !p.is_empty()).collect()
    }
}

/// The runs that a transcript has to pass: every split if the input is short, else those near the
/// ends of lines and of entries.
pub(crate) fn cuts(transcript: &Transcript) -> Vec<Cut> {
    /// An input of up to this many bytes is cut at every position.
    const MAX_SHORT_INPUT_SIZE: usize = 6000;
    /// A longer input gets no more cuts than this, since each one is a run of its own.
    const MAX_CUTS: usize = 600;
    let mut input = Vec::new();
    let mut borders = Vec::new();
    for entry in &transcript.entries {
        if let Item::Input(bytes) = &entry.item {
            input.extend_from_slice(bytes);
            borders.push(input.len());
        }
    }
    let mut positions: Vec<usize> = (1..input.len()).collect();
    if input.len() > MAX_SHORT_INPUT_SIZE {
        let line_ends = input.iter().enumerate().filter(|(_, byte)| **byte == b'\n');
        borders.extend(line_ends.map(|(at, _)| at));
        let near = |border: &usize| border.saturating_sub(3)..border + 4;
        positions = borders.iter().flat_map(near).collect();
        positions.retain(|&at| at > 0 && at < input.len());
        positions.sort_unstable();
        positions.dedup();
        let step = positions.len().div_ceil(MAX_CUTS).max(1);
        positions = positions.into_iter().step_by(step).collect();
    }
    let mut cuts = vec![Cut::AsWritten, Cut::Joined, Cut::Single];
    cuts.extend(positions.into_iter().map(Cut::At));
    cuts
}
