//! Uses of `hapax_client::replies`. Written by `tests/compat/make/rust_surface.py`.

use super::{any, is};
use hapax_client as hapax;

const _: () = {
    fn is_same(it: hapax::replies::Answer) -> hapax::Answer { it }
};

const _: () = {
    fn is_same(it: hapax::replies::Basis) -> hapax::Basis { it }
};

const _: () = {
    fn rebuild(it: hapax::replies::CompletedReply) -> hapax::replies::CompletedReply {
        match it {
            hapax::replies::CompletedReply { late, expires_at } => hapax::replies::CompletedReply {
                late: is::<bool>(late),
                expires_at: is::<hapax::LogTime>(expires_at),
            },
        }
    }
    fn has_traits() where hapax::replies::CompletedReply: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::replies::Ended) -> hapax::replies::Ended {
        match it {
            hapax::replies::Ended::Released => hapax::replies::Ended::Released,
            hapax::replies::Ended::Lapsed => hapax::replies::Ended::Lapsed,
        }
    }
    fn has_traits() where hapax::replies::Ended: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::replies::Granted) -> hapax::replies::Granted {
        match it {
            hapax::replies::Granted { token, attempt, lease_ms, lease_left_ms, checkpoint, takeover, prior_mark, recovered, shadow_of } => hapax::replies::Granted {
                token: is::<hapax::Token>(token),
                attempt: is::<u32>(attempt),
                lease_ms: is::<u64>(lease_ms),
                lease_left_ms: is::<u64>(lease_left_ms),
                checkpoint: is::<Option<hapax::Blob>>(checkpoint),
                takeover: is::<bool>(takeover),
                prior_mark: is::<bool>(prior_mark),
                recovered: is::<bool>(recovered),
                shadow_of: is::<Option<Box<hapax::Reply>>>(shadow_of),
            },
        }
    }
    fn has_traits() where hapax::replies::Granted: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::replies::InDoubtReply) -> hapax::replies::InDoubtReply {
        match it {
            hapax::replies::InDoubtReply { token, attempt, since, checkpoint } => hapax::replies::InDoubtReply {
                token: is::<hapax::Token>(token),
                attempt: is::<u32>(attempt),
                since: is::<hapax::LogTime>(since),
                checkpoint: is::<hapax::Blob>(checkpoint),
            },
        }
    }
    fn has_traits() where hapax::replies::InDoubtReply: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::replies::InFlight) -> hapax::replies::InFlight {
        match it {
            hapax::replies::InFlight { attempt, lease_left_ms, retry_after_ms } => hapax::replies::InFlight {
                attempt: is::<u32>(attempt),
                lease_left_ms: is::<u64>(lease_left_ms),
                retry_after_ms: is::<u64>(retry_after_ms),
            },
        }
    }
    fn has_traits() where hapax::replies::InFlight: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::replies::Mismatch) -> hapax::replies::Mismatch {
        match it {
            hapax::replies::Mismatch { algorithm, fields } => hapax::replies::Mismatch {
                algorithm: is::<bool>(algorithm),
                fields: is::<Vec<String>>(fields),
            },
        }
    }
    fn has_traits() where hapax::replies::Mismatch: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::replies::Renewed) -> hapax::replies::Renewed {
        match it {
            hapax::replies::Renewed { deadline, lease_left_ms, marked } => hapax::replies::Renewed {
                deadline: is::<hapax::LogTime>(deadline),
                lease_left_ms: is::<u64>(lease_left_ms),
                marked: is::<bool>(marked),
            },
        }
    }
    fn has_traits() where hapax::replies::Renewed: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::replies::Replayed) -> hapax::replies::Replayed {
        match it {
            hapax::replies::Replayed { class, result, metadata, completed_at, expires_at, attempt, first_trace } => hapax::replies::Replayed {
                class: is::<hapax::OutcomeClass>(class),
                result: is::<hapax::Payload>(result),
                metadata: is::<hapax::Metadata>(metadata),
                completed_at: is::<hapax::LogTime>(completed_at),
                expires_at: is::<hapax::LogTime>(expires_at),
                attempt: is::<u32>(attempt),
                first_trace: is::<Option<hapax::Trace>>(first_trace),
            },
        }
    }
    fn has_traits() where hapax::replies::Replayed: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn is_same(it: hapax::replies::Reply) -> hapax::Reply { it }
};

const _: () = {
    fn rebuild(it: hapax::replies::SpentReply) -> hapax::replies::SpentReply {
        match it {
            hapax::replies::SpentReply { class, completed_at } => hapax::replies::SpentReply {
                class: is::<Option<hapax::OutcomeClass>>(class),
                completed_at: is::<hapax::LogTime>(completed_at),
            },
        }
    }
    fn has_traits() where hapax::replies::SpentReply: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn is_same(it: hapax::replies::Witness) -> hapax::Witness { it }
};
