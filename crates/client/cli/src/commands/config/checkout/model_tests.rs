//! Random histories of one configuration, its repository and its pipelines. The model knows which commit each version is from.

use super::changed_side::{ChangedSide, decide};
use super::kept_change::KeptChange;
use super::seen::{Ancestry, Checkout, Commit, Receipt, Version, Writer};
use muster_config_files::Fingerprint;
use muster_model::ConfigDraft;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Depth {
    Full,
    Shallow,
    NoGit,
}

/// What outlives a job.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Kept {
    Workspace,
    Home,
    Nothing,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Act {
    Export,
    Job,
    ColleaguesImport,
    SetFile,
    Hotfix,
    Rollback,
}

#[derive(Clone, Debug)]
struct Write {
    act: Act,
    content: u64,
    time_s: u64,
    marked: Option<Commit>,
    /// The first pushed commit whose author knew this version. The rule is not told.
    known_from: Option<usize>,
}

#[derive(Debug)]
struct World {
    depth: Depth,
    kept: Kept,
    now_s: u64,
    /// The pushed commits with their contents, oldest first.
    commits: Vec<(Commit, u64)>,
    /// The place of a write is its number.
    writes: Vec<Write>,
    receipt: Option<Receipt>,
}

impl World {
    fn new(depth: Depth, kept: Kept) -> Self {
        let mut world = Self {
            depth,
            kept,
            now_s: 0,
            commits: Vec::new(),
            writes: Vec::new(),
            receipt: None,
        };
        world.write(Act::Export, 0, None, Some(0));
        world.push(0);
        world
    }

    /// Returns the time, which also serves as a new content or id.
    fn tick(&mut self) -> u64 {
        self.now_s += 1;
        self.now_s
    }

    fn commit(&mut self) -> Commit {
        let time_s = self.tick();
        Commit { id: time_s, time_s }
    }

    fn push(&mut self, content: u64) -> usize {
        let commit = self.commit();
        self.commits.push((commit, content));
        self.commits.len() - 1
    }

    fn stored(&self) -> Write {
        self.writes.last().unwrap().clone()
    }

    fn write(&mut self, act: Act, content: u64, marked: Option<Commit>, known_from: Option<usize>) {
        let time_s = self.tick();
        self.writes.push(Write {
            act,
            content,
            time_s,
            marked,
            known_from,
        });
    }

    fn side(&self, head: usize) -> ChangedSide {
        let (commit, file) = self.commits[head];
        let has_git = self.depth != Depth::NoGit;
        let first = if self.depth == Depth::Full { 0 } else { head };
        let mut log = self.commits[first..=head].to_vec();
        log.dedup_by_key(|(_, content)| *content);
        let times_of = |content| log.iter().filter(|it| it.1 == content).map(|it| it.0.time_s).collect();
        let version_of = |(number, write): (usize, &Write)| Version {
            number: number as u64,
            time_s: write.time_s,
            fingerprint: Some(Fingerprint::with_md5(
                &write.content.to_string(),
                &ConfigDraft::default(),
            )),
            equals_file: write.content == file,
            writer: match write.act {
                Act::Job | Act::ColleaguesImport => Writer::Import {
                    is_same_user: write.act == Act::Job,
                },
                Act::SetFile => Writer::SetFile,
                Act::Rollback => Writer::Rollback,
                Act::Export | Act::Hotfix => Writer::Other,
            },
            commit: write.marked,
            committed_s: has_git.then(|| times_of(write.content)),
        };
        let history: Vec<_> = self.writes.iter().enumerate().rev().map(version_of).collect();
        let ancestry = Ancestry {
            head: commit,
            ids: self.commits[first.saturating_sub(1)..=head]
                .iter()
                .map(|it| it.0.id)
                .collect(),
            cut_parents: Vec::from_iter(
                first
                    .checked_sub(1)
                    .map(|parent| (commit.id, self.commits[parent].0.id)),
            ),
        };
        let checkout = Checkout {
            ancestry: has_git.then_some(&ancestry),
            commit: has_git.then_some(commit),
            receipt: self.receipt,
            is_rewritten: false,
        };
        // Each content is one line, which is the worst case: the file tells nothing.
        decide(history.last(), &history, &checkout, KeptChange::Rewritten)
    }

    /// Returns the promise that covers this job, and whether it must publish. `None` where two histories can look alike.
    fn promise(&self, head: usize) -> Option<(&'static str, bool)> {
        let (stored, file) = (self.stored(), self.commits[head].1);
        let has_git = self.depth != Depth::NoGit;
        let is_new = self.writes.iter().all(|it| it.content != file);
        let has_receipt = self.receipt.is_some_and(|it| it.number + 1 == self.writes.len() as u64);
        let is_import = |it: &&Write| matches!(it.act, Act::Export | Act::Job | Act::ColleaguesImport);
        if stored.known_from.is_some_and(|from| from <= head) {
            let promise = match stored.act {
                Act::Export | Act::Job => "a pipeline has no conflict with itself",
                _ if self.depth == Depth::Full => "a full clone replaces what it has committed",
                Act::ColleaguesImport | Act::SetFile if is_new => "an edit follows a colleague's pushed commit",
                Act::Hotfix if has_receipt && is_new && head + 1 == self.commits.len() => {
                    "an edit follows a copied hotfix"
                }
                _ => return None,
            };
            return Some((promise, true));
        }
        let undoes_revert =
            matches!(&self.writes[..], [.., good, bad, _] if good.content == stored.content && bad.content == file);
        let imported = self.writes.iter().rfind(is_import)?.known_from?;
        let is_unedited = imported <= head && self.commits[imported..=head].iter().all(|it| it.1 == file);
        let promise = match stored.act {
            // Without Git, an old job in a kept workspace is an edit like any other.
            _ if !has_git && has_receipt => return None,
            Act::ColleaguesImport if has_git && undoes_revert => "an outdated checkout keeps a colleague's revert",
            Act::ColleaguesImport if has_git || !is_new => "an outdated checkout keeps a colleague's import",
            Act::SetFile if !is_new || self.depth == Depth::Full => "a pipeline keeps an unpushed hotfix",
            Act::Hotfix => "a pipeline keeps a hotfix that it lacks",
            Act::Rollback if is_unedited => "an unedited file keeps a rollback",
            _ => return None,
        };
        Some((promise, false))
    }

    /// Returns the promise that the job has kept.
    fn job(&mut self, head: usize, seed: u64) -> Option<&'static str> {
        let (commit, file) = self.commits[head];
        let commit = (self.depth != Depth::NoGit).then_some(commit);
        let mut promise = None;
        if file != self.stored().content {
            let side = self.side(head);
            let publishes = matches!(side, ChangedSide::NotCluster | ChangedSide::ProbablyNotCluster);
            promise = self.promise(head);
            assert!(
                promise.is_none_or(|(_, must)| must == publishes),
                "seed {seed}: {promise:?}, but commit {head} gets {side:?} in {self:?}"
            );
            if publishes {
                self.write(Act::Job, file, commit, Some(head));
            }
        }
        if file == self.stored().content && self.kept != Kept::Nothing {
            self.receipt = Some(Receipt {
                number: self.writes.len() as u64 - 1,
                commit,
                is_of_this_copy: self.kept == Kept::Workspace,
            });
        }
        promise.map(|(promise, _)| promise)
    }

    /// Somebody changes the repository or the cluster.
    fn change(&mut self, random: &mut StdRng) {
        let (stored, new) = (self.stored(), self.tick());
        let tip = self.commits[self.commits.len() - 1].1;
        let reverted = self.commits.iter().map(|it| it.1).rfind(|it| *it != tip).unwrap_or(new);
        let edited = if random.random_bool(0.4) { reverted } else { new };
        match random.random_range(0..10) {
            0 => self.write(Act::Hotfix, new, None, None),
            1 => {
                let unpushed = self.commit();
                self.write(Act::SetFile, new, Some(unpushed), None);
            }
            2 if self.writes.len() > 1 => {
                self.write(Act::Rollback, self.writes[self.writes.len() - 2].content, None, None)
            }
            3 if edited != stored.content => {
                let head = self.push(edited);
                self.write(Act::ColleaguesImport, edited, Some(self.commits[head].0), Some(head));
            }
            kind => {
                // A copy of the cluster's content, a commit of another file, or an edit.
                let content = match kind {
                    4 | 5 => stored.content,
                    6 => tip,
                    _ => edited,
                };
                let head = self.push(content);
                if content == stored.content && content != tip {
                    self.writes.last_mut().unwrap().known_from.get_or_insert(head);
                }
            }
        }
    }
}

#[test]
fn a_pipeline_replaces_the_versions_that_its_commit_knows_and_keeps_the_others() {
    let mut checked = BTreeMap::<_, u32>::new();
    for seed in 0..9_000 {
        let mut random = StdRng::seed_from_u64(seed);
        let depth = [Depth::Full, Depth::Shallow, Depth::NoGit][seed as usize % 3];
        let kept = [Kept::Workspace, Kept::Home, Kept::Nothing][seed as usize / 3 % 3];
        let mut world = World::new(depth, kept);
        // Short histories come first, so that a failure is easy to read.
        for _ in 0..6 + seed / 300 {
            let head = match random.random_range(0..6) {
                0 | 1 => world.commits.len() - 1,
                2 => random.random_range(0..world.commits.len()),
                _ => {
                    world.change(&mut random);
                    continue;
                }
            };
            if let Some(promise) = world.job(head, seed) {
                *checked.entry(promise).or_default() += 1;
            }
        }
    }
    assert!(
        checked.len() == 9 && checked.values().all(|count| *count > 50),
        "{checked:?}"
    );
}
