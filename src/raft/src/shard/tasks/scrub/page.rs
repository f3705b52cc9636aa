//! Compares one page of records with the other voters, exactly, while the log grows.
//!
//! The replicas read the page at different log positions. The result counts only if they must have read the same:
//! - The asking replica watches the page from before it reads it. The others read it at that position or a later one.
//! - It ends the watch once it has applied as much as each of them. If no entry changed the page, it was the same at all
//!   of these positions.
//! - All settle the records at one log time that none of them has passed, so what each has reclaimed does not matter.

use super::walk::{Compared, Judged, PAGE_ROWS_MAX};
use crate::shard::consensus::digests::{Digest, Judgement, judge, majority};
use crate::shard::consensus::state::ReplicaState;
use crate::shard::context::Context;
use crate::shard::replica::Replica;
use crate::shard::replica::replicas::Replicas;
use futures_util::future::join_all;
use hapax_core::{Blob, ErrorCode, LogTime, Refusal};
use hapax_host::env;
use hapax_store::records::{AddressRange, Content, PageSize};
use hapax_wire::ids::ReplicaId;
use hapax_wire::peer::{ContentAsk, ContentReply, PeerBody, Refused};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// The size of a page at which it ends early.
const PAGE_BYTES_MAX: usize = 2 << 20;
/// Timeout for reading a page, including the wait for a permit.
const READ_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a replica waits until it has applied as much as another, and how often it looks.
const CATCH_UP_TIMEOUT: Duration = Duration::from_millis(500);
const CATCH_UP_INTERVAL: Duration = Duration::from_millis(10);
/// Timeout for a peer's answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// How far ahead of the applied log time the records are settled, ms: further than a comparison takes.
const SETTLE_AHEAD_MS: u64 = 5_000;
/// Upper estimate of the size of a request, bytes.
const ASK_BYTES: usize = 2_100;

/// Compares the first `rows` records of a range, and returns how many there were. The `differing` replicas are asked to
/// check the page themselves.
pub(super) async fn compare(
    context: &Context,
    replica: &Replica,
    (range, rows): (AddressRange, usize),
    differing: &[u64],
) -> (Compared, usize) {
    let shard = replica.state();
    shard.records.begin_watch(range.clone());
    let at = LogTime(shard.records.applied().time.0.saturating_add(SETTLE_AHEAD_MS));
    let Some(own) = read(shard, range.clone(), at, PageSize { rows, bytes: PAGE_BYTES_MAX }).await else {
        shard.records.end_watch(&range);
        return (Compared::Failed, 0);
    };
    let others: Vec<ReplicaId> = replica.voters().iter().filter(|voter| *voter != shard.replica).collect();
    let asked = others.iter().map(|voter| async {
        let ask = ContentAsk {
            shard: shard.shard,
            to: voter.as_u64(),
            after: own.range.after.as_deref().map(Blob::from),
            through: own.range.through.as_deref().map(Blob::from),
            at,
            least_index: index_of(&own),
            has_differed: differing.contains(&voter.as_u64()),
        };
        Some((voter.as_u64(), ask_peer(context, *voter, ask).await?))
    });
    let answers: Vec<(u64, ContentReply)> = join_all(asked).await.into_iter().flatten().collect();
    let has_caught_up = catch_up(shard, answers.iter().map(|(_, it)| it.index).max().unwrap_or(0)).await;
    let is_unchanged = shard.records.end_watch(&own.range);
    let ends = answers.iter().filter_map(|(_, answer)| bytes_of(answer.through.as_ref()));
    let earlier_end = ends.min().filter(|end| own.range.through.as_ref().is_none_or(|through| end < through));
    let compared = if !is_unchanged {
        Compared::Changed(own.range.through.clone())
    } else if let Some(end) = earlier_end {
        Compared::TooLong(end)
    } else if answers.is_empty() || !has_caught_up {
        Compared::Failed
    } else {
        let has_absent_voter = others.iter().any(|voter| !context.links.is_up(voter.node()));
        Compared::Judged(judged(&own, &answers, others.len() + 1, has_absent_voter))
    };
    (compared, own.rows)
}

fn judged(own: &Content, answers: &[(u64, ContentReply)], voters: usize, has_absent_voter: bool) -> Judged {
    let digest = own.digest.to_le_bytes();
    let others: Vec<(u64, Digest)> = answers.iter().map(|(voter, it)| (*voter, it.digest)).collect();
    let judgement = judge(digest, &others.iter().map(|(_, it)| *it).collect::<Vec<_>>(), voters);
    Judged {
        through: own.range.through.clone(),
        index: index_of(own),
        judgement,
        differing: others.iter().filter(|(_, it)| *it != digest).map(|(voter, _)| *voter).collect(),
        majority: if judgement == Judgement::InTheMinority { majority(&others) } else { Vec::new() },
        has_absent_voter,
    }
}

async fn ask_peer(context: &Context, voter: ReplicaId, ask: ContentAsk) -> Option<ContentReply> {
    let link = context.links.get(voter.node())?;
    match link.ask(ask, ASK_BYTES, ANSWER_TIMEOUT).await {
        Ok(PeerBody::ContentReply(reply)) => Some(reply),
        _ => None,
    }
}

/// Answers another replica that compares a page.
pub async fn answer(replicas: &Replicas, ask: ContentAsk) -> PeerBody {
    let refused = || Refusal::definite(ErrorCode::Unavailable, "the replica cannot read these records now");
    content_for(replicas, ask).await.map_or_else(|| Refused { refusal: refused() }.into(), Into::into)
}

async fn content_for(replicas: &Replicas, ask: ContentAsk) -> Option<ContentReply> {
    let shard = replicas.applied_of(ask.shard).filter(|shard| shard.replica.as_u64() == ask.to)?;
    let range = AddressRange { after: bytes_of(ask.after.as_ref()), through: bytes_of(ask.through.as_ref()) };
    if ask.has_differed {
        shard.dispute.suspect(range.clone());
    }
    catch_up(&shard, ask.least_index).await;
    // It may have rows that the other replica has reclaimed.
    let size = PageSize { rows: 2 * PAGE_ROWS_MAX, bytes: 2 * PAGE_BYTES_MAX };
    let content = read(&shard, range, ask.at, size).await.filter(|it| index_of(it) >= ask.least_index)?;
    let (index, digest) = (index_of(&content), content.digest.to_le_bytes());
    Some(ContentReply { through: content.range.through.map(Blob::from), index, digest })
}

/// Reads a page on a thread. Damage stops the replica, which is then rebuilt.
async fn read(
    shard: &Arc<ReplicaState>,
    range: AddressRange,
    at: LogTime,
    size: PageSize,
) -> Option<Content> {
    let read = async {
        let (permit, shard) = (shard.disk_reads.acquire().await?, Arc::clone(shard));
        let read = env::aside(move || {
            let content = shard.records.content(&range, at, size).inspect_err(|error| {
                tracing::error!(shard = shard.shard, %error, "could not read records to compare them");
                shard.note(error);
            });
            drop(permit);
            content
        });
        read.await?.ok()?
    };
    timeout(READ_TIMEOUT, read).await.ok()?
}

/// Waits until a replica has applied an index; returns whether it has.
async fn catch_up(shard: &ReplicaState, index: u64) -> bool {
    let reached = async {
        while shard.records.applied().position.map_or(0, |position| position.index) < index {
            sleep(CATCH_UP_INTERVAL).await;
        }
    };
    timeout(CATCH_UP_TIMEOUT, reached).await.is_ok()
}

fn index_of(content: &Content) -> u64 {
    content.position.map_or(0, |position| position.index)
}

fn bytes_of(address: Option<&Blob>) -> Option<Vec<u8>> {
    address.map(|address| address.as_slice().to_vec())
}
