//! The columns of a row of `hapax_steps`, as every SDK writes them. Their JSON is ASCII, which any column can hold.

use crate::env::Env;
use crate::execute::FlowClaim;
use data_encoding::{BASE64, HEXLOWER};
use hapax_core::flow::StepKey;
use hapax_core::{Address, Metadata, Outcome, OutcomeClass};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

/// The row of one step, before it has an outcome.
pub(super) struct Row {
    pub(super) step_key: String,
    pub(super) fingerprint: String,
    pub(super) flow: String,
    pub(super) keep_ms: i64,
    pub(super) lease_ms: u64,
    /// Whether a frozen holder may have its lock.
    pub(super) is_repeat: bool,
    pub(super) env: Env,
}

/// The column `flow`.
#[derive(Serialize, Deserialize)]
struct Owner {
    tenant: String,
    operation: String,
    key: String,
    revision: Option<String>,
}

/// The column `outcome`: the member `ended` of the HTTP API.
#[derive(Deserialize)]
struct Ended<'a> {
    outcome: String,
    #[serde(borrow, default = "null")]
    result: &'a RawValue,
    result_encoding: Option<String>,
    metadata: Option<EndedMetadata>,
}

#[derive(Default, Deserialize)]
struct EndedMetadata {
    content_type: Option<String>,
    headers: Option<Vec<(String, String)>>,
}

fn null() -> &'static RawValue {
    RawValue::NULL
}

impl Row {
    pub(super) fn of(key: StepKey, claim: &FlowClaim) -> Self {
        let address = claim.address();
        let owner = Owner {
            tenant: address.tenant().to_owned(),
            operation: address.operation().to_owned(),
            key: BASE64.encode(address.key()),
            revision: claim.revision().map(|it| it.to_string()),
        };
        Self {
            step_key: key.to_string(),
            fingerprint: HEXLOWER.encode(&claim.grant().fingerprint.digest),
            flow: serde_json::to_string(&owner).expect("texts have a JSON form"),
            // A time plus this must fit the column.
            keep_ms: i64::try_from(claim.grant().keep_rows_ms).unwrap_or(i64::MAX).min(i64::MAX / 2),
            lease_ms: claim.lease_ms(),
            is_repeat: claim.attempt() > 1,
            env: claim.env().clone(),
        }
    }
}

pub(super) fn now_ms(env: &Env) -> i64 {
    i64::try_from(env.wall_ms()).unwrap_or(i64::MAX)
}

/// The address and the revision in the column `flow`.
pub(super) fn owner_of(text: &str) -> Option<(Address, Option<u64>)> {
    let owner: Owner = serde_json::from_str(text).ok()?;
    let address = crate::address(&owner.tenant, &owner.operation, BASE64.decode(owner.key.as_bytes()).ok()?);
    Some((address.ok()?, owner.revision.map(|it| it.parse()).transpose().ok()?))
}

/// The column of an outcome whose result is JSON; `None` if it has no stored form.
pub(super) fn text_of(outcome: &Outcome) -> Option<String> {
    let mut result = String::new();
    for character in str::from_utf8(outcome.result.kept()?.as_slice()).ok()?.chars() {
        match character.is_ascii() {
            true => result.push(character),
            false => {
                result.extend(character.encode_utf16(&mut [0; 2]).iter().map(|it| format!("\\u{it:04x}")))
            }
        }
    }
    let metadata = r#"{"content_type":"application/json"}"#;
    Some(format!(r#"{{"outcome":"{}","result":{result},"metadata":{metadata}}}"#, outcome.class.name()))
}

/// The outcome in that column, also as another SDK has written it.
pub(super) fn outcome_of(text: &str) -> Option<Outcome> {
    let ended: Ended<'_> = serde_json::from_str(text).ok()?;
    let classes = [OutcomeClass::Success, OutcomeClass::Rejected];
    let class = classes.into_iter().find(|class| class.name() == ended.outcome)?;
    let EndedMetadata { mut content_type, headers } = ended.metadata.unwrap_or_default();

    let as_text = || serde_json::from_str::<String>(ended.result.get()).ok();
    let result = match ended.result_encoding.as_deref() {
        Some("base64") => BASE64.decode(as_text()?.as_bytes()).ok()?,
        Some("utf-8") => as_text()?.into_bytes(),
        _ => {
            content_type.get_or_insert_with(|| "application/json".to_owned());
            ended.result.get().as_bytes().to_vec()
        }
    };
    let metadata = Metadata { content_type, status: None, headers: headers.unwrap_or_default() };
    Some(Outcome { class, result: result.into(), metadata })
}
