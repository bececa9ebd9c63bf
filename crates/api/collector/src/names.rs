//! The names of services and spans in the store, for the fields of a search.

use crate::trace::{local_name, remote_name};
use muster_telemetry::zipkin::Span;
use std::collections::BTreeMap;

/// The services that have reported the stored spans.
#[derive(Debug, Default)]
pub(crate) struct Names(BTreeMap<Box<str>, OfService>);

#[derive(Debug, Default)]
struct OfService {
    /// The number of its spans.
    count: usize,
    spans: NameCounts,
    remote: NameCounts,
}

/// Names, with the number of spans that have them.
#[derive(Debug, Default)]
struct NameCounts(BTreeMap<Box<str>, usize>);

impl NameCounts {
    fn add(&mut self, name: Option<&str>) {
        if let Some(name) = name {
            *self.0.entry(name.into()).or_default() += 1;
        }
    }

    fn remove(&mut self, name: Option<&str>) {
        let Some(name) = name else { return };
        if let Some(count) = self.0.get_mut(name) {
            *count -= 1;
            if *count == 0 {
                self.0.remove(name);
            }
        }
    }
}

fn sorted<V>(names: &BTreeMap<Box<str>, V>) -> Vec<String> {
    names.keys().map(|name| name.to_string()).collect()
}

impl Names {
    /// Adds the names in a span.
    pub(crate) fn add(&mut self, span: &Span) {
        if let Some(service) = local_name(span) {
            let known = self.0.entry(service.into()).or_default();
            known.count += 1;
            known.spans.add(span.name.as_deref());
            known.remote.add(remote_name(span));
        }
    }

    /// Removes the names in a span of a trace that is deleted.
    pub(crate) fn remove(&mut self, span: &Span) {
        let Some(service) = local_name(span) else { return };
        if let Some(known) = self.0.get_mut(service) {
            known.count -= 1;
            known.spans.remove(span.name.as_deref());
            known.remote.remove(remote_name(span));
            if known.count == 0 {
                self.0.remove(service);
            }
        }
    }

    pub(crate) fn services(&self) -> Vec<String> {
        sorted(&self.0)
    }

    pub(crate) fn spans_of(&self, service: &str) -> Vec<String> {
        self.0
            .get(service)
            .map_or_else(Vec::new, |known| sorted(&known.spans.0))
    }

    /// The services that this one calls, or is called by.
    pub(crate) fn remote_of(&self, service: &str) -> Vec<String> {
        self.0
            .get(service)
            .map_or_else(Vec::new, |known| sorted(&known.remote.0))
    }
}
