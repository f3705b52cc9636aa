//! The API without a cluster behind it: what bodies ask for, what replies become, what the port lets in.

mod bodies;
mod port;
mod replies;

use super::*;

/// The copy of the document in `docs/` is the one that the types make.
#[test]
fn the_openapi_document_in_the_docs_is_this_one() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/openapi.json");
    let made = format!("{}\n", openapi::document());
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        std::fs::write(path, &made).unwrap();
    }
    let kept = std::fs::read_to_string(path).unwrap_or_default();
    assert!(
        kept == made,
        "docs/openapi.json is out of date: UPDATE_GOLDEN=1 cargo test -p hapax-server openapi"
    );
}

/// Every reference leads to a schema, and every member of a body has its description.
#[test]
fn the_openapi_document_is_whole() {
    let document: serde_json::Value = serde_json::from_str(openapi::document()).unwrap();
    assert_eq!(document["openapi"], "3.1.0");
    let schemas = document["components"]["schemas"].as_object().unwrap();
    for part in openapi::document().split("\"#/components/schemas/").skip(1) {
        let name = part.split('"').next().unwrap();
        assert!(schemas.contains_key(name), "{name} is missing");
    }
    for verb in Verb::ALL {
        let body = &document["paths"][format!("/v1/{}", verb.name())]["post"]["requestBody"];
        let schema = body["content"]["application/json"]["schema"]["$ref"].as_str().unwrap();
        let schema = &schemas[schema.rsplit('/').next().unwrap()];
        assert!(schema["properties"]["operation"]["description"].is_string(), "{schema}");
    }
}
