//! Random imports of old and new copies of one folder, beside changes in the cluster.

use super::{Rig, draft, key};
use crate::{Effect, Entry, Expect, FolderFile, Import, Intent, Outdated, Policy, RollbackTarget, WriteOptions};
use muster_model::{Consent, ErrorKind, HasKind};
use muster_persistent::ImportRecord;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;
use prost::Message;
use std::collections::HashMap;

const LOGINS: [&str; 2] = ["ann", "bob"];

#[derive(Clone, Copy, Debug)]
enum Op {
    Export(usize),
    Edit(usize),
    /// The copy takes the file and the baseline of the other one.
    Pull(usize),
    Import(usize, &'static str),
    Hotfix(&'static str),
    Rollback(&'static str),
    Delete,
}

/// A copy of the folder, which has the one file `a`.
#[derive(Clone)]
struct Checkout {
    file: String,
    exported: Option<Entry>,
    /// The time of its last commit.
    committed: u64,
}

/// Who has written what the cluster has, by the knowledge of the test.
#[derive(Clone, Copy, PartialEq, Debug)]
enum Writer {
    Import(&'static str),
    Other,
}

async fn import(rig: &Rig, copy: &Checkout, login: &str) -> Effect {
    let options = WriteOptions {
        folder: "5d41".to_owned(),
        committed: copy.committed,
        consents: [Consent::Overrule].into(),
        ..WriteOptions::default()
    };
    let (items, exported) = ([(key("a"), draft(&copy.file))], copy.exported.as_ref());
    let file = FolderFile {
        exported: exported.map(|it| it.revision),
        is_edited: exported.is_none_or(|it| *it.content != copy.file),
    };
    let intent = Intent::Import(Import {
        files: &[file],
        ..Import::of(&items, Policy::Overwrite)
    });
    let store = rig.store.with_options(options).unwrap();
    store
        .apply(&rig.by(login), &intent, &[])
        .await
        .unwrap()
        .steps
        .remove(0)
        .effect
}

async fn check(ops: Vec<Op>) {
    let (rig, a) = (Rig::team("first").await, key("a"));
    let stored = || rig.store.query(&rig.by("ann"), &a).unwrap();
    let first = Checkout {
        file: "first".to_owned(),
        exported: stored(),
        committed: 1,
    };
    let (mut copies, mut writer) = ([first.clone(), first], Writer::Other);
    // The latest commit that each login has imported.
    let mut latest = HashMap::new();
    for (turn, op) in ops.into_iter().enumerate() {
        let (before, new) = (stored(), format!("content {turn}"));
        match op {
            Op::Export(copy) => {
                if let Some(entry) = before.clone() {
                    (copies[copy].file, copies[copy].exported) = (entry.content.to_string(), Some(entry));
                }
            }
            Op::Edit(copy) => (copies[copy].file, copies[copy].committed) = (new, turn as u64 + 2),
            Op::Pull(copy) => copies[copy] = copies[1 - copy].clone(),
            Op::Hotfix(login) => drop(rig.store.publish(&rig.by(login), &a, &draft(&new), Expect::Any).await),
            Op::Rollback(login) => {
                let target = RollbackTarget::LastChangeWithoutDeletion;
                let _ = rig.store.rollback(&rig.by(login), &a, target, Expect::Any, None).await;
            }
            Op::Delete => rig.store.remove(&rig.by("ann"), &a).await.unwrap(),
            Op::Import(copy, login) => {
                let copy = &copies[copy];
                let is_own = writer == Writer::Import(login);
                let latest = latest.entry(login).or_insert(0);
                let is_old = copy.committed < *latest;
                let may_replace = before.is_some() && !is_old && (before == copy.exported || is_own);
                let is_equal = before.as_ref().is_some_and(|it| *it.content == copy.file);
                let is_exported = copy.exported.as_ref().is_some_and(|it| *it.content == copy.file);
                let effect = import(&rig, copy, login).await;
                if effect != Effect::Conflict {
                    *latest = copy.committed.max(*latest);
                }
                match effect {
                    Effect::Unchanged => assert!(is_equal),
                    Effect::Update => assert!(may_replace && rig.content("a").as_ref() == Some(&copy.file)),
                    Effect::Conflict => assert!(!may_replace && !is_exported && stored() == before),
                    Effect::Outdated(_) => assert!(!may_replace && stored() == before),
                    other => panic!("{other:?}"),
                }
            }
        }
        if stored() != before {
            writer = match op {
                Op::Import(_, login) => Writer::Import(login),
                _ => Writer::Other,
            };
        }
    }
}

fn op() -> impl Strategy<Value = Op> {
    let (copy, login) = (|| 0..2_usize, || select(&LOGINS[..]));
    prop_oneof![
        2 => copy().prop_map(Op::Export),
        4 => copy().prop_map(Op::Edit),
        1 => copy().prop_map(Op::Pull),
        6 => (copy(), login()).prop_map(|(copy, login)| Op::Import(copy, login)),
        1 => login().prop_map(Op::Hotfix),
        1 => login().prop_map(Op::Rollback),
        1 => Just(Op::Delete),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn an_import_replaces_exactly_the_exported_version_and_what_its_login_has_imported_from_no_later_commit(ops in vec(op(), 1..25)) {
        tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(check(ops));
    }
}

#[tokio::test]
async fn a_pipeline_goes_on_after_an_import_with_a_longer_mark() {
    let rig = Rig::team("first").await;
    let copy = Checkout {
        file: "third".to_owned(),
        exported: rig.store.query(&rig.by("ann"), &key("a")).unwrap(),
        committed: 0,
    };
    let options = WriteOptions {
        note: "[commit 18bfb90c41d2@1798914693] [folder 5d41-2a76b971]".to_owned(),
        ..WriteOptions::default()
    };
    let earlier = rig.store.with_options(options).unwrap();
    earlier
        .publish(&rig.by("ann"), &key("a"), &draft("second"), Expect::Any)
        .await
        .unwrap();
    assert_eq!(import(&rig, &copy, "bob").await, Effect::Conflict);
    assert_eq!(import(&rig, &copy, "ann").await, Effect::Update);
}

#[tokio::test]
async fn an_earlier_content_comes_back_only_from_a_later_commit() {
    for (times, effect) in [
        ([10, 20, 10], Effect::Outdated(Outdated::OlderCommit)),
        ([0, 0, 0], Effect::Outdated(Outdated::EarlierContent)),
        ([10, 20, 0], Effect::Outdated(Outdated::UnknownCommit)),
        ([10, 20, 30], Effect::Update),
    ] {
        let rig = Rig::team("first").await;
        let exported = rig.store.query(&rig.by("ci"), &key("a")).unwrap();
        let mut effects = Vec::new();
        for (file, committed) in ["one", "two", "one"].into_iter().zip(times) {
            let (file, exported) = (file.to_owned(), exported.clone());
            effects.push(
                import(
                    &rig,
                    &Checkout {
                        file,
                        exported,
                        committed,
                    },
                    "ci",
                )
                .await,
            );
        }
        assert_eq!(effects, [Effect::Update, Effect::Update, effect], "{times:?}");
    }
}

/// Runs the job of a commit without any consent. `exported` is the version in its baseline.
async fn job(rig: &Rig, committed: u64, exported: &Entry, content: &str) -> Result<Effect, ErrorKind> {
    let items = [(key("a"), draft(content))];
    let files = [FolderFile {
        exported: Some(exported.revision),
        is_edited: *exported.content != *content,
    }];
    let intent = Intent::Import(Import {
        files: &files,
        ..Import::of(&items, Policy::Overwrite)
    });
    let mut options = WriteOptions {
        folder: "5d41".to_owned(),
        committed,
        ..WriteOptions::default()
    };
    let plan = rig
        .store
        .with_options(options.clone())
        .unwrap()
        .plan(&rig.by("ci"), &intent)
        .await;
    if !matches!(plan.unwrap().steps[0].effect, Effect::Outdated(_)) {
        options.exported = exported.revision;
    }
    let done = rig
        .store
        .with_options(options)
        .unwrap()
        .apply(&rig.by("ci"), &intent, &[])
        .await;
    done.map(|mut plan| plan.steps.remove(0).effect).map_err(|it| it.kind())
}

#[tokio::test]
async fn a_late_job_publishes_nothing_although_the_job_of_its_revert_has_changed_nothing() {
    let rig = Rig::team("good").await;
    let exported = rig.main_of("a");
    assert_eq!(job(&rig, 20, &exported, "good").await, Ok(Effect::Unchanged));
    assert_eq!(
        job(&rig, 10, &exported, "bad").await,
        Ok(Effect::Outdated(Outdated::OlderCommit))
    );
    assert_eq!(job(&rig, 30, &exported, "next").await, Ok(Effect::Update));
}

#[tokio::test]
async fn a_commit_from_the_future_stops_the_old_jobs_and_no_later_one() {
    let rig = Rig::team("first").await;
    let exported = rig.main_of("a");
    for (committed, effect) in [
        (u64::MAX, Effect::Update),
        (10, Effect::Outdated(Outdated::OlderCommit)),
        (u64::MAX / 2, Effect::Update),
    ] {
        assert_eq!(
            job(&rig, committed, &exported, &committed.to_string()).await,
            Ok(effect)
        );
    }
}

#[tokio::test]
async fn a_folder_removes_a_hotfix_only_after_it_was_imported_with_it() {
    let rig = Rig::team("a=0\nb=0").await;
    let first = rig.main_of("a");
    assert_eq!(job(&rig, 1, &first, "a=1\nb=0").await, Ok(Effect::Update));
    rig.set_as("bob", "a", "a=2\nb=0").await.unwrap();
    let second = rig.main_of("a");
    assert_eq!(job(&rig, 2, &first, "a=1\nb=1").await, Ok(Effect::Conflict));
    assert_eq!(job(&rig, 3, &second, "a=1\nb=1").await, Err(ErrorKind::OverrulesOthers));
    assert_eq!(job(&rig, 4, &second, "a=2\nb=0").await, Ok(Effect::Unchanged));
    assert_eq!(job(&rig, 5, &second, "a=1\nb=1").await, Ok(Effect::Update));
}

#[tokio::test]
async fn anybody_rolls_the_first_deployment_back_without_a_number() {
    let rig = Rig::team("good").await;
    job(&rig, 1, &rig.main_of("a"), "bad").await.unwrap();
    let (cat, target) = (rig.by("cat"), RollbackTarget::LastChange);
    rig.store
        .rollback(&cat, &key("a"), target, Expect::Any, None)
        .await
        .unwrap();
    assert_eq!(rig.content("a").unwrap(), "good");
}

#[tokio::test]
async fn the_first_import_of_a_folder_removes_no_hotfix() {
    let rig = Rig::team("a=0").await;
    rig.set_as("bob", "a", "a=1").await.unwrap();
    assert_eq!(
        job(&rig, 1, &rig.main_of("a"), "a=0").await,
        Err(ErrorKind::OverrulesOthers)
    );
}

#[tokio::test]
async fn an_export_that_overtakes_the_job_of_a_revert_does_not_bring_the_bad_content_back() {
    let rig = Rig::team("good").await;
    let first = rig.main_of("a");
    assert_eq!(job(&rig, 1, &first, "bad").await, Ok(Effect::Update));
    let second = rig.main_of("a");
    assert_eq!(job(&rig, 2, &first, "good").await, Ok(Effect::Update));
    for committed in [3, 4] {
        let effect = job(&rig, committed, &second, "bad").await;
        assert_eq!(effect, Ok(Effect::Outdated(Outdated::ExportedEarly)));
    }
}

#[test]
fn the_stored_record_of_an_import_can_be_read() {
    let record = ImportRecord::decode(&[8, 20, 16, 7][..]).unwrap();
    assert_eq!((record.committed, record.exported), (20, 7));
}

#[tokio::test]
async fn a_configuration_that_was_deleted_after_the_export_comes_back_only_with_a_policy() {
    let (rig, a) = (Rig::team("first").await, key("a"));
    let ann = rig.by("ann");
    let files = [FolderFile {
        exported: rig.store.query(&ann, &a).unwrap().map(|it| it.revision),
        is_edited: false,
    }];
    rig.store.remove(&ann, &a).await.unwrap();
    let items = [(a, draft("first"))];
    for (policy, content) in [
        (Policy::Abort, None),
        (Policy::Overwrite, None),
        (Policy::Skip, Some("first")),
    ] {
        let intent = Intent::Import(Import {
            files: &files,
            ..Import::of(&items, policy)
        });
        rig.store.apply(&ann, &intent, &[]).await.unwrap();
        assert_eq!(rig.content("a").as_deref(), content, "{policy:?}");
    }
}
