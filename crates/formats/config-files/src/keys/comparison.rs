//! The keys of two contents side by side. The command line and the console choose an action for each row.

use super::comments::without_secret_comments;
use super::edit::{Edit, with_values};
use super::error::{KeyError, Side};
use super::listing::{Key, KeyFormat, Listing, Path};
use super::names::Twins;
use super::remarks::{Remark, about_copy, longer_list, other_spelling};
use super::side_effects::{InEffect, SideEffect, chooses_what_loads, is_import, origins, short_label};
use crate::difference::Secrets;
use crate::hosts::Hosts;
use crate::secrets::MASK;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub enum KeyState {
    /// Only the source has it.
    Missing,
    Differs,
    /// Only the target has it.
    Extra,
    /// The values are equal, and the names differ as `maxSize` and `max-size` do.
    Spelling,
    Equal,
}

pub struct KeyRow {
    /// Such as `db.url`, or `prod:db.url` in the document of a profile.
    pub name: String,
    pub state: KeyState,
    /// Whether a mask hides a part of it, on either side.
    pub is_secret: bool,
    /// Whether [`KeyAction::Set`] can give it another value.
    pub is_editable: bool,
    /// Only a missing key has one.
    pub side_effect: Option<SideEffect>,
    pub remarks: Vec<Remark>,
    /// Whether the value of the source can really be a secret.
    pub brings_secret: bool,
    /// The same for keys of the source that share a value through an alias.
    origin: Option<usize>,
    pub(super) path: Path,
    /// The suffixes of the values on both sides, such as `[0].password`.
    pub(super) suffixes: Vec<String>,
    pub(super) twins: Arc<Twins>,
    source: Option<String>,
    target: Option<String>,
}

impl KeyRow {
    fn is_plain_addition(&self) -> bool {
        self.state == KeyState::Missing && self.side_effect.is_none()
    }

    /// Returns the value as it is written, or `None` if that side lacks the key.
    pub fn value(&self, side: Side, secrets: Secrets) -> Option<&str> {
        let written = match side {
            Side::Source => self.source.as_deref()?,
            Side::Target => self.target.as_deref()?,
        };
        Some(if self.is_secret && secrets == Secrets::Masked {
            MASK
        } else {
            written
        })
    }
}

/// What happens to a key in the target.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum KeyAction {
    /// It keeps its value, or stays absent.
    Keep,
    /// It gets the value of the source.
    Copy,
    /// It gets this value, which is written in the syntax of the file, with LF between lines.
    Set(String),
    Remove,
}

pub struct KeyComparison {
    source: Listing,
    target: Option<Listing>,
    rows: Vec<KeyRow>,
}

impl KeyComparison {
    /// `target` is `None` if the configuration does not exist there.
    pub fn new(format: KeyFormat, source: &str, target: Option<&str>) -> Result<Self, KeyError> {
        let mut source = Listing::read(format, source, Side::Source)?;
        let mut target = target
            .map(|text| Listing::read(format, text, Side::Target))
            .transpose()?;
        let mut twins = Twins::default();
        for side in target.iter().chain([&source]) {
            twins.find(&side.names());
        }
        let twins = Arc::new(twins);
        for side in target.iter_mut().chain([&mut source]) {
            side.tell_apart(&twins);
        }
        let rows = rows(&source, target.as_ref());
        let mut comparison = Self { source, target, rows };
        comparison.hold_back(|row| row.state == KeyState::Differs);
        Ok(comparison)
    }

    /// Names the keys whose values are not meant for the target. A new key that has such a value through an alias gets a side effect.
    pub fn hold_back(&mut self, is_held: impl Fn(&KeyRow) -> bool) {
        let held = self
            .rows
            .iter()
            .filter(|row| row.state != KeyState::Equal && is_held(row));
        let held: HashMap<_, _> = held.map(|row| (row.origin, short_label(&row.name))).collect();
        for row in self
            .rows
            .iter_mut()
            .filter(|row| row.is_plain_addition() && !is_held(row))
        {
            row.side_effect = held.get(&row.origin).cloned().map(SideEffect::Shares);
        }
    }

    /// Also looks for side effects on the target's [base file](crate::base_file). One that no application can read has none.
    pub fn respect_base(&mut self, id: &str, content: &str) {
        let Ok(base) = Listing::read(self.source.format, content, Side::Target) else {
            return;
        };
        let in_effect = InEffect::of(&base);
        for row in self.rows.iter_mut().filter(|row| row.is_plain_addition()) {
            row.side_effect = self
                .source
                .key(&row.path)
                .and_then(|key| in_effect.effect_from_above(key, id));
        }
    }

    /// Returns the keys of the source in their order, and then those that only the target has.
    pub fn rows(&self) -> &[KeyRow] {
        &self.rows
    }

    /// Returns the content of the target after the chosen actions, or `None` if they change nothing.
    ///
    /// # Errors
    /// Refuses unless the result has exactly the keys of the target plus these changes.
    pub fn apply(&self, mut choose: impl FnMut(&KeyRow) -> KeyAction) -> Result<Option<String>, KeyError> {
        let actions: Vec<_> = self.rows.iter().map(|row| (&row.path, choose(row))).collect();
        let mut typed = Vec::new();
        let mut copied = HashSet::new();
        let mut removed = HashSet::new();
        for (path, action) in &actions {
            match action {
                KeyAction::Keep => {}
                KeyAction::Copy => _ = copied.insert(*path),
                KeyAction::Remove => _ = removed.insert(*path),
                KeyAction::Set(value) => {
                    copied.insert(*path);
                    typed.extend(self.source.key(path).map(|key| (key, value.as_str())));
                }
            }
        }
        // A typed value is first put into the source, and then travels like any other.
        let source = if typed.is_empty() {
            &self.source
        } else {
            &with_values(&self.source, &typed)?
        };
        // The source as it is comes first, so that a refusal has its line numbers.
        let content = self.edited(source, &copied, &removed)?;
        if content.is_some()
            && let Some(cleaned) = without_secret_comments(source)?
        {
            return self.edited(&cleaned, &copied, &removed);
        }
        Ok(content)
    }

    fn edited(
        &self,
        source: &Listing,
        copied: &HashSet<&Path>,
        removed: &HashSet<&Path>,
    ) -> Result<Option<String>, KeyError> {
        let Some(target) = &self.target else {
            return new_file(source, copied);
        };
        let edit = Edit {
            source,
            target,
            is_new_file: false,
            copied: source.keys.iter().filter(|key| copied.contains(&key.path)).collect(),
            removed: target.keys.iter().filter(|key| removed.contains(&key.path)).collect(),
        };
        let content = edit.result()?;
        Ok((content != target.content()).then_some(content))
    }
}

/// A new file is the text of the source without the keys that are left out. If all are, there is no file.
fn new_file(source: &Listing, copied: &HashSet<&Path>) -> Result<Option<String>, KeyError> {
    let removed: Vec<_> = source.keys.iter().filter(|key| !copied.contains(&key.path)).collect();
    if copied.is_empty() && !removed.is_empty() {
        return Ok(None);
    }
    let edit = Edit {
        source,
        target: source,
        is_new_file: true,
        copied: Vec::new(),
        removed,
    };
    Ok(Some(edit.result()?).filter(|content| !content.trim().is_empty()))
}

fn rows(source: &Listing, target: Option<&Listing>) -> Vec<KeyRow> {
    let (in_source, in_target) = (InEffect::of(source), target.map(InEffect::of));
    let side_effect = |key| {
        in_target
            .as_ref()?
            .effect_within(key)
            .or_else(|| in_source.effect_among_new(key, target?))
    };
    let hosts = hosts(source, target);
    let mut rows = Vec::new();
    for (key, origin) in source.keys.iter().zip(origins(source)) {
        let mut row = KeyRow {
            origin: Some(origin),
            ..missing_row(source, key)
        };
        match target.and_then(|it| Some((it, it.key(&key.path)?))) {
            Some((target, present)) => row = paired_row(row, key, target, present),
            None if target.is_some_and(|it| is_placeholder(key, source, it)) => continue,
            None if target.is_none() && is_import(key) => {}
            None if chooses_what_loads(key) => row.side_effect = Some(SideEffect::Loads),
            None => row.side_effect = side_effect(key),
        }
        if matches!(row.state, KeyState::Missing | KeyState::Differs) {
            row.remarks.extend(about_copy(key, &hosts));
        }
        rows.push(row);
    }
    let Some(target) = target else {
        return rows;
    };
    let is_extra = |key: &&Key| source.key(&key.path).is_none() && !is_placeholder(key, target, source);
    rows.extend(target.keys.iter().filter(is_extra).map(|key| KeyRow {
        state: KeyState::Extra,
        is_editable: false,
        brings_secret: false,
        source: None,
        target: Some(target.written(key)),
        ..missing_row(target, key)
    }));
    rows
}

fn hosts<'a>(source: &'a Listing, target: Option<&'a Listing>) -> Hosts<'a> {
    let mut hosts = Hosts::of(target.map_or("", |it| &it.lines.text));
    let on_both_sides = source
        .keys
        .iter()
        .filter(|key| target.is_some_and(|it| it.key(&key.path).is_some()));
    for (name, value) in on_both_sides.flat_map(Key::properties) {
        hosts.note_replaced(name, value);
    }
    hosts
}

fn paired_row(row: KeyRow, key: &Key, target: &Listing, present: &Key) -> KeyRow {
    let spelling = other_spelling(key, present);
    KeyRow {
        state: match (present.values == key.values, &spelling) {
            (false, _) => KeyState::Differs,
            (true, Some(_)) => KeyState::Spelling,
            (true, None) => KeyState::Equal,
        },
        remarks: longer_list(key, present).into_iter().chain(spelling).collect(),
        is_secret: row.is_secret || target.is_masked(present),
        suffixes: key.values.keys().chain(present.values.keys()).cloned().collect(),
        target: Some(target.written(present)),
        ..row
    }
}

/// Whether an empty key stands in the place of a section that only the other side has. The keys of that section get the rows.
fn is_placeholder(key: &Key, own: &Listing, other: &Listing) -> bool {
    other.fills(key) && !own.fills(key)
}

fn missing_row(source: &Listing, key: &Key) -> KeyRow {
    KeyRow {
        name: key.label(),
        state: KeyState::Missing,
        is_secret: source.is_masked(key),
        brings_secret: source.is_secret(key),
        side_effect: None,
        remarks: Vec::new(),
        origin: None,
        suffixes: key.values.keys().cloned().collect(),
        twins: Arc::clone(&source.twins),
        is_editable: source.whole_entry(key).is_some_and(|entry| entry.lock.is_none()),
        path: key.path.clone(),
        source: Some(source.written(key)),
        target: None,
    }
}
