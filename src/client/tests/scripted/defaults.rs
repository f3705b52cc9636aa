//! The obvious code, with no option set, judged by a ledger of its effects.

use hapax_client::fingerprint::{self, Print};
use hapax_client::testing::Cluster;
use hapax_client::{
    Address, CacheConfig, ClaimReply, ClaimRequest, Client, ClientConfig, Ending, Execute, ExecuteError,
    Executed, address,
};
use serde::Serialize;
use serde_json::json;
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

const PAST_THE_LEASE: Duration = Duration::from_secs(31);

type Paid = Result<Executed<String>, ExecuteError<String, &'static str>>;

#[derive(Clone, Default)]
struct Bank(Arc<AtomicU32>);

impl Bank {
    /// Charges, and then ends so.
    async fn pay(&self, execute: Execute, end: Result<Ending<String>, &'static str>) -> Paid {
        let charges = Arc::clone(&self.0);
        let work = |_| async move {
            charges.fetch_add(1, Ordering::SeqCst);
            end
        };
        execute.run(work).await
    }

    fn charges(&self) -> u32 {
        self.0.load(Ordering::SeqCst)
    }
}

#[derive(Serialize)]
struct Debit(u64);
#[derive(Serialize)]
struct Credit(u64);

fn at(key: &str) -> Address {
    address("acme", "pay", key).expect("an address")
}

fn order(client: &Client) -> Execute {
    client.execute(at("order-1"), fingerprint::bytes(b"12.34 EUR"))
}

fn receipt() -> Result<Ending<String>, &'static str> {
    Ok(Ending::Success("receipt".to_owned()))
}

fn of(value: &impl Serialize) -> Print {
    fingerprint::of(value).expect("a request")
}

#[tokio::test]
async fn a_charge_that_times_out_is_not_repeated() {
    let (cluster, bank) = (Cluster::new(), Bank::default());
    let client = cluster.client().await;

    let first = bank.pay(order(&client), Err("timeout")).await;
    let retry = bank.pay(order(&client), receipt()).await.unwrap();

    assert_eq!(bank.charges(), 1);
    assert!(matches!(first, Err(ExecuteError::Work { in_doubt: true, .. })), "{first:?}");
    assert_eq!(retry.name(), "in_doubt");
}

#[tokio::test]
async fn a_second_attempt_is_marked_too() {
    let (cluster, bank) = (Cluster::new(), Bank::default());
    let client = cluster.client().await;
    for is_attached in [false, true] {
        let execute = || client.execute(at(&format!("order-{is_attached}")), fingerprint::bytes(b"1"));
        let refused = |_| async { Ok::<Ending<String>, ()>(Ending::TryAgain("no connection".to_owned())) };
        execute().run(refused).await.unwrap();

        let timeout = |_| async { Err::<Ending<String>, _>("timeout") };
        match is_attached {
            true => execute().cancel_with_caller().run(timeout).await.unwrap_err(),
            false => execute().run(timeout).await.unwrap_err(),
        };

        assert_eq!(bank.pay(execute(), receipt()).await.unwrap().name(), "in_doubt");
    }
    assert_eq!(bank.charges(), 0);
}

#[tokio::test]
async fn a_plain_claim_lapses_into_doubt_unless_its_holder_sets_the_mark() {
    let cluster = Cluster::new();
    let client = cluster.client().await;
    let claim = |key| ClaimRequest::new(at(key)).fingerprint(fingerprint::bytes(b"1"));
    client.claim(claim("plain")).await.unwrap();
    client.claim(claim("resumable").manual_mark()).await.unwrap();

    cluster.advance(PAST_THE_LEASE);

    // The retry's own word does not count: the first holder may have paid.
    let plain = client.claim(claim("plain").manual_mark()).await.unwrap().reply;
    assert!(matches!(plain, ClaimReply::InDoubt(_)), "{plain:?}");
    let resumable = client.claim(claim("resumable")).await.unwrap().reply;
    assert!(matches!(&resumable, ClaimReply::Granted(it) if it.takeover), "{resumable:?}");
}

#[tokio::test]
async fn a_decline_or_an_error_is_never_taken_for_a_success() {
    let (cluster, bank) = (Cluster::new(), Bank::default());
    let client = cluster.client().await;
    for (name, ending) in
        [("rejected", Ending::Rejected("no".to_owned())), ("error", Ending::Error("no".to_owned()))]
    {
        for _ in 0..2 {
            let execute = client.execute(at(name), fingerprint::bytes(b"1"));
            let executed = bank.pay(execute, Ok(ending.clone())).await.unwrap();

            assert_eq!(executed.name(), name);
            assert_eq!(executed.outcome().map(|(_, value)| value.as_str()), Some("no"));
        }
    }
    assert_eq!(bank.charges(), 2);
}

#[tokio::test]
async fn a_debit_does_not_get_the_result_of_a_credit() {
    let (cluster, bank) = (Cluster::new(), Bank::default());
    let mut config = ClientConfig::new(["unused"]);
    config.cache = Some(CacheConfig::default());
    let client = cluster.connect(config).await.unwrap();
    let pay = async |print: Print| bank.pay(client.execute(at("entry-1"), print), receipt()).await.unwrap();

    assert_eq!(pay(of(&Credit(5))).await.name(), "fresh");
    assert_eq!(pay(of(&Credit(5))).await.name(), "replayed");

    let debit = pay(of(&Debit(5))).await;
    assert!(matches!(&debit, Executed::Mismatch(it) if it.fields == ["hapax:types:rust"]), "{debit:?}");
    assert_eq!(bank.charges(), 1);
}

#[tokio::test]
async fn types_decide_only_between_claims_of_one_language() {
    let (cluster, bank) = (Cluster::new(), Bank::default());
    let client = cluster.client().await;
    let pay = async |key, print: Print| bank.pay(client.execute(at(key), print), receipt()).await.unwrap();
    let untyped = Print::from(fingerprint::json(b"5").unwrap());
    let of_go =
        Print { fields: untyped.fields.clone().with_types("go", [1; 32]).unwrap(), ..untyped.clone() };

    for (key, other) in [("untyped", untyped), ("go", of_go)] {
        pay(key, other).await;
        assert_eq!(pay(key, of(&Credit(5))).await.name(), "replayed", "{key}");
    }
}

#[test]
fn types_count_at_any_depth_and_in_no_order() {
    #[derive(Serialize)]
    #[serde(untagged)]
    enum Entry {
        Debit(Debit),
        Credit(Credit),
    }
    let entries = |debited: usize| -> HashMap<usize, Vec<Entry>> {
        let entry = |n| if n == debited { Entry::Debit(Debit(5)) } else { Entry::Credit(Credit(5)) };
        (0..20).map(|n| (n, vec![entry(n)])).collect()
    };

    assert_eq!(of(&entries(3)), of(&entries(3)));
    assert_eq!(of(&entries(3)).fingerprint, of(&entries(4)).fingerprint);
    assert_ne!(of(&entries(3)).fields.types(), of(&entries(4)).fields.types());
    assert_eq!(of(&json!({"amount": [5.5]})).fields.types(), None);
}

#[test]
fn a_request_that_a_lookup_has_missed_is_refused() {
    let order = json!({"amount": 5});
    assert_eq!(fingerprint::of(&order["ammount"]).map_err(|it| it.field), Err("body"));
    assert_eq!(fingerprint::of(&order.get("ammount")).map_err(|it| it.field), Err("body"));
}

#[tokio::test]
async fn an_order_without_its_id_is_refused_before_the_work() {
    let (cluster, bank) = (Cluster::new(), Bank::default());
    let client = cluster.client().await;
    let key = format!("m1:{}", json!({"amount": 5})["id"]);

    let paid = bank.pay(client.execute(at(&key), of(&5)), receipt()).await;

    assert!(matches!(&paid, Err(ExecuteError::Claim(it)) if it.field() == Some("key")), "{paid:?}");
    assert_eq!(bank.charges(), 0);
}
