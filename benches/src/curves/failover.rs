//! The death of a node that leads, over shards: how long each of them acknowledges no write. See [`hapax_nodes::failover`].

use super::Session;
use super::bench::as_f64;
use super::report::Figures;
use super::restart::ms;
use super::shape::{Axis, Column, Line, Of, Panel, Shape, column, line};
use crate::servers;
use hapax_nodes::failover::{Options, percentile, run as kill};

const NODES: u16 = 3;
const SHARDS: [u32; 5] = [1, 3, 8, 16, 64];

static SHAPE: Shape = Shape {
    name: "failover",
    title: "Death of a leader, three nodes",
    x: Axis { label: "shards", is_log: true },
    series: "",
    columns: &[
        column("led", "shards led", 1.0, 0),
        column("p50_ms", "p50 of shards ms", 1.0, 0),
        column("slowest_ms", "slowest shard ms", 1.0, 0),
        Column { of: Of::Highest, ..column("slowest_ms", "slowest of all kills ms", 1.0, 0) },
    ],
    panels: &[Panel {
        y: "from the kill to the next acknowledged write, ms",
        is_log: false,
        lines: &[
            line("p50_ms", "p50 of shards", 1.0),
            line("slowest_ms", "slowest shard", 1.0),
            Line { of: Of::Highest, ..line("slowest_ms", "slowest of all kills", 1.0) },
        ],
    }],
};

/// Kills leaders at each number of shards.
pub(super) async fn run(session: &mut Session<'_>) {
    for shards in SHARDS {
        let spec = servers::hapax(NODES, Some(shards), session.plan.dir.clone());
        // Each node is killed in turn, and must lead something.
        let spec = hapax_nodes::Spec { spread_leaders: true, ..spec };
        let (program, samples) = (session.plan.program.clone(), session.plan.repeats);
        let report = match Box::pin(kill(&Options { program, spec, samples, seed: 1 })).await {
            Ok(report) => report,
            Err(error) => {
                session.notes.failed(&format!("failover, {shards} shards"), &error);
                continue;
            }
        };
        for (round, times) in (1..).zip(&report.kills) {
            let (p50, slowest) = (percentile(times, 50), percentile(times, 100));
            let led = as_f64(times.len() as u64);
            let figures = Figures::from([("led", led), ("p50_ms", ms(p50)), ("slowest_ms", ms(slowest))]);
            session.notes.point(&SHAPE, f64::from(shards), "", round, figures);
        }
    }
}
