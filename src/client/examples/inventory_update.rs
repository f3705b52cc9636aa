//! Optimistic updates: the key is the product, and each change is a revision that expects the version it was computed
//! from. The warehouse's database has no locking of its own: of two changes from one version, Hapax runs one.
//!
//! Run against `cargo run --profile quick -- dev`:
//! `cargo run -p hapax-client --example inventory_update`
#![expect(clippy::print_stdout, reason = "an example shows what happens")]

mod common;

use anyhow::{Result, bail};
use common::{check, connect, fresh_name};
use hapax_client::{Address, Client, Ending, Executed, Revised, Revision, address, fingerprint};
use serde::{Deserialize, Serialize};
use std::convert::Infallible;
use std::sync::Arc;
use tokio::sync::Mutex;

/// The stock of one product.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
struct Stock {
    version: u64,
    quantity: i64,
}

/// What became of a change.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Change {
    Made(Stock),
    TooLittle,
    /// The stock is no longer at that version.
    Moved,
}

#[derive(Clone)]
struct Service {
    client: Client,
    product: Address,
    /// The database: it stores whatever it is given.
    warehouse: Arc<Mutex<Stock>>,
}

impl Service {
    /// Applies one order's change to the stock as it was read.
    async fn update(&self, order: u32, read: Stock, by: i64) -> Result<Change> {
        let next = Stock { version: read.version + 1, quantity: read.quantity + by };
        let revision = Revision::new(next.version, Some(read.version))?;
        let warehouse = Arc::clone(&self.warehouse);
        let work = |_| async move {
            if next.quantity < 0 {
                // Nothing has changed, so another order may still take this version.
                return Ok::<_, Infallible>(Ending::Rejected(None));
            }
            *warehouse.lock().await = next;
            Ok(Ending::Success(Some(next)))
        };
        let execute = self.client.execute(self.product.clone(), fingerprint::of(&(order, by))?);
        Ok(match execute.revision(revision).run(work).await? {
            // Another order has this version, or the stock is past it.
            Revised::Own(Executed::Mismatch(_))
            | Revised::Superseded { .. }
            | Revised::RevisionConflict { .. } => Change::Moved,
            Revised::Own(executed) => match executed.outcome() {
                Some((_, stock)) => stock.map_or(Change::TooLittle, Change::Made),
                None => bail!("order {order} came to {}", executed.name()),
            },
            other => bail!("order {order} came to {other:?}"),
        })
    }

    async fn stock(&self) -> Stock {
        *self.warehouse.lock().await
    }

    /// Reads the stock and changes it, until no other order comes in between.
    async fn bring_in(self, order: u32, by: i64) -> Result<Change> {
        loop {
            match self.update(order, self.stock().await, by).await? {
                Change::Moved => {}
                change => return Ok(change),
            }
        }
    }
}

#[tokio::main]
async fn main() -> Result<()> {
    let client = connect().await?;
    let start = Stock { version: 1, quantity: 100 };
    let sku = fresh_name(&client, "sku")?;
    println!("twenty orders change the stock of {sku} at the same time:");
    let product = address("demo", "inventory.update", sku)?;
    let service = Service { client, product, warehouse: Arc::new(Mutex::new(start)) };
    let by = |order: u32| -i64::from(order % 5) - 1;
    let orders: tokio::task::JoinSet<_> =
        (0..20).map(|order| service.clone().bring_in(order, by(order))).collect();
    orders.join_all().await.into_iter().collect::<Result<Vec<_>>>()?;
    let stock = service.stock().await;
    println!("  the stock is {stock:?}");
    check(stock.version == start.version + 20, "each order changed the stock once")?;
    check(
        stock.quantity == start.quantity + (0..20).map(by).sum::<i64>(),
        "no change was lost or made twice",
    )?;

    println!("changes that do not hold:");
    check(service.update(97, start, -1).await? == Change::Moved, "an old version is reported")?;
    check(service.update(98, stock, -1000).await? == Change::TooLittle, "too little stock is reported")?;
    check(service.stock().await == stock, "nothing changed")?;

    println!("an order is sent twice, as after a lost reply:");
    let (first, again) = (service.update(99, stock, -1).await?, service.update(99, stock, -1).await?);
    check(first == again, "the retry got the first result")?;
    check(Change::Made(service.stock().await) == first, "the stock changed once")
}
