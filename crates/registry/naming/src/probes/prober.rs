//! The task that runs the probes.

use super::hosts::Hosts;
use super::pace::{FailedProbe, Limits, ProbeError, ProbeOutcome};
use super::probe::{HttpProbe, Probe};
use super::report::Report;
use super::schedule::{Schedule, TargetId, Verdict};
use crate::metrics;
use crate::read_model::ReadModel;
use crate::switches::SwitchCache;
use muster_membership::{Membership, Responsibility};
use muster_model::{ClientId, HealthChecker, Instance, InstanceEdit, InstanceKey, ServiceKey, ServiceSettings};
use muster_persistent::{Persistent, PersistentService};
use muster_resolver::Resolver;
use muster_runtime::{TaskKind, Tasks};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

/// Probes the persistent instances that this member is responsible for.
pub(crate) struct Prober {
    pub(crate) model: Arc<ReadModel>,
    pub(crate) persistent: Persistent,
    pub(crate) membership: Membership,
    pub(crate) switches: Arc<SwitchCache>,
    pub(crate) limits: Limits,
}

/// Number of questions that wait for the prober. Further callers wait until there is room.
const QUESTIONS_MAX: usize = 64;

/// Number of services that are read, and of probes that are started, before requests get their turn.
const STEPS_PER_TURN: usize = 32;

/// Asks the running prober.
pub(crate) struct ProberHandle(mpsc::Sender<FailureQuery>);

/// Asks for the last failed probe of an instance.
struct FailureQuery {
    service: ServiceKey,
    instance: InstanceKey,
    answer: oneshot::Sender<Option<FailedProbe>>,
}

impl ProberHandle {
    /// Returns the last failed probe of an instance, if this member probes it.
    pub(crate) async fn failed(&self, service: &ServiceKey, instance: &InstanceKey) -> Option<FailedProbe> {
        let (answer, answered) = oneshot::channel();
        let query = FailureQuery {
            service: service.clone(),
            instance: instance.clone(),
            answer,
        };
        // Both fail only if the node is stopping.
        self.0.send(query).await.ok()?;
        answered.await.ok()?
    }
}

/// What a task of the prober has finished.
enum TaskResult {
    Probed(TargetId, ProbeOutcome, Option<ProbeError>),
    /// A health change was written, or could not be written.
    Flipped(TargetId),
}

/// The state of the running prober.
struct ProberState {
    prober: Prober,
    hosts: Arc<Hosts>,
    tasks: Tasks,
    /// Whether health checks are on. Otherwise `schedule` and `services` are empty.
    enabled: bool,
    schedule: Schedule,
    /// The services as they are in `schedule`.
    services: HashMap<ServiceKey, Arc<PersistentService>>,
    probing: usize,
    flipping: usize,
    done: mpsc::Sender<TaskResult>,
}

impl Prober {
    pub(crate) fn start(self, tasks: &Tasks) -> ProberHandle {
        let (ask, mut questions) = mpsc::channel(QUESTIONS_MAX);
        let probes_max = self.model.config().probes_max.max(1);
        // Enough for the messages of all tasks, so that none has to wait.
        let (done, mut messages) = mpsc::channel(probes_max + self.limits.flips_max);
        let mut reads = self.model.hybrid.clock().ticks(self.limits.read_every);
        let mut running = ProberState {
            enabled: false,
            schedule: Schedule::new(self.limits),
            services: HashMap::new(),
            hosts: Hosts::new(self.model.config().probe_targets.clone(), Resolver::for_instances()),
            prober: self,
            tasks: tasks.clone(),
            probing: 0,
            flipping: 0,
            done,
        };
        tasks.spawn_until_shutdown("naming-prober", TaskKind::Critical, async move {
            loop {
                let has_room = running.probing < probes_max;
                let due = running.schedule.next_due().filter(|_| has_room);
                tokio::select! {
                    _ = reads.tick() => running.read_changes().await,
                    Some(done) = messages.recv() => running.finish(done),
                    Some(query) = questions.recv() => running.answer(query),
                    () = sleep_until(due), if due.is_some() => {
                        running.start_probes(probes_max);
                        tokio::task::yield_now().await;
                    }
                }
            }
        });
        ProberHandle(ask)
    }
}

async fn sleep_until(due: Option<std::time::Instant>) {
    if let Some(due) = due {
        tokio::time::sleep_until(due.into()).await;
    }
}

impl ProberState {
    /// Updates the schedule with the services that have changed. The cost depends on the number of changes and not on the size
    /// of the services.
    async fn read_changes(&mut self) {
        let enabled = self.prober.switches.current().health_check;
        let changes = &self.prober.model.feeds.persistent_changes;
        if enabled != self.enabled {
            self.enabled = enabled;
            self.schedule.clear();
            self.services = HashMap::new();
            changes.collect(enabled);
            if enabled {
                // After `collect`, so that no change is missed.
                for (service, _) in self.prober.persistent.services() {
                    self.read_service(&service);
                }
            }
        }
        for (count, service) in (1_usize..).zip(self.prober.model.feeds.persistent_changes.take()) {
            self.read_service(&service);
            if count.is_multiple_of(STEPS_PER_TURN) {
                tokio::task::yield_now().await;
            }
        }
        self.schedule.detect_import(self.prober.model.hybrid.clock().now());
        metrics::PROBE_TARGETS.set(self.schedule.len() as i64);
    }

    fn read_service(&mut self, key: &ServiceKey) {
        let now = self.prober.model.hybrid.clock().now();
        let mut random = |max: Duration| max.mul_f64(rand::random::<f64>());
        let before = self.services.remove(key).unwrap_or_default();
        let after = self.prober.persistent.service(key);
        let current = after.clone().unwrap_or_default();
        for instance in before.instances.except(&current.instances) {
            if !current.instances.contains_key(&instance.key) {
                self.schedule.set(key, &instance.key, None, now, &mut random);
            }
        }
        let mut set = |instance: &Arc<Instance>| {
            let probe = probe_for(&current.settings, instance);
            self.schedule.set(key, &instance.key, probe, now, &mut random);
        };
        if before.settings == current.settings {
            current.instances.except(&before.instances).for_each(&mut set);
        } else {
            current.instances.values().for_each(&mut set);
        }
        if let Some(after) = after {
            self.services.insert(key.clone(), after);
        }
    }

    /// Starts some of the probes that are due, if they may run.
    fn start_probes(&mut self, probes_max: usize) {
        let clock = self.prober.model.hybrid.clock().clone();
        let now = clock.now();
        let view = self.prober.membership.view();
        // Its settings of checks can be old, and the others have taken over.
        let is_behind = view
            .members
            .iter()
            .any(|seen| seen.member.id == view.local && seen.is_behind);
        for _ in 0..probes_max.saturating_sub(self.probing).min(STEPS_PER_TURN) {
            let Some((id, target)) = self.schedule.pop_due(now) else {
                return;
            };
            if is_behind || view.responsible_for(&ClientId::of_address(&target.instance)) != Responsibility::Here {
                self.schedule.skipped(id, now);
                continue;
            }
            let (probe, timeout) = (target.probe.clone(), self.prober.model.config().probe_timeout);
            let (hosts, clock) = (self.hosts.clone(), clock.clone());
            let report = Report::new(self.done.clone(), TaskResult::Probed(id, ProbeOutcome::Broken, None));
            self.probing += 1;
            self.tasks.spawn("naming-probe", TaskKind::Contained, async move {
                let (found, error) = probe.run(&hosts, &clock, timeout).await;
                report.send(TaskResult::Probed(id, found, error));
            });
        }
    }

    fn finish(&mut self, done: TaskResult) {
        match done {
            TaskResult::Probed(id, found, error) => {
                self.probing -= 1;
                metrics::PROBES.with_label_values(&[label(found)]).inc();
                let times = self.prober.switches.current().check_times;
                let now = self.prober.model.hybrid.clock().now();
                if let Some(error) = error {
                    self.schedule.set_failed(id, FailedProbe { error, at: now });
                }
                if let Some(verdict) = self.schedule.found(id, found, times, now) {
                    self.set_health(verdict);
                }
            }
            TaskResult::Flipped(id) => {
                self.flipping -= 1;
                self.schedule.set_flipping(id, false);
            }
        }
    }

    fn answer(&self, query: FailureQuery) {
        let failed = self.schedule.failed(&query.service, &query.instance);
        // The caller may have stopped waiting.
        let _ = query.answer.send(failed);
    }

    /// Writes the health of an instance if it has changed. If this fails, the next probe tries again.
    fn set_health(&mut self, verdict: Verdict) {
        let Verdict {
            target,
            service,
            instance,
            healthy,
        } = verdict;
        let listed = self.prober.persistent.service(&service);
        let differs = listed
            .and_then(|record| Some(record.instances.get(&instance)?.healthy != healthy))
            .unwrap_or(false);
        if !differs || self.flipping >= self.prober.limits.flips_max {
            return;
        }
        self.flipping += 1;
        self.schedule.set_flipping(target, true);
        let deadline = self.prober.model.hybrid.clock().now() + self.prober.limits.flip_deadline;
        let persistent = self.prober.persistent.clone();
        let report = Report::new(self.done.clone(), TaskResult::Flipped(target));
        self.tasks.spawn("naming-flip", TaskKind::Contained, async move {
            let edit = InstanceEdit {
                healthy: Some(healthy),
                ..InstanceEdit::default()
            };
            let written = persistent.edit(&service, &instance, edit, deadline).await;
            count_change(&service, &instance, healthy, &written);
            drop(report);
        });
    }
}

fn count_change<T, E: std::fmt::Display>(
    service: &ServiceKey,
    instance: &InstanceKey,
    healthy: bool,
    written: &Result<T, E>,
) {
    match written {
        Ok(_) => {
            metrics::FLIPS.with_label_values(&["ok"]).inc();
            // The events and the metric report each change. In the log, they would hide all other lines.
            tracing::debug!(%service, %instance, healthy, "health of an instance changed by its probes");
        }
        Err(error) => {
            metrics::FLIPS.with_label_values(&["failed"]).inc();
            tracing::debug!(%service, %instance, healthy, %error, "cannot write the health of an instance; the next probe tries again");
        }
    }
}

/// Returns how to probe an instance. `None` if its cluster has no health checker.
fn probe_for(settings: &ServiceSettings, instance: &Instance) -> Option<Probe> {
    let cluster = settings.clusters.get(&instance.cluster);
    let port = cluster
        .filter(|cluster| !cluster.use_instance_port)
        .map_or(instance.key.port, |cluster| cluster.check_port);
    let http = match settings.checker(&instance.cluster) {
        HealthChecker::None => return None,
        HealthChecker::Tcp => None,
        HealthChecker::Http {
            path,
            headers,
            expected_code,
        } => Some(HttpProbe {
            path: path.clone(),
            headers: headers.clone(),
            expected_code: *expected_code,
        }),
    };
    let host = instance.key.host.as_str();
    let bare = host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    Some(Probe {
        host: bare.unwrap_or(host).to_owned(),
        port,
        http,
    })
}

fn label(found: ProbeOutcome) -> &'static str {
    match found {
        ProbeOutcome::Passed { .. } => "passed",
        ProbeOutcome::Slow => "slow",
        ProbeOutcome::Broken | ProbeOutcome::Unknown => "error",
        ProbeOutcome::Refused => "refused",
        ProbeOutcome::Forbidden => "forbidden",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probes::pace::Pace;
    use crate::testing::{Parts, Testbed, instance, members, service};
    use muster_consensus::ProposeError;
    use muster_model::{ClusterName, ClusterSettings, Kind, MemberId};
    use muster_runtime::Clock;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpSocket};

    fn quick() -> Limits {
        let pace = Pace {
            min: Duration::from_millis(2),
            max: Duration::from_millis(10),
            factor: 0.5,
        };
        Limits {
            read_every: Duration::from_millis(1),
            first_wait: Duration::ZERO,
            tcp: pace,
            http: pace,
            ..Limits::default()
        }
    }

    fn bed() -> Testbed {
        Testbed::start_probing(Parts::default(), quick())
    }

    /// Returns a port where nobody listens, and a socket that keeps other tests from getting it.
    fn closed_port() -> (u16, TcpSocket) {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        (socket.local_addr().unwrap().port(), socket)
    }

    /// Waits until the only instance of `service` is healthy or unhealthy.
    async fn until_healthy(bed: &Testbed, service: &ServiceKey, healthy: bool) {
        let seen = async {
            while bed.snapshot(service).instances[0].healthy != healthy {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(15), seen)
            .await
            .expect("the health changes");
    }

    #[tokio::test]
    async fn an_instance_is_unhealthy_while_its_port_is_closed() {
        let bed = bed();
        let s = service("s");
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let mut one = instance(&address.to_string(), Kind::Persistent);
        one.healthy = false;
        bed.naming.register(&bed.context(), &s, one).await.unwrap();
        until_healthy(&bed, &s, true).await;
        drop(listener);
        until_healthy(&bed, &s, false).await;
        let _listener = TcpListener::bind(address).await.unwrap();
        until_healthy(&bed, &s, true).await;
        let key = bed.snapshot(&s).instances[0].key.clone();
        let failed = bed.naming.failed_probe(&bed.context(), &s, &key).await.unwrap();
        assert_eq!(
            failed.unwrap().error.to_string(),
            "connection refused",
            "the reason is kept"
        );
    }

    #[tokio::test]
    async fn the_last_failed_probe_says_what_was_wrong() {
        let bed = bed();
        let s = service("s");
        let (port, _closed) = closed_port();
        let one = instance(&format!("127.0.0.1:{port}"), Kind::Persistent);
        let (context, key) = (bed.context(), one.key.clone());
        bed.naming.register(&context, &s, one).await.unwrap();
        let told = async {
            loop {
                let failed = bed.naming.failed_probe(&context, &s, &key).await.unwrap();
                if failed.is_some_and(|failed| failed.error.to_string() == "connection refused") {
                    return;
                }
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(15), told)
            .await
            .expect("the port is closed");
        let other = service("other");
        assert_eq!(bed.naming.failed_probe(&context, &other, &key).await, Ok(None));
    }

    #[tokio::test]
    async fn an_http_checker_uses_the_port_of_the_cluster_and_waits_for_a_slow_answer() {
        let bed = bed();
        let s = service("s");
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let check_port = listener.local_addr().unwrap().port();
        bed.tasks.spawn("http-server", TaskKind::Contained, async move {
            let mut asked = [0; 1_024];
            while let Ok((mut stream, _)) = listener.accept().await {
                let _ = stream.read(&mut asked).await;
                tokio::time::sleep(Duration::from_millis(600)).await;
                let _ = stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n").await;
            }
        });
        let mut one = instance("127.0.0.1:1", Kind::Persistent);
        one.healthy = false;
        bed.naming.register(&bed.context(), &s, one).await.unwrap();
        let settings = ClusterSettings {
            checker: HealthChecker::Http {
                path: "/up".to_owned(),
                headers: String::new(),
                expected_code: 200,
            },
            check_port,
            use_instance_port: false,
            ..ClusterSettings::default()
        };
        let cluster = ClusterName::default_cluster();
        bed.naming
            .set_cluster(&bed.context(), &s, &cluster, settings)
            .await
            .unwrap();
        until_healthy(&bed, &s, true).await;
    }

    #[tokio::test]
    async fn a_health_change_that_raft_refuses_is_tried_again() {
        let bed = bed();
        let s = service("s");
        let (port, _closed) = closed_port();
        let one = instance(&format!("127.0.0.1:{port}"), Kind::Persistent);
        bed.naming.register(&bed.context(), &s, one).await.unwrap();
        bed.refuse_writes(Some(ProposeError::Overloaded { waiting: 1 }));
        let refused = metrics::FLIPS.with_label_values(&["failed"]).get();
        let tried = async {
            while metrics::FLIPS.with_label_values(&["failed"]).get() < refused + 2 {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(15), tried)
            .await
            .expect("the prober tries again");
        assert!(bed.snapshot(&s).instances[0].healthy);
        bed.refuse_writes(None);
        until_healthy(&bed, &s, false).await;
        assert_eq!(bed.snapshot(&s).instances.len(), 1, "it is never removed");
    }

    #[tokio::test(start_paused = true)]
    async fn nothing_is_probed_while_checks_are_off_or_without_a_checker() {
        let bed = Testbed::start();
        let (off, none) = (service("off"), service("none"));
        let context = bed.context();
        let settings = ClusterSettings {
            checker: HealthChecker::None,
            ..ClusterSettings::default()
        };
        // Nothing listens on this port, so one probe would mark the instance unhealthy.
        bed.register(&context, &none, "127.0.0.1:1", Kind::Persistent).await;
        let cluster = ClusterName::default_cluster();
        bed.naming
            .set_cluster(&context, &none, &cluster, settings)
            .await
            .unwrap();
        bed.naming.set_switch(&context, "check", "false").await.unwrap();
        bed.register(&context, &off, "127.0.0.1:1", Kind::Persistent).await;
        tokio::time::sleep(Duration::from_secs(60)).await;
        for service in [&off, &none] {
            assert!(bed.snapshot(service).instances[0].healthy, "{service}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn only_the_responsible_member_probes() {
        let clock = Clock::system();
        let membership = members(&[MemberId(1), MemberId(2)], &clock);
        let bed = Testbed::start_with(Parts {
            clock,
            membership: Some(membership.clone()),
            ..Parts::default()
        });
        let s = service("s");
        // Nothing listens at these addresses, so the first probe marks an instance as unhealthy.
        for host in 1..20 {
            let one = instance(&format!("127.0.0.{host}:1"), Kind::Persistent);
            bed.naming.register(&bed.context(), &s, one).await.unwrap();
        }
        tokio::time::sleep(Duration::from_secs(60)).await;
        let probed: Vec<bool> = bed.snapshot(&s).instances.iter().map(|one| !one.healthy).collect();
        let is_here = |one: &Arc<Instance>| {
            membership.view().responsible_for(&ClientId::of_address(&one.key)) == Responsibility::Here
        };
        let here: Vec<bool> = bed.snapshot(&s).instances.iter().map(is_here).collect();
        assert_eq!(probed, here);
        assert!(here.contains(&true) && here.contains(&false));
    }

    #[test]
    fn the_brackets_of_ipv6_are_removed() {
        let probe = probe_for(&ServiceSettings::default(), &instance("[::1]:80", Kind::Persistent)).unwrap();
        assert_eq!((probe.host.as_str(), probe.port, probe.http), ("::1", 80, None));
    }
}
