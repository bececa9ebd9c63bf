//! Records what the checks must know: what each node executed, and what clients requested and were told.
//!
//! The servers of the simulated nodes record each request when they execute it, so the checks do not have to guess.

use crate::names::{Key, Service};
use crate::requests::{List, Reply};
use muster_model::{ConnectionId, MemberId};
use muster_push::Target;
use std::collections::BTreeMap;

/// One start of one member.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Run {
    pub member: MemberId,
    pub number: u32,
}

/// What a node executed.
#[derive(Clone, Debug)]
pub enum Fact {
    /// A registration or a beat succeeded, and the instance is listed.
    Renewed(Key),
    /// A beat succeeded, but the instance is not listed: the node ignored the beat.
    Swallowed(Key),
    Deregistered(Key),
    Published {
        connection: ConnectionId,
        service: Service,
        keys: Vec<Key>,
    },
    /// A request or a response has arrived on this connection.
    Heard(ConnectionId),
    /// The node suspects an instance because its client does not answer.
    Unanswered,
    ConnectionEnded(ConnectionId),
    /// A client that was asked to move closes this connection. Its instance must stay listed, as after a beat.
    Moves(ConnectionId),
    /// A list was sent to this subscriber.
    Shown {
        to: Target,
        list: List,
    },
    /// A persistent write was acknowledged and read back at the same node.
    ReadBack {
        key: Key,
        wrote: Option<u64>,
        read: Option<u64>,
    },
}

/// Why a client no longer takes part in the life of its instance.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Over {
    /// It sends nothing any more, and has told no server.
    Silent,
    /// It has asked for the instance to be removed.
    Deregisters,
}

/// Why an instance must be listed: a node accepted its registration or beat, or has its connection.
#[derive(Clone, Copy, Debug)]
pub struct Claim {
    pub first_ms: u64,
    pub last_ms: u64,
    /// The connection that publishes the instance. This counts as long as the connection is open.
    pub connection: Option<ConnectionId>,
    /// When the node last heard the client.
    pub heard_ms: u64,
    /// When the last silence of [`UNANSWERED_MS`] or more began, and when the client ended it.
    pub last_silence_ms: Option<(u64, u64)>,
}

/// ADR 016: a node may suspect a connected client that has been silent for this long.
pub const UNANSWERED_MS: u64 = 10_000;

impl Claim {
    fn hear(&mut self, now_ms: u64) {
        if now_ms >= self.heard_ms + UNANSWERED_MS {
            self.last_silence_ms = Some((self.heard_ms, now_ms));
        }
        self.heard_ms = now_ms;
    }
}

/// The life of one ephemeral instance.
#[derive(Clone, Debug, Default)]
pub struct Life {
    /// When it was first listed anywhere.
    pub begun_ms: Option<u64>,
    pub over: Option<(Over, u64)>,
    /// Nodes that executed the deregistration.
    pub deregistered: BTreeMap<Run, u64>,
    /// Whether the client was told that the instance is removed.
    pub told_removed_ms: Option<u64>,
    pub claims: BTreeMap<Run, Claim>,
    /// When a node last got a reason to list the instance, or lost one.
    pub last_ms: u64,
    /// When a connection that published it last ended.
    pub released_ms: Option<u64>,
    /// Other clients publish and deregister the same address. That is not recorded.
    pub has_replicas: bool,
}

impl Life {
    pub fn lives(&self) -> bool {
        self.begun_ms.is_some() && self.over.is_none()
    }
}

/// A call of a client for one persistent instance.
#[derive(Clone, Debug)]
pub struct Operation {
    pub client: usize,
    pub at: MemberId,
    pub action: Action,
    pub called_ms: u64,
    /// `None`: not answered yet, or never.
    pub answered_ms: Option<u64>,
    pub outcome: Outcome,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Action {
    Register(u64),
    Deregister,
    Edit(u64),
    StrongRead,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// The call may take effect at any time, or never.
    Unknown,
    /// The call never takes effect.
    Refused,
    Done,
    /// An edit of an instance that does not exist.
    NotFound,
    Read(Option<u64>),
}

/// A write of the configuration that has ended.
#[derive(Clone, Debug)]
pub struct Publication {
    pub at: MemberId,
    pub called_ms: u64,
    /// `None` if the client gave up.
    pub reply: Option<Reply>,
}

/// A listener was told of a change, and has read this version.
#[derive(Clone, Copy, Debug)]
pub struct Update {
    pub client: usize,
    pub at: MemberId,
    pub version: u64,
}

/// Everything that is recorded.
#[derive(Default)]
pub struct Facts {
    pub lives: BTreeMap<Key, Life>,
    pub operations: BTreeMap<Key, Vec<Operation>>,
    /// The facts of this step, in order.
    pub fresh: Vec<(Run, Fact)>,
    /// In the order of their ends.
    pub publications: Vec<Publication>,
    pub updates: Vec<Update>,
    pub acknowledged_writes: u64,
    pub unknown_writes: u64,
    pub refused_writes: u64,
    pub strong_reads: u64,
    pub beats: u64,
    pub moves: u64,
    pub unanswered: u64,
    pub lists_shown: u64,
}

impl Facts {
    /// Records what a node executed.
    pub fn take(&mut self, run: Run, fact: Fact, now_ms: u64) {
        match &fact {
            Fact::Renewed(key) => {
                self.beats += 1;
                self.claim(run, *key, None, now_ms);
            }
            Fact::Swallowed(_) | Fact::ReadBack { .. } => {}
            Fact::Shown { .. } => self.lists_shown += 1,
            Fact::Deregistered(key) => {
                let life = self.lives.entry(*key).or_default();
                life.deregistered.insert(run, now_ms);
                life.claims.remove(&run);
            }
            Fact::Published {
                connection,
                service,
                keys,
            } => {
                for key in keys {
                    self.claim(run, *key, Some(*connection), now_ms);
                }
                for (key, life) in &mut self.lives {
                    let held = life.claims.get(&run).and_then(|claim| claim.connection);
                    if key.service == *service && held == Some(*connection) && !keys.contains(key) {
                        life.claims.remove(&run);
                        life.deregistered.insert(run, now_ms);
                    }
                }
            }
            Fact::Moves(connection) => {
                self.moves += 1;
                let is_held = |life: &Life| {
                    life.claims
                        .get(&run)
                        .is_some_and(|claim| claim.connection == Some(*connection))
                };
                if let Some((&key, _)) = self.lives.iter().find(|(_, life)| is_held(life)) {
                    self.claim(run, key, None, now_ms);
                }
            }
            Fact::Heard(connection) => {
                let claims = self.lives.values_mut().filter_map(|life| life.claims.get_mut(&run));
                for claim in claims.filter(|claim| claim.connection == Some(*connection)) {
                    claim.hear(now_ms);
                }
            }
            Fact::Unanswered => self.unanswered += 1,
            Fact::ConnectionEnded(connection) => self.release(run, *connection, now_ms),
        }
        self.fresh.push((run, fact));
    }

    fn claim(&mut self, run: Run, key: Key, connection: Option<ConnectionId>, now_ms: u64) {
        let life = self.lives.entry(key).or_default();
        life.begun_ms.get_or_insert(now_ms);
        life.last_ms = now_ms;
        let claim = life.claims.entry(run).or_insert(Claim {
            first_ms: now_ms,
            last_ms: now_ms,
            connection,
            heard_ms: now_ms,
            last_silence_ms: None,
        });
        claim.last_ms = now_ms;
        claim.heard_ms = now_ms;
        claim.connection = connection;
    }

    fn release(&mut self, run: Run, connection: ConnectionId, now_ms: u64) {
        for life in self.lives.values_mut() {
            if let Some(claim) = life.claims.get(&run)
                && claim.connection == Some(connection)
            {
                (life.last_ms, life.released_ms) = (now_ms, Some(now_ms));
                life.claims.remove(&run);
                // The client has arrived here, so the nodes that it has moved away from no longer wait for it.
                life.claims.retain(|_, claim| claim.connection.is_some());
            }
        }
    }
}
