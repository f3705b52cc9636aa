//! Data directories that were set back, as by a backup that is put back, or copied, as by a clone of a machine.

use super::Field;
use super::process::is_stopped;
use crate::chaos::fleet::{Fleet, Twin};
use crate::files::copy;
use crate::http;
use crate::raw::Raw;
use crate::rng::Rng;
use crate::until;
use anyhow::{Context as _, Result, ensure};
use hapax_client::{Nonce, address, fingerprint};
use hapax_core::Ask;
use hapax_core::Reply;
use hapax_core::request::ClaimAsk;
use rustix::process::Signal;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tempfile::TempDir;
use tokio::task::block_in_place;
use tokio::time::sleep;

/// How long the others may take to hear that a node has written more, while other faults go on.
const HEARD_WITHIN: Duration = Duration::from_secs(80);
/// How much more that is to be, as lives count it (twice a second): a peer that is killed forgets the last of it.
const MORE: u64 = 4;
/// How long a node may take to find out that its directory is old: until a peer is in reach.
const REFUSED_WITHIN: Duration = Duration::from_secs(60);
/// What it says then, and what a peer says.
const ADVICE: &str = "Put the newest data directory back";
const OLDER: &str = "the data directory of this node is older than what it has acknowledged";
/// The exit status of such a node.
const REFUSED: i32 = 1;
/// What a copy says that has to wait for the node that it was made from.
const BESIDE: &str = "another process of this node is connected to its peers";
/// How long the threads of a node may take to stop, and a copy to answer a claim.
const STOPS_WITHIN: Duration = Duration::from_secs(10);
const ANSWERED_WITHIN_MS: u32 = 2000;

/// A data directory in the place of the newest one, which comes back when this goes, however the fault ends.
struct Instead<'a> {
    fleet: &'a Fleet,
    node: usize,
    newest: PathBuf,
}

impl<'a> Instead<'a> {
    /// Puts `old` in the place of the data directory of a node that does not run.
    fn put(fleet: &'a Fleet, node: usize, old: &Path) -> Result<Self> {
        let data = fleet.data_dir(node);
        let newest = data.with_extension("newest");
        fs::rename(&data, &newest)?;
        let instead = Self { fleet, node, newest };
        fs::rename(old, &data)?;
        Ok(instead)
    }

    /// Puts the newest one back; the node must have ended.
    fn put_back(&self) -> Result<()> {
        let data = self.fleet.data_dir(self.node);
        fs::remove_dir_all(&data)?;
        fs::rename(&self.newest, data).context("the newest data directory does not come back")
    }
}

/// A process that does not run until this goes.
struct Stopped<'a> {
    fleet: &'a Fleet,
    node: usize,
}

impl Drop for Stopped<'_> {
    fn drop(&mut self) {
        // One that has ended needs it no more.
        let _ended = self.fleet.signal(self.node, Signal::CONT);
    }
}

impl Drop for Instead<'_> {
    fn drop(&mut self) {
        if self.newest.exists() {
            // It may have ended already. What fails here shows when the node does not come back.
            let _ended = self.fleet.kill(self.node);
            let _shows = self.put_back();
        }
    }
}

/// Copies a directory, in place of an earlier copy that a fault may have left.
fn copy_anew(from: &Path, to: &Path) -> Result<()> {
    if to.exists() {
        fs::remove_dir_all(to)?;
    }
    copy(from, to)
}

impl Field {
    /// Waits until all other nodes have heard that this one has written more since this was called.
    async fn writes_on(&self, node: usize) -> Result<()> {
        let told = self.fleet.boot_records(node).await?;
        let own = told.own()?;
        until("the others to hear what a node writes", HEARD_WITHIN, async || {
            for other in self.fleet.network.others(node) {
                let heard =
                    self.fleet.boot_records(other).await.map_err(|error| format!("{error:#}"))?.of(told.node);
                if !heard.is_some_and(|heard| heard.id == own.id && heard.written > own.written + MORE) {
                    return Err(format!("node {} has heard of {heard:?}, and it was {own:?}", other + 1));
                }
            }
            Ok(())
        })
        .await
    }

    /// A copy is made while the node is stopped, as the documentation of backups has it. Later that copy is put back.
    pub(super) async fn set_back(&self, rng: &mut Rng) -> Result<String> {
        let (node, _seat) = self.seat(rng).await?;
        let data = self.fleet.data_dir(node);
        let old = data.with_extension("old");
        self.stop(node).await?;
        block_in_place(|| copy_anew(&data, &old))?;
        self.back(node).await?;
        sleep(rng.span(0, 3000)).await;
        // Where nobody has heard of what the copy lacks, nobody could know that it is old.
        self.writes_on(node).await?;
        let killed = self.fleet.kill(node)?;
        let from: Vec<usize> = (0..self.fleet.len()).map(|i| self.fleet.log(i).len()).collect();
        let instead = Instead::put(&self.fleet, node, &old)?;
        self.fleet.launch(node)?;
        let peer = self.refused(node, &from).await?;
        let status = self.fleet.stop(node).await?;
        ensure!(status.code() == Some(REFUSED), "node {} ended with {status}", node + 1);
        instead.put_back()?;
        self.back(node).await?;
        Ok(format!(
            "{killed}; with an older directory it takes no part, as node {peer} says too, and ended with {status}; it is \
             ready again with the newest"
        ))
    }

    /// Waits until a node with an old directory says what to do, and a peer that it is old; gives that peer's number.
    async fn refused(&self, node: usize, from: &[usize]) -> Result<usize> {
        until("an old data directory to be refused", REFUSED_WITHIN, async || {
            match self.fleet.readiness(node).await {
                Ok((503, body)) if body.contains(ADVICE) => {}
                other => return Err(format!("{other:?}")),
            }
            let says = |peer: &usize| self.fleet.log(*peer)[from[*peer]..].contains(OLDER);
            let peer = self.fleet.network.others(node).find(says);
            peer.map(|peer| peer + 1).ok_or_else(|| "no peer says so".to_owned())
        })
        .await
    }

    /// What a snapshot of the disk would have: no thread of the node runs while it is copied.
    async fn copy_at_once(&self, node: usize, to: &Path) -> Result<()> {
        let pid = self.fleet.pid(node)?;
        self.fleet.signal(node, Signal::STOP)?;
        let _stopped = Stopped { fleet: &self.fleet, node };
        until("every thread of a node to stop", STOPS_WITHIN, async || match is_stopped(pid) {
            Ok(true) => Ok(()),
            other => Err(format!("{other:?}")),
        })
        .await?;
        block_in_place(|| copy(&self.fleet.data_dir(node), to))
    }

    /// The copy runs beside the node, half of the time also while that is started again: then it is alone for a moment.
    pub(super) async fn cloned(&self, rng: &mut Rng) -> Result<String> {
        let (node, _seat) = self.seat(rng).await?;
        let dir = TempDir::new_in(self.fleet.data_dir(node).parent().context("no directory")?)?;
        self.copy_at_once(node, &dir.path().join("data")).await?;
        self.writes_on(node).await?;
        let from = self.fleet.log(node).len();
        let mut twin = self.fleet.launch_twin(node, dir.path())?;
        let mut said = self.stays_out(&mut twin).await?;
        let mut how = "beside it".to_owned();
        if rng.coin() {
            how = format!("beside it while it was started again ({})", self.fleet.kill(node)?);
            sleep(rng.span(0, 2000)).await;
            self.back(node).await?;
            said = self.stays_out(&mut twin).await?;
        }
        sleep(rng.span(0, 2000)).await;
        if let Err(error) = grants_nothing(&twin).await {
            ensure!(has_ended_refused(&mut twin)?, error);
        }
        // Had a peer taken the copy for the node, that would be refused now, and not hear of itself.
        self.back(node).await?;
        self.writes_on(node).await?;
        ensure!(!self.fleet.log(node)[from..].contains(ADVICE), "node {} was refused for its copy", node + 1);
        let pid = twin.process.id();
        ensure!(twin.process.ended()?.is_none() || has_ended_refused(&mut twin)?, "the copy ended by itself");
        let log = fs::read_to_string(&twin.log)?;
        ensure!(!log.contains("panicked at"), "the copy has panicked");
        Ok(format!("a copy of node {} ran {how} as process {pid}, and said: {said}", node + 1))
    }

    /// Waits until a copy says that it takes no part; gives what it says.
    async fn stays_out(&self, twin: &mut Twin) -> Result<&'static str> {
        until("a copy to say that it takes no part", REFUSED_WITHIN, async || {
            if let Ok(Some(status)) = twin.process.ended() {
                return Ok(if matches!(has_ended_refused(twin), Ok(true)) {
                    Ok(ADVICE)
                } else {
                    Err(status)
                });
            }
            match http::get(&twin.http, "/readyz").await {
                Ok((503, body)) => {
                    let said = [BESIDE, ADVICE].into_iter().find(|said| body.contains(said));
                    said.map(Ok).ok_or(body)
                }
                other => Err(format!("{other:?}")),
            }
        })
        .await?
        .map_err(|status| anyhow::anyhow!("the copy ended by itself: {status}"))
    }
}

/// Whether a copy has ended because it was refused, as it does after a while.
fn has_ended_refused(twin: &mut Twin) -> Result<bool> {
    let is_refused = twin.process.ended()?.is_some_and(|status| status.code() == Some(REFUSED));
    Ok(is_refused && fs::read_to_string(&twin.log)?.contains(ADVICE))
}

/// Asks a copy itself for a grant, which it must refuse, and whether it leads anything.
async fn grants_nothing(twin: &Twin) -> Result<()> {
    let (mut raw, _) = Raw::greeted(&twin.client).await?;
    let mut nonce = [2; 16];
    nonce[..4].copy_from_slice(&twin.process.id().to_le_bytes());
    let ask = Ask::Claim(ClaimAsk {
        address: address("abuse", "abuse.copy", "any")?,
        fingerprint: Some(fingerprint::bytes(b"abuse")),
        fields: Vec::new().try_into()?,
        nonce: Nonce::try_from(nonce)?,
        lease_ms: None,
        wait_ms: 0,
        first_sent: None,
        label: None,
        trace: None,
        value: None,
        revision: None,
        mark: false,
        resumable: true,
        dated: None,
        is_lasting: false,
        flow: None,
        holder: None,
    });
    let answers = raw.ask_all(&[ask], ANSWERED_WITHIN_MS).await?;
    ensure!(matches!(answers[0].reply, Reply::Error(_)), "the copy has answered a claim: {answers:?}");
    let (_, metrics) = http::get(&twin.http, "/metrics").await?;
    let leads = http::metric(&metrics, "hapax_shard_leader", &[]);
    ensure!(leads == 0.0, "the copy leads {leads} shards");
    Ok(())
}
