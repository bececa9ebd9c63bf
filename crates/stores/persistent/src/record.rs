//! The stored format of services and instances, in the log, in snapshots and in checkpoints.
//!
//! Never change or reuse a tag. A new field needs a default that means what its absence meant before.

pub(crate) use crate::proto::{
    ClusterRecord, EditedRecord, EditorRecord, InstanceKeyRecord, InstanceRecord, ServiceKeyRecord, ServiceRecord,
    SettingsRecord, SwitchesRecord,
};
use muster_model::{
    ClusterName, ClusterSettings, Edited, Editor, HealthChecker, Host, Instance, InstanceKey, Kind, Metadata,
    Registered, Selector, ServiceKey, ServiceSettings, Weight,
};
use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;

/// The bytes are not a valid message.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct DecodeError(pub(crate) String);

impl DecodeError {
    pub(crate) fn of(what: &str, why: impl Display) -> Self {
        Self(format!("{what}: {why}"))
    }
}

type Pairs = BTreeMap<String, String>;

pub(crate) fn pairs(metadata: &Metadata) -> Pairs {
    metadata.iter().map(|(k, v)| (k.to_owned(), v.to_owned())).collect()
}

pub(crate) fn metadata(pairs: Pairs) -> Metadata {
    pairs.into_iter().collect()
}

fn short(what: &str, number: u32) -> Result<u16, DecodeError> {
    u16::try_from(number).map_err(|_| DecodeError(format!("{what} {number} is above 65535")))
}

/// Returns a field that every message must have.
pub(crate) fn present<T>(part: Option<T>, what: &str) -> Result<T, DecodeError> {
    part.ok_or_else(|| DecodeError(format!("no {what}")))
}

pub(crate) fn label_selector(selector: &Selector) -> Option<String> {
    match selector {
        Selector::None => None,
        Selector::Label { expression } => Some(expression.clone()),
    }
}

pub(crate) fn selector(label_selector: Option<String>) -> Selector {
    label_selector.map_or(Selector::None, |expression| Selector::Label { expression })
}

impl From<&ServiceKey> for ServiceKeyRecord {
    fn from(key: &ServiceKey) -> Self {
        Self {
            namespace: key.namespace().as_str().to_owned(),
            group: key.group().as_str().to_owned(),
            name: key.name().as_str().to_owned(),
        }
    }
}

impl TryFrom<ServiceKeyRecord> for ServiceKey {
    type Error = DecodeError;

    fn try_from(record: ServiceKeyRecord) -> Result<Self, DecodeError> {
        ServiceKey::parse(&record.namespace, &record.group, &record.name)
            .map_err(|error| DecodeError::of("service key", error))
    }
}

impl From<&InstanceKey> for InstanceKeyRecord {
    fn from(key: &InstanceKey) -> Self {
        Self {
            host: key.host.as_str().to_owned(),
            port: key.port.into(),
        }
    }
}

impl TryFrom<InstanceKeyRecord> for InstanceKey {
    type Error = DecodeError;

    fn try_from(record: InstanceKeyRecord) -> Result<Self, DecodeError> {
        let host = Host::parse(&record.host).map_err(|error| DecodeError::of("instance key", error))?;
        Ok(InstanceKey::new(host, short("port", record.port)?))
    }
}

impl From<&Instance> for InstanceRecord {
    fn from(instance: &Instance) -> Self {
        let Instance {
            key: InstanceKey { host, port },
            // Only persistent instances are stored here.
            kind: _,
            cluster,
            weight,
            enabled,
            healthy,
            metadata,
            edited,
            attachment: _,
        } = instance;
        Self {
            host: host.as_str().to_owned(),
            port: (*port).into(),
            cluster: cluster.as_str().to_owned(),
            weight: weight.get(),
            enabled: *enabled,
            healthy: *healthy,
            metadata: pairs(metadata),
            edited: edited.as_deref().map(EditedRecord::from),
            own_id: instance.own_id().unwrap_or_default().to_owned(),
        }
    }
}

impl TryFrom<InstanceRecord> for Instance {
    type Error = DecodeError;

    fn try_from(record: InstanceRecord) -> Result<Self, DecodeError> {
        let wrong = |error| DecodeError::of("instance", error);
        let instance = Instance {
            key: InstanceKey::new(Host::parse(&record.host).map_err(wrong)?, short("port", record.port)?),
            kind: Kind::Persistent,
            cluster: ClusterName::parse(&record.cluster).map_err(wrong)?,
            weight: Weight::new(record.weight).map_err(|error| DecodeError::of("instance", error))?,
            enabled: record.enabled,
            healthy: record.healthy,
            metadata: metadata(record.metadata),
            edited: record.edited.map(Edited::try_from).transpose()?.map(Arc::new),
            attachment: None,
        };
        Ok(instance.with_own_id(&record.own_id))
    }
}

impl From<&Edited> for EditedRecord {
    fn from(Edited { by, registered }: &Edited) -> Self {
        Self {
            by: Some(by.into()),
            weight: registered.weight.get(),
            enabled: registered.enabled,
            metadata: pairs(&registered.metadata),
        }
    }
}

impl TryFrom<EditedRecord> for Edited {
    type Error = DecodeError;

    fn try_from(record: EditedRecord) -> Result<Self, DecodeError> {
        Ok(Edited {
            by: present(record.by, "editor")?.into(),
            registered: Registered {
                weight: Weight::new(record.weight).map_err(|error| DecodeError::of("registered weight", error))?,
                enabled: record.enabled,
                metadata: metadata(record.metadata),
            },
        })
    }
}

impl From<&Editor> for EditorRecord {
    fn from(Editor { name, at_ms }: &Editor) -> Self {
        Self {
            name: name.to_string(),
            at_ms: *at_ms,
        }
    }
}

impl From<EditorRecord> for Editor {
    fn from(EditorRecord { name, at_ms }: EditorRecord) -> Self {
        Self {
            name: name.into(),
            at_ms,
        }
    }
}

impl From<(&ClusterName, &ClusterSettings)> for ClusterRecord {
    fn from((name, settings): (&ClusterName, &ClusterSettings)) -> Self {
        let ClusterSettings {
            checker,
            check_port,
            use_instance_port,
            metadata,
        } = settings;
        let mut record = Self {
            name: name.as_str().to_owned(),
            check_port: (*check_port).into(),
            use_instance_port: *use_instance_port,
            metadata: pairs(metadata),
            ..Self::default()
        };
        match checker {
            HealthChecker::Tcp => record.checker = 0,
            HealthChecker::Http {
                path,
                headers,
                expected_code,
            } => {
                record.checker = 1;
                record.http_path = path.clone();
                record.http_headers = headers.clone();
                record.http_expected_code = (*expected_code).into();
            }
            HealthChecker::None => record.checker = 2,
        }
        record
    }
}

impl TryFrom<ClusterRecord> for (ClusterName, ClusterSettings) {
    type Error = DecodeError;

    fn try_from(record: ClusterRecord) -> Result<Self, DecodeError> {
        let checker = match record.checker {
            0 => HealthChecker::Tcp,
            1 => HealthChecker::Http {
                path: record.http_path,
                headers: record.http_headers,
                expected_code: short("expected code", record.http_expected_code)?,
            },
            2 => HealthChecker::None,
            other => return Err(DecodeError(format!("health checker {other} is not known"))),
        };
        let name = ClusterName::parse(&record.name).map_err(|error| DecodeError::of("cluster", error))?;
        let settings = ClusterSettings {
            checker,
            check_port: short("check port", record.check_port)?,
            use_instance_port: record.use_instance_port,
            metadata: metadata(record.metadata),
        };
        Ok((name, settings))
    }
}

impl From<&ServiceSettings> for SettingsRecord {
    fn from(settings: &ServiceSettings) -> Self {
        let ServiceSettings {
            protect_threshold,
            metadata,
            clusters,
            selector,
        } = settings;
        Self {
            protect_threshold: *protect_threshold,
            metadata: pairs(metadata),
            clusters: clusters.iter().map(ClusterRecord::from).collect(),
            label_selector: label_selector(selector),
        }
    }
}

impl TryFrom<SettingsRecord> for ServiceSettings {
    type Error = DecodeError;

    fn try_from(record: SettingsRecord) -> Result<Self, DecodeError> {
        Ok(ServiceSettings {
            protect_threshold: record.protect_threshold,
            metadata: metadata(record.metadata),
            clusters: record
                .clusters
                .into_iter()
                .map(TryFrom::try_from)
                .collect::<Result<_, _>>()?,
            selector: selector(record.label_selector),
        })
    }
}
