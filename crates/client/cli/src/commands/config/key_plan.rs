//! Decides what `--policy add-keys` does with each configuration. Pure.

use super::command::{ImportArgs, MaskArgs};
use super::environments::{Configurations, Stored};
use super::target::{diff_of, key_format};
use muster_config_files::{
    FileComparison, Item, KeyAction, KeyComparison, KeyError, KeyPattern, KeyProblem, KeyRow, KeyRules, KeyState,
    Neighbours, Profiles, lines_with_test_addresses, mask,
};
use muster_model::{ConfigDraft, ConfigKey};
use serde::Serialize;
use std::collections::HashMap;

pub(super) const ALL_KEYS_LEFT: &str = "all its keys are left out";

#[derive(Clone, Copy, Default, PartialEq, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Effect {
    Create,
    Update,
    #[default]
    Unchanged,
    Skip,
    /// No file at all is written.
    Refused,
}

#[derive(Default, Serialize)]
pub(super) struct FilePlan {
    pub(super) name: String,
    pub(super) effect: Effect,
    pub(super) reason: Option<String>,
    added: Vec<String>,
    pub(super) replaced: Vec<String>,
    pub(super) removed: Vec<String>,
    /// What the difference does not show, or what is easily overlooked in it.
    pub(super) cautions: Vec<String>,
    pub(super) diff: String,
    /// With the revision from which its content was made, or 0.
    #[serde(skip)]
    pub(super) write: Option<(Item, u64)>,
}

enum Decision {
    Write(String),
    Unchanged,
    Skip(String),
    Refuse(String),
}

pub(super) struct Planner<'a> {
    /// With their neighbours.
    targets: &'a Configurations,
    neighbours: &'a Neighbours<'a>,
    profiles: Option<&'a Profiles>,
    rules: KeyRules,
    masking: MaskArgs,
    hides_values: bool,
    /// The patterns that have matched nothing so far.
    unused: KeyRules,
    /// The patterns of `--leave` that are the end of a copied key, each with that key.
    near_misses: Vec<(String, String)>,
}

impl<'a> Planner<'a> {
    pub(super) fn new(
        options: &ImportArgs,
        profiles: Option<&'a Profiles>,
        targets: &'a Configurations,
        neighbours: &'a Neighbours<'a>,
        hides_values: bool,
    ) -> Self {
        let keys = options.keys.clone();
        let rules = KeyRules {
            take: keys.take,
            leave: keys.leave,
            remove: keys.remove,
        };
        Self {
            unused: rules.clone(),
            near_misses: Vec::new(),
            targets,
            neighbours,
            profiles,
            rules,
            masking: options.masking,
            hides_values,
        }
    }

    pub(super) fn unused_patterns(&self) -> impl Iterator<Item = &KeyPattern> {
        let KeyRules { take, leave, remove } = &self.unused;
        take.iter().chain(leave).chain(remove)
    }

    /// Returns a pattern of `--leave` that matches nothing, and the copied key that it was probably meant for.
    pub(super) fn missed_key(&self) -> Option<&(String, String)> {
        self.near_misses
            .iter()
            .find(|(pattern, _)| self.unused.leave.iter().any(|it| it.text == *pattern))
    }

    pub(super) fn plan(&mut self, key: ConfigKey, source: ConfigDraft) -> FilePlan {
        let target = &self.targets[&key];
        let mut plan = FilePlan {
            name: key.to_string(),
            ..FilePlan::default()
        };
        let decision = self.decide(&key, &source, target, &mut plan);
        let format = key_format(key.id.as_str(), source.format.as_deref());
        let diff = |old: &str, new: &str| diff_of(format, old, new, self.masking, self.hides_values);
        match (decision, target.main()) {
            (Decision::Unchanged, _) => plan,
            (Decision::Skip(reason), _) => FilePlan {
                effect: Effect::Skip,
                reason: Some(reason),
                ..plan
            },
            (Decision::Refuse(reason), _) => FilePlan {
                effect: Effect::Refused,
                reason: Some(reason),
                ..plan
            },
            (Decision::Write(content), None) => FilePlan {
                effect: Effect::Create,
                diff: diff("", &content),
                write: Some((Item::new(key, ConfigDraft { content, ..source }), 0)),
                ..plan
            },
            (Decision::Write(content), Some(main)) => FilePlan {
                effect: Effect::Update,
                diff: diff(&main.draft.content, &content),
                // A draft without details keeps the type, the description and the tags of the target.
                write: Some((
                    Item::new(
                        key,
                        ConfigDraft {
                            content,
                            ..ConfigDraft::default()
                        },
                    ),
                    main.revision,
                )),
                ..plan
            },
        }
    }

    fn decide(&mut self, key: &ConfigKey, source: &ConfigDraft, target: &Stored, plan: &mut FilePlan) -> Decision {
        let name = key.to_string();
        let file = name.as_str();
        for unused in [&mut self.unused.take, &mut self.unused.leave, &mut self.unused.remove] {
            unused.retain(|it| !it.covers(file));
        }
        if self.rules.leave.iter().any(|it| it.covers(file)) {
            return Decision::Skip("--leave names it".to_owned());
        }
        let present = match target {
            Stored::Denied => return Decision::Refuse("you may not read it in the target".to_owned()),
            Stored::Absent => None,
            Stored::Present(main) => Some(&main.draft),
        };
        match present {
            Some(present) => self.decide_update(key, source, present, plan),
            None => self.decide_creation(key, source, plan),
        }
    }

    fn decide_update(
        &mut self,
        key: &ConfigKey,
        source: &ConfigDraft,
        present: &ConfigDraft,
        plan: &mut FilePlan,
    ) -> Decision {
        let has_nothing_to_do = self.rules.remove.is_empty() && present.content == source.content;
        match FileComparison::new(key, source, Some(present), self.profiles) {
            FileComparison::Exempt(exemption) => Decision::Skip(exemption.to_string()),
            FileComparison::ByKey(mut comparison) => self.decide_keys(key, &mut comparison, plan),
            FileComparison::Unreadable(_) if has_nothing_to_do => Decision::Unchanged,
            FileComparison::Unreadable(error) => Decision::Refuse(with_remedy(&error, &key.to_string())),
            FileComparison::Whole { is_equal: true } => Decision::Unchanged,
            FileComparison::Whole { is_equal: false } => {
                Decision::Skip("it differs, but has no keys in YAML or properties".to_owned())
            }
        }
    }

    /// Invariant: the file of an unpaired profile is created only if `--take` names it.
    fn decide_creation(&mut self, key: &ConfigKey, source: &ConfigDraft, plan: &mut FilePlan) -> Decision {
        let file = &key.to_string();
        let decision = match FileComparison::new(key, source, None, self.profiles) {
            FileComparison::Exempt(exemption) => Decision::Skip(exemption.to_string()),
            FileComparison::ByKey(mut comparison) => match self.decide_keys(key, &mut comparison, plan) {
                Decision::Unchanged => Decision::Skip(ALL_KEYS_LEFT.to_owned()),
                decision => decision,
            },
            FileComparison::Unreadable(error) => Decision::Refuse(with_remedy(&error, file)),
            FileComparison::Whole { .. } => self.decide_new_file(file, &source.content, plan),
        };
        let creates_unasked = matches!(decision, Decision::Write(_)) && !self.takes_whole(file);
        match self.profiles.and_then(|it| it.unpaired_profile(key)) {
            Some(profile) if creates_unasked => Decision::Refuse(format!(
                "the profile {profile} is not paired; add --take '{file}/*' or --leave '{file}/*'"
            )),
            _ => decision,
        }
    }

    fn takes_whole(&self, file: &str) -> bool {
        self.rules.take.iter().any(|it| it.covers(file))
    }

    fn decide_new_file(&self, file: &str, content: &str, plan: &mut FilePlan) -> Decision {
        if !self.takes_whole(file) && mask(content) != content {
            return Decision::Refuse(format!(
                "it seems to contain a secret; add --take '{file}/*' or --leave '{file}/*'"
            ));
        }
        let lines = lines_with_test_addresses("", content);
        plan.cautions
            .extend(lines.map(|line| format!("line {line} seems to have the address of a test system")));
        Decision::Write(content.to_owned())
    }

    /// Also lists the changed keys in `plan`.
    fn decide_keys(&mut self, key: &ConfigKey, comparison: &mut KeyComparison, plan: &mut FilePlan) -> Decision {
        let file = &key.to_string();
        comparison.hold_back(|row| self.rules.holds_back(file, row));
        self.respect_neighbours(key, comparison, plan);
        let mut unnamed_secrets = Vec::new();
        let mut side_effects = Vec::new();
        for row in comparison.rows() {
            self.unused.take.retain(|it| !it.matches(file, row));
            self.unused.leave.retain(|it| !it.touches(file, row));
            self.unused.remove.retain(|it| !it.matches_words(file, row));
            let name = row.name.clone();
            match (self.rules.action(file, row), &row.side_effect) {
                (None, Some(effect)) => side_effects.push(format!("{name} {effect}")),
                (None, None) => unnamed_secrets.push(name),
                (Some(KeyAction::Keep), _) => self.note_kept(file, row, plan),
                (Some(KeyAction::Remove), _) => plan.removed.push(name),
                (Some(_), _) => self.note_copied(file, row, plan),
            }
        }
        note_twins(comparison, plan);
        if !unnamed_secrets.is_empty() {
            return Decision::Refuse(format!(
                "new keys that look like secrets need --take or --leave: {}",
                unnamed_secrets.join(", ")
            ));
        }
        if !side_effects.is_empty() {
            return Decision::Refuse(format!(
                "new keys with a side effect need --take with their name, or --leave: {}",
                side_effects.join("; ")
            ));
        }
        match comparison.apply(|row| self.rules.action(file, row).unwrap_or(KeyAction::Keep)) {
            Ok(Some(content)) => Decision::Write(content),
            Ok(None) => Decision::Unchanged,
            Err(error) => Decision::Refuse(with_remedy(&error, file)),
        }
    }

    fn respect_neighbours(&self, key: &ConfigKey, comparison: &mut KeyComparison, plan: &mut FilePlan) {
        for (layer, neighbour) in self.neighbours.of(key) {
            let content = match &self.targets[&neighbour] {
                Stored::Present(main) => Some(&*main.draft.content),
                Stored::Denied => None,
                Stored::Absent => continue,
            };
            let id = neighbour.id.as_str();
            if !comparison.respect(layer, id, content) {
                plan.cautions.push(format!(
                    "new keys can change the values of {id}, which you may not read, or whose keys cannot be compared"
                ));
            }
        }
    }

    fn note_kept(&self, file: &str, row: &KeyRow, plan: &mut FilePlan) {
        if self.rules.leave.iter().any(|it| it.touches(file, row)) {
            return;
        }
        let name = &row.name;
        if row.state == KeyState::Differs && self.rules.take.iter().any(|it| it.matches(file, row)) {
            plan.cautions.push(format!(
                "it keeps its secret {name}; only --take with this exact name replaces it"
            ));
        }
        let remarks = row.remarks.iter().filter(|it| !it.is_about_copy());
        plan.cautions
            .extend(remarks.map(|remark| format!("{name} stays as it is, but {remark}")));
    }

    fn note_copied(&mut self, file: &str, row: &KeyRow, plan: &mut FilePlan) {
        let name = &row.name;
        match row.state {
            KeyState::Missing => plan.added.push(name.clone()),
            _ => plan.replaced.push(name.clone()),
        }
        plan.cautions
            .extend(row.side_effect.iter().map(|effect| format!("{name} {effect}")));
        let remarks = row.remarks.iter().filter(|it| it.is_about_copy());
        plan.cautions.extend(remarks.map(|remark| format!("{name} {remark}")));
        for KeyPattern { text } in self.rules.near_misses(file, row) {
            plan.cautions.push(format!(
                "{name} is copied, because --leave {text} is not its whole name"
            ));
            self.near_misses.push((text.clone(), name.clone()));
        }
    }
}

/// Once `MB` is gone, nothing shows that it was not just another spelling of `Mb`. Only a key that the source has too is safe.
fn note_twins(comparison: &KeyComparison, plan: &mut FilePlan) {
    let removed: HashMap<_, _> = plan.removed.iter().map(|it| (it.to_ascii_lowercase(), it)).collect();
    for KeyRow { name, .. } in comparison.rows().iter().filter(|row| row.state == KeyState::Extra) {
        if let Some(twin) = removed.get(&name.to_ascii_lowercase()).filter(|it| **it != name)
            && !plan.removed.contains(name)
        {
            plan.cautions.push(format!(
                "{name} differs from {twin} only in case, so a second run of this --remove can remove it"
            ));
        }
    }
}

fn with_remedy(error: &KeyError, file: &str) -> String {
    match &error.problem {
        KeyProblem::Unpaired { profile } if !profile.is_empty() => {
            format!("{error} (--leave '{profile}:*' skips the profile)")
        }
        _ => format!("{error} (--leave '{file}/*' skips the file)"),
    }
}
