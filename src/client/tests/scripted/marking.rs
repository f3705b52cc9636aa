//! A claim that carries the mark: two writes, and no doubt about work that never began.

use crate::holder::{execute, is_call, verbs};
use crate::model::Model;
use crate::world::{Act, Seen, World, refuse};
use hapax_client::{Client, Ending, ErrorCode, ExecuteError, Executed, Execution, HoldError, address};
use hapax_core::request::GetAsk;
use hapax_core::{Ask, Reply, Request, StateKind};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// Longer than every lease and every resend; the clock of these tests is paused.
const LONG: Duration = Duration::from_secs(2 * 3600);

struct Cluster {
    world: Arc<World>,
    model: Arc<Mutex<Model>>,
    client: Client,
}

impl Cluster {
    /// The state machine, behind a network that does `special` where that has an answer.
    async fn new(mut special: impl FnMut(&Seen, &mut Model) -> Option<Act> + Send + 'static) -> Self {
        let model = Arc::new(Mutex::new(Model::new()));
        let shared = Arc::clone(&model);
        let world = World::new(1, 1, move |seen| {
            let mut model = shared.lock();
            special(seen, &mut model).unwrap_or_else(|| Act::Reply(model.apply(&seen.request)))
        });
        *world.keeps_time.lock() = true;
        Self { client: world.default_client().await, world, model }
    }

    fn state(&self) -> StateKind {
        let address = address("t", "o", "k").expect("ok");
        let ask = Ask::Get(GetAsk { address, fingerprint: None, wait_ms: 0, stale: false });
        let Reply::State(view) = self.model.lock().apply(&Request { not_after: None, ask }) else {
            unreachable!("a get is answered with a state")
        };
        view.state
    }

    /// Whether each claim asked for the mark.
    fn marks(&self) -> Vec<bool> {
        let mark =
            |seen: Seen| if let Ask::Claim(claim) = seen.request.ask { Some(claim.mark) } else { None };
        self.world.calls().into_iter().filter_map(mark).collect()
    }
}

async fn charge(client: Client) -> Result<Executed<u8>, ExecuteError<u8, HoldError>> {
    let work = |run: Execution| async move { run.mark().await.map(|()| Ending::Success(5)) };
    execute(&client).mark_with_claim().run(work).await
}

fn is_claim(seen: &Seen) -> bool {
    matches!(seen.request.ask, Ask::Claim(_))
}

/// Applies each claim, and loses its answer.
fn loses_grants(seen: &Seen, model: &mut Model) -> Option<Act> {
    is_claim(seen).then(|| {
        model.apply(&seen.request);
        Act::Silence
    })
}

#[tokio::test(start_paused = true)]
async fn an_execution_takes_two_writes_and_a_lost_grant_is_recovered_with_its_mark() {
    for (lost, expected) in [(0, &["claim", "complete"][..]), (1, &["claim", "claim", "complete"])] {
        let mut copies = 0;
        let cluster = Cluster::new(move |seen, model| {
            copies += 1;
            if copies <= lost { loses_grants(seen, model) } else { None }
        })
        .await;
        assert!(charge(cluster.client.clone()).await.expect("runs").is_fresh());
        sleep(LONG).await;
        assert_eq!(verbs(&cluster.world), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_grant_that_was_never_seen_is_given_up_after_a_timeout_and_after_a_cancellation() {
    for is_cancelled in [false, true] {
        let cluster = Cluster::new(loses_grants).await;
        let call = tokio::spawn(charge(cluster.client.clone()));
        cluster.world.until(1, |event| is_call(event, "claim")).await;
        assert_eq!(cluster.state(), StateKind::Claimed);
        if is_cancelled {
            call.abort();
        }
        assert!(!matches!(call.await, Ok(Ok(_))));
        let claims = cluster.marks().len();
        sleep(LONG).await;
        assert!(matches!(cluster.state(), StateKind::Open | StateKind::Absent), "{:?}", cluster.state());
        assert_eq!(cluster.marks().len(), claims, "its nonce is never claimed with again");
        assert!(cluster.client.executions().is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn a_claim_that_arrives_after_its_release_is_released_again() {
    let mut delayed = None;
    let cluster = Cluster::new(move |seen, model| {
        if is_claim(seen) {
            delayed = Some(seen.request.clone());
            return Some(Act::Silence);
        }
        let reply = model.apply(&seen.request);
        if let Some(claim) = delayed.take() {
            assert!(matches!(model.apply(&claim), Reply::Granted(granted) if granted.marked));
        }
        Some(Act::Reply(reply))
    })
    .await;
    let call = tokio::spawn(charge(cluster.client.clone()));
    cluster.world.until(1, |event| is_call(event, "claim")).await;
    call.abort();
    sleep(LONG).await;
    assert_eq!(verbs(&cluster.world), ["claim", "release", "release"]);
    assert_ne!(cluster.state(), StateKind::InDoubt);
}

#[tokio::test(start_paused = true)]
async fn a_doubt_from_an_outage_is_given_up_when_the_cluster_is_back() {
    let back = tokio::time::Instant::now() + Duration::from_secs(600);
    let cluster = Cluster::new(move |seen, model| {
        loses_grants(seen, model).or_else(|| (seen.at < back).then(|| refuse(ErrorCode::Unavailable, true)))
    })
    .await;
    assert!(charge(cluster.client.clone()).await.is_err());
    sleep(Duration::from_secs(300)).await;
    assert_eq!(cluster.state(), StateKind::InDoubt);
    sleep(Duration::from_secs(400)).await;
    assert_eq!(cluster.state(), StateKind::Open);
}

#[tokio::test(start_paused = true)]
async fn a_marked_grant_whose_work_never_begins_is_released() {
    let cluster = Cluster::new(|seen, model| match &seen.request.ask {
        // So late that it must be renewed first, which fails.
        Ask::Claim(_) => {
            let Reply::Granted(mut granted) = model.apply(&seen.request) else { unreachable!("a new key") };
            granted.lease_left_ms = 0;
            Some(Act::Reply(Reply::Granted(granted)))
        }
        Ask::Renew(_) => Some(refuse(ErrorCode::Forbidden, true)),
        _ => None,
    })
    .await;
    assert!(matches!(charge(cluster.client.clone()).await, Err(ExecuteError::Claim(_))));
    sleep(Duration::from_secs(60)).await;
    assert_eq!(verbs(&cluster.world), ["claim", "renew", "release"]);
    assert_eq!(cluster.state(), StateKind::Open);
}

#[tokio::test(start_paused = true)]
async fn a_slow_clock_gets_the_mark_apart_and_is_tried_again_later() {
    let refuses = move |seen: &Seen, _: &mut Model| {
        matches!(&seen.request.ask, Ask::Claim(claim) if claim.mark).then(|| refuse(ErrorCode::TooLate, true))
    };
    let cluster = Cluster::new(refuses).await;
    assert!(charge(cluster.client.clone()).await.expect("runs").is_fresh());
    assert_eq!(verbs(&cluster.world), ["claim", "claim", "renew", "complete"]);
    charge(cluster.client.clone()).await.expect("replayed");
    sleep(LONG).await;
    charge(cluster.client.clone()).await.expect("replayed");
    assert_eq!(cluster.marks(), [true, false, false, true, false]);
}

#[tokio::test(start_paused = true)]
async fn a_caller_that_must_wait_marks_apart() {
    let cluster = Cluster::new(|_, _| None).await;
    let work = |_| async {
        sleep(Duration::from_secs(1)).await;
        Ok::<Ending<u8>, HoldError>(Ending::TryAgain("busy".into()))
    };
    let first = tokio::spawn(execute(&cluster.client).run(work));
    cluster.world.until(1, |event| is_call(event, "claim")).await;
    assert!(charge(cluster.client.clone()).await.expect("runs").is_fresh());
    first.await.expect("no panic").expect("released");
    assert_eq!(cluster.marks().iter().filter(|mark| **mark).count(), 1);
    assert!(verbs(&cluster.world).ends_with(&["claim", "renew", "complete"]));
}

#[tokio::test(start_paused = true)]
async fn the_doubt_of_its_own_lost_grant_is_not_reported_but_that_of_another_is() {
    for is_own in [true, false] {
        let mut copies = 0;
        let cluster = Cluster::new(move |seen, model| {
            copies += 1;
            let mut request = seen.request.clone();
            if let (Ask::Claim(claim), false) = (&mut request.ask, is_own) {
                claim.nonce = [9; 16].try_into().expect("not zero");
            }
            (copies == 1).then(|| {
                model.apply(&request);
                Act::Silence
            })
        })
        .await;
        let work = |run: Execution| async move { run.mark().await.map(|()| Ending::Success(5)) };
        let short = execute(&cluster.client).lease(Duration::from_secs(1)).mark_with_claim();
        assert_eq!(
            short.run(work).await.expect("answered").name(),
            if is_own { "fresh" } else { "in_doubt" }
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_that_does_not_know_the_release_yet_does_not_end_giving_up() {
    let mut refusals = 0;
    let cluster = Cluster::new(move |seen, model| {
        refusals += i32::from(!is_claim(seen));
        loses_grants(seen, model).or_else(|| (refusals == 1).then(|| refuse(ErrorCode::Version, true)))
    })
    .await;
    assert!(charge(cluster.client.clone()).await.is_err());
    sleep(Duration::from_secs(60)).await;
    assert_eq!(cluster.state(), StateKind::Open);
}
