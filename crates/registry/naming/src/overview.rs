//! The overview of a namespace: all services with their states, as consoles show them.

use crate::listing::{ByName, PageStart, by_name};
use crate::metrics::REQUESTS;
use crate::summaries::{Services, Summary};
use crate::{Context, Error, Naming, ServiceFilter, ServiceSearch};
use muster_model::{InstanceCounts, NamespaceId, Resource, ServiceKey, ServiceOrder, ServiceSnapshot, ServiceState};
use muster_runtime::long_work;
use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// The number of subscriptions of each service that has one.
pub type SubscriptionCounts = HashMap<ServiceKey, usize>;

/// When each service has changed last, in milliseconds since the Unix epoch. A member knows only the changes since its start.
pub type ChangeTimes = HashMap<ServiceKey, u64>;

/// What members know of services beside the replicated data.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct MemberFacts {
    pub subscribers: SubscriptionCounts,
    pub changed_ms: Arc<ChangeTimes>,
}

impl From<SubscriptionCounts> for MemberFacts {
    fn from(subscribers: SubscriptionCounts) -> Self {
        Self {
            subscribers,
            changed_ms: Arc::default(),
        }
    }
}

/// Selects services for an [`Overview`].
#[derive(Clone, Debug)]
pub struct OverviewQuery {
    pub namespace: NamespaceId,
    pub search: ServiceSearch,
    /// `None` for all states.
    pub state: Option<ServiceState>,
    pub order: ServiceOrder,
    pub offset: usize,
    pub limit: usize,
}

/// A service in an [`Overview`].
#[derive(Clone, Debug)]
pub struct ServiceOverview {
    pub snapshot: Arc<ServiceSnapshot>,
    pub state: ServiceState,
    pub instances: InstanceCounts,
    pub subscribers: usize,
    /// When the service changed last, in milliseconds since the Unix epoch, if a member knows that.
    pub changed_ms: Option<u64>,
}

/// One page of services with their states.
#[derive(Clone, Debug, Default)]
pub struct Overview {
    pub services: Vec<ServiceOverview>,
    /// The number of services on all pages.
    pub total: usize,
    /// The number of services in each state that the search finds.
    pub by_state: BTreeMap<ServiceState, usize>,
}

impl ServiceOverview {
    pub fn new(snapshot: Arc<ServiceSnapshot>, subscribers: usize) -> Self {
        let instances = InstanceCounts::of(&snapshot);
        Self {
            state: ServiceState::of(instances, &snapshot.settings, subscribers),
            instances,
            changed_ms: snapshot.trace.map(|trace| trace.stamp.millis()),
            snapshot,
            subscribers,
        }
    }
}

impl Naming {
    /// Returns the state of the services in a namespace. Services that do not exist are included if somebody subscribes to them.
    /// `members` has the subscribers of all members, and the times that the others know.
    ///
    /// The first call reads every service of the namespace, so call it from `long_work`. While somebody looks at a namespace, further
    /// calls read only the services that have changed.
    ///
    /// # Errors
    /// [`Error::Denied`] if the caller may read nothing in the namespace.
    pub fn overview(&self, context: &Context, query: &OverviewQuery, members: MemberFacts) -> Result<Overview, Error> {
        let checked = self.check_read(context, Resource::Namespace(&query.namespace));
        let answer = checked.map(|()| self.overview_of(context, query, members));
        REQUESTS.list_services.count(answer)
    }

    /// Returns the times that this node knows. It costs as much as an [overview](Self::overview), and checks no permission.
    pub fn change_times(&self, namespace: &NamespaceId) -> ChangeTimes {
        let time = |(ByName(key), summary): (&ByName, &Summary)| Some((key.clone(), summary.changed_ms?));
        self.with_summaries(namespace, |services| services.iter().filter_map(time).collect())
    }

    fn with_summaries<T>(&self, namespace: &NamespaceId, look: impl FnOnce(&Services) -> T) -> T {
        let model = self.model();
        let listed = || {
            let filter = ServiceFilter {
                namespace: namespace.clone(),
                group: None,
            };
            model.fold_all();
            model.listing.page(&filter, PageStart::Offset(0), usize::MAX).services
        };
        let newest = |service: &ServiceKey| model.snapshot(service);
        model
            .summaries
            .look(namespace, &model.feeds.change_readers, listed, newest, look)
    }

    fn overview_of(&self, context: &Context, query: &OverviewQuery, members: MemberFacts) -> Overview {
        let (mut subscribers, visible) = (members.subscribers, self.visible(context));
        let newest = |service: &ServiceKey| self.model().snapshot(service);
        let is_wanted = |service: &ServiceKey| !query.search.excludes(service) && visible.contains(service);
        let look = |services: &Services| {
            let mut found = Vec::with_capacity(services.len() + subscribers.len());
            let existing = services.iter().filter(|(ByName(key), _)| is_wanted(key));
            found.extend(existing.map(|(ByName(key), summary)| {
                // Sets the count to 0. So only services that do not exist still have a count afterwards.
                let count = subscribers.get_mut(key).map_or(0, std::mem::take);
                SearchHit::new(key, summary, count)
            }));
            let is_missing = |key: &ServiceKey, count: usize| count > 0 && *key.namespace() == query.namespace;
            let missing = subscribers
                .iter()
                .filter(|(key, count)| is_missing(key, **count) && is_wanted(key));
            let mut missing: Vec<_> = missing
                .map(|(key, count)| SearchHit::new(key, &Summary::of(&newest(key)), *count))
                .collect();
            missing.sort_unstable_by(|a, b| by_name(a.service, b.service));
            found.splice(0..0, missing);
            found.retain(|found| {
                let list = || newest(found.service);
                query.search.matches(found.service, found.state, list)
            });
            for found in &mut found {
                // The latest time that any member knows, so that all of them show the same.
                found.changed_ms = found.changed_ms.max(members.changed_ms.get(found.service).copied());
            }
            page(found, query, newest)
        };
        self.with_summaries(&query.namespace, look)
    }

    /// For each missing service, finds one with the same name in another group or namespace, because clients often use the wrong
    /// one. Returns only services that the caller may read.
    pub fn namesakes(&self, context: &Context, missing: &[ServiceKey]) -> HashMap<ServiceKey, ServiceKey> {
        if missing.is_empty() {
            return HashMap::new();
        }
        self.model().fold_all();
        let (visible, listing) = (self.visible(context), &self.model().listing);
        let namespaces = listing.namespaces();
        let namesake = |key: &ServiceKey| {
            let named = namespaces
                .iter()
                .flat_map(|namespace| listing.named(namespace, key.name()));
            let others = named.filter(|other| other != key && visible.contains(other));
            // The same namespace is the more likely one.
            others
                .min_by_key(|other| other.namespace() != key.namespace())
                .map(|other| (key.clone(), other))
        };
        long_work(|| missing.iter().filter_map(namesake).collect())
    }
}

/// A service that a search finds.
struct SearchHit<'s> {
    service: &'s ServiceKey,
    state: ServiceState,
    instances: usize,
    subscribers: usize,
    changed_ms: Option<u64>,
}

impl<'s> SearchHit<'s> {
    fn new(service: &'s ServiceKey, summary: &Summary, subscribers: usize) -> Self {
        Self {
            service,
            state: summary.state(subscribers),
            instances: summary.instances.total,
            subscribers,
            changed_ms: summary.changed_ms,
        }
    }
}

/// Counts the services that a search finds, and returns the part that the query asks for. `found` is sorted by name, after the services that
/// only have subscribers.
fn page(
    mut found: Vec<SearchHit<'_>>,
    query: &OverviewQuery,
    newest: impl Fn(&ServiceKey) -> Arc<ServiceSnapshot>,
) -> Overview {
    let mut overview = Overview::default();
    for service in &found {
        *overview.by_state.entry(service.state).or_default() += 1;
    }
    found.retain(|service| query.state.is_none_or(|state| state == service.state));
    sort(&mut found, query.order);
    overview.total = found.len();
    let shown = found.iter().skip(query.offset).take(query.limit);
    let read = |found: &SearchHit<'_>| ServiceOverview {
        changed_ms: found.changed_ms,
        ..ServiceOverview::new(newest(found.service), found.subscribers)
    };
    overview.services = shown.map(read).collect();
    overview
}

/// Sorts services that are sorted by name.
fn sort(services: &mut [SearchHit<'_>], order: ServiceOrder) {
    match order {
        ServiceOrder::State => services.sort_by_key(|service| service.state),
        ServiceOrder::Name => services.sort_by(|a, b| by_name(a.service, b.service)),
        ServiceOrder::Instances => services.sort_by_key(|service| Reverse(service.instances)),
        ServiceOrder::Subscribers => services.sort_by_key(|service| Reverse(service.subscribers)),
        ServiceOrder::Changed => services.sort_by_key(|service| Reverse(service.changed_ms)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{Testbed, instance, service, service_in};
    use muster_model::Kind;

    fn query() -> OverviewQuery {
        OverviewQuery {
            namespace: NamespaceId::public(),
            search: ServiceSearch::default(),
            state: None,
            order: ServiceOrder::default(),
            offset: 0,
            limit: 10,
        }
    }

    async fn furnished() -> Testbed {
        let bed = Testbed::start();
        for (name, healthy, enabled) in [("b-well", true, true), ("a-down", false, true), ("c-off", true, false)] {
            for (address, is_second) in [("10.0.0.1:80", false), ("10.0.0.2:80", true)] {
                let mut added = instance(address, Kind::Persistent);
                added.healthy = healthy;
                added.enabled = enabled || is_second;
                bed.naming
                    .register(&bed.context(), &service(name), added)
                    .await
                    .unwrap();
            }
        }
        bed
    }

    fn names(overview: &Overview) -> Vec<&str> {
        let names = overview.services.iter().map(|row| row.snapshot.key.name().as_str());
        names.collect()
    }

    #[tokio::test]
    async fn a_service_has_the_latest_time_that_any_member_knows() {
        let bed = furnished().await;
        let own = bed.naming.change_times(&NamespaceId::public());
        let later = own[&service("c-off")] + 1;
        let members = MemberFacts {
            changed_ms: Arc::new(ChangeTimes::from([(service("b-well"), later), (service("c-off"), 1)])),
            ..MemberFacts::default()
        };
        let newest_first = OverviewQuery {
            order: ServiceOrder::Changed,
            ..query()
        };
        let overview = bed.naming.overview(&bed.context(), &newest_first, members).unwrap();
        assert_eq!(names(&overview)[0], "b-well");
        let times = overview.services[..2].iter().map(|row| row.changed_ms);
        assert_eq!(Vec::from_iter(times), [Some(later), Some(later - 1)]);
    }

    #[tokio::test]
    async fn the_worst_services_come_first_and_those_that_only_have_subscribers_before_all() {
        let bed = furnished().await;
        let wanted = HashMap::from([(service("z-missing"), 3), (service("b-well"), 1)]);
        let overview = bed
            .naming
            .overview(&bed.context(), &query(), wanted.clone().into())
            .unwrap();
        assert_eq!(names(&overview), ["z-missing", "a-down", "c-off", "b-well"]);
        assert_eq!(overview.services[0].state, ServiceState::Missing);
        assert_eq!(
            [0, 1, 2, 3].map(|row: usize| overview.services[row].subscribers),
            [3, 0, 0, 1]
        );
        assert_eq!(overview.by_state[&ServiceState::Draining], 1);
        let by_name = OverviewQuery {
            order: ServiceOrder::Name,
            offset: 1,
            limit: 2,
            ..query()
        };
        let overview = bed.naming.overview(&bed.context(), &by_name, wanted.into()).unwrap();
        assert_eq!((names(&overview), overview.total), (vec!["b-well", "c-off"], 4));
    }

    #[tokio::test]
    async fn states_are_counted_before_one_of_them_is_selected() {
        let bed = furnished().await;
        let down = OverviewQuery {
            state: Some(ServiceState::Down),
            ..query()
        };
        let overview = bed
            .naming
            .overview(&bed.context(), &down, MemberFacts::default())
            .unwrap();
        assert_eq!((names(&overview), overview.total), (vec!["a-down"], 1));
        assert_eq!(overview.by_state.values().sum::<usize>(), 3);
    }

    #[tokio::test]
    async fn a_missing_service_is_found_in_other_groups_first() {
        let bed = Testbed::start();
        for (namespace, group) in [("dev", "DEFAULT_GROUP"), ("public", "ORDER")] {
            let key = service_in(namespace, group, "orders");
            let added = instance("10.0.0.1:80", Kind::Ephemeral);
            bed.naming.register(&bed.context(), &key, added).await.unwrap();
        }
        let missing = [service("orders"), service("other")];
        let found = bed.naming.namesakes(&bed.context(), &missing);
        assert_eq!(
            found,
            HashMap::from([(service("orders"), service_in("public", "ORDER", "orders"))])
        );
    }
}
