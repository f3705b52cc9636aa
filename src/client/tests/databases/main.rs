//! Transactions through sqlx, against real servers. The phase `sqlx` of `.ci/run` starts those, and a cluster for `python`.

mod proxy;
mod python;

use hapax_client::request::GetAsk;
use hapax_client::testing::Cluster;
use hapax_client::{Client, GetReply, View, address};
use proxy::Proxy;
use sqlx::pool::PoolOptions;
use sqlx::{AssertSqlSafe, Database, Executor, Pool};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

const LEASE: Duration = Duration::from_secs(31);

/// A private database with `hapax_steps` and the table `ledger`, and a cluster of its own.
struct Ledger<D: Database> {
    cluster: Cluster,
    client: Client,
    /// As the application has it: through the proxy, if the database is a server.
    pool: Pool<D>,
    direct: Pool<D>,
    proxy: Option<Arc<Proxy>>,
    _directory: Option<tempfile::TempDir>,
}

impl<D: Database> Ledger<D>
where
    for<'a> &'a mut D::Connection: Executor<'a, Database = D>,
{
    /// `setting` is a statement for each connection of the application.
    async fn open(dialect: &str, [url, direct]: [String; 2], setting: &'static str) -> Self {
        let direct = Pool::<D>::connect(&direct).await.expect("the database answers");
        let table = std::process::Command::new(variable("HAPAX_PROGRAM")).args(["sql", dialect]).output();
        let table = String::from_utf8(table.expect("the program runs").stdout).expect("it prints text");
        let schema = AssertSqlSafe(table + "CREATE TABLE ledger (name VARCHAR(64))");
        sqlx::raw_sql(schema).execute(&direct).await.expect("the tables are made");

        let pool = PoolOptions::<D>::new()
            .acquire_timeout(Duration::from_secs(5))
            .after_connect(move |db, _| Box::pin(async move { db.execute(setting).await.map(drop) }));
        let pool = pool.connect(&url).await.expect("the database answers");
        let cluster = Cluster::new();
        Self { client: cluster.client().await, cluster, pool, direct, proxy: None, _directory: None }
    }

    /// One on the server that `named_by` names. `url` has `HOST` and `NAME`.
    async fn on_server(dialect: &str, named_by: &str, url: &str, setting: &'static str) -> Self {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let name = format!("test_{}_{}", std::process::id(), COUNT.fetch_add(1, Ordering::Relaxed));
        let given = variable(named_by);
        let server =
            &given[given.find("127.0.0.1").expect("a local server")..given.rfind('/').expect("a URL")];

        let existing = if dialect == "postgres" { "postgres" } else { "shop" };
        let admin = Pool::<D>::connect(&url.replace("HOST", server).replace("NAME", existing)).await;
        let create = sqlx::raw_sql(AssertSqlSafe(format!("CREATE DATABASE {name}")));
        create.execute(&admin.expect("the server answers")).await.expect("the database is made");

        let (proxy, address) = Proxy::start(server.to_owned()).await;
        let urls = [&address, server].map(|host| url.replace("HOST", host).replace("NAME", &name));
        Self { proxy: Some(proxy), ..Self::open(dialect, urls, setting).await }
    }

    async fn lose_records(&mut self) {
        self.cluster = Cluster::new();
        self.client = self.cluster.client().await;
    }
}

fn variable(name: &str) -> String {
    std::env::var(name).unwrap_or_else(|_| unreachable!("{name} is not set: run `.ci/run full sqlx`"))
}

/// The record of the key `k`.
async fn record(client: &Client, tenant: &str) -> View {
    let address = address(tenant, "pay", "k").expect("a valid address");
    let get = GetAsk { address, fingerprint: None, wait_ms: 0, stale: false };
    let GetReply::State(view) = client.get(get).await.expect("answered").reply;
    *view
}

mod postgres {
    type Driver = sqlx::Postgres;

    async fn ledgers() -> [Ledger<Driver>; 2] {
        [open("SELECT 1").await, open("SET default_transaction_isolation = serializable").await]
    }

    async fn open(setting: &'static str) -> Ledger<Driver> {
        Ledger::on_server("postgres", "POSTGRESQL", "postgres://test@HOST/NAME", setting).await
    }

    include!("checks.rs");

    #[tokio::test]
    async fn a_deferred_check_fails_the_work_and_a_row_is_found_by_its_index() {
        let ledger = open("SET enable_seqscan = off").await;
        let unique = "ALTER TABLE ledger ADD UNIQUE (name) DEFERRABLE INITIALLY DEFERRED";
        sqlx::raw_sql(unique).execute(&ledger.direct).await.unwrap();
        one_step(&ledger, "k", "a").await.unwrap();
        assert!(matches!(one_step(&ledger, "other", "a").await, Err(FlowError::Failed(_))));

        let prepared =
            "SELECT statement FROM pg_prepared_statements WHERE statement LIKE 'UPDATE hapax_steps%'";
        let execute = ledger.client.execute(address("acme", "pay", "plan").unwrap(), fingerprint::bytes(b""));
        let single = ledger
            .pool
            .options()
            .clone()
            .max_connections(1)
            .connect_lazy_with((*ledger.pool.connect_options()).clone());
        execute.transaction(&single, async |_| Ok(())).await.unwrap();
        let store: String = sqlx::query_scalar(prepared).fetch_one(&single).await.unwrap();
        let explain = sqlx::query_scalar(AssertSqlSafe(format!("EXPLAIN {store}"))).bind("{}").bind("key");
        let plan: Vec<String> = explain.fetch_all(&single).await.unwrap();
        assert!(plan.concat().contains("Index Cond: (step_key"), "{plan:?}");
    }
}

mod mysql {
    type Driver = sqlx::MySql;

    async fn ledgers() -> [Ledger<Driver>; 2] {
        let open = |setting| Ledger::on_server("mysql", "MARIADB", "mysql://test@HOST/NAME", setting);
        [open("DO 1").await, open("SET SESSION TRANSACTION ISOLATION LEVEL SERIALIZABLE").await]
    }

    include!("checks.rs");
}

mod sqlite {
    type Driver = sqlx::Sqlite;

    /// It knows one isolation.
    pub(crate) async fn ledgers() -> [Ledger<Driver>; 1] {
        let directory = tempfile::tempdir().expect("a directory");
        let url = format!("sqlite://{}/shop.db?mode=rwc", directory.path().display());
        let ledger = Ledger::open("sqlite", [url.clone(), url], "PRAGMA busy_timeout = 200").await;
        [Ledger { _directory: Some(directory), ..ledger }]
    }

    include!("checks.rs");
}
