//! What bodies ask for, and what is refused by name.

use super::super::strict_json::Members;
use super::*;
use hapax_core::request::Ask;
use hapax_core::{Blob, Fingerprint, Nonce, Payload, Token};

const AT: &str = r#""operation":"payments.charge","key":"order-991""#;
const UUID_4: &str = "6f1c4a52-9d7e-4c0b-8f3a-2b1d0e9c8a77";
const NOW_MS: u64 = 1_800_000_000_000;

fn draw() -> Nonce {
    Nonce::try_from([7; 16]).unwrap()
}

fn read(verb: Verb, more: &str) -> Result<Ask, Refusal> {
    let text = format!("{{{AT}{more}}}");
    let asked = verb.read(Members::read(&text, "the body")?, &draw, NOW_MS)?;
    Ok(asked.request.ask)
}

/// The member at fault; the text must not repeat what it held.
fn fault(verb: Verb, more: &str) -> String {
    let refusal = read(verb, more).unwrap_err();
    assert!(
        refusal.definite && matches!(refusal.code, ErrorCode::Invalid | ErrorCode::TooLarge),
        "{refusal}"
    );
    assert!(!refusal.text.contains("secret"), "{refusal}");
    refusal.field.unwrap()
}

#[test]
fn a_claim_has_the_fingerprint_of_the_rust_client() {
    let Ask::Claim(ask) = read(Verb::Claim, r#","request":{"b":1.0,"a":"x"},"wait_ms":99999999"#).unwrap()
    else {
        panic!("not a claim")
    };
    let same = hapax_client::fingerprint::json(br#"{ "a": "\u0078", "b": 1 }"#).unwrap();
    assert_eq!(ask.fingerprint, Some(same));
    assert_eq!((ask.address.tenant(), ask.address.key()), ("default", &b"order-991"[..]));
    assert_eq!((ask.nonce, ask.wait_ms), (draw(), 60_000));
    let null = read(Verb::Claim, r#","request":null,"lease_ms":null"#).unwrap();
    let Ask::Claim(ask) = null else { panic!("not a claim") };
    assert_eq!(ask.fingerprint, Some(hapax_client::fingerprint::json(b"null").unwrap()), "null is a request");
    assert_eq!(ask.lease_ms, None);
    let Ask::Claim(ask) = read(Verb::Claim, r#","lease_ms":30000.0"#).unwrap() else { panic!("not a claim") };
    assert_eq!(ask.lease_ms, Some(30_000));
    let fields = r#","request":{"amount":5,"sent":1},"fields":{"amount":"/amount"}"#;
    let Ask::Claim(ask) = read(Verb::Claim, fields).unwrap() else { panic!("not a claim") };
    assert_eq!(ask.fields.as_slice()[0].name, "amount");
    let hex = format!(r#","fingerprint":"opaque:{}""#, "ab".repeat(32));
    let Ask::Claim(ask) = read(Verb::Claim, &hex).unwrap() else { panic!("not a claim") };
    assert_eq!(ask.fingerprint.unwrap().algorithm, Fingerprint::ALGORITHM_OPAQUE);
}

#[test]
fn a_claim_says_in_one_of_three_ways_when_it_was_first_sent() {
    let sent = |more: &str| {
        let text = format!(r#"{{"operation":"op","key":"01FWHE4YDG0123456789ABCDEZ",{more}}}"#);
        match Verb::Claim.read(Members::read(&text, "the body").unwrap(), &draw, NOW_MS) {
            Ok(asked) => match asked.request.ask {
                Ask::Claim(ask) => Ok(ask.first_sent.map(|time| time.0)),
                other => panic!("{other:?}"),
            },
            Err(refusal) => Err(refusal.field.unwrap()),
        }
    };
    for (more, expected) in [
        (r#""request":1"#, Ok(None)),
        (r#""first_sent_ms":1000"#, Ok(Some(1000))),
        (r#""first_sent":"2022-02-22T19:22:22Z""#, Ok(Some(1_645_557_742_000))),
        (r#""first_sent_from":"key""#, Ok(Some(1_645_557_742_000))),
        (r#""first_sent":"1900000000000""#, Err("first_sent")),
        (r#""first_sent":"secret""#, Err("first_sent")),
        (r#""first_sent_from":"header""#, Err("first_sent_from")),
        (r#""first_sent_from":"key","first_sent_ms":1000"#, Err("first_sent")),
        (r#""first_sent_from":"key","revision":1"#, Err("first_sent")),
    ] {
        assert_eq!(sent(more), expected.map_err(str::to_owned), "{more}");
    }
    assert_eq!(fault(Verb::Claim, r#","first_sent_from":"key""#), "key");
}

#[test]
fn a_result_is_kept_byte_for_byte() {
    let result = |more: &str| match read(Verb::Complete, &format!(r#","token":"7"{more}"#)).unwrap() {
        Ask::Complete(ask) => (ask.outcome.result, ask.outcome.metadata.content_type),
        other => panic!("{other:?}"),
    };
    let kept = |text: &str| Payload::Kept(Blob::from(text.as_bytes()));
    let json = || Some("application/json".to_owned());
    let odd = "{ \"b\" : 1.50,\n \"a\":\"\\u0078\", \"a\":1e400 }";
    assert_eq!(result(&format!(r#","result": {odd} "#)), (kept(odd), json()));
    assert_eq!(result(r#","result":null"#), (kept("null"), json()));
    assert_eq!(result(r#","result":"é\n","result_encoding":"utf-8""#), (kept("é\n"), None));
    assert_eq!(result(r#","result":"/wA=","result_encoding":"base64""#).0, Payload::from(&[0xff, 0][..]));
    assert_eq!(result(""), (kept(""), None));
    let other = r#","result":1,"metadata":{"content_type":"application/vnd.shop+json","status":201}"#;
    assert_eq!(result(other).1.as_deref(), Some("application/vnd.shop+json"));
}

#[test]
fn a_token_is_a_string() {
    let Ask::Release(ask) = read(Verb::Release, r#","token":"9223372036854775807""#).unwrap() else {
        panic!("not a release")
    };
    assert_eq!(ask.token, Token::from(u64::MAX >> 1));
    for wrong in
        ["9223372036854775807", "\"+7\"", "\"\"", "\" 7\"", "\"99999999999999999999\"", "null", "[7]"]
    {
        assert_eq!(fault(Verb::Release, &format!(r#","token":{wrong}"#)), "token", "{wrong}");
    }
}

#[test]
fn a_nonce_is_a_random_uuid() {
    for right in [UUID_4, "018f3a5e-7c21-7d3b-9a4e-1f2e3d4c5b6a"] {
        assert!(read(Verb::Claim, &format!(r#","nonce":"{right}""#)).is_ok(), "{right}");
    }
    // Of versions 1, 3 and 5, of another variant, nil, max, and none at all.
    for wrong in [
        "c232ab00-9414-11ec-b3c8-9e6bdeced846",
        "5df41881-3aed-3515-88a7-2f4a814cf09e",
        "2ed6657d-e927-568b-95e1-2665a8aea6a2",
        "6f1c4a52-9d7e-4c0b-cf3a-2b1d0e9c8a77",
        "00000000-0000-0000-0000-000000000000",
        "ffffffff-ffff-ffff-ffff-ffffffffffff",
        "secret",
    ] {
        assert_eq!(fault(Verb::Claim, &format!(r#","nonce":"{wrong}""#)), "nonce", "{wrong}");
    }
}

#[test]
fn what_breaks_a_rule_is_named() {
    for (verb, more, field) in [
        (Verb::Claim, r#","lease":1"#, "lease"),
        (Verb::Claim, r#","key":"secret""#, "key"),
        (Verb::Claim, r#","\u006bey":"secret""#, "key"),
        (Verb::Claim, r#","lease_ms":"secret""#, "lease_ms"),
        (Verb::Claim, r#","lease_ms":-1"#, "lease_ms"),
        (Verb::Claim, r#","lease_ms":1.5"#, "lease_ms"),
        (Verb::Claim, r#","lease_ms":9223372036854775808"#, "lease_ms"),
        (Verb::Claim, r#","tenant":"SECRET""#, "tenant"),
        (Verb::Claim, r#","key_encoding":"hex""#, "key_encoding"),
        (Verb::Claim, r#","key_encoding":"json""#, "key_encoding"),
        (Verb::Claim, r#","key_encoding":"base64""#, "key"),
        (Verb::Claim, r#","value":"12.345EUR""#, "value"),
        (Verb::Claim, r#","fields":{"a":"/a"}"#, "fields"),
        (Verb::Claim, r#","request":{},"fields":{"a":"secret"}"#, "fields"),
        (Verb::Claim, r#","request":{},"fields":["secret"]"#, "fields"),
        (Verb::Claim, r#","request":{"a":1,"a":2}"#, "request"),
        (Verb::Claim, r#","request":1,"fingerprint":"ab""#, "fingerprint"),
        (Verb::Claim, r#","fingerprint":"secret""#, "fingerprint"),
        (Verb::Claim, r#","token":"7""#, "token"),
        (Verb::Renew, r#","token":"7""#, "seq"),
        (Verb::Complete, r#","token":"7","outcome":"secret""#, "outcome"),
        (Verb::Complete, r#","token":"7","result":1,"result_encoding":"utf-8""#, "result"),
        (Verb::Complete, r#","token":"7","metadata":{"secret":1}"#, "metadata"),
        (Verb::Complete, r#","token":"7","result_omitted":{"length":1,"sha256":"x"}"#, "result_omitted"),
        (Verb::Resolve, r#","token":"7","verdict":"release","reason":"x","result":1"#, "result"),
        (Verb::Resolve, r#","token":"7","verdict":"release""#, "reason"),
        (Verb::Forget, r#","token":"7","mode":"secret""#, "mode"),
        (Verb::Get, r#","nonce":"x""#, "nonce"),
    ] {
        assert_eq!(fault(verb, more), field, "{more}");
    }
    let odd_name = format!(r#","{}":1"#, "secret ".repeat(50));
    assert_eq!(fault(Verb::Claim, &odd_name), "a member with an unusual name");
}

#[test]
fn what_is_no_object_is_refused() {
    let deep = "[".repeat(500_000);
    let many = format!("{{{}\"z\":1}}", (0..100_000).map(|n| format!("\"a{n}\":1,")).collect::<String>());
    for text in ["", "[]", "null", "{", "{}x", "{\"a\":1,}", "{'a':1}", "\u{feff}{}", &deep, &many] {
        let refusal = Members::read(text, "the body").map(|_| ()).unwrap_err();
        assert_eq!(refusal.field.as_deref(), Some("the body"), "{refusal}");
    }
}

#[test]
fn a_syntax_error_has_its_line_and_column_and_no_value() {
    let text = |body| Members::read(body, "the body").map(|_| ()).unwrap_err().text;
    assert_eq!(
        text("{\n  \"key\": \"secret\",\n}"),
        "the body is not a JSON object: trailing comma at line 3 column 1"
    );
    assert_eq!(text("\"secret\""), "the body is not a JSON object");
}
