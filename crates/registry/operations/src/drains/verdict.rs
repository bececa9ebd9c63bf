//! Turns the facts of members and sites into a verdict. Pure. All times are milliseconds before or after the moment of the facts.

use super::caches;
use super::clients::{self, POLL_MS, Standing, Times};
use crate::drain_times::{CACHE_MARGIN, RECONNECT};
use crate::proto::DrainFacts;
use muster_admin_model::drains::{Blocker, Kind, Overrides, PATIENCE, Reason, Verdict};
use muster_model::MemberId;
use std::collections::BTreeMap;
use std::time::Duration;

pub(super) struct Facts {
    pub(super) members: BTreeMap<MemberId, Result<DrainFacts, Silence>>,
    pub(super) sites: Vec<SiteFacts>,
    /// How long the load balancers of callers cache a list. Zero if they do not.
    pub(super) caller_cache: Duration,
}

/// A member that has not answered.
pub(super) struct Silence {
    pub(super) error: String,
    /// It has been down for at least this time. `None` if it may be running.
    pub(super) down_ms: Option<u64>,
}

/// What another site has said about a drain.
#[derive(Clone, Debug)]
pub struct SiteFacts {
    pub name: String,
    pub state: SiteState,
    /// What it waits for, or who has left there.
    pub note: Option<String>,
    /// The time since it was first asked.
    pub asked_ago: Duration,
}

/// If members have heard different things of a site, the last of these counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SiteState {
    Silent,
    Waiting,
    Confirmed,
    /// All have confirmed except clients that have stopped polling, such as a script that has ended.
    PollersLeft,
    /// All have confirmed except clients that it does not wait for any more.
    Left,
    /// Some of its nodes reach no majority, so nobody there knows all clients.
    Split,
}

#[derive(Default)]
struct Findings {
    blockers: Vec<Blocker>,
    unconfirmed: Vec<Blocker>,
}

pub(super) fn verdict(facts: &Facts, overrides: Overrides) -> Verdict {
    let answers: Vec<_> = facts
        .members
        .iter()
        .filter_map(|(id, it)| Some((*id, it.as_ref().ok()?)))
        .collect();
    let withdrawals = answers.iter().filter_map(|(_, it)| it.withdrawn_ms_ago);
    let losses = facts.members.values().filter_map(|member| match member {
        Ok(facts) => facts.lost_ms_ago,
        Err(silence) => silence.down_ms,
    });
    let times = Times {
        begun_ago: withdrawals.clone().max(),
        changed_ago: withdrawals.min().unwrap_or(u64::MAX),
        lost_ago: losses.min(),
    };
    let cache = match facts.caller_cache {
        Duration::ZERO => Duration::ZERO,
        cache => cache + CACHE_MARGIN,
    };
    let mut found = Findings::default();
    for (id, member) in &facts.members {
        match member {
            Ok(facts) => found.member(*id, facts, times.changed_ago),
            Err(silence) => found.silent_member(*id, silence, overrides.ignore_members),
        }
    }
    for site in &facts.sites {
        found.site(site, overrides.ignore_sites, cache);
    }
    let mut confirmed = answers.iter().map(|(_, it)| it.confirmed as usize).sum();
    for standing in clients::standings(&answers, times) {
        match standing {
            Standing::Confirmed(count) => confirmed += count,
            Standing::Awaited(blocker, ms) => found.wait_then_name(blocker, ms),
        }
    }
    let cached = caches::blockers(&answers, times, cache.as_millis() as u64);
    found.blockers.extend(cached);
    Verdict::new(confirmed, found.blockers, found.unconfirmed)
}

impl Findings {
    /// Waits for `ms`, or without end. After that, the reason is gone.
    fn wait(&mut self, mut blocker: Blocker, ms: Option<u64>) {
        blocker.ends_in_ms = ms;
        self.blockers.extend((ms != Some(0)).then_some(blocker));
    }

    /// Waits for `ms`, or without end. After that, the reason stays, but waiting does not help.
    fn wait_then_name(&mut self, blocker: Blocker, ms: Option<u64>) {
        match ms {
            Some(0) => self.unconfirmed.push(blocker),
            _ => self.wait(blocker, ms),
        }
    }

    fn member(&mut self, id: MemberId, facts: &DrainFacts, changed_ago: u64) {
        let member = |reason, text: &str| Blocker::new(Kind::Member, reason, id, format!("member {id} {text}"));
        if facts.is_listed {
            return self.wait(member(Reason::StillListed, "still shows the instance to clients"), None);
        }
        if let Some(ago) = facts.lost_ms_ago {
            let text = "has restarted or has seen a member leave, and the clients from before may not have asked again";
            self.wait(member(Reason::ClientsLost, text), Some(POLL_MS.saturating_sub(ago)));
        }
        if facts.is_moving {
            self.wait(
                member(Reason::ClientsMoving, "has just asked subscribers to move"),
                None,
            );
        }
        if facts.is_cut {
            self.wait(
                member(Reason::ClientsUnknown, "has more clients than it can name"),
                None,
            );
        }
        if facts.has_unknown {
            let text = "has not recorded all its clients, because it has too many";
            self.wait(
                member(Reason::ClientsUnknown, text),
                Some(POLL_MS.saturating_sub(changed_ago)),
            );
        }
        if let Some(lag) = facts.eureka_lag_ms {
            let text = "Eureka clients may not have asked again".to_owned();
            let ms = POLL_MS.saturating_add(lag).saturating_sub(changed_ago);
            self.wait(Blocker::new(Kind::Poller, Reason::NotAsked, "Eureka", text), Some(ms));
        }
        if let Some(caches) = &facts.caches {
            let text = "Dubbo's callers may apply the change late, because it follows another one".to_owned();
            let blocker = Blocker::new(Kind::Subscriber, Reason::Cached, "Dubbo", text);
            self.wait(blocker, Some(caches.dubbo_delay_ms));
        }
        let text = format!("resolvers may have cached a DNS answer of member {id}");
        self.wait(
            Blocker::new(Kind::Dns, Reason::Cached, id, text),
            Some(facts.cached_for_ms),
        );
    }

    fn silent_member(&mut self, id: MemberId, silence: &Silence, is_ignored: bool) {
        let text = format!("member {id} does not answer, so its clients are unknown");
        let mut blocker = Blocker::new(Kind::Member, Reason::Silent, id, text);
        blocker.detail = Some(silence.error.clone());
        let down_ms = silence.down_ms.filter(|_| is_ignored);
        self.wait_then_name(blocker, down_ms.map(|ms| POLL_MS.saturating_sub(ms)));
    }

    fn site(&mut self, site: &SiteFacts, is_ignored: bool, cache: Duration) {
        let (reason, text, patience) = match site.state {
            SiteState::Confirmed => return,
            // The site waits for the caches of its own callers.
            SiteState::Waiting => (Reason::NotConfirmed, "has not confirmed", PATIENCE + cache),
            SiteState::Silent => (
                Reason::Silent,
                "has not confirmed, because it has stopped reading",
                RECONNECT,
            ),
            SiteState::Split => (
                Reason::ClientsUnknown,
                "has not confirmed, because some of its nodes are cut off",
                Duration::ZERO,
            ),
            SiteState::PollersLeft | SiteState::Left => (
                Reason::Left,
                "has clients that have left without confirming",
                Duration::ZERO,
            ),
        };
        let mut blocker = Blocker::new(Kind::Site, reason, &site.name, format!("the site {} {text}", site.name));
        blocker.detail.clone_from(&site.note);
        let ms = patience.saturating_sub(site.asked_ago).as_millis() as u64;
        self.wait_then_name(blocker, (is_ignored || reason == Reason::Left).then_some(ms));
    }
}
