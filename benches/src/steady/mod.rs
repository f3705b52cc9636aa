//! A steady state: three nodes under constant load, for several lives of a shortened retention.
//!
//! Contract: a *life* is the time from a key's completion until it is forgotten. Halfway through the third life a node is
//! killed and started again, and halfway through the fourth another one loses its disk. Disk, memory and writes are those of
//! the first node, which is never disturbed and has a replica of every record.

mod callers;
mod pattern;
mod sample;

pub use pattern::Pattern;

use crate::curves::bench::as_f64;
use crate::curves::report::{Curve, Figures, Point};
use crate::curves::shape::{Axis, Column, MIB, MS, Panel, Shape, column, line};
use crate::servers;
use anyhow::Result;
use callers::Callers;
use hapax_nodes::TestCluster;
use sample::Sampler;
use serde::Serialize;
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// The samples of one life.
const SAMPLES: u32 = 10;
/// The samples after which a node is killed, and after which one loses its disk.
const KILL_AT: u32 = 5 * SAMPLES / 2;
const WIPE_AT: u32 = 7 * SAMPLES / 2;
/// Into how many windows a life is sealed, and the size of a new record for that estimate.
const WINDOWS_IN_A_LIFE: f64 = 80.0;
const RECORD_BYTES: f64 = 200.0;

/// What to run.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The keys, tenants and policies.
    pub pattern: Pattern,
    /// Executions a second.
    pub rate: u32,
    /// From the completion of a key until it is forgotten.
    pub life: Duration,
    /// How many lives to run.
    pub lives: u32,
    /// Whether to scale `storage.window_bytes` down with the life; a program before 0.3.0 refuses that setting.
    pub scales_windows: bool,
    /// Hapax's program.
    pub program: PathBuf,
    /// Where all data goes; the system's temporary directory where absent.
    pub dir: Option<PathBuf>,
}

/// What was measured.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Findings {
    /// Ten in each life; `x` is the number of lives so far.
    pub samples: Vec<Point>,
    /// Answers that broke the rules.
    pub wrong: Vec<String>,
}

const COLUMNS: [Column; 9] = [
    column("disk_bytes", "disk MiB", MIB, 1),
    column("disk_bytes_per_record", "B/live record", 1.0, 0),
    column("written_bytes_per_execution", "B written/execution", 1.0, 0),
    column("memory_bytes", "memory MiB", MIB, 0),
    column("filter_bytes_per_record", "filter B/record", 1.0, 2),
    column("windows", "windows", 1.0, 0),
    column("executions_per_s", "executions/s", 1.0, 0),
    column("p99_us", "p99 ms", MS, 1),
    column("errors", "errors", 1.0, 0),
];

const fn panel(y: &'static str, is_log: bool, lines: &'static [crate::curves::shape::Line]) -> Panel {
    Panel { y, is_log, lines }
}

static SHAPE: Shape = Shape {
    name: "steady",
    title: "Constant load",
    x: Axis { label: "lives", is_log: false },
    series: "",
    columns: &COLUMNS,
    panels: &[
        panel("records on disk, MiB", false, &[line("disk_bytes", "", MIB)]),
        panel("memory, MiB", false, &[line("memory_bytes", "", MIB)]),
        panel("executions a second", false, &[line("executions_per_s", "", 1.0)]),
        panel("p99 of an execution, ms", true, &[line("p99_us", "", MS)]),
    ],
};

impl Findings {
    /// Every sample, for a plot.
    #[must_use]
    pub fn curve(&self) -> Curve {
        Curve { shape: &SHAPE, points: self.samples.clone() }
    }

    /// One point for each life: the sum of its errors, the median of its p99, and the mean of the other figures.
    #[must_use]
    pub fn by_life(&self) -> Curve {
        let of_life = |(samples, life): (&[Point], u32)| {
            let figure = |column: &Column| {
                let mut values: Vec<f64> =
                    samples.iter().filter_map(|it| it.figures.get(column.figure).copied()).collect();
                values.sort_by(f64::total_cmp);
                let sum: f64 = values.iter().sum();
                let median = *values.get(values.len() / 2)?;
                let value = match column.figure {
                    "errors" => sum,
                    "p99_us" => median,
                    _ => sum / as_f64(values.len() as u64),
                };
                Some((column.figure, value))
            };
            point(life.into(), COLUMNS.iter().filter_map(figure).collect())
        };
        Curve { shape: &SHAPE, points: self.samples.chunks(SAMPLES as usize).zip(1..).map(of_life).collect() }
    }
}

fn point(x: f64, figures: Figures) -> Point {
    Point { x, series: String::new(), round: 1, figures }
}

/// Runs it; `tell` gets the findings after each sample.
///
/// # Errors
/// When the nodes cannot be started or measured.
pub async fn run(plan: &Plan, tell: &mut dyn FnMut(&Findings)) -> Result<Findings> {
    let records = f64::from(plan.rate) * plan.life.as_secs_f64();
    let window_bytes = (records * RECORD_BYTES / WINDOWS_IN_A_LIFE).clamp(16_384.0, 128.0 * MIB);
    let storage =
        if plan.scales_windows { format!("window_bytes = {window_bytes:.0}\n") } else { String::new() };
    let spec =
        servers::hapax(3, Some(1), plan.dir.clone()).extra(&storage).extra(&plan.pattern.policies(plan.life));
    let nodes = TestCluster::start(&plan.program, spec).await?;

    let began = Instant::now();
    let callers = Callers::start(nodes.client().await?, plan, began);
    let mut sampler = Sampler::new(&nodes, began)?;
    let mut findings = Findings::default();
    for sample in 1..=plan.lives * SAMPLES {
        sleep_until(began + plan.life * sample / SAMPLES).await;
        let calls = callers.take();
        findings.wrong.extend(calls.wrong.iter().cloned());
        let figures = sampler.take(&nodes, &calls).await?;
        findings.samples.push(point(f64::from(sample) / f64::from(SAMPLES), figures));
        tell(&findings);

        match sample {
            KILL_AT => restart(&nodes, 1, false)?,
            WIPE_AT => restart(&nodes, 2, true)?,
            _ => {}
        }
    }

    drop(callers);
    nodes.all_ready().await?;
    nodes.settled(&[0, 1, 2]).await?;
    Ok(findings)
}

fn restart(nodes: &TestCluster, node: usize, loses_its_disk: bool) -> Result<()> {
    nodes.kill(node)?;
    if loses_its_disk {
        std::fs::remove_dir_all(nodes.data_dir(node))?;
    }
    nodes.launch(node)
}
