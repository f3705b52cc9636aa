//! `config.md`: keys and meanings from the schemas, defaults from what the product makes of the shortest valid file.

use super::declarations::{Member, members};
use super::{assert_page, read, table};
use hapax_server::config::{Config, Layers, load_text};
use hapax_server::gateway;
use toml::Value;

const SCHEMAS: [&str; 8] = [
    "src/server/src/config/schema.rs",
    "src/server/src/config/anomaly.rs",
    "src/server/src/config/region.rs",
    "src/server/src/config/telemetry.rs",
    "src/server/src/config/trace_export.rs",
    "src/server/src/gateway/config.rs",
    "src/server/src/gateway/route_config.rs",
    "src/core/src/policy.rs",
];

const SHORTEST_NODE: &str = r#"
[node]
name = "a"
data_dir = "data"
[cluster]
id = "0123456789abcdef0123456789abcdef"
nodes = [{ name = "a", peer = "127.0.0.1:7411", client = "127.0.0.1:7401" }]
[region]
name = "eu"
peers.name = { cluster = "fedcba9876543210fedcba9876543210", addresses = ["127.0.0.1:7540"], tenants = ["*"] }
"#;

const SHORTEST_GATEWAY: &str = r#"
backend = "http://127.0.0.1:3000"
caller = "one"
route = [{ match = "POST /charges" }]
"#;

/// Keys whose default depends on other keys or on the command line; their meaning says how.
const DERIVED: [&str; 4] = ["cluster.shards", "cluster.replication", "cluster", "tenant"];

const INTRODUCTION: &str = "# Configuration

Every key of a [node](#node), of the [policies](#policies) and of a [gateway](#gateway). An unknown key is an error. A key that ends
in `_ms` also takes a duration such as `\"30s\"`, and a size in bytes also takes one such as `\"1GiB\"`.

`hapax server --dump-config` prints the values in effect. [Deploying](../operating/deploy.md) explains how the file, the environment and
flags combine.
";

/// A table of a file: the values that the shortest file gives, and those that the product makes of it.
#[derive(Clone, Copy)]
struct Values<'a> {
    given: Option<&'a Value>,
    effective: Option<&'a Value>,
}

impl<'a> Values<'a> {
    /// Those of a key; of a list of tables, those of the first.
    fn at(self, key: &str) -> Self {
        let at =
            |table: Option<&'a Value>| table.map(|it| it.get(0).unwrap_or(it)).and_then(|it| it.get(key));
        Self { given: at(self.given), effective: at(self.effective) }
    }
}

struct Schema {
    source: String,
    variables: Vec<String>,
}

impl Schema {
    /// The keys of a struct under a heading, and then its tables under headings of their own.
    fn section(&self, name: &str, path: &str, values: Values<'_>) -> String {
        let (mut rows, mut tables) = (Vec::new(), String::new());
        for field in members(&self.source, "struct", name).expect("the schemas declare it") {
            let key = format!("{path}{}", field.name);
            let is_list = field.of_type.starts_with("Vec<");
            let inner =
                field.of_type.rsplit(['<', ':', ' ']).next().unwrap_or_default().trim_end_matches('>');
            if key == "policies" || field.attributes.contains("flatten") {
                continue;
            } else if members(&self.source, "struct", inner).is_some() {
                let (key, values) = match field.of_type.starts_with("BTreeMap<") {
                    true => (format!("{key}.NAME"), values.at(&field.name).at("name")),
                    false => (key, values.at(&field.name)),
                };
                let heading = if is_list { format!("[[{key}]]") } else { format!("[{key}]") };
                let keys = self.section(inner, &format!("{key}."), values);
                tables += &format!("\n### `{heading}`\n{}\n{keys}", field.doc);
            } else {
                let default = default(&key, &field, values.at(&field.name));
                rows.push([format!("`{}`", field.name), default, self.meaning(&field, inner)]);
                let variable = format!("HAPAX_{}", key.replace('.', "_").to_uppercase());
                let has_variable = !key.starts_with("cluster.nodes.") && !key.starts_with("region.peers.");
                assert!(
                    self.variables.is_empty() || self.variables.contains(&variable) == has_variable,
                    "{key}"
                );
            }
        }
        let keys = if rows.is_empty() {
            String::new()
        } else {
            format!("\n{}", table(["key", "default", "meaning"], rows))
        };
        keys + &tables
    }

    /// The doc comment, and those of an enum's values that it does not explain itself.
    fn meaning(&self, field: &Member, of_type: &str) -> String {
        let mut variants = members(&self.source, "enum", of_type).unwrap_or_default();
        variants.retain(|it| !field.doc.contains(&format!("`{}`", snake_case(&it.name))));
        let values = variants.iter().map(|it| format!("<br>`\"{}\"`: {}", snake_case(&it.name), it.doc));
        field.doc.clone() + &values.collect::<String>()
    }
}

fn default(key: &str, field: &Member, values: Values<'_>) -> String {
    let is_required = field.of_type == "String" && values.effective.is_none();
    match values.effective {
        _ if values.given.is_some() || is_required => "required".to_owned(),
        _ if DERIVED.contains(&key) => "not set".to_owned(),
        Some(value) => format!("`{value}`"),
        None if field.attributes.contains("default = ") => {
            unreachable!("the product must print the default of {key}")
        }
        // The product does not print the default of a type.
        None if field.of_type == "bool" => "`false`".to_owned(),
        None if field.of_type.starts_with("Vec<") => "`[]`".to_owned(),
        None => "not set".to_owned(),
    }
}

fn snake_case(name: &str) -> String {
    let words =
        name.chars().map(|c| if c.is_uppercase() { format!("_{}", c.to_lowercase()) } else { c.into() });
    words.collect::<String>().trim_start_matches('_').to_owned()
}

fn value(text: &str) -> Value {
    Value::Table(text.parse().expect("it is TOML"))
}

#[test]
fn the_page_has_every_key_with_its_real_default() {
    let source = SCHEMAS.map(read).concat();
    let with_variables = Schema { source: source.clone(), variables: Config::variables() };
    let schema = Schema { source, variables: Vec::new() };

    // A node needs this or a security directory; neither is its default.
    let open =
        Layers { environment: vec![("HAPAX_SECURITY_OPEN".into(), "true".into())], ..Layers::default() };
    let node =
        value(&load_text(SHORTEST_NODE, &open).unwrap().to_toml().replace("open = true", "open = false"));
    let given = value(SHORTEST_NODE);
    let node = Values { given: Some(&given), effective: Some(&node) };

    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, SHORTEST_GATEWAY).unwrap();
    let gateway = value(&gateway::load(file.path(), ("127.0.0.1:7401", None), "default").unwrap().to_toml());
    let given = value(SHORTEST_GATEWAY);
    let gateway = Values { given: Some(&given), effective: Some(&gateway) };

    let page = [
        INTRODUCTION,
        "\n## Node\nEach key has an environment variable, except `[[cluster.nodes]]` and `[region.peers.NAME]`:\n`HAPAX_NODE_DATA_DIR` sets `data_dir` in `[node]`.\n",
        &with_variables.section("Config", "", node),
        "\n## Policies\nIn a node's file these are `[policies.default]` and `[[policies.rules]]`. [Policies](policies.md) \
         explains how to choose them,\nand the [guide](../guides/policies.md) how to change them in a running cluster.\n",
        "\n### `[policies.default]`\nThe policy that applies if no rule matches. Durations are in ms.\n",
        &schema.section("Policy", "", node.at("policies").at("default")),
        "\n### `[[policies.rules]]`\nA rule has these keys, and any key of the default policy. It inherits those that it omits.\n",
        &schema.section("PolicyRule", "rules.", Values { given: None, effective: None }),
        "\n## Gateway\nThe file of `hapax gateway --config`. The [guide](../guides/gateway.md) has examples.\n",
        &schema.section("GatewayConfig", "", gateway),
    ];
    assert_page("config.md", &page.concat());
}
