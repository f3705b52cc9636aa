//! The option `--tenant` for the commands that need more of it than its value.

use super::{DEFAULT_TENANT, TENANT_VARIABLE, tenant};
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Args, Command, FromArgMatches};

/// The id of the global option.
const ID: &str = "tenant";

/// The text of `--tenant`, and where it came from. With `IS_TEMPLATE`, it may name columns.
#[derive(Clone, Debug)]
pub(crate) struct NamedTenant<const IS_TEMPLATE: bool> {
    pub(crate) text: String,
    source: Option<ValueSource>,
}

impl<const IS_TEMPLATE: bool> NamedTenant<IS_TEMPLATE> {
    /// Whether the command line names it.
    pub(crate) fn is_typed(&self) -> bool {
        self.source == Some(ValueSource::CommandLine)
    }

    /// Whether the command line or the environment names it.
    pub(crate) fn is_named(&self) -> bool {
        self.is_typed() || self.source == Some(ValueSource::EnvVariable)
    }
}

impl<const IS_TEMPLATE: bool> FromArgMatches for NamedTenant<IS_TEMPLATE> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let text =
            matches.get_raw(ID).and_then(|mut values| values.next()?.to_str()).unwrap_or(DEFAULT_TENANT);
        Ok(Self { text: text.to_owned(), source: matches.value_source(ID) })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|named| *self = named)
    }
}

impl<const IS_TEMPLATE: bool> Args for NamedTenant<IS_TEMPLATE> {
    /// Replaces the global option. Its value is copied to the globals, so it must be a tenant even for a template.
    fn augment_args(command: Command) -> Command {
        let option = Arg::new(ID).long(ID).global(true).env(TENANT_VARIABLE);
        command.arg(if IS_TEMPLATE {
            option
                .value_name("TEMPLATE")
                .help("Import into this tenant: a name, or a template such as 'acme/{merchant}'; default: default")
                .value_parser(|text: &str| tenant(if text.contains('{') { DEFAULT_TENANT } else { text }))
        } else {
            option
                .value_name("TENANT")
                .help("Export only this tenant and those below it; default: every tenant")
                .value_parser(tenant)
        })
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}
