//! Protections and proposals.

use super::team::{AUDITED_FAILURES, protection};
use super::{Rig, draft, key, listen};
use crate::{
    ApprovalError as Refusal, Caution, ConfigPattern, Decision, Error, Expect, Follow, Gray, Limits, Policy, Privilege,
    Protection, ROLLOUT, Review, RollbackTarget, WriteMode,
};
use muster_model::{Bearer, ConfigKey, ErrorKind, HasKind, Principal};
use muster_persistent::{RestorePolicy, SavedState, Transaction};
use std::collections::BTreeSet;
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

#[track_caller]
fn refusal<T: Debug>(result: Result<T, Error>) -> Refusal {
    match result {
        Err(Error::Approval(refusal)) => refusal,
        other => panic!("{other:?}"),
    }
}

#[track_caller]
fn assert_protected<T: Debug>(result: Result<T, Error>) {
    assert!(matches!(refusal(result), Refusal::Protected { .. }));
}

async fn protected() -> Rig {
    let rig = Rig::team("old").await;
    rig.protect("*").await;
    rig
}

fn state_of(rig: &Rig, id: &str) -> &'static str {
    rig.store.proposal(&rig.by("root"), id).unwrap().0.state.as_str()
}

fn approval(id: &str) -> Review {
    Review::Approved {
        proposal: id.to_owned(),
        by: "bob".to_owned(),
    }
}

#[tokio::test(start_paused = true)]
async fn a_listener_gets_a_proposal_once_and_only_after_its_approval() {
    let rig = protected().await;
    let listener = rig.store.listener();
    listen(&rig, &listener, &key("a"), &rig.md5("a")).await.unwrap();
    let is_told = async || timeout(Duration::from_secs(1), listener.changed()).await.is_ok();
    let id = rig.propose("guest", "a", "new").await.unwrap();
    assert!(!is_told().await);
    assert_eq!(rig.store.history(&rig.by("root"), &key("a")).unwrap().len(), 1);

    rig.approve("bob", &id, None).await.unwrap();
    assert_eq!([is_told().await, is_told().await], [true, false]);
    let main = rig.main_of("a");
    assert_eq!([&*main.content, &main.author, &main.note], ["new", "guest", "why"]);
    assert_eq!(main.review, Some(approval(&id)));
}

#[tokio::test]
async fn only_another_account_with_the_role_of_each_protection_approves() {
    let rig = protected().await;
    let id = rig.propose("ann", "a", "new").await.unwrap();
    assert_eq!(refusal(rig.approve("ann", &id, None).await), Refusal::OwnProposal);
    let token = rig.by_principal(Principal::Bearer(Arc::new(Bearer {
        subject: Principal::User("ann".into()),
        client: "tool".into(),
        scope: "".into(),
        token_id: "1".into(),
        epoch: 0,
        password_set_ms: 0,
    })));
    assert_eq!(
        refusal(rig.store.approve(&token, &id, "", None).await),
        Refusal::OwnProposal
    );
    let lacks = |role: &str| Refusal::NotReviewer { role: role.to_owned() };
    for user in ["app", "dashboard", "root"] {
        assert_eq!(refusal(rig.approve(user, &id, None).await), lacks("leads"));
    }
    assert!(matches!(rig.approve("guest", &id, None).await, Err(Error::Denied(_))));
    assert_eq!(refusal(rig.store.reject(&rig.by("app"), &id, "").await), lacks("leads"));
    assert_eq!(
        refusal(rig.store.withdraw(&rig.by("bob"), &id, "").await),
        Refusal::NotAuthor
    );

    let second = Protection {
        reviewers: "robots".to_owned(),
        exempt: Vec::new(),
        ..protection("a")
    };
    rig.store.protect(&rig.by("root"), &second).await.unwrap();
    assert_eq!(refusal(rig.approve("bob", &id, None).await), lacks("robots"));
    assert_protected(rig.set_as("dashboard", "a", "new").await);
    rig.store.reject(&rig.by("root"), &id, "").await.unwrap();
    assert_eq!(&*rig.main_of("a").content, "old");
}

#[tokio::test]
async fn nobody_approves_a_proposal_that_was_made_without_a_login() {
    let rig = protected().await;
    let store = rig.in_mode(WriteMode::Propose);
    store.remove(&rig.bed.context(), &key("a")).await.unwrap();
    let id = store.submit(&rig.bed.context()).await.unwrap().unwrap();
    assert_eq!(refusal(rig.approve("bob", &id, None).await), Refusal::AuthorUnknown);
}

#[tokio::test]
async fn the_stored_content_the_groups_of_dubbo_and_an_exempt_role_pass() {
    let rig = protected().await;
    assert_protected(rig.set_as("root", "a", "new").await);
    assert_protected(rig.set_as("app", "missing", "new").await);
    rig.set_as("app", "a", "old").await.unwrap();
    let mapping = ConfigKey::parse("", "mapping", "org.demo.Greeting").unwrap();
    rig.store
        .publish(&rig.by("app"), &mapping, &draft("shop"), Expect::Any)
        .await
        .unwrap();
    rig.set_as("dashboard", "a", "new").await.unwrap();
    assert_eq!(rig.main_of("a").review, Some(Review::Exempt));
}

#[tokio::test]
async fn of_two_concurrent_approvals_one_is_published_and_the_other_stays_readable() {
    let rig = protected().await;
    let slow = rig.propose("ann", "a", "slow").await.unwrap();
    let fast = rig.propose("ann", "a", "fast").await.unwrap();
    rig.bed.group.log.delay_proposals([3, 0]);
    let (late, won) = tokio::join!(rig.approve("bob", &slow, None), rig.approve("bob", &fast, None));
    won.unwrap();
    assert!(matches!(refusal(late), Refusal::Outdated { .. }));
    assert_eq!(&*rig.main_of("a").content, "fast");
    let (_, changes) = rig.store.proposal(&rig.by("ann"), &slow).unwrap();
    assert_eq!(&*changes[0].before.as_ref().unwrap().content, "old");
    assert_eq!(changes[0].after.as_ref().unwrap().content, "slow");
}

#[tokio::test]
async fn an_approval_that_a_withdrawal_overtakes_publishes_nothing() {
    let rig = protected().await;
    let id = rig.propose("ann", "a", "new").await.unwrap();
    let ann = rig.by("ann");
    rig.bed.group.log.delay_proposals([3, 0]);
    let (late, _) = tokio::join!(rig.approve("bob", &id, None), rig.store.withdraw(&ann, &id, ""));
    assert_eq!(
        refusal(late),
        Refusal::Ended {
            decision: Decision::Withdrawn
        }
    );
    assert_eq!(&*rig.main_of("a").content, "old");
}

#[tokio::test]
async fn one_entry_of_the_log_publishes_three_configurations_and_ends_their_proposal() {
    let rig = protected().await;
    let store = rig.in_mode(WriteMode::Propose);
    let items = ["a", "b", "c"].map(|id| (key(id), draft("new")));
    store.import(&rig.by("ann"), &items, Policy::Overwrite).await.unwrap();
    let id = store.submit(&rig.by("ann")).await.unwrap().unwrap();
    assert_eq!(rig.store.proposals(&rig.by("guest")), Ok(Vec::new()));
    assert_eq!(refusal(rig.store.proposal(&rig.by("guest"), &id)), Refusal::NoProposal);

    let entry = rig.bed.group.log.applied_index() + 1;
    rig.approve("bob", &id, None).await.unwrap();
    assert_eq!(["a", "b", "c"].map(|id| rig.main_of(id).revision), [entry; 3]);
    assert_eq!(
        (state_of(&rig, &id), rig.bed.group.log.applied_index()),
        ("approved", entry)
    );
}

/// The rollback needs a number, and with the number of the replaced version it needs a reviewer.
async fn assert_repair_stays(rig: &Rig, target: RollbackTarget) {
    assert_eq!(
        rig.app_rolls_back(target).await.unwrap_err().kind(),
        ErrorKind::VersionNeeded
    );
    let history = rig.store.history(&rig.by("app"), &key("a")).unwrap();
    let last = history
        .iter()
        .find(|it| target != RollbackTarget::PreviousMain || it.entry.gray.is_none());
    let replaced = last.unwrap().before.as_ref().unwrap().version;
    assert_protected(rig.app_rolls_back(RollbackTarget::Version(replaced)).await);
}

#[tokio::test]
async fn a_writer_undoes_the_last_change_and_goes_no_further() {
    let rig = protected().await;
    rig.review("new", None).await;
    rig.app_rolls_back(RollbackTarget::LastChangeWithoutDeletion)
        .await
        .unwrap();
    assert_eq!(&*rig.main_of("a").content, "old");
    assert_repair_stays(&rig, RollbackTarget::LastChange).await;

    rig.review("gray", Some(10)).await;
    rig.store.end_gray(&rig.by("app"), &key("a"), ROLLOUT).await.unwrap();
    assert_repair_stays(&rig, RollbackTarget::LastChange).await;

    rig.store.remove(&rig.by("dashboard"), &key("a")).await.unwrap();
    rig.review("created again", None).await;
    assert_protected(rig.app_rolls_back(RollbackTarget::LastChange).await);
    assert_protected(rig.app_rolls_back(RollbackTarget::LastChangeWithoutDeletion).await);
}

#[tokio::test]
async fn an_approved_rollout_grows_and_is_promoted_freely_and_that_can_be_undone() {
    let rig = protected().await;
    rig.review("new", Some(10)).await;
    assert_eq!(&*rig.main_of("a").content, "old");
    for percent in [50, 5, 80] {
        rig.app_shares(percent).await.unwrap();
    }
    let other = rig.propose("ann", "a", "other").await.unwrap();
    assert!(matches!(
        refusal(rig.approve("bob", &other, Some(10)).await),
        Refusal::RolloutRuns { .. }
    ));
    rig.app_promotes().await.unwrap();
    assert_eq!(&*rig.main_of("a").content, "new");
    rig.app_rolls_back(RollbackTarget::LastChange).await.unwrap();
    assert_eq!(&*rig.main_of("a").content, "old");
    // The last version of the rollout.
    assert_protected(rig.app_rolls_back(RollbackTarget::Version(5)).await);
}

#[tokio::test]
async fn a_rollout_from_before_the_protection_only_shrinks_even_if_it_was_a_draft() {
    let rig = Rig::team("old").await;
    let id = rig.propose("app", "a", "new").await.unwrap();
    rig.approve("app", &id, Some(10)).await.unwrap();
    rig.protect("*").await;
    assert_protected(rig.app_shares(11).await);
    assert_protected(rig.app_promotes().await);
    let smaller = Gray::rollout(5);
    assert_protected(
        rig.store
            .publish_gray(&rig.by("app"), &key("a"), &smaller, &draft("other"), Expect::Any)
            .await,
    );
    rig.app_shares(5).await.unwrap();
    assert_repair_stays(&rig, RollbackTarget::LastChange).await;
}

#[tokio::test]
async fn a_proposed_share_shows_the_content_of_a_rollout_until_that_is_approved() {
    let rig = Rig::team("old").await;
    let id = rig.propose("app", "a", "unreviewed").await.unwrap();
    rig.approve("app", &id, Some(10)).await.unwrap();
    rig.protect("*").await;
    for (percent, compared) in [(20, "old"), (30, "unreviewed")] {
        let store = rig.in_mode(WriteMode::Propose);
        store
            .set_rule(&rig.by("ann"), &key("a"), ROLLOUT, Gray::rollout(percent).rule)
            .await
            .unwrap();
        let id = store.submit(&rig.by("ann")).await.unwrap().unwrap();
        let (_, changes) = rig.store.proposal(&rig.by("bob"), &id).unwrap();
        assert_eq!(&*changes[0].before.as_ref().unwrap().content, compared);
        assert_eq!(changes[0].gray_before, Some(Gray::rollout(percent - 10)));
        rig.approve("bob", &id, None).await.unwrap();
    }
}

#[tokio::test]
async fn a_merged_or_forced_promotion_needs_a_proposal_that_shows_its_result() {
    for (main, result) in [
        ("1\n-\n-\nmain\n", "gray\n-\n-\nmain\n"),
        ("main\n-\n-\n2\n", "gray\n-\n-\n2\n"),
    ] {
        let rig = Rig::team("1\n-\n-\n2\n").await;
        rig.protect("*").await;
        rig.review("gray\n-\n-\n2\n", Some(10)).await;
        rig.review(main, None).await;
        assert_protected(rig.app_promotes().await);
        let store = rig.in_mode(WriteMode::Propose);
        store.promote(&rig.by("ann"), &key("a"), ROLLOUT).await.unwrap();
        let id = store.submit(&rig.by("ann")).await.unwrap().unwrap();
        let (_, changes) = rig.store.proposal(&rig.by("bob"), &id).unwrap();
        assert_eq!(changes[1].after.as_ref().unwrap().content, result);
        assert!(matches!(
            refusal(rig.approve("bob", &id, Some(10)).await),
            Refusal::NoRollout { .. }
        ));
        rig.approve("bob", &id, None).await.unwrap();
        assert_eq!(&*rig.main_of("a").content, result);
        assert_eq!(rig.store.grays(&rig.by("bob"), &key("a")), Ok(Vec::new()));
    }
}

#[tokio::test]
async fn an_import_or_a_deletion_of_600_files_whose_last_is_protected_writes_nothing() {
    let rig = Rig::team("old").await;
    rig.protect("a").await;
    let keys: Vec<_> = (1..600)
        .map(|number| key(&number.to_string()))
        .chain([key("a")])
        .collect();
    let items: Vec<_> = keys.iter().map(|key| (key.clone(), draft("new"))).collect();
    let before = rig.bed.group.log.applied_index();
    let app = rig.by("app");
    assert!(
        rig.store
            .import(&app, &items, Policy::Overwrite)
            .await
            .unwrap()
            .is_refused()
    );
    assert_protected(rig.store.remove_all(&app, &keys).await);
    let proposing = rig.in_mode(WriteMode::Propose);
    proposing.import(&app, &items, Policy::Overwrite).await.unwrap();
    assert!(matches!(
        refusal(proposing.submit(&app).await),
        Refusal::TooLarge { .. }
    ));
    assert_eq!(rig.bed.group.log.applied_index(), before);
}

#[tokio::test]
async fn a_restore_of_protected_configurations_needs_an_emergency_and_is_marked() {
    let other = Rig::team("saved").await;
    other.set_as("app", "unknown", "saved").await.unwrap();
    let saved = other.bed.persistent.saved();
    let rig = protected().await;
    let policy = RestorePolicy::Overwrite;
    let prepare = |mode, user| rig.in_mode(mode).prepare_restore(&rig.by(user), &saved, policy);
    for refused in [
        prepare(WriteMode::Publish, "root"),
        prepare(WriteMode::Emergency, "bob"),
    ] {
        assert!(matches!(refusal(refused), Refusal::ProtectedFromRestore { .. }));
    }
    let signature = prepare(WriteMode::Emergency, "root").unwrap();
    rig.bed
        .naming
        .restore_state(&rig.bed.context(), &saved, policy, &signature)
        .await
        .unwrap();
    for id in ["a", "unknown"] {
        assert_eq!(rig.main_of(id).review.unwrap().emergency_reason(), Some("why"));
    }
}

#[tokio::test]
async fn copies_from_nacos_and_from_the_home_site_pass_and_are_marked() {
    let rig = protected().await;
    let node = rig.bed.context();
    rig.store
        .for_link()
        .publish(&node, &key("a"), &draft("nacos"), Expect::Any)
        .await
        .unwrap();
    assert_eq!(rig.main_of("a").review, Some(Review::NacosCopy));
    let follow = Follow {
        site: "east".to_owned(),
        pattern: protection("*").pattern,
    };
    let follow = Transaction::put_if(follow.key(), None, "".into());
    rig.bed.persistent.transact(follow, node.deadline).await.unwrap();
    rig.store
        .for_site("east")
        .publish(&node, &key("a"), &draft("east"), Expect::Any)
        .await
        .unwrap();
    assert_eq!(rig.main_of("a").review, Some(Review::SiteCopy));
}

#[tokio::test]
async fn a_protection_needs_an_administrator_enforced_logins_and_known_roles() {
    let all = protection("*");
    let open = Rig::start(Limits::default());
    assert_eq!(
        refusal(open.store.protect(&open.bed.context(), &all).await),
        Refusal::NotEnforced
    );
    let rig = Rig::empty_team();
    assert_eq!(
        refusal(rig.store.protect(&rig.by("bob"), &all).await),
        Refusal::NotAdministrator
    );
    assert_eq!(
        refusal(rig.store.unprotect(&rig.by("bob"), &all.pattern).await),
        Refusal::NotAdministrator
    );
    let misspelt = Protection {
        reviewers: "laeds".to_owned(),
        ..all.clone()
    };
    assert!(matches!(
        refusal(rig.store.protect(&rig.by("root"), &misspelt).await),
        Refusal::UnknownRole { .. }
    ));
}

#[tokio::test]
async fn a_protection_holds_at_a_member_that_has_not_applied_it_yet() {
    let rig = Rig::team("old").await;
    // First the member knows no protection, and then only another one.
    for id in ["a", "b"] {
        rig.bed.group.log.transact_elsewhere(protection(id).transaction());
        assert!(!rig.store.needs_proposal(&rig.by("app"), &key(id)));
        assert_protected(rig.set_as("app", id, "new").await);
    }
    rig.bed.group.log.transact_elsewhere(protection("c").transaction());
    rig.set_as("app", "free", "new").await.unwrap();
    rig.store
        .unprotect(&rig.by("root"), &protection("a").pattern)
        .await
        .unwrap();
    rig.set_as("app", "a", "new").await.unwrap();
}

#[tokio::test]
async fn a_backup_restores_protections_and_open_proposals_and_opens_no_ended_one() {
    let first = protected().await;
    let longest = "x".repeat(Limits::default().content_bytes_max);
    let id = first.propose("ann", "a", &longest).await.unwrap();
    let saved = SavedState::read(&first.bed.persistent.saved().write().unwrap()).unwrap();

    let second = Rig::empty_team();
    second
        .restore(&second.bed.context(), &saved, RestorePolicy::Refuse)
        .await
        .unwrap();
    assert_protected(second.set_as("app", "a", "new").await);
    second.approve("bob", &id, None).await.unwrap();
    assert!(second.content("a") == Some(longest));

    first.store.reject(&first.by("bob"), &id, "").await.unwrap();
    first
        .restore(&first.bed.context(), &saved, RestorePolicy::Overwrite)
        .await
        .unwrap();
    assert_eq!(state_of(&first, &id), "rejected");
}

#[tokio::test]
async fn open_proposals_are_limited_for_each_author_and_old_ended_ones_are_forgotten() {
    let rig = protected().await;
    let first = rig.propose("ann", "a", "0").await;
    for number in 1..20 {
        rig.propose("ann", "a", &number.to_string()).await.unwrap();
    }
    assert!(matches!(
        refusal(rig.propose("ann", "a", "20").await),
        Refusal::TooManyOfAuthor { .. }
    ));
    assert_eq!(rig.propose("ann", "a", "0").await, first, "a repeated request");
    for _ in 0..210 {
        let id = rig.propose("bob", "a", "new").await.unwrap();
        rig.store.withdraw(&rig.by("bob"), &id, "").await.unwrap();
    }
    // An open proposal has two records, and an ended one three.
    assert_eq!(rig.bed.persistent.count("config-proposal"), 20 * 2 + 201 * 3);
}

/// The fixture has a key and a hexadecimal value on each line. It must never change.
#[tokio::test]
async fn records_of_format_1_are_read() {
    let rig = Rig::empty_team();
    let deadline = rig.bed.context().deadline;
    rig.bed.persistent.finish_upgrade(deadline).await.unwrap();
    for line in include_str!("approval_format_1.txt").lines() {
        let (key, digits) = line.split_once(' ').unwrap();
        let byte = |at| u8::from_str_radix(&digits[at..at + 2], 16).unwrap();
        let put = Transaction::put_if(key.to_owned(), None, (0..digits.len()).step_by(2).map(byte).collect());
        rig.bed.persistent.transact(put, deadline).await.unwrap();
    }
    assert_eq!(rig.store.protections(&rig.by("ann")), Ok(vec![protection("*")]));
    assert_eq!(rig.main_of("a").review, Some(approval("0000000000")));
    assert_eq!(state_of(&rig, "0000000002"), "rejected");
    assert_eq!(
        refusal(rig.approve("ann", "0000000001", None).await),
        Refusal::OwnProposal
    );
    rig.approve("bob", "0000000001", None).await.unwrap();
    assert_eq!(&*rig.main_of("a").content, "new");
}

#[tokio::test]
async fn the_approval_of_a_rollout_lasts_only_beside_the_main_content_that_its_reviewer_saw() {
    let rig = protected().await;
    rig.review("gray", Some(10)).await;
    rig.review("mistake", None).await;
    assert_protected(rig.app_shares(100).await);
    rig.app_rolls_back(RollbackTarget::LastChange).await.unwrap();
    rig.app_shares(20).await.unwrap();

    rig.review("fix", None).await;
    let propose_half = async || {
        let store = rig.in_mode(WriteMode::Propose);
        store
            .set_rule(&rig.by("ann"), &key("a"), ROLLOUT, Gray::rollout(50).rule)
            .await
            .unwrap();
        store.submit(&rig.by("ann")).await.unwrap().unwrap()
    };
    let (_, changes) = rig.store.proposal(&rig.by("bob"), &propose_half().await).unwrap();
    assert_eq!(&*changes[0].before.as_ref().unwrap().content, "fix");
    rig.app_shares(5).await.unwrap();
    assert_protected(rig.app_shares(100).await);
    assert_repair_stays(&rig, RollbackTarget::LastChange).await;
    rig.approve("bob", &propose_half().await, None).await.unwrap();
    rig.app_shares(100).await.unwrap();
}

#[tokio::test]
async fn a_smaller_share_keeps_the_mark_of_an_emergency() {
    let rig = protected().await;
    let root = rig.by("root");
    let urgent = rig.in_mode(WriteMode::Emergency);
    urgent
        .publish_gray(&root, &key("a"), &Gray::rollout(10), &draft("new"), Expect::Any)
        .await
        .unwrap();
    rig.app_shares(5).await.unwrap();
    let gray = rig.store.grays(&root, &key("a")).unwrap().remove(0);
    assert_eq!(gray.review.unwrap().emergency_reason(), Some("why"));
    assert_protected(rig.app_shares(10).await);
}

#[tokio::test]
async fn the_last_change_of_the_main_content_is_undone_once_also_after_the_end_of_a_gray_version() {
    let rig = protected().await;
    rig.review("gray", Some(10)).await;
    rig.review("new", None).await;
    rig.store.end_gray(&rig.by("app"), &key("a"), ROLLOUT).await.unwrap();
    rig.app_rolls_back(RollbackTarget::PreviousMain).await.unwrap();
    assert_eq!(&*rig.main_of("a").content, "old");
    assert_repair_stays(&rig, RollbackTarget::PreviousMain).await;

    rig.store.remove(&rig.by("dashboard"), &key("a")).await.unwrap();
    rig.review("created again", None).await;
    assert_protected(rig.app_rolls_back(RollbackTarget::PreviousMain).await);
}

#[tokio::test]
async fn an_application_publishes_the_stored_content_with_the_default_type_and_changes_nothing() {
    let rig = protected().await;
    let publish = async |store: &crate::Store, user: &str, content: &str, format: &str| {
        let mut typed = draft(content);
        typed.description = Some(if user == "app" { "" } else { "described" }.to_owned());
        typed.format = Some(format.to_owned());
        store.publish(&rig.by(user), &key("a"), &typed, Expect::Any).await
    };
    publish(&rig.store, "dashboard", "a: 1", "yaml").await.unwrap();
    let before = rig.main_of("a");
    for format in ["", "text"] {
        assert!(!publish(&rig.store, "app", "a: 1", format).await.unwrap().changed);
    }
    assert_protected(publish(&rig.store, "app", "a: 2", "text").await);
    assert_protected(publish(&rig.store, "app", "a: 1", "json").await);
    assert_protected(publish(&rig.in_mode(WriteMode::Publish), "app", "a: 1", "text").await);
    assert_eq!(rig.main_of("a"), before);
}

#[tokio::test]
async fn a_restore_changes_a_protection_only_as_an_emergency() {
    let rig = protected().await;
    let root = rig.by("root");
    let saved = rig.bed.persistent.saved();
    let stricter = Protection {
        exempt: Vec::new(),
        ..protection("*")
    };
    rig.store.protect(&root, &stricter).await.unwrap();
    let prepare = |mode| {
        rig.in_mode(mode)
            .prepare_restore(&root, &saved, RestorePolicy::Overwrite)
    };
    assert!(matches!(
        refusal(prepare(WriteMode::Publish)),
        Refusal::ProtectionInRestore { .. }
    ));
    prepare(WriteMode::Emergency).unwrap();
}

#[tokio::test]
async fn an_interrupted_restore_leaves_nothing_unprotected_and_can_be_repeated() {
    let saved = protected().await.bed.persistent.saved();
    let mut states = BTreeSet::new();
    for writes in 1..8 {
        let rig = interrupted_restore(&saved, writes).await;
        states.insert((rig.store.has_protections(), rig.content("a").is_some()));
        rig.restore(&operator(&rig), &saved, RestorePolicy::Refuse)
            .await
            .unwrap();
        assert_eq!(rig.content("a").as_deref(), Some("old"));

        let rig = interrupted_restore(&saved, writes).await;
        if rig.store.has_protections() {
            rig.review("approved since", None).await;
            let repeated = rig
                .store
                .prepare_restore(&operator(&rig), &saved, RestorePolicy::Overwrite);
            assert!(matches!(refusal(repeated), Refusal::ProtectedFromRestore { .. }));
        }
    }
    assert_eq!(states, BTreeSet::from([(false, false), (true, false), (true, true)]));
}

#[tokio::test]
async fn a_repeated_restore_neither_revives_nor_widens_a_gray_version_that_a_writer_has_stopped() {
    let source = Rig::team("old").await;
    let (app, a) = (source.by("app"), key("a"));
    for percent in [50, 10] {
        // The end in the history is part of the backup, and no change since the restore.
        source.store.end_gray(&app, &a, ROLLOUT).await.unwrap();
        let rollout = Gray::rollout(percent);
        source
            .store
            .publish_gray(&app, &a, &rollout, &draft("bad"), Expect::Any)
            .await
            .unwrap();
    }
    source.protect("*").await;
    let saved = source.bed.persistent.saved();
    let has_rollout = |rig: &Rig| rig.store.read_current(&a).version(Some(ROLLOUT)).is_some();

    for ends in [true, false] {
        let mut rig = interrupted_restore(&saved, 1).await;
        for writes in 2..8 {
            if !has_rollout(&rig) {
                rig = interrupted_restore(&saved, writes).await;
            }
        }
        let table = rig.bed.persistent.table();
        assert!(has_rollout(&rig) && saved.completes_restore(&table, "*:*:config/*", &a.to_string()));
        match ends {
            true => assert!(rig.store.end_gray(&rig.by("app"), &a, ROLLOUT).await.unwrap()),
            false => rig.app_shares(0).await.unwrap(),
        }
        let repeated = rig
            .store
            .prepare_restore(&operator(&rig), &saved, RestorePolicy::Overwrite);
        assert!(matches!(refusal(repeated), Refusal::ProtectedFromRestore { .. }));
    }
}

fn operator(rig: &Rig) -> muster_access::Context {
    muster_access::Context {
        caller: rig.by("root").caller,
        ..rig.bed.context()
    }
}

/// Returns a new cluster in which a restore has stopped after so many entries of the log.
async fn interrupted_restore(saved: &SavedState, writes: u64) -> Rig {
    let rig = Rig::empty_team();
    let (log, context) = (&rig.bed.group.log, operator(&rig));
    let last = log.applied_index() + writes;
    log.delay_proposals([2; 10]);
    let interruption = async {
        while log.applied_index() < last {
            tokio::task::yield_now().await;
        }
    };
    tokio::select! {
        restored = rig.restore(&context, saved, RestorePolicy::Refuse) => restored.unwrap(),
        () = interruption => {}
    }
    rig
}

/// The key must never change.
#[tokio::test]
async fn a_revocation_of_format_1_is_read() {
    let rig = protected().await;
    let id = rig.propose("ann", "a", "new").await.unwrap();
    rig.approve("bob", &id, Some(10)).await.unwrap();
    let stored = format!("config-proposal-revoked/1/{id}/acdbc12986e099e14d8251a106546200");
    let put = Transaction::put_if(stored, None, "public/DEFAULT_GROUP/a".into());
    rig.bed
        .persistent
        .transact(put, rig.bed.context().deadline)
        .await
        .unwrap();
    assert_protected(rig.app_promotes().await);
}

#[tokio::test]
async fn a_pipeline_repeats_its_proposal_with_any_note_and_is_not_stopped_by_its_outdated_ones() {
    let rig = protected().await;
    let ann = rig.by("ann");
    let other = rig.propose("ann", "b", "new").await.unwrap();
    rig.set_as("dashboard", "b", "changed").await.unwrap();
    for run in 0..25 {
        let id = rig.propose("ann", "a", "new").await.unwrap();
        for note in [String::new(), format!("release {run}")] {
            let options = crate::WriteOptions {
                mode: WriteMode::Propose,
                note,
                ..crate::WriteOptions::default()
            };
            let store = rig.store.with_options(options).unwrap();
            store
                .publish(&ann, &key("a"), &draft("new"), Expect::Any)
                .await
                .unwrap();
            assert_eq!(store.submit(&ann).await, Ok(Some(id.clone())));
        }
        rig.set_as("dashboard", "a", &run.to_string()).await.unwrap();
    }
    assert_eq!(
        (rig.store.undecided_proposals(&ann), state_of(&rig, &other)),
        (Some(20), "outdated")
    );
}

#[tokio::test]
async fn no_restore_opens_a_proposal_whose_rejection_is_forgotten() {
    let rig = protected().await;
    let bob = rig.by("bob");
    let rejected = rig.propose("ann", "a", "harmful").await.unwrap();
    let saved = rig.bed.persistent.saved();
    rig.store.reject(&bob, &rejected, "").await.unwrap();
    // The oldest end is forgotten first.
    tokio::time::sleep(Duration::from_millis(5)).await;
    for _ in 0..201 {
        let id = rig.propose("bob", "a", "new").await.unwrap();
        rig.store.withdraw(&bob, &id, "").await.unwrap();
    }
    for policy in [RestorePolicy::Refuse, RestorePolicy::Skip, RestorePolicy::Overwrite] {
        rig.restore(&rig.bed.context(), &saved, policy).await.unwrap();
        assert_eq!(refusal(rig.store.proposal(&bob, &rejected)), Refusal::NoProposal);
    }
}

#[tokio::test]
async fn a_restore_of_what_is_missing_adds_a_proposal_beside_one_that_is_there() {
    let (source, target) = (protected().await, Rig::empty_team());
    let context = target.bed.context();
    source.propose("ann", "a", "first").await.unwrap();
    target
        .restore(&context, &source.bed.persistent.saved(), RestorePolicy::Refuse)
        .await
        .unwrap();
    let second = source.propose("ann", "a", "second").await.unwrap();
    let missing = source.bed.persistent.saved().missing_in(&target.bed.persistent.saved());
    target.restore(&context, &missing, RestorePolicy::Skip).await.unwrap();
    assert!(target.store.proposal(&target.by("bob"), &second).is_ok());
}

#[tokio::test]
async fn an_overtaken_attempt_is_no_failure_in_the_audit() {
    let rig = protected().await;
    let id = rig.propose("ann", "a", "new").await.unwrap();
    AUDITED_FAILURES.set(0);
    rig.bed.group.log.delay_proposals([3, 0]);
    let (approved, ()) = tokio::join!(rig.approve("bob", &id, None), rig.protect("b"));
    assert_eq!((approved, AUDITED_FAILURES.get()), (Ok(()), 0));
}

#[tokio::test]
async fn drafts_leave_room_for_proposals_that_need_a_reviewer() {
    let rig = Rig::team("old").await;
    rig.protect("a").await;
    for author in 0..500 {
        rig.propose(&author.to_string(), "free", "new").await.unwrap();
    }
    assert!(matches!(
        refusal(rig.propose("ann", "free", "new").await),
        Refusal::TooManyDrafts { .. }
    ));
    rig.propose("ann", "a", "new").await.unwrap();
}

#[tokio::test]
async fn all_permissions_without_a_login_neither_remove_nor_pass_a_protection() {
    let rig = protected().await;
    let anybody = rig.bed.context();
    let removed = rig.store.unprotect(&anybody, &protection("*").pattern).await;
    let passed = rig.in_mode(WriteMode::Emergency).remove(&anybody, &key("a")).await;
    assert_eq!(refusal(removed), Refusal::NotAdministrator);
    assert_eq!(refusal(passed), Refusal::NotAdministrator);
}

#[test]
fn the_pattern_of_a_permission_selects_its_configurations() {
    for (text, expected) in [
        ("test:*:*", Some("test:*:config/*")),
        (":G:*", Some("public:G:config/*")),
        ("test:*:config/a:*", Some("test:*:config/a:*")),
        ("test:*:naming/*", None),
        ("test:*", None),
    ] {
        let pattern = ConfigPattern::of_permission(text).map(|it| it.to_string());
        assert_eq!(pattern.as_deref(), expected, "{text}");
    }
}

#[tokio::test]
async fn a_reviewer_is_told_what_the_difference_does_not_show() {
    let rig = protected().await;
    let ann = rig.by("ann");
    rig.review("gray", Some(10)).await;
    let cautions = |id: &str| rig.store.proposal(&ann, id).unwrap().1.pop().unwrap().cautions;
    for (name, content, expected) in [
        ("b.json", "{}", None),
        (
            "b.json",
            "{",
            Some(Caution::SyntaxError {
                format: "json".to_owned(),
                error: muster_config_files::check_syntax("json", "{").unwrap_err(),
            }),
        ),
        ("b.properties", "password=******", Some(Caution::PastedMask { line: 1 })),
        (
            "a",
            "new",
            Some(Caution::OverriddenBy {
                gray: ROLLOUT.to_owned(),
            }),
        ),
    ] {
        let id = rig.propose("ann", name, content).await.unwrap();
        assert_eq!(cautions(&id), Vec::from_iter(expected), "{content}");
    }

    let store = rig.in_mode(WriteMode::Propose);
    store.promote(&ann, &key("a"), ROLLOUT).await.unwrap();
    assert_eq!(cautions(&store.submit(&ann).await.unwrap().unwrap()), []);
    assert_eq!(rig.store.undecided_proposals(&ann), Some(5));

    let zone = |priority| Gray {
        name: "zone".to_owned(),
        priority,
        rule: crate::Rule::parse("labels", "zone=a").unwrap(),
    };
    rig.store
        .publish_gray(&rig.by("dashboard"), &key("c"), &zone(100), &draft("1"), Expect::Any)
        .await
        .unwrap();
    assert_eq!(rig.store.priority_of(&key("c"), "zone"), Some(100));
    store
        .publish_gray(&ann, &key("c"), &zone(0), &draft("1"), Expect::Any)
        .await
        .unwrap();
    assert_eq!(
        cautions(&store.submit(&ann).await.unwrap().unwrap()),
        [Caution::PriorityChanges { from: 100, to: 0 }, Caution::FreePromotion]
    );
}

#[tokio::test]
async fn only_administrators_have_privileges_and_overriding_a_protection_needs_a_login() {
    let rig = protected().await;
    let in_open_mode = rig.bed.context();
    let callers = [rig.by("root"), in_open_mode, rig.by("bob")];
    for (privilege, expected) in [
        (Privilege::OverrideProtections, [true, false, false]),
        (Privilege::DeclareNeedlessEmergency, [true, true, false]),
        (Privilege::RejectAnyProposal, [true, false, false]),
    ] {
        let held = callers.each_ref().map(|caller| privilege.is_held(caller));
        assert_eq!(held, expected, "{privilege:?}");
    }
}
