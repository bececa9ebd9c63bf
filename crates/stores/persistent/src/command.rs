//! The commands in the Raft log.
//!
//! Their messages are in `proto/disk/persistent.proto`. A member stops at a command that it does not understand. So each new
//! command and each new field needs a feature level, in [`Action::level`].

use crate::key_values::Transaction;
use crate::proto::{
    CommandRecord, ConfigCopy, ConfigRestore, ConfigWrite, CreateServiceRecord, DeregisterRecord, EditRecord,
    RegisterRecord, SetClusterRecord, SetSwitchRecord, UpdateServiceRecord, command_record::Action as ActionRecord,
};
use crate::record::{DecodeError, EditorRecord, ServiceKeyRecord, label_selector, metadata, pairs, present, selector};
use bytes::Bytes;
use muster_consensus::Level;
use muster_model::{
    ClusterName, ClusterSettings, Editor, Instance, InstanceEdit, InstanceKey, MetadataEdit, ServiceKey,
    ServiceSettings, Stamp, Weight,
};
use prost::Message;
use std::collections::BTreeMap;

/// The format of a command is the level that it needs.
fn is_known(format: u32) -> bool {
    (Level::FIRST..=Level::NEWEST).contains(&Level(format))
}

/// Identifies a command. A retry has the same id.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub(crate) struct RequestId {
    /// Random number of the handle.
    pub(crate) origin: u64,
    /// Counter of the handle.
    pub(crate) sequence: u64,
}

/// One write.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Command {
    pub(crate) id: RequestId,
    /// Hybrid time at the proposer.
    pub(crate) stamp: Stamp,
    /// The context of the request, if its trace is recorded. It does not change the result.
    pub(crate) trace: Option<String>,
    pub(crate) action: Action,
}

/// The change that a command makes.
#[derive(Clone, PartialEq, Debug)]
pub(crate) enum Action {
    Register(ServiceKey, Instance),
    Deregister(ServiceKey, InstanceKey),
    Edit(ServiceKey, InstanceKey, InstanceEdit),
    CreateService(ServiceKey, ServiceSettings),
    /// Keeps the settings of the clusters.
    UpdateService {
        service: ServiceKey,
        settings: ServiceSettings,
        or_create: bool,
    },
    DeleteService(ServiceKey),
    SetCluster(ServiceKey, ClusterName, ClusterSettings),
    SetSwitch(String, Option<String>),
    Transact(Transaction),
    Configure(ConfigWrite),
    /// Only in old logs.
    RestoreConfigs(ConfigRestore),
    CopyConfigs(ConfigCopy),
    /// Is rejected if the action would replace an instance, settings or a switch.
    KeepExisting(Box<Action>),
}

impl Action {
    /// Returns the service that the action changes, if it is about one.
    pub(crate) fn service(&self) -> Option<&ServiceKey> {
        match self {
            Action::Register(service, _)
            | Action::Deregister(service, _)
            | Action::Edit(service, _, _)
            | Action::CreateService(service, _)
            | Action::UpdateService { service, .. }
            | Action::DeleteService(service)
            | Action::SetCluster(service, _, _) => Some(service),
            Action::KeepExisting(action) => action.service(),
            Action::SetSwitch(..)
            | Action::Transact(_)
            | Action::Configure(_)
            | Action::RestoreConfigs(_)
            | Action::CopyConfigs(_) => None,
        }
    }
}

impl Command {
    pub(crate) fn encode(&self) -> Bytes {
        let record = CommandRecord {
            origin: self.id.origin,
            sequence: self.id.sequence,
            stamp: self.stamp.0,
            format: self.action.level().0,
            trace: self.trace.clone(),
            keeps_existing: matches!(self.action, Action::KeepExisting(_)),
            action: Some(ActionRecord::from(&self.action)),
        };
        record.encode_to_vec().into()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let record = CommandRecord::decode(bytes).map_err(|error| DecodeError(error.to_string()))?;
        let unknown = |level| DecodeError(format!("feature level {level}, this node knows {}", Level::NEWEST));
        if !is_known(record.format) {
            return Err(unknown(record.format));
        }
        let mut action = Action::try_from(present(record.action, "action that this version knows")?)?;
        if record.keeps_existing {
            action = Action::KeepExisting(Box::new(action));
        }
        if action.level() > Level::NEWEST {
            return Err(unknown(action.level().0));
        }
        Ok(Self {
            id: RequestId {
                origin: record.origin,
                sequence: record.sequence,
            },
            stamp: Stamp(record.stamp),
            trace: record.trace,
            action,
        })
    }

    /// Whether `bytes` are a registration, a deregistration or an edit of an instance.
    pub(crate) fn changes_one_instance(bytes: &[u8]) -> bool {
        matches!(
            CommandRecord::decode(bytes).map(|record| record.action),
            Ok(Some(
                ActionRecord::Register(_) | ActionRecord::Deregister(_) | ActionRecord::Edit(_)
            ))
        )
    }

    /// Whether `bytes` are a transaction with a key or a value above the limits. It cannot be decoded, but it is understood: every
    /// release that knows transactions rejects it.
    pub(crate) fn exceeds_limits(bytes: &[u8]) -> bool {
        match CommandRecord::decode(bytes) {
            Ok(CommandRecord {
                format,
                action: Some(ActionRecord::Transact(transaction)),
                ..
            }) => is_known(format) && Transaction::try_from(transaction).is_err(),
            _ => false,
        }
    }
}

impl From<&Action> for ActionRecord {
    fn from(action: &Action) -> Self {
        match action {
            Action::Register(service, instance) => Self::Register(RegisterRecord {
                service: Some(service.into()),
                instance: Some(instance.into()),
            }),
            Action::Deregister(service, key) => Self::Deregister(DeregisterRecord {
                service: Some(service.into()),
                key: Some(key.into()),
            }),
            Action::Edit(service, key, edit) => Self::Edit(edit_record(service, key, edit)),
            Action::CreateService(service, settings) => Self::CreateService(CreateServiceRecord {
                service: Some(service.into()),
                settings: Some(settings.into()),
            }),
            Action::UpdateService {
                service,
                settings,
                or_create,
            } => {
                let ServiceSettings {
                    protect_threshold,
                    metadata,
                    clusters: _,
                    selector,
                } = settings;
                Self::UpdateService(UpdateServiceRecord {
                    service: Some(service.into()),
                    protect_threshold: *protect_threshold,
                    metadata: pairs(metadata),
                    or_create: *or_create,
                    label_selector: label_selector(selector),
                })
            }
            Action::DeleteService(service) => Self::DeleteService(service.into()),
            Action::SetCluster(service, cluster, settings) => Self::SetCluster(SetClusterRecord {
                service: Some(service.into()),
                cluster: Some((cluster, settings).into()),
            }),
            Action::SetSwitch(entry, value) => Self::SetSwitch(SetSwitchRecord {
                entry: entry.clone(),
                value: value.clone(),
            }),
            Action::Transact(transaction) => Self::Transact(transaction.into()),
            Action::Configure(write) => Self::Configure(write.clone()),
            Action::RestoreConfigs(restore) => Self::RestoreConfigs(restore.clone()),
            Action::CopyConfigs(copy) => Self::CopyConfigs(copy.clone()),
            Action::KeepExisting(action) => Self::from(&**action),
        }
    }
}

impl TryFrom<ActionRecord> for Action {
    type Error = DecodeError;

    fn try_from(record: ActionRecord) -> Result<Self, DecodeError> {
        let service = |key: Option<ServiceKeyRecord>| ServiceKey::try_from(present(key, "service")?);
        Ok(match record {
            ActionRecord::Register(it) => {
                Self::Register(service(it.service)?, present(it.instance, "instance")?.try_into()?)
            }
            ActionRecord::Deregister(it) => {
                Self::Deregister(service(it.service)?, present(it.key, "instance key")?.try_into()?)
            }
            ActionRecord::Edit(it) => {
                let edit = edit(&it)?;
                Self::Edit(service(it.service)?, present(it.key, "instance key")?.try_into()?, edit)
            }
            ActionRecord::CreateService(it) => {
                Self::CreateService(service(it.service)?, present(it.settings, "settings")?.try_into()?)
            }
            ActionRecord::UpdateService(it) => Self::UpdateService {
                service: service(it.service)?,
                settings: ServiceSettings {
                    protect_threshold: it.protect_threshold,
                    metadata: metadata(it.metadata),
                    clusters: BTreeMap::new(),
                    selector: selector(it.label_selector),
                },
                or_create: it.or_create,
            },
            ActionRecord::DeleteService(it) => Self::DeleteService(it.try_into()?),
            ActionRecord::SetCluster(it) => {
                let (cluster, settings) = present(it.cluster, "cluster")?.try_into()?;
                Self::SetCluster(service(it.service)?, cluster, settings)
            }
            ActionRecord::SetSwitch(it) => Self::SetSwitch(it.entry, it.value),
            ActionRecord::Transact(it) => Self::Transact(it.try_into()?),
            ActionRecord::Configure(it) => Self::Configure(it),
            ActionRecord::RestoreConfigs(it) => Self::RestoreConfigs(it),
            ActionRecord::CopyConfigs(it) => Self::CopyConfigs(it),
        })
    }
}

fn edit_record(service: &ServiceKey, key: &InstanceKey, edit: &InstanceEdit) -> EditRecord {
    let InstanceEdit {
        reset,
        weight,
        enabled,
        healthy,
        metadata,
        attachment: _,
        by,
    } = edit;
    let (metadata_edit, metadata) = match metadata {
        None => (0, BTreeMap::new()),
        Some(MetadataEdit::Replace(metadata)) => (1, pairs(metadata)),
        Some(MetadataEdit::Merge(metadata)) => (2, pairs(metadata)),
        Some(MetadataEdit::RemoveKeys(metadata)) => (3, pairs(metadata)),
    };
    EditRecord {
        service: Some(service.into()),
        key: Some(key.into()),
        weight: weight.map(Weight::get),
        enabled: *enabled,
        healthy: *healthy,
        metadata_edit,
        metadata,
        reset: *reset,
        by: by.as_ref().map(EditorRecord::from),
    }
}

fn edit(record: &EditRecord) -> Result<InstanceEdit, DecodeError> {
    let metadata = metadata(record.metadata.clone());
    Ok(InstanceEdit {
        reset: record.reset,
        by: record.by.clone().map(Editor::from),
        weight: match record.weight {
            None => None,
            Some(weight) => Some(Weight::new(weight).map_err(|error| DecodeError::of("edit", error))?),
        },
        enabled: record.enabled,
        healthy: record.healthy,
        metadata: match record.metadata_edit {
            0 => None,
            1 => Some(MetadataEdit::Replace(metadata)),
            2 => Some(MetadataEdit::Merge(metadata)),
            3 => Some(MetadataEdit::RemoveKeys(metadata)),
            other => return Err(DecodeError(format!("metadata edit {other} is not known"))),
        },
        attachment: None,
    })
}
