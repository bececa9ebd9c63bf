use super::{info, listed, subscription, subscription_of};
use crate::read_model::Changes;
use crate::testing::{Parts, Testbed, instance, key, service, trace};
use crate::{Components, Config, Ending, Error, ServiceFilter};
use muster_model::{ChangeSink, ConnectionId, Kind, NamespaceId, ServiceSettings};
use muster_persistent::testing::InstantGroup;
use muster_push::{Push, Snapshots, SubscribeOutcome};
use muster_runtime::{Clock, HybridClock};
use proptest::prelude::*;
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// Longer than unused slots are kept.
const SWEEP: Duration = Duration::from_secs(11);
/// Longer than a service without instances stays listed.
const EMPTY_KEPT: Duration = Duration::from_secs(71);

#[tokio::test]
async fn a_write_is_in_the_next_answer() {
    let bed = Testbed::start();
    let s = service("s");
    for port in 1..20 {
        let address = format!("10.0.0.1:{port}");
        bed.register(&bed.context(), &s, &address, Kind::Ephemeral).await;
        assert!(listed(&bed, &s).contains(&address));
        if port % 2 == 0 {
            bed.naming
                .deregister(&bed.context(), &s, &key(&address), Kind::Ephemeral)
                .await
                .unwrap();
            assert!(!listed(&bed, &s).contains(&address));
        }
    }
}

#[tokio::test]
async fn writers_on_many_threads_each_read_their_own_write() {
    let bed = Testbed::start();
    let s = service("s");
    std::thread::scope(|scope| {
        for writer in 0..4 {
            let (bed, s) = (&bed, &s);
            scope.spawn(move || {
                let mut last = (0, 0);
                for port in 1..300 {
                    let address = format!("10.0.0.{writer}:{port}");
                    bed.ephemeral.register(s, instance(&address, Kind::Ephemeral)).unwrap();
                    let snapshot = bed.snapshot(s);
                    assert!(
                        snapshot.instances.iter().any(|listed| listed.key == key(&address)),
                        "{address}"
                    );
                    let now = (snapshot.revision, snapshot.stamp_ms);
                    assert!(now.0 > last.0 && now.1 > last.1, "{now:?} after {last:?}");
                    last = now;
                }
            });
        }
    });
    assert_eq!(bed.naming.counts().instances, 4 * 299);
}

#[tokio::test]
async fn dropping_slots_while_others_write_loses_no_change() {
    let bed = Testbed::start();
    let stop = AtomicBool::new(false);
    let sweep = || {
        let model = bed.naming.model();
        (0..3).for_each(|writer| model.delete(&service(&format!("s{writer}"))));
        model.drop_empty();
        model.drop_vacant();
    };
    std::thread::scope(|scope| {
        let sweeper = scope.spawn(|| {
            while !stop.load(Ordering::Relaxed) {
                sweep();
            }
        });
        let writers: Vec<_> = (0..3)
            .map(|writer| {
                let bed = &bed;
                scope.spawn(move || {
                    let s = service(&format!("s{writer}"));
                    let mut last = (0, 0);
                    for _ in 0..500 {
                        for listed in [1, 0] {
                            if listed == 1 {
                                bed.ephemeral.register(&s, instance("h:1", Kind::Ephemeral)).unwrap();
                            } else {
                                bed.ephemeral.deregister(&s, &key("h:1"));
                            }
                            let snapshot = bed.snapshot(&s);
                            assert_eq!(snapshot.instances.len(), listed);
                            let now = (snapshot.revision, snapshot.stamp_ms);
                            // A slot that was dropped may be created again with the same empty list.
                            let later = now.0 > last.0 && now.1 > last.1;
                            assert!(later || (listed == 0 && now.1 >= last.1), "{now:?} after {last:?}");
                            last = now;
                        }
                    }
                })
            })
            .collect();
        let ended: Vec<_> = writers.into_iter().map(|writer| writer.join()).collect();
        stop.store(true, Ordering::Relaxed);
        sweeper.join().unwrap();
        ended.into_iter().for_each(|ended| ended.unwrap());
    });
    sweep();
    assert_eq!((bed.naming.model().slots_kept(), bed.naming.counts().instances), (0, 0));
}

#[tokio::test]
async fn a_thousand_equal_registrations_make_no_revision() {
    let bed = Testbed::start();
    let s = service("s");
    let one = instance("10.0.0.1:80", Kind::Persistent);
    bed.naming.register(&bed.context(), &s, one.clone()).await.unwrap();
    let before = bed.snapshot(&s);
    for _ in 0..1_000 {
        bed.naming.register(&bed.context(), &s, one.clone()).await.unwrap();
        // A store reports this when it has made a change and reverted it.
        bed.changes.changed(&s, trace(0));
        bed.snapshot(&s);
    }
    let after = bed.snapshot(&s);
    assert!(
        Arc::ptr_eq(&before, &after),
        "{} then {}",
        before.revision,
        after.revision
    );
}

#[tokio::test]
async fn a_snapshot_names_the_latest_change_that_it_contains() {
    let bed = Testbed::start();
    let s = service("s");
    bed.register(&bed.context(), &s, "a:1", Kind::Ephemeral).await;
    let id = bed
        .naming
        .register(&bed.context(), &s, instance("a:2", Kind::Ephemeral))
        .await
        .unwrap();
    let snapshot = bed.snapshot(&s);
    let trace = snapshot.trace.unwrap();
    assert_eq!(Some(trace.id), id);
    assert!(snapshot.stamp_ms >= trace.stamp.millis());
}

#[tokio::test(start_paused = true)]
async fn a_change_while_subscribing_is_pushed() {
    let bed = Testbed::start();
    let s = service("s");
    let seen = bed.snapshot(&s);
    bed.ephemeral.register(&s, instance("a:1", Kind::Ephemeral)).unwrap();
    let subscribed = bed.naming.subscribe_since(&seen, subscription(&s), info());
    assert_eq!(subscribed, SubscribeOutcome::Pushed);
    tokio::time::sleep(Duration::from_millis(500)).await;
    let pushed = bed.pushes.take();
    assert_eq!(pushed.len(), 1);
    assert!(pushed[0].revision > seen.revision && pushed[0].instances.len() == 1);
}

#[tokio::test(start_paused = true)]
async fn after_a_clock_was_far_ahead_lists_without_subscribers_get_the_right_time() {
    let bed = Testbed::start_with(Parts {
        clock: Clock::manual(1_800_000_000_000),
        ..Parts::default()
    });
    bed.disable_expiry();
    let (quiet, watched, unknown) = (service("quiet"), service("watched"), service("unknown"));
    bed.clock.set_skew_ms(10 * 365 * 24 * 3_600_000);
    for s in [&quiet, &watched] {
        bed.ephemeral.register(s, instance("a:1", Kind::Ephemeral)).unwrap();
    }
    let subscribed = bed.naming.subscribe(&bed.context(), subscription(&watched), info());
    let (ahead, _) = subscribed.unwrap();
    bed.snapshot(&unknown);
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert!(bed.naming.readiness().ready);
    bed.clock.set_skew_ms(0);
    assert!(
        !bed.naming.readiness().ready,
        "clients must not get lists with a wrong time"
    );
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert!(bed.naming.readiness().ready);
    for s in [&quiet, &unknown] {
        let list_ms = bed.snapshot(s).stamp_ms;
        assert!(list_ms < bed.clock.wall_ms() + 1_000, "{s}: {list_ms}");
    }
    // The subscribers have got a list with the wrong time and ignore lists with an earlier time.
    bed.pushes.take();
    bed.ephemeral
        .register(&watched, instance("a:2", Kind::Ephemeral))
        .unwrap();
    tokio::time::sleep(Duration::from_millis(500)).await;
    let pushed = bed.pushes.take().pop().expect("the change is pushed");
    assert!(pushed.stamp_ms > ahead.stamp_ms && pushed.instances.len() == 2);
}

/// A client that was connected to another node ignores a list with an older time.
#[tokio::test(start_paused = true)]
async fn after_a_clock_was_far_behind_unchanged_lists_get_the_right_time() {
    let bed = Testbed::start_with(Parts {
        clock: Clock::manual(1_800_000_000_000),
        ..Parts::default()
    });
    let s = service("s");
    bed.clock.set_skew_ms(-10 * 365 * 24 * 3_600_000);
    let one = instance("a:1", Kind::Persistent);
    bed.naming.register(&bed.context(), &s, one).await.unwrap();
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert!(bed.snapshot(&s).stamp_ms < 1_700_000_000_000);
    bed.clock.set_skew_ms(0);
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert!(bed.snapshot(&s).stamp_ms >= 1_800_000_000_000);
}

#[tokio::test(start_paused = true)]
async fn subscribing_again_without_a_change_pushes_nothing() {
    let bed = Testbed::start();
    let s = service("s");
    bed.naming.subscribe(&bed.context(), subscription(&s), info()).unwrap();
    bed.naming.subscribe(&bed.context(), subscription(&s), info()).unwrap();
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert!(bed.pushes.take().is_empty());
    bed.register(&bed.context(), &s, "a:1", Kind::Ephemeral).await;
    tokio::time::sleep(Duration::from_millis(500)).await;
    assert_eq!(bed.pushes.take().len(), 1);
}

#[tokio::test]
async fn changes_before_the_start_are_kept() {
    let hybrid = HybridClock::new(Clock::system());
    let changes = Changes::new(Config::default(), hybrid.clone());
    let (persistent, _group) = InstantGroup::open(hybrid, Arc::new(changes.clone()));
    let bed = Testbed::start();
    let s = service("s");
    let one = instance("a:1", Kind::Persistent);
    persistent.register(&s, one, bed.context().deadline).await.unwrap();
    changes.changed(&service("emptied"), trace(1));
    assert!(!changes.newest(&s).exists, "every service is unknown before the start");
    let early = changes.newest(&s);
    changes.0.join(Components {
        ephemeral: bed.ephemeral.clone(),
        persistent,
        membership: bed.naming.membership().clone(),
        consensus: bed.group.clone(),
        push: bed.naming.push().clone(),
        rights: Arc::new(crate::Unrestricted),
    });
    let snapshot = changes.newest(&s);
    assert_eq!(snapshot.instances.len(), 1);
    assert!(snapshot.trace.is_some());
    assert!(snapshot.stamp_ms > early.stamp_ms);
    changes.0.fold_all();
    assert_eq!(changes.0.listing.len(), 2, "an emptied service is listed for a minute");
}

#[tokio::test]
async fn queries_for_unknown_services_use_no_memory() {
    let bed = Testbed::start();
    for nth in 0..5_000 {
        let snapshot = bed.snapshot(&service(&format!("unknown-{nth}")));
        assert!(!snapshot.exists && snapshot.instances.is_empty());
    }
    assert_eq!(bed.naming.model().slots_kept(), 0);
}

#[tokio::test]
async fn a_full_read_model_refuses_new_names_and_serves_known_ones() {
    let config = Config {
        services_max: 2,
        ..Config::default()
    };
    let bed = Testbed::start_with(Parts {
        config,
        ..Parts::default()
    });
    let (a, b, c) = (service("a"), service("b"), service("c"));
    let context = bed.context();
    bed.register(&context, &a, "h:1", Kind::Ephemeral).await;
    assert_eq!(
        bed.naming.subscribe(&context, subscription(&b), info()).unwrap().1,
        SubscribeOutcome::Pushed
    );
    assert_eq!(
        bed.naming.subscribe(&context, subscription(&c), info()).unwrap().1,
        SubscribeOutcome::Refused
    );
    for kind in [Kind::Ephemeral, Kind::Persistent] {
        let refused = bed.naming.register(&context, &c, instance("h:1", kind)).await;
        assert!(matches!(refused, Err(Error::Full(_))), "{refused:?}");
    }
    let refused = bed
        .naming
        .create_service(&context, &c, ServiceSettings::default())
        .await;
    assert!(matches!(refused, Err(Error::Full(_))), "{refused:?}");
    bed.register(&context, &b, "h:2", Kind::Ephemeral).await;
    // The limit does not apply to instances that other members replicate to this node.
    bed.ephemeral.register(&c, instance("h:3", Kind::Ephemeral)).unwrap();
    assert_eq!(listed(&bed, &c), ["h:3"]);
}

#[tokio::test(start_paused = true)]
async fn unused_slots_are_dropped_unless_there_is_a_subscriber() {
    let bed = Testbed::start();
    let (left, wanted) = (service("left"), service("wanted"));
    let context = bed.context();
    bed.disable_expiry();
    bed.register(&context, &left, "h:1", Kind::Ephemeral).await;
    let connection = ConnectionId(1);
    bed.naming
        .subscribe(&context, subscription_of(connection, &wanted), info())
        .unwrap();
    bed.naming
        .deregister(&context, &left, &key("h:1"), Kind::Ephemeral)
        .await
        .unwrap();
    let last = bed.snapshot(&left);
    tokio::time::sleep(EMPTY_KEPT + SWEEP).await;
    assert_eq!(
        bed.naming.model().slots_kept(),
        1,
        "the service with a subscriber stays"
    );
    let again = bed.snapshot(&left);
    assert!(again.stamp_ms >= last.stamp_ms && again.revision >= last.revision);
    bed.register(&context, &left, "h:1", Kind::Ephemeral).await;
    let back = bed.snapshot(&left);
    assert!(back.stamp_ms > last.stamp_ms && back.revision > last.revision);
    bed.naming.connection_ended(connection, Ending::Closed);
    tokio::time::sleep(SWEEP).await;
    assert_eq!(bed.naming.model().slots_kept(), 1, "the service with an instance stays");
}

#[tokio::test(start_paused = true)]
async fn created_services_stay_listed_without_instances_and_others_for_a_minute() {
    let bed = Testbed::start();
    let context = bed.context();
    let filter = ServiceFilter {
        namespace: NamespaceId::public(),
        group: None,
    };
    let listed = || bed.naming.services(&bed.context(), &filter, 0, 10).unwrap().services;
    let (created, emptied) = (service("created"), service("emptied"));
    let settings = ServiceSettings::default();
    bed.naming.create_service(&context, &created, settings).await.unwrap();
    for kind in [Kind::Ephemeral, Kind::Persistent] {
        let context = bed.context();
        let one = instance("10.0.0.1:1", kind);
        bed.naming.register(&context, &emptied, one.clone()).await.unwrap();
        bed.naming.deregister(&context, &emptied, &one.key, kind).await.unwrap();
        tokio::time::sleep(Duration::from_secs(59)).await;
        assert_eq!(listed(), [created.clone(), emptied.clone()]);
        assert!(bed.snapshot(&emptied).exists);
        tokio::time::sleep(Duration::from_secs(12)).await;
        assert_eq!(listed(), std::slice::from_ref(&created));
        assert!(!bed.snapshot(&emptied).exists);
    }
    assert_eq!(
        bed.naming.namespaces(&bed.context()).unwrap(),
        [(NamespaceId::public(), 1)]
    );
}

#[tokio::test]
async fn a_service_can_be_deleted_once_its_last_instance_has_left() {
    let bed = Testbed::start();
    let (s, context) = (service("s"), bed.context());
    for kind in [Kind::Ephemeral, Kind::Persistent] {
        let one = instance("h:1", kind);
        bed.naming.register(&context, &s, one.clone()).await.unwrap();
        bed.naming.deregister(&context, &s, &one.key, kind).await.unwrap();
        bed.naming.delete_service(&context, &s).await.unwrap();
        assert!(!bed.snapshot(&s).exists);
        let again = bed.naming.delete_service(&context, &s).await;
        assert_eq!(again, Err(Error::ServiceNotFound(s.clone())));
    }
}

#[tokio::test]
async fn services_are_listed_in_pages_and_counted() {
    let bed = Testbed::start();
    let context = bed.context();
    for (name, kind) in [("b", Kind::Ephemeral), ("a", Kind::Persistent)] {
        let one = instance("h:1", kind);
        bed.naming.register(&context, &service(name), one).await.unwrap();
    }
    let filter = ServiceFilter {
        namespace: NamespaceId::public(),
        group: None,
    };
    let page = bed.naming.services(&bed.context(), &filter, 0, 10).unwrap();
    assert_eq!((page.services, page.total), (vec![service("a"), service("b")], 2));
    assert_eq!(
        bed.naming.services(&bed.context(), &filter, 1, 10).unwrap().services,
        [service("b")]
    );
    assert_eq!(
        bed.naming.namespaces(&bed.context()).unwrap(),
        [(NamespaceId::public(), 2)]
    );
    let counts = bed.naming.counts();
    assert_eq!(
        (counts.services, counts.persistent_instances, counts.ephemeral_instances),
        (2, 1, 1)
    );
}

/// Records pushes, and acknowledges probes at once.
#[derive(Default)]
struct Count(std::sync::Mutex<Vec<u64>>, std::sync::OnceLock<Push>);

impl muster_push::Sink for Count {
    fn deliver(&self, delivery: &muster_push::Delivery) -> muster_push::SendOutcome {
        self.0.lock().unwrap().push(delivery.snapshot.revision);
        muster_push::SendOutcome::sent(0)
    }

    fn probe(&self, address: std::net::SocketAddr, token: u64) {
        self.1.get().unwrap().acked(token, address);
    }
}

#[tokio::test(start_paused = true)]
async fn push_delivers_changes_once_and_equal_ones_never() {
    let sent = Arc::new(Count::default());
    let sink = sent.clone();
    let bed = Testbed::start_with(Parts {
        push: Some(Box::new(move |changes, tasks| {
            let config = muster_push::Config {
                retries: vec![Duration::from_secs(3_600)],
                ..muster_push::Config::default()
            };
            let push = Push::start(config, Arc::new(changes), sink.clone(), Clock::system(), tasks);
            assert!(sink.1.set(push.clone()).is_ok());
            push.open();
            push
        })),
        ..Parts::default()
    });
    let (s, context) = (service("s"), bed.context());
    let (seen, _) = bed.naming.subscribe(&context, subscription(&s), info()).unwrap();
    bed.register(&context, &s, "h:1", Kind::Persistent).await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    for _ in 0..1_000 {
        bed.register(&context, &s, "h:1", Kind::Persistent).await;
        bed.changes.changed(&s, trace(0));
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    assert_eq!(*sent.0.lock().unwrap(), [seen.revision + 1]);
    assert_eq!(bed.naming.counts().subscriptions, 1);
}

#[derive(Clone, Debug)]
enum Step {
    Register(u8, u16),
    Deregister(u8, u16),
    Equal(u8),
    /// A change by a member whose clock is ahead. The second value is the difference in milliseconds.
    Ahead(u8, u64),
    Skew(i64),
    Wait(u64),
    Query(u8),
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => (0u8..3, 0u16..3).prop_map(|(s, port)| Step::Register(s, port)),
        4 => (0u8..3, 0u16..3).prop_map(|(s, port)| Step::Deregister(s, port)),
        1 => (0u8..3).prop_map(Step::Equal),
        1 => (0u8..3, 0u64..60_000).prop_map(|(s, ms)| Step::Ahead(s, ms)),
        2 => (-60_000i64..60_000).prop_map(Step::Skew),
        1 => (0u64..15_000).prop_map(Step::Wait),
        4 => (0u8..4).prop_map(Step::Query),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    /// Revisions and timestamps of a service never go back, whatever the clocks do, and also if its slot is dropped and created
    /// again.
    #[test]
    fn answers_only_move_forward(steps in proptest::collection::vec(step(), 1..80)) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build().unwrap();
        runtime.block_on(async {
            let clock = Clock::manual(1_000_000_000);
            let bed = Testbed::start_with(Parts { clock: clock.clone(), ..Parts::default() });
            bed.disable_expiry();
            let mut last: HashMap<u8, (u64, u64, usize)> = HashMap::new();
            let mut model: HashMap<u8, std::collections::BTreeSet<u16>> = HashMap::new();
            for step in steps {
                let named = |s: u8| service(&format!("s{s}"));
                let s = match step {
                    Step::Register(s, port) => {
                        model.entry(s).or_default().insert(port);
                        bed.ephemeral.register(&named(s), instance(&format!("h:{port}"), Kind::Ephemeral)).unwrap();
                        s
                    }
                    Step::Deregister(s, port) => {
                        model.entry(s).or_default().remove(&port);
                        bed.ephemeral.deregister(&named(s), &key(&format!("h:{port}")));
                        s
                    }
                    Step::Equal(s) => {
                        bed.changes.changed(&named(s), trace(0));
                        s
                    }
                    Step::Ahead(s, ms) => {
                        let ahead = muster_model::Stamp::from_millis(bed.hybrid.now_ms() + ms);
                        bed.changes.changed(&named(s), trace(ahead.0));
                        s
                    }
                    Step::Skew(ms) => {
                        clock.set_skew_ms(ms);
                        continue;
                    }
                    Step::Wait(ms) => {
                        tokio::time::sleep(Duration::from_millis(ms)).await;
                        continue;
                    }
                    Step::Query(s) => s,
                };
                let snapshot = bed.snapshot(&named(s));
                let held: Vec<u16> = snapshot.instances.iter().map(|listed| listed.key.port).collect();
                let expected: Vec<u16> = model.get(&s).into_iter().flatten().copied().collect();
                prop_assert_eq!(&held, &expected);
                let now = (snapshot.revision, snapshot.stamp_ms, held.len());
                if let Some(before) = last.insert(s, now) {
                    prop_assert!(now.0 >= before.0 && now.1 >= before.1, "{:?} after {:?}", now, before);
                    // Each step adds or removes at most one instance, so a changed list has another length.
                    if now.2 != before.2 {
                        prop_assert!(now.0 > before.0 && now.1 > before.1, "{:?} after {:?}", now, before);
                    }
                }
            }
            Ok(())
        })?;
    }
}

#[test]
fn a_testbed_that_is_dropped_leaves_no_read_model_behind() {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .build()
        .unwrap();
    let model = {
        let _within = runtime.enter();
        let bed = Testbed::start_with(Parts {
            push: Some(Box::new(|changes, tasks| {
                let config = muster_push::Config::default();
                Push::start(
                    config,
                    Arc::new(changes),
                    Arc::new(Count::default()),
                    Clock::system(),
                    tasks,
                )
            })),
            ..Parts::default()
        });
        Arc::downgrade(&bed.changes.0)
    };
    // The background tasks hold references to the read model until they end.
    runtime.shutdown_background();
    assert_eq!(model.strong_count(), 0);
}
