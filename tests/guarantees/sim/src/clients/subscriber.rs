//! A UDP subscriber. It polls every ten seconds and acknowledges the pushes in between.
//!
//! Every second one opts in: it gets [notices](is_announced) for large lists, and follows the rules of the SDK. The others are like Nacos's
//! clients 1.x.

use super::{Client, Hands, Held, PushedList, Waiting};
use crate::names::Service;
use crate::requests::{List, Reply, Request, RequestId};
use muster_model::MemberId;
use muster_wire::{ArrivedList, HeldList};
use std::net::SocketAddr;

/// The interval of polls: the `cacheMillis` in the answers to subscribers that get pushes.
pub(super) const POLL_EVERY_MS: u64 = 10_000;
const RETRY_MS: u64 = 200;
/// The address for its datagrams. The port identifies the client.
pub(super) const PORT_BASE: u16 = 20_000;

pub fn opts_in(client: usize) -> bool {
    client % 2 == 1
}

/// Whether the list is too large for a datagram. An odd number of instances counts as large, so that notices and lists alternate.
fn is_announced(list: &List) -> bool {
    list.instances.len() % 2 == 1
}

fn checksum(list: &List) -> String {
    format!("{:?}", list.instances)
}

pub struct Subscriber {
    index: usize,
    service: Service,
    server: MemberId,
    waiting: Option<Waiting>,
    wakes_ms: u64,
    list: Option<List>,
    polled_ms: Option<u64>,
    held: HeldList,
    /// A notice has come after the last poll was sent.
    polls_again: bool,
    /// The notices whose lists it lacks, with their senders.
    awaited: Vec<(MemberId, PushedList)>,
}

impl Subscriber {
    pub fn new(index: usize, service: Service, server: MemberId) -> Self {
        Self {
            index,
            service,
            server,
            waiting: None,
            wakes_ms: 300 + index as u64 * 211,
            list: None,
            polled_ms: None,
            held: HeldList::default(),
            polls_again: false,
            awaited: Vec::new(),
        }
    }

    fn address(&self) -> SocketAddr {
        SocketAddr::from(([10, 8, 0, 1], PORT_BASE + self.index as u16))
    }

    fn fail(&mut self, hands: &mut Hands<'_>) {
        self.waiting = None;
        self.polled_ms = None;
        self.server = hands.another_server(self.server);
        self.wakes_ms = hands.now_ms + RETRY_MS;
    }

    /// Ignores a list that is older than the present one, as SDKs do.
    fn take_list(&mut self, list: List, is_polled: bool) {
        let arrived = ArrivedList {
            stamp_ms: list.stamp_ms,
            checksum: is_polled.then(|| checksum(&list)),
            differs: self.list.as_ref().is_none_or(|held| held.instances != list.instances),
        };
        let replaces = match is_polled && opts_in(self.index) {
            true => self.held.polled(arrived),
            false => self.held.pushed(arrived),
        };
        if replaces {
            self.list = Some(list);
        }
    }

    fn has(&mut self, announced: &List) -> bool {
        self.held.announced(announced.stamp_ms, &checksum(announced))
    }
}

impl Client for Subscriber {
    fn name(&self) -> String {
        format!("subscriber {}", self.index)
    }

    fn wakes_ms(&self) -> u64 {
        self.wakes_ms
    }

    fn act(&mut self, hands: &mut Hands<'_>) {
        if self.waiting.is_some_and(|waiting| hands.now_ms >= waiting.until_ms) {
            return self.fail(hands);
        }
        let request = Request::Poll {
            service: self.service,
            address: self.address(),
        };
        let id = hands.send(self.server, request);
        self.polls_again = false;
        self.waiting = Some(Waiting::new(id, hands.now_ms));
        self.wakes_ms = hands.now_ms + super::PATIENCE_MS;
    }

    fn hear(&mut self, id: RequestId, reply: Reply, hands: &mut Hands<'_>) {
        if self.waiting.is_none_or(|waiting| waiting.id != id) {
            return;
        }
        self.waiting = None;
        let Reply::List(list) = reply else {
            return self.fail(hands);
        };
        // The stamps of two nodes do not tell which list is newer. Java and Node.js take the answer of the new one.
        if self.polled_ms.is_none() {
            (self.list, self.held) = (None, HeldList::default());
        }
        self.take_list(list, true);
        self.polled_ms = Some(hands.now_ms);
        self.wakes_ms = hands.now_ms + if self.polls_again { 0 } else { POLL_EVERY_MS };
    }

    fn pushed(&mut self, from: MemberId, pushed: &PushedList, now_ms: u64) -> bool {
        if !opts_in(self.index) || !is_announced(&pushed.list) {
            self.take_list(pushed.list.clone(), false);
            return true;
        }
        if self.has(&pushed.list) {
            return true;
        }
        self.awaited.push((from, pushed.clone()));
        self.polls_again = true;
        if self.waiting.is_none() {
            self.wakes_ms = now_ms;
        }
        false
    }

    fn late_acks(&mut self) -> Vec<(MemberId, PushedList)> {
        let awaited = std::mem::take(&mut self.awaited);
        let (acknowledged, rest) = awaited.into_iter().partition(|(_, notice)| self.has(&notice.list));
        if self.polls_again {
            self.awaited = rest;
        }
        acknowledged
    }

    fn holds(&self) -> Option<Held> {
        Some(Held {
            server: self.server,
            list: List {
                stamp_ms: self.held.stamp_ms(),
                ..self.list.clone()?
            },
            since_ms: self.polled_ms?,
        })
    }
}
