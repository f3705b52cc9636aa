//! What the drills send: charges over the HTTP API, and requests through a gateway.

use crate::gateway_backends::exchange;
use anyhow::{Context as _, Result, ensure};
use axum::Router;
use hapax_tests::ports::Ports;
use hapax_tests::{Gateway, TestCluster, http};
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval};

const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// Each worker of a load begins a round at most this often.
const ROUND_INTERVAL: Duration = Duration::from_millis(200);
const WORKERS: u32 = 4;

/// Gives the pair of most calls its labels from the start.
pub(super) const NAMED: &str = "[metrics]\nnamed = [\"acme:payments.charge\"]";

/// A key of the operation `payments.charge`, and the node's API that is asked about it.
pub(super) struct Charge {
    api: String,
    tenant: &'static str,
    key: String,
}

impl Charge {
    pub(super) fn new(cluster: &TestCluster, tenant: &'static str, key: &str) -> Self {
        Self { api: cluster.api_addr(0), tenant, key: key.to_owned() }
    }

    fn addressed(&self, mut body: Value) -> Value {
        body["tenant"] = json!(self.tenant);
        body["operation"] = json!("payments.charge");
        body["key"] = json!(self.key);
        body
    }

    /// Sends a verb, which must get this reply.
    pub(super) async fn call(&self, verb: &str, body: Value, reply: &str) -> Result<Value> {
        let (path, body) = (format!("/v1/{verb}"), self.addressed(body).to_string());
        let answer = http::post(&self.api, &path, &body, CALL_TIMEOUT).await?;
        ensure!(answer.body["reply"] == reply, "{verb} {body}: {}", answer.text);
        Ok(answer.body)
    }

    /// Claims it, which must get this reply. Returns the token of a grant.
    async fn claim(&self, reply: &str) -> Result<Value> {
        let body = json!({"request": {"order": self.key}, "value": "12.34EUR"});
        Ok(self.call("claim", body, reply).await?["token"].take())
    }

    /// Runs it, and retries it.
    async fn run_and_retry(&self) -> Result<()> {
        let token = self.claim("granted").await?;
        self.call("complete", json!({"token": token, "result": "paid"}), "completed").await?;
        self.claim("replayed").await.map(drop)
    }

    /// Claims it and sets the mark, as a holder that then stalls for longer than its lease. Returns the token.
    pub(super) async fn leave_in_doubt(&self) -> Result<Value> {
        // A renewal never shortens a lease.
        let claim = json!({"request": {"order": self.key}, "lease_ms": 5000});
        let token = self.call("claim", claim, "granted").await?["token"].take();
        let mark = json!({"token": token, "seq": 1, "mark": true, "lease_ms": 1000});
        self.call("renew", mark, "renewed").await?;
        Ok(token)
    }
}

/// Calls that continue until this is dropped. They may fail: the drills cause that.
pub(super) struct Load {
    _workers: JoinSet<()>,
}

impl Load {
    /// Charges of the tenant `acme`, each retried once.
    pub(super) fn charges(cluster: &TestCluster) -> Self {
        let api = cluster.api_addr(0);
        Self::start(move |key| {
            let charge = Charge { api: api.clone(), tenant: "acme", key };
            async move { charge.run_and_retry().await }
        })
    }

    /// A client of the tenant `acme` that sends all its requests with one key.
    pub(super) fn constant_key(cluster: &TestCluster) -> Self {
        let (api, charge) = (cluster.api_addr(0), Charge::new(cluster, "acme", "the-only-key"));
        Self::start(move |round| {
            let claim =
                |n| charge.addressed(json!({"verb": "claim", "request": {"order": round, "item": n}}));
            let (api, batch) = (api.clone(), json!({"calls": (0..25).map(claim).collect::<Vec<_>>()}));
            async move { http::post(&api, "/v1/batch", &batch.to_string(), CALL_TIMEOUT).await.map(drop) }
        })
    }

    /// What a migration adds: duplicates of a middleware and of a charge for the tenant `trial`, and late revisions of `acme`.
    pub(super) fn adoption(cluster: &TestCluster) -> Self {
        let api = cluster.api_addr(0);
        Self::start(move |key| {
            let entity = Charge { api: api.clone(), tenant: "acme", key: format!("entity-{key}") };
            let http = json!({"method": "POST", "host": "shop", "target": "/charges", "body": ""});
            let observed = Charge { api: api.clone(), tenant: "trial", key: format!("observed-{key}") };
            let request = Charge { api: api.clone(), tenant: "trial", key }.addressed(json!({"http": http}));
            async move {
                for _ in 0..2 {
                    http::post(&entity.api, "/v1/http/claim", &request.to_string(), CALL_TIMEOUT).await?;
                }
                let token = observed.claim("granted").await?;
                observed.call("complete", json!({"token": token, "result": "paid"}), "completed").await?;
                observed.claim("granted").await?;
                let claim = |revision: u64| json!({"request": {}, "revision": revision});
                let token = entity.call("claim", claim(7), "granted").await?["token"].take();
                entity.call("complete", json!({"token": token, "result": "done"}), "completed").await?;
                entity.call("claim", claim(6), "superseded").await.map(drop)
            }
        })
    }

    /// Requests with new keys to a path of a gateway.
    pub(super) fn requests(gateway: &Gateway, path: &'static str) -> Self {
        let at = gateway.at().to_owned();
        Self::start(move |key| {
            let head = format!("POST {path} HTTP/1.1\r\nhost: shop\r\nconnection: close\r\n");
            let (at, request) =
                (at.clone(), format!("{head}idempotency-key: {key}\r\ncontent-length: 0\r\n\r\n"));
            async move { exchange(&at, &request).await.map(drop) }
        })
    }

    /// Runs `round` again and again, each time with a new name.
    fn start<F>(round: impl Fn(String) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Result<()>> + Send,
    {
        let (round, mut workers) = (Arc::new(round), JoinSet::new());
        for worker in 0..WORKERS {
            let round = Arc::clone(&round);
            workers.spawn(async move {
                let mut pace = interval(ROUND_INTERVAL);
                pace.set_missed_tick_behavior(MissedTickBehavior::Delay);
                for n in 0..u64::MAX {
                    pace.tick().await;
                    let _may_fail = round(format!("order-{worker}-{n}")).await;
                }
            });
        }
        Self { _workers: workers }
    }
}

/// A gateway that protects `POST /charges`, and `POST /refunds` while the cluster answers; and its backend.
pub(super) struct Shop {
    pub(super) gateway: Gateway,
    /// The address of the gateway's metrics.
    pub(super) metrics: String,
    _backend: JoinSet<std::io::Result<()>>,
    _ports: Ports,
}

impl Shop {
    pub(super) async fn start(cluster: &TestCluster) -> Result<Self> {
        let (listener, ports) = (TcpListener::bind("127.0.0.1:0").await?, Ports::take()?);
        let config = format!(
            "backend = \"http://{}\"\ncluster = \"{}\"\ncaller = \"one\"\n[[route]]\nmatch = \"POST /charges\"\n\
             operation = \"payments.charge\"\n[[route]]\nmatch = \"POST /refunds\"\nunavailable = \"pass\"\n",
            listener.local_addr()?,
            cluster.seeds()
        );
        let mut backend = JoinSet::new();
        backend.spawn(async move { axum::serve(listener, Router::new().fallback(async || "receipt")).await });
        let [listen, metrics] = [0, 1].map(|n| format!("127.0.0.1:{}", ports.base() + n));
        let dir = cluster.path("gateway");
        let gateway = Gateway::start(cluster.program(), &dir, listen, metrics.clone(), &config).await;
        Ok(Self { gateway: gateway.context("the gateway")?, metrics, _backend: backend, _ports: ports })
    }
}
