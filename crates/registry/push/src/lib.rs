//! Sends service lists to subscribers and repeats them until they are acknowledged.
//!
//! A subscription is a small state, not a queue: it knows which list the subscriber has and whether there may be a newer one
//! (`dirty`). One delivery per subscription is in flight, and every attempt carries the newest list. Memory is therefore bounded
//! by the number of subscriptions. A [`Sink`] encodes and sends the lists; `muster_grpc` and `muster_udp` implement it.
//!
//! - A change of a quiet service is pushed at once. Frequent changes are merged for 10 to 500 ms.
//! - Each client and the node as a whole have a budget of bytes per second. After a push, the subscription pauses until both budgets have
//!   covered the bytes of that push. Small lists do not wait for large ones.
//! - Subscriptions are sharded by host, or by connection. A shard consists of an engine (pure rules: no clock, no I/O) and
//!   a worker that asks the engine what is due, fetches the newest lists, gives them to the sink and reports the outcomes.
//!
//! # UDP subscribers
//! - An unacknowledged datagram is repeated after 1, 3 and 10 s. After three unacknowledged datagrams in a row, the client is told to poll
//!   more often. Each poll then allows one more attempt, until an ack arrives.
//! - An address gets no list before it has answered a small probe, because anyone can send a poll with somebody else's
//!   address. Tokens cannot be guessed, so only the receiver of a datagram can acknowledge it.
//! - A subscriber that opts in is known by an id. It sends a *hello* with that id, and the source of the hello is probed like any address.
//!   So pushes pass its NAT. If a list is too large for it, it gets a *notice*, fetches the list, and only then acknowledges. The
//!   engine treats a notice like a push of the list, also in the budgets.
//! - If a datagram that may travel in IP fragments gets no ack, a probe follows. Its ack tells lost fragments from a blocked port.
//! - Java 1.x clients apply every datagram, also an old one that arrives late. So the newest list is sent again when
//!   the ack of an already finished datagram arrives.
//! - A push within 500 ms of a poll can reach the client before the older response to that poll. So the push is repeated after the 500 ms,
//!   and only the ack of the repetition confirms the list.
//! - During a migration, a Java 1.x client that can move between Nacos and muster gets no pushes for its own service, and polls it instead.
//!   The two registries describe its instance differently, and each such difference makes the client postpone its next beat.
//!
//! # Subscribers on a connection
//! - A connection has one subscription per service. It is pushed once when it is new, 10 ms after the answer to the
//!   request, and lives as long as the connection.
//! - An unacknowledged list is sent three times, 5 s apart. After that the attempts go on with pauses that grow from 1 to 30 s,
//!   until the client acknowledges one or disconnects.
//! - A client that supports deltas gets only the difference to the list that it has acknowledged. A repeated attempt contains the whole
//!   list, and so does the attempt after the client has refused a delta.
//! - If the connection's send queue is full, the attempt is repeated after 20 ms; the pause doubles up to 1 s.

mod address;
mod budget;
mod config;
mod delivery;
mod engine;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod handle;
mod metrics;
mod pace;
mod shard;
mod subscription;
mod target;
mod token;

pub use config::Config;
pub use delivery::{Delivery, SendOutcome, Sink, Snapshots};
pub use handle::Push;
pub use subscription::{
    Counts, Departures, LastPush, Obstacle, Reach, Right, SubscribeOutcome, SubscriptionInfo, SubscriptionKey,
    SubscriptionStatus,
};
pub use target::{SubscriberId, Target};
