//! What a shard knows of the routes: part of its applied state.
//!
//! Contract: a table is replaced whole, and only by one with a higher version. One command therefore seals a generation, raises
//! the tokens, opens or closes a gap, or moves a horizon, and a repeated or late one changes nothing.

use super::route::{Prefix, Route, Side};
use super::votes::Extension;
use crate::address::Address;
use crate::command::{Claim, Command, Verb};
use crate::error::{ErrorCode, Refusal};
use crate::policy::Terms;
use crate::tagged;
use crate::time::{LogTime, WallTime};
use crate::token::Token;
use crate::transition::At;
use crate::verbs::claim::too_old_at;
use bincode::de::Decoder;
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use bincode::{Decode, Encode};
use std::sync::Arc;

/// The writes that a shard may lack: those of an earlier home, or its own from before a loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Gap {
    /// All of them were requested before this time.
    pub end: WallTime,
    /// All their tokens are below this one.
    pub floor: Token,
    /// The end of the part for which something shows a loss; zero if the gap is only assumed. Only that part stops undated claims.
    pub shown_until: WallTime,
}

/// Stands in the place of the end if a `shown_until` follows.
const SHOWN: WallTime = WallTime(u64::MAX);

impl Encode for Gap {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        if self.is_shown() || self.end == SHOWN {
            (SHOWN, self.shown_until).encode(encoder)?;
        }
        (self.end, self.floor).encode(encoder)
    }
}

impl<C> Decode<C> for Gap {
    fn decode<D: Decoder<Context = C>>(decoder: &mut D) -> Result<Self, DecodeError> {
        let end = WallTime::decode(decoder)?;
        if end != SHOWN {
            return Ok(Self::assumed(end, Token::decode(decoder)?));
        }

        let (shown_until, end, floor) = Decode::decode(decoder)?;
        let gap = Self { end, floor, shown_until };
        if gap.is_shown() || end == SHOWN { Ok(gap) } else { Err(DecodeError::Other("shown_until")) }
    }
}

bincode::impl_borrow_decode!(Gap);

impl Gap {
    /// A gap for which nothing shows a loss.
    #[must_use]
    pub fn assumed(end: WallTime, floor: Token) -> Self {
        Self { end, floor, shown_until: WallTime::ZERO }
    }

    /// This gap, with a loss shown up to its end. From command format 5.
    #[must_use]
    pub fn shown(self) -> Self {
        Self { shown_until: self.end, ..self }
    }

    /// This gap, with no loss shown.
    #[must_use]
    pub fn only_assumed(self) -> Self {
        Self::assumed(self.end, self.floor)
    }

    /// Whether something shows a loss.
    #[must_use]
    pub fn is_shown(self) -> bool {
        self.shown_until > WallTime::ZERO
    }

    /// The smallest gap that includes both.
    #[must_use]
    pub fn join(self, other: Self) -> Self {
        Self {
            end: self.end.max(other.end),
            floor: self.floor.max(other.floor),
            shown_until: self.shown_until.max(other.shown_until),
        }
    }

    /// Whether nothing that ran in it under these terms would be remembered by now, even if its caller asked for
    /// `retention_max_ms`. A shown gap waits for an operator, since an import may have asked for any time.
    pub(super) fn is_forgotten(self, terms: Terms, retention_max_ms: u64, now: LogTime) -> bool {
        let retention_ms = terms.retention_success_ms.max(retention_max_ms);

        // The same log time refuses the claims that are dated before its end as too old.
        !self.is_shown()
            && self.end.as_log_time().after(retention_ms).after(terms.memory_ms).has_passed_at(now)
    }
}

/// What a region does for a route. The tags are frozen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Duty {
    /// It serves, within this extension.
    Home(Extension),
    /// It merges, but does not serve yet.
    Candidate,
    /// It follows, and replays results itself until this time.
    Standby(WallTime),
    /// It drops its copy, to get a new one.
    Emptying,
    /// The route was removed: it drops its copy, and refuses the prefix.
    Retired,
    /// It waits for the end of a lost home, and then serves without the route.
    Inheriting,
    /// It only votes, and refuses the prefix. It has no side.
    Witness,
}
tagged!(Duty { 1 => Home(Extension), 2 => Candidate, 3 => Standby(WallTime), 4 => Emptying, 5 => Retired, 6 => Inheriting, 7 => Witness });

/// One route in a shard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShardRoute {
    /// The route.
    pub route: Route,
    /// This region's side.
    pub side: Side,
    /// The highest generation that this region has seen.
    pub generation: u64,
    /// What it does.
    pub duty: Duty,
    /// The gap that closes when the other region has shipped its records.
    pub gap: Option<Gap>,
    /// The highest ceiling that it knows of either region.
    pub ceiling: Token,
    /// The newest command format that both data regions support. No later rule applies to its records.
    pub format: u8,
    /// When this region found that its disks were set back to a copy, if ever. Its logs are another history since.
    pub set_back_at: Option<WallTime>,
    /// Whether this region has started, and a member that it has not heard since may show that its disks were set back.
    pub is_unconfirmed: bool,
}

impl Encode for ShardRoute {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        let Self { route, side, generation, duty, gap, ceiling, format, set_back_at, is_unconfirmed } = self;
        let format = Some(*format).filter(|format| *format != super::FORMAT);
        route.encode_with(&(format, *set_back_at, *is_unconfirmed), encoder)?;
        (side, generation, duty, gap, ceiling).encode(encoder)
    }
}

impl<C> Decode<C> for ShardRoute {
    fn decode<D: Decoder<Context = C>>(decoder: &mut D) -> Result<Self, DecodeError> {
        let (route, (format, set_back_at, is_unconfirmed)): (Route, (Option<u8>, _, _)) =
            Route::decode_with(decoder)?;
        if format.is_some_and(|format| format <= super::FORMAT) {
            return Err(DecodeError::Other("format"));
        }
        let (side, generation, duty, gap, ceiling) = Decode::decode(decoder)?;
        Ok(Self {
            route,
            side,
            generation,
            duty,
            gap,
            ceiling,
            format: format.unwrap_or(super::FORMAT),
            set_back_at,
            is_unconfirmed,
        })
    }
}

bincode::impl_borrow_decode!(ShardRoute);

impl ShardRoute {
    /// The highest generation in which this shard changes nothing any more.
    #[must_use]
    pub fn sealed(&self) -> u64 {
        self.generation.saturating_sub(u64::from(self.merges()))
    }

    /// The seal that its feed reports. That also says that no change is missing, which a copy of a disk cannot know.
    #[must_use]
    pub fn reported_seal(&self) -> u64 {
        if self.is_unconfirmed { 0 } else { self.sealed() }
    }

    /// Whether it merges concurrent records.
    #[must_use]
    pub fn merges(&self) -> bool {
        matches!(self.duty, Duty::Home(_) | Duty::Candidate)
    }

    /// The region to which its calls go, if that is the other one.
    #[must_use]
    pub fn remote_home(&self) -> Option<&str> {
        matches!(self.duty, Duty::Standby(_) | Duty::Emptying).then(|| self.route.region(self.side.other()))
    }

    /// Which calls it serves at `now`.
    #[must_use]
    pub fn admission(&self, now: WallTime) -> Admission {
        match self.duty {
            Duty::Home(extension) if now < extension.horizon => Admission::All,
            Duty::Home(_) => Admission::OnlyComplete(self.refusal()),
            _ => Admission::Nothing(self.refusal()),
        }
    }

    /// Its answer to a call that it does not serve.
    #[must_use]
    pub fn refusal(&self) -> Refusal {
        let (prefix, other) = (&self.route.prefix, self.route.region(self.side.other()));
        let text = match self.duty {
            Duty::Home(_) => {
                format!("route {prefix}: no other region has confirmed that this one is still home")
            }
            Duty::Candidate | Duty::Inheriting => format!("route {prefix}: this region is becoming its home"),
            Duty::Standby(_) | Duty::Emptying => format!("route {prefix}: its home is the region {other}"),
            Duty::Witness => {
                format!("route {prefix}: this is its witness; call {}", self.route.regions.join(" or "))
            }
            Duty::Retired => format!("route {prefix} was removed: its records are in the region {other}"),
        };
        Refusal::definite(ErrorCode::Unavailable, text)
    }
}

/// Which calls a shard serves for an address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Admission {
    /// All of them.
    All,
    /// Only a `complete`, and only through the log: the horizon has passed.
    OnlyComplete(Refusal),
    /// None.
    Nothing(Refusal),
}

/// The routes of a cluster, as its shards apply them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct RouteTable {
    /// Identifies the ledger that it comes from. Another one means that the meta shard has lost its votes.
    pub origin: u64,
    /// Rises with each change.
    pub version: u64,
    /// No token of the shard is below this one.
    pub floor: Token,
    /// The routes, which do not overlap.
    pub routes: Vec<ShardRoute>,
    /// Gaps that no region can close: they end when nothing of their time is remembered.
    pub lasting_gaps: Vec<(Prefix, Gap)>,
    /// The shard has lost its table, and serves nothing until it gets one.
    pub is_unknown: bool,
}

impl RouteTable {
    /// The route of an address.
    #[must_use]
    pub fn find(&self, address: &Address) -> Option<&ShardRoute> {
        self.of_tenant(address.tenant())
    }

    /// The route of a tenant.
    #[must_use]
    pub fn of_tenant(&self, tenant: &str) -> Option<&ShardRoute> {
        self.routes.iter().find(|it| it.route.prefix.covers_tenant(tenant))
    }

    /// The route with this id.
    #[must_use]
    pub fn by_id(&self, id: u64) -> Option<&ShardRoute> {
        self.routes.iter().find(|it| it.route.id == id)
    }

    /// Which calls the shard serves for an address at `now`.
    #[must_use]
    pub fn admission(&self, address: &Address, now: WallTime) -> Admission {
        if self.is_unknown {
            let text = "the shard was recovered, and does not know its routes yet";
            return Admission::Nothing(Refusal::definite(ErrorCode::Unavailable, text));
        }
        self.find(address).map_or(Admission::All, |route| route.admission(now))
    }

    /// The gaps over an address, each with the route that can close it, or 0.
    pub fn gaps<'a>(&'a self, address: &'a Address) -> impl Iterator<Item = (u64, Gap)> + 'a {
        let lasting = self.lasting_gaps.iter().filter(|(prefix, _)| prefix.covers(address));
        let open = self.find(address).and_then(|it| Some((it.route.id, it.gap?)));
        lasting.map(|(_, gap)| (0, *gap)).chain(open)
    }

    /// Whether any of its gaps is shown.
    pub(super) fn shows_loss(&self) -> bool {
        let lasting = self.lasting_gaps.iter().map(|(_, gap)| *gap);
        self.routes.iter().filter_map(|it| it.gap).chain(lasting).any(Gap::is_shown)
    }

    /// The format whose rules apply to a command: its own, or that of its route if that is older.
    pub(super) fn format_of(&self, command: &Command) -> u8 {
        self.find(&command.address).map_or(command.format, |route| route.format.min(command.format))
    }

    /// Whether only apply can answer a command, since what it names may be in a gap.
    #[must_use]
    pub fn must_apply(&self, command: &Command) -> bool {
        match &command.verb {
            Verb::Forget(_) => self.find(&command.address).is_some(),
            Verb::Complete(it) => self.gaps(&command.address).any(|(_, gap)| it.token < gap.floor),
            _ => false,
        }
    }

    /// Whether an earlier home may have forgotten a dated claim's record, instead of sending it. `wall` is the leader's clock.
    ///
    /// Log time cannot tell: it may be held here, far behind that of the other region. The floor outlasts a removed route.
    #[must_use]
    pub fn may_have_forgotten(&self, address: &Address, claim: &Claim, wall: WallTime) -> bool {
        let skew_ms = match self.find(address) {
            Some(it) if it.generation > 1 => it.route.settings.max_skew_ms,
            None if !self.floor.is_none() => 0,
            _ => return false,
        };
        let ends = [claim.first_sent.map(|sent| too_old_at(claim, sent)), claim.forgotten_at];
        ends.into_iter().flatten().any(|end| end.as_wall_time().has_passed_at(wall.after(skew_ms)))
    }

    /// Whether both say the same, whatever their versions.
    #[must_use]
    pub fn says_the_same(&self, other: &Self) -> bool {
        let is_empty = |it: &Self| *it == Self { origin: it.origin, version: it.version, ..Self::default() };
        *self == Self { version: self.version, ..other.clone() } || (is_empty(self) && is_empty(other))
    }
}

/// What has raised a shard's tokens.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Lift {
    /// Added to every token; a whole number of log entries.
    pub by: u64,
    /// Tokens below this one may be from before a loss that an operator has declared. From command format 5.
    pub declared: Token,
}

/// Stands in the place of the lift if a `declared` follows.
const DECLARED: u64 = u64::MAX;

impl Encode for Lift {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        if !self.declared.is_none() || self.by == DECLARED {
            (DECLARED, self.declared).encode(encoder)?;
        }
        self.by.encode(encoder)
    }
}

impl<C> Decode<C> for Lift {
    fn decode<D: Decoder<Context = C>>(decoder: &mut D) -> Result<Self, DecodeError> {
        let by = u64::decode(decoder)?;
        if by != DECLARED {
            return Ok(Self { by, declared: Token::NONE });
        }

        let (declared, by): (Token, u64) = Decode::decode(decoder)?;
        let is_needed = !declared.is_none() || by == DECLARED;
        if is_needed { Ok(Self { by, declared }) } else { Err(DecodeError::Other("declared")) }
    }
}

bincode::impl_borrow_decode!(Lift);

/// A shard's table, and what it has done to its tokens. Cheap to clone.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct ShardRoutes {
    /// What its routes and declared losses have done to its tokens.
    pub lift: Lift,
    /// `None` before the first.
    pub table: Option<Arc<RouteTable>>,
}

impl ShardRoutes {
    /// The position whose token a command at `at` gets. Past the last token, it has none.
    #[must_use]
    pub fn lifted(&self, at: At) -> At {
        let Some(token) = at.token().filter(|_| self.lift.by > 0) else { return at };
        let token = Token::from(token.as_u64().saturating_add(self.lift.by));
        At { epoch: token.epoch(), index: token.index(), ..at }
    }

    /// The token of the first command of the entry after `index`.
    #[must_use]
    pub fn token_after(&self, epoch: u8, index: u64) -> Token {
        let token = Token::of_grant(epoch, index.saturating_add(1), 0).map_or(u64::MAX, Token::as_u64);
        Token::from(token.saturating_add(self.lift.by))
    }

    /// The tokens below this one may be from before a declared loss, or the last restore or recovery of a shard in this epoch.
    pub(crate) fn lost_below(&self, epoch: u8) -> Token {
        let declared = self.lift.declared;
        match &self.table {
            _ if epoch == 0 => declared,
            // Only a route or a declared loss lifts tokens into another epoch.
            None if declared.is_none() => Token::of_grant(epoch, 0, 0).unwrap_or_default(),
            _ => self.token_after(epoch, 0).max(declared),
        }
    }

    /// Notes a declared loss below `floor`, and lifts the tokens from `at` on above it. Returns whether it is new.
    pub(crate) fn declare(&mut self, floor: Token, at: At) -> bool {
        let is_new = floor > self.lift.declared;
        if is_new {
            self.lift_to(floor, at);
            self.lift.declared = floor;
        }
        is_new
    }

    /// Takes a table if it is newer, and lifts the tokens after `at` to its floor. Returns whether it was taken.
    pub(crate) fn set(&mut self, table: &Arc<RouteTable>, at: At) -> bool {
        if self.table.as_ref().is_some_and(|own| own.version >= table.version) {
            return false;
        }
        self.lift_to(table.floor, at);
        self.table = Some(Arc::clone(table));
        true
    }

    /// Lifts the tokens from `at` on to at least `floor`.
    pub(crate) fn lift_to(&mut self, floor: Token, at: At) {
        let here = at.token().map_or(u64::MAX, Token::as_u64);
        let entry = u64::from(Token::POSITION_MAX) + 1;
        let missing = floor.as_u64().saturating_sub(here);
        self.lift.by = self.lift.by.max(missing.div_ceil(entry).saturating_mul(entry));
        debug_assert!(
            here.saturating_add(self.lift.by) >= floor.as_u64(),
            "no later token is below the floor"
        );
    }
}
