//! Checks and completes the journals of fjall before fjall opens them.
//!
//! fjall takes the first byte that it cannot parse for the end of a journal and cuts off the rest,
//! so one flipped bit would silently lose all later batches; and it refuses to open if the checksum
//! of a batch differs, although a power loss causes just that. Since every batch is synced before
//! the next one is written, the two cases can be told apart: only the last batch may be torn. It is
//! cut off, with a log line; everything else is damage, and nothing is changed.
//!
//! The last batch is in doubt also if it is complete. If its sync failed, it is in the page cache
//! but not on the disk, and no later sync writes it. So it is written again, in place.
//!
//! | entry | octets |
//! |---|---|
//! | start | 1; how many items, 4; sequence number, 8 |
//! | item | 2; kind, codec; keyspace, 8; lengths: key, 2, value, 4, as kept, 4; key; value |
//! | clear | 4; keyspace, 8 |
//! | end | 3; checksum of the items, 8; a title, 4 |
//!
//! Numbers are little-endian.

use std::fs;
use std::io::{self, BufReader, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use xxhash_rust::xxh3::Xxh3;

use crate::decode::octets;
use crate::disk::{SegmentFile, open_file};

const START: u8 = 1;
const ITEM: u8 = 2;
const END: u8 = 3;
const CLEAR: u8 = 4;
const TITLE: [u8; 4] = *b"FJL\x03";

/// Cuts off a torn batch, and makes the last complete one durable.
///
/// # Errors
/// A journal is damaged, as the error text says, or cannot be read. Then nothing is changed.
pub(super) fn recover(folder: &Path) -> io::Result<()> {
    let mut in_doubt = Vec::new();
    let mut is_last = true;
    for (_, path) in journals(folder)?.into_iter().rev() {
        let journal = Journal::read(open_file(&path)?, path.metadata()?.len())?;
        let is_whole = !journal.has_rest || (is_last && journal.ends_behind <= 1);
        if !is_whole {
            return Err(damage(&path, journal.end()));
        }
        if is_last {
            // fjall may have begun another journal after a batch whose sync had failed.
            is_last = journal.last.is_none() && !journal.has_rest;
            in_doubt.push(journal);
        }
    }
    in_doubt.iter().try_for_each(Journal::renew)
}

/// Truncates the journals of a closed index when tables have all of their data. fjall removes the
/// journals that it does not continue.
pub(super) fn empty(folder: &Path) -> io::Result<()> {
    for (_, path) in journals(folder)? {
        let file = open_file(&path)?;
        file.truncate(0)?;
        file.sync()?;
    }
    Ok(())
}

fn damage(journal: &Path, at: u64) -> io::Error {
    let name = journal.file_name().unwrap_or_default().to_string_lossy();
    let text = format!("{name} is damaged at {at}");
    io::Error::new(io::ErrorKind::InvalidData, text)
}

/// Lists the journals with their numbers, the oldest first.
fn journals(folder: &Path) -> io::Result<Vec<(u64, PathBuf)>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        let name = path.file_name().and_then(|name| name.to_str());
        let number = name.and_then(|name| name.strip_suffix(".jnl")?.parse().ok());
        found.extend(number.map(|number| (number, path)));
    }
    found.sort();
    Ok(found)
}

/// A journal and the batches in it.
struct Journal {
    file: Arc<dyn SegmentFile>,
    length: u64,
    /// Where the last complete batch begins and ends.
    last: Option<(u64, u64)>,
    /// The number of batches that end after it.
    ends_behind: usize,
    /// After it there is more than zeros.
    has_rest: bool,
}

impl Journal {
    fn read(file: Arc<dyn SegmentFile>, length: u64) -> io::Result<Self> {
        let from = |at| BufReader::with_capacity(64 * 1024, FileReader::new(&*file, at, length));
        let (mut last, mut whole, mut number) = (None, 0, None);
        let mut reader = from(0);
        // The checksum does not cover the number, but it only grows.
        while let Some(batch) = read_batch(&mut reader, length - whole)?
            && number < Some(batch.number)
        {
            last = Some((whole, whole + batch.length));
            whole += batch.length;
            number = Some(batch.number);
        }
        let (ends_behind, has_rest) = look_behind(&mut from(whole))?;
        Ok(Self {
            file,
            length,
            last,
            ends_behind,
            has_rest,
        })
    }

    /// The end of the complete batches.
    fn end(&self) -> u64 {
        self.last.map_or(0, |(_, end)| end)
    }

    /// Writes the last batch again, and cuts off everything after it.
    fn renew(&self) -> io::Result<()> {
        if let Some((begin, end)) = self.last {
            let mut batch = vec![0; usize::try_from(end - begin).map_err(io::Error::other)?];
            self.file.read_at(&mut batch, begin)?;
            self.file.write_at(&batch, begin)?;
        }
        if self.has_rest {
            tracing::warn!(
                event = crate::MAINTAINED,
                at = self.end(),
                "last change of the index incomplete, dropped; it may have been acknowledged"
            );
        }
        if self.length > self.end() {
            self.file.truncate(self.end())?;
        }
        self.file.sync()
    }
}

/// Reads a file from front to back.
struct FileReader<'f> {
    file: &'f dyn SegmentFile,
    at: u64,
    end: u64,
}

impl<'f> FileReader<'f> {
    fn new(file: &'f dyn SegmentFile, at: u64, end: u64) -> Self {
        Self { file, at, end }
    }
}

impl Read for FileReader<'_> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let rest = usize::try_from(self.end - self.at).unwrap_or(usize::MAX);
        let length = into.len().min(rest);
        self.file.read_at(&mut into[..length], self.at)?;
        self.at += octets(length);
        Ok(length)
    }
}

struct Batch {
    number: u64,
    length: u64,
}

/// The next batch; none if it is incomplete or longer than `room`.
fn read_batch(reader: &mut impl Read, room: u64) -> io::Result<Option<Batch>> {
    let mut counted = CountingReader { reader, read: 0 };
    match counted.batch(room) {
        Ok(number) => Ok(number.map(|number| Batch {
            number,
            length: counted.read,
        })),
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(None),
        Err(error) => Err(error),
    }
}

struct CountingReader<'r, R> {
    reader: &'r mut R,
    read: u64,
}

impl<R: Read> CountingReader<'_, R> {
    fn array<const N: usize>(&mut self) -> io::Result<[u8; N]> {
        let mut octets = [0; N];
        self.reader.read_exact(&mut octets)?;
        self.read = self.read.saturating_add(N as u64);
        Ok(octets)
    }

    /// Returns the number of a complete batch.
    fn batch(&mut self, room: u64) -> io::Result<Option<u64>> {
        if self.array()? != [START] {
            return Ok(None);
        }
        let items = u32::from_le_bytes(self.array()?);
        let number = u64::from_le_bytes(self.array()?);
        let mut checksum = Xxh3::new();
        let mut octets = Vec::new();
        for _ in 0..items {
            if !self.item(&mut octets, room)? {
                return Ok(None);
            }
            checksum.update(&octets);
        }
        let tag: [u8; 1] = self.array()?;
        let expected = u64::from_le_bytes(self.array()?);
        let title: [u8; 4] = self.array()?;
        let is_whole = tag == [END] && title == TITLE && expected == checksum.digest();
        Ok(is_whole.then_some(number))
    }

    /// Reads an item without decoding it.
    fn item(&mut self, octets: &mut Vec<u8>, room: u64) -> io::Result<bool> {
        octets.clear();
        let tag: [u8; 1] = self.array()?;
        octets.extend(tag);
        if tag == [CLEAR] {
            octets.extend(self.array::<8>()?);
            return Ok(true);
        }
        octets.extend(self.array::<10>()?);
        let (key, value, kept): ([u8; 2], [u8; 4], [u8; 4]) =
            (self.array()?, self.array()?, self.array()?);
        octets.extend(key.into_iter().chain(value).chain(kept));
        let length = u64::from(u16::from_le_bytes(key)) + u64::from(u32::from_le_bytes(kept));
        if tag != [ITEM] || length > room {
            return Ok(false);
        }
        let before = octets.len();
        self.reader.by_ref().take(length).read_to_end(octets)?;
        self.read = self.read.saturating_add(length);
        Ok((octets.len() - before) as u64 == length)
    }
}

/// Counts the batches that end in the rest of a journal, and returns whether the rest has any data.
fn look_behind(reader: &mut impl Read) -> io::Result<(usize, bool)> {
    const READ_SIZE: u64 = 1024 * 1024;
    const END_MARKER_SIZE: usize = 1 + 8 + TITLE.len();
    let mut octets = Vec::new();
    let (mut ends, mut has_rest) = (0, false);
    loop {
        let before = octets.len();
        reader.by_ref().take(READ_SIZE).read_to_end(&mut octets)?;
        if octets.len() == before {
            return Ok((ends, has_rest));
        }
        has_rest |= !is_all_zeros(&octets[before..]);
        let is_end = |at: &usize| at.checked_sub(9).and_then(|tag| octets.get(tag)) == Some(&END);
        ends += memchr::memmem::find_iter(&octets, &TITLE)
            .filter(is_end)
            .count();
        // An end that crosses the border of two steps is found once: its title must be complete.
        let kept = octets.len().min(END_MARKER_SIZE - 1);
        octets.drain(..octets.len() - kept);
    }
}

/// Compares whole pages: after a crash, a journal ends with up to 64 MiB of zeros.
fn is_all_zeros(octets: &[u8]) -> bool {
    const ZERO_PAGE: &[u8] = &[0; 4096];
    octets
        .chunks(ZERO_PAGE.len())
        .all(|part| ZERO_PAGE.starts_with(part))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::{Disk as _, DiskFault, SegmentNumber, SimulatedDisk, World};

    #[test]
    fn one_octet_among_zeros_is_found_in_every_page() {
        let mut octets = vec![0; 10_000];
        assert!(is_all_zeros(&octets));
        for at in [0, 4095, 4096, 9999] {
            octets[at] = 1;
            assert!(!is_all_zeros(&octets), "{at}");
            octets[at] = 0;
        }
    }

    fn batch(number: u64, value: &[u8]) -> Vec<u8> {
        let mut item = vec![ITEM, 0, 0];
        item.extend(7_u64.to_le_bytes());
        item.extend(3_u16.to_le_bytes());
        let length = u32::try_from(value.len()).unwrap();
        item.extend(length.to_le_bytes());
        item.extend(length.to_le_bytes());
        item.extend(b"key");
        item.extend(value);
        let mut batch = vec![START];
        batch.extend(1_u32.to_le_bytes());
        batch.extend(number.to_le_bytes());
        batch.extend(&item);
        batch.push(END);
        batch.extend(xxhash_rust::xxh3::xxh3_64(&item).to_le_bytes());
        batch.extend(TITLE);
        batch
    }

    fn journal(octets: &[u8]) -> (tempfile::TempDir, PathBuf) {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("0.jnl");
        fs::write(&path, octets).unwrap();
        (folder, path)
    }

    #[test]
    fn journals_that_fjall_wrote_can_be_read() {
        let folder = tempfile::tempdir().unwrap();
        let database = fjall::Database::builder(folder.path()).open().unwrap();
        let options = fjall::KeyspaceCreateOptions::default;
        let keyspace = database.keyspace("some", options).unwrap();
        for n in 0..100_u8 {
            let mut batch = database.batch();
            batch.insert(&keyspace, [n], vec![n; 100]);
            batch.remove(&keyspace, [n / 2]);
            batch.commit().unwrap();
        }
        database.persist(fjall::PersistMode::SyncAll).unwrap();
        let path = folder.path().join("0.jnl");
        let length = path.metadata().unwrap().len();
        let journal = Journal::read(open_file(&path).unwrap(), length).unwrap();
        assert!(journal.end() > 100 * 150, "{}", journal.end());
        assert!(!journal.has_rest);
    }

    #[test]
    fn the_last_batch_may_be_torn_anywhere() {
        let first = batch(8, b"first");
        let second = batch(9, &[b'x'; 300]);
        for at in 0..second.len() {
            let mut torn = second.clone();
            torn[at..].fill(0);
            let (folder, path) = journal(&[&first[..], &torn, &[0; 5000]].concat());
            recover(folder.path()).unwrap();
            assert_eq!(fs::read(&path).unwrap(), first);
            // A page in the middle of the batch was not written.
            let mut torn = second.clone();
            torn[at] ^= 0x40;
            let (folder, path) = journal(&[&first[..], &torn, &[0; 5000]].concat());
            recover(folder.path()).unwrap();
            let left = fs::read(&path).unwrap();
            let is_number = (5..13).contains(&at);
            assert!(left == first || is_number, "at {at}");
        }
    }

    #[test]
    fn damage_before_the_last_batch_is_reported_and_changes_nothing() {
        let first = batch(8, b"first");
        let rest = [batch(9, b"second"), batch(10, b"third"), batch(11, b"last")].concat();
        for at in 0..first.len() {
            let mut octets = [&first[..], &rest, &[0; 5000]].concat();
            octets[at] ^= 0x04;
            let (folder, path) = journal(&octets);
            let error = recover(folder.path()).unwrap_err().to_string();
            let place = if (5..13).contains(&at) {
                first.len()
            } else {
                0
            };
            assert_eq!(error, format!("0.jnl is damaged at {place}"));
            assert_eq!(fs::read(&path).unwrap(), octets);
        }
    }

    #[test]
    fn damage_in_an_earlier_journal_is_an_error() {
        let (folder, path) = journal(&[batch(1, b"first"), vec![0; 100]].concat());
        fs::write(folder.path().join("1.jnl"), batch(2, b"second")).unwrap();
        recover(folder.path()).unwrap();
        let mut octets = batch(1, b"first");
        octets[20] ^= 1;
        fs::write(path, octets).unwrap();
        recover(folder.path()).unwrap_err();
    }

    /// A journal of two batches; the sync of the second one failed.
    fn journal_with_a_failed_sync(world: &World) -> (Arc<dyn SegmentFile>, Vec<u8>) {
        let disk = SimulatedDisk::new(world);
        let file = disk.create(SegmentNumber(1), 0).unwrap();
        disk.sync_folder().unwrap();
        let [first, second] = [batch(8, b"first"), batch(9, &[b'x'; 300])];
        file.write_at(&first, 0).unwrap();
        file.sync().unwrap();
        file.write_at(&second, octets(first.len())).unwrap();
        world.set_fault(Some(DiskFault::Fail(world.operations() + 1)));
        file.sync().unwrap_err();
        (file, [first, second].concat())
    }

    #[test]
    fn a_batch_whose_sync_failed_is_on_disk_after_the_next_opening() {
        let world = World::new(1);
        let (file, written) = journal_with_a_failed_sync(&world);
        let length = octets(written.len());
        Journal::read(Arc::clone(&file), length)
            .and_then(|journal| journal.renew())
            .unwrap();
        world.lose_power();
        let mut left = vec![0; written.len()];
        file.read_at(&mut left, 0).unwrap();
        assert_eq!(left, written);
    }

    #[test]
    fn a_later_sync_alone_does_not_write_a_lost_batch() {
        let world = World::new(1);
        let (file, written) = journal_with_a_failed_sync(&world);
        file.sync().unwrap();
        world.lose_power();
        let mut left = vec![0; written.len()];
        file.read_at(&mut left, 0).unwrap();
        assert_ne!(left, written);
    }

    #[test]
    fn the_last_batch_may_be_in_the_journal_before_the_last() {
        let last = batch(9, b"last");
        let torn = &last[..last.len() - 5];
        let (folder, path) = journal(&[&batch(8, b"first"), torn].concat());
        fs::write(folder.path().join("1.jnl"), [0; 100]).unwrap();
        recover(folder.path()).unwrap();
        assert_eq!(fs::read(&path).unwrap(), batch(8, b"first"));
        fs::write(&path, [&batch(8, b"first"), torn].concat()).unwrap();
        fs::write(folder.path().join("1.jnl"), batch(10, b"later")).unwrap();
        recover(folder.path()).unwrap_err();
    }
}
