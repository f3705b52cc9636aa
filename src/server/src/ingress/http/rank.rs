//! The header `Hapax-Rank`, by which a caller that has seen a restored cluster never goes back to the one that it replaces.
//!
//! Contract: a node with a rank sends it, and callers echo the greatest that they have seen for each cluster id. The values
//! have one width, so they compare as text.

use axum::http::{HeaderMap, HeaderName, HeaderValue};
use hapax_core::{ErrorCode, Refusal};
use hapax_wire::ClusterId;

const NAME: HeaderName = HeaderName::from_static("hapax-rank");

/// A cluster, and the [`kept_ms`](hapax_wire::founding::Rank::kept_ms) of its founding.
#[derive(Clone, Copy, Debug)]
pub struct Rank(pub ClusterId, pub u64);

impl Rank {
    fn text(self) -> String {
        format!("{}.{:016x}", self.0, self.1)
    }

    /// Refuses a request of a caller that has seen a successor.
    pub(super) fn check(self, request: &HeaderMap) -> Result<(), Refusal> {
        if !request.contains_key(NAME) {
            return Ok(());
        }

        let (own, cluster) = (self.text(), self.0.to_string());
        let lists = request.get_all(NAME).iter().filter_map(|value| value.to_str().ok());
        let mut seen = lists.flat_map(|list| list.split(',')).map(str::trim);
        if seen.any(|it| it.starts_with(&cluster) && it > own.as_str()) {
            let why = "this caller has been served by a restored or chosen cluster with this cluster.id, and this node is of another founding: see docs/runbooks/two-clusters.md";
            return Err(Refusal::definite(ErrorCode::Unavailable, why));
        }
        Ok(())
    }

    pub(super) fn add_to(self, response: &mut HeaderMap) {
        if self.1 > 0
            && let Ok(value) = HeaderValue::try_from(self.text())
        {
            response.insert(NAME, value);
        }
    }
}
