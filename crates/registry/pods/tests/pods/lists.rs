//! The rule in the lists of `naming`.

use crate::{Truth, ready, starting};
use muster_model::{
    Instance, InstanceEdit, InstanceEvent, Kind, Metadata, MetadataEdit, NamespaceId, Weight, Withheld,
};
use muster_naming::testing::{Testbed, instance, key, service, service_in};
use muster_naming::{PodVerdict, PodWatches, Pods, SiteCopies};
use muster_pods::{Table, Trust, judge};
use parking_lot::Mutex;
use std::net::IpAddr;
use std::sync::Arc;

const ADDRESS: &str = "10.0.0.1:80";

struct Known(Mutex<Table>);

impl Pods for Known {
    fn follows(&self, namespace: &NamespaceId) -> bool {
        namespace.as_str() != "elsewhere"
    }

    fn pod_at(&self, address: IpAddr) -> Option<Arc<str>> {
        self.0.lock().pod_at(address)
    }

    fn judge(&self, instances: &[Arc<Instance>]) -> Vec<(usize, PodVerdict)> {
        judge(&self.0.lock(), instances)
    }

    fn registered(&self, address: IpAddr) -> bool {
        self.0.lock().registered(address)
    }

    fn status(&self) -> PodWatches {
        unreachable!("no test asks")
    }
}

#[tokio::test]
async fn a_pod_withholds_its_instances_in_all_services_and_leaves_the_edits_of_operators_alone() {
    let (bed, known) = (Testbed::start(), Arc::new(Known(Table::new(1).into())));
    known.0.lock().set_trust(0, Trust::Current);
    let (a, b) = (service("a"), service("b"));
    bed.register(&bed.context(), &a, ADDRESS, Kind::Ephemeral).await;
    bed.naming.follow_pods(known.clone());
    bed.register(&bed.context(), &b, ADDRESS, Kind::Persistent).await;
    let report = |pod: Truth| {
        let changed = pod.report(&mut known.0.lock());
        bed.naming.pods_changed(&changed);
        [&a, &b].map(|service| bed.snapshot(service).offered().count() == 1)
    };
    let original = bed.snapshot(&a).instances[0].clone();
    assert_eq!(report(starting(1)), [false, false]);
    let list = bed.snapshot(&a);
    let entry = list.entries().next().unwrap();
    assert_eq!(entry.withheld, Some("pod shop/p1 is not ready"));
    assert_eq!(*entry.instance, original);
    let mut sent = Vec::new();
    list.write_instances(0, &mut sent, |_| true, |_, out| out.push(1));
    assert!(sent.is_empty());

    let disable = InstanceEdit {
        enabled: Some(false),
        ..InstanceEdit::default()
    };
    let edited = bed.naming.edit(&bed.context(), &a, &key(ADDRESS), None, disable).await;
    edited.unwrap();
    assert_eq!(report(ready(1)), [false, true]);

    let changes = bed
        .naming
        .recent_changes(9, |it| it.service == b && muster_naming::is_by_pod(it.id));
    let changes = changes
        .changes
        .iter()
        .map(|(it, _)| (it.event, it.editor.as_deref().unwrap()));
    assert!(changes.eq([
        (InstanceEvent::Enabled, "shop/p1"),
        (InstanceEvent::Disabled, "shop/p1 (not ready)")
    ]));
}

#[tokio::test]
async fn the_last_terminating_pod_gives_way_to_another_site_that_answers() {
    let (bed, known, a) = (Testbed::start(), Arc::new(Known(Table::new(1).into())), service("a"));
    known.0.lock().set_trust(0, Trust::Current);
    let mut evicted = ready(1);
    evicted.is_deleted = true;
    evicted.report(&mut known.0.lock());
    bed.naming.follow_pods(known.clone());
    bed.register(&bed.context(), &a, ADDRESS, Kind::Ephemeral).await;
    let offered = || -> Vec<_> { bed.snapshot(&a).offered().map(|it| it.key.to_string()).collect() };
    assert_eq!(offered(), [ADDRESS]);

    let mut site = SiteCopies::new("west");
    let copy = instance("10.9.0.1:80", Kind::Ephemeral).copied_from("west");
    bed.naming.set_site_copies(&site, &a, vec![Arc::new(copy)]);
    bed.naming.set_sites(vec![site.clone()]);
    assert_eq!(offered(), ["10.9.0.1:80"]);
    site.is_silent = true;
    bed.naming.set_sites(vec![site]);
    assert_eq!(offered(), [ADDRESS, "10.9.0.1:80"]);
}

#[tokio::test]
async fn the_instances_of_another_kubernetes_neither_follow_nor_replace_the_pods_at_their_addresses() {
    let (bed, known, a) = (Testbed::start(), Arc::new(Known(Table::new(1).into())), service("a"));
    known.0.lock().set_trust(0, Trust::Current);
    starting(1).report(&mut known.0.lock());
    bed.naming.follow_pods(known.clone());
    bed.register(&bed.context(), &a, ADDRESS, Kind::Ephemeral).await;
    known.0.lock().set(0, starting(1).object().id(), None, crate::now());

    let other = service_in("elsewhere", "g", "a");
    bed.register(&bed.context(), &other, ADDRESS, Kind::Ephemeral).await;
    assert_eq!([&a, &other].map(|it| bed.snapshot(it).offered().count()), [0, 1]);
}

#[tokio::test]
async fn a_pod_with_healthy_instances_in_two_followed_namespaces_is_found() {
    let (bed, known) = (Testbed::start(), Arc::new(Known(Table::new(1).into())));
    known.0.lock().set_trust(0, Trust::Current);
    ready(1).report(&mut known.0.lock());
    bed.naming.follow_pods(known);
    let test = service_in("test", "g", "a");
    for (service, address) in [
        (service("a"), ADDRESS),
        (service("b"), ADDRESS),
        (service_in("elsewhere", "g", "a"), ADDRESS),
        (service("a"), "10.9.0.1:80"),
        (test.clone(), "10.9.0.1:80"),
    ] {
        bed.register(&bed.context(), &service, address, Kind::Ephemeral).await;
    }
    assert_eq!(bed.naming.pod_in_several_namespaces(), None);
    bed.register(&bed.context(), &test, ADDRESS, Kind::Ephemeral).await;
    assert_eq!(
        bed.naming.pod_in_several_namespaces(),
        Some(("shop/p1".into(), [10, 0, 0, 1].into()))
    );
    let left_behind = InstanceEdit {
        healthy: Some(false),
        ..InstanceEdit::default()
    };
    bed.naming
        .edit(&bed.context(), &test, &key(ADDRESS), None, left_behind)
        .await
        .unwrap();
    assert_eq!(bed.naming.pod_in_several_namespaces(), None);
}

/// Reads a withheld instance, writes it back with a change, and returns it as it is listed when its pod is ready.
async fn written_back(change: fn(&mut Instance)) -> Arc<Instance> {
    let (bed, known, a) = (Testbed::start(), Arc::new(Known(Table::new(1).into())), service("a"));
    known.0.lock().set_trust(0, Trust::Current);
    starting(1).report(&mut known.0.lock());
    bed.naming.follow_pods(known.clone());
    bed.register(&bed.context(), &a, ADDRESS, Kind::Ephemeral).await;
    assert_eq!(bed.snapshot(&a).offered().count(), 0);

    let mut read = (*bed.snapshot(&a).instances[0]).clone();
    read.metadata = Metadata::from_iter([(Withheld::NOTE.to_owned(), "as the admin API shows it".to_owned())]);
    bed.naming.register(&bed.context(), &a, read.clone()).await.unwrap();
    change(&mut read);
    let edit = InstanceEdit {
        enabled: Some(read.enabled),
        weight: Some(read.weight),
        metadata: Some(MetadataEdit::Replace(read.metadata)),
        ..InstanceEdit::default()
    };
    let edited = bed.naming.edit(&bed.context(), &a, &key(ADDRESS), None, edit).await;
    edited.unwrap();

    let changed = ready(1).report(&mut known.0.lock());
    bed.naming.pods_changed(&changed);
    let list = bed.snapshot(&a);
    assert_eq!(list.withheld, Withheld::default());
    list.instances[0].clone()
}

#[tokio::test]
async fn a_script_that_writes_back_a_withheld_instance_changes_only_what_it_has_changed() {
    let listed = written_back(|read| read.weight = Weight::new(2.0).unwrap()).await;
    assert!(listed.enabled && listed.metadata.is_empty(), "{listed:?}");
    assert_eq!(Ok(listed.weight), Weight::new(2.0));
}

#[tokio::test]
async fn a_script_that_writes_back_a_withheld_instance_as_disabled_disables_it() {
    let listed = written_back(|read| read.enabled = false).await;
    assert!(!listed.enabled && listed.edited.is_some(), "{listed:?}");
}
