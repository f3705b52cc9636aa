use super::*;
use flate2::{Compression, write::GzEncoder};
use std::io::Write as _;

fn open(bytes: &[u8], options: FileOptions, names: &[&str]) -> anyhow::Result<Input> {
    let column = |name: &&str| Column { name: (*name).to_owned(), spelling: Spelling::Unstated };
    Input::new(Source::copy_of(bytes, LongLines::Skipped)?, options, names.iter().map(column).collect())
}

/// Each row as `LINE:CELL|CELL` with `~` for NULL, or as `LINE!FAULT`; or the error of the file.
fn rows_of(input: &Input) -> anyhow::Result<String> {
    let (mut rows, mut shown) = (input.rows(), Vec::new());
    while let Some(Row { line, cells, .. }) = rows.next()? {
        let text = |cell: Option<Cell>| cell.map_or("~".to_owned(), |it| it.text);
        shown.push(match cells {
            Ok(cells) => format!("{line}:{}", cells.into_iter().map(text).collect::<Vec<_>>().join("|")),
            Err(Fault::Bad(why)) => format!("{line}!{why}"),
            Err(Fault::Ambiguous(why) | Fault::DateOrder(why)) => format!("{line}?{why}"),
        });
    }
    Ok(shown.join(" "))
}

fn read_with(bytes: impl AsRef<[u8]>, options: FileOptions) -> String {
    let read = open(bytes.as_ref(), options, &["id", "body"]).and_then(|input| rows_of(&input));
    read.unwrap_or_else(|error| format!("error: {error:#}"))
}

fn read(bytes: impl AsRef<[u8]>) -> String {
    read_with(bytes, FileOptions::default())
}

#[track_caller]
fn has(text: &str, part: &str) {
    assert!(text.contains(part), "{text}");
}

fn gzip(text: &str) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(text.as_bytes()).unwrap();
    encoder.finish().unwrap()
}

fn without_header(format: Option<Format>) -> FileOptions {
    FileOptions { format, columns: vec!["id".into(), "body".into()], ..FileOptions::default() }
}

#[test]
fn tables_are_read_as_people_save_them() {
    for (file, expected) in [
        ("id,body\n1,a\n2,b", "2:1|a 3:2|b"),
        ("\u{feff}id;body\r\n1;a,b\r\n\r\n2;b\r\n;\r\n", "2:1|a,b 4:2|b"),
        ("body\tid\ra\t1\r", "2:1|a"),
        ("id|body\n1|{\"a\":1}\n(1 row)\n", "2:1|{\"a\":1}"),
        ("sep=;\nid;body\n1;a\n", "3:1|a"),
        ("Charges, March\n\nx; ID ;Body \n0;1;a\n", "4:1|a"),
        ("id,body,\n1,a,\n2,b\n", "2:1|a 3:2|b"),
        ("id,body\n1,\"a\r\n\"\"b\"\",\n\"\n2,c\n", "2:1|a\r\n\"b\",\n 5:2|c"),
        ("id,body\n1,a\n\u{feff}id,body\n2,b\n", "2:1|a 4:2|b"),
        ("id,body\n 1 ,a\n", "2: 1 |a"),
        ("ID,id,body\n0,1,a\n", "2:1|a"),
        ("id,body\n", ""),
    ] {
        assert_eq!(read(file), expected, "{file:?}");
    }
    let input = open(b"title\n\nid;body\n", FileOptions::default(), &["id"]).unwrap();
    assert_eq!(input.description(), "UTF-8, semicolons, header in line 3");
}

#[test]
fn null_is_not_the_empty_text() {
    assert_eq!(
        read("id,body\n1,\n2,\"\"\n3,\\N\n4,\"\\N\"\n5,\"NULL\"\n"),
        "2:1|~ 3:2| 4:3|~ 5:4|\\N 6:5|NULL"
    );
    assert_eq!(read("\"id\",\"body\"\n\"1\",\"\"\n"), "2:1|~", "these quotes say nothing");
    has(&read("id,body\n1,NULL\n"), "2?body \"NULL\" may mean no value: give --null NULL");
    assert_eq!(
        read_with("id,body\n1,NULL\n", FileOptions { null: Some("NULL".into()), ..Default::default() }),
        "2:1|~"
    );
}

#[test]
fn spaces_go_only_when_asked() {
    let file = "id, body\n1, \"a, \"\" b\" \n 2 , c\n";
    has(&read(file), "error: line 1: a space follows every separator: --trim");
    assert_eq!(read_with(file, FileOptions { trim: true, ..Default::default() }), "2:1|a, \" b 3:2|c");
    has(&read("id,body\n1, \"a\"\n"), "2?column 2 has a space before its quote");
}

#[test]
fn a_broken_row_is_named_and_swallows_no_other() {
    for (file, expected) in [
        ("id,body\n1\n2,b\n", "2!the row has 1 fields, but the table has 2 columns"),
        ("id,body\n1\n2,b\n", " 3:2|b"),
        ("id,body\n1,\"a\"b\n2,c\n", " 3:2|c"),
        ("id,body\n1,a,\n", "2!the row has 3 fields"),
        ("id,body\n1,\"a\"b\n2,c\n", "2!column 2 has text after its closing quote"),
        ("id,body\n1,\"a\"b\"\n", "2!column 2 has text after its closing quote"),
        ("id,body\n1,\"a\n2,b\n", "error: line 2: a quote is not closed before the end"),
        (
            "id,body\n1,\"a\n2,b\n3,\"c\"\n",
            "error: line 2: a quote is not closed, and takes in the lines up to 4",
        ),
        ("id,body\n1,a\n(3 rows)\n", "error: line 3: the footer counts 3 rows, but 1 stand"),
        ("id|body\n--+----\n", "error: line 2: this is psql's table"),
        ("id,body,id\n", "error: line 1: columns 1 and 3 are both named id"),
        ("1,a\nid,body\n", "error: line 1 looks like a row, but stands above the header in line 2"),
        ("1,a,\nid,body,error\n2,b,\n", "error: line 1 looks like a row"),
        ("id,body\n1,a\nBody,ID\nb,2\n", "error: line 3: this is another header"),
        ("title\nid,text\n", "error: no column is named body: line 2 has \"id\", \"text\""),
        ("\n \n", "error: it is empty"),
        ("PK\x03\x04", "error: it is a workbook"),
    ] {
        has(&read(file), expected);
    }
}

#[test]
fn a_sorted_list_does_not_lose_the_rows_above_its_header() {
    let error = open(b"ch_1\nid\nre_3\n", FileOptions::default(), &["id"]).err().unwrap();
    has(&error.to_string(), "line 1 looks like a row");
}

#[test]
fn a_long_line_is_refused_by_its_number() {
    let long = "x".repeat(lines::ROW_BYTES_MAX);
    let utf_8 = || FileOptions { encoding: Some(UTF_8), separator: Some(b','), ..Default::default() };
    assert_eq!(read_with(format!("id,body\n1,\"{long}\"\n2,b\n"), utf_8()), format!("2!{TOO_LONG} 3:2|b"));
    has(&read_with(format!("id,body\n1,\"{long}\n2,b\"\n"), utf_8()), "error: line 2: the line is longer");
    assert_eq!(
        read_with(format!("{{\"id\":1}}\n{long} \n{{\"id\":2}}"), utf_8()),
        format!("1:1|~ 2!{TOO_LONG} 3:2|~")
    );
}

#[test]
fn the_text_format_of_postgres_is_not_guessed() {
    let file = "1\ta\\tb\\n\\\\ \\101\\x42\n2\t\\N\n3\t\n4\t\"q\"\n\\.\n";
    assert_eq!(
        read_with(file, without_header(Some(Format::Postgres))),
        "1:1|a\tb\n\\ AB 2:2|~ 3:3| 4:4|\"q\""
    );
    has(&read_with("1\ta\\x42\n", without_header(None)), "depends on the format: give --format postgres");
    has(&read_with("1\ta\\tb\n", without_header(Some(Format::Tsv))), "1:1|a\\tb");
    assert_eq!(read_with("1;a\n", without_header(None)), "1:1|a");
    has(&read_with("1,a,b\n", without_header(None)), "error: --columns names 2 columns, but line 1 has 3");
    assert_eq!(
        read_with("a,a\n1,b\n", FileOptions { header_line: Some(1), ..without_header(None) }),
        "2:1|b"
    );
}

#[test]
fn a_stream_is_not_read_beyond_a_line_that_is_too_long() {
    let endless = std::io::Read::chain(&b"id\n"[..], std::io::repeat(b'x'));
    let error = Source::copy_of(endless, LongLines::Refused).err().unwrap();
    has(&error.to_string(), "line 2: the line is longer than 2 MiB");
}

#[test]
fn a_dialect_is_in_question_only_if_no_row_rules_it_out() {
    let as_format = |format| FileOptions { format: Some(format), ..Default::default() };
    let swallowing = "id\tbody\n1\t\"Big\n2\t55\"\n";
    has(&read_with(swallowing, as_format(Format::Tsv)), "error: line 2: a quote takes in lines");
    assert_eq!(read_with(swallowing, as_format(Format::Csv)), "2:1|Big\n2\t55");
    assert_eq!(read_with(swallowing, as_format(Format::Plain)), "2:1|\"Big 3:2|55\"");
    for (file, expected) in [
        ("id,body\n\"a\",1\n\"b\",2\n", "2:a|1 3:b|2"),
        ("id,body\na,\"1,5\"\n\"b\",2\n", "2:a|1,5 3:b|2"),
        ("id,body\n1,\"a\nb,c\"\n2,\"d,e\"\n", "2:1|a\nb,c 4:2|d,e"),
        ("id\tbody\n1\t\"{\"\"a\"\":1}\"\n", "2:1|{\"a\":1}"),
        ("\"id\"\t\"body\"\n\"a\"\t1\n", "2:a|1"),
        ("id,body\n\\\\host\\share,1\n", "2:\\\\host\\share|1"),
        ("{\"id\":\"a\\\\n\"}\n{\"id\":\"\\\"\"}", "1:a\\n|~ 2:\"|~"),
    ] {
        assert_eq!(read(file), expected, "{file:?}");
    }
}

#[test]
fn the_whole_file_decides_the_encoding() {
    let text = "id,body\nmüller,€\n";
    let units = || text.encode_utf16();
    let (little, big): (Vec<u8>, Vec<u8>) =
        (units().flat_map(u16::to_le_bytes).collect(), units().flat_map(u16::to_be_bytes).collect());
    let with = |mark: &[u8], bytes: &[u8]| [mark, bytes].concat();
    for file in [
        &with(b"\xff\xfe", &little),
        &with(b"\xfe\xff", &big),
        &little,
        &big,
        &b"id,body\nm\xfcller,\x80\n"[..],
    ] {
        assert_eq!(read(file), "2:müller|€");
    }
    let late =
        [format!("id,body\n{}", format!("1,{}\n", "a".repeat(999)).repeat(200)).as_bytes(), b"\xe9,b\n"]
            .concat();
    assert!(read(late).ends_with(" 202:é|b"));

    let mixed = b"id,body\n\xc3\xa9,a\n\xe9,b\n";
    has(&read(mixed), "error: line 3 is not UTF-8, but line 2 has characters of UTF-8");
    let stated = |name| FileOptions { encoding: encoding::named(name).ok(), ..Default::default() };
    has(&read_with(mixed, stated("utf-8")), "2:é|a 3!id");
    let russian = b"id,body\n\xe7\xe0\xea\xe0\xe7,a\n";
    has(&read(russian), "error: line 2 is not UTF-8, and does not look like Windows-1252");
    assert_eq!(read_with(russian, stated("windows-1251")), "2:заказ|a");
    has(&read(with(&little, b"1\0,\0\0\xd8\n\0")), "3!body");
}

#[test]
fn every_member_of_a_gzip_file_is_read_and_a_cut_is_noticed() {
    let file = [gzip("id,body\n1,a\n"), gzip("2,b\n")].concat();
    assert_eq!(read(&file), "2:1|a 3:2|b");
    for cut in [1, 8, 12] {
        has(&read(&file[..file.len() - cut]), "error: the gzip file is cut off");
    }
}

#[test]
fn json_keeps_its_digits_and_its_text() {
    let file = "{\"id\":12345678901234567891,\"body\":{\"b\": 1.10}}\n\n{\"id\":\"\\u00e9\",\"body\":null}\n{\"id\":1,\"id\":2}\n[]";
    has(
        &read(file),
        "1:12345678901234567891|{\"b\": 1.10} 3:é|~ 4!id appears twice 5!the line is no JSON object",
    );
    let input =
        open(br#"{"a":{"b/c":[7,{"d":"x"}]}}"#, FileOptions::default(), &["/a/b~1c/1/d", "/a/e"]).unwrap();
    assert_eq!(rows_of(&input).unwrap(), "1:x|~");
    has(&read("[\n{\"id\":1}\n]"), "error: it is one JSON array");
}

#[test]
fn a_file_that_changes_is_noticed() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "id\n1\n").unwrap();
    let modified = file.as_file().metadata().unwrap().modified().unwrap();
    let columns = vec![Column { name: "id".into(), spelling: Spelling::Unstated }];
    let input =
        Input::new(Source::open(file.path(), LongLines::Refused).unwrap(), FileOptions::default(), columns)
            .unwrap();
    assert_eq!(rows_of(&input).unwrap(), "2:1");
    std::fs::write(&file, "id\n2\n").unwrap();
    file.as_file().set_modified(modified).unwrap();
    has(&rows_of(&input).unwrap_err().to_string(), "the file changed");
    std::fs::write(&file, "id\n1\n2\n").unwrap();
    assert!(input.rows().next().is_err(), "before a row is used");
}
