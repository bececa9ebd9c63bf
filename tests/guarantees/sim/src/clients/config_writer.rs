//! Publishes one version of the configuration after the other. It stays with one node, and so finds out whether writes work there.

use super::{Client, Hands, PATIENCE_MS};
use crate::facts::Publication;
use crate::listeners::WRITE_WITHIN;
use crate::requests::{Reply, Request, RequestId};
use muster_model::MemberId;

/// The sizes of contents. The last one needs several packets.
const BYTES: [usize; 3] = [20, 200, 3_000];
const PAUSE_MS: (u64, u64) = (300, 1_200);

pub struct ConfigWriter {
    server: MemberId,
    wakes_ms: u64,
    /// The unanswered request, and when it was sent.
    under_way: Option<(RequestId, u64)>,
    written: u64,
}

impl ConfigWriter {
    pub fn new(server: MemberId) -> Self {
        Self {
            server,
            wakes_ms: 1_000 + server.0 * 131,
            under_way: None,
            written: 0,
        }
    }

    fn end(&mut self, reply: Option<Reply>, hands: &mut Hands<'_>) {
        let Some((_, called_ms)) = self.under_way.take() else {
            return;
        };
        match reply {
            Some(Reply::Done) => hands.facts.acknowledged_writes += 1,
            Some(Reply::OutcomeUnknown(_)) | None => hands.facts.unknown_writes += 1,
            Some(_) => hands.facts.refused_writes += 1,
        }
        let at = self.server;
        hands.facts.publications.push(Publication { at, called_ms, reply });
        self.wakes_ms = hands.now_ms + hands.random.between(PAUSE_MS.0, PAUSE_MS.1);
    }
}

impl Client for ConfigWriter {
    fn name(&self) -> String {
        format!("config writer at {}", self.server)
    }

    fn wakes_ms(&self) -> u64 {
        self.wakes_ms
    }

    fn writes(&self) -> bool {
        true
    }

    fn act(&mut self, hands: &mut Hands<'_>) {
        if self.under_way.is_some() {
            return self.end(None, hands);
        }
        self.written += 1;
        let request = Request::PublishConfig {
            number: self.server.0 * 1_000_000 + self.written,
            bytes: *hands.random.pick(&BYTES),
        };
        self.under_way = Some((hands.send(self.server, request), hands.now_ms));
        self.wakes_ms = hands.now_ms + WRITE_WITHIN.as_millis() as u64 + PATIENCE_MS;
    }

    fn hear(&mut self, id: RequestId, reply: Reply, hands: &mut Hands<'_>) {
        if self.under_way.is_some_and(|(awaited, _)| awaited == id) {
            self.end(Some(reply), hands);
        }
    }
}
