//! Flows against the cluster for tests: crashes, freezes, workers, limits, and the one-step form.

use futures_util::FutureExt as _;
use hapax_client::flow::{Failure, Flow, FlowError, Run, StepKey};
use hapax_client::testing::{Cluster, crash_everywhere};
use hapax_client::{Address, Ask, Client, Ending, Executed, Finding, GetReply, Outcome, OutcomeClass};
use hapax_client::{
    Operation, Reason, Reply, Request, Revision, StateKind, Tenant, View, address, fingerprint,
};
use hapax_core::StepName;
use hapax_core::flow::FlowVerdict;
use hapax_core::request::{GetAsk, ResolveAsk};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, Semaphore};

const HOUR: Duration = Duration::from_hours(1);
const LEASE: Duration = Duration::from_secs(31);

pub(crate) fn order(key: &str) -> Address {
    address("acme", "pay", key).expect("a valid address")
}

pub(crate) async fn record(client: &Client, address: &Address) -> View {
    let get = GetAsk { address: address.clone(), fingerprint: None, wait_ms: 0, stale: false };
    let GetReply::State(view) = client.get(get).await.expect("answered").reply;
    *view
}

/// Gives a step this result, or releases it.
pub(crate) async fn verdict(client: &Client, address: &Address, step: &str, result: Option<&str>) {
    let outcome = |text: &str| Outcome {
        class: OutcomeClass::Success,
        result: text.into(),
        metadata: Default::default(),
    };
    let resolve = ResolveAsk {
        address: address.clone(),
        token: record(client, address).await.token,
        outcome: result.map(outcome),
        retention_ms: None,
        reason: Reason::cut("a test"),
    };
    let ask = Ask::ResolveFlow(Box::new(FlowVerdict { resolve, step: StepName::new(step).ok() }));
    assert_eq!(client.call(Request { not_after: None, ask }).await.expect("answered").reply, Reply::Resolved);
}

/// Waits in the paused time of the test.
async fn until_completed(client: &Client, address: &Address) {
    let completed = async {
        while record(client, address).await.state != StateKind::Completed {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(20), completed).await.expect("a worker finishes it");
}

/// The providers of a flow with each kind of step but a transaction.
#[derive(Default)]
struct Shop {
    charges: Mutex<BTreeSet<StepKey>>,
    parcels: Mutex<Vec<StepKey>>,
    mails: Mutex<u32>,
    /// An effect between steps.
    strays: Mutex<u32>,
    /// The first attempt that reaches this place freezes there.
    freezes_at: Mutex<Option<String>>,
    frozen: Notify,
    woken: Notify,
}

impl Shop {
    fn open(client: &Client) -> (Arc<Self>, Flow<u64, u64>) {
        let shop = Arc::<Self>::default();
        let shared = Arc::clone(&shop);
        let flow = client.flow("acme", "pay", move |run, cents| Arc::clone(&shared).pay(run, cents));
        (shop, flow.expect("valid names"))
    }

    async fn pay(self: Arc<Self>, mut run: Run, cents: u64) -> Result<u64, Failure> {
        let shop = &*self;
        let charge = |key| shop.effect("psp", move || shop.charges.lock().insert(key));
        run.step("psp", charge).repeat_within(HOUR).await?;
        *shop.strays.lock() += 1;
        shop.pass("between").await;
        let price = run.read("price", || async { Ok(cents) }).await?;

        let find = |key| async move {
            Ok(if shop.parcels.lock().contains(&key) {
                Finding::Success(())
            } else {
                Finding::NothingHappened
            })
        };
        run.step("ship", |key| shop.effect("ship", move || shop.parcels.lock().push(key)))
            .lookup(HOUR, find)
            .await?;
        run.step("mail", |_| shop.effect("mail", || *shop.mails.lock() += 1)).await?;
        shop.pass("end").await;
        Ok(price)
    }

    async fn effect<T>(&self, name: &str, effect: impl FnOnce() -> T) -> Result<(), Failure> {
        self.pass(&format!("before {name}")).await;
        effect();
        self.pass(&format!("after {name}")).await;
        Ok(())
    }

    async fn pass(&self, place: &str) {
        if self.freezes_at.lock().take_if(|it| it == place).is_some() {
            self.frozen.notify_one();
            self.woken.notified().await;
        }
    }

    fn effects(&self) -> [usize; 3] {
        [self.charges.lock().len(), self.parcels.lock().len(), *self.mails.lock() as usize]
    }

    /// Starts the flow, and returns once it has frozen.
    async fn freeze(
        &self,
        flow: &Flow<u64, u64>,
        place: &str,
    ) -> tokio::task::JoinHandle<Result<u64, FlowError>> {
        *self.freezes_at.lock() = Some(place.to_owned());
        let call = tokio::spawn(flow.execute("k", &5).into_future());
        self.frozen.notified().await;
        call
    }
}

#[tokio::test]
async fn a_crash_at_each_place_repeats_no_effect() {
    let (shop, flow) = Shop::open(&Cluster::new().client().await);
    let orders = Mutex::new(0);
    let call = async || {
        *orders.lock() += 1;
        let key = orders.lock().to_string();
        drop(flow.execute(key, &5).await);
    };
    let crashes =
        crash_everywhere(&flow, call, async || assert_eq!(shop.effects(), [*orders.lock(); 3])).await;

    let in_doubt: Vec<_> =
        crashes.iter().filter(|it| it.step_in_doubt.is_some()).map(|it| &it.place).collect();
    assert_eq!(in_doubt, ["before mail", "after mail", "before the flow is recorded as ended"]);
    assert_eq!(crashes.len(), 12);
}

#[tokio::test]
#[should_panic = "the check has failed after a crash before price is recorded as begun"]
async fn the_crash_test_finds_an_effect_between_steps() {
    let (shop, flow) = Shop::open(&Cluster::new().client().await);
    let orders = Mutex::new(0);
    let call = async || {
        *orders.lock() += 1;
        let key = orders.lock().to_string();
        drop(flow.execute(key, &5).await);
    };
    crash_everywhere(&flow, call, async || assert_eq!(*shop.strays.lock(), *orders.lock())).await;
}

/// Not before `ship`: no call may take longer than its lookup waits.
#[tokio::test(start_paused = true)]
async fn a_holder_that_wakes_after_its_successor_has_finished_does_nothing_more() {
    for place in ["before psp", "after psp", "between", "after ship", "after mail", "end"] {
        let cluster = Cluster::new();
        let client = cluster.client().await;
        let (shop, flow) = Shop::open(&client);
        let frozen = shop.freeze(&flow, place).await;
        cluster.advance(if place == "after ship" { HOUR + LEASE } else { LEASE });

        if let Err(FlowError::InDoubt { doubt, .. }) = flow.execute("k", &5).await {
            assert!(
                ["after mail", "end"].contains(&place) && doubt.step.as_deref() == Some("mail"),
                "{place}"
            );
            verdict(&client, &order("k"), "mail", Some("")).await;
        }
        assert_eq!(flow.execute("k", &5).await.unwrap(), 5, "{place}");

        shop.woken.notify_one();
        assert!(matches!(frozen.await.unwrap(), Err(FlowError::InFlight(_))), "{place}");
        assert_eq!(shop.effects(), [1; 3], "{place}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_holder_that_was_only_slow_ends_its_own_doubt() {
    let cluster = Cluster::new();
    let (shop, flow) = Shop::open(&cluster.client().await);
    let frozen = shop.freeze(&flow, "before mail").await;
    cluster.advance(LEASE);
    assert!(matches!(flow.execute("k", &5).await, Err(FlowError::InDoubt { .. })));

    shop.woken.notify_one();
    assert_eq!(frozen.await.unwrap().unwrap(), 5);
    assert_eq!(shop.effects(), [1; 3]);
}

#[tokio::test(start_paused = true)]
async fn a_worker_finishes_a_revision_below_its_tenant_and_ends_with_the_drain() {
    let cluster = Cluster::new();
    let client = cluster.client().await;
    let (shop, flow) = Shop::open(&client);
    *shop.freezes_at.lock() = Some("after psp".to_owned());
    let call = flow.execute("k", &5).tenant(&Tenant::new("acme/m-1").unwrap());
    tokio::spawn(call.revision(Revision::new(7, None).unwrap()).into_future());
    shop.frozen.notified().await;
    cluster.advance(LEASE);

    let other = cluster.client().await;
    let shared = Arc::clone(&shop);
    let same = other.flow("acme", "pay", move |run, cents| Arc::clone(&shared).pay(run, cents)).unwrap();
    let worker = tokio::spawn(same.worker());
    until_completed(&client, &address("acme/m-1", "pay", "k").unwrap()).await;
    assert_eq!(shop.effects(), [1; 3]);

    assert_eq!(other.drain(HOUR).await, 0);
    worker.await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_draining_worker_ends_its_step_and_begins_no_other() {
    let cluster = Cluster::new();
    let client = cluster.client().await;
    let (shop, flow) = Shop::open(&client);
    let frozen = shop.freeze(&flow, "between").await;
    cluster.advance(LEASE);
    shop.woken.notify_one();
    frozen.await.unwrap().unwrap_err();

    *shop.freezes_at.lock() = Some("before ship".to_owned());
    tokio::spawn(flow.worker());
    shop.frozen.notified().await;
    assert_eq!(client.drain(Duration::ZERO).await, 1);
    shop.woken.notify_one();
    assert_eq!(client.drain(HOUR).await, 0);

    assert_eq!(shop.effects(), [1, 1, 0]);
    let steps = record(&client, &order("k")).await.flow().unwrap().steps.clone();
    assert_eq!(steps.last().map(|it| (it.name.as_str(), it.status.name())), Some(("ship", "success")));
}

#[tokio::test(start_paused = true)]
async fn a_begin_that_gets_no_answer_leaves_no_doubt() {
    let cluster = Cluster::new();
    let client = cluster.client().await;
    let (shop, flow) = Shop::open(&client);
    let frozen = shop.freeze(&flow, "after ship").await;
    cluster.set_reachable(false);
    shop.woken.notify_one();
    assert!(matches!(frozen.await.unwrap(), Err(FlowError::InFlight(_))));

    cluster.set_reachable(true);
    assert_eq!(client.drain(HOUR).await, 0);
    let (_, flow) = Shop::open(&cluster.client().await);
    assert_eq!(flow.execute("k", &5).await.unwrap(), 5, "the end of ship has arrived");
}

#[tokio::test(start_paused = true)]
async fn a_step_that_is_dropped_stops_the_flow_wherever_it_is() {
    let client = Cluster::new().client().await;
    for (key, state) in [("in its begin", StateKind::Open), ("in its work", StateKind::InDoubt)] {
        let function = async |mut run: Run, key: String| {
            let step = run.step("mail", |_| std::future::pending::<Result<(), Failure>>()).into_future();
            match key.as_str() {
                "in its begin" => assert!(step.now_or_never().is_none()),
                _ => assert!(tokio::time::timeout(Duration::from_secs(1), step).await.is_err()),
            }
            drop(run.step::<(), _>("fallback", |_| async { unreachable!("beside the mail") }).await);
            Ok(())
        };
        client.flow("acme", "pay", function).unwrap().execute(key, &key.to_owned()).await.unwrap_err();
        assert_eq!(record(&client, &order(key)).await.state, state, "{key}");
    }
}

#[tokio::test]
async fn a_panic_between_steps_reaches_the_caller_and_leaves_no_doubt() {
    let client = Cluster::new().client().await;
    let function = async |mut run: Run, _: u32| {
        let first = run.attempt();
        let sent_by = run.step("mail", |_| async move { Ok(first) }).await?;
        assert_ne!(first, 1, "the first attempt panics");
        Ok(sent_by)
    };
    let flow = client.flow("acme", "pay", function).unwrap();
    assert!(AssertUnwindSafe(flow.execute("k", &1).into_future()).catch_unwind().await.is_err());
    assert_eq!(flow.execute("k", &1).await.unwrap(), 1);
}

#[tokio::test]
async fn a_flow_goes_on_when_its_caller_is_dropped() {
    let client = Cluster::new().client().await;
    let (shop, flow) = Shop::open(&client);
    let caller = shop.freeze(&flow, "after psp").await;
    caller.abort();
    assert!(caller.await.unwrap_err().is_cancelled());

    shop.woken.notify_one();
    assert_eq!(flow.execute("k", &5).await.unwrap(), 5);
    assert!(matches!(flow.execute("k", &6).await, Err(FlowError::Mismatch(_))));
    assert_eq!((shop.effects(), *shop.strays.lock()), ([1; 3], 1));
}

#[tokio::test]
async fn a_flow_that_is_too_long_or_too_large_is_blocked_before_a_further_effect() {
    let client = Cluster::new().client().await;
    for (steps, bytes, ran, cause) in
        [(70, 1, 64, "one more than the 64"), (3, 300 << 10, 1, "too large"), (9, 100 << 10, 3, "too large")]
    {
        let runs = Arc::new(Semaphore::new(0));
        let counted = Arc::clone(&runs);
        let function = move |mut run: Run, _: u32| {
            let runs = Arc::clone(&counted);
            async move {
                for step in 0..steps {
                    let work = |_| {
                        runs.add_permits(1);
                        async { Ok("x".repeat(bytes)) }
                    };
                    drop(run.step(&step.to_string(), work).await);
                }
                Ok(())
            }
        };
        let error =
            client.flow("acme", "pay", function).unwrap().execute(steps.to_string(), &1).await.unwrap_err();
        assert!(
            matches!(&error, FlowError::InFlight(it) if it.is_blocked && it.cause.contains(cause)),
            "{error}"
        );
        assert_eq!(runs.available_permits(), ran);
    }
}

#[tokio::test]
async fn what_no_worker_could_resume_is_refused_before_the_claim() {
    #[derive(Serialize, Deserialize)]
    struct Lossy(#[serde(skip_deserializing)] u32, String, f64);

    let client = Cluster::new().client().await;
    let flow = client.flow("acme", "pay", async |_, _: Lossy| Ok(())).unwrap();
    for (call, field) in [
        (flow.execute("k", &Lossy(1, String::new(), 0.0)), "arguments"),
        (flow.execute("k", &Lossy(0, "x".repeat(200 << 10), 0.0)), "arguments"),
        (flow.execute("k", &Lossy(0, String::new(), f64::NAN)), "arguments"),
    ] {
        assert!(matches!(call.await, Err(FlowError::Claim(error)) if error.field() == Some(field)));
    }

    let (_, flow) = Shop::open(&client);
    let elsewhere = flow.execute("k", &5).tenant(&Tenant::new("other").unwrap()).await;
    assert!(matches!(elsewhere, Err(FlowError::Claim(error)) if error.field() == Some("tenant")));
    assert_eq!(record(&client, &order("k")).await.state, StateKind::Absent);
}

#[tokio::test(start_paused = true)]
async fn a_worker_blocks_a_flow_whose_arguments_would_lose_a_member() {
    #[derive(Serialize, Deserialize)]
    struct New {
        cents: u64,
    }

    let client = Cluster::new().client().await;
    let old = async |mut run: Run, _: serde_json::Value| {
        run.step("psp", |_| async { Ok(()) }).await?;
        Err::<(), _>("it fails".into())
    };
    let arguments = serde_json::json!({"cents": 5, "currency": "JPY"});
    client.flow("acme", "pay", old).unwrap().execute("k", &arguments).await.unwrap_err();

    let new = client.flow::<_, (), _>("acme", "pay", async |_, _: New| unreachable!("without its currency"));
    assert!(tokio::time::timeout(Duration::from_secs(3), new.unwrap().worker()).await.is_err());
    let view = record(&client, &order("k")).await;
    assert!(
        view.flow().unwrap().is_blocked && view.release_reason().unwrap().contains("arguments"),
        "{view:?}"
    );
}

#[tokio::test]
async fn one_step_runs_again_with_its_key_until_its_window_ends() {
    let cluster = Cluster::new();
    let client = cluster.client().await;
    let keys = Mutex::new(Vec::new());
    let fail = async || {
        let execute = client.execute(order("k"), fingerprint::bytes(b"5")).repeat_within(HOUR);
        let work = async |run: hapax_client::Execution| {
            keys.lock().push(run.step_key());
            Err::<Ending<()>, _>("timed out")
        };
        execute.cancel_with_caller().run(work).await
    };

    // F3: a failure does not restart the window.
    for _ in 0..2 {
        fail().await.unwrap_err();
        cluster.advance(HOUR / 2);
    }
    assert!(matches!(fail().await, Ok(Executed::InDoubt(_))));

    let job = client.reconcile(Tenant::new("acme").unwrap(), Operation::new("pay").unwrap(), Duration::ZERO);
    let reconciled = job.run(async |_| Ok::<Finding<()>, String>(Finding::NothingHappened)).await.unwrap();
    assert_eq!(*keys.lock(), [reconciled.released_keys[0].step_key(); 2]);
}

#[tokio::test]
async fn reconcile_leaves_a_flow_alone() {
    let client = Cluster::new().client().await;
    let function =
        async |mut run: Run, _: u32| run.step::<(), _>("mail", |_| async { Err("timed out".into()) }).await;
    client.flow("acme", "pay", function).unwrap().execute("k", &1).await.unwrap_err();

    let job = client.reconcile(Tenant::new("acme").unwrap(), Operation::new("pay").unwrap(), Duration::ZERO);
    let reconciled = job.run::<(), String, _>(async |_| unreachable!("it knows one effect")).await.unwrap();
    assert_eq!(reconciled.unknown, 1);
}

#[tokio::test]
async fn a_verdict_whose_result_does_not_fit_can_be_given_again() {
    let client = Cluster::new().client().await;
    let function = async |mut run: Run, _: u32| {
        let receipt: String = run.step("psp", |_| async { Err("timed out".into()) }).await?;
        run.step("mail", |_| async { Ok(receipt) }).await
    };
    let flow = client.flow("acme", "pay", function).unwrap();
    flow.execute("k", &1).await.unwrap_err();

    // `--complete success` without `--result`.
    verdict(&client, &order("k"), "psp", Some("")).await;
    assert!(matches!(flow.execute("k", &1).await, Err(FlowError::InFlight(it)) if it.is_blocked));

    verdict(&client, &order("k"), "psp", Some(r#""ch_1""#)).await;
    assert_eq!(flow.execute("k", &1).await.unwrap(), "ch_1");
}

#[tokio::test(start_paused = true)]
async fn an_error_of_a_lookup_does_not_refuse_its_step() {
    let cluster = Cluster::new();
    let client = cluster.client().await;
    let function = async |mut run: Run, _: u32| {
        let charge = run.step::<(), _>("psp", |_| async { Err("timed out after the charge".into()) });
        // The provider's client makes a refusal of each 4xx.
        let find = |_| async { Err::<Finding<()>, _>(Failure::reject("403: this API key may not search")) };
        charge.lookup(Duration::from_mins(15), find).await
    };
    let flow = client.flow("acme", "pay", function).unwrap();
    flow.execute("k", &1).await.unwrap_err();

    cluster.advance(Duration::from_mins(16));
    let result = flow.execute("k", &1).await;
    assert!(matches!(result, Err(FlowError::InFlight(_))), "{result:?}");
    assert!(record(&client, &order("k")).await.flow().is_some());
}

#[tokio::test(start_paused = true)]
async fn a_new_optional_argument_does_not_block_an_unfinished_flow() {
    #[derive(Serialize, Deserialize)]
    struct Item {
        cents: u32,
    }
    #[derive(Serialize, Deserialize)]
    struct NewItem {
        cents: u32,
        coupon: Option<String>,
    }

    let client = Cluster::new().client().await;
    let old = async |mut run: Run, _: Vec<Item>| {
        run.step("psp", |_| async { Ok(()) }).await?;
        Err::<(), _>("the ledger is away".into())
    };
    client.flow("acme", "pay", old).unwrap().execute("k", &vec![Item { cents: 5 }]).await.unwrap_err();

    let new = async |mut run: Run, _: Vec<NewItem>| run.step("psp", |_| async { Ok(()) }).await;
    tokio::spawn(client.flow("acme", "pay", new).unwrap().worker());
    until_completed(&client, &order("k")).await;
}
