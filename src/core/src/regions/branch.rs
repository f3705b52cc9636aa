//! Records that a region has changed on two histories: before its disks were set back, and after (rule 29).
//!
//! A version vector puts all changes of one region in one line, so one such version would replace the other, and with it the
//! evidence of a run. The first change after an unconfirmed start therefore notes the version that it follows.

use super::ancestry::{Ancestry, Branch, Dot, Vector};
use super::table::ShardRoute;
use crate::formats::FormatRules;
use crate::record::Record;
use crate::time::LogTime;
use crate::token::Token;

/// Notes a change that follows the version `base`, if it is the first since an unconfirmed start. By rule 26, such a start lifts
/// the positions to the floor of its gap.
pub(super) fn note(ancestry: &mut Ancestry, route: &ShardRoute, base: Vector, first: Dot, time: LogTime) {
    let is_first = route.gap.is_some_and(|gap| base.of(first.side) < gap.floor && gap.floor <= first.at);
    if is_first && route.is_unconfirmed && FormatRules::of(route.format).notes_branches() {
        let kept_until = ancestry.kept_until;
        ancestry.add_branches(&[Branch { base, first, time, kept_until, merged: Token::NONE }]);
    }
}

/// The branch of an incoming record that lacks a change which the local one has, marked as merged.
pub(super) fn diverging(local: &Record, incoming: &Record, route: &ShardRoute) -> Option<Branch> {
    let theirs = incoming.routed.as_deref()?;
    let open =
        theirs.branches.iter().filter(|it| it.merged == Token::NONE && theirs.vector.has_seen(it.first));
    open.map(|it| Branch { merged: theirs.vector.of(it.first.side), ..*it })
        .find(|it| is_beside(local, it, route))
}

fn is_beside(local: &Record, branch: &Branch, route: &ShardRoute) -> bool {
    let ours = local.ancestry();
    if let Some(known) = ours.branches.iter().find(|it| it.first == branch.first && it.time == branch.time) {
        return known.merged != Token::NONE && known.merged < branch.merged;
    }

    // A version that comes from the branch has its position and its time.
    let may_follow = ours.vector.has_seen(branch.first) && ours.kept_until >= branch.kept_until;

    // One that had ended by then was rightly absent. Its lease is longer here.
    let had_ended = local.retained(branch.time.after(route.route.settings.max_skew_ms)).is_none();

    // The vectors themselves show a change of the other region.
    let side = branch.first.side;
    let is_later = ours.vector.of(side) > branch.base.of(side)
        && ours.vector.of(side.other()) <= branch.base.of(side.other());
    is_later && !may_follow && !had_ended
}
