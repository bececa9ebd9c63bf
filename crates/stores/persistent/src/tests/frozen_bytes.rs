//! Stored formats that every later version must be able to read.

use super::fixture::{apply, at, frozen, hybrid, instance, key, service, store};
use crate::command::{Action, Command};
use crate::key_values::Transaction;
use crate::snapshot;
use crate::store::Store;
use bytes::Bytes;
use muster_consensus::StateMachine;
use muster_model::{
    ClusterName, ClusterSettings, HealthChecker, InstanceEdit, Metadata, MetadataEdit, Selector, ServiceKey,
    ServiceSettings, Weight,
};

const SNAPSHOT_V1: &[u8] = include_bytes!("../../fixtures/snapshot-v1.bin");
const COMMANDS_V1: &str = include_str!("../../fixtures/commands-v1.hex");

fn pairs(pairs: &[(&str, &str)]) -> Metadata {
    pairs.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect()
}

/// One action of each kind of version 1.
fn actions() -> Vec<Action> {
    let named = ServiceKey::parse("dev", "g:1", "providers:é.B:1.0:").unwrap();
    let mut full = instance(2);
    full.cluster = ClusterName::parse("C-1").unwrap();
    full.weight = Weight::new(0.5).unwrap();
    full.enabled = false;
    full.healthy = false;
    full.metadata = pairs(&[("a", "1"), ("b", "")]);
    let cluster = |checker| ClusterSettings {
        checker,
        check_port: 8080,
        use_instance_port: false,
        metadata: pairs(&[("m", "n")]),
    };
    let http = cluster(HealthChecker::Http {
        path: "/health".to_owned(),
        headers: "a:b|c:d".to_owned(),
        expected_code: 204,
    });
    let edit = InstanceEdit {
        weight: Some(Weight::new(7.0).unwrap()),
        enabled: Some(true),
        healthy: Some(true),
        metadata: Some(MetadataEdit::RemoveKeys(pairs(&[("b", "")]))),
        ..InstanceEdit::default()
    };
    vec![
        Action::Register(service("a"), instance(1)),
        Action::Register(named.clone(), full),
        Action::Edit(named.clone(), key(2), edit),
        Action::CreateService(
            service("created"),
            ServiceSettings {
                protect_threshold: 0.5,
                metadata: pairs(&[("k", "v")]),
                clusters: [(ClusterName::default_cluster(), cluster(HealthChecker::None))].into(),
                selector: Selector::None,
            },
        ),
        Action::SetCluster(named.clone(), ClusterName::parse("C-1").unwrap(), http),
        Action::UpdateService {
            service: named,
            settings: ServiceSettings {
                protect_threshold: 0.75,
                metadata: pairs(&[("x", "y")]),
                ..ServiceSettings::default()
            },
            or_create: true,
        },
        Action::SetSwitch("pushEnabled".to_owned(), Some("false".to_owned())),
        Action::SetSwitch("gone".to_owned(), None),
        Action::Register(service("b"), instance(1)),
        Action::Deregister(service("b"), key(1)),
        Action::DeleteService(service("c")),
    ]
}

/// Actions that were added to version 1 later. The snapshot does not contain them.
fn later_actions() -> Vec<Action> {
    let selector = Selector::Label {
        expression: "CONSUMER.label.a = PROVIDER.label.a".to_owned(),
    };
    vec![
        Action::UpdateService {
            service: service("a"),
            settings: ServiceSettings {
                selector,
                ..ServiceSettings::default()
            },
            or_create: false,
        },
        Action::Transact(Transaction::put_if(
            "a/1".to_owned(),
            Some(7),
            Bytes::from_static(b"value"),
        )),
        Action::Transact(Transaction::delete_if("a/1".to_owned(), 8)),
    ]
}

fn store_v1() -> Store {
    let (store, _) = store();
    apply(&store, 1, &actions());
    store
}

/// Run by hand, once per version: `cargo test -p muster-persistent -- --ignored write_fixtures`.
#[test]
#[ignore = "manual: writes the fixtures of a new version"]
fn write_fixtures() {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures");
    std::fs::write(format!("{folder}/snapshot-v1.bin"), frozen(&store_v1())).unwrap();
    let commands: Vec<_> = (1..)
        .zip([actions(), later_actions()].concat())
        .map(|(n, action)| hex::encode(super::fixture::command(n, action).encode()))
        .collect();
    std::fs::write(format!("{folder}/commands-v1.hex"), commands.join("\n") + "\n").unwrap();
}

#[test]
fn a_snapshot_of_version_1_is_read() {
    let (restored, heard) = store();
    restored.restore(&mut &SNAPSHOT_V1[..], at(11)).unwrap();
    assert_eq!(frozen(&restored), frozen(&store_v1()));
    assert_eq!(restored.applied(), Some(at(11)));
    assert_eq!(heard.take().len(), 3);
    assert_eq!(restored.switches().len(), 1);
}

#[test]
fn the_encoding_of_a_version_1_snapshot_has_not_changed() {
    assert_eq!(frozen(&store_v1()), SNAPSHOT_V1);
}

#[test]
fn the_encoding_of_version_1_commands_has_not_changed() {
    let stored: Vec<_> = COMMANDS_V1.lines().collect();
    let actions = [actions(), later_actions()].concat();
    assert_eq!(stored.len(), actions.len());
    for (line, (n, action)) in stored.into_iter().zip((1..).zip(actions)) {
        let command = super::fixture::command(n, action);
        assert_eq!(Command::decode(&hex::decode(line).unwrap()).unwrap(), command);
        assert_eq!(hex::encode(command.encode()), line);
    }
}

#[test]
fn a_snapshot_that_is_cut_or_flipped_anywhere_is_refused_and_changes_nothing() {
    let (store, heard) = store();
    apply(&store, 1, &[Action::Register(service("here"), instance(1))]);
    heard.take();
    let before = frozen(&store);
    for at_byte in 0..SNAPSHOT_V1.len() {
        let mut flipped = SNAPSHOT_V1.to_vec();
        flipped[at_byte] ^= 0x20;
        let cut = &SNAPSHOT_V1[..at_byte];
        for wrong in [&flipped[..], cut] {
            assert!(store.restore(&mut &wrong[..], at(50)).is_err(), "byte {at_byte}");
        }
    }
    assert_eq!(frozen(&store), before);
    assert_eq!(store.applied(), Some(at(1)));
    assert!(heard.take().is_empty());
}

#[test]
fn a_snapshot_of_a_later_version_is_refused_by_name() {
    let mut later = SNAPSHOT_V1.to_vec();
    later[8] = 2;
    let error = snapshot::read(&mut &later[..]).unwrap_err();
    assert_eq!(error.to_string(), "snapshot version 2, this node knows 1");
}

#[test]
fn after_a_restore_the_clock_is_not_behind_the_state() {
    let clock = hybrid();
    let ahead = muster_model::Stamp::from_millis(clock.now_ms() + 60_000);
    let mut fast = super::fixture::command(1, Action::Register(service("a"), instance(1)));
    fast.stamp = ahead;
    let (first, _) = store();
    super::fixture::apply_commands(&first, 1, vec![fast.encode()]);
    let (second, _) = store();
    second.restore(&mut frozen(&first).as_slice(), at(1)).unwrap();
    assert!(second.hybrid().tick() > ahead);
}

/// The state hash covers the bytes of the record, so they must not change either.
#[test]
fn a_level_3_command_for_a_configuration_stores_the_same_bytes_in_every_program() {
    let command = b"\x09\x01\0\0\0\0\0\0\0\x10\x01\x20\x03\x9a\x01\x16\x0a\x0f\x0a\x05n/g/a\x1a\x06\x0a\x01x\x12\x01m\x12\x01u\x20\x05";
    let (store, _) = store();
    super::fixture::apply_commands(&store, 1, vec![Bytes::from_static(command)]);
    let record = b"\x0a\x01x\x12\x01m\x1a\x04text\x38\x05\x40\x05\x6a\x01u\x7a\x01u\x88\x01\x01";
    assert_eq!(store.key_values().get("config/n/g/a").unwrap().value, record[..]);
}
