//! The rules of regions that a script cannot show: numbers, sizes, tables and the leader's part.

use super::pair::{EU, Pair, Region, US};
use crate::requests::claim_ask;
use crate::world::*;
use hapax_core::command::{FORMAT, ForgetMode, Verb};
use hapax_core::policy::{FirstSentRule, Mode, OnGap};
use hapax_core::regions::ancestry::Missed;
use hapax_core::regions::ancestry::PAYLOAD_BYTES_MAX;
use hapax_core::regions::verb::{Merge, Store};
use hapax_core::regions::{Extension, Gap, KnownGaps, Prefix, RegionVerb, RouteSettings, RouteTable, Vote};
use hapax_core::request::{Ask, ClaimAsk};
use hapax_core::{
    Command, ErrorCode, LogTime, Metadata, Outcome, OutcomeClass, Policies, Policy, PolicyTable, Prepared,
    Principal, ReadRights, Refusal, Reply, Request, Revision, Token, WallTime, limits, prepare_request,
};

fn pair() -> Pair {
    Pair::new(RouteSettings::default())
}

fn is_unavailable(reply: &Reply) -> bool {
    matches!(reply, Reply::Error(Refusal { code: ErrorCode::Unavailable, definite: true, .. }))
}

/// The token of a claim of a key that is new.
fn grant_new(region: &mut Region) -> Token {
    let address = address_of("acme", "pay", &region.next_token().to_string());
    granted(&region.apply(Command { address, ..claim(1) })).token
}

#[test]
fn a_home_that_has_lost_records_writes_no_doubt_that_could_replace_the_result_in_the_standby() {
    let mut pair = pair();
    let lost = Gap::assumed(WallTime(1_000), Token::from(1));
    let dated = |lost| {
        claim_with(1, |claim| {
            claim.first_sent = Some(LogTime(1));
            claim.gaps = Some(Box::new(KnownGaps { lost: Some(lost), ..Default::default() }));
        })
    };

    let reply = pair[EU].apply(dated(lost.shown()));
    assert!(matches!(&reply, Reply::Error(it) if it.field.as_deref() == Some("gap")), "{reply:?}");
    assert!(matches!(pair[EU].apply(dated(lost)), Reply::InDoubt(_)));
}

#[test]
fn tokens_rise_over_more_moves_than_there_are_epochs() {
    let (mut pair, mut last) = (pair(), Token::NONE);
    for turn in 0..150 {
        let home = pair.home;
        let token = grant_new(&mut pair[home]);
        assert!(token > last && token >= pair[home.other()].extension.ceiling, "{token} in turn {turn}");
        last = token;
        if turn % 3 == 0 { pair.hand_over() } else { pair.fail_over() }
    }
    assert_eq!(last.epoch(), 0);
}

#[test]
fn a_raise_reaches_any_floor_and_never_lowers_a_token() {
    let (mut region, mut last) = (pair()[EU].clone(), Token::NONE);
    region.extension.ceiling = Token::from(u64::MAX);
    region.serve();
    let of_grant = |epoch, index, position| Token::of_grant(epoch, index, position).unwrap();
    for floor in
        [of_grant(0, 20_000, 1), of_grant(0, 5, 0), of_grant(0, Token::INDEX_MAX, 4095), of_grant(3, 9, 9)]
    {
        let table = RouteTable { floor, ..region.table() };
        region.set_routes(table);
        let token = grant_new(&mut region);
        assert!(token >= floor && token > last, "{token} after {last}, with the floor {floor}");
        assert!(token.as_u64() - floor.max(last).as_u64() <= 2 << 12, "{token} wastes tokens");
        last = token;
    }
}

#[test]
fn a_late_or_repeated_table_does_not_undo_a_seal() {
    let mut pair = pair();
    let serving = pair[EU].table();
    pair[EU].set_routes(serving.clone());
    pair.hand_over();
    assert_eq!(pair[EU].set_routes(serving), Reply::Ignored);
    assert!(is_unavailable(&pair[EU].apply(claim(1))));
}

#[test]
fn a_shard_that_has_lost_its_table_serves_no_tenant() {
    let mut region = pair()[EU].clone();
    let table = RouteTable { routes: Vec::new(), is_unknown: true, ..region.table() };
    region.set_routes(table);
    assert!(is_unavailable(&region.apply(Command { address: address_of("other", "pay", "k"), ..claim(1) })));
}

#[test]
fn a_record_of_another_route_is_refused() {
    let mut pair = pair();
    pair[EU].apply(claim(1));
    let record = pair[EU].record(&address()).unwrap();
    let of_earlier_route = RegionVerb::Merge(Merge { route: 6, record: Box::new(record.clone()) });
    assert!(is_unavailable(&pair[US].apply(of_earlier_route.on(address()))));
    assert!(is_unavailable(&pair[US].merge(&address_of("acme2", "pay", "k"), &record)));
    assert_eq!(pair[US].records(), []);
}

#[test]
fn a_gap_that_turns_out_to_be_lasting_keeps_the_doubts_of_its_time() {
    for (first_sent, stays) in [(499, true), (500, false)] {
        let mut pair = Pair::new(RouteSettings::default());
        pair.wait(1_000);
        pair.fail_over();
        let claim = || claim_with(1, |claim| claim.first_sent = Some(LogTime(first_sent)));
        assert_eq!(pair[US].apply(claim()).name(), "in_doubt");
        pair.seal();
        pair.ship(EU);
        pair.close_gap();
        let lasting_gaps = vec![(Prefix::new("acme").unwrap(), Gap::assumed(WallTime(500), Token::from(1)))];
        let table = RouteTable { lasting_gaps, ..pair[US].table() };
        pair[US].set_routes(table);
        pair[US].clear();
        assert_eq!(pair[US].apply(claim()).name(), if stays { "in_doubt" } else { "granted" });
    }
}

#[test]
fn a_gap_outlasts_its_route_for_retention_and_memory() {
    let mut region = Region::new(US, RouteSettings::default(), 0);
    let gap = Gap::assumed(WallTime(1_000), Token::of_grant(1, 0, 0).unwrap());
    let lasting_gaps = vec![(Prefix::new("acme").unwrap(), gap)];
    region.set_routes(RouteTable { version: 1, floor: gap.floor, lasting_gaps, ..RouteTable::default() });
    let at = |now: u64, command: Command| {
        let mut region = region.clone();
        region.now = LogTime(now);
        (region.apply(command), region)
    };
    let (reply, mut later) = at(2_000, claim_with(1, |claim| claim.first_sent = Some(LogTime(999))));
    let Reply::InDoubt(doubt) = reply else { panic!("{reply:?}") };
    assert!(is_unavailable(&later.apply(RegionVerb::Clear(doubt.token).on(address()))));
    assert_eq!(later.apply(resolve_release(doubt.token)), Reply::Resolved);
    assert!(
        granted(&later.apply(claim_with(2, |claim| claim.first_sent = Some(LogTime(999))))).token
            > doubt.token
    );
    // A `first_sent` in the far future is suspect for as long as the gap is.
    let wrong = || claim_with(1, |claim| claim.first_sent = Some(LogTime(u64::MAX / 8)));
    assert_eq!(at(999 + RETENTION + MEMORY, wrong()).0.name(), "in_doubt");
    assert_eq!(at(1_000 + RETENTION + MEMORY, wrong()).0.name(), "granted");
}

#[test]
fn after_another_home_the_wall_clock_tells_what_may_be_forgotten() {
    let mut pair = pair();
    let first = pair[EU].table();
    pair.hand_over();
    let later = pair[US].table();
    let removed = RouteTable { routes: Vec::new(), ..later.clone() };

    let forgets = |table: &RouteTable, forgotten_at: Option<u64>, wall: u64| {
        let command = claim_with(1, |claim| {
            (claim.first_sent, claim.forgotten_at) = (Some(LogTime(10_000)), forgotten_at.map(LogTime));
        });
        let Verb::Claim(claim) = &command.verb else { panic!("{command:?}") };
        [wall - 1, wall].map(|wall| table.may_have_forgotten(&command.address, claim, WallTime(wall)))
    };
    let (end, skew_ms) = (10_000 + RETENTION + MEMORY, RouteSettings::default().max_skew_ms);
    assert_eq!(forgets(&first, None, end + skew_ms), [false; 2], "a first home has all records");
    assert_eq!(forgets(&later, None, end - skew_ms), [false, true]);
    assert_eq!(forgets(&later, Some(15_000), 15_000 - skew_ms), [false, true]);
    assert_eq!(forgets(&removed, None, end), [false, true]);
}

#[test]
fn a_tenant_without_a_route_has_the_replies_and_records_of_a_shard_without_routes() {
    let (mut routed, mut plain) = (pair()[US].clone(), Region::new(US, RouteSettings::default(), 1));
    let address = address_of("acme2", "pay", "k");
    let mut both = |command: Command| {
        let command = Command { address: address.clone(), ..command };
        let reply = plain.apply(command.clone());
        assert_eq!(routed.apply(command), reply);
        assert_eq!(routed.records(), plain.records());
        assert!(plain.records().iter().all(|(_, record)| record.routed.is_none()));
        reply
    };
    let first = granted(&both(claim(1))).token;
    both(release(first));
    let second = granted(&both(claim_with(2, |claim| claim.on_gap = Some(OnGap::Refuse)))).token;
    for command in [mark(second, 1), complete(second), claim(3), forget(second, ForgetMode::Erase, false)] {
        both(command);
    }
    assert_eq!(both(forget(second, ForgetMode::Reset, false)), Reply::Forgotten);
    assert_eq!(routed.records(), []);
}

#[test]
fn the_results_of_losers_are_bounded_in_bytes() {
    let mut pair = pair();
    let large = |fill: u8| Outcome {
        class: OutcomeClass::Rejected,
        result: vec![fill; limits::RESULT_BYTES].as_slice().into(),
        metadata: Metadata::default(),
    };
    let revision = |n: u8| claim_with(n, |claim| claim.revision = Revision::new(n.into(), Some(0)).ok());
    let mut versions = Vec::new();
    for fill in 1..=3 {
        let token = granted(&pair[EU].apply(revision(fill))).token;
        pair[EU].apply(complete_with(token, large(fill)));
        versions.push(pair.pull(EU));
    }
    pair.fail_over();
    let token = granted(&pair[US].apply(revision(9))).token;
    pair[US].apply(complete_with(token, large(9)));
    versions.iter().for_each(|version| _ = pair.deliver(version));
    let record = pair[US].record(&address()).unwrap();
    let losers = &record.conflicts().unwrap().losers;
    assert!(losers.iter().map(|run| run.outcome.is_some()).eq([true, true, false]));
    assert_eq!(losers[2].ending, Some((OutcomeClass::Rejected, large(3).digest())));
    assert!(record.payload_bytes() <= PAYLOAD_BYTES_MAX);
}

#[test]
fn a_register_is_written_only_over_the_number_that_was_read() {
    let mut region = Region::new(EU, RouteSettings::default(), 0);
    let register = RegionVerb::register("ledger").unwrap();
    let write = |replaces: u32, value: &str| {
        RegionVerb::Store(Store { replaces, value: value.into() }).on(register.clone())
    };
    let replies = [(1, "a"), (0, "a"), (0, "b"), (1, "c"), (1, "d")]
        .map(|(number, value)| region.apply(write(number, value)).name());
    assert_eq!(replies, ["changed", "imported", "changed", "imported", "changed"]);
    region.now = LogTime(1_000 * 365 * 86_400_000);
    assert_eq!(region.record(&register).unwrap().run().outcome.unwrap().result, "c".into());
    region.apply(write(2, ""));
    assert_eq!(region.records(), []);
}

fn prepared(policy: Policy, first_sent: Option<LogTime>) -> Result<Prepared, Refusal> {
    let request = Request { not_after: None, ask: Ask::Claim(ClaimAsk { first_sent, ..claim_ask() }) };
    let policies = Policies::new(&PolicyTable { default: policy, rules: Vec::new() }).unwrap();
    prepare_request(&request, &Principal::default(), ReadRights::READER, &policies, FORMAT)
}

#[test]
fn a_claim_without_a_required_first_sent_is_invalid() {
    let required = |mode| Policy { first_sent: FirstSentRule::Required, mode, ..Policy::default() };
    let refusal = prepared(required(Mode::Enforce), None).unwrap_err();
    assert_eq!(
        (refusal.code, refusal.field.as_deref(), refusal.definite),
        (ErrorCode::Invalid, Some("first_sent"), true)
    );
    let Ok(Prepared::Answer(shadow)) = prepared(required(Mode::Observe), None) else {
        panic!("no shadow grant")
    };
    assert_eq!(granted(&shadow).shadow_of, Some(Box::new(Reply::Error(refusal))));
    for (policy, sent) in
        [(required(Mode::Enforce), Some(LogTime(1))), (required(Mode::Off), None), (Policy::default(), None)]
    {
        assert!(matches!(prepared(policy, sent), Ok(Prepared::Command { .. })));
    }
}

#[test]
fn a_claim_carries_the_on_gap_of_its_policy() {
    for on_gap in [None, Some(OnGap::Refuse)] {
        let Ok(Prepared::Command { command, .. }) = prepared(Policy { on_gap, ..Policy::default() }, None)
        else {
            panic!("no command");
        };
        assert!(matches!(command.verb, Verb::Claim(claim) if claim.on_gap == on_gap));
    }
}

#[test]
fn a_voter_accepts_nothing_below_its_promise_and_forgets_no_extension() {
    let extension =
        |generation, n: u64| Extension { generation, horizon: WallTime(n), ceiling: Token::from(n) };
    let mut vote = Vote::default();
    vote.accept(extension(1, 20));
    vote.accept(extension(1, 10));
    assert!(vote.of(EU) == extension(1, 20) && vote.holds(extension(1, 20)) && !vote.holds(extension(1, 21)));
    assert!(vote.promise(2) && !vote.promise(2) && !vote.promise(1));
    vote.accept(extension(1, 30));
    assert!(vote.of(EU) == extension(1, 20) && !vote.holds(extension(1, 20)));
    assert_eq!(vote.last_home(), EU);
    vote.accept(extension(2, 40));
    assert_eq!((vote.of(EU), vote.of(US), vote.last_home()), (extension(1, 20), extension(2, 40), US));
}

#[test]
fn a_prefix_covers_whole_segments_and_never_the_reserved_tenant() {
    let prefix = |text| Prefix::new(text).unwrap();
    let covered = ["acme", "acme/m1", "acme2", "acm"].map(|tenant| prefix("acme").covers_tenant(tenant));
    assert_eq!(covered, [true, true, false, false]);
    assert!(prefix("*").covers_tenant("acme") && !prefix("*").covers_tenant(".cluster"));
    assert!(Prefix::new(".cluster").is_err());
    let overlaps =
        ["*", "acme", "acme/m1/x", "acme/m2"].map(|other| prefix("acme/m1").overlaps(&prefix(other)));
    assert_eq!(overlaps, [true, true, true, false]);
}

#[test]
fn no_newer_field_or_rule_begins_before_both_regions_support_it() {
    for (format, completes) in [(3, "fenced"), (FORMAT, "completed")] {
        let mut pair = Pair::unrouted(RouteSettings::default());
        (pair[EU].route.format, pair[US].route.format) = (format, format);
        pair.add_route();
        let token = granted(&pair[EU].apply(claim_with(1, |it| it.first_sent = Some(LogTime::ZERO)))).token;
        pair.fail_over();
        assert_eq!(pair[US].apply(complete(token)).name(), completes);

        let records = [EU, US].map(|side| pair[side].record(&address()));
        assert!(records.iter().flatten().all(|it| it.needs_format_4() == (format == FORMAT)));
        for record in records.into_iter().flatten() {
            let config = bincode::config::standard();
            let bytes = bincode::encode_to_vec(&record, config).unwrap();
            assert_eq!(bincode::decode_from_slice(&bytes, config).unwrap(), (record.clone(), bytes.len()));
            assert!(!record.in_format_3().needs_format_4());
        }
    }
}

#[test]
fn what_a_release_has_missed_is_stored_in_format_4_alone() {
    let mut pair = Pair::unrouted(RouteSettings::default());
    pair.add_route();
    pair[EU].apply(claim_with(1, |_| {}));

    for missed in [Missed::Gap, Missed::Run] {
        let mut record = pair[EU].record(&address()).unwrap();
        record.routed.as_mut().unwrap().release_misses = Some(missed);
        let config = bincode::config::standard();
        let bytes = bincode::encode_to_vec(&record, config).unwrap();

        assert_eq!(bincode::decode_from_slice(&bytes, config).unwrap(), (record.clone(), bytes.len()));
        assert!(record.needs_format_4() && !record.in_format_3().needs_format_4());
    }
}
