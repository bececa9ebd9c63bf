//! Listens to the configuration by long polls, and often moves to another node. It takes whatever it reads after it was told of a
//! change, as SDKs do: they know only MD5s, so they cannot tell an older content from a newer one.

use super::{Client, Hands, PATIENCE_MS};
use crate::facts::Update;
use crate::listeners::POLL_HELD;
use crate::requests::{Reply, Request, RequestId};
use muster_model::MemberId;

const PAUSE_MS: (u64, u64) = (2, 300);

pub struct ConfigListener {
    index: usize,
    server: MemberId,
    wakes_ms: u64,
    waiting: Option<RequestId>,
    /// The MD5 of its copy. Empty if it has none.
    md5: String,
}

impl ConfigListener {
    pub fn new(index: usize, server: MemberId) -> Self {
        Self {
            index,
            server,
            wakes_ms: 1_000 + index as u64 * 59,
            waiting: None,
            md5: String::new(),
        }
    }

    fn ask(&mut self, request: Request, hands: &mut Hands<'_>) {
        self.waiting = Some(hands.send(self.server, request));
        self.wakes_ms = hands.now_ms + POLL_HELD.as_millis() as u64 + PATIENCE_MS;
    }
}

impl Client for ConfigListener {
    fn name(&self) -> String {
        format!("config listener {}", self.index)
    }

    fn wakes_ms(&self) -> u64 {
        self.wakes_ms
    }

    fn act(&mut self, hands: &mut Hands<'_>) {
        if self.waiting.is_some() || hands.random.one_in(2) {
            self.server = hands.another_server(self.server);
        }
        self.ask(Request::Listen(self.md5.clone()), hands);
    }

    fn hear(&mut self, id: RequestId, reply: Reply, hands: &mut Hands<'_>) {
        if self.waiting.take_if(|waiting| *waiting == id).is_none() {
            return;
        }
        match reply {
            Reply::Changed => return self.ask(Request::ReadConfig, hands),
            Reply::Config(version) => {
                self.md5 = version.md5;
                hands.facts.updates.push(Update {
                    client: self.index,
                    at: self.server,
                    version: version.number,
                });
            }
            _ => {}
        }
        self.wakes_ms = hands.now_ms + hands.random.between(PAUSE_MS.0, PAUSE_MS.1);
    }
}
