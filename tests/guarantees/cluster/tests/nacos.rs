//! The client library for Rust with a real Nacos server.
//!
//! ```text
//! tests/compat/nacos/server.sh 3.1.0
//! cargo xtask cluster --ignored nacos::
//! ```

use crate::sdk::shows;
use muster_benches::peers::start_nacos;
use muster_sdk::{Drained, Error, Instance, Naming};
use std::path::Path;
use std::time::Duration;

const SERVICE: &str = "orders";
const DRAIN_WAIT: Duration = Duration::from_secs(1);
const COMPAT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../compat");

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "tools: needs Java and a Nacos server, see the first lines of this file"]
async fn a_nacos_server_serves_the_client_and_learns_everything_again_after_its_restart() {
    let server = start_nacos(Path::new(COMPAT), None, &[]).await.unwrap();
    let port = server.http.port();
    let client = || {
        let builder = Naming::builder().servers([format!("127.0.0.1:{port}")]);
        builder.drain_wait(DRAIN_WAIT).build().unwrap()
    };
    let (naming, watcher) = (client(), client());

    let orders = watcher.watch(SERVICE).await.unwrap();
    assert!(orders.current().is_empty(), "the service does not exist yet");
    let instance = Instance::local(1).with_weight(2.0).with_metadata("version", "7");
    let first = naming.register(SERVICE, instance).await.unwrap();
    shows(&orders, &[1]).await;
    let listed = orders.current();
    assert_eq!((listed[0].weight, listed[0].metadata["version"].as_str()), (2.0, "7"));

    // All instances of a client are sent as one batch.
    let batch = [Instance::local(2), Instance::local(3)];
    let mut batch = naming.register_all(SERVICE, batch).await.unwrap();
    shows(&orders, &[1, 2, 3]).await;
    drop(first);
    shows(&orders, &[2, 3]).await;
    batch.update([Instance::local(3)]).await.unwrap();
    shows(&orders, &[3]).await;
    assert_eq!(client().query(SERVICE).await.unwrap().len(), 1);
    let wrong = Instance::local(4).with_cluster("no cluster");
    let refused = naming.register("refused", wrong).await.unwrap_err();
    assert!(matches!(refused, Error::Refused { .. }), "{refused}");

    drop(server);
    let _server = start_nacos(Path::new(COMPAT), Some(port), &[]).await.unwrap();
    let late = client();
    shows(&late.watch(SERVICE).await.unwrap(), &[3]).await;
    let other = late.register(SERVICE, Instance::local(5)).await.unwrap();
    shows(&orders, &[3, 5]).await;

    // Nacos does not tell what its subscribers have confirmed.
    assert_eq!(batch.drain().await.unwrap(), Drained::Waited(DRAIN_WAIT));
    shows(&orders, &[5]).await;
    other.deregister().await.unwrap();
    shows(&orders, &[]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "tools: needs Java and a Nacos server, see the first lines of this file"]
async fn a_client_logs_in_to_a_nacos_server_that_refuses_others() {
    // With its cache, Nacos does not know a new user until the next reload.
    let settings = [
        "-Dnacos.core.auth.enabled=true",
        "-Dnacos.core.auth.caching.enabled=false",
    ];
    let server = start_nacos(Path::new(COMPAT), None, &settings).await.unwrap();
    let (http, address) = (muster_testkit::Http::new(), server.http.to_string());
    let admin = http
        .post(&address, "/nacos/v3/auth/user/admin", &[("password", "secret")])
        .await;
    admin.unwrap().ok().unwrap();
    let builder = || Naming::builder().servers([server.http.to_string()]);
    let refused = builder().build().unwrap().query(SERVICE).await.unwrap_err();
    assert!(refused.is_denied(), "{refused}");
    let naming = builder().password("nacos", "secret").build().unwrap();
    let _registration = naming.register(SERVICE, Instance::local(1)).await.unwrap();
    shows(&naming.watch(SERVICE).await.unwrap(), &[1]).await;
}
