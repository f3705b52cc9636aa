//! The pages that the `type` of a problem links to. They address the clients of a protected service.

/// The path under which problems are explained.
pub const PROBLEMS_PATH: &str = "/hapax/problems/";

/// What a problem means and what its client should do, as plain text; `None` if no problem has this name.
#[must_use]
pub fn explain(name: &str) -> Option<&'static str> {
    Some(match name {
        "invalid" => {
            "The request is malformed, or lacks its Idempotency-Key, the header that names its caller, or the time at \
             which it was first sent. It was not run. Correct what title and detail name."
        }
        "too_large" => "The request body exceeds the size limit. It was not run. Send a smaller one.",
        "unmatched" => {
            "The request has an Idempotency-Key, but its method and path are not protected. It was not run. Check the \
             path, or send it without a key."
        }
        "in_flight" => {
            "Another request with this key is running. Send the same request again after Retry-After."
        }
        "in_doubt" => {
            "An earlier request with this key may have had its effect. It is not run again until the operator of the \
             service has found out. Do not send it under a new key: it could take effect twice."
        }
        "mismatch" => {
            "This key was used with another request; fields names the parts that differ. This request was not run. A \
             retry must repeat the first request, and a new request needs a new key."
        }
        "replayed" => {
            "The request was run, but its response was a stream or too large to be stored; outcome says how it ended. \
             Do not send it under a new key."
        }
        "spent" => "The request was run, and its response has expired. Do not send it under a new key.",
        "too_old" => {
            "The request was first sent too long ago to tell whether it was run. It was not run now."
        }
        "conflict" => {
            "The request was run, but an operator recorded another outcome meanwhile. Send the same request again to \
             get that outcome."
        }
        "ended" | "overloaded" | "quota" | "too_late" | "not_leader" => {
            "The request cannot be taken now, and was not run. Send it again with the same key, after Retry-After."
        }
        "unavailable" | "deadline" => {
            "The service or its store of keys did not answer in time. With definite: true the request was not run; \
             otherwise it may have been. Send it again with the same key."
        }
        "unauthenticated" | "forbidden" | "wrong_cluster" | "version" => {
            "The service may not use its store of keys, which only its operator can fix. The request was not run. \
             Send it again later with the same key."
        }
        "not_found" => "No problem has this name.",
        _ => return None,
    })
}
