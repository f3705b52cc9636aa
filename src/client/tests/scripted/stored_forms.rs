//! Stored records are found by these keys, and compared with these fingerprints. A value here never changes.

use hapax_client::fingerprint::Print;
use hapax_client::{Address, Fingerprint, Key, Operation, Tenant, fingerprint, keys};
use std::time::Duration;

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn printed(fingerprint: Fingerprint) -> String {
    format!("{} {}", fingerprint.algorithm, hex(&fingerprint.digest))
}

#[test]
fn fingerprints_keep_their_values() {
    let body =
        r#"{"currency": "EUR", "amount": 12.50, "items": [1e3, -0.0, "é\u00e9"], "note": null}"#.as_bytes();
    let found = [
        fingerprint::bytes(b"12.34 EUR"),
        fingerprint::json(body).unwrap(),
        fingerprint::of(&(1234_u64, "EUR", 0.1_f64, Some(true))).unwrap().fingerprint,
        fingerprint::json_fields(body, &[("amount", "/amount"), ("currency", "/currency")])
            .unwrap()
            .fingerprint,
        Print::from(fingerprint::json(body).unwrap()).keyed(b"secret").fingerprint,
    ];
    let expected = [
        "1 990788be85d2c01a967b6382bb470b23b5d5ddd439b576023dfaf339bc53dd47",
        "2 90a7d2966b04bd7cc0f7853f6ae1159fa558020c1516eb11437bfc3727db5e3b",
        "2 61e4e089b3093bf16072afb9596fa114e433d51c574cf362bb97281973dc4119",
        "2 09471ba2dddb6924f9db3e7743fc3533c838d603367a6f9e61e73b9c73493ed5",
        "255 42aa8cf7e32bd2f86324977de28a3a936d28688efe7c5f83373d08ffa3e20645",
    ];
    assert_eq!(found.map(printed), expected);
}

#[test]
fn exact_fingerprints_keep_their_values() {
    let body = br#"{"amount": 1.000000000000000001, "id": 12345678901234567890123}"#;
    let prints = [Print::json(body).unwrap(), Print::json_fields(body, &[("amount", "/amount")]).unwrap()];
    let found: Vec<String> =
        prints.iter().flat_map(|it| [it.fingerprint, it.to_get()]).map(printed).collect();
    let expected = [
        "2 c7dc6bef0a1d3082c179cfd590c65f16207f162a04ffdc2ddab3dc418e14af92",
        "2 c7dc6bef0a1d3082c179cfd590c65f16207f162a04ffdc2ddab3dc418e14af92",
        "2 c2b11e657e12fd177359627ca89412018e2274d0873cfbfcf1fc50f685582e9e",
        "130 c2b11e657e12fd177359627ca8941201d2cf5cfcf972efb734aa7685317bdc52",
    ];
    assert_eq!(found, expected);
}

#[test]
fn derived_keys_keep_their_values() {
    let stored =
        |key: Key| hex(Address::new(&Tenant::new("a").unwrap(), &Operation::new("b").unwrap(), &key).key());
    let composed = keys::composed(&["order", "991"]).unwrap();
    let found = [
        keys::content("invoice", &["a", "b"]).unwrap(),
        keys::time_window(&composed, 1_800_000_000_000, Duration::from_secs(3600)).unwrap(),
        composed,
    ];
    let expected = [
        "696e766f6963653a68736f7673656366787365686e366f7168676e33376d63346e6a61736266786a613333746536687a7171646d32786f6b71337071",
        "6f726465725c3a3939313a77333630303030303a353030303030",
        "6f726465723a393931",
    ];
    assert_eq!(found.map(stored), expected);
}
