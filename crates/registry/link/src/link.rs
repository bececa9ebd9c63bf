//! The handle to the link, with the commands of operators.

use crate::nacos::Source;
use crate::node::{Node, Parts};
use crate::peers::{self, PeerRequest};
use crate::reader::Reader;
use crate::record::{self, Record};
use crate::roles::Roles;
use crate::{Error, accounts, merge, metrics, moves, plan, status};
use bytes::Bytes;
use muster_admin_model::migration::{
    MOVED_MAX, MigrationPlan, MigrationStatus, MissingKind, MovedClients, NacosLink, NacosSource, Side,
};
use muster_auth::Request;
use muster_persistent::{Transaction, Write};
use muster_runtime::{TaskKind, Tasks};
use muster_transport::HandlerError;
use serde::Serialize;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// How long a node that starts waits for the copies before it serves clients.
const LOADED_WITHIN: Duration = Duration::from_secs(30);
/// How long a member waits for a change of the copies before it answers that there is none.
const COPIES_WAIT: Duration = Duration::from_secs(2);
/// How long a move waits for the other members. The rest of a hold is for the clients.
const FETCHED_WITHIN: Duration = Duration::from_secs(10);
const REMOVED_AT_ONCE: usize = 1_000;

/// The link with Nacos, as one node runs it. The default never has one, and serves where there are no other members, as in tests.
#[derive(Default)]
pub struct Link(Option<Arc<Roles>>);

impl Link {
    /// Runs the link whenever the cluster has one. Call it when the node has loaded its state. Returns when the node has the copies, or
    /// cannot get them.
    pub async fn open(parts: Parts, tasks: &Tasks) -> Self {
        metrics::register();
        let roles = Arc::new(Roles {
            node: Arc::new(Node::new(parts)),
            reader: None.into(),
        });
        // Weak, because the transport owns its handlers.
        let weak = Arc::downgrade(&roles);
        let answering = tasks.clone();
        let handler = move |_, request| {
            let (roles, tasks) = (weak.upgrade(), answering.clone());
            async move {
                let roles = roles.ok_or(HandlerError::NotReady)?;
                // The answers can take long, and must not delay the threads for other members.
                tasks
                    .within(async move { Box::pin(answer(&roles, request)).await })
                    .await
            }
        };
        peers::RPC.serve(&*roles.node.parts.transport, handler);
        let running = roles.clone();
        tasks.spawn_until_shutdown("link", TaskKind::Critical, async move { Box::pin(running.run()).await });
        let mut is_loaded = roles.node.is_loaded.subscribe();
        let fails = async {
            let has_failed = |reader: &Arc<Reader>| matches!(reader.health.lock().failure, Some((_, Some(_))));
            while !roles.reader.lock().as_ref().is_some_and(has_failed) {
                tokio::time::sleep(COPIES_WAIT).await;
            }
        };
        let loading = async {
            tokio::select! {
                _ = is_loaded.wait_for(|is_loaded| *is_loaded) => true,
                () = fails => false,
            }
        };
        if timeout(LOADED_WITHIN, loading).await != Ok(true) {
            tracing::warn!("serving clients without all instances of Nacos");
        }
        Self(Some(roles))
    }

    fn roles(&self) -> Result<&Roles, Error> {
        self.0.as_deref().ok_or_else(|| Error::failed("this node is starting"))
    }

    /// Reads Nacos, and returns what a link would do.
    ///
    /// # Errors
    /// A parameter is wrong, or Nacos cannot be read.
    pub async fn plan(&self, source: NacosSource, request: &Request) -> Result<MigrationPlan, Error> {
        let (record, node) = (Record::parse(source)?, &self.roles()?.node);
        let source = Source::new(record, node.parts.clock.clone())?;
        Ok(Box::pin(plan::survey(node, &source, request)).await?.0)
    }

    /// Links the cluster with Nacos or changes the link, and copies the accounts. Returns before the rest is copied.
    ///
    /// # Errors
    /// Those of [`Link::plan`], and the obstacles of the plan. Nothing is changed then.
    pub async fn start(&self, source: NacosSource, request: &Request) -> Result<MigrationPlan, Error> {
        let (mut record, node) = (Record::parse(source)?, &self.roles()?.node);
        let source = Source::new(record.clone(), node.parts.clock.clone())?;
        let (mut plan, accounts) = Box::pin(plan::survey(node, &source, request)).await?;
        if !plan.obstacles.is_empty() {
            return Err(Error::Failed(plan.obstacles.join("; ")));
        }
        let persistent = &node.parts.persistent;
        // A member of an earlier release would list no copies.
        persistent
            .finish_upgrade(node.deadline())
            .await
            .map_err(Error::failed)?;
        persistent.read_barrier(node.deadline()).await.map_err(Error::failed)?;
        match Record::stored(persistent) {
            Some((known, _)) => record.id = known.id,
            None => forget_merge_bases(node).await?,
        }
        let revision = persistent.value(record::KEY).map(|stored| stored.revision);
        let write = Transaction::put_if(record::KEY.to_owned(), revision, record.encode().into());
        persistent
            .transact(write, node.deadline())
            .await
            .map_err(Error::failed)?;
        plan.notes.extend(accounts::copy(node, request, &accounts).await);
        Ok(plan)
    }

    /// Returns how far the migration is.
    ///
    /// # Errors
    /// The member that reads Nacos does not answer.
    pub async fn status(&self) -> Result<MigrationStatus, Error> {
        let Some(roles) = self.0.as_ref() else {
            return Ok(MigrationStatus::default());
        };
        let (node, parts) = (&roles.node, &roles.node.parts);
        let is_idle = parts.persistent.value(record::KEY).is_none() && (parts.eureka)().is_empty();
        match node.reader() {
            member if member == node.id() || is_idle => Box::pin(own_status(roles)).await,
            member => peers::ask(node, member, &PeerRequest::Status).await,
        }
    }

    /// Asks clients of the other side to connect again, and keeps their instances listed on both sides meanwhile.
    ///
    /// # Errors
    /// There is no link, or it does not work.
    pub async fn move_clients(&self, to: Side, ids: Vec<String>) -> Result<MovedClients, Error> {
        if ids.len() > MOVED_MAX {
            return Err(Error::Invalid(format!("at most {MOVED_MAX} clients move at once")));
        }
        let roles = self.0.as_ref().ok_or(Error::NoLink)?;
        match roles.node.reader() {
            member if member == roles.node.id() => Box::pin(own_move(roles, to, &ids)).await,
            member => peers::ask(&roles.node, member, &PeerRequest::Move(to, ids)).await,
        }
    }

    /// Removes the link, and with it the copies on both sides.
    ///
    /// # Errors
    /// There is no link, or Nacos is still needed and `force` is not set.
    pub async fn finish(&self, force: bool) -> Result<(), Error> {
        let node = &self.0.as_ref().ok_or(Error::NoLink)?.node;
        let persistent = &node.parts.persistent;
        persistent.read_barrier(node.deadline()).await.map_err(Error::failed)?;
        let revision = persistent.value(record::KEY).ok_or(Error::NoLink)?.revision;
        if !force {
            check_unneeded(&self.status().await?.nacos.ok_or(Error::NoLink)?)?;
        }
        let removal = Transaction::delete_if(record::KEY.to_owned(), revision);
        persistent
            .transact(removal, node.deadline())
            .await
            .map_err(Error::failed)?;
        forget_merge_bases(node).await
    }
}

/// Checks that nobody needs the link. A Nacos that is switched off has no clients, but what muster lacked then still counts.
fn check_unneeded(link: &NacosLink) -> Result<(), Error> {
    let counts = |kind| link.error.is_none() || !matches!(kind, MissingKind::Unreachable | MissingKind::UnknownClients);
    let missing = link.missing.iter().filter(|missing| counts(missing.kind));
    match missing.map(ToString::to_string).collect::<Vec<_>>().join("; ") {
        text if text.is_empty() => Ok(()),
        text => Err(Error::Failed(format!(
            "the link is still needed, unless you force its end; {text}"
        ))),
    }
}

async fn forget_merge_bases(node: &Node) -> Result<(), Error> {
    let persistent = &node.parts.persistent;
    let keys: Vec<_> = persistent
        .values(merge::PREFIX)
        .into_iter()
        .map(|(key, _)| key.to_string())
        .collect();
    for keys in keys.chunks(REMOVED_AT_ONCE) {
        let removal = Transaction {
            conditions: Vec::new(),
            writes: keys
                .iter()
                .map(|key| Write {
                    key: key.clone(),
                    value: None,
                })
                .collect(),
        };
        persistent
            .transact(removal, node.deadline())
            .await
            .map_err(Error::failed)?;
    }
    Ok(())
}

/// Returns the reader of this node, or `None` if there is no link.
fn own_reader(roles: &Roles) -> Result<Option<Arc<Reader>>, Error> {
    let has_link = roles.node.parts.persistent.value(record::KEY).is_some();
    let reader = has_link.then(|| roles.reader.lock().clone());
    let unknown = || Error::failed("no member reads Nacos at the moment; try again");
    reader.map(|reader| reader.ok_or_else(unknown)).transpose()
}

async fn own_status(roles: &Roles) -> Result<MigrationStatus, Error> {
    let nacos = match own_reader(roles)? {
        Some(reader) => Some(status::status(&reader).await),
        None => None,
    };
    let eureka = (roles.node.parts.eureka)();
    Ok(MigrationStatus { nacos, eureka })
}

async fn own_move(roles: &Roles, to: Side, ids: &[String]) -> Result<MovedClients, Error> {
    let reader = own_reader(roles)?.ok_or(Error::NoLink)?;
    let failure = reader.health.lock().failure.clone();
    if let Some((_, error)) = failure {
        return Err(error.unwrap_or_else(|| Error::failed("Nacos is not read yet")));
    }
    match to {
        Side::Muster => moves::to_muster(&reader, ids).await,
        Side::Nacos => moves::to_nacos(&reader, ids).await,
    }
}

async fn answer(roles: &Roles, request: PeerRequest) -> Result<Bytes, HandlerError> {
    fn json(answer: Result<impl Serialize, Error>) -> Result<Bytes, HandlerError> {
        let json = serde_json::to_vec(&answer);
        json.map(Bytes::from)
            .map_err(|error| HandlerError::Failed(error.to_string()))
    }
    let node = &roles.node;
    match request {
        // The caller would drop the copies that this node does not know yet.
        PeerRequest::Copies(_) if !*node.is_loaded.borrow() => Err(HandlerError::NotReady),
        PeerRequest::Copies(cursor) => {
            let _ = timeout(COPIES_WAIT, node.copies.changed(cursor)).await;
            json(Ok(node.copies.page(cursor)))
        }
        PeerRequest::Fetched(cursor) => {
            let fetched = timeout(FETCHED_WITHIN, node.copies.fetched(cursor)).await;
            let late = |_| Error::failed("no client was asked to move, because a node lacks the copies; try again");
            json(fetched.map(|()| Vec::<()>::new()).map_err(late))
        }
        PeerRequest::Status => json(own_status(roles).await),
        PeerRequest::Move(to, ids) => json(own_move(roles, to, &ids).await),
        PeerRequest::Clients => json(Ok(peers::clients(node))),
        PeerRequest::Published(ids) => json(Ok(peers::published(node, &ids))),
        PeerRequest::Dismiss(ids) => json(Ok(peers::dismiss(node, &ids).await)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_admin_model::migration::Missing;

    #[test]
    fn a_link_can_end_after_nacos_has_stopped_but_not_while_copies_or_differences_are_left() {
        let link = |error: Option<&str>, kinds: &[MissingKind]| NacosLink {
            error: error.map(str::to_owned),
            missing: kinds.iter().map(|kind| Missing { kind: *kind, count: 1 }).collect(),
            ..NacosLink::default()
        };
        let stopped = [MissingKind::Unreachable, MissingKind::UnknownClients];
        assert!(check_unneeded(&link(Some("refused"), &stopped)).is_ok());
        for kind in [MissingKind::Instances, MissingKind::Configs, MissingKind::Unread] {
            assert!(check_unneeded(&link(Some("refused"), &[kind])).is_err());
        }
        assert!(check_unneeded(&link(None, &[MissingKind::UnknownClients])).is_err());
    }
}
