//! Writes log lines to standard error, through a bounded buffer and a separate thread.
//!
//! Logging must never delay mail. A log line is appended to a buffer in memory; a thread writes the
//! collected lines a few dozen times a second, so that a line costs neither a system call nor a
//! switch to another thread. If standard error is too slow, lines are dropped and counted.
//!
//! An event is always one line: control characters from peers are escaped, so that no peer can
//! forge a line or send commands to a terminal.
//!
//! Never in a log: passwords and other credentials, subjects, bodies. The code that logs has to
//! leave them out; this module cannot recognize them.

use std::io::{self, Write};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use tracing_subscriber::fmt::{self, MakeWriter};
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;
use tracing_subscriber::{Layer, Registry, reload};

use crate::kind::Counter;
pub use crate::log_levels::{Level, OLD_TARGETS, parse_level};

/// The format of log lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// For people.
    Human,
    /// One JSON object each.
    Json,
}

/// Octets that may wait for standard error: a few thousand lines.
const BUFFER_CAPACITY: usize = 1024 * 1024;

/// How long lines are collected before they are written together.
const FLUSH_DELAY: Duration = Duration::from_millis(20);

/// How long the end of the process waits for a standard error that is not read.
const FINAL_FLUSH_TIMEOUT: Duration = Duration::from_secs(2);

/// Owns the thread that writes. Dropping it writes the remaining lines.
pub struct LogGuard {
    buffer: Arc<Buffer>,
    writer: Option<JoinHandle<()>>,
    levels: Levels,
}

impl LogGuard {
    /// Changes the log level while the process runs.
    pub fn levels(&self) -> Levels {
        self.levels.clone()
    }
}

/// Changes the log level while the process runs.
#[derive(Debug, Clone)]
pub struct Levels(reload::Handle<Level, Registry>);

impl Levels {
    /// Sets the log level.
    pub fn set(&self, level: Level) {
        // Reloading fails only after logging has ended.
        let _ = self.0.reload(level);
    }
}

/// Sends the log of the whole process to standard error.
///
/// # Errors
/// The thread could not be started, or logging was started before.
pub fn start(format: Format, level: Level, dropped: Counter) -> io::Result<LogGuard> {
    let (level, levels) = reload::Layer::new(level);
    let buffer = Arc::new(Buffer::new(BUFFER_CAPACITY, dropped));
    let lines = LineWriters {
        buffer: Arc::clone(&buffer),
        is_journal: is_journal(),
    };
    tracing_subscriber::registry()
        .with(layer(format, lines).with_filter(level))
        .try_init()
        .map_err(io::Error::other)?;
    let shared = Arc::clone(&buffer);
    let writer = std::thread::Builder::new()
        .name("log".to_owned())
        // Standard error is locked only during a write, since other code may write to it, too.
        .spawn(move || shared.write_all_to(&mut io::stderr()))?;
    Ok(LogGuard {
        buffer,
        writer: Some(writer),
        levels: Levels(levels),
    })
}

/// Whether standard error is the journal (systemd.exec(5), `$JOURNAL_STREAM`).
#[expect(
    clippy::disallowed_methods,
    reason = "no setting: systemd describes the process"
)]
fn is_journal() -> bool {
    use std::os::unix::fs::MetadataExt as _;
    std::fs::metadata("/proc/self/fd/2").is_ok_and(|own| {
        std::env::var("JOURNAL_STREAM") == Ok(format!("{}:{}", own.dev(), own.ino()))
    })
}

type BoxedLayer<S> = Box<dyn Layer<S> + Send + Sync>;

fn layer<S>(format: Format, lines: LineWriters) -> BoxedLayer<S>
where
    S: tracing::Subscriber + for<'a> tracing_subscriber::registry::LookupSpan<'a>,
{
    let layer = fmt::layer().with_ansi(false).with_target(false);
    let layer = layer.with_writer(lines);
    match format {
        Format::Human => layer.boxed(),
        Format::Json => layer.json().flatten_event(true).boxed(),
    }
}

impl Drop for LogGuard {
    fn drop(&mut self) {
        let is_written = self.buffer.end(FINAL_FLUSH_TIMEOUT);
        if let Some(writer) = self.writer.take().filter(|_| is_written) {
            let _ = writer.join();
        }
    }
}

/// Lines that wait to be written.
struct Buffer {
    state: Mutex<State>,
    changed: Condvar,
    room: usize,
    dropped: Counter,
}

#[derive(Default)]
struct State {
    lines: Vec<u8>,
    phase: Phase,
}

#[derive(Default, Clone, Copy, PartialEq, Eq)]
enum Phase {
    #[default]
    Open,
    /// No more lines will come; the remaining ones are written at once.
    Ending,
    /// The last line was written.
    Ended,
}

impl Buffer {
    fn new(room: usize, dropped: Counter) -> Self {
        Self {
            state: Mutex::default(),
            changed: Condvar::new(),
            room,
            dropped,
        }
    }

    /// Appends a line, or counts it as dropped if the buffer is full.
    fn append(&self, line: &[u8]) {
        let mut state = self.state.lock();
        if state.phase != Phase::Open || state.lines.len() + line.len() > self.room {
            drop(state);
            self.dropped.inc();
            return;
        }
        let was_empty = state.lines.is_empty();
        state.lines.extend_from_slice(line);
        drop(state);
        if was_empty {
            self.changed.notify_all();
        }
    }

    /// Writes lines until the end.
    fn write_all_to(&self, output: &mut impl Write) {
        let mut gathered = Vec::new();
        loop {
            let phase = self.gather(&mut gathered);
            // If standard error fails, there is no place to report it.
            let _ = output.write_all(&gathered);
            gathered.clear();
            if phase != Phase::Open {
                break;
            }
        }
        let _ = output.flush();
        self.state.lock().phase = Phase::Ended;
        self.changed.notify_all();
    }

    /// Waits for a line, then a moment for more of them, and takes them all.
    fn gather(&self, gathered: &mut Vec<u8>) -> Phase {
        let idle = |state: &mut State| state.lines.is_empty() && state.phase == Phase::Open;
        let mut state = self.state.lock();
        self.changed.wait_while(&mut state, idle);
        // More lines do not wake this thread, since the buffer is not empty; the end does.
        let is_open = |state: &mut State| state.phase == Phase::Open;
        self.changed
            .wait_while_for(&mut state, is_open, FLUSH_DELAY);
        std::mem::swap(&mut state.lines, gathered);
        state.phase
    }

    /// Has the remaining lines written; returns whether that was done in time.
    fn end(&self, within: Duration) -> bool {
        let mut state = self.state.lock();
        state.phase = Phase::Ending;
        self.changed.notify_all();
        let is_writing = |state: &mut State| state.phase != Phase::Ended;
        self.changed.wait_while_for(&mut state, is_writing, within);
        state.phase == Phase::Ended
    }
}

/// Creates a writer for each line.
struct LineWriters {
    buffer: Arc<Buffer>,
    /// Whether lines begin with their priority, which the journal of systemd removes.
    is_journal: bool,
}

/// One line, which is appended when it is dropped.
struct LogLine<'a> {
    text: Vec<u8>,
    buffer: &'a Buffer,
}

impl<'a> MakeWriter<'a> for LineWriters {
    type Writer = LogLine<'a>;

    fn make_writer(&'a self) -> LogLine<'a> {
        LogLine {
            text: Vec::with_capacity(512),
            buffer: &self.buffer,
        }
    }

    fn make_writer_for(&'a self, event: &tracing::Metadata<'_>) -> LogLine<'a> {
        let mut line = self.make_writer();
        match *event.level() {
            tracing::Level::ERROR if self.is_journal => line.text.extend(b"<3>"),
            tracing::Level::WARN if self.is_journal => line.text.extend(b"<4>"),
            _ => {}
        }
        line
    }
}

impl Write for LogLine<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.text.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for LogLine<'_> {
    fn drop(&mut self) {
        let Some((b'\n', line)) = self.text.split_last() else {
            return;
        };
        if line.iter().any(u8::is_ascii_control) {
            self.buffer.append(&escaped(line));
        } else {
            self.buffer.append(&self.text);
        }
    }
}

/// The line with escaped control characters, and its line end.
fn escaped(line: &[u8]) -> Vec<u8> {
    let mut safe = Vec::with_capacity(line.len() + 16);
    for &octet in line {
        if octet.is_ascii_control() {
            safe.extend(octet.escape_ascii());
        } else {
            safe.push(octet);
        }
    }
    safe.push(b'\n');
    safe
}

#[cfg(test)]
mod tests {
    use super::*;

    fn buffer(room: usize) -> Arc<Buffer> {
        Arc::new(Buffer::new(room, Counter::default()))
    }

    #[test]
    fn the_driver_is_quiet_unless_it_is_named() {
        let shown = |level: &str, at| parse_level(level).unwrap().would_enable("scylla", at);
        assert!(shown("info", &tracing::Level::WARN));
        assert!(!shown("info", &tracing::Level::INFO));
        assert!(!shown("error", &tracing::Level::WARN));
        assert!(shown("info,scylla=debug", &tracing::Level::DEBUG));
    }

    /// The lines that are written for the events of `log`.
    fn written(format: Format, level: &str, log: impl FnOnce()) -> String {
        let buffer = buffer(BUFFER_CAPACITY);
        let lines = LineWriters {
            buffer: Arc::clone(&buffer),
            is_journal: false,
        };
        let layer = layer(format, lines).with_filter(parse_level(level).unwrap());
        tracing::subscriber::with_default(tracing_subscriber::registry().with(layer), log);
        finish(&buffer)
    }

    fn finish(buffer: &Buffer) -> String {
        buffer.state.lock().phase = Phase::Ending;
        let mut output = Vec::new();
        buffer.write_all_to(&mut output);
        String::from_utf8(output).unwrap()
    }

    /// Blocks each write until it is released.
    struct BlockedWriter(std::sync::mpsc::Receiver<()>);

    impl Write for BlockedWriter {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            // A dropped sender releases it, too.
            let _ = self.0.recv();
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn log_lines_are_written_complete_and_in_order() {
        let buffer = buffer(BUFFER_CAPACITY);
        let lines = LineWriters {
            buffer: Arc::clone(&buffer),
            is_journal: false,
        };
        for number in 0..3 {
            writeln!(lines.make_writer(), "line {number}").unwrap();
        }
        assert_eq!(finish(&buffer), "line 0\nline 1\nline 2\n");
    }

    #[test]
    fn log_lines_above_the_limit_are_dropped_and_counted() {
        let buffer = buffer(10);
        let lines = LineWriters {
            buffer: Arc::clone(&buffer),
            is_journal: false,
        };
        writeln!(lines.make_writer(), "fits").unwrap();
        writeln!(lines.make_writer(), "does not").unwrap();
        writeln!(lines.make_writer(), "does").unwrap();
        assert_eq!(buffer.dropped.get(), 1);
        assert_eq!(finish(&buffer), "fits\ndoes\n");
    }

    #[test]
    fn a_blocked_reader_delays_neither_logging_nor_shutdown() {
        let buffer = buffer(100);
        let shared = Arc::clone(&buffer);
        let (release, stuck) = std::sync::mpsc::sync_channel(0);
        let writer = std::thread::spawn(move || shared.write_all_to(&mut BlockedWriter(stuck)));
        let lines = LineWriters {
            buffer: Arc::clone(&buffer),
            is_journal: false,
        };
        for _ in 0..1000 {
            writeln!(lines.make_writer(), "this is dropped").unwrap();
        }
        assert!(buffer.dropped.get() > 900);
        assert!(!buffer.end(Duration::from_millis(1)));
        drop(release);
        writer.join().unwrap();
        assert!(buffer.end(Duration::ZERO) || buffer.state.lock().phase == Phase::Ending);
    }

    #[test]
    fn shutdown_writes_the_last_log_line() {
        let buffer = buffer(BUFFER_CAPACITY);
        let shared = Arc::clone(&buffer);
        let writer = std::thread::spawn(move || {
            let mut output = Vec::new();
            shared.write_all_to(&mut output);
            output
        });
        buffer.append(b"last\n");
        assert!(buffer.end(Duration::from_mins(1)));
        assert_eq!(writer.join().unwrap(), b"last\n");
    }

    #[test]
    fn an_event_is_one_line_with_any_input_of_a_peer() {
        let forged = "bob\r\n2026-01-01 ERROR forged\x1b[2J\0";
        let log = || tracing::info!(event = "e", user = %forged, ?forged, "{forged}");
        let human = written(Format::Human, "info", log);
        assert_eq!(human.matches('\n').count(), 1, "{human}");
        assert!(human.contains("user=bob\\r\\n2026"), "{human}");
        assert!(!human.trim_end().contains(char::is_control), "{human}");
        let json = written(Format::Json, "info", log);
        assert_eq!(json.matches('\n').count(), 1, "{json}");
        assert!(json.contains("\"user\":\"bob\\r\\n2026"), "{json}");
    }

    #[test]
    fn json_log_lines_have_all_fields_at_the_top_level() {
        let log = || tracing::info!(event = "smtp.message.stored", mail.size = 7_u64);
        let line = written(Format::Json, "info", log);
        assert!(
            line.contains("\"event\":\"smtp.message.stored\",\"mail.size\":7"),
            "{line}"
        );
        assert!(line.contains("\"level\":\"INFO\""), "{line}");
    }

    #[test]
    fn log_levels_apply_to_all_or_to_single_targets() {
        let log = || {
            tracing::debug!(target: "cassmail_net", "of net");
            tracing::debug!(target: "cassmail_service", "of the service");
            tracing::warn!(target: "cassmail_service", "a warning");
        };
        let lines = |level| written(Format::Human, level, log).lines().count();
        assert_eq!(lines("debug"), 3);
        assert_eq!(lines("info"), 1);
        assert_eq!(lines("warn,cassmail_net=debug"), 2);
        assert_eq!(lines("off"), 0);
        assert!(parse_level("loud=very").is_err());
    }
}
