//! The layer's shop for the matrix of failures: `PROGRAM faulty-shop`. `src/sdk/README.md` says what a faulty shop does.
//!
//! With `HAPAX_CLUSTER` it has the layer. Without it, this is the unprotected backend of a gateway.

use crate::http;
use anyhow::{Context as _, Result, bail, ensure};
use axum::Router;
use axum::body::Body;
use axum::extract::{Path, Request};
use axum::http::{StatusCode, header::CONTENT_TYPE};
use axum::middleware::{Next, from_fn};
use axum::response::{IntoResponse as _, Response};
use axum::routing::{get, post};
use futures_util::stream::{StreamExt as _, iter, once};
use hapax_client::layer::{IdempotencyLayer, caller};
use hapax_client::{Client, ClientConfig};
use serde_json::{Value, json};
use std::env::var;
use std::process::ExitCode;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};

const PLACES: [&str; 7] = ["before", "after", "commit", "hook", "stream-before", "stream-after", "answered"];
const CALL_TIMEOUT: Duration = Duration::from_secs(90);
const HANDLER_TIMEOUT: Duration = Duration::from_secs(1);

/// A failure to which the application gives a status.
#[derive(Debug)]
struct Refused(StatusCode);

/// One request.
#[derive(Clone)]
struct Order {
    name: String,
}

/// Serves until SIGTERM.
pub fn main() -> ExitCode {
    let served = tokio::runtime::Runtime::new().context("no runtime").and_then(|it| it.block_on(serve()));
    served.inspect_err(|error| eprintln!("{error:#}")).map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
}

async fn serve() -> Result<()> {
    let mut orders = Router::new()
        .route("/orders", post(place_order))
        .route("/timed/orders", post(place_timed_order))
        .route("/streamed/orders", post(stream_order));

    let client = var("HAPAX_CLUSTER")
        .ok()
        .map(|nodes| Client::connect_later(ClientConfig::from_list(&nodes)))
        .transpose()?;
    if let Some(client) = &client {
        let tenant = var("HAPAX_TENANT")?;
        let layer = IdempotencyLayer::new(client.clone(), "http").caller(move |_| caller::one(&tenant));
        orders = orders.route_layer(layer);
    }

    // To a gateway, its backend has no outside.
    let places: Vec<&str> = PLACES.into_iter().filter(|it| client.is_some() || *it != "hook").collect();
    let routes = orders
        .route_layer(from_fn(hook))
        .route("/places", get(async move || json!(places).to_string()))
        .route("/rows/{order}", get(rows));
    let mut terminated = signal(SignalKind::terminate())?;
    let listener = TcpListener::bind(format!("127.0.0.1:{}", var("PORT")?)).await?;
    axum::serve(listener, routes)
        .with_graceful_shutdown(async move { terminated.recv().await.unwrap_or(()) })
        .await?;
    if let Some(client) = client {
        client.drain(CALL_TIMEOUT).await;
    }
    Ok(())
}

async fn place_order(request: Request) -> Response {
    let order = Order::of(&request);
    let placing = async {
        order.at("before").await?;
        order.charge().await?;
        order.at("after").await?;
        order.commit(order.at("commit").await?["violate"] == true).await
    };
    let placed = placing.await;

    if placed.is_ok() {
        tokio::spawn(async move { order.at("answered").await });
    }
    respond(placed.map(|()| (StatusCode::CREATED, "paid").into_response()))
}

/// The work goes on after its timeout, as work on another thread does.
async fn place_timed_order(request: Request) -> Response {
    match tokio::time::timeout(HANDLER_TIMEOUT, tokio::spawn(place_order(request))).await {
        Ok(placed) => placed.expect("the handler crashes"),
        Err(_) => StatusCode::SERVICE_UNAVAILABLE.into_response(),
    }
}

async fn stream_order(request: Request) -> Response {
    let order = Order::of(&request);
    let paying = once(async move {
        order.at("stream-before").await?;
        order.charge().await?;
        order.at("stream-after").await?;
        order.commit(false).await.map(|()| "data: paid\n\n")
    });
    let events = iter([Ok("data: start\n\n")]).chain(paying);
    ([(CONTENT_TYPE, "text/event-stream")], Body::from_stream(events)).into_response()
}

async fn hook(request: Request, next: Next) -> Response {
    let order = Order::of(&request);
    let response = next.run(request).await;
    let is_paid = response.status() == StatusCode::CREATED;
    respond(if is_paid { order.at("hook").await.map(|_| response) } else { Ok(response) })
}

async fn rows(Path(order): Path<String>) -> String {
    let rows = async { http::get_over(None, &address_of("SCRIPT")?, &format!("/rows/{order}")).await };
    rows.await.expect("the script answers").1
}

/// The application's error handler.
fn respond(result: Result<Response>) -> Response {
    let result = result.or_else(|error| error.downcast().map(|Refused(status)| status.into_response()));
    result.expect("the handler crashes")
}

impl Order {
    fn of(request: &Request) -> Self {
        let name = request.headers().get("x-order").and_then(|it| it.to_str().ok()).unwrap_or_default();
        Self { name: name.to_owned() }
    }

    /// Obeys the script, and returns its instruction.
    async fn at(&self, place: &str) -> Result<Value> {
        let instruction = call("SCRIPT", "/at", json!({"order": self.name, "place": place})).await?;
        if let Some(status) = instruction["status"].as_u64() {
            bail!(Refused(StatusCode::from_u16(status.try_into()?)?));
        }
        ensure!(instruction["raise"] != true, "as the script says");
        Ok(instruction)
    }

    async fn charge(&self) -> Result<()> {
        call("BANK", "/charges", json!({"order": self.name})).await?;
        call("SCRIPT", "/insert", json!({"order": self.name})).await.map(drop)
    }

    async fn commit(&self, violate: bool) -> Result<()> {
        call("SCRIPT", "/commit", json!({"order": self.name, "violate": violate})).await.map(drop)
    }
}

async fn call(server: &str, path: &str, body: Value) -> Result<Value> {
    let answered = http::post(&address_of(server)?, path, &body.to_string(), CALL_TIMEOUT).await?;
    ensure!(answered.status < 300, "{path}: {}", answered.text);
    Ok(answered.body)
}

fn address_of(variable: &str) -> Result<String> {
    Ok(var(variable)?.trim_start_matches("http://").to_owned())
}

impl std::fmt::Display for Refused {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(f)
    }
}
