//! `hapax-bench steady` on real nodes.

use crate::program::{node, report};
use serde_json::json;

#[test]
fn no_retry_runs_again_through_a_kill_and_a_lost_disk() {
    let Some(program) = node() else { return };
    let (found, text) = report(&program, "steady --pattern retentions --rate 100 --life 4 --lives 4");
    assert_eq!(found["wrong"], json!([]));
    let samples = found["samples"].as_array().unwrap();
    assert_eq!(samples.len(), 40, "{text}");
    for figure in ["windows", "disk_bytes_per_record", "executions_per_s"] {
        assert!(samples.iter().any(|sample| sample[figure].as_f64() > Some(0.0)), "{figure}: {text}");
    }
}
