//! The queue of messages to be sent on a stream.

use crate::frame::{SplitPayload, Status};
use crate::metrics::GRPC_QUEUED;
use bytes::Bytes;
use muster_runtime::{Full, Permit, Quota, SourceShare};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

/// Limit on the messages in one queue. Clients subscribe to a few hundred services at most; further pushes wait in `push`.
const MESSAGES_MAX: usize = 256;

/// Limit on the bytes in one queue. An empty queue also accepts a longer message.
const BYTES_MAX: usize = 16 << 20;

/// Limit on the bytes in all queues of the node. Beyond it only empty queues accept a message, so clients that read still
/// get everything. The queues of a source that has used its share accept no pushes.
const NODE_BYTES_MAX: usize = 512 << 20;

/// Limit on queued messages of one subscription. A client that has not read three lists of a service does not need a fourth.
const PER_TOPIC_MAX: usize = 3;

/// Capacity that an empty queue keeps.
const EMPTY_CAPACITY_MAX: usize = 8;

/// Creates the limit on the bytes in the queues of all streams.
pub(crate) fn queued_bytes(share: &SourceShare) -> Arc<Quota> {
    Quota::new(NODE_BYTES_MAX, share).watched_as("queued_push_bytes")
}

/// Why a message was not queued.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum QueueError {
    Full,
    Ended,
}

/// The queue of one stream. `push` and the handlers fill it; the stream empties it as fast as the client reads.
pub(crate) struct Outbox(Mutex<Queue>);

struct Queue {
    messages: VecDeque<QueuedMessage>,
    bytes: usize,
    /// The same bytes, as part of all queues.
    permit: Permit,
    /// When a message was last taken, or the first one was queued.
    waiting_since: Option<Instant>,
    end: Option<Status>,
    /// The tasks that send and receive on the stream.
    sender: Option<Waker>,
    receiver: Option<Waker>,
}

struct QueuedMessage {
    message: SplitPayload,
    topic: Option<u64>,
}

impl Outbox {
    /// Creates an empty queue. `permit` is for nothing yet.
    pub(crate) fn new(permit: Permit) -> Self {
        Self(Mutex::new(Queue {
            messages: VecDeque::new(),
            bytes: 0,
            permit,
            waiting_since: None,
            end: None,
            sender: None,
            receiver: None,
        }))
    }

    pub(crate) fn put(&self, message: Bytes, now: Instant) -> Result<(), QueueError> {
        self.put_with_topic(None, message, now)
    }

    /// Queues a message. The client only needs the newest one of each `topic`, so few of a topic are accepted.
    pub(crate) fn put_with_topic(
        &self,
        topic: Option<u64>,
        message: impl Into<SplitPayload>,
        now: Instant,
    ) -> Result<(), QueueError> {
        let message = message.into();
        let mut queue = self.0.lock();
        if queue.end.is_some() {
            return Err(QueueError::Ended);
        }
        if !queue.has_room(topic, message.len()) {
            return Err(QueueError::Full);
        }
        queue.bytes += message.len();
        queue.permit.grow_anyway(message.len());
        queue.messages.push_back(QueuedMessage { message, topic });
        queue.waiting_since.get_or_insert(now);
        GRPC_QUEUED.inc();
        let sender = queue.sender.take();
        drop(queue);
        sender.inspect(Waker::wake_by_ref);
        Ok(())
    }

    /// Ends the stream. Queued messages are dropped and no more are accepted. The first status counts.
    pub(crate) fn end(&self, status: Status) {
        let mut queue = self.0.lock();
        if queue.end.is_some() {
            return;
        }
        queue.end = Some(status);
        queue.clear();
        let tasks = [queue.sender.take(), queue.receiver.take()];
        drop(queue);
        tasks.into_iter().flatten().for_each(Waker::wake);
    }

    /// Returns the next message, or the status of the ended stream.
    pub(crate) fn poll_take(&self, context: &mut Context<'_>, now: Instant) -> Poll<Result<SplitPayload, Status>> {
        let mut queue = self.0.lock();
        if let Some(status) = queue.end {
            return Poll::Ready(Err(status));
        }
        let Some(QueuedMessage { message, .. }) = queue.messages.pop_front() else {
            queue.sender = Some(context.waker().clone());
            return Poll::Pending;
        };
        GRPC_QUEUED.dec();
        queue.bytes -= message.len();
        queue.permit.shrink(message.len());
        queue.waiting_since = (!queue.messages.is_empty()).then_some(now);
        if queue.messages.is_empty() {
            queue.messages.shrink_to(EMPTY_CAPACITY_MAX);
        }
        Poll::Ready(Ok(message))
    }

    /// Whether the stream has ended. If not, the receiving task is woken when it does.
    pub(crate) fn poll_ended(&self, context: &mut Context<'_>) -> bool {
        let mut queue = self.0.lock();
        if queue.end.is_none() {
            queue.receiver = Some(context.waker().clone());
        }
        queue.end.is_some()
    }

    /// Returns how long messages have been waiting without any being taken.
    pub(crate) fn blocked_for(&self, now: Instant) -> Duration {
        let since = self.0.lock().waiting_since;
        since.map_or(Duration::ZERO, |since| now.saturating_duration_since(since))
    }
}

impl Queue {
    fn has_room(&self, topic: Option<u64>, bytes: usize) -> bool {
        let of_topic = || self.messages.iter().filter(|queued| queued.topic == topic).count();
        let is_short = || {
            self.messages.len() < MESSAGES_MAX
                && self.bytes + bytes <= BYTES_MAX
                && (topic.is_none() || of_topic() < PER_TOPIC_MAX)
        };
        match self.permit.reached() {
            None => self.messages.is_empty() || is_short(),
            Some(Full::Total) => self.messages.is_empty(),
            // Requests of the server are short, and clients wait for the first one.
            Some(Full::Source) => self.messages.is_empty() && topic.is_none(),
        }
    }

    fn clear(&mut self) {
        GRPC_QUEUED.sub(self.messages.len() as i64);
        self.permit.shrink(self.bytes);
        self.messages = VecDeque::new();
        self.bytes = 0;
        self.waiting_since = None;
    }
}

impl Drop for Queue {
    fn drop(&mut self) {
        self.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::frame::Code;
    use muster_runtime::Clock;
    use std::net::IpAddr;

    const GONE: Status = Status::new(Code::Unavailable, "gone");

    fn outbox() -> Outbox {
        Outbox::new(queued_bytes(&SourceShare::default()).permit([10, 0, 0, 1].into()))
    }

    fn take(outbox: &Outbox, now: Instant) -> Poll<Result<Bytes, Status>> {
        outbox
            .poll_take(&mut Context::from_waker(Waker::noop()), now)
            .map_ok(|it| it.shared)
    }

    #[test]
    fn a_full_queue_refuses_messages_until_one_is_taken() {
        let (outbox, now) = (outbox(), Clock::system().now());
        for _ in 0..MESSAGES_MAX {
            outbox.put(Bytes::from_static(b"x"), now).unwrap();
        }
        assert_eq!(outbox.put(Bytes::from_static(b"x"), now), Err(QueueError::Full));
        assert!(take(&outbox, now).is_ready());
        assert_eq!(outbox.put(Bytes::from_static(b"x"), now), Ok(()));
    }

    #[test]
    fn an_empty_queue_accepts_a_message_longer_than_the_limit() {
        let (outbox, now) = (outbox(), Clock::system().now());
        outbox.put(Bytes::from(vec![0; BYTES_MAX + 1]), now).unwrap();
        assert_eq!(outbox.put(Bytes::from_static(b"x"), now), Err(QueueError::Full));
    }

    #[test]
    fn clients_that_do_not_read_do_not_block_the_queues_of_others() {
        let (all, now) = (queued_bytes(&SourceShare::default()), Clock::system().now());
        let of_host = |host: u8| Outbox::new(all.permit(IpAddr::from([10, 0, 0, host])));
        let (stalled, reading) = (of_host(1), of_host(2));
        let message = || Bytes::from_static(b"x");
        stalled.put(Bytes::from(vec![0; NODE_BYTES_MAX]), now).unwrap();
        let other = of_host(1);
        assert_eq!(other.put_with_topic(Some(1), message(), now), Err(QueueError::Full));
        assert_eq!(other.put(message(), now), Ok(()), "the limit is only for pushes");
        drop(other);
        for _ in 0..3 {
            assert_eq!(reading.put(message(), now), Ok(()));
            assert_eq!(reading.put(message(), now), Err(QueueError::Full));
            assert!(take(&reading, now).is_ready());
        }
        stalled.end(GONE);
        assert_eq!(all.used(), 0);
        assert_eq!([(); 2].map(|()| reading.put(message(), now)), [Ok(()), Ok(())]);
        drop(reading);
        assert_eq!(all.used(), 0);
    }

    #[test]
    fn each_subscription_has_its_own_limit_of_queued_messages() {
        let (outbox, now) = (outbox(), Clock::system().now());
        let put = |topic| outbox.put_with_topic(topic, Bytes::from_static(b"x"), now);
        for topic in [Some(1), Some(2)] {
            for _ in 0..PER_TOPIC_MAX {
                assert_eq!(put(topic), Ok(()));
            }
            assert_eq!(put(topic), Err(QueueError::Full));
        }
        for _ in 0..2 * PER_TOPIC_MAX {
            assert_eq!(put(None), Ok(()), "requests of the server have no topic");
        }
        assert!(take(&outbox, now).is_ready());
        assert_eq!(put(Some(1)), Ok(()));
        assert_eq!(put(Some(2)), Err(QueueError::Full));
    }

    #[test]
    fn the_end_of_a_stream_drops_queued_messages_and_refuses_new_ones() {
        let (outbox, now) = (outbox(), Clock::system().now());
        outbox.put(Bytes::from_static(b"x"), now).unwrap();
        outbox.end(GONE);
        outbox.end(Status::OK);
        assert_eq!(take(&outbox, now), Poll::Ready(Err(GONE)));
        assert_eq!(outbox.put(Bytes::from_static(b"x"), now), Err(QueueError::Ended));
    }

    #[test]
    fn a_queue_is_blocked_from_the_time_its_last_message_was_taken() {
        let (outbox, start) = (outbox(), Clock::system().now());
        let at = |seconds| start + Duration::from_secs(seconds);
        assert_eq!(outbox.blocked_for(at(5)), Duration::ZERO);
        outbox.put(Bytes::from_static(b"x"), at(5)).unwrap();
        outbox.put(Bytes::from_static(b"x"), at(7)).unwrap();
        assert_eq!(outbox.blocked_for(at(9)), Duration::from_secs(4));
        assert!(take(&outbox, at(10)).is_ready());
        assert_eq!(outbox.blocked_for(at(13)), Duration::from_secs(3));
        assert!(take(&outbox, at(14)).is_ready());
        assert_eq!(outbox.blocked_for(at(60)), Duration::ZERO);
    }
}
