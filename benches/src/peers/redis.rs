//! Redis, as it is used for this: `SET key caller NX GET PX`, then `SET key result XX PX`. The mark of an
//! execution is in the value of the first, or a third `SET … XX PX` if it is sent apart.
//!
//! With replicas, `WAITAOF` follows the waiting writes of a connection in the same packet. It waits for the syncs of a majority, as
//! Hapax does. A replica reports a sync only when it is asked again, or after a second, so `WAIT` stands before it.
//!
//! The complete is not fenced: a caller whose claim ran out overwrites what the next one wrote. A script that compares
//! first would cost more. The claim's own answer (`GET`) tells what was there; a replay is a plain `GET`.

use super::{READY_WITHIN, Target, kept, within};
use crate::load::store::{Claimed, Failure, Store};
use crate::servers::redis::{Sync, start, start_valkey};
use crate::servers::usage::Servers;
use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use hapax_nodes::process::NodeProcess;
use redis::aio::MultiplexedConnection;
use redis::{AsyncConnectionConfig, Client, Cmd, FromRedisValue, Value};
use std::path::Path;
use tokio::sync::{mpsc, oneshot};

/// How many callers share a connection, over which they send without waiting for each other. Fewer connections hold
/// back 512 callers, and more cost the server at 64. With 64 on a connection, Valkey can leave the end of a packet unread.
pub(super) const CALLERS_A_CONNECTION: usize = 16;
/// How long a claim holds, ms; that of Hapax.
const LEASE_MS: u64 = 30_000;
/// How long a result is kept, ms; that of Hapax.
const RETENTION_MS: u64 = 24 * 3600 * 1000;
const REPLICAS: u32 = 2;

/// A running one.
pub(super) struct Redis {
    /// The primary, and then its replicas.
    processes: Vec<NodeProcess>,
    port: u16,
    callers_a_connection: usize,
}

impl Redis {
    pub(super) async fn start(dir: &Path, sync: Sync) -> Result<Self> {
        let (mut process, port) = start(dir, sync)?;
        process.until("an answer", READY_WITHIN, async || Ok(connect(port).await.map(drop)?)).await?;
        Ok(Self { processes: vec![process], port, callers_a_connection: CALLERS_A_CONNECTION })
    }

    /// Starts a primary with its replicas, and waits until all have synced a write.
    pub(super) async fn start_replicated(dir: &Path, callers_a_connection: usize) -> Result<Self> {
        let (primary, port) = start_valkey(&dir.join("primary"), None)?;
        let mut processes = vec![primary];
        for number in 0..REPLICAS {
            processes.push(start_valkey(&dir.join(format!("replica-{number}")), Some(port))?.0);
        }

        let mut probe = redis::pipe();
        probe.set("ready", 1).ignore().cmd("WAITAOF").arg(1).arg(REPLICAS).arg(1000);
        let have_synced = async || {
            let ((_, replicas),): ((u32, u32),) = probe.query_async(&mut connect(port).await?).await?;
            ensure!(replicas == REPLICAS, "{replicas} replicas have synced");
            Ok(())
        };
        processes[0].until("its replicas", READY_WITHIN, have_synced).await?;
        Ok(Self { processes, port, callers_a_connection })
    }
}

impl Target for Redis {
    type Store = Connection;

    fn servers(&self) -> Servers {
        Servers::new(self.processes.iter().map(NodeProcess::id).collect())
    }

    async fn connect(&self, workers: usize) -> Result<Vec<Connection>> {
        let mut all = Vec::new();
        for _ in 0..workers.div_ceil(self.callers_a_connection) {
            let connection = connect(self.port).await.context("cannot connect to Redis")?;
            let replicated = (self.processes.len() > 1).then(|| {
                let (sender, writes) = mpsc::unbounded_channel();
                tokio::spawn(replicate(connection.clone(), writes));
                sender
            });
            all.push(Connection { connection, replicated });
        }
        Ok(all)
    }
}

async fn connect(port: u16) -> redis::RedisResult<MultiplexedConnection> {
    let client = Client::open(("127.0.0.1", port))?;
    let mut connection = client
        .get_multiplexed_async_connection_with_config(
            &AsyncConnectionConfig::new().set_response_timeout(None),
        )
        .await?;
    // While it reads its log it takes connections and answers errors.
    redis::cmd("PING").query_async::<String>(&mut connection).await?;
    Ok(connection)
}

/// A command, and who waits for its answer.
type Write = (Cmd, oneshot::Sender<Result<Value, String>>);

/// `WAITAOF` holds up all that follows it on its connection, so one serves all writes that have come meanwhile.
async fn replicate(mut connection: MultiplexedConnection, mut writes: mpsc::UnboundedReceiver<Write>) {
    let mut waiting = Vec::new();
    while writes.recv_many(&mut waiting, CALLERS_A_CONNECTION).await > 0 {
        let (commands, callers): (Vec<_>, Vec<_>) = waiting.drain(..).unzip();
        let answers = write_to_majority(&mut connection, commands).await;
        for (at, caller) in callers.into_iter().enumerate() {
            drop(caller.send(answers.as_ref().map(|all| all[at].clone()).map_err(ToString::to_string)));
        }
    }
}

async fn write_to_majority(connection: &mut MultiplexedConnection, commands: Vec<Cmd>) -> Result<Vec<Value>> {
    let mut packet = redis::pipe();
    for command in commands {
        packet.add_command(command);
    }
    packet.cmd("WAIT").arg(1).arg(0).ignore().cmd("WAITAOF").arg(1).arg(1).arg(0);

    let mut answers: Vec<Value> = packet.query_async(connection).await?;
    let synced = <(u32, u32)>::from_redis_value(answers.pop().context("no answer")?)?;
    ensure!(matches!(synced, (1, 1..)), "primary and replicas that have synced: {synced:?}");
    Ok(answers)
}

#[derive(Clone)]
pub(super) struct Connection {
    connection: MultiplexedConnection,
    /// Takes the writes, if there are replicas.
    replicated: Option<mpsc::UnboundedSender<Write>>,
}

impl Connection {
    async fn ask<T: FromRedisValue>(&self, command: &Cmd) -> Result<T, Failure> {
        within(command.query_async(&mut self.connection.clone())).await
    }

    async fn write<T: FromRedisValue>(&self, command: Cmd) -> Result<T, Failure> {
        let Some(replicated) = &self.replicated else { return self.ask(&command).await };
        let (caller, answer) = oneshot::channel();
        drop(replicated.send((command, caller)));
        within(async { anyhow::Ok(T::from_redis_value(answer.await?.map_err(anyhow::Error::msg)?)?) }).await
    }

    /// Returns what the key held, unless it was free.
    async fn set_if_free(&self, key: &str, value: &[u8], for_ms: u64) -> Result<Option<Bytes>, Failure> {
        let mut command = redis::cmd("SET");
        command.arg(key).arg(value).arg("NX").arg("GET").arg("PX").arg(for_ms);
        Ok(self.write::<Option<Vec<u8>>>(command).await?.map(Bytes::from))
    }
}

impl Store for Connection {
    type Token = [u8; 16];

    async fn claim(&self, key: &str, caller: [u8; 16]) -> Result<Claimed<Self::Token>, Failure> {
        let before = self.set_if_free(key, &kept::running(&caller), LEASE_MS).await?;
        Ok(if before.is_some() { kept::found(before) } else { Claimed::Granted(caller) })
    }

    async fn claim_marking(&self, key: &str, caller: [u8; 16]) -> Result<Claimed<Self::Token>, Failure> {
        let before = self.set_if_free(key, &kept::marked(&caller), RETENTION_MS).await?;
        Ok(if before.is_some() { kept::found(before) } else { Claimed::Marked(caller) })
    }

    async fn replay(&self, key: &str, _: [u8; 16]) -> Result<Claimed<Self::Token>, Failure> {
        let found: Option<Vec<u8>> = self.ask(redis::cmd("GET").arg(key)).await?;
        Ok(kept::found(found.map(Bytes::from)))
    }

    async fn mark(&self, key: &str, caller: &Self::Token) -> Result<bool, Failure> {
        let mut command = redis::cmd("SET");
        // A marked claim must not vanish with its lease.
        command.arg(key).arg(kept::marked(caller).as_ref()).arg("XX").arg("PX").arg(RETENTION_MS);
        let set: Option<String> = self.write(command).await?;
        Ok(set.is_some())
    }

    async fn complete(&self, key: &str, _: Self::Token, result: Bytes) -> Result<bool, Failure> {
        let mut command = redis::cmd("SET");
        command.arg(key).arg(kept::done(&result).as_ref()).arg("XX").arg("PX").arg(RETENTION_MS);
        let set: Option<String> = self.write(command).await?;
        Ok(set.is_some())
    }
}
