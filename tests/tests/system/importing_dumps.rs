//! The dumps of other stores, also as Windows and spreadsheets save them: each is read, or named with its remedy.

use anyhow::{Result, ensure};
use hapax_tests::{Spec, TestCluster, program};
use serde_json::Value;

const POWERTOOLS: &str = r#"{"key":"k","value":"{\"status\":\"COMPLETED\",\"data\":\"42\"}"}"#;
const REDIS_CSV: &str = r#""k","{\"status\": \"COMPLETED\", \"data\": \"\xc3\xbc\"}""#;
const INTO_VALUE: &str = "--key key --result /value/data --state /value/status:COMPLETED=success";
const OF_ITEMS: &str = "--key /Item/id/S --state success";
const SCAN: &str = r#"{"Items": [{"id": {"S": "k"}}], "Count": 1, "ScannedCount": 1}"#;
const PG_DUMP: &str = "--\n-- PostgreSQL database dump\n--\n\nSET row_security = off;\n\nCOPY t (key, value) FROM stdin;\nk\t1\n\\.";

/// A text as it is, from Notepad, and from PowerShell's `>`.
fn as_saved(text: &str) -> [Vec<u8>; 3] {
    let windows = format!("\u{feff}{}\r\n", text.replace('\n', "\r\n"));
    let utf_16 = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
    [format!("{text}\n").into(), windows.into(), utf_16]
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pointer_reaches_into_a_record_that_is_stored_as_a_string() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(1)).await?;
    let spreadsheet = "key;value\nk;\"{\"\"status\"\":\"\"COMPLETED\"\",\"\"data\"\":123456789012345678}\"";
    let files = [
        (POWERTOOLS, " --json-text /value/data", "42"),
        (REDIS_CSV, " --format redis --columns key,value", "\"ü\""),
        (spreadsheet, "", "123456789012345678"),
    ];
    for (number, (text, options, result)) in files.into_iter().enumerate() {
        for (way, file) in as_saved(text).iter().enumerate() {
            let operation = format!("pay-{number}-{way}");
            let line = format!("import - --operation {operation} --replay-unchecked {INTO_VALUE}{options}");
            let ran = cluster.command().run_with(file, &Vec::from_iter(line.split(' '))).await?;
            let exported = cluster.command().succeeds(&["export", "--operation", &operation]).await?.text();
            let record: Value = exported.lines().nth(1).unwrap_or_default().parse()?;
            ensure!(ran.status == 0 && record["result"] == result, "{ran:?} {record}");
        }
    }
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn any_other_dump_is_named_with_its_remedy_and_nothing_is_imported() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(1)).await?;
    let (plain, named) = ("--key key --state success", "--key key --state success --columns key,value");
    let indented = serde_json::to_string_pretty(&SCAN.parse::<Value>()?)?;
    let texts = [
        (SCAN, OF_ITEMS, "else {Item: .Items[]} end"),
        (&indented, OF_ITEMS, "else {Item: .Items[]} end"),
        ("{\n  \"key\": \"k\"\n}", plain, "jq -c ."),
        (PG_DUMP, plain, "pg_dump"),
        (PG_DUMP, named, r"sed '1,/^COPY TABLE /d; /^\\\./,$d'"),
        ("--;\n-- PostgreSQL database dump;\n--;", named, "pg_dump"),
        ("/*M!999999\\- sandbox */\n-- MariaDB dump 10.19", plain, "mysqldump"),
        ("PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;", plain, "sqlite3 -header -csv"),
        (REDIS_CSV, named, "--format redis"),
        (r#""\xc3\xbc","1""#, named, "--format redis"),
        (r#""\xc3\xbc","1""#, &format!("{named} --format mysql-quoted"), "--format redis"),
        ("key\nb'idem:a1'", plain, "--as-written key"),
        ("key,value\nk,b'paid'", &format!("{plain} --result value"), "--as-written value"),
        ("key\nschl├╝ssel", plain, "PowerShell"),
        (
            "key,value\nk,\"{\"\"data\"\":1}\"",
            &format!("{plain} --result /value/dta"),
            "no line has the member /value/dta",
        ),
        ("key,value\n,1\n,2", plain, "no row can be read"),
    ];
    let saved =
        texts.iter().flat_map(|(text, options, remedy)| as_saved(text).map(|it| (it, *options, *remedy)));
    let rdb = (b"REDIS0011\xfa\x09redis-ver\x067.0.15\xff".to_vec(), named, "redis-server");

    let mut wrong = Vec::new();
    for (file, options, remedy) in saved.chain([rdb]) {
        let line = format!("import - --operation pay --skip-bad-rows {options}");
        let ran = cluster.command().run_with(&file, &Vec::from_iter(line.split(' '))).await?;
        wrong.extend((ran.status != 1 || !ran.stderr.contains(remedy)).then(|| format!("{remedy}: {ran:?}")));
    }
    ensure!(wrong.is_empty(), "{wrong:#?}");
    ensure!(cluster.command().succeeds(&["export"]).await?.text().contains(r#""records":0"#));
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_of_policies_in_utf_16_is_named_with_its_remedy() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(1)).await?;
    let file = cluster.path("policies.toml");
    std::fs::write(&file, &as_saved("[policies.default]")[2])?;
    let ran = cluster.command().run(&["policy", "set", &file.display().to_string()]).await?;
    ensure!(
        ran.stderr.contains("policies.toml: it is UTF-16") && !ran.stderr.contains("--config"),
        "{ran:?}"
    );
    cluster.finish()
}
