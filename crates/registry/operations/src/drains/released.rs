//! The adapter for version 0.3.0 and earlier. Their commands judge a drain themselves, and their members only list their subscribers.

use super::verdict::{SiteFacts, SiteState};
use crate::drain_times::RECONNECT;
use crate::proto::{DrainClient, DrainClientKind as Kind, DrainFacts};
use crate::subscribers::{MemberSubscriptions, whole_ms};
use muster_admin_model::answers::{LastPush, MemberSubscribers, Subscriber};
use muster_admin_model::drains::{self, PATIENCE, Verdict};
use muster_admin_model::sites::SiteDrain;
use muster_model::MemberId;
use std::collections::BTreeMap;

/// The subscribers of a service on each member, or why a member does not tell them.
pub type Members = BTreeMap<MemberId, Result<MemberSubscriptions, String>>;

/// Converts the subscribers to the form of the admin API, which [`Confirmations`](muster_admin_model::Confirmations) reads.
pub fn told(members: &Members) -> Vec<MemberSubscribers> {
    let silent = MemberSubscriptions::default();
    let member = |(id, told): (&MemberId, &Result<MemberSubscriptions, String>)| {
        let MemberSubscriptions { subscribers, head } = told.as_ref().unwrap_or(&silent);
        let subscribers = subscribers.iter().map(|(key, info)| Subscriber {
            address: info.shown.to_string(),
            app: info.app.to_string(),
            agent: info.agent.to_string(),
            clusters: key.clusters.to_string(),
            connected: info.connected,
            acked_ms: info.acked_ms,
            failures: info.failures,
            last_push: info.last_push.map(|push| LastPush {
                list_ms: push.list_ms,
                attempts: push.attempts,
                sent_after_ms: push.sent_after.map(whole_ms),
                acked_after_ms: push.acked_after.map(whole_ms),
            }),
        });
        MemberSubscribers {
            id: id.0,
            error: told.as_ref().err().cloned(),
            newest_ms: head.newest_ms,
            shows: head.shows,
            cut: head.cut,
            waiting: head.waiting,
            polled: head.polled,
            subscribers: subscribers.collect(),
        }
    };
    members.iter().map(member).collect()
}

/// Lets a released command wait for what it does not know: for clients that poll as for those of Eureka, and for the caches of load
/// balancers as for those of DNS.
pub fn add_blockers(members: &mut [MemberSubscribers], verdict: &Verdict) {
    if let Some(member) = members.iter_mut().find(|it| it.error.is_none()) {
        member.polled |= verdict.blockers.iter().any(|it| it.kind == drains::Kind::Poller);
        member.shows |= verdict.blockers.iter().any(|it| it.reason == drains::Reason::Cached);
    }
}

/// Adds each site as a subscriber of the first member that has answered.
pub fn add_sites(members: &mut [MemberSubscribers], sites: &[SiteFacts]) {
    let Some(member) = members.iter_mut().find(|it| it.error.is_none()) else {
        return;
    };
    for site in sites {
        let state = match site.state {
            // These commands fail for an unconfirmed site, and have never counted clients that only poll.
            SiteState::Confirmed | SiteState::PollersLeft => SiteDrain::Confirmed,
            SiteState::Waiting if site.asked_ago < PATIENCE => SiteDrain::Waiting,
            SiteState::Silent if site.asked_ago < RECONNECT => SiteDrain::Waiting,
            _ => SiteDrain::Unconfirmed,
        };
        member.waiting += u64::from(state == SiteDrain::Waiting);
        member
            .subscribers
            .push(Subscriber::of_site(&site.name, state, member.newest_ms));
    }
}

/// Returns the facts in the response of a member. An older member is assumed to have withdrawn the instances `withdrawn_ms_ago`.
pub(super) fn facts(response: MemberSubscriptions, withdrawn_ms_ago: Option<u64>) -> DrainFacts {
    let MemberSubscriptions { subscribers, head } = response;
    if let Some(facts) = head.drain {
        return facts;
    }
    let clients = subscribers.into_iter().map(|(key, info)| DrainClient {
        kind: if info.connected {
            Kind::Connected
        } else {
            Kind::Datagrams
        }
        .into(),
        address: info.shown.to_string(),
        clusters: key.clusters.into(),
        agent: info.agent.into(),
        app: info.app.into(),
        has_acked: info.acked_ms >= Some(head.newest_ms),
        ..DrainClient::default()
    });
    let clients: Vec<_> = clients.filter(|_| !head.shows).collect();
    DrainFacts {
        is_listed: head.shows,
        withdrawn_ms_ago,
        // It records neither the clients that poll nor those that leave.
        has_unknown: true,
        is_cut: head.cut,
        confirmed: clients
            .iter()
            .filter(|it| it.kind() == Kind::Connected && it.has_acked)
            .count() as u64,
        clients,
        ..DrainFacts::default()
    }
}
