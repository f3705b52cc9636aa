//! The table of flows that all SDKs share; `src/sdk/README.md` describes its members.

use crate::flows::{order, record, verdict};
use hapax_client::flow::{Failure, FlowError, Run, StepKey};
use hapax_client::testing::Cluster;
use hapax_client::{Client, Finding};
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

#[derive(Deserialize)]
struct Table {
    cases: Vec<Case>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Case {
    name: String,
    attempts: Vec<Attempt>,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Attempt {
    steps: Vec<Step>,
    then: String,
    ran: Vec<String>,
    gets: String,
    result: Value,
    blocked: bool,
    verdict: Option<Value>,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Step {
    name: String,
    kind: String,
    does: String,
    value: Value,
    repeat_within_ms: Option<u64>,
    lookup: Option<String>,
    catch: bool,
}

#[derive(Default)]
struct Seen {
    ran: Vec<String>,
    keys: BTreeMap<String, StepKey>,
}

fn act(does: &str, value: Value) -> Result<Value, Failure> {
    match does {
        "reject" => Err(Failure::reject(value)),
        "nothing_happened" => Err(Failure::nothing_happened("a test")),
        "fail" => Err("an ordinary failure".into()),
        _ => Ok(value),
    }
}

async fn take(run: &mut Run, step: &Step, seen: &Mutex<Seen>) -> Result<Value, Failure> {
    let work = || async {
        seen.lock().ran.push(step.name.clone());
        act(&step.does, step.value.clone())
    };
    let note = |key| assert_eq!(*seen.lock().keys.entry(step.name.clone()).or_insert(key), key);
    if step.kind == "read" {
        return run.read(&step.name, work).await;
    }

    let mut taken = run.step(&step.name, |key| {
        note(key);
        work()
    });
    if let Some(ms) = step.repeat_within_ms {
        taken = taken.repeat_within(Duration::from_millis(ms));
    }
    if let Some(lookup) = step.lookup.as_deref() {
        taken = taken.lookup(Duration::ZERO, move |key| async move {
            note(key);
            match lookup {
                "found" => Ok(Finding::Success(json!("found"))),
                "nothing" => Ok(Finding::NothingHappened),
                _ => Err("the lookup fails".into()),
            }
        });
    }
    taken.await
}

async fn function(mut run: Run, attempt: Attempt, seen: Arc<Mutex<Seen>>) -> Result<Value, Failure> {
    let mut values = Vec::new();
    for step in &attempt.steps {
        values.push(match take(&mut run, step, &seen).await {
            Err(_) if step.catch => json!("caught"),
            result => result?,
        });
    }
    act(&attempt.then, values.into())
}

async fn attempt(client: &Client, name: &str, attempt: Attempt, seen: &Arc<Mutex<Seen>>) {
    let (script, shared) = (attempt.clone(), Arc::clone(seen));
    let flow =
        client.flow("acme", "pay", move |run, _: u32| function(run, script.clone(), Arc::clone(&shared)));

    let (gets, result, is_blocked) =
        match flow.expect("valid names").execute("k", &1).wait(Duration::ZERO).await {
            Ok(value) => ("success", value, false),
            Err(FlowError::Rejected(refusal)) => ("rejected", refusal.value().expect("JSON"), false),
            Err(FlowError::InFlight(it)) => ("in_flight", Value::Null, it.is_blocked),
            Err(FlowError::InDoubt { doubt, .. }) => {
                assert_eq!(
                    Some(&doubt.step_key()),
                    seen.lock().keys.get(doubt.step.as_ref().expect("a step"))
                );
                ("in_doubt", Value::Null, false)
            }
            Err(FlowError::Failed(error)) if error.to_string() == "an ordinary failure" => {
                ("own", Value::Null, false)
            }
            Err(other) => unreachable!("{name}: {other:?}"),
        };
    let ran = std::mem::take(&mut seen.lock().ran);
    assert_eq!((gets, result, ran), (attempt.gets.as_str(), attempt.result, attempt.ran), "{name}");
    let is_listed_as_blocked = record(client, &order("k")).await.flow().is_some_and(|it| it.is_blocked);
    assert_eq!((is_blocked, is_listed_as_blocked), (attempt.blocked, attempt.blocked), "{name}");

    if let Some(given) = attempt.verdict {
        let result = (given["verdict"] == "complete").then(|| given["result"].to_string());
        verdict(client, &order("k"), given["step"].as_str().expect("a step"), result.as_deref()).await;
    }
}

#[tokio::test]
async fn each_case_of_the_table() {
    let table: Table = serde_json::from_str(include_str!("../../../sdk/flow-cases.json")).unwrap();
    assert!(table.cases.len() >= 14);
    for case in table.cases {
        let client = Cluster::new().client().await;
        let seen = Arc::default();
        for each in case.attempts {
            attempt(&client, &case.name, each, &seen).await;
        }
    }
}

#[test]
fn the_statements_are_those_of_the_other_sdks() {
    assert_eq!(include_str!("../../src/flow/sql/steps.json"), include_str!("../../../sdk/sql/steps.json"));
}
