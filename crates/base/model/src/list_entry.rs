//! An instance in the list of a service, and whether the list withholds it from clients.

use crate::{Instance, InstanceKey, Kind};
use std::sync::Arc;

/// An instance in a list.
#[derive(Clone, Copy, Debug)]
pub struct ListEntry<'a> {
    /// As its client and operators have set it.
    pub instance: &'a Arc<Instance>,
    /// Why clients do not get the instance although it is enabled, such as "pod shop/orders-1 is not ready".
    pub withheld: Option<&'a str>,
}

impl ListEntry<'_> {
    /// Whether clients get the instance.
    pub fn is_offered(&self) -> bool {
        self.instance.enabled && self.withheld.is_none()
    }

    /// Whether clients send requests to the instance, apart from the protection threshold.
    pub fn is_usable(&self) -> bool {
        self.instance.is_usable() && self.withheld.is_none()
    }
}

/// The entries of a list that are withheld, each with its reason. Most lists have none, and then this allocates nothing.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Withheld(Box<[(InstanceKey, Kind, String)]>);

impl Withheld {
    /// The metadata with which the admin API shows the reason, because its rows have no field for it. No store has this key.
    pub const NOTE: &str = "muster.withheld";

    /// Returns the entry of an instance in this list.
    pub fn entry<'a>(&'a self, instance: &'a Arc<Instance>) -> ListEntry<'a> {
        ListEntry {
            instance,
            withheld: self.reason(instance).filter(|_| instance.enabled),
        }
    }

    /// Adds entries that are not withheld yet.
    #[must_use]
    pub fn and(self, more: impl IntoIterator<Item = (InstanceKey, Kind, String)>) -> Self {
        self.0.into_iter().chain(more).collect()
    }

    pub(crate) fn reason(&self, instance: &Instance) -> Option<&str> {
        let place = (&instance.key, instance.kind);
        let at = self.0.binary_search_by(|(key, kind, _)| (key, *kind).cmp(&place));
        at.ok().map(|at| self.0[at].2.as_str())
    }
}

impl FromIterator<(InstanceKey, Kind, String)> for Withheld {
    fn from_iter<I: IntoIterator<Item = (InstanceKey, Kind, String)>>(entries: I) -> Self {
        let mut entries: Box<[_]> = entries.into_iter().collect();
        entries.sort();
        Self(entries)
    }
}
