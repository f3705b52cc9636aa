//! Executions and claims with a revision.

use hapax_client::testing::Cluster;
use hapax_client::{
    Address, CacheConfig, ClaimReply, ClaimRequest, Client, ClientConfig, Doubt, Ending, Executed, Execution,
    Finding, Operation, Revised, RevisedExecute, Revision, Revisions, Tenant, address, fingerprint,
};
use std::convert::Infallible;
use std::time::Duration;

type Previous = Option<u64>;

fn entity() -> Address {
    address("acme", "profiles.update", "user-42").expect("an address")
}

fn execute(client: &Client, number: u64, expect: Option<u64>) -> RevisedExecute {
    let revision = Revision::new(number, expect).expect("a revision");
    client.execute(entity(), fingerprint::bytes(b"change")).wait(Duration::ZERO).revision(revision)
}

async fn succeed(run: Execution) -> Result<Ending<Previous>, Infallible> {
    Ok(Ending::Success(run.previous()))
}

async fn apply(client: &Client, number: u64, expect: Option<u64>) -> Revised<Executed<Previous>> {
    execute(client, number, expect).run(succeed).await.expect("answered")
}

fn own(revised: Revised<Executed<Previous>>) -> (&'static str, Option<Previous>) {
    let Revised::Own(executed) = revised else { unreachable!("{revised:?}") };
    (executed.name(), executed.outcome().map(|(_, previous)| *previous))
}

#[tokio::test]
async fn an_entity_only_moves_forwards_whatever_the_cache_has() {
    let mut config = ClientConfig::new(["unused"]);
    config.cache = Some(CacheConfig::default());
    let client = Cluster::new().connect(config).await.expect("connected");
    assert_eq!(own(apply(&client, 7, None).await), ("fresh", Some(None)));
    assert_eq!(own(apply(&client, 7, None).await), ("replayed", Some(None)));
    assert_eq!(apply(&client, 6, None).await, Revised::Superseded { current: Some(7) });
    assert_eq!(apply(&client, 9, Some(8)).await, Revised::RevisionConflict { current: 7 });
    assert_eq!(own(apply(&client, 8, Some(7)).await), ("fresh", Some(Some(7))));
    assert_eq!(apply(&client, 7, None).await, Revised::Superseded { current: Some(8) });
    let revisions = client.revisions(entity()).await.expect("answered");
    assert_eq!(revisions, Some(Revisions { last: 8, current: Some(8), floor: Some(7) }));
    let plain = client.execute(entity(), fingerprint::bytes(b"change")).run(succeed).await.expect("answered");
    assert!(matches!(plain, Executed::Mismatch(it) if it.revision));
}

#[tokio::test]
async fn a_claim_learns_which_revision_runs_and_that_a_key_has_none() {
    let client = Cluster::new().client().await;
    let claim = |address| ClaimRequest::new(address).fingerprint(fingerprint::bytes(b"change"));
    let seven = Revision::new(7, None).expect("a revision");
    assert!(client.claim_revision(claim(entity()), seven).await.expect("answered").act_until().is_some());
    assert_eq!(own(apply(&client, 7, None).await), ("in_flight", None));
    assert!(matches!(apply(&client, 8, None).await, Revised::OtherInFlight { revision: 7, .. }));
    let plain = claim(address("acme", "pay", "order-1").expect("an address"));
    assert!(matches!(client.claim(plain.clone()).await.expect("answered").reply, ClaimReply::Granted(_)));
    assert_eq!(client.claim_revision(plain, seven).await.expect("answered").reply, Revised::WithoutRevisions);
}

#[tokio::test]
async fn only_its_own_retry_or_a_reconciler_answers_for_a_revision_in_doubt() {
    let client = Cluster::new().client().await;
    let fail = async |_| Ok::<_, Infallible>(Ending::<Previous>::Error(None));
    let found = async |doubt: Doubt| Ok::<_, Infallible>(Finding::Success(doubt.revision));
    let retry = async |number| {
        execute(&client, number, None).recover(Duration::ZERO, found).run(succeed).await.expect("answered")
    };
    execute(&client, 7, None).cancel_with_caller().run(fail).await.expect("answered");
    assert!(matches!(retry(8).await, Revised::OtherInDoubt { revision: 7, .. }));
    assert_eq!(own(retry(7).await), ("replayed", Some(Some(7))));

    execute(&client, 8, None).run(fail).await.expect("answered");
    let (tenant, operation) =
        (Tenant::new("acme").expect("valid"), Operation::new("profiles.update").expect("valid"));
    assert_eq!(
        client.reconcile(tenant, operation, Duration::ZERO).run(found).await.expect("listed").completed,
        1
    );
    assert_eq!(own(apply(&client, 8, None).await), ("replayed", Some(Some(8))));
}
