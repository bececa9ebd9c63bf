//! Measures servers in turn and several times, so that a change of the machine's speed affects all of them.

use crate::Started;
use anyhow::{Context, Result};
use muster_benches::peers::{Peer, Running};
use std::collections::BTreeMap;

/// Returns for each peer the results of its rounds.
pub(crate) async fn in_turns<T>(
    started: &Started,
    peers: &[Peer],
    rounds: u64,
    measure: impl AsyncFn(&Running) -> Result<T>,
) -> Result<BTreeMap<Peer, Vec<T>>> {
    started.check(peers)?;
    let mut results: BTreeMap<Peer, Vec<T>> = BTreeMap::new();
    // Servers in Java stay, because they need minutes to warm up.
    let mut warm = BTreeMap::<Peer, Running>::new();
    for round in 1..=rounds {
        for peer in peers {
            eprintln!("round {round}: {}", peer.name());
            let mut running = match warm.remove(peer) {
                Some(running) => running,
                None => started.start(*peer).await?,
            };
            running.name = peer.name();
            let result = measure(&running).await.context(peer.name())?;
            results.entry(*peer).or_default().push(result);
            if matches!(peer, Peer::Nacos | Peer::Eureka) {
                running.warming = None;
                warm.insert(*peer, running);
            }
        }
    }
    Ok(results)
}
