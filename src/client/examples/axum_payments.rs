//! A payment service over HTTP that charges each order once, using the request header `Idempotency-Key`.
//!
//! Run against `cargo run --profile quick -- dev`:
//! `cargo run -p hapax-client --features tower --example axum_payments`, and send the request that it prints twice.

use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use axum::routing::post;
use hapax_client::layer::{IdempotencyLayer, caller};
use hapax_client::{Client, ClientConfig};
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// The service. Its first statement and `route_layer` are all it needs for idempotency.
pub(crate) fn service(client: Client, bank: Arc<Bank>) -> Router {
    let once = IdempotencyLayer::new(client, "payments.charge")
        .caller(|request| caller::header(request, "demo", "x-merchant"));
    Router::new().route("/charges", post(charge)).route_layer(once).with_state(bank)
}

async fn charge(State(bank): State<Arc<Bank>>, order: String) -> Response {
    match bank.charge(&order).await {
        Some(payment) => (StatusCode::CREATED, format!("payment {payment} for {order}\n")).into_response(),
        // Nothing was charged, so the retry may run.
        None => (StatusCode::SERVICE_UNAVAILABLE, [("hapax-outcome", "release")], "the bank is closed\n")
            .into_response(),
    }
}

/// The payment processor, which is not idempotent.
#[derive(Default)]
pub(crate) struct Bank {
    pub(crate) is_closed: AtomicBool,
    /// All charges, in order.
    pub(crate) ledger: Mutex<Vec<String>>,
}

impl Bank {
    /// Charges on every call, and takes some time to return the payment's number.
    async fn charge(&self, order: &str) -> Option<usize> {
        if self.is_closed.load(Ordering::Relaxed) {
            return None;
        }
        let payment = {
            let mut ledger = self.ledger.lock();
            ledger.push(order.to_owned());
            ledger.len()
        };
        tokio::time::sleep(Duration::from_millis(100)).await;
        Some(payment)
    }
}

#[tokio::main]
#[allow(clippy::print_stdout, reason = "an example shows what happens")]
async fn main() -> anyhow::Result<()> {
    let nodes = "127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403";
    let nodes = std::env::var("HAPAX_CLUSTER").unwrap_or_else(|_| nodes.to_owned());
    let client = Client::connect(ClientConfig::from_list(&nodes)).await?;
    let listener = tokio::net::TcpListener::bind("127.0.0.1:8080").await?;
    println!(
        "curl -i localhost:8080/charges -H 'X-Merchant: m1' -H 'Idempotency-Key: 019b8d6e-5c40-7a31-9f0c-2a6d41e8b753' -d 'order 991'"
    );
    Ok(axum::serve(listener, service(client, Arc::default())).await?)
}
