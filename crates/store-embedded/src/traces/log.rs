//! Manages all trace files: appends, searches, seals and removes them.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use cassmail_mail::UnixTime;
use cassmail_store::traces::{EventId, Search, TraceEvent, pack};
use parking_lot::Mutex;

use super::file::{self, Block, HeadFile, SealedFile, TraceFile};
use crate::disk::create_private_folder;

/// A file is sealed after this many events, or when its events span this time. Limits how much is
/// read after a crash, and how much expires at once.
const MAX_EVENTS_PER_FILE: usize = 16 * 1024;
const MAX_FILE_SPAN: Duration = Duration::from_hours(24);

/// The trace files. They are opened at first use, so that opening a store does not wait for them.
#[derive(Debug)]
pub(crate) struct TraceLog {
    folder: PathBuf,
    /// Bytes that all files may have together.
    room: u64,
    files: Mutex<State>,
}

#[derive(Debug)]
enum State {
    Unseen,
    Open(Files),
    Closed,
}

#[derive(Debug)]
struct Files {
    folder: PathBuf,
    sealed: BTreeMap<u64, SealedFile>,
    head: Option<(u64, HeadFile)>,
}

impl TraceLog {
    pub(crate) fn new(folder: PathBuf, room: u64) -> Self {
        Self {
            folder,
            room,
            files: Mutex::new(State::Unseen),
        }
    }

    /// As [`TraceLog::close`], but only if the files were never opened; returns whether this was
    /// so.
    pub(crate) fn close_unseen(&self) -> bool {
        let mut state = self.files.lock();
        let is_unseen = matches!(*state, State::Unseen);
        if is_unseen {
            *state = State::Closed;
        }
        is_unseen
    }

    /// Syncs the newest file. After this, every read and write fails.
    pub(crate) fn close(&self) {
        let mut state = self.files.lock();
        let before = std::mem::replace(&mut *state, State::Closed);
        if let State::Open(Files {
            head: Some((_, head)),
            ..
        }) = before
            && let Err(error) = head.sync()
        {
            let text =
                "message trace not synced, its last events may be lost if the machine crashes";
            tracing::warn!(event = crate::MAINTAINED, %error, "{text}");
        }
    }

    pub(super) fn put(&self, events: &[TraceEvent]) -> io::Result<()> {
        self.with(|files| {
            files.put(events)?;
            files.make_room(self.room)
        })
    }

    pub(super) fn find(&self, search: &mut Search) -> io::Result<()> {
        self.with(|files| files.find(search))
    }

    pub(super) fn expire(&self, before: UnixTime) -> io::Result<()> {
        self.with(|files| files.expire(before))
    }

    /// After an error the files are opened again by the next call.
    fn with<T>(&self, work: impl FnOnce(&mut Files) -> io::Result<T>) -> io::Result<T> {
        let mut state = self.files.lock();
        if let State::Unseen = *state {
            *state = State::Open(Files::look(&self.folder)?);
        }
        let State::Open(files) = &mut *state else {
            return Err(io::ErrorKind::NotConnected.into());
        };
        let done = work(files);
        if done.is_err() {
            *state = State::Unseen;
        }
        done
    }
}

impl Files {
    fn look(folder: &PathBuf) -> io::Result<Self> {
        create_private_folder(folder)?;
        let mut files = Self {
            folder: folder.clone(),
            sealed: BTreeMap::new(),
            head: None,
        };
        let mut unsealed = BTreeMap::new();
        for entry in fs::read_dir(folder)? {
            let path = entry?.path();
            let name = path.file_name().and_then(|name| name.to_str());
            let number = name.and_then(|name| name.strip_suffix(".trc")?.parse().ok());
            let Some(number) = number else { continue };
            match file::open(&path)? {
                TraceFile::Sealed(sealed) => drop(files.sealed.insert(number, sealed)),
                TraceFile::Unsealed(head) => drop(unsealed.insert(number, head)),
            }
        }
        files.head = unsealed.pop_last();
        // A crash between two files leaves two unsealed ones.
        for (number, mut head) in unsealed {
            files.seal(number, &mut head)?;
        }
        Ok(files)
    }

    fn path(&self, number: u64) -> PathBuf {
        self.folder.join(format!("{number:010}.trc"))
    }

    fn put(&mut self, events: &[TraceEvent]) -> io::Result<()> {
        if events.is_empty() {
            return Ok(());
        }
        let is_enough = |head: &HeadFile| {
            let spans = head.span().map(|(from, to)| to.at().since(from.at()));
            head.events >= MAX_EVENTS_PER_FILE || spans.is_some_and(|spans| spans > MAX_FILE_SPAN)
        };
        if self.head.as_ref().is_some_and(|(_, head)| is_enough(head))
            && let Some((number, mut head)) = self.head.take()
        {
            self.seal(number, &mut head)?;
        }
        let (number, mut head) = match self.head.take() {
            Some(head) => head,
            None => self.begin()?,
        };
        let appended = head.append(&pack(events));
        self.head = Some((number, head));
        appended
    }

    fn begin(&self) -> io::Result<(u64, HeadFile)> {
        let last = self
            .sealed
            .last_key_value()
            .map_or(0, |(number, _)| *number);
        let number = last.saturating_add(1);
        Ok((number, HeadFile::create(&self.path(number))?))
    }

    /// A file without events is removed.
    fn seal(&mut self, number: u64, head: &mut HeadFile) -> io::Result<()> {
        match head.seal()? {
            Some(sealed) => drop(self.sealed.insert(number, sealed)),
            None => fs::remove_file(self.path(number))?,
        }
        Ok(())
    }

    fn find(&self, search: &mut Search) -> io::Result<()> {
        let mut spans: Vec<(EventId, Option<u64>)> = Vec::with_capacity(self.sealed.len() + 1);
        let query = search.query();
        for (number, sealed) in &self.sealed {
            if query.may_find_between(sealed.oldest, sealed.newest) {
                spans.push((sealed.newest, Some(*number)));
            }
        }
        let of_head = self.head.as_ref().and_then(|(_, head)| head.span());
        spans.extend(of_head.map(|(_, newest)| (newest, None)));
        spans.sort_unstable_by(|one, other| other.cmp(one));
        for (newest, number) in spans {
            if search.is_full_above(newest) {
                break;
            }
            match (number, &self.head) {
                (Some(number), _) => self.find_in_sealed(number, search)?,
                (None, Some((_, head))) => {
                    let blocks = head.blocks(search.query().key.as_ref());
                    read(head.file(), blocks, search)?;
                }
                (None, None) => {}
            }
        }
        Ok(())
    }

    fn find_in_sealed(&self, number: u64, search: &mut Search) -> io::Result<()> {
        let Some(sealed) = self.sealed.get(&number) else {
            return Ok(());
        };
        let file = File::open(self.path(number))?;
        let blocks = sealed.blocks(&file, search.query().key.as_ref())?;
        read(&file, blocks, search)
    }

    fn expire(&mut self, before: UnixTime) -> io::Result<()> {
        let is_old = |newest: EventId| newest.at() < before;
        let old = self.sealed.iter().filter(|(_, file)| is_old(file.newest));
        let old: Vec<_> = old.map(|(number, _)| *number).collect();
        for number in old {
            self.remove(number)?;
        }
        let of_head = self.head.as_ref().and_then(|(_, head)| head.span());
        if of_head.is_some_and(|(_, newest)| is_old(newest))
            && let Some((number, _)) = self.head.take()
        {
            fs::remove_file(self.path(number))?;
        }
        Ok(())
    }

    /// Removes the oldest files until the others have at most `room` bytes; keeps the newest one.
    fn make_room(&mut self, room: u64) -> io::Result<()> {
        let of_head = self.head.as_ref().map_or(0, |(_, head)| head.length());
        let sealed = self.sealed.values().map(|file| file.length);
        let mut total = sealed.sum::<u64>().saturating_add(of_head);
        while total > room {
            let Some((&number, file)) = self.sealed.first_key_value() else {
                break;
            };
            total = total.saturating_sub(file.length);
            self.remove(number)?;
        }
        Ok(())
    }

    fn remove(&mut self, number: u64) -> io::Result<()> {
        self.sealed.remove(&number);
        match fs::remove_file(self.path(number)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        }
    }
}

/// Reads blocks, the newest first, as long as they can add something.
fn read(file: &File, mut blocks: Vec<Block>, search: &mut Search) -> io::Result<()> {
    blocks.sort_unstable_by_key(|block| std::cmp::Reverse(block.newest));
    for block in blocks {
        if search.is_full_above(block.newest) {
            break;
        }
        if !search.query().may_find_between(block.oldest, block.newest) {
            continue;
        }
        match block.read(file)? {
            Some(events) => search.offer(events),
            None => {
                let text = "block of the message trace damaged, skipped";
                tracing::warn!(event = crate::MAINTAINED, "{text}");
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use cassmail_mail::{AccountId, Address, IdMinter, MessageId, NodeId};
    use cassmail_store::traces::{EventKind, MailboxMessage, TraceKey, TraceQuery};

    use super::*;

    const MAX_LOG_SIZE: u64 = 1 << 30;
    const HOUR: u64 = 3600 * 1_000_000;
    const START: u64 = 1_700_000_000_000_000;

    struct TestSetup {
        folder: tempfile::TempDir,
        minter: IdMinter,
    }

    impl TestSetup {
        fn new() -> Self {
            Self {
                folder: tempfile::tempdir().unwrap(),
                minter: IdMinter::new(NodeId::from_random(5)),
            }
        }

        fn trace_log(&self) -> TraceLog {
            TraceLog::new(self.folder.path().join("trace"), MAX_LOG_SIZE)
        }

        fn files(&self) -> Vec<PathBuf> {
            let entries = fs::read_dir(self.folder.path().join("trace")).unwrap();
            let mut files: Vec<_> = entries.map(|entry| entry.unwrap().path()).collect();
            files.sort();
            files
        }

        fn id(&self, at: u64) -> MessageId {
            self.minter.mint(UnixTime::from_micros(at))
        }

        /// An event: user n retrieved a message of their own at this time.
        fn event(&self, n: usize, at: u64) -> TraceEvent {
            let user: Address = format!("user{n}@example.org").parse().unwrap();
            let of = MailboxMessage {
                message: self.id(at),
                account: AccountId::of(&user, 1),
                user,
            };
            TraceEvent {
                id: EventId(self.id(at)),
                node: "here".to_owned(),
                session: None,
                source: None,
                kind: EventKind::Retrieved { of, octets: 1 },
            }
        }

        /// Stores `batches` batches, each with events of `of` different users.
        fn put(&self, trace_log: &TraceLog, batches: usize, of: usize, at: u64) -> Vec<TraceEvent> {
            let mut all = Vec::new();
            for _ in 0..batches {
                let events: Vec<_> = (0..of).map(|n| self.event(n, at)).collect();
                trace_log.put(&events).unwrap();
                all.extend(events);
            }
            all
        }
    }

    fn find(trace_log: &TraceLog, key: Option<TraceKey>) -> Vec<TraceEvent> {
        let mut search = Search::new(TraceQuery {
            key,
            from: UnixTime::from_micros(0),
            until: UnixTime::from_micros(u64::MAX),
            before: None,
            limit: 100_000,
        });
        trace_log.find(&mut search).unwrap();
        search.finish()
    }

    fn find_by(trace_log: &TraceLog, key: TraceKey) -> Vec<TraceEvent> {
        find(trace_log, Some(key))
    }

    fn of_user(n: usize) -> TraceKey {
        let user = format!("user{n}@example.org").parse().unwrap();
        TraceKey::address(&user)
    }

    #[test]
    fn sealed_files_find_the_same_events_as_before() {
        let setup = TestSetup::new();
        let trace_log = setup.trace_log();
        let events = setup.put(&trace_log, 40, 900, START);
        assert_eq!(
            setup.files().len(),
            3,
            "two are sealed, and one is the head"
        );
        for trace_log in [trace_log, setup.trace_log()] {
            let mut found = find(&trace_log, None);
            found.reverse();
            assert!(found == events);
            for n in [0, 1, 450, 899] {
                let found = find_by(&trace_log, of_user(n));
                assert_eq!(found.len(), 40, "user {n}");
            }
            assert!(find_by(&trace_log, of_user(900)).is_empty());
            for event in events.iter().step_by(3001) {
                let keys = event.keys().into_iter();
                let keys = keys.filter(|key| matches!(key, TraceKey::Message(_)));
                for key in keys {
                    assert_eq!(find(&trace_log, Some(key)), std::slice::from_ref(event));
                }
            }
            trace_log.close();
        }
    }

    #[test]
    fn after_a_crash_only_the_truncated_batch_is_missing() {
        let setup = TestSetup::new();
        let trace_log = setup.trace_log();
        setup.put(&trace_log, 1, 3, START);
        let first = setup.files()[0].metadata().unwrap().len();
        setup.put(&trace_log, 1, 3, START + HOUR);
        trace_log.close();
        let whole = fs::read(&setup.files()[0]).unwrap();
        for cut in first..=whole.len() as u64 {
            let length = usize::try_from(cut).unwrap();
            fs::write(&setup.files()[0], &whole[..length]).unwrap();
            let trace_log = setup.trace_log();
            let left = if length == whole.len() { 6 } else { 3 };
            assert_eq!(find(&trace_log, None).len(), left, "cut at {cut}");
            setup.put(&trace_log, 1, 2, START + 2 * HOUR);
            assert_eq!(find(&trace_log, None).len(), left + 2, "cut at {cut}");
            assert_eq!(find_by(&trace_log, of_user(1)).len(), left / 3 + 1);
            trace_log.close();
        }
    }

    #[test]
    fn a_flipped_bit_costs_a_block_at_most() {
        let setup = TestSetup::new();
        let trace_log = setup.trace_log();
        setup.put(&trace_log, 19, 900, START);
        setup.put(&trace_log, 1, 1, START);
        trace_log.close();
        let sealed = setup.files()[0].clone();
        let whole = fs::read(&sealed).unwrap();
        for at in (0..whole.len()).step_by(whole.len() / 50) {
            let mut flipped = whole.clone();
            flipped[at] ^= 0x10;
            fs::write(&sealed, &flipped).unwrap();
            let trace_log = setup.trace_log();
            // A damaged pair leads to a wrong block, or its block is not found.
            let found = find(&trace_log, None).len();
            assert!(found + 64 > 19 * 900, "{found} at {at}");
            find_by(&trace_log, of_user(3));
            trace_log.close();
        }
    }

    #[test]
    fn files_expire_as_a_whole_and_span_about_a_day() {
        let setup = TestSetup::new();
        let trace_log = setup.trace_log();
        for day in 0..5 {
            setup.put(&trace_log, 2, 3, START + 25 * day * HOUR);
        }
        assert_eq!(find(&trace_log, None).len(), 30);
        let before = setup.files().len();
        trace_log
            .expire(UnixTime::from_micros(START + 60 * HOUR))
            .unwrap();
        assert!(setup.files().len() < before);
        let left = find(&trace_log, None);
        assert!((12..30).contains(&left.len()), "{}", left.len());
        assert_eq!(
            left.last().unwrap().at().as_micros() / HOUR % 25,
            START / HOUR % 25
        );
        trace_log
            .expire(UnixTime::from_micros(START + 900 * HOUR))
            .unwrap();
        assert_eq!(find(&trace_log, None), []);
        assert!(setup.files().is_empty());
        setup.put(&trace_log, 1, 3, START);
        assert_eq!(find(&trace_log, None).len(), 3);
    }

    #[test]
    fn beyond_the_size_limit_the_oldest_files_are_removed() {
        let setup = TestSetup::new();
        let trace_log = TraceLog::new(setup.folder.path().join("trace"), 4096);
        for day in 0..50 {
            setup.put(&trace_log, 1, 20, START + 26 * day * HOUR);
        }
        let found = find(&trace_log, None);
        assert!((20..500).contains(&found.len()), "{}", found.len());
        assert_eq!(
            found[0].at().as_micros() / HOUR,
            (START + 49 * 26 * HOUR) / HOUR
        );
        let sizes = setup
            .files()
            .into_iter()
            .map(|file| file.metadata().unwrap().len());
        assert!(sizes.sum::<u64>() < 8192);
    }

    #[test]
    fn trace_files_are_readable_by_their_owner_only() {
        let setup = TestSetup::new();
        let trace_log = setup.trace_log();
        setup.put(&trace_log, 1, 1, START);
        for path in setup.files() {
            assert_eq!(path.metadata().unwrap().permissions().mode() & 0o077, 0);
        }
    }
}
