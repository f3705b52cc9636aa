//! What the tests share: answers, a node's traffic with its clocks, and a scraper.

mod adoption;
mod counters;
mod figures;
mod labels;

use super::*;
use crate::telemetry::metrics::Metrics;
use crate::telemetry::report::Pair;
use hapax_core::command::Claim;
use hapax_core::facts::Facts;
use hapax_core::reply::{Granted, InFlight, Mismatch};
use hapax_core::{
    Answer, ErrorCode, Fields, Fingerprint, Key, Mode, Nonce, OnLapse, Operation, Principal, Refusal, Reply,
    Tenant, Terms, Token,
};
use hapax_raft::base::served::Timing;
use std::collections::BTreeMap;

const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 60 * MINUTE_MS;
/// The start of a minute.
const START: Moment = Moment { wall_ms: 1_800_000_000_000, steady_ms: 5000 };

fn address(tenant: &str, operation: &str) -> Address {
    Address::new(&Tenant::new(tenant).unwrap(), &Operation::new(operation).unwrap(), &Key::new("k").unwrap())
}

fn pair(tenant: &str, operation: &str) -> Pair {
    Pair::of(&address(tenant, operation))
}

fn money(minor_units: u64, currency: &str) -> Money {
    Money::new(minor_units, currency.as_bytes().try_into().unwrap()).unwrap()
}

/// The `n`th code of three letters that begins with Q and is no currency.
fn unlisted(n: u8) -> String {
    String::from_utf8(vec![b'Q', b'B' + n / 26, b'A' + n % 26]).unwrap()
}

fn grant(shadow_of: Option<Reply>) -> Reply {
    Reply::Granted(Granted {
        token: if shadow_of.is_some() { Token::NONE } else { Token::from(7) },
        attempt: 1,
        lease_ms: 1000,
        lease_left_ms: 1000,
        checkpoint: None,
        takeover: false,
        prior_mark: false,
        recovered: false,
        shadow_of: shadow_of.map(Box::new),
        previous: None,
        marked: false,
        flow: None,
    })
}

fn in_flight() -> Reply {
    Reply::InFlight(InFlight {
        attempt: 1,
        lease_left_ms: 1000,
        retry_after_ms: 100,
        revision: None,
        flow: None,
    })
}

fn mismatch() -> Reply {
    Reply::Mismatch(Mismatch { algorithm: false, fields: Vec::new(), revision: false })
}

fn refused(code: ErrorCode) -> Reply {
    Reply::Error(Refusal::definite(code, "refused"))
}

fn unclear() -> Reply {
    Reply::Error(Refusal::indefinite(ErrorCode::Deadline, "unclear"))
}

/// The parts of a [`Served`].
struct Answered {
    verb: &'static str,
    address: Address,
    claim: Option<Claim>,
    answer: Answer,
    facts: Facts,
    stopped_duplicate: bool,
    is_dry_run: bool,
    principal: Principal,
    timing: Timing,
}

impl Answered {
    fn claim(tenant: &str, operation: &str, reply: Reply) -> Self {
        Self {
            verb: "claim",
            address: address(tenant, operation),
            claim: None,
            stopped_duplicate: matches!(reply, Reply::InFlight(_)),
            answer: Answer { reply, witness: None },
            facts: Facts::default(),
            is_dry_run: false,
            principal: Principal::default(),
            timing: Timing::default(),
        }
    }

    fn granted(tenant: &str, operation: &str) -> Self {
        Self::claim(tenant, operation, grant(None))
    }

    fn queued_us(mut self, us: u32) -> Self {
        self.timing.stages_us[0] = us;
        self
    }

    fn held_us(mut self, us: u32) -> Self {
        self.timing.held_us = us;
        self
    }

    fn worth(self, value: Money) -> Self {
        let terms = Terms {
            on_lapse: OnLapse::default(),
            mode: Mode::Enforce,
            max_hold_ms: 1,
            abandoned_ms: 1,
            retention_success_ms: 1,
            memory_ms: 1,
        };
        let claim = Claim {
            fingerprint: Fingerprint::EMPTY,
            fields: Fields::default(),
            nonce: Nonce::try_from([1; 16]).unwrap(),
            lease_ms: 1000,
            first_sent: None,
            label: None,
            trace: None,
            value: Some(value),
            name_fields: false,
            terms,
            revision: None,
            mark: false,
            on_gap: None,
            forgotten_at: None,
            dated: None,
            lacks_id: false,
            gaps: None,
            flow: None,
            holder: None,
        };
        Self { claim: Some(claim), ..self }
    }

    fn served(&self) -> Served<'_> {
        Served {
            shard: 0,
            verb: self.verb,
            address: Some(&self.address),
            address_hash: 1,
            claim: self.claim.as_ref(),
            token: None,
            answer: &self.answer,
            facts: self.facts,
            stopped_duplicate: self.stopped_duplicate,
            is_dry_run: self.is_dry_run,
            principal: &self.principal,
            from: None,
            trace: None,
            trace_state: None,
            timing: self.timing,
        }
    }
}

/// A node that makes its own list.
struct Node {
    section: MetricsSection,
    traffic: Traffic,
    now: Moment,
}

impl Node {
    fn new(pairs: u32, named: &[&str]) -> Self {
        let named = named.iter().map(|it| (*it).to_owned()).collect();
        Self::at(MetricsSection { pairs, named, ..MetricsSection::default() }, START)
    }

    fn at(section: MetricsSection, now: Moment) -> Self {
        Self { traffic: Traffic::new(&section, now), section, now }
    }

    fn pass(&mut self, ms: u64) {
        self.now = Moment { wall_ms: self.now.wall_ms + ms, steady_ms: self.now.steady_ms + ms };
    }

    fn take(&self, times: usize, answered: &Answered) {
        self.traffic.take(&vec![answered.served(); times], self.now);
    }

    fn protect(&self, tenant: &str, operation: &str, value: Money) {
        self.traffic.protected(&address(tenant, operation), value, self.now);
    }

    fn relabel(&self, may_replace: bool) -> LabelList {
        let candidates = [self.traffic.candidates(self.now)];
        self.traffic.set_labels(next_labels(&self.traffic.labels(), &candidates, &self.section, may_replace));
        self.traffic.labels()
    }

    fn text(&self, doubts: &[Doubts]) -> String {
        let mut families = Families::new();
        self.traffic.scrape(doubts, &mut families);
        Metrics::new("test").unwrap().render(families).unwrap()
    }

    fn scrape(&self) -> Scrape {
        Scrape::of(&self.text(&[]))
    }

    fn merged(&self) -> Merged {
        merge(&[self.traffic.report(self.now)], &[])
    }
}

/// The samples of one scrape by their series, without quotes.
#[derive(Default)]
struct Scrape(BTreeMap<String, f64>);

impl Scrape {
    fn of(text: &str) -> Self {
        let mut samples = BTreeMap::new();
        for (series, value) in
            text.lines().filter(|it| !it.starts_with('#')).flat_map(|it| it.rsplit_once(' '))
        {
            assert!(
                samples.insert(series.replace('"', ""), value.parse().unwrap()).is_none(),
                "{series} twice"
            );
        }
        Self(samples)
    }

    fn get(&self, series: &str) -> Option<f64> {
        self.0.get(series).copied()
    }

    fn family(&self, name: &str) -> impl Iterator<Item = (&String, f64)> {
        let start = format!("{name}{{");
        self.0.iter().filter(move |(series, _)| series.starts_with(&start)).map(|(series, it)| (series, *it))
    }

    fn sum(&self, name: &str) -> f64 {
        self.family(name).map(|(_, value)| value).sum()
    }

    /// The increase since the scrape before. As in Prometheus, a series' first sample counts for nothing.
    fn increase(&self, before: &Self, name: &str) -> f64 {
        let increase = |(series, value): (&String, f64)| {
            let earlier = before.get(series).unwrap_or(value);
            assert!(value >= earlier, "{series} fell from {earlier} to {value}");
            value - earlier
        };
        self.family(name).map(increase).sum()
    }
}

/// Numbers that look random, and are the same in each run.
struct Draws(u64);

impl Draws {
    fn below(&mut self, bound: usize) -> usize {
        self.0 += 1;
        usize::try_from(xxhash_rust::xxh3::xxh3_64(&self.0.to_be_bytes()) % bound as u64).unwrap()
    }
}
