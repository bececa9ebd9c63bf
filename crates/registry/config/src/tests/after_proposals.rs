//! Proposals of several files that are undone, or proposed again, after random changes by others.

use super::{Rig, draft, key};
use crate::{Error, Expect, ROLLOUT, RollbackTarget, Rule, UndoEffect, WriteMode};
use proptest::prelude::*;
use proptest::test_runner::{RngSeed, TestRunner};

const FILES: [&str; 3] = ["a", "b", "c"];

fn for_random<S: Strategy>(inputs: &S, check: impl AsyncFn(S::Value)) {
    let mut runner = TestRunner::new(ProptestConfig {
        cases: 64,
        rng_seed: RngSeed::Fixed(7),
        failure_persistence: None,
        ..ProptestConfig::default()
    });
    let outcome = runner.run(inputs, |input| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        runtime.unwrap().block_on(check(input));
        Ok(())
    });
    outcome.unwrap();
}

/// Protects all files with the content `old`, and proposes `new` for them. `None` is no file.
async fn proposed(old: [Option<&str>; 3], new: [Option<&str>; 3]) -> (Rig, String) {
    let rig = Rig::team("first").await;
    rig.protect("*").await;
    let proposer = rig.in_mode(WriteMode::Propose);
    for (store, user, contents) in [(&rig.store, "dashboard", old), (&proposer, "ann", new)] {
        for (id, content) in FILES.into_iter().zip(contents) {
            let (context, key) = (rig.by(user), key(id));
            match content {
                Some(text) => drop(store.publish(&context, &key, &draft(text), Expect::Any).await.unwrap()),
                None => store.remove(&context, &key).await.unwrap(),
            }
        }
    }
    let id = proposer.submit(&rig.by("ann")).await.unwrap().unwrap();
    (rig, id)
}

/// The contents that any client of a file gets.
fn served(rig: &Rig, id: &str) -> String {
    let current = rig.store.current(&rig.by("root"), &key(id)).unwrap();
    current
        .entries()
        .map(|it| it.content.as_str())
        .collect::<Vec<_>>()
        .join(" and ")
}

#[derive(Clone, Copy, PartialEq, Debug)]
enum Later {
    Share(u8),
    Promote,
    End,
    Fix,
}

#[test]
fn one_writer_takes_an_approval_from_all_clients_and_keeps_later_changes() {
    let kinds = [
        Later::Share(0),
        Later::Share(100),
        Later::Promote,
        Later::End,
        Later::Fix,
    ];
    let later = prop::collection::vec((0..3_usize, prop::sample::select(kinds.to_vec())), 0..7);
    for_random(&(prop::option::of(Just(10)), later), async |(percent, later)| {
        let (rig, id) = proposed([Some("good"); 3], [Some("bad"); 3]).await;
        rig.approve("bob", &id, percent).await.unwrap();
        let (app, mut expected) = (rig.by("app"), ["good"; 3]);
        for (place, change) in later {
            let key = key(FILES[place]);
            // Without a rollout, the first three are refused.
            match change {
                Later::Share(percent) => drop(rig.store.set_rule(&app, &key, ROLLOUT, Rule::Share(percent)).await),
                Later::Promote => drop(rig.store.promote(&app, &key, ROLLOUT).await),
                Later::End => drop(rig.store.end_gray(&app, &key, ROLLOUT).await),
                Later::Fix => {
                    rig.set_as("dashboard", FILES[place], "fixed").await.unwrap();
                    expected[place] = "fixed";
                }
            }
        }
        for _ in 0..2 {
            let plan = rig.store.undo_plan(&app, &id, false).unwrap();
            rig.store.undo(&app, &plan).await.unwrap();
            assert_eq!(FILES.map(|id| served(&rig, id)), expected);
        }
    });
}

#[tokio::test]
async fn an_undo_restores_a_deleted_file_alone_and_needs_a_reviewer_to_delete_a_created_one() {
    let (rig, id) = proposed([Some("good"), Some("good"), None], [Some("bad"), None, Some("new")]).await;
    let app = rig.by("app");
    assert!(matches!(rig.store.undo_plan(&app, &id, false), Err(Error::Invalid(_))));
    rig.approve("bob", &id, None).await.unwrap();

    let deleting = rig.store.undo_plan(&app, &id, true).unwrap();
    assert!(matches!(rig.store.undo(&app, &deleting).await, Err(Error::Approval(_))));
    let plan = rig.store.undo_plan(&app, &id, false).unwrap();
    assert!(matches!(
        rig.store.undo(&rig.by("guest"), &plan).await,
        Err(Error::Denied(_))
    ));
    assert_eq!(FILES.map(|id| served(&rig, id)), ["bad", "", "new"]);

    assert_eq!(plan[2].effect, UndoEffect::StaysCreated);
    rig.store.undo(&app, &plan).await.unwrap();
    assert_eq!(FILES.map(|id| served(&rig, id)), ["good", "good", "new"]);
}

#[tokio::test]
async fn an_undo_writes_nothing_if_one_file_has_changed_since_its_plan() {
    let (rig, id) = proposed([Some("good"); 3], [Some("bad"); 3]).await;
    rig.approve("bob", &id, None).await.unwrap();
    let robot = rig.by("dashboard");
    let plan = rig.store.undo_plan(&robot, &id, false).unwrap();
    rig.set_as("dashboard", "c", "fixed").await.unwrap();
    assert_eq!(rig.store.undo(&robot, &plan).await, Err(Error::Changed));
    assert_eq!(FILES.map(|id| served(&rig, id)), ["bad", "bad", "fixed"]);
}

#[tokio::test]
async fn a_rollback_to_the_number_of_the_previous_version_is_an_undo() {
    let rig = Rig::team("first").await;
    rig.protect("*").await;
    rig.review("good", None).await;
    rig.review("bad", None).await;
    assert!(rig.app_rolls_back(RollbackTarget::VersionToAll(1)).await.is_err());
    for (number, is_free) in [(1, false), (2, true), (3, false)] {
        let outcome = rig.app_rolls_back(RollbackTarget::Version(number)).await;
        assert_eq!(outcome.is_ok(), is_free, "{number}");
    }
    assert_eq!(served(&rig, "a"), "good");
}

/// Six settings. The bits of `mine` and `theirs` say who has changed which, and `mine` wins.
fn settings(mine: u8, theirs: u8) -> String {
    let line = |place: u8| match (mine >> place & 1, theirs >> place & 1) {
        (1, _) => format!("k{place}=mine\n"),
        (_, 1) => format!("k{place}=theirs\n"),
        _ => format!("k{place}=old\n"),
    };
    [0, 1, 2, 3, 4, 5].map(line).concat()
}

#[test]
fn proposing_again_keeps_later_changes_or_marks_the_conflict() {
    for_random(&prop::array::uniform3((1..64_u8, 0..64_u8)), async |edits| {
        let (old, new) = (settings(0, 0), edits.map(|(mine, _)| settings(mine, 0)));
        let (rig, id) = proposed([Some(&*old); 3], new.each_ref().map(|it| Some(&**it))).await;
        for (file, (_, theirs)) in FILES.into_iter().zip(edits) {
            rig.set_as("dashboard", file, &settings(0, theirs)).await.unwrap();
        }

        let (ann, proposer) = (rig.by("ann"), rig.in_mode(WriteMode::Propose));
        let files = rig.store.rebase(&ann, &id).unwrap();
        let conflicts: Vec<_> = files.iter().map(|file| file.conflict.is_some()).collect();
        assert_eq!(conflicts, edits.map(|(mine, theirs)| mine & theirs != 0));
        proposer.write_rebased(&ann, &Vec::from_iter(&files)).await.unwrap();
        let again = proposer.submit(&ann).await.unwrap().unwrap();
        rig.approve("bob", &again, None).await.unwrap();
        assert_eq!(
            FILES.map(|id| served(&rig, id)),
            edits.map(|(mine, theirs)| settings(mine, theirs))
        );
    });
}

#[tokio::test]
async fn a_file_that_was_deleted_changed_before_its_deletion_or_created_meanwhile_is_a_conflict() {
    let (rig, id) = proposed([Some("old"), Some("old"), None], [Some("mine"), None, Some("mine")]).await;
    let conflicts = || {
        let files = rig.store.rebase(&rig.by("ann"), &id).unwrap();
        files.iter().filter(|file| file.conflict.is_some()).count()
    };
    assert_eq!(conflicts(), 0);
    rig.store.remove(&rig.by("dashboard"), &key("a")).await.unwrap();
    rig.set_as("dashboard", "b", "theirs").await.unwrap();
    rig.set_as("dashboard", "c", "theirs").await.unwrap();
    assert_eq!(conflicts(), 3);
}

#[tokio::test]
async fn a_deletion_that_is_proposed_again_keeps_the_gray_version_that_it_has_kept() {
    let rig = Rig::team("first").await;
    let (app, ann, a) = (rig.by("app"), rig.by("ann"), key("a"));
    rig.store.remove(&app, &a).await.unwrap();
    rig.protect("*").await;
    rig.review("gray", Some(10)).await;
    rig.review("main", None).await;
    let proposer = rig.in_mode(WriteMode::Propose);
    proposer
        .rollback(&ann, &a, RollbackTarget::LastChange, Expect::Any, None)
        .await
        .unwrap();
    let rejected = proposer.submit(&ann).await.unwrap().unwrap();
    rig.store.reject(&rig.by("bob"), &rejected, "").await.unwrap();

    // The second time, the main content is gone already.
    for _ in 0..2 {
        let files = rig.store.rebase(&ann, &rejected).unwrap();
        let proposer = rig.in_mode(WriteMode::Propose);
        proposer.write_rebased(&ann, &[&files[0]]).await.unwrap();
        let again = proposer.submit(&ann).await.unwrap().unwrap();
        rig.approve("bob", &again, None).await.unwrap();
        assert_eq!(served(&rig, "a"), "gray");
    }
}

#[tokio::test]
async fn proposing_again_keeps_what_both_have_appended_unless_that_changes_its_meaning() {
    for (later, proposed, expected) in [
        ("\nfix: 1\n", "job:\n  size: 4\n", "\nfix: 1\njob:\n  size: 4\n"),
        ("job: 1\n", "job: 2\n", "job: 2\n"),
        ("fix:\n  a: 1\n", "  size: 4\n", "  size: 4\n"),
    ] {
        let (rig, file) = (Rig::team("unused").await, "a.yaml");
        let appended = |lines: &str| format!("db:\n  url: a\n{lines}");
        rig.set_as("app", file, &appended("")).await.unwrap();
        let id = rig.propose("ann", file, &appended(proposed)).await.unwrap();
        rig.set_as("app", file, &appended(later)).await.unwrap();
        let files = rig.store.rebase(&rig.by("ann"), &id).unwrap();
        assert!(files[0].conflict.is_some());
        assert_eq!(files[0].changes[0].after.as_ref().unwrap().content, appended(expected));
    }
}

#[tokio::test]
async fn a_reviewer_is_told_that_the_same_content_was_rejected() {
    let (rig, rejected) = proposed([Some("old"); 3], [Some("bad"), Some("old"), Some("old")]).await;
    let bob = rig.by("bob");
    rig.store.reject(&bob, &rejected, "").await.unwrap();
    let caution = crate::Caution::RejectedBefore {
        proposal: rejected,
        by: "bob".to_owned(),
    };
    for (file, content, expected) in [("a", "bad", Some(caution)), ("a", "better", None), ("b", "bad", None)] {
        let id = rig.propose("ann", file, content).await.unwrap();
        let (_, changes) = rig.store.proposal(&bob, &id).unwrap();
        assert_eq!(changes[0].cautions, Vec::from_iter(expected), "{file}: {content}");
    }
}
