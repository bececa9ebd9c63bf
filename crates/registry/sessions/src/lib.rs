//! Whether a connected client is alive, and how it is sent to another node.
//!
//! The rules are pure: the time is an argument, and the result says what to do. `muster-grpc` has the sockets and carries it out.
//! The simulation does the same without sockets.
//!
//! # When an instance leaves a list
//! A deregistration removes an instance at once. Otherwise the kind of its client decides. The times are the defaults.
//!
//! | client | what happens | unhealthy after | removed after | rule |
//! | --- | --- | --- | --- | --- |
//! | gRPC | the connection closes | | at once | [`Session::ending`] |
//! | | it closes just after the client has come from another connection | | the move timeout, 10 s | [`Session::ending`] |
//! | | the machine acknowledges no packets | 3 s | 25 to 27 s | [`Session::look`] |
//! | | the program hangs, and its library is known to answer probes | 10 s | 25 to 27 s | [`Session::check`] |
//! | | the program hangs, with any other library | | 25 to 27 s | [`Session::check`] |
//! | | another connection publishes the instance, and the client answers no probe | | never: the newer connection has it | [`Session::suspect`] |
//! | | the node sends the client away, stops or dies, and the client does not register again | | 30 s | `muster-ephemeral` |
//! | HTTP, ephemeral | no beat arrives | 15 s | 30 s; the metadata can set both times | `muster-ephemeral` |
//! | Eureka | no heartbeat arrives | | the duration of its lease, usually 90 s | `muster-ephemeral` |
//! | persistent | health checks fail | as its cluster's check says | never | `muster-naming` |
//!
//! Silence counts against a client only if the client is its likely cause:
//!
//! | if | then | rule |
//! | --- | --- | --- |
//! | the node has no majority | it marks nothing and ends no lease; the instances of a silent connection get a lease of 30 s | [`Marking`], [`Ending`] |
//! | that has lasted for 30 s | it keeps calls from instances without beats, and after 180 s from those of other nodes' connections | `suspicion` in `muster-ephemeral` |
//! | the node was paused | clients get their full time again | [`Marking`], [`Ending`] |
//! | many connections to the node are silent together | none is marked; when they end, their instances become unhealthy and stay | [`SilenceGuard`] |
//! | half of a large service or of all instances is silent | removals are held for up to five minutes | `brake` in `muster-ephemeral` |
//!
//! `steering` in `muster-naming` keeps calls from the instances of a silent client, but only while their service has others.
//!
//! # How to drive the rules
//! A node has one [`Session`] for each connection, and one [`Grace`], [`CutOff`] and [`SilenceGuard`] for all of them.
//!
//! | when | call |
//! | --- | --- |
//! | a stream opens, is set up or ends | [`Session::open_stream`], [`Session::set_up`], [`Session::close_stream`] |
//! | the client sends something | [`Session::heard`]; for a request also [`Session::fails_check`] or [`Session::fails_request`] |
//! | every [`CHECK_EVERY`] | [`Grace::clients`] and [`CutOff::set`]; for each session [`Session::check`] and [`CutOff::due_round`] |
//! | every [`LOOK_EVERY`] | [`Session::look`], [`SilenceGuard::count`], [`SilenceGuard::marking`], [`Session::answering_changed`] |
//! | the connection has ended | [`Session::ending`], then [`SilenceGuard::ending`] |
//!
//! [`Ending`]: muster_ephemeral::Ending

mod cut_off;
mod departure;
mod grace;
mod session;
mod setup;
mod silence_guard;

pub use cut_off::CutOff;
pub use departure::HOLD_MAX;
pub use grace::Grace;
pub use session::{
    Action, CHECK_EVERY, EndReason, LOOK_EVERY, NodeFacts, STREAMS_MAX, Session, SetupOutcome, StreamEnd, StreamId,
};
pub use setup::Setup;
pub use silence_guard::{Marking, SilenceGuard, are_many};
