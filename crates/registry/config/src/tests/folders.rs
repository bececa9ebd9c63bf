//! Random imports of old and new copies of one folder, beside changes in the cluster.

use super::{Rig, draft, key};
use crate::{Effect, Entry, Expect, FolderFile, Import, Intent, Policy, RollbackTarget, WriteOptions};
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
            Op::Edit(copy) => copies[copy].file = new,
            Op::Pull(copy) => copies[copy] = copies[1 - copy].clone(),
            Op::Hotfix(login) => drop(rig.store.publish(&rig.by(login), &a, &draft(&new), Expect::Any).await),
            Op::Rollback(login) => {
                let target = RollbackTarget::LastChangeWithoutDeletion;
                let _ = rig.store.rollback(&rig.by(login), &a, target, Expect::Any, None).await;
            }
            Op::Delete => rig.store.remove(&rig.by("ann"), &a).await.unwrap(),
            Op::Import(copy, login) => {
                let copy = &copies[copy];
                let may_replace = before.is_some() && (before == copy.exported || writer == Writer::Import(login));
                let is_equal = before.as_ref().is_some_and(|it| *it.content == copy.file);
                let is_exported = copy.exported.as_ref().is_some_and(|it| *it.content == copy.file);
                match import(&rig, copy, login).await {
                    Effect::Unchanged => assert!(is_equal),
                    Effect::Update => assert!(may_replace && rig.content("a").as_ref() == Some(&copy.file)),
                    Effect::Conflict => assert!(!may_replace && !is_exported && stored() == before),
                    Effect::Outdated => assert!(!may_replace && stored() == before),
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
    fn an_import_replaces_exactly_the_exported_version_and_those_that_its_login_has_imported(ops in vec(op(), 1..25)) {
        tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(check(ops));
    }
}

#[tokio::test]
async fn a_pipeline_goes_on_after_an_import_with_a_longer_mark() {
    let rig = Rig::team("first").await;
    let copy = Checkout {
        file: "third".to_owned(),
        exported: rig.store.query(&rig.by("ann"), &key("a")).unwrap(),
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
