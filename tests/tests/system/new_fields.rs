//! Retries across a deployment that adds a field to the type of a request.

use crate::charges::charge;
use anyhow::{Result, ensure};
use hapax_client::fingerprint::of;
use hapax_client::{ClaimReply, ClaimRequest};
use hapax_tests::{Spec, TestCluster, program};
use serde::Serialize;
use serde_json::{Value, json};

#[derive(Serialize)]
#[serde(rename = "Order")]
struct Before {
    more: Value,
}

#[derive(Serialize)]
#[serde(rename = "Order")]
struct After<T> {
    more: Value,
    coupon: Option<T>,
}

#[derive(Serialize)]
#[serde(rename = "Order")]
struct Patch {
    more: Value,
    #[serde(skip_serializing_if = "Option::is_none")]
    coupon: Option<()>,
}

#[derive(Serialize)]
enum Side {
    Debit(Option<u8>),
    Credit(Option<u8>),
}

#[tokio::test(flavor = "multi_thread")]
async fn a_field_that_is_null_equals_an_absent_one_and_no_other_null_does() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(1)).await?;
    let client = cluster.client().await?;
    let before = |more| of(&Before { more });
    let after = |more, coupon: Option<u8>| of(&After { more, coupon });
    let patch = |coupon| of(&Patch { more: json!(1), coupon });

    let pairs = [
        (before(json!(1))?, after(json!(1), None)?, true),
        (before(json!({"a": null}))?, after(json!({"a": null}), None)?, true),
        (before(json!(1))?, patch(None)?, true),
        (before(json!(1))?, after(json!(1), Some(0))?, false),
        (before(json!(1))?, after(json!(2), None)?, false),
        (before(json!({}))?, before(json!({"a": null}))?, false),
        (of(&json!({"a": 1}))?, of(&json!({"a": 1, "b": null}))?, false),
        (patch(None)?, patch(Some(()))?, false),
        (patch(None)?, after(json!(1), None)?, false),
        (of(&Side::Debit(None))?, of(&Side::Credit(None))?, false),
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
