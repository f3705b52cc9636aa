//! Uses of `hapax_client::status`. Written by `tests/compat/make/rust_surface.py`.

use super::{any, is};
use hapax_client as hapax;

const _: () = {
    fn rebuild(it: hapax::status::EngineStatus) -> hapax::status::EngineStatus {
        match it {
            hapax::status::EngineStatus { name, figures } => hapax::status::EngineStatus {
                name: is::<String>(name),
                figures: is::<Vec<hapax::status::Figure>>(figures),
            },
        }
    }
    fn has_traits() where hapax::status::EngineStatus: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::status::Figure) -> hapax::status::Figure {
        match it {
            hapax::status::Figure { name, value } => hapax::status::Figure {
                name: is::<String>(name),
                value: is::<u64>(value),
            },
        }
    }
    fn has_traits() where hapax::status::Figure: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::status::Match) -> hapax::status::Match {
        match it {
            hapax::status::Match { replica, index } => hapax::status::Match {
                replica: is::<u64>(replica),
                index: is::<u64>(index),
            },
        }
    }
    fn has_traits() where hapax::status::Match: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::status::NodeStatus) -> hapax::status::NodeStatus {
        match it {
            hapax::status::NodeStatus { node, name, software, uptime_ms, shards, engine, log } => hapax::status::NodeStatus {
                node: is::<u64>(node),
                name: is::<String>(name),
                software: is::<String>(software),
                uptime_ms: is::<u64>(uptime_ms),
                shards: is::<Vec<hapax::status::ShardStatus>>(shards),
                engine: is::<hapax::status::EngineStatus>(engine),
                log: is::<Vec<hapax::status::Figure>>(log),
            },
        }
    }
    fn has_traits() where hapax::status::NodeStatus: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::status::ShardRole) -> hapax::status::ShardRole {
        match it {
            hapax::status::ShardRole::Leader => hapax::status::ShardRole::Leader,
            hapax::status::ShardRole::Follower => hapax::status::ShardRole::Follower,
            hapax::status::ShardRole::Learner => hapax::status::ShardRole::Learner,
            hapax::status::ShardRole::Candidate => hapax::status::ShardRole::Candidate,
            hapax::status::ShardRole::Stopped => hapax::status::ShardRole::Stopped,
        }
    }
    fn call_0_name(a0: hapax::status::ShardRole) -> &'static str { <hapax::status::ShardRole>::name(a0) }
    fn has_traits() where hapax::status::ShardRole: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + PartialEq + Eq + std::hash::Hash {}
};

const _: () = {
    fn rebuild(it: hapax::status::ShardStatus) -> hapax::status::ShardStatus {
        match it {
            hapax::status::ShardStatus { shard, replica, role, leader, term, last_index, committed_index, applied_index, purged_index, time, records, in_doubt, digest, matches } => hapax::status::ShardStatus {
                shard: is::<u32>(shard),
                replica: is::<u64>(replica),
                role: is::<hapax::status::ShardRole>(role),
                leader: is::<Option<u64>>(leader),
                term: is::<u64>(term),
                last_index: is::<u64>(last_index),
                committed_index: is::<u64>(committed_index),
                applied_index: is::<u64>(applied_index),
                purged_index: is::<u64>(purged_index),
                time: is::<hapax::LogTime>(time),
                records: is::<u64>(records),
                in_doubt: is::<u64>(in_doubt),
                digest: is::<[u8; 16]>(digest),
                matches: is::<Vec<hapax::status::Match>>(matches),
            },
        }
    }
    fn has_traits() where hapax::status::ShardStatus: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};
