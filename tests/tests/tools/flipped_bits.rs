//! Flipped bits in the files of a stopped node: a few of them, by the program that tries thousands.

use anyhow::{Context as _, Result, ensure};
use hapax_tests::note;
use std::process::Command;

fn cost_nothing(nodes: &str, bits: u32) -> Result<()> {
    let bits_text = bits.to_string();
    // One job: filling its cluster takes longer than trying these few bits.
    let arguments = ["--nodes", nodes, "--bits", &bits_text, "--jobs", "1", "--seed", "1", "--json"];
    let output = Command::new(env!("CARGO_BIN_EXE_flipped-bits")).args(arguments).output()?;
    let (said, log) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    ensure!(output.status.success(), "{said}\n{log}");
    let figures: serde_json::Value = serde_json::from_str(said.trim()).context("the figures")?;
    note!("{figures}");
    let count = |name: &str| figures[name].as_u64().unwrap_or(0);
    ensure!(count("served") + count("refused") + count("quarantined") == u64::from(bits), "{figures}");
    ensure!(count("served") > 0, "{figures}");
    Ok(())
}

#[test]
fn a_flipped_bit_in_any_file_of_a_lone_node_costs_no_result() -> Result<()> {
    cost_nothing("1", 24)
}

#[test]
fn a_flipped_bit_in_any_file_of_one_of_three_nodes_costs_no_result() -> Result<()> {
    cost_nothing("3", 8)
}
