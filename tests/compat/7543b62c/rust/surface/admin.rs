//! Uses of `hapax_client::admin`. Written by `tests/compat/make/rust_surface.py`.

use super::{any, is};
use hapax_client as hapax;

const _: () = {
    fn rebuild(it: hapax::admin::AdminAnswer) -> hapax::admin::AdminAnswer {
        match it {
            hapax::admin::AdminAnswer { id, reply } => hapax::admin::AdminAnswer {
                id: is::<u64>(id),
                reply: is::<hapax::admin::AdminReply>(reply),
            },
        }
    }
    fn has_traits() where hapax::admin::AdminAnswer: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::admin::AdminAsk) -> hapax::admin::AdminAsk {
        match it {
            hapax::admin::AdminAsk { id, request } => hapax::admin::AdminAsk {
                id: is::<u64>(id),
                request: is::<hapax::admin::AdminRequest>(request),
            },
        }
    }
    fn has_traits() where hapax::admin::AdminAsk: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::admin::AdminReply) -> hapax::admin::AdminReply {
        match it {
            hapax::admin::AdminReply::Part(f0) => hapax::admin::AdminReply::Part(is::<hapax::Blob>(f0)),
            hapax::admin::AdminReply::End => hapax::admin::AdminReply::End,
            hapax::admin::AdminReply::Inventory(f0) => hapax::admin::AdminReply::Inventory(is::<hapax::admin::Inventory>(f0)),
            hapax::admin::AdminReply::Halted(f0) => hapax::admin::AdminReply::Halted(is::<Vec<u32>>(f0)),
        }
    }
    fn has_traits() where hapax::admin::AdminReply: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::admin::AdminRequest) -> hapax::admin::AdminRequest {
        match it {
            hapax::admin::AdminRequest::Export(f0) => hapax::admin::AdminRequest::Export(is::<u32>(f0)),
            hapax::admin::AdminRequest::NextPart => hapax::admin::AdminRequest::NextPart,
            hapax::admin::AdminRequest::Inventory => hapax::admin::AdminRequest::Inventory,
            hapax::admin::AdminRequest::RecoverMeta(f0) => hapax::admin::AdminRequest::RecoverMeta(is::<u64>(f0)),
            hapax::admin::AdminRequest::Halted => hapax::admin::AdminRequest::Halted,
        }
    }
    fn has_traits() where hapax::admin::AdminRequest: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + PartialEq + Eq + std::fmt::Display {}
};

const _: () = {
    fn rebuild(it: hapax::admin::Inventory) -> hapax::admin::Inventory {
        match it {
            hapax::admin::Inventory { node, now, map, connected, replicas } => hapax::admin::Inventory {
                node: is::<_>(node),
                now: is::<hapax::LogTime>(now),
                map: is::<hapax::Blob>(map),
                connected: is::<Vec<_>>(connected),
                replicas: is::<Vec<hapax::admin::StoredReplica>>(replicas),
            },
        }
    }
    fn has_traits() where hapax::admin::Inventory: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    const _: usize = hapax::admin::PART_BYTES;
};

const _: () = {
    fn rebuild(it: hapax::admin::StoredReplica) -> hapax::admin::StoredReplica {
        match it {
            hapax::admin::StoredReplica { shard, replica, last, runs, leads, voters } => hapax::admin::StoredReplica {
                shard: is::<u32>(shard),
                replica: is::<_>(replica),
                last: is::<Option<_>>(last),
                runs: is::<bool>(runs),
                leads: is::<bool>(leads),
                voters: is::<Vec<Vec<_>>>(voters),
            },
        }
    }
    fn has_traits() where hapax::admin::StoredReplica: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};
