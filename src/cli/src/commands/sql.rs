//! `hapax sql`: the table in which transactions of flows keep their rows.

use crate::exit::Exit;
use crate::render::Screen;
use clap::{Args, ValueEnum};
use serde::Deserialize;
use std::collections::BTreeMap;

/// Print the table that `transaction` needs in an application's database, for a migration
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax sql postgres | psql shop
  hapax sql mysql > migrations/042_hapax_steps.sql")]
pub(super) struct SqlArgs {
    /// Write it for this database; mysql is also for MariaDB
    database: Database,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
enum Database {
    Postgres,
    Mysql,
    Sqlite,
}

/// The part of the SDKs' statements that makes the table.
#[derive(Deserialize)]
struct Statements {
    tables: BTreeMap<Database, Vec<String>>,
}

impl SqlArgs {
    /// Prints the statements.
    pub(super) fn run(&self, screen: Screen) -> anyhow::Result<Exit> {
        let statements: Statements = serde_json::from_str(include_str!("../../../sdk/sql/steps.json"))?;
        for statement in statements.tables.get(&self.database).into_iter().flatten() {
            screen.out(format!("{statement};\n").as_bytes())?;
        }
        Ok(Exit::Ok)
    }
}
