//! The client side: one peer, with a channel for each lane.

use super::dialer::{Answer, Dialer, Failed, Link, wrong_node};
use super::limits::{RENEW_AFTER, RENEW_EVERY, RENEW_LATEST, WRONG_PEER_PAUSE, WRONG_PEER_WARN_EVERY};
use super::local::Local;
use super::proto;
use crate::{Error, Failure, FailureKind, Lane};
use muster_model::MemberId;
use muster_runtime::{Shutdown, TaskKind, Tasks};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Another member at one address.
pub(super) struct Peer {
    dialer: Arc<Dialer>,
    connections: Mutex<Connections>,
    last_failure: Mutex<Option<LastFailure>>,
}

#[derive(Default)]
struct Connections {
    /// Opened by the first call of a lane.
    channels: BTreeMap<Lane, OpenChannel>,
    /// When the channels were last dropped because they led to the wrong node, and what that node said.
    dropped: Option<(Instant, String)>,
    warned_at: Option<Instant>,
}

#[derive(Clone)]
struct OpenChannel {
    link: Link,
    at: Instant,
    /// The first call after this time starts an attempt to replace the channel.
    renew_at: Instant,
}

struct LastFailure {
    failed: Failed,
    at: Instant,
    has_answered_since: bool,
}

impl Peer {
    pub(super) fn new(local: Arc<Local>, member: MemberId, address: String) -> Arc<Self> {
        Arc::new(Self {
            dialer: Dialer::new(local, member, address),
            connections: Mutex::default(),
            last_failure: Mutex::default(),
        })
    }

    pub(super) fn address(&self) -> &str {
        &self.dialer.address
    }

    pub(super) fn last_failure(&self) -> Option<Failure> {
        self.last_failure.lock().as_ref().map(|last| Failure {
            kind: last.failed.kind,
            reason: last.failed.error.to_string(),
            age: last.at.elapsed(),
            has_answered_since: last.has_answered_since,
        })
    }

    pub(super) async fn call(self: Arc<Self>, lane: Lane, request: proto::Request, within: Duration) -> Answer {
        let outcome = self.try_call(lane, request, within).await;
        let mut last_failure = self.last_failure.lock();
        match outcome {
            Ok(answer) => {
                if let Some(last) = &mut *last_failure {
                    last.has_answered_since = true;
                }
                answer
            }
            // A call without any time says nothing about the member.
            Err(failed) if within.is_zero() => Err(failed.error),
            Err(failed) => {
                let error = failed.error.clone();
                *last_failure = Some(LastFailure {
                    failed,
                    at: Instant::now(),
                    has_answered_since: false,
                });
                Err(error)
            }
        }
    }

    async fn try_call(
        self: &Arc<Self>,
        lane: Lane,
        request: proto::Request,
        within: Duration,
    ) -> Result<Answer, Failed> {
        let opened = self.channel(lane)?;
        let outcome = self.dialer.call(&opened.link, request, within).await;
        if let Err(failed) = &outcome
            && let Error::WrongPeer(text) = &failed.error
        {
            self.drop_channels(lane, opened.at, failed.was_connecting, text);
        }
        outcome
    }

    /// Returns the channel of a lane. An old one serves until its successor stands, and its running calls finish there.
    fn channel(self: &Arc<Self>, lane: Lane) -> Result<OpenChannel, Failed> {
        let (mut connections, now) = (self.connections.lock(), Instant::now());
        if let Some(opened) = connections.channels.get_mut(&lane)
            && now < opened.at + RENEW_LATEST
        {
            if now >= opened.renew_at {
                opened.renew_at = now + RENEW_EVERY;
                let tasks = Tasks::new(Shutdown::new()).on(self.dialer.local.runtime.clone());
                let renewing = Arc::clone(self).renew(lane, opened.at);
                tasks.spawn("peer-renewal", TaskKind::Contained, renewing);
            }
            return Ok(opened.clone());
        }
        if let Some((at, text)) = &connections.dropped
            && now < *at + WRONG_PEER_PAUSE
        {
            return Err(wrong_node(text.clone()));
        }
        let opened = self.open(now)?;
        connections.channels.insert(lane, opened.clone());
        Ok(opened)
    }

    fn open(&self, now: Instant) -> Result<OpenChannel, Failed> {
        Ok(OpenChannel {
            link: self.dialer.open()?,
            at: now,
            renew_at: now + RENEW_AFTER,
        })
    }

    /// Replaces the channel that was opened at `old_at`, if the member answers on a new one.
    async fn renew(self: Arc<Self>, lane: Lane, old_at: Instant) {
        let Ok(new) = self.open(Instant::now()) else { return };
        match self.dialer.greet(&new.link, RENEW_EVERY).await {
            Ok(()) => {}
            // The old connection must not outlast the proof of membership.
            Err(failed) if failed.kind == FailureKind::Untrusted => {}
            Err(_) => return,
        }
        let mut connections = self.connections.lock();
        if let Some(old) = connections.channels.get_mut(&lane).filter(|old| old.at == old_at) {
            *old = new;
        }
    }

    /// Drops the channel of `lane` that was opened at `opened_at`, because it leads to the wrong node. The other lanes have the same address,
    /// unless the wrong node was found while connecting.
    fn drop_channels(&self, lane: Lane, opened_at: Instant, was_connecting: bool, text: &str) {
        let (mut connections, now) = (self.connections.lock(), Instant::now());
        // A late answer on a channel that is dropped already says nothing about the new ones.
        if connections.channels.get(&lane).is_none_or(|open| open.at != opened_at) {
            return;
        }
        connections.channels.retain(|other, _| was_connecting && *other != lane);
        connections.dropped = Some((now, text.to_owned()));
        if connections.warned_at.is_none_or(|at| now >= at + WRONG_PEER_WARN_EVERY) {
            connections.warned_at = Some(now);
            tracing::warn!(
                member = %self.dialer.member,
                address = self.address(),
                answer = text,
                "the address of a member leads to another node; dropping the connections and resolving it again"
            );
        }
    }
}
