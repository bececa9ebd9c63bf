use super::fixture::{apply, at, frozen, instance, key, service, store};
use super::writes::{group, in_seconds};
use crate::command::Action;
use crate::outcome::Response;
use crate::testing::InstantGroup;
use crate::{KEY_BYTES_MAX, Persistent, SavedState, Transaction, level};
use muster_consensus::{Level, MemberLevel, StateMachine};
use muster_model::{InstanceEdit, MemberId};
use proptest::prelude::*;
use std::io::ErrorKind;
use std::sync::Arc;

/// Voters 1, 2, … with these levels. 0 does not answer.
fn members(levels: &[u32]) -> Vec<MemberLevel> {
    let member = |(id, level): (u64, &u32)| MemberLevel {
        id: MemberId(id),
        is_voter: true,
        level: (*level > 0).then_some(Level(*level)),
    };
    (1..).zip(levels).map(member).collect()
}

/// A cluster that has recorded no level.
fn upgrading(levels: &[u32]) -> (tempfile::TempDir, Persistent, Arc<InstantGroup>) {
    let (dir, persistent, group) = group([]);
    group.set_members(members(levels));
    (dir, persistent, group)
}

fn put(key: &str, value: &'static str) -> Transaction {
    Transaction::put_if(key.to_owned(), None, value.into())
}

#[tokio::test]
async fn an_old_cluster_rises_to_the_previous_release_with_a_majority_and_no_higher() {
    let (_dir, persistent, group) = upgrading(&[]);
    let mut silent_learner = members(&[8, 8, 0, 0]);
    silent_learner[3].is_voter = false;
    group.set_members(silent_learner);
    persistent.clone().settle_level().await;
    assert_eq!(level::recorded(&persistent.table()), Level::PREVIOUS);
}

#[tokio::test]
async fn nothing_is_written_beside_a_majority_that_would_stop_at_it() {
    let (_dir, persistent, group) = upgrading(&[8, 6, 0]);
    let error = persistent.transact(put("a", "1"), in_seconds(5)).await.unwrap_err();
    assert_eq!(
        error.to_string(),
        "this write needs feature level 7: upgrade member 2, which knows only level 6; start or remove member 3, which does not answer"
    );
    assert_eq!(group.applied_index(), 0);
}

#[tokio::test]
async fn a_write_that_needs_the_newest_level_waits_for_the_operator() {
    let (_dir, persistent, _group) = upgrading(&[8, 8, 8]);
    let error = persistent
        .transact(put(level::KEY, "8"), in_seconds(5))
        .await
        .unwrap_err();
    assert!(
        error.to_string().ends_with("run `muster cluster finish-upgrade`"),
        "{error}"
    );
    assert_eq!(persistent.store().level(), Level::PREVIOUS);
}

proptest! {
    /// Members come and go with any binary, while clients write and the operator tries to finish the upgrade.
    #[test]
    fn no_write_precedes_level_7_and_only_an_operator_with_all_members_goes_beyond_it(
        steps in prop::collection::vec((prop::array::uniform3(prop::sample::select(&[0, 6, 7, 8, 8][..])), any::<bool>()), 1..8),
    ) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
        runtime.block_on(async {
            let (_dir, persistent, group) = upgrading(&[]);
            let mut expected = Level::FIRST;
            for (port, (levels, finishes)) in (1..).zip(steps) {
                group.set_members(members(&levels));
                if finishes {
                    if levels == [8; 3] {
                        expected = Level::NEWEST;
                    }
                    let finished = persistent.finish_upgrade(in_seconds(5)).await;
                    assert_eq!(finished.is_ok(), expected == Level::NEWEST);
                } else {
                    if levels.iter().filter(|level| **level >= 7).count() >= 2 {
                        expected = expected.max(Level::PREVIOUS);
                    }
                    let written = persistent.register(&service("a"), instance(port), in_seconds(5)).await;
                    assert_eq!(written.is_ok(), expected >= Level::PREVIOUS);
                }
                assert_eq!(persistent.store().level(), expected);
            }
        });
    }
}

#[tokio::test]
async fn a_founder_records_its_level_although_a_late_member_has_recorded_a_lower_one_first() {
    let (_dir, persistent, group) = upgrading(&[8, 8, 8]);
    persistent.record_level(in_seconds(5)).await.unwrap();
    group.set_founded();
    persistent.clone().settle_level().await;
    assert_eq!(level::recorded(&persistent.table()), Level::NEWEST);
}

#[tokio::test]
async fn the_raise_gives_a_cluster_an_id_and_keeps_the_one_that_its_sites_know() {
    for known in [None, Some(77)] {
        let (_dir, persistent, group) = upgrading(&[8]);
        if known.is_some() {
            group.transact_elsewhere(put(crate::CLUSTER_ID_KEY, "77"));
            persistent.read_barrier(in_seconds(5)).await.unwrap();
        }
        assert_eq!(persistent.store().cluster_id(), None);
        persistent.record_level(in_seconds(5)).await.unwrap();
        let id = persistent.store().cluster_id().unwrap();
        assert_eq!(id, known.unwrap_or(id));
    }
}

#[tokio::test]
async fn a_saved_state_does_not_carry_the_level_to_another_cluster() {
    let (_dir, persistent, _group) = upgrading(&[8]);
    persistent.finish_upgrade(in_seconds(5)).await.unwrap();
    let saved = SavedState::read(&persistent.saved().write().unwrap()).unwrap();
    assert_eq!(saved.summary().records, [].into());
}

#[tokio::test]
async fn a_snapshot_of_a_higher_level_is_not_understood() {
    let (written, _) = store();
    apply(&written, 1, &[Action::Transact(put(level::KEY, "8"))]);
    let (_dir, older, _group) = group([]);
    older.limit_level(Level::PREVIOUS);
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
async fn an_instance_keeps_its_own_id_through_an_edit_and_a_registration_without_one() {
    let (_dir, persistent, _group) = group([]);
    let (a, deadline) = (service("a"), in_seconds(5));
    let stored = || persistent.service(&a).unwrap().instances.get(&key(1)).unwrap().clone();
    let disable = InstanceEdit {
        enabled: Some(false),
        ..InstanceEdit::default()
    };
    persistent
        .register(&a, instance(1).with_own_id("db-1"), deadline)
        .await
        .unwrap();
    persistent.edit(&a, &key(1), disable, deadline).await.unwrap();
    assert_eq!(stored().own_id(), Some("db-1"));
    persistent.register(&a, instance(1), deadline).await.unwrap();
    assert_eq!(stored().own_id(), Some("db-1"), "an import names no id");
}

#[test]
fn the_stored_bytes_of_level_7_have_relaxed_names() {
    let bytes = b"\x20\x07\x7a\x0f\x0a\x03a.b\x12\x03c/d\x1a\x03e f";
    let command = crate::command::Command::decode(bytes).unwrap();
    assert_eq!(command.action.service().unwrap().to_string(), "a.b/c/d@@e f");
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
