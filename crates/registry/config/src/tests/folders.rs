//! Random imports of old and new copies of one folder, beside changes in the cluster.

use super::{Rig, draft, key};
use crate::{Effect, Entry, Expect, FolderFile, Import, Intent, Outdated, Policy, RollbackTarget, WriteOptions};
use muster_model::Consent;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;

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
    /// With the time of the commit.
    Import(&'static str, u64),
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
                let is_own =
                    matches!(writer, Writer::Import(by, committed) if by == login && committed <= copy.committed);
                let is_old = matches!(writer, Writer::Import(by, _) if by == login) && !is_own;
                let may_replace = before.is_some() && !is_old && (before == copy.exported || is_own);
                let is_equal = before.as_ref().is_some_and(|it| *it.content == copy.file);
                let is_exported = copy.exported.as_ref().is_some_and(|it| *it.content == copy.file);
                match import(&rig, copy, login).await {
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
                Op::Import(copy, login) => Writer::Import(login, copies[copy].committed),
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

#[tokio::test]
async fn an_older_commit_publishes_nothing_after_a_later_one_has_published_any_file() {
    let rig = Rig::team("first").await;
    let exported = Some(rig.main_of("a").revision);
    let files = [exported, None].map(|exported| FolderFile {
        exported,
        is_edited: true,
    });
    for (committed, contents) in [(20, &["first", "new"][..]), (10, &["reverted since"])] {
        let options = WriteOptions {
            folder: "5d41".to_owned(),
            committed,
            ..WriteOptions::default()
        };
        let items = Vec::from_iter(
            ["a", "b"]
                .into_iter()
                .zip(contents)
                .map(|(id, it)| (key(id), draft(it))),
        );
        let intent = Intent::Import(Import {
            files: &files,
            ..Import::of(&items, Policy::Overwrite)
        });
        let store = rig.store.with_options(options).unwrap();
        store.apply(&rig.by("ci"), &intent, &[]).await.unwrap();
        assert_eq!(rig.content("a").unwrap(), "first");
    }
}

#[tokio::test]
async fn only_a_folder_to_which_a_hotfix_was_exported_removes_it() {
    let (rig, a) = (Rig::team("a=0\nb=0").await, key("a"));
    let revision = || rig.main_of("a").revision;
    let before = revision();
    rig.set_as("bob", "a", "a=1\nb=0").await.unwrap();
    let after = revision();
    let options = WriteOptions {
        folder: "5d41".to_owned(),
        committed: 1,
        ..WriteOptions::default()
    };
    let store = rig.store.with_options(options).unwrap();
    for (content, exported, is_published) in [
        ("a=1\nb=1", after, true),
        ("a=0\nb=2", before, false),
        ("a=0\nb=2", after, true),
    ] {
        let (items, exported) = ([(a.clone(), draft(content))], Some(exported));
        let intent = Intent::Import(Import {
            files: &[FolderFile {
                exported,
                is_edited: true,
            }],
            ..Import::of(&items, Policy::Overwrite)
        });
        assert_eq!(
            store.apply(&rig.by("ci"), &intent, &[]).await.is_ok(),
            is_published,
            "{content}"
        );
    }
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
