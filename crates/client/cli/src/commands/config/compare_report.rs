//! What `muster config compare` has found, and whether its check passes.

use super::command::CompareArgs;
use super::environments::Stored;
use super::key_plan::ALL_KEYS_LEFT;
use crate::frame::CheckFailed;
use crate::output::{Output, counted, note};
use anyhow::ensure;
use muster_config_files::{
    Exemption, FileComparison, KeyRow, KeyState, Profiles, Purpose, Side, is_written_by_dubbo, unified_diff,
};
use muster_model::{ConfigDraft, ConfigKey};
use serde::Serialize;
use std::fmt::Display;

#[derive(Clone, Copy, PartialEq, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
enum FileState {
    /// Only the source has it.
    Missing,
    /// Only the target has it.
    Extra,
    Differs,
    Equal,
    Skipped,
    Unreadable,
}

#[derive(Serialize)]
pub(super) struct FileReport {
    /// That in the target.
    name: String,
    state: FileState,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    /// Without the equal ones.
    keys: Vec<KeyReport>,
    /// For a format without keys.
    #[serde(skip_serializing_if = "Option::is_none")]
    diff: Option<String>,
    /// The contents differ, and nobody knows whether the target lacks a key.
    #[serde(skip)]
    has_unknown_keys: bool,
    /// The keys that differ only in a spelling that Spring binds alike. They leave a file equal.
    #[serde(skip)]
    respelled: Vec<KeyReport>,
}

#[derive(Serialize)]
struct KeyReport {
    key: String,
    state: KeyState,
    #[serde(skip_serializing_if = "Option::is_none")]
    source: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    target: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    remarks: Vec<String>,
}

impl FileReport {
    pub(super) fn new(
        key: &ConfigKey,
        source: &Stored,
        target: &Stored,
        profiles: Option<&Profiles>,
        arguments: &CompareArgs,
    ) -> Self {
        if arguments.leave.iter().any(|it| it.covers(&key.to_string())) {
            return Self::skipped(key, "--leave names it");
        }
        if is_written_by_dubbo(key.group.as_str(), key.id.as_str()) {
            return Self::skipped(key, Exemption::Dubbo);
        }
        match (source, target) {
            (Stored::Denied, _) => Self::unreadable(key, "you may not read it in the source"),
            (_, Stored::Denied) => Self::unreadable(key, "you may not read it in the target"),
            (Stored::Present(source), Stored::Absent) if leaves_all_keys(key, &source.draft, profiles, arguments) => {
                Self::skipped(key, ALL_KEYS_LEFT)
            }
            (_, Stored::Absent) => Self::with_state(key, FileState::Missing),
            (Stored::Absent, _) => Self::with_state(key, FileState::Extra),
            (Stored::Present(source), Stored::Present(target)) => {
                Self::of_contents(key, &source.draft, &target.draft, profiles, arguments)
            }
        }
    }

    fn of_contents(
        key: &ConfigKey,
        source: &ConfigDraft,
        target: &ConfigDraft,
        profiles: Option<&Profiles>,
        arguments: &CompareArgs,
    ) -> Self {
        let is_identical = source.content == target.content;
        // Paired files must differ in the profile of their documents.
        if is_identical && !profiles.is_some_and(|it| it.is_target(key)) {
            return Self::with_state(key, FileState::Equal);
        }
        let purpose = if arguments.values {
            Purpose::Values
        } else {
            Purpose::Keys
        };
        match FileComparison::meant_for(purpose, key, source, Some(target), profiles) {
            FileComparison::Exempt(_) | FileComparison::Unreadable(_) if is_identical => {
                Self::with_state(key, FileState::Equal)
            }
            FileComparison::Exempt(exemption) => Self {
                has_unknown_keys: true,
                ..Self::skipped(key, exemption)
            },
            FileComparison::Unreadable(error) => Self::unreadable(key, error),
            FileComparison::Whole { is_equal: true } => Self::with_state(key, FileState::Equal),
            FileComparison::Whole { is_equal: false } => Self {
                has_unknown_keys: true,
                diff: arguments
                    .values
                    .then(|| unified_diff(&target.content, &source.content, arguments.masking.secrets())),
                ..Self::with_state(key, FileState::Differs)
            },
            FileComparison::ByKey(comparison) => {
                let rows = comparison
                    .rows()
                    .iter()
                    .filter(|row| row.state != KeyState::Equal && !is_left(key, row, arguments));
                let (respelled, differing): (Vec<_>, Vec<_>) =
                    rows.partition(|row| row.state == KeyState::Spelling && !row.misses_placeholder);
                let reports = |rows: Vec<_>| Vec::from_iter(rows.into_iter().map(|row| KeyReport::new(row, arguments)));
                let keys = reports(differing);
                let state = if keys.is_empty() {
                    FileState::Equal
                } else {
                    FileState::Differs
                };
                Self {
                    keys,
                    respelled: reports(respelled),
                    ..Self::with_state(key, state)
                }
            }
        }
    }

    fn with_state(name: impl Display, state: FileState) -> Self {
        Self {
            name: name.to_string(),
            state,
            reason: None,
            keys: Vec::new(),
            diff: None,
            has_unknown_keys: false,
            respelled: Vec::new(),
        }
    }

    fn skipped(name: impl Display, reason: impl Display) -> Self {
        Self {
            reason: Some(reason.to_string()),
            ..Self::with_state(name, FileState::Skipped)
        }
    }

    pub(super) fn unreadable(name: impl Display, reason: impl Display) -> Self {
        Self {
            reason: Some(reason.to_string()),
            ..Self::with_state(name, FileState::Unreadable)
        }
    }

    fn count(&self, state: KeyState) -> usize {
        self.keys.iter().filter(|key| key.state == state).count()
    }

    fn print(&self, shows_values: bool, output: &mut Output) -> anyhow::Result<()> {
        let state = format!("{:?}", self.state).to_lowercase();
        let remark = match (&self.reason, self.count(KeyState::Differs)) {
            (Some(reason), _) => format!(": {reason}"),
            (None, 0) => String::new(),
            (None, values) => format!(": {}", counted(values, "different value")),
        };
        output.line(&format!("{state:10} {}{remark}", self.name))?;
        for key in self
            .keys
            .iter()
            .filter(|key| shows_values || key.state != KeyState::Differs || !key.remarks.is_empty())
        {
            key.print(output)?;
        }
        Ok(output.text(self.diff.as_deref().unwrap_or_default())?)
    }
}

fn is_left(key: &ConfigKey, row: &KeyRow, arguments: &CompareArgs) -> bool {
    arguments.leave.iter().any(|it| it.touches(&key.to_string(), row))
}

/// `add-keys` does not create such a file, so it is not missing.
fn leaves_all_keys(
    key: &ConfigKey,
    source: &ConfigDraft,
    profiles: Option<&Profiles>,
    arguments: &CompareArgs,
) -> bool {
    let FileComparison::ByKey(comparison) = FileComparison::new(key, source, None, profiles) else {
        return false;
    };
    let rows = comparison.rows();
    !rows.is_empty() && rows.iter().all(|row| is_left(key, row, arguments))
}

impl KeyReport {
    fn new(row: &KeyRow, arguments: &CompareArgs) -> Self {
        let value = |side| {
            row.value(side, arguments.masking.secrets())
                .filter(|_| arguments.values)
                .map(str::to_owned)
        };
        // A value that differs is not copied unasked, so it may well be an address of test.
        let remarks = row
            .remarks
            .iter()
            .filter(|it| row.state == KeyState::Missing || !it.is_about_copy());
        Self {
            remarks: remarks.map(ToString::to_string).collect(),
            key: row.name.clone(),
            state: row.state,
            source: value(Side::Source),
            target: value(Side::Target),
        }
    }

    fn print(&self, output: &mut Output) -> anyhow::Result<()> {
        let state = format!("{:?}", self.state).to_lowercase();
        output.line(&format!("  {state:8} {}", self.key))?;
        for remark in &self.remarks {
            output.line(&format!("{:13}{remark}", ""))?;
        }
        for (side, value) in [("source:", &self.source), ("target:", &self.target)] {
            for (number, line) in value.iter().flat_map(|it| it.split('\n')).enumerate() {
                let label = if number == 0 { side } else { "" };
                output.line(&format!("{label:>20} {line}"))?;
            }
        }
        Ok(())
    }
}

#[derive(Default, Serialize)]
pub(super) struct Report {
    /// Without the equal ones.
    files: Vec<FileReport>,
    equal: usize,
}

impl Report {
    pub(super) fn add(&mut self, file: FileReport) {
        for KeyReport { key, remarks, .. } in &file.respelled {
            note(format!("{}: {key} {}", file.name, remarks.join(", and ")));
        }
        match file.state {
            FileState::Equal => self.equal += 1,
            _ => self.files.push(file),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.files.is_empty()
    }

    fn count_files(&self, state: FileState) -> usize {
        self.files.iter().filter(|file| file.state == state).count()
    }

    fn count_keys(&self, state: KeyState) -> usize {
        self.files.iter().map(|file| file.count(state)).sum()
    }

    pub(super) fn print(&self, shows_values: bool, output: &mut Output) -> anyhow::Result<()> {
        for file in &self.files {
            file.print(shows_values, output)?;
        }
        let [missing, extra, different] =
            [FileState::Missing, FileState::Extra, FileState::Differs].map(|it| self.count_files(it));
        output.line(&format!(
            "files: {missing} missing in the target, {extra} extra, {different} different, {} equal",
            self.equal
        ))?;
        let [missing, extra, different] =
            [KeyState::Missing, KeyState::Extra, KeyState::Differs].map(|it| self.count_keys(it));
        Ok(output.line(&format!(
            "keys: {missing} missing in the target, {extra} extra, {different} different"
        ))?)
    }

    /// An incomplete comparison is an error, and not a failed check: nobody knows what the target lacks.
    pub(super) fn verdict(&self, arguments: &CompareArgs) -> anyhow::Result<()> {
        let unreadable = self.count_files(FileState::Unreadable);
        ensure!(unreadable == 0, "{} cannot be compared", counted(unreadable, "file"));
        if !arguments.check {
            return Ok(());
        }
        let files = self.count_files(FileState::Missing);
        let keys = self.count_keys(KeyState::Missing);
        if files + keys > 0 {
            return Err(CheckFailed(format!(
                "the target lacks {} and {}",
                counted(files, "file"),
                counted(keys, "key")
            ))
            .into());
        }
        let drifted = self.count_files(FileState::Extra) + self.count_files(FileState::Differs);
        if arguments.values && drifted > 0 {
            return Err(CheckFailed(format!("source and target differ in {}", counted(drifted, "file"))).into());
        }
        let unknown = self.files.iter().filter(|file| file.has_unknown_keys);
        let options: Vec<_> = unknown.map(|file| format!("--leave '{}/*'", file.name)).collect();
        ensure!(
            options.is_empty(),
            "the keys of {} cannot be compared; if the differences are meant, add {}",
            counted(options.len(), "differing file"),
            options.join(" ")
        );
        Ok(())
    }
}
