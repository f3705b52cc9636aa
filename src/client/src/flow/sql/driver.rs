//! What differs between the databases: their placeholders, their errors, and the statements of `steps.json`.

use futures_util::future::BoxFuture;
use serde::Deserialize;
use sqlx::error::{DatabaseError, ErrorKind};
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// The statements that all SDKs share. The file is a copy of `src/sdk/sql/steps.json`, since a package has only its own files.
pub(super) static SQL: LazyLock<Statements> =
    LazyLock::new(|| serde_json::from_str(include_str!("steps.json")).expect("the tests read this file"));

#[derive(Deserialize)]
pub(super) struct Statements {
    pub(super) insert: String,
    pub(super) store: String,
    pub(super) read: String,
    pub(super) due: String,
    pub(super) postpone: String,
    pub(super) delete: String,
    pub(super) limit_wait: BTreeMap<String, String>,
    pub(super) restore_wait: BTreeMap<String, String>,
}

/// The value of a placeholder.
#[derive(Clone, Copy, Debug)]
pub enum Value<'a> {
    Text(Option<&'a str>),
    Number(i64),
}

/// An error of a database that changes what an attempt does next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    Duplicate,
    /// Any other constraint is violated.
    Constraint,
    /// A deadlock or a serialization failure, after which the transaction is rolled back.
    Collision,
    NoTable,
}

/// A database of sqlx that has transactions of flows: `Postgres`, `MySql` or `Sqlite`, each with its cargo feature.
pub trait Driver: Sealed {}

impl<D: Sealed> Driver for D {}

/// The part of [`Driver`] that other crates cannot name.
pub trait Sealed: sqlx::Database {
    /// Its name for `hapax sql`.
    const DIALECT: &str;

    /// Returns how many rows have changed.
    fn execute<'a>(
        connection: &'a mut Self::Connection,
        statement: &'a str,
        values: &'a [Value<'a>],
    ) -> BoxFuture<'a, sqlx::Result<u64>>;

    /// The fingerprint and the outcome of a step's row.
    fn read<'a>(
        connection: &'a mut Self::Connection,
        step_key: &'a str,
    ) -> BoxFuture<'a, sqlx::Result<Option<FoundRow>>>;

    /// The step's key, the flow and `keep_ms` of some rows whose review is due.
    fn due(connection: &mut Self::Connection, now_ms: i64) -> BoxFuture<'_, sqlx::Result<Vec<DueRow>>>;

    /// The faults that sqlx has no kind for.
    fn own_fault(error: &dyn DatabaseError) -> Option<Fault>;
}

pub(super) type FoundRow = (String, Option<String>);
pub(super) type DueRow = (String, Option<String>, i64);

/// The fault behind an error, which the application may have wrapped.
pub(super) fn fault_of<D: Driver>(error: &(dyn std::error::Error + 'static)) -> Option<Fault> {
    let error = std::iter::successors(Some(error), |it| it.source()).find_map(|it| {
        let inner = it.downcast_ref::<Box<dyn DatabaseError>>().map(|it| &**it);
        inner.or_else(|| it.downcast_ref::<sqlx::Error>()?.as_database_error())
    })?;
    match error.kind() {
        ErrorKind::UniqueViolation => Some(Fault::Duplicate),
        ErrorKind::Other => D::own_fault(error),
        _ => Some(Fault::Constraint),
    }
}

/// sqlx has no trait for the rows that a statement has changed, so each driver gets the same code.
macro_rules! driver {
    ($database:ty, $dialect:literal, $bound:expr, $own_fault:expr) => {
        impl Sealed for $database {
            const DIALECT: &str = $dialect;

            fn execute<'a>(
                connection: &'a mut Self::Connection,
                statement: &'a str,
                values: &'a [Value<'a>],
            ) -> BoxFuture<'a, sqlx::Result<u64>> {
                let query = sqlx::query(sqlx::AssertSqlSafe($bound(statement)));
                let query = values.iter().fold(query, |query, value| match *value {
                    Value::Text(text) => query.bind(text),
                    Value::Number(number) => query.bind(number),
                });
                Box::pin(async move { Ok(query.execute(connection).await?.rows_affected()) })
            }

            fn read<'a>(
                connection: &'a mut Self::Connection,
                step_key: &'a str,
            ) -> BoxFuture<'a, sqlx::Result<Option<FoundRow>>> {
                let query = sqlx::query_as(sqlx::AssertSqlSafe($bound(&SQL.read)));
                Box::pin(query.bind(step_key).fetch_optional(connection))
            }

            fn due(
                connection: &mut Self::Connection,
                now_ms: i64,
            ) -> BoxFuture<'_, sqlx::Result<Vec<DueRow>>> {
                let query = sqlx::query_as(sqlx::AssertSqlSafe($bound(&SQL.due)));
                Box::pin(query.bind(now_ms).fetch_all(connection))
            }

            fn own_fault(error: &dyn DatabaseError) -> Option<Fault> {
                $own_fault(error)
            }
        }
    };
}

#[cfg(feature = "sqlx-postgres")]
driver!(sqlx::Postgres, "postgres", numbered, |error: &dyn DatabaseError| match &*error.code()? {
    "40001" | "40P01" => Some(Fault::Collision),
    "42P01" => Some(Fault::NoTable),
    _ => None,
});

#[cfg(feature = "sqlx-mysql")]
driver!(sqlx::MySql, "mysql", str::to_owned, |error: &dyn DatabaseError| {
    match error.try_downcast_ref::<sqlx::mysql::MySqlDatabaseError>()?.number() {
        1020 | 1213 => Some(Fault::Collision),
        1146 => Some(Fault::NoTable),
        _ => None,
    }
});

#[cfg(feature = "sqlx-sqlite")]
driver!(sqlx::Sqlite, "sqlite", str::to_owned, |error: &dyn DatabaseError| match error.message() {
    text if text.contains("database is locked") => Some(Fault::Collision),
    text if text.contains("no such table") => Some(Fault::NoTable),
    _ => None,
});

/// A statement with PostgreSQL's placeholders. sqlx sends a string as `text`, with which the key's column would be cast, and its
/// index not be used.
#[cfg(feature = "sqlx-postgres")]
fn numbered(statement: &str) -> String {
    let statement = statement.replace("step_key = ?", "step_key = ?::bpchar");
    let numbers = (1..).map(|number| format!("${number}"));
    let count = statement.matches('?').count();
    numbers.take(count).fold(statement, |statement, number| statement.replacen('?', &number, 1))
}
