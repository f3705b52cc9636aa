//! Retries across a deployment that adds a field to the type of a request.

use crate::charges::charge;
use anyhow::{Result, ensure};
use hapax_client::fingerprint::of;
use hapax_client::{ClaimReply, ClaimRequest};
use hapax_tests::{Spec, TestCluster, program};
use serde::Serialize;

#[derive(Serialize)]
#[serde(rename = "Order")]
struct Before {
    id: u8,
}

#[derive(Serialize)]
#[serde(rename = "Order")]
struct After {
    id: u8,
    #[serde(skip_serializing_if = "Option::is_none")]
    coupon: Option<u8>,
}

#[derive(Serialize)]
#[serde(untagged)]
enum Payment {
    Void { id: u8 },
    Refund { id: u8, refund: Option<u8> },
    Capture { id: u8, capture: Option<u8> },
}

#[tokio::test(flavor = "multi_thread")]
async fn a_skipped_field_equals_an_absent_one_and_a_null_that_names_a_variant_does_not() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(1)).await?;
    let client = cluster.client().await?;
    let (before, refund) = (of(&Before { id: 1 })?, of(&Payment::Refund { id: 1, refund: None })?);

    let pairs = [
        (before.clone(), of(&After { id: 1, coupon: None })?, true),
        (before, of(&After { id: 1, coupon: Some(0) })?, false),
        (refund.clone(), of(&Payment::Capture { id: 1, capture: None })?, false),
        (refund, of(&Payment::Void { id: 1 })?, false),
    ];
    for (number, (one, other, is_same)) in pairs.iter().enumerate() {
        for (way, first, retry) in [("up", one, other), ("down", other, one)] {
            let claim = ClaimRequest::new(charge(&format!("{way}-{number}"))?);
            client.claim(claim.clone().fingerprint(first.clone())).await?;
            let reply = client.claim(claim.fingerprint(retry.clone())).await?.reply;
            ensure!(matches!(reply, ClaimReply::InFlight(_)) == *is_same, "{way} {number}: {reply:?}");
        }
    }
    cluster.finish()
}
