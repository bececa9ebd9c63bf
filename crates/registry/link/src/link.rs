//! The handle to the link, with the commands of operators.

use crate::node::{Node, Parts, RESTORES};
use crate::peers::{self, PeerRequest, Purpose};
use crate::reader::Reader;
use crate::record::{self, GrpcTls, Record};
use crate::roles::Roles;
use crate::{Error, accounts, conflicts, merge, metrics, moves, plan, resolution, restores, selection, status};
use bytes::Bytes;
use muster_admin_model::migration::{
    Difference, MOVED_MAX, MigrationPlan, MigrationReport, MissingKind, MovedClients, NacosSource, RESOLVED_MAX, Side,
};
use muster_auth::Request;
use muster_naming::copying::response;
use muster_persistent::{Transaction, Write};
use muster_runtime::{TaskKind, Tasks};
use muster_transport::HandlerError;
use std::sync::Arc;
use std::time::{Duration, Instant};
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
        roles.node.members().serve(&roles, tasks, answer);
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
        self.0.as_deref().ok_or(Error::NoLink)
    }

    /// Reads Nacos, and returns what a link would do.
    ///
    /// # Errors
    /// A parameter is wrong, or Nacos cannot be read.
    pub async fn plan(&self, source: NacosSource, tls: GrpcTls, request: &Request) -> Result<MigrationPlan, Error> {
        let (record, node) = (Record::parse(source)?.with_grpc(tls), &self.roles()?.node);
        let source = node.source(record)?;
        Ok(Box::pin(plan::survey(node, &source, request)).await?.0)
    }

    /// Links the cluster with Nacos or changes the link, and copies the accounts. Returns before the rest is copied.
    ///
    /// # Errors
    /// Those of [`Link::plan`], and the obstacles of the plan. Nothing is changed then.
    pub async fn start(&self, source: NacosSource, tls: GrpcTls, request: &Request) -> Result<MigrationPlan, Error> {
        let record = Record::parse(source)?.with_grpc(tls);
        let node = &self.roles()?.node;
        let source = node.source(record)?;
        let (mut plan, accounts) = Box::pin(plan::survey(node, &source, request)).await?;
        if !plan.obstacles.is_empty() {
            return Err(Error::Failed(plan.obstacles.join("; ")));
        }
        let persistent = &node.parts.persistent;
        persistent.read_barrier(node.deadline()).await.map_err(Error::failed)?;
        let mut record = source.record();
        record.members = source.topology().urls;
        let known = Record::stored(persistent);
        let is_new = known.is_none();
        match known {
            Some((known, _)) => record.id = known.id,
            None => forget_merge_bases(node).await?,
        }
        let revision = persistent.value(record::KEY).map(|stored| stored.revision);
        store(node, record, revision, source.last_token()).await?;
        plan.notes
            .extend(accounts::copy(node, request, &accounts, is_new).await);
        Ok(plan)
    }

    /// Gives the link another login at Nacos, after trying it.
    ///
    /// # Errors
    /// There is no link, or Nacos refuses the login. Nothing is changed then.
    pub async fn change_login(&self, user: String, password: String) -> Result<(), Error> {
        let node = &self.roles()?.node;
        let (record, revision) = stored_record(node).await?;
        let record = record.with_login(user, password)?;
        let source = node.source(record.clone())?;
        source.connect_any().await?.accounts().await?;
        store(node, record, Some(revision), source.last_token()).await
    }

    /// Ends undecided differences in favour of one side, and waits until they are copied. Each is given with its state and its name.
    ///
    /// # Errors
    /// One is no such difference, or has changed: nothing is changed then. Or one cannot be copied.
    pub async fn resolve(&self, keep: Side, given: &[(&str, &str)], request: &Request) -> Result<(), Error> {
        if given.len() > RESOLVED_MAX {
            return Err(Error::Invalid(format!(
                "at most {RESOLVED_MAX} differences are resolved at once"
            )));
        }
        let node = &self.roles()?.node;
        let source = node.source(stored_record(node).await?.0)?;
        resolution::resolve(node, &source, keep, given, request).await
    }

    /// Returns both sides of a conflict, or of an undecided difference that is no account. It has the contents of configurations.
    ///
    /// # Errors
    /// There is no such difference, or Nacos cannot be read.
    pub async fn difference(&self, name: &str) -> Result<Difference, Error> {
        let node = &self.roles()?.node;
        let source = node.source(stored_record(node).await?.0)?;
        Box::pin(conflicts::difference(node, &source, name)).await
    }

    /// Runs a restore that ends by `deadline`. What it changes is not copied to Nacos until a person says so.
    ///
    /// # Errors
    /// The link cannot be told. The restore has not begun then.
    pub async fn during_restore<T>(&self, deadline: Instant, restore: impl Future<Output = T>) -> Result<T, Error> {
        let Some(roles) = &self.0 else {
            return Ok(restore.await);
        };
        let key = restores::begin(&roles.node, deadline).await?;
        let outcome = restore.await;
        if let Some(key) = key
            && let Err(error) = Box::pin(restores::end(&roles.node, &key)).await
        {
            tracing::warn!(%error, "the link does not know that the restore has ended; changes in muster wait for a decision");
        }
        Ok(outcome)
    }

    /// Returns the ids of the connections at one side whose programs register a service: `name` or `group@@name`.
    ///
    /// # Errors
    /// There is no link, or it does not work.
    pub async fn clients_of(&self, side: Side, service: String) -> Result<Vec<String>, Error> {
        let roles = self.roles()?;
        match roles.node.members().other_reader() {
            None => Box::pin(own_clients_of(roles, side, &service)).await,
            Some(member) => peers::ask(&roles.node, member, &PeerRequest::ClientsOf(side, service)).await,
        }
    }

    /// Returns how far the migration is. It names users and roles.
    ///
    /// # Errors
    /// The member that reads Nacos does not answer.
    pub async fn status(&self) -> Result<MigrationReport, Error> {
        self.report(Purpose::Command).await
    }

    /// As [`Link::status`], for a page that asks every second. It reads all of Nacos only now and then.
    ///
    /// # Errors
    /// Those of [`Link::status`].
    pub async fn status_for_page(&self) -> Result<MigrationReport, Error> {
        self.report(Purpose::Page).await
    }

    async fn report(&self, purpose: Purpose) -> Result<MigrationReport, Error> {
        let Some(roles) = self.0.as_ref() else {
            return Ok(MigrationReport::default());
        };
        let (node, parts) = (&roles.node, &roles.node.parts);
        let is_idle = parts.persistent.value(record::KEY).is_none() && (parts.eureka)().is_empty();
        match node.members().other_reader().filter(|_| !is_idle) {
            None => Box::pin(own_status(roles, purpose)).await,
            Some(member) => peers::ask(node, member, &PeerRequest::StatusFor(purpose)).await,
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
        let roles = self.roles()?;
        match roles.node.members().other_reader() {
            None => Box::pin(own_move(roles, to, &ids)).await,
            Some(member) => peers::ask(&roles.node, member, &PeerRequest::Move(to, ids)).await,
        }
    }

    /// Removes the link, and with it the copies on both sides.
    ///
    /// # Errors
    /// There is no link, or Nacos is still needed and `force` is not set.
    pub async fn finish(&self, force: bool) -> Result<(), Error> {
        let node = &self.roles()?.node;
        let persistent = &node.parts.persistent;
        persistent.read_barrier(node.deadline()).await.map_err(Error::failed)?;
        let revision = persistent.value(record::KEY).ok_or(Error::NoLink)?.revision;
        if !force {
            check_unneeded(&self.report(Purpose::Finish).await?)?;
        }
        let mut removal = Transaction::delete_if(record::KEY.to_owned(), revision);
        removal.writes.push(node.parts.auth.write_for_end_of_link());
        persistent
            .transact(removal, node.deadline())
            .await
            .map_err(Error::failed)?;
        forget_merge_bases(node).await
    }
}

/// Checks that nobody needs the link. A Nacos that is switched off has no clients, but what muster lacked then still counts. One
/// that hangs, or was lost before it was safe, can have changes that nobody has read.
fn check_unneeded(report: &MigrationReport) -> Result<(), Error> {
    let link = report.status.nacos.as_ref().ok_or(Error::NoLink)?;
    let is_off = link.error.is_some() && !report.may_run;
    let counts = |kind| !is_off || !matches!(kind, MissingKind::Unreachable | MissingKind::UnknownClients);
    match report.reasons(counts).join("; ") {
        text if text.is_empty() => Ok(()),
        text => Err(Error::Failed(format!(
            "the link is still needed, unless you force its end; {text}"
        ))),
    }
}

async fn stored_record(node: &Node) -> Result<(Record, u64), Error> {
    let persistent = &node.parts.persistent;
    persistent.read_barrier(node.deadline()).await.map_err(Error::failed)?;
    Record::stored(persistent).ok_or(Error::NoLink)
}

/// `token` is one that Nacos has just issued.
async fn store(node: &Node, record: Record, revision: Option<u64>, token: Option<Arc<str>>) -> Result<(), Error> {
    let record = record.encrypted(&node.parts.auth, node.deadline()).await?;
    let mut write = Transaction::put_if(record::KEY.to_owned(), revision, record.encode().into());
    write
        .writes
        .extend(token.map(|token| node.parts.auth.write_for_link(&token)));
    let written = node.parts.persistent.transact(write, node.deadline()).await;
    written.map(drop).map_err(Error::failed)
}

/// Those of accounts stay. They tell a later link which users were copied, and which passwords have changed since.
async fn forget_merge_bases(node: &Node) -> Result<(), Error> {
    let persistent = &node.parts.persistent;
    let keys: Vec<_> = [merge::PREFIX, RESTORES]
        .into_iter()
        .flat_map(|start| persistent.values(start))
        .map(|(key, _)| key.to_string())
        .filter(|key| !key.strip_prefix(merge::PREFIX).is_some_and(accounts::is_name))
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

async fn own_status(roles: &Roles, purpose: Purpose) -> Result<MigrationReport, Error> {
    let mut report = match own_reader(roles)? {
        Some(reader) => status::status(&reader, purpose).await,
        None => MigrationReport::default(),
    };
    report.status.eureka = (roles.node.parts.eureka)();
    Ok(report)
}

async fn own_clients_of(roles: &Roles, side: Side, service: &str) -> Result<Vec<String>, Error> {
    selection::clients_of(&*own_reader(roles)?.ok_or(Error::NoLink)?, side, service).await
}

async fn own_move(roles: &Roles, to: Side, ids: &[String]) -> Result<MovedClients, Error> {
    let reader = own_reader(roles)?.ok_or(Error::NoLink)?;
    reader.nacos()?;
    match to {
        Side::Muster => moves::to_muster(&reader, ids).await,
        Side::Nacos => moves::to_nacos(&reader, ids).await,
    }
}

async fn answer(roles: Arc<Roles>, request: PeerRequest) -> Result<Bytes, HandlerError> {
    let (roles, node) = (&*roles, &roles.node);
    match request {
        // The caller would drop the copies that this node does not know yet.
        PeerRequest::Copies(_) if !*node.is_loaded.borrow() => Err(HandlerError::NotReady),
        PeerRequest::Copies(cursor) => {
            let _ = timeout(COPIES_WAIT, node.copies.journal.changed(cursor)).await;
            response(Ok::<_, Error>(node.copies.page(cursor)))
        }
        PeerRequest::Fetched(cursor) => {
            let fetched = timeout(FETCHED_WITHIN, node.copies.fetched(cursor)).await;
            let late = |_| Error::failed("no client was asked to move, because a node lacks the copies; try again");
            response(fetched.map(|()| Vec::<()>::new()).map_err(late))
        }
        PeerRequest::Status => response(own_status(roles, Purpose::Command).await),
        PeerRequest::StatusFor(purpose) => response(own_status(roles, purpose).await),
        PeerRequest::Move(to, ids) => response(own_move(roles, to, &ids).await),
        PeerRequest::ClientsOf(side, service) => response(own_clients_of(roles, side, &service).await),
        PeerRequest::Registering(service) => response(Ok::<_, Error>(selection::at_this_node(node, &service))),
        PeerRequest::Clients => response(Ok::<_, Error>(peers::clients(node))),
        PeerRequest::Published(ids) => response(Ok::<_, Error>(peers::published(node, &ids))),
        PeerRequest::Dismiss(ids) => response(Ok::<_, Error>(peers::dismiss(node, &ids).await)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_admin_model::migration::{Missing, NacosLink};

    #[test]
    fn a_link_can_end_after_nacos_has_stopped_but_not_while_copies_or_differences_are_left() {
        let link = |error: Option<&str>, kinds: &[MissingKind]| {
            let mut report = MigrationReport::default();
            report.status.nacos = Some(NacosLink {
                error: error.map(str::to_owned),
                missing: kinds.iter().map(|kind| Missing { kind: *kind, count: 1 }).collect(),
                ..NacosLink::default()
            });
            report
        };
        let stopped = [MissingKind::Unreachable, MissingKind::UnknownClients];
        assert!(check_unneeded(&link(Some("refused"), &stopped)).is_ok());
        for kind in [MissingKind::Instances, MissingKind::Configs, MissingKind::Unread] {
            assert!(check_unneeded(&link(Some("refused"), &[kind])).is_err());
        }
        let mut hanging = link(Some("no answer"), &stopped);
        hanging.may_run = true;
        assert!(check_unneeded(&hanging).is_err());
        assert!(check_unneeded(&link(None, &[MissingKind::UnknownClients])).is_err());
    }
}
