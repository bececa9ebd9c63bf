//! Which service uses which: from the subscriptions of the registry, and from the calls in traces.
//!
//! A subscription has the address of its client, and sometimes the name of an application. Traces have names only. Both are matched
//! with the registered services. What matches none is a node of its own, which is not registered.

use super::view::{MapEdge, MapNode, Relation};
use muster_collector::Link;
use muster_model::{ServiceKey, canonical_host};
use muster_naming::ServiceOverview;
use muster_operations::subscribers::{SubscriberInfo, Subscribers};
use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

#[derive(Default)]
pub(super) struct Graph {
    nodes: Vec<MapNode>,
    /// The nodes by their names in lower case, as traces have them.
    by_name: HashMap<String, usize>,
    /// By user and used node.
    edges: BTreeMap<(usize, usize), Edge>,
    /// The names of services whose calls would be known.
    observed: HashSet<String>,
}

#[derive(Clone, Copy, Default)]
struct Edge {
    is_declared: bool,
    calls: u64,
    errors: u64,
    p95_us: Option<u64>,
}

/// A part of the graph that fits on a page.
pub(super) struct Subgraph {
    pub(super) nodes: Vec<MapNode>,
    pub(super) edges: Vec<MapEdge>,
    /// Nodes that would belong to it, too.
    pub(super) left_out: usize,
}

impl Graph {
    /// The services, and who subscribes to them.
    pub(super) fn declared(services: &[ServiceOverview], subscribers: &Subscribers) -> Self {
        let mut graph = Self::default();
        let mut keys: HashMap<&ServiceKey, usize> = HashMap::new();
        let mut hosts: HashMap<Cow<'_, str>, HashSet<usize>> = HashMap::new();
        for (place, service) in services.iter().enumerate() {
            let key = &service.snapshot.key;
            keys.insert(key, place);
            for instance in &service.snapshot.instances {
                hosts
                    .entry(canonical_host(instance.key.host.as_str()))
                    .or_default()
                    .insert(place);
            }
            graph.nodes.push(MapNode {
                group: key.group().to_string(),
                name: key.name().to_string(),
                state: Some(service.state),
            });
            // A missing service gives its name to one that exists in another group.
            let named = graph.by_name.entry(key.name().as_str().to_lowercase()).or_insert(place);
            if services[*named].instances.total == 0 {
                *named = place;
            }
        }
        for (key, info) in subscribers {
            let Some(used) = keys.get(&key.service) else { continue };
            let user = graph.user(info, &hosts);
            graph.connect(user, *used).is_declared = true;
        }
        graph
    }

    /// The node that a subscriber belongs to.
    fn user(&mut self, info: &SubscriberInfo, hosts: &HashMap<Cow<'_, str>, HashSet<usize>>) -> usize {
        // Nacos's clients send `unknown` if nobody has named the application.
        let app = Some(&*info.app).filter(|app| !["", "unknown"].contains(app));
        let known = app.and_then(|app| self.by_name.get(&app.to_lowercase()));
        if let Some(known) = known {
            return *known;
        }
        let host = info.shown.ip().to_canonical().to_string();
        match hosts.get(&*host) {
            // With several services at one address, each of them could be the subscriber.
            Some(there) if there.len() == 1 => there.iter().copied().next().unwrap_or_default(),
            _ => self.named(app.unwrap_or(&host)),
        }
    }

    /// The node with this name. Creates one if nothing is registered under it.
    fn named(&mut self, name: &str) -> usize {
        let next = self.nodes.len();
        let place = *self.by_name.entry(name.to_lowercase()).or_insert(next);
        if place == next {
            self.nodes.push(MapNode {
                group: String::new(),
                name: name.to_owned(),
                state: None,
            });
        }
        place
    }

    fn connect(&mut self, user: usize, used: usize) -> &mut Edge {
        self.edges.entry((user, used)).or_default()
    }

    /// Adds calls. `services` are those that have sent spans.
    pub(super) fn observe(&mut self, calls: &[Link], services: Vec<String>) {
        for link in calls {
            let (user, used) = (self.named(&link.parent), self.named(&link.child));
            let edge = self.connect(user, used);
            edge.calls += link.call_count;
            edge.errors += link.error_count;
            edge.p95_us = link.p95_us;
        }
        self.observed.extend(services);
    }

    /// The nodes that use a service, and those that it uses, over up to `depth` steps.
    pub(super) fn around(&self, group: &str, name: &str, depth: usize, nodes_max: usize) -> Subgraph {
        let find = |group: &str| {
            self.nodes
                .iter()
                .position(|node| node.name == name && node.group == group)
        };
        // An application that is not registered has no group.
        let Some(centre) = find(group).or_else(|| find("")) else {
            return self.show(&[], 0);
        };
        // With the nearest first. A service can have thousands of neighbours, so nothing searches this list.
        let mut chosen = vec![centre];
        let mut seen = HashSet::from([centre]);
        // Without the lines between neighbours, which say nothing about the centre.
        let mut followed = HashSet::new();
        for goes_down in [true, false] {
            let step = |(user, used): &(usize, usize)| if goes_down { (*user, *used) } else { (*used, *user) };
            let mut newest = BTreeSet::from([centre]);
            for _ in 0..depth {
                followed.extend(self.edges.keys().filter(|edge| newest.contains(&step(edge).0)).copied());
                let steps = self.edges.keys().map(step);
                let found = steps.filter(|(from, to)| newest.contains(from) && !seen.contains(to));
                newest = found.map(|(_, to)| to).collect();
                chosen.extend(&newest);
                seen.extend(&newest);
            }
        }
        let mut shown = self.show(&chosen, nodes_max);
        shown
            .edges
            .retain(|edge| followed.contains(&(chosen[edge.from], chosen[edge.to])));
        shown
    }

    /// The nodes that use or are used by most others.
    pub(super) fn most_connected(&self, nodes_max: usize) -> Subgraph {
        let mut connections: BTreeMap<usize, usize> = BTreeMap::new();
        for (user, used) in self.edges.keys().filter(|(user, used)| user != used) {
            *connections.entry(*user).or_default() += 1;
            *connections.entry(*used).or_default() += 1;
        }
        let mut chosen: Vec<usize> = connections.keys().copied().collect();
        chosen.sort_by_key(|node| Reverse(connections[node]));
        self.show(&chosen, nodes_max)
    }

    fn show(&self, chosen: &[usize], nodes_max: usize) -> Subgraph {
        let left_out = chosen.len().saturating_sub(nodes_max);
        let chosen = &chosen[..chosen.len() - left_out];
        let places: HashMap<usize, usize> = chosen.iter().enumerate().map(|(place, node)| (*node, place)).collect();
        let edge = |((user, used), edge): (&(usize, usize), &Edge)| {
            let shown = MapEdge {
                from: *places.get(user)?,
                to: *places.get(used)?,
                relation: self.relation(*user, *edge),
                calls: edge.calls,
                errors: edge.errors,
                p95_us: edge.p95_us,
            };
            // Services often subscribe to themselves, which nobody needs to see.
            (user != used).then_some(shown)
        };
        Subgraph {
            nodes: chosen.iter().map(|node| self.nodes[*node].clone()).collect(),
            edges: self.edges.iter().filter_map(edge).collect(),
            left_out,
        }
    }

    fn relation(&self, user: usize, edge: Edge) -> Relation {
        match (edge.is_declared, edge.calls) {
            (true, 0) if self.observed.contains(&self.nodes[user].name.to_lowercase()) => Relation::Unused,
            (true, 0) => Relation::Declared,
            (true, _) => Relation::Called,
            (false, _) => Relation::Undeclared,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_model::Kind;
    use muster_naming::testing::{Testbed, instance, service, service_in};
    use muster_operations::subscribers::SubscriberKey;

    /// `shop` and `bank` have an address each, `mail` and `print` share one.
    async fn services(bed: &Testbed) -> Vec<ServiceOverview> {
        let registered = [
            ("bank", "10.0.0.1:80"),
            ("mail", "10.0.0.3:80"),
            ("print", "10.0.0.3:81"),
            ("Shop", "10.0.0.2:80"),
        ];
        for (name, address) in registered {
            let added = instance(address, Kind::Ephemeral);
            bed.naming
                .register(&bed.context(), &service(name), added)
                .await
                .unwrap();
        }
        let names = registered.iter().map(|(name, _)| *name).chain(["missing"]);
        names
            .map(|name| ServiceOverview::new(bed.snapshot(&service(name)), 1))
            .collect()
    }

    fn subscriber(of: &str, address: &str, app: &str) -> (SubscriberKey, SubscriberInfo) {
        let key = SubscriberKey {
            service: service(of),
            target: address.parse().unwrap(),
            clusters: "".into(),
        };
        let info = SubscriberInfo {
            shown: key.target,
            agent: "a".into(),
            app: app.into(),
            connected: true,
            acked_ms: None,
            failures: 0,
            is_too_large: false,
            loses_fragments: false,
            last_push: None,
        };
        (key, info)
    }

    fn link(parent: &str, child: &str, error_count: u64) -> Link {
        Link {
            parent: parent.to_owned(),
            child: child.to_owned(),
            call_count: 3,
            error_count,
            p95_us: None,
        }
    }

    /// Each edge as `user>used relation`.
    fn edges(shown: &Subgraph) -> Vec<String> {
        let name = |place: usize| &shown.nodes[place].name;
        let edge = |edge: &MapEdge| format!("{}>{} {:?}", name(edge.from), name(edge.to), edge.relation);
        let mut edges: Vec<_> = shown.edges.iter().map(edge).collect();
        edges.sort();
        edges
    }

    #[tokio::test]
    async fn a_subscriber_is_the_service_of_its_name_or_address() {
        let bed = Testbed::start();
        let subscribers = Subscribers::from([
            subscriber("bank", "10.0.0.2:5000", "unknown"),
            subscriber("missing", "10.0.0.9:5000", "BANK"),
            subscriber("bank", "10.0.0.3:5000", ""),
            subscriber("bank", "10.0.0.3:5001", "Mail"),
            subscriber("bank", "10.0.0.9:5001", "batch"),
            subscriber("bank", "10.0.0.1:5001", ""),
            subscriber("hidden", "10.0.0.1:5001", ""),
        ]);
        let shown = Graph::declared(&services(&bed).await, &subscribers).most_connected(10);
        assert_eq!(
            edges(&shown),
            [
                "10.0.0.3>bank Declared",
                "Shop>bank Declared",
                "bank>missing Declared",
                "batch>bank Declared",
                "mail>bank Declared",
            ]
        );
        let batch = shown.nodes.iter().find(|node| node.name == "batch").unwrap();
        assert_eq!(batch.state, None);
    }

    #[tokio::test]
    async fn a_subscriber_behind_a_balancer_is_the_service_at_the_address_that_it_reports() {
        let (mut key, info) = subscriber("bank", "10.0.0.2:5000", "unknown");
        key.target = "10.0.0.99:5000".parse().unwrap();
        let graph = Graph::declared(&services(&Testbed::start()).await, &[(key, info)].into());
        assert_eq!(edges(&graph.most_connected(10)), ["Shop>bank Declared"]);
    }

    #[tokio::test]
    async fn traces_show_which_subscriptions_are_used_and_who_calls_without_one() {
        let bed = Testbed::start();
        let subscribers = Subscribers::from([
            subscriber("bank", "10.0.0.2:5000", ""),
            subscriber("mail", "10.0.0.2:5000", ""),
            subscriber("print", "10.0.0.1:5000", ""),
        ]);
        let mut graph = Graph::declared(&services(&bed).await, &subscribers);
        graph.observe(
            &[link("shop", "bank", 1), link("shop", "db", 0)],
            vec!["shop".to_owned()],
        );
        let shown = graph.most_connected(10);
        assert_eq!(
            edges(&shown),
            [
                "Shop>bank Called",
                "Shop>db Undeclared",
                "Shop>mail Unused",
                "bank>print Declared"
            ]
        );
        let called = shown
            .edges
            .iter()
            .find(|edge| edge.relation == Relation::Called)
            .unwrap();
        assert_eq!((called.calls, called.errors), (3, 1));
    }

    #[tokio::test]
    async fn a_map_has_a_center_and_a_limit() {
        let bed = Testbed::start();
        let mut graph = Graph::declared(&services(&bed).await, &Subscribers::new());
        let chain = ["a", "Shop", "bank", "mail", "print"];
        let links: Vec<_> = chain.windows(2).map(|pair| link(pair[0], pair[1], 0)).collect();
        graph.observe(&links, Vec::new());
        let names = |shown: Subgraph| {
            let mut names: Vec<_> = shown.nodes.into_iter().map(|node| node.name).collect();
            names.sort();
            (names.join(" "), shown.left_out)
        };
        let around = |depth, nodes_max| names(graph.around("DEFAULT_GROUP", "bank", depth, nodes_max));
        assert_eq!(around(1, 10), ("Shop bank mail".to_owned(), 0));
        assert_eq!(around(2, 10), ("Shop a bank mail print".to_owned(), 0));
        assert_eq!(around(2, 2), ("bank mail".to_owned(), 3));
        assert_eq!(names(graph.around("OTHER", "bank", 1, 10)).0, "");
        assert_eq!(names(graph.most_connected(3)), ("Shop bank mail".to_owned(), 2));
    }

    #[tokio::test]
    async fn a_name_means_the_existing_service_and_not_a_missing_one_in_another_group() {
        let bed = Testbed::start();
        let real = service_in("public", "PAYMENT", "payments");
        let added = instance("10.0.0.1:80", Kind::Ephemeral);
        bed.naming.register(&bed.context(), &real, added).await.unwrap();
        let both = [service("payments"), real].map(|key| ServiceOverview::new(bed.snapshot(&key), 1));
        let graph = Graph::declared(&both, &Subscribers::new());
        assert_eq!(graph.by_name["payments"], 1);
    }
}
