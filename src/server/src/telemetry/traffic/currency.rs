//! Currencies: those of ISO 4217 with their decimal places, and a bounded number of other codes.

use crate::text::currencies;
use hapax_core::Money;
use serde::{Deserialize, Serialize};

/// The codes outside ISO 4217 that are counted under their own names.
const UNLISTED_MAX: usize = 32;

/// What amounts are counted under.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub(super) enum Currency {
    /// Three capital letters.
    Code([u8; 3]),
    /// The codes that are not listed and found no room.
    Other,
}

impl Currency {
    fn of(code: &str) -> Self {
        code.as_bytes().try_into().map_or(Self::Other, Self::Code)
    }

    pub(super) fn name(&self) -> &str {
        match self {
            Self::Code(code) => str::from_utf8(code).unwrap_or_default(),
            Self::Other => crate::telemetry::report::OTHER,
        }
    }

    /// Its decimal places, if it is listed.
    pub(super) fn decimals(self) -> Option<u8> {
        currencies::decimals(self.name())
    }
}

impl From<String> for Currency {
    fn from(name: String) -> Self {
        Self::of(&name)
    }
}

impl From<Currency> for String {
    fn from(currency: Currency) -> Self {
        currency.name().to_owned()
    }
}

/// The listed currencies, with their decimal places.
pub(super) fn listed() -> impl Iterator<Item = (Currency, u8)> {
    currencies::listed().map(|(code, decimals)| (Currency::of(code), decimals))
}

/// The codes that a node counts under their own names: all listed ones, and the first few others.
pub(super) struct Currencies {
    known: foldhash::HashSet<[u8; 3]>,
    room: usize,
}

impl Default for Currencies {
    fn default() -> Self {
        let codes = listed().filter_map(|(currency, _)| currency.name().as_bytes().try_into().ok());
        Self { known: codes.collect(), room: UNLISTED_MAX }
    }
}

impl Currencies {
    /// What a value is counted under.
    pub(super) fn of(&mut self, value: &Money) -> Currency {
        self.admit(Currency::of(value.currency()))
    }

    /// The same currency, if there is room for it.
    pub(super) fn admit(&mut self, currency: Currency) -> Currency {
        if let Currency::Code(code) = currency
            && !self.known.contains(&code)
        {
            if self.room == 0 {
                return Currency::Other;
            }
            self.room -= 1;
            self.known.insert(code);
        }
        currency
    }
}
