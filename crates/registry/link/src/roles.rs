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
use muster_naming::copying;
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
                Some(Ok(source)) => {
                    tokio::select! {
                        () = self.copy(&source, &mut keys) => {}
                        () = self.publish(&source) => {}
                        () = self.renew_key() => {}
                    }
                }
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

    /// Never returns.
    async fn renew_key(&self) {
        let node = &self.node;
        loop {
            sleep(muster_auth::SECRETS_RENEWED_EVERY).await;
            if node.members().other_reader().is_none()
                && let Err(error) = node.parts.auth.renew_secrets(record::KEY, node.deadline()).await
            {
                tracing::warn!(%error, "cannot encrypt the password for Nacos with the new key");
            }
        }
    }

    /// Gets the copies of Nacos's instances until the link is removed. With other addresses, it begins again. The publisher does not,
    /// because its copies would leave Nacos.
    async fn copy(&self, source: &Arc<Source>, keys: &mut Receiver<KeysChanged>) {
        loop {
            let mut copying = Copying {
                roles: self,
                source,
                mirror: Mirror::default(),
            };
            let next = tokio::select! {
                next = self.follow(source, keys) => next,
                () = self.node.members().follow(&mut copying) => None,
                () = Box::pin(source.follow_members()) => None,
            };
            let Some(record) = next else { return };
            source.update(record);
        }
    }

    /// Applies a new login without closing a connection. Returns the link when it has other addresses, or `None` when it is removed.
    async fn follow(&self, source: &Source, keys: &mut Receiver<KeysChanged>) -> Option<Record> {
        loop {
            changed(keys).await;
            let old = source.record();
            let (new, _) = Record::stored(&self.node.parts.persistent).filter(|(new, _)| new.id == old.id)?;
            if !new.has_addresses_of(&old) {
                return Some(new);
            }
            if new != old {
                source.update(new);
            }
        }
    }

    async fn publish(&self, source: &Arc<Source>) {
        let node = &self.node;
        let place = || {
            node.members()
                .serving()
                .into_iter()
                .take(PUBLISHERS)
                .position(|member| member == node.members().id())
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

/// Gets the copies of Nacos's instances.
struct Copying<'a> {
    roles: &'a Roles,
    source: &'a Arc<Source>,
    mirror: Mirror,
}

impl copying::Source for Copying<'_> {
    /// Only the reader may read Nacos, because it also writes to both sides.
    async fn mirror(&mut self, reader: MemberId) -> bool {
        let node = &self.roles.node;
        match peers::ask::<Page>(node, reader, &PeerRequest::Copies(self.mirror.cursor)).await {
            Ok(page) => {
                node.copies.apply(&mut self.mirror, &page);
                node.is_loaded.send_modify(|is_loaded| *is_loaded |= page.is_last);
            }
            Err(_) => sleep(LOOK_EVERY).await,
        }
        true
    }

    async fn read(&mut self) {
        self.mirror = Mirror::default();
        let reader = Arc::new(Reader::new(self.roles.node.clone(), self.source.clone()));
        *self.roles.reader.lock() = Some(reader.clone());
        let _reading = Reading(self.roles);
        Box::pin(reconcile::run(&reader)).await;
    }
}

/// Dropped when this node stops reading Nacos.
struct Reading<'a>(&'a Roles);

impl Drop for Reading<'_> {
    fn drop(&mut self) {
        *self.0.reader.lock() = None;
        metrics::DELAY.set(0.0);
        metrics::DIFFERENCES.set(0);
        metrics::UNDECIDED.set(0);
        metrics::FAULTY_SERVERS.set(0);
    }
}
