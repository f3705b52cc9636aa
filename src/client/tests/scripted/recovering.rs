//! Keys in doubt that the application resolves: on a retry, and in a job.

use hapax_client::testing::Cluster;
use hapax_client::{
    Client, Doubt, Ending, Execute, Executed, Finding, Operation, OutcomeClass, Tenant, address, fingerprint,
};
use std::convert::Infallible;
use std::future::ready;
use std::time::Duration;

const AFTER: Duration = Duration::from_secs(900);

type Found = Result<Finding<String>, &'static str>;

fn execute(client: &Client, key: &str) -> Execute {
    client.execute(address("acme/m-1", "pay", key).expect("an address"), fingerprint::bytes(b"12.34 EUR"))
}

async fn leave_in_doubt(client: &Client, key: &str) {
    let executed = execute(client, key).run(async |run| {
        run.checkpoint("sent").await.map(|()| Ending::<String>::Unknown("the bank timed out".into()))
    });
    assert_eq!(executed.await.expect("answered").name(), "unknown");
}

/// A retry whose work returns `again`.
async fn retry<F: Future<Output = Found>>(
    client: &Client,
    key: &str,
    lookup: impl FnOnce(Doubt) -> F,
) -> Executed<String> {
    let work = |_| ready(Ok::<_, Infallible>(Ending::Success("again".to_owned())));
    execute(client, key).recover(AFTER, lookup).run(work).await.expect("answered")
}

async fn never(doubt: Doubt) -> Found {
    unreachable!("{doubt:?} was looked up")
}

fn success(text: &str) -> Found {
    Ok(Finding::Success(text.to_owned()))
}

fn outcome(executed: &Executed<String>) -> Option<(OutcomeClass, &str)> {
    executed.outcome().map(|(class, value)| (class, value.as_str()))
}

#[tokio::test]
async fn a_retry_gets_what_the_lookup_finds_once_the_doubt_is_old_enough() {
    for (found, name, expected) in [
        (success("found"), "replayed", Some((OutcomeClass::Success, "found"))),
        (Ok(Finding::Rejected("declined".into())), "rejected", Some((OutcomeClass::Rejected, "declined"))),
        (success(&"x".repeat(300_000)), "replayed_without_result", None),
        (Ok(Finding::NothingHappened), "fresh", Some((OutcomeClass::Success, "again"))),
        (Ok(Finding::Unknown), "in_doubt", None),
        (Err("the bank is closed"), "in_doubt", None),
    ] {
        let cluster = Cluster::new();
        let client = cluster.client().await;
        leave_in_doubt(&client, "k").await;
        cluster.advance(AFTER / 2);
        assert_eq!(retry(&client, "k", never).await.name(), "in_doubt");
        cluster.advance(AFTER / 2);
        let lookup = async |doubt: Doubt| {
            assert_eq!((doubt.address.key(), doubt.checkpoint), (&b"k"[..], Some("sent".into())));
            found
        };
        // In a task, as a service would run it.
        let executed = tokio::spawn(async move { retry(&client, "k", lookup).await }).await.unwrap();
        assert_eq!((executed.name(), outcome(&executed)), (name, expected));
    }
}

#[tokio::test]
async fn callers_that_race_obey_the_first_verdict() {
    let nothing = || Ok(Finding::NothingHappened);
    for (first, late, agreed) in
        [(success("found"), nothing(), "found"), (nothing(), success("found"), "again")]
    {
        let cluster = Cluster::new();
        let client = cluster.client().await;
        leave_in_doubt(&client, "k").await;
        cluster.advance(AFTER);
        let overtaken = async |_| {
            retry(&client, "k", |_| ready(first)).await;
            late
        };
        let executed = retry(&client, "k", overtaken).await;
        assert_eq!(
            (executed.name(), outcome(&executed)),
            ("replayed", Some((OutcomeClass::Success, agreed)))
        );
    }
}

#[tokio::test]
async fn a_job_resolves_what_is_due_and_counts_the_rest() {
    let cluster = Cluster::new();
    let client = cluster.client().await;
    for key in ["changed", "completed", "failed", "released", "unknown"] {
        leave_in_doubt(&client, key).await;
    }
    cluster.advance(AFTER);
    leave_in_doubt(&client, "young").await;
    let job = client.reconcile(Tenant::new("acme").unwrap(), Operation::new("pay").unwrap(), AFTER);
    let lookup = async |doubt: Doubt| {
        assert_eq!(doubt.release_reason.as_deref(), Some("the bank timed out"));
        match doubt.address.key() {
            b"completed" => success("found"),
            b"failed" => Err("the bank is closed"),
            b"unknown" => Ok(Finding::Unknown),
            b"changed" => {
                retry(&client, "changed", |_| ready(success("found"))).await;
                Ok(Finding::NothingHappened)
            }
            _ => Ok(Finding::NothingHappened),
        }
    };
    let it = job.run(lookup).await.unwrap();
    assert_eq!([it.changed, it.completed, it.failed, it.released, it.unknown, it.not_due], [1; 6], "{it:?}");
    for (key, name) in
        [("changed", "replayed"), ("completed", "replayed"), ("released", "fresh"), ("young", "in_doubt")]
    {
        assert_eq!(retry(&client, key, never).await.name(), name, "{key}");
    }
}
