use super::fixture::{apply, at, frozen, instance, key, service, store};
use super::writes::{group, in_seconds};
use crate::command::Action;
use crate::outcome::Response;
use crate::testing::InstantGroup;
use crate::{KEY_BYTES_MAX, Persistent, SavedState, Transaction, WriteError, level};
use muster_consensus::{Level, MemberLevel, ProposeError, StateMachine};
use muster_model::{
    ClusterName, ClusterSettings, Editor, HealthChecker, InstanceEdit, MemberId, Selector, ServiceSettings,
};
use std::io::ErrorKind;
use std::sync::Arc;

/// Members 1, 2, … with these levels. 0 does not answer.
fn members(levels: &[u32]) -> Vec<MemberLevel> {
    let member = |(id, level): (u64, &u32)| MemberLevel {
        id: MemberId(id),
        level: (*level > 0).then_some(Level(*level)),
    };
    (1..).zip(levels).map(member).collect()
}

fn upgrading(levels: &[u32]) -> (tempfile::TempDir, Persistent, Arc<InstantGroup>) {
    let (dir, persistent, group) = group([]);
    group.set_members(members(levels));
    (dir, persistent, group)
}

fn put(key: &str, value: &'static str) -> Transaction {
    Transaction::put_if(key.to_owned(), None, value.into())
}

fn disable() -> InstanceEdit {
    InstanceEdit {
        enabled: Some(false),
        by: Some(Editor {
            name: "ann".into(),
            at_ms: 1,
        }),
        ..InstanceEdit::default()
    }
}

fn with_selector() -> Action {
    let settings = ServiceSettings {
        selector: Selector::Label {
            expression: "CONSUMER.label.a = PROVIDER.label.a".to_owned(),
        },
        ..ServiceSettings::default()
    };
    Action::CreateService(service("a"), settings)
}

/// One action for each command and field that the first release does not know.
fn of_level_2() -> [Action; 5] {
    let reset = InstanceEdit {
        reset: true,
        ..InstanceEdit::default()
    };
    let Action::CreateService(_, settings) = with_selector() else {
        unreachable!()
    };
    [
        Action::Transact(put("config/a", "1")),
        Action::Register(service("a"), disable().apply(&instance(1))),
        with_selector(),
        Action::UpdateService {
            service: service("a"),
            settings,
            or_create: true,
        },
        Action::Edit(service("a"), key(1), reset),
    ]
}

#[tokio::test]
async fn a_write_that_a_member_may_not_know_is_refused_with_its_name() {
    let (_dir, persistent, group) = upgrading(&[3, 1, 2, 0]);
    for action in of_level_2() {
        let error = persistent.write(action, in_seconds(5)).await.unwrap_err();
        assert_eq!(
            error.to_string(),
            "this write needs feature level 2 on all members: upgrade member 2, which knows only level 1; start or remove \
             member 4, which does not answer"
        );
    }
    assert_eq!(group.applied_index(), 0);
}

#[tokio::test]
async fn the_level_rises_only_as_far_as_a_write_needs_and_then_nobody_is_asked() {
    let (_dir, persistent, group) = upgrading(&[4, 4, 4]);
    persistent.clone().settle_level().await;
    persistent
        .register(&service("a"), instance(1), in_seconds(5))
        .await
        .unwrap();
    assert_eq!(persistent.store().level(), Level::FIRST);
    persistent.transact(put("config/a", "1"), in_seconds(5)).await.unwrap();
    assert_eq!(persistent.value(level::KEY).unwrap().value, "2");
    group.set_members(members(&[7, 7, 0]));
    persistent.transact(put("config/b", "1"), in_seconds(5)).await.unwrap();
    let refused = persistent.finish_upgrade(in_seconds(5)).await;
    assert!(matches!(
        refused,
        Err(WriteError::Propose(ProposeError::UpgradeNeeded { .. }))
    ));
    group.set_members(members(&[7, 7, 7]));
    assert_eq!(persistent.finish_upgrade(in_seconds(5)).await, Ok(Level::NEWEST));
    assert_eq!(persistent.store().level(), Level::NEWEST);
}

#[tokio::test]
async fn an_edit_at_level_1_works_as_in_the_first_release() {
    let (_dir, persistent, _group) = upgrading(&[7, 7, 7]);
    let (a, deadline) = (service("a"), in_seconds(5));
    persistent.register(&a, instance(1), deadline).await.unwrap();
    let enabled = || persistent.service(&a).unwrap().instances.get(&key(1)).unwrap().enabled;
    for survives in [false, true] {
        persistent.edit(&a, &key(1), disable(), deadline).await.unwrap();
        assert!(!enabled());
        persistent.register(&a, instance(1), deadline).await.unwrap();
        assert_eq!(enabled(), !survives);
        assert_eq!(persistent.store().level() > Level::FIRST, survives);
        persistent.finish_upgrade(deadline).await.unwrap();
    }
}

#[tokio::test]
async fn what_the_second_release_has_written_proves_its_level() {
    for action in &of_level_2()[..4] {
        let (written, _) = store();
        apply(&written, 1, std::slice::from_ref(action));
        let (_dir, persistent, _group) = upgrading(&[3, 2, 0]);
        persistent
            .store()
            .restore(&mut frozen(&written).as_slice(), at(0))
            .unwrap();
        let written = persistent.transact(put("config/b", "1"), in_seconds(5)).await;
        assert!(written.is_ok(), "{action:?}: {written:?}");
        assert_eq!(persistent.store().level(), Level::SECOND);
    }
}

#[tokio::test]
async fn a_cluster_with_a_member_of_the_second_release_gets_its_level() {
    let (_dir, persistent, _group) = upgrading(&[3, 2, 2]);
    persistent.clone().settle_level().await;
    assert_eq!(persistent.store().level(), Level::SECOND);
}

#[tokio::test]
async fn a_founder_records_its_level_although_a_late_member_has_recorded_a_lower_one_first() {
    let (_dir, persistent, group) = upgrading(&[7, 7, 7]);
    persistent.require(Level::FIFTH, in_seconds(5)).await.unwrap();
    persistent
        .transact(put(level::KEY, "7"), in_seconds(5))
        .await
        .unwrap_err();
    group.set_founded();
    persistent.clone().settle_level().await;
    assert_eq!(level::recorded(&persistent.table()), Level::NEWEST);
}

#[tokio::test]
async fn level_5_gives_a_cluster_an_id_and_keeps_the_one_that_its_sites_know() {
    for known in [None, Some(77)] {
        let (_dir, persistent, _group) = upgrading(&[7]);
        if known.is_some() {
            let written = persistent.transact(put(crate::CLUSTER_ID_KEY, "77"), in_seconds(5));
            written.await.unwrap();
        }
        assert_eq!(persistent.store().cluster_id(), None);
        persistent.finish_upgrade(in_seconds(5)).await.unwrap();
        let id = persistent.store().cluster_id().unwrap();
        assert_eq!(id, known.unwrap_or(id));
    }
}

#[tokio::test]
async fn a_saved_state_does_not_carry_the_level_to_another_cluster() {
    let (_dir, persistent, _group) = upgrading(&[7]);
    persistent.finish_upgrade(in_seconds(5)).await.unwrap();
    let saved = SavedState::read(&persistent.saved().write().unwrap()).unwrap();
    assert_eq!(saved.summary().records, [].into());
}

#[tokio::test]
async fn a_snapshot_of_a_higher_level_is_not_understood() {
    let (written, _) = store();
    apply(&written, 1, &[Action::Transact(put(level::KEY, "3"))]);
    let (_dir, older, _group) = group([]);
    older.limit_level(Level::SECOND);
    let error = older
        .store()
        .restore(&mut frozen(&written).as_slice(), at(1))
        .unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unsupported, "{error}");
    assert_eq!(older.store().applied(), None);
}

/// Otherwise one bad write would stop every member.
#[test]
fn a_transaction_above_the_limits_is_rejected_and_stops_nobody() {
    let (store, _) = store();
    let too_long = put(&"k".repeat(KEY_BYTES_MAX + 1), "1");
    let answers = apply(&store, 1, &[Action::Transact(too_long)]);
    assert!(matches!(answers[0], Response::Unknown(_)));
}

#[tokio::test]
async fn a_plain_configuration_keeps_level_2_and_gets_a_history_after_the_upgrade() {
    let (_dir, persistent, group) = upgrading(&[3, 2, 2]);
    let publish = async |content: &'static str, data_key: Option<&str>| {
        let put = crate::ConfigPut {
            content: content.into(),
            md5: content.to_owned(),
            data_key: data_key.map(str::to_owned),
            ..Default::default()
        };
        let change = crate::ConfigChange {
            name: "n/g/a".to_owned(),
            put: Some(put),
            ..Default::default()
        };
        let write = crate::ConfigWrite {
            changes: vec![change],
            history_bytes_max: 1 << 20,
            ..Default::default()
        };
        persistent.configure(write, in_seconds(5)).await
    };
    assert_eq!(publish("one", None).await, Ok(true));
    assert!(publish("secret", Some("key")).await.is_err());
    group.set_members(members(&[7, 7, 7]));
    assert_eq!(
        (publish("two", None).await, publish("two", None).await),
        (Ok(true), Ok(false))
    );
    assert_eq!(persistent.store().level(), Level::SECOND);
    persistent.finish_upgrade(in_seconds(5)).await.unwrap();
    assert_eq!(publish("three", None).await, Ok(true));
    let history = persistent.table().config_history("n/g/a");
    assert_eq!((history.len(), &*history[0].record.md5), (1, "two"));
}

#[tokio::test]
async fn an_annotation_is_dropped_below_level_4_unless_it_has_a_note() {
    let (_dir, persistent, group) = upgrading(&[4, 3, 3]);
    persistent.require(Level::THIRD, in_seconds(5)).await.unwrap();
    let publish = async |content: &str, note: &str| {
        let change = crate::ConfigChange {
            name: "n/g/a".to_owned(),
            put: Some(crate::ConfigPut {
                md5: content.to_owned(),
                ..Default::default()
            }),
            annotation: Some(crate::ConfigAnnotation {
                note: note.to_owned(),
                rolled_back_to: 1,
                ..Default::default()
            }),
            ..Default::default()
        };
        let write = crate::ConfigWrite {
            changes: vec![change],
            ..Default::default()
        };
        persistent.configure(write, in_seconds(5)).await.ok()?;
        let stored = persistent.table().config("n/g/a")?;
        Some((stored.record.annotation.is_some(), persistent.store().level()))
    };
    assert_eq!(publish("one", "").await, Some((false, Level::THIRD)));
    assert_eq!(publish("two", "why").await, None);
    group.set_members(members(&[4, 4, 4]));
    assert_eq!(publish("two", "").await, Some((false, Level::THIRD)));
    assert_eq!(publish("three", "why").await, Some((true, Level::FOURTH)));
    assert_eq!(publish("four", "").await, Some((true, Level::FOURTH)));
}

#[tokio::test]
async fn an_instance_keeps_its_own_id_once_the_upgrade_is_finished_and_never_finishes_it() {
    let (_dir, persistent, _group) = upgrading(&[7, 7, 7]);
    let (a, deadline) = (service("a"), in_seconds(5));
    let named = instance(1).with_own_id("db-1");
    let stored = || persistent.service(&a).unwrap().instances.get(&key(1)).unwrap().clone();
    persistent.require(Level::FIFTH, deadline).await.unwrap();
    persistent.register(&a, named.clone(), deadline).await.unwrap();
    assert_eq!((stored().own_id(), persistent.store().level()), (None, Level::FIFTH));

    persistent.finish_upgrade(deadline).await.unwrap();
    persistent.register(&a, named.clone(), deadline).await.unwrap();
    persistent.edit(&a, &key(1), disable(), deadline).await.unwrap();
    assert_eq!(stored().own_id(), Some("db-1"));
    persistent.register(&a, instance(1), deadline).await.unwrap();
    assert_eq!(stored().own_id(), Some("db-1"), "an import names no id");
    assert_eq!(Action::Register(a.clone(), named).level(), Level::SIXTH);
}

#[test]
fn the_stored_bytes_of_level_7_have_relaxed_names() {
    let bytes = b"\x20\x07\x7a\x0f\x0a\x03a.b\x12\x03c/d\x1a\x03e f";
    let command = crate::command::Command::decode(bytes).unwrap();
    assert_eq!(command.action.service().unwrap().to_string(), "a.b/c/d@@e f");
    assert_eq!(command.encode(), bytes[..]);
}

#[test]
fn the_stored_bytes_of_level_6_have_the_id_and_the_hash_covers_it() {
    use crate::record::InstanceRecord;
    use crate::state_hash::of_instance;
    use prost::Message;

    let bytes = b"\x0a\x01h\x10\x01\x1a\x01C\x4a\x04db-1";
    let read = muster_model::Instance::try_from(InstanceRecord::decode(&bytes[..]).unwrap()).unwrap();
    assert_eq!(read.own_id(), Some("db-1"));
    assert_eq!(InstanceRecord::from(&read).encode_to_vec(), bytes);
    assert_ne!(of_instance(&read), of_instance(&read.clone().with_own_id("db-2")));
}

#[tokio::test]
async fn the_history_reserves_room_only_from_level_6_on() {
    let (_dir, persistent, _group) = upgrading(&[7, 7, 7]);
    persistent.require(Level::THIRD, in_seconds(5)).await.unwrap();
    let budget = 1 << 20;
    for md5 in ["one", "two"] {
        let put = crate::ConfigPut {
            md5: md5.to_owned(),
            ..Default::default()
        };
        let change = crate::ConfigChange {
            name: "n/g/a".to_owned(),
            put: Some(put),
            ..Default::default()
        };
        let write = crate::ConfigWrite {
            changes: vec![change],
            history_bytes_max: budget,
            ..Default::default()
        };
        persistent.configure(write, in_seconds(5)).await.unwrap();
    }
    assert_eq!(persistent.config_history_room(budget), budget);
    assert!(!persistent.keeps_config_notes());
    persistent.finish_upgrade(in_seconds(5)).await.unwrap();
    assert!(persistent.config_history_room(budget) < budget && persistent.keeps_config_notes());
}

#[tokio::test]
async fn a_health_check_with_a_host_header_waits_for_members_that_can_send_it() {
    let (_dir, persistent, group) = upgrading(&[7, 7, 6]);
    let set = async |headers: &str| {
        let checker = HealthChecker::Http {
            path: "/".to_owned(),
            headers: headers.to_owned(),
            expected_code: 200,
        };
        let settings = ClusterSettings {
            checker,
            ..ClusterSettings::default()
        };
        persistent
            .set_cluster(&service("a"), &ClusterName::default_cluster(), settings, in_seconds(5))
            .await
    };
    set("a:b").await.unwrap();
    set("a:b| HOST : shop").await.unwrap_err();
    group.set_members(members(&[7, 7, 7]));
    set("a:b| HOST : shop").await.unwrap();
    assert_eq!(persistent.store().level(), Level::SEVENTH);
}
