//! Charges the order that its argument names, once, and prints the receipt.

use hapax_client::{Client, Ending, Executed, address, fingerprint};

type Error = Box<dyn std::error::Error + Send + Sync>;

#[tokio::main]
async fn main() -> Result<(), Error> {
    let order = std::env::args().nth(1).ok_or("name an order")?;
    let client = Client::connect(std::env::var("HAPAX_CLUSTER")?.as_str()).await?;
    let receipt = format!("receipt for {order}");
    let executed = client
        .execute(address("acme", "payments.charge", order)?, fingerprint::json(b"{}")?)
        .run(|_| async move {
            println!("charging");
            Ok::<_, Error>(Ending::Success(receipt))
        })
        .await?;
    match executed {
        Executed::Fresh(fresh) => println!("{}", fresh.value),
        Executed::Replayed(replay) => println!("{}", replay.value),
        other => return Err(other.name().into()),
    }
    Ok(())
}
