//! Repeats a datagram that may have overtaken the answer to a poll.
//!
//! The 1.x clients for Java, Go and Node apply whichever list arrives last, so the older answer would replace the push that they have
//! acknowledged. The push is not delayed. The newest list is sent again when the answer has had time to arrive.

use super::Engine;
use super::subscription::{PollAnswer, Repeat, Subscription};
use crate::delivery::SnapshotId;
use crate::subscription::SubscriptionId;
use std::time::Instant;

impl Subscription {
    /// While there is one, an ack does not prove which list the subscriber has.
    pub(super) fn repeat(&self) -> Option<Repeat> {
        self.poll_answer.as_ref()?.repeat
    }

    /// Makes the subscriber need the newest list again, if a repeat is due and a new delivery starts.
    pub(super) fn start_repeat(&mut self) {
        if self.in_flight.is_none()
            && let Some(answer) = &mut self.poll_answer
            && answer.repeat == Some(Repeat::Due)
        {
            answer.repeat = None;
            self.told = None;
        }
    }
}

impl Engine {
    /// Records that a poll is answered with `list`.
    pub(super) fn note_answer(&mut self, id: SubscriptionId, list: SnapshotId, now: Instant) {
        let Some(subscription) = self.subscriptions.get_mut(&id) else {
            return;
        };
        // The SDK reads no datagram while it waits for an answer.
        if subscription.is_connected() || subscription.info.agent.starts_with("muster-sdk") {
            return;
        }
        subscription.poll_answer = Some(Box::new(PollAnswer {
            list,
            arrives_by: now + self.config.answer_wait,
            repeat: subscription.repeat(),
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
            answer.repeat = Some(Repeat::At(answer.arrives_by));
            self.repeats.insert((answer.arrives_by, id));
            if subscription.acked.is_some_and(|acked| acked.is_newer_than(answer.list)) {
                subscription.acked = Some(answer.list);
            }
        }
    }

    /// Handles the end of the wait for an answer.
    pub(super) fn make_repeat_due(&mut self, id: SubscriptionId) {
        if let Some(subscription) = self.subscriptions.get_mut(&id)
            && let Some(answer) = &mut subscription.poll_answer
        {
            answer.repeat = Some(Repeat::Due);
            subscription.dirty = true;
            self.queue_dirty([id]);
        }
    }
}
