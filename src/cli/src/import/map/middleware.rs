//! The options of a middleware that decide its records, for `--http` without `--gateway`.

use super::Meaning;
use anyhow::{anyhow, ensure};
use clap::{ArgGroup, Args};
use hapax_client::http_rules::{DEFAULT_OPERATION, KeyPlaces, Options};
use hapax_core::Tenant;
use hapax_server::gateway::imported::ImportedRoutes;

/// The value of `--key-from` for a key that the application finds.
const FUNCTION: &str = "function";

/// The options of a middleware, under their own names.
#[derive(Args, Clone, Debug, Default, PartialEq)]
#[command(next_help_heading = "The middleware's options, with --http")]
#[command(group = ArgGroup::new("middleware").multiple(true).requires("http").conflicts_with("gateway"))]
#[group(skip)]
pub(super) struct Middleware {
    /// Take the client's id, as the function `caller` returns it, from this column or template
    #[arg(long, value_name = "TEMPLATE", group = "middleware")]
    pub(super) caller: Option<String>,
    /// Say that all clients are one caller
    #[arg(long, group = "middleware", conflicts_with = "caller")]
    one_caller: bool,
    /// Can only be true, which changes nothing
    #[arg(long, value_name = "BOOL", group = "middleware", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    strict: Option<bool>,
    /// Find the key in header:NAME, json:/POINTER, form:NAME, or path:COLUMN for a segment of --http; repeat it for a
    /// list. With `function`, take --key as it is
    #[arg(long, value_name = "PLACE", group = "middleware")]
    key_from: Vec<String>,
    /// Take the rows for the deliveries of this sender, such as stripe
    #[arg(long, value_name = "SENDER", group = "middleware")]
    webhook: Option<String>,
    /// Say what follows a delivery that failed: in_doubt, the default, or retry
    #[arg(long, value_name = "WHAT", group = "middleware")]
    on_failure: Option<String>,
    /// Take a webhook's id at any path for the same event
    #[arg(long, group = "middleware")]
    any_path: bool,
    /// Replay the body of a webhook's answer
    #[arg(long, group = "middleware")]
    keep_body: bool,
    /// Compare only these members of a JSON body
    #[arg(long, value_name = "/POINTER,…", group = "middleware", value_delimiter = ',')]
    only: Vec<String>,
    /// Do not compare these members of a JSON body
    #[arg(long, value_name = "/POINTER,…", group = "middleware", value_delimiter = ',')]
    ignore: Vec<String>,
    /// Also compare these headers of --http-header
    #[arg(long, value_name = "NAME,…", group = "middleware", value_delimiter = ',')]
    fingerprint_headers: Vec<String>,
    /// Also replay these headers of --header
    #[arg(long, value_name = "NAME,…", group = "middleware", value_delimiter = ',')]
    keep_headers: Vec<String>,
    /// Do not replay these headers
    #[arg(long, value_name = "NAME,…", group = "middleware", value_delimiter = ',')]
    drop_headers: Vec<String>,
    /// Give these statuses another outcome, such as 422=release
    #[arg(long, value_name = "STATUS=OUTCOME,…", group = "middleware", value_delimiter = ',', value_parser = outcome)]
    outcomes: Vec<(String, String)>,
}

/// The route that the options describe.
pub(super) fn routes(meaning: &Meaning, tenant: &str) -> anyhow::Result<ImportedRoutes> {
    let it = &meaning.middleware;
    ensure!(
        !tenant.contains('{'),
        "with --http, --tenant is the middleware's tenant: name the client's column with --caller"
    );
    ensure!(
        it.caller.is_some() || it.one_caller,
        "--http needs --gateway, or a middleware's caller: --caller COLUMN or --one-caller"
    );
    ensure!(
        it.one_caller || Tenant::new(format!("{tenant}/x")).is_ok(),
        "--tenant has no room for the caller: 3 segments at most"
    );
    let has_key_function = it.key_from == [FUNCTION];
    ensure!(!has_key_function || meaning.key.is_some(), "--key-from function needs --key");

    let places = KeyPlaces::List(it.key_from.clone());
    let options = Options {
        operation: meaning.operation.as_deref().unwrap_or(DEFAULT_OPERATION),
        path: path_of(meaning.http.as_deref().unwrap_or_default()),
        key_from: (!it.key_from.is_empty() && !has_key_function).then_some(&places),
        first_sent_from: None,
        required: true,
        webhook: it.webhook.as_deref(),
        on_failure: it.on_failure.as_deref(),
        any_path: it.any_path,
        keep_body: it.keep_body,
        only: &it.only,
        ignore: &it.ignore,
        fingerprint_headers: &it.fingerprint_headers,
        keep_headers: &it.keep_headers,
        drop_headers: &it.drop_headers,
        outcomes: &it.outcomes.iter().cloned().collect(),
        shed_within_ms: None,
        strict: it.strict.or(Some(true)),
    };
    ImportedRoutes::of_middleware(tenant, &options, has_key_function)
        .map_err(|(name, why)| anyhow!("--{}: {why}", name.replace('_', "-")))
}

/// The path in the template of a request, whose columns are its parameters.
fn path_of(template: &str) -> &str {
    let after_scheme = template.split_once("://").map_or("", |(_, it)| it);
    let target = after_scheme.find('/').map_or("/", |at| &after_scheme[at..]);
    target.split_once('?').map_or(target, |(path, _)| path)
}

fn outcome(text: &str) -> Result<(String, String), &'static str> {
    let (status, outcome) = text.split_once('=').ok_or("not STATUS=OUTCOME")?;
    Ok((status.trim().to_owned(), outcome.trim().to_owned()))
}
