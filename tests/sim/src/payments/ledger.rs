//! What has really happened to each order, and whether its callers were told that.

use crate::clock::ClientClock;
use crate::random::Random;
use hapax_client::env::Clock as _;
use hapax_client::flow::StepKey;
use hapax_core::{Address, LogTime, Revision};
use std::collections::BTreeMap;

/// The tenant of all orders.
pub(super) const TENANT: &str = "acme";
/// Their operation.
pub(super) const OPERATION: &str = "payments.flow";

/// One request, the same in each retry.
#[derive(Clone, Copy, Debug)]
pub(super) struct Order {
    pub(super) number: usize,
    pub(super) first_sent: LogTime,
}

impl Order {
    pub(super) fn key(self) -> String {
        format!("order-{}", self.number)
    }

    pub(super) fn address(self) -> Address {
        hapax_client::address(TENANT, OPERATION, self.key()).expect("its parts are valid")
    }

    /// Its revision, or one that is so much later. Only some orders have one.
    pub(super) fn revision(self, later: u64) -> Option<Revision> {
        self.number.is_multiple_of(3).then(|| Revision::new(5 + later, None).expect("it is small"))
    }

    pub(super) fn is_declined(self) -> bool {
        self.number % 7 == 6
    }
}

/// What an order may have once. It has either a shipment or a pickup.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Effect {
    Charge,
    Shipment,
    Pickup,
    Mail,
}

/// What a caller was told for good.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Told {
    /// The receipts of its effects, in their order; none if the operator has ended it.
    Paid(Vec<u64>),
    Declined,
    /// Another request has the key, which it got before or after this one.
    Displaced,
    Erased,
}

#[derive(Debug)]
pub(super) struct Account {
    pub(super) order: Order,
    /// Each effect with its receipt.
    pub(super) effects: Vec<(Effect, u64)>,
    /// Until when the provider of charges knows each key, and its receipt.
    pub(super) keys: Vec<(StepKey, u64, u64)>,
    /// Providers take only the calls of attempts that have begun since this last rose.
    pub(super) fence: u64,
    /// Whether the operator has tried to erase it, or to end it by hand.
    pub(super) is_given_up: bool,
    pub(super) told: Vec<Told>,
    /// The last answer that was none for good.
    pub(super) last_error: String,
}

impl Account {
    pub(super) fn receipt(&self, effect: Effect) -> Option<u64> {
        self.effects.iter().find(|(it, _)| *it == effect).map(|(_, receipt)| *receipt)
    }

    fn fault(&self) -> Option<&'static str> {
        use Effect::{Charge, Mail, Pickup, Shipment};
        let (effects, receipts): (Vec<Effect>, Vec<u64>) = self.effects.iter().copied().unzip();
        if ![[Charge, Shipment, Mail], [Charge, Pickup, Mail]].iter().any(|it| it.starts_with(&effects)) {
            return Some("an effect is repeated, left out, or beside its alternative");
        }

        let is_true = |told: &Told| match told {
            Told::Paid(told) if told.is_empty() => self.is_given_up,
            Told::Paid(told) => told.len() == 3 && *told == receipts,
            Told::Declined => self.order.is_declined(),
            Told::Displaced => effects.is_empty() || effects.len() == 3 || self.is_given_up,
            Told::Erased => self.is_given_up,
        };
        (!self.told.iter().all(is_true)).then_some("a caller was told what has not happened")
    }
}

#[derive(Debug)]
pub(super) struct Ledger {
    pub(super) accounts: Vec<Account>,
    /// Decides what providers do.
    pub(super) random: Random,
    pub(super) has_wrong_clocks: bool,
    /// Whether providers have stopped failing.
    pub(super) is_calm: bool,
    /// What the operator has found wrong.
    pub(super) complaints: Vec<String>,
    pub(super) counts: BTreeMap<&'static str, u64>,
}

impl Ledger {
    pub(super) fn new(random: Random, has_wrong_clocks: bool) -> Self {
        let (accounts, complaints, counts) = Default::default();
        Self { accounts, random, has_wrong_clocks, is_calm: false, complaints, counts }
    }

    pub(super) fn new_order(&mut self) -> Order {
        let order = Order { number: self.accounts.len(), first_sent: LogTime(ClientClock.wall_ms()) };
        let (effects, keys, told, last_error) = Default::default();
        self.accounts.push(Account { order, effects, keys, fence: 0, is_given_up: false, told, last_error });
        self.count("orders");
        order
    }

    pub(super) fn count(&mut self, what: &'static str) {
        *self.counts.entry(what).or_default() += 1;
    }

    /// The orders of whose end no caller has heard.
    pub(super) fn unfinished(&self) -> impl Iterator<Item = &Account> {
        self.accounts.iter().filter(|account| account.told.is_empty())
    }

    pub(super) fn faults(&self) -> impl Iterator<Item = String> {
        let of_accounts = self.accounts.iter().filter_map(|it| Some(format!("{}: {it:?}", it.fault()?)));
        of_accounts.chain(self.complaints.iter().cloned())
    }
}
