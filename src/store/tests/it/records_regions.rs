//! What regions add to a shard is stored like the rest: routes, tombstones and conflicts.

use crate::records_codec::golden;
use crate::records_snapshots::chunks;
use crate::records_support::{Home, Replica, address, batch, claim, command, complete, renew};
use hapax_core::command::{Forget, ForgetMode};
use hapax_core::policy::OnGap;
use hapax_core::regions::verb::{Merge, Store};
use hapax_core::regions::{
    Duty, Extension, Prefix, RegionVerb, Route, RouteSettings, RouteTable, ShardRoute, Side,
};
use hapax_core::{Command, LogTime, Reason, Record, Reply, StateKind, Token, Verb, WallTime};
use hapax_store::codec::batch::{command_bytes_max, decode_batch, encode_batch};
use hapax_store::codec::meta::{decode_meta, encode_meta};
use hapax_store::codec::record::{decode_record, encode_record};
use hapax_store::disk::SimDisk;
use hapax_store::records::MemoryEngine;
use std::sync::Arc;

const GRACE_MS: u64 = 50_000;

fn prefix() -> Prefix {
    Prefix::new("acme").expect("valid")
}

fn home_duty() -> Duty {
    Duty::Home(Extension { generation: 2, horizon: WallTime(1 << 40), ceiling: Token::from(1 << 50) })
}

/// The command that gives a shard the route. The tokens of the second side are raised.
fn routes(version: u64, side: Side, duty: Duty) -> Command {
    let settings = RouteSettings {
        horizon_ms: 1_000,
        max_skew_ms: 0,
        max_auto_lag_ms: 1,
        max_stale_ms: 2,
        grace_ms: GRACE_MS,
    };
    let route =
        Route { id: 9, prefix: prefix(), regions: ["eu".into(), "us".into()], witness: None, settings };
    let route = ShardRoute {
        route,
        side,
        generation: 2,
        duty,
        gap: None,
        ceiling: Token::NONE,
        format: 3,
        set_back_at: None,
        is_unconfirmed: false,
    };
    let floor = Token::from(if side == Side::First { 0 } else { 1 << 36 });
    let table = RouteTable { origin: 5, version, floor, routes: vec![route], ..RouteTable::default() };
    RegionVerb::SetRoutes(Arc::new(table)).on(address(0))
}

fn run(replica: &mut Replica, time_ms: u64, command: Command) -> Reply {
    replica.apply(&batch(time_ms, vec![command])).remove(0)
}

fn grant(replica: &mut Replica, key: u64) -> Token {
    let Reply::Granted(granted) = run(replica, 1_000, claim(key, key + 1, 1_000)) else {
        unreachable!("the key is new")
    };
    granted.token
}

fn stored(replica: &Replica, key: u64) -> Record {
    Record::clone(&replica.shard.get(&address(key)).expect("a read").expect("a record"))
}

fn merge(key: u64, record: Record) -> Command {
    RegionVerb::Merge(Merge { route: 9, record: Box::new(record) }).on(address(key))
}

fn in_memory() -> Home {
    Home::memory(MemoryEngine::new(), SimDisk::new())
}

/// A home in which the keys 1 and 2 have a conflict, 2 and 3 fall in doubt, 4 is reset, and 5 ends by itself.
fn filled(home: &Home) -> Replica {
    let (mut old, mut new) = (in_memory().replica(), home.replica());
    run(&mut old, 1_000, routes(1, Side::First, home_duty()));
    run(&mut new, 1_000, routes(1, Side::Second, home_duty()));
    let tokens = [1, 2, 3, 4, 5].map(|key| grant(&mut new, key));
    let reset = Forget { token: tokens[3], mode: ForgetMode::Reset, force: true, reason: Reason::default() };
    let commands = vec![
        complete(1, tokens[0], b"second", 1_000),
        renew(2, tokens[1], 1, 1_000, true),
        renew(3, tokens[2], 1, 1_000, true),
        command(4, Verb::Forget(reset)),
        complete(5, tokens[4], b"paid", 1_000),
    ];
    new.apply(&batch(1_000, commands));
    let [first, _] = [1, 2].map(|key| grant(&mut old, key));
    run(&mut old, 1_000, complete(1, first, b"first", 1_000));
    new.apply(&batch(1_000, [1, 2].map(|key| merge(key, stored(&old, key))).to_vec()));
    new
}

/// Moves the log time, and lets the engine reclaim.
fn reclaim(replica: &mut Replica, time_ms: u64) {
    replica.apply(&batch(time_ms, Vec::new()));
    replica.sync();
    (0..20).for_each(|_| replica.write());
    // Fjall reclaims only in a compaction.
    let found = replica.shard.look_for_expired(LogTime(time_ms)).expect("a look");
    replica.shard.compact(&found).expect("no error");
}

fn assert_filled(replica: &Replica, name: &str) {
    let now = replica.shard.applied().time;
    let kinds: Vec<_> = replica.contents().values().map(|record| record.kind_at(now)).collect();
    let (doubt, absent) = (StateKind::InDoubt, StateKind::Absent);
    assert_eq!(kinds, [StateKind::Completed, doubt, doubt, absent, absent], "{name}");
    assert_eq!(replica.shard.conflicts(&prefix(), None, 10), [1, 2].map(address), "{name}");
    assert_eq!(replica.shard.doubts_and_conflicts(&prefix(), now), (2, 2), "{name}");
}

#[test]
fn routes_tombstones_and_conflicts_outlast_reclaiming_and_a_restart() {
    for (name, home) in Home::all() {
        let mut replica = filled(&home);
        reclaim(&mut replica, GRACE_MS);
        let applied = replica.shard.applied();
        assert!(applied.routes.lift.by > 0);
        drop(replica);
        let mut replica = home.replica();
        assert_eq!(replica.shard.applied(), applied, "{name}");
        assert_filled(&replica, name);
        assert_eq!(replica.shard.conflicts(&prefix(), Some(&address(1)), 10), [address(2)], "{name}");
        assert_eq!(
            replica.shard.conflicts(&Prefix::new("acme/other").expect("valid"), None, 10),
            [],
            "{name}"
        );

        let loser = stored(&replica, 2).conflicts().expect("a conflict").losers[0].token;
        assert_eq!(
            run(&mut replica, GRACE_MS, RegionVerb::Acknowledge(loser).on(address(2))),
            Reply::Resolved
        );
        replica.sync();
        drop(replica);
        assert_eq!(home.replica().shard.doubts_and_conflicts(&prefix(), LogTime(GRACE_MS)), (2, 1), "{name}");
    }
}

#[test]
fn a_tombstone_is_given_back_after_its_grace() {
    for (name, home) in Home::all().into_iter().filter(|(name, _)| *name != "fjall") {
        let mut replica = filled(&home);
        reclaim(&mut replica, 1_000 + GRACE_MS);
        assert_eq!(replica.contents().into_keys().collect::<Vec<_>>(), [1, 2, 3].map(address), "{name}");
    }
}

#[test]
fn a_snapshot_carries_routes_tombstones_and_conflicts() {
    let mut source = filled(&in_memory());
    source.apply(&batch(GRACE_MS, Vec::new()));
    source.sync();
    let sent = chunks(&source.shard);
    for (name, home) in Home::all() {
        let target = home.replica();
        let mut sink = target.shard.install().expect("a sink");
        sent.iter().for_each(|chunk| sink.write(chunk).expect("taken"));
        assert_eq!(sink.finish().expect("installed"), source.shard.applied(), "{name}");
        assert_filled(&target, name);
        assert_eq!(chunks(&target.shard), sent, "{name}");
        drop(target);
        assert_filled(&home.replica(), name);
    }
    reclaim(&mut source, GRACE_MS);
    assert_eq!(chunks(&source.shard)[1], sent[1], "reclaiming changes no row of a snapshot");
}

#[test]
fn a_standby_counts_nothing_as_in_doubt() {
    let (mut replica, now) = (filled(&in_memory()), LogTime(5_000));
    assert_eq!(replica.shard.in_doubt(now), (2, Some(LogTime(2_000))));
    run(&mut replica, now.0, routes(2, Side::Second, Duty::Standby(WallTime::ZERO)));
    assert_eq!(replica.shard.in_doubt(now), (0, None));
    replica.shard.doubts_by_pair(now, |pair, _, _| panic!("{pair:?} is in doubt"));
    run(&mut replica, now.0, routes(3, Side::Second, home_duty()));
    assert_eq!(replica.shard.in_doubt(now).0, 2);
}

#[test]
fn what_regions_store_has_its_golden_bytes() {
    let replica = filled(&in_memory());
    let (mut meta, token) = (replica.shard.applied(), Token::from(4_096));
    meta.format = 3;
    let mut values = vec![("meta", encode_meta(&meta, b"place"))];
    assert_eq!(decode_meta(&values[0].1, b"place"), Ok(meta));
    for (name, key) in [("record_conflict", 1), ("record_claimed", 3), ("record_tombstone", 4)] {
        let bytes = encode_record(&address(key), &stored(&replica, key));
        assert_eq!(decode_record(address(key).canonical(), &bytes), Ok(stored(&replica, key)));
        values.push((name, bytes));
    }
    let mut refusing = claim(1, 1, 1_000);
    if let Verb::Claim(claim) = &mut refusing.verb {
        claim.on_gap = Some(OnGap::Refuse);
    }
    for (name, command) in [
        ("claim_on_gap", refusing),
        ("set_routes", routes(1, Side::Second, home_duty())),
        ("merge", merge(1, stored(&replica, 1))),
        ("drop", RegionVerb::Drop(9).on(address(1))),
        ("clear", RegionVerb::Clear(token).on(address(1))),
        ("acknowledge", RegionVerb::Acknowledge(token).on(address(1))),
        ("store", RegionVerb::Store(Store { replaces: 4, value: "ledger".into() }).on(address(1))),
    ] {
        // The format in which they were released.
        let entry = batch(1_700_000_000_000, vec![Command { format: 3, ..command }]);
        let bytes = encode_batch(&entry);
        assert!(bytes.len() <= command_bytes_max(&entry.commands[0]), "{name}");
        assert_eq!(decode_batch(&bytes), Ok(entry));
        values.push((name, bytes.to_vec()));
    }
    golden("regions.txt", &values);
}
