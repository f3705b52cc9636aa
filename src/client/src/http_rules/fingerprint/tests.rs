//! Which requests are the same, what a mismatch names, and that neither form ever changes.

use super::*;
use flate2::Compression;
use flate2::write::{GzEncoder, ZlibEncoder};
use std::io::Write as _;

const LIMIT: usize = 4096;
const FORM: (&str, &str) = ("content-type", "application/x-www-form-urlencoded; charset=utf-8");
const GZIP: (&str, &str) = ("content-encoding", "gzip");

type Headers<'a> = &'a [(&'a str, &'a str)];

fn all() -> Rules {
    Rules { members: Members::All, headers: Vec::new() }
}

fn only(pointers: &[&str]) -> Rules {
    Rules { members: Members::Only(pointers.iter().map(|it| (*it).to_owned()).collect()), ..all() }
}

fn ignore(pointer: &str) -> Rules {
    Rules { members: Members::Ignore(vec![pointer.to_owned()]), ..all() }
}

fn of(rules: &Rules, line: &str, headers: Headers<'_>, body: impl AsRef<[u8]>) -> Identity {
    let (method, target) = line.split_once(' ').expect("a method and a target");
    let request = http::Request::builder().method(method).uri(target).header(HOST, "Shop:8080");
    let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
    identify(&request.body(()).expect("a request").into_parts().0, body.as_ref(), rules, LIMIT)
}

fn exact(headers: Headers<'_>, body: impl AsRef<[u8]>) -> [u8; 32] {
    of(&all(), "POST /", headers, body).exact
}

/// The names of the parts that differ.
fn differences(first: &Identity, second: &Identity) -> Vec<String> {
    let pairs = first.print.fields.as_slice().iter().zip(second.print.fields.as_slice());
    let names: Vec<String> = pairs.filter(|(a, b)| a != b).map(|(a, _)| a.name.clone()).collect();
    assert_eq!(names.is_empty(), first.exact == second.exact, "{names:?}");
    names
}

fn gzip(bytes: &[u8], level: u32) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::new(level));
    encoder.write_all(bytes).expect("memory");
    encoder.finish().expect("memory")
}

fn hex(digest: &[u8; 32]) -> String {
    digest.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[test]
fn numbers_are_compared_exactly() {
    let amount = |text: &str| exact(&[], format!(r#"{{"amount":{text}}}"#));
    for (a, b) in [("1", "1.0"), ("1", "1e0"), ("1e16", "10000000000000000"), ("1e400", "10e399")] {
        assert_eq!(amount(a), amount(b), "{a} {b}");
    }
    for (a, b) in
        [("1.000000000000000001", "1.000000000000000002"), ("1", "1.000000000000000001"), ("0", "1e-400")]
    {
        assert_ne!(amount(a), amount(b), "{a} {b}");
    }
}

#[test]
fn the_order_and_spelling_of_parameters_do_not_count() {
    let query = |text: &str| of(&all(), &format!("POST /?{text}"), &[], "").exact;
    let form = |text: &str| exact(&[FORM], text);
    for digest in [&query as &dyn Fn(&str) -> [u8; 32], &form] {
        for (a, b) in [
            ("a=1&b=2", "b=2&a=1"),
            ("a=1&b=2&a=3", "b=2&a=1&a=3"),
            ("a=x+y&b=%c3%bc", "%62=%C3%BC&&a=x%20y&"),
            ("card[number]=4&card[cvc]=1", "card%5Bcvc%5D=1&card%5Bnumber%5D=4"),
        ] {
            assert_eq!(digest(a), digest(b), "{a} {b}");
        }
        for (a, b) in [
            ("a=1&a=2", "a=2&a=1"),
            ("a=1&A=2", "A=2&a=1"),
            ("a=1&b=2", "a=1%26b%3D2"),
            ("a=%FE", "a=%FF"),
            ("a=%2B", "a=+"),
            ("a=%2526", "a=%26"),
            ("a", "a="),
            ("a=1", "a=1.0"),
            ("i[][id]=1&i[][n]=5&i[][id]=2", "i[][id]=1&i[][id]=2&i[][n]=5"),
        ] {
            assert_ne!(digest(a), digest(b), "{a} {b}");
        }
    }
    assert_ne!(exact(&[], "a=1&b=2"), exact(&[], "b=2&a=1"), "text is not a form");
}

#[test]
fn escapes_in_a_path_count_only_where_they_hide_a_delimiter() {
    let path = |text: &str| of(&all(), &format!("POST {text}"), &[], "").exact;
    for (a, b) in [("/a:b", "/a%3ab"), ("/%c3%bc", "/%C3%BC"), ("/a%2fb", "/%61%2Fb"), ("/a", "/a?")] {
        assert_eq!(path(a), path(b), "{a} {b}");
    }
    for (a, b) in
        [("/a/b", "/a%2Fb"), ("/a%2Fb", "/a%252Fb"), ("/a;b", "/a%3Bb"), ("/a", "/a/"), ("/a", "/A")]
    {
        assert_ne!(path(a), path(b), "{a} {b}");
    }
}

#[test]
fn a_multipart_form_counts_by_its_parts() {
    let form = |boundary: &str, parts: &[(&str, &str)]| {
        let part = |(name, value): &(&str, &str)| {
            format!("--{boundary}\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n")
        };
        let body = parts.iter().map(part).collect::<String>() + &format!("--{boundary}--\r\n");
        exact(&[("content-type", &format!("multipart/form-data; boundary={boundary}"))], body)
    };
    assert_eq!(form("12", &[("a", "12"), ("b", "2")]), form("other", &[("b", "2"), ("a", "12")]));
    assert_ne!(form("12", &[("a", "12")]), form("13", &[("a", "13")]), "data that looks like the boundary");
    assert_ne!(form("x", &[("a", "1"), ("a", "2")]), form("x", &[("a", "2"), ("a", "1")]));
}

#[test]
fn members_are_chosen_and_ignored_in_every_json_body() {
    type Encode = fn(String) -> Vec<u8>;
    let deflate: Encode = |text| {
        let mut encoder = ZlibEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(text.as_bytes()).expect("memory");
        encoder.finish().expect("memory")
    };
    let bodies: [(&str, Headers<'_>, Encode); 6] = [
        ("1e16", &[], String::into_bytes),
        (r#""\ud83d""#, &[], String::into_bytes),
        ("1", &[], |text| format!("\u{feff}{text}").into_bytes()),
        ("1", &[GZIP], |text| gzip(text.as_bytes(), 1)),
        ("1", &[("content-encoding", "identity, X-GZIP")], |text| gzip(text.as_bytes(), 9)),
        ("1", &[("content-encoding", "deflate")], deflate),
    ];
    for rules in [only(&["/amount"]), ignore("/sent")] {
        for (amount, headers, encode) in bodies {
            let sent = |amount, at| {
                of(&rules, "POST /", headers, encode(format!(r#"{{"amount":{amount},"sent":{at}}}"#)))
            };
            assert_eq!(sent(amount, 1).exact, sent(amount, 2).exact, "{rules:?} {amount} {headers:?}");
            assert_ne!(sent(amount, 1).exact, sent("7", 1).exact, "{rules:?} {amount} {headers:?}");
            assert_eq!(sent(amount, 1).fallback, None);
        }
    }
    assert_eq!(exact(&[GZIP], gzip(b"order", 1)), exact(&[], "order"));
}

#[test]
fn a_fallback_to_the_whole_body_is_reported() {
    let padded = |length: usize, digit: &str| format!("{}{digit}", " ".repeat(length - 1)).into_bytes();
    let bodies: [(Headers<'_>, Vec<u8>, Vec<u8>); 5] = [
        (&[], br#"{"sent":1,"sent":1}"#.into(), br#"{"sent":1,"sent":2}"#.into()),
        (&[FORM], b"sent=1".into(), b"sent=2".into()),
        (&[GZIP], b"1".into(), b"2".into()),
        (&[("content-encoding", "br")], b"1".into(), b"2".into()),
        (&[GZIP], gzip(&padded(LIMIT + 1, "1"), 9), gzip(&padded(LIMIT + 1, "2"), 9)),
    ];
    for (headers, first, second) in bodies {
        let fell_back = of(&ignore("/sent"), "POST /", headers, &first);
        assert!(fell_back.fallback.is_some(), "{headers:?}");
        assert_ne!(fell_back.exact, of(&ignore("/sent"), "POST /", headers, second).exact, "{headers:?}");
        assert_eq!(of(&all(), "POST /", headers, &first).fallback, None, "nothing was to be ignored");
    }
    assert_eq!(of(&ignore("/sent"), "POST /", &[GZIP], gzip(&padded(LIMIT, "1"), 9)).fallback, None);
    assert_eq!(of(&ignore("/sent"), "POST /", &[], "").fallback, None);
    assert!(of(&only(&["/amount"]), "POST /", &[], r#"{"sum":1}"#).fallback.is_some());
}

#[test]
fn each_part_that_differs_is_named() {
    let rules = Rules { headers: vec![HeaderName::from_static("account")], ..only(&["/amount", "/to"]) };
    let body = r#"{"amount":1,"to":"a"}"#;
    let first = of(&rules, "POST /a?x=1", &[], body);
    let others: [(&str, Headers<'_>, &str, &[&str]); 10] = [
        ("POST /a?x=1", &[("other", "1")], r#"{"to":"a","amount":1.0,"more":1}"#, &[]),
        ("PATCH /a?x=1", &[], body, &["method"]),
        ("POST /a?x=1", &[("x-http-method", "delete")], body, &["method"]),
        ("POST /a?x=1&_method=PUT", &[], body, &["method"]),
        ("POST http://other/a?x=1", &[], body, &["host"]),
        ("POST /b?x=2", &[], body, &["path", "query"]),
        ("POST /a?x=1", &[("account", "")], body, &["header:account"]),
        ("POST /a?x=1", &[], r#"{"amount":2,"to":"a"}"#, &["/amount"]),
        ("POST /a?x=1", &[], r#"{"amount":1}"#, &["/to"]),
        ("POST /a?x=1", &[], "text", &["/amount", "/to", "body"]),
    ];
    for (line, headers, body, expected) in others {
        assert_eq!(differences(&first, &of(&rules, line, headers, body)), expected, "{line} {body}");
    }
    assert_eq!(differences(&of(&all(), "POST /", &[], "1"), &of(&all(), "POST /", &[], "2")), ["body"]);
    let without_header = of(&only(&["/to", "/amount"]), "POST /a?x=1", &[], body);
    assert_eq!(first.exact, without_header.exact, "a header counts only where it is sent");
}

#[test]
fn parts_without_room_for_a_name_count_all_the_same() {
    let long = "x".repeat(70);
    let mut pointers: Vec<String> = (10..40).map(|number| format!("/{number}")).collect();
    pointers.extend([format!("/0{long}"), "method".to_owned(), "/10".to_owned()]);
    let rules = Rules { members: Members::Only(pointers), headers: vec![HeaderName::from_static("account")] };
    let first = of(&rules, "POST /", &[], r#"{"10":1}"#);
    assert_eq!(first.print.fields.entries().len(), FIELDS);
    for name in ["39".to_owned(), format!("0{long}")] {
        assert_eq!(
            differences(&first, &of(&rules, "POST /", &[], format!(r#"{{"10":1,"{name}":1}}"#))),
            ["body"]
        );
    }
    assert_eq!(differences(&first, &of(&rules, "POST /", &[("account", "1")], r#"{"10":1}"#)), ["headers"]);
}

/// The digests of the first form are those that version 0.1 stores for these requests.
#[test]
fn both_forms_are_frozen() {
    let multipart = [("content-type", "multipart/form-data; boundary=12")];
    let gzipped = b"\x1f\x8b\x08\0\x01\x02\x03\x04\0\x03\xab\xae\x05\0\x43\xbf\xa6\xa3\x02\0\0\0";
    let requests = [
        of(&all(), "POST /a%3Ab?b=2&a=1", &[], r#"{"b": 1.000000000000000001, "a": "\u00fc"}"#),
        of(&all(), "POST /a?_method=PUT", &[("x-http-method", "DELETE"), FORM], "b=2&a=1"),
        of(&all(), "POST /a", &multipart, "--12\r\n\r\n12\r\n--12--\r\n"),
        of(&all(), "POST /a", &[GZIP], gzipped),
        of(&only(&["/b", "/a"]), "POST /only", &[], r#"{"a": 1.50, "b": [true], "c": 1e16}"#),
        of(&ignore("/sent"), "POST /ignore", &[], r#"{"a": 1, "sent": 2}"#),
        of(&ignore("/sent"), "POST /ignore", &[], r#"{"a": 1e16, "sent": 2}"#),
        of(&ignore("/sent"), "POST /ignore", &[], "\u{feff}{\"a\": \"\\ud83d\"}"),
    ];
    assert!(requests.iter().all(|it| it.print.fingerprint.algorithm == 1));
    let first = [
        "ca3ac038363acd034bc3722cf9e6993e447b3146b7f8ede49e5a137fddaebd01",
        "575fc29a009234cff4f672d567743bb189eed28c96ead5b97f1647ee7e5b62ac",
        "6d6dc84fb2b02ce7aaf8b2d8e71ce83615d28591710787feab2c8308c02a662c",
        "9699061e955f883d9bc64d28afab989c27f5f8983c2f2e5970f08e2c69035471",
        "7ac524f72f69250bdc0df7d79d189435dce469213b5a0cd70f4cbabee42f986b",
        "4d16424cbe8b264e511d468fea491fc244d344104921ad1335b047e34c159df7",
        "81511a77b19c3d3b3b82c73bae0941468f691524be7e95c8d68f942345fee2b9",
        "6716dde387e30c1fa0f38fd6179539def71dbc941e8fcb0fad55bd73b256ae0b",
    ];
    assert_eq!(requests.each_ref().map(|it| hex(&it.print.fingerprint.digest)), first);
    let exact = [
        "7c7129e2d80b881f",
        "543b2cb9ad2875e8",
        "45653d818b7e9da7",
        "57c23b44c0df5582",
        "917fea03ff844842",
        "7de1edda1a5bffb7",
        "afa31fb1cf907ab1",
        "70cdcdf6877ae443",
    ];
    assert_eq!(requests.each_ref().map(|it| hex(&it.exact)[..16].to_owned()), exact);
}
