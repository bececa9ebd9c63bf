use super::fixture::{apply, apply_commands, at, command, frozen, instance, key, service, store};
use crate::command::{Action, Command};
use crate::outcome::{Outcome, Response};
use crate::rules::BatchChanges;
use crate::state::ReplicatedState;
use crate::store::Store;
use bytes::Bytes;
use muster_consensus::StateMachine;
use muster_model::{
    ChangeId, ClusterName, ClusterSettings, Editor, InstanceEdit, Metadata, MetadataEdit, ServiceSettings, Stamp,
    Weight,
};

fn register(name: &str, port: u16) -> Action {
    Action::Register(service(name), instance(port))
}

fn outcomes(responses: &[Response]) -> Vec<Outcome> {
    responses
        .iter()
        .map(|response| match response {
            Response::Done { outcome, .. } => *outcome,
            Response::Unknown(why) => panic!("{why}"),
        })
        .collect()
}

#[test]
fn every_recorded_request_that_changes_a_service_in_a_batch_is_noted() {
    let (mut state, mut touched) = (ReplicatedState::default(), BatchChanges::default());
    for (index, port) in [(1, 1), (2, 2), (3, 2), (4, 3), (5, 4)] {
        let mut command = command(index, register("a", port));
        command.trace = (index < 5).then(|| index.to_string());
        let command = Command::decode(&command.encode()).unwrap();
        state.apply(index, command, &mut touched);
    }
    assert_eq!(touched.services[&service("a")].index, 5);
    let noted = ["1", "2", "4"].map(|trace| (service("a"), trace.to_owned()));
    assert_eq!(touched.traced, noted, "the third command changes nothing");
    // The last command has the time 1,005 ms. After a restart, old commands are applied again from the log,
    // and must not be traced again.
    let recent = [1_005, 60_000].map(|now_ms| touched.traced_recently(now_ms).count());
    assert_eq!(recent, [3, 0]);
}

#[test]
fn a_service_created_by_its_first_instance_is_removed_with_its_last() {
    let (store, _) = store();
    apply(&store, 1, &[register("a", 1), register("a", 2)]);
    apply(&store, 3, &[Action::Deregister(service("a"), key(1))]);
    assert!(store.service(&service("a")).is_some());
    apply(&store, 4, &[Action::Deregister(service("a"), key(2))]);
    assert!(store.service(&service("a")).is_none());
}

#[test]
fn a_created_service_and_one_with_settings_stay_without_instances() {
    let (store, _) = store();
    let cluster = ClusterName::default_cluster();
    let actions = [
        register("created", 1),
        Action::CreateService(service("created"), ServiceSettings::default()),
        register("set", 1),
        Action::SetCluster(service("set"), cluster, ClusterSettings::default()),
        Action::Deregister(service("created"), key(1)),
        Action::Deregister(service("set"), key(1)),
    ];
    apply(&store, 1, &actions);
    assert!(store.service(&service("created")).unwrap().created);
    assert_eq!(store.service(&service("set")).unwrap().settings.clusters.len(), 1);
}

#[test]
fn a_service_with_instances_can_be_created_once() {
    let (store, _) = store();
    let settings = ServiceSettings {
        protect_threshold: 0.5,
        ..ServiceSettings::default()
    };
    let create = Action::CreateService(service("a"), settings);
    let cluster = Action::SetCluster(
        service("a"),
        ClusterName::parse("c").unwrap(),
        ClusterSettings::default(),
    );
    let done = apply(&store, 1, &[register("a", 1), cluster, create.clone(), create]);
    assert_eq!(outcomes(&done)[2..], [Outcome::Changed, Outcome::ServiceExists]);
    let held = store.service(&service("a")).unwrap();
    assert_eq!((held.instances.len(), held.settings.clusters.len()), (1, 1));
    assert_eq!(held.settings.protect_threshold, 0.5);
}

#[test]
fn a_service_with_instances_is_not_deleted() {
    let (store, _) = store();
    let delete = Action::DeleteService(service("a"));
    let actions = [
        delete.clone(),
        register("a", 1),
        delete.clone(),
        Action::Deregister(service("a"), key(1)),
        Action::CreateService(service("a"), ServiceSettings::default()),
        delete,
    ];
    let done = outcomes(&apply(&store, 1, &actions));
    assert_eq!(
        (done[0], done[2], done[5]),
        (Outcome::ServiceNotFound, Outcome::ServiceNotEmpty, Outcome::Changed)
    );
    assert!(store.service(&service("a")).is_none());
}

#[test]
fn an_edit_changes_only_the_given_fields() {
    let (store, _) = store();
    let pairs = |key: &str| -> Metadata { [(key.to_owned(), "v".to_owned())].into_iter().collect() };
    let edit = InstanceEdit {
        weight: Some(Weight::new(3.0).unwrap()),
        metadata: Some(MetadataEdit::Merge(pairs("k"))),
        ..InstanceEdit::default()
    };
    let edit = |port| Action::Edit(service("a"), key(port), edit.clone());
    let done = outcomes(&apply(&store, 1, &[register("a", 1), edit(1), edit(1), edit(2)]));
    assert_eq!(
        done[1..],
        [Outcome::Changed, Outcome::Unchanged, Outcome::InstanceNotFound]
    );
    let held = store
        .service(&service("a"))
        .unwrap()
        .instances
        .get(&key(1))
        .cloned()
        .unwrap();
    assert_eq!(
        (held.weight.get(), held.metadata.get("k"), held.healthy),
        (3.0, Some("v"), true)
    );
}

#[test]
fn an_operators_edit_survives_a_repeated_registration_and_a_snapshot_and_ends_with_another_one() {
    let (store, _) = store();
    let edit = InstanceEdit {
        enabled: Some(false),
        by: Some(Editor {
            name: "user:anna".into(),
            at_ms: 7,
        }),
        ..InstanceEdit::default()
    };
    let held = |store: &Store| store.service(&service("a")).unwrap().instances.get(&key(1)).cloned();
    let actions = [
        register("a", 1),
        Action::Edit(service("a"), key(1), edit),
        register("a", 1),
    ];
    let done = outcomes(&apply(&store, 1, &actions));
    assert_eq!(done[2], Outcome::Unchanged);
    let disabled = held(&store).unwrap();
    assert!(!disabled.enabled && disabled.edited.as_ref().unwrap().registered.enabled);

    let (restored, _) = super::fixture::store();
    restored.restore(&mut frozen(&store).as_slice(), at(3)).unwrap();
    assert_eq!(held(&restored).unwrap(), disabled);

    let mut other = instance(1);
    other.weight = Weight::new(2.0).unwrap();
    apply(&restored, 4, &[Action::Register(service("a"), other.clone())]);
    assert_eq!(*held(&restored).unwrap(), other);
}

#[test]
fn an_update_keeps_the_clusters_and_creates_a_service_only_on_request() {
    let (store, _) = store();
    let update = |or_create| Action::UpdateService {
        service: service("a"),
        settings: ServiceSettings {
            protect_threshold: 0.25,
            ..ServiceSettings::default()
        },
        or_create,
    };
    let cluster = Action::SetCluster(service("a"), ClusterName::default_cluster(), ClusterSettings::default());
    let done = outcomes(&apply(
        &store,
        1,
        &[update(false), update(true), cluster, update(false)],
    ));
    assert_eq!(
        done,
        [
            Outcome::ServiceNotFound,
            Outcome::Changed,
            Outcome::Changed,
            Outcome::Unchanged
        ]
    );
    assert_eq!(store.service(&service("a")).unwrap().settings.clusters.len(), 1);
}

#[test]
fn a_switch_can_be_set_and_reset() {
    let (store, heard) = store();
    apply(
        &store,
        1,
        &[Action::SetSwitch("pushEnabled".to_owned(), Some("false".to_owned()))],
    );
    assert_eq!(store.switches()["pushEnabled"], "false");
    apply(&store, 2, &[Action::SetSwitch("pushEnabled".to_owned(), None)]);
    assert!(store.switches().is_empty());
    assert!(heard.take().is_empty());
}

#[test]
fn the_sink_gets_one_change_for_each_service_of_a_batch() {
    let (store, heard) = store();
    apply(&store, 1, &[register("a", 1), register("b", 1), register("a", 2)]);
    let told = heard.take();
    assert_eq!(told.len(), 2);
    let (name, trace) = &told[0];
    assert_eq!(*name, service("a"));
    assert_eq!(trace.id, ChangeId::Raft { index: 3 });
    assert_eq!(trace.stamp, Stamp::from_millis(1_003));
    assert_eq!(told[1].1.id, ChangeId::Raft { index: 2 });
}

#[test]
fn an_equal_registration_is_acknowledged_and_notifies_nobody() {
    let (store, heard) = store();
    apply(&store, 1, &[register("a", 1)]);
    heard.take();
    let before = store.service(&service("a"));
    assert_eq!(outcomes(&apply(&store, 2, &[register("a", 1)])), [Outcome::Unchanged]);
    assert!(heard.take().is_empty());
    assert_eq!(store.service(&service("a")), before);
    assert_eq!(store.applied().unwrap().position.index, 2);
}

#[test]
fn a_change_does_not_affect_what_readers_already_have() {
    let (store, _) = store();
    apply(&store, 1, &[register("a", 1)]);
    let held = store.service(&service("a")).unwrap();
    apply(&store, 2, &[register("a", 2)]);
    assert_eq!(held.instances.len(), 1);
    assert_eq!(store.service(&service("a")).unwrap().instances.len(), 2);
}

#[test]
fn a_retried_command_gets_the_first_answer_and_is_not_applied_again() {
    let (store, heard) = store();
    let first = command(7, register("a", 1)).encode();
    let answered = apply_commands(&store, 1, vec![first.clone()]);
    apply(&store, 2, &[Action::Deregister(service("a"), key(1))]);
    heard.take();
    // The retry must not undo what happened after the first copy.
    assert_eq!(apply_commands(&store, 3, vec![first]), answered);
    assert!(store.service(&service("a")).is_none());
    assert!(heard.take().is_empty());
}

#[test]
fn an_unknown_command_stops_the_state_machine_and_changes_nothing() {
    let (store, heard) = store();
    apply(&store, 1, &[register("a", 1)]);
    let before = frozen(&store);
    heard.take();
    let known = command(9, register("b", 1)).encode().to_vec();
    let cut_short = known[..known.len() - 3].to_vec();
    // Field 40, which is reserved for users, instead of an action.
    let accounts = [&command_head()[..], &[0xc2, 0x02, 0x00]].concat();
    // The last value of a field counts, so this is level 99.
    let newer_format = [&known[..], &[4 << 3, 99]].concat();
    let wrong = [
        vec![],
        vec![0xff; 40],
        b"text".to_vec(),
        cut_short,
        accounts,
        newer_format,
    ];
    for bytes in wrong {
        let batch = [(2, known.clone()), (3, bytes)].map(|(index, command)| muster_consensus::Entry {
            index,
            command: Bytes::from(command),
        });
        let error = store.apply(batch.into(), super::fixture::at(3)).unwrap_err();
        assert_eq!(error.kind(), std::io::ErrorKind::Unsupported);
        assert!(
            error.to_string().starts_with("entry 3 of the log is not understood"),
            "{error}"
        );
    }
    assert_eq!(store.applied().unwrap().position.index, 1);
    assert_eq!(frozen(&store), before);
    assert!(heard.take().is_empty());
}

/// A command without an action.
fn command_head() -> Vec<u8> {
    let mut bytes = vec![1 << 3 | 1];
    bytes.extend_from_slice(&1_u64.to_le_bytes());
    bytes.extend_from_slice(&[2 << 3, 9, 4 << 3, 1]);
    bytes
}

#[test]
fn commands_advance_the_clock_of_the_member() {
    let (store, _) = store();
    let mut fast = command(1, register("a", 1));
    fast.stamp = Stamp::from_millis(store.hybrid().now_ms() + 60_000);
    apply_commands(&store, 1, vec![fast.encode()]);
    assert!(store.hybrid().tick() > fast.stamp);
}

#[test]
fn a_command_from_the_future_is_reported_with_the_current_time() {
    let (store, heard) = store();
    let mut future = command(1, register("a", 1));
    future.stamp = Stamp::from_millis(store.hybrid().now_ms() + 10 * 365 * 24 * 3_600_000);
    apply_commands(&store, 1, vec![future.encode()]);
    let (_, trace) = heard.take().remove(0);
    assert!(trace.stamp <= store.hybrid().tick());
}
