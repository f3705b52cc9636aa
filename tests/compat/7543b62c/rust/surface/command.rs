//! Uses of `hapax_client::command`. Written by `tests/compat/make/rust_surface.py`.

use super::{any, is};
use hapax_client as hapax;

const _: () = {
    fn rebuild(it: hapax::command::Batch) -> hapax::command::Batch {
        match it {
            hapax::command::Batch { time, commands } => hapax::command::Batch {
                time: is::<hapax::LogTime>(time),
                commands: is::<Vec<hapax::command::Command>>(commands),
            },
        }
    }
    fn has_traits() where hapax::command::Batch: Send + Sync + Unpin + Clone + std::fmt::Debug + Default + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::command::Claim) -> hapax::command::Claim {
        match it {
            hapax::command::Claim { fingerprint, fields, nonce, lease_ms, first_sent, label, trace, value, name_fields, terms } => hapax::command::Claim {
                fingerprint: is::<hapax::Fingerprint>(fingerprint),
                fields: is::<hapax::Fields>(fields),
                nonce: is::<hapax::Nonce>(nonce),
                lease_ms: is::<u64>(lease_ms),
                first_sent: is::<Option<hapax::LogTime>>(first_sent),
                label: is::<Option<hapax::Label>>(label),
                trace: is::<Option<hapax::Trace>>(trace),
                value: is::<Option<hapax::Money>>(value),
                name_fields: is::<bool>(name_fields),
                terms: is::<_>(terms),
            },
        }
    }
    fn has_traits() where hapax::command::Claim: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::command::Command) -> hapax::command::Command {
        match it {
            hapax::command::Command { format, principal, not_after, address, verb } => hapax::command::Command {
                format: is::<u8>(format),
                principal: is::<_>(principal),
                not_after: is::<Option<hapax::LogTime>>(not_after),
                address: is::<hapax::Address>(address),
                verb: is::<hapax::command::Verb>(verb),
            },
        }
    }
    fn has_traits() where hapax::command::Command: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::command::Complete) -> hapax::command::Complete {
        match it {
            hapax::command::Complete { token, outcome, retention_ms } => hapax::command::Complete {
                token: is::<hapax::Token>(token),
                outcome: is::<hapax::Outcome>(outcome),
                retention_ms: is::<u64>(retention_ms),
            },
        }
    }
    fn has_traits() where hapax::command::Complete: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::command::Correction) -> hapax::command::Correction {
        match it {
            hapax::command::Correction { replaces, complete } => hapax::command::Correction {
                replaces: is::<[u8; 16]>(replaces),
                complete: is::<hapax::command::VerdictComplete>(complete),
            },
        }
    }
    fn has_traits() where hapax::command::Correction: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    const _: u8 = hapax::command::FORMAT;
};

const _: () = {
    const _: u8 = hapax::command::FORMAT_OLDEST;
};

const _: () = {
    fn rebuild(it: hapax::command::Forget) -> hapax::command::Forget {
        match it {
            hapax::command::Forget { token, mode, force, reason } => hapax::command::Forget {
                token: is::<hapax::Token>(token),
                mode: is::<hapax::command::ForgetMode>(mode),
                force: is::<bool>(force),
                reason: is::<hapax::Reason>(reason),
            },
        }
    }
    fn has_traits() where hapax::command::Forget: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::command::ForgetMode) -> hapax::command::ForgetMode {
        match it {
            hapax::command::ForgetMode::Erase => hapax::command::ForgetMode::Erase,
            hapax::command::ForgetMode::Reset => hapax::command::ForgetMode::Reset,
        }
    }
    fn has_traits() where hapax::command::ForgetMode: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + Default + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::command::Release) -> hapax::command::Release {
        match it {
            hapax::command::Release { token, reason } => hapax::command::Release {
                token: is::<hapax::Token>(token),
                reason: is::<Option<hapax::Reason>>(reason),
            },
        }
    }
    fn has_traits() where hapax::command::Release: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::command::Renew) -> hapax::command::Renew {
        match it {
            hapax::command::Renew { token, seq, lease_ms, checkpoint, mark } => hapax::command::Renew {
                token: is::<hapax::Token>(token),
                seq: is::<u64>(seq),
                lease_ms: is::<u64>(lease_ms),
                checkpoint: is::<Option<hapax::Blob>>(checkpoint),
                mark: is::<bool>(mark),
            },
        }
    }
    fn has_traits() where hapax::command::Renew: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::command::Resolve) -> hapax::command::Resolve {
        match it {
            hapax::command::Resolve { token, verdict, reason } => hapax::command::Resolve {
                token: is::<hapax::Token>(token),
                verdict: is::<hapax::command::Verdict>(verdict),
                reason: is::<hapax::Reason>(reason),
            },
        }
    }
    fn has_traits() where hapax::command::Resolve: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::command::Verb) -> hapax::command::Verb {
        match it {
            hapax::command::Verb::Claim(f0) => hapax::command::Verb::Claim(is::<hapax::command::Claim>(f0)),
            hapax::command::Verb::Renew(f0) => hapax::command::Verb::Renew(is::<hapax::command::Renew>(f0)),
            hapax::command::Verb::Complete(f0) => hapax::command::Verb::Complete(is::<hapax::command::Complete>(f0)),
            hapax::command::Verb::Release(f0) => hapax::command::Verb::Release(is::<hapax::command::Release>(f0)),
            hapax::command::Verb::Resolve(f0) => hapax::command::Verb::Resolve(is::<hapax::command::Resolve>(f0)),
            hapax::command::Verb::Forget(f0) => hapax::command::Verb::Forget(is::<hapax::command::Forget>(f0)),
            hapax::command::Verb::ReleaseUnknown(f0) => hapax::command::Verb::ReleaseUnknown(is::<hapax::command::Release>(f0)),
        }
    }
    fn call_0_name<'this>(a0: &'this hapax::command::Verb) -> &'static str { <hapax::command::Verb>::name(a0) }
    fn call_0_format<'this>(a0: &'this hapax::command::Verb) -> u8 { <hapax::command::Verb>::format(a0) }
    fn has_traits() where hapax::command::Verb: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::command::Verdict) -> hapax::command::Verdict {
        match it {
            hapax::command::Verdict::Complete(f0) => hapax::command::Verdict::Complete(is::<hapax::command::VerdictComplete>(f0)),
            hapax::command::Verdict::Release => hapax::command::Verdict::Release,
            hapax::command::Verdict::Correct(f0) => hapax::command::Verdict::Correct(is::<hapax::command::Correction>(f0)),
        }
    }
    fn call_0_outcome<'this>(a0: &'this hapax::command::Verdict) -> Option<&'this hapax::Outcome> { <hapax::command::Verdict>::outcome(a0) }
    fn call_1_digest<'this>(a0: &'this hapax::command::Verdict) -> [u8; 16] { <hapax::command::Verdict>::digest(a0) }
    fn has_traits() where hapax::command::Verdict: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::command::VerdictComplete) -> hapax::command::VerdictComplete {
        match it {
            hapax::command::VerdictComplete { outcome, retention_ms } => hapax::command::VerdictComplete {
                outcome: is::<hapax::Outcome>(outcome),
                retention_ms: is::<u64>(retention_ms),
            },
        }
    }
    fn has_traits() where hapax::command::VerdictComplete: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};
