//! Finds the clients that listen to configurations over HTTP. They are in no list of clients: Nacos names them only for one configuration
//! at a time.

use crate::Error;
use crate::nacos::Nacos;
use crate::reader::{Connection, Listeners};
use futures_util::future::try_join_all;
use futures_util::stream::{self, StreamExt};
use muster_model::ConfigKey;
use std::time::{Duration, Instant};

/// Each request sleeps in one of the 200 threads of a server, and the default namespace needs two.
const CONFIGS_AT_ONCE: usize = 32;
/// The rest of the time of `status` is for the comparison of the data.
const SEARCHED_WITHIN: Duration = Duration::from_secs(30);

/// Asks each server about each configuration, and has all of them compared afterwards.
pub(crate) async fn search(link: Connection<'_>) -> Result<Listeners, Error> {
    let servers = link.reader.source.roll_call().await.servers()?;
    let deadline = link.node.now() + SEARCHED_WITHIN;
    let keys: Vec<_> = link.reader.configs.lock().keys().cloned().collect();
    let asking: Vec<_> = keys.iter().map(|key| hosts_of(link, &servers, key, deadline)).collect();
    let mut answers = stream::iter(asking).buffer_unordered(CONFIGS_AT_ONCE);
    let mut listeners = Listeners::default();
    while let Some(answer) = answers.next().await {
        match answer {
            Some(hosts) => listeners.hosts.extend(hosts),
            None => listeners.unchecked += 1,
        }
    }
    Ok(listeners)
}

/// Returns `None` if a server does not tell, or if the time is over.
async fn hosts_of(link: Connection<'_>, servers: &[Nacos], key: &ConfigKey, deadline: Instant) -> Option<Vec<String>> {
    if link.node.now() >= deadline {
        link.reader.due_configs.add(key.clone(), link.node.now());
        return None;
    }
    let answer = ask(link, servers, key).await;
    // The comparison listens again, and reads what has changed meanwhile.
    link.reader.with_config(key, |state| state.is_listened = false);
    link.reader.due_configs.add(key.clone(), link.node.now());
    answer
        .inspect_err(|error| tracing::debug!(config = %key, %error, "cannot read the listeners"))
        .ok()
}

async fn ask(link: Connection<'_>, servers: &[Nacos], key: &ConfigKey) -> Result<Vec<String>, Error> {
    // Nacos shows one listener for each host, so the link would hide a client or a proxy on its own host.
    if let Some(grpc) = link.grpc {
        grpc.listen(key, false).await?;
    }
    let mut asking = Vec::new();
    for nacos in servers {
        for tenant in nacos.tenants(key) {
            asking.push(nacos.listeners(tenant, key));
        }
    }
    Ok(try_join_all(asking).await?.concat())
}
