//! What the tests of windows share.

use crate::records_support::{Home, Replica, batch, claim, command, complete, token};
use hapax_core::command::{Forget, ForgetMode};
use hapax_core::{Command, Reason, Verb};
use hapax_store::records::{EngineKind, Expired, WindowConfig};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// A window for a dozen records, in several parts.
pub(crate) const TINY: WindowConfig =
    WindowConfig { head_bytes: 1_500, head_age_ms: 2_000, part_bytes: 700, linger_ms: 3_000 };

/// Nothing is sealed unless a test asks for it or lets log time pass.
pub(crate) const BY_AGE: WindowConfig = WindowConfig { head_bytes: 1 << 30, part_bytes: 16 << 10, ..TINY };

/// A retention that no test reaches.
pub(crate) const LASTING_MS: u64 = 1 << 40;

const WAIT_TIMEOUT: Duration = Duration::from_secs(120);

pub(crate) fn with(windows: Option<WindowConfig>) -> Home {
    let mut home = Home::real(EngineKind::Fjall);
    home.config.engine.windows = windows;
    // Reads go to the engine.
    home.config.cache_bytes_max = 0;
    home
}

pub(crate) fn tiny() -> Home {
    with(Some(TINY))
}

/// Writes as 0.2.0 does.
pub(crate) fn held() -> Home {
    with(None)
}

/// Seals the head, and rewrites what has ended.
pub(crate) fn reclaim(replica: &mut Replica) {
    replica.sync();
    assert!(replica.shard.compact(&Expired::default()).expect("no error"));
}

/// The result of a key, which can be looked for in files.
pub(crate) fn result_of(key: u64) -> Vec<u8> {
    format!("<the result of order {key:06}, which has about 64 bytes, as usual>").into_bytes()
}

/// Claims and completes new keys, at the present log time.
pub(crate) fn run(replica: &mut Replica, keys: Range<u64>, retention_ms: u64) {
    let index = replica.state.index + 1;
    at_once(replica, keys.clone().map(|key| claim(key, key + 1, 1_000)).collect());
    let done = keys.zip(0..).map(|(key, at)| complete(key, token(index, at), &result_of(key), retention_ms));
    at_once(replica, done.collect());
}

pub(crate) fn forget(replica: &mut Replica, key: u64, mode: ForgetMode) {
    let token =
        replica.shard.get(&crate::records_support::address(key)).expect("a read").expect("a record").token;
    at_once(
        replica,
        vec![command(key, Verb::Forget(Forget { token, mode, force: true, reason: Reason::default() }))],
    );
}

fn at_once(replica: &mut Replica, commands: Vec<Command>) {
    replica.apply(&batch(replica.state.time.0.max(1), commands));
}

/// Lets log time pass, durably.
pub(crate) fn pass(replica: &mut Replica, ms: u64) {
    replica.apply(&batch(replica.state.time.0 + ms, Vec::new()));
    replica.sync();
}

/// Runs the writer until the background jobs have brought something about.
pub(crate) fn until(replica: &mut Replica, what: &str, is_so: impl Fn(&Replica) -> bool) {
    let began = Instant::now();
    while !is_so(replica) {
        assert!(began.elapsed() < WAIT_TIMEOUT, "waited in vain until {what}: {:?}", replica.shard.stats());
        replica.write();
        std::thread::yield_now();
    }
}

/// All files below a directory, sorted.
pub(crate) fn files(dir: &Path) -> Vec<PathBuf> {
    // Files come and go meanwhile.
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path());
    let mut all: Vec<_> =
        entries.flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] }).collect();
    all.sort();
    all
}

/// The files of windows with this ending, oldest first.
pub(crate) fn parts(home: &Home, ending: &str) -> Vec<PathBuf> {
    let mut parts = files(&home.dir);
    parts.retain(|path| path.extension().is_some_and(|it| it == ending));
    parts.sort_by_key(|path| path.file_stem().and_then(|it| it.to_str()?.parse::<u64>().ok()));
    parts
}

/// Whether one of these files has the result of a key.
pub(crate) fn has_result(files: impl IntoIterator<Item = PathBuf>, key: u64) -> bool {
    use std::io::Read as _;
    let result = result_of(key);
    files.into_iter().any(|path| {
        // The rest of a journal is zeros, or what a renewal has filled it with.
        let mut bytes = Vec::new();
        let _gone = std::fs::File::open(path).and_then(|file| file.take(2 << 20).read_to_end(&mut bytes));
        bytes.split(|byte| *byte == result[0]).any(|rest| rest.starts_with(&result[1..]))
    })
}

/// The files of a store, without the journals.
pub(crate) fn tables(home: &Home) -> Vec<PathBuf> {
    files(&home.dir).into_iter().filter(|path| path.extension().is_none_or(|it| it != "jnl")).collect()
}
