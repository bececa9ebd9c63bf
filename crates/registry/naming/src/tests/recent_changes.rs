//! The history of recent changes of instances.

use crate::testing::{Testbed, instance, key, service};
use crate::{Beat, Ending, RecentChanges};
use muster_model::{ChangeCause, ChangeId, ConnectionId, InstanceEdit, InstanceEvent, Kind, Stamp};
use std::time::Duration;

const ONE: ConnectionId = ConnectionId(1);

fn all(bed: &Testbed) -> RecentChanges {
    bed.naming.recent_changes(usize::MAX, |_| true)
}

/// Returns the changes from the oldest to the newest: the event, its cause, and the cause in the record of the request, if
/// there was a request.
fn remembered(bed: &Testbed) -> Vec<(InstanceEvent, ChangeCause, Option<ChangeCause>)> {
    let changes = all(bed).changes.into_iter().rev();
    changes
        .map(|(change, request)| (change.event, change.cause, request.map(|request| request.cause)))
        .collect()
}

#[tokio::test]
async fn a_change_is_remembered_once_with_its_request() {
    use ChangeCause::{Edit, Request};
    for kind in [Kind::Ephemeral, Kind::Persistent] {
        let bed = Testbed::start();
        let (s, context) = (service("s"), bed.context());
        for _ in 0..2 {
            let registered = bed.naming.register(&context, &s, instance("h:1", kind)).await;
            registered.unwrap();
        }
        let disable = InstanceEdit {
            enabled: Some(false),
            ..InstanceEdit::default()
        };
        let reset = InstanceEdit {
            reset: true,
            ..InstanceEdit::default()
        };
        for edit in [disable.clone(), disable, reset] {
            let edited = bed.naming.edit(&context, &s, &key("h:1"), None, edit).await;
            edited.unwrap();
        }
        for _ in 0..2 {
            let removed = bed.naming.deregister(&context, &s, &key("h:1"), kind).await;
            removed.unwrap();
        }
        let found = remembered(&bed);
        let events: Vec<_> = found.iter().map(|(event, _, request)| (*event, *request)).collect();
        assert_eq!(
            events,
            [
                (InstanceEvent::Joined, Some(Request)),
                (InstanceEvent::Disabled, Some(Edit)),
                (InstanceEvent::Enabled, Some(Edit)),
                (InstanceEvent::Left, Some(Request)),
            ],
            "{kind}"
        );
        let (disabled, request) = all(&bed).changes.remove(2);
        assert_eq!((disabled.service, disabled.instance), (s, key("h:1")));
        // Cause and editor are part of the replicated edit, so other members know them too.
        assert_eq!((disabled.cause, disabled.editor.as_deref()), (Edit, Some("127.0.0.1")));
        assert_eq!(request.unwrap().source, context.source);
    }
}

#[tokio::test]
async fn a_list_also_contains_changes_that_a_later_change_has_replaced() {
    let bed = Testbed::start();
    let (s, t, context) = (service("s"), service("t"), bed.context());
    for (service, address, kind) in [(&s, "h:1", Kind::Ephemeral), (&t, "h:2", Kind::Persistent)] {
        let registered = bed.naming.register(&context, service, instance(address, kind)).await;
        registered.unwrap();
    }
    let ids: Vec<_> = all(&bed).changes.iter().map(|(change, _)| change.id).collect();
    let [ChangeId::Raft { index }, ChangeId::Ephemeral { stamp, origin }] = ids[..] else {
        panic!("{ids:?}");
    };
    let in_memory = |stamp| {
        let change = ChangeId::Ephemeral { stamp, origin };
        bed.naming.contains_change(&bed.snapshot(&s), &key("h:1"), change)
    };
    assert!(in_memory(stamp) && in_memory(Stamp(stamp.0 - 1)));
    assert!(!in_memory(Stamp(stamp.0 + 1)));
    let in_log = |index| {
        let change = ChangeId::Raft { index };
        bed.naming.contains_change(&bed.snapshot(&t), &key("h:2"), change)
    };
    assert!(in_log(index) && !in_log(index + 1));
}

#[tokio::test]
async fn the_end_of_a_connection_is_the_cause_unless_its_client_has_deregistered_the_instance() {
    use ChangeCause::{Connection, Request};
    let bed = Testbed::start();
    let (s, context) = (service("s"), bed.context());
    let publish = || {
        let list = vec![instance("h:1", Kind::Ephemeral)];
        bed.naming.publish(&context, ONE, &s, list).unwrap();
    };
    publish();
    publish();
    bed.naming.withdraw(&context, ONE, &s, &key("h:1")).unwrap();
    publish();
    bed.naming.connection_ended(ONE, Ending::Closed);
    assert_eq!(
        remembered(&bed),
        [
            (InstanceEvent::Joined, Request, Some(Request)),
            (InstanceEvent::Left, Request, Some(Request)),
            (InstanceEvent::Joined, Request, Some(Request)),
            (InstanceEvent::Left, Connection, None),
        ]
    );
}

#[tokio::test(start_paused = true)]
async fn missing_beats_are_the_cause_when_an_instance_is_unhealthy_and_when_it_leaves() {
    use ChangeCause::{Lease, Request};
    let bed = Testbed::start();
    let (s, context) = (service("s"), bed.context());
    // The node renews all leases when it starts. The test begins after that.
    tokio::time::sleep(Duration::from_secs(1)).await;
    let one = instance("h:1", Kind::Ephemeral);
    bed.naming.register(&context, &s, one).await.unwrap();
    tokio::time::sleep(Duration::from_secs(20)).await;
    for _ in 0..2 {
        bed.naming.beat(&context, &s, Beat::Light(key("h:1"))).unwrap();
    }
    tokio::time::sleep(Duration::from_secs(60)).await;
    assert_eq!(
        remembered(&bed),
        [
            (InstanceEvent::Joined, Request, Some(Request)),
            (InstanceEvent::Unhealthy, Lease, None),
            (InstanceEvent::Healthy, Lease, None),
            (InstanceEvent::Unhealthy, Lease, None),
            (InstanceEvent::Left, Lease, None),
        ]
    );
}
