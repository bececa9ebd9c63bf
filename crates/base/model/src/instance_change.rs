//! What happens to instances, and why.

use crate::{ChangeId, Instance, InstanceKey, Metadata, ServiceKey, Stamp, Weight};
use std::sync::Arc;

/// What has happened to an instance.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum InstanceEvent {
    Joined,
    Left,
    Healthy,
    Unhealthy,
    Enabled,
    Disabled,
    /// Its weight has changed.
    Weight,
    /// Its metadata, its cluster or its attachment has changed.
    Metadata,
}

impl InstanceEvent {
    pub const ALL: [Self; 8] = [
        Self::Joined,
        Self::Left,
        Self::Healthy,
        Self::Unhealthy,
        Self::Enabled,
        Self::Disabled,
        Self::Weight,
        Self::Metadata,
    ];

    /// Names the difference between two unequal states of an instance. If there are several, names the one that matters most to
    /// clients.
    pub fn between(before: &Instance, after: &Instance) -> Self {
        match (before.enabled, after.enabled) {
            (false, true) => return Self::Enabled,
            (true, false) => return Self::Disabled,
            _ => {}
        }
        match (before.healthy, after.healthy) {
            (false, true) => Self::Healthy,
            (true, false) => Self::Unhealthy,
            _ if before.weight == after.weight => Self::Metadata,
            _ => Self::Weight,
        }
    }

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Joined => "joined",
            Self::Left => "left",
            Self::Healthy => "healthy",
            Self::Unhealthy => "unhealthy",
            Self::Enabled => "enabled",
            Self::Disabled => "disabled",
            Self::Weight => "weight",
            Self::Metadata => "metadata",
        }
    }
}

/// Why something has happened to an instance.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ChangeCause {
    /// Somebody has registered or deregistered it, usually its client.
    Request,
    /// An operator has edited it.
    Edit,
    /// Its beats are missing, or have resumed.
    Lease,
    /// The connection of its client has ended.
    Connection,
    HealthCheck,
}

impl ChangeCause {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Request => "request",
            Self::Edit => "edit",
            Self::Lease => "lease",
            Self::Connection => "connection",
            Self::HealthCheck => "health_check",
        }
    }
}

/// The weight of an instance before and after a change, and its metadata. The metadata is empty if it has stayed the same.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Replaced {
    pub weight: (Weight, Weight),
    pub metadata: (Metadata, Metadata),
}

impl Replaced {
    /// Returns `None` if both are the same.
    pub fn between(before: &Instance, after: &Instance) -> Option<Arc<Self>> {
        let has_same_metadata = before.metadata == after.metadata;
        if has_same_metadata && before.weight == after.weight {
            return None;
        }
        Some(Arc::new(Self {
            weight: (before.weight, after.weight),
            metadata: if has_same_metadata {
                Default::default()
            } else {
                (before.metadata.clone(), after.metadata.clone())
            },
        }))
    }
}

/// A change of one instance, as a store has applied it. Cheap to clone.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct InstanceChange {
    /// The same on all members.
    pub id: ChangeId,
    /// The time of the change.
    pub stamp: Stamp,
    pub service: ServiceKey,
    pub instance: InstanceKey,
    pub event: InstanceEvent,
    pub cause: ChangeCause,
    /// Who has edited the instance, if the store knows it.
    pub editor: Option<Arc<str>>,
    /// `None` if weight and metadata are as before.
    pub replaced: Option<Arc<Replaced>>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Host, Kind};

    #[test]
    fn the_event_names_the_difference_that_matters_most_to_clients() {
        let before = Instance::new(InstanceKey::new(Host::parse("h").unwrap(), 1), Kind::Ephemeral);
        type Change = fn(&mut Instance);
        let changes: [(Change, InstanceEvent); 4] = [
            (|one| one.attachment = Some("a".into()), InstanceEvent::Metadata),
            (|one| one.weight = Weight::new(2.0).unwrap(), InstanceEvent::Weight),
            (|one| one.healthy = false, InstanceEvent::Unhealthy),
            (|one| one.enabled = false, InstanceEvent::Disabled),
        ];
        let mut after = before.clone();
        for (change, event) in changes {
            change(&mut after);
            assert_eq!(InstanceEvent::between(&before, &after), event);
        }
        assert_eq!(InstanceEvent::between(&after, &before), InstanceEvent::Enabled);
    }
}
