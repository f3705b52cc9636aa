//! Compares the rolling digests of this node's replicas with those of their peers, continuously. Their stored records are
//! compared by [`crate::shard::tasks::scrub`].
//!
//! Each replica judges itself. One that differs from a majority raises its `differs` flag and is stopped; it stays
//! stopped across restarts (see [`crate::shard::consensus::halts`]). If there is no majority, every replica stops, but still
//! reports its digests so that the others can judge.
//!
//! While replicas that have not answered could still decide a difference, the judgement waits for them, but for ten
//! seconds at most: then the replicas that differ stop too, since one of them is wrong and no node knows which.

use crate::base::observe::Anomaly;
use crate::shard::consensus::digests::{self, Digest, Judgement, judge};
use crate::shard::consensus::halts::Halted;
use crate::shard::consensus::state::ReplicaState;
use crate::shard::context::Context;
use crate::shard::replica::Replica;
use crate::shard::replica::replicas::Replicas;
use futures_util::future::join_all;
use hapax_host::env::aside;
use hapax_host::stop::Stopping;
use hapax_wire::ids::ReplicaId;
use hapax_wire::peer::{DigestPoint, Digests, DigestsAsk, DigestsOf, PeerBody, ShardDigests};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// Timeout for saving that a replica is stopped.
const SAVE_TIMEOUT: Duration = Duration::from_secs(1);
/// How long an undecided difference waits for replicas that have not answered.
const UNDECIDED_TIMEOUT: Duration = Duration::from_secs(10);
/// Upper estimate of what one shard takes in a request, bytes.
const ASK_BYTES: usize = 160;

/// The digests of this node's replicas to compare, by shard.
type Offered = HashMap<u32, Vec<(u64, Digest)>>;

/// Compares digests until `stop`.
pub async fn run(replicas: Arc<Replicas>, every: Duration, mut stop: Stopping) {
    let mut differences: HashMap<u32, Differences> = HashMap::new();
    loop {
        tokio::select! {
            () = sleep(every) => {}
            () = stop.wait() => return,
        }
        let (context, replicas) = (replicas.context(), replicas.running());
        let offered: Offered =
            replicas.iter().map(|replica| (replica.placement().shard, samples(replica))).collect();
        let answers = ask_all(context, &replicas, &offered, every).await;
        for replica in &replicas {
            let shard = replica.placement().shard;
            let samples = offered.get(&shard).map(Vec::as_slice).unwrap_or_default();
            let answers = answers.get(&shard).map(Vec::as_slice).unwrap_or_default();
            judge_group(context, replica, samples, answers, differences.entry(shard).or_default()).await;
        }
    }
}

fn samples(replica: &Replica) -> Vec<(u64, Digest)> {
    replica.state().applied.lock().digests.samples()
}

/// Asks every peer about the shards that it shares with this node; returns the answers by shard.
async fn ask_all(
    context: &Context,
    replicas: &[Arc<Replica>],
    offered: &Offered,
    within: Duration,
) -> HashMap<u32, Vec<ShardDigests>> {
    let links = context.links.all();
    let asked = links.iter().map(|link| async move {
        let is_shared =
            |replica: &&Arc<Replica>| replica.voters().iter().any(|voter| voter.node() == link.peer());
        let shared = replicas.iter().filter(is_shared);
        let shards: Vec<DigestsOf> = shared
            .filter_map(|replica| {
                let shard = replica.placement().shard;
                let samples = offered.get(&shard).filter(|samples| !samples.is_empty())?;
                Some(DigestsOf { shard, indexes: samples.iter().map(|(index, _)| *index).collect() })
            })
            .collect();
        if shards.is_empty() {
            return Vec::new();
        }
        let size = shards.len() * ASK_BYTES;
        match link.ask(DigestsAsk { shards }, size, within).await {
            Ok(PeerBody::Digests(digests)) => digests.shards,
            _ => Vec::new(),
        }
    });
    let mut answers: HashMap<u32, Vec<ShardDigests>> = HashMap::new();
    for answer in join_all(asked).await.into_iter().flatten() {
        answers.entry(answer.shard).or_default().push(answer);
    }
    answers
}

/// The differences within one group, as seen by this node's replica.
#[derive(Default)]
struct Differences {
    /// Replicas outvoted by a majority that includes this one, and the index where. Their answers are ignored until
    /// they agree at a later index: a decided difference must not become open again because another replica is down.
    outvoted: BTreeMap<u64, u64>,
    /// Start of a difference that replicas which have not answered could still decide.
    open_since: Option<Instant>,
    /// Start of the rounds in a row that showed no difference.
    unseen_since: Option<Instant>,
}

/// The judgement at the newest index where digests differ.
#[derive(Debug, PartialEq, Eq)]
struct Judged {
    index: u64,
    judgement: Judgement,
    /// The replicas that agree on another digest, if they are a majority.
    majority: Vec<u64>,
}

impl Differences {
    /// Judges this replica's digests (`samples`) by the `answers` of the others, in a group of `replicas`.
    fn judge(
        &mut self,
        samples: &[(u64, Digest)],
        answers: &[&ShardDigests],
        replicas: usize,
    ) -> Option<Judged> {
        self.outvoted.retain(|replica, since| {
            let agrees = |answer: &&ShardDigests| {
                let mut later = samples.iter().filter(|(index, _)| index > since);
                later.any(|(index, own)| digest_at(answer, *index) == Some(*own))
            };
            !answers.iter().filter(|answer| answer.replica == *replica).any(agrees)
        });
        for (index, own) in samples.iter().rev() {
            let counted = answers.iter().filter(|answer| !self.outvoted.contains_key(&answer.replica));
            let others: Vec<(u64, Digest)> =
                counted.filter_map(|answer| Some((answer.replica, digest_at(answer, *index)?))).collect();
            let digests: Vec<Digest> = others.iter().map(|(_, digest)| *digest).collect();
            let judgement = judge(*own, &digests, replicas);
            let mut majority = Vec::new();
            match judgement {
                Judgement::Same => continue,
                Judgement::OthersDiffer => {
                    let wrong = others.iter().filter(|(_, digest)| digest != own);
                    self.outvoted.extend(wrong.map(|(replica, _)| (*replica, *index)));
                }
                Judgement::InTheMinority => majority = digests::majority(&others),
                Judgement::Open | Judgement::NoMajority => {}
            }
            return Some(Judged { index: *index, judgement, majority });
        }
        None
    }

    /// Whether the replica must stop. Each open difference has its own timeout. A round that does not show the difference
    /// does not restart it, since an answer may just be late; as long a time without the difference does.
    fn must_stop(&mut self, judgement: Option<Judgement>, now: Instant) -> bool {
        let is_gone = self.unseen_since.is_some_and(|since| now - since >= UNDECIDED_TIMEOUT);
        if is_gone || judgement.is_some_and(|it| it != Judgement::Open) {
            self.open_since = None;
        }
        self.unseen_since = judgement.is_none().then(|| self.unseen_since.unwrap_or(now));
        match judgement {
            Some(Judgement::InTheMinority | Judgement::NoMajority) => true,
            Some(Judgement::Open) => now - *self.open_since.get_or_insert(now) >= UNDECIDED_TIMEOUT,
            Some(Judgement::Same | Judgement::OthersDiffer) | None => false,
        }
    }
}

fn digest_at(answer: &ShardDigests, index: u64) -> Option<Digest> {
    answer.points.iter().find(|point| point.index == index).map(|point| point.digest)
}

async fn judge_group(
    context: &Arc<Context>,
    replica: &Replica,
    samples: &[(u64, Digest)],
    answers: &[ShardDigests],
    known: &mut Differences,
) {
    let (placement, shard) = (replica.placement(), replica.state());
    if shard.differs.is_up() {
        return;
    }
    // During a membership change, a majority of the old and the new voters together.
    let group: BTreeSet<ReplicaId> = replica.voters().iter().chain([placement.replica]).collect();
    let answers = answers.iter().filter(|answer| {
        answer.replica != placement.replica.as_u64() && group.contains(&ReplicaId::from_u64(answer.replica))
    });
    let answers: Vec<&ShardDigests> = answers.collect();
    let was_open = known.open_since.is_some();
    let judged = known.judge(samples, &answers, group.len());
    let stops = known.must_stop(judged.as_ref().map(|judged| judged.judgement), Instant::now());
    let Some(Judged { index, judgement, majority }) = judged else { return };
    if judgement == Judgement::OthersDiffer {
        shard.dispute.end();
    } else {
        shard.dispute.note(Instant::now());
    }
    if !was_open {
        tracing::error!(
            shard = placement.shard,
            index,
            ?judgement,
            "replicas differ at the same log position"
        );
        shard.observer.anomaly(placement.shard, Anomaly::DigestDiffers);
    }
    if stops {
        halt(context, shard, Halted { shard: placement.shard, index, majority }).await;
    }
}

/// Stops a replica that differs, also across restarts.
pub(super) async fn halt(context: &Arc<Context>, shard: &ReplicaState, halted: Halted) {
    // Save first, so that a replica killed now does not serve again. But do not keep serving while the disk hangs.
    let saving = Arc::clone(context);
    if timeout(SAVE_TIMEOUT, aside(move || saving.halts.halt(halted))).await.is_err() {
        tracing::error!(shard = shard.shard, "could not save that a replica is stopped; stopping it anyway");
    }
    shard.differs.raise();
}

/// The digests that this node's replicas remember at the requested indexes.
#[must_use]
pub fn answer(replicas: &Replicas, ask: &DigestsAsk) -> Digests {
    let of = |asked: &DigestsOf| {
        let shard = replicas.applied_of(asked.shard)?;
        let applied = shard.applied.lock();
        let point = |index: &u64| {
            let digest = applied.digests.at(*index)?;
            Some(DigestPoint { index: *index, digest })
        };
        let points = asked.indexes.iter().filter_map(point).collect();
        Some(ShardDigests { shard: asked.shard, replica: shard.replica.as_u64(), points })
    };
    Digests { shards: ask.shards.iter().filter_map(of).collect() }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RIGHT: Digest = [1; 16];
    const WRONG: Digest = [2; 16];

    /// The answer of a replica with these digests at the indexes 64, 128, and so on.
    fn answered(replica: u64, digests: &[Digest]) -> ShardDigests {
        let points = (1..).zip(digests).map(|(n, digest)| DigestPoint { index: n * 64, digest: *digest });
        ShardDigests { shard: 0, replica, points: points.collect() }
    }

    /// How a correct replica judges the answers of two others.
    fn judgement(known: &mut Differences, answers: &[ShardDigests]) -> Option<Judgement> {
        let answers: Vec<&ShardDigests> = answers.iter().collect();
        let samples = [(64, RIGHT), (128, RIGHT), (192, RIGHT)];
        known.judge(&samples, &answers, 3).map(|judged| judged.judgement)
    }

    #[test]
    fn a_decided_difference_stops_no_replica_when_another_is_down() {
        let (mut known, began) = (Differences::default(), Instant::now());
        let wrong = answered(2, &[RIGHT, WRONG]);
        let first = judgement(&mut known, &[wrong.clone(), answered(3, &[RIGHT, RIGHT])]);
        assert_eq!(first, Some(Judgement::OthersDiffer));
        assert!(!known.must_stop(first, began));
        // An hour later the third replica is restarted.
        let later = judgement(&mut known, std::slice::from_ref(&wrong));
        assert_eq!(later, None, "although the wrong replica still reports its old digest");
        assert!(!known.must_stop(later, began + 360 * UNDECIDED_TIMEOUT));
        // The wrong replica was rebuilt from the others. From then on its answers count again.
        assert_eq!(judgement(&mut known, &[answered(2, &[RIGHT, RIGHT, RIGHT])]), None);
        assert_eq!(judgement(&mut known, &[answered(2, &[RIGHT, RIGHT, WRONG])]), Some(Judgement::Open));
    }

    #[test]
    fn each_open_difference_has_its_own_timeout() {
        let (mut known, began) = (Differences::default(), Instant::now());
        let open = Some(Judgement::Open);
        assert!(!known.must_stop(open, began));
        assert!(!known.must_stop(None, began + UNDECIDED_TIMEOUT / 2));
        assert!(!known.must_stop(open, began + 2 * UNDECIDED_TIMEOUT), "a new difference");
        assert!(known.must_stop(open, began + 3 * UNDECIDED_TIMEOUT));
    }

    #[test]
    fn a_late_answer_does_not_restart_the_timeout_of_an_open_difference() {
        let (mut known, began) = (Differences::default(), Instant::now());
        let open = Some(Judgement::Open);
        assert!(!known.must_stop(open, began));
        assert!(!known.must_stop(None, began + UNDECIDED_TIMEOUT / 2));
        assert!(known.must_stop(open, began + UNDECIDED_TIMEOUT));
    }

    #[test]
    fn the_majority_that_outvotes_a_replica_is_returned() {
        let samples = [(64, RIGHT), (128, WRONG)];
        let answers = [answered(2, &[RIGHT, RIGHT]), answered(3, &[RIGHT, RIGHT])];
        let judged = Differences::default().judge(&samples, &answers.each_ref(), 3);
        let majority = vec![2, 3];
        assert_eq!(judged, Some(Judged { index: 128, judgement: Judgement::InTheMinority, majority }));
    }
}
