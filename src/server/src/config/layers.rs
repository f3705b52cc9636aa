//! Merges the configuration layers: file, environment and flags.
//!
//! The layers are merged as a TOML table, which is then parsed as a whole, so a layer may omit fields that another one
//! sets. The type of an override is looked up in a complete configuration, so that there is no separate list of fields
//! to maintain. An empty override is usually a variable that a script or template did not fill in: it never removes what
//! an earlier layer has set.

use super::error::{ConfigError, FieldError};
use super::file::{read_toml, shortened};
use super::schema::{
    ClusterSection, Config, HttpSection, LimitsSection, LogSection, NodeSection, PeerSection, StorageSection,
    TimingSection,
};
use super::units;
use crate::text::quantity::Quantity;
use hapax_core::PolicyTable;
use std::path::{Path, PathBuf};
use toml::{Table, Value};

/// The fields other than lists in which empty text would be valid.
const MAY_BE_EMPTY: [&str; 5] = ["node.zone", "security.dir", "audit.dir", "log.level", "tracing.endpoint"];

/// The sources of a configuration.
#[derive(Clone, Debug, Default)]
pub struct Layers {
    /// The file.
    pub file: Option<PathBuf>,
    /// The environment variables of the process.
    pub environment: Vec<(String, String)>,
    /// The flags.
    pub flags: Vec<Flag>,
}

/// One flag that sets a field.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Flag {
    /// The flag as the user wrote it, for errors.
    pub name: String,
    /// The field's path.
    pub path: String,
    /// The value as text.
    pub value: String,
}

/// Reads and merges the layers, validates every field and fills in derived values.
///
/// # Errors
/// [`ConfigError`] names every invalid field.
pub fn load(layers: &Layers) -> Result<Config, ConfigError> {
    load_with_warnings(layers).map(|(config, _)| config)
}

/// Like [`load`], and returns a warning for each empty override and each rule that inherits less protection.
///
/// # Errors
/// [`ConfigError`] names every invalid field.
pub fn load_with_warnings(layers: &Layers) -> Result<(Config, Vec<String>), ConfigError> {
    match &layers.file {
        Some(path) => load_table(read(path)?, layers),
        None => load_table(Table::new(), layers),
    }
}

/// Reads a TOML file. Durations and sizes with units, such as `"30s"` and `"1GiB"`, become numbers.
///
/// # Errors
/// [`ConfigError::Read`] and [`ConfigError::Syntax`]; [`ConfigError::Fields`] for a malformed duration or size.
pub fn read(path: &Path) -> Result<Table, ConfigError> {
    let text = read_toml(path).map_err(|error| ConfigError::Read { path: path.to_owned(), error })?;
    parse(&text, path)
}

/// The cluster section of a node's file, which may be incomplete otherwise, and the cluster id.
///
/// # Errors
/// [`ConfigError`] names the invalid field.
pub fn cluster_of(path: &Path) -> Result<(ClusterSection, [u8; 16]), ConfigError> {
    let mut table = read(path)?;
    fill_shards(&mut table);
    let cluster = table.remove("cluster").unwrap_or_else(|| Value::Table(Table::new()));
    let cluster: ClusterSection = cluster.try_into().map_err(|error: toml::de::Error| field_error(&error))?;
    let id = crate::text::values::hex::<16>(&cluster.id)
        .ok_or_else(|| ConfigError::field("cluster.id", "is not 32 hex digits (openssl rand -hex 16)"))?;
    Ok((cluster, id))
}

fn parse(text: &str, path: &Path) -> Result<Table, ConfigError> {
    let mut table = text.parse().map_err(|error: toml::de::Error| ConfigError::Syntax {
        path: path.to_owned(),
        text: shortened(&error.to_string()),
    })?;
    units::expand(&mut table)?;
    Ok(table)
}

/// Like [`load`], with the text of the file given.
///
/// # Errors
/// [`ConfigError`] names every invalid field.
pub fn load_text(text: &str, layers: &Layers) -> Result<Config, ConfigError> {
    let table = parse(text, layers.file.as_deref().unwrap_or(Path::new("")))?;
    load_table(table, layers).map(|(config, _)| config)
}

fn load_table(mut table: Table, layers: &Layers) -> Result<(Config, Vec<String>), ConfigError> {
    anchor_security_dir(&mut table, layers.file.as_deref());
    let (template, mut warnings) = (template(), Vec::new());
    let mut apply = |kind: &Value, text: &str, from: &str, path: &str| {
        let value = typed(kind, text, from, path)?;
        if value.as_array().is_some_and(Vec::is_empty)
            || (text.trim().is_empty() && MAY_BE_EMPTY.contains(&path))
        {
            warnings.push(format!("{path}: {from} is empty, and counts as unset"));
            return Ok(());
        }
        set(&mut table, path, value)
    };
    for (path, kind) in leaves(&template) {
        let variable = variable_of(&path);
        if let Some((_, text)) = layers.environment.iter().find(|(name, _)| *name == variable) {
            apply(&kind, text, &variable, &path)?;
        }
    }
    for flag in &layers.flags {
        let kind = leaf(&template, &flag.path)
            .ok_or_else(|| ConfigError::field(&flag.path, format!("no such field (from {})", flag.name)))?;
        apply(kind, &flag.value, &flag.name, &flag.path)?;
    }
    if leaf(&table, "timing.founding_ms").is_some() {
        return Err(ConfigError::field(
            "timing.founding_ms",
            "remove it: only `hapax init` founds a cluster",
        ));
    }
    fill_shards(&mut table);
    fill_log_bytes(&mut table);
    warnings.extend(super::inherit::fill_rules(&mut table)?);
    let mut config: Config = table.try_into().map_err(|error: toml::de::Error| field_error(&error))?;
    config.fill();
    let errors = config.check();
    if errors.is_empty() { Ok((config, warnings)) } else { Err(ConfigError::Fields(errors)) }
}

impl Config {
    /// The configuration as an equivalent TOML file.
    #[must_use]
    pub fn to_toml(&self) -> String {
        toml::to_string(self).expect("every field of a configuration has a TOML form")
    }

    /// The environment variables that set fields, in field order.
    #[must_use]
    pub fn variables() -> Vec<String> {
        leaves(&template()).iter().map(|(path, _)| variable_of(path)).collect()
    }
}

/// Sets the default number of shards to the number of nodes: each node then leads one, and concurrent commands are
/// spread over as few log entries as possible. For measurements see docs/operating/performance.md.
fn fill_shards(table: &mut Table) {
    let Some(Value::Table(cluster)) = table.get_mut("cluster") else { return };
    if let Some(Value::Array(nodes)) = cluster.get("nodes")
        && let Ok(nodes) = i64::try_from(nodes.len())
    {
        cluster.entry("shards").or_insert(Value::Integer(nodes.max(1)));
    }
}

/// Lets a count of log entries that the operator has chosen win over the default bound in bytes.
fn fill_log_bytes(table: &mut Table) {
    if let Some(Value::Table(limits)) = table.get_mut("limits")
        && limits.contains_key("log_entries_per_shard")
    {
        limits.entry("log_bytes").or_insert(Value::Integer(0));
    }
}

/// Makes a relative security directory start at the directory of the configuration file.
fn anchor_security_dir(table: &mut Table, file: Option<&Path>) {
    if let Some(Value::Table(security)) = table.get_mut("security")
        && let Some(Value::String(dir)) = security.get_mut("dir")
        && let Some(anchored) = beside(file, Path::new(dir)).to_str()
    {
        *dir = anchored.to_owned();
    }
}

/// The variable for a field: `HAPAX_NODE_DATA_DIR` for `node.data_dir`.
fn variable_of(path: &str) -> String {
    format!("HAPAX_{}", path.replace('.', "_").to_ascii_uppercase())
}

/// A configuration with a value in every field that can be overridden.
pub(super) fn template() -> Table {
    let config = Config {
        node: NodeSection {
            name: String::new(),
            data_dir: PathBuf::new(),
            client_listen: String::new(),
            peer_listen: String::new(),
            threads: Some(1),
            zone: Some(String::new()),
        },
        cluster: ClusterSection {
            id: String::new(),
            shards: 1,
            replication: Some(1),
            nodes: Vec::<PeerSection>::new(),
            join: vec![String::new()],
            founding: Some(super::Founding::Init),
            spread_leaders: true,
            protocol_version: Some(0),
        },
        region: Some(super::RegionSection {
            name: String::new(),
            listen: String::new(),
            peers: Default::default(),
        }),
        storage: StorageSection::default(),
        timing: TimingSection::default(),
        limits: LimitsSection::default(),
        http: HttpSection::default(),
        api: super::ApiSection::default(),
        security: super::SecuritySection { dir: Some(PathBuf::new()), open: false },
        audit: super::AuditSection { dir: Some(PathBuf::new()), tenants: vec![String::new()] },
        log: LogSection::default(),
        metrics: super::MetricsSection { named: vec![String::new()], ..Default::default() },
        explain: super::ExplainSection::default(),
        tracing: super::TracingSection { endpoint: Some(String::new()) },
        anomaly: super::AnomalySection { expected: vec![String::new()], ..Default::default() },
        policies: PolicyTable::default(),
    };
    Table::try_from(&config).expect("every field of a configuration has a TOML form")
}

/// All values of a table by path, except empty lists: those cannot be overridden.
fn leaves(table: &Table) -> Vec<(String, Value)> {
    fn walk(prefix: &str, table: &Table, found: &mut Vec<(String, Value)>) {
        for (name, value) in table {
            let path = if prefix.is_empty() { name.clone() } else { format!("{prefix}.{name}") };
            match value {
                Value::Table(inner) => walk(&path, inner, found),
                Value::Array(items) if items.is_empty() => {}
                scalar => found.push((path, scalar.clone())),
            }
        }
    }
    let mut found = Vec::new();
    walk("", table, &mut found);
    found
}

fn leaf<'a>(table: &'a Table, path: &str) -> Option<&'a Value> {
    let (first, rest) = path.split_once('.').map_or((path, None), |(first, rest)| (first, Some(rest)));
    match (table.get(first)?, rest) {
        (Value::Table(inner), Some(rest)) => leaf(inner, rest),
        (Value::Array(items), None) if items.is_empty() => None,
        (Value::Table(_), None) | (_, Some(_)) => None,
        (scalar, None) => Some(scalar),
    }
}

/// Parses an override as the type of its field.
fn typed(kind: &Value, text: &str, from: &str, path: &str) -> Result<Value, ConfigError> {
    let wrong = |what: &str| ConfigError::field(path, format!("expected {what} from {from}"));
    Ok(match kind {
        Value::Integer(_) => Value::Integer(match Quantity::of(path) {
            Some(quantity) => quantity.parse(text).ok_or_else(|| wrong(quantity.expected()))?,
            None => text.trim().parse().map_err(|_| wrong("a whole number"))?,
        }),
        Value::Float(_) => Value::Float(text.trim().parse().map_err(|_| wrong("a number"))?),
        Value::Boolean(_) => Value::Boolean(text.trim().parse().map_err(|_| wrong("true or false"))?),
        Value::Array(_) => {
            text.split(',').map(str::trim).filter(|item| !item.is_empty()).collect::<Vec<_>>().into()
        }
        _ => Value::String(text.to_owned()),
    })
}

fn set(table: &mut Table, path: &str, value: Value) -> Result<(), ConfigError> {
    let Some((section, rest)) = path.split_once('.') else {
        table.insert(path.to_owned(), value);
        return Ok(());
    };
    match table.entry(section).or_insert_with(|| Value::Table(Table::new())) {
        Value::Table(inner) => set(inner, rest, value),
        _ => Err(ConfigError::field(section, "expected a section, found a value")),
    }
}

/// Rewrites a parser error so that it starts with the field's path.
pub(crate) fn field_error(error: &toml::de::Error) -> ConfigError {
    ConfigError::Fields(vec![FieldError::of(error)])
}

/// The path of a directory that is given relative to the configuration file.
pub(crate) fn beside(file: Option<&Path>, dir: &Path) -> PathBuf {
    match file.and_then(Path::parent) {
        Some(parent) if dir.is_relative() => parent.join(dir),
        _ => dir.to_owned(),
    }
}

impl Config {
    /// Variables with this product's prefix that set nothing: a spelling mistake, or another program's.
    #[must_use]
    pub fn unknown_variables() -> Vec<String> {
        const OF_COMMANDS: [&str; 3] = ["HAPAX_CLUSTER", "HAPAX_TENANT", "HAPAX_RUN_WATCHER"];
        let known = Self::variables();
        let mut unknown: Vec<String> = std::env::vars_os()
            .filter_map(|(name, _)| name.into_string().ok())
            .filter(|name| name.starts_with("HAPAX_"))
            .filter(|name| !known.contains(name) && !OF_COMMANDS.contains(&name.as_str()))
            .collect();
        unknown.sort();
        unknown
    }
}
