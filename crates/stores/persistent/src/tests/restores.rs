//! Restores into a cluster that has data, or gets it meanwhile.

use super::fixture::{command, instance, service};
use super::writes::{group, in_seconds, restore};
use crate::command::{Action, Command};
use crate::proto::{ConfigCopy, KeyValueRecord};
use crate::{ConfigChange, ConfigPut, ConfigWrite, Persistent, RestorePolicy, Transaction, Write, WriteError};
use muster_model::{ClusterName, ClusterSettings, Instance, ServiceSettings};

fn put(key: &str, value: &str) -> Action {
    let (key, value) = (key.to_owned(), Some(value.to_owned().into()));
    Action::Transact(Transaction {
        conditions: Vec::new(),
        writes: vec![Write { key, value }],
    })
}

fn publish(content: &str) -> Action {
    let put = ConfigPut {
        content: content.to_owned().into(),
        md5: content.len().to_string(),
        ..ConfigPut::default()
    };
    let change = ConfigChange {
        name: "n/g/a".to_owned(),
        put: Some(put),
        ..ConfigChange::default()
    };
    Action::Configure(ConfigWrite {
        changes: vec![change],
        history_bytes_max: 1 << 30,
        ..ConfigWrite::default()
    })
}

/// A write for each kind of data, with its name in a refusal.
fn each_kind(value: u8) -> [(Action, &'static str); 7] {
    let text = value.to_string();
    let metadata = || [("k".to_owned(), text.clone())].into_iter().collect();
    let settings = ServiceSettings {
        metadata: metadata(),
        ..ServiceSettings::default()
    };
    let cluster = ClusterSettings {
        metadata: metadata(),
        ..ClusterSettings::default()
    };
    let instance = Instance {
        metadata: metadata(),
        ..instance(1)
    };
    [
        (publish(&text), "1 configuration (n/g/a)"),
        (put("namespace/dev", &text), "1 namespace (dev)"),
        (put("auth/user/ann", &text), "1 user (ann)"),
        (
            Action::SetSwitch("check".to_owned(), Some(text.clone())),
            "1 switch (check)",
        ),
        (Action::CreateService(service("a"), settings), "1 service ("),
        (
            Action::SetCluster(service("a"), ClusterName::default_cluster(), cluster),
            "1 service (",
        ),
        (Action::Register(service("a"), instance), "1 instance ("),
    ]
}

async fn write(into: &Persistent, actions: impl IntoIterator<Item = Action>) {
    for action in actions {
        into.write(action, in_seconds(5)).await.unwrap();
    }
}

async fn saved_after(actions: impl IntoIterator<Item = Action>) -> crate::SavedState {
    let (_dir, persistent, _group) = group([]);
    write(&persistent, actions).await;
    persistent.saved()
}

#[tokio::test]
async fn a_restore_that_would_replace_any_kind_of_data_names_it_and_writes_nothing() {
    let saved = saved_after(each_kind(1).map(|(action, _)| action)).await;
    for (action, name) in each_kind(2) {
        let (_dir, cluster, group) = group([]);
        write(&cluster, [put("auth/role/other", "1"), action]).await;
        let error = restore(&cluster, &saved, RestorePolicy::Refuse).await.unwrap_err();
        assert!(error.to_string().contains(&format!("would replace {name}")), "{error}");
        assert_eq!(group.applied_index(), 2);
        restore(&cluster, &saved, RestorePolicy::Overwrite).await.unwrap();
        assert_eq!(saved.differences(&cluster.saved()), []);
    }
}

#[tokio::test]
async fn a_write_between_the_check_and_the_restore_is_not_replaced() {
    for policy in [RestorePolicy::Refuse, RestorePolicy::Skip] {
        for ((old, _), (new, name)) in each_kind(1).into_iter().zip(each_kind(2)) {
            let (saved, expected) = (saved_after([old]).await, saved_after([new.clone()]).await);
            let (_dir, cluster, group) = group([]);
            // A restore proposes the settings of a service and those of its cluster together.
            let proposals = if matches!(new, Action::SetCluster(..)) { 2 } else { 1 };
            // The first proposal records that the restore has begun.
            group.delay_proposals([0].into_iter().chain(vec![2; proposals]));
            let racing = write(&cluster, [put("auth/role/other", "1"), new]);
            let (restored, ()) = tokio::join!(biased; restore(&cluster, &saved, policy), racing);
            assert_eq!(expected.differences(&cluster.saved()), [], "{name}");
            match restored {
                Ok(()) => assert_eq!(policy, RestorePolicy::Skip, "{name}"),
                Err(error) => assert!(
                    policy == RestorePolicy::Refuse && error.to_string().contains(name),
                    "{error}"
                ),
            }
        }
    }
}

#[tokio::test]
async fn a_removed_user_does_not_come_back_unasked() {
    let saved = saved_after([put("auth/user/ann", "1"), put("auth/user/bob", "1")]).await;
    let (_dir, cluster, _group) = group([]);
    write(&cluster, [put("auth/user/ann", "1"), put("namespace/dev", "1")]).await;
    let error = restore(&cluster, &saved, RestorePolicy::Refuse).await.unwrap_err();
    assert!(error.to_string().ends_with("would bring back 1 user (bob)"), "{error}");
}

#[tokio::test]
async fn a_history_of_several_commands_is_copied_whole_while_somebody_publishes() {
    let content = |number: usize| "x".repeat(600_000 + number);
    let saved = saved_after((1..=6).map(|number| publish(&content(number)))).await;
    let (_dir, cluster, group) = group([]);
    group.delay_proposals([0, 0, 2]);
    let racing = write(&cluster, [publish(&content(7))]);
    let (restored, ()) = tokio::join!(biased; restore(&cluster, &saved, RestorePolicy::Skip), racing);
    restored.unwrap();
    let table = cluster.table();
    let all = table.config_history("n/g/a").into_iter().chain(table.config("n/g/a"));
    let all: Vec<_> = all
        .map(|it| (it.record.version, it.record.content.len() as u64 - 600_000))
        .collect();
    assert_eq!(all, Vec::from_iter((1..=7).zip(1..=7)));
}

#[tokio::test]
async fn a_number_outlasts_the_history_only_from_level_4_on() -> Result<(), WriteError> {
    let (_dir, cluster, _group) = group([]);
    let Action::Configure(mut removal) = publish("") else {
        unreachable!()
    };
    (removal.changes[0].put, removal.history_bytes_max) = (None, 0);
    for (level, next) in [("3", 1), ("4", 3)] {
        let revision = cluster.value(crate::level::KEY).map(|held| held.revision);
        let raise = crate::Transaction::put_if(crate::level::KEY.to_owned(), revision, level.into());
        cluster.transact(raise, in_seconds(5)).await?;
        write(
            &cluster,
            [publish("a"), Action::Configure(removal.clone()), publish("a")],
        )
        .await;
        assert_eq!(cluster.table().config("n/g/a").unwrap().record.version, next);
    }
    Ok(())
}

#[test]
fn the_stored_commands_of_a_restore_are_read() {
    let copy = ConfigCopy {
        records: vec![KeyValueRecord {
            key: "k".to_owned(),
            value: "v".into(),
            revision: 0,
        }],
        last_numbers: [("n".to_owned(), 7)].into(),
        history_bytes_max: 9,
    };
    let keep = Action::KeepExisting(Box::new(Action::SetSwitch("s".to_owned(), None)));
    let frozen = include_str!("../../fixtures/commands-v4.hex").lines();
    assert_eq!(frozen.clone().count(), 2);
    for (line, action) in frozen.zip([Action::CopyConfigs(copy), keep]) {
        let command = command(1, action);
        assert_eq!(Command::decode(&hex::decode(line).unwrap()).unwrap(), command);
        assert_eq!(Command::decode(&command.encode()).unwrap(), command);
    }
}

#[tokio::test]
async fn an_interrupted_restore_is_recorded_until_it_is_repeated_or_dismissed() {
    let saved = saved_after(each_kind(1).map(|(action, _)| action)).await;
    let mut interrupted = 0;
    for polls in 0.. {
        let (_dir, into, log) = group([]);
        log.delay_proposals([1; 100]);
        let mut restoring = Box::pin(restore(&into, &saved, RestorePolicy::Overwrite));
        for _ in 0..polls {
            if futures_util::FutureExt::now_or_never(&mut restoring).is_some() {
                assert!(into.table().unfinished_restores().is_empty() && interrupted > 3);
                return;
            }
            tokio::task::yield_now().await;
        }
        drop(restoring);
        let lacking = saved.differences(&into.saved()).len();
        let is_partial = lacking > 0 && !into.saved().summary().records.is_empty();
        if is_partial {
            assert_eq!(into.table().unfinished_restores().len(), 1, "after {polls} polls");
            assert!(
                !into.saved().summary().records.contains_key("cluster"),
                "a backup has the record"
            );
            interrupted += 1;
            match interrupted % 2 {
                0 => assert_eq!(into.dismiss_restores(in_seconds(5)).await.unwrap().len(), 1),
                _ => restore(&into, &saved, RestorePolicy::Overwrite).await.unwrap(),
            }
            assert!(into.table().unfinished_restores().is_empty());
        }
    }
}
