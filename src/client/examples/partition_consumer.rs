//! A consumer of a partitioned log that keeps one record for each partition, however many messages there are: the key
//! is the partition, and the revision is the message's offset. Each consumer reads a partition in order; after a
//! rebalance, several read the same one from an old offset.
//!
//! Run against `cargo run --profile quick -- dev`:
//! `cargo run -p hapax-client --example partition_consumer`
#![expect(clippy::print_stdout, reason = "an example shows what happens")]

mod common;

use anyhow::{Result, bail};
use common::{check, connect, fresh_name};
use hapax_client::{Address, Client, Ending, Executed, Revised, Revision, address, fingerprint};
use std::convert::Infallible;
use std::sync::Arc;
use tokio::sync::Mutex;

const PARTITIONS: usize = 3;
const MESSAGES: u64 = 60;
const CONSUMERS: usize = 3;

/// The offsets that were processed, in the order in which that happened.
type Processed = Arc<Mutex<Vec<u64>>>;

/// Processes the message at `offset`, unless that has happened. Returns only when the consumer may go on to the next.
async fn consume(client: &Client, partition: &Address, offset: u64, processed: &Processed) -> Result<()> {
    let body = format!("order {offset} was created");
    let work = |_| {
        let processed = Arc::clone(processed);
        async move {
            processed.lock().await.push(offset);
            Ok::<_, Infallible>(Ending::Success(()))
        }
    };
    // With `expect`, no message is skipped either. It needs offsets without gaps.
    let revision = Revision::new(offset, offset.checked_sub(1))?;
    let execute = client.execute(partition.clone(), fingerprint::bytes(body.as_bytes()));
    match execute.revision(revision).run(work).await? {
        Revised::Own(Executed::Fresh(_) | Executed::Replayed(_) | Executed::Spent(_)) => Ok(()),
        // Another consumer is past this message.
        Revised::Superseded { .. } => Ok(()),
        other => bail!("the partition stops at offset {offset}: {other:?}"),
    }
}

async fn consumer(partition: Address, processed: Processed) -> Result<()> {
    let client = connect().await?;
    for offset in 0..MESSAGES {
        consume(&client, &partition, offset, &processed).await?;
    }
    Ok(())
}

#[tokio::main]
async fn main() -> Result<()> {
    let client = connect().await?;
    let topic = fresh_name(&client, "orders")?;
    println!("{PARTITIONS} partitions of {MESSAGES} messages, each read by {CONSUMERS} consumers at once:");
    let (mut partitions, mut consumers) = (Vec::new(), tokio::task::JoinSet::new());
    for number in 0..PARTITIONS {
        let (partition, processed) =
            (address("demo", "orders.consume", format!("{topic}/{number}"))?, Processed::default());
        for _ in 0..CONSUMERS {
            consumers.spawn(consumer(partition.clone(), Arc::clone(&processed)));
        }
        partitions.push((partition, processed));
    }
    consumers.join_all().await.into_iter().collect::<Result<()>>()?;
    for (partition, processed) in partitions {
        check(
            processed.lock().await.iter().copied().eq(0..MESSAGES),
            "each message was processed once, in order",
        )?;
        let current = client.revisions(partition).await?.and_then(|revisions| revisions.current);
        check(current == Some(MESSAGES - 1), "the partition's one record has its last offset")?;
    }
    Ok(())
}
