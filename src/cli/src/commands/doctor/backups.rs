//! The check of the last backup. A cluster does not know its backups, so it reads their place.

use super::check::Check;
use crate::args::ms;
use crate::render::{span, utc};
use hapax_server::backup::archive::{Archive, Head};
use hapax_server::backup::{Backup, Outline, Place};
use hapax_wire::ClusterId;
use hapax_wire::founding::FoundingId;
use std::ffi::OsStr;
use std::time::Duration;

const NAME: &str = "backup";
const SCHEDULE: &str = "schedule `hapax backup DIR --keep 7`, and read its log; see docs/operating/backup.md";
const FOLLOW: &str = "run `hapax backup --follow`, and read its log; see docs/runbooks/archive-behind.md";
/// How far an archive may be behind, ms. An idle follower writes once a minute.
const ARCHIVE_LAG_MAX_MS: u64 = 300_000;

/// Looks for a complete backup of this cluster that is at most `age_max` old.
pub(super) fn check(
    given: Option<&OsStr>,
    cluster: Option<ClusterId>,
    founding: Option<FoundingId>,
    age_max: Duration,
    now_ms: u64,
) -> Check {
    let Some(given) = given else { return Check::skipped(NAME, "give --backups") };
    let listed = Place::parse(given).and_then(|parent| Ok((parent.children()?, parent)));
    let (children, parent) = match listed {
        Ok(listed) => listed,
        Err(error) => return Check::failed(NAME, format!("{error:#}"), SCHEDULE),
    };
    let archive = Archive::at(parent.clone());
    match archive.head() {
        Ok(Some(head)) => return check_archive(&archive, &head, cluster, founding, now_ms),
        Ok(None) => {}
        Err(error) => return Check::failed(NAME, format!("{error:#}"), FOLLOW),
    }

    let places = children.iter().map(|name| parent.join(name)).chain([parent.clone()]);
    let complete = places.filter_map(|place| Some((Backup::outline(&place).ok()?, place)));
    let is_own = |outline: &Outline| {
        cluster.is_none_or(|id| id.to_string() == outline.cluster)
            && founding.zip(outline.founding.as_ref()).is_none_or(|(id, it)| id.to_string() == *it)
    };
    let own = complete.filter(|(outline, _)| is_own(outline));
    let Some((outline, place)) = own.max_by_key(|(outline, _)| outline.began_ms) else {
        let why = format!("{parent} has no complete backup of this cluster that this user can read");
        return Check::failed(
            NAME,
            why,
            &format!("run this command as the owner of the backups, or {SCHEDULE}"),
        );
    };
    let began_ms = outline.began_ms;
    let age_ms = now_ms.saturating_sub(began_ms);
    let unchecked = if cluster.is_none() { "; which cluster it is of was not checked" } else { "" };
    let found = format!("{place} is {} old{unchecked}", span(age_ms));
    let is_ahead = began_ms > now_ms.saturating_add(60_000);
    let damaged = outline.check_sizes(&place).err();
    Check::ok(NAME, &found)
        .warn(is_ahead.then(|| format!("{place} is dated {}", utc(began_ms))), "correct the clocks")
        .fail((age_ms > ms(age_max)).then_some(found), SCHEDULE)
        .fail(damaged.map(|error| format!("{error:#}")), "take a new backup")
}

fn check_archive(
    archive: &Archive,
    head: &Head,
    cluster: Option<ClusterId>,
    founding: Option<FoundingId>,
    now_ms: u64,
) -> Check {
    let is_own = cluster.is_none_or(|id| id.to_string() == head.header.cluster)
        && founding.is_none_or(|id| id.to_string() == head.header.founding);
    let Some(chain) = head.header.restorable().filter(|_| is_own) else {
        return Check::failed(NAME, format!("the archive {archive} has no base of this cluster"), FOLLOW);
    };

    let lag_ms = now_ms.saturating_sub(chain.whole_ms);
    let found = format!("the archive {archive} is {} behind", span(lag_ms));
    let damage =
        head.damage.clone().or_else(|| archive.check_presence(chain).err().map(|error| format!("{error:#}")));
    Check::ok(NAME, &found)
        .fail((lag_ms > ARCHIVE_LAG_MAX_MS).then_some(found), FOLLOW)
        .fail(damage, "run the follower with a short --base-every until it has a new base")
}
