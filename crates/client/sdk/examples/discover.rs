//! Prints the instances of the service `hello`, now and after each change. See the example `register`.
#![allow(clippy::print_stdout, reason = "a program for the terminal")]

use futures_util::StreamExt;
use muster_sdk::Naming;

#[tokio::main]
async fn main() -> Result<(), muster_sdk::Error> {
    let naming = Naming::new(["127.0.0.1:8848", "127.0.0.1:8858", "127.0.0.1:8868"])?;
    let mut lists = naming.lists("hello").await?;
    while let Some(list) = lists.next().await {
        let addresses: Vec<_> = list.iter().map(|one| format!("{}:{}", one.host, one.port)).collect();
        println!("hello has {} instances: {}", list.len(), addresses.join(", "));
    }
    Ok(())
}
