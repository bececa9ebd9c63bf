//! What the members report about their subscribers during a drain.

use crate::subscribers::{MemberSubscriptions, whole_ms};
use muster_admin_model::answers::{LastPush, MemberSubscribers, Subscriber};
use muster_model::MemberId;
use std::collections::BTreeMap;

/// The subscribers of a service on each member, or why a member does not tell them.
pub type Members = BTreeMap<MemberId, Result<MemberSubscriptions, String>>;

/// Converts the subscribers to the form of the admin API, which [`Confirmations`](crate::drains::Confirmations) reads.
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
