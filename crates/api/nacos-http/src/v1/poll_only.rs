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
                 firewalls let UDP pass in both directions; behind NAT, subscribe with udpId and send hellos",
            ),
            SubscribeOutcome::PollOnly(Obstacle::TooLarge) => (
                "too_large",
                "the list does not fit into a datagram: subscribe with udpId to get notices, subscribe to fewer clusters, or use gRPC",
            ),
            SubscribeOutcome::PollOnly(Obstacle::Fragments) => (
                "fragments",
                "small datagrams are acknowledged and large ones are not, so the network probably drops IP fragments: subscribe with \
                 udpId and at most udpMaxBytes=1200, let fragments pass, or use gRPC",
            ),
            SubscribeOutcome::Refused => (
                "limit",
                "this node has reached a limit on subscriptions or services: see the metric muster_push_subscriptions_refused_total",
            ),
        };
        Some(Self { reason, message })
    }
}
