//! The process log: to stderr, for people or for machines.
//!
//! Contract: a slow or blocked reader of stderr never delays the node. Lines wait in a queue of at most `QUEUED_LINES_MAX`;
//! when it is full, further lines are dropped and counted, and the count is logged when there is space again. Repeated
//! messages do not hide others: see the module `log_rate_limit`. No line can control a terminal.
//!
//! `tracing-appender` does not fit: at an exit with a full queue it waits for no line, and complains on standard output.

use super::log_rate_limit::RateLimit;
use crate::config::{LogFormat, LogSection};
use crate::text::printable;
use anyhow::Context as _;
use hapax_core::caller_hash;
use parking_lot::{Condvar, Mutex};
use std::io::{self, Write};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tracing::Metadata;
use tracing_subscriber::filter::{FilterExt as _, LevelFilter, Targets};
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;
use tracing_subscriber::{Layer as _, fmt, registry};

/// The maximum number of queued lines.
const QUEUED_LINES_MAX: usize = 4096;
/// How long the process waits for the last lines when it exits.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// The modules of openraft that log an error when a request or a heartbeat meets a group that has stopped, as it does in
/// every orderly stop and move. They return the error, too. A group that fails is logged elsewhere, with the cause.
const CALLERS_OF_GROUPS: [&str; 3] =
    ["openraft::raft", "openraft::core::heartbeat", "openraft::core::sm::handle"];

/// The queue of this process, once logging has started.
static QUEUE: OnceLock<Queue> = OnceLock::new();

/// Writes the remaining lines when dropped.
pub(crate) struct Flush;

impl Drop for Flush {
    fn drop(&mut self) {
        flush();
    }
}

/// Starts logging. If the process already has a logger (in tests), that one stays.
pub(crate) fn start(section: &LogSection) -> anyhow::Result<Flush> {
    let targets = targets(section)?;
    let queue = match QUEUE.get() {
        Some(queue) => queue.clone(),
        None => {
            let queue = Queue::start(io::stderr()).context("cannot start the thread that writes the log")?;
            QUEUE.get_or_init(|| queue).clone()
        }
    };
    let writer = move || queue.clone();
    let format = section.format;
    let layer = match format {
        LogFormat::Human => fmt::layer().with_writer(writer).with_ansi(false).boxed(),
        LogFormat::Json => fmt::layer().json().flatten_event(true).with_writer(writer).boxed(),
    };
    let report_queue = QUEUE.get().cloned();
    let rate_limit = RateLimit::new(move |metadata: &Metadata<'_>, lines| {
        let text = format!("{lines} lines like the next one were omitted");
        let line = match format {
            LogFormat::Human => format!("{} {}: {text}\n", metadata.level(), metadata.target()),
            LogFormat::Json => {
                let (level, target) = (metadata.level().as_str(), metadata.target());
                format!("{}\n", serde_json::json!({"level": level, "target": target, "message": text}))
            }
        };
        // The queue accepts every line, or counts it as dropped.
        let _taken = report_queue.clone().map(|mut queue| queue.write_all(line.as_bytes()));
    });
    // An existing subscriber stays.
    let _already = registry().with(layer.with_filter(targets.and(rate_limit))).try_init();
    for warning in section.warnings() {
        tracing::warn!("{warning}");
    }
    Ok(Flush)
}

/// The configured filter. openraft logs every step of every group at `info`, and every late heartbeat at `warn`; the
/// consensus layer logs what matters. `openraft=info` re-enables its messages.
fn targets(section: &LogSection) -> anyhow::Result<Targets> {
    let targets = section.targets().context("log.level")?;
    if section.level.contains("openraft") {
        return Ok(targets);
    }
    let quiet = CALLERS_OF_GROUPS.map(|module| (module, LevelFilter::OFF));
    Ok(targets.with_target("openraft", LevelFilter::ERROR).with_targets(quiet))
}

/// Waits until all logged lines are written, at most [`FLUSH_TIMEOUT`].
pub(super) fn flush() {
    if let Some(queue) = QUEUE.get() {
        queue.drain(FLUSH_TIMEOUT);
    }
}

/// The writing side of the log. Each write is one line.
#[derive(Clone)]
struct Queue {
    lines: SyncSender<Vec<u8>>,
    counts: Arc<Counts>,
}

#[derive(Default)]
struct Counts {
    queued: AtomicU64,
    dropped: AtomicU64,
    written: Mutex<u64>,
    progress: Condvar,
}

impl Queue {
    /// Starts the thread that writes to `sink`.
    fn start(sink: impl Write + Send + 'static) -> io::Result<Self> {
        let (lines, queued) = sync_channel(QUEUED_LINES_MAX);
        let counts = Arc::new(Counts::default());
        let thread = std::thread::Builder::new().name("log-lines".to_owned());
        let counted = Arc::clone(&counts);
        thread.spawn(move || write(&queued, &counted, sink))?;
        Ok(Self { lines, counts })
    }

    /// Waits until every line queued so far is written, or until `within` has passed, because the reader of the log may
    /// be blocked.
    fn drain(&self, within: Duration) {
        let queued = self.counts.queued.load(Ordering::Acquire);
        let mut written = self.counts.written.lock();
        self.counts.progress.wait_while_for(&mut written, |written| *written < queued, within);
    }
}

impl Write for Queue {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let counted = match self
            .lines
            .try_send(caller_hash::hide(&String::from_utf8_lossy(line)).into_owned().into_bytes())
        {
            Ok(()) => &self.counts.queued,
            Err(_) => &self.counts.dropped,
        };
        counted.fetch_add(1, Ordering::AcqRel);
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Writes lines until the last sender has gone. If the sink fails (a closed pipe), only its lines are lost.
fn write(lines: &Receiver<Vec<u8>>, counts: &Counts, mut sink: impl Write) {
    for line in lines {
        let lost = counts.dropped.swap(0, Ordering::Relaxed);
        if lost > 0 {
            let _closed =
                writeln!(sink, "{lost} log lines were dropped here: stderr was not read fast enough");
        }
        let _closed = sink.write_all(printable::bytes(&line).as_bytes()).and_then(|()| sink.flush());
        *counts.written.lock() += 1;
        counts.progress.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A sink that blocks until it is opened.
    #[derive(Clone, Default)]
    struct Gate(Arc<(Mutex<Sunk>, Condvar)>);

    #[derive(Default)]
    struct Sunk {
        is_open: bool,
        bytes: Vec<u8>,
    }

    impl Gate {
        fn open(&self) {
            self.0.0.lock().is_open = true;
            self.0.1.notify_all();
        }

        fn text(&self) -> String {
            String::from_utf8_lossy(&self.0.0.lock().bytes).into_owned()
        }
    }

    impl Write for Gate {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            let mut state = self.0.0.lock();
            self.0.1.wait_while(&mut state, |state| !state.is_open);
            state.bytes.extend_from_slice(bytes);
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn a_group_that_stops_is_no_error_and_one_that_fails_is() {
        let logs = |level: &str, module| {
            let section = LogSection { level: level.to_owned(), ..LogSection::default() };
            targets(&section).unwrap().would_enable(module, &tracing::Level::ERROR)
        };
        for module in ["openraft::raft::raft_inner", "openraft::raft::stream_append"] {
            assert!(!logs("info", module) && logs("info,openraft=error", module), "{module}");
        }
        assert!(logs("info", "openraft::core::raft_core") && logs("info", "openraft::storage::callback"));
    }

    #[test]
    fn a_line_cannot_control_a_terminal() {
        let gate = Gate::default();
        gate.open();
        let mut queue = Queue::start(gate.clone()).expect("started");
        queue.write_all("why=\u{9b}2J\u{202e}\n".as_bytes()).expect("queued");
        queue.drain(Duration::from_secs(30));
        assert_eq!(gate.text(), "why=\\u009b2J\\u202e\n");
    }

    #[test]
    fn a_line_shows_no_hash_of_a_caller() {
        let gate = Gate::default();
        gate.open();
        let mut queue = Queue::start(gate.clone()).expect("started");
        queue.write_all(format!("tenant=\"acme/{}\"\n", "5e".repeat(32)).as_bytes()).expect("queued");
        queue.drain(Duration::from_secs(30));
        assert_eq!(gate.text(), "tenant=\"acme/~hash\"\n");
    }

    #[test]
    fn a_sink_that_stands_still_holds_up_nobody_and_what_was_dropped_is_counted() {
        let gate = Gate::default();
        let mut queue = Queue::start(gate.clone()).expect("started");
        let lines = QUEUED_LINES_MAX + 100;
        for n in 0..lines {
            queue.write_all(format!("line {n}\n").as_bytes()).expect("queued or dropped");
        }
        // It gives up in time.
        queue.drain(Duration::from_millis(20));
        gate.open();
        queue.drain(Duration::from_secs(30));
        queue.write_all(b"line of later\n").expect("queued");
        queue.drain(Duration::from_secs(30));
        let text = gate.text();
        let written = text.lines().filter(|line| line.starts_with("line ")).count();
        let lost: usize = text
            .lines()
            .filter_map(|line| line.split_once(" log lines were dropped")?.0.parse::<usize>().ok())
            .sum();
        assert!(lost > 0 && written >= QUEUED_LINES_MAX);
        assert_eq!(written + lost, lines + 1);
    }
}
