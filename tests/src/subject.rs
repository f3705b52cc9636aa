//! The layer as a subject of `src/sdk/http-cases.json`: `PROGRAM subject`. `src/sdk/README.md` says what a subject does.
//!
//! With `HAPAX_CLUSTER` each route has its layer. Without it, this is the unprotected backend of a gateway.

use anyhow::{Context as _, Result, bail};
use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Response};
use axum::routing::any;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use bytes::Bytes;
use futures_util::stream::{StreamExt as _, iter, try_unfold};
use hapax_client::layer::{
    BoxError, FirstSentFrom, IdempotencyLayer, KeyFrom, OnFailure, Outcome, Webhook, caller,
};
use hapax_client::{Client, ClientConfig, Execution, Finding};
use serde::Deserialize;
use serde_json::{Value, json};
use std::env::var;
use std::process::ExitCode;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

/// What the script asks of a handler.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Instruction {
    raise: Option<String>,
    status: Option<u16>,
    headers: Vec<(String, String)>,
    body: String,
    more: bool,
    mark: bool,
    checkpoint: bool,
}

/// Serves the routes of the table in the second argument until it is killed.
pub fn main() -> ExitCode {
    let served = tokio::runtime::Runtime::new().context("no runtime").and_then(|it| it.block_on(serve()));
    eprintln!("the subject ended: {served:?}");
    ExitCode::FAILURE
}

async fn serve() -> Result<()> {
    let table: Value = serde_json::from_slice(&std::fs::read(std::env::args().nth(2).context("no table")?)?)?;
    let mut router = Router::new();
    if let Ok(nodes) = var("HAPAX_CLUSTER") {
        let client = Client::connect(ClientConfig::from_list(&nodes)).await?;
        for (path, options) in table["routes"].as_object().context("no routes")? {
            router = router.route(path, any(handle).layer(layer(&client, path, options)?));
        }
    } else {
        router = router.fallback(handle);
    }
    Ok(axum::serve(TcpListener::bind(format!("127.0.0.1:{}", var("PORT")?)).await?, router).await?)
}

fn layer(client: &Client, path: &str, options: &Value) -> Result<IdempotencyLayer> {
    let mut layer = IdempotencyLayer::new(client.clone(), "http");
    for (name, value) in options.as_object().context("no options")? {
        let text = value.as_str().unwrap_or_default();
        let list = value.as_array().into_iter().flatten().filter_map(Value::as_str);
        let headers = list.clone().filter_map(|name| name.parse::<HeaderName>().ok());
        let span = Duration::from_millis(value.as_u64().unwrap_or_default());
        layer = match name.as_str() {
            "caller" | "on_failure" => layer,
            "keep_body" => layer.keep_body(),
            "secret" => layer.secret(text),
            "verified_by_proxy" => layer.verified_by_proxy(),
            "strict" => layer.strict(*value == true),
            "any_path" => layer.any_path(),
            "wait_ms" => layer.wait(span),
            "request_bytes" => layer.request_bytes(serde_json::from_value(value.clone())?),
            "verify" => {
                layer.verify(|request, _| request.headers.get("x-signature").is_some_and(|it| it == "good"))
            }
            "refusal" => layer.refusal(|problem| {
                let body = Bytes::from(json!({"code": problem["reply"]}).to_string());
                Response::builder().header("content-type", "application/json").body(body).expect("a response")
            }),
            "operation" => layer.operation(text),
            "methods" => layer.methods(list.filter_map(|name| name.parse().ok())),
            "required" => layer.optional_key(),
            "unavailable" => layer.pass_when_unavailable(),
            "warn" => layer.warn(),
            "only" => layer.only(list),
            "ignore" => layer.ignore(list),
            "fingerprint_headers" => headers.fold(layer, IdempotencyLayer::fingerprint_header),
            "keep_headers" => headers.fold(layer, IdempotencyLayer::keep_header),
            "drop_headers" => headers.fold(layer, IdempotencyLayer::drop_header),
            "recover_after_ms" => layer.recover(span, |request, _| recover(request)),
            "outcomes" => {
                value.as_object().into_iter().flatten().try_fold(layer, |layer, (status, name)| {
                    let outcome = name.as_str().and_then(Outcome::by_name).context("no outcome")?;
                    anyhow::Ok(layer.outcome(status.parse()?, outcome))
                })?
            }
            "key_from" => {
                let parts = list.chain(value.as_str()).map(|place| key_from(path, place));
                layer.key_from(KeyFrom::all(parts.collect::<Result<Vec<_>>>()?))
            }
            "first_sent_from" => layer.first_sent_from(match (text, text.strip_prefix("header:")) {
                ("key", _) => FirstSentFrom::key(),
                (_, Some(name)) => FirstSentFrom::header(name.parse()?),
                _ => FirstSentFrom::default(),
            }),
            "webhook" => {
                let sender = match text {
                    "stripe" => Webhook::Stripe,
                    "github" => Webhook::GitHub,
                    "shopify" => Webhook::Shopify,
                    "adyen" => Webhook::Adyen,
                    "twilio" => Webhook::Twilio,
                    "svix" => Webhook::Svix,
                    _ => Webhook::Standard,
                };
                let retries = options["on_failure"] == "retry";
                layer.webhook(sender, if retries { OnFailure::Retry } else { OnFailure::InDoubt })
            }
            _ => bail!("{name} is no option"),
        };
    }
    let (tenant, is_one) = (var("HAPAX_TENANT")?, options["caller"] == "one");
    Ok(layer.caller(
        move |it| if is_one { caller::one(&tenant) } else { caller::header(it, &tenant, "x-caller") },
    ))
}

fn key_from(path: &str, place: &str) -> Result<KeyFrom> {
    Ok(match place.split_once(':').context("no source")? {
        ("header", name) => KeyFrom::header(name.parse()?),
        ("json", pointer) => KeyFrom::json(pointer),
        ("form", name) => KeyFrom::form(name),
        (_, name) => KeyFrom::path(path, name),
    })
}

async fn handle(request: Request) -> Response<Body> {
    obey(request).await.expect("the handler crashes")
}

async fn obey(request: Request) -> Result<Response<Body>> {
    let (parts, body) = request.into_parts();
    let mut seen = seen(&parts.headers, &to_bytes(body, usize::MAX).await?);
    if let Some(run) = parts.extensions.get::<Execution>() {
        seen["token"] = run.token().to_string().into();
    }
    let first = ask("handle", seen.clone()).await?;
    match parts.extensions.get::<Execution>() {
        Some(run) if first.mark => run.mark().await?,
        Some(run) if first.checkpoint => run.checkpoint("charged").await?,
        _ => {}
    }
    if first.raise.is_some() {
        return Ok(Response::builder().status(500).header("hapax-outcome", "release").body(Body::empty())?);
    }
    if !first.more {
        return Ok(first.response()?.map(Body::from));
    }
    let rest = try_unfold(Some(seen), async |seen| {
        let Some(seen) = seen else { return anyhow::Ok(None) };
        let next = ask("more", seen.clone()).await?;
        Ok(Some((Bytes::from(BASE64_STANDARD.decode(next.body)?), next.more.then_some(seen))))
    });
    Ok(first.response()?.map(|first| Body::from_stream(iter([Ok(first)]).chain(rest))))
}

async fn recover(request: Request<Bytes>) -> Result<Finding<Response<Bytes>>, BoxError> {
    Ok(match ask("recover", seen(request.headers(), request.body())).await? {
        Instruction { raise: Some(_), .. } => Finding::NothingHappened,
        Instruction { status: None, .. } => Finding::Unknown,
        found => Finding::Success(found.response()?),
    })
}

fn seen(headers: &HeaderMap, body: &[u8]) -> Value {
    let text = |name| headers.get(name).and_then(|value: &HeaderValue| value.to_str().ok());
    json!({
        "step": text("x-step"),
        "body_sha256": hapax_client::fingerprint::bytes(body).digest.map(|byte| format!("{byte:02x}")).concat(),
        "token": text("hapax-token"),
        "accept_encoding": text("accept-encoding"),
    })
}

/// The script's next instruction; an error if that is to crash.
async fn ask(path: &str, seen: Value) -> Result<Instruction> {
    let mut script = TcpStream::connect(var("SCRIPT")?.trim_start_matches("http://")).await?;
    let (body, mut answer) = (seen.to_string(), String::new());
    let request = format!("POST /{path} HTTP/1.0\r\ncontent-length: {}\r\n\r\n{body}", body.len());
    script.write_all(request.as_bytes()).await?;
    script.read_to_string(&mut answer).await?;
    let instruction: Instruction = serde_json::from_str(answer.split_once("\r\n\r\n").context("no body")?.1)?;
    if instruction.raise.as_deref() == Some("crash") {
        bail!("as the script says");
    }
    Ok(instruction)
}

impl Instruction {
    fn response(&self) -> Result<Response<Bytes>> {
        let mut response = Response::builder().status(self.status.context("no status")?);
        for (name, value) in &self.headers {
            response = response.header(name, value);
        }
        Ok(response.body(BASE64_STANDARD.decode(&self.body)?.into())?)
    }
}
