//! What a node does while there is a link: the first member that serves clients reads Nacos, the others fetch its copies, and the first
//! two publish.

use crate::copies::{Mirror, Page};
use crate::nacos::Source;
use crate::node::Node;
use crate::peers::{self, PeerRequest};
use crate::reader::Reader;
use crate::record::{self, Record};
use crate::{metrics, publisher, reconcile};
use muster_model::MemberId;
use muster_persistent::KeysChanged;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::RecvError;
use tokio::time::sleep;

const LOOK_EVERY: Duration = Duration::from_millis(200);
const PUBLISHERS: usize = 2;
/// A node goes on publishing for this time, until the one that replaces it has begun.
const HAND_OVER: Duration = Duration::from_secs(15);

pub(crate) struct Roles {
    pub(crate) node: Arc<Node>,
    /// Set while this node reads Nacos.
    pub(crate) reader: Mutex<Option<Arc<Reader>>>,
}

/// Waits until the record of the link may have changed.
async fn changed(keys: &mut Receiver<KeysChanged>) {
    loop {
        match keys.recv().await {
            Ok(KeysChanged::These(keys)) if keys.iter().all(|key| &**key != record::KEY) => {}
            Err(RecvError::Closed) => std::future::pending().await,
            _ => return,
        }
    }
}

impl Roles {
    /// Follows the record of the link. Does not return.
    pub(crate) async fn run(&self) {
        let (node, persistent) = (&self.node, &self.node.parts.persistent);
        let mut keys = persistent.watch_keys();
        loop {
            let record = Record::stored(persistent).map(|(record, _)| record);
            node.parts.naming.set_linked(record.is_some());
            match record.map(|record| node.source(record)) {
                Some(Ok(source)) => tokio::select! {
                    () = self.follow(&source, &mut keys) => self.stop_reading(),
                    _ = async { tokio::join!(self.read(&source), self.publish(&source)) } => {}
                },
                ended => {
                    if let Some(Err(error)) = ended {
                        tracing::error!(%error, "cannot start the link with Nacos");
                    }
                    node.copies.clear();
                    node.refusals.lock().clear();
                    node.is_loaded.send_replace(true);
                    changed(&mut keys).await;
                }
            }
        }
    }

    /// Applies a new login without closing a connection. Returns when the link is removed, or has other servers.
    async fn follow(&self, source: &Source, keys: &mut Receiver<KeysChanged>) {
        loop {
            changed(keys).await;
            let old = source.record();
            match Record::stored(&self.node.parts.persistent) {
                Some((new, _)) if new == old => {}
                Some((new, _)) if (&new.id, &new.servers) == (&old.id, &old.servers) => source.update(new).await,
                _ => return,
            }
        }
    }

    fn stop_reading(&self) {
        *self.reader.lock() = None;
        metrics::DELAY.set(0.0);
        metrics::DIFFERENCES.set(0);
    }

    async fn read(&self, source: &Arc<Source>) {
        let node = &self.node;
        loop {
            let member = node.reader();
            let replaced = async {
                while node.reader() == member {
                    sleep(LOOK_EVERY).await;
                }
            };
            if member == node.id() {
                let reader = Arc::new(Reader::new(node.clone(), source.clone()));
                *self.reader.lock() = Some(reader.clone());
                tokio::select! {
                    () = replaced => self.stop_reading(),
                    () = Box::pin(reconcile::run(&reader)) => {}
                }
            } else {
                tokio::select! {
                    () = replaced => {}
                    () = mirror(node, member) => {}
                }
            }
        }
    }

    async fn publish(&self, source: &Arc<Source>) {
        let node = &self.node;
        let place = || {
            node.serving()
                .into_iter()
                .take(PUBLISHERS)
                .position(|member| member == node.id())
        };
        loop {
            let Some(first) = place() else {
                sleep(LOOK_EVERY).await;
                continue;
            };
            let replaced = async {
                let mut last = node.now();
                while node.now() < last + HAND_OVER {
                    sleep(LOOK_EVERY).await;
                    last = place().map_or(last, |_| node.now());
                }
            };
            tokio::select! {
                () = replaced => {}
                () = Box::pin(publisher::run(node, source, first)) => {}
            }
        }
    }
}

async fn mirror(node: &Node, reader: MemberId) {
    let mut mirror = Mirror::default();
    loop {
        match peers::ask::<Page>(node, reader, &PeerRequest::Copies(mirror.cursor)).await {
            Ok(page) => {
                node.copies.apply(&mut mirror, &page);
                if page.is_last {
                    node.is_loaded.send_replace(true);
                }
            }
            Err(_) => sleep(LOOK_EVERY).await,
        }
    }
}
