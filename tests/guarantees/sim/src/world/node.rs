//! A node: its disk, its clock, and while it runs a runtime with all its parts.

use super::assembly::{self, Parts};
use super::timing::Timing;
use crate::facts::Run;
use crate::listeners::{Listeners, WRITE_WITHIN};
use crate::network::{End, Wire};
use crate::requests::{Request, RequestId};
use bytes::Bytes;
use muster_consensus::{Level, Role};
use muster_model::{Member, MemberId};
use muster_persistent::Transaction;
use muster_push::Target;
use muster_runtime::Clock;
use muster_storage::testing::{FaultyDisk, KeyFile};
use muster_transport::{Handler, HandlerError, Route};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};

/// The wall time at the beginning of the world: a day in 2026.
pub const WALL_START_MS: u64 = 1_790_000_000_000;

/// A member, which runs or does not.
pub struct Node {
    pub member: Member,
    pub disk: FaultyDisk,
    /// It keeps the old keys, because a disk can go back in time.
    keys: KeyFile,
    founders: Vec<Member>,
    timing: Timing,
    seed: u64,
    runs: u32,
    pub running: Option<Running>,
    pub skew_ms: i64,
    /// The feature level of the program that it starts.
    pub level: Level,
    /// Since when it is paused.
    pub paused_ms: Option<u64>,
    /// When it last started, stopped, was paused or continued.
    pub changed_ms: u64,
    /// Whether it belongs to the group, according to the world.
    pub belongs: bool,
}

/// One run of a node.
pub struct Running {
    runtime: Runtime,
    pub run: Run,
    pub end: Arc<End>,
    pub listeners: Arc<Listeners>,
    clock: Clock,
    started: Arc<OnceLock<Result<Parts, String>>>,
    pub started_ms: u64,
    /// When it first answered clients.
    pub opened_ms: Option<u64>,
}

/// The replicated state of a node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct State {
    pub index: u64,
    /// Computed from what the node shows. It does not rely on the hash that members compare.
    pub hash: u64,
}

impl Node {
    pub fn new(member: Member, founders: Vec<Member>, timing: Timing, seed: u64) -> Self {
        Self {
            disk: FaultyDisk::new(seed),
            keys: KeyFile::new(seed),
            belongs: founders.contains(&member),
            member,
            founders,
            timing,
            seed,
            runs: 0,
            running: None,
            skew_ms: 0,
            level: Level::NEWEST,
            paused_ms: None,
            changed_ms: 0,
        }
    }

    pub fn id(&self) -> MemberId {
        self.member.id
    }

    pub fn is_up(&self) -> bool {
        self.running.is_some()
    }

    /// Returns the run if the process runs and is not paused.
    pub fn moves(&self) -> Option<&Running> {
        self.running.as_ref().filter(|_| self.paused_ms.is_none())
    }

    /// Returns the run if the process runs, is not paused, and answers clients.
    pub fn serves(&self) -> Option<&Running> {
        self.moves().filter(|running| running.listeners.serves())
    }

    /// Whether the process runs, is not paused, and regards itself as the leader.
    pub fn leads(&self) -> bool {
        let parts = self.moves().and_then(Running::parts);
        parts.is_some_and(|parts| parts.core.consensus.status().role == Role::Leader)
    }

    /// Whether the process runs and says that it is ready. It may stand still.
    pub fn is_ready(&self) -> bool {
        self.running.as_ref().is_some_and(|running| running.listeners.serves())
    }

    /// Starts the process again with the data on its disk.
    pub fn start(&mut self, wire: &Wire, now_ms: u64) {
        assert!(self.running.is_none(), "one run at a time");
        self.runs += 1;
        let run = Run {
            member: self.id(),
            number: self.runs,
        };
        let runtime = Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .build()
            .expect("a runtime without I/O needs nothing");
        let clock = {
            let _context = runtime.enter();
            Clock::manual(WALL_START_MS + now_ms)
        };
        clock.set_skew_ms(self.skew_ms);
        let end = End::new(self.id(), wire.clone());
        let listeners = Listeners::new(run, wire.clone(), clock.clone());
        let started: Arc<OnceLock<Result<Parts, String>>> = Arc::default();
        let joining = assembly::start(assembly::Given {
            member: self.member.clone(),
            founders: self.founders.clone(),
            level: self.level,
            timing: self.timing,
            disk: self.disk.mount(),
            keys: self.keys.edit(),
            clock: clock.clone(),
            transport: end.clone(),
            listeners: listeners.clone(),
        });
        let outcome = started.clone();
        runtime.spawn(async move {
            let parts = joining.await.map_err(|error| format!("{error:#}"));
            assert!(outcome.set(parts).is_ok(), "a run starts once");
        });
        self.changed_ms = now_ms;
        self.running = Some(Running {
            runtime,
            run,
            end,
            listeners,
            clock,
            started,
            started_ms: now_ms,
            opened_ms: None,
        });
    }

    /// Kills the process. Its disk contains what the kernel has.
    pub fn kill(&mut self, now_ms: u64) {
        self.running = None;
        self.paused_ms = None;
        self.changed_ms = now_ms;
        self.disk.kill_process();
    }

    /// Cuts the power of the machine. Unsynced data survives or not.
    pub fn lose_power(&mut self, now_ms: u64) {
        self.kill(now_ms);
        self.disk.lose_power();
    }

    /// Erases its disk.
    pub fn wipe(&mut self) {
        self.disk = FaultyDisk::new(self.seed ^ u64::from(self.runs));
    }

    pub fn set_skew_ms(&mut self, skew_ms: i64) {
        self.skew_ms = skew_ms;
        if let Some(running) = &self.running {
            running.clock.set_skew_ms(skew_ms);
        }
    }
}

impl Running {
    /// Lets time pass on this node.
    pub fn step(&self, ms: u64) {
        self.runtime
            .block_on(async { tokio::time::sleep(Duration::from_millis(ms)).await });
    }

    /// Lets the time of a pause pass at once.
    pub fn catch_up(&self, stood_still_ms: u64) {
        self.runtime
            .block_on(async { tokio::time::advance(Duration::from_millis(stood_still_ms)).await });
    }

    /// Returns the parts, when they exist.
    pub fn parts(&self) -> Option<&Parts> {
        self.started.get().and_then(|started| started.as_ref().ok())
    }

    pub fn state(&self) -> Option<State> {
        let core = &self.parts()?.core;
        let index = core.machine.applied()?.position.index;
        let mut services = core.persistent.services();
        services.sort_by(|a, b| a.0.cmp(&b.0));
        let mut hasher = DefaultHasher::new();
        for (key, service) in &services {
            let instances: Vec<_> = service.instances.values().collect();
            format!("{key} {:?} {instances:?}", service.settings).hash(&mut hasher);
        }
        core.persistent.saved().summary().records.hash(&mut hasher);
        let hash = hasher.finish();
        Some(State { index, hash })
    }

    /// Does what the process does before it restarts itself. Returns `false` if the node has not asked for that.
    pub fn prepare_reload(&self) -> bool {
        let Some(consensus) = self
            .parts()
            .map(|parts| &parts.core.consensus)
            .filter(|it| it.reloads())
        else {
            return false;
        };
        self.runtime.block_on(consensus.prepare_reload()).is_ok()
    }

    /// Lets an operator finish an upgrade at this node, and then write a record.
    pub fn finish_upgrade(&self) {
        let Some(persistent) = self.parts().map(|parts| parts.core.persistent.clone()) else {
            return;
        };
        let (key, deadline) = (format!("sim/{}", self.clock.wall_ms()), self.clock.now() + WRITE_WITHIN);
        self.runtime.spawn(async move {
            // It is refused while a member runs the previous release.
            let _ = persistent.finish_upgrade(deadline).await;
            let _ = persistent
                .transact(Transaction::put_if(key, None, Bytes::new()), deadline)
                .await;
        });
    }

    /// Returns why the node did not start, or cannot continue. Then the process ends.
    pub fn failure(&self) -> Option<String> {
        match self.started.get()? {
            Err(error) => Some(error.clone()),
            Ok(parts) => parts.failure(),
        }
    }

    /// Delivers a call. `answer` sends what the handler returns.
    pub fn serve_call(
        &self,
        from: MemberId,
        route: Route,
        body: Bytes,
        answer: impl FnOnce(Result<Bytes, HandlerError>) + Send + 'static,
    ) {
        let handler: Option<Arc<dyn Handler>> = self.end.handler(route);
        self.runtime.spawn(async move {
            let result = match handler {
                Some(handler) => handler.handle(from, body).await,
                None => Err(HandlerError::NotReady),
            };
            answer(result);
        });
    }

    /// Delivers the request of a client.
    pub fn serve_request(&self, id: RequestId, request: Request) {
        let (listeners, clock) = (self.listeners.clone(), self.clock.clone());
        self.runtime.spawn(listeners.handle(id, request, clock));
    }

    /// Delivers the acknowledgement of a push.
    pub fn serve_ack(&self, token: u64, target: Target) {
        match target {
            Target::Udp(from) | Target::UdpById { named: from, .. } => {
                self.within(|parts| parts.core.push.acked(token, from));
            }
            Target::Connection { id, .. } => {
                self.within(|parts| parts.core.push.acked_by(token, id));
                self.serve_request(RequestId(0), Request::Alive(id));
            }
        }
    }

    /// Calls a part of the node from outside, in the time of the node.
    pub fn within<T>(&self, call: impl FnOnce(&Parts) -> T) -> Option<T> {
        let parts = self.parts()?;
        let _context = self.runtime.enter();
        Some(call(parts))
    }
}
