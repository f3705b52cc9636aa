//! The stored form of a flow's arguments, which all SDKs share.
//!
//! Contract: arguments are stored, and restored, only if their type gives the same JSON back.

use super::Storable;
use crate::error::Error;
use crate::fingerprint;
use hapax_core::{Blob, Invalid, limits};
use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;

/// The other half of a journal is for the steps.
const BYTES_MAX: usize = limits::RESULT_BYTES / 2;

#[derive(Deserialize)]
struct Stored<'a> {
    #[serde(borrow)]
    values: &'a RawValue,
}

/// `has_key_of_request` tells the workers of other SDKs that the arguments are not the flow's request.
pub(super) fn store<A: Storable>(arguments: &A, has_key_of_request: bool) -> Result<Blob, Error> {
    let values = serde_json::to_string(arguments).ok().filter(|_| fingerprint::is_finite(arguments));
    let values = values.ok_or(Invalid::new("arguments", "have no JSON form"))?;
    let caller = if has_key_of_request { r#","caller":null"# } else { "" };
    let stored = Blob::from(format!(r#"{{"values":{values}{caller}}}"#).into_bytes());

    if stored.len() > BYTES_MAX {
        return Err(Error::too_large("arguments", BYTES_MAX));
    }
    restore::<A>(&stored).ok_or(Invalid::new("arguments", "would not come back from JSON as they are"))?;
    Ok(stored)
}

/// `None` if they do not fit the type, or it would drop a member or add one. It may add a null, as a new `Option` does.
pub(super) fn restore<A: Storable>(stored: &Blob) -> Option<A> {
    let values = serde_json::from_slice::<Stored<'_>>(stored.as_slice()).ok()?.values.get();
    let arguments: A = serde_json::from_str(values).ok()?;

    let again = serde_json::to_vec(&arguments).ok()?;
    let is_same = |again: &[u8]| {
        fingerprint::json(again).is_ok_and(|it| fingerprint::json(values.as_bytes()) == Ok(it))
    };
    if again == values.as_bytes() || is_same(&again) {
        return Some(arguments);
    }

    let mut again = serde_json::from_slice(&again).ok()?;
    drop_new_nulls(&mut again, &serde_json::from_str(values).ok()?);
    is_same(&serde_json::to_vec(&again).ok()?).then_some(arguments)
}

fn drop_new_nulls(new: &mut Value, old: &Value) {
    match new {
        Value::Object(members) => {
            members.retain(|name, member| !member.is_null() || old.get(name).is_some());
            members.iter_mut().for_each(|(name, member)| drop_new_nulls(member, &old[name]));
        }
        Value::Array(items) => {
            items.iter_mut().enumerate().for_each(|(at, item)| drop_new_nulls(item, &old[at]))
        }
        _ => {}
    }
}
