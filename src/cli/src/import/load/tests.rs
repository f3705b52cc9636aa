use super::repeats::{Relation, Repeat};
use super::*;
use crate::import::exported;
use crate::import::map::Meaning;
use crate::import::read::{FileOptions, LongLines, Source};
use clap::Parser;
use hapax_core::portable::{
    PortableCompleted, PortableDoubt, PortableOpen, PortableRequest, PortableSpent, PortableState,
};
use hapax_core::{
    Address, Fingerprint, Forms, Key, Label, LogTime, Metadata, Money, Operation, Outcome, OutcomeClass,
    Portable, Revisions, Tenant,
};

#[derive(Parser)]
struct Options {
    #[command(flatten)]
    meaning: Meaning,
}

fn import(options: Option<&str>, file: &str) -> Import {
    let mapping = options.map(|options| {
        let line = format!("import --operation pay --key id {options}");
        Mapping::new(&Options::parse_from(line.split(' ')).meaning, "acme", None, LogTime(1 << 41)).unwrap()
    });
    let columns = mapping.as_ref().map(|it| it.columns().to_vec()).unwrap_or_default();
    let input = Input::new(
        Source::copy_of(file.as_bytes(), LongLines::Refused).unwrap(),
        FileOptions::default(),
        columns,
    );
    Import { input: input.unwrap(), mapping }
}

/// The records, and the faults of bad rows.
type Contents = (Vec<(Address, Portable)>, Vec<String>);

fn contents(mut import: Import) -> anyhow::Result<Contents> {
    let (mut records, mut found) =
        (Records::new(&import.input, import.mapping.as_mut()), (Vec::new(), Vec::new()));
    while let Some(entry) = records.next()? {
        match entry.content {
            Content::Record(record) => found.0.push(*record),
            Content::Bad(why) => found.1.push(format!("{}: {why}", entry.line)),
            Content::Skipped => {}
        }
    }
    Ok(found)
}

#[test]
fn any_row_may_tell_the_order_of_day_and_month() {
    let first = |others: &str| {
        let read = contents(import(
            Some("--completed-at t --timezone UTC"),
            &format!("id,t\n1,03/04/2026\n{others}"),
        ));
        read.map_or_else(
            |error| error.to_string(),
            |it| hapax_server::text::times::utc(it.0[0].1.state.since().0),
        )
    };
    assert!(first("2,31/02/2026\n3,13/04/2026").starts_with("2026-04-03"));
    assert!(first("2,04/13/2026").starts_with("2026-03-04"));
    assert!(
        first("2,05/04/2026").starts_with("line 2: t \"03/04/2026\" may have the day or the month first")
    );
    assert!(
        first("2,13/04/2026\n3,04/13/2026")
            .starts_with("lines 3 and 4 have day and month in different orders")
    );
}

#[test]
fn a_member_that_no_line_has_is_a_mistake() {
    let error = contents(import(Some("--result reslut"), r#"{"id":1,"result":2}"#)).unwrap_err();
    assert!(error.to_string().starts_with("no line has the member reslut"), "{error}");
}

#[test]
fn repeats_are_compared_with_the_row_that_stands() {
    let rows = [
        "a,1,1,success",
        "b,1,,in_doubt",
        "a,1,1,success",
        "a,1,2,success",
        "b,1,1,success",
        "b,2,1,success",
    ];
    let file = format!("id,q,r,s\n{}\nb,1,,in_doubt", rows.join("\n"));
    let mut checked =
        import(Some("--request q --result r --state s"), &file).check(&ProgressBar::hidden()).unwrap();
    let repeat = |of, is_equal| Some(Relation::Repeats(Repeat { of, is_equal }));
    assert_eq!(
        (2..=8).map(|line| checked.repeats.at(line).unwrap()).collect::<Vec<_>>(),
        [None, None, repeat(2, true), repeat(2, false), None, repeat(6, false), repeat(6, true)]
    );
}

#[test]
fn keys_that_look_wrong_only_together_get_a_note() {
    let notes = |options: &str, file: &str| {
        import(Some(options), file).check(&ProgressBar::hidden()).unwrap().notes.concat()
    };
    let rounded = "id\n1234567890123450000\n7\n";
    assert!(notes("--state success", rounded).contains("\"1234567890123450000\" in line 2"));
    assert_eq!(notes("--state success", &format!("{rounded}1234567890123450001\n")), "");
    assert!(notes("--state success", "id\na\na\na\n").starts_with("2 of 3 rows repeat the key"));
}

fn records_of_every_kind() -> Vec<(Address, Portable)> {
    let (at, later) = (LogTime(5), Some(LogTime(9)));
    let headers = vec![("b".to_owned(), "1".to_owned()), ("a".to_owned(), "\u{202e}".to_owned())];
    let completed = |result, metadata| {
        let outcome = Outcome { class: OutcomeClass::Rejected, result, metadata };
        PortableState::Completed(PortableCompleted { outcome, at, expires_at: later, forgotten_at: later })
    };
    let states = [
        completed(
            b"\xff\0".to_vec().into(),
            Metadata { content_type: Some(String::new()), status: Some(0), headers },
        ),
        completed(" {\"a\": 1.0}\r\n".into(), Metadata::default()),
        completed("".into(), Metadata::default()),
        completed(hapax_client::omitted(b"large"), Metadata::default()),
        PortableState::Spent(PortableSpent { class: None, at, forgotten_at: later }),
        PortableState::InDoubt(PortableDoubt { since: at, checkpoint: vec![0, 200].into() }),
        PortableState::Open(PortableOpen {
            since: at,
            until: LogTime(9),
            is_void: false,
            is_marked: true,
            checkpoint: vec![1].into(),
        }),
    ];
    let forms = Forms { fingerprint: Fingerprint { algorithm: 130, digest: [7; 32] }, exact: Some([8; 16]) };
    let requests = [PortableRequest::Known(forms), PortableRequest::Unknown, PortableRequest::Any];
    let record = |(number, state): (u8, _)| {
        let key = Key::new([b'k', number * 40]).unwrap();
        let record = Portable {
            state,
            request: requests[usize::from(number % 3)],
            revisions: (number > 3).then_some(Revisions {
                last: (1 << 63) - 1,
                current: Some(0),
                floor: Some(1 << 63),
            }),
            label: Label::new("a\nlabel").ok().filter(|_| number == 1),
            value: Money::new(u64::MAX, *b"KWD").ok().filter(|_| number == 2),
        };
        (Address::new(&Tenant::new("a/b").unwrap(), &Operation::new("pay").unwrap(), &key), record)
    };
    (0..).zip(states).map(record).collect()
}

#[test]
fn an_export_is_read_without_loss_and_a_cut_is_noticed() {
    let records = records_of_every_kind();
    let lines: Vec<String> =
        records.iter().map(|(address, record)| exported::line(address, record)).collect();
    let (begin, all, end) = (exported::begin(), lines.concat(), exported::end(7));
    let read = |parts: &[&str]| {
        contents(import(None, &hapax_server::text::printable::text(&parts.concat()))).unwrap()
    };
    assert_eq!(read(&[&begin, &all, &end]), (records.clone(), Vec::new()));
    assert_eq!(read(&[&all]), (records, Vec::new()), "lines that the user chose");
    assert_eq!(read(&[&begin, &all, &end, &begin, &all, &end]).1, [""; 0]);
    assert_eq!(read(&[&begin, &all]).1, ["9: the export is cut off: it has no last line"]);
    assert_eq!(read(&[&begin, &lines[0], &end]).1, ["3: the export had 7 records, but 1 are here"]);
    assert_eq!(
        read(&[&begin, &begin, &all, &end]).1,
        ["2: the export above is cut off: it has no last line"]
    );
    assert!(read(&[&lines[0].replace("\"result\"", "\"reslut\"")]).1[0].contains("unknown field `reslut`"));
}
