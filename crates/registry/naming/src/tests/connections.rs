//! Instances and subscriptions of connections.

use super::{info, listed, metadata, subscription_of};
use crate::testing::{Parts, Testbed, instance, key, service};
use crate::{Config, Ending, Error};
use muster_model::{ConnectionId, Instance, Kind};

const ONE: ConnectionId = ConnectionId(1);
const TWO: ConnectionId = ConnectionId(2);

fn list(addresses: &[&str]) -> Vec<Instance> {
    addresses
        .iter()
        .map(|address| instance(address, Kind::Ephemeral))
        .collect()
}

#[tokio::test]
async fn a_published_list_replaces_the_previous_one_and_the_next_query_returns_it() {
    let bed = Testbed::start();
    let (s, context) = (service("s"), bed.context());
    let publish = |addresses| bed.naming.publish(&context, ONE, &s, list(addresses)).unwrap();
    publish(&["h:1", "h:2"]);
    assert_eq!(listed(&bed, &s), ["h:1", "h:2"]);
    publish(&["h:2", "h:3"]);
    assert_eq!(listed(&bed, &s), ["h:2", "h:3"]);
    publish(&[]);
    assert_eq!(listed(&bed, &s), [""; 0]);
    assert_eq!(bed.naming.published_by(&bed.context(), ONE), [(s.clone(), Vec::new())]);
    publish(&["h:4"]);
    bed.naming.withdraw(&context, ONE, &s, &key("h:99")).unwrap();
    assert_eq!(listed(&bed, &s), [""; 0]);
    assert!(bed.naming.published_by(&bed.context(), ONE).is_empty());
}

#[tokio::test]
async fn a_connection_that_ends_takes_only_its_own_instances_and_subscriptions() {
    let bed = Testbed::start();
    let (s, context) = (service("s"), bed.context());
    for (connection, address) in [(ONE, "h:1"), (TWO, "h:2")] {
        bed.naming
            .publish(&context, connection, &s, list(&[address, "h:3"]))
            .unwrap();
        bed.naming
            .subscribe(&context, subscription_of(connection, &s), info())
            .unwrap();
    }
    bed.naming.connection_ended(ONE, Ending::Closed);
    assert_eq!(listed(&bed, &s), ["h:2", "h:3"]);
    assert_eq!(bed.subscriptions(), [subscription_of(TWO, &s)].into());
    assert!(!bed.naming.unsubscribe(ONE, &s));
    assert!(bed.naming.unsubscribe(TWO, &s));
    assert!(bed.subscriptions().is_empty());
}

#[tokio::test]
async fn a_connection_that_stops_using_naming_may_publish_again_later() {
    let bed = Testbed::start();
    let (s, context) = (service("s"), bed.context());
    for _ in 0..2 {
        bed.naming.publish(&context, ONE, &s, list(&["h:1"])).unwrap();
        bed.naming
            .subscribe(&context, subscription_of(ONE, &s), info())
            .unwrap();
        assert_eq!(listed(&bed, &s), ["h:1"]);
        bed.naming.connection_left(ONE);
        assert_eq!(listed(&bed, &s), [""; 0]);
        assert!(bed.naming.published_by(&bed.context(), ONE).is_empty() && bed.subscriptions().is_empty());
    }
}

#[tokio::test]
async fn connections_whose_instances_are_taken_over_are_reported() {
    let bed = Testbed::start();
    let (s, context) = (service("s"), bed.context());
    for connection in [ONE, ONE, TWO] {
        bed.naming.publish(&context, connection, &s, list(&["h:1"])).unwrap();
    }
    assert_eq!(bed.naming.superseded_connections().await, [ONE].into());
}

#[tokio::test]
async fn one_invalid_instance_refuses_the_whole_list() {
    let bed = Testbed::start();
    let (s, context) = (service("s"), bed.context());
    let mut wrong = list(&["h:1", "h:2"]);
    wrong[1].metadata = metadata(&[("preserved.heart.beat.interval", "20000")]);
    let refused = bed.naming.publish(&context, ONE, &s, wrong.clone());
    assert_eq!(refused, Err(Error::Timings));
    wrong[1].metadata = metadata(&[("k", &"x".repeat(20_000))]);
    let refused = bed.naming.publish(&context, ONE, &s, wrong);
    assert!(matches!(refused, Err(Error::MetadataTooLong { .. })));
    assert_eq!(listed(&bed, &s), [""; 0]);

    let persistent = instance("h:9", Kind::Persistent);
    bed.naming.register(&context, &s, persistent).await.unwrap();
    let refused = bed.naming.publish(&context, ONE, &s, list(&["h:1"]));
    assert_eq!(
        refused,
        Err(Error::KindMismatch {
            service: s.clone(),
            found: Kind::Persistent,
            asked: Kind::Ephemeral
        })
    );
    bed.naming.publish(&context, ONE, &s, Vec::new()).unwrap();

    bed.fill();
    let refused = bed.naming.publish(&context, ONE, &service("t"), list(&["h:1"]));
    assert!(matches!(refused, Err(Error::Full(_))));
}

#[tokio::test]
async fn publishing_an_empty_list_creates_no_service() {
    let bed = Testbed::start_with(Parts {
        config: Config {
            services_max: 1,
            ..Config::default()
        },
        ..Parts::default()
    });
    let context = bed.context();
    for name in ["a", "b"] {
        bed.naming.publish(&context, ONE, &service(name), Vec::new()).unwrap();
    }
    assert_eq!(bed.naming.counts().services, 0);
    let publish = |name| bed.naming.publish(&context, ONE, &service(name), list(&["h:1"]));
    publish("a").unwrap();
    assert!(matches!(publish("b"), Err(Error::Full(_))));
}

#[tokio::test]
async fn a_client_that_does_not_answer_gets_calls_only_while_no_other_one_does() {
    let bed = Testbed::start();
    let (s, context) = (service("s"), bed.context());
    let offered = || {
        let snapshot = bed.snapshot(&s);
        snapshot
            .offered()
            .map(|it| (it.key.port, it.healthy))
            .collect::<Vec<_>>()
    };
    bed.naming.publish(&context, ONE, &s, list(&["h:1"])).unwrap();
    assert_eq!(bed.naming.set_answering(ONE, false).await, 1);
    assert_eq!(offered(), [(1, true)]);
    bed.naming.publish(&context, TWO, &s, list(&["h:2"])).unwrap();
    assert_eq!(offered(), [(2, true)]);
    bed.naming.set_answering(TWO, false).await;
    assert_eq!(offered(), [(1, true), (2, true)]);
    bed.naming.set_answering(ONE, true).await;
    assert_eq!(offered(), [(1, true)]);
}
