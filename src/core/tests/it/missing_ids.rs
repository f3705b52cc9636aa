//! Keys that were made from a missing id.

use crate::world::*;
use hapax_core::missing_id::lacks_id;
use hapax_core::{At, Change, LogTime, Reply, transition};

fn at(index: u64) -> At {
    At { shard: 0, epoch: 0, index, position: 0, time: LogTime(index) }
}

#[test]
fn a_missing_value_is_found_as_a_key_and_as_a_part_of_one() {
    let words = [
        "undefined",
        "null",
        "None",
        "NaN",
        "[object Object]",
        "<nil>",
        "%!s(<nil>)",
        "<no value>",
        "00000000-0000-0000-0000-000000000000",
    ];
    let forms = [
        "{}",
        "m1:{}",
        "{}:7",
        "order-{}",
        "ORDER_{}",
        "m1/{}/refund",
        "acct_1Nv0FGQ9RK:{}",
        "id={}",
        "a.{}.b",
    ];
    for word in words {
        for form in forms.iter().chain(&["charge-0191e5c2-7b3a-7f00-8a6b-3c9d2e4f5a61-{}"]) {
            let key = form.replace("{}", word);
            assert!(lacks_id(key.as_bytes()), "{key}");
        }
    }
}

#[test]
fn it_is_found_beside_names_and_inside_printed_lists() {
    let named =
        ["Order-None", "userId_null", "charge/Acme/None", "v2charge-None", "cus_NffrFeUfNV2Hib-undefined"];
    for key in named.into_iter().chain(["('m1', None)", r#"["m1",null]"#, "order(None)"]) {
        assert!(lacks_id(key.as_bytes()), "{key}");
    }
}

#[test]
fn words_and_random_keys_that_contain_one_are_left_alone() {
    let texts =
        ["nullable", "annulled-7", "Nonesuch", "none", "m1:nan", "0191e5c2-0000-0000-0000-000000000000"];
    let random =
        ["Zk3-null-x9QaT7bW2pLq1", "NaN_q8Rt2LmZ0aVx7YcBn4", "ab9X/None+cD4fGh1Jk2Lm==", "x9QanullT7bW2pLq"];
    for key in texts.iter().chain(&random) {
        assert!(!lacks_id(key.as_bytes()), "{key}");
    }
    assert!(!lacks_id(b"\x9f\x01:NaN:\xe2\x11"));
}

#[test]
fn such_a_key_gets_no_record_but_keeps_the_one_that_it_has() {
    let without_id = claim_with(2, |claim| claim.lacks_id = true);
    let refused = transition(None, &without_id, at(1)).unwrap();
    assert!(matches!(&refused.reply, Reply::Error(it) if it.field.as_deref() == Some("key")), "{refused:?}");
    assert_eq!(refused.change, Change::Keep);

    let Change::Put(claimed) = transition(None, &in_format(4, claim(1)), at(1)).unwrap().change else {
        panic!()
    };
    let Change::Put(open) = transition(Some(&claimed), &release(claimed.token), at(2)).unwrap().change else {
        panic!()
    };
    assert_eq!(transition(Some(&open), &without_id, at(3)).unwrap().reply.name(), "granted");
}
