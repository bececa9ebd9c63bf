//! Random writes of a protected configuration, two at a time, against the guarantee.

use super::{Rig, draft, key};
use crate::{Entry, Error, Expect, Gray, Operation, Policy, ROLLOUT, Review, RollbackTarget, Rule, Version, WriteMode};
use muster_model::ConfigDraft;
use parking_lot::Mutex;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::{RngSeed, TestRunner};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Copy, Debug)]
enum Write {
    Set(u8),
    Import(u8),
    Rollout(u8),
    Tag(u8),
    Describe(u8),
    Share(u8),
    /// Of the gray version at this place in [`grays`].
    Promote(usize),
    End(usize),
    Delete,
    Rollback(RollbackTarget),
}

#[derive(Clone, Copy, Debug)]
enum Op {
    Write(&'static str, WriteMode, Write),
    Copy(u8),
    /// The proposal that so many others have followed.
    Approve(&'static str, usize, Option<u8>),
    Reject(usize),
}

fn op() -> impl Strategy<Value = Op> {
    let write = || {
        prop_oneof![
            any::<u8>().prop_map(Write::Set),
            any::<u8>().prop_map(Write::Import),
            any::<u8>().prop_map(Write::Rollout),
            (0..=100_u8).prop_map(Write::Share),
            any::<u8>().prop_map(Write::Tag),
            any::<u8>().prop_map(Write::Describe),
            (0..2_usize).prop_map(Write::Promote),
            (0..2_usize).prop_map(Write::End),
            Just(Write::Rollback(RollbackTarget::PreviousMain)),
            Just(Write::Delete),
            Just(Write::Rollback(RollbackTarget::LastChange)),
            (1..9_u64).prop_map(|it| Write::Rollback(RollbackTarget::Version(it))),
            (1..9_u64).prop_map(|it| Write::Rollback(RollbackTarget::VersionToAll(it))),
        ]
    };
    let user = || prop::sample::select(&["ann", "bob", "bob", "app", "root", "dashboard"][..]);
    let writes = |mode| (user(), write()).prop_map(move |(user, write)| Op::Write(user, mode, write));
    let approval = (user(), 0..2_usize, prop::option::of(Just(10)));
    prop_oneof![
        10 => writes(WriteMode::Publish),
        8 => writes(WriteMode::Propose),
        2 => writes(WriteMode::Emergency),
        10 => approval.prop_map(|(user, age, percent)| Op::Approve(user, age, percent)),
        1 => (0..2_usize).prop_map(Op::Reject),
        1 => any::<u8>().prop_map(Op::Copy),
    ]
}

fn grays() -> [Gray; 2] {
    [Gray::rollout(10), Gray::tag("blue").unwrap()]
}

/// Changes the first or the last line, so that promotions merge and conflict.
fn text(number: u8) -> String {
    match number % 2 {
        0 => format!("{number}\n-\n-\n-\nend\n"),
        _ => format!("0\n-\n-\n-\n{number}\n"),
    }
}

#[derive(Default)]
struct Model {
    /// The id and the author of each proposal.
    proposed: Vec<(String, &'static str)>,
    ended: BTreeSet<String>,
    /// The contents and details that the reviewer of each approved proposal was shown. `None` is a removal.
    approved: BTreeMap<String, Vec<Option<ConfigDraft>>>,
    copied: BTreeSet<String>,
}

async fn write(rig: &Rig, user: &str, mode: WriteMode, write: Write) -> Result<Option<String>, Error> {
    let store = rig.in_mode(mode);
    let context = &rig.by(user);
    let a = &key("a");
    match write {
        Write::Set(it) => drop(store.publish(context, a, &draft(&text(it)), Expect::Any).await?),
        Write::Import(it) => drop(
            store
                .import(context, &[(key("a"), draft(&text(it)))], Policy::Overwrite)
                .await?,
        ),
        Write::Rollout(it) => drop(
            store
                .publish_gray(context, a, &Gray::rollout(10), &draft(&text(it)), Expect::Any)
                .await?,
        ),
        Write::Share(percent) => store.set_rule(context, a, ROLLOUT, Rule::Share(percent)).await?,
        Write::Tag(it) => drop(
            store
                .publish_gray(context, a, &grays()[1], &draft(&text(it)), Expect::Any)
                .await?,
        ),
        Write::Describe(it) => {
            let mut described = store.query(context, a)?.map_or(draft("new"), |main| main.draft());
            described.description = Some(it.to_string());
            store.publish(context, a, &described, Expect::Any).await?;
        }
        Write::Promote(it) => drop(store.promote(context, a, &grays()[it].name).await?),
        Write::End(it) => store.end_gray(context, a, &grays()[it].name).await.map(drop)?,
        Write::Delete => store.remove(context, a).await?,
        Write::Rollback(target) => drop(store.rollback(context, a, target, Expect::Any, None).await?),
    }
    store.submit(context).await
}

async fn apply(rig: &Rig, model: &Mutex<Model>, op: Op) -> Option<()> {
    let proposal = |age: usize| model.lock().proposed.iter().rev().nth(age).cloned();
    match op {
        Op::Write(user, mode, wanted) => {
            let id = write(rig, user, mode, wanted).await.ok()??;
            model.lock().proposed.push((id, user));
        }
        Op::Copy(number) => {
            model.lock().copied.insert(text(number));
            let link = rig.store.for_link();
            link.publish(&rig.bed.context(), &key("a"), &draft(&text(number)), Expect::Any)
                .await
                .unwrap();
        }
        Op::Approve(user, age, percent) => {
            let (id, author) = proposal(age)?;
            let (_, shown) = rig.store.proposal(&rig.by(user), &id).unwrap();
            rig.approve(user, &id, percent).await.ok()?;
            assert!(user != author && ["ann", "bob"].contains(&user));
            assert!(model.lock().ended.insert(id.clone()), "it has ended twice");
            let contents = shown.into_iter().map(|it| it.after);
            model.lock().approved.insert(id, contents.collect());
        }
        Op::Reject(age) => {
            let (id, _) = proposal(age)?;
            rig.store.reject(&rig.by("bob"), &id, "").await.ok()?;
            assert!(model.lock().ended.insert(id), "it has ended twice");
        }
    }
    Some(())
}

/// Whether a version has a smaller share than the one before it, the same content, and no new mark.
fn only_shrinks(Version { entry, before, .. }: &Version) -> bool {
    let share = |entry: &Entry| entry.gray.as_ref()?.rule.expression().parse::<u8>().ok();
    let Some(old) = before else {
        return false;
    };
    old.draft() == entry.draft() && share(entry) < share(old) && (entry.review.is_none() || entry.review == old.review)
}

/// Checks each version after the first two, which are older than the protection. Returns the marks that they have.
fn check(rig: &Rig, model: &Model) -> BTreeSet<&'static str> {
    let mut had = Vec::new();
    let mut marks = BTreeSet::new();
    let mut main_md5 = String::new();
    let mut main_at_approval = BTreeMap::new();
    for version in rig.store.history(&rig.by("root"), &key("a")).unwrap().iter().rev() {
        let entry = &version.entry;
        let content = (version.operation != Operation::Removed).then(|| entry.draft());
        let is_gray = entry.gray.is_some();
        if !is_gray {
            main_md5.clone_from(&entry.md5);
        }
        let served = (entry.gray.clone(), content.clone());
        let is_known = had.contains(&served);
        had.push(served);
        if entry.version <= 2 || is_gray && content.is_none() || only_shrinks(version) {
            continue;
        }
        let is_allowed = match &entry.review {
            Some(Review::Approved { proposal, .. }) => {
                let seen = main_at_approval
                    .entry(proposal.clone())
                    .or_insert_with(|| main_md5.clone());
                model.approved[proposal].contains(&content) && (!is_gray || *seen == main_md5)
            }
            Some(Review::Emergency { .. }) => entry.author == "root",
            Some(Review::Exempt) => entry.author == "dashboard",
            Some(Review::NacosCopy) => model.copied.contains(entry.content.as_str()),
            Some(Review::Undo) => is_known && content.is_some(),
            Some(Review::Draft { .. } | Review::SiteCopy) | None => false,
        };
        assert!(is_allowed, "{version:?}");
        marks.extend(entry.review.as_ref().map(Review::as_str));
    }
    marks
}

async fn run(rounds: Vec<(Op, Op, [u8; 2])>) -> BTreeSet<&'static str> {
    let rig = Rig::team(&text(0)).await;
    write(&rig, "app", WriteMode::Publish, Write::Rollout(1)).await.unwrap();
    rig.protect("*").await;
    let model = Mutex::default();
    for (one, other, delays) in rounds {
        rig.bed.group.log.delay_proposals(delays);
        tokio::join!(apply(&rig, &model, one), apply(&rig, &model, other));
    }
    check(&rig, &model.into_inner())
}

#[test]
fn a_protected_configuration_has_only_approved_earlier_or_marked_contents() {
    let mut runner = TestRunner::new(ProptestConfig {
        cases: 96,
        rng_seed: RngSeed::Fixed(20),
        failure_persistence: None,
        ..ProptestConfig::default()
    });
    let marks = Mutex::new(BTreeSet::new());
    let outcome = runner.run(&vec((op(), op(), [0..3_u8, 0..3]), 1..25), |rounds| {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .unwrap();
        marks.lock().extend(runtime.block_on(run(rounds)));
        Ok(())
    });
    outcome.unwrap();
    // A store that refuses everything would keep the guarantee too.
    assert_eq!(
        marks.into_inner(),
        BTreeSet::from(["approved", "emergency", "exempt", "nacos_copy", "undo"])
    );
}
