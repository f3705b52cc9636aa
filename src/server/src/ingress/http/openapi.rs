//! Generates the OpenAPI 3.1 document from the types of the bodies.

use super::answers::Body;
use super::batch::{Answers, Batch};
use super::cluster_status::Status;
use super::middleware::bodies::{HttpClaim, HttpEnd, HttpResolve};
use super::middleware::{Call, HttpReply};
use super::requests::{Claim, Complete, Forget, Get, Release, Renew, Resolve, Step, Verb};
use super::status_codes::Problem;
use hapax_core::{StateKind, limits};
use std::sync::LazyLock;
use utoipa::ToSchema;
use utoipa::openapi::path::{HttpMethod, OperationBuilder, Parameter, ParameterBuilder, ParameterIn};
use utoipa::openapi::request_body::RequestBodyBuilder;
use utoipa::openapi::schema::{KnownFormat, ObjectBuilder, SchemaFormat, Type};
use utoipa::openapi::{
    Components, ComponentsBuilder, ContentBuilder, HeaderBuilder, InfoBuilder, OpenApiBuilder, PathItem,
    PathsBuilder, Ref, RefOr, Required, Response, ResponseBuilder, Schema,
};

/// The pattern of a tenant, as in the bodies.
const TENANT: &str = "^[a-z0-9._-]{1,64}(/[a-z0-9._-]{1,64}){0,3}$";
/// The pattern of an operation.
const OPERATION: &str = "^[a-z0-9._-]{1,128}$";

/// The document as JSON, generated once.
pub(super) fn document() -> &'static str {
    static DOCUMENT: LazyLock<String> = LazyLock::new(make);
    &DOCUMENT
}

fn make() -> String {
    let info = InfoBuilder::new().title("Hapax").version("1").description(Some(
        "Claims a key once, and answers every retry with the first result. 2xx means continue.",
    ));
    let mut paths = PathsBuilder::new();
    for verb in Verb::ALL {
        let (schema, summary) = about(verb);
        let mut operation = operation(verb.name(), summary, &Body::name()).request_body(Some(body(&schema)));
        operation = operation.parameter(traceparent());
        if verb == Verb::Claim {
            operation = operation.response("201", answered("Run it now.", &Body::name()));
        }
        paths = paths.path(format!("/v1/{}", verb.name()), post(operation));
    }
    for (call, path) in Call::ALL {
        paths = paths.path(path, post(of_middleware(call)));
    }
    let batch = operation("batch", "Several calls in one request.", &Answers::name());
    let batch = batch.request_body(Some(body(&Batch::name()))).parameter(traceparent());
    let mut records = operation("records", "Lists records over all shards.", &Body::name());
    let mut flows = operation("flows", "Lists the unfinished flows that have no holder.", &Body::name());
    for parameter in listing().into_iter().chain([traceparent()]) {
        if parameter.name != "state" {
            flows = flows.parameter(parameter.clone());
        }
        if parameter.name != "due" {
            records = records.parameter(parameter);
        }
    }
    let status = operation("status", "Nodes, shards and leaders, as this node knows them.", &Status::name());
    let get = |operation: OperationBuilder| PathItem::new(HttpMethod::Get, operation);
    let paths = paths
        .path("/v1/batch", post(batch))
        .path("/v1/records", get(records))
        .path("/v1/flows", get(flows))
        .path("/v1/status", get(status));
    let document = OpenApiBuilder::new().info(info).paths(paths).components(Some(components())).build();
    let mut document = serde_json::to_value(document).expect("the document has a JSON form");
    super::flat_schemas::reshape(document["components"]["schemas"].as_object_mut().expect("it has schemas"));
    format!("{document:#}")
}

/// The schema of a verb's body, and a summary of the verb.
fn about(verb: Verb) -> (String, &'static str) {
    match verb {
        Verb::Claim => (Claim::name().into(), "Asks for the right to run."),
        Verb::Renew => (Renew::name().into(), "Extends a lease, sets the mark, moves the checkpoint."),
        Verb::Step => (Step::name().into(), "Ends a step of a flow, and goes on."),
        Verb::Complete => (Complete::name().into(), "Ends a claim with its outcome."),
        Verb::Release => (Release::name().into(), "Ends a claim without an outcome."),
        Verb::Resolve => (Resolve::name().into(), "Decides a claim in doubt."),
        Verb::Forget => (Forget::name().into(), "Deletes what is stored in a record."),
        Verb::Get => (Get::name().into(), "Reads a record."),
    }
}

fn of_middleware(call: Call) -> OperationBuilder {
    let (id, schema, summary) = match call {
        Call::Claim => ("http_claim", HttpClaim::name(), "Claims the key of an HTTP request."),
        Call::Release => ("http_release", HttpClaim::name(), "Gives up a claim whose grant was never seen."),
        Call::End => ("http_end", HttpEnd::name(), "Ends a claim as an HTTP response demands."),
        Call::Resolve => ("http_resolve", HttpResolve::name(), "Stores the response of a request in doubt."),
    };
    let reply = HttpReply::name();
    let operation = operation(id, summary, &reply).response("default", refused(&reply));
    let operation = operation.request_body(Some(body(&schema))).parameter(traceparent());
    if call == Call::Claim { operation.response("201", answered("Run it now.", &reply)) } else { operation }
}

fn components() -> Components {
    fn add<T: ToSchema>(schemas: &mut Vec<(String, RefOr<Schema>)>) {
        schemas.push((T::name().into(), T::schema()));
        T::schemas(schemas);
    }
    let mut schemas = Vec::new();
    add::<Claim>(&mut schemas);
    add::<Renew>(&mut schemas);
    add::<Step>(&mut schemas);
    add::<Complete>(&mut schemas);
    add::<Release>(&mut schemas);
    add::<Resolve>(&mut schemas);
    add::<Forget>(&mut schemas);
    add::<Get>(&mut schemas);
    add::<HttpClaim>(&mut schemas);
    add::<HttpEnd>(&mut schemas);
    add::<HttpResolve>(&mut schemas);
    add::<HttpReply>(&mut schemas);
    add::<Batch>(&mut schemas);
    add::<Answers>(&mut schemas);
    add::<Body>(&mut schemas);
    add::<Status>(&mut schemas);
    add::<Problem>(&mut schemas);
    ComponentsBuilder::new().schemas_from_iter(schemas).build()
}

fn post(operation: OperationBuilder) -> PathItem {
    PathItem::new(HttpMethod::Post, operation)
}

fn refused(schema: &str) -> ResponseBuilder {
    ResponseBuilder::new()
        .description("Stop. Send the same body again only after 429, 503 and 504, and after in_flight.")
        .header("Retry-After", HeaderBuilder::new().schema(Some(whole_number())).build())
        .content("application/problem+json", content(schema))
}

fn operation(id: &str, summary: &str, answer: &str) -> OperationBuilder {
    OperationBuilder::new()
        .operation_id(Some(id))
        .summary(Some(summary))
        .response("200", answered("Continue.", answer))
        .response("default", refused(&Problem::name()))
}

fn answered(description: &str, schema: &str) -> Response {
    ResponseBuilder::new().description(description).content("application/json", content(schema)).build()
}

fn content(schema: &str) -> utoipa::openapi::Content {
    ContentBuilder::new().schema(Some(Ref::from_schema_name(schema))).build()
}

fn body(schema: &str) -> utoipa::openapi::request_body::RequestBody {
    RequestBodyBuilder::new()
        .required(Some(Required::True))
        .content("application/json", content(schema))
        .build()
}

fn whole_number() -> ObjectBuilder {
    ObjectBuilder::new()
        .schema_type(Type::Integer)
        .format(Some(SchemaFormat::KnownFormat(KnownFormat::Int64)))
}

/// It has no pattern, because no value is refused.
fn traceparent() -> Parameter {
    let description = "The caller's span, as in W3C Trace Context. An invalid or repeated header is ignored.";
    ParameterBuilder::new()
        .name("traceparent")
        .parameter_in(ParameterIn::Header)
        .required(Required::False)
        .schema(Some(ObjectBuilder::new().schema_type(Type::String)))
        .description(Some(description))
        .build()
}

fn listing() -> [Parameter; 6] {
    let parameter = |name: &str, schema: ObjectBuilder, description: &str| {
        ParameterBuilder::new()
            .name(name)
            .parameter_in(ParameterIn::Query)
            .required(Required::False)
            .schema(Some(schema))
            .description(Some(description))
            .build()
    };
    let text = || ObjectBuilder::new().schema_type(Type::String);
    let states = StateKind::ALL.into_iter().filter(|state| *state != StateKind::Absent);
    let limit = whole_number().minimum(Some(1_u32)).maximum(Some(limits::LIST_ROWS));
    [
        parameter("tenant", text().pattern(Some(TENANT)), "The tenant; default: `default`."),
        parameter("operation", text().pattern(Some(OPERATION)), "Only this operation; default: all."),
        parameter(
            "state",
            text().enum_values(Some(states.map(StateKind::name))),
            "Only this state; default: all.",
        ),
        parameter(
            "due",
            ObjectBuilder::new().schema_type(Type::Boolean),
            "Only those that this client's worker should claim now.",
        ),
        parameter("limit", limit, "The maximum number of records; default: 100."),
        parameter("page", text(), "The `next_page` of the previous answer."),
    ]
}
