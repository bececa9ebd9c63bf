use super::{info, listed, subscription};
use crate::testing::{Testbed, instance, service};
use crate::{Error, RestorePolicy, Switches};
use muster_consensus::ProposeError;
use muster_model::Kind;
use muster_persistent::ConfigWrite;
use std::time::Duration;

#[tokio::test(start_paused = true)]
async fn the_switches_of_a_backup_are_in_effect_when_it_is_restored() {
    let (old, new) = (Testbed::start(), Testbed::start());
    old.naming
        .set_switch(&old.context(), "healthCheckTimes", "5")
        .await
        .unwrap();
    let saved = old.naming.saved_state(&old.context(), true).await.unwrap();
    new.naming
        .restore_state(&new.context(), &saved, RestorePolicy::Refuse, &ConfigWrite::default())
        .await
        .unwrap();
    assert_eq!(new.naming.switches().check_times, 5);
}

#[tokio::test(start_paused = true)]
async fn a_switch_takes_effect_and_can_be_reset() {
    let bed = Testbed::start();
    let (s, context) = (service("s"), bed.context());
    bed.naming.subscribe(&context, subscription(&s), info()).unwrap();
    for (entry, value) in [("check", "false"), ("pushEnabled", "false"), ("healthCheckTimes", "5")] {
        bed.naming.set_switch(&context, entry, value).await.unwrap();
    }
    let switches = bed.naming.switches();
    assert_eq!((switches.check_times, switches.set.len()), (5, 3));
    let one = instance("h:1", Kind::Ephemeral);
    bed.naming.register(&context, &s, one).await.unwrap();
    tokio::time::sleep(Duration::from_secs(60)).await;
    assert_eq!(listed(&bed, &s), ["h:1"], "a lease does not end while `check` is off");
    assert!(bed.pushes.take().is_empty());
    for (entry, value) in [("check", "true"), ("pushEnabled", "true")] {
        bed.naming.set_switch(&context, entry, value).await.unwrap();
    }
    tokio::time::sleep(Duration::from_secs(60)).await;
    assert_eq!(listed(&bed, &s), [""; 0]);
    assert!(!bed.pushes.take().is_empty());
    for entry in ["check", "pushEnabled", "healthCheckTimes"] {
        bed.naming.set_switch(&bed.context(), entry, "null").await.unwrap();
    }
    assert_eq!(*bed.naming.switches(), Switches::default());
}

#[tokio::test(start_paused = true)]
async fn a_switch_that_another_member_sets_takes_effect_within_a_second() {
    let bed = Testbed::start();
    let deadline = bed.context().deadline;
    let set = async |entry, value: Option<&str>| {
        let set = bed.persistent.set_switch(entry, value.map(str::to_owned), deadline);
        set.await.unwrap();
    };
    set("lightBeatEnabled", Some("false")).await;
    set("ofALaterVersion", Some("1")).await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert!(!bed.naming.switches().light_beat);
    assert!(bed.naming.switches().set.contains_key("ofALaterVersion"));
    set("lightBeatEnabled", None).await;
    set("ofALaterVersion", None).await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(*bed.naming.switches(), Switches::default());
}

#[tokio::test]
async fn a_bad_switch_is_refused_by_name_and_changes_nothing() {
    let bed = Testbed::start();
    let context = bed.context();
    for (entry, value) in [
        ("distroThreshold", "0"),
        ("masters", &"a".repeat(4_097)),
        ("nobody", "1"),
        ("check", "perhaps"),
        ("nobody", "null"),
    ] {
        let refused = bed.naming.set_switch(&context, entry, value).await;
        let Err(Error::BadSwitch { entry: named, .. }) = refused else {
            panic!("{entry}={value}: {refused:?}")
        };
        assert_eq!(named, entry);
    }
    bed.set_leader(false);
    let refused = bed.naming.set_switch(&context, "check", "false").await;
    assert!(
        matches!(refused, Err(Error::Consensus(ProposeError::NoLeader { .. }))),
        "{refused:?}"
    );
    assert_eq!(*bed.naming.switches(), Switches::default());
}

#[tokio::test]
async fn readiness_says_what_is_missing() {
    let bed = Testbed::start();
    let readiness = bed.naming.readiness();
    assert!(readiness.ready && readiness.reasons.is_empty());

    bed.set_leader(false);
    let readiness = bed.naming.readiness();
    assert!(readiness.ready, "reads and ephemeral writes go on");
    assert!(readiness.reasons[0].contains("no raft leader"));
    bed.set_status(|status| status.in_doubt = true);
    assert!(bed.naming.readiness().reasons[1].contains("the end of the raft log is in doubt"));
    bed.set_leader(true);

    bed.set_status(|status| status.committed_index = status.applied_index + 10_000);
    assert!(
        bed.naming.readiness().reasons.is_empty(),
        "this number of unapplied writes is allowed"
    );
    bed.set_status(|status| status.committed_index += 1);
    let readiness = bed.naming.readiness();
    assert!(readiness.ready && readiness.reasons[0].contains("10001 committed writes are not applied"));
    bed.set_status(|status| status.committed_index = status.applied_index);

    bed.set_loading(Some("no peer answers"));
    let readiness = bed.naming.readiness();
    assert!(!readiness.ready && readiness.reasons[0].contains("no peer answers"));
    bed.set_loading(None);

    bed.set_status(|status| status.initialized = false);
    assert!(!bed.naming.readiness().ready);
    bed.set_status(|status| {
        status.initialized = true;
        status.fatal = Some("disk".to_owned());
    });
    assert!(!bed.naming.readiness().ready);
    bed.set_status(|status| (status.fatal, status.disputed) = (None, true));
    let readiness = bed.naming.readiness();
    assert!(!readiness.ready && readiness.reasons[0].contains("different data"));
    bed.set_status(|status| (status.disputed, status.diverged_states) = (false, 1));
    let readiness = bed.naming.readiness();
    assert!(readiness.ready && readiness.reasons[0].contains("raft/diverged"));

    let context = bed.context();
    bed.naming
        .set_switch(&context, "overriddenServerStatus", "DOWN")
        .await
        .unwrap();
    assert!(!bed.naming.readiness().ready);
    bed.naming
        .set_switch(&context, "overriddenServerStatus", "UP")
        .await
        .unwrap();
    assert!(bed.naming.readiness().ready);
    bed.naming
        .set_switch(&context, "overriddenServerStatus", "null")
        .await
        .unwrap();
    assert_eq!(bed.naming.switches().server_status, None);
}

#[tokio::test(start_paused = true)]
async fn the_instances_at_a_host_follow_each_change_in_any_spelling() {
    let (bed, mut expected) = (Testbed::start(), std::collections::BTreeSet::new());
    let context = bed.context();
    for turn in 0..120 {
        let (name, host) = (service(&format!("s{}", turn % 4)), turn * turn % 5);
        let address = format!("[2001:db8:0::{host}]:80");
        if expected.insert((host, name.clone())) {
            bed.register(&context, &name, &address, Kind::Ephemeral).await;
        } else {
            expected.remove(&(host, name.clone()));
            let key = crate::testing::key(&address);
            bed.naming
                .deregister(&context, &name, &key, Kind::Ephemeral)
                .await
                .unwrap();
        }
        let asked = format!("2001:db8::{}", turn % 5);
        let found = bed
            .naming
            .instances_at(&context, [&*asked], |key| key.is_named_by(&asked), 9);
        let at_host = expected
            .iter()
            .filter(|(host, _)| *host == turn % 5)
            .map(|(_, name)| name);
        assert!(found.unwrap().iter().map(|(name, _)| name).eq(at_host), "{turn}");
    }
}
