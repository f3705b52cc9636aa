// What each database must do. The module that includes this file names its `Driver`, and opens its `Ledger`s.

use crate::{LEASE, Ledger, record};
use hapax_client::flow::{Failure, Flow, FlowError, Run};
use hapax_client::testing::crash_everywhere;
use hapax_client::{StateKind, address, fingerprint};
use sqlx::AssertSqlSafe;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::SeqCst};
use std::time::Duration;
use tokio::sync::Notify;

type Connection = <Driver as sqlx::Database>::Connection;

async fn book(db: &mut Connection, name: &str) -> Result<String, Failure> {
    sqlx::query(AssertSqlSafe(format!("INSERT INTO ledger VALUES ('{name}')"))).execute(db).await?;
    Ok(format!("{name} für 5 €"))
}

/// A flow that books its argument, and then does what that says.
fn flow_of(ledger: &Ledger<Driver>) -> Flow<String, String> {
    let pool = ledger.pool.clone();
    let function = move |mut run: Run, name: String| {
        let pool = pool.clone();
        async move {
            let work = async |db: &mut Connection| {
                let booked = book(db, &name).await?;
                match name.as_str() {
                    "refused" => Err(Failure::reject("no funds")),
                    "failed" => Err("a secret".into()),
                    "large" => Ok("x".repeat(300 << 10)),
                    "rolled back" => Ok(sqlx::raw_sql("ROLLBACK").execute(db).await.map(|_| booked)?),
                    "committed" => Err(format!("{:?}", sqlx::raw_sql("COMMIT").execute(db).await).into()),
                    _ => Ok(booked),
                }
            };
            run.transaction("book", &pool, work).await
        }
    };
    ledger.client.flow("acme", "pay", function).expect("valid names").lease(Duration::from_secs(1))
}

async fn one_step(ledger: &Ledger<Driver>, key: &str, name: &str) -> Result<String, FlowError> {
    let execute = ledger.client.execute(address("acme", "pay", key).expect("valid"), fingerprint::bytes(name.as_bytes()));
    execute.transaction(&ledger.pool, async |db| book(db, name).await).await
}

async fn booked(ledger: &Ledger<Driver>) -> Vec<String> {
    sqlx::query_scalar("SELECT name FROM ledger ORDER BY name").fetch_all(&ledger.direct).await.expect("it is read")
}

#[tokio::test]
async fn a_crash_at_each_place_commits_once() {
    for ledger in ledgers().await {
        let flow = flow_of(&ledger);
        let orders = AtomicU32::new(0);
        let call = async || drop(flow.execute(orders.fetch_add(1, SeqCst).to_string(), &"a".to_owned()).await);
        let check = async || assert_eq!(booked(&ledger).await.len(), orders.load(SeqCst) as usize);

        let crashes = crash_everywhere(&flow, call, check).await;
        assert!(crashes.iter().any(|it| it.place == "before the commit of book"));
        assert!(crashes.iter().all(|it| it.step_in_doubt.is_none()));
    }
}

/// F5 and F6: the row decides, also if the cluster has lost the record.
#[tokio::test]
async fn a_row_is_replayed_to_its_own_request_only() {
    for mut ledger in ledgers().await {
        for _ in 0..2 {
            let flow = flow_of(&ledger);
            assert_eq!(flow.execute("k", &"a".to_owned()).await.unwrap(), "a für 5 €");
            assert_eq!(one_step(&ledger, "one", "b").await.unwrap(), "b für 5 €");
            let refused = flow.execute("r", &"refused".to_owned()).await;
            assert!(matches!(refused, Err(FlowError::Rejected(it)) if it.value() == Ok("no funds".to_owned())));
            ledger.lose_records().await;
        }

        for key in ["k", "r"] {
            assert!(matches!(flow_of(&ledger).execute(key, &"c".to_owned()).await, Err(FlowError::Mismatch(_))));
        }
        assert!(matches!(one_step(&ledger, "one", "c").await, Err(FlowError::Mismatch(_))));
        assert_eq!(booked(&ledger).await, ["a", "b"]);
    }
}

#[tokio::test]
async fn a_failure_rolls_back_and_names_its_cause() {
    for ledger in ledgers().await {
        let flow = flow_of(&ledger);
        for (name, cause, is_blocked) in [
            ("failed", "it has returned an error", false),
            ("large", "too large", false),
            ("rolled back", "must not roll back", false),
            ("committed", "committed by itself", true),
            ("committed", "committed by itself", true),
        ] {
            let Err(FlowError::InFlight(it)) = flow.execute(name, &name.to_owned()).await else { panic!("{name}") };
            assert!(it.cause.contains(cause) && it.is_blocked == is_blocked, "{it:?}");
        }
        assert_eq!(booked(&ledger).await, ["committed"]);

        sqlx::raw_sql("DROP TABLE hapax_steps").execute(&ledger.direct).await.unwrap();
        let error = one_step(&ledger, "k", "a").await.unwrap_err();
        assert!(matches!(&error, FlowError::Failed(_)) && error.to_string().contains("`hapax sql "), "{error}");
    }
}

#[tokio::test]
async fn a_commit_whose_answer_is_lost_counts_once() {
    for ledger in ledgers().await {
        let Some(proxy) = &ledger.proxy else { continue };
        proxy.loses_commit.store(true, SeqCst);
        assert_eq!(one_step(&ledger, "one", "a").await.unwrap(), "a für 5 €");
        assert!(!proxy.loses_commit.load(SeqCst));

        // Without the database, the outcome is unknown: the function must not go on.
        proxy.loses_commit.store(true, SeqCst);
        proxy.stays_away.store(true, SeqCst);
        let flow = flow_of(&ledger);
        assert!(matches!(flow.execute("k", &"b".to_owned()).await, Err(FlowError::InFlight(_))));
        assert_eq!(record(&ledger.client, "acme").await.flow().unwrap().steps[0].status.name(), "open");

        proxy.is_away.store(false, SeqCst);
        assert_eq!(flow.execute("k", &"b".to_owned()).await.unwrap(), "b für 5 €");
        assert_eq!(booked(&ledger).await, ["a", "b"]);
    }
}

#[tokio::test]
async fn a_successor_waits_only_a_lease_for_a_frozen_holder_and_then_takes_its_row() {
    for ledger in ledgers().await {
        let (frozen, woken) = (Notify::new(), Notify::new());
        let execute = || {
            let address = address("acme", "pay", "k").unwrap();
            ledger.client.execute(address, fingerprint::bytes(b"a")).lease(Duration::from_secs(1))
        };
        let holder = execute().transaction(&ledger.pool, async |db| {
            let booked = book(db, "first").await;
            frozen.notify_one();
            woken.notified().await;
            booked
        });
        let successor = async {
            frozen.notified().await;
            ledger.cluster.advance(LEASE);
            let waited = execute().transaction(&ledger.pool, async |db| book(db, "second").await).await;
            assert!(matches!(waited, Err(FlowError::InFlight(_))), "{waited:?}");
            woken.notify_one();
        };

        let (first, ()) = tokio::join!(Box::pin(holder), Box::pin(successor));
        assert_eq!(one_step(&ledger, "k", "a").await.unwrap(), first.unwrap());
        assert_eq!(booked(&ledger).await, ["first"]);
    }
}

#[tokio::test]
async fn a_transaction_that_meets_another_is_tried_again() {
    for ledger in ledgers().await {
        sqlx::raw_sql("CREATE TABLE sums (id INTEGER PRIMARY KEY, cents INTEGER)").execute(&ledger.direct).await.unwrap();
        sqlx::raw_sql("INSERT INTO sums VALUES (0, 0), (1, 0)").execute(&ledger.direct).await.unwrap();
        let both = Arc::new(tokio::sync::Barrier::new(2));
        let transfer = async |from: u32| {
            // SQLite has one writer, so its second transaction fails before its work.
            let must_meet = AtomicBool::new(ledger.proxy.is_some());
            let work = async |db: &mut Connection| {
                for id in [from, 1 - from] {
                    sqlx::query(AssertSqlSafe(format!("UPDATE sums SET cents = cents + 1 WHERE id = {id}"))).execute(&mut *db).await?;
                    if must_meet.swap(false, SeqCst) {
                        both.wait().await;
                    }
                }
                Ok(())
            };
            let address = address("acme", "pay", from.to_string()).unwrap();
            ledger.client.execute(address, fingerprint::bytes(b"a")).transaction(&ledger.pool, work).await.unwrap();
        };

        tokio::join!(Box::pin(transfer(0)), Box::pin(transfer(1)));
        let sums: Vec<i32> = sqlx::query_scalar("SELECT cents FROM sums").fetch_all(&ledger.direct).await.unwrap();
        assert_eq!(sums, [2, 2]);
    }
}

/// F13.
#[tokio::test]
async fn a_row_is_pruned_a_whole_memory_after_its_flow_has_ended() {
    const MEMORY: Duration = Duration::from_hours(8 * 24 + 1);
    for ledger in ledgers().await {
        let pool = ledger.pool.clone();
        let unfinished = move |mut run: Run, _: u32| {
            let pool = pool.clone();
            async move {
                run.transaction("book", &pool, async |db| book(db, "a").await).await?;
                Err::<(), _>("it fails".into())
            }
        };
        ledger.client.flow("acme", "pay", unfinished).unwrap().execute("k", &1).await.unwrap_err();
        one_step(&ledger, "one", "b").await.unwrap();

        let foreign = "INSERT INTO hapax_steps VALUES ('a', 'f', '{}', 'names no flow', 1, 1)";
        sqlx::raw_sql(foreign).execute(&ledger.direct).await.unwrap();

        let mut deleted = Vec::new();
        for _ in 0..4 {
            deleted.push(ledger.client.prune(&ledger.pool).await.unwrap());
            ledger.cluster.advance(MEMORY);
        }
        assert_eq!(deleted, [0, 0, 1, 0]);
        assert_eq!(record(&ledger.client, "acme").await.state, StateKind::Open);
    }
}
