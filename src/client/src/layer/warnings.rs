//! Warnings about the settings of a layer. A process logs each once.

use super::Settings;
use std::sync::Once;

pub(super) fn log(settings: &Settings) {
    static NOT_CHOSEN: Once = Once::new();
    static UNVERIFIED: Once = Once::new();
    let operation = settings.operation.as_str();

    if settings.route.outcomes.strict.is_none() {
        NOT_CHOSEN.call_once(|| {
            tracing::warn!(
                operation,
                "`strict` is not set: a request that gets 404, 409, 429 or a quick 503 after its effect runs again. \
                 Set `strict` to true, or to false to keep this"
            );
        });
    }
    if settings.route.webhook.is_some() && settings.recovery.is_some() && settings.verify.is_none() {
        UNVERIFIED.call_once(|| {
            tracing::warn!(
                operation,
                "a webhook has `recover` without `verify`: a forged delivery can make it release a key"
            );
        });
    }
}

pub(super) fn log_grpc() {
    static PASSED: Once = Once::new();
    PASSED.call_once(|| tracing::warn!("gRPC calls pass unprotected: use `execute` in their handlers"));
}
