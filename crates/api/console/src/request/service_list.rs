//! The data of a list of services. Open pages share it through the state of the console.

use super::key::namespace_parameter;
use crate::html::format::link;
use muster_model::{InstanceCounts, NamespaceId, ServiceKey, ServiceOrder, ServiceState};
use std::collections::BTreeMap;

/// What the address of the page says.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct ServicesQuery {
    pub namespace: String,
    pub search: String,
    pub state: Option<ServiceState>,
    pub sort: ServiceOrder,
    /// From 1.
    pub page: usize,
    pub size: usize,
}

impl ServicesQuery {
    /// The rows of a page that can be chosen.
    pub(crate) const SIZES: [usize; 4] = [20, 50, 100, 200];
    pub(crate) const SIZE_USUAL: usize = 100;

    /// The first page of a namespace.
    pub(crate) fn of(namespace: &NamespaceId) -> Self {
        Self {
            namespace: namespace.to_string(),
            page: 1,
            size: Self::SIZE_USUAL,
            ..Self::default()
        }
    }

    /// The address of this page.
    pub(crate) fn link(&self) -> String {
        self.address("services", "")
    }

    /// The address of a page about the same services.
    pub(crate) fn address(&self, page: &str, format: &str) -> String {
        let number = |value: usize, usual: usize| {
            if value == usual {
                String::new()
            } else {
                value.to_string()
            }
        };

        let is_usual = self.sort == ServiceOrder::default();
        link(
            page,
            &[
                namespace_parameter(&self.namespace),
                ("q", &self.search),
                ("is", self.state.map_or("", ServiceState::as_str)),
                ("sort", if is_usual { "" } else { self.sort.as_str() }),
                ("size", &number(self.size, Self::SIZE_USUAL)),
                ("page", &number(self.page, 1)),
                ("format", format),
            ],
        )
    }

    pub(crate) fn with(&self, change: impl FnOnce(&mut Self)) -> String {
        let mut other = self.clone();
        other.page = 1;
        change(&mut other);
        other.link()
    }
}

/// Why a service is not healthy.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Cause {
    Nothing,
    /// It lists instances of this site.
    UsesSite(String),
    UsesSilentSite(String),
    /// A service of this name exists in another group or namespace.
    InGroup(String),
    InNamespace(String),
    /// One instance is unhealthy.
    Unhealthy(String),
    SomeUnhealthy(usize),
    Disabled(String),
    SomeDisabled(usize),
    /// Instances have the weight 0.
    Weightless,
    /// An address, and the state of its pod.
    Withheld(String, String),
    Kept(String, String),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct ServiceRow {
    pub key: ServiceKey,
    pub state: ServiceState,
    pub cause: Cause,
    pub instances: InstanceCounts,
    pub subscribers: usize,
    pub changed_ms: Option<u64>,
}

#[derive(Clone, Debug)]
pub(crate) struct ServicesPage {
    pub query: ServicesQuery,
    /// The number of services in each namespace.
    pub counts: BTreeMap<NamespaceId, usize>,
    /// The services that the search finds in each state.
    pub by_state: Vec<(ServiceState, usize)>,
    /// The services on all pages.
    pub total: usize,
    pub rows: Vec<ServiceRow>,
    /// Namespaces in which the search finds something, if it finds nothing here.
    pub elsewhere: Vec<(String, usize)>,
    /// A word of the search whose key is not known, such as `owner:web`.
    pub unknown_key: Option<String>,
    /// Members that did not say who subscribes there.
    pub silent: Vec<u64>,
    /// Whether the search for applications knows the subscribers of all members.
    pub is_complete: bool,
    /// Whether the visitor may create services here.
    pub may_write: bool,
    /// The address of Nacos's API at this node, with `http://` or `https://`.
    pub address: String,
    pub now_ms: u64,
}
