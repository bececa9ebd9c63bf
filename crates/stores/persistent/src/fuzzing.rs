//! Gives the fuzz targets access to the decoders of log entries, snapshots and checkpoints.

use crate::checkpoint::{self, Loading};
use crate::command::Command;
use crate::outcome::Response;
use crate::state::ReplicatedState;
use crate::store::Store;
use crate::testing::at;
use bytes::Bytes;
use muster_consensus::{Entry, StateMachine};
use muster_model::{ChangeSink, ServiceKey, Trace};
use muster_runtime::{Clock, HybridClock};
use muster_storage::TableRecord;
use std::io;
use std::sync::Arc;

struct NoSink;

impl ChangeSink for NoSink {
    fn changed(&self, _service: &ServiceKey, _trace: Trace) {}
}

/// Decodes a command and encodes it again.
///
/// # Errors
/// Why it cannot be decoded.
pub fn read_and_write(command: &[u8]) -> Result<Bytes, String> {
    let command = Command::decode(command).map_err(|error| error.to_string())?;
    Ok(command.encode())
}

/// Decodes the answer to a command and encodes it again.
///
/// # Errors
/// Why it cannot be decoded.
pub fn read_and_write_answer(answer: &[u8]) -> Result<Bytes, String> {
    let answer = Response::decode(answer).map_err(|error| error.to_string())?;
    Ok(answer.encode())
}

/// Decodes the records of a checkpoint with their seal, and encodes them again.
///
/// # Errors
/// Why they cannot be decoded.
pub fn read_and_write_checkpoint(
    records: Vec<TableRecord>,
    seal: &[u8],
) -> Result<(Vec<TableRecord>, Vec<u8>), String> {
    let mut loading = Loading::default();
    for (key, value) in records {
        loading.add(&key, value).map_err(|error| error.to_string())?;
    }
    let (state, applied) = loading.finish(seal).map_err(|error| error.to_string())?;
    let mut records: Vec<_> = checkpoint::everything(&state).collect();
    records.sort();
    Ok((records, checkpoint::seal(&state, &applied)))
}

/// The state machine in memory.
pub struct Machine {
    store: Store,
    next: u64,
}

impl Default for Machine {
    fn default() -> Self {
        let hybrid = HybridClock::new(Clock::system());
        Self {
            store: Store::new(ReplicatedState::default(), None, hybrid, Arc::new(NoSink)),
            next: 1,
        }
    }
}

impl Machine {
    /// Applies the commands that can be decoded as one batch, and checks that each other one changes nothing.
    /// Returns one flag for each command: whether it could be decoded.
    pub fn apply(&mut self, commands: &[Bytes]) -> Vec<bool> {
        let Some(last) = (commands.len() as u64).checked_sub(1).map(|more| self.next + more) else {
            return Vec::new();
        };
        let entries = (self.next..).zip(commands);
        let entries = entries.map(|(index, command)| Entry {
            index,
            command: command.clone(),
        });
        let is_known = |command: &Bytes| Command::decode(command).is_ok();
        let (known, unknown): (Vec<_>, Vec<_>) = entries.partition(|entry| is_known(&entry.command));
        for entry in unknown {
            let is_rejected = Command::exceeds_limits(&entry.command);
            assert_eq!(self.store.apply(vec![entry], at(last)).is_ok(), is_rejected);
        }
        self.store.apply(known, at(last)).expect("the state is in memory");
        self.next = last + 1;
        commands.iter().map(is_known).collect()
    }

    /// Returns a snapshot.
    pub fn snapshot(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        self.store.freeze().write_to(&mut bytes).expect("a Vec grows");
        bytes
    }

    /// Restores the state from a snapshot.
    ///
    /// # Errors
    /// Why it cannot be decoded.
    pub fn restore(&mut self, snapshot: &mut dyn io::Read) -> io::Result<()> {
        self.store.restore(snapshot, at(self.next))?;
        self.next += 1;
        Ok(())
    }

    /// Returns the records and the seal of a checkpoint of the whole state.
    pub fn checkpoint(&self) -> Option<(Vec<TableRecord>, Vec<u8>)> {
        let work = self.store.take_checkpoint_work(None)?;
        let seal = checkpoint::seal(&work.state, &work.applied);
        Some((checkpoint::everything(&work.state).collect(), seal))
    }

    /// Whether the clock still advances. A command from the future must not stop it.
    pub fn clock_goes_on(&self) -> bool {
        self.store.hybrid().tick() < self.store.hybrid().tick()
    }
}

/// Returns one encoded command of each kind.
pub fn samples() -> Vec<Bytes> {
    use crate::command::{Action, RequestId};
    use crate::key_values::Transaction;
    use muster_model::{
        ClusterName, ClusterSettings, Host, Instance, InstanceEdit, InstanceKey, Kind, Metadata, MetadataEdit,
        Selector, ServiceSettings, Stamp, Weight,
    };
    let service = ServiceKey::parse("public", "DEFAULT_GROUP", "s").expect("a name");
    let key = InstanceKey::new(Host::parse("10.0.0.1").expect("an address"), 80);
    let metadata: Metadata = [("zone".to_owned(), "a".to_owned())].into_iter().collect();
    let cluster = ClusterName::parse("east").expect("a name");
    let instance = Instance {
        weight: Weight::new(2.5).expect("within bounds"),
        cluster: cluster.clone(),
        metadata: metadata.clone(),
        ..Instance::new(key.clone(), Kind::Persistent)
    };
    let edit = InstanceEdit {
        weight: Some(Weight::default()),
        enabled: Some(false),
        healthy: Some(true),
        metadata: Some(MetadataEdit::Merge(metadata.clone())),
        ..InstanceEdit::default()
    };
    let settings = ServiceSettings {
        protect_threshold: 0.5,
        metadata: metadata.clone(),
        clusters: [(cluster.clone(), ClusterSettings::default())].into(),
        selector: Selector::None,
    };
    let actions = [
        Action::Register(service.clone(), instance),
        Action::Edit(service.clone(), key.clone(), edit),
        Action::CreateService(service.clone(), settings),
        Action::UpdateService {
            service: service.clone(),
            settings: ServiceSettings {
                protect_threshold: 0.25,
                metadata,
                selector: Selector::Label {
                    expression: "CONSUMER.label.zone = PROVIDER.label.zone".to_owned(),
                },
                ..ServiceSettings::default()
            },
            or_create: true,
        },
        Action::SetCluster(service.clone(), cluster, ClusterSettings::default()),
        Action::SetSwitch("healthCheckEnabled".into(), Some("false".into())),
        Action::SetSwitch("healthCheckEnabled".into(), None),
        Action::Transact(Transaction::put_if(
            "a/1".to_owned(),
            None,
            Bytes::from_static(b"value"),
        )),
        Action::Deregister(service.clone(), key),
        Action::DeleteService(service),
    ];
    let command = |(sequence, action)| Command {
        id: RequestId { origin: 7, sequence },
        stamp: Stamp::from_millis(1_700_000_000_000),
        trace: (sequence == 1).then(|| "000000000000000a-000000000000000b-1".to_owned()),
        action,
    };
    (1..)
        .zip(actions)
        .map(command)
        .map(|command| command.encode())
        .collect()
}
