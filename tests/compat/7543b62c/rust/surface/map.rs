//! Uses of `hapax_client::map`. Written by `tests/compat/make/rust_surface.py`.

use super::{any, is};
use hapax_client as hapax;

const _: () = {
    fn rebuild(it: hapax::map::Change) -> hapax::map::Change {
        match it {
            hapax::map::Change::Lost { id } => hapax::map::Change::Lost {
                id: is::<_>(id),
            },
            hapax::map::Change::Recover { shard, seed } => hapax::map::Change::Recover {
                shard: is::<u32>(shard),
                seed: is::<hapax::map::Seed>(seed),
            },
            hapax::map::Change::DropOld { shard, seed } => hapax::map::Change::DropOld {
                shard: is::<u32>(shard),
                seed: is::<_>(seed),
            },
            hapax::map::Change::Join { id, name, site } => hapax::map::Change::Join {
                id: is::<_>(id),
                name: is::<String>(name),
                site: is::<hapax::map::Site>(site),
            },
            hapax::map::Change::Stand { id, standing } => hapax::map::Change::Stand {
                id: is::<_>(id),
                standing: is::<hapax::map::Standing>(standing),
            },
            hapax::map::Change::Leave { id } => hapax::map::Change::Leave {
                id: is::<_>(id),
            },
            hapax::map::Change::Move { shard, from, to } => hapax::map::Change::Move {
                shard: is::<u32>(shard),
                from: is::<Option<_>>(from),
                to: is::<Option<_>>(to),
            },
            hapax::map::Change::Moved { shard, changed } => hapax::map::Change::Moved {
                shard: is::<u32>(shard),
                changed: is::<u64>(changed),
            },
            hapax::map::Change::Policies { replaces, table } => hapax::map::Change::Policies {
                replaces: is::<u64>(replaces),
                table: is::<hapax::map::PackedPolicies>(table),
            },
            hapax::map::Change::Set(f0) => hapax::map::Change::Set(is::<hapax::map::SettingsUpdate>(f0)),
            hapax::map::Change::Repair { shard, replica, at_ms } => hapax::map::Change::Repair {
                shard: is::<u32>(shard),
                replica: is::<_>(replica),
                at_ms: is::<u64>(at_ms),
            },
            hapax::map::Change::Keep { shard, replica, instead_of } => hapax::map::Change::Keep {
                shard: is::<u32>(shard),
                replica: is::<_>(replica),
                instead_of: is::<_>(instead_of),
            },
            hapax::map::Change::Prefer { shard, leader } => hapax::map::Change::Prefer {
                shard: is::<u32>(shard),
                leader: is::<_>(leader),
            },
        }
    }
    fn call_0_is_order<'this>(a0: &'this hapax::map::Change) -> bool { <hapax::map::Change>::is_order(a0) }
    fn has_traits() where hapax::map::Change: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq + std::fmt::Display {}
};

const _: () = {
    fn field_seed(it: &hapax::map::Lineage) { is::<&Option<hapax::map::Seed>>(&it.seed); }
    fn field_old(it: &hapax::map::Lineage) { is::<&Vec<_>>(&it.old); }
    fn has_traits() where hapax::map::Lineage: Send + Sync + Unpin + Clone + std::fmt::Debug + Default + PartialEq + Eq {}
};

const _: () = {
    const _: usize = hapax::map::MAP_BYTES_MAX;
};

const _: () = {
    fn rebuild(it: hapax::map::Map) -> hapax::map::Map {
        match it {
            hapax::map::Map { cluster, version, recoveries, level, settings, nodes, rows, policies } => hapax::map::Map {
                cluster: is::<hapax::ClusterId>(cluster),
                version: is::<u64>(version),
                recoveries: is::<Vec<u64>>(recoveries),
                level: is::<u16>(level),
                settings: is::<hapax::map::Settings>(settings),
                nodes: is::<Vec<hapax::map::MapNode>>(nodes),
                rows: is::<Vec<hapax::map::Row>>(rows),
                policies: is::<Option<hapax::map::MapPolicies>>(policies),
            },
        }
    }
    fn call_0_with<'this>(a0: &'this hapax::map::Map, a1: &[hapax::map::Change]) -> Result<Option<hapax::map::Map>, hapax::map::MapError> { <hapax::map::Map>::with(a0, a1) }
    fn call_1_policies_version<'this>(a0: &'this hapax::map::Map) -> u64 { <hapax::map::Map>::policies_version(a0) }
    fn call_1_policy_table<'this>(a0: &'this hapax::map::Map) -> Result<Option<hapax::testing::PolicyTable>, hapax::map::MapError> { <hapax::map::Map>::policy_table(a0) }
    fn call_1_withhold_policies(a0: hapax::map::Map) -> hapax::map::Map { <hapax::map::Map>::withhold_policies(a0) }
    fn call_2_recovered<'this>(a0: &'this hapax::map::Map, a2: hapax::LogTime, a3: u64) { let _ = <hapax::map::Map>::recovered(a0, any(), a2, a3); }
    fn call_2_restored<'this>(a0: &'this hapax::map::Map, a1: hapax::ClusterId, a2: hapax::map::MapNode, a3: u8, a4: hapax::LogTime) -> Result<hapax::map::Map, hapax::map::MapError> { <hapax::map::Map>::restored(a0, a1, a2, a3, a4) }
    fn call_2_has_diverged_from<'this>(a0: &'this hapax::map::Map, a1: &hapax::map::Map) -> bool { <hapax::map::Map>::has_diverged_from(a0, a1) }
    fn call_3_founded(a0: hapax::ClusterId, a1: u8) { let _ = <hapax::map::Map>::founded(a0, a1, any(), any()); }
    fn call_3_shards<'this>(a0: &'this hapax::map::Map) -> u32 { <hapax::map::Map>::shards(a0) }
    fn call_3_row<'this>(a0: &'this hapax::map::Map, a1: u32) -> Option<&'this hapax::map::Row> { <hapax::map::Map>::row(a0, a1) }
    fn call_3_node<'this>(a0: &'this hapax::map::Map) { let _ = <hapax::map::Map>::node(a0, any()); }
    fn call_3_replicas_on<'this>(a0: &'this hapax::map::Map) { let _ = <hapax::map::Map>::replicas_on(a0, any()); }
    fn call_3_to_roster<'this>(a0: &'this hapax::map::Map) { let _ = <hapax::map::Map>::to_roster(a0); }
    fn call_3_to_bytes<'this>(a0: &'this hapax::map::Map) -> Result<Vec<u8>, hapax::map::MapError> { <hapax::map::Map>::to_bytes(a0) }
    fn call_3_from_bytes(a0: &[u8]) -> Result<hapax::map::Map, hapax::map::MapError> { <hapax::map::Map>::from_bytes(a0) }
    fn call_3_check<'this>(a0: &'this hapax::map::Map) -> Result<(), hapax::map::MapError> { <hapax::map::Map>::check(a0) }
    fn has_traits() where hapax::map::Map: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::map::MapError) -> hapax::map::MapError {
        match it {
            hapax::map::MapError::Format(f0) => hapax::map::MapError::Format(is::<u8>(f0)),
            hapax::map::MapError::Level(f0) => hapax::map::MapError::Level(is::<u16>(f0)),
            hapax::map::MapError::Damaged => hapax::map::MapError::Damaged,
            hapax::map::MapError::Rule(f0) => hapax::map::MapError::Rule(is::<String>(f0)),
        }
    }
    fn has_traits() where hapax::map::MapError: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq + std::error::Error + std::fmt::Display {}
};

const _: () = {
    fn rebuild(it: hapax::map::MapNode) -> hapax::map::MapNode {
        match it {
            hapax::map::MapNode { id, name, site, standing } => hapax::map::MapNode {
                id: is::<_>(id),
                name: is::<String>(name),
                site: is::<Option<hapax::map::Site>>(site),
                standing: is::<hapax::map::Standing>(standing),
            },
        }
    }
    fn has_traits() where hapax::map::MapNode: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::map::MapPolicies) -> hapax::map::MapPolicies {
        match it {
            hapax::map::MapPolicies { version, table } => hapax::map::MapPolicies {
                version: is::<u64>(version),
                table: is::<Option<hapax::map::PackedPolicies>>(table),
            },
        }
    }
    fn has_traits() where hapax::map::MapPolicies: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::map::Member) -> hapax::map::Member {
        match it {
            hapax::map::Member { replica, stays } => hapax::map::Member {
                replica: is::<_>(replica),
                stays: is::<bool>(stays),
            },
        }
    }
    fn has_traits() where hapax::map::Member: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    const _: usize = hapax::map::POLICY_BYTES_MAX;
};

const _: () = {
    fn call_0_pack(a0: &hapax::testing::PolicyTable) -> Result<hapax::map::PackedPolicies, hapax::map::MapError> { <hapax::map::PackedPolicies>::pack(a0) }
    fn call_0_unpack<'this>(a0: &'this hapax::map::PackedPolicies) -> Result<hapax::testing::PolicyTable, hapax::map::MapError> { <hapax::map::PackedPolicies>::unpack(a0) }
    fn has_traits() where hapax::map::PackedPolicies: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::map::Row) -> hapax::map::Row {
        match it {
            hapax::map::Row { shard, members, next, arrived, repaired_ms, changed, lineage } => hapax::map::Row {
                shard: is::<u32>(shard),
                members: is::<Vec<hapax::map::Member>>(members),
                next: is::<u16>(next),
                arrived: is::<u16>(arrived),
                repaired_ms: is::<Option<u64>>(repaired_ms),
                changed: is::<u64>(changed),
                lineage: is::<hapax::map::Lineage>(lineage),
            },
        }
    }
    fn call_0_epoch<'this>(a0: &'this hapax::map::Row) -> u8 { <hapax::map::Row>::epoch(a0) }
    fn call_0_next_seed<'this>(a0: &'this hapax::map::Row, a3: hapax::LogTime) { let _ = <hapax::map::Row>::next_seed(a0, any(), any(), a3); }
    fn call_0_is_old<'this>(a0: &'this hapax::map::Row) { let _ = <hapax::map::Row>::is_old(a0, any()); }
    fn call_0_keeps<'this>(a0: &'this hapax::map::Row) { let _ = <hapax::map::Row>::keeps(a0, any()); }
    fn call_1_staying<'this>(a0: &'this hapax::map::Row) { let _ = <hapax::map::Row>::staying(a0); }
    fn call_1_by_preference<'this>(a0: &'this hapax::map::Row) { let _ = <hapax::map::Row>::by_preference(a0); }
    fn call_1_arriving<'this>(a0: &'this hapax::map::Row) { let _ = <hapax::map::Row>::arriving(a0); }
    fn call_1_members_on<'this>(a0: &'this hapax::map::Row) { let _ = <hapax::map::Row>::members_on(a0, any()); }
    fn call_1_is_moving<'this>(a0: &'this hapax::map::Row) -> bool { <hapax::map::Row>::is_moving(a0) }
    fn has_traits() where hapax::map::Row: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::map::Seed) -> hapax::map::Seed {
        match it {
            hapax::map::Seed { replica, from, epoch, at } => hapax::map::Seed {
                replica: is::<_>(replica),
                from: is::<Option<_>>(from),
                epoch: is::<u8>(epoch),
                at: is::<hapax::LogTime>(at),
            },
        }
    }
    fn has_traits() where hapax::map::Seed: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::map::Settings) -> hapax::map::Settings {
        match it {
            hapax::map::Settings { replication, lost_after_ms, moves, snapshot_bytes_per_s, paused } => hapax::map::Settings {
                replication: is::<u8>(replication),
                lost_after_ms: is::<u64>(lost_after_ms),
                moves: is::<u8>(moves),
                snapshot_bytes_per_s: is::<u64>(snapshot_bytes_per_s),
                paused: is::<bool>(paused),
            },
        }
    }
    fn call_0_replicas_with<'this>(a0: &'this hapax::map::Settings, a1: usize) -> usize { <hapax::map::Settings>::replicas_with(a0, a1) }
    fn has_traits() where hapax::map::Settings: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + PartialEq + Eq + Default {}
};

const _: () = {
    fn rebuild(it: hapax::map::SettingsUpdate) -> hapax::map::SettingsUpdate {
        match it {
            hapax::map::SettingsUpdate { replication, lost_after_ms, moves, snapshot_bytes_per_s, paused } => hapax::map::SettingsUpdate {
                replication: is::<Option<u8>>(replication),
                lost_after_ms: is::<Option<u64>>(lost_after_ms),
                moves: is::<Option<u8>>(moves),
                snapshot_bytes_per_s: is::<Option<u64>>(snapshot_bytes_per_s),
                paused: is::<Option<bool>>(paused),
            },
        }
    }
    fn has_traits() where hapax::map::SettingsUpdate: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + Default + PartialEq + Eq + std::fmt::Display {}
};

const _: () = {
    fn rebuild(it: hapax::map::Site) -> hapax::map::Site {
        match it {
            hapax::map::Site { zone, peer_addr, client_addr } => hapax::map::Site {
                zone: is::<String>(zone),
                peer_addr: is::<String>(peer_addr),
                client_addr: is::<String>(client_addr),
            },
        }
    }
    fn has_traits() where hapax::map::Site: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::map::Standing) -> hapax::map::Standing {
        match it {
            hapax::map::Standing::Serves => hapax::map::Standing::Serves,
            hapax::map::Standing::Drains => hapax::map::Standing::Drains,
            hapax::map::Standing::Leaves => hapax::map::Standing::Leaves,
        }
    }
    fn call_0_name(a0: hapax::map::Standing) -> &'static str { <hapax::map::Standing>::name(a0) }
    fn has_traits() where hapax::map::Standing: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + Default + PartialEq + Eq {}
};
