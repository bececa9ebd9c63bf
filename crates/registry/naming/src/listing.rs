//! The sorted index of the services that exist.

use crate::{Page, ServiceFilter};
use muster_model::{GroupName, NamespaceId, ServiceKey, ServiceName};
use parking_lot::RwLock;
use std::borrow::Borrow;
use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet, HashMap};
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

fn names_in<'n>(namespaces: &'n BTreeMap<NamespaceId, Names>, filter: &ServiceFilter) -> Option<&'n BTreeSet<ByName>> {
    let names = namespaces.get(&filter.namespace)?;
    match &filter.group {
        Some(group) => names.groups.get(group),
        None => Some(&names.all),
    }
}

/// A place in the order of services, as name and group. It lets a search begin at a text that is no service.
trait Place {
    fn place(&self) -> (&str, &str);
}

impl Place for ServiceKey {
    fn place(&self) -> (&str, &str) {
        (self.name().as_str(), self.group().as_str())
    }
}

impl Place for (&str, &str) {
    fn place(&self) -> (&str, &str) {
        *self
    }
}

impl<'a> Borrow<dyn Place + 'a> for ByName {
    fn borrow(&self) -> &(dyn Place + 'a) {
        &self.0
    }
}

impl Ord for dyn Place + '_ {
    fn cmp(&self, other: &Self) -> Ordering {
        self.place().cmp(&other.place())
    }
}

impl PartialOrd for dyn Place + '_ {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for dyn Place + '_ {
    fn eq(&self, other: &Self) -> bool {
        self.place() == other.place()
    }
}

impl Eq for dyn Place + '_ {}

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

    /// Returns a page of all services.
    pub(crate) fn page(&self, filter: &ServiceFilter, start: PageStart<'_>, limit: usize) -> Page {
        match start {
            PageStart::Offset(offset) => self.part(filter, Bound::Unbounded, offset, limit),
            PageStart::After(service) => self.part(filter, Bound::Excluded(service), 0, limit),
        }
    }

    /// Returns a page of the services that `is_visible` selects. It looks only at those whose names begin with one of the sorted `prefixes`.
    pub(crate) fn page_among(
        &self,
        filter: &ServiceFilter,
        prefixes: &[&str],
        is_visible: impl Fn(&ServiceKey) -> bool,
        start: PageStart<'_>,
        limit: usize,
    ) -> Page {
        let mut page = Page::default();
        let candidates = prefixes.iter().flat_map(|prefix| self.starting_with(filter, prefix));
        for service in candidates.filter(is_visible) {
            let is_reached = match start {
                PageStart::Offset(offset) => page.total >= offset,
                PageStart::After(before) => by_name(&service, before).is_gt(),
            };
            if is_reached && page.services.len() < limit {
                page.services.push(service);
            }
            page.total += 1;
        }
        page
    }

    /// Returns the services whose names begin with `prefix`, in their order.
    fn starting_with(&self, filter: &ServiceFilter, prefix: &str) -> Vec<ServiceKey> {
        let (mut found, mut is_complete) = (Vec::<ServiceKey>::new(), false);
        while !is_complete {
            let namespaces = self.0.read();
            let Some(names) = names_in(&namespaces, filter) else {
                break;
            };
            let first = match found.last() {
                Some(last) => Bound::Excluded(last as &dyn Place),
                None => Bound::Included(&(prefix, "") as &dyn Place),
            };
            let (services, before) = (names.range::<dyn Place, _>((first, Bound::Unbounded)), found.len());
            let services = services.take_while(|it| it.0.name().as_str().starts_with(prefix));
            found.extend(services.take(PART).map(|it| it.0.clone()));
            is_complete = found.len() - before < PART;
        }
        found
    }

    /// Leaves out the services before `first`, and `offset` more.
    fn part(&self, filter: &ServiceFilter, first: Bound<&ServiceKey>, offset: usize, limit: usize) -> Page {
        let namespaces = self.0.read();
        let Some(names) = names_in(&namespaces, filter) else {
            return Page::default();
        };
        let first = first.map(|first| first as &dyn Place);
        let services = names
            .range::<dyn Place, _>((first, Bound::Unbounded))
            .skip(offset)
            .take(limit);
        Page {
            services: services.map(|entry| entry.0.clone()).collect(),
            total: names.len(),
        }
    }

    /// Returns the namespaces that contain a service, sorted.
    pub(crate) fn namespaces(&self) -> Vec<NamespaceId> {
        self.0.read().keys().cloned().collect()
    }

    /// Returns the services of all groups of a namespace that have this name.
    pub(crate) fn named(&self, namespace: &NamespaceId, name: &ServiceName) -> Vec<ServiceKey> {
        let namespaces = self.0.read();
        let Some(names) = namespaces.get(namespace) else {
            return Vec::new();
        };
        let first = Bound::Included(&(name.as_str(), "") as &dyn Place);
        let services = names
            .all
            .range::<dyn Place, _>((first, Bound::Unbounded))
            .map(|it| &it.0);
        services.take_while(|it| it.name() == name).cloned().collect()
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

    #[test]
    fn pages_follow_name_and_then_group_and_do_not_overlap() {
        let listing = Listing::default();
        for (group, name) in [("z", "a"), ("a", "b"), ("a", "a"), ("m", "c")] {
            listing.insert(&service_in("public", group, name));
        }
        let shown = |offset, limit| -> Vec<String> {
            let page = listing.page(&filter(None), PageStart::Offset(offset), limit);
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
            let page = listing.page_among(&filter(None), &["a", "c"], is_visible, PageStart::Offset(offset), 2);
            (
                page.services.iter().map(|key| key.name().to_string()).collect(),
                page.total,
            )
        };
        assert_eq!(names(0), (vec!["a1".to_owned(), "a2".to_owned()], 3));
        assert_eq!(names(2), (vec!["a3".to_owned()], 3));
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
            let all = listing.page(&filter(None), PageStart::After(&after), 2);
            let visible = listing.page_among(&filter(None), &["s"], |_| true, PageStart::After(&after), 2);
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
        assert_eq!(listing.page(&filter(Some("g")), PageStart::Offset(0), 10).total, 1);
        keys.iter().for_each(|key| listing.remove(key));
        assert_eq!(listing.page(&filter(Some("g")), PageStart::Offset(0), 10).total, 0);
        assert!(listing.0.read().is_empty());
    }
}
