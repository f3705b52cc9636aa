//! Numbers that a double does not hold, between callers with and without the exact form.

use super::*;
use hapax_core::{Fields, Forms};

const AMOUNTS: [&str; 9] = [
    "1",
    "1.000000000000000001",
    "1.000000000000000002",
    "0",
    "1e-400",
    "1e16",
    "10000000000000001",
    "18446744073709551616",
    "1e999999999",
];

fn body(amount: &str) -> Vec<u8> {
    format!(r#"{{"amount": {amount}}}"#).into_bytes()
}

/// What a claim carries, for each way to compute it.
fn claimed(amount: &str) -> Vec<Forms> {
    let (text, chosen) = (body(amount), [("amount", "/amount")]);
    let prints = [
        json(&text).map(Print::from),
        json_fields(&text, &chosen),
        Print::json(&text),
        Print::json_fields(&text, &chosen),
    ];
    let prints = prints.into_iter().map(|print| print.expect("json").declared_exact());
    prints.map(|print| Forms::of(print.fingerprint, &print.fields)).collect()
}

#[test]
fn different_amounts_are_different_requests() {
    for (a, b) in AMOUNTS.iter().flat_map(|a| AMOUNTS.iter().map(move |b| (a, b))) {
        assert_eq!(json(&body(a)) == json(&body(b)), a == b, "{a} and {b}");
        for (ours, theirs) in
            claimed(a).iter().flat_map(|it| claimed(b).into_iter().map(move |other| (it, other)))
        {
            assert_eq!(ours.is_same(&theirs), a == b, "{a} and {b}");
        }
    }
    assert_eq!(json(&body("1e16")), json(&body("10000000000000000.0")));
}

#[test]
fn a_caller_with_the_first_form_alone_makes_the_same_request() {
    for amount in ["1", "0.1", "0.10000000000000001", "1.000000000000000001", "1e-400", "10000000000000001"] {
        let digest = sha256(&canonical_text(&body(amount)).expect("within the limits"));
        let fingerprint = Fingerprint { algorithm: Fingerprint::ALGORITHM_SHA256_JSON, digest };
        let first = Forms::of(fingerprint, &Fields::default());
        assert!(claimed(amount).iter().all(|ours| ours.is_same(&first) && first.is_same(ours)), "{amount}");
        assert!(claimed("2.000000000000000001").iter().all(|other| !other.is_same(&first)), "{amount}");
        let keyed = Print::json(&body(amount)).expect("json").keyed(b"secret");
        assert_eq!(keyed.fingerprint, Print::from(fingerprint).keyed(b"secret").fingerprint);
        assert!(keyed.fields.exact().is_some_and(|exact| *exact != digest), "the exact form is keyed, too");
    }
}

#[test]
fn a_value_keeps_its_digits_or_is_refused() {
    assert_eq!(of(&[1e16]), json(b"[10000000000000000]").map(Print::from));
    assert_eq!(of(&u128::MAX), json(u128::MAX.to_string().as_bytes()).map(Print::from));
    assert_eq!(of(&0.1_f32), json(b"0.10000000149011612").map(Print::from));
    for number in [f64::NAN, f64::INFINITY, f64::NEG_INFINITY] {
        let nested = std::collections::BTreeMap::from([("a", vec![(1, Some(number))])]);
        assert_eq!(of(&nested).map_err(|invalid| invalid.field), Err("body"));
    }
    assert!(of(&f32::NAN).is_err());
}
