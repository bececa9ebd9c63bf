//! The rule in the lists of `naming`.

use crate::{Truth, ready, starting};
use muster_model::{Instance, InstanceEdit, InstanceEvent, Kind, MetadataEdit};
use muster_naming::testing::{Testbed, key, service};
use muster_naming::{PodVerdict, PodWatches, Pods, withheld};
use muster_pods::{Table, Trust, judge};
use parking_lot::Mutex;
use std::net::IpAddr;
use std::sync::Arc;

const ADDRESS: &str = "10.0.0.1:80";

struct Known(Mutex<Table>);

impl Pods for Known {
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
    let listed = |service| bed.snapshot(service).instances[0].clone();
    let report = |pod: Truth| {
        let changed = pod.report(&mut known.0.lock());
        bed.naming.pods_changed(&changed);
        [&a, &b].map(|service| listed(service).enabled)
    };
    let original = listed(&a);
    assert_eq!(report(starting(1)), [false, false]);
    assert_eq!(withheld::reason(&listed(&a)), Some("pod shop/p1 is not ready"));
    assert_eq!(*withheld::as_stored(&listed(&a)), *original);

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
async fn a_tool_that_writes_back_a_withheld_instance_does_not_disable_it() {
    let (bed, known, a) = (Testbed::start(), Arc::new(Known(Table::new(1).into())), service("a"));
    known.0.lock().set_trust(0, Trust::Current);
    starting(1).report(&mut known.0.lock());
    bed.naming.follow_pods(known.clone());
    bed.register(&bed.context(), &a, ADDRESS, Kind::Ephemeral).await;
    let read = (*bed.snapshot(&a).instances[0]).clone();
    assert!(!read.enabled);
    bed.naming.register(&bed.context(), &a, read.clone()).await.unwrap();
    let edit = InstanceEdit {
        enabled: Some(read.enabled),
        metadata: Some(MetadataEdit::Replace(read.metadata)),
        ..InstanceEdit::default()
    };
    let edited = bed.naming.edit(&bed.context(), &a, &key(ADDRESS), None, edit).await;
    edited.unwrap();
    let changed = ready(1).report(&mut known.0.lock());
    bed.naming.pods_changed(&changed);
    let listed = bed.snapshot(&a).instances[0].clone();
    assert!(listed.enabled && listed.metadata.is_empty(), "{listed:?}");
}
