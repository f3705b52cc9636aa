//! Publishes a new version of the map.
//!
//! Contract: a version has one content, for ever. Each one is the result of a key that can be completed once, in the
//! reserved tenant and so in the meta shard; the claim protocol makes it a compare-and-set. Any node may edit. It hands the
//! calls to its own router, as a client would.

use crate::base::call::{Call, Caller, ReplySink};
use crate::router::Router;
use crate::shard::context::MapProof;
use hapax_core::command::ForgetMode;
use hapax_core::request::{ClaimAsk, CompleteAsk, ForgetAsk, GetAsk};
use hapax_core::{
    Address, Answer, Ask, ErrorCode, Fields, Key, Metadata, Operation, Outcome, OutcomeClass, Payload,
    Principal, RESERVED_TENANT, Reason, Refusal, Reply, Request, StateKind, Tenant, Token,
};
use hapax_wire::map::{Change, Map, MapError};
use hapax_wire::version::{Addition, format_of};
use parking_lot::Mutex;
use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout, timeout_at};

/// The operation whose keys are the versions.
const OPERATION: &str = "map";
/// How many versions keep their content.
const KEPT_VERSIONS_MAX: u64 = 64;
/// How long a client's change of the map may take, with all its calls. It can end while a call is still open, so the change may
/// be made after it.
pub const MAP_CHANGE_TIMEOUT: Duration = Duration::from_secs(8);
/// How long one call may take.
const META_CALL_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a claim waits for another editor.
const EDITOR_WAIT_MS: u64 = 5_000;
/// How long a reader waits for the meta shard.
const META_READ_TIMEOUT: Duration = Duration::from_secs(1);
/// The pause after a call that was refused.
const REFUSAL_BACKOFF: Duration = Duration::from_millis(100);

/// Why the map was not changed.
#[derive(Debug, thiserror::Error)]
pub enum EditError {
    /// The change breaks a rule.
    #[error(transparent)]
    Rule(#[from] MapError),
    /// A node of the cluster runs a version that could not read the new map.
    #[error(
        "a node of the cluster runs a version of Hapax that cannot follow changes, or is held at its protocol: upgrade all \
         nodes first, and remove cluster.protocol_version"
    )]
    OldNode,
    /// The meta shard did not answer in time. The change may still be made.
    #[error("the meta shard does not answer: {0}. The change may still be made; see `hapax shard list`")]
    Unavailable(String),
    /// This node's disk failed.
    #[error("the new map could not be saved: {0}")]
    Disk(#[from] io::Error),
}

/// The newest map; if the meta shard does not answer soon, the newest that this node has.
pub async fn read_newest(router: &Arc<Router>) -> Arc<Map> {
    let version = || router.context().map.now().version;
    // A proof that finds the next version takes it, and that one need not be the newest either.
    let catch_up = async {
        while let known = version()
            && prove(router, known).await.is_err()
            && version() > known
        {}
    };
    let _newer_is_taken = timeout(META_READ_TIMEOUT, catch_up).await;
    router.context().map.now()
}

/// Asks the leader of the meta shard whether a client may change the map. The edit itself is made in the cluster's name,
/// so without this only the access table of the node that was asked would count.
///
/// # Errors
/// Definite: the leader's refusal, or `unavailable` if none answers by `deadline`.
pub async fn check_at_leader(
    router: &Arc<Router>,
    client: &Principal,
    deadline: Instant,
) -> Result<(), Refusal> {
    // Reading the reserved tenant needs the same role as changing the map.
    let get = GetAsk { address: address_of("access")?, fingerprint: None, wait_ms: 0, stale: false };
    loop {
        let asked = timeout_at(deadline, ask_as(router, client.clone(), Ask::Get(get.clone()))).await;
        match asked.map(|answer| answer.reply) {
            Ok(Reply::Error(refusal)) => {
                if matches!(refusal.code, ErrorCode::Forbidden | ErrorCode::Unauthenticated) {
                    return Err(refusal);
                }
            }
            Ok(_) => return Ok(()),
            Err(_) => {}
        }
        if Instant::now() >= deadline {
            return Err(refused("the meta shard does not answer; nothing was changed"));
        }
        sleep(REFUSAL_BACKOFF).await;
    }
}

/// Makes these changes to the newest map; returns the first version that has them.
///
/// # Errors
/// [`EditError`]. Changes that were made already are no error.
pub async fn edit(router: &Arc<Router>, changes: &[Change], within: Duration) -> Result<Arc<Map>, EditError> {
    edit_by(router, &|_| changes.to_vec(), within).await
}

/// The same, for changes that depend on the map: they are worked out again for each version that is tried.
pub async fn edit_by(
    router: &Arc<Router>,
    changes: &(dyn Fn(&Map) -> Vec<Change> + Sync),
    within: Duration,
) -> Result<Arc<Map>, EditError> {
    let links = &router.context().links;
    let next_of = |map: &Map| {
        // A recovery opens its gap in the same version. The lost nodes are not waited for: the level keeps them out.
        let knows_gaps = map.losses().is_some() || links.all_connected_speak(Addition::Gaps.version());
        Ok(map.with(&changes(map))?.map(|next| if knows_gaps { next.noting_recoveries(map) } else { next }))
    };
    edit_with(router, &next_of, within).await
}

/// The same for any function that makes the next version.
pub async fn edit_with(
    router: &Arc<Router>,
    next_of: &(impl Fn(&Map) -> Result<Option<Map>, MapError> + Sync),
    within: Duration,
) -> Result<Arc<Map>, EditError> {
    let (context, deadline) = (router.context(), Instant::now() + within);
    loop {
        let map = context.map.now();
        let why = match next_of(&map) {
            Ok(Some(next))
                if next.level > map.level
                    && !(next.losses().is_some() && context.links.all_connected_speak(next.level))
                    && format_of(next.level) > context.links.format() =>
            {
                return Err(EditError::OldNode);
            }
            Ok(Some(next)) => match publish(router, &next).await {
                Ok(newer) => {
                    let is_ours = newer == next;
                    context.map.take(newer).await?;
                    // Peers hear of it at once.
                    context.map.spread();
                    // Made again on a later map, the changes could undo what others have done since.
                    if is_ours {
                        return Ok(Arc::new(next));
                    }
                    continue;
                }
                Err(refusal) => refusal.to_string(),
            },
            // What an old map says about the changes need not hold for the newest one.
            done => match prove(router, map.version).await {
                Ok(()) => return Ok(done.map(|_| map)?),
                Err(_) if context.map.now().version > map.version => continue,
                Err(error) => error.to_string(),
            },
        };
        if Instant::now() >= deadline {
            return Err(EditError::Unavailable(why));
        }
        sleep(REFUSAL_BACKOFF).await;
    }
}

/// Makes changes to exactly this version of the map; returns whether they are now in the next one.
///
/// # Errors
/// [`EditError`].
pub async fn edit_version(router: &Arc<Router>, map: &Map, changes: &[Change]) -> Result<bool, EditError> {
    publish_next(router, map.with(changes)).await
}

/// The same for a next version that is worked out already.
pub async fn publish_next(
    router: &Arc<Router>,
    next: Result<Option<Map>, MapError>,
) -> Result<bool, EditError> {
    let context = router.context();
    let Some(next) = next? else { return Ok(false) };
    let published = publish(router, &next).await.map_err(|why| EditError::Unavailable(why.to_string()))?;
    let is_made = published == next;
    context.map.take(published).await?;
    context.map.spread();
    Ok(is_made)
}

/// Publishes a map, unless its version has a content already; returns the one that it has.
async fn publish(router: &Arc<Router>, next: &Map) -> Result<Map, Refusal> {
    let bytes = next.to_bytes().map_err(refused)?;
    let address = address_of(next.version)?;
    let claim = ClaimAsk {
        address: address.clone(),
        fingerprint: None,
        fields: Fields::default(),
        nonce: router.context().env.nonce(),
        lease_ms: None,
        wait_ms: EDITOR_WAIT_MS,
        first_sent: None,
        label: None,
        trace: None,
        value: None,
        revision: None,
        mark: false,
        resumable: false,
        dated: None,
        is_lasting: false,
        flow: None,
        holder: None,
    };
    match ask(router, Ask::Claim(claim)).await.reply {
        Reply::Granted(grant) => {
            complete(router, address, grant.token, bytes).await?;
            hapax_host::task::spawn(erase(Arc::clone(router), next.version));
            Ok(next.clone())
        }
        Reply::Replayed(replay) => read(&replay.result),
        Reply::Error(refusal) => Err(refusal),
        other => Err(refused(format!("the meta shard answered {}", other.name()))),
    }
}

async fn complete(
    router: &Arc<Router>,
    address: Address,
    token: Token,
    bytes: Vec<u8>,
) -> Result<(), Refusal> {
    let outcome = Outcome {
        class: OutcomeClass::Success,
        result: Payload::Kept(bytes.into()),
        metadata: Metadata::default(),
    };
    let complete = Ask::Complete(CompleteAsk { address, token, outcome, retention_ms: None });
    match ask(router, complete).await.reply {
        Reply::Completed(_) | Reply::AlreadyCompleted => Ok(()),
        Reply::Error(refusal) => Err(refusal),
        // Another editor took over after the lease, and decided what this version is.
        other => Err(refused(format!("the version was not completed: {}", other.name()))),
    }
}

/// Erases the content of an old version. One that is left, as after a crash, takes up its bytes and no more.
async fn erase(router: Arc<Router>, version: u64) {
    let Some(address) = version.checked_sub(KEPT_VERSIONS_MAX).and_then(|old| address_of(old).ok()) else {
        return;
    };
    let get = GetAsk { address: address.clone(), fingerprint: None, wait_ms: 0, stale: false };
    let Reply::State(view) = ask(&router, Ask::Get(get)).await.reply else { return };
    if view.state == StateKind::Completed {
        let (token, reason) = (view.token, Reason::default());
        let forget = ForgetAsk { address, token, mode: ForgetMode::Erase, force: false, reason };
        let _left_at_worst = ask(&router, Ask::Forget(forget)).await;
    }
}

/// Proves that a map is the newest, by a linearizable read of the next version.
///
/// # Errors
/// What the meta shard says, or a newer map, which then counts here.
pub async fn prove(router: &Arc<Router>, version: u64) -> Result<(), EditError> {
    let unavailable = |refusal: Refusal| EditError::Unavailable(refusal.to_string());
    let address = address_of(version.saturating_add(1)).map_err(unavailable)?;
    let get = GetAsk { address, fingerprint: None, wait_ms: 0, stale: false };
    match ask(router, Ask::Get(get)).await.reply {
        Reply::State(view) if view.state == StateKind::Spent => {
            // So old that the next version was erased already.
            router.context().map.spread();
            Err(EditError::Unavailable("this node's map is out of date".to_owned()))
        }
        Reply::State(view) if view.state != StateKind::Completed => Ok(()),
        Reply::State(view) => {
            let newer = view.detail.and_then(|detail| detail.outcome).map(|outcome| read(&outcome.result));
            let newer = newer.unwrap_or_else(|| Err(refused("the next version has no content")));
            router.context().map.take(newer.map_err(unavailable)?).await?;
            Err(EditError::Unavailable("there is a newer map".to_owned()))
        }
        Reply::Error(refusal) => Err(unavailable(refusal)),
        other => Err(EditError::Unavailable(other.name().to_owned())),
    }
}

/// [`prove`] for the replicas, which the router owns.
pub fn map_proof(router: Weak<Router>) -> MapProof {
    Box::new(move |version| {
        let router = router.upgrade();
        Box::pin(async move {
            prove(&router.ok_or("the node is stopping")?, version).await.map_err(|error| match error {
                EditError::Unavailable(why) => why,
                other => other.to_string(),
            })
        })
    })
}

fn read(result: &Payload) -> Result<Map, Refusal> {
    match result {
        Payload::Kept(bytes) => Map::from_bytes(bytes.as_slice()).map_err(refused),
        Payload::Omitted(_) => Err(refused("the version has no content")),
    }
}

fn refused(why: impl ToString) -> Refusal {
    Refusal::definite(ErrorCode::Unavailable, why.to_string())
}

fn address_of(key: impl ToString) -> Result<Address, Refusal> {
    let key = Key::new(key.to_string())?;
    Ok(Address::new(&Tenant::new(RESERVED_TENANT)?, &Operation::new(OPERATION)?, &key))
}

/// Hands one call of the cluster itself to the router, and waits for its answer.
async fn ask(router: &Arc<Router>, ask: Ask) -> Answer {
    ask_as(router, Principal::of_cluster(), ask).await
}

async fn ask_as(router: &Arc<Router>, principal: Principal, ask: Ask) -> Answer {
    struct One(Mutex<Option<oneshot::Sender<Answer>>>);
    impl ReplySink for One {
        fn deliver(&self, answers: Vec<(u64, Answer)>) {
            for (_, answer) in answers {
                // The caller may have given up.
                if let Some(reply) = self.0.lock().take() {
                    let _gone = reply.send(answer);
                }
            }
        }
    }
    let (reply, answer) = oneshot::channel();
    let caller = Caller::new(principal, Box::new(One(Mutex::new(Some(reply)))));
    let deadline_ms = u32::try_from(META_CALL_TIMEOUT.as_millis()).unwrap_or(u32::MAX);
    let call = Call { id: 1, deadline_ms, frame: 0, trace: None, request: Request { not_after: None, ask } };
    router.submit(vec![call], &caller);
    let lost = |_| Answer::refused(refused("the node is stopping"));
    answer.await.unwrap_or_else(lost)
}
