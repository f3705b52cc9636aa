//! What `hapax import --http` makes, the claim of a middleware finds.

use anyhow::{Result, ensure};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use hapax_tests::{Spec, TestCluster, http, program};
use serde_json::{Value, json};
use std::time::{Duration, SystemTime};

const CHARGES: &str = r#"m;k;req;code;res
m-1;q1;{"cents": 5, "sent": 1};201;{"id": "ch_1"}
m-1;"""q2""";{};402;declined
Müller;q3;{};201;paid
m-1;q4;{};404;none
m-1;q5;{};429;later
m-1;q6;{};401;who
m-1;q7;{};422;other
"#;

/// Imports a file with options that are separated by `|`.
async fn import(cluster: &TestCluster, file: &str, options: &str) -> Result<()> {
    let line = format!("import|-|--tenant|shop|{options}");
    let ran = cluster.command().run_with(file.as_bytes(), &line.split('|').collect::<Vec<_>>()).await?;
    ensure!(ran.status == 0 && ran.stderr.is_empty(), "{options}: {ran:?}");
    Ok(())
}

/// Claims as a middleware does, and checks the reply and the status for the end client.
async fn retry(cluster: &TestCluster, mut call: Value, body: &str, reply: &str, status: u16) -> Result<()> {
    call["http"]["host"] = "shop.example".into();
    call["http"]["body"] = BASE64_STANDARD.encode(body).into();
    let address = cluster.api_addr(0);
    let answer =
        http::post(&address, "/v1/http/claim", &call.to_string(), Duration::from_secs(60)).await?.body;
    let has_status = reply == "granted" || answer["http"]["status"] == status;
    ensure!(answer["reply"] == reply && has_status, "{call}: {answer}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_middleware_replays_what_was_imported_for_it() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(1)).await?;
    keys_in_a_header(&cluster).await?;
    keys_from_other_places(&cluster).await?;
    webhooks(&cluster).await?;
    mistakes(&cluster).await?;
    cluster.finish()
}

async fn keys_in_a_header(cluster: &TestCluster) -> Result<()> {
    let options = "--http|PUT https://shop.example/charges|--caller|m|--key|k|--request|req|--status|code|--result|res|\
                   --ignore|/sent|--outcomes|422=release|--http-header|Content-Type: application/json";
    import(cluster, CHARGES, options).await?;

    let hashed = hapax_server::text::sha256("Müller".as_bytes());
    for (caller, key, body, reply, status) in [
        ("m-1", "q1", r#"{"sent":2,"cents":5}"#, "replayed", 201),
        ("m-1", "q1", r#"{"cents":6}"#, "mismatch", 422),
        ("m-1", "\"q2\"", "{}", "replayed", 402),
        (&hashed, "q3", "{}", "replayed", 201),
        ("m-1", "q4", "{}", "replayed", 404),
        ("m-1", "q5", "{}", "in_doubt", 409),
        ("m-1", "q6", "{}", "replayed", 401),
        ("m-1", "q7", "{}", "granted", 0),
    ] {
        let headers = [["Idempotency-Key", key], ["Content-Type", "application/json"]];
        let call = json!({
            "tenant": format!("shop/{caller}"), "operation": "http", "route": {"strict": true, "ignore": ["/sent"]},
            "http": {"method": "PUT", "target": "/charges", "headers": headers},
        });
        retry(cluster, call, body, reply, status).await?;
    }
    Ok(())
}

async fn keys_from_other_places(cluster: &TestCluster) -> Result<()> {
    let rows = "id;k;req;code\no%3A1;\"\"\"f\"\"\";{\"part\":2};204\no2;g;{\"part\":1};307\n";
    let common =
        "--http|POST https://shop.example/orders/{id}/pay?v=1|--one-caller|--request|req|--status|code";
    let call = |operation: &str, id: &str| {
        let request = json!({"method": "POST", "target": format!("/orders/{id}/pay?v=1"), "headers": []});
        json!({"tenant": "shop", "operation": operation, "http": request})
    };

    import(cluster, rows, &format!("{common}|--operation|list|--key-from|path:id|--key-from|json:/part"))
        .await?;
    let mut of_list = call("list", "o%3A1");
    of_list["route"] = json!({"key_from": ["path:id", "json:/part"]});
    of_list["http"]["parameters"] = json!({"id": "o:1"});
    retry(cluster, of_list, r#"{"part":2}"#, "replayed", 204).await?;

    import(cluster, rows, &format!("{common}|--operation|own|--key-from|function|--key|k")).await?;
    for (key, id, body, reply) in
        [("\"f\"", "o%3A1", r#"{"part":2}"#, "replayed"), ("g", "o2", r#"{"part":1}"#, "granted")]
    {
        let mut of_function = call("own", id);
        of_function["key"] = key.into();
        retry(cluster, of_function, body, reply, 204).await?;
    }
    Ok(())
}

/// An event of Stripe is known for as long as it can be resent, which is longer than the policy's memory.
async fn webhooks(cluster: &TestCluster) -> Result<()> {
    let adyen = r#"{"notificationItems":[{"NotificationRequestItem":{"pspReference":"88","eventCode":"REFUND","success":"true"}}]}"#;
    for (sender, days, header, body, columns) in [
        ("stripe", 20, None, r#"{"id":"evt_1"}"#, "--key|k"),
        ("adyen", 0, None, adyen, "--request|req"),
        ("svix", 0, Some("Svix-Id"), "", "--key|k"),
        ("twilio", 0, Some("I-Twilio-Idempotency-Token"), "", "--key|k"),
    ] {
        let at = SystemTime::UNIX_EPOCH.elapsed()?.as_secs() - days * 86_400;
        let options = format!(
            "--http|POST https://shop.example/hook|--one-caller|--operation|{sender}|--webhook|{sender}|--on-failure|retry|\
             --status|200|--completed-at|at|{columns}"
        );
        import(cluster, &json!({"k": "evt_1", "req": body, "at": at}).to_string(), &options).await?;

        let headers: Vec<_> = header.map(|name| [name, "evt_1"]).into_iter().collect();
        let call = json!({
            "tenant": "shop", "operation": sender, "route": {"strict": true, "webhook": sender, "on_failure": "retry"},
            "http": {"method": "POST", "target": "/hook", "headers": headers},
        });
        retry(cluster, call, body, if days == 0 { "replayed" } else { "spent" }, 200).await?;
    }
    Ok(())
}

async fn mistakes(cluster: &TestCluster) -> Result<()> {
    for (options, status, part) in [
        ("--operation|pay", 0, "line 3 has quotes around its key"),
        ("--operation|http|--request|req", 0, "imported with --http"),
        ("--http|POST https://a/", 2, "--caller COLUMN or --one-caller"),
        ("--http|POST https://a/|--tenant|shop/{m}", 2, "name the client's column with --caller"),
        (
            "--http|POST https://a/|--one-caller|--operation|a|--webhook|svix|--on-failure|x",
            2,
            "--on-failure: is not",
        ),
        ("--http|POST https://a/|--one-caller|--strict=false", 2, "--strict: must not be false"),
        (
            "--http|POST https://a/|--one-caller|--fingerprint-headers|X-A",
            1,
            "the middleware reads the header X-A",
        ),
        ("--http|POST https://a/|--gateway|g.toml|--strict", 2, "cannot be used with"),
        ("--operation|pay|--caller|m", 2, "--http"),
    ] {
        let line = format!("import|-|--dry-run|--state|success|--key|k|{options}");
        let ran =
            cluster.command().run_with(CHARGES.as_bytes(), &line.split('|').collect::<Vec<_>>()).await?;
        ensure!(ran.status == status && ran.stderr.contains(part), "{options}: {ran:?}");
    }
    Ok(())
}
