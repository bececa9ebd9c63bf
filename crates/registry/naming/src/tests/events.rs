//! Events about added and removed services.

use crate::testing::{Testbed, instance, key, service};
use crate::{Ending, Lagged, ServiceEvent, ServiceEventStream};
use muster_model::{ConnectionId, Kind, ServiceSettings};
use std::time::Duration;
use tokio::time::{Instant, timeout};

const ONE: ConnectionId = ConnectionId(1);

fn event(name: &str, exists: bool) -> Option<Result<ServiceEvent, Lagged>> {
    Some(Ok(ServiceEvent {
        service: service(name),
        exists,
    }))
}

/// Returns whether no event comes. Returns between two ticks of the maintenance task, so that an event right after it cannot
/// be caused by a tick.
async fn silent(events: &mut ServiceEventStream) -> bool {
    timeout(Duration::from_millis(2_100), events.next()).await.is_err()
}

#[tokio::test(start_paused = true)]
async fn the_first_instance_and_the_removal_of_the_last_one_cause_an_event_at_once() {
    let bed = Testbed::start();
    let (s, context) = (service("s"), bed.context());
    let mut events = bed.naming.watch_services();
    let publish = |addresses: &[&str]| {
        let list = addresses.iter().map(|address| instance(address, Kind::Ephemeral));
        bed.naming.publish(&context, ONE, &s, list.collect()).unwrap();
    };
    assert!(silent(&mut events).await);
    let began = Instant::now();
    publish(&["h:1"]);
    assert_eq!(events.next().await, event("s", true));
    assert!(began.elapsed() <= Duration::from_millis(10), "in paused time");
    publish(&["h:2", "h:3"]);
    assert!(silent(&mut events).await);
    tokio::time::sleep(Duration::from_millis(50)).await;
    let began = Instant::now();
    bed.naming.connection_ended(ONE, Ending::Closed);
    assert_eq!(events.next().await, event("s", false));
    assert!(began.elapsed() <= Duration::from_millis(10), "in paused time");
}

#[tokio::test(start_paused = true)]
async fn events_follow_the_list_of_services() {
    let bed = Testbed::start();
    let (s, context) = (service("s"), bed.context());
    let mut events = bed.naming.watch_services();
    let settings = ServiceSettings::default();
    bed.naming.create_service(&context, &s, settings).await.unwrap();
    assert_eq!(events.next().await, event("s", true));
    let persistent = instance("h:1", Kind::Persistent);
    bed.naming.register(&context, &s, persistent).await.unwrap();
    let left = bed.naming.deregister(&context, &s, &key("h:1"), Kind::Persistent).await;
    left.unwrap();
    assert!(
        silent(&mut events).await,
        "a created service is listed without instances"
    );
    bed.naming.delete_service(&context, &s).await.unwrap();
    assert_eq!(events.next().await, event("s", false));
    let _ = bed.snapshot(&service("unheard"));
    assert!(silent(&mut events).await);
}

#[tokio::test(start_paused = true)]
async fn a_slow_receiver_learns_that_events_were_dropped_and_continues() {
    let bed = Testbed::start();
    let context = bed.context();
    let mut events = bed.naming.watch_services();
    let list = || vec![instance("h:1", Kind::Ephemeral)];
    for nth in 0..5_000 {
        let s = service(&format!("s{nth}"));
        bed.naming.publish(&context, ONE, &s, list()).unwrap();
    }
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(events.next().await, Some(Err(Lagged)));
    assert!(matches!(events.next().await, Some(Ok(_))));
}

#[tokio::test(start_paused = true)]
async fn without_a_stream_changed_services_are_folded_at_the_next_tick_only() {
    let bed = Testbed::start();
    let context = bed.context();
    // The first tick comes at once.
    tokio::time::sleep(Duration::from_millis(100)).await;
    drop(bed.naming.watch_services());
    tokio::time::sleep(Duration::from_millis(20)).await;
    let list = vec![instance("h:1", Kind::Ephemeral)];
    bed.naming.publish(&context, ONE, &service("s"), list).unwrap();
    tokio::time::sleep(Duration::from_millis(100)).await;
    assert_eq!(bed.naming.model().listing.len(), 0);
    tokio::time::sleep(Duration::from_millis(500)).await;
    assert_eq!(bed.naming.model().listing.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn the_stream_ends_with_the_node() {
    let bed = Testbed::start();
    let mut events = bed.naming.watch_services();
    bed.tasks.shutdown().begin();
    assert_eq!(events.next().await, None);
}
