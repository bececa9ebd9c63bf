//! Sends requests at fixed times, whether earlier ones have been answered or not.

use super::capacity::write;
use crate::http::{Answer, Connection};
use anyhow::{Context, Result};
use bytes::{Bytes, BytesMut};
use hdrhistogram::Histogram;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior};

/// The most unanswered requests on one connection. Further ones are not sent. They fill half of a socket's buffer.
const UNDER_WAY_MAX: usize = 128;
/// How often due requests are sent.
const TICK: Duration = Duration::from_millis(10);
/// How long a client waits, as SDKs do. Then its connection cannot be used any more.
const PATIENCE: Duration = Duration::from_secs(5);
/// How many unknown error texts are kept for the report.
const UNNAMED_KEPT: usize = 3;

/// What happened to the requests.
#[derive(Clone, Debug)]
pub(super) struct Outcome {
    pub(super) arrived: u64,
    pub(super) sent: u64,
    pub(super) ok: u64,
    pub(super) refused: u64,
    /// Answered too late, or never.
    pub(super) late: u64,
    /// Connections that could not be opened, or failed.
    pub(super) broken: u64,
    /// Delays of successful requests, from the time when they were due.
    pub(super) micros: Histogram<u64>,
    /// The refusals of the node.
    pub(super) names: BTreeSet<String>,
    /// Refusals with an unknown text.
    pub(super) unnamed: BTreeSet<String>,
    /// For the index of each request, when it was last sent with success.
    pub(super) accepted: BTreeMap<usize, Instant>,
}

impl Default for Outcome {
    fn default() -> Self {
        Self {
            arrived: 0,
            sent: 0,
            ok: 0,
            refused: 0,
            late: 0,
            broken: 0,
            micros: Histogram::new_with_max(60_000_000, 3).expect("the bounds are right"),
            names: BTreeSet::new(),
            unnamed: BTreeSet::new(),
            accepted: BTreeMap::new(),
        }
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<_> = self.names.iter().map(String::as_str).collect();
        write!(
            formatter,
            "{} arrived, {} sent, {} answered well, {} refused ({}), {} late, {} connections broken",
            self.arrived,
            self.sent,
            self.ok,
            self.refused,
            names.join(", "),
            self.late,
            self.broken
        )
    }
}

/// The texts with which a node refuses requests, and what they mean.
const NAMES: [(u16, &str, &str); 4] = [
    (503, "too many writes are waiting", "too many writes are waiting"),
    (500, "outcome unknown", "outcome unknown"),
    (500, "did not find the Leader node", "no leader"),
    (503, "this node is full", "full"),
];

impl Outcome {
    fn add(&mut self, other: Self) {
        self.arrived += other.arrived;
        self.sent += other.sent;
        self.ok += other.ok;
        self.refused += other.refused;
        self.late += other.late;
        self.broken += other.broken;
        self.micros.add(&other.micros).expect("both have the same bounds");
        self.names.extend(other.names);
        self.unnamed.extend(other.unnamed);
        for (index, sent) in other.accepted {
            let last = self.accepted.entry(index).or_insert(sent);
            *last = sent.max(*last);
        }
    }

    fn call_answered(&mut self, answer: &Answer, (index, arrived): (usize, Instant)) {
        if answer.status == 200 {
            self.accepted.insert(index, arrived);
        }
        self.answered(answer, arrived);
    }

    fn answered(&mut self, answer: &Answer, arrived: Instant) {
        let took = arrived.elapsed();
        if answer.status == 200 {
            if took > PATIENCE {
                self.late += 1;
            } else {
                self.ok += 1;
                self.micros.saturating_record(took.as_micros() as u64);
            }
            return;
        }
        self.refused += 1;
        let text = answer.text();
        match NAMES.iter().find(|(_, words, _)| text.contains(words)) {
            Some((_, _, name)) => drop(self.names.insert(format!("{} {name}", answer.status))),
            None if self.unnamed.len() < UNNAMED_KEPT => {
                self.unnamed.insert(format!("{}: {text}", answer.status));
            }
            None => {}
        }
    }
}

/// Tasks that each return a result.
pub(super) struct Arrivals(JoinSet<Outcome>);

impl Arrivals {
    /// Starts calls that share connections, one after the other on each.
    pub(super) fn begin(
        node: SocketAddr,
        requests: Arc<[Bytes]>,
        connections: usize,
        per_second: f64,
        length: Duration,
    ) -> Self {
        let mut tasks = JoinSet::new();
        for number in 0..connections {
            let (requests, rate) = (requests.clone(), per_second / connections as f64);
            let begin = number * requests.len() / connections;
            tasks.spawn(call(node, requests, begin, rate, length));
        }
        Self(tasks)
    }

    pub(super) async fn end(self) -> Outcome {
        gather(self.0).await
    }
}

async fn gather(mut tasks: JoinSet<Outcome>) -> Outcome {
    let mut all = Outcome::default();
    while let Some(ended) = tasks.join_next().await {
        match ended {
            Ok(outcome) => all.add(outcome),
            Err(_) => all.broken += 1,
        }
    }
    all
}

/// Sends calls on one connection, which is opened again when it fails, or when its client has waited too long.
async fn call(node: SocketAddr, requests: Arc<[Bytes]>, begin: usize, per_second: f64, length: Duration) -> Outcome {
    let (mut outcome, began, mut next) = (Outcome::default(), Instant::now(), begin);
    while began.elapsed() < length {
        let used = use_one(node, &requests, &mut next, per_second, began, length, &mut outcome).await;
        if used.is_err() {
            outcome.broken += 1;
        }
    }
    outcome
}

async fn use_one(
    node: SocketAddr,
    requests: &[Bytes],
    next: &mut usize,
    per_second: f64,
    began: Instant,
    length: Duration,
    outcome: &mut Outcome,
) -> Result<()> {
    let mut connection = Connection::open(node, PATIENCE).await?;
    let mut under_way: VecDeque<(usize, Instant)> = VecDeque::new();
    let mut ticks = tokio::time::interval(TICK);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut sending = BytesMut::new();
    while began.elapsed() < length {
        tokio::select! {
            answer = connection.answer(), if !under_way.is_empty() => {
                outcome.call_answered(&answer?, under_way.pop_front().context("an answer without a request")?);
            }
            _ = ticks.tick() => {
                let due = (began.elapsed().as_secs_f64() * per_second) as u64;
                let arrived = due.saturating_sub(outcome.arrived);
                outcome.arrived += arrived;
                let room = UNDER_WAY_MAX.saturating_sub(under_way.len());
                let taken = room.min(arrived as usize);
                let now = Instant::now();
                for _ in 0..taken {
                    let index = *next % requests.len();
                    sending.extend_from_slice(&requests[index]);
                    *next += 1;
                    under_way.push_back((index, now));
                }
                outcome.sent += taken as u64;
                // This fits into the buffer of the socket, because the number of unanswered requests is small.
                connection.send(&sending.split()).await?;
                if under_way.front().is_some_and(|(_, oldest)| oldest.elapsed() > PATIENCE) {
                    outcome.late += under_way.len() as u64;
                    return Ok(());
                }
            }
        }
    }
    // Unanswered requests at the end have the same time as all others.
    while let Some(call) = under_way.pop_front() {
        let Ok(answer) = tokio::time::timeout(PATIENCE, connection.answer()).await else {
            outcome.late += 1 + under_way.len() as u64;
            break;
        };
        outcome.call_answered(&answer?, call);
    }
    Ok(())
}

/// Persistent writes, one at a time on each connection.
pub(super) struct Writes(JoinSet<Outcome>);

impl Writes {
    pub(super) fn begin(node: SocketAddr, writers: usize, per_second: f64, length: Duration) -> Self {
        let mut tasks = JoinSet::new();
        for writer in 0..writers {
            tasks.spawn(write_on(node, writer, per_second / writers as f64, length));
        }
        Self(tasks)
    }

    pub(super) async fn end(self) -> Outcome {
        gather(self.0).await
    }
}

async fn write_on(node: SocketAddr, writer: usize, per_second: f64, length: Duration) -> Outcome {
    let (mut outcome, began) = (Outcome::default(), Instant::now());
    let mut connection = None;
    while began.elapsed() < length {
        let due = (began.elapsed().as_secs_f64() * per_second) as u64;
        if due <= outcome.arrived {
            tokio::time::sleep(TICK).await;
            continue;
        }
        outcome.arrived = due;
        let open = match connection.take() {
            Some(open) => Ok(open),
            None => Connection::open(node, PATIENCE).await,
        };
        let Ok(mut open) = open else {
            outcome.broken += 1;
            continue;
        };
        let arrived = Instant::now();
        outcome.sent += 1;
        match open
            .call(&write(writer, outcome.sent as usize).register(), PATIENCE)
            .await
        {
            Ok(answer) => {
                outcome.answered(&answer, arrived);
                connection = Some(open);
            }
            Err(_) => outcome.late += 1,
        }
    }
    outcome
}
