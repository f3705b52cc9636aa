//! `hapax-bench regions` on real nodes.

use crate::program::{node, report};

#[test]
fn both_clusters_get_the_same_load_and_the_standby_is_watched() {
    let Some(program) = node() else { return };
    let arguments = "regions --nodes 1 --rounds 1 --workers 8 --rate 200 --seconds 0.5 --warm-up 0";
    let (rounds, text) = report(&program, arguments);
    let round = &rounds[0];
    for cluster in ["unrouted", "routed"] {
        assert!(round[cluster]["read_back"].as_u64() > Some(0), "{text}");
    }
    assert_eq!(round["routed"]["server_cores"].as_array().map(Vec::len), Some(2), "{round}");
    assert!(round["lags_ms"][0].is_u64() && text.lines().count() >= 3, "{text}");
}
