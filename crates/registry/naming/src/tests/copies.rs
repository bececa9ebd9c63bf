//! Copies of instances whose clients use another registry.

use super::{listed, metadata};
use crate::testing::{Testbed, instance, key, service};
use crate::{Beat, BeatAnswer, Ending, Error};
use muster_model::{ConnectionId, Instance, InstanceEdit, Kind, Origin};
use muster_push::Snapshots;
use std::sync::Arc;

const ADDRESS: &str = "10.0.0.1:80";
const CLIENT: ConnectionId = ConnectionId(1);

fn original() -> Instance {
    instance(ADDRESS, Kind::Ephemeral)
}

fn copy(bed: &Testbed, of: Origin<'_>, instance: &Instance) {
    bed.naming
        .set_copies(&service("a"), vec![Arc::new(instance.with_origin(of))]);
}

fn publish(bed: &Testbed, instance: Instance) {
    let published = bed
        .naming
        .publish(&bed.context(), CLIENT, &service("a"), vec![instance]);
    published.unwrap();
}

fn shown(bed: &Testbed) -> Arc<Instance> {
    assert_eq!(listed(bed, &service("a")), [ADDRESS]);
    bed.snapshot(&service("a")).instances[0].clone()
}

#[tokio::test]
async fn a_copy_neither_hides_nor_removes_a_living_original() {
    let bed = Testbed::start();
    publish(&bed, original());
    let disabled = Instance {
        enabled: false,
        ..original()
    };
    copy(&bed, Origin::Nacos, &disabled);
    assert_eq!(*shown(&bed), original());
    bed.naming.set_copies(&service("a"), Vec::new());
    assert_eq!(*shown(&bed), original());
}

#[tokio::test]
async fn a_copy_is_listed_as_soon_as_its_original_leaves_or_falls_silent() {
    let bed = Testbed::start();
    publish(&bed, original());
    copy(&bed, Origin::Moving, &original());
    bed.naming.set_answering(CLIENT, false).await;
    assert!(shown(&bed).healthy);
    bed.naming.connection_ended(CLIENT, Ending::Closed);
    assert_eq!(shown(&bed).origin(), Origin::Moving);
    bed.naming.set_copies(&service("a"), Vec::new());
    assert_eq!(listed(&bed, &service("a")), [""; 0]);
}

#[tokio::test]
async fn a_beat_for_a_copy_tells_the_client_to_register() {
    let bed = Testbed::start();
    copy(&bed, Origin::Nacos, &original());
    let answer = bed
        .naming
        .beat(&bed.context(), &service("a"), Beat::Light(key(ADDRESS)));
    assert!(matches!(answer, Ok(BeatAnswer::Unknown { .. })));
}

#[tokio::test]
async fn a_client_that_arrives_stays_disabled_until_an_operator_resets_it() {
    let bed = Testbed::start();
    let disabled = Instance {
        enabled: false,
        ..original()
    };
    copy(&bed, Origin::Nacos, &disabled);
    publish(&bed, original());
    bed.naming.set_copies(&service("a"), Vec::new());
    publish(&bed, original());
    assert!(!shown(&bed).enabled && shown(&bed).edited.is_some());
    let reset = InstanceEdit {
        reset: true,
        ..InstanceEdit::default()
    };
    let (context, a) = (bed.context(), service("a"));
    bed.naming.edit(&context, &a, &key(ADDRESS), None, reset).await.unwrap();
    bed.naming.set_answering(CLIENT, true).await;
    assert_eq!(*shown(&bed), original());
}

#[tokio::test]
async fn other_metadata_of_a_copy_is_an_edit_only_if_the_client_was_asked_to_move() {
    let release = |version| Instance {
        metadata: metadata(&[("version", version)]),
        ..original()
    };
    for (of, version) in [(Origin::Nacos, "2"), (Origin::Moving, "1")] {
        let bed = Testbed::start();
        copy(&bed, of, &release("1"));
        bed.naming
            .register(&bed.context(), &service("a"), release("2"))
            .await
            .unwrap();
        assert_eq!(shown(&bed).metadata.get("version"), Some(version));
    }
}

#[tokio::test]
async fn operators_cannot_change_a_copy() {
    let bed = Testbed::start();
    copy(&bed, Origin::Nacos, &original());
    let (naming, context, a, key) = (&bed.naming, bed.context(), service("a"), key(ADDRESS));
    let edit = InstanceEdit::default;
    for answer in [
        naming.edit(&context, &a, &key, None, edit()).await,
        naming.edit_or_register(&context, &a, original(), edit()).await,
        naming.deregister_by_operator(&context, &a, &key, Kind::Ephemeral).await,
    ] {
        assert!(matches!(answer, Err(Error::Copy { .. })), "{answer:?}");
    }
}

#[tokio::test]
async fn only_during_a_link_a_host_with_beats_or_with_a_copy_can_change_sides() {
    let bed = Testbed::start();
    copy(&bed, Origin::Nacos, &original());
    for address in ["10.0.0.3:80", "[::1]:80"] {
        bed.register(&bed.context(), &service("a"), address, Kind::Ephemeral)
            .await;
    }
    publish(&bed, instance("10.0.0.2:80", Kind::Ephemeral));
    let (list, hosts) = (
        bed.snapshot(&service("a")),
        ["10.0.0.1", "10.0.0.3", "::1", "10.0.0.2", "10.0.0.10"],
    );
    let found = || hosts.map(|host| bed.changes.can_change_sides(&list, host.parse().unwrap()));
    assert_eq!(found(), [false; 5]);
    bed.naming.set_linked(true);
    assert_eq!(found(), [true, true, true, false, false]);
}
