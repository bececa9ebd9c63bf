//! The recorded events.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// Microseconds since the history began.
pub type Time = u64;

/// The data of an instance besides its address. Each write uses a new tag, so that a checker can tell which write a read saw.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
pub struct Value {
    pub weight: u32,
    /// The metadata entry `tag`.
    pub tag: u64,
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "({}, {})", self.weight, self.tag)
    }
}

/// Instances of one service by `ip:port`.
pub type List = BTreeMap<String, Value>;

/// A partial update: fields that are `None` stay as they are.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Edit {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub weight: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tag: Option<u64>,
}

impl Edit {
    pub fn apply(&self, to: Value) -> Value {
        Value {
            weight: self.weight.unwrap_or(to.weight),
            tag: self.tag.unwrap_or(to.tag),
        }
    }
}

/// The request of a client.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Operation {
    /// Adds or replaces an instance.
    Register { instance: String, value: Value },
    /// Removes an instance. Succeeds also if it does not exist.
    Deregister { instance: String },
    /// Changes an existing instance. A node may refuse it because its local view does not contain the instance yet.
    Edit { instance: String, edit: Edit },
    /// Lists a service, including everything acknowledged before the call.
    StrongRead,
    /// Lists a service from the state of the called node, which may be behind.
    LocalRead,
}

impl Operation {
    /// The instance that a write changes.
    pub fn instance(&self) -> Option<&str> {
        match self {
            Operation::Register { instance, .. }
            | Operation::Deregister { instance }
            | Operation::Edit { instance, .. } => Some(instance),
            Operation::StrongRead | Operation::LocalRead => None,
        }
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Operation::Register { instance, value } => write!(f, "register {instance} {value}"),
            Operation::Deregister { instance } => write!(f, "deregister {instance}"),
            Operation::Edit { instance, edit } => {
                write!(f, "edit {instance}")?;
                if let Some(weight) = edit.weight {
                    write!(f, " weight={weight}")?;
                }
                if let Some(tag) = edit.tag {
                    write!(f, " tag={tag}")?;
                }
                Ok(())
            }
            Operation::StrongRead => f.write_str("strong read"),
            Operation::LocalRead => f.write_str("local read"),
        }
    }
}

/// The result of a call, as far as the client knows.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    Done,
    /// The list that a read returned.
    Saw(List),
    /// The call had no effect and never will. Only answers that are documented to mean this count as a refusal.
    Refused(String),
    /// There was no answer, or an ambiguous one. The call may take effect at any time after its invocation, or never.
    Unknown(String),
}

/// One call of one client to one node.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Call {
    pub client: u32,
    pub node: u64,
    pub service: String,
    pub operation: Operation,
    pub invoked_us: Time,
    pub returned_us: Time,
    pub outcome: Outcome,
}

impl Call {
    /// The list that a read returned.
    pub fn seen(&self) -> Option<&List> {
        match &self.outcome {
            Outcome::Saw(list) => Some(list),
            _ => None,
        }
    }

    pub fn is_refused(&self) -> bool {
        matches!(self.outcome, Outcome::Refused(_))
    }

    pub fn is_done(&self) -> bool {
        matches!(self.outcome, Outcome::Done | Outcome::Saw(_))
    }
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ms = |us: Time| us as f64 / 1_000.0;
        write!(
            f,
            "[{:.3}..{:.3} ms] client {} at node {}: {}: {} -> ",
            ms(self.invoked_us),
            ms(self.returned_us),
            self.client,
            self.node,
            self.service,
            self.operation
        )?;
        match &self.outcome {
            Outcome::Done => f.write_str("done"),
            Outcome::Refused(why) => write!(f, "refused: {why}"),
            Outcome::Unknown(why) => write!(f, "unknown: {why}"),
            Outcome::Saw(list) => {
                f.write_str("saw")?;
                for (instance, value) in list.iter().take(20) {
                    write!(f, " {instance}={value}")?;
                }
                if list.len() > 20 {
                    write!(f, " and {} more", list.len() - 20)?;
                }
                Ok(())
            }
        }
    }
}

/// A list that a subscriber received by a push or a poll.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Heard {
    pub subscriber: u32,
    /// Counts the subscriptions of this subscriber. It grows when the subscriber connects to another node, or again to the
    /// same node after a restart.
    pub session: u32,
    pub node: u64,
    pub service: String,
    pub at_us: Time,
    /// `lastRefTime` of a pushed list. 0 for a polled list, which may arrive out of order with the pushes.
    pub stamp: u64,
    pub list: List,
}

/// One line of a history.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Event {
    /// The parameters of the run. The first event of a history.
    Run {
        workload: String,
        nemeses: Vec<String>,
        seed: u64,
        seconds: u64,
    },
    Call(Call),
    Heard(Heard),
    /// The publisher of an ephemeral instance sends its beats to `node` from now on. The first of these events follows the
    /// first acknowledged registration.
    Lives {
        service: String,
        instance: String,
        node: u64,
        at_us: Time,
    },
    /// The publisher has stopped sending beats. It never uses this address again.
    Silent {
        service: String,
        instance: String,
        /// When the last acknowledged beat ended. After this, the instance may be removed.
        last_beat_us: Time,
        /// Until when a beat without an answer may have arrived.
        at_us: Time,
    },
    /// A fault was injected.
    Fault {
        what: String,
        /// The affected nodes.
        nodes: Vec<u64>,
        at_us: Time,
    },
    /// The whole machine, with all nodes, was stalled until now.
    Stalled {
        at_us: Time,
        for_us: Time,
    },
    /// All faults have ended: all nodes run and reach each other again.
    Healed {
        at_us: Time,
    },
    /// Writes have ended, all nodes run and report equal state. Later reads show the final state.
    Settled {
        at_us: Time,
    },
    /// The final state that one node reports.
    Final {
        node: u64,
        at_us: Time,
        digest: String,
        applied_index: u64,
    },
}
