//! A flipped bit in any file of a stopped node.
//!
//! Contract: after its next start every acknowledged result is there, byte for byte; or the node refuses to serve it, says
//! so, and has not given anything up: every result is still in its files, and where no log was damaged the bit alone was
//! what was wrong. Of three nodes, the other two serve everything in any case.

mod image;

use crate::TestCluster;
use crate::ledger::Ledger;
use crate::load::{Caller, Load, Progress};
use crate::process::tail;
use crate::rng::Rng;
use crate::spec::{Spec, name};
use crate::until;
use anyhow::{Context as _, Result, bail, ensure};
use image::{Bit, Image, results_in};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// What is written before: in parts, with a restart between them, so that all kinds of files are there.
const PARTS: u32 = 4;
const LOAD: Load = Load { keys: 300, copies: 1, workers: 16, within: Duration::from_secs(120) };
/// Little log is kept, so that the records have what nothing else has; elections are short, so that many bits are tried.
/// Windows are small, so that there are some.
const CONFIG: &str = "window_bytes = 16384\n\n[limits]\nlog_entries_per_shard = 16\n\n\
                      [timing]\nheartbeat_ms = 30\nelection_min_ms = 150\nelection_max_ms = 300\n";
/// How long a node may take to serve or to refuse.
const SETTLES_WITHIN: Duration = Duration::from_secs(60);
/// Between two looks at what a node says of itself.
const LOOK_EVERY: Duration = Duration::from_millis(50);
/// Starts of a node that ends by itself, after which it counts as one that refuses.
const STARTS: u32 = 3;

/// What to try.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// One node, or three.
    pub nodes: usize,
    /// How many bits.
    pub bits: u32,
    /// What they are drawn from.
    pub seed: u64,
}

/// What became of the bits.
#[derive(Clone, Debug, Default)]
pub struct Report {
    /// Everything was served.
    pub served: u32,
    /// The node refused, and everything was there once the bit was right again.
    pub refused: u32,
    /// It refused for good, since its log was damaged; everything is still in its files.
    pub quarantined: u32,
    /// Bits by the kind of file.
    pub files: BTreeMap<String, u32>,
}

impl Report {
    /// Adds what became of other bits.
    pub fn add(&mut self, other: Self) {
        self.served += other.served;
        self.refused += other.refused;
        self.quarantined += other.quarantined;
        for (file, bits) in other.files {
            *self.files.entry(file).or_default() += bits;
        }
    }
}

/// How a node is after its start.
enum Settled {
    Serves,
    /// Why not.
    Refuses(String),
}

/// Tries bit after bit.
///
/// # Errors
/// The first one that cost a result, with all that is needed to try it again.
pub async fn run(program: &Path, options: &Options) -> Result<Report> {
    let mut rounds = Rounds::prepare(program, options).await?;
    let mut report = Report::default();
    for n in 0..options.bits {
        // Each bit from a generator of its own, so that one can be tried alone.
        let mut rng = Rng::new(options.seed.wrapping_add(u64::from(n)));
        let victim = rng.index(options.nodes);
        let bit = rounds.images[victim].draw(&mut rng)?;
        *report.files.entry(kind_of(&bit)).or_default() += 1;
        let tried = Box::pin(rounds.try_bit(victim, &bit, &mut report)).await;
        let seed = options.seed + u64::from(n);
        tried.with_context(|| format!("seed {seed}, {} nodes: {bit} of {}", options.nodes, name(victim)))?;
    }
    rounds.cluster.end();
    Ok(report)
}

/// The folder of a file, without numbers.
fn kind_of(bit: &Bit) -> String {
    let path = bit.path.to_string_lossy();
    path.chars().filter(|c| !c.is_ascii_digit()).collect()
}

struct Rounds {
    cluster: TestCluster,
    ledger: Ledger,
    images: Vec<Image>,
}

impl Rounds {
    /// Writes results into a cluster, and keeps what is on its disks.
    async fn prepare(program: &Path, options: &Options) -> Result<Self> {
        let spec = Spec::nodes(options.nodes).shards(2).extra(CONFIG);
        let cluster = TestCluster::start(program, spec).await?;
        let ledger = Arc::new(Ledger::new("orders.place"));
        for part in 1..=PARTS {
            let load = Load { keys: LOAD.keys * part, ..LOAD };
            let callers = Caller::of(&cluster).await?;
            load.run(callers, Arc::clone(&ledger), Arc::new(Progress::default())).await?;
            for i in 0..cluster.len() {
                ensure!(cluster.stop(i).await?.success(), "{} did not stop well", name(i));
            }
            if part < PARTS {
                cluster.launch_all()?;
                cluster.all_ready().await?;
            }
        }
        let images: Vec<Image> =
            (0..cluster.len()).map(|i| Image::of(&cluster.data_dir(i))).collect::<Result<_>>()?;
        let ledger = Arc::into_inner(ledger).context("the load is over")?;
        Ok(Self { cluster, ledger, images })
    }

    async fn try_bit(&mut self, victim: usize, bit: &Bit, report: &mut Report) -> Result<()> {
        for (i, image) in self.images.iter().enumerate() {
            image.restore(&self.cluster.data_dir(i))?;
        }
        let dir = self.cluster.data_dir(victim);
        bit.flip(&dir)?;
        match self.start_and_read(victim).await? {
            Settled::Serves => report.served += 1,
            Settled::Refuses(why) => {
                let kept = results_in(&dir)?;
                let lost: Vec<u32> =
                    self.ledger.acknowledged_keys().into_iter().filter(|key| !kept.contains(key)).collect();
                ensure!(lost.is_empty(), "{} results are in no file any more; it said: {why}", lost.len());
                if why.contains("quarantined") {
                    report.quarantined += 1;
                    return Ok(());
                }
                // If the node has replaced the file meanwhile, it must serve everything without it.
                if dir.join(&bit.path).try_exists()? {
                    bit.flip(&dir).with_context(|| format!("it said: {why}"))?;
                }
                match self.start_and_read(victim).await? {
                    Settled::Serves => report.refused += 1,
                    Settled::Refuses(still) => {
                        bail!("without the wrong bit it says: {still}; before: {why}")
                    }
                }
            }
        }
        Ok(())
    }

    /// Starts all nodes, reads every result from those that serve, and stops them. One that ends by itself is started
    /// again, as it would be by whoever runs it.
    async fn start_and_read(&mut self, victim: usize) -> Result<Settled> {
        let mut ended = String::new();
        for _ in 0..STARTS {
            let settled = self.start_once(victim).await?;
            let mut is_up = self.cluster.runs(victim);
            for i in (0..self.cluster.len()).filter(|i| self.cluster.runs(*i)) {
                match self.cluster.kill(i) {
                    Err(error) if i == victim => (is_up, ended) = (false, format!("{error:#}")),
                    killed => drop(killed?),
                }
            }
            match settled {
                settled if is_up => return Ok(settled),
                Settled::Refuses(why) => ended = why,
                Settled::Serves => {}
            }
        }
        Ok(Settled::Refuses(ended))
    }

    async fn start_once(&mut self, victim: usize) -> Result<Settled> {
        self.cluster.launch_all()?;
        for i in (0..self.cluster.len()).filter(|i| *i != victim) {
            self.cluster.ready(i).await?;
        }
        let keys = self.ledger.acknowledged_keys();
        for i in (0..self.cluster.len()).filter(|i| *i != victim) {
            self.ledger.check_keys_on(&self.cluster, i, &keys).await?;
        }
        if let refuses @ Settled::Refuses(_) = self.settle(victim).await? {
            return Ok(refuses);
        }
        // A damaged record may be found only when it is asked for: then the node must say so.
        let refusal = async {
            loop {
                if let Some(why) = self.refusal(victim).await {
                    return why;
                }
                tokio::time::sleep(LOOK_EVERY).await;
            }
        };
        let read = tokio::select! {
            read = self.ledger.check_keys_on(&self.cluster, victim, &keys) => read,
            why = refusal => return Ok(Settled::Refuses(why)),
        };
        match read {
            Ok(_) => Ok(Settled::Serves),
            Err(error) => match self.settle(victim).await? {
                Settled::Serves => Err(error),
                refuses @ Settled::Refuses(_) => Ok(refuses),
            },
        }
    }

    /// What a node says that will not serve something, whatever comes; a damaged log, or damaged records that no other node
    /// can give.
    async fn refusal(&self, i: usize) -> Option<String> {
        let (_, body) = self.cluster.readiness(i).await.ok().filter(|(status, _)| *status != 200)?;
        let is_final = body.contains("quarantined") || self.cluster.len() == 1 && body.contains("damaged");
        is_final.then_some(body)
    }

    /// Waits until a node serves, or has said that it will not.
    async fn settle(&mut self, i: usize) -> Result<Settled> {
        let log = self.cluster.log_file(i);
        until(&format!("{} to serve or to refuse", name(i)), SETTLES_WITHIN, async || {
            if let Some(why) = self.refusal(i).await {
                return Ok(Settled::Refuses(why));
            }
            if let Some(status) = self.cluster.ended(i) {
                return Ok(Settled::Refuses(format!("{status}: {}", tail(&log, 3))));
            }
            match self.cluster.readiness(i).await {
                Ok((200, _)) => Ok(Settled::Serves),
                Ok((status, body)) => Err(format!("{status}: {body}")),
                Err(error) => Err(error.to_string()),
            }
        })
        .await
    }
}
