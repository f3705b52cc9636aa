//! The flow of an order, with a step of each kind that the node tells apart.

use super::ledger::Effect;
use super::providers::{KEYS_KEPT_MS, ON_ITS_WAY_MS, Providers};
use hapax_client::flow::{Failure, Run};
use std::time::Duration;

/// The margin is for a begin that is sent again until its timeout, and for the lease in which its call may start.
const WINDOW: Duration = Duration::from_millis(KEYS_KEPT_MS - 9_000);
const LOOKUP_AFTER: Duration = Duration::from_millis(2 * ON_ITS_WAY_MS);

/// Returns the receipts of its effects. The other version has renamed a step.
pub(super) async fn pay(
    mut run: Run,
    providers: Providers,
    is_other_version: bool,
) -> Result<Vec<u64>, Failure> {
    let providers = &providers;
    run.read("quote", || async { Ok(providers.quote()) }).await?;
    let charge = run.step("charge", |key| providers.call(Effect::Charge, key)).repeat_within(WINDOW).await?;

    let ship =
        run.step(if is_other_version { "send" } else { "ship" }, |key| providers.call(Effect::Shipment, key));
    let delivery =
        match ship.lookup(LOOKUP_AFTER, |_| async { Ok(providers.look_up(Effect::Shipment)) }).await {
            Ok(receipt) => receipt,
            // It is careless: only the node keeps this from running beside a shipment whose answer was lost.
            Err(_) => run.step("pickup", |key| providers.call(Effect::Pickup, key)).await?,
        };

    let mail = run.step("mail", |key| providers.call(Effect::Mail, key)).await?;
    Ok(vec![charge, delivery, mail])
}

/// The effect of the step with this name.
pub(super) fn effect_of(step: &str) -> Option<Effect> {
    match step {
        "charge" => Some(Effect::Charge),
        "ship" | "send" => Some(Effect::Shipment),
        "pickup" => Some(Effect::Pickup),
        "mail" => Some(Effect::Mail),
        _ => None,
    }
}
