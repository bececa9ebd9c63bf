//! Operators and a connected client change the fields of one instance in a random order. All members must list what G12 says.

use super::cluster::*;
use super::edit_races::edit;
use crate::Ending;
use muster_model::{ConnectionId, Instance, InstanceEdit, Metadata, MetadataEdit, Weight};
use muster_transport::memory::Network;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use std::collections::BTreeMap;

const NODES: usize = 3;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Field {
    Enabled,
    Weight,
    Key(&'static str),
}

const FIELDS: [Field; 4] = [
    Field::Enabled,
    Field::Weight,
    Field::Key("revision"),
    Field::Key("lane"),
];

/// The value 0 stands for disabled, and for an absent key.
type Values = BTreeMap<Field, u8>;

#[derive(Clone, Copy, Debug)]
enum Act {
    /// An operator sets a field at a node.
    Edit(usize, Field, u8),
    /// The process drains itself at a node.
    Drain(usize),
    /// The client registers over its connection, with this value in one field.
    Register(Field, u8),
    /// The same over a new connection to a node. With the old value it is a reconnect, and otherwise a restart.
    Connect(usize, Field, u8),
    /// The client deregisters, and registers again over its connection.
    Return,
}

fn act() -> impl Strategy<Value = Act> {
    let value = (prop::sample::select(&FIELDS[..]), 0..3u8);
    let value = value.prop_map(|(field, value)| (field, if field == Field::Enabled { value.min(1) } else { value }));
    prop_oneof![
        5 => (0..NODES, value.clone()).prop_map(|(node, (field, value))| Act::Edit(node, field, value)),
        1 => (0..NODES).prop_map(Act::Drain),
        6 => value.clone().prop_map(|(field, value)| Act::Register(field, value)),
        2 => (0..NODES, value).prop_map(|(node, (field, value))| Act::Connect(node, field, value)),
        1 => Just(Act::Return),
    ]
}

fn setting(field: Field, value: u8) -> InstanceEdit {
    let mut edit = InstanceEdit::default();
    match field {
        Field::Enabled => edit.enabled = Some(value > 0),
        Field::Weight => edit.weight = Some(Weight::new(value.into()).unwrap()),
        Field::Key(key) => {
            let pair = Metadata::from_iter([(key.to_owned(), value.to_string())]);
            edit.metadata = Some(match value {
                0 => MetadataEdit::RemoveKeys(pair),
                _ => MetadataEdit::Merge(pair),
            });
        }
    }
    edit
}

fn instance_with(values: &Values) -> Instance {
    let set = |known: Instance, (field, value): (&Field, &u8)| setting(*field, *value).apply(&known);
    values.iter().fold(instance(1), set)
}

/// G12 in its plainest form.
struct Model {
    client: Values,
    listed: Values,
    /// The process has disabled the instance until its restart.
    is_drained: bool,
}

impl Model {
    fn play(&mut self, act: Act) {
        match act {
            Act::Edit(_, field, value) => {
                self.listed.insert(field, value);
                self.is_drained &= field != Field::Enabled;
            }
            Act::Drain(_) => self.is_drained |= self.listed.insert(Field::Enabled, 0) == Some(1),
            Act::Register(field, value) if self.client[&field] == value => {}
            Act::Register(field, value) => {
                self.client.insert(field, value);
                self.listed.insert(field, value);
                self.is_drained &= field != Field::Enabled;
            }
            Act::Connect(_, field, value) if self.client[&field] == value => {
                if std::mem::take(&mut self.is_drained) {
                    self.listed.insert(Field::Enabled, 1);
                }
            }
            Act::Connect(_, field, value) => {
                self.client.insert(field, value);
                self.play(Act::Return);
            }
            Act::Return => (self.listed, self.is_drained) = (self.client.clone(), false),
        }
    }

    fn expected(&self) -> Instance {
        let instance = instance_with(&self.listed);
        match self.is_drained {
            true => InstanceEdit::disable_until_restart().apply(&instance),
            false => instance,
        }
    }
}

async fn run(acts: Vec<Act>) {
    let (nodes, s) = (ready_cluster(&Network::new(), NODES as u64).await, service("a"));
    let client: Values = FIELDS.into_iter().map(|field| (field, 1)).collect();
    let mut model = Model {
        listed: client.clone(),
        client,
        is_drained: false,
    };
    let (mut home, mut connection) = (&nodes[0], ConnectionId(1));
    let listed = |node: &TestNode| node.store.instance(&s, &key(1)).unwrap();
    let edit_at = |node: &TestNode, change: InstanceEdit| {
        let known = listed(node);
        let change = change.fitted_to(&known);
        let after = change.apply(&known);
        if (after.enabled, after.weight, &after.metadata) != (known.enabled, known.weight, &known.metadata) {
            edit(node, change);
        }
    };
    for act in [Act::Return].into_iter().chain(acts) {
        model.play(act);
        match act {
            Act::Edit(node, field, value) => edit_at(&nodes[node], setting(field, value)),
            Act::Drain(node) => edit_at(&nodes[node], InstanceEdit::disable_until_restart()),
            Act::Register(..) => {}
            Act::Connect(node, ..) => {
                home.store.end(connection, Ending::Closed);
                millis(50).await;
                (home, connection) = (&nodes[node], ConnectionId(connection.0 + 1));
            }
            Act::Return => drop(home.store.withdraw(connection, &s, &key(1))),
        }
        if !matches!(act, Act::Edit(..) | Act::Drain(_)) {
            let registered = vec![instance_with(&model.client)];
            home.store.publish(connection, &s, registered).unwrap();
        }
        millis(50).await;
        for node in &nodes {
            let shown = Instance {
                edited: None,
                ..Instance::clone(&listed(node))
            };
            assert_eq!(shown, model.expected(), "at member {} after {act:?}", node.id);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, rng_seed: RngSeed::Fixed(12), ..ProptestConfig::default() })]
    #[test]
    fn while_a_connection_lasts_an_edit_ends_only_for_a_field_that_its_client_changes(
        acts in prop::collection::vec(act(), 1..40),
    ) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
        runtime.unwrap().block_on(run(acts));
    }
}
