//! Replication with the Eureka servers that this cluster replaces.
//!
//! One node does it: of those that serve clients, the one with the lowest id. For each server, it
//! - sends the changes and heartbeats of the instances whose clients use this cluster ([`told`]),
//! - copies the instances whose clients use Eureka servers ([`listed`]),
//! - exchanges the status that operators have set for any instance ([`overrides`]),
//! - asks for the heartbeats of the copies before their leases end, and for those of clients that are silent here. They may have moved
//!   to the server.
//!
//! A server that has this cluster among its peers also sends changes and heartbeats itself, to any node (`received`). Then there is
//! nothing to ask for.
//!
//! An instance belongs to the side that its client sends heartbeats to. Only that side sends it to the other one, so nothing goes in
//! circles, and an instance without a client leaves on both sides.

mod connection;
mod listed;
mod overrides;
mod told;

use crate::answer::{Format, Refusal};
use crate::batch::Verb;
use crate::calls::{Eureka, Request};
use crate::changes::Identity;
use crate::entry::{Action, Entry};
use crate::placing::StatusChange;
use crate::progress::{Progress, ReplicationState};
use crate::registering;
use crate::registration::Registration;
use crate::snapshot::Snapshot;
use crate::status::Status;
use connection::Error;
pub use connection::{IDENTITY, Server};
use futures_util::{StreamExt, TryStreamExt, stream};
use listed::{Listed, Unusable};
use muster_membership::View;
use muster_naming::{Context, Naming};
use muster_runtime::{Backoff, Clock, TaskKind, Tasks, blocking, long_work};
use muster_wire::Form;
use overrides::{Id, Inbox, Overrides, id_of};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};
use told::{Message, ReplicatedInstances};

/// The pause between two rounds. Eureka servers collect changes for the same time.
const PAUSE: Duration = Duration::from_millis(500);
/// The longest pause after failures.
const PAUSE_MAX: Duration = Duration::from_secs(30);
/// The most items that Eureka servers put into a batch.
const BATCH_MAX: usize = 250;
/// The interval at which Eureka clients fetch the list, too.
const COPY_EVERY: Duration = Duration::from_secs(30);
/// How often a server gets a batch at least, even if nothing has changed. The answer shows whether the server is still there.
const TELL_EVERY: Duration = Duration::from_secs(5);
/// The requests for heartbeats that a server gets at the same time.
const ASKED_AT_ONCE: usize = 16;
/// The warnings after a copy about instances that cannot be copied. Others follow after the next copies.
const WARNINGS_MAX: usize = 100;
const COPIES_FULL: &str = "the limit of instances from one Eureka server is reached; see sources.share_percent";

impl Eureka {
    /// Replicates with these servers until shutdown. Only one call is allowed.
    pub fn follow(
        self: &Arc<Self>,
        naming: &Naming,
        servers: impl IntoIterator<Item = Server>,
        clock: &Clock,
        tasks: &Tasks,
    ) {
        let mut all = Vec::new();
        let (servers, inboxes): (Vec<_>, Vec<_>) = servers.into_iter().map(|it| (it, Inbox::default())).unzip();
        for (nth, server) in servers.into_iter().enumerate() {
            let mut other_inboxes = inboxes.clone();
            let progress = Arc::new(Progress::new(server.url.clone()));
            all.push(progress.clone());
            let link = Link {
                eureka: self.clone(),
                naming: naming.clone(),
                clock: clock.clone(),
                server,
                progress,
                memory: ServerState::default(),
                inbox: other_inboxes.remove(nth),
                other_inboxes,
            };
            tasks.spawn_until_shutdown("eureka-server", TaskKind::Contained, link.run());
        }
        let _ = self.servers.set(all);
    }
}

/// Whether this node replicates.
fn is_chosen(view: &View) -> bool {
    view.is_first_of_majority()
}

/// Whether half of the lease of an Eureka client is over.
fn is_silent(naming: &Naming, context: &Context, entry: &Entry) -> bool {
    entry.is_own && {
        let lease = naming.lease(context, &entry.service, &entry.instance.key);
        matches!(lease, Ok(Some(lease)) if lease.idle_ms > lease.delete_ms / 2)
    }
}

/// The replication with one server.
struct Link {
    eureka: Arc<Eureka>,
    naming: Naming,
    clock: Clock,
    server: Server,
    progress: Arc<Progress>,
    memory: ServerState,
    inbox: Inbox,
    other_inboxes: Vec<Inbox>,
}

/// What a node knows of a server while it replicates.
#[derive(Default)]
struct ServerState {
    told: Option<ReplicatedInstances>,
    /// When the server has last answered a batch.
    answered_at: Option<Instant>,
    copied_at: Option<Instant>,
    /// The application and the id of each instance that was copied from the server and is still there.
    copies: HashSet<(String, String)>,
    heartbeats: HashMap<Identity, Heartbeat>,
    overrides: Overrides,
    /// The ids of instances that could not be copied, and that the log has named.
    unusable: HashSet<String>,
}

impl ServerState {
    /// Forgets the copies that have left, and the heartbeats of instances that are neither listed by the server nor by this cluster.
    fn forget_unlisted(&mut self, registrations: &[Registration], snapshot: &Snapshot) {
        if self.copied_at.is_none() {
            // Another node may have copied them, from any server.
            let copies = snapshot.entries().filter(|entry| entry.details.is_elsewhere);
            let ids = copies.map(|entry| (entry.app.to_string(), entry.details.id.clone()));
            self.copies = ids.collect();
        }
        self.copies.retain(|(app, id)| {
            let entry = snapshot.find(app, id);
            entry.is_some_and(|entry| entry.details.is_elsewhere)
        });
        let ids = registrations.iter().map(|listed| (&*listed.app, &*listed.details.id));
        let listed: HashSet<(&str, &str)> = ids.collect();
        self.heartbeats.retain(|Identity(entry), _| {
            let (app, id) = (&*entry.app, &*entry.details.id);
            listed.contains(&(app, id)) || snapshot.find(app, id).is_some()
        });
    }
}

/// Whether something was last done at least `interval` ago, or never.
fn is_due(last: Option<Instant>, interval: Duration, now: Instant) -> bool {
    last.is_none_or(|at| now.saturating_duration_since(at) >= interval)
}

/// The last heartbeat of an instance, in the time of a server, and when it was asked.
struct Heartbeat {
    received: Option<u64>,
    asked_at: Instant,
}

impl Link {
    async fn run(mut self) {
        let after_failure = Backoff::new(PAUSE * 2, PAUSE_MAX);
        let mut backoff = after_failure.clone();
        loop {
            self.memory.overrides.receive(&self.inbox);
            let state = if is_chosen(&self.naming.membership().view()) {
                self.round().await
            } else {
                self.memory = ServerState::default();
                Ok(ReplicationState::Idle)
            };
            let pause = if state.is_ok() {
                backoff = after_failure.clone();
                PAUSE
            } else {
                // A server that starts again has lost its overrides.
                self.memory.overrides.doubt();
                backoff.next_pause()
            };
            self.progress.set(match state {
                Ok(state) => state,
                Err(Error::Replaced) => ReplicationState::Replaced,
                Err(Error::Failed(why)) => ReplicationState::Failed(why),
            });
            tokio::time::sleep(pause).await;
        }
    }

    async fn round(&mut self) -> Result<ReplicationState, Error> {
        let (snapshot, now) = (self.eureka.registry.current(), self.clock.now());
        let (context, naming) = (self.context(now), &self.naming);
        let told = &mut self.memory.told;
        let told = told.get_or_insert_with(|| ReplicatedInstances::by_another_node(&snapshot, now));
        let mut due = long_work(|| told.due(&snapshot, now, |entry| is_silent(naming, &context, entry)));
        let overrides = long_work(|| self.memory.overrides.due(&snapshot));
        due.extend(overrides.into_iter().map(|(verb, entry)| Message { verb, entry }));
        let mut batches: Vec<&[Message]> = due.chunks(BATCH_MAX).collect();
        if batches.is_empty() && is_due(self.memory.answered_at, TELL_EVERY, now) {
            // Eureka servers accept it, and a node of muster refuses any batch.
            batches.push(&[]);
        }
        for messages in batches {
            // The first batches of a large registry take long, and another node may replicate by now.
            if !is_chosen(&naming.membership().view()) {
                return Ok(ReplicationState::Idle);
            }
            let items = messages.iter().map(Message::item).collect();
            let statuses = self.server.tell(items).await?;
            self.memory.answered_at = Some(now);
            for (message, status) in messages.iter().zip(statuses) {
                told.answered(message, status, now);
                let is_agreed = match message.verb {
                    Verb::StatusUpdate => status == 200,
                    Verb::DeleteStatusOverride => status < 500,
                    _ => false,
                };
                if is_agreed {
                    self.memory
                        .overrides
                        .agree(id_of(&message.entry), message.entry.overridden());
                }
                // From now on, the last heartbeat that the server knows can be one of this cluster.
                self.memory.heartbeats.remove(&message.identity());
            }
        }
        let sent = told.len();
        if is_due(self.memory.copied_at, COPY_EVERY, now) {
            self.copy(now).await?;
            self.memory.copied_at = Some(now);
        }
        let (overdue, received) = long_work(|| self.overdue(&snapshot, now));
        self.renew(overdue, now).await?;
        Ok(ReplicationState::Replicating { received, sent })
    }

    /// Registers what the server lists and this cluster lacks.
    async fn copy(&mut self, now: Instant) -> Result<(), Error> {
        let list = self.server.list().await?;
        let read = blocking(move || listed::read(&list)).await;
        let Listed {
            registrations,
            unreadable: mut unusable,
            overrides,
        } = read.map_err(|error| Error::Failed(error.to_string()))??;
        let snapshot = self.eureka.registry.current();
        long_work(|| self.memory.forget_unlisted(&registrations, &snapshot));
        // A server that keeps dead instances lists them for longer than this cluster remembers that they have left.
        let is_gone = |entry: &&Arc<Entry>| snapshot.find(&entry.app, &entry.details.id).is_none();
        let asked = self.memory.heartbeats.keys().map(|Identity(entry)| entry);
        let left = snapshot.changes.iter().filter(|entry| entry.action == Action::Deleted);
        let left: Vec<Arc<Entry>> = left.chain(asked.filter(is_gone)).cloned().collect();
        let left: HashMap<_, _> = left
            .iter()
            .map(|entry| ((&*entry.app, &*entry.details.id), entry.clone()))
            .collect();
        let mut news = registrations;
        news.retain(|listed| listed::is_news(listed, snapshot.find(&listed.app, &listed.details.id).map(|it| &**it)));
        // The list is old: what has left here may have left there, too.
        let doubtful = news
            .iter()
            .filter_map(|listed| left.get(&(&*listed.app, &*listed.details.id)));
        let living = self.living(doubtful.cloned().collect(), now).await?;
        let living: HashSet<_> = living.iter().map(|entry| (&*entry.app, &*entry.details.id)).collect();
        news.retain(|listed| {
            let id = (&*listed.app, &*listed.details.id);
            !left.contains_key(&id) || living.contains(&id)
        });
        let mut copies = std::mem::take(&mut self.memory.copies);
        let (context, form) = (self.context(now), Form::default());
        let request = request(&self.naming, &context, &form);
        for registration in news {
            let id = registration.details.id.clone();
            let is_known = snapshot.find(&registration.app, &id).is_some();
            if !is_known {
                let id = (registration.app.clone(), id.clone());
                self.memory.overrides.agree(id, registration.details.overridden);
            }
            let overridden = registration
                .details
                .overridden
                .filter(|_| !is_known)
                .map(|_| (registration.app.clone(), id.clone()));
            let accepted = if is_known || copies.len() < self.server.copies_max {
                copies.insert((registration.app.clone(), id.clone()));
                self.eureka.copy(&request, registration, &snapshot).await
            } else {
                Err(Refusal::Naming(muster_naming::Error::Full(COPIES_FULL.to_owned())))
            };
            if let Err(why) = accepted {
                unusable.push(Unusable { id, why });
            } else if let Some(id) = overridden {
                self.announce(&id);
            }
            // There may be thousands, and nothing above waits.
            tokio::task::yield_now().await;
        }
        self.memory.copies = copies;
        self.warn_of(&unusable);
        self.take_overrides(&overrides, now).await
    }

    /// Takes the overrides that have changed at the server. Its list is old, so each one is read again.
    async fn take_overrides(&mut self, listed: &HashMap<Id, Status>, now: Instant) -> Result<(), Error> {
        let (snapshot, overrides) = (self.eureka.registry.current(), &self.memory.overrides);
        let is_changed = |entry: &&Arc<Entry>| overrides.is_news(entry, listed.get(&id_of(entry)).copied());
        let changed: Vec<_> = long_work(|| snapshot.entries().filter(is_changed).map(|it| id_of(it)).collect());
        let (context, form) = (self.context(now), Form::default());
        let request = request(&self.naming, &context, &form);
        for (app, id) in changed {
            let Some(instance) = self.server.instance(&app, &id).await? else {
                self.memory.overrides.agree((app, id), None);
                continue;
            };
            let Some(entry) = self.eureka.registry.current().find(&app, &id).cloned() else {
                continue;
            };
            // A server stores no override that equals the status of the client.
            let is_same = |own: &Status| instance["status"] == own.as_str();
            let theirs = overrides::read(&instance).or(entry.overridden().filter(is_same));
            self.memory.overrides.receive(&self.inbox);
            if self.memory.overrides.is_news(&entry, theirs) {
                let change = theirs.map_or(StatusChange::Remove(None), StatusChange::Set);
                // After a failure, the next list shows it again.
                if self.eureka.put_status(&request, entry, change).await.is_ok() {
                    let taken = self
                        .eureka
                        .registry
                        .current()
                        .find(&app, &id)
                        .and_then(|it| it.overridden());
                    let id = (app, id);
                    self.announce(&id);
                    self.memory.overrides.agree(id, taken);
                }
            }
        }
        Ok(())
    }

    /// Tells the other links that this one has taken an override.
    fn announce(&self, id: &Id) {
        for inbox in &self.other_inboxes {
            inbox.lock().insert(id.clone());
        }
    }

    fn warn_of(&mut self, unusable: &[Unusable]) {
        let server = &self.server.url;
        let known = |instance: &&Unusable| self.memory.unusable.contains(&instance.id);
        let (mut named, new): (Vec<_>, Vec<_>) = unusable.iter().partition(known);
        for instance in new.into_iter().take(WARNINGS_MAX) {
            let Unusable { id, why } = instance;
            tracing::warn!(server, id, %why, "cannot copy an instance of an Eureka server");
            named.push(instance);
        }
        self.memory.unusable = named.into_iter().map(|instance| instance.id.clone()).collect();
    }

    /// Returns the instances for [`Link::renew`], and the number of those whose clients use Eureka servers.
    fn overdue(&self, snapshot: &Snapshot, now: Instant) -> (Vec<Arc<Entry>>, usize) {
        let context = self.context(now);
        let (mut overdue, mut elsewhere) = (Vec::new(), 0);
        for entry in snapshot.entries() {
            elsewhere += usize::from(entry.details.is_elsewhere);
            if self.is_overdue(&context, entry) {
                overdue.push(entry.clone());
            }
        }
        (overdue, elsewhere)
    }

    /// Renews leases that soon end although the server has received heartbeats. It may not send them to this cluster, or the node that
    /// gets them may be down.
    async fn renew(&mut self, overdue: Vec<Arc<Entry>>, now: Instant) -> Result<(), Error> {
        let living = self.living(overdue, now).await?;
        let (context, form) = (self.context(now), Form::default());
        let request = request(&self.naming, &context, &form);
        for entry in living {
            // The client may have come back here in the meantime.
            if is_silent(&self.naming, &context, &entry) {
                // Or it has deregistered.
                let _ = registering::renew(&request, &entry, true).await;
            }
        }
        Ok(())
    }

    /// Whether half of a lease is over, and the server was not asked in the last half of an interval.
    fn is_overdue(&self, context: &Context, entry: &Arc<Entry>) -> bool {
        is_silent(&self.naming, context, entry) && {
            let asked = self.memory.heartbeats.get(&Identity(entry.clone()));
            let pause = Duration::from_secs(entry.details.interval_s.into()) / 2;
            asked.is_none_or(|asked| context.received.saturating_duration_since(asked.asked_at) >= pause)
        }
    }

    /// Returns those of `entries` that have sent the server a heartbeat since it was asked last.
    async fn living(&mut self, entries: Vec<Arc<Entry>>, now: Instant) -> Result<Vec<Arc<Entry>>, Error> {
        let server = &self.server;
        let asking = entries.into_iter().map(|entry| async move {
            let received = server.last_heartbeat(&entry.app, &entry.details.id).await?;
            Ok::<_, Error>((entry, received))
        });
        let answers = stream::iter(asking).buffer_unordered(ASKED_AT_ONCE);
        let mut living = Vec::new();
        for (entry, received) in answers.try_collect::<Vec<_>>().await? {
            let heartbeat = Heartbeat {
                received,
                asked_at: now,
            };
            let before = self.memory.heartbeats.insert(Identity(entry.clone()), heartbeat);
            // The first answer counts, because another node may have asked before. But while a client was here, this cluster has sent its
            // heartbeats to the server.
            let was_here = !entry.details.is_elsewhere && entry.action != Action::Deleted;
            let is_newer = before.map_or(!was_here, |before| before.received != received);
            if received.is_some() && is_newer {
                living.push(entry);
            }
        }
        Ok(living)
    }

    fn context(&self, now: Instant) -> Context {
        Context::unrestricted(now, now + PAUSE_MAX)
    }
}

fn request<'a>(naming: &'a Naming, context: &'a Context, form: &'a Form<'a>) -> Request<'a> {
    Request {
        naming,
        context,
        form,
        format: Format::JSON,
        agent: "",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_model::MemberId;
    use muster_naming::testing::members;

    #[tokio::test]
    async fn the_first_node_that_serves_clients_replicates_and_the_others_do_not() {
        let view = members(&[1, 2, 3].map(MemberId), &Clock::system()).view();
        let chosen = |view: &View| {
            let seen_by = |id| View {
                local: MemberId(id),
                ..view.clone()
            };
            (1..=3).filter(|id| is_chosen(&seen_by(*id))).collect::<Vec<_>>()
        };
        assert_eq!(chosen(&view), [1]);
        let mut starting = (*view).clone();
        starting.members[0].ready = false;
        assert_eq!(chosen(&starting), [2]);
        let mut cut_off = (*view).clone();
        cut_off.quorum = false;
        assert_eq!(chosen(&cut_off), [0; 0]);
    }
}
