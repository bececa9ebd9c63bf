//! The field `pollOnly` of a list, which tells a subscriber why it gets no pushes.

use muster_push::{Obstacle, SubscribeOutcome};
use serde::Serialize;

#[derive(Clone, Copy, Serialize)]
pub(super) struct PollOnly {
    /// For programs. `docs/features/udp-pushes.md` lists the values.
    pub(super) reason: &'static str,
    message: &'static str,
}

impl PollOnly {
    /// Any web page can make a browser send the request, with an address of the page's choice.
    pub(super) const BROWSER: Self = Self {
        reason: "browser",
        message: "browsers cannot subscribe: send a User-Agent that does not begin with Mozilla/",
    };

    /// Returns `None` for a subscriber that gets pushes.
    pub(super) fn of(outcome: SubscribeOutcome) -> Option<Self> {
        let (reason, message) = match outcome {
            SubscribeOutcome::Pushed => return None,
            SubscribeOutcome::PollOnly(Obstacle::Disabled) => (
                "disabled",
                "this node sends no pushes: check the switch pushEnabled, and that the node is ready",
            ),
            SubscribeOutcome::PollOnly(Obstacle::NotAllowed) => (
                "not_allowed",
                "this node may not send datagrams to the subscriber's address: check the settings udp.allowed and egress.allowed, \
                 and that both use the same IP version",
            ),
            SubscribeOutcome::PollOnly(Obstacle::Unanswered) => (
                "unanswered",
                "the node's datagrams are not acknowledged: check that the subscriber answers at the address that it names, and that \
                 firewalls and NAT let UDP pass in both directions",
            ),
            SubscribeOutcome::PollOnly(Obstacle::TooLarge) => (
                "too_large",
                "the list does not fit into a datagram: subscribe to fewer clusters, or use gRPC",
            ),
            SubscribeOutcome::Refused => (
                "limit",
                "this node has reached a limit on subscriptions or services: see the metric muster_push_subscriptions_refused_total",
            ),
        };
        Some(Self { reason, message })
    }

    /// Adds the field to `list`, which is a JSON object with other fields.
    pub(super) fn append_to(self, list: &mut Vec<u8>) {
        let closing_brace = list.pop();
        list.extend_from_slice(br#","pollOnly":"#);
        serde_json::to_writer(&mut *list, &self).expect("writing to a Vec never fails");
        list.extend(closing_brace);
    }
}
