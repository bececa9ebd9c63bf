use super::fixture::{Heard, command, hybrid, instance, key, open, service, store};
use crate::command::Action;
use crate::testing::{Failure, InstantGroup};
use crate::window::CAPACITY;
use crate::{
    Config, ConfigWrite, KeysChanged, Persistent, Rejection, RestoreError, RestorePolicy, SavedState, Transaction,
    WriteError,
};
use bytes::Bytes;
use muster_consensus::{Entry, ProposeError, StateMachine};
use muster_model::{ChangeId, ServiceSettings};
use muster_runtime::{Shutdown, Tasks};
use muster_storage::SledTables;
use std::sync::Arc;
use std::time::{Duration, Instant};

pub(super) async fn restore(into: &Persistent, saved: &SavedState, policy: RestorePolicy) -> Result<(), RestoreError> {
    let signature = ConfigWrite {
        history_bytes_max: 64 << 20,
        ..ConfigWrite::default()
    };
    into.restore(saved, policy, &signature, in_seconds(5)).await
}

pub(super) fn in_seconds(seconds: u64) -> Instant {
    tokio::time::Instant::now().into_std() + Duration::from_secs(seconds)
}

pub(super) fn group(failures: impl IntoIterator<Item = Failure>) -> (tempfile::TempDir, Persistent, Arc<InstantGroup>) {
    let dir = tempfile::tempdir().unwrap();
    let (persistent, store) = open(dir.path());
    let group = InstantGroup::new(store, failures);
    persistent.attach_proposer(group.clone());
    (dir, persistent, group)
}

#[test]
fn only_a_few_changes_of_instances_are_applied_on_the_thread_of_raft() {
    let is_quick = |actions: Vec<Action>| {
        let entries = (1..).zip(actions).map(|(index, action)| Entry {
            index,
            command: command(index, action).encode(),
        });
        store().0.is_quick(&Vec::from_iter(entries))
    };
    let register = Action::Register(service("a"), instance(1));
    assert!(is_quick(vec![
        register.clone(),
        Action::Deregister(service("a"), key(1))
    ]));
    assert!(!is_quick(vec![register.clone(); 1_000]));
    assert!(!is_quick(vec![register, Action::Configure(ConfigWrite::default())]));
}

#[tokio::test]
async fn a_write_is_visible_when_it_is_acknowledged() {
    let (_dir, persistent, _group) = group([]);
    let id = persistent
        .register(&service("a"), instance(1), in_seconds(5))
        .await
        .unwrap();
    assert_eq!(id, Some(ChangeId::Raft { index: 1 }));
    assert_eq!(persistent.service(&service("a")).unwrap().instances.len(), 1);
    assert_eq!(
        persistent
            .deregister(&service("a"), &key(2), in_seconds(5))
            .await
            .unwrap(),
        None
    );
    let gone = persistent
        .deregister(&service("a"), &key(1), in_seconds(5))
        .await
        .unwrap();
    assert_eq!(gone, Some(ChangeId::Raft { index: 3 }));
    assert!(persistent.service(&service("a")).is_none());
    assert_eq!(persistent.read_barrier(in_seconds(5)).await.unwrap(), 3);
}

#[tokio::test]
async fn a_saved_state_is_restored_completely_also_after_an_interruption() {
    let (_dir, before, _group) = group([]);
    let deadline = in_seconds(5);
    let (a, b) = (service("a"), service("b"));
    let settings = ServiceSettings {
        protect_threshold: 0.5,
        clusters: [(muster_model::ClusterName::default_cluster(), Default::default())].into(),
        ..ServiceSettings::default()
    };
    before.create_service(&a, settings.clone(), deadline).await.unwrap();
    before.update_service(&b, settings, true, deadline).await.unwrap();
    for port in 0..1_000 {
        before.register(&b, instance(port), deadline).await.unwrap();
    }
    let edit = muster_model::InstanceEdit {
        enabled: Some(false),
        ..Default::default()
    };
    before.edit(&b, &key(7), edit, deadline).await.unwrap();
    before
        .set_switch("check", Some("false".to_owned()), deadline)
        .await
        .unwrap();
    for number in 0..5 {
        let value = Bytes::from(vec![number; 100_000]);
        let put = Transaction::put_if(format!("auth/user/{number}"), None, value);
        before.transact(put, deadline).await.unwrap();
    }
    let bytes = before.saved().write().unwrap();
    let saved = SavedState::read(&bytes).unwrap();
    let summary = saved.summary();
    assert_eq!((summary.services, summary.instances, summary.switches), (2, 1_000, 1));
    assert_eq!(summary.records, [("auth/user".to_owned(), 5)].into());
    assert_eq!(SavedState::verify(&bytes).unwrap(), (saved.hash(), summary));

    let (_dir, after, group) = group([]);
    group.refuse_with(Some(ProposeError::Stopped("for a test".to_owned())));
    assert!(restore(&after, &saved, RestorePolicy::Refuse).await.is_err());
    group.refuse_with(None);
    for policy in [RestorePolicy::Refuse, RestorePolicy::Overwrite] {
        restore(&after, &saved, policy).await.unwrap();
        for service in [&a, &b] {
            assert_eq!(after.service(service), before.service(service));
        }
        assert_eq!(after.switches(), before.switches());
        let values = |of: &Persistent| {
            of.values("")
                .into_iter()
                .map(|(key, value)| (key, value.value))
                .collect::<Vec<_>>()
        };
        assert_eq!(values(&after), values(&before));
    }
}

#[tokio::test]
async fn a_saved_state_that_is_cut_anywhere_is_refused() {
    let bytes = {
        let (_dir, persistent, _group) = group([]);
        persistent.saved().write().unwrap()
    };
    assert!(SavedState::read(&bytes).is_ok());
    // The last bytes repeat the checksum and the length.
    for at in 0..bytes.len() - 16 {
        assert!(SavedState::read(&bytes[..at]).is_err(), "cut at {at}");
        assert!(SavedState::verify(&bytes[..at]).is_err(), "cut at {at}");
    }
}

#[tokio::test]
async fn a_rejection_names_what_was_asked_for() {
    let (_dir, persistent, _group) = group([]);
    let edit = persistent
        .edit(&service("a"), &key(1), Default::default(), in_seconds(5))
        .await;
    let expected = Rejection::InstanceNotFound {
        service: service("a"),
        key: key(1),
    };
    assert_eq!(edit, Err(WriteError::Rejected(expected)));
    let settings = ServiceSettings::default;
    persistent
        .create_service(&service("a"), settings(), in_seconds(5))
        .await
        .unwrap();
    let again = persistent
        .create_service(&service("a"), settings(), in_seconds(5))
        .await;
    assert_eq!(again, Err(WriteError::Rejected(Rejection::ServiceExists(service("a")))));
}

#[tokio::test(start_paused = true)]
async fn a_lost_write_is_repeated_and_a_lost_answer_is_found_in_the_state() {
    let (_dir, persistent, group) = group([Failure::ProposalLost, Failure::AnswerLost]);
    let id = persistent
        .register(&service("a"), instance(1), in_seconds(5))
        .await
        .unwrap();
    assert_eq!(id, Some(ChangeId::Raft { index: 1 }));
    assert_eq!(group.applied_index(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_write_whose_answer_may_be_forgotten_is_not_repeated() {
    for (others, is_known) in [(CAPACITY - 1, true), (CAPACITY, false)] {
        let (_dir, persistent, group) = group([Failure::AnswerLostBefore(others)]);
        let answer = persistent.register(&service("a"), instance(1), in_seconds(5)).await;
        match answer {
            Ok(id) => assert!(is_known && id == Some(ChangeId::Raft { index: 1 }), "{id:?}"),
            Err(WriteError::Propose(ProposeError::OutcomeUnknown { .. })) => assert!(!is_known),
            Err(error) => panic!("{error}"),
        }
        assert_eq!(group.applied_index(), 1 + others);
    }
}

#[tokio::test(start_paused = true)]
async fn a_write_that_may_still_arrive_is_not_repeated() {
    let (_dir, persistent, group) = group([Failure::Delayed]);
    let answer = persistent.register(&service("a"), instance(1), in_seconds(5)).await;
    assert!(
        matches!(answer, Err(WriteError::Propose(ProposeError::OutcomeUnknown { .. }))),
        "{answer:?}"
    );
    persistent.read_barrier(in_seconds(5)).await.unwrap();
    assert_eq!(group.applied_index(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_write_without_an_answer_until_its_deadline_has_an_unknown_outcome() {
    let (_dir, persistent, _group) = group((0..1_000).map(|_| Failure::ProposalLost));
    let error = persistent
        .register(&service("a"), instance(1), in_seconds(3))
        .await
        .unwrap_err();
    let WriteError::Propose(ProposeError::OutcomeUnknown { waited }) = error else {
        panic!("{error}");
    };
    assert!((2.8..=3.0).contains(&waited.as_secs_f64()), "{waited:?}");
}

#[tokio::test(start_paused = true)]
async fn no_leader_after_a_write_that_is_certainly_lost_says_that_nothing_was_done() {
    let (_dir, persistent, _group) = group([Failure::ProposalLost, Failure::NoLeader]);
    let error = persistent
        .register(&service("a"), instance(1), in_seconds(3))
        .await
        .unwrap_err();
    assert!(
        matches!(error, WriteError::Propose(ProposeError::NoLeader { .. })),
        "{error}"
    );
}

#[tokio::test]
async fn no_leader_is_passed_on_at_once() {
    let (_dir, persistent, group) = group([Failure::NoLeader]);
    let error = persistent
        .register(&service("a"), instance(1), in_seconds(3))
        .await
        .unwrap_err();
    assert!(
        matches!(error, WriteError::Propose(ProposeError::NoLeader { .. })),
        "{error}"
    );
    assert_eq!(group.applied_index(), 0);
}

#[tokio::test]
async fn a_write_before_the_raft_group_exists_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let (persistent, _store) = open(dir.path());
    let error = persistent
        .register(&service("a"), instance(1), in_seconds(3))
        .await
        .unwrap_err();
    assert!(
        matches!(error, WriteError::Propose(ProposeError::Stopped(_))),
        "{error}"
    );
}

#[tokio::test]
async fn shutdown_writes_a_last_checkpoint() {
    let dir = tempfile::tempdir().unwrap();
    let tasks = Tasks::new(Shutdown::new());
    let config = Config {
        data_dir: dir.path().to_owned(),
        checkpoint_every: Duration::from_secs(3_600),
        sled_cache_bytes: 1 << 20,
    };
    let (tables, changes) = (Arc::new(SledTables), Arc::new(Heard::default()));
    let (persistent, machine) = Persistent::open(tables, config, hybrid(), changes, &tasks).unwrap();
    machine.apply(Vec::new(), super::fixture::at(4)).unwrap();
    tasks.shutdown().begin();
    assert!(tasks.ended_within(Duration::from_secs(20)).await);
    drop((persistent, machine));
    assert_eq!(open(dir.path()).1.applied(), Some(super::fixture::at(4)));
}

#[tokio::test]
async fn changed_keys_are_announced_and_a_write_after_another_one_is_refused() {
    let (_dir, persistent, _group) = group([]);
    let mut watch = persistent.watch_keys();
    let put = |revision, value| Transaction::put_if("a/1".to_owned(), revision, Bytes::from_static(value));
    persistent.transact(put(None, b"one"), in_seconds(5)).await.unwrap();
    assert_eq!(watch.recv().await, Ok(KeysChanged::These(["a/1".into()].into())));
    let held = persistent.value("a/1").unwrap();
    assert_eq!((&held.value[..], persistent.values("a/").len()), (&b"one"[..], 1));

    persistent
        .transact(put(Some(held.revision), b"two"), in_seconds(5))
        .await
        .unwrap();
    let late = persistent
        .transact(put(Some(held.revision), b"late"), in_seconds(5))
        .await;
    assert_eq!(late, Err(Rejection::ConditionFailed.into()));
    assert_eq!(persistent.value("a/1").unwrap().value, "two");
}
