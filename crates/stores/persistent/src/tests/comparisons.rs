//! The hash that members compare, and the differences between saved states.

use super::fixture::{apply, at, frozen, instance, key, service, store};
use crate::command::Action;
use crate::key_values::Transaction;
use crate::store::Store;
use crate::{SavedState, snapshot};
use muster_consensus::StateMachine;
use muster_model::{
    ClusterName, ClusterSettings, Editor, HealthChecker, Instance, InstanceEdit, Metadata, Selector, ServiceSettings,
    Weight,
};
use std::collections::BTreeSet;

fn put(key: &str, value: &'static str) -> Action {
    Action::Transact(Transaction::put_if(key.to_owned(), None, value.into()))
}

fn pair(key: &str, value: &str) -> Metadata {
    [(key.to_owned(), value.to_owned())].into_iter().collect()
}

fn register(change: impl FnOnce(&mut Instance)) -> Vec<Action> {
    let mut instance = instance(1);
    change(&mut instance);
    vec![Action::Register(service("a"), instance)]
}

fn create(change: impl FnOnce(&mut ServiceSettings)) -> Vec<Action> {
    let mut settings = ServiceSettings::default();
    change(&mut settings);
    vec![Action::CreateService(service("a"), settings)]
}

fn cluster(change: impl FnOnce(&mut ClusterSettings)) -> Vec<Action> {
    let mut settings = ClusterSettings::default();
    change(&mut settings);
    vec![Action::SetCluster(
        service("a"),
        ClusterName::default_cluster(),
        settings,
    )]
}

fn edited_by(name: &str) -> Vec<Action> {
    let edit = InstanceEdit {
        enabled: Some(false),
        by: Some(Editor {
            name: name.into(),
            at_ms: 1,
        }),
        ..InstanceEdit::default()
    };
    [register(|_| {}), vec![Action::Edit(service("a"), key(1), edit)]].concat()
}

/// Histories whose results differ in one field each.
fn histories() -> Vec<Vec<Action>> {
    let http = |path: &str| HealthChecker::Http {
        path: path.to_owned(),
        headers: String::new(),
        expected_code: 200,
    };
    let switch = |value: &str| vec![Action::SetSwitch("s".to_owned(), Some(value.to_owned()))];
    vec![
        register(|_| {}),
        register(|it| it.key = key(2)),
        register(|it| it.cluster = ClusterName::parse("c").unwrap()),
        register(|it| it.weight = Weight::new(2.0).unwrap()),
        register(|it| it.enabled = false),
        register(|it| it.healthy = false),
        register(|it| it.metadata = pair("ab", "c")),
        register(|it| it.metadata = pair("a", "bc")),
        vec![Action::Register(service("b"), instance(1))],
        edited_by("ann"),
        edited_by("bob"),
        create(|_| {}),
        create(|it| it.protect_threshold = 0.5),
        create(|it| it.metadata = pair("a", "b")),
        create(|it| {
            it.selector = Selector::Label {
                expression: String::new(),
            }
        }),
        cluster(|_| {}),
        cluster(|it| it.check_port += 1),
        cluster(|it| it.use_instance_port ^= true),
        cluster(|it| it.metadata = pair("a", "b")),
        cluster(|it| it.checker = http("/a")),
        cluster(|it| it.checker = http("/b")),
        switch("1"),
        switch("2"),
        vec![put("k", "1")],
        vec![put("k", "2")],
        vec![put("l", "1")],
        // Another revision.
        vec![Action::DeleteService(service("none")), put("k", "1")],
    ]
}

fn after(actions: &[Action]) -> Store {
    let (store, _) = store();
    apply(&store, 1, actions);
    store
}

#[test]
fn states_that_differ_in_any_field_have_different_hashes() {
    let hashes: BTreeSet<_> = histories().iter().map(|it| after(it).state().hash()).collect();
    assert_eq!(hashes.len(), histories().len());
}

#[test]
fn the_hash_of_a_state_is_the_same_in_every_version() {
    let sum = histories().iter().fold(0_u64, |sum, it| sum ^ after(it).state().hash());
    assert_eq!(format!("{sum:016x}"), "0c1a85fd9b1ab3aa");
}

#[test]
fn a_member_that_restores_a_snapshot_has_the_hash_of_the_one_that_applied_the_log() {
    for history in histories() {
        let (applied, last) = (after(&history), history.len() as u64);
        let (restored, _) = store();
        restored.restore(&mut frozen(&applied).as_slice(), at(last)).unwrap();
        assert_eq!(
            restored.hash_at(last),
            Some(applied.hash_at(last).unwrap()),
            "{history:?}"
        );
        assert_eq!(restored.hash_at(last - 1), None);
    }
}

#[test]
fn the_hash_at_an_index_does_not_depend_on_the_batches() {
    let actions = [put("k", "1"), put("l", "2"), put("m", "3")];
    assert_eq!(after(&actions).hash_at(2), Some(after(&actions[..2]).state().hash()));
}

#[test]
fn a_state_whose_records_were_removed_has_the_hash_of_the_empty_one() {
    let undo = [
        Action::Deregister(service("a"), key(1)),
        Action::DeleteService(service("a")),
        Action::Transact(Transaction::delete_if("k".to_owned(), 1)),
    ];
    let history = [&[put("k", "1")][..], &create(|_| {}), &edited_by("ann"), &undo].concat();
    assert_eq!(after(&history).state().hash(), 0);
}

#[test]
fn a_state_that_was_kept_aside_shows_what_the_cluster_lacks() {
    let both = |value| {
        vec![
            put("config/same", "1"),
            put("config/other", value),
            Action::Register(service("a"), instance(1)),
        ]
    };
    let lost = vec![
        put("config/lost", "1"),
        put("auth/user/gone", "1"),
        Action::Register(service("a"), instance(2)),
    ];
    let mut file = Vec::new();
    snapshot::write(&after(&[both("old"), lost].concat()).state(), &mut file).unwrap();
    let kept = SavedState::read(&file).unwrap();
    let cluster = SavedState(after(&both("new")).state());
    let names = |state: &SavedState| -> Vec<_> {
        let differences = state.differences(&cluster).into_iter();
        differences.map(|it| (it.name, it.is_missing)).collect()
    };
    let instance = (format!("{} 10.0.0.1:2", service("a")), true);
    let [user, lost, other] = [("auth/user/gone", true), ("config/lost", true), ("config/other", false)]
        .map(|(name, is_missing)| (name.to_owned(), is_missing));
    assert_eq!(names(&kept), [instance.clone(), user, lost.clone(), other]);
    assert_eq!(names(&kept.missing_in(&cluster)), [instance, lost]);
}

#[test]
fn a_protection_that_the_cluster_lacks_does_not_count_as_missing() {
    let records = [put("config/lost", "1"), put("config-protection/ended", "1")];
    let (kept, cluster) = (SavedState(after(&records).state()), SavedState(after(&[]).state()));
    assert_eq!(kept.differences(&cluster).len(), 2);
    let missing = kept.missing_in(&cluster).differences(&cluster);
    let names: Vec<_> = missing.iter().map(|it| &*it.name).collect();
    assert_eq!(names, ["config/lost"]);
}
