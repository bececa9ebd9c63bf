//! Drains at `east`, with callers at `east` and `west` (G13).

use super::callers::{CACHE, Caller, SERVICE, Way};
use super::cluster::{EAST, NORTH, WEST, Weather};
use super::stage::{PASSWORD, Stage, grant, seconds};
use anyhow::{Result, ensure};
use muster_admin_model::drains::{Kind, Overrides, Reason, Verdict};
use muster_auth::{Credentials, Grant};
use muster_model::{Access, InstanceEdit, MemberId};
use muster_naming::Context;
use muster_naming::testing::{key, service};
use muster_operations::drains::Drain;
use std::cell::{Cell, RefCell};
use std::time::Duration;
use tokio::time::{Instant, sleep};

const STEP: Duration = Duration::from_millis(50);
const IGNORE_SITES: Overrides = Overrides {
    ignore_members: false,
    ignore_sites: true,
};

/// What happens during a drain.
#[derive(Clone, Copy, PartialEq, Debug)]
enum Fault {
    None,
    ConnectionsEnd,
    /// A subscriber with datagrams ends, as an interrupted `muster instance watch` does.
    CallerEnds,
    LostDatagrams,
    Restart(usize),
    InnerCut(usize),
    Cut,
}

impl Stage {
    async fn disable(&self, name: &str, port: u16) -> Result<()> {
        let edit = InstanceEdit {
            enabled: Some(false),
            ..InstanceEdit::default()
        };
        let (node, address) = (self.at(EAST), key(&format!("east:{port}")));
        node.core
            .naming
            .edit(&self.clusters.context(), &service(name), &address, None, edit)
            .await?;
        Ok(())
    }

    /// Asks another node each time, also one that is cut off. Returns the last verdict when it is "safe", or after `seconds`.
    async fn wait(&self, name: &str, port: u16, overrides: Overrides, seconds: u64) -> Result<Verdict> {
        let drain = Drain {
            service: service(name),
            addresses: vec![key(&format!("east:{port}"))],
            caller_cache: (name == SERVICE).then_some(CACHE),
        };
        let end = Instant::now() + Duration::from_secs(seconds);
        loop {
            let nodes = self.nodes(EAST);
            let node = &nodes[self.below(nodes.len() as u64) as usize];
            let verdict = drain.verdict(&node.operations, Some(&node.sites), overrides).await?;
            if verdict.safe_to_stop || Instant::now() >= end {
                return Ok(verdict);
            }
            sleep(4 * STEP).await;
        }
    }

    /// Drains a new instance. Returns the seconds that it has taken, at most 50, and the verdict.
    async fn drain(&self, name: &'static str, weather: Weather, overrides: Overrides) -> Result<(u64, Verdict)> {
        self.join((EAST, name, 7)).await?;
        seconds(1).await;
        self.set_weather(weather);
        self.disable(name, 7).await?;
        let begun = Instant::now();
        let verdict = self.wait(name, 7, overrides, 50).await?;
        self.leave((EAST, name, 7));
        seconds(1).await;
        Ok((begun.elapsed().as_secs() - 1, verdict))
    }

    async fn is_drained_at_once(&self, name: &'static str, weather: Weather) -> Result<()> {
        let (time, verdict) = self.drain(name, weather, Overrides::default()).await?;
        ensure!(
            time < 2 && verdict.unconfirmed.is_empty(),
            "{name} has taken {time} s: {verdict:?}"
        );
        Ok(())
    }

    /// Returns what the site says.
    async fn waits_for_a_site(&self, name: &'static str, weather: Weather) -> Result<String> {
        let (_, verdict) = self.drain(name, weather, Overrides::default()).await?;
        ensure!(
            matches!(&verdict.blockers[..], [one] if one.kind == Kind::Site),
            "no site holds up {name}: {verdict:?}"
        );
        Ok(verdict.blockers[0].to_string())
    }

    pub(super) async fn drains(&self) -> Result<()> {
        // Nodes may have restarted.
        seconds(32).await;
        let (time, verdict) = self.drain("eureka", Weather::Calm, Overrides::default()).await?;
        ensure!(
            (31..=34).contains(&time),
            "Eureka clients need 32 s, not {time}: {verdict:?}"
        );
        for site in [NORTH, WEST] {
            self.join((site, "unused", 1)).await?;
        }
        self.is_drained_at_once("unused", Weather::Calm).await?;

        // Only the node that is cut off fails over, and its own requests do not arrive.
        self.set_weather(Weather::ThirdCut);
        self.clusters.networks[WEST].isolate(MemberId(3));
        seconds(10).await;
        let said = self.waits_for_a_site("unused", Weather::ThirdCut).await?;
        ensure!(said.contains("member 3 does not answer"), "{said}");
        self.clusters.networks[WEST].heal();
        self.set_weather(Weather::Calm);
        seconds(25).await;

        let (_, verdict) = self.drain("unused", Weather::Cut, IGNORE_SITES).await?;
        let is_named = matches!(&verdict.unconfirmed[..], [one] if one.name == "west");
        ensure!(
            verdict.safe_to_stop && is_named,
            "a lost site is not named: {verdict:?}"
        );
        let (auth, request) = (&self.at(EAST).core.auth, self.request());
        self.has_lists.set(false);
        auth.set_permissions(&request, "site", &[grant("*:*:config/*")]).await?;
        // It has not heard of its new permissions.
        self.waits_for_a_site("unused", Weather::Cut).await?;
        self.set_weather(Weather::Calm);
        seconds(20).await;
        self.is_drained_at_once("unused", Weather::Cut).await?;
        Ok(auth
            .set_permissions(&self.request(), "site", &[grant("*:*:*"), grant("cluster")])
            .await?)
    }

    /// A user who may read one service asks for the feed once, and is deleted.
    pub(super) async fn drain_readers(&self) -> Result<()> {
        let (node, request) = (self.at(EAST), self.request());
        let (auth, user) = (&node.core.auth, "once");
        auth.create_user(&request, user, PASSWORD).await?;
        auth.add_role(&request, user, user).await?;
        let pay = Grant {
            role: user.to_owned(),
            ..grant("*:*:naming/pay")
        };
        auth.set_permissions(&request, user, std::slice::from_ref(&pay)).await?;
        let password = PASSWORD;
        let context = async || {
            let login = Credentials::Password { user, password };
            anyhow::Ok(Context {
                caller: auth.caller(login, request.source, request.deadline).await?,
                access: Access::Authenticated,
                ..self.clusters.context()
            })
        };
        let feed = r#"{"format":1,"site":1,"key":2,"takes_minority":false,"has_quorum":true,
            "query":{"Instances":{"cursor":{"epoch":0,"change":0},"is_complete":false,"drains":[]}}}"#;
        let posed = node.sites.feed(&context().await?, feed).await;
        ensure!(posed.is_err(), "an application poses as a site");
        let cluster = Grant {
            role: user.to_owned(),
            ..grant("cluster")
        };
        auth.set_permissions(&request, user, &[pay, cluster]).await?;
        node.sites.feed(&context().await?, feed).await?;
        auth.delete_user(&self.request(), user).await?;
        seconds(32).await;
        self.is_drained_at_once("orders", Weather::Calm).await?;
        self.waits_for_a_site("pay", Weather::Calm).await?;
        let mut silent = self.at(EAST).sites.readers().await;
        silent.retain(|reader| reader.problem().is_some());
        ensure!(
            matches!(&silent[..], [one] if one.resources == ["*:*:naming/pay"]),
            "these are silent: {silent:?}"
        );
        self.at(EAST).sites.forget_reader(&silent[0].id).await?;
        self.is_drained_at_once("pay", Weather::Calm).await
    }

    /// "Safe" is never false. It comes at most one round of polls and one cache time after the change, or after the end of a fault.
    pub(super) async fn drain_callers(&self, has_faults: bool) -> Result<()> {
        let mut faults = vec![Fault::None, Fault::ConnectionsEnd, Fault::CallerEnds];
        if has_faults {
            faults = vec![Fault::LostDatagrams, Fault::Cut];
            faults.extend(
                [EAST, WEST]
                    .into_iter()
                    .flat_map(|site| [Fault::Restart(site), Fault::InnerCut(site)]),
            );
        }
        self.random.borrow_mut().shuffle(&mut faults);
        self.join((EAST, SERVICE, 1)).await?;
        let (callers, watched, used_at) = (RefCell::new(self.callers()), Cell::new(0), Cell::new(Instant::now()));
        let living = async {
            loop {
                sleep(STEP).await;
                let sent = std::mem::take(&mut *self.clusters.sent.lock());
                for caller in &mut *callers.borrow_mut() {
                    sent.iter().for_each(|(from, sent)| caller.receive(self, *from, sent));
                    caller.act(self);
                    if caller.uses(watched.get()) {
                        used_at.set(Instant::now());
                    }
                }
            }
        };
        let rounds = async {
            // Then each has asked twice, and the nodes have forgotten the callers of an earlier episode.
            seconds(60).await;
            for (port, fault) in (2..).zip(faults) {
                watched.set(port);
                self.round(port, fault, &callers, &used_at)
                    .await
                    .map_err(|error| error.context(format!("{fault:?}")))?;
            }
            Ok(())
        };
        let ended = tokio::select! {
            ended = rounds => ended,
            ended = living => ended,
        };
        callers
            .borrow_mut()
            .iter_mut()
            .for_each(|caller| caller.disconnect(self));
        self.leave((EAST, SERVICE, 1));
        ended
    }

    /// Some of the ways at each site, so that the slowest one does not hide the others.
    fn callers(&self) -> Vec<Caller> {
        let datagrams = |loss, is_java| Way::Datagrams { loss, is_java };
        let quick = [
            Way::Connection,
            Way::Connection,
            datagrams(0, false),
            datagrams(0, true),
        ];
        let slow = [
            datagrams(100, false),
            datagrams(100, true),
            Way::Polls { seconds: 7 },
            Way::Polls { seconds: 30 },
        ];
        let mut all = Vec::new();
        for site in [EAST, WEST] {
            let ways = quick.into_iter().chain(slow.into_iter().filter(|_| self.below(3) == 0));
            for (host, way) in (1..).zip(ways) {
                let starts_in_ms = self.below(10_000);
                let caller = Caller::new(site, way, host, starts_in_ms);
                // A cache behind polls hides all other callers, so it is rare.
                let has_cache = host == 1 || way != Way::Connection && self.below(12) == 0;
                all.push(if has_cache { caller.with_cache() } else { caller });
                // A second process on the same host.
                if way == (Way::Polls { seconds: 7 }) && self.below(2) == 0 {
                    all.push(Caller::new(site, way, host, starts_in_ms + self.below(3_000)));
                }
            }
        }
        all
    }

    async fn round(
        &self,
        port: u16,
        fault: Fault,
        callers: &RefCell<Vec<Caller>>,
        used_at: &Cell<Instant>,
    ) -> Result<()> {
        self.join((EAST, SERVICE, port)).await?;
        let short_lived = Caller::new(
            EAST,
            Way::Datagrams {
                loss: 0,
                is_java: false,
            },
            99,
            0,
        );
        callers
            .borrow_mut()
            .extend((fault == Fault::CallerEnds).then_some(short_lived));
        sleep(CACHE + Duration::from_millis(32_000 + self.below(10_000))).await;
        ensure!(
            callers.borrow().iter().all(|it| it.uses(port)),
            "not all callers have the instance"
        );
        let ended = (fault == Fault::CallerEnds)
            .then(|| callers.borrow_mut().pop())
            .flatten();

        // Faults of nodes and networks begin up to 5 s before the drain, or a little after it.
        let (strikes_in, begins_in) = (Duration::from_millis(self.below(6_000)), Duration::from_secs(5));
        let striking = async {
            if matches!(
                fault,
                Fault::Restart(_) | Fault::InnerCut(_) | Fault::Cut | Fault::LostDatagrams
            ) {
                sleep(strikes_in).await;
                self.strike(fault, callers).await;
            }
            Instant::now()
        };
        let draining = async {
            sleep(if ended.is_some() { Duration::ZERO } else { begins_in }).await;
            self.disable(SERVICE, port).await?;
            let begun = Instant::now();
            if fault == Fault::ConnectionsEnd {
                sleep(STEP / 5).await;
                callers
                    .borrow_mut()
                    .iter_mut()
                    .filter(|it| it.site == EAST)
                    .for_each(|it| it.disconnect(self));
            }
            let verdict = self.wait(SERVICE, port, Overrides::default(), 180).await?;
            ensure!(verdict.safe_to_stop, "it does not end: {verdict:?}");
            let users: Vec<_> = callers
                .borrow()
                .iter()
                .filter(|it| it.uses(port))
                .map(|it| (it.address, it.way))
                .collect();
            ensure!(users.is_empty(), "it is not safe, because of {users:?}: {verdict:?}");
            anyhow::Ok((begun, Instant::now(), verdict))
        };
        let (healed, drained) = tokio::join!(striking, draining);
        let (begun, safe, verdict) = drained?;
        let calm = match fault {
            Fault::None | Fault::ConnectionsEnd | Fault::CallerEnds => begun,
            // A member that has come back withdraws the instance late.
            Fault::InnerCut(_) | Fault::Cut => healed + Duration::from_secs(10),
            Fault::Restart(_) | Fault::LostDatagrams => healed.max(begun),
        };
        let late = safe.saturating_duration_since(calm + Duration::from_secs(32) + CACHE);
        tracing::info!(?fault, took = ?(safe - begun), after_last_use = ?(safe - used_at.get()), "drained");
        ensure!(late <= Duration::from_secs(3), "it is safe {late:?} late: {verdict:?}");
        if let Some(ended) = ended {
            let is_named = verdict
                .unconfirmed
                .iter()
                .any(|it| (&it.name, it.reason) == (&ended.address.to_string(), Reason::NotConfirmed));
            ensure!(is_named, "the caller that has ended is not named: {verdict:?}");
        }
        seconds(2).await;
        ensure!(used_at.get() <= safe, "a caller has got the instance again");
        self.leave((EAST, SERVICE, port));
        Ok(())
    }

    /// Returns when the fault is over.
    async fn strike(&self, fault: Fault, callers: &RefCell<Vec<Caller>>) {
        let (id, lasts) = (1 + self.below(3), 1 + self.below(20));
        let set_loss = |before, after| {
            for caller in &mut *callers.borrow_mut() {
                if let Way::Datagrams { loss, .. } = &mut caller.way
                    && *loss == before
                {
                    *loss = after;
                }
            }
        };
        match fault {
            Fault::Restart(site) => {
                self.clusters.kill((site, id)).await;
                seconds(lasts / 4).await;
                self.clusters.start((site, id)).await;
            }
            Fault::InnerCut(site) => {
                self.clusters.networks[site].isolate(MemberId(id));
                seconds(lasts).await;
                self.clusters.networks[site].heal();
            }
            Fault::Cut => {
                self.set_weather(Weather::Cut);
                seconds(lasts).await;
                self.set_weather(Weather::Calm);
            }
            _ => {
                set_loss(0, 70);
                seconds(lasts).await;
                set_loss(70, 0);
            }
        }
    }
}
