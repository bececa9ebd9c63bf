//! The configurations of `muster dev --demo`, and real clients that listen to them.

use futures_util::future::join_all;
use muster_sdk::{Error, Naming};
use std::future::pending;
use std::time::Duration;
use tokio::time::sleep;

const AFTER_FAILURE: Duration = Duration::from_secs(1);

const ORDERS: &str = "\
# Orders of the shop
server:
  port: 8080
spring:
  datasource:
    url: jdbc:mysql://db.shop.example:3306/orders
    username: orders
    password: not-a-real-password
orders:
  items-max: 50
  payment-timeout: 30s
  express-delivery: false
";
const CATALOG: &str = "catalog.page-size=24\ncatalog.cache.timeout=5m\ncatalog.languages=en,de,zh\n";
const GATEWAY: &str = r#"{
  "routes": [
    { "path": "/cart/**", "service": "cart", "timeoutMs": 800 },
    { "path": "/orders/**", "service": "orders", "timeoutMs": 3000 }
  ]
}
"#;

/// Each configuration, the application that listens to it, and the number of its instances.
const LISTENED: [(&str, &str, u8); 3] = [
    ("orders.yaml", "orders", 4),
    ("catalog.properties", "catalog", 6),
    ("gateway.json", "web", 2),
];

/// Publishes the configurations and listens to them until it is dropped. Waits for the nodes.
pub(super) async fn run(servers: &[String]) {
    while publish(servers).await.is_err() {
        sleep(AFTER_FAILURE).await;
    }
    let instances = LISTENED
        .iter()
        .flat_map(|(id, app, count)| (0..*count).map(move |number| (*id, *app, number)));
    join_all(instances.map(|(id, app, number)| async move {
        while listen(servers, id, app, number).await.is_err() {
            sleep(AFTER_FAILURE).await;
        }
    }))
    .await;
}

async fn publish(servers: &[String]) -> Result<(), Error> {
    let changed = ORDERS.replace("30s", "45s").replace("false", "true");
    let tested = changed.replace("db.shop", "db.test");
    for (namespace, id, versions) in [
        ("public", "catalog.properties", &[CATALOG][..]),
        ("public", "gateway.json", &[GATEWAY]),
        ("public", "orders.yaml", &[ORDERS, &changed]),
        ("test", "orders.yaml", &[&tested]),
    ] {
        let configs = Naming::builder()
            .servers(servers)
            .namespace(namespace)
            .build()?
            .configs();
        // What somebody has edited in an earlier run stays.
        if configs.get(id).await?.is_none() {
            for content in versions {
                configs.publish(id, content).await?;
            }
        }
    }
    Ok(())
}

async fn listen(servers: &[String], id: &str, app: &str, number: u8) -> Result<(), Error> {
    // A rollout tells clients at one address apart by their labels.
    let client = Naming::builder()
        .servers(servers)
        .app(app)
        .label("instance", number.to_string());
    let _watch = client.build()?.configs().watch(id).await?;
    pending().await
}
