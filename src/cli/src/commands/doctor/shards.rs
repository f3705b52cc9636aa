//! Whether the cluster has outgrown its shards.

use super::check::Check;
use crate::render::figures::counted;
use hapax_client::NodeReport;
use hapax_client::map::Map;
use hapax_cluster::plan::splits::{Sample, cause_to_double};
use hapax_core::META_SHARD;

const NAME: &str = "shards";

/// Advises a split under the conditions of `--auto-split`.
pub(super) fn check(map: Result<&Map, &str>, reports: &[NodeReport]) -> Check {
    let map = match map {
        Ok(map) => map,
        Err(why) => return Check::skipped(NAME, why),
    };
    let shards = counted(map.modulus().into(), "shard");
    if map.target_shards() > map.modulus() {
        let found = format!("splitting {shards} into {}", map.target_shards());
        let paused = map.settings.paused.then(|| format!("{found}, but the cluster is paused"));
        return Check::ok(NAME, found).warn(paused, "run `hapax cluster set --paused false`");
    }

    let mut sample = Sample::default();
    for status in reports.iter().filter_map(|report| report.status.as_ref().ok()) {
        for replica in status.shards.iter().filter(|it| it.shard != META_SHARD) {
            sample.replicas += 1;
            sample.records = sample.records.saturating_add(replica.records);
        }
        let size = status.engine.figures.iter().find(|figure| figure.name == "size_bytes");
        sample.bytes = sample.bytes.saturating_add(size.map_or(0, |figure| figure.value));
    }

    match cause_to_double(map, sample) {
        Some(cause) if map.splits_automatically() && !map.settings.paused => {
            Check::ok(NAME, format!("{cause}, so the shards will double by themselves"))
        }
        cause => {
            let next = format!(
                "run `hapax cluster set --shards {} --wait`; see docs/operating/splits.md",
                2 * map.modulus()
            );
            Check::ok(NAME, format!("the cluster has not outgrown its {shards}")).warn(cause, &next)
        }
    }
}
