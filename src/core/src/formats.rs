//! The rules that differ between [command formats](crate::command::FORMAT).
//!
//! Contract: nothing else compares a format with a number; a tidy test checks that. No rule here can be deleted: a killed node has acknowledged
//! entries that only its log holds, and under newer rules a claim that was refused could become a grant.

/// The rules by which a command of one format is applied.
#[derive(Clone, Copy, Debug)]
pub struct FormatRules(u8);

/// Each rule with the first format that has it.
macro_rules! rules {
    ($($(#[$doc:meta])+ $name:ident: $first:literal,)+) => {
        impl FormatRules {
            /// The rules of a format.
            #[must_use]
            pub const fn of(format: u8) -> Self {
                Self(format)
            }

            $($(#[$doc])+ #[must_use] pub const fn $name(self) -> bool {
                self.0 >= $first
            })+
        }
    };
}

rules! {
    /// A key whose holders have all vouched that nothing happened takes another request.
    takes_corrected_request: 2,
    /// A retry in the second half of a key's memory renews it.
    late_retry_renews_memory: 2,

    /// A holder can vouch that nothing happened after its mark too.
    vouches_after_mark: 3,
    /// The [exact form](crate::forms) of a request decides, not the bytes of its fingerprint.
    compares_exact_form: 3,
    /// A grant says whether its claim is marked.
    marks_within_claim: 3,
    /// A record keeps the reason of a release.
    keeps_release_reason: 3,
    /// A record [notes](crate::protect) that its value was protected.
    notes_protection: 3,
    /// There are [routes](crate::regions), and a claim says what to do in a gap.
    has_routes: 3,

    /// A claim with `first_sent` is remembered until it is too old.
    remembers_dated_claims: 4,
    /// A claim says when the cluster's history, or a route, may have forgotten its key.
    notes_forgotten_keys: 4,
    /// A holder's outcome is kept although a verdict, a gap or a conflict has ended its claim.
    completes_after_verdict: 4,
    /// An erased doubt stays listed until an outcome or a verdict ends it.
    lists_erased_doubts: 4,
    /// A run of a conflict keeps its request and its end, and can be made the kept one.
    describes_lost_runs: 4,
    /// No outcome and no run of a conflict is dropped before somebody has seen it.
    keeps_unseen_runs: 4,
    /// A claim gets no first mark while its key has a conflict.
    conflict_stops_first_mark: 4,
    /// Under a route, a reset spares an outcome that it has not seen, and outlasts the copy of one that it has.
    resets_only_what_it_saw: 4,
    /// Two versions are no conflict if one only repeats the other, or tells of it.
    merges_repeated_runs: 4,
    /// Revisions on both sides of a gap are put in order.
    orders_revisions_across_gaps: 4,
    /// The first change after a region's unconfirmed start is noted as a branch.
    notes_branches: 4,
    /// A release notes the runs that it may have missed, in a gap or after a loss.
    notes_partial_releases: 4,
    /// A record clears a gap only for its own request.
    clears_gap_for_one_request: 4,
    /// A feed sends records with the fields that the rules above have added.
    feeds_whole_records: 4,
    /// A feed names the term and the time of the entry at its cursor.
    feeds_positions: 4,
    /// A feed follows a shard of its source through a [split](crate::split).
    feeds_follow_splits: 4,

    /// A claim that says nothing about the mark lapses into doubt.
    doubts_without_mark: 5,
    /// A new key that [lacks its id](crate::missing_id) is refused.
    refuses_missing_ids: 5,
    /// The digests of a request's types decide, and a typed field that is null equals an absent one.
    compares_types: 5,
    /// A claim may be [dated](crate::Dated) by its broker.
    dates_by_queue: 5,
    /// Every [loss of records](crate::regions::losses) is a gap. Apply judges it, and an import answers its doubts.
    every_loss_is_a_gap: 5,
    /// Only the leader judges a route's horizon, since log time may be ahead of the wall clocks.
    leader_judges_horizon: 5,
    /// A record may have a [flow](crate::flow), and names its holder.
    has_flows: 5,
    /// An erased doubt stays one if an import lengthens its memory.
    import_spares_erased_doubt: 5,
}
