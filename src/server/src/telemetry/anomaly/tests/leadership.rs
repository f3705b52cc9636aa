//! A node sees only the shards that it leads, and leadership moves.

use super::*;

fn with_a_history() -> Rig {
    let mut rig = Rig::new();
    rig.pass_quietly(70, |rig| rig.usual("acme"));
    rig
}

fn grant_in_shard_1(rig: &mut Rig) {
    rig.shard = 1;
    for _ in 0..100 {
        let address = rig.fresh("acme");
        rig.grant(&address);
    }
    rig.shard = 0;
}

#[test]
fn grants_that_the_next_leader_sees_end_are_not_abandoned() {
    for returns_after_minutes in [0, 5, 70] {
        let mut rig = with_a_history();
        grant_in_shard_1(&mut rig);
        rig.pass_quietly(returns_after_minutes, |rig| rig.usual("acme"));
        // The other leader's first entry, one with all completes, and this node's first.
        rig.indexes[1] += 3;
        rig.shard = 1;
        rig.pass_quietly(10, |rig| rig.usual("acme"));
    }

    let mut rig = with_a_history();
    grant_in_shard_1(&mut rig);
    rig.indexes[1] += 2;
    rig.shard = 1;
    rig.pass(5, |rig| rig.usual("acme"));
    rig.only(AlarmKind::Abandoned);
}

#[test]
fn more_or_less_traffic_raises_nothing() {
    let mut rig = with_a_history();
    rig.pass_quietly(10, |rig| (0..8).for_each(|_| rig.usual("acme")));
    rig.pass_quietly(90, |_| {});
    rig.pass_quietly(10, |rig| rig.usual("acme"));
}

#[test]
fn a_node_that_begins_to_lead_learns_first() {
    let mut rig = Rig::new();
    rig.run("acme");
    rig.pass_quietly(100, |_| {});
    rig.pass_quietly(80, |rig| {
        for tenant in ["acme", "unseen"] {
            for _ in 0..20 {
                let address = rig.run(tenant);
                rig.refuse(&address, in_flight());
            }
        }
    });
}

#[test]
fn a_node_with_more_shards_expects_to_see_more_repeated_requests() {
    // Of 16 shards; every second request is made twice, always.
    let traffic = |led: u64| {
        move |rig: &mut Rig| {
            for n in 0..1200 / led {
                let first = rig.fresh("acme");
                let addresses = [first.clone(), rig.fresh("acme")];
                for address in &addresses[..1 + usize::from(n % 2 == 0)] {
                    let shard = address.shard(16);
                    if u64::from(shard) < led {
                        rig.shard = shard;
                        let token = rig.grant_for(address, fingerprint(address_hash(&first)));
                        rig.complete(address, token);
                    }
                }
            }
        }
    };
    let mut rig = Rig::with(&AnomalySection::default());
    rig.pass_quietly(62, traffic(1));
    rig.pass_quietly(10, traffic(16));
}

#[test]
fn the_alarms_of_a_node_that_leads_no_more_end() {
    let mut rig = with_a_history();
    rig.doubts = vec![doubts("acme", 20, rig.now, 0)];
    rig.pass(12, |rig| {
        for _ in 0..200 {
            let address = rig.fresh("acme");
            rig.grant(&address);
            rig.refuse(&address, mismatch());
        }
    });
    let mut kinds = rig.kinds();
    kinds.sort();
    assert_eq!(
        kinds,
        [AlarmKind::Mismatch, AlarmKind::NoDuplicates, AlarmKind::Abandoned, AlarmKind::InDoubt]
    );
    rig.doubts.clear();
    rig.pass(20, |_| {});
    assert_eq!(rig.active(), []);
}

#[test]
fn doubts_that_have_moved_to_another_leader_count_once() {
    let mut rig = Rig::new();
    rig.doubts = vec![doubts("acme", 50, rig.now, 0)];
    rig.pass(1, |_| {});
    let of_next = Alarm { nodes: vec!["node-2".to_owned()], ..rig.only(AlarmKind::InDoubt) };
    rig.pass(1, |rig| rig.doubts.clear());
    let merged = super::super::merge(vec![rig.only(AlarmKind::InDoubt), of_next]);
    assert_eq!(merged[0].summary, "50 claims in doubt");
}
