//! Random releases of a protected configuration: what clients get after a rollback, and when an approval ends.

use super::{Rig, draft, key};
use crate::{
    ApprovalError, Entry, Error, Expect, Gray, Intent, ROLLOUT, RollbackTarget, Rule, Store, WriteMode, WriteOptions,
};
use muster_access::Context;
use muster_persistent::{REVOCATIONS, RestorePolicy};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;

const UNDO: RollbackTarget = RollbackTarget::LastChange;
const GOOD: &str = "good\n-\n-\n1\n";
const BAD: &str = "bad\n-\n-\n1\n";

impl Rig {
    /// Lets ann propose a write, and returns the id.
    async fn proposal_of<T>(&self, write: impl AsyncFnOnce(&Store, &Context) -> Result<T, Error>) -> String {
        let (store, ann) = (self.in_mode(WriteMode::Propose), self.by("ann"));
        write(&store, &ann).await.unwrap();
        store.submit(&ann).await.unwrap().unwrap()
    }

    async fn proposed_promotion(&self) -> String {
        self.proposal_of(async |store, ann| store.promote(ann, &key("a"), ROLLOUT).await)
            .await
    }

    async fn bob_rejects(&self, id: &str) {
        self.store.reject(&self.by("bob"), id, "").await.unwrap();
    }

    fn rollout(&self) -> Option<Entry> {
        self.store.read_current(&key("a")).version(Some(ROLLOUT)).cloned()
    }

    fn share(&self) -> u8 {
        self.rollout().unwrap().gray.unwrap().rule.expression().parse().unwrap()
    }

    fn clients_with_bad_content(&self) -> usize {
        self.fleet().iter().flatten().filter(|it| it.contains("bad")).count()
    }
}

/// `others` are the contents of further gray versions. With `merges`, the main content changes before the promotion.
async fn promote_bad_content(shares: &[u8], others: [Option<&str>; 2], merges: bool) -> Rig {
    let rig = Rig::team(GOOD).await;
    let grays = [Gray::tag("t").unwrap(), Gray::beta("10.0.0.3").unwrap()];
    for (gray, content) in grays.iter().zip(others) {
        // A merged text is not the one that these have.
        if let Some(content) = content.filter(|content| !merges || *content != BAD) {
            rig.store
                .publish_gray(&rig.by("app"), &key("a"), gray, &draft(content), Expect::Any)
                .await
                .unwrap();
        }
    }
    rig.protect("*").await;
    rig.review(BAD, Some(10)).await;
    for share in shares {
        rig.app_shares(*share).await.unwrap();
    }
    if merges {
        rig.review(&GOOD.replace('1', "2"), None).await;
        rig.approve("bob", &rig.proposed_promotion().await, None).await.unwrap();
    } else {
        rig.app_promotes().await.unwrap();
    }
    rig
}

async fn check_rollback(rig: Rig, target: RollbackTarget, ends_grays: bool) {
    let (app, a) = (rig.by("app"), key("a"));
    let options = WriteOptions {
        ends_grays,
        ..WriteOptions::default()
    };
    let store = rig.store.with_options(options).unwrap();
    let plan = store.apply(&app, &Intent::Rollback(&a, target), &[]).await.unwrap();
    // Only a gray version that had the content before can keep it, and the plan names that version.
    for gray in rig.store.grays(&app, &a).unwrap().into_iter().filter_map(|it| it.gray) {
        assert!(!ends_grays && gray.name != ROLLOUT && plan.steps[0].overridden_by.contains(&gray));
        assert!(rig.store.end_gray(&app, &a, &gray.name).await.unwrap());
    }
    assert_eq!(rig.clients_with_bad_content(), 0);
}

/// What can happen to a running rollout.
#[derive(Clone, Copy, Debug)]
enum Event {
    ShareApproved,
    ShareHalved,
    PromotionWithdrawn,
    OtherContentRejected,
    MainChangedAndUndone,
    PromotionRejected,
    OutdatedPromotionRejected,
    ShareRejected,
    SameContentRejected,
    EmergencyStop,
    EmergencyWithSameShare,
    EmergencyOfMainUndone,
    DeletedAndUndone,
}

/// Each event, with what it makes of the approval. `None` leaves it as it is.
const EVENTS: [(Event, Option<bool>); 13] = [
    (Event::ShareApproved, Some(true)),
    (Event::ShareHalved, None),
    (Event::PromotionWithdrawn, None),
    (Event::OtherContentRejected, None),
    (Event::MainChangedAndUndone, None),
    (Event::PromotionRejected, Some(false)),
    (Event::OutdatedPromotionRejected, Some(false)),
    (Event::ShareRejected, Some(false)),
    (Event::SameContentRejected, Some(false)),
    (Event::EmergencyStop, Some(false)),
    (Event::EmergencyWithSameShare, Some(false)),
    (Event::EmergencyOfMainUndone, Some(false)),
    (Event::DeletedAndUndone, Some(false)),
];

async fn happen(rig: &Rig, event: Event) {
    let (root, a, share) = (rig.by("root"), key("a"), rig.share());
    let urgent = rig.in_mode(WriteMode::Emergency);
    // A change soon after another one can be a repair, so its undo needs a number.
    let undo = RollbackTarget::Version(rig.main_of("a").version);
    let other = format!("other {}", rig.store.history(&root, &a).unwrap().len());
    let larger_share =
        async |store: &Store, ann: &Context| store.set_rule(ann, &a, ROLLOUT, Rule::Share(share + 2)).await;
    match event {
        Event::ShareApproved => rig
            .approve("bob", &rig.proposal_of(larger_share).await, None)
            .await
            .unwrap(),
        Event::ShareHalved => rig.app_shares(share / 2).await.unwrap(),
        Event::PromotionWithdrawn => {
            rig.store
                .withdraw(&rig.by("ann"), &rig.proposed_promotion().await, "")
                .await
                .unwrap();
        }
        Event::OtherContentRejected => rig.bob_rejects(&rig.propose("ann", "a", "other").await.unwrap()).await,
        Event::MainChangedAndUndone => {
            rig.review(&other, None).await;
            rig.app_rolls_back(undo).await.unwrap();
        }
        Event::PromotionRejected => rig.bob_rejects(&rig.proposed_promotion().await).await,
        Event::OutdatedPromotionRejected => {
            let id = rig.proposed_promotion().await;
            rig.app_shares(share / 2).await.unwrap();
            rig.bob_rejects(&id).await;
        }
        Event::ShareRejected => rig.bob_rejects(&rig.proposal_of(larger_share).await).await,
        Event::SameContentRejected => rig.bob_rejects(&rig.propose("ann", "a", BAD).await.unwrap()).await,
        Event::EmergencyStop => urgent.set_rule(&root, &a, ROLLOUT, Rule::Share(0)).await.unwrap(),
        Event::EmergencyWithSameShare => urgent.set_rule(&root, &a, ROLLOUT, Rule::Share(share)).await.unwrap(),
        Event::EmergencyOfMainUndone => {
            urgent.publish(&root, &a, &draft(&other), Expect::Any).await.unwrap();
            rig.app_rolls_back(undo).await.unwrap();
        }
        Event::DeletedAndUndone => {
            let id = rig.proposal_of(async |store, ann| store.remove(ann, &a).await).await;
            rig.approve("bob", &id, None).await.unwrap();
            let history = rig.store.history(&root, &a).unwrap();
            let removal = history.iter().find(|it| it.gray_name().is_none()).unwrap();
            rig.app_rolls_back(RollbackTarget::Version(removal.entry.version))
                .await
                .unwrap();
        }
    }
}

#[track_caller]
fn is_allowed(result: Result<(), Error>) -> bool {
    match result {
        Ok(()) => true,
        Err(Error::Approval(ApprovalError::Protected { .. })) => false,
        Err(other) => panic!("{other}"),
    }
}

async fn with_approved_rollout() -> Rig {
    let rig = Rig::team(GOOD).await;
    rig.protect("*").await;
    let duplicate = rig.propose("app", "a", BAD).await.unwrap();
    rig.review(BAD, Some(10)).await;
    rig.bob_rejects(&duplicate).await;
    rig
}

async fn check_approval(events: Vec<(Event, Option<bool>)>) {
    let rig = with_approved_rollout().await;
    let mut is_approved = true;
    for (event, effect) in events {
        happen(&rig, event).await;
        is_approved = effect.unwrap_or(is_approved);
        assert_eq!(
            is_allowed(rig.app_shares(rig.share() + 1).await),
            is_approved,
            "after {event:?}"
        );
        assert!(rig.bed.persistent.count(REVOCATIONS) <= 1);
    }
    assert_eq!(is_allowed(rig.app_promotes().await), is_approved);
}

fn run(test: impl Future<Output = ()>) {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap()
        .block_on(test);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, rng_seed: RngSeed::Fixed(6), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn the_rollback_of_a_promotion_takes_it_from_all_its_clients_and_needs_no_reviewer(
        shares in vec(select(&[0_u8, 30, 60, 100, 100][..]), 0..4),
        others in prop::array::uniform2(select(&[None, Some(BAD), Some("other")][..])),
        merges in any::<bool>(),
        target in select(&[UNDO, RollbackTarget::LastChangeWithoutDeletion, RollbackTarget::PreviousMain][..]),
        ends_grays in prop::bool::weighted(0.25),
    ) {
        run(async { check_rollback(promote_bad_content(&shares, others, merges).await, target, ends_grays).await });
    }

    #[test]
    fn a_writer_spreads_a_rollout_exactly_until_a_rejection_an_emergency_or_a_deletion(
        events in vec(prop_oneof![1 => Just(EVENTS[0]), 3 => select(&EVENTS[..])], 1..10),
    ) {
        run(check_approval(events));
    }
}

#[tokio::test]
async fn an_approval_stays_ended_when_the_rejection_is_forgotten() {
    let rig = with_approved_rollout().await;
    happen(&rig, Event::PromotionRejected).await;
    for _ in 0..220 {
        happen(&rig, Event::PromotionWithdrawn).await;
    }
    assert!(!is_allowed(rig.app_promotes().await));
}

#[tokio::test]
async fn the_approval_of_a_deletion_is_none_of_the_gray_version_that_survives_it() {
    let rig = Rig::team(GOOD).await;
    rig.store.remove(&rig.by("app"), &key("a")).await.unwrap();
    rig.protect("*").await;
    rig.review(BAD, Some(10)).await;
    rig.review(GOOD, None).await;
    let id = rig
        .proposal_of(async |store, ann| store.rollback(ann, &key("a"), UNDO, Expect::Any, None).await)
        .await;
    rig.approve("bob", &id, None).await.unwrap();
    assert!(!is_allowed(rig.app_shares(100).await));
}

#[tokio::test]
async fn an_approval_stays_ended_after_a_restore_that_leaves_out_the_proposals() {
    for is_rejected in [false, true] {
        let source = with_approved_rollout().await;
        if is_rejected {
            happen(&source, Event::PromotionRejected).await;
        }
        for policy in [RestorePolicy::Skip, RestorePolicy::Overwrite] {
            let target = Rig::empty_team();
            target.propose("ann", "b", "unknown to the backup").await.unwrap();
            let mut saved = source.bed.persistent.saved();
            if policy == RestorePolicy::Skip {
                saved = saved.missing_in(&target.bed.persistent.saved());
            }
            let context = target.bed.context();
            target.restore(&context, &saved, policy).await.unwrap();
            target.protect("*").await;
            assert_eq!(target.bed.persistent.count(muster_persistent::PROPOSALS), 1);
            assert_eq!(is_allowed(target.app_promotes().await), !is_rejected, "{policy:?}");
        }
    }
}
