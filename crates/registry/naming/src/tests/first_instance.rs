//! A client that has polled an empty list for a long time.

use super::*;
use crate::testing::{Parts, instance, service};
use muster_model::Kind;
use muster_push::SubscribeOutcome;
use muster_runtime::Clock;
use std::time::Duration;

/// While its list is empty, the Java client 1.4 polls after 2, 4, 8, 16, 32 and then every 60 s, and gets no push that it could
/// acknowledge. Nacos drops its subscription in that time.
#[tokio::test(start_paused = true)]
async fn after_ten_minutes_of_empty_polls_the_first_instance_is_pushed_within_two_seconds() {
    let bed = Testbed::start_with(Parts {
        clock: Clock::manual(1_732_000_000_000),
        ..Parts::default()
    });
    let s = service("awaited");
    let begun = bed.clock.now();
    let poll = || {
        let (list, subscribed) = bed.naming.subscribe(&bed.context(), subscription(&s), info()).unwrap();
        assert!(!list.exists && list.instances.is_empty());
        assert_eq!(subscribed, SubscribeOutcome::Pushed, "the client expects pushes");
    };
    let mut wait = Duration::from_secs(2);
    poll();
    while bed.clock.now() - begun < Duration::from_secs(600) {
        tokio::time::sleep(wait).await;
        wait = (wait * 2).min(Duration::from_secs(60));
        poll();
    }
    // Just before the next poll.
    tokio::time::sleep(Duration::from_secs(59)).await;
    assert!(bed.pushes.take().is_empty(), "nothing has changed");
    let one = instance("10.0.0.1:80", Kind::Ephemeral);
    bed.naming.register(&bed.context(), &s, one).await.unwrap();
    tokio::time::sleep(Duration::from_millis(500)).await;
    let pushed = bed.pushes.take();
    assert_eq!((pushed.len(), pushed[0].instances.len()), (1, 1));
}
