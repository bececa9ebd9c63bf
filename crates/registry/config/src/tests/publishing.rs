//! Promotions, notes, cipher texts, and publications beside gray versions.

use super::{Rig, draft, key};
use crate::{
    Cause, Effect, Error, Expect, Gray, Import, Intent, Limits, MergeObstacle, NOTE_CHARS_MAX, Policy, ROLLOUT, Rule,
    Store, WriteOptions,
};
use muster_model::{ConfigDraft, Consent, ErrorKind, HasKind};
use muster_persistent::{ConfigChange, ConfigWrite};

const CIPHER_TEXT: &str = "c2l4dGVlbiBieXRlcyBoZXJl";

impl Rig {
    fn operator(&self, change: impl FnOnce(&mut WriteOptions)) -> Store {
        let mut options = WriteOptions::default();
        change(&mut options);
        self.store.with_options(options).unwrap()
    }

    async fn roll_out(&self, id: &str, draft: &ConfigDraft) {
        let (context, key, gray) = (self.bed.context(), key(id), Gray::rollout(10));
        self.store
            .publish_gray(&context, &key, &gray, draft, Expect::Any)
            .await
            .unwrap();
    }

    /// Writes the command of version 0.2.0, which records no base.
    async fn roll_out_at_level_3(&self, id: &str, content: &str) {
        self.store_gray_unchecked(id, &Gray::rollout(10), content).await;
    }

    async fn store_gray_unchecked(&self, id: &str, gray: &Gray, content: &str) {
        let change = ConfigChange {
            name: key(id).to_string(),
            gray: gray.record_of_stored().ok(),
            put: Some(crate::content::entry::put_of(&draft(content))),
            ..ConfigChange::default()
        };
        let write = ConfigWrite {
            changes: vec![change],
            at_ms: self.bed.clock.wall_ms(),
            history_bytes_max: self.store.limits().history_bytes_max as u64,
            ..ConfigWrite::default()
        };
        self.bed
            .persistent
            .configure(write, self.bed.context().deadline)
            .await
            .unwrap();
    }

    async fn promote(&self, id: &str) -> Result<String, Error> {
        self.operator(|_| {})
            .promote(&self.bed.context(), &key(id), ROLLOUT)
            .await?;
        Ok(self.content(id).unwrap())
    }
}

fn encrypted(content: &str, data_key: &str) -> ConfigDraft {
    ConfigDraft {
        data_key: Some(data_key.to_owned()),
        ..draft(content)
    }
}

/// The invariant: a promotion keeps each setting that either side has changed. It refuses exactly if both have changed one.
/// Changes of the main content count as shared if the gray version was last published with all of them.
#[tokio::test]
async fn a_promotion_loses_no_change_of_either_side() {
    let rig = Rig::start(Limits::default());
    let text = |values: &[usize; 6]| -> String {
        let lines = values.iter().enumerate();
        lines.map(|(name, value)| format!("key{name}: {value}\n")).collect()
    };
    let mut outcomes = [0, 0];
    for seed in 0..200 {
        let (id, mut draws) = (format!("{seed}.yml"), 0);
        let mut below = |end: usize| {
            draws += 1;
            (crate::content::digest::digest(&format!("{seed} {draws}")) % end as u128) as usize
        };
        let mut main = [0; 6];
        for _ in 0..=below(2) {
            main[below(6)] = below(3);
            rig.publish(&id, &text(&main), None).await.unwrap();
        }
        let (first, mut base, mut gray, is_old) = (main, main, main, below(2) == 0);
        for step in 0..=below(8) {
            if step > 0 && below(2) == 0 {
                main[below(6)] = below(3);
                rig.publish(&id, &text(&main), None).await.unwrap();
                continue;
            }
            let before = gray;
            gray[below(6)] = below(3);
            if gray != before {
                let has_all = (0..6).all(|it| main[it] == first[it] || main[it] == gray[it]);
                base = if has_all { main } else { first };
            }
            match is_old {
                true => rig.roll_out_at_level_3(&id, &text(&gray)).await,
                false => rig.roll_out(&id, &draft(&text(&gray))).await,
            }
        }
        let touch = (0..6).any(|it| main[it] != base[it] && gray[it] != base[it] && main[it] != gray[it]);
        let merged = std::array::from_fn(|it| if gray[it] == base[it] { main[it] } else { gray[it] });
        let promoted = rig.promote(&id).await;
        let grays = rig.store.grays(&rig.bed.context(), &key(&id)).unwrap().len();
        let expected = if touch {
            (false, text(&main), 1)
        } else {
            (true, text(&merged), 0)
        };
        assert_eq!(
            (promoted.is_ok(), rig.content(&id).unwrap(), grays),
            expected,
            "seed {seed}"
        );
        outcomes[usize::from(touch)] += 1;
    }
    assert!(outcomes.iter().all(|count| *count > 0), "{outcomes:?}");
}

#[tokio::test]
async fn a_promotion_without_its_base_is_refused_until_it_is_forced() {
    let rig = Rig::start(Limits::default());
    let context = rig.bed.context();
    for id in ["old", "new", "quiet"] {
        rig.publish(id, "a\nb\nc\n", None).await.unwrap();
        match id {
            "old" => rig.roll_out_at_level_3(id, "a\nb\nC\n").await,
            _ => rig.roll_out(id, &draft("a\nb\nC\n")).await,
        }
        for number in 0..=100 {
            match id {
                "quiet" => {
                    rig.store
                        .set_rule(&context, &key(id), ROLLOUT, Rule::Share(number))
                        .await
                }
                _ => rig.publish(id, &format!("{number}\nb\nc\n"), None).await,
            }
            .unwrap();
        }
    }
    rig.roll_out("quiet", &draft("a\nB\nC\n")).await;
    assert_eq!(rig.promote("quiet").await.unwrap(), "a\nB\nC\n");
    for id in ["old", "new"] {
        assert_eq!(rig.promote(id).await, Err(Error::NotMerged(MergeObstacle::BaseUnknown)));
        let forcing = rig.operator(|it| it.forces_promotion = true);
        forcing.promote(&context, &key(id), ROLLOUT).await.unwrap();
        assert_eq!(rig.content(id).unwrap(), "a\nb\nC\n");
    }
}

#[tokio::test]
async fn a_promotion_keeps_details_and_makes_up_no_content() {
    let rig = Rig::start(Limits::default());
    let described = |content, text: &str| ConfigDraft {
        description: Some(text.to_owned()),
        ..draft(content)
    };
    use MergeObstacle::{Conflict, Detail, Encrypted, InvalidResult};
    for (id, base, gray, main, obstacle) in [
        ("kept", Some(draft("a")), draft("b"), described("a", "new"), None),
        (
            "both",
            Some(draft("a")),
            described("b", "x"),
            described("a", "y"),
            Some(Detail("description")),
        ),
        ("late", None, draft("a"), draft("b"), Some(Conflict(1))),
        (
            "twice.toml",
            Some(draft("a=1\n")),
            draft("b=1\na=1\n"),
            draft("a=1\nb=2\n"),
            Some(InvalidResult),
        ),
        (
            "twice.properties",
            Some(draft("a=1\n")),
            draft("b=1\na=1\n"),
            draft("a=1\nb=2\n"),
            Some(InvalidResult),
        ),
        (
            "cipher",
            Some(encrypted("a\nb", "k")),
            encrypted("A\nb", "k"),
            encrypted("a\nB", "k"),
            Some(Encrypted),
        ),
    ] {
        let (context, key) = (rig.bed.context(), key(id));
        if let Some(base) = base {
            rig.store.publish(&context, &key, &base, Expect::Any).await.unwrap();
        }
        rig.roll_out(id, &gray).await;
        rig.store.publish(&context, &key, &main, Expect::Any).await.unwrap();
        assert_eq!(rig.promote(id).await.err(), obstacle.map(Error::NotMerged), "{id}");
    }
    let kept = rig.store.query(&rig.bed.context(), &key("kept")).unwrap().unwrap();
    assert_eq!((&*kept.content, &*kept.description), ("b", "new"));
}

#[tokio::test]
async fn a_version_has_its_own_note_and_cause() {
    let rig = Rig::start(Limits::default());
    let (context, a) = (rig.bed.context(), key("a"));
    let noting = |note: &str| rig.operator(|it| it.note = note.to_owned());
    noting(" first ")
        .publish(&context, &a, &draft("1"), Expect::Any)
        .await
        .unwrap();
    let again = noting("again").publish(&context, &a, &draft("1"), Expect::Any).await;
    assert!(!again.unwrap().changed);
    rig.roll_out("a", &draft("2")).await;
    rig.promote("a").await.unwrap();
    noting("bad")
        .rollback(&context, &a, crate::RollbackTarget::Version(1), Expect::Any, None)
        .await
        .unwrap();
    rig.publish("a", "3", None).await.unwrap();
    noting("gone").remove(&context, &a).await.unwrap();
    let history = rig.store.history(&context, &a).unwrap();
    let rows: Vec<_> = history
        .iter()
        .rev()
        .map(|it| (&*it.entry.note, it.entry.cause.clone()))
        .collect();
    let (plain, promoted) = (
        |note| (note, Cause::Published),
        ("", Cause::Promoted(ROLLOUT.to_owned())),
    );
    let rolled_back = ("bad", Cause::RolledBack(1));
    assert_eq!(
        rows,
        [
            plain("first"),
            plain(""),
            plain(""),
            promoted,
            rolled_back,
            plain(""),
            plain("gone")
        ]
    );
    noting(&"ü".repeat(NOTE_CHARS_MAX));
    for note in ["a\nb".to_owned(), "a".repeat(NOTE_CHARS_MAX + 1)] {
        assert!(
            rig.store
                .with_options(WriteOptions {
                    note,
                    ..WriteOptions::default()
                })
                .is_err()
        );
    }
}

#[tokio::test]
async fn no_write_of_an_operator_replaces_a_cipher_text_unasked() {
    let rig = Rig::start(Limits::default());
    let (context, store) = (rig.bed.context(), rig.operator(|_| {}));
    for (id, data_key) in [("a", "key"), ("cipher-a", "")] {
        let (key, cipher_text) = (key(id), encrypted(CIPHER_TEXT, data_key));
        rig.publish(id, "a: 1", None).await.unwrap();
        store.publish(&context, &key, &cipher_text, Expect::Any).await.unwrap();
        rig.roll_out(id, &draft("a: 2")).await;
        let (plain, beta) = (draft("a: 3"), Gray::beta("10.0.0.1").unwrap());
        for written in [
            store.publish(&context, &key, &plain, Expect::Any).await,
            store
                .publish(&context, &key, &encrypted("a: 3", data_key), Expect::Any)
                .await,
            store.publish_gray(&context, &key, &beta, &plain, Expect::Any).await,
            store
                .rollback(&context, &key, crate::RollbackTarget::Version(1), Expect::Any, None)
                .await,
            store.promote(&context, &key, ROLLOUT).await,
        ] {
            assert!(written.unwrap_err().to_string().contains("is encrypted"));
        }
        let items = [(key.clone(), plain.clone())];
        let refusal = store.import(&context, &items, Policy::Overwrite).await.unwrap_err();
        assert_eq!(refusal.kind(), ErrorKind::ConfigEncrypted);
        assert!(!store.import(&context, &items, Policy::Skip).await.unwrap().is_refused());
        assert_eq!(rig.content(id).unwrap(), CIPHER_TEXT);
        let newer = encrypted(&CIPHER_TEXT.repeat(2), data_key);
        store.publish(&context, &key, &newer, Expect::Any).await.unwrap();
        let allowing = rig.operator(|it| it.consents = [Consent::PlainText].into());
        allowing.publish(&context, &key, &plain, Expect::Any).await.unwrap();
    }
}

#[tokio::test]
async fn a_stored_rule_that_is_refused_today_does_not_block_its_rollback() {
    let rig = Rig::start(Limits::default());
    let mut beta = Gray::beta("10.0.0.1").unwrap();
    beta.rule = Rule::Addresses(vec!["größe".to_owned()]);
    assert!(beta.record().is_err());
    rig.publish("a", "main", None).await.unwrap();
    rig.store_gray_unchecked("a", &beta, "good").await;
    rig.store_gray_unchecked("a", &beta, "bad").await;
    let (context, a) = (rig.bed.context(), key("a"));
    let undo = Intent::Rollback(&a, crate::RollbackTarget::LastChange);
    rig.operator(|_| {}).apply(&context, &undo, &[]).await.unwrap();
    assert_eq!(rig.store.grays(&context, &a).unwrap()[0].content.as_str(), "good");
}

#[tokio::test]
async fn a_publication_names_the_gray_versions_that_override_it_or_ends_them() {
    let rig = Rig::start(Limits::default());
    let (context, a, beta) = (rig.bed.context(), key("a"), Gray::beta("10.0.0.1").unwrap());
    let (store, ending) = (rig.operator(|_| {}), rig.operator(|it| it.ends_grays = true));
    rig.roll_out("a", &draft("gray")).await;
    let first = store
        .publish_gray(&context, &a, &beta, &draft("beta"), Expect::Any)
        .await;
    assert_eq!(first.unwrap().overridden_by, []);
    let main = store.publish(&context, &a, &draft("main"), Expect::Any).await;
    assert_eq!(main.unwrap().overridden_by, [beta, Gray::rollout(10)]);
    let items = [(a.clone(), draft("main"))];
    let step = store
        .import(&context, &items, Policy::Abort)
        .await
        .unwrap()
        .steps
        .remove(0);
    assert_eq!((step.effect, step.overridden_by.len()), (Effect::Unchanged, 2));
    let late = ending.publish(&context, &a, &draft("late"), Expect::Absent).await;
    assert_eq!(
        (late, store.grays(&context, &a).unwrap().len()),
        (Err(Error::Changed), 2)
    );
    ending.import(&context, &items, Policy::Abort).await.unwrap();
    assert_eq!(store.grays(&context, &a).unwrap(), []);
    rig.roll_out("a", &draft("gray")).await;
    ending.promote(&context, &a, ROLLOUT).await.unwrap();
    assert_eq!(rig.content("a").unwrap(), "gray");
}

#[tokio::test]
async fn an_import_replaces_only_the_version_that_its_plan_has_shown() {
    let (rig, items) = (Rig::start(Limits::default()), [(key("a"), draft("imported"))]);
    let context = rig.bed.context();
    // Somebody creates it, changes it, deletes it, and does nothing.
    for (meanwhile, effect) in [
        (Some("1"), Effect::Conflict),
        (Some("2"), Effect::Conflict),
        (None, Effect::Conflict),
        (None, Effect::Create),
    ] {
        let plan = rig
            .store
            .plan(&context, &Intent::Import(Import::of(&items, Policy::Overwrite)))
            .await
            .unwrap();
        if let Some(content) = meanwhile {
            rig.publish("a", content, None).await.unwrap();
        } else {
            rig.store.remove(&context, &key("a")).await.unwrap();
        }
        let shown = [Some(plan.steps[0].revision)];
        let done = rig
            .store
            .apply(
                &context,
                &Intent::Import(Import {
                    revisions: &shown,
                    ..Import::of(&items, Policy::Overwrite)
                }),
                &[],
            )
            .await
            .unwrap();
        assert_eq!(done.steps[0].effect, effect);
        assert_eq!(rig.content("a").as_deref() == meanwhile, effect == Effect::Conflict);
    }
}

#[tokio::test]
async fn a_promotion_publishes_only_what_its_plan_has_shown() {
    let (rig, key) = (Rig::start(Limits::default()), key("a"));
    let context = rig.bed.context();
    rig.roll_out("a", &draft("tried")).await;
    let plan = rig.store.promotion(&context, &key, ROLLOUT).unwrap();
    rig.roll_out("a", &draft("untried")).await;
    rig.publish("a", "main", None).await.unwrap();
    for (gray, main) in [(Some(plan.gray.revision), None), (None, Some(plan.main_revision()))] {
        assert_eq!(
            rig.store.promote_if(&context, &key, ROLLOUT, gray, main).await,
            Err(Error::Changed)
        );
    }
}
