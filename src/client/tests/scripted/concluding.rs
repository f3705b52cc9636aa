//! The end of an execution must reach the cluster, whoever vanishes and whatever is late meanwhile.

use crate::holder::{TOKEN, completes, doubts, execute, hold, holding, is_call, releases, verbs};
use crate::model::Model;
use crate::routing::{claim, nonces};
use crate::trust::granted;
use crate::world::{Act, World, refuse};
use futures_util::future::join_all;
use hapax_client::request::{CompleteAsk, ReleaseAsk, RenewAsk};
use hapax_client::{
    Ending, ErrorCode, ExecuteError, Executed, Execution, HoldError, LogTime, Metadata, Outcome,
    OutcomeClass, Token, address, fingerprint,
};
use hapax_core::Ask;
use hapax_core::Reply;
use hapax_core::reply::{InFlight, Renewed};
use serde::{Deserialize, Serialize, Serializer};
use std::convert::Infallible;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::sleep;

type Done<T> = Result<Ending<T>, Infallible>;

/// A charge was made without a mark, and its caller hung up while the receipt was on its way.
#[tokio::test(start_paused = true)]
async fn what_had_ended_is_told_although_its_attached_caller_is_dropped_meanwhile() {
    for is_known in [true, false] {
        let mut copies = 0;
        let (world, client) = holding(move |seen| {
            let is_end = matches!(seen.request.ask, Ask::Complete(_) | Ask::ReleaseUnknown(_));
            copies += i32::from(is_end);
            (is_end && copies == 1).then_some(Act::Silence)
        })
        .await;
        let running = tokio::spawn(async move {
            let work = |_| async move {
                let unknown = || Ending::Unknown("the bank timed out".to_owned());
                Done::Ok(if is_known { Ending::Success(5) } else { unknown() })
            };
            execute(&client).cancel_with_caller().run(work).await.map(drop)
        });
        let verb = if is_known { "complete" } else { "release" };
        world.until(1, |event| is_call(event, verb)).await;
        running.abort();
        world.until(2, |event| is_call(event, verb)).await;
        assert!(releases(&world).is_empty());
        assert_eq!((completes(&world).len(), doubts(&world)), if is_known { (2, 0) } else { (0, 2) });
    }
}

#[tokio::test(start_paused = true)]
async fn a_bound_on_log_time_is_one_on_the_claim_and_not_on_its_end() {
    let mut model = Model::new();
    let world = World::new(1, 1, move |seen| Act::Reply(model.apply(&seen.request)));
    let client = world.default_client().await;
    let run = |client: hapax_client::Client| async move {
        let address = address("t", "o", "k").expect("ok");
        let work = |run: Execution| async move {
            sleep(Duration::from_secs(60)).await;
            run.mark().await?;
            Ok::<_, HoldError>(Ending::Success(5))
        };
        client.execute(address, fingerprint::bytes(b"x")).run(work).await
    };
    let soon = client.not_after(LogTime(1_700_000_000_000 + 5000));
    assert!(run(soon.clone()).await.expect("granted in time").is_fresh());
    assert_eq!(run(client).await.expect("ran before").name(), "replayed");
    let address = address("t", "o", "other").expect("ok");
    let late =
        soon.execute(address, fingerprint::bytes(b"x")).run(|_| async { Done::Ok(Ending::Success(1)) });
    let Err(ExecuteError::Claim(error)) = late.await else { unreachable!("it is too late for a claim") };
    assert_eq!((error.code(), error.is_definite()), (ErrorCode::TooLate, true));
}

/// A receipt whose code has a bug.
#[derive(Debug, Deserialize)]
struct Broken;

impl Serialize for Broken {
    fn serialize<S: Serializer>(&self, _: S) -> Result<S::Ok, S::Error> {
        unreachable!("a bug of the service")
    }
}

#[tokio::test(start_paused = true)]
async fn a_result_whose_code_panics_is_recorded_as_one_that_was_not_kept() {
    let (world, client) = holding(|_| None).await;
    let run = execute(&client).run(|_| async { Done::Ok(Ending::Success(Broken)) });
    assert!(run.await.expect("it ran").is_fresh());
    assert_eq!(completes(&world)[0].outcome.result, hapax_client::omitted(b""));
    assert_eq!(verbs(&world), ["claim", "complete"]);
}

#[tokio::test(start_paused = true)]
async fn an_outcome_that_is_refused_for_good_leaves_the_record_in_doubt() {
    let (world, client) = holding(|seen| {
        matches!(seen.request.ask, Ask::Complete(_)).then(|| refuse(ErrorCode::Forbidden, true))
    })
    .await;
    let error = execute(&client).run(|_| async { Done::Ok(Ending::Success(5)) }).await.expect_err("refused");
    assert!(matches!(error, ExecuteError::Unrecorded { .. }), "{error}");
    assert_eq!(verbs(&world), ["claim", "complete", "release_unknown"]);
}

#[tokio::test(start_paused = true)]
async fn work_does_not_begin_under_a_lease_that_ended_while_it_was_renewed() {
    let (mut claims, mut renewals) = (0, 0);
    let (world, client) = holding(move |seen| match seen.request.ask {
        Ask::Claim(_) => {
            claims += 1;
            let running = InFlight {
                attempt: 1,
                lease_left_ms: 1000,
                retry_after_ms: 1000,
                revision: None,
                flow: None,
            };
            (claims <= 4).then_some(Act::Reply(Reply::InFlight(running)))
        }
        Ask::Renew(_) => {
            renewals += 1;
            (renewals == 1).then(|| {
                let (tell, told) = oneshot::channel();
                tokio::spawn(async move {
                    sleep(Duration::from_secs(3)).await;
                    let renewed = Renewed { deadline: LogTime(9), lease_left_ms: 3000, marked: false };
                    tell.send(Reply::Renewed(renewed)).expect("still waited for");
                });
                Act::Later(told)
            })
        }
        _ => None,
    })
    .await;
    let work = |run: Execution| async move { Done::Ok(Ending::Success(run.is_lost())) };
    let executed = execute(&client).run(work).await.expect("ran");
    assert_eq!(executed.outcome(), Some((OutcomeClass::Success, &false)));
    assert_eq!(nonces(&world).len(), 2, "the first claim was given up");
    assert_eq!(releases(&world).len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_claim_whose_reply_never_came_is_given_back() {
    let (world, client) = holding(|_| None).await;
    world.script(|_| Act::Silence);
    let client = client.within(Duration::from_secs(5));
    let refused = execute(&client).run(|_| async { Done::Ok(Ending::Success(1)) }).await;
    // The wait for another run comes on top.
    let Err(ExecuteError::Claim(error)) = refused else { unreachable!("nobody answered") };
    assert!(!error.is_definite());
    world.script(hold);
    world.until(1, |event| is_call(event, "release")).await;
    assert_eq!((nonces(&world).len(), releases(&world)[0].token), (1, Token::from(TOKEN)));
}

/// Another attempt runs already: the caller must not believe that the record is in doubt.
#[tokio::test(start_paused = true)]
async fn who_does_not_know_is_told_when_the_record_has_moved_on() {
    let (_world, client) = holding(|seen| {
        matches!(seen.request.ask, Ask::ReleaseUnknown(_)).then_some(Act::Reply(Reply::Fenced))
    })
    .await;
    let unknown = |_| async { Done::<u32>::Ok(Ending::Unknown("the bank timed out".to_owned())) };
    let error = execute(&client).run(unknown).await.expect_err("it is not in doubt");
    assert!(matches!(error, ExecuteError::Undoubted(HoldError::Lost)), "{error}");
}

#[tokio::test(start_paused = true)]
async fn who_does_not_know_goes_on_telling_it_to_a_cluster_that_is_away() {
    let (world, client) = holding(|_| None).await;
    world.script(|seen| match seen.request.ask {
        Ask::Claim(_) => hold(seen),
        _ => refuse(ErrorCode::Unavailable, true),
    });
    let unknown = |_| async { Done::<u32>::Ok(Ending::Unknown("the bank timed out".to_owned())) };
    let error = execute(&client).run(unknown).await.expect_err("nobody was told");
    assert!(matches!(error, ExecuteError::Undoubted(HoldError::Call(_) | HoldError::Lost)), "{error}");
    sleep(Duration::from_secs(120)).await;
    let tried = doubts(&world);
    world.script(hold);
    world.until(tried + 1, |event| is_call(event, "release")).await;
    assert_eq!(client.drain(Duration::from_secs(1)).await, 0);
    assert!(releases(&world).is_empty());
}

/// A connection that takes longer than each of its callers has time is made all the same.
#[tokio::test(start_paused = true)]
async fn callers_without_time_do_not_keep_a_connection_from_being_made() {
    let world = World::new(1, 1, |_| Act::Reply(granted(1, 1000)));
    let client = world.default_client().await.within(Duration::from_millis(50));
    world.set_down(0, true);
    world.until(1, |event| matches!(event, crate::world::Event::Closed { .. })).await;
    *world.slow_connect.lock() = Duration::from_millis(300);
    world.set_down(0, false);
    let mut tries = 0;
    while client.claim(claim("a")).await.is_err() {
        tries += 1;
        assert!(tries < 50, "never connected");
        sleep(Duration::from_millis(50)).await;
    }
    assert!(tries > 0, "the first had no time for it");
}

/// The cache must not replay what this client had forgotten, whichever way it asked for that.
#[tokio::test(start_paused = true)]
async fn a_forgotten_result_is_not_replayed_by_the_cache() {
    let mut model = Model::new();
    let world = World::new(1, 1, move |seen| Act::Reply(model.apply(&seen.request)));
    let mut config = world.config();
    config.cache = Some(hapax_client::CacheConfig::default());
    let client = world.client(config).await.expect("welcome");
    let run = || execute(&client).run(|_| async { Done::Ok(Ending::Success(5)) });
    let Executed::Fresh(fresh) = run().await.expect("ran") else { unreachable!("it is new") };
    for cached in [false, true] {
        let Executed::Replayed(replay) = run().await.expect("ran") else { unreachable!("it ran before") };
        assert_eq!(replay.cached, cached);
    }
    let forget = hapax_client::request::ForgetAsk {
        address: address("t", "o", "k").expect("ok"),
        token: fresh.token,
        mode: hapax_client::command::ForgetMode::Erase,
        force: false,
        reason: hapax_client::Reason::new("asked for by the customer").expect("short"),
    };
    let answers = client.batch(vec![hapax_client::Ask::Forget(forget)]).await.expect("within the bound");
    assert!(answers[0].is_ok());
    assert_eq!(run().await.expect("told").name(), "spent");
}

mod slow {
    use super::*;

    /// Thousands of customers wait for others, and a charge that was made must be recorded.
    #[tokio::test(start_paused = true)]
    #[ignore = "run by .ci/run full"]
    async fn what_ends_or_extends_a_claim_gets_through_beside_as_many_waits_as_a_connection_takes() {
        let world = World::new(1, 1, |seen| match seen.request.ask {
            Ask::Claim(_) => Act::Silence,
            _ => hold(seen),
        });
        let client = world.default_client().await;
        let wait = Duration::from_secs(50);
        let waits = (0..4096).map(|i| client.claim(claim(&format!("k{i}")).wait(wait)));
        let waiting = async {
            let replies = join_all(waits).await;
            replies
                .into_iter()
                .filter(|reply| reply.as_ref().is_err_and(hapax_client::Error::is_definite))
                .count()
        };
        let ending = async {
            world.until(3000, |event| is_call(event, "claim")).await;
            sleep(Duration::from_secs(1)).await;
            let (address, token) = (address("t", "o", "charged").expect("ok"), Token::from(TOKEN));
            let renew = RenewAsk {
                address: address.clone(),
                token,
                seq: 1,
                lease_ms: None,
                checkpoint: None,
                mark: true,
            };
            client.renew(renew).await.expect("it has a place");
            let release = ReleaseAsk { address: address.clone(), token, reason: None };
            client.release_unknown(release.clone()).await.expect("it has a place");
            client.release(release).await.expect("it has a place");
            let outcome = |i: u32| {
                let (class, result) = (OutcomeClass::Success, i.to_string().as_str().into());
                Outcome { class, result, metadata: Metadata::default() }
            };
            // More at once than there are places of their own: they take turns.
            let completes = (0..2000).map(|i| {
                let ask =
                    CompleteAsk { address: address.clone(), token, outcome: outcome(i), retention_ms: None };
                client.complete(ask)
            });
            assert!(join_all(completes).await.iter().all(Result::is_ok));
            client.refresh_table().await.expect("a question has a place, too");
            assert!(world.calls().iter().filter(|seen| seen.request.ask.name() == "claim").count() <= 3584);
        };
        let (refused, ()) = tokio::join!(waiting, ending);
        assert_eq!(refused, 512, "the rest of the waits are refused, definitely");
    }
}
