//! The page of a node: `/`, which holds no data and is served to anyone, and `/state.json`, which needs the role monitor.
//!
//! Contract: the browser may run the page's one script and one style sheet, and fetch from this node; nothing else. Each
//! answer ends its connection. A browser would keep it, hold a slot that probes need, and lose a request when its time is over.

use super::serve::Sender;
use super::{Health, Shared, refuse};
use crate::telemetry::page::STATUS;
use axum::extract::{Extension, State};
use axum::http::{HeaderName, StatusCode, header};
use axum::response::{IntoResponse, Response};

/// The path of the state.
pub(super) const STATE_PATH: &str = "/state.json";

const HEADERS: [(HeaderName, &str); 4] = [
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (header::CACHE_CONTROL, "no-store"),
    (header::REFERRER_POLICY, "no-referrer"),
    (header::CONNECTION, "close"),
];

pub(super) async fn show_page() -> Response {
    let own = [
        (header::CONTENT_TYPE, "text/html; charset=utf-8"),
        (header::CONTENT_SECURITY_POLICY, &STATUS.policy),
    ];
    (HEADERS, own, STATUS.html.as_str()).into_response()
}

pub(super) async fn show_state<H: Health>(
    State(shared): State<Shared<H>>,
    Extension(sender): Extension<Sender>,
) -> Response {
    let response = match sender.0 {
        Err(refusal) => refuse(&refusal),
        Ok(_) => match shared.health.state().await {
            Ok(json) => ([(header::CONTENT_TYPE, "application/json")], json.into_bytes()).into_response(),
            Err(why) => (StatusCode::SERVICE_UNAVAILABLE, format!("{why}\n")).into_response(),
        },
    };
    let policy = [(header::CONTENT_SECURITY_POLICY, "default-src 'none'; frame-ancestors 'none'")];
    (HEADERS, policy, response).into_response()
}
