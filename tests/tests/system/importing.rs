//! `hapax import` and `hapax export` against real nodes.

use anyhow::{Context as _, Result, ensure};
use hapax_tests::process::NodeProcess;
use hapax_tests::{Hapax, Spec, TestCluster, http, program};
use serde_json::{Value, json};
use std::time::{Duration, SystemTime};

const PATIENCE: Duration = Duration::from_secs(60);
const CHARGES: &str = "--tenant acme/{merchant} --operation pay --key order-{id} --completed-at created --request body \
                       --result response --state status:paid=success,declined=rejected,pending=in_doubt,failed=skip";

/// A row's state, request and time.
type Attempt = (&'static str, u8, u64);

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

fn hours_ago(hours: u64) -> Result<u64> {
    Ok(SystemTime::UNIX_EPOCH.elapsed()?.as_secs() - hours * 3600)
}

/// Imports a file from standard input, and checks the exit status and some members of the summary.
async fn import(hapax: &Hapax, file: &[u8], options: &str, status: i32, expected: Value) -> Result<Value> {
    let ran = hapax.run_with(file, &words(format!("import - --json {options}").trim())).await?;
    let summary = ran.json()?;
    let mut members = expected.as_object().context("members")?.iter();
    ensure!(
        ran.status == status && members.all(|(name, it)| summary[name] == *it),
        "{options}: {}: {summary}",
        ran.status
    );
    Ok(summary)
}

async fn export(hapax: &Hapax, options: &str) -> Result<Vec<String>> {
    let ran = hapax.succeeds(&words(format!("export {options}").trim())).await?;
    ensure!(ran.stderr.contains("not a backup"), "{ran:?}");
    let mut lines: Vec<String> = ran.text().lines().map(str::to_owned).collect();
    lines.sort();
    Ok(lines)
}

#[tokio::test(flavor = "multi_thread")]
async fn every_row_of_a_table_is_accounted_for_and_retries_find_it() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(2)).await?;
    let (hapax, rejects) = (cluster.command(), cluster.path("rejects.csv"));
    let (now, days, months) = (hours_ago(1)?, hours_ago(72)?, hours_ago(2000)?);
    let header = "Merchant;ID;created;status;body;response\r\n";
    let rejected = format!("m1;1;{now};paid;{{\"cents\":6}};7\r\nm1;\x1b[2J;;paid\r\n");
    let file = format!(
        "Charges\r\n\r\n{header}m1;1;{now};paid;{{\"cents\":9007199254740993}};{{\"id\":1}}\r\n\
         m1;1;{now};paid;{{\"cents\":9007199254740993}};{{\"id\":1}}\r\nm1;2;{now};declined;\\N;no\r\n\
         m2;3;;pending;{{}};\r\nm2;4;{days};paid;{{}};1\r\nm2;5;{months};paid;{{}};1\r\nm2;6;{now};failed;{{}};\r\n{rejected}"
    );
    let run = async |options: &str, status, expected| {
        import(&hapax, file.as_bytes(), format!("{CHARGES} {options}").trim(), status, expected).await
    };
    let counts = json!({
        "rows": 9, "imported": 5, "in_doubt": 1, "spent": 3, "already_there": 0, "repeated": 1,
        "repeated_differs": 1, "skipped": 1, "bad": 1,
    });
    run("--dry-run", 1, counts.clone()).await?;
    run("", 1, json!({"imported": 0, "bad": 1, "not_sent": 7})).await?;
    ensure!(export(&hapax, "").await?.len() == 2, "nothing is written yet");
    let summary = run(&format!("--skip-bad-rows --rejects {}", rejects.display()), 1, counts).await?;
    ensure!(summary["problems"][0]["line"] == 11 && summary["problems"][1]["line"] == 12, "{summary}");
    ensure!(std::fs::read_to_string(&rejects)? == format!("{header}{rejected}"));
    run("--skip-bad-rows --remember 400d", 1, json!({"imported": 0, "already_there": 5})).await?;
    let other = format!("{header}m2;4;{now};declined;{{}};1\r\nm2;3;{now};paid;{{}};\"\"\"ok\"\"\"");
    import(&hapax, other.as_bytes(), CHARGES, 1, json!({"differs": 1, "imported": 1})).await?;

    for (merchant, id, request, reply, result) in [
        ("m1", 1, "{\"cents\": 9007199254740993}", "replayed", json!({"id": 1})),
        ("m1", 1, "{\"cents\": 9007199254740992}", "mismatch", Value::Null),
        ("m1", 2, "[\"any\"]", "spent", Value::Null),
        ("m2", 3, "{}", "replayed", json!("ok")),
        ("m2", 5, "{}", "spent", Value::Null),
        ("m2", 6, "{}", "granted", Value::Null),
    ] {
        let claim = format!(
            r#"{{"tenant":"acme/{merchant}","operation":"pay","key":"order-{id}","request":{request}}}"#
        );
        let answer = http::post(&cluster.api_addr(0), "/v1/claim", &claim, PATIENCE).await?.body;
        ensure!(answer["reply"] == reply && answer["result"] == result, "{claim}: {answer}");
    }

    let late = format!("{header}m3;7;{now};paid;{{}};1\r\nm3;1.23457E+15;{now};paid;{{}};1\r\n");
    let ran = hapax.run_with(late.as_bytes(), &words(&format!("import - --skip-bad-rows {CHARGES}"))).await?;
    ensure!(ran.status == 1 && ran.stderr.contains("line 3: id \"1.23457E+15\""), "{ran:?}");
    ensure!(
        export(&hapax, "--tenant acme/m3").await?.len() == 2,
        "what is ambiguous stops before the first write"
    );
    cluster.finish()
}

/// Makes a record in every state, with every member.
async fn fill(hapax: &Hapax) -> Result<()> {
    for (address, claim, end) in [
        (
            "pay --key-hex 00ff",
            "--label first --value 1.50EUR",
            "complete --result - --status 201 --header a:b",
        ),
        ("pay =1+1 --tenant b/c", "", "complete --outcome rejected --result - --omit-result"),
        ("pay erased", "", "complete,forget --reason asked"),
        ("pay marked", "", "renew --mark --checkpoint -"),
        ("pay running", "--resumable", ""),
        ("sync a", "--revision 7", "complete --result -"),
        ("sync a", "--revision 8", "release"),
    ] {
        let line = format!("claim {address} --json --json-body - {claim}");
        let token = hapax.run_with(b"[9007199254740993]", &words(line.trim())).await?.field("token")?;
        for verb in end.split_terminator(',') {
            let ran =
                hapax.run_with(b"\xff\0\x1b", &words(&format!("{verb} {address} --token {token}"))).await?;
            ensure!(ran.status == 0, "{verb} {address}: {ran:?}");
        }
    }
    let revisions = "{\"id\":\"b\",\"v\":3}\n{\"id\":\"b\",\"v\":9}\n{\"id\":\"b\",\"v\":4}\n";
    let options = "--operation sync --key id --revision v --state success --result v --replay-unchecked";
    import(hapax, revisions.as_bytes(), options, 0, json!({"rows": 3})).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_that_is_imported_elsewhere_is_exported_the_same() -> Result<()> {
    let start = |shards| TestCluster::start(program!(), Spec::nodes(1).shards(shards));
    let (old, new) = tokio::try_join!(start(2), start(3))?;
    let (from, to) = (old.command(), new.command());
    fill(&from).await?;
    let file = from.succeeds(&["export"]).await?.text();
    let cut = file.trim_end().rsplit_once('\n').context("lines")?.0;
    import(&to, cut.as_bytes(), "", 1, json!({"imported": 0, "bad": 1})).await?;
    import(&to, file.as_bytes(), "--skip-old", 0, json!({"imported": 6, "in_doubt": 1, "spent": 1})).await?;
    let (before, after) = (export(&from, "").await?, export(&to, "").await?);
    ensure!(before == after, "{before:#?}\n{after:#?}");
    // Only the running claim is not as its row says.
    import(&from, file.as_bytes(), "", 1, json!({"imported": 0, "already_there": 5, "differs": 1})).await?;

    let replay = ["claim", "pay", "--key-hex", "00ff", "--json-body", "-", "--json"];
    let replayed = to.run_with(b"[9007199254740993]", &replay).await?.json()?;
    ensure!(replayed["result"] == "/wAb" && replayed["metadata"]["status"] == 201, "{replayed}");
    ensure!(to.run(&words("claim sync b --revision 8")).await?.status == 19);
    for (options, records) in
        [("--tenant b", 1), ("--operation sync", 2), ("--state in_doubt", 1), ("--since 1h", 6)]
    {
        ensure!(export(&to, options).await?.len() == records + 2, "{options}");
    }
    let sheet = export(&to, "--csv").await?;
    ensure!(
        sheet.len() == 7 && sheet[0].starts_with(r#""b/c","pay","'=1+1","completed","rejected""#),
        "{sheet:?}"
    );
    old.finish().and(new.finish())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_that_was_killed_finishes_as_one_that_was_not() -> Result<()> {
    let start = || TestCluster::start(program!(), Spec::nodes(1).shards(2));
    let (killed, whole) = tokio::try_join!(start(), start())?;
    // Every key is in doubt, and has its outcome in the next row.
    let (path, now) = (killed.path("charges.csv"), hours_ago(1)?);
    let rows = (0..1000).map(|id| format!("m,{id},{now},pending,{id},\nm,{id},{now},paid,{id},{id}\n"));
    let file = format!("merchant,id,created,status,body,response\n{}", rows.collect::<String>());
    std::fs::write(&path, &file)?;
    import(&whole.command(), file.as_bytes(), CHARGES, 0, json!({"imported": 2000})).await?;

    let hapax = killed.command();
    let command = hapax.command(&words(&format!("import {} --rate 25 {CHARGES}", path.display())));
    let mut process = NodeProcess::start(command, &killed.path("import.log"))?;
    let has_begun = async || export(&hapax, "").await?.get(10).cloned().context("too few records");
    process.until("the first rows", PATIENCE, has_begun).await?;
    process.kill()?;
    let summary = import(&hapax, file.as_bytes(), CHARGES, 0, json!({"rows": 2000})).await?;
    ensure!(summary["already_there"] != 0 && summary["imported"] != 0, "{summary}");
    let records = export(&hapax, "--state completed").await?;
    ensure!(records.len() == 1002 && records == export(&whole.command(), "").await?);
    killed.finish().and(whole.finish())
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_majority_nothing_counts_as_imported_or_exported() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(3).shards(1)).await?;
    let (hapax, rejects) = (cluster.command(), cluster.path("rejects.csv"));
    cluster.kill(1).and(cluster.kill(2))?;
    let file: String = ["id\n".to_owned()].into_iter().chain((0..200).map(|id| format!("{id}\n"))).collect();
    let options =
        format!("--operation pay --key id --state success --timeout 1500ms --rejects {}", rejects.display());
    let summary = import(&hapax, file.as_bytes(), &options, 1, json!({"rows": 200, "imported": 0})).await?;
    ensure!(summary["not_sent"] != 0 && std::fs::read_to_string(&rejects)? == file, "{summary}");
    let ran = hapax.run(&words("export --timeout 1500ms")).await?;
    ensure!(
        ran.status == 1 && ran.stderr.contains("not whole") && !ran.text().contains("\"end\""),
        "{ran:?}"
    );
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn of_the_rows_of_a_key_the_safest_is_kept_in_any_order() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(1)).await?;
    let hapax = cluster.command();
    let now = hours_ago(1)?;
    let old = hours_ago(9 * 24)?;
    let keys: [(&[Attempt], &str); 8] = [
        (&[("declined", 1, now), ("paid", 1, now)], "replayed"),
        (&[("paid", 1, now), ("declined", 1, now)], "replayed"),
        (&[("declined", 2, now), ("pending", 1, now), ("paid", 1, now)], "replayed"),
        (&[("pending", 2, now), ("paid", 1, now)], "replayed"),
        (&[("paid", 1, old), ("declined", 1, now)], "replayed"),
        (&[("declined", 1, now), ("pending", 1, now)], "in_doubt"),
        (&[("pending", 1, now), ("declined", 1, now)], "in_doubt"),
        (&[("paid", 1, old)], "spent"),
    ];
    let mut file = "merchant,id,created,status,body,response\n".to_owned();
    for (id, (rows, _)) in keys.iter().enumerate() {
        file.extend(
            rows.iter().map(|(state, request, at)| format!("m,{id},{at},{state},{request},{state}\n")),
        );
    }

    let counts = json!({"imported": 9, "repeated_differs": 7, "differs": 0});
    import(&hapax, file.as_bytes(), &format!("{CHARGES} --dry-run"), 1, counts.clone()).await?;
    import(&hapax, file.as_bytes(), CHARGES, 1, counts).await?;
    let again = hapax.run_with(file.as_bytes(), &words(&format!("import - {CHARGES}"))).await?;
    ensure!(again.text().contains("imported 0;"), "{again:?}");

    for (id, (_, reply)) in keys.iter().enumerate() {
        let claim = format!(r#"{{"tenant":"acme/m","operation":"pay","key":"order-{id}","request":1}}"#);
        let answer = http::post(&cluster.api_addr(0), "/v1/claim", &claim, PATIENCE).await?.body;
        ensure!(answer["reply"] == *reply, "{claim}: {answer}");
        ensure!(*reply != "replayed" || answer["outcome"] == "success", "{claim}: {answer}");
    }

    // In the lines of an export, the first stays.
    let line = |outcome| {
        let at = now * 1000;
        json!({"tenant": "t", "operation": "o", "key": "k", "state": "spent", "outcome": outcome, "completed_at_ms": at})
    };
    let lines = format!("{}\n{}\n", line("rejected"), line("success"));
    import(&hapax, lines.as_bytes(), "", 1, json!({"imported": 1, "repeated_differs": 1})).await?;
    ensure!(export(&hapax, "--tenant t").await?.concat().contains("rejected"));
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_wrappers_of_dynamodb_and_mongodb_are_decoded_or_stop_the_import() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(1)).await?;
    let hapax = cluster.command();
    let item = |key: &str, data: &str| json!({"Item": {"id": {"S": key}, "data": {"S": data}}}).to_string();
    let powertools = "--key /Item/id/S --result /Item/data/S --replay-unchecked";
    let json_text = "--json-text /Item/data/S";
    let whole = r#"{"k":{"S":"d"},"q":{"M":{"amount":{"N":"12.30"}}},"r":{"L":[{"BOOL":true},{"NULL":true},{"S":"7"}]}}"#;
    let date = json!({"$date": {"$numberLong": (hours_ago(1)? * 1000).to_string()}});
    let request = json!({"amount": {"$numberDecimal": "12.30"}});
    let mongodb =
        json!({"k": {"$oid": "e"}, "q": request, "r": [{"$numberLong": "9007199254740993"}], "t": date});
    let typed = "--key k --request q --result r";

    for (key, file, options, remedy, result) in [
        ("a", item("a", "false"), powertools, json_text, json!(false)),
        ("b", item("b", "\"ch_123\""), powertools, json_text, json!("ch_123")),
        (
            "c",
            item("c", "42"),
            "--key /Item/id --result /Item/data --replay-unchecked --unwrap",
            "--json-text /Item/data",
            json!(42),
        ),
        ("d", whole.to_owned(), typed, "--unwrap", json!([true, null, "7"])),
        (
            "e",
            mongodb.to_string(),
            &format!("{typed} --completed-at t"),
            "--unwrap",
            json!([9_007_199_254_740_993_u64]),
        ),
        ("f", format!("k;q;r\nf;{request};1"), typed, "--unwrap", json!(1)),
        (
            "g",
            r#"{"k":"g","r":{"B":"W10="}}"#.to_owned(),
            "--key k --result /r/B --replay-unchecked",
            "--base64 /r/B",
            json!([]),
        ),
    ] {
        let options = format!("--operation pay --state success {options}");
        let ran = hapax.run_with(file.as_bytes(), &words(&format!("import - {options}"))).await?;
        ensure!(ran.status == 1 && ran.stderr.contains(remedy), "{file}: {ran:?}");

        import(&hapax, file.as_bytes(), &format!("{options} {remedy}"), 0, json!({"imported": 1})).await?;
        let claim = format!(r#"{{"operation":"pay","key":"{key}","request":{{"amount":12.3}}}}"#);
        let answer = http::post(&cluster.api_addr(0), "/v1/claim", &claim, PATIENCE).await?.body;
        ensure!(answer["reply"] == "replayed" && answer["result"] == result, "{file}: {answer}");
    }

    let hashed = item(&format!("shop.app.charge#{}", "5d".repeat(16)), "{}");
    let summary = import(
        &hapax,
        hashed.as_bytes(),
        &format!("--operation pay --state success {powertools}"),
        0,
        json!({}),
    )
    .await?;
    ensure!(summary["notes"].to_string().contains("Powertools"), "{summary}");
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_spreadsheet_gets_keys_as_text() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(1)).await?;
    let hapax = cluster.command();
    let keys =
        ["12E5", "1.10", "3-4", "1/2", "12:30", "5%", "(5)", "1,000", "MAR1", "2-Sept", "TRUE", "'a", "$5"];
    let file = keys.map(|key| format!("{}\n", json!({"k": key}))).concat();
    import(&hapax, file.as_bytes(), "--operation pay --key k --as-written k --state success", 0, json!({}))
        .await?;
    let sheet = export(&hapax, "--csv").await?.concat();
    for key in keys {
        ensure!(sheet.contains(&format!("\"pay\",\"'{key}\"")), "{key}: {sheet}");
    }
    cluster.finish()
}
