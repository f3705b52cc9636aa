use super::*;
use crate::import::read::{FileOptions, Input, LongLines, Source};
use clap::Parser;
use time::ClockChange;

/// 2026-03-04T09:00:00Z.
const MARCH_4: u64 = 1_772_614_800_000;
const NOW: LogTime = LogTime(MARCH_4 + 3_600_000);

#[derive(Parser)]
struct Options {
    #[command(flatten)]
    meaning: Meaning,
}

/// The record of the first row.
fn mapped(options: &str, file: &str) -> Result<Option<(Address, Portable)>, Fault> {
    let line = format!("import --operation pay {options}");
    let mapping = Mapping::new(&Options::parse_from(line.split(' ')).meaning, "acme", None, NOW).unwrap();
    let source = Source::copy_of(file.as_bytes(), LongLines::Refused).unwrap();
    let input = Input::new(source, FileOptions::default(), mapping.columns().to_vec()).unwrap();
    mapping.record(&input.rows().next().unwrap().unwrap().cells?)
}

fn record(options: &str, file: &str) -> Portable {
    mapped(&format!("--key id {options}"), file).unwrap().unwrap().1
}

#[track_caller]
fn is_ambiguous<T: std::fmt::Debug>(result: Result<T, Fault>, part: &str) {
    assert!(
        matches!(&result, Err(Fault::Ambiguous(why) | Fault::DateOrder(why)) if why.contains(part)),
        "{result:?}"
    );
}

#[track_caller]
fn is_bad<T: std::fmt::Debug>(result: Result<T, Fault>, part: &str) {
    assert!(matches!(&result, Err(Fault::Bad(why)) if why.contains(part)), "{result:?}");
}

fn in_berlin(format: &str) -> Times {
    Times {
        format: TimeFormat::parse(format).ok(),
        zone: time::zone("europe/berlin").ok(),
        clock_change: None,
    }
}

#[test]
fn one_time_has_many_spellings() {
    for text in [
        "2026-03-04T09:00:00Z",
        "2026-03-04 10:00:00+01",
        "2026-03-04 14:30:00.000000+05:30",
        "2026-03-04 04:00-0500",
        "2026/03/04 09:00:00 UTC",
        "2026-03-04 10:00:00 +0100 CET",
        "2026-03-04T10:00+01:00[Europe/Berlin]",
        "Wed, 04 Mar 2026 09:00:00 GMT",
        "1772614800",
        "1772614800.0004",
        "1772614800000",
        "1772614800000000",
    ] {
        assert_eq!(Times::default().read(text), Ok(MARCH_4), "{text}");
    }
    for (format, text) in [
        ("", "2026-03-04 10:00:00"),
        ("", "2026-03-04 10:00:00 CET"),
        ("", "Wed, 04 Mar 2026 10:00:00 CET"),
        ("day-first", "04.03.2026, 10:00"),
        ("month-first", "3/4/2026 10:00:00 AM"),
        ("spreadsheet", "46085,41666666"),
        ("%d.%m.%y %H:%M", "04.03.26 10:00"),
    ] {
        assert_eq!(in_berlin(format).read(text), Ok(MARCH_4), "{text}");
    }
    assert_eq!(in_berlin("").read("2026-03-04 12:00:00.25 am"), Ok(MARCH_4 - 36_000_000 + 250));
    assert_eq!(Times::default().read("1772614800.123"), Ok(MARCH_4 + 123));
}

#[test]
fn a_time_with_two_readings_names_the_option_that_decides() {
    is_ambiguous(Times::default().read("2026-03-04 10:00:00"), "--timezone");
    is_ambiguous(Times::default().read("2026-03-04 10:00:00 IST"), "--timezone");
    for (text, part) in [
        ("03/04/2026", "day-first"),
        ("04.03.26 10:00", "--time-format"),
        ("46085.42", "spreadsheet"),
        ("20260304", "--time-format"),
        ("1.77261E+09", "rounded"),
        ("2026-03-04 10:00 EST", "--timezone"),
        ("Wed, 04 Mar 2026 10:00:00 CST", "--timezone"),
        ("2025-10-26 02:30", "--clock-change"),
        ("2025-03-30 02:30", "--clock-change"),
    ] {
        is_ambiguous(in_berlin("").read(text), part);
    }
    for text in ["31.02.2026", "2026-03-04 25:00", "2026-03-04 10:00 +25", "2026-03-04 10", "soon"] {
        is_bad(in_berlin("").read(text), "is no date");
    }
    is_bad(in_berlin("unix-ms").read("1772614800"), "before 1980");
}

#[test]
fn a_change_of_the_clocks_has_two_readings() {
    let utc = |text| Times::default().read(text);
    let read = |which, text| Times { clock_change: Some(which), ..in_berlin("") }.read(text);
    assert_eq!(read(ClockChange::Earlier, "2025-10-26 02:30"), utc("2025-10-26 00:30Z"));
    assert_eq!(read(ClockChange::Later, "2025-10-26 02:30"), utc("2025-10-26 01:30Z"));
    assert_eq!(read(ClockChange::Earlier, "2025-03-30 02:30"), utc("2025-03-30 00:30Z"));
    assert_eq!(read(ClockChange::Later, "2025-03-30 02:30"), utc("2025-03-30 01:30Z"));
    assert_eq!(in_berlin("").read("2025-10-26 02:30 CET"), utc("2025-10-26 01:30Z"));
}

#[test]
fn a_zone_has_its_present_rules() {
    let read =
        |name| Times { zone: Some(time::zone(name).unwrap()), ..Times::default() }.read("2027-01-09 20:00");
    // Its clocks have not gone back since March 2026.
    assert_eq!(read("america/vancouver"), Times::default().read("2027-01-10 03:00Z"));
    assert_eq!(read("utc"), Times::default().read("2027-01-09 20:00Z"));
    assert!(time::zone("Etc/Unknown").is_err() && time::zone("Berlin").is_err());
}

#[test]
fn a_key_has_the_bytes_of_its_row() {
    let key = |options: &str, id: &str| {
        let file = format!("m;id\nM-1;{id}\n");
        mapped(options, &file).map(|record| record.unwrap().0.key().to_vec())
    };
    assert_eq!(key("--key {m}:{{{id}}}", "007"), Ok(b"M-1:{007}".to_vec()));
    for id in ["12e5", "1.5", "10.0.0.1", "a b", "12345678901234567891", "é"] {
        assert_eq!(key("--key id", id), Ok(id.into()));
    }
    for id in [
        "1.23457E+15",
        "1,23457E+15",
        "1e+21",
        "12.0",
        "1,234",
        " 7",
        "=\"007\"",
        "#N/A",
        "None",
        "\\x41",
        "schlÃ¼ssel",
        "a\0",
    ] {
        is_ambiguous(key("--key id", id), "--as-written id");
        assert_eq!(key("--key id --as-written id", id), Ok(id.into()));
    }
    assert_eq!(key("--key id --hex id", "\\x00ff"), Ok(vec![0, 255]));
    assert_eq!(key("--key id --base64 id", "AP8="), Ok(vec![0, 255]));
    is_bad(key("--key {m}:{id}", ""), "id is empty");
    is_bad(key("--key id", &"k".repeat(256)), "more than 255 bytes");
    is_ambiguous(mapped("--key id", r#"{"id":1.2345678901234568e22}"#), "rounded");
    is_bad(mapped("--key id", r#"{"id":{"a":1}}"#), "is an object");
}

#[test]
fn a_request_has_the_fingerprint_of_a_claim() {
    let known = |print: Print| PortableRequest::Known(Forms::of(print.fingerprint, &print.fields));
    let text = br#"{"b":9007199254740993,"a":1}"#;
    for file in [
        "id;r\n1;{\"a\": 1.0, \"b\": 9007199254740993}",
        r#"{"id":1,"r":{"a":1,"b":9007199254740993}}"#,
        r#"{"id":1,"r":"{\"a\":1,\"b\":9007199254740993}"}"#,
        &format!("id,r\n1,\\x{}", hex::encode(text)),
    ] {
        assert_eq!(record("--request r", file).request, known(Print::json(text).unwrap()), "{file}");
        let fields = Print::json_fields(text, &[("n", "/a")]).unwrap();
        assert_eq!(record("--request r --fields n=/a", file).request, known(fields));
    }
    assert_eq!(record("--request r", r#"{"id":1,"r":"7"}"#).request, known(Print::json(b"\"7\"").unwrap()));
    let of_bytes = fingerprint::bytes(b"a=1");
    assert_eq!(record("--body r", "id,r\n1,a=1").request, known(of_bytes.into()));
    for prefix in ["", "sha256:", "\\x"] {
        let file = format!("id,r\n1,{prefix}{}", hex::encode(of_bytes.digest));
        assert_eq!(record("--fingerprint r", &file).request, known(of_bytes.into()));
    }
    assert_eq!(record("--request r", "id,r\n1,").request, PortableRequest::Unknown);
    assert_eq!(record("--replay-unchecked", "id\n1").request, PortableRequest::Any);
    is_bad(mapped("--key id --request r", "id,r\n1,a=1"), "has no fingerprint as JSON");
}

#[test]
fn a_result_gets_the_type_that_decodes_it() {
    let stored = |options: &str, file: &str| match record(&format!("--result r{options}"), file).state {
        PortableState::Completed(PortableCompleted { outcome: Outcome { result, metadata, .. }, .. }) => {
            let bytes = result.kept().unwrap().as_slice().escape_ascii().to_string().replace("\\\"", "\"");
            format!("{bytes} {}", metadata.content_type.unwrap_or_default())
        }
        other => other.kind().name().to_owned(),
    };
    assert_eq!(stored("", "id;r\n1;{\"a\": 1.10} "), "{\"a\": 1.10} application/json");
    assert_eq!(stored("", r#"{"id":1,"r":"42"}"#), "\"42\" application/json");
    assert_eq!(stored("", r#"{"id":1,"r":"[1]"}"#), "[1] application/json");
    assert_eq!(stored(" --content-type text/html", r#"{"id":1,"r":"<p>"}"#), "<p> text/html");
    assert_eq!(stored("", "id,r\n1,paid"), "paid text/plain; charset=utf-8");
    assert_eq!(stored("", "id,r\n1,\\xff00"), "\\xff\\x00 application/octet-stream");
    assert_eq!(stored("", "id,r\n1,\"\""), " ");
    assert_eq!(stored("", "id,r\n1,"), "spent");
    assert_eq!(stored("", &format!("id,r\n1,{}", "x".repeat(limits::RESULT_BYTES + 1))), "spent");
    is_ambiguous(mapped("--key id --result r", "id,r\n1,{'a': 1}"), "--content-type");
}

#[test]
fn state_time_and_revision_come_from_their_columns() {
    let options =
        "--key id --state s:paid=success,no=rejected,=in_doubt,failed=skip --completed-at t --revision v";
    let row = |row: &str| mapped(options, &format!("id,s,t,v\n{row}")).map(|it| it.map(|it| it.1));
    let rejected = row("1,NO,1772614800,7").unwrap().unwrap();
    let spent =
        PortableSpent { class: Some(OutcomeClass::Rejected), at: LogTime(MARCH_4), forgotten_at: None };
    assert_eq!(
        (rejected.state, rejected.revisions.map(|it| it.last)),
        (PortableState::Spent(spent), Some(7))
    );
    assert_eq!(row("1,,,7").unwrap().unwrap().state, Fate::InDoubt.at(NOW));
    assert_eq!(row(",failed,,"), Ok(None));
    is_ambiguous(row("1,refunded,1772614800,7"), "s \"refunded\" has no meaning in --state");
    is_bad(row("1,paid,,7"), "t is empty");
    is_bad(row("1,paid,2026-03-04 11:00Z,7"), "check the time zone");
    is_bad(row("1,paid,1772614800,9223372036854775808"), "is no whole number");
}
