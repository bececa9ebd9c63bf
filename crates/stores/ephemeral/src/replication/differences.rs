//! Finds the instances that two members list differently, for operators. [`anti_entropy`](super::anti_entropy) repairs
//! that.

use super::anti_entropy::{Error, differing, request_records};
use super::messages::FetchRequest;
use super::node::Node;
use super::peers::Peer;
use crate::store::merge::Incoming;
use crate::store::record::key_hash;
use muster_model::{Instance, InstanceKey, ServiceKey};
use std::collections::HashMap;
use std::sync::Arc;

/// Largest number of differences that are returned.
const DIFFERENCES_MAX: usize = 200;

/// An instance that two members list differently.
#[derive(Clone, PartialEq, Debug)]
pub struct Difference {
    pub service: ServiceKey,
    pub key: InstanceKey,
    /// As this node lists it. `None` if it does not.
    pub here: Option<Arc<Instance>>,
    /// As the other member lists it. `None` if it does not.
    pub there: Option<Arc<Instance>>,
    /// When one of them has changed it last, in milliseconds since the Unix epoch.
    pub changed_ms: u64,
}

/// Returns the instances that another member lists differently. If there are many, only the first ones are returned.
pub(crate) async fn differences(node: &Node, peer: &Peer) -> Result<Vec<Difference>, Error> {
    let mut hashes = differing(node, peer).await?;
    hashes.truncate(DIFFERENCES_MAX);
    if hashes.is_empty() {
        return Ok(Vec::new());
    }
    let request = FetchRequest { hashes };
    let response = request_records(node, peer, &request).await?;
    let told = response.batch.unwrap_or_default().parse(node.clock.now())?;
    let by_hash = |record: Incoming| (key_hash(&record.service, &record.key), record);
    let told: HashMap<u64, Incoming> = told.into_iter().map(by_hash).collect();
    let found = request.hashes[..response.served as usize].iter();
    Ok(found
        .filter_map(|hash| difference(node, *hash, told.get(hash)))
        .collect())
}

fn difference(node: &Node, hash: u64, theirs: Option<&Incoming>) -> Option<Difference> {
    let ours = node.store.record(hash);
    let (service, key) = match (&ours, theirs) {
        (Some(ours), _) => (&ours.service, &ours.key),
        (None, Some(theirs)) => (&theirs.service, &theirs.key),
        (None, None) => return None,
    };
    let version = ours.as_ref().map(|ours| ours.version());
    let version = version.max(theirs.map(|theirs| theirs.state.version));
    let difference = Difference {
        service: service.clone(),
        key: key.clone(),
        here: ours.as_ref().and_then(|ours| ours.listed()),
        there: theirs.and_then(|theirs| theirs.state.listed().cloned()),
        changed_ms: version.unwrap_or_default().stamp.millis(),
    };
    // Two writes can have the same result.
    (difference.here != difference.there).then_some(difference)
}
