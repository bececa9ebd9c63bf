//! Repeats a push that may have overtaken the answer to a poll.
//!
//! The 1.x clients for Java, Go and Node, and Java 2.0 and 2.1, apply whichever list arrives last, so the older answer would replace the
//! push that they have acknowledged. The push is not delayed. The newest list is sent again when the answer has had time to arrive, and
//! when the budgets have paid for the push. The repeat itself is free, because there is at most one for each poll.

use super::Engine;
use super::subscription::{PollAnswer, Repeat, Subscription};
use crate::delivery::SnapshotId;
use crate::subscription::SubscriptionId;
use muster_model::{ConnectionId, ServiceKey};
use std::time::Instant;

impl Subscription {
    pub(super) fn repeat(&self) -> Option<Repeat> {
        self.poll_answer.as_ref()?.repeat.map(|(repeat, _)| repeat)
    }

    /// Returns the oldest list that the subscriber can hold after its ack of `acked`.
    pub(super) fn proven_by_ack(&self, acked: SnapshotId) -> SnapshotId {
        match self.poll_answer.as_ref().and_then(|answer| answer.repeat) {
            Some((_, overtaken)) if acked.is_newer_than(overtaken) => overtaken,
            _ => acked,
        }
    }
}

impl Engine {
    /// Records that a request that adds or renews a subscription is answered with `list`.
    pub(super) fn note_answer(&mut self, id: SubscriptionId, list: SnapshotId, now: Instant) {
        let can_be_overtaken = |it: &Subscription| !it.is_connected() && !it.info.reads_answer_first;
        if self.subscriptions.get(&id).is_some_and(can_be_overtaken) {
            self.note_poll(id, list, now);
        }
    }

    /// Records that a query on a connection is answered with `list`. Does nothing unless the connection subscribes to the service.
    pub(crate) fn note_query(
        &mut self,
        service: &ServiceKey,
        connection: ConnectionId,
        list: SnapshotId,
        now: Instant,
    ) {
        if let Some(&id) = self
            .connections
            .get(&connection)
            .and_then(|services| services.get(service))
        {
            self.note_poll(id, list, now);
        }
    }

    fn note_poll(&mut self, id: SubscriptionId, list: SnapshotId, now: Instant) {
        // This answer can overtake the previous one, too.
        self.repeat_if_overtaken(id, now);
        let Some(subscription) = self.subscriptions.get_mut(&id) else {
            return;
        };
        subscription.poll_answer = Some(Box::new(PollAnswer {
            list,
            arrives_by: now + self.config.answer_wait,
            repeat: subscription.poll_answer.take().and_then(|previous| previous.repeat),
        }));
        // The caller has read the list earlier, so a newer one can have been pushed already.
        self.repeat_if_overtaken(id, now);
    }

    /// Plans a repeat if a newer list was sent than that of an answer which may still be on its way.
    pub(super) fn repeat_if_overtaken(&mut self, id: SubscriptionId, now: Instant) {
        if let Some(subscription) = self.subscriptions.get_mut(&id)
            && let Some(answer) = &mut subscription.poll_answer
            && now < answer.arrives_by
            && answer.repeat.is_none()
            && subscription.shown.is_newer_than(answer.list)
        {
            answer.repeat = Some((Repeat::At(answer.arrives_by), answer.list));
            self.repeats.insert((answer.arrives_by, id));
            subscription.acked = subscription.acked.map(|acked| subscription.proven_by_ack(acked));
        }
    }

    /// Handles the end of the wait for an answer.
    pub(super) fn make_repeat_due(&mut self, id: SubscriptionId) {
        if let Some(subscription) = self.subscriptions.get_mut(&id)
            && let Some(answer) = &mut subscription.poll_answer
            && let Some((repeat, _)) = &mut answer.repeat
        {
            *repeat = Repeat::Due;
            subscription.dirty = true;
            self.queue_dirty([id]);
        }
    }

    /// Makes the subscriber need the newest list again, if a repeat is due and a new delivery starts.
    pub(super) fn start_repeat(&mut self, id: SubscriptionId) {
        if let Some(subscription) = self.subscriptions.get_mut(&id)
            && subscription.in_flight.is_none()
            && let Some(answer) = &mut subscription.poll_answer
            && let Some((Repeat::Due, _)) = answer.repeat
        {
            answer.repeat = None;
            subscription.told = None;
            // The ack of an abandoned delivery must not count for the repeat.
            let (recipient, abandoned) = (subscription.recipient(), std::mem::take(&mut subscription.sent));
            self.finish_tokens(id, recipient, &abandoned);
        }
    }
}
