//! Many seeds on a few threads, with progress, a summary and a ledger.

use crate::run::{Kind, Setup, Verdict};
use crate::{payments, regions};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc;
use std::time::{Duration, Instant};

/// What is to be run.
#[derive(Debug)]
pub struct Work {
    /// The first seed.
    pub from: u64,
    /// The one after the last.
    pub to: u64,
    /// Threads.
    pub jobs: usize,
    /// What each seed simulates.
    pub setup: Setup,
    /// No seed is begun after so long.
    pub budget: Option<Duration>,
    /// Each seed is run twice, and must give the same trace.
    pub twice: bool,
    /// Where each verdict is kept.
    pub ledger: Option<File>,
}

/// What came of it.
#[derive(Debug, Default)]
pub struct Summary {
    /// Seeds that were run.
    pub seeds: u64,
    /// Of those, failed.
    pub failed: Vec<u64>,
    /// Of those, void.
    pub void: u64,
    /// Of those, without a success during their faults.
    starved: u64,
    simulated_ms: u64,
    cpu_ms: u64,
    checked_ms: u64,
    operations: u64,
    indefinite: u64,
    revisions: u64,
    imports: u64,
    /// Seeds that had both.
    with_records: u64,
    marks: hapax_checker::Marks,
    replies: BTreeMap<String, u64>,
    answered: u64,
    unknown: u64,
    refused: u64,
    acknowledged: u64,
    scanned: u64,
    fatals: u64,
    delivered: u64,
    served_after_ms: Vec<u64>,
    agreed_after_ms: Vec<u64>,
    faults: BTreeMap<String, Kind>,
    changes: BTreeMap<String, usize>,
    /// With regions: how often each thing happened, and in how many seeds.
    happened: BTreeMap<String, (u64, u64)>,
    /// With flows: how often each thing happened to the payments.
    payments: BTreeMap<String, u64>,
}

/// So many seeds with regions must have shown all of [`regions::NEEDED`], and with flows all of [`payments::NEEDED`].
const ENOUGH_SEEDS: u64 = 20;
/// Between two lines of progress.
const PROGRESS: Duration = Duration::from_secs(10);

/// Runs all of it, telling of progress and failures as they come.
///
/// # Errors
/// When the ledger cannot be written.
pub fn run(mut work: Work) -> anyhow::Result<Summary> {
    let began = Instant::now();
    let next = AtomicU64::new(work.from);
    let (tell, told) = mpsc::channel::<Verdict>();
    let mut summary = Summary::default();
    std::thread::scope(|scope| {
        for _ in 0..work.jobs {
            let (tell, next) = (tell.clone(), &next);
            let (to, setup, budget, twice) = (work.to, work.setup, work.budget, work.twice);
            scope.spawn(move || {
                while budget.is_none_or(|budget| began.elapsed() < budget) {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if seed >= to || tell.send(one(seed, setup, twice)).is_err() {
                        return;
                    }
                }
            });
        }
        drop(tell);
        let mut shown = Instant::now();
        for verdict in told {
            if let Some(ledger) = &mut work.ledger {
                writeln!(ledger, "{}", serde_json::to_string(&verdict)?)?;
            }
            summary.add(&verdict, work.setup);
            if shown.elapsed() > PROGRESS {
                shown = Instant::now();
                say(&summary.line(began.elapsed()));
            }
        }
        anyhow::Ok(())
    })?;
    say(&summary.line(began.elapsed()));
    Ok(summary)
}

/// A seed in a process of its own: what libraries count for the whole process, tokio's task numbers
/// among them, begins again with it, and a process that aborts fails its seed alone.
fn one(seed: u64, setup: Setup, twice: bool) -> Verdict {
    let how = How { exact: twice, ..How::default() };
    let mut verdict = child(seed, setup, how);
    if twice {
        let again = child(seed, setup, how);
        let whole = |it: &Verdict| (it.hash, it.simulated_ms, it.failures.clone(), it.void.clone());
        let is_same = whole(&again) == whole(&verdict);
        // What a seed finds is asked elsewhere.
        (verdict.failures, verdict.void) = (Vec::new(), Vec::new());
        if !is_same {
            let text = format!("not the same again: {:x} and {:x}", verdict.hash, again.hash);
            verdict.failures.push(text);
            verdict.failures.extend(first_difference(seed, setup));
        }
    }
    verdict
}

/// How a seed is run.
#[derive(Clone, Copy, Debug, Default)]
pub struct How<'a> {
    /// Every byte counts for the trace.
    pub exact: bool,
    /// Where the events go.
    pub events: Option<&'a Path>,
}

/// Runs a seed in a process of its own.
pub fn child(seed: u64, setup: Setup, how: How<'_>) -> Verdict {
    let failed = |why: String| Verdict { seed, failures: vec![why], ..Verdict::default() };
    let program = match std::env::current_exe() {
        Ok(program) => program,
        Err(error) => return failed(format!("cannot find this program: {error}")),
    };
    let mut command = Command::new(program);
    command.arg("one").arg(seed.to_string()).args(setup.arguments());
    if how.exact {
        command.arg("--exact");
    }
    if let Some(path) = how.events {
        command.arg("--events").arg(path);
    }
    match command.stderr(Stdio::inherit()).output() {
        Ok(output) => serde_json::from_slice(&output.stdout).unwrap_or_else(|error| {
            failed(format!("the process of the seed ended: {}: {error}", output.status))
        }),
        Err(error) => failed(format!("the process of the seed did not start: {error}")),
    }
}

/// Where two runs of a seed part.
fn first_difference(seed: u64, setup: Setup) -> Vec<String> {
    let path =
        |part: u32| std::env::temp_dir().join(format!("hapax-sim-{}-{seed}-{part}", std::process::id()));
    let texts = [1, 2].map(|part| {
        let path = path(part);
        let mut how = How { exact: true, ..How::default() };
        how.events = Some(&path);
        let _verdict = child(seed, setup, how);
        let text = std::fs::read_to_string(&path).unwrap_or_default();
        // It is scratch; what cannot be removed is left.
        let _removed = std::fs::remove_file(&path);
        text
    });
    let [one, other] = &texts;
    let differs = one.lines().zip(other.lines()).find(|(one, other)| one != other);
    differs.map(|(one, other)| vec![format!("first:  {one}"), format!("second: {other}")]).unwrap_or_default()
}

#[expect(clippy::print_stdout, reason = "what the program says")]
fn say(text: &str) {
    println!("{text}");
}

impl Summary {
    fn add(&mut self, verdict: &Verdict, setup: Setup) {
        self.seeds += 1;
        self.void += u64::from(!verdict.void.is_empty());
        self.starved += u64::from(verdict.is_starved);
        self.simulated_ms += verdict.simulated_ms;
        self.cpu_ms += verdict.cpu_ms;
        self.checked_ms += verdict.checked_ms;
        self.operations += verdict.operations;
        self.indefinite += verdict.indefinite;
        self.revisions += verdict.revisions;
        self.imports += verdict.imports;
        self.with_records += u64::from(verdict.revisions > 0 && verdict.imports > 0);
        self.marks.add(&verdict.marks);
        for (kind, count) in &verdict.replies {
            *self.replies.entry(kind.clone()).or_default() += count;
        }
        for (kind, count) in &verdict.changes {
            *self.changes.entry(kind.clone()).or_default() += count;
        }
        for (what, count) in &verdict.payments {
            *self.payments.entry(what.clone()).or_default() += count;
        }
        for (what, count) in &verdict.happened {
            let (sum, seeds) = self.happened.entry(what.clone()).or_default();
            (*sum, *seeds) = (*sum + count, *seeds + u64::from(*count > 0));
        }
        self.answered += verdict.answered;
        self.unknown += verdict.unknown;
        self.refused += verdict.refused;
        self.acknowledged += verdict.acknowledged;
        self.scanned += verdict.scanned;
        self.fatals += verdict.fatals;
        self.delivered += verdict.delivered;
        for (name, kind) in &verdict.faults {
            let sum = self.faults.entry(name.clone()).or_default();
            sum.planned += kind.planned;
            sum.proved += kind.proved;
            sum.skipped += kind.skipped;
        }
        if verdict.is_starved {
            say(&format!("starved: seed {}: no operation succeeded during its faults", verdict.seed));
        }
        for void in &verdict.void {
            say(&format!("void: seed {}: {void}", verdict.seed));
        }
        if verdict.failures.is_empty() {
            self.served_after_ms.push(verdict.served_after_ms);
            self.agreed_after_ms.push(verdict.agreed_after_ms);
            return;
        }
        self.failed.push(verdict.seed);
        say(&format!("FAILED seed {}: {}", verdict.seed, verdict.failures.join("\n  ")));
        for complaint in &verdict.complaints {
            say(&format!("  {complaint}"));
        }
        let (seed, setup) = (verdict.seed, setup.arguments().join(" "));
        say(&format!("  again: cd tests/sim && cargo run --release -- replay {seed} {setup}"));
    }

    fn line(&self, elapsed: Duration) -> String {
        format!(
            "{:>6.0} s: {} seeds, {:.2} simulated hours, {} void, {} starved, {} failed, {:.2} CPU-s a seed, {} operations judged",
            elapsed.as_secs_f64(),
            self.seeds,
            self.simulated_ms as f64 / 3_600_000.0,
            self.void,
            self.starved,
            self.failed.len(),
            self.cpu_ms as f64 / 1000.0 / self.seeds.max(1) as f64,
            self.operations,
        )
    }

    /// Whether a seed proves nothing, or there was none, or more starved than chance explains. Two of the first 3,200 did:
    /// their only shard had a leader for less than 3 s at a time.
    #[must_use]
    pub fn is_void(&self) -> bool {
        self.seeds == self.starved
            || self.void > 0
            || self.starved > 1 + self.seeds / 200
            || !self.missing().is_empty()
    }

    /// What never happened in many seeds with regions or flows.
    fn missing(&self) -> Vec<&'static str> {
        let is_missing = |what: &&str| self.happened.get(*what).is_none_or(|(sum, _)| *sum == 0);
        match self.payments.is_empty() {
            _ if self.seeds < ENOUGH_SEEDS => Vec::new(),
            true => {
                regions::NEEDED.into_iter().filter(is_missing).filter(|_| !self.happened.is_empty()).collect()
            }
            false => payments::NEEDED.into_iter().filter(|what| !self.payments.contains_key(*what)).collect(),
        }
    }

    fn tell_of_regions(&self) {
        say(&format!("{:<32}{:>9}{:>9}", "what happened", "times", "seeds"));
        for (what, (sum, seeds)) in &self.happened {
            say(&format!("{what:<32}{sum:>9}{seeds:>9}"));
        }
        let slowest = |spans: &[u64]| spans.iter().max().copied().unwrap_or(0);
        say(&format!(
            "at worst, both regions served {} ms after the heal, and agreed {} ms after the load; failed: {:?}",
            slowest(&self.served_after_ms),
            slowest(&self.agreed_after_ms),
            self.failed
        ));
    }

    /// Says what came of it.
    pub fn tell(&mut self) {
        if !self.payments.is_empty() {
            say(&format!("payments: {:?}", self.payments));
        }
        self.missing().iter().for_each(|what| say(&format!("void: never happened: {what}")));
        if !self.happened.is_empty() {
            return self.tell_of_regions();
        }
        let worst = |spans: &mut Vec<u64>| {
            spans.sort_unstable();
            let at = |part: usize| {
                spans.get((spans.len() * part / 100).min(spans.len().saturating_sub(1))).copied()
            };
            (at(50).unwrap_or(0), at(99).unwrap_or(0), spans.last().copied().unwrap_or(0))
        };
        let served = worst(&mut self.served_after_ms);
        let agreed = worst(&mut self.agreed_after_ms);
        say(&format!(
            "recorded: {} operations, {} with an unknown effect; replies: {:?}",
            self.operations, self.indefinite, self.replies
        ));
        say(&format!(
            "answered: {} claims with a revision and {} imports; {} seeds had both",
            self.revisions, self.imports, self.with_records
        ));
        say(&self.marks.to_string());
        say(&format!(
            "callers: {} answered, {} refused as definite, {} unknown; {} completions acknowledged, {} found again",
            self.answered, self.refused, self.unknown, self.acknowledged, self.scanned
        ));
        say(&format!("{} messages delivered; {} processes ended themselves", self.delivered, self.fatals));
        say(&format!(
            "every shard served after the heal, ms: p50 {} p99 {} worst {}",
            served.0, served.1, served.2
        ));
        say(&format!(
            "all replicas agreed after the load, ms: p50 {} p99 {} worst {}",
            agreed.0, agreed.1, agreed.2
        ));
        say(&format!("changes of the membership: {:?}", self.changes));
        say(&format!("{:<24}{:>9}{:>9}{:>9}", "fault", "planned", "proved", "skipped"));
        for (name, kind) in &self.faults {
            say(&format!("{name:<24}{:>9}{:>9}{:>9}", kind.planned, kind.proved, kind.skipped));
        }
        let each = |ms: f64| ms / 1000.0 / self.seeds.max(1) as f64;
        say(&format!(
            "{:.2} CPU-s a seed, {:.2} s of it in the checker; failed: {:?}",
            each(self.cpu_ms as f64),
            each(self.checked_ms as f64),
            self.failed
        ));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_allows_few_starved_seeds_and_no_void_one() {
        let is_void = |seeds, starved, void| Summary { seeds, starved, void, ..Summary::default() }.is_void();
        assert!(!is_void(100, 1, 0) && !is_void(1_000, 6, 0));
        assert!(is_void(100, 2, 0) && is_void(1_000, 7, 0));
        assert!(is_void(0, 0, 0) && is_void(1, 1, 0) && is_void(1_000, 0, 1));
    }
}
