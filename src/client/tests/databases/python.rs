//! A worker in Rust finishes a flow that Python began on a real cluster, with the same step keys and rows.

use crate::{record, sqlite, variable};
use hapax_client::flow::{Failure, Run};
use hapax_client::request::ReleaseAsk;
use hapax_client::{Client, ClientConfig, StateKind, address};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::time::Duration;

#[derive(Serialize, Deserialize)]
struct Arguments {
    order: Value,
    amount: u64,
}

#[tokio::test]
async fn a_worker_finishes_the_flow_of_a_python_process_that_died_after_its_commit() {
    let [ledger] = sqlite::ledgers().await;
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../sdk/go/internal/databases/python_flow.py");
    let mut python = tokio::process::Command::new(variable("PYTHON"));
    let began = python
        .arg(script)
        .arg(ledger.pool.connect_options().get_filename())
        .arg("begin")
        .output()
        .await
        .unwrap();
    assert!(began.status.success(), "{began:?}");

    let client = Client::connect(ClientConfig::from_list(&variable("HAPAX_CLUSTER"))).await.unwrap();
    let dead = record(&client, "default").await;
    let address = address("default", "pay", "k").unwrap();
    client.release(ReleaseAsk { address, token: dead.token, reason: None }).await.unwrap();

    let function = move |mut run: Run, arguments: Arguments| {
        let pool = ledger.pool.clone();
        async move {
            let psp: String = run.step("psp", |_| async { Err("it has run".into()) }).await?;
            let booked: String = run.transaction("book", &pool, async |_| Err("it has run".into())).await?;
            let own_key = hapax_client::flow::StepKey::of(run.address(), None, "psp").to_string();
            Ok::<_, Failure>(json!([arguments.amount, psp == own_key, booked]))
        }
    };
    let worker = client.flow("default", "pay", function).unwrap().worker();
    let completed = async {
        while record(&client, "default").await.state != StateKind::Completed {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::select! {
        () = worker => unreachable!("its client does not drain"),
        ended = tokio::time::timeout(Duration::from_secs(60), completed) => ended.unwrap(),
    }

    let view = record(&client, "default").await;
    assert_eq!(view.outcome().unwrap().result, r#"[5,true,"pythön"]"#.into());
}
