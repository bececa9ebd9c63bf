//! What a write may undo of the decisions of others.

use super::{Rig, key};
use crate::{Error, Expect, Gray, Intent, Limits, ROLLOUT, RollbackTarget, Rule, WriteOptions};
use muster_model::{ConfigDraft, Consent, ErrorKind, HasKind};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

/// The content `xyz` has these values for the keys `a`, `b` and `c`. Changes of different keys can be merged.
fn draft(values: &str, format: &str) -> ConfigDraft {
    let line = |(name, value)| format!("{name}={value}\n#\n#\n");
    ConfigDraft {
        content: ('a'..).zip(values.chars()).map(line).collect(),
        format: Some(format.to_owned()),
        ..ConfigDraft::default()
    }
}

/// Carries out a step such as `ci gray 100`.
async fn carry_out(rig: &Rig, step: &str, format: &str, consents: &[Consent]) -> Result<(), Error> {
    let options = WriteOptions {
        consents: consents.iter().copied().collect(),
        ends_grays: step.contains("-all"),
        ..WriteOptions::default()
    };
    let words = Vec::from_iter(step.split(' '));
    let (store, by, a) = (rig.store.with_options(options)?, rig.by(words[0]), key("a"));
    let gray = async |share, values| {
        let (gray, draft) = (Gray::rollout(share), draft(values, format));
        store.publish_gray(&by, &a, &gray, &draft, Expect::Any).await.map(drop)
    };
    let back = async |target| store.rollback(&by, &a, target, Expect::Any, None).await.map(drop);
    match words[1..] {
        ["set" | "set-all", values] => store
            .publish(&by, &a, &draft(values, format), Expect::Any)
            .await
            .map(drop),
        ["edit", values] => {
            let opened = Expect::unchanged(store.query(&by, &a)?.as_ref());
            store.publish(&by, &a, &draft(values, format), opened).await.map(drop)
        }
        ["gray", values] => gray(10, values).await,
        ["whole", values] => gray(100, values).await,
        ["stage", values] => gray(0, values).await,
        ["share", percent] => {
            store
                .set_rule(&by, &a, ROLLOUT, Rule::Share(percent.parse().unwrap()))
                .await
        }
        ["promote"] => store.promote(&by, &a, ROLLOUT).await.map(drop),
        ["end"] => store.end_gray(&by, &a, ROLLOUT).await.map(drop),
        ["delete"] => store.remove(&by, &a).await,
        ["rollback" | "rollback-all"] => back(RollbackTarget::LastChange).await,
        ["back" | "back-all", version] => back(RollbackTarget::Version(version.parse().unwrap())).await,
        _ => panic!("{step}"),
    }
}

/// Returns the cluster after `ann set 000` and these steps.
async fn after(steps: &str, format: &str) -> Rig {
    let rig = Rig::start(Limits::default());
    for step in ["ann set 000"].into_iter().chain(steps.split(", ")) {
        carry_out(&rig, step, format, &[Consent::Overrule, Consent::KeepGray])
            .await
            .unwrap();
    }
    rig
}

const REFUSED: &[(&str, &str)] = &[
    ("ann gray 100", "bob gray 200"),
    ("ann gray 100, bob share 20", "bob gray 200"),
    // A hotfix.
    ("bob set 100", "ann set 000"),
    ("bob set 100", "ann set 010"),
    ("bob set 100", "cat gray 010"),
    ("bob set 100, bob set 110", "cat set 010"),
    ("ann set 100, bob edit 200, ann edit 210", "ann set 110"),
    ("bob set 0001", "ann set 010"),
    ("bob set 100, ann set 110", "ann set 000"),
    ("ann set 100, bob set 000", "ann set 110"),
    ("ann gray 100, bob set 010", "ann share 100"),
    ("ann gray 100, bob set 200", "ann share 100"),
    ("ann gray 100, bob set 010, ann gray 110, ann rollback", "ann share 100"),
    ("ann gray 100, ann set 010", "ann share 100"),
    ("ann gray 100, bob set 010, ann set 011", "ann share 100"),
    ("ann gray 100, bob set 010", "ann gray 200"),
    ("ann gray 100, bob set 010, ann promote", "ann set 101"),
    // A rollback or a deletion.
    ("ann set 100, bob rollback", "ann set 100"),
    ("ann set 100, bob rollback", "ann set 110"),
    ("ann set 100, bob rollback", "ann gray 100"),
    ("ann set 100, bob rollback", "ann stage 100"),
    ("ann set 100, bob rollback, ann set 010", "ann set 100"),
    ("ann set 100, ann set 110, bob back 1", "ann set 100"),
    ("ann gray 100, bob set 010, ann promote, bob rollback", "ann gray 100"),
    ("bob delete", "ann set 000"),
    ("ann set 100, bob rollback, cat set 010", "ann set 110"),
    ("ann set 100, ann rollback", "ann set 110"),
    ("ann set 100, ann rollback", "ann whole 100"),
    ("ann set 100, bob rollback", "ann edit 100"),
    // A gray release that was stopped.
    ("ann gray 100, ann share 100, bob rollback", "ann share 100"),
    ("ann gray 100, ann share 100, bob rollback", "ann promote"),
    ("ann gray 100, bob end", "ann gray 100"),
    ("ann gray 100, bob end", "ann set 110"),
    ("ann gray 100, ann end", "ann set 110"),
    ("ann gray 100, ann share 0", "ann promote"),
    ("ann gray 100, ann rollback-all", "ann set 100"),
    ("ann gray 100, bob share 0", "ann promote"),
    ("ann gray 100, bob share 0", "ann gray 110"),
    ("ann gray 100, bob share 5", "ann share 50"),
    ("ann gray 100, bob share 5", "ann promote"),
    ("ann gray 100, bob share 0, bob share 5", "ann promote"),
    ("ann gray 100, bob share 0, bob set 011", "ann promote"),
    ("ann gray 100, bob end, bob gray 200", "ann promote"),
    ("ann gray 100, bob gray 200", "ann share 50"),
    ("ann gray 100, ann promote, bob gray 110", "ann promote"),
    ("ann set 100, bob rollback", "ann edit 110"),
    ("ann gray 100, bob share 0, ann end", "ann gray 100"),
];

const ALLOWED: &[(&str, &str)] = &[
    ("ann gray 100", "ann gray 200"),
    ("ann gray 100", "bob share 50"),
    ("ann gray 100", "bob promote"),
    ("bob gray 100, ann promote, bob gray 110", "ann promote"),
    ("ann gray 100, bob gray 200, ann share 20", "ann promote"),
    ("bob gray 100", "ann set 010"),
    ("bob set 100", "ann set 110"),
    ("bob set 100", "ann set 200"),
    ("bob set 100, ann set 000, ann set 100", "ann set 000"),
    ("bob set 100, ann set 010", "ann set 011"),
    ("ann gray 100, bob set 010", "ann share 5"),
    ("ann gray 100, bob set 200, ann share 20", "ann share 100"),
    ("ann gray 100, bob set 010", "ann promote"),
    ("ann gray 100, bob set 010, ann gray 110", "ann share 100"),
    ("ann set 100, bob rollback", "ann set 200"),
    ("ann set 100, bob rollback", "ann set 010"),
    ("ann set 100, ann rollback", "ann gray 100"),
    ("ann set 100, bob rollback, bob set 100, ann set 200", "ann set 100"),
    ("ann set 100, ann set 200, ann set 210, bob back 3", "ann set 100"),
    ("ann gray 100, bob share 0", "ann gray 200"),
    ("ann gray 100, bob share 0", "ann end"),
    ("ann gray 100, ann end", "ann gray 100"),
    ("ann gray 100, ann end, ann gray 100", "ann set-all 100"),
    ("ann gray 100, ann share 5", "ann share 100"),
    ("ann stage 100", "ann promote"),
    ("ann gray 100, bob promote", "ann gray 100"),
    ("ann gray 100, bob share 0", "bob share 5"),
    ("ann gray 100, bob share 0, ann share 20", "ann promote"),
    ("ann set 100, bob rollback, ann gray 100", "cat promote"),
    ("ann set 100, ann rollback, ann gray 100", "ann promote"),
    ("bob set 100", "ann edit 000"),
    ("ann gray 100, bob set 010, ann gray 110", "bob edit 000"),
    ("ann set 110, bob rollback", "ann edit 120"),
];

#[tokio::test]
async fn only_a_write_that_undoes_the_decision_of_somebody_else_needs_a_consent() {
    for format in ["properties", "text"] {
        for (earlier, last) in REFUSED {
            let rig = after(earlier, format).await;
            let refusal = carry_out(&rig, last, format, &[]).await.map_err(|it| it.kind());
            assert_eq!(refusal, Err(ErrorKind::OverrulesOthers), "{earlier}; {last}");
            carry_out(&rig, last, format, &[Consent::Overrule]).await.unwrap();
        }
        for (earlier, last) in ALLOWED {
            let rig = after(earlier, format).await;
            assert_eq!(carry_out(&rig, last, format, &[]).await, Ok(()), "{earlier}; {last}");
        }
    }
}

#[tokio::test]
async fn a_file_gives_all_clients_a_change_that_a_gray_release_is_trying_only_on_purpose() {
    for (earlier, last, is_published) in [
        ("ann gray 100", "ann set 110", false),
        ("ann gray 100, ann set 010", "ann set 110", false),
        ("ann gray 100", "ann set 200", false),
        ("ann gray 00", "ann set 00", false),
        ("ann gray 100", "bob set 200", true),
        ("ann gray 100", "ann set 010", true),
        ("ann gray 100", "ann edit 110", true),
        ("ann gray 100", "ann set-all 110", true),
        ("ann gray 100, ann set 010, ann share 0", "ann set 000", true),
        ("ann gray 100, ann share 100", "ann set 100", true),
    ] {
        let rig = after(earlier, "properties").await;
        let refusal = carry_out(&rig, last, "properties", &[]).await.err();
        assert_eq!(
            refusal.map(|it| it.kind()),
            (!is_published).then_some(ErrorKind::ReachesNobody),
            "{last}"
        );
    }
}

#[tokio::test]
async fn a_promotion_merges_what_has_followed_a_hotfix_that_the_gray_version_has_taken_over() {
    for (last, promoted) in [
        ("bob back 1", "100"),
        ("ann edit 000", "100"),
        ("bob set 020", "120"),
        ("ann rollback", "110"),
    ] {
        let rig = after(
            &format!("ann gray 100, bob set 010, ann gray 110, {last}"),
            "properties",
        )
        .await;
        carry_out(&rig, "ann promote", "", &[]).await.unwrap();
        assert_eq!(rig.content("a"), Some(draft(promoted, "").content), "{last}");
    }
}

#[tokio::test]
async fn the_undo_of_what_may_be_the_repair_of_a_colleague_needs_a_number() {
    for (earlier, needs_number) in [
        ("ci set 100, bob set 200", true),
        ("ann set 100, bob set 210", true),
        ("bob delete", true),
        ("ci set 100, bob delete", true),
        ("ci set 100, ann set 200", true),
        ("ci set 100, ann set 110", false),
        ("ann set 100, ann set 200", false),
        ("ci gray 100, bob gray 200", true),
        ("ci gray 100, bob share 50", false),
        ("ci set 100, bob gray 200", true),
        ("ci set 100, bob gray 110", false),
        ("ci set 100, ci set 200", true),
        ("ci set 100, ci set 110", false),
        ("ci set 100, bob set 110", true),
        ("ci set 100", false),
        ("ci set 100, ann rollback, bob set 010", true),
        ("ci set 100, ann delete", false),
    ] {
        let rig = after(earlier, "properties").await;
        let refusal = carry_out(&rig, "ann rollback", "", &[]).await.err().map(|it| it.kind());
        assert_eq!(refusal, needs_number.then_some(ErrorKind::VersionNeeded), "{earlier}");
        carry_out(&rig, "ann back 1", "", &[]).await.unwrap();
        let rig = after(earlier, "properties").await;
        carry_out(&rig, "ann rollback", "", &[Consent::Overrule]).await.unwrap();
    }
}

#[tokio::test]
async fn a_third_person_needs_a_number_to_bring_a_first_publication_back() {
    let rig = after("bob set 100", "properties").await;
    let refusal = carry_out(&rig, "cat rollback", "", &[]).await.map_err(|it| it.kind());
    assert_eq!(refusal, Err(ErrorKind::VersionNeeded));
    carry_out(&rig, "cat back 1", "", &[]).await.unwrap();
}

#[tokio::test]
async fn the_end_of_all_gray_releases_is_no_answer_if_the_main_content_has_changed_during_one() {
    for (earlier, needs_number) in [
        ("ci gray 100, ci set 010, bob share 0", true),
        ("ci gray 100, ci set 010, bob end", true),
        ("ci gray 100, bob set 010", true),
        ("ci gray 100, ci set 010", true),
        ("ci gray 100, ann set 010", false),
        ("ci set 010, ci gray 110, bob share 0", false),
        ("ci gray 100, ci set 010, bob rollback-all", false),
    ] {
        let rig = after(earlier, "properties").await;
        let refusal = carry_out(&rig, "ann rollback-all", "", &[])
            .await
            .err()
            .map(|it| it.kind());
        assert_eq!(refusal, needs_number.then_some(ErrorKind::VersionNeeded), "{earlier}");
    }
}

#[tokio::test]
async fn a_rollback_that_ends_all_gray_releases_starts_none() {
    let rig = after("ann gray 100, ann promote, ann set 110", "properties").await;
    let refusal = carry_out(&rig, "bob back-all 2", "", &[]).await.unwrap_err();
    assert!(refusal.to_string().contains("--to-all"), "{refusal}");
    carry_out(&rig, "bob back-all 4", "", &[]).await.unwrap();
    assert_eq!(rig.content("a"), Some(draft("100", "").content));
}

#[tokio::test]
async fn a_publication_does_not_replace_a_rollback_that_overtakes_its_plan() {
    let rig = after("ci set 100", "properties").await;
    let (store, ci, a) = (
        rig.store.with_options(WriteOptions::default()).unwrap(),
        rig.by("ci"),
        key("a"),
    );
    let intent = Intent::Publish {
        key: &a,
        draft: &draft("110", "properties"),
        gray: None,
        expect: Expect::Any,
    };
    let (_, changes) = store.prepare(&ci, &intent).await.unwrap();
    carry_out(&rig, "ann rollback", "", &[]).await.unwrap();
    assert_eq!(store.write_batches(&ci, None, changes).await, Err(Error::Changed));
}

/// Three people keep a file each. A step fetches the content into it, or else gives a key a new value and publishes the file.
async fn check_files(steps: Vec<(usize, Option<usize>)>) {
    let rig = after("ann set 000", "properties").await;
    let mut stored = ['0'; 3];
    // Each file, and the content that it was made from.
    let mut files = [(stored, stored); 3];
    for ((person, edited), value) in steps.into_iter().zip('a'..) {
        let (file, source) = &mut files[person];
        let Some(edited) = edited else {
            (*file, *source) = (stored, stored);
            continue;
        };
        file[edited] = value;
        let undoes = (0..3).any(|key| file[key] == source[key] && stored[key] != source[key]);
        let step = format!("{} set {}", ["ann", "bob", "cat"][person], String::from_iter(*file));
        let is_published = carry_out(&rig, &step, "properties", &[]).await.is_ok();
        assert_eq!(is_published, !undoes, "{step}");
        if is_published {
            (stored, *source) = (*file, *file);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_file_is_refused_exactly_if_it_has_a_value_that_others_have_changed_since_it_was_fetched(
        steps in vec((0..3_usize, proptest::option::weighted(0.7, 0..3_usize)), 1..25),
    ) {
        tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(check_files(steps));
    }
}
