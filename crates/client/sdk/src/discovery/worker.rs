//! The task of a client. It keeps a connection to one of the servers, and tells that server what the callers want.
//!
//! ```text
//! callers ──► publications, subscriptions ──► requests ──► session ──► server
//!                       ▲                                     │
//!                       └──────── answers and pushes ◄────────┘
//! ```
//!
//! Publications and subscriptions know what the server of this connection has already been told. Whatever is missing is sent:
//! after a change, after a failure, and after a reconnect. Watched configurations are read in the same way.

use super::configuration::Configuration;
use super::delta::Delta;
use super::dialer::Dialer;
use super::instance::endpoints;
use super::publications::Publish;
use super::service::Service;
use super::session::{Caller, Failure, Session};
use super::shared::{Handle, Shared};
use super::subscriptions::{Received, Subscribe};
use super::watched_configs::{Compared, Listen};
use crate::servers::Address;
use crate::service_info::ServiceInfo;
use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use muster_wire::grpc::NOTIFY_DELTA_REQUEST;
use serde::Deserialize;
use serde_json::{Value, json};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};

/// Requests that a server processes at the same time.
const CALLS_MAX: usize = 32;
/// The interval for everything that depends on time.
const TICK: Duration = Duration::from_secs(1);
/// A server that has been silent for this time is asked whether it still knows the connection. Nacos's clients do the same.
const CHECK_AFTER: Duration = Duration::from_secs(5);
/// After this many requests in a row without an answer, the server counts as failed.
const SILENT_MAX: u32 = 2;
/// A session that ends earlier counts as a failed attempt to connect.
const LASTING: Duration = Duration::from_secs(5);
/// The longest time for which the connection before stays open, while everything is registered over the new one.
const FORMER_MAX: Duration = Duration::from_secs(5);

/// Why a session is not used any longer.
enum End {
    /// Nobody uses the client.
    Unused,
    Lost(String),
    /// The client should use this server, or any other one.
    Move(Option<Address>),
}

enum CompletedCall {
    Publish(Publish, Result<(), Failure>),
    Subscribe(Subscribe, Result<Received, Failure>),
    Listen(Listen, Result<Compared, Failure>),
    Check(Result<(), Failure>),
}

/// A message of the server. Each kind has some of the members.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Message {
    #[serde(default)]
    request_id: Option<String>,
    #[serde(default)]
    service_info: Option<ServiceInfo>,
    #[serde(default)]
    delta: Option<Delta>,
    #[serde(default)]
    group: Option<String>,
    #[serde(default)]
    data_id: Option<String>,
    #[serde(default)]
    server_ip: Option<String>,
    #[serde(default)]
    server_port: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Subscribed {
    service_info: ServiceInfo,
}

pub(super) struct Worker {
    shared: Arc<Shared>,
    dialer: Dialer,
    /// When the newest session began.
    began: Instant,
    calls: FuturesUnordered<BoxFuture<'static, CompletedCall>>,
    /// The session before, until the new server knows everything, and at the latest until this time.
    former: Option<(Session, Instant)>,
    /// The number of requests in a row without an answer.
    silent: u32,
    check_at: Instant,
    is_checking: bool,
}

impl Worker {
    pub(super) fn new(shared: Arc<Shared>, handles: Weak<Handle>) -> Self {
        Self {
            dialer: Dialer::new(shared.clone(), handles),
            shared,
            began: Instant::now(),
            calls: FuturesUnordered::new(),
            former: None,
            silent: 0,
            check_at: Instant::now(),
            is_checking: false,
        }
    }

    /// Runs until nobody uses the client.
    pub(super) async fn run(mut self) {
        let Some(mut session) = self.dialer.connect().await else {
            return;
        };
        self.begin(&session);
        loop {
            let next = match self.serve(&mut session).await {
                End::Unused => return,
                End::Move(to) => {
                    let moving = async {
                        self.slow_down().await;
                        self.dialer.open_other(&session.server, to).await
                    };
                    keeping_alive(&session.caller, moving).await
                }
                End::Lost(reason) => {
                    tracing::warn!(
                        server = session.server.text,
                        reason,
                        "lost the connection to the registry"
                    );
                    self.dialer.servers.failed(&session.server, Instant::now());
                    self.shared.connection.lock().server = None;
                    self.shared.link.send_replace(None);
                    let connecting = async {
                        self.slow_down().await;
                        self.dialer.connect().await
                    };
                    let Some(next) = keeping_alive(&session.caller, connecting).await else {
                        return;
                    };
                    Some(next)
                }
            };
            // Without another server, the session is used until its end.
            if let Some(next) = next {
                self.begin(&next);
                let before = std::mem::replace(&mut session, next);
                self.former = Some((before, Instant::now() + FORMER_MAX));
            }
        }
    }

    /// Pauses if servers accept connections and end them soon after. Otherwise they would be asked again without a pause.
    async fn slow_down(&mut self) {
        if self.began.elapsed() < LASTING {
            self.dialer.note_failed_attempts(1).await;
        } else {
            self.dialer.attempts = 0;
        }
    }

    /// Begins to use a session. Its server knows nothing yet.
    fn begin(&mut self, session: &Session) {
        self.calls.clear();
        self.silent = 0;
        self.is_checking = false;
        self.began = Instant::now();
        self.check_at = self.began + CHECK_AFTER;
        self.shared.publications.lock().begin();
        self.shared.subscriptions.lock().begin();
        self.shared.configs.lock().begin();
        self.shared
            .link
            .send_replace(Some((session.caller.clone(), session.server.clone())));
        let mut connection = self.shared.connection.lock();
        connection.server = Some(session.server.clone());
        connection.local_ip.clone_from(&session.caller.local_ip);
    }

    async fn serve(&mut self, session: &mut Session) -> End {
        let mut ticks = interval(TICK);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            self.send(session);
            let end = tokio::select! {
                message = session.next() => match message {
                    Ok((kind, body)) => self.hear(session, &kind, &body),
                    Err(reason) => Some(End::Lost(reason)),
                },
                Some(answer) = self.calls.next() => self.settle(answer),
                () = self.shared.wake.notified() => self.dialer.is_unused().then_some(End::Unused),
                _ = ticks.tick() => self.look_after(session),
            };
            if let Some(end) = end {
                return end;
            }
        }
    }

    /// Sends what the server does not know yet.
    fn send(&mut self, session: &Session) {
        let now = Instant::now();
        while self.calls.len() < CALLS_MAX {
            let (shared, caller) = (self.shared.clone(), session.caller.clone());
            let (server, id) = (session.server.clone(), session.id);
            let publish = self.shared.publications.lock().next(now);
            if let Some(request) = publish {
                self.calls.push(Box::pin(async move {
                    let (kind, body) = publish_message(&request, &shared.client.namespace, &caller.local_ip);
                    let answer = shared.call(&caller, &server, kind, &body).await;
                    CompletedCall::Publish(request, answer.map(drop))
                }));
                continue;
            }
            let subscribe = self.shared.subscriptions.lock().next(now);
            if let Some(request) = subscribe {
                self.calls.push(Box::pin(async move {
                    let body = subscribe_message(&request, &shared.client.namespace);
                    let answer = shared.call(&caller, &server, "SubscribeServiceRequest", &body).await;
                    let received = answer.and_then(|json| {
                        let answer: Result<Subscribed, _> = serde_json::from_slice(&json);
                        let answer = answer.map_err(|error| Failure::Busy(format!("unexpected answer: {error}")))?;
                        Ok(received(answer.service_info, id))
                    });
                    CompletedCall::Subscribe(request, received)
                }));
                continue;
            }
            let listen = self.shared.configs.lock().next(now);
            let Some(request) = listen else { break };
            self.calls.push(Box::pin(async move {
                let configuration = Configuration {
                    shared: &shared,
                    caller: &caller,
                    server: &server,
                    name: &request.name,
                };
                let compared = match configuration.listen(request.listens, &request.md5).await {
                    Ok(true) if request.listens => configuration.read().await.map(Compared::Changed),
                    answer => answer.map(|_| Compared::Equal),
                };
                CompletedCall::Listen(request, compared)
            }));
        }
        if self.calls.is_empty() {
            self.former = None;
        }
    }

    /// Notes an answer.
    fn settle(&mut self, answer: CompletedCall) -> Option<End> {
        let now = Instant::now();
        let failure = match &answer {
            CompletedCall::Publish(_, answer) | CompletedCall::Check(answer) => answer.as_ref().err(),
            CompletedCall::Subscribe(_, answer) => answer.as_ref().err(),
            CompletedCall::Listen(_, answer) => answer.as_ref().err(),
        };
        let failure = failure.cloned();
        let is_check = matches!(answer, CompletedCall::Check(_));
        let is_optional = matches!(answer, CompletedCall::Listen(..));
        match answer {
            CompletedCall::Publish(request, answer) => {
                if let Err(failure) = &answer {
                    tracing::warn!(service = %request.service, ?failure, "cannot register");
                }
                self.shared.publications.lock().settle(request, answer, now);
            }
            CompletedCall::Subscribe(request, answer) => {
                if let Err(failure) = &answer {
                    tracing::warn!(service = %request.service, ?failure, "cannot subscribe");
                }
                self.shared.subscriptions.lock().settle(request, answer, now);
            }
            CompletedCall::Listen(request, answer) => {
                if let Err(failure) = &answer {
                    tracing::warn!(configuration = %request.name, ?failure, "cannot read the configuration");
                }
                self.shared.configs.lock().settle(request, answer, now);
            }
            CompletedCall::Check(_) => self.is_checking = false,
        }
        if let Some(Failure::NoAnswer(reason) | Failure::Busy(reason) | Failure::Unregistered(reason)) = &failure {
            self.shared.connection.lock().trouble.clone_from(reason);
        }
        match failure {
            Some(Failure::Unregistered(reason)) => return Some(End::Lost(reason)),
            // Registrations must not suffer from a configuration that cannot be read. The check finds out whether the server has
            // failed.
            Some(Failure::NoAnswer(_)) if is_optional => self.check_at = now,
            Some(Failure::NoAnswer(reason)) => {
                self.silent += 1;
                self.check_at = now;
                return (self.silent >= SILENT_MAX).then_some(End::Lost(reason));
            }
            // The server is not ready, or wants its clients to move.
            Some(Failure::Busy(_)) if is_check => {
                self.heard(now);
                return Some(End::Move(None));
            }
            _ => self.heard(now),
        }
        None
    }

    fn heard(&mut self, now: Instant) {
        self.silent = 0;
        self.check_at = now + CHECK_AFTER;
    }

    /// Processes a message of the server. It is answered after that, because the answer says that the client uses the list.
    fn hear(&mut self, session: &Session, kind: &str, body: &[u8]) -> Option<End> {
        let now = Instant::now();
        self.heard(now);
        let message: Message = match serde_json::from_slice(body) {
            Ok(message) => message,
            Err(error) => {
                tracing::warn!(kind, %error, "cannot read a message of the registry");
                return None;
            }
        };
        let mut end = None;
        match kind {
            "NotifySubscriberRequest" => {
                if let Some(info) = message.service_info {
                    let service = service_of(&info);
                    let received = received(info, session.id);
                    let mut subscriptions = self.shared.subscriptions.lock();
                    subscriptions.receive(&service, received, false, now);
                }
            }
            NOTIFY_DELTA_REQUEST => {
                let apply = |delta| self.shared.subscriptions.lock().receive_delta(delta, session.id, now);
                if !message.delta.is_some_and(apply) {
                    tracing::debug!("a delta does not fit the list; the registry sends the whole list");
                    session.refuse(kind, &message.request_id.unwrap_or_default());
                    return None;
                }
            }
            "ConnectResetRequest" => {
                let port = message.server_port.and_then(|port| port.parse().ok());
                let named = message.server_ip.and_then(|host| self.dialer.servers.find(&host, port));
                end = Some(End::Move(named));
            }
            "ConfigChangeNotifyRequest" => {
                if let (Some(group), Some(id)) = (message.group, message.data_id) {
                    self.shared.configs.lock().changed(Service::new(id).in_group(group));
                }
            }
            "ClientDetectionRequest" => {}
            // The others expect no answer, or are for features that this client does not use.
            _ => return None,
        }
        session.answer(kind, &message.request_id.unwrap_or_default());
        end
    }

    /// Does what depends on time.
    fn look_after(&mut self, session: &Session) -> Option<End> {
        let now = Instant::now();
        if self.dialer.is_unused() {
            return Some(End::Unused);
        }
        self.shared.subscriptions.lock().prune(now);
        self.shared.configs.lock().prune();
        if self.former.as_ref().is_some_and(|(_, until)| *until <= now) {
            self.former = None;
        }
        if now >= self.check_at && !self.is_checking {
            self.is_checking = true;
            let caller = session.caller.clone();
            self.calls
                .push(Box::pin(async move { CompletedCall::Check(caller.check().await) }));
        }
        self.dialer.learn_addresses();
        let should_leave = self.dialer.servers.should_leave(&session.server, now);
        should_leave.then_some(End::Move(None))
    }
}

/// Shows the server of a session that the client is alive until `connecting` ends. The session does not answer the server meanwhile, but it
/// keeps the instances listed, also at a server that is not ready.
async fn keeping_alive<T>(caller: &Caller, connecting: impl Future<Output = T>) -> T {
    let checking = async {
        loop {
            sleep(CHECK_AFTER).await;
            // Whatever the answer is, the client wants another session.
            let _ = caller.check().await;
        }
    };
    tokio::select! {
        connected = connecting => connected,
        never = checking => never,
    }
}

fn service_of(info: &ServiceInfo) -> Service {
    match &info.group_name {
        Some(group) if !info.name.contains("@@") => Service::new(&info.name).in_group(group),
        _ => Service::from(info.name.as_str()),
    }
}

fn received(info: ServiceInfo, session: u64) -> Received {
    Received {
        stamp_ms: info.last_ref_time,
        list: endpoints(info.hosts),
        session,
    }
}

fn naming_message(service: &Service, namespace: &str) -> Value {
    json!({
        "headers": {},
        "module": "naming",
        "namespace": namespace,
        "serviceName": service.name(),
        "groupName": service.group(),
    })
}

/// Returns type and JSON of the request. One instance, and the end of all, have a request of their own, which every version of
/// Nacos knows.
fn publish_message(request: &Publish, namespace: &str, local_ip: &str) -> (&'static str, Value) {
    let mut message = naming_message(&request.service, namespace);
    let (kind, what) = match request.instances.as_slice() {
        [] => {
            // Nacos's servers log the address and do not need it.
            message["instance"] = json!(request.before.first().map(|instance| instance.info(local_ip)));
            ("InstanceRequest", "deregisterInstance")
        }
        [instance] => {
            message["instance"] = json!(instance.info(local_ip));
            ("InstanceRequest", "registerInstance")
        }
        instances => {
            let infos = instances.iter().map(|instance| instance.info(local_ip));
            message["instances"] = infos.map(|info| json!(info)).collect();
            ("BatchInstanceRequest", "batchRegisterInstance")
        }
    };
    message["type"] = what.into();
    (kind, message)
}

fn subscribe_message(request: &Subscribe, namespace: &str) -> Value {
    let mut message = naming_message(&request.service, namespace);
    message["subscribe"] = request.begins.into();
    // Lists have the instances of all clusters.
    message["clusters"] = "".into();
    message
}
