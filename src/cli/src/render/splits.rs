//! A split as one line.

use super::figures::age;
use hapax_server::telemetry::report::SplitRow;

/// Such as `shard 1 → 4: copying 41 %, 25m left`.
pub(crate) fn line(SplitRow { shard, child, activity, percent, left_ms, waits_for }: &SplitRow) -> String {
    let percent = percent.map(|percent| format!(" {percent} %")).unwrap_or_default();
    let clauses = [
        activity.as_ref().map(|activity| format!("{activity}{percent}")),
        left_ms.filter(|_| waits_for.is_none()).map(|ms| format!("{} left", age(ms))),
        waits_for.as_ref().map(|what| format!("waits for {what}")),
    ];
    format!("shard {shard} → {child}: {}", Vec::from_iter(clauses.into_iter().flatten()).join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_split_says_how_far_it_is_or_what_it_waits_for() {
        let activity = Some("copying".to_owned());
        let row = SplitRow {
            shard: 1,
            child: 4,
            activity,
            percent: Some(41),
            left_ms: Some(1_500_000),
            waits_for: None,
        };
        assert_eq!(line(&row), "shard 1 → 4: copying 41 %, 25m left");

        let row = SplitRow { waits_for: Some("the new shard".to_owned()), ..row };
        assert_eq!(line(&row), "shard 1 → 4: copying 41 %, waits for the new shard");
        assert_eq!(line(&SplitRow { activity: None, ..row }), "shard 1 → 4: waits for the new shard");
    }
}
