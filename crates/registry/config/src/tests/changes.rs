//! Following the writes of configurations.

use super::Rig;
use crate::{Changes, Limits};

/// Returns the next `count` writes, as `id version`.
async fn next(changes: &mut Changes, count: usize) -> Vec<String> {
    let mut found = Vec::new();
    while found.len() < count {
        let batch = changes.next().await.into_iter();
        found.extend(batch.map(|(key, version)| format!("{} {}", key.id, version.entry.version)));
    }
    found
}

#[tokio::test]
async fn a_follower_gets_each_write_once_also_if_it_is_replaced_before_it_looks() {
    let rig = Rig::start(Limits::default());
    let mut changes = rig.store.watch_changes("public/".to_owned(), None);
    for content in ["1", "2", "2", "3"] {
        rig.publish("a", content, None).await.unwrap();
    }
    rig.remove("a").await.unwrap();
    assert_eq!(next(&mut changes, 4).await, ["a 1", "a 2", "a 3", "a 4"]);
    rig.publish("b", "1", None).await.unwrap();
    assert_eq!(next(&mut changes, 1).await, ["b 1"]);
}

#[tokio::test]
async fn a_follower_begins_with_the_history_since_a_time_within_its_prefix() {
    let rig = Rig::start(Limits::default());
    for id in ["a", "b1", "b2", "c"] {
        rig.publish(id, "1", None).await.unwrap();
    }
    rig.remove("b1").await.unwrap();
    let prefix = super::key("b").to_string();
    let mut changes = rig.store.watch_changes(prefix.clone(), Some(1));
    assert_eq!(next(&mut changes, 3).await, ["b1 1", "b1 2", "b2 1"]);
    // As if the clock of the writer were behind.
    let mut later = rig.store.watch_changes(prefix, Some(u64::MAX));
    for id in ["c", "b2"] {
        rig.publish(id, "2", None).await.unwrap();
    }
    assert_eq!(next(&mut changes, 1).await, ["b2 2"]);
    assert_eq!(next(&mut later, 1).await, ["b2 2"]);
}

#[tokio::test]
async fn a_follower_that_has_missed_notices_finds_the_writes_in_the_history() {
    let rig = Rig::start(Limits::default());
    let mut changes = rig.store.watch_changes(String::new(), None);
    let mut written: Vec<_> = (0..1_500).map(|number| format!("c{number:04}")).collect();
    for id in &mut written {
        rig.publish(id, "1", None).await.unwrap();
        id.push_str(" 1");
    }
    assert_eq!(next(&mut changes, written.len()).await, written);
    rig.publish("last", "1", None).await.unwrap();
    assert_eq!(next(&mut changes, 1).await, ["last 1"]);
}

#[tokio::test]
async fn the_latest_writes_are_selected_before_they_are_cut() {
    let rig = Rig::start(Limits::default());
    for (content, id) in ["old", "a", "b", "a", "c", "c", "b", "a"].into_iter().enumerate() {
        rig.publish(id, &content.to_string(), None).await.unwrap();
    }
    let (context, namespace) = (rig.bed.context(), super::key("a").namespace);
    let times = |count, id: &str| {
        let writes = rig
            .store
            .latest_writes(&context, &namespace, count, |key, _| key.id.as_str().contains(id));
        Vec::from_iter(writes.iter().map(|(_, version)| version.entry.modified_ms))
    };
    let all = times(100, "");
    assert!(all.len() == 8 && all.iter().rev().is_sorted(), "{all:?}");
    for count in 0..all.len() {
        assert_eq!(times(count, ""), all[..count]);
    }
    assert_eq!(times(1, "old"), all[7..]);
    assert_eq!(times(2, "c").len(), 2);
}
