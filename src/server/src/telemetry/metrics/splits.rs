//! The number of shards, and the splits that this node drives.

use super::{Families, Kind};
use hapax_cluster::node::Node;
use hapax_raft::base::split_progress::Activity;

/// Adds them.
pub(super) fn of_node(families: &mut Families, node: &Node) {
    let map = node.map();
    let help = "Shows how many data shards the cluster has, without those of splits that have not ended.";
    let done = map.splits().filter(|it| it.stage == hapax_wire::map::SplitStage::Done).count();
    families.single(Kind::Gauge, "hapax_shards", help, f64::from(map.modulus()) + done as f64);
    let help = "Shows how many data shards the cluster shall have.";
    families.single(Kind::Gauge, "hapax_shards_target", help, map.target_shards().into());

    let figures = node.context().splits.lock().clone();
    let phases = Activity::ALL.into_iter().map(|activity| {
        let count = figures.running.values().filter(|it| it.activity == activity).count();
        (vec![("phase", activity.name().to_owned())], count as f64)
    });
    let help = "Shows how many splits this node drives, by phase: preparing, copying, switching or dropping.";
    families.labelled(Kind::Gauge, "hapax_splits", help, phases);

    let steps = [("copied", figures.copied), ("dropped", figures.dropped)];
    let records = steps.into_iter().map(|(step, count)| (vec![("step", step.to_owned())], count as f64));
    let help = "Counts the records of the splits that this node has driven: copied to a new shard, or dropped from the old one.";
    families.labelled(Kind::Counter, "hapax_split_records_total", help, records);
    let help = "Shows the longest time for which a split that this node drove has held calls before its new shard served, in seconds.";
    families.single(Kind::Gauge, "hapax_split_pause_seconds", help, figures.pause_max.as_secs_f64());
}
