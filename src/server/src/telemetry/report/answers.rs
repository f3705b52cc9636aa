//! Single answers, for `hapax explain` and `hapax watch`.

use super::{Missing, Pair, ShownKey};
use serde::{Deserialize, Serialize};

/// An answer that a node gave, or several equal ones.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AnswerLine {
    /// The node that answered.
    pub node: String,
    /// When it was given: the log time of its entry, or the node's clock if it needed no entry.
    pub at_ms: u64,
    /// When the last of the equal ones was given.
    pub until_ms: u64,
    /// The number of equal answers to the same client.
    pub count: u64,
    /// The log index that it is based on; `None` if it has no witness.
    pub index: Option<u64>,
    /// The verb.
    pub verb: String,
    /// The stable name of the reply.
    pub reply: String,
    /// What else is known, in words: an error's code, the fields that differ, how a claim ended. May be empty. For a
    /// claim with a revision it begins with `revision` and its number.
    pub detail: String,
    /// The client; empty in a cluster without security.
    pub client: String,
    /// Its IP address.
    pub from: Option<String>,
    /// The id of its trace.
    pub trace: Option<String>,
    /// The tenant and the operation; only in a watch.
    pub pair: Option<Pair>,
    /// The key; only in a watch.
    pub key: Option<ShownKey>,
}

impl AnswerLine {
    /// The start of the detail of a claim with a revision.
    pub(in crate::telemetry) const REVISION: &str = "revision ";

    /// The revision that the claim asked for.
    #[must_use]
    pub fn revision(&self) -> Option<u64> {
        self.detail.strip_prefix(Self::REVISION)?.split([':', ',']).next()?.parse().ok()
    }
}

/// How much of the past one node's lines cover.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reach {
    /// The node.
    pub node: String,
    /// The time from which it has kept lines; `None` if it keeps none.
    pub since_ms: Option<u64>,
    /// Why lines may be missing since then, each as the rest of a sentence that begins with the node's name.
    pub gaps: Vec<String>,
}

/// One node's lines for a key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lines {
    /// The lines, the oldest first.
    pub lines: Vec<AnswerLine>,
    /// What they cover.
    pub reach: Reach,
}

/// The answers for one key, from all nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Explanation {
    /// The lines, by log index and then by time.
    pub lines: Vec<AnswerLine>,
    /// What the lines of each node cover.
    pub reach: Vec<Reach>,
    /// The nodes whose lines are missing.
    pub missing: Vec<Missing>,
}

/// Which answers to watch.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WatchFilter {
    /// This tenant and those below it; `None` for all, which needs the role for `*`.
    pub tenant: Option<String>,
    /// Only this operation.
    pub operation: Option<String>,
    /// Only this key, in hex.
    pub key_hex: Option<String>,
    /// Only the reply with this stable name.
    pub reply: Option<String>,
}

/// The answers given since the last question.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Watched {
    /// The answers, the oldest first.
    pub lines: Vec<AnswerLine>,
    /// The number of matching answers that were left out, because there were too many.
    pub dropped: u64,
    /// The nodes whose answers are missing.
    pub missing: Vec<Missing>,
}
