//! The check of the last backup. A cluster does not know its backups, so it reads their directory.

use super::check::Check;
use crate::args::ms;
use crate::render::{span, utc};
use hapax_server::backup::{Backup, Manifest, series};
use hapax_wire::ClusterId;
use hapax_wire::founding::FoundingId;
use std::path::Path;
use std::time::Duration;

const NAME: &str = "backup";
const SCHEDULE: &str = "schedule `hapax backup DIR --keep 7`, and read its log; see docs/operating/backup.md";

/// Looks for a complete backup of this cluster that is at most `age_max` old.
pub(super) fn check(
    dir: Option<&Path>,
    cluster: Option<ClusterId>,
    founding: Option<FoundingId>,
    age_max: Duration,
    now_ms: u64,
) -> Check {
    let Some(dir) = dir else { return Check::skipped(NAME, "give --backups") };
    let mut places = match series::directories(dir) {
        Ok(places) => places,
        Err(error) => return Check::failed(NAME, format!("{error:#}"), SCHEDULE),
    };
    places.push(dir.to_owned());
    let complete = places.iter().filter_map(|place| Some((place, Backup::at(place).open().ok()?)));
    let is_other = |manifest: &Manifest| {
        founding.zip(manifest.founding.as_ref()).is_some_and(|(id, it)| id.to_string() != *it)
    };
    let own = complete
        .filter(|(_, (manifest, map))| cluster.is_none_or(|id| map.cluster == id) && !is_other(manifest));
    let Some((place, (manifest, _))) = own.max_by_key(|(_, (manifest, _))| manifest.began_ms) else {
        let why = format!("{} has no complete backup of this cluster that this user can read", dir.display());
        return Check::failed(
            NAME,
            why,
            &format!("run this command as the owner of the backups, or {SCHEDULE}"),
        );
    };
    let (shown, began_ms) = (place.display(), manifest.began_ms);
    let age_ms = now_ms.saturating_sub(began_ms);
    let unchecked = if cluster.is_none() { "; which cluster it is of was not checked" } else { "" };
    let found = format!("{shown} is {} old{unchecked}", span(age_ms));
    let is_ahead = began_ms > now_ms.saturating_add(60_000);
    let damaged = Backup::at(place).check_sizes(&manifest).err();
    Check::ok(NAME, &found)
        .warn(is_ahead.then(|| format!("{shown} is dated {}", utc(began_ms))), "correct the clocks")
        .fail((age_ms > ms(age_max)).then_some(found), SCHEDULE)
        .fail(damaged.map(|error| format!("{error:#}")), "take a new backup")
}
