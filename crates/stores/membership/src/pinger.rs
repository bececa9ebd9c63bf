//! Sends pings, answers pings and publishes the view.

use crate::config::Config;
use crate::failure_detector::FailureDetector;
use crate::metrics;
use crate::ping::{PING, Ping};
use crate::report::{Refusal, Reporter};
use crate::view::{MemberView, View};
use muster_model::{Member, MemberId};
use muster_runtime::{CLOCK_ERROR_MS_MAX, HybridClock, TaskKind, Tasks};
use muster_transport::{Affiliation, Error, HandlerError, RpcError, Transport};
use parking_lot::Mutex;
use std::collections::{HashMap, HashSet, VecDeque};
use std::future::ready;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use tokio::sync::{Notify, watch};

/// Interval between two warnings about the clock of the same member.
const SKEW_WARN_EVERY: Duration = Duration::from_secs(60);
/// Number of epochs that are remembered.
const EPOCHS_MAX: usize = 16;

pub(crate) struct Pinger {
    pub(crate) config: Config,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) hybrid: HybridClock,
    /// Locked for a few lines at a time, never across an await.
    pub(crate) detector: Mutex<FailureDetector>,
    pub(crate) view: watch::Sender<Arc<View>>,
    /// See [`Membership::epochs`](crate::Membership::epochs).
    pub(crate) epochs: Mutex<VecDeque<Arc<View>>>,
    /// Starts the next round of pings at once: the list of members or the readiness of this node has changed.
    pub(crate) ping_now: Notify,
    /// The members that have got a ping since the last round because they have called.
    pub(crate) called_back: Mutex<HashSet<MemberId>>,
    pub(crate) tasks: Tasks,
    pub(crate) skew_warned: Mutex<HashMap<MemberId, Instant>>,
    /// Set after the stores have started: the report describes them, and they need the membership to start.
    pub(crate) reporter: OnceLock<Reporter>,
}

impl Pinger {
    pub(crate) fn start(self: &Arc<Self>) {
        let serving = self.clone();
        PING.serve(&*self.transport, move |from, ping| ready(serving.answer(from, &ping)));

        self.tasks
            .spawn_until_shutdown("membership-ping", TaskKind::Critical, self.clone().run());
    }

    async fn run(self: Arc<Self>) {
        let mut interval = self.hybrid.clock().ticks(self.config.ping_every);
        loop {
            tokio::select! {
                _ = interval.tick() => {}
                () = self.ping_now.notified() => {}
            }
            self.publish_view();
            let peers: Vec<_> = self.detector.lock().peers().map(|member| member.id).collect();
            self.transport.gate().keep_releases_of(&peers);
            self.called_back.lock().clear();
            peers.into_iter().for_each(|peer| self.spawn_ping(peer));
        }
    }

    fn spawn_ping(self: &Arc<Self>, peer: MemberId) {
        let pinger = self.clone();
        self.tasks
            .spawn("membership-ping-one", TaskKind::Contained, async move {
                pinger.ping(peer).await
            });
    }

    async fn ping(&self, peer: MemberId) {
        let sent = self.hybrid.clock().now();
        let (own, within) = (self.own_ping(), self.config.ping_timeout());
        let affiliation = self.transport.gate().affiliation();
        let answer = PING.call(&*self.transport, peer, &own, within).await;
        // The member may come back with another binary. A ping that is only lost says nothing.
        if let Err(RpcError::Transport(Error::Unreachable { .. } | Error::NotReady(_))) = answer {
            self.transport.gate().note_release(peer, None);
        }
        let checked = |ping| {
            self.check_release(peer, &ping)
                .map(|()| ping)
                .map_err(RpcError::Transport)
        };
        match answer.and_then(checked) {
            Ok(ping) => {
                let now = self.hybrid.clock().now();
                let skew_ms = self.observe_clock(peer, &ping, now - sent).unwrap_or(0);
                self.detector.lock().record_answer(peer, &ping, skew_ms, now);
                self.publish_view();
            }
            Err(error) => {
                if let Some(refusal) = refusal_of(&error, affiliation) {
                    let now = self.hybrid.clock().now();
                    self.detector.lock().record_refusal(peer, refusal, now);
                }
                let error = error.to_string();
                metrics::PINGS_FAILED.inc();
                tracing::debug!(member = %peer, error, "ping failed");
                self.detector.lock().record_failure(peer, error);
            }
        }
    }

    fn answer(self: &Arc<Self>, from: MemberId, ping: &Ping) -> Result<Ping, HandlerError> {
        // Checked before the clock observes the ping: only members may move the clock.
        if !self.detector.lock().peers().any(|member| member.id == from) {
            // The caller may stop serving for this answer.
            if !self.detector.lock().knows_members() {
                return Err(HandlerError::NotReady);
            }
            return Err(HandlerError::Failed(format!("{from} is not a member here")));
        }
        // Any other failure would tell the caller that it was removed.
        self.check_release(from, ping).map_err(|_| HandlerError::NotReady)?;
        // This ping can be late by any time, even if its sender has stopped waiting. So it does not show how far the clock of the
        // sender is behind. Its answers show that, because their delay is known.
        let delay_max = Duration::from_millis(CLOCK_ERROR_MS_MAX);
        let skew_ms = self.observe_clock(from, ping, delay_max);
        let now = self.hybrid.clock().now();

        self.detector.lock().record_call(from, ping, skew_ms, now);
        self.publish_view();
        // After a restart, one of the two can count as dead only because this node has not pinged the member yet. It gets only one ping in
        // a round: otherwise members that answer too slowly would ping each other without a pause, and become slower still.
        let lacks_ping = !self.is_alive(from) || !ping.has_heard(self.transport.local());
        if lacks_ping && self.called_back.lock().insert(from) {
            self.spawn_ping(from);
        }
        Ok(self.own_ping())
    }

    /// Refuses the ping of a member whose release is too old, and lets the gate refuse its other calls. So each counts the other as dead.
    fn check_release(&self, member: MemberId, ping: &Ping) -> Result<(), Error> {
        let gate = self.transport.gate();
        let is_news = ping
            .release()
            .is_some_and(|release| gate.note_release(member, Some(release)));
        let Some(reason) = gate.refusal_of_release(member) else {
            return Ok(());
        };
        if is_news {
            tracing::error!(member = member.0, "{reason}");
        }
        Err(Error::Forbidden { member, reason })
    }

    fn is_alive(&self, id: MemberId) -> bool {
        self.view.borrow().is_living_peer(id)
    }

    pub(crate) fn clock_error_ms(&self) -> Option<i64> {
        self.detector.lock().clock_error_ms(self.hybrid.clock().now())
    }

    fn own_ping(&self) -> Ping {
        // Before the lock, because the reporter asks for the state of the members.
        let report = self.reporter.get().map(|reporter| reporter());
        let now = self.hybrid.clock().now();
        let detector = self.detector.lock();
        Ping {
            heard: detector.heard(now),
            ready: detector.is_ready(),
            stamp: self.hybrid.tick().0,
            wall_ms: self.hybrid.clock().wall_ms(),
            report,
            behind: detector.is_behind(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
        }
    }

    /// Observes the sender's hybrid time. Returns the sender's wall clock minus this node's, in milliseconds.
    ///
    /// A ping that took long contains an old time. Returns `None` if a delay of up to `delay_max` can explain the difference.
    fn observe_clock(&self, from: MemberId, ping: &Ping, delay_max: Duration) -> Option<i64> {
        // First, because the hybrid clock ignores the stamp while the trusted time is wrong.
        self.hybrid.clock().compare(ping.wall_ms);
        self.hybrid.observe(ping.stamp());
        let skew_ms = ping.wall_ms as i64 - self.hybrid.clock().wall_ms() as i64;
        if skew_ms <= 0 && skew_ms.unsigned_abs() <= delay_max.as_millis() as u64 {
            return None;
        }
        if skew_ms.unsigned_abs() > self.config.skew_warn_ms {
            let now = self.hybrid.clock().now();
            let mut warned = self.skew_warned.lock();
            let due = warned
                .get(&from)
                .is_none_or(|at| now.saturating_duration_since(*at) >= SKEW_WARN_EVERY);
            if due {
                warned.insert(from, now);
                tracing::warn!(member = %from, skew_ms, "the wall clocks of two members differ: check that NTP runs on both");
            }
        }
        Some(skew_ms)
    }

    /// Computes the view and publishes it. Watchers are notified only if members, life or readiness have changed.
    pub(crate) fn publish_view(&self) {
        let now = self.hybrid.clock().now();
        // The lock is held until the view is published, so that an older view never replaces a newer one.
        let mut detector = self.detector.lock();
        let view = detector.view(now);
        let alive = view.members.iter().filter(|seen| seen.alive);
        metrics::MEMBERS.set(view.members.len() as i64);
        metrics::MEMBERS_ALIVE.set(alive.count() as i64);
        metrics::QUORUM.set(view.quorum.into());
        metrics::EPOCH.set(view.epoch as i64);
        // A member that is dead because of its clock counts, too.
        let with_clock = |seen: &&MemberView| seen.alive || seen.skew_ms.unsigned_abs() > CLOCK_ERROR_MS_MAX;
        let skews_ms = view.members.iter().filter(with_clock).map(|seen| seen.skew_ms.abs());
        metrics::SKEW_MAX_MS.set(skews_ms.max().unwrap_or(0));
        self.view.send_if_modified(|published| {
            let changed = !view.equals_except_last_seen(published);
            log_changes(published, &view);
            *published = Arc::new(view);
            self.remember_epoch(published);
            changed
        });
    }

    fn remember_epoch(&self, view: &Arc<View>) {
        let mut epochs = self.epochs.lock();
        if epochs.back().is_some_and(|last| last.epoch == view.epoch) {
            return;
        }
        if epochs.len() == EPOCHS_MAX {
            epochs.pop_front();
        }
        epochs.push_back(view.clone());
    }

    pub(crate) fn set_members(&self, members: Vec<Member>) {
        self.detector.lock().set_members(members, self.hybrid.clock().now());
        self.update_transport();
        self.publish_view();
        self.ping_now.notify_one();
    }

    /// Passes the members' addresses to the transport.
    pub(crate) fn update_transport(&self) {
        let peers = {
            let detector = self.detector.lock();
            let address = |member: &Member| (member.id, member.peer_address.clone());
            detector.peers().map(address).collect()
        };
        self.transport.set_peers(peers);
    }

    pub(crate) fn set_ready(&self, ready: bool) {
        self.detector.lock().set_ready(ready);
        self.publish_view();
        self.ping_now.notify_one();
    }
}

/// Returns the refusal that the `error` of a ping shows. `own` is the affiliation with which the ping was sent.
fn refusal_of(error: &RpcError, own: Affiliation) -> Option<Refusal> {
    match error {
        RpcError::Transport(Error::WrongPeer(reason) | Error::Forbidden { reason, .. }) => {
            Some(Refusal::Mismatch { reason: reason.clone() })
        }
        // The gate fails the pings of a node that has not been admitted yet. Beyond it, a valid ping fails only in `Pinger::answer`.
        RpcError::Transport(Error::Failed { .. }) if own != Affiliation::Pending => Some(Refusal::NotAMember),
        _ => None,
    }
}

/// Logs each member once when it is lost, and when it is back.
fn log_changes(before: &View, now: &View) {
    for seen in &now.members {
        let id = seen.member.id;
        match (before.is_living_peer(id), now.is_living_peer(id)) {
            (true, false) => tracing::warn!(member = id.0, quorum = now.quorum, "member lost"),
            (false, true) => tracing::info!(member = id.0, quorum = now.quorum, "member is alive"),
            _ => {}
        }
    }
}
