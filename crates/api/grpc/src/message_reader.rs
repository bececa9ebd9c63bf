//! Reads gRPC messages from the body of a request.

use crate::frame::{Code, PREFIX_BYTES, Status};
use bytes::{Buf, Bytes, BytesMut};
use hyper::body::{Body, Incoming};
use muster_runtime::Permit;
use parking_lot::Mutex;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, ready};

/// Capacity reserved for a long message when its first part arrives. The announced length may be false.
const RESERVED_BYTES_MAX: usize = 64 * 1_024;

/// Limits the bytes of one connection's incomplete messages.
#[derive(Debug)]
pub(crate) struct Budget {
    bytes_max: usize,
    bytes: AtomicUsize,
    /// What the connection has taken from the quota of all connections.
    permit: Option<Mutex<Permit>>,
}

impl Budget {
    pub(crate) fn new(bytes_max: usize) -> Self {
        Self {
            bytes_max,
            bytes: AtomicUsize::new(0),
            permit: None,
        }
    }

    /// Takes the bytes also from the quota of `permit`.
    pub(crate) fn within(bytes_max: usize, permit: Permit) -> Self {
        Self {
            permit: Some(Mutex::new(permit)),
            ..Self::new(bytes_max)
        }
    }

    fn take(&self, bytes: usize) -> bool {
        if !self.take_here(bytes) {
            return false;
        }
        let permit = self.permit.as_ref();
        let taken = permit.is_none_or(|permit| permit.lock().grow(bytes).is_ok());
        if !taken {
            self.bytes.fetch_sub(bytes, Ordering::Relaxed);
        }
        taken
    }

    #[cfg(feature = "fuzzing")]
    pub(crate) fn reserved(&self) -> usize {
        self.bytes.load(Ordering::Relaxed)
    }

    fn take_here(&self, bytes: usize) -> bool {
        let taken = |now: usize| Some(now + bytes).filter(|sum| *sum <= self.bytes_max);
        self.bytes
            .try_update(Ordering::Relaxed, Ordering::Relaxed, taken)
            .is_ok()
    }

    fn give_back(&self, bytes: usize) {
        self.bytes.fetch_sub(bytes, Ordering::Relaxed);
        if let Some(permit) = &self.permit {
            permit.lock().shrink(bytes);
        }
    }
}

/// Why a message cannot be read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ReadError {
    TooLong,
    Compressed,
    /// The budget for incomplete messages is used up.
    NoRoom,
    /// The body ended within a message.
    Truncated,
}

impl ReadError {
    pub(crate) fn status(self) -> Status {
        match self {
            ReadError::TooLong => Status::new(Code::ResourceExhausted, "the message is too long"),
            ReadError::Compressed => Status::new(Code::Unimplemented, "compressed messages are not supported"),
            ReadError::NoRoom => Status::new(Code::ResourceExhausted, "too many incomplete messages"),
            ReadError::Truncated => Status::new(Code::InvalidArgument, "the message is incomplete"),
        }
    }
}

/// Splits the body of a request into messages.
pub(crate) struct MessageReader<B = Incoming> {
    body: B,
    /// Received bytes that are not read yet. Empty unless `partial` is.
    rest: Bytes,
    /// The beginning of a message that arrives in several parts.
    partial: BytesMut,
    bytes_max: usize,
    budget: Arc<Budget>,
    /// Bytes taken from the budget.
    reserved: usize,
}

impl<B: Body<Data = Bytes> + Unpin> MessageReader<B> {
    pub(crate) fn new(body: B, bytes_max: usize, budget: Arc<Budget>) -> Self {
        Self {
            body,
            rest: Bytes::new(),
            partial: BytesMut::new(),
            bytes_max,
            budget,
            reserved: 0,
        }
    }

    /// Returns the next message, or `None` at the end of the body.
    pub(crate) fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<Option<Result<Bytes, ReadError>>> {
        loop {
            match self.split() {
                Ok(None) => {}
                Ok(Some(message)) => return Poll::Ready(Some(Ok(message))),
                Err(error) => return Poll::Ready(Some(Err(error))),
            }
            let frame = match ready!(Pin::new(&mut self.body).poll_frame(context)) {
                Some(Ok(frame)) => frame,
                Some(Err(_)) => return Poll::Ready(Some(Err(ReadError::Truncated))),
                None if self.rest.is_empty() && self.partial.is_empty() => return Poll::Ready(None),
                None => return Poll::Ready(Some(Err(ReadError::Truncated))),
            };
            let Ok(data) = frame.into_data() else {
                continue;
            };
            if let Err(error) = self.append(data) {
                return Poll::Ready(Some(Err(error)));
            }
        }
    }

    /// Returns the bytes of all messages read so far to the budget.
    pub(crate) fn release(&mut self) {
        let kept = self.partial.len().min(self.reserved);
        self.budget.give_back(self.reserved - kept);
        self.reserved = kept;
    }

    fn append(&mut self, data: Bytes) -> Result<(), ReadError> {
        if self.rest.is_empty() && self.partial.is_empty() {
            self.rest = data;
            return Ok(());
        }
        let rest = std::mem::take(&mut self.rest);
        let more = rest.len() + data.len();
        if !self.budget.take(more) {
            return Err(ReadError::NoRoom);
        }
        self.reserved += more;
        if self.partial.is_empty() {
            let announced = length_of(&rest).unwrap_or(0).min(RESERVED_BYTES_MAX);
            self.partial.reserve(more.max(announced + PREFIX_BYTES));
        }
        self.partial.extend_from_slice(&rest);
        self.partial.extend_from_slice(&data);
        Ok(())
    }

    /// Returns the first message if it is complete.
    fn split(&mut self) -> Result<Option<Bytes>, ReadError> {
        let received: &[u8] = match self.partial.is_empty() {
            true => &self.rest,
            false => &self.partial,
        };
        let Some(length) = length_of(received) else {
            return Ok(None);
        };
        if received[0] != 0 {
            return Err(ReadError::Compressed);
        }
        if length > self.bytes_max {
            return Err(ReadError::TooLong);
        }
        if received.len() - PREFIX_BYTES < length {
            return Ok(None);
        }
        if !self.partial.is_empty() {
            self.rest = std::mem::take(&mut self.partial).freeze();
        }
        let mut message = self.rest.split_to(PREFIX_BYTES + length);
        message.advance(PREFIX_BYTES);
        Ok(Some(message))
    }
}

impl<B> Drop for MessageReader<B> {
    fn drop(&mut self) {
        self.budget.give_back(self.reserved);
    }
}

/// Returns the length of the message from its prefix, if that is complete.
fn length_of(bytes: &[u8]) -> Option<usize> {
    let length = bytes.get(1..PREFIX_BYTES)?.first_chunk::<4>()?;
    Some(u32::from_be_bytes(*length) as usize)
}

#[cfg(test)]
mod tests {
    use super::*;
    use hyper::body::Frame;
    use muster_runtime::{Quota, SourceShare};
    use proptest::prelude::*;
    use std::collections::VecDeque;
    use std::convert::Infallible;
    use std::task::Waker;

    struct Parts(VecDeque<Bytes>);

    impl Body for Parts {
        type Data = Bytes;
        type Error = Infallible;

        fn poll_frame(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
            Poll::Ready(self.0.pop_front().map(|part| Ok(Frame::data(part))))
        }
    }

    fn reader(parts: impl IntoIterator<Item = Vec<u8>>, budget: &Arc<Budget>) -> MessageReader<Parts> {
        let parts = parts.into_iter().map(Bytes::from).collect();
        MessageReader::new(Parts(parts), 1_000, budget.clone())
    }

    fn all(reader: &mut MessageReader<Parts>) -> Vec<Result<Bytes, ReadError>> {
        let mut context = Context::from_waker(Waker::noop());
        let mut read = Vec::new();
        while let Poll::Ready(Some(message)) = reader.poll_next(&mut context) {
            let failed = message.is_err();
            read.push(message);
            if failed {
                break;
            }
        }
        read
    }

    fn framed(payload: &[u8]) -> Vec<u8> {
        let mut bytes = vec![0];
        bytes.extend((payload.len() as u32).to_be_bytes());
        bytes.extend(payload);
        bytes
    }

    proptest! {
        #[test]
        fn messages_are_read_correctly_however_the_body_is_split(
            payloads in proptest::collection::vec(proptest::collection::vec(any::<u8>(), 0..200), 0..6),
            cuts in proptest::collection::vec(1_usize..90, 1..40),
        ) {
            let stream: Vec<u8> = payloads.iter().flat_map(|payload| framed(payload)).collect();
            let (mut parts, mut at) = (Vec::new(), 0);
            for cut in cuts.iter().cycle() {
                if at == stream.len() {
                    break;
                }
                let end = (at + cut).min(stream.len());
                parts.push(stream[at..end].to_vec());
                at = end;
            }
            let budget = Arc::new(Budget::new(10_000));
            let mut reader = reader(parts, &budget);
            let read: Vec<Vec<u8>> = all(&mut reader).into_iter().map(|message| message.unwrap().to_vec()).collect();
            prop_assert_eq!(read, payloads);
            drop(reader);
            prop_assert_eq!(budget.bytes.load(Ordering::Relaxed), 0);
        }

        #[test]
        fn no_input_makes_the_reader_panic(parts in proptest::collection::vec(proptest::collection::vec(any::<u8>(), 0..40), 0..10)) {
            let budget = Arc::new(Budget::new(100));
            let mut reader = reader(parts, &budget);
            all(&mut reader);
            drop(reader);
            prop_assert_eq!(budget.bytes.load(Ordering::Relaxed), 0);
        }
    }

    #[test]
    fn long_compressed_and_incomplete_messages_have_errors_of_their_own() {
        let budget = Arc::new(Budget::new(100));
        let first = |parts: Vec<Vec<u8>>| all(&mut reader(parts, &budget)).remove(0);
        assert_eq!(first(vec![vec![0, 0, 0, 4, 0]]), Err(ReadError::TooLong));
        assert_eq!(first(vec![vec![1, 0, 0, 0, 1, 7]]), Err(ReadError::Compressed));
        assert_eq!(first(vec![vec![0, 0, 0, 0, 2, 7]]), Err(ReadError::Truncated));
        assert_eq!(first(vec![vec![0, 0, 0, 1, 0], vec![7; 150]]), Err(ReadError::NoRoom));
    }

    #[test]
    fn a_connection_that_uses_up_its_share_leaves_the_rest_to_others() {
        let all = Quota::new(250, &SourceShare::default());
        let connection = || Budget::within(100, all.permit(std::net::Ipv4Addr::LOCALHOST.into()));
        let (one, other, third) = (connection(), connection(), connection());
        assert!(one.take(60) && !one.take(60) && one.take(40));
        assert!(other.take(100));
        assert!(!third.take(60), "the total has its own limit");
        assert!(third.take(50));
        one.give_back(100);
        assert_eq!(all.used(), 150);
        drop((other, third));
        assert_eq!(all.used(), 0);
    }

    #[test]
    fn a_large_announced_length_allocates_little_before_the_bytes_arrive() {
        let budget = Arc::new(Budget::new(usize::MAX));
        let mut claims = MessageReader::new(Parts(VecDeque::new()), usize::MAX, budget);
        claims.append(Bytes::from_static(&[0, 0xff, 0xff, 0xff, 0xff])).unwrap();
        claims.append(Bytes::from_static(&[7])).unwrap();
        assert!(claims.partial.capacity() <= 2 * RESERVED_BYTES_MAX);
    }
}
