//! Files that are no table and no JSON Lines: what each is, and how to convert it.

use super::Column;
use super::json::members;
use super::lines::Lines;
use anyhow::bail;
use encoding_rs::{Encoding, UTF_8};
use std::io::Read;

/// How many lines at the top can show what a text is.
const TOP_LINES_MAX: usize = 8;

/// The first bytes of files that are no text, and what to do with them.
const BINARY: [(&[u8], &str); 11] = [
    (b"PK\x03\x04", "a workbook or a zip archive: save it as CSV, or unpack it"),
    (b"\xd0\xcf\x11\xe0", "a workbook: save it as CSV"),
    (b"\x28\xb5\x2f\xfd", "compressed with zstd: unpack it into `hapax import -`"),
    (b"\xfd7zXZ\0", "compressed with xz: unpack it into `hapax import -`"),
    (b"BZh91AY", "compressed with bzip2: unpack it into `hapax import -`"),
    (b"PGDMP", "an archive of pg_dump: export the table with \\copy"),
    (b"SQLite format 3\0", "a database of SQLite: export the table as CSV"),
    (b"PAR1", "a Parquet file: convert it with `duckdb -csv -c \"FROM 'FILE'\"`"),
    (b"REDIS00", REDIS),
    (b"VALKEY0", REDIS),
    (b"*2\r\n$6\r\nSELECT\r\n", REDIS),
];
const REDIS: &str = "a file of the Redis server: start `redis-server` on a copy, and dump the keys with `redis-cli --scan`, \
    as the guide to migrating shows";

/// How lines at the top of SQL scripts begin.
const SCRIPTS: [(&str, &str); 5] = [
    (
        "-- PostgreSQL database dump",
        "a script of pg_dump: export the table with \\copy. If the script has a line `COPY TABLE (…)`, you can pipe \
         `sed '1,/^COPY TABLE /d; /^\\\\\\./,$d' FILE` into `hapax import - --format postgres`, with that line's names as --columns",
    ),
    ("-- MySQL dump", MYSQL),
    ("-- MariaDB dump", MYSQL),
    (
        "PRAGMA foreign_keys=",
        "a script of sqlite3: export the table with `sqlite3 -header -csv DATABASE 'SELECT …'`",
    ),
    ("INSERT INTO ", "a script in SQL: load it into its database, and export the table as CSV"),
];
const MYSQL: &str =
    "a script of mysqldump: export the table with `mysql -B -e 'SELECT …'`, and give --format mysql";

/// Fails for a file that is no text.
pub(super) fn refuse_binary(content: impl Read) -> anyhow::Result<()> {
    let mut start = Vec::new();
    content.take(32).read_to_end(&mut start)?;
    match BINARY.iter().find(|(magic, _)| start.starts_with(magic)) {
        Some((_, what)) => bail!("it is {what}"),
        None => Ok(()),
    }
}

/// Fails for a script, and for JSON that is not one object on each line.
pub(super) fn refuse_text(
    mut lines: Lines,
    encoding: &'static Encoding,
    columns: &[Column],
) -> anyhow::Result<()> {
    let (mut top, mut line) = (Vec::new(), Vec::new());
    while top.len() < TOP_LINES_MAX && lines.append_to(&mut line)?.is_some() {
        // A spreadsheet quotes a line with a comma, and pads the others.
        let text = String::from_utf8_lossy(&line);
        top.extend(Some(text.trim().trim_end_matches([',', ';']).to_owned()).filter(|it| !it.is_empty()));
        line.clear();
    }

    let comments = top.iter().take_while(|it| it.starts_with("--") || it.starts_with("/*")).count();
    let begins =
        |start: &str| top.iter().take(comments + 1).any(|it| it.trim_start_matches('"').starts_with(start));
    let script = SCRIPTS.iter().find(|(start, _)| begins(start)).map(|(_, what)| *what);
    match script.or_else(|| document(&top, columns)) {
        Some(what) if encoding != UTF_8 => {
            bail!("it is {what}. First convert it with `iconv -f {} -t UTF-8`", encoding.name())
        }
        Some(what) => bail!("it is {what}"),
        None => Ok(()),
    }
}

fn document(top: &[String], columns: &[Column]) -> Option<&'static str> {
    const SCAN: &str = "the output of `aws dynamodb scan` or `query`: convert it with \
        `jq -c 'if .LastEvaluatedKey or .NextToken then error(\"pages are missing\") else {Item: .Items[]} end' FILE`";

    let first = top.first()?;
    let has_items = |(name, value): &(String, &serde_json::value::RawValue)| {
        name == "Items" && value.get().starts_with('[')
    };
    let is_page =
        members(first).is_ok_and(|it| it.iter().any(has_items) && it.iter().any(|it| it.0 == "ScannedCount"));
    match first.as_bytes() {
        [b'[', rest @ ..] if matches!(rest.trim_ascii_start(), [] | [b'{', ..]) => Some(
            "one JSON array: write JSON Lines, as with `jq -c '.[]' FILE` from jq 1.7, which keeps all digits",
        ),
        b"{" if top.iter().any(|it| it.contains("\"Items\"")) => Some(SCAN),
        b"{" => Some(
            "indented JSON: write JSON Lines, as with `jq -c . FILE` from jq 1.7, which keeps all digits",
        ),
        _ => (is_page && !columns.iter().any(|it| it.name.starts_with("/Items/"))).then_some(SCAN),
    }
}
