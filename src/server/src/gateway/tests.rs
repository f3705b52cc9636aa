use super::config::load_table;
use super::*;
use crate::config::ConfigError;

const FILE: &str = r#"
backend = "http://127.0.0.1:3000"
caller = "header:x-merchant"

[[route]]
match = "POST /charges/{id}/refund"
operation = "payments.refund"
only = ["/amount"]

[[route]]
match = "PATCH /charges/{id}"
key = "optional"
unavailable = "pass"
keep_headers = ["x-request-id"]
drop_headers = ["etag"]
fingerprint_headers = ["api-version"]
first_sent_from = "header:x-sent"
wait_ms = 0
outcomes = { 409 = "rejected" }

[[route]]
match = "POST /hooks/{id}"
operation = "hooks"
webhook = "github"
secret = "private"
key_from = "path:id"
caller="one"
"#;

fn load(text: &str) -> Result<GatewayConfig, ConfigError> {
    load_table(text.parse().unwrap(), "127.0.0.1:7401", "acme")
}

/// The fields at fault when this text is changed.
fn faults(from: &str, to: &str) -> Vec<String> {
    assert!(FILE.contains(from), "{from}");
    match load(&FILE.replace(from, to)).expect_err("the configuration is refused") {
        ConfigError::Fields(errors) => errors.into_iter().map(|error| error.field).collect(),
        error => panic!("not a field: {error}"),
    }
}

#[test]
fn a_small_file_is_filled_with_defaults_and_says_the_same_when_dumped() {
    let config = load(FILE).unwrap();
    assert_eq!((config.cluster.as_str(), config.tenant.as_str()), ("127.0.0.1:7401", "acme"));
    assert_eq!(
        (config.routes[0].key, config.routes[0].unavailable),
        (KeyRule::Required, Unavailable::Refuse)
    );
    assert_eq!((config.routes[1].key, config.routes[1].operation.as_str()), (KeyRule::Optional, "http"));
    assert_eq!(config.answer_within(), Duration::from_secs(60));
    let dumped = load_table(config.to_toml().parse().unwrap(), "elsewhere:1", "other").unwrap();
    assert_eq!(dumped, config);
}

#[test]
fn every_error_names_its_field() {
    for (from, to, field) in [
        ("http://127.0.0.1:3000", "https://127.0.0.1:3000", "backend"),
        ("http://127.0.0.1:3000", "http://127.0.0.1:3000/api", "backend"),
        ("http://127.0.0.1:3000", "127.0.0.1:3000", "backend"),
        ("header:x-merchant", "header:x merchant", "caller"),
        ("header:x-merchant", "merchant", "caller"),
        ("caller = ", "listen = \"localhost:80\"\ncaller = ", "listen"),
        ("caller = ", "cluster = \"node\"\ncaller = ", "cluster"),
        ("caller = ", "tenant = \"a/b/c/d\"\ncaller = ", "tenant"),
        ("caller = ", "give_up_ms = 1000\ncaller = ", "give_up_ms"),
        ("caller = ", "calller = ", "calller"),
        ("POST /charges/{id}/refund", "GET /charges", "route[0].match"),
        ("payments.refund", "Payments Refund", "route[0].operation"),
        ("\"/amount\"", "\"amount\"", "route[0].only"),
        ("x-request-id", "x request id", "route[1].keep_headers"),
        ("x-request-id", "Set-Cookie", "route[1].keep_headers"),
        ("\"header:x-merchant\"", "[]", "caller"),
        ("\"header:x-merchant\"", "7", "caller"),
        ("\"header:x-merchant\"", "[\"authorization\", \"one\"]", "caller"),
        ("caller = ", "origins = [\"https://shop.example/\"]\ncaller = ", "origins"),
        ("caller = ", "unmatched = \"drop\"\ncaller = ", "unmatched"),
        ("caller = ", "limits.request_bytes = 0\ncaller = ", "limits.request_bytes"),
        ("caller = ", "limits.request_bytes = 1073741824\ncaller = ", "limits.body_bytes"),
        ("etag", "Content-Encoding", "route[1].drop_headers"),
        ("etag", "X-Request-Id", "route[1].drop_headers"),
        ("api-version", "connection", "route[1].fingerprint_headers"),
        ("wait_ms = 0", "shed_within_ms = 0", "route[1].shed_within_ms"),
        ("header:x-sent", "now", "route[1].first_sent_from"),
        ("x-sent", "", "route[1].first_sent_from"),
        ("x-sent", "Cookie", "route[1].first_sent_from"),
        ("x-sent", "Api-Version", "route[1].first_sent_from"),
        ("409 =", "5xx =", "route[1].outcomes"),
        ("rejected", "refused", "route[1].outcomes"),
        ("caller = ", "leave_ms = 600001\ncaller = ", "leave_ms"),
        ("github", "gitlab", "route[2].webhook"),
        ("webhook = \"github\"", "", "route[2].secret"),
        ("secret = \"private\"", "", "route[2].secret"),
        ("secret = \"private\"", "verified_by_proxy = false", "route[2].secret"),
        ("private", "", "route[2].secret"),
        ("key_from", "key = \"ignored\"\nkey_from", "route[2].key"),
        ("key_from", "on_failure = \"ignore\"\nkey_from", "route[2].on_failure"),
        ("wait_ms = 0", "on_failure = \"retry\"", "route[1].on_failure"),
        ("wait_ms = 0", "verified_by_proxy = true", "route[1].verified_by_proxy"),
        ("wait_ms = 0", "strict = false", "route[1].strict"),
        ("caller = ", "strict = false\ncaller = ", "strict"),
        ("caller = ", "shed_within_ms = 500\ncaller = ", "shed_within_ms"),
        ("caller = ", "unmatched = \"pass\"\ncaller = ", "unmatched"),
        ("POST /charges/{id}/refund", "POST /{*path}", "route[2].match"),
        ("operation = \"hooks\"", "", "route[2].operation"),
        ("payments.refund", "hooks", "route[2].operation"),
        ("caller=\"one\"", "", "route[2].caller"),
        ("caller=\"one\"", "caller=\"two\"", "route[2].caller"),
        ("key_from", "outcomes.400 = \"rejected\"\nkey_from", "route[2].outcomes"),
        ("\"path:id\"", "[]", "route[2].key_from"),
        ("\"path:id\"", "[\"path:id\", \"json:id\"]", "route[2].key_from"),
        ("caller = ", "strict = \"yes\"\ncaller = ", "strict"),
        ("caller = ", "wait_ms = 60001\ncaller = ", "wait_ms"),
        ("caller = ", "refusal = '{'\ncaller = ", "refusal"),
        ("caller = ", "refusal = '[\"code $reply\"]'\ncaller = ", "refusal"),
        ("wait_ms = 0", "wait_ms = 60001", "route[1].wait_ms"),
        ("wait_ms = 0", "request_bytes = 1073741824", "route[1].request_bytes"),
        ("wait_ms = 0", "any_path = true", "route[1].any_path"),
        ("wait_ms = 0", "keep_body = true", "route[1].keep_body"),
        ("path:id", "path:event", "route[2].key_from"),
        ("key_from", "only = [\"/at\"]\nkey_from", "route[2].only"),
    ] {
        assert_eq!(faults(from, to), [field], "{to}");
    }
    assert_eq!(faults("caller = \"header:x-merchant\"", ""), ["caller"]);
}

#[test]
fn a_list_of_callers_requires_credentials_or_else_its_first_entry() {
    let tenant = |list: &str, names: &[&str]| {
        let config = load(&FILE.replace("\"header:x-merchant\"", list)).unwrap();
        assert_eq!(load(&config.to_toml()).unwrap(), config);
        let request = names.iter().fold(axum::http::Request::builder(), |it, name| it.header(*name, "m1"));
        let (request, ()) = request.body(()).unwrap().into_parts();
        let tenant = caller::Caller::parse(&config.caller).unwrap().tenant(&request, "acme");
        tenant.ok().map(|tenant| tenant.as_str().to_owned())
    };
    let headers = r#"["header:x-merchant", "header:x-account"]"#;
    assert_eq!(tenant(headers, &["x-merchant"]).unwrap(), "acme/m1");
    assert_ne!(tenant(headers, &["x-merchant", "x-account"]).unwrap(), "acme/m1");
    assert_eq!(tenant(headers, &["x-account"]), None);
    let credentials = r#"["header:x-account", "authorization"]"#;
    let alone = tenant("\"authorization\"", &["authorization"]).unwrap();
    assert_eq!(tenant(credentials, &["authorization"]).unwrap(), alone);
    assert_eq!(tenant(credentials, &["x-account"]), None);
}

#[test]
fn the_safe_choices_are_valid() {
    load(&format!("strict = true\nunmatched = \"refuse\"{}", FILE.replace("wait_ms = 0", "strict = true")))
        .unwrap();
    load(&FILE.replace("secret = \"private\"", "verified_by_proxy = true")).unwrap();
}

#[test]
fn a_secret_may_be_in_the_environment_and_is_not_shown() {
    assert!(!format!("{:?}", load(FILE).unwrap()).contains("private"));

    let with_variable = |name: &str| load(&FILE.replace("private", &format!("env:{name}"))).unwrap();
    assert_eq!(with_variable("PATH").routes[2].read_secret().unwrap(), std::env::var("PATH").ok());
    let unset = with_variable("HAPAX_NO_SUCH_SECRET").check_secrets().unwrap_err();
    assert!(unset.to_string().contains("HAPAX_NO_SUCH_SECRET"), "{unset}");
}
