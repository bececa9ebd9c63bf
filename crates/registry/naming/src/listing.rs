//! The sorted index of the services that exist.

use crate::{Page, ServiceFilter};
use muster_model::{GroupName, NamespaceId, ServiceKey, ServiceName};
use parking_lot::RwLock;
use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::ops::Bound;

/// Number of services that are searched at a time. The index can change in between.
const PART: usize = 1_024;

/// The order of services: by name and then by group. Dubbo and gateways rely on a stable order of pages.
pub(crate) fn by_name(one: &ServiceKey, other: &ServiceKey) -> Ordering {
    (one.name(), one.group()).cmp(&(other.name(), other.group()))
}

/// A service of a namespace, with this order.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct ByName(pub(crate) ServiceKey);

impl Ord for ByName {
    fn cmp(&self, other: &Self) -> Ordering {
        by_name(&self.0, &other.0)
    }
}

impl PartialOrd for ByName {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

#[derive(Default)]
struct Names {
    all: BTreeSet<ByName>,
    groups: HashMap<GroupName, BTreeSet<ByName>>,
}

/// Where a page begins.
#[derive(Clone, Copy)]
pub(crate) enum PageStart<'a> {
    /// Behind this number of services.
    Offset(usize),
    /// Behind this service, which need not exist.
    After(&'a ServiceKey),
}

/// The index of all namespaces. Folds update it. The lock is never held while rights are checked.
#[derive(Default)]
pub(crate) struct Listing(RwLock<BTreeMap<NamespaceId, Names>>);

impl Listing {
    pub(crate) fn insert(&self, service: &ServiceKey) {
        let mut namespaces = self.0.write();
        let names = namespaces.entry(service.namespace().clone()).or_default();
        let entry = ByName(service.clone());
        names
            .groups
            .entry(service.group().clone())
            .or_default()
            .insert(entry.clone());
        names.all.insert(entry);
    }

    pub(crate) fn remove(&self, service: &ServiceKey) {
        let mut namespaces = self.0.write();
        let Some(names) = namespaces.get_mut(service.namespace()) else {
            return;
        };
        let entry = ByName(service.clone());
        names.all.remove(&entry);
        if let Some(group) = names.groups.get_mut(service.group()) {
            group.remove(&entry);
            if group.is_empty() {
                names.groups.remove(service.group());
            }
        }
        if names.all.is_empty() {
            namespaces.remove(service.namespace());
        }
    }

    /// Returns a page of the services that `is_visible` selects. `None` selects all.
    pub(crate) fn page(
        &self,
        filter: &ServiceFilter,
        is_visible: Option<impl Fn(&ServiceKey) -> bool>,
        start: PageStart<'_>,
        limit: usize,
    ) -> Page {
        let Some(is_visible) = is_visible else {
            return match start {
                PageStart::Offset(offset) => self.part(filter, None, offset, limit),
                PageStart::After(service) => self.part(filter, Some(service), 0, limit),
            };
        };
        let (mut page, mut last) = (Page::default(), None);
        loop {
            let mut part = self.part(filter, last.as_ref(), 0, PART).services;
            for service in part.iter().filter(|service| is_visible(service)) {
                let is_reached = match start {
                    PageStart::Offset(offset) => page.total >= offset,
                    PageStart::After(before) => by_name(service, before).is_gt(),
                };
                if is_reached && page.services.len() < limit {
                    page.services.push(service.clone());
                }
                page.total += 1;
            }
            last = part.pop();
            if last.is_none() {
                return page;
            }
        }
    }

    /// Returns a page of all services, visible or not. Leaves out those up to `after`, and `offset` more.
    fn part(&self, filter: &ServiceFilter, after: Option<&ServiceKey>, offset: usize, limit: usize) -> Page {
        let namespaces = self.0.read();
        let names = namespaces.get(&filter.namespace).and_then(|names| match &filter.group {
            Some(group) => names.groups.get(group),
            None => Some(&names.all),
        });
        let Some(names) = names else {
            return Page::default();
        };
        let first = after.map_or(Bound::Unbounded, |after| Bound::Excluded(ByName(after.clone())));
        let services = names.range((first, Bound::Unbounded)).skip(offset).take(limit);
        Page {
            services: services.map(|entry| entry.0.clone()).collect(),
            total: names.len(),
        }
    }

    /// Returns the namespaces that contain a visible service, with the number of such services in each.
    pub(crate) fn namespaces(&self, is_visible: Option<impl Fn(&ServiceKey) -> bool>) -> Vec<(NamespaceId, usize)> {
        let namespaces: Vec<NamespaceId> = self.0.read().keys().cloned().collect();
        let count = |namespace: NamespaceId| {
            let all = ServiceFilter { namespace, group: None };
            let page = self.page(&all, is_visible.as_ref(), PageStart::Offset(0), 0);
            (all.namespace, page.total)
        };
        namespaces
            .into_iter()
            .map(count)
            .filter(|(_, services)| *services > 0)
            .collect()
    }

    /// Returns the services of all namespaces and groups that have one of these names.
    pub(crate) fn named(&self, names: &HashSet<&ServiceName>) -> Vec<ServiceKey> {
        let is_named = |service: &ServiceKey| names.contains(service.name());
        let namespaces: Vec<NamespaceId> = self.0.read().keys().cloned().collect();
        let of_namespace = |namespace: NamespaceId| {
            let all = ServiceFilter { namespace, group: None };
            self.page(&all, Some(is_named), PageStart::Offset(0), usize::MAX)
                .services
        };
        namespaces.into_iter().flat_map(of_namespace).collect()
    }

    pub(crate) fn len(&self) -> usize {
        self.0.read().values().map(|names| names.all.len()).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::service_in;

    fn filter(group: Option<&str>) -> ServiceFilter {
        ServiceFilter {
            namespace: NamespaceId::public(),
            group: group.map(|group| GroupName::parse(group).unwrap()),
        }
    }

    const ALL: Option<fn(&ServiceKey) -> bool> = None;

    #[test]
    fn pages_follow_name_and_then_group_and_do_not_overlap() {
        let listing = Listing::default();
        for (group, name) in [("z", "a"), ("a", "b"), ("a", "a"), ("m", "c")] {
            listing.insert(&service_in("public", group, name));
        }
        let shown = |offset, limit| -> Vec<String> {
            let page = listing.page(&filter(None), ALL, PageStart::Offset(offset), limit);
            assert_eq!(page.total, 4);
            page.services
                .iter()
                .map(|key| format!("{}/{}", key.name(), key.group()))
                .collect()
        };
        assert_eq!(shown(0, 2), ["a/a", "a/z"]);
        assert_eq!(shown(2, 2), ["b/a", "c/m"]);
        assert_eq!(shown(4, 2), [""; 0]);
    }

    #[test]
    fn pages_and_totals_contain_only_what_is_visible() {
        let listing = Listing::default();
        for name in ["a1", "b", "a2", "c", "a3"] {
            listing.insert(&service_in("public", "g", name));
        }
        let is_visible = |key: &ServiceKey| key.name().as_str().starts_with('a');
        let names = |offset| -> (Vec<String>, usize) {
            let page = listing.page(&filter(None), Some(is_visible), PageStart::Offset(offset), 2);
            (
                page.services.iter().map(|key| key.name().to_string()).collect(),
                page.total,
            )
        };
        assert_eq!(names(0), (vec!["a1".to_owned(), "a2".to_owned()], 3));
        assert_eq!(names(2), (vec!["a3".to_owned()], 3));
        assert_eq!(listing.namespaces(Some(is_visible)), [(NamespaceId::public(), 3)]);
        assert_eq!(listing.namespaces(Some(|_: &ServiceKey| false)), []);
    }

    #[test]
    fn a_page_can_begin_behind_a_service_whether_or_not_it_exists() {
        let listing = Listing::default();
        let names: Vec<String> = (0..3 * PART).map(|number| format!("s{number:04}")).collect();
        for name in &names {
            listing.insert(&service_in("public", "g", name));
        }
        let follow = |group, after| {
            let after = service_in("public", group, after);
            let all = listing.page(&filter(None), ALL, PageStart::After(&after), 2);
            let visible = listing.page(&filter(None), Some(|_: &ServiceKey| true), PageStart::After(&after), 2);
            assert_eq!((&all, all.total), (&visible, names.len()));
            let found = all.services.iter().map(|key| key.name().to_string());
            found.collect::<Vec<_>>()
        };
        assert_eq!(follow("g", "s2047"), ["s2048", "s2049"]);
        assert_eq!(follow("a", "s2047"), ["s2047", "s2048"]);
        assert_eq!(follow("g", "t"), [""; 0]);
    }

    #[test]
    fn groups_have_their_own_total_and_empty_ones_use_no_memory() {
        let listing = Listing::default();
        let keys = [service_in("public", "g", "a"), service_in("public", "h", "b")];
        keys.iter().for_each(|key| listing.insert(key));
        assert_eq!(listing.page(&filter(Some("g")), ALL, PageStart::Offset(0), 10).total, 1);
        assert_eq!(listing.namespaces(ALL), [(NamespaceId::public(), 2)]);
        keys.iter().for_each(|key| listing.remove(key));
        assert_eq!(listing.page(&filter(Some("g")), ALL, PageStart::Offset(0), 10).total, 0);
        assert!(listing.0.read().is_empty());
    }
}
