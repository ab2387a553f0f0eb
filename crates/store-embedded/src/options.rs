//! The options of a store.

use std::path::PathBuf;
use std::time::Duration;

pub use cassmail_store::compression::Codec;
use cassmail_store::encryption::Keyring;
use cassmail_store::folders::DEFAULT_CACHE_SIZE;

const MIB: u64 = 1024 * 1024;

/// How a store is opened.
#[derive(Debug, Clone)]
pub struct Options {
    /// The folder of the store; created if it is missing.
    pub folder: PathBuf,
    /// The size in bytes at which a segment file is full and the next one is begun. At least 1 MiB.
    pub segment_size: u64,
    /// Free space in bytes below which deliveries are refused; cleaning needs at least two
    /// segments.
    pub low_water: u64,
    /// How bodies are stored.
    pub codec: Codec,
    /// The keys for encrypted mail.
    pub keyring: Keyring,
    /// Memory for cached parts of the index, in bytes, in addition to the latest writes.
    pub index_cache: u64,
    /// Memory for cached listings of mailboxes, in bytes.
    pub listing_cache: u64,
    /// Memory for summaries, and for the views of folders that no session has open, in bytes.
    pub folder_cache: u64,
    /// Bytes that cleaning copies in one step of maintenance.
    pub cleaning_step: u64,
    /// How often there is maintenance.
    pub pace: Pace,
    /// The number of segment files that are kept open for reading.
    pub open_files: usize,
    /// Disk space for the message trace, in bytes; beyond that, the oldest files are removed.
    pub trace_size: u64,
}

/// The pauses between steps of maintenance: cleaning, emptying the maildrops of removed accounts,
/// checking the free space.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Pace {
    /// Between two steps while there is work: with the size of a step, this limits the load.
    pub busy: Duration,
    /// Between two checks whether there is work.
    pub idle: Duration,
}

impl Options {
    /// For a server on a machine of its own.
    pub fn new(folder: impl Into<PathBuf>) -> Self {
        Self {
            folder: folder.into(),
            segment_size: 256 * MIB,
            low_water: 2 * 256 * MIB,
            codec: Codec::default(),
            keyring: Keyring::default(),
            index_cache: 8 * MIB,
            listing_cache: 64 * MIB,
            folder_cache: DEFAULT_CACHE_SIZE,
            cleaning_step: MIB,
            pace: Pace {
                busy: Duration::from_millis(50),
                idle: Duration::from_secs(1),
            },
            open_files: 32,
            trace_size: 1024 * MIB,
        }
    }

    /// For development and tests: the same with small segments.
    pub fn small(folder: impl Into<PathBuf>) -> Self {
        Self {
            segment_size: 16 * MIB,
            low_water: 2 * 16 * MIB,
            ..Self::new(folder)
        }
    }
}
