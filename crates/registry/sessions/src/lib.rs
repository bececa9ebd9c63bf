//! Whether a connected client is alive, and how it is sent to another node.
//!
//! The rules are pure: the time is an argument, and the result says what to do. `muster-grpc` has the sockets and carries it out.
//! The simulation does the same without sockets.
//!
//! # When an instance leaves a list
//! A deregistration removes an instance at once. Otherwise the kind of its client decides. The times are the defaults.
//!
//! Before its removal, the instance of a silent client counts as unhealthy. Callers see that only while its service has working instances:
//! a gRPC client's instance is then left out of their lists, and an HTTP client's is flagged. `steering` in `muster-naming` has that rule.
//!
//! | client | what happens | unhealthy after | removed after | rule |
//! | --- | --- | --- | --- | --- |
//! | gRPC | the connection closes | | at once | [`Session::ending`] |
//! | | it closes just after the client has come from another connection | | the move timeout, 10 s | [`Session::ending`] |
//! | | the machine acknowledges no packets, on a direct connection | 3 s | 25 to 27 s | [`Session::look`] |
//! | | the machine dies behind a proxy such as nginx | as if the program hangs | 25 to 27 s | [`Session::check`] |
//! | | the program hangs, and its library answers probes, as those for Java, Go, Python, Rust and C# do | 10 s | 25 to 27 s | [`Session::check`] |
//! | | the program hangs, with any other library | | 25 to 27 s | [`Session::check`] |
//! | | another connection publishes the instance, and the client answers no probe | | never: the newer connection has it | [`Session::suspect`] |
//! | | the node sends the client away or stops, and the client does not register again | | 30 s | `muster-ephemeral` |
//! | HTTP, ephemeral | no beat arrives | 15 s | 30 s; the metadata can set both times | `muster-ephemeral` |
//! | Eureka | no heartbeat arrives | | the duration of its lease, usually 90 s | `muster-ephemeral` |
//! | persistent | health checks fail | as its cluster's check says | never | `muster-naming` |
//!
//! When the client's node dies, the other nodes keep its instances:
//!
//! | client | if it reaches another node | if it does not |
//! | --- | --- | --- |
//! | gRPC | it registers again, and stays listed | removed within 35 s of the node's death, and healthy until then |
//! | HTTP, ephemeral | its beats count there | removed within 35 s of the node's death, and can be healthy until then |
//! | Eureka | its heartbeats count there | removed within the duration of its lease and 5 s |
//! | persistent | nothing changes | nothing changes: another node takes over its health checks |
//!
//! The node that takes over a lease gives it its full time. If that node dies too, the time starts again (G6), and so it does when all
//! nodes restart. A `membership.dead_after_ms` above its default delays the takeover by the difference.
//!
//! Silence counts against a client only if the client is its likely cause:
//!
//! | if | then | rule |
//! | --- | --- | --- |
//! | the node has no majority | it takes back the marks that the cut may have caused, makes none, and ends no lease; the instances of a silent connection get a lease of 30 s | [`Marking`], [`Ending`] |
//! | it lost the majority longer ago than an instance's delete timeout: 30 s, or usually 90 s for Eureka | it keeps calls from the instance if its beats are overdue; for another node's connection it waits 180 s | `suspicion` in `muster-ephemeral` |
//! | it has had no majority since its start | it does so after 15 s without a beat, 30 s for gRPC, or Eureka's lease; a Nacos server that starts alone would not list the stored instances at all | `suspicion` in `muster-ephemeral` |
//! | the node was paused | clients get their full time again | [`Marking`], [`Ending`] |
//! | 10 connections to the node, and 30 % of all, are silent together | none is marked; when they end, their instances become unhealthy and get a lease of 30 s, whose end the next row can hold; if a member was just lost, they are removed | [`SilenceGuard`] |
//! | half of a service or of all instances is silent, and at least 10 | removals are held for up to five minutes | `brake` in `muster-ephemeral` |
//!
//! # How to drive the rules
//! A node has one [`Session`] for each connection, and one [`Grace`], [`CutOff`] and [`SilenceGuard`] for all of them.
//!
//! | when | call |
//! | --- | --- |
//! | a stream opens, is set up or ends | [`Session::open_stream`], [`Session::set_up`], [`Session::close_stream`] |
//! | the client sends something | [`Session::heard`]; for a request also [`Session::fails_check`] or [`Session::fails_request`] |
//! | every [`CHECK_EVERY`] | [`Grace::clients`] and [`CutOff::set`]; for each session [`Session::check`] and [`CutOff::due_round`] |
//! | every [`LOOK_EVERY`] | [`Session::look`], [`SilenceGuard::count`], [`SilenceGuard::marking`], [`Marking::apply`] |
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
pub use silence_guard::{Marking, OwnState, SilenceGuard, are_many};
