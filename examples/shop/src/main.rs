//! Three services that find each other through the registry: `orders` calls `stock` and `prices`, and customers call
//! `orders`. One instance of `stock` is overloaded, and one of `prices` is slow. The table shows that they get hardly
//! any calls.
//!
//! Start the registry first: `cargo run -- dev`. Then `cargo run -p muster-shop`.
#![allow(clippy::print_stdout, reason = "a program for the terminal")]

mod api;
mod report;
mod server;
mod services;
#[cfg_attr(not(feature = "otlp"), path = "no_traces.rs")]
mod traces;

use anyhow::Context;
use api::{Order, OrdersApi, OrdersApiClient, PricesApiClient, StockApiClient};
use futures_util::future::join_all;
use http::{Request, Response};
use muster_sdk::calls::Body;
use muster_sdk::{Instance, Naming, Registration};
use report::Report;
use server::{Trouble, serve};
use services::{Orders, PRODUCTS, prices, stock};
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::time::sleep;
use tracing::instrument::WithSubscriber;

/// The nodes of `muster dev`. Arguments of this program replace them.
const SERVERS: [&str; 3] = ["127.0.0.1:8848", "127.0.0.1:8858", "127.0.0.1:8868"];
/// How long the registry may take for an answer.
const TIMEOUT: Duration = Duration::from_secs(5);
const CUSTOMERS: u32 = 10;
/// How long a customer thinks before the next order.
const PAUSE: Duration = Duration::from_millis(50);

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let mut servers: Vec<String> = std::env::args().skip(1).collect();
    if servers.is_empty() {
        servers = SERVERS.map(str::to_owned).to_vec();
    }
    let mut running = Vec::new();
    for trouble in [Trouble::Nothing, Trouble::Nothing, Trouble::Overloaded] {
        running.push(start(&servers, "stock", trouble, stock).await?);
    }
    for trouble in [Trouble::Nothing, Trouble::Nothing, Trouble::Slow] {
        running.push(start(&servers, "prices", trouble, prices).await?);
    }
    let registry = connect(&servers, "orders")?;
    let [stock_service, price_service] = ["stock", "prices"].map(|name| registry.service(name));
    let orders = Orders {
        stock: StockApiClient::with_service(stock_service.clone()),
        prices: PricesApiClient::with_service(price_service.clone()),
    };
    for _ in 0..2 {
        let orders = orders.clone();
        let answer = move |request| orders.clone().answer(request);
        running.push(start(&servers, "orders", Trouble::Nothing, answer).await?);
    }

    let troubles = running.iter().map(|one| (one.address.clone(), one.trouble));
    let report = Report::new([stock_service, price_service], troubles.collect());
    let shop = OrdersApiClient::new(&connect(&servers, "customers")?);
    let customers = join_all((0..CUSTOMERS).map(|customer| buy(&shop, customer, &report)));
    let customers = customers.with_subscriber(traces::subscriber("customers")?);
    println!(
        "The shop is open. http://{}/ shows its services, and Ctrl-C ends it.",
        servers[0]
    );
    tokio::select! {
        _ = customers => {}
        () = report.print_forever() => {}
        ended = tokio::signal::ctrl_c() => ended?,
    }
    for one in running {
        one.registration.deregister().await?;
    }
    Ok(())
}

/// A running instance of a service.
struct Running {
    registration: Registration,
    address: String,
    trouble: Trouble,
}

/// Starts an instance on a free port and registers it.
async fn start<F>(
    servers: &[String],
    service: &str,
    trouble: Trouble,
    answer: impl Fn(Request<Body>) -> F + Clone + Send + Sync + 'static,
) -> anyhow::Result<Running>
where
    F: Future<Output = Response<Body>> + Send + 'static,
{
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?;
    let serving = serve(listener, trouble, answer).with_subscriber(traces::subscriber(service)?);
    #[allow(clippy::disallowed_methods, reason = "this program is not a part of muster")]
    tokio::spawn(serving);
    let mut instance = Instance::new("127.0.0.1", address.port());
    if trouble != Trouble::Nothing {
        instance = instance.with_metadata("trouble", trouble.text());
    }
    let registration = connect(servers, service)?.register(service, instance).await;
    Ok(Running {
        registration: registration.context("is the registry running? Start it with: cargo run -- dev")?,
        address: address.to_string(),
        trouble,
    })
}

/// Connects to the registry. Each instance has a connection of its own, as if it were a program of its own.
fn connect(servers: &[String], app: &str) -> Result<Naming, muster_sdk::Error> {
    Naming::builder().servers(servers).app(app).timeout(TIMEOUT).build()
}

/// Places one order after the other.
async fn buy(shop: &OrdersApiClient, customer: u32, report: &Report) {
    for number in customer.. {
        let order = Order {
            product: number % PRODUCTS,
            pieces: 1 + customer,
        };
        report.sold(shop.place(&order).await);
        sleep(PAUSE).await;
    }
}
