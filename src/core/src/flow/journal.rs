//! What the record of a flow keeps until the flow ends. The encoding is frozen.
//!
//! Contract: only the last step can be open or spent.

use crate::bytes::Blob;
use crate::limits;
use crate::outcome::{Outcome, OutcomeClass};
use crate::tagged;
use crate::text::{Principal, Reason, StepName};
use crate::time::{LogTime, WallTime};
use crate::token::Token;
use bincode::{Decode, Encode};

/// A worker's pause after the first attempt without progress, ms. Each further one doubles it.
const PAUSE_MIN_MS: u64 = 1_000;
const PAUSE_MAX_MS: u64 = 5 * 60_000;
/// After so many lapses in a row, the flow probably kills its process.
const LAPSES_MAX: u8 = 10;

/// A flow that has not ended.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Flow {
    /// Whether it has named steps.
    pub form: Form,
    /// No step has begun before this.
    pub started: Moment,
    /// The client that began it.
    pub owner: Principal,
    /// What a worker needs to run it; empty before its first step.
    pub arguments: Blob,
    /// Its steps, in order.
    pub steps: Vec<Entry>,
    /// The attempts that have ended since a step last did.
    pub stops: u8,
    /// How many of those have lapsed, in a row.
    pub lapses: u8,
    /// Whether the same code would stop at the same place again.
    pub is_blocked: bool,
    /// Whether the record's doubt is only about the last step. Any other doubt is about the whole flow.
    pub is_step_in_doubt: bool,
    /// Set if a run may have gone further than `steps`, and the flow goes on all the same (F12).
    pub resumed: Option<Resumed>,
}

/// The form of a flow. The tags are frozen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// Its holder begins each step with a write.
    Steps,
    /// Its grant begins its only step, and its outcome ends that. No worker runs it.
    OneStep,
}
tagged!(Form { 1 => Steps, 2 => OneStep });

/// A time by both clocks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Moment {
    /// Log time.
    pub log: LogTime,
    /// The leader's wall clock.
    pub wall: WallTime,
}

/// When a flow went on although a run of it may have been lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Resumed {
    /// The position in the log. It covers the losses below it.
    pub position: Token,
    /// The lost run has made no call since.
    pub at: LogTime,
}

/// One step of a journal.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Entry {
    /// Its name; empty in a one-step form.
    pub name: StepName,
    /// Its kind.
    pub kind: StepKind,
    /// What is known of it.
    pub state: EntryState,
}

/// The kind of a step. The tags are frozen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepKind {
    /// Any effect. What makes it safe to repeat is its [`Provider`].
    Step,
    /// A transaction that also inserts a row under the step's key.
    Transaction,
    /// No effect.
    Read,
}
tagged!(StepKind { 1 => Step, 2 => Transaction, 3 => Read });

/// What is known of a step. The tags are frozen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EntryState {
    /// It has begun, and may have happened.
    Open(OpenStep),
    /// It has succeeded or was refused.
    Ended(Outcome),
    /// The same, but its result could not be stored.
    Spent(OutcomeClass),
    /// Nothing happened. As the last step it runs again; otherwise each attempt gets this failure (F8).
    NotHappened(Reason),
}
tagged!(EntryState { 1 => Open(OpenStep), 2 => Ended(Outcome), 3 => Spent(OutcomeClass), 4 => NotHappened(Reason) });

/// A step that has begun.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct OpenStep {
    /// What its provider offers.
    pub provider: Provider,
    /// Its first begin, from which the window counts (F3).
    pub first: Moment,
    /// When the last attempt that ran it has lapsed or stopped, from which a lookup waits (F9).
    pub left_at: LogTime,
    /// What the record's last attempt does with it.
    pub turn: Turn,
    /// Whether an earlier attempt at it has an unknown outcome (F4).
    pub is_repeated: bool,
    /// Whether a repeat was refused, so that only a lookup can end it.
    pub needs_lookup: bool,
}

/// What a step's provider offers after an unknown outcome. With neither, the step is plain.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Provider {
    /// For so long after the first call, a call with the same key has no second effect, ms.
    pub repeat_within_ms: Option<u64>,
    /// So long after the last call, a lookup that finds nothing is right, ms.
    pub lookup_after_ms: Option<u64>,
}

/// What an attempt does with an open step. The tags are frozen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Turn {
    /// It has not reached the step.
    NotReached,
    /// It runs the step.
    Running,
    /// It looks the step up, and only a find counts.
    LookingUpEarly,
    /// It looks the step up, and has waited long enough to trust that there is nothing.
    LookingUp,
}
tagged!(Turn { 1 => NotReached, 2 => Running, 3 => LookingUpEarly, 4 => LookingUp });

impl Moment {
    /// Log time stands in for a wall clock that no leader has read.
    pub(crate) fn new(log: LogTime, wall: WallTime) -> Self {
        Self { log, wall: if wall == WallTime::ZERO { log.as_wall_time() } else { wall } }
    }
}

impl StepKind {
    /// The stable name.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Step => "step",
            Self::Transaction => "transaction",
            Self::Read => "read",
        }
    }
}

impl OpenStep {
    /// A step that begins for the first time.
    pub(crate) fn new(provider: Provider, first: Moment) -> Self {
        Self {
            provider,
            first,
            left_at: first.log,
            turn: Turn::Running,
            is_repeated: false,
            needs_lookup: false,
        }
    }

    /// When its window ends by log time, if it has one.
    pub(crate) fn window_ends_at(&self) -> Option<LogTime> {
        self.provider.repeat_within_ms.map(|ms| self.first.log.after(ms))
    }

    /// F3: the window ends as soon as either clock says so.
    pub(crate) fn is_in_window(&self, now: Moment) -> bool {
        self.provider.repeat_within_ms.is_some_and(|ms| {
            !self.first.log.after(ms).has_passed_at(now.log)
                && !self.first.wall.after(ms).has_passed_at(now.wall)
        })
    }

    /// From when on a lookup that finds nothing is right (F9).
    pub(crate) fn lookup_due_at(&self) -> Option<LogTime> {
        self.provider.lookup_after_ms.map(|ms| self.left_at.after(ms))
    }

    /// Prepares it for a further attempt, which asks for `provider`. A new window must not outlast the first call's.
    pub(crate) fn take_up(&mut self, provider: Provider) {
        let within = self.provider.repeat_within_ms.zip(provider.repeat_within_ms);
        self.provider = Provider { repeat_within_ms: within.map(|(old, new)| old.min(new)), ..provider };
    }
}

impl Entry {
    /// Whether nothing has come of it, so that as the last step it may run again, or give way to another.
    pub(crate) fn is_void(&self) -> bool {
        match self.state {
            EntryState::NotHappened(_) => true,
            EntryState::Open(_) => self.kind == StepKind::Read,
            EntryState::Ended(_) | EntryState::Spent(_) => false,
        }
    }

    pub(crate) fn has_succeeded(&self) -> bool {
        matches!(&self.state, EntryState::Ended(it) if it.class == OutcomeClass::Success)
    }

    fn size_bytes(&self) -> usize {
        match &self.state {
            EntryState::Ended(outcome) => outcome.size_bytes(),
            EntryState::NotHappened(reason) => reason.as_str().len(),
            EntryState::Open(_) | EntryState::Spent(_) => 0,
        }
    }
}

impl Flow {
    pub(crate) fn new(form: Form, started: Moment, owner: Principal) -> Self {
        Self {
            form,
            started,
            owner,
            arguments: Blob::default(),
            steps: Vec::new(),
            stops: 0,
            lapses: 0,
            is_blocked: false,
            is_step_in_doubt: false,
            resumed: None,
        }
    }

    /// Whether it has begun a step that is no read, or a lost run may have.
    #[must_use]
    pub fn has_begun(&self) -> bool {
        self.resumed.is_some() || self.steps.iter().any(|entry| entry.kind != StepKind::Read)
    }

    /// The size of its arguments and of its steps' results and failures.
    #[must_use]
    pub fn size_bytes(&self) -> usize {
        self.arguments.len() + self.steps.iter().map(Entry::size_bytes).sum::<usize>()
    }

    /// Its bytes, as an export has them.
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        bincode::encode_to_vec(self, bincode::config::standard())
            .expect("a buffer takes whatever it is given")
    }

    /// The flow that has exactly these bytes.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let config = bincode::config::standard().with_limit::<{ 4 * limits::RESULT_BYTES }>();
        let (flow, used) = bincode::decode_from_slice(bytes, config).ok()?;
        (used == bytes.len()).then_some(flow)
    }

    /// Whether it keeps this module's contract and the limits.
    pub(crate) fn is_valid(&self) -> bool {
        let has_ended =
            |entry: &Entry| matches!(entry.state, EntryState::Ended(_) | EntryState::NotHappened(_));
        let fits_form = self.form == Form::Steps || (self.steps.len() == 1 && self.open_step().is_some());
        fits_form
            && self.steps.len() <= limits::STEPS
            && self.size_bytes() <= limits::RESULT_BYTES + limits::REASON_BYTES
            && self.steps.iter().rev().skip(1).all(has_ended)
    }

    /// Its last step, if that is open.
    pub(crate) fn open_step(&self) -> Option<(StepKind, &OpenStep)> {
        let Entry { kind, state: EntryState::Open(open), .. } = self.steps.last()? else { return None };
        Some((*kind, open))
    }

    pub(crate) fn open_step_mut(&mut self) -> Option<&mut OpenStep> {
        let EntryState::Open(open) = &mut self.steps.last_mut()?.state else { return None };
        Some(open)
    }

    /// Whether only a verdict can end its open step (F2).
    pub(crate) fn has_plain_step_open(&self) -> bool {
        self.open_step()
            .is_some_and(|(kind, open)| kind == StepKind::Step && open.provider == Provider::default())
    }

    /// The window of a one-step form, whose end leaves a doubt.
    pub(crate) fn doubt_at(&self) -> Option<LogTime> {
        self.open_step().filter(|_| self.form == Form::OneStep)?.1.window_ends_at()
    }

    /// Whether it may expire unfinished: only a lone transaction, whose row outlasts the record (F11).
    pub(crate) fn expires(&self) -> bool {
        self.form == Form::OneStep && self.doubt_at().is_none()
    }

    /// Notes that the last attempt makes no call from `now` on.
    pub(crate) fn leave(&mut self, now: LogTime) {
        if let Some(open) = self.open_step_mut().filter(|open| open.turn == Turn::Running) {
            open.left_at = open.left_at.max(now);
        }
    }

    /// Notes that a step has ended.
    pub(crate) fn note_progress(&mut self) {
        (self.stops, self.lapses, self.is_blocked) = (0, 0, false);
    }

    /// F12: from now on each step that has not ended counts as begun, with an unknown outcome.
    pub(crate) fn resume(&mut self, resumed: Resumed) {
        self.steps.pop_if(|entry| entry.is_void());
        if let Some(open) = self.open_step_mut() {
            open.left_at = open.left_at.max(resumed.at);
            (open.turn, open.is_repeated) = (Turn::NotReached, true);
        }
        self.resumed = Some(resumed);
    }

    /// When a worker should try it, if it has stood still since `since`.
    pub(crate) fn due_at(&self, since: LogTime) -> Option<LogTime> {
        if self.form != Form::Steps || self.arguments.is_empty() || self.lapses >= LAPSES_MAX {
            return None;
        }

        // The lease of a first lapse was pause enough.
        let pause_ms = match (self.stops, self.lapses) {
            (0, _) | (_, 1) => 0,
            (stops, _) => PAUSE_MAX_MS.min(PAUSE_MIN_MS << (stops - 1).min(16)),
        };
        let due = since.after(pause_ms);

        let can_repeat =
            |open: &OpenStep| !open.needs_lookup && open.window_ends_at().is_some_and(|end| due < end);
        let waits = self.open_step().map(|(_, open)| open).filter(|open| !can_repeat(open));
        Some(waits.and_then(OpenStep::lookup_due_at).map_or(due, |lookup| lookup.max(due)))
    }

    /// What is known of a flow that has also run apart from this journal. The longer one holds until they differ, unless it has a
    /// success there. The result must be in doubt as a whole.
    pub(crate) fn joined(&self, other: &Self, now: LogTime) -> Self {
        let (longer, shorter) =
            if other.steps.len() > self.steps.len() { (other, self) } else { (self, other) };
        let holds = |(ours, theirs): &(&Entry, &Entry)| {
            ours == theirs || (ours.name == theirs.name && ours.has_succeeded())
        };
        let agreed = longer.steps.iter().zip(&shorter.steps).take_while(holds).count();

        let mut flow = Self { is_step_in_doubt: false, ..longer.clone() };
        if agreed < shorter.steps.len() {
            flow.steps.truncate(agreed);
        }
        flow.started.log = self.started.log.min(other.started.log);
        flow.started.wall = self.started.wall.min(other.started.wall);
        flow.resume(Resumed { position: Token::NONE, at: now });
        flow
    }

    /// Whether it has all that another version of the same attempt has begun and decided.
    pub(crate) fn includes(&self, other: &Self) -> bool {
        let is_as_far = |(ours, theirs): (&Entry, &Entry)| {
            ours.name == theirs.name
                && match (&ours.state, &theirs.state) {
                    (EntryState::Open(a), EntryState::Open(b)) => {
                        a.first == b.first && (a.turn == b.turn || a.turn == Turn::Running)
                    }
                    (_, EntryState::Open(open)) => open.turn != Turn::NotReached,
                    (a, b) => a == b,
                }
        };
        // A last step that has not happened may be an earlier attempt's, which the other version has begun again.
        let is_void = self.steps.last().is_some_and(|it| matches!(it.state, EntryState::NotHappened(_)));
        let may_be_behind = is_void && self.steps.len() == other.steps.len() && other.open_step().is_some();
        self.steps.len() >= other.steps.len()
            && !may_be_behind
            && (self.resumed.is_some() || other.resumed.is_none())
            && self.steps.iter().zip(&other.steps).all(is_as_far)
    }
}
