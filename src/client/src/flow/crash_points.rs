//! The places at which a test lets a flow crash.
//!
//! Contract: a plan crashes at one place. Those before the first effect do not count, since no worker would run the flow.

use crate::execute::FlowClaim;
use hapax_core::flow::StepEnd;
use hapax_core::{Address, StepName, Token};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The plan of the test that has a flow, if one does. The clones of the flow share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct CrashPoints(pub(crate) Arc<Mutex<Option<Arc<CrashPlan>>>>);

/// One run of a test.
#[derive(Debug)]
pub(crate) struct CrashPlan(pub(crate) Mutex<Progress>);

/// How far that run has come.
#[derive(Debug, Default)]
pub(crate) struct Progress {
    /// The places to pass before the crash.
    pub(crate) places_left: usize,
    /// Where it has crashed.
    pub(crate) place: Option<String>,
    /// The address, token and revision of the last attempt up to the crash.
    pub(crate) attempt: Option<(Address, Token, Option<u64>)>,
    /// The steps with an effect that were reached, each with its true end.
    pub(crate) ends: BTreeMap<String, Option<StepEnd>>,
}

impl CrashPoints {
    /// The plan that an attempt follows.
    pub(super) fn plan_of(&self, claim: &FlowClaim) -> Option<Arc<CrashPlan>> {
        let plan = self.0.lock().clone()?;
        let mut progress = plan.0.lock();
        if progress.place.is_none() {
            progress.attempt = Some((claim.address().clone(), claim.token(), claim.revision()));
        }
        drop(progress);
        Some(plan)
    }
}

impl CrashPlan {
    pub(super) fn note_step(&self, name: &StepName, end: Option<StepEnd>) {
        self.0.lock().ends.insert(name.to_string(), end);
    }

    pub(super) fn crashes_at(&self, place: String) -> bool {
        let mut progress = self.0.lock();
        if progress.ends.is_empty() || progress.place.is_some() {
            return false;
        }
        match progress.places_left.checked_sub(1) {
            Some(left) => progress.places_left = left,
            None => progress.place = Some(place),
        }
        progress.place.is_some()
    }
}
