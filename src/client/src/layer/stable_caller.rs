//! Finds callers that can change between two tries of one request. The retry of such a caller would run again.

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use hapax_core::Invalid;

/// The schemes of `Authorization` whose credentials are made for one request or one connection.
const SIGNING_SCHEMES: [&str; 7] =
    ["aws4-hmac-sha256", "digest", "dpop", "hawk", "negotiate", "ntlm", "signature"];

/// Refuses the value of the header `name` if it is known to change.
pub(super) fn check(name: &str, value: &[u8]) -> Result<(), Invalid> {
    let text = String::from_utf8_lossy(value);
    let is_signed_anew = name.eq_ignore_ascii_case("authorization") && signs_each_request(&text);
    if !is_signed_anew && !has_expiring_jwt(&text) {
        return Ok(());
    }

    tracing::warn!(
        header = name,
        "refused a caller whose credentials change between tries: set `caller` to the client's id, such as a header that \
         your authenticating proxy sets"
    );
    Err(Invalid::new("caller", "can change between tries: the service must name its client by an id"))
}

fn signs_each_request(credentials: &str) -> bool {
    let (scheme, rest) = credentials.trim().split_once(' ').unwrap_or_default();
    SIGNING_SCHEMES.iter().any(|it| scheme.eq_ignore_ascii_case(it)) || rest.contains("oauth_nonce=")
}

/// Also finds one after a scheme, or among cookies.
fn has_expiring_jwt(text: &str) -> bool {
    let expires = |piece: &str| {
        let [_, claims, _] = piece.split('.').collect::<Vec<_>>()[..] else { return None };
        let claims: serde_json::Value =
            serde_json::from_slice(&BASE64_URL_SAFE_NO_PAD.decode(claims).ok()?).ok()?;
        claims.get("exp").map(drop)
    };
    text.split(|it: char| !it.is_ascii_alphanumeric() && !"._-".contains(it)).any(|it| expires(it).is_some())
}
