//! Nodes that are slow, far or half cut off, while a healthy majority exists (G16). Needs root, `ip netns` and `nft`.
//!
//! Every test checks that writes succeed at each ready node, that some node is always ready, that no ephemeral instance is lost, that
//! `muster doctor` names the node and the cause, and that all is well after the repair. This runs every fault at every place:
//!
//! ```text
//! cargo xtask cluster --include-ignored partial_failures
//! ```

use anyhow::{Context, ensure};
use futures_util::future::join_all;
use muster_power::{Disk, Faults};
use muster_testkit::{
    Answer, BadLink, Closed, ClosedPort, Cluster, Hosts, Http, LinkFault, PATIENCE, PEER_OFFSET, Publisher, SmallDisk,
    Spec, Starved, V1, cluster_prepared_at, eventually, login, muster,
};
use std::any::Any;
use std::collections::BTreeSet;
use std::process::Command;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

/// How long a fault of the table lasts at least. It is longer than [`LEASE_MS`].
const LASTS: Duration = Duration::from_secs(20);
const LEASE_MS: u32 = 15_000;
/// A time without writes, in which only heartbeats keep the lease of the leader.
const PAUSE: Duration = Duration::from_secs(3);
const FAR: LinkFault = LinkFault::Delay(Duration::from_millis(300));
/// Not the default, which `doctor` must not name then.
const PORT: u16 = 7000;
const MEMBER_PORT: u16 = PORT + PEER_OFFSET;
const ENFORCED: &str = "--set=access.mode=enforced";
const CONFIGS: &str = "/nacos/v1/cs/configs";

/// Words of `doctor` for the faults that a busy machine also has by itself.
const LOSS: &str = "packet loss";
const SLOW_DISK: &str = "for a sync";
const STARVED: &str = "too little CPU time";

/// The roles at the start of a test. No fault is at the third node.
const LEADER: u8 = 1;
const FOLLOWER: u8 = 2;
const THIRD: u8 = 3;
const NODES: [u8; 3] = [LEADER, FOLLOWER, THIRD];

#[derive(Clone, Copy, Debug)]
enum Fault {
    Link(LinkFault),
    /// The others cannot call the node.
    Incoming(Closed),
    /// The node cannot call the others.
    Outgoing(Closed),
    /// A sync takes 2 s.
    SlowDisk,
    FullDisk,
    /// The process runs for 5 % of each period of this many milliseconds.
    Starved(u64),
}

impl Fault {
    /// `doctor` must say this.
    fn cause(self) -> &'static str {
        match self {
            Fault::Link(LinkFault::Delay(_)) => "a round trip",
            Fault::Link(LinkFault::Loss(_)) => LOSS,
            Fault::Link(LinkFault::SmallPackets(_)) => "only small packets",
            Fault::Incoming(_) | Fault::Outgoing(_) => "no firewall blocks this port",
            Fault::SlowDisk => SLOW_DISK,
            Fault::FullDisk => "is almost full",
            Fault::Starved(_) => STARVED,
        }
    }
}

/// A node, and the others whose links to it have the fault.
#[derive(Clone, Copy, Debug)]
struct At(u8, &'static [u8]);

const AT_THE_LEADER: At = At(LEADER, &[FOLLOWER, THIRD]);
const AT_A_FOLLOWER: At = At(FOLLOWER, &[LEADER, THIRD]);
const ON_ONE_LINK: At = At(LEADER, &[FOLLOWER]);

/// Three nodes on three hosts, with the shared key and so with TLS between them, and with ephemeral instances at each.
struct Rig {
    /// Dropping these repairs the network and the processes.
    faults: Vec<Box<dyn Any>>,
    /// Ends only if a rule is broken.
    observer: JoinSet<anyhow::Result<()>>,
    _beating: Publisher,
    small_disk: Option<SmallDisk>,
    slow_disk: Option<Disk>,
    cluster: Cluster,
    hosts: Hosts,
    /// That of the administrator, if there is one.
    token: Option<String>,
    fault: Fault,
    at: At,
    /// When the fault has begun or ended.
    changed: Instant,
    /// Makes the name of each write unique.
    writes: AtomicU16,
}

impl Rig {
    /// Returns a cluster that is prepared for a fault.
    async fn new(fault: Fault, at: At, flags: &[&str]) -> anyhow::Result<Self> {
        let (hosts, mut slow_disk, mut small_disk) = (Hosts::new(3)?, None, None);
        let mut cluster = cluster_prepared_at(hosts.places(), flags, |node| {
            node.place.port = PORT;
            if matches!(fault, Fault::SlowDisk) && node.id == u64::from(at.0) {
                node.environment = slow_disk.insert(Disk::new(node.data_dir.clone())?).environment()?;
            }
            Ok(())
        })
        .await?;
        if matches!(fault, Fault::FullDisk) {
            small_disk = Some(SmallDisk::under(&mut cluster, at.0.into(), 48).await?);
        }
        let specs = (1..=6).map(|port| living("beating", port)).collect();
        let beating = Publisher::start(cluster.http(), &cluster.addresses(), specs, Duration::from_secs(1)).await?;
        cluster.converged(PATIENCE).await?;
        let mut observer = JoinSet::new();
        observer.spawn(observe(cluster.addresses(), beating.published().collect()));
        Ok(Self {
            faults: Vec::new(),
            observer,
            _beating: beating,
            small_disk,
            slow_disk,
            cluster,
            hosts,
            token: login::token().filter(|_| flags.contains(&ENFORCED) || login::account().is_some()),
            fault,
            at,
            changed: Instant::now(),
            writes: AtomicU16::new(1),
        })
    }

    fn address(&self, node: u8) -> String {
        self.cluster.address(node.into())
    }

    fn note(&self, what: &str) {
        eprintln!("{:5.1} s  {what}", self.changed.elapsed().as_secs_f64());
    }

    /// Makes [`LEADER`] lead, and begins the fault.
    async fn begin(&mut self) -> anyhow::Result<()> {
        eventually(PATIENCE, "the first node leads", || async {
            let leader = self.cluster.leader(PATIENCE).await?;
            if leader != u64::from(LEADER) {
                let (path, to) = ("/nacos/v3/admin/muster/cluster/transfer-leader", LEADER.to_string());
                let address = self.cluster.address(leader);
                self.cluster.http().post(&address, path, &[("to", &to)]).await?;
            }
            ensure!(leader == u64::from(LEADER), "node {leader} leads");
            Ok(())
        })
        .await?;
        let (At(node, others), hosts) = (self.at, &self.hosts);
        for &other in others {
            self.faults.push(match self.fault {
                Fault::Link(fault) => Box::new(BadLink::new(hosts, node, other, fault)?),
                Fault::Incoming(how) => Box::new(ClosedPort::new(hosts, other, node, MEMBER_PORT, how)?),
                Fault::Outgoing(how) => Box::new(ClosedPort::new(hosts, node, other, MEMBER_PORT, how)?),
                Fault::SlowDisk | Fault::FullDisk | Fault::Starved(_) => break,
            });
        }
        if let Fault::Starved(period_ms) = self.fault {
            let starved = Starved::new(self.cluster.node(node.into()), 5, Duration::from_millis(period_ms))?;
            self.faults.push(Box::new(starved));
        }
        let slow = Faults {
            sync_delay: Duration::from_secs(2),
            ..Faults::default()
        };
        self.slow_disk.iter().try_for_each(|disk| disk.tell(&slow))?;
        self.small_disk.iter().try_for_each(|disk| disk.fill(0))?;
        self.changed = Instant::now();
        self.note(&format!("{:?} at node {node}, towards {others:?}", self.fault));
        Ok(())
    }

    /// Ends the fault, and waits until all is well.
    async fn repair(&mut self) -> anyhow::Result<()> {
        self.faults.clear();
        self.slow_disk
            .iter()
            .try_for_each(|disk| disk.tell(&Faults::default()))?;
        self.small_disk.iter().try_for_each(SmallDisk::make_room)?;
        self.changed = Instant::now();
        eventually(PATIENCE, "all nodes are ready and take writes", || async {
            let ready = self.write_at_ready_nodes().await?;
            ensure!(ready == NODES, "only {ready:?} are ready");
            Ok(())
        })
        .await?;
        self.note("after the repair, all nodes are ready and take writes");
        self.cluster.converged(PATIENCE).await?;
        eventually(PATIENCE, "doctor finds no problem", || async {
            sleep(Duration::from_secs(1)).await;
            let (code, said) = self.doctor()?;
            let is_load = |line: &str| [LOSS, SLOW_DISK, STARVED].iter().any(|words| line.contains(words));
            let is_busy = is_load(&said) && said.lines().filter(|line| line.starts_with("- ")).all(is_load);
            ensure!(
                code == Some(0) || is_busy && (said.contains(STARVED) || !said.contains(self.fault.cause())),
                "{said}"
            );
            Ok(())
        })
        .await?;
        self.note("after the repair, doctor finds no problem");
        self.observer.try_join_next().map_or(Ok(()), |ended| ended?)
    }

    /// Publishes a configuration of several packets at each ready node. Returns these nodes.
    async fn write_at_ready_nodes(&self) -> anyhow::Result<Vec<u8>> {
        let write = async |node| {
            if readiness(self.cluster.http(), &self.address(node)).await?.status != 200 {
                return anyhow::Ok(None);
            }
            let id = format!("write-{}", self.writes.fetch_add(1, Ordering::Relaxed));
            let written = self.publish(node, &id, &"x".repeat(4_000)).await;
            written.with_context(|| format!("a write at the ready node {node}"))?;
            Ok(Some(node))
        };
        let ready = join_all(NODES.map(write)).await.into_iter();
        let ready: Vec<u8> = ready.filter_map(Result::transpose).collect::<Result<_, _>>()?;
        ensure!(ready.len() >= 2, "only {ready:?} are ready");
        Ok(ready)
    }

    async fn publish(&self, node: u8, id: &str, content: &str) -> anyhow::Result<()> {
        let config = [("dataId", id), ("group", "G"), ("content", content)];
        let answer = self
            .cluster
            .http()
            .post_form(&self.address(node), CONFIGS, &config)
            .await;
        answer?.ok().map(drop)
    }

    /// Writes at each ready node until the fault has lasted for `span`, and three rounds in a row have succeeded.
    async fn writes_succeed(&self, span: Duration) -> anyhow::Result<()> {
        eventually(span + PATIENCE, "writes succeed at each ready node", || async {
            let (begun, mut rounds, mut slowest) = (self.changed.elapsed(), 0, Duration::ZERO);
            let mut ready = Vec::new();
            while rounds < 3 || self.changed.elapsed() < span {
                let sent = Instant::now();
                let written = self.write_at_ready_nodes().await;
                ready = written.inspect_err(|error| self.note(&format!("failed: {error:#}")))?;
                (rounds, slowest) = (rounds + 1, slowest.max(sent.elapsed()));
                sleep(Duration::from_millis(500)).await;
            }
            self.note(&format!(
                "all writes since {begun:.1?} have succeeded, the slowest in {slowest:.1?}; ready: {ready:?}"
            ));
            Ok(())
        })
        .await
    }

    /// Registers an ephemeral instance at each ready node, and waits until each ready node lists them all.
    async fn ephemeral_instances_spread(&self) -> anyhow::Result<()> {
        let (begun, service) = (Instant::now(), format!("new-{}", self.writes.load(Ordering::Relaxed)));
        eventually(PATIENCE, "ready nodes list each other's instances", || async {
            let (mut ready, mut all) = (Vec::new(), BTreeSet::new());
            for node in NODES {
                if readiness(self.cluster.http(), &self.address(node)).await?.status == 200 {
                    let spec = living(&service, node.into());
                    self.cluster.v1(node.into()).beat(&spec).await?.ok()?;
                    ready.push(node);
                    all.insert(spec.address());
                }
            }
            for node in ready {
                let listed = self.cluster.v1(node.into()).list(&service).await?.all;
                ensure!(listed.is_superset(&all), "node {node} lists {listed:?}");
            }
            Ok(())
        })
        .await?;
        self.note(&format!(
            "new ephemeral instances have spread in {:.1?}",
            begun.elapsed()
        ));
        Ok(())
    }

    /// Registers instances that send no beats, enough that each node is responsible for some. Waits until no ready node lists them.
    async fn dead_instances_leave(&self) -> anyhow::Result<()> {
        // The removal of ten would be held as a mass silence.
        for port in 1..=9 {
            let dead = living("dead", port).with_lease_ms(500, 1_000, 2_000);
            eventually(PATIENCE, "a registration", || async {
                self.cluster.v1(THIRD.into()).register(&dead).await?.ok()
            })
            .await?;
        }
        let begun = Instant::now();
        eventually(PATIENCE, "instances without beats leave", || async {
            for node in NODES {
                if readiness(self.cluster.http(), &self.address(node)).await?.status == 200 {
                    let listed = self.cluster.v1(node.into()).list("dead").await?.all;
                    ensure!(listed.is_empty(), "node {node} lists {listed:?}");
                }
            }
            Ok(())
        })
        .await?;
        self.note(&format!(
            "instances with a lease of 2 s have left in {:.1?}",
            begun.elapsed()
        ));
        Ok(())
    }

    /// Returns the exit code and the output of `muster doctor`.
    fn doctor(&self) -> anyhow::Result<(Option<i32>, String)> {
        let mut doctor = Command::new(muster()?);
        doctor.args(["doctor", "--server", &self.address(THIRD)]);
        let output = doctor
            .envs(self.token.iter().map(|token| ("MUSTER_TOKEN", token)))
            .output()?;
        let said = String::from_utf8([output.stdout, output.stderr].concat())?;
        Ok((output.status.code(), said))
    }

    /// Waits until the first finding of `doctor` has the node and the cause. Either end stands for a single link.
    async fn doctor_names_the_fault(&self) -> anyhow::Result<()> {
        let At(node, others) = self.at;
        let ends = [node, if let [other] = others { *other } else { node }];
        // A node that waits for a core cannot time its links, and names only that.
        let is_timed = matches!(self.fault, Fault::Link(LinkFault::Delay(_) | LinkFault::Loss(_)));
        let names_it = |line: &&str| {
            ends.iter().any(|end| line.contains(&format!("member {end}")))
                && (line.contains(self.fault.cause()) || is_timed && line.contains(STARVED))
        };
        let said = eventually(PATIENCE, "doctor names the node and the cause", || async {
            // Some faults show only while there are writes.
            let _ = self.write_at_ready_nodes().await;
            sleep(Duration::from_secs(1)).await;
            let (code, said) = self.doctor()?;
            let is_load = |line: &&str| [LOSS, SLOW_DISK, STARVED].iter().any(|words| line.contains(words));
            let mut findings = said.lines().filter(|line| line.starts_with("- "));
            let first = findings.find(|line| names_it(line) || !is_load(line));
            ensure!(code == Some(1) && first.is_some_and(|line| names_it(&line)), "{said}");
            let has_firewall = matches!(self.fault, Fault::Incoming(_) | Fault::Outgoing(_));
            ensure!(has_firewall || !said.contains("firewall"), "false advice: {said}");
            ensure!(!said.contains("9849"), "another port is named: {said}");
            Ok(said)
        });
        self.note(&format!("doctor says:\n{}", said.await?));
        Ok(())
    }

    /// Checks all that must hold while the fault lasts, for at least `span`.
    async fn check(&self, span: Duration) -> anyhow::Result<()> {
        self.writes_succeed(span).await?;
        sleep(PAUSE).await;
        self.writes_succeed(Duration::ZERO).await?;
        self.ephemeral_instances_spread().await?;
        self.doctor_names_the_fault().await?;
        self.dead_instances_leave().await
    }
}

/// Returns an ephemeral instance. Nodes do not connect to those.
fn living(service: &str, port: u16) -> Spec {
    Spec::ephemeral(service, "127.0.0.1", port).with_lease_ms(1_000, LEASE_MS, LEASE_MS)
}

async fn readiness(http: &Http, address: &str) -> anyhow::Result<Answer> {
    http.get(address, "/health/ready", &[]).await
}

/// Prints each change of readiness. Fails when no node is ready, or when a list lacks an instance that sends beats.
async fn observe(addresses: Vec<String>, beating: BTreeSet<String>) -> anyhow::Result<()> {
    let (http, mut before) = (Http::new(), vec![true; addresses.len()]);
    loop {
        let answers = join_all(addresses.iter().map(|address| readiness(&http, address))).await;
        let is_ready = |answer: &anyhow::Result<Answer>| answer.as_ref().is_ok_and(|it| it.status == 200);
        ensure!(answers.iter().any(is_ready), "no node is ready: {answers:?}");
        for (((node, address), answer), was_ready) in (1..).zip(&addresses).zip(&answers).zip(&mut before) {
            if std::mem::replace(was_ready, is_ready(answer)) != is_ready(answer) {
                eprintln!("         node {node}: {answer:?}");
            }
            if let Ok(listed) = V1::new(http.clone(), address.clone()).list("beating").await {
                ensure!(listed.all == beating, "node {node} lists only {:?}", listed.all);
            }
        }
        sleep(Duration::from_millis(500)).await;
    }
}

/// Runs a scenario on a new cluster, and prints the logs if it fails.
async fn run(fault: Fault, at: At, flags: &[&str], scenario: impl AsyncFnOnce(&mut Rig) -> anyhow::Result<()>) {
    let mut rig = Rig::new(fault, at, flags).await.unwrap();
    scenario(&mut rig).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn writes_succeed_with_a_far_leader_also_after_a_pause_and_after_a_restart() {
    run(Fault::Link(FAR), AT_THE_LEADER, &[], async |rig| {
        rig.begin().await?;
        rig.check(Duration::ZERO).await?;
        // All connections of the far node are new then, each with a handshake of TLS.
        rig.cluster.stop(LEADER.into()).await?;
        let stopped = Instant::now();
        rig.cluster.restart(LEADER.into()).await?;
        rig.note(&format!(
            "the far node is ready {:.1?} after its start",
            stopped.elapsed()
        ));
        // From now on, no write succeeds without the far node.
        rig.cluster.kill(FOLLOWER.into()).await?;
        sleep(PAUSE).await;
        for node in [LEADER, THIRD] {
            eventually(PATIENCE, "a write over the slow link", || rig.publish(node, "far", "x")).await?;
        }
        rig.note("writes succeed with only the far node and one other");
        rig.cluster.restart(FOLLOWER.into()).await?;
        rig.repair().await
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_nobody_can_call_hands_over() {
    run(Fault::Incoming(Closed::Dropped), AT_THE_LEADER, &[], async |rig| {
        rig.begin().await?;
        let leader = rig
            .cluster
            .leader_among(&[FOLLOWER.into(), THIRD.into()], PATIENCE)
            .await?;
        rig.note(&format!("node {leader} leads"));
        rig.check(Duration::ZERO).await?;
        let (_, said) = rig.doctor()?;
        ensure!(said.contains(&MEMBER_PORT.to_string()), "the port is not named: {said}");
        rig.repair().await
    })
    .await;
}

const PERMISSION: [(&str, &str); 3] = [("role", "ann"), ("resource", "public:*:*"), ("action", "r")];
/// One configuration in Nacos's API and in the admin API.
const READS: [&str; 2] = [
    "/nacos/v1/cs/configs?dataId=app&group=G",
    "/nacos/v3/admin/muster/config?dataId=app&groupName=G",
];

/// Creates a user with [`PERMISSION`], and returns a token.
async fn reader(rig: &Rig) -> anyhow::Result<String> {
    let (http, address) = (rig.cluster.http(), rig.address(LEADER));
    let user = [("username", "ann"), ("password", "secret")];
    let role = [("username", "ann"), ("role", "ann")];
    for (path, parameters) in [("user", &user[..]), ("role", &role), ("permission", &PERMISSION)] {
        http.post(&address, &format!("/nacos/v3/auth/{path}"), parameters)
            .await?
            .ok()?;
    }
    login::log_in(http, &address, "ann", "secret").await
}

/// Checks the answers of [`FOLLOWER`] to both [`READS`].
async fn follower_answers(rig: &Rig, token: &str, status: u16, text: &str) -> anyhow::Result<()> {
    let bearer = format!("Bearer {token}");
    for read in READS {
        let (url, headers) = (
            format!("http://{}{read}", rig.address(FOLLOWER)),
            [("Authorization", &*bearer)],
        );
        let answer = rig
            .cluster
            .http()
            .request("GET".parse()?, &url, &headers, String::new())
            .await?;
        ensure!(
            answer.status == status && answer.body.contains(text),
            "{read}: {answer:?}"
        );
    }
    Ok(())
}

async fn follower_becomes(rig: &Rig, status: u16, reason: &str) -> anyhow::Result<()> {
    eventually(PATIENCE, "the readiness of the follower", || async {
        let answer = readiness(rig.cluster.http(), &rig.address(FOLLOWER)).await?;
        ensure!(answer.status == status && answer.body.contains(reason), "{answer:?}");
        Ok(())
    })
    .await?;
    rig.note(&format!("the readiness of the follower is {status}"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_with_a_full_disk_serves_nothing_old_while_the_others_go_on() {
    let _turn = crate::access::TURN.lock().await;
    run(Fault::FullDisk, AT_A_FOLLOWER, &[ENFORCED], async |rig| {
        let (admin, ann) = (rig.token.clone().context("no administrator")?, reader(rig).await?);
        rig.publish(LEADER, "app", "first").await?;
        eventually(PATIENCE, "the user reads", || follower_answers(rig, &ann, 200, "first")).await?;

        rig.begin().await?;
        // More than the rest of the last page of the log.
        rig.publish(LEADER, "large", &"x".repeat(50_000)).await?;
        rig.publish(LEADER, "app", "second").await?;
        let (http, address) = (rig.cluster.http(), rig.address(LEADER));
        http.delete(&address, "/nacos/v3/auth/permission", &PERMISSION)
            .await?
            .ok()?;
        follower_becomes(rig, 503, "disk").await?;
        follower_answers(rig, &ann, 503, "").await?;
        let beating = living("beating", 2);
        rig.cluster
            .v1(FOLLOWER.into())
            .beat(&beating)
            .await?
            .ok()
            .context("a beat")?;
        rig.check(Duration::ZERO).await?;

        rig.repair().await?;
        follower_answers(rig, &admin, 200, "second").await?;
        follower_answers(rig, &ann, 403, "").await?;

        rig.begin().await?;
        rig.publish(LEADER, "large", &"y".repeat(50_000)).await?;
        follower_becomes(rig, 503, "disk").await?;
        // No node is ready until the follower has noticed that it is the last one.
        rig.observer.abort_all();
        rig.cluster.kill(LEADER.into()).await?;
        rig.cluster.kill(THIRD.into()).await?;
        rig.changed = Instant::now();
        follower_becomes(rig, 200, "").await?;
        follower_answers(rig, &admin, 200, "second").await?;
        let last = rig.cluster.v1(FOLLOWER.into());
        last.register(&living("alone", 1)).await?.ok()?;
        ensure!(last.list("alone").await?.all.len() == 1);
        Ok(())
    })
    .await;
}

/// Makes a test of each row. Only those marked with `always` run without `--include-ignored`.
macro_rules! table {
    ($($when:ident $name:ident: $fault:expr, $at:expr;)*) => { $(table!(@$when $name, $fault, $at);)* };
    (@always $($row:tt)*) => { table!(@test [] $($row)*); };
    (@long $($row:tt)*) => { table!(@test [#[ignore = "partial: all rows together take many minutes"]] $($row)*); };
    (@test [$(#[$ignore:meta])?] $name:ident, $fault:expr, $at:expr) => {
        #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
        $(#[$ignore])?
        async fn $name() {
            routes_around($fault, $at).await;
        }
    };
}

async fn routes_around(fault: Fault, at: At) {
    run(fault, at, &[], async |rig| {
        rig.begin().await?;
        rig.check(LASTS).await?;
        rig.repair().await
    })
    .await;
}

mod a_cluster_routes_around {
    use super::Closed::{Dropped, Refused};
    use super::Fault::{FullDisk, Incoming, Link, Outgoing, SlowDisk, Starved};
    use super::LinkFault::{Delay, Loss, SmallPackets};
    use super::{AT_A_FOLLOWER, AT_THE_LEADER, Duration, FAR, ON_ONE_LINK, routes_around};

    table! {
        long delay_at_the_leader: Link(FAR), AT_THE_LEADER;
        long delay_of_120_ms_at_the_leader: Link(Delay(Duration::from_millis(120))), AT_THE_LEADER;
        long delay_of_250_ms_at_the_leader: Link(Delay(Duration::from_millis(250))), AT_THE_LEADER;
        long delay_at_a_follower: Link(FAR), AT_A_FOLLOWER;
        long delay_on_one_link: Link(FAR), ON_ONE_LINK;
        long loss_at_the_leader: Link(Loss(20)), AT_THE_LEADER;
        long loss_at_a_follower: Link(Loss(20)), AT_A_FOLLOWER;
        long loss_on_one_link: Link(Loss(20)), ON_ONE_LINK;
        long lost_large_packets_at_the_leader: Link(SmallPackets(1_000)), AT_THE_LEADER;
        long lost_large_packets_at_a_follower: Link(SmallPackets(1_000)), AT_A_FOLLOWER;
        long lost_large_packets_on_one_link: Link(SmallPackets(1_000)), ON_ONE_LINK;
        long dropped_calls_to_the_leader: Incoming(Dropped), AT_THE_LEADER;
        long dropped_calls_to_a_follower: Incoming(Dropped), AT_A_FOLLOWER;
        long dropped_calls_to_the_leader_on_one_link: Incoming(Dropped), ON_ONE_LINK;
        always dropped_calls_from_the_leader: Outgoing(Dropped), AT_THE_LEADER;
        long dropped_calls_from_a_follower: Outgoing(Dropped), AT_A_FOLLOWER;
        long dropped_calls_from_the_leader_on_one_link: Outgoing(Dropped), ON_ONE_LINK;
        long refused_calls_to_the_leader: Incoming(Refused), AT_THE_LEADER;
        long refused_calls_to_a_follower: Incoming(Refused), AT_A_FOLLOWER;
        long refused_calls_to_the_leader_on_one_link: Incoming(Refused), ON_ONE_LINK;
        long refused_calls_from_the_leader: Outgoing(Refused), AT_THE_LEADER;
        long refused_calls_from_a_follower: Outgoing(Refused), AT_A_FOLLOWER;
        long refused_calls_from_the_leader_on_one_link: Outgoing(Refused), ON_ONE_LINK;
        always a_slow_disk_at_the_leader: SlowDisk, AT_THE_LEADER;
        long a_slow_disk_at_a_follower: SlowDisk, AT_A_FOLLOWER;
        long a_full_disk_at_the_leader: FullDisk, AT_THE_LEADER;
        long a_full_disk_at_a_follower: FullDisk, AT_A_FOLLOWER;
        long a_starved_leader: Starved(100), AT_THE_LEADER;
        long a_starved_follower: Starved(100), AT_A_FOLLOWER;
        long a_starved_leader_with_long_pauses: Starved(1_000), AT_THE_LEADER;
        long a_starved_follower_with_long_pauses: Starved(1_000), AT_A_FOLLOWER;
    }
}
