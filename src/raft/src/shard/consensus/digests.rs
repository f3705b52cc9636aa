//! The rolling digests that a replica remembers, and how it judges those of its peers.
//!
//! Replicas that applied the same entry have the same digest, or one of them is wrong. Each remembers its digest at
//! every multiple of [`ENTRIES_PER_DIGEST`] and asks the others for theirs at some of these. A replica that differs from a
//! majority stops; if there is no majority at all, every replica stops. A difference that replicas which have not answered
//! could still decide is not judged at once: see [`crate::shard::tasks::compare_digests`].

use hapax_wire::limits::DIGESTS;
use std::collections::VecDeque;

/// Digests are remembered at multiples of this index.
pub const ENTRIES_PER_DIGEST: u64 = 64;
/// Number of digests remembered.
const REMEMBERED_DIGESTS_MAX: usize = 256;

/// A rolling digest.
pub type Digest = [u8; 16];

/// The digests that one replica remembers, oldest first.
#[derive(Debug, Default)]
pub struct DigestRing {
    points: VecDeque<(u64, Digest)>,
}

impl DigestRing {
    /// Adds the digest after the entry at `index`, if it is one to remember.
    pub fn note(&mut self, index: u64, digest: Digest) {
        if !index.is_multiple_of(ENTRIES_PER_DIGEST) {
            return;
        }
        if self.points.len() == REMEMBERED_DIGESTS_MAX {
            self.points.pop_front();
        }
        self.points.push_back((index, digest));
    }

    /// Forgets all digests: a snapshot has replaced the state.
    pub fn clear(&mut self) {
        self.points.clear();
    }

    /// The digest at `index`, if it is remembered.
    #[must_use]
    pub fn at(&self, index: u64) -> Option<Digest> {
        let position = self.points.binary_search_by_key(&index, |(index, _)| *index).ok()?;
        self.points.get(position).map(|(_, digest)| *digest)
    }

    /// Digests to compare: the newest few, and some spread over the rest for peers that lag.
    #[must_use]
    pub fn samples(&self) -> Vec<(u64, Digest)> {
        let newest = self.points.len().saturating_sub(DIGESTS / 2);
        let step = newest.div_ceil(DIGESTS / 2).max(1);
        let older = self.points.iter().take(newest).step_by(step);
        older.chain(self.points.iter().skip(newest)).copied().collect()
    }
}

/// How a replica's digest compares with those of its group at one index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Judgement {
    /// No digest differs.
    Same,
    /// Another replica differs; this one is in the majority.
    OthersDiffer,
    /// A majority agrees on another digest.
    InTheMinority,
    /// Digests differ, and replicas that have not answered could decide.
    Open,
    /// Digests differ, and no majority can agree.
    NoMajority,
}

/// Judges one index: the `own` digest and those of the `others` that answered, in a group of `replicas`.
#[must_use]
pub fn judge(own: Digest, others: &[Digest], replicas: usize) -> Judgement {
    if others.iter().all(|other| *other == own) {
        return Judgement::Same;
    }
    let quorum = replicas / 2 + 1;
    let votes = |digest: Digest| usize::from(digest == own) + others.iter().filter(|o| **o == digest).count();
    if votes(own) >= quorum {
        return Judgement::OthersDiffer;
    }
    let best = others.iter().map(|other| votes(*other)).max().unwrap_or(0);
    if best >= quorum {
        return Judgement::InTheMinority;
    }
    let silent = replicas.saturating_sub(others.len() + 1);
    if best.max(votes(own)) + silent >= quorum { Judgement::Open } else { Judgement::NoMajority }
}

/// The replicas that have the most common of these digests.
#[must_use]
pub fn majority(digests: &[(u64, Digest)]) -> Vec<u64> {
    let with = |digest: Digest| digests.iter().filter(move |(_, other)| *other == digest);
    let most_common = digests.iter().map(|(_, digest)| *digest).max_by_key(|digest| with(*digest).count());
    most_common.into_iter().flat_map(with).map(|(replica, _)| *replica).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: Digest = [1; 16];
    const B: Digest = [2; 16];
    const C: Digest = [3; 16];

    #[test]
    fn the_majority_is_right() {
        assert_eq!(judge(A, &[A, A], 3), Judgement::Same);
        assert_eq!(judge(A, &[A, B], 3), Judgement::OthersDiffer);
        assert_eq!(judge(B, &[A, A], 3), Judgement::InTheMinority);
        assert_eq!(judge(B, &[A, A, A, B], 5), Judgement::InTheMinority);
    }

    #[test]
    fn without_a_majority_all_stop_unless_a_missing_answer_could_decide() {
        assert_eq!(judge(A, &[B], 3), Judgement::Open);
        assert_eq!(judge(A, &[B, C], 3), Judgement::NoMajority);
        assert_eq!(judge(A, &[B], 2), Judgement::NoMajority);
        assert_eq!(judge(A, &[], 3), Judgement::Same);
        assert_eq!(judge(A, &[B, C, B, A], 5), Judgement::NoMajority);
        assert_eq!(judge(A, &[B, B], 5), Judgement::Open);
    }

    #[test]
    fn a_ring_remembers_every_64th_index_and_offers_at_most_16() {
        let mut ring = DigestRing::default();
        for index in 0..=100_000 {
            ring.note(index, [u8::try_from(index % 251).unwrap(); 16]);
        }
        let newest = 100_000 / ENTRIES_PER_DIGEST * ENTRIES_PER_DIGEST;
        assert_eq!(ring.at(newest), Some([u8::try_from(newest % 251).unwrap(); 16]));
        assert_eq!(ring.at(newest - 1), None);
        assert_eq!(ring.at(newest - 256 * ENTRIES_PER_DIGEST), None);
        let samples = ring.samples();
        assert!(samples.len() <= DIGESTS, "{}", samples.len());
        assert_eq!(samples.last().map(|(index, _)| *index), Some(newest));
        assert!(samples.first().is_some_and(|(index, _)| *index <= newest - 200 * ENTRIES_PER_DIGEST));
    }
}
