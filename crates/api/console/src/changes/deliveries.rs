//! Finds out which subscribers have the newest list of a service.

use super::view::{Delivery, DeliveryRow};
use muster_admin_model::answers::Subscriber;
use muster_model::MemberId;
use muster_operations::subscribers::{MemberSubscriptions, SubscriberInfo, SubscriberKey, whole_ms};
use std::collections::BTreeMap;

/// Whether a subscriber has the newest list.
fn state(report: &MemberSubscriptions, info: &SubscriberInfo) -> Delivery {
    let only_polls = !info.connected && info.failures >= Subscriber::POLLS_FROM_FAILURES;
    let has_newest = info.acked_ms >= Some(report.head.newest_ms);
    if info.loses_fragments {
        return Delivery::LosesFragments;
    }
    // A UDP subscriber can have the list from a poll, and still sees each change late.
    if info.is_too_large && !(info.connected && has_newest) {
        return Delivery::TooLarge;
    }
    match (has_newest, only_polls, info.failures) {
        (true, true, _) => Delivery::Polled,
        (true, false, _) => Delivery::Confirmed,
        (false, _, 0) => Delivery::Behind,
        (false, _, _) => Delivery::Unanswered,
    }
}

/// Which list a subscriber has.
pub(crate) fn delivery(member: MemberId, report: &MemberSubscriptions, info: &SubscriberInfo) -> DeliveryRow {
    let push = info.last_push.filter(|push| push.list_ms == report.head.newest_ms);
    let sent = push.and_then(|push| push.sent_after);
    let acked = push.and_then(|push| push.acked_after);
    DeliveryRow {
        address: info.shown.to_string(),
        application: info.app.to_string(),
        member: member.0,
        delivery: state(report, info),
        attempts: push.map_or(0, |push| push.attempts),
        sent_ms: sent.map(whole_ms),
        confirmed_ms: sent.zip(acked).map(|(sent, acked)| whole_ms(sent + acked)),
    }
}

/// What a member knows about a subscriber.
#[derive(Clone, Copy)]
pub(crate) struct SubscriberReport<'a> {
    pub(crate) member: MemberId,
    pub(crate) report: &'a MemberSubscriptions,
    pub(crate) info: &'a SubscriberInfo,
}

/// Returns the subscribers on all members that have answered. A subscriber of several members is returned once. It has the newest
/// list if one of these members knows that.
pub(crate) fn distinct_subscribers(
    members: &BTreeMap<MemberId, Result<MemberSubscriptions, String>>,
) -> BTreeMap<&SubscriberKey, SubscriberReport<'_>> {
    let mut found = BTreeMap::new();
    for (id, report) in members {
        let Ok(report) = report else { continue };
        for (key, info) in &report.subscribers {
            let here = SubscriberReport {
                member: *id,
                report,
                info,
            };
            let best = found.entry(key).or_insert(here);
            if state(report, info) > state(best.report, best.info) {
                *best = here;
            }
        }
    }
    found
}
