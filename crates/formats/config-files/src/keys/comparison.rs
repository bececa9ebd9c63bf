//! The keys of two contents side by side. The command line and the console choose an action for each row.

use super::comments::without_secret_comments;
use super::edit::{Edit, with_profile, with_values};
use super::error::{KeyError, Side};
use super::listing::{Key, KeyFormat, Listing, Path};
use super::names::Twins;
use super::outline::Entry;
use super::placeholders::exact_names;
use super::remarks::{Remark, about_copy, differing_spellings, longer_list, other_spelling};
use super::side_effects::{InEffect, PossibleSideEffect, Release, SideEffect, short_label};
use crate::difference::Secrets;
use crate::hosts::Hosts;
use crate::neighbours::Layer;
use crate::profiles::Environment;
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
    /// Whether the source has its value through an alias or a merge. A value that is set at the anchor reaches it.
    pub is_alias: bool,
    /// Only a missing key has one.
    pub side_effect: Option<SideEffect>,
    pub remarks: Vec<Remark>,
    /// Whether the sides spell it differently, and a placeholder of either side finds only one of these spellings.
    pub misses_placeholder: bool,
    /// Whether the value of the source can really be a secret.
    pub brings_secret: bool,
    /// Where those values of the source are written that the target does not have. Aliases have the places of their anchors.
    origins: Vec<usize>,
    pub(super) path: Path,
    /// The profile of its document in the source, if a pairing has renamed that document.
    source_profile: Option<String>,
    /// Its name in the target, without the profile, if both sides have the key.
    pub(super) shared_name: Option<String>,
    /// The suffixes of the values on both sides, such as `[0].password`.
    pub(super) suffixes: Vec<String>,
    pub(super) twins: Arc<Twins>,
    source: Option<String>,
    target: Option<String>,
}

impl KeyRow {
    /// Whether it is new, and changes no value of the target as far as is known.
    fn only_adds(&self) -> bool {
        self.state == KeyState::Missing && matches!(self.side_effect, None | Some(SideEffect::Shares(_)))
    }

    /// Several files can raise the same doubt.
    fn note_doubt(&mut self, doubt: Option<PossibleSideEffect>) {
        let remark = doubt
            .map(Remark::PossibleSideEffect)
            .filter(|it| !self.remarks.contains(it));
        self.remarks.extend(remark);
    }

    /// Whether a person should look at the source's value before it is copied.
    pub fn is_risky_to_copy(&self) -> bool {
        let has_caution = self.side_effect.is_some() || self.remarks.iter().any(Remark::is_about_copy);
        match self.state {
            KeyState::Missing => has_caution || self.brings_secret,
            KeyState::Differs => has_caution || self.is_secret,
            KeyState::Extra | KeyState::Spelling | KeyState::Equal => false,
        }
    }

    /// Returns the profiles that name its document.
    pub(super) fn profiles(&self) -> impl Iterator<Item = &str> {
        let own = Some(&*self.path.profile).filter(|it| !it.is_empty());
        own.into_iter().chain(self.source_profile.as_deref())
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

/// The values of the source that [`KeyAction::Set`] replaces, also where aliases repeat them.
pub struct TypedValues {
    origins: HashSet<usize>,
}

impl TypedValues {
    pub fn of<'a>(typed: impl IntoIterator<Item = &'a KeyRow>) -> Self {
        let origins = typed.into_iter().flat_map(|row| &row.origins);
        Self {
            origins: origins.copied().collect(),
        }
    }

    /// Whether they replace every value that a copy of `row` would bring. A list can have an alias beside a value of its own.
    pub fn cover(&self, row: &KeyRow) -> bool {
        !row.origins.is_empty() && row.origins.iter().all(|origin| self.origins.contains(origin))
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

/// What a comparison is for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// To list the keys that differ. Equal keys can lack a row, and all values count as secrets.
    Keys,
    /// To show or copy values.
    Values,
}

pub struct KeyComparison {
    source: Listing,
    target: Option<Listing>,
    rows: Vec<KeyRow>,
}

impl KeyComparison {
    /// `target` is `None` if the configuration does not exist there.
    pub fn new(format: KeyFormat, source: &str, target: Option<&str>) -> Result<Self, KeyError> {
        Self::within(Environment::default(), format, source, target, Purpose::Values)
    }

    pub(crate) fn within(
        environment: Environment<'_>,
        format: KeyFormat,
        source: &str,
        target: Option<&str>,
        purpose: Purpose,
    ) -> Result<Self, KeyError> {
        // A file that is named after its profile can repeat it in `on-profile`.
        let renaming = environment.renaming();
        let renamed = renaming.and_then(|it| with_profile(format, source, &it.from, &it.to));
        let mut source = Listing::read(format, renamed.as_deref().unwrap_or(source), Side::Source)?;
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
            if purpose == Purpose::Keys {
                side.lines.hide_all();
            }
        }
        let mut rows = rows(&source, target.as_ref(), environment, purpose);
        if let Some(profiles) = renaming.filter(|_| renamed.is_some()) {
            for row in rows.iter_mut().filter(|row| row.path.profile == profiles.to) {
                row.source_profile = Some(profiles.from.clone());
            }
        }
        let mut comparison = Self { source, target, rows };
        comparison.hold_back(|row| row.state == KeyState::Differs);
        Ok(comparison)
    }

    /// Names the keys whose values are not meant for the target, in place of all that differ. A new key that has such a value through
    /// an alias gets a side effect.
    pub fn hold_back(&mut self, is_held: impl Fn(&KeyRow) -> bool) {
        let mut held = HashMap::new();
        for (place, row) in self.rows.iter().enumerate().filter(|(_, row)| is_held(row)) {
            held.extend(row.origins.iter().map(|origin| (*origin, place)));
        }
        for place in 0..self.rows.len() {
            let row = &self.rows[place];
            if !row.only_adds() {
                continue;
            }
            let owner = row.origins.iter().find_map(|origin| held.get(origin));
            let owner = owner.filter(|_| !is_held(row)).map(|it| &self.rows[*it]);
            self.rows[place].side_effect = owner.map(|it| SideEffect::Shares(short_label(&it.name)));
        }
    }

    /// Also looks for side effects on one of the target's [neighbours](crate::Neighbours). `content` is `None` if the user may not read it.
    ///
    /// Returns `false` if there are new keys, and their effect on that file is unknown.
    #[must_use]
    pub fn respect(&mut self, layer: Layer, id: &str, content: Option<&str>) -> bool {
        if !self.rows.iter().any(KeyRow::only_adds) {
            return true;
        }
        let Some(Ok(neighbour)) = content.map(|it| Listing::read(self.source.format, it, Side::Target)) else {
            return false;
        };
        let in_effect = InEffect::of_neighbour(&neighbour, layer, id);
        for row in self.rows.iter_mut().filter(|row| row.only_adds()) {
            let Some(key) = self.source.key(&row.path) else {
                continue;
            };
            match (layer, in_effect.effect_of(key)) {
                (_, None) => row.note_doubt(in_effect.doubt_about(key)),
                // A shared file does not show that the service has values already, which an import could change.
                (Layer::Shared, Some(SideEffect::Loads)) => {}
                (Layer::Shared, Some(effect)) => row.remarks.push(Remark::SharedFile(effect)),
                (Layer::Base | Layer::Profile, effect) => row.side_effect = effect,
            }
        }
        true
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

fn rows(source: &Listing, target: Option<&Listing>, environment: Environment<'_>, purpose: Purpose) -> Vec<KeyRow> {
    let (in_target, release) = (
        target.map(InEffect::of_target),
        Release::new(source, target, environment),
    );
    let side_effect = |key| {
        let on_target = in_target.as_ref().and_then(|it| it.effect_of(key));
        on_target.or_else(|| release.effect_of(key))
    };
    let hosts = hosts(source, target);
    let exact_names: HashSet<_> = [source].into_iter().chain(target).flat_map(exact_names).collect();
    let mut rows = Vec::new();
    for key in source.keys.iter().filter(|key| needs_row(key, target, purpose)) {
        let mut row = missing_row(source, key);
        match target.and_then(|it| Some((it, it.key(&key.path)?))) {
            Some((target, present)) => {
                row = paired_row(row, key, target, present);
                let mut spellings = differing_spellings(key, present).flat_map(<[_; 2]>::from);
                row.misses_placeholder = spellings.any(|name| exact_names.contains(name.as_str()));
            }
            None if target.is_some_and(|it| is_placeholder(key, source, it)) => continue,
            None => row.side_effect = side_effect(key),
        }
        if row.only_adds() {
            row.note_doubt(in_target.as_ref().and_then(|it| it.doubt_about(key)));
            row.note_doubt(release.doubt_about(key));
        }
        if matches!(row.state, KeyState::Missing | KeyState::Differs) {
            row.remarks
                .extend(about_copy(key, row.state == KeyState::Differs, &hosts));
        }
        rows.push(row);
    }
    if let Some(target) = target {
        rows.extend(extra_rows(source, target));
    }
    rows
}

fn needs_row(key: &Key, target: Option<&Listing>, purpose: Purpose) -> bool {
    let is_same = |present: &Key| (&present.values, &present.spellings) == (&key.values, &key.spellings);
    purpose == Purpose::Values || !target.and_then(|it| it.key(&key.path)).is_some_and(is_same)
}

/// Returns the rows of the keys that only the target has.
fn extra_rows(source: &Listing, target: &Listing) -> impl Iterator<Item = KeyRow> {
    let is_extra = move |key: &&Key| source.key(&key.path).is_none() && !is_placeholder(key, target, source);
    target.keys.iter().filter(is_extra).map(move |key| KeyRow {
        state: KeyState::Extra,
        is_editable: false,
        brings_secret: false,
        origins: Vec::new(),
        source: None,
        target: Some(target.written(key)),
        ..missing_row(target, key)
    })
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
    let differs = |suffix: &String| present.values.get(suffix) != key.values.get(suffix);
    let differing = key.origins.iter().filter(|(suffix, _)| differs(suffix));
    KeyRow {
        origins: differing.map(|(_, origin)| *origin).collect(),
        shared_name: Some(present.name.clone()),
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
        misses_placeholder: false,
        origins: key.origins.values().copied().collect(),
        source_profile: None,
        shared_name: None,
        suffixes: key.values.keys().cloned().collect(),
        twins: Arc::clone(&source.twins),
        is_editable: source.whole_entry(key).is_some_and(Entry::has_own_value),
        is_alias: source.whole_entry(key).is_some_and(Entry::is_alias),
        path: key.path.clone(),
        source: Some(source.written(key)),
        target: None,
    }
}
