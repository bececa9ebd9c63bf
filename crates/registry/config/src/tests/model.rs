//! Random sequences of operations on two clusters that exchange backups, against a small model.

use super::{Rig, draft, key};
use crate::{Effect, Error, Expect, Gray, Limits, MergeObstacle, Operation, Policy, RollbackTarget};
use md5::{Digest, Md5};
use muster_access::Context;
use muster_persistent::{GRAYS_MAX, RestorePolicy, SavedState};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};

const IDS: [&str; 4] = ["a", "b", "c", "d"];
const ENTRIES_MAX: usize = 14;
/// About six rows.
const SMALL_HISTORY: usize = 3_000;
/// A configuration with more versions loses the oldest.
const ROWS_MAX: u64 = 100;
/// The source of the writes that must not replace anything.
const CAUTIOUS: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 9));

type Id = &'static str;
/// A configuration, with the name of a gray version or without one for the main content.
type Slot = (Id, Option<String>);
/// The MD5 of each version that clients get.
type Served = BTreeMap<Slot, String>;
/// The MD5 of the main content with which a gray version began, if the model knows it. `None` if there was no main content.
type Bases = BTreeMap<Slot, Option<String>>;

#[derive(Clone, Debug)]
enum Op {
    Set(Id, u8),
    Gray(Id, u8, u8),
    Promote(Id, u8),
    End(Id, u8),
    Rollback(Id, u64),
    Delete(Id),
    Clone(Id, Id, Policy),
    Import(Vec<(Id, u8)>, Policy),
    Save,
    Restore(usize, RestorePolicy),
}

fn op() -> impl Strategy<Value = Op> {
    let id = || prop_oneof![Just(IDS[0]), prop::sample::select(&IDS[..])];
    let (content, gray) = (|| 0..30_u8, || prop_oneof![0..2_u8, 8..12_u8]);
    let policy = || prop::sample::select(&[Policy::Abort, Policy::Skip, Policy::Overwrite][..]);
    let restores = prop::sample::select(&[RestorePolicy::Refuse, RestorePolicy::Skip, RestorePolicy::Overwrite][..]);
    prop_oneof![
        3 => (id(), content()).prop_map(|(id, content)| Op::Set(id, content)),
        3 => (id(), gray(), content()).prop_map(|(id, gray, content)| Op::Gray(id, gray, content)),
        3 => (id(), gray()).prop_map(|(id, gray)| Op::Promote(id, gray)),
        1 => (id(), gray()).prop_map(|(id, gray)| Op::End(id, gray)),
        1 => (id(), 1..8_u64).prop_map(|(id, number)| Op::Rollback(id, number)),
        1 => id().prop_map(Op::Delete),
        1 => (id(), id(), policy()).prop_map(|(from, to, policy)| Op::Clone(from, to, policy)),
        1 => (vec((id(), content()), 1..4), policy()).prop_map(|(items, policy)| Op::Import(items, policy)),
        2 => Just(Op::Save),
        3 => (0..8_usize, restores).prop_map(|(backup, policy)| Op::Restore(backup, policy)),
    ]
}

/// Operations that run at the same time in one cluster, and the delays of their commands.
type Step = (usize, Vec<Op>, Vec<u8>);

fn step() -> impl Strategy<Value = Step> {
    (0..2_usize, prop_oneof![vec(op(), 1), vec(op(), 2..4)], vec(0..4_u8, 6))
}

fn md5(content: &str) -> String {
    Md5::digest(content)
        .iter()
        .flat_map(|byte| [byte >> 4, byte & 15])
        .filter_map(|digit| char::from_digit(digit.into(), 16))
        .collect()
}

fn gray(number: u8) -> Gray {
    Gray::tag(&format!("t{number}")).unwrap()
}

#[derive(Clone)]
struct Backup {
    saved: SavedState,
    served: Served,
    bases: Bases,
}

/// What an operation has done according to its answer. `None` removes a version.
#[derive(Default)]
struct Answer {
    writes: Vec<(Slot, Option<String>)>,
    /// What a failed operation may have written, if another one has come in between.
    doubtful: Served,
    backup: Option<Backup>,
    /// Those of the gray versions that it has started or restored.
    bases: Bases,
}

struct Cluster {
    rig: Rig,
    served: Served,
    bases: Bases,
    /// Every content that was served or acknowledged.
    published: BTreeSet<(Id, String)>,
    /// The content that each number has had. `None` for a removal.
    meanings: BTreeMap<(Id, u64), Option<String>>,
    /// The name of the gray version that each number belongs to.
    slots: BTreeMap<(Id, u64), Option<String>>,
}

impl Cluster {
    async fn start(history_bytes_max: usize) -> Self {
        let rig = Rig::start(Limits {
            entries_max: ENTRIES_MAX,
            history_bytes_max,
            ..Limits::default()
        });
        rig.bed.group.log.set_members(Vec::new());
        rig.bed
            .persistent
            .finish_upgrade(rig.bed.context().deadline)
            .await
            .unwrap();
        Self {
            rig,
            served: Served::new(),
            bases: Bases::new(),
            published: BTreeSet::new(),
            meanings: BTreeMap::new(),
            slots: BTreeMap::new(),
        }
    }

    fn context(&self, may_replace: bool) -> Context {
        let mut context = self.rig.bed.context();
        if !may_replace {
            context.source = CAUTIOUS;
        }
        context
    }

    fn observe(&self) -> Served {
        let mut served = Served::new();
        for id in IDS {
            for entry in self.rig.store.read_current(&key(id)).entries() {
                served.insert((id, entry.gray.clone().map(|gray| gray.name)), md5(&entry.content));
            }
        }
        served
    }

    async fn run(&self, op: Option<&Op>, backups: &[Backup], is_alone: bool) -> Answer {
        let (store, context) = (&self.rig.store, self.context(true));
        let writes = match op.cloned() {
            None => Ok(Vec::new()),
            Some(Op::Set(id, content)) => {
                let content = content.to_string();
                let done = store.publish(&context, &key(id), &draft(&content), Expect::Any).await;
                done.map(|_| vec![((id, None), Some(md5(&content)))])
            }
            Some(Op::Gray(id, number, content)) => {
                let (gray, content) = (gray(number), content.to_string());
                let done = store
                    .publish_gray(&context, &key(id), &gray, &draft(&content), Expect::Any)
                    .await;
                done.map(|_| vec![((id, Some(gray.name)), Some(md5(&content)))])
            }
            Some(Op::Promote(id, number)) => {
                let name = gray(number).name;
                let (done, slot) = (store.promote(&context, &key(id), &name).await, (id, Some(name)));
                match (&done, self.promoted(&slot).filter(|_| is_alone)) {
                    (Ok(done), Some(expected)) => assert_eq!(Some(&done.md5), expected, "the promotion of {slot:?}"),
                    (Err(Error::NotMerged(MergeObstacle::BaseUnknown)), Some(_)) => {
                        let base = self.bases[&slot].as_ref().expect("a missing content needs no history");
                        let history = store.history(&context, &key(id)).unwrap();
                        assert!(
                            history
                                .iter()
                                .all(|it| it.entry.gray.is_some() || it.entry.md5 != *base)
                        );
                    }
                    (Err(error @ Error::NotMerged(_)), Some(expected)) => assert_eq!(expected, None, "{error}"),
                    _ => {}
                }
                done.map(|it| vec![(slot, None), ((id, None), Some(it.md5))])
            }
            Some(Op::End(id, number)) => {
                let name = gray(number).name;
                let done = store.end_gray(&context, &key(id), &name).await;
                done.map(|_| vec![((id, Some(name)), None)])
            }
            Some(Op::Rollback(id, number)) => {
                let (key, target) = (key(id), RollbackTarget::Version(number));
                let done = store.rollback(&context, &key, target, Expect::Any, None).await;
                let meant = self.meanings.get(&(id, number)).cloned().flatten();
                // The version returns to the clients that had it. A small history may have dropped it by now.
                let gray = || {
                    store
                        .version(&context, &key, number)
                        .ok()
                        .map(|it| it.entry.gray.map(|gray| gray.name))
                };
                let gray = self.slots.get(&(id, number)).cloned().or_else(gray).flatten();
                done.map(|it| vec![((id, gray), meant.or(Some(it.md5)))])
            }
            Some(Op::Delete(id)) => {
                let slots = (0..12).map(|number| Some(gray(number).name)).chain([None]);
                let done = store.remove(&context, &key(id)).await;
                done.map(|()| slots.map(|name| ((id, name), None)).collect())
            }
            Some(Op::Clone(from, to, policy)) => {
                self.import(Vec::from_iter(self.rig.content(from).map(|it| (to, it))), policy)
                    .await
            }
            Some(Op::Import(items, policy)) => {
                let items = items.into_iter().map(|(id, content)| (id, content.to_string()));
                self.import(items.collect(), policy).await
            }
            Some(Op::Save) => {
                let saved = SavedState::read(&self.rig.bed.persistent.saved().write().unwrap()).unwrap();
                let served = self.observe();
                let bases = if is_alone { self.bases.clone() } else { Bases::new() };
                return Answer {
                    backup: Some(Backup { saved, served, bases }),
                    ..Answer::default()
                };
            }
            Some(Op::Restore(index, policy)) => match backups.iter().cycle().nth(index) {
                Some(backup) => return self.restore(backup, policy, is_alone).await,
                None => Ok(Vec::new()),
            },
        };
        let writes = match writes {
            Ok(writes) => writes,
            Err(
                Error::Full(_) | Error::TooManyGrays { .. } | Error::NotFound(_) | Error::Changed | Error::NotMerged(_),
            ) => Vec::new(),
            Err(error) => panic!("{op:?}: {error}"),
        };
        let started = writes.iter().filter(|(slot, md5)| slot.1.is_some() && md5.is_some());
        // A rollback brings the base of the earlier version back, which the model does not keep.
        let started =
            started.filter(|(slot, _)| !self.served.contains_key(slot) && !matches!(op, Some(Op::Rollback(..))));
        let base = |(slot, _): &(Slot, _)| (slot.clone(), self.served.get(&(slot.0, None)).cloned());
        Answer {
            bases: started.map(base).collect(),
            writes,
            ..Answer::default()
        }
    }

    /// Returns the main content after a promotion, if the model knows the base. A content is one line, so two changes conflict:
    /// that is `Some(None)`.
    fn promoted(&self, slot: &Slot) -> Option<Option<&String>> {
        let (base, gray) = (self.bases.get(slot)?.as_ref(), self.served.get(slot)?);
        Some(match self.served.get(&(slot.0, None)) {
            main if main.is_none() || main == base || main == Some(gray) => Some(gray),
            main if Some(gray) == base => main,
            _ => None,
        })
    }

    async fn import(&self, items: Vec<(Id, String)>, policy: Policy) -> Result<Vec<(Slot, Option<String>)>, Error> {
        let drafts: Vec<_> = items.iter().map(|(id, content)| (key(id), draft(content))).collect();
        let context = self.context(policy == Policy::Overwrite);
        let plan = self.rig.store.import(&context, &drafts, policy).await?;
        let steps = items.iter().zip(&plan.steps);
        let written =
            steps.filter(|(_, step)| !plan.is_refused() && matches!(step.effect, Effect::Create | Effect::Update));
        Ok(written
            .map(|((id, content), _)| ((*id, None), Some(md5(content))))
            .collect())
    }

    async fn restore(&self, backup: &Backup, policy: RestorePolicy, is_alone: bool) -> Answer {
        let context = self.context(policy == RestorePolicy::Overwrite);
        let restored = self.rig.restore(&context, &backup.saved, policy).await;
        if let Err(error) = &restored {
            let is_refusal = policy == RestorePolicy::Refuse && error.contains("--overwrite");
            assert!(
                is_refusal || error.contains("limit") || error.contains("gray versions"),
                "{error}"
            );
        }
        if !is_alone {
            return Answer {
                doubtful: backup.served.clone(),
                ..Answer::default()
            };
        }
        let replaces = |(slot, md5)| self.served.get(slot).is_some_and(|held| held != md5);
        if policy == RestorePolicy::Refuse && backup.served.iter().any(replaces) {
            assert!(restored.is_err(), "a restore has replaced a content unasked");
        }
        let mut written = backup.served.clone();
        written.retain(|slot, _| {
            restored.is_ok() && (policy == RestorePolicy::Overwrite || !self.served.contains_key(slot))
        });
        let mut bases = backup.bases.clone();
        bases.retain(|slot, _| written.get(slot).is_some_and(|md5| self.served.get(slot) != Some(md5)));
        Answer {
            bases,
            writes: written.into_iter().map(|(slot, md5)| (slot, Some(md5))).collect(),
            ..Answer::default()
        }
    }

    async fn step(&mut self, ops: &[Op], delays: &[u8], backups: &mut Vec<Backup>) {
        self.rig.bed.group.log.delay_proposals(delays.iter().copied());
        let is_alone = ops.len() == 1;
        let run = |index| self.run(ops.get(index), backups, is_alone);
        let answers: [Answer; 3] = tokio::join!(run(0), run(1), run(2)).into();
        // The store follows the table in a task.
        tokio::task::yield_now().await;
        let before = std::mem::take(&mut self.served);
        self.served = self.observe();
        let is_restored = |slot: &Slot| match ops {
            [Op::Restore(..)] => before.get(slot) != self.served.get(slot),
            [Op::Rollback(id, _)] => slot.0 == *id,
            _ => false,
        };
        self.bases
            .retain(|slot, _| is_alone && self.served.contains_key(slot) && !is_restored(slot));
        self.check_served(before, &answers, is_alone);
        for answer in answers {
            self.bases.extend(answer.bases.into_iter().filter(|_| is_alone));
            let contents = answer.writes.into_iter().filter_map(|((id, _), md5)| Some((id, md5?)));
            self.published.extend(contents);
            backups.extend(answer.backup);
        }
        self.published
            .extend(self.served.iter().map(|((id, _), md5)| (*id, md5.clone())));
        IDS.into_iter().for_each(|id| self.check_history(id));
    }

    fn check_served(&self, mut expected: Served, answers: &[Answer], is_alone: bool) {
        let writes = || answers.iter().flat_map(|answer| &answer.writes);
        if is_alone {
            // Concurrent writes can exceed this limit.
            assert!(self.served.len() <= ENTRIES_MAX.max(expected.len()));
            for (slot, md5) in writes().cloned() {
                match md5 {
                    Some(md5) => expected.insert(slot, md5),
                    None => expected.remove(&slot),
                };
            }
            assert_eq!(self.served, expected);
            return;
        }
        for slot in expected
            .keys()
            .chain(self.served.keys())
            .chain(writes().map(|(slot, _)| slot))
        {
            let written = writes().filter(|(written, _)| written == slot);
            let mut possible: Vec<_> = written.map(|(_, md5)| md5.as_ref()).collect();
            if possible.is_empty() {
                possible.push(expected.get(slot));
            }
            possible.extend(answers.iter().filter_map(|answer| answer.doubtful.get(slot)).map(Some));
            assert!(possible.contains(&self.served.get(slot)), "nobody has written {slot:?}");
        }
    }

    fn check_history(&mut self, id: Id) {
        let (store, budget) = (&self.rig.store, self.rig.store.limits().history_bytes_max);
        assert!(self.rig.bed.persistent.table().history_bytes() <= budget as u64);
        assert!(store.read_current(&key(id)).grays().len() <= GRAYS_MAX);
        let history = store.history(&self.rig.bed.context(), &key(id)).unwrap();
        for version in &history {
            let (number, is_removal) = (version.entry.version, version.operation == Operation::Removed);
            let content = (!is_removal).then(|| md5(&version.entry.content));
            self.slots
                .insert((id, number), version.entry.gray.clone().map(|gray| gray.name));
            let first = self.meanings.entry((id, number)).or_insert(content.clone());
            assert_eq!(*first, content, "version {number} of {id} means two contents");
            if version.entry.source == CAUTIOUS.to_string() {
                assert_eq!(version.operation, Operation::Created, "version {number} of {id}");
            }
        }
        if budget > SMALL_HISTORY && history.iter().all(|version| version.entry.version <= ROWS_MAX) {
            let kept: BTreeSet<_> = history.iter().map(|version| md5(&version.entry.content)).collect();
            let mut published = self.published.iter().filter(|(of, _)| *of == id);
            assert!(
                published.all(|(_, md5)| kept.contains(md5)),
                "a content of {id} is lost"
            );
        }
    }
}

async fn check(history_bytes_max: usize, grays: u8, steps: Vec<Step>) {
    let mut clusters = [
        Cluster::start(history_bytes_max).await,
        Cluster::start(history_bytes_max).await,
    ];
    let mut backups = Vec::new();
    for number in 0..grays {
        clusters[0]
            .step(&[Op::Gray(IDS[0], number, 0)], &[], &mut backups)
            .await;
    }
    for (cluster, ops, delays) in steps {
        clusters[cluster].step(&ops, &delays, &mut backups).await;
    }
}

/// Random sequences rarely have all these steps.
#[tokio::test]
async fn a_restored_gray_version_is_promoted_with_its_own_base() {
    let (id, restore) = (IDS[0], Op::Restore(0, RestorePolicy::Overwrite));
    let begun = [Op::Set(id, 1), Op::Gray(id, 0, 2), Op::Set(id, 3), Op::Save];
    let ops = begun.into_iter().chain([Op::End(id, 0), restore, Op::Promote(id, 0)]);
    check(64 << 20, 0, ops.map(|op| (0, vec![op], Vec::new())).collect()).await;
}

/// `PROPTEST_RNG_SEED` and `PROPTEST_CASES` choose other sequences.
fn seeded() -> ProptestConfig {
    ProptestConfig {
        cases: 100,
        rng_seed: RngSeed::Fixed(1),
        ..ProptestConfig::default()
    }
}

proptest! {
    #![proptest_config(seeded())]

    #[test]
    fn no_content_is_lost_no_number_means_two_contents_and_the_limits_hold(
        history_bytes_max in prop::sample::select(&[SMALL_HISTORY, 64 << 20][..]),
        grays in prop::sample::select(&[0, 0, 9_u8][..]),
        steps in vec(step(), 1..40),
    ) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(check(history_bytes_max, grays, steps));
    }
}
