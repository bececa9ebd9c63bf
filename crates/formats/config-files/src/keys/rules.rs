//! What `--take`, `--leave` and `--remove` mean for each key.

use super::comparison::{KeyAction, KeyRow, KeyState};
use super::names::{canonical, dashed, joined};
use super::side_effects::SideEffect;
use crate::profiles::Profiles;
use muster_model::matches_wildcards;

/// `[[[NAMESPACE/]GROUP/]ID/][PROFILE:]KEY`, in which `*` is any text. All spellings of a key match.
///
/// Its functions take a `file` as `NAMESPACE/GROUP/ID`, or as the end of that.
#[derive(Clone, Debug)]
pub struct KeyPattern {
    pub text: String,
}

impl From<String> for KeyPattern {
    fn from(text: String) -> Self {
        Self { text }
    }
}

impl KeyPattern {
    /// Whether it names this key.
    pub fn matches(&self, file: &str, row: &KeyRow) -> bool {
        self.keys_in(file, row).any(|key| names(key, row))
    }

    /// Whether it names this key, a section around it, or something in its list. That is the reach of `--leave`.
    pub fn touches(&self, file: &str, row: &KeyRow) -> bool {
        self.keys_in(file, row).any(|key| reaches_a_value(key, row))
    }

    /// Whether it lacks only the start of this key, as `mock-enable` does for `security.mock-enable`, or spells a twin of it.
    fn is_end_of(&self, file: &str, row: &KeyRow) -> bool {
        self.keys_in(file, row).any(|key| {
            let has_last_words = dashed(&row.name).ends_with(&format!("-{}", dashed(key)));
            let end = format!("*.{}", canonical(&dotted(&joined("", key))));
            let id = format!(".{}", dotted(&row.path.id));
            has_last_words || value_names(&id, row).any(|name| matches_wildcards(&end, &canonical(&name)))
        })
    }

    /// Whether it names this key with the same words. Otherwise a second run of `--remove t_order1` would remove `t_order_1`.
    pub fn matches_words(&self, file: &str, row: &KeyRow) -> bool {
        let words = |name: &str| dashed(&dotted(&joined("", name)));
        let without_profile = row.name[row.path.profile.len()..].trim_start_matches(':');
        self.keys_in(file, row).any(|key| {
            let has_same_words = matches_wildcards(&words(key), &words(without_profile));
            let names_other_unit = row.shared_name.as_ref().is_some_and(|name| is_other_unit(key, name));
            names(key, row) && has_same_words && !names_other_unit
        })
    }

    /// Whether it names everything in a configuration: `ID/*` or `*`.
    pub fn covers(&self, file: &str) -> bool {
        self.without_file(file).any(|rest| rest == "*")
    }

    /// Patterns match the names of the target. This lets `--leave pay-dev.yml/url` work too.
    pub fn rename_file(&mut self, profiles: &Profiles) {
        let before_brackets = self.text.split('[').next().unwrap_or_default();
        let Some((file, _)) = before_brackets.rsplit_once('/') else {
            return;
        };
        if let Some(renamed) = profiles.renamed_id(file) {
            self.text = renamed + &self.text[file.len()..];
        }
    }

    /// Returns the namespace of the longest form.
    pub fn namespace(&self) -> Option<&str> {
        let before_brackets = self.text.split('[').next()?;
        let (namespace, rest) = before_brackets.split_once('/')?;
        (rest.matches('/').count() == 2 && !namespace.contains(['.', '*'])).then_some(namespace)
    }

    /// A key can itself contain a slash, so this returns the rest for each reading that fits the file.
    fn without_file(&self, file: &str) -> impl Iterator<Item = &str> {
        let rests = self.text.match_indices('/').take(3).filter_map(move |(at, _)| {
            let mut own = file.rsplit('/');
            let mut wanted = self.text[..at].rsplit('/');
            let fits = wanted.all(|pattern| own.next().is_some_and(|part| matches_wildcards(pattern, part)));
            fits.then_some(&self.text[at + 1..])
        });
        rests.chain([&*self.text])
    }

    /// The same for a colon and the profile.
    fn keys_in(&self, file: &str, row: &KeyRow) -> impl Iterator<Item = &str> {
        let fits = move |wanted: &str| {
            let mut profiles = row.profiles();
            profiles.any(|own| matches_wildcards(&canonical(wanted), &canonical(own)))
        };
        self.without_file(file).flat_map(move |rest| {
            let in_profile = rest.split_once(':').filter(|(profile, _)| fits(profile));
            in_profile.map(|(_, key)| key).into_iter().chain([rest])
        })
    }

    fn spells_out(&self, file: &str, row: &KeyRow) -> bool {
        self.keys_in(file, row).any(|key| !key.contains('*') && names(key, row))
    }
}

fn names(key: &str, row: &KeyRow) -> bool {
    let (pattern, id) = comparable(key, row);
    matches_wildcards(&pattern, &id)
}

/// Whether `key` names the row, one of its values, or a section around these. `db`, `db.sources.password` and
/// `db.sources[0].password` all reach the value `db.sources[0].password`.
fn reaches_a_value(key: &str, row: &KeyRow) -> bool {
    let (pattern, id) = comparable(key, row);
    let as_section = format!("{pattern}.*");
    value_names(&id, row).any(|name| matches_wildcards(&pattern, &name) || matches_wildcards(&as_section, &name))
}

/// Returns `id`, and the name of each value in its list with and without indexes: `sources.0.url` and `sources.url`.
fn value_names(id: &str, row: &KeyRow) -> impl Iterator<Item = String> {
    let suffixes = row.suffixes.iter().flat_map(|it| [dotted(it), without_indexes(it)]);
    std::iter::once(String::new())
        .chain(suffixes)
        .map(move |suffix| format!("{id}{suffix}"))
}

/// Whether two names differ only in the case of a last part with one letter, as `units.m` and `units.M`. These are two entries of a
/// map, so a second run of `--remove units.M` must not remove the other.
fn is_other_unit(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|name| name.rsplit_once('.').unwrap_or(("", name)));
    one.0 == other.0 && one.1.len() == 1 && one.1 != other.1 && one.1.eq_ignore_ascii_case(other.1)
}

/// Returns a pattern and the id of a row in the same spelling. A part with a wildcard cannot tell twins apart.
fn comparable(key: &str, row: &KeyRow) -> (String, String) {
    let key = joined("", key);
    let has_partial_word = key.split('.').any(|part| part != "*" && part.contains('*'));
    match has_partial_word {
        true => (dotted(&canonical(&key)), dotted(&canonical(&row.path.id))),
        false => (dotted(&row.twins.id(&key)), dotted(&row.path.id)),
    }
}

fn dotted(id: &str) -> String {
    id.replace('[', ".").replace(']', "")
}

/// Returns `.password` for `[0].password`.
fn without_indexes(suffix: &str) -> String {
    suffix.split(['[', ']']).step_by(2).collect()
}

#[derive(Clone, Default)]
pub struct KeyRules {
    pub take: Vec<KeyPattern>,
    pub leave: Vec<KeyPattern>,
    pub remove: Vec<KeyPattern>,
}

impl KeyRules {
    /// Returns the patterns of `leave` that were probably meant for a key which is copied. `take` with its exact name settles that.
    pub fn near_misses(&self, file: &str, row: &KeyRow) -> Vec<&KeyPattern> {
        if self.take.iter().any(|it| it.spells_out(file, row)) {
            return Vec::new();
        }
        self.leave.iter().filter(|it| it.is_end_of(file, row)).collect()
    }

    /// Whether the source's value of this key is kept out of the target. For [`KeyComparison::hold_back`](super::KeyComparison::hold_back).
    pub fn holds_back(&self, file: &str, row: &KeyRow) -> bool {
        match row.state {
            KeyState::Differs => self.action(file, row) != Some(KeyAction::Copy),
            _ => self.leave.iter().any(|it| it.touches(file, row)),
        }
    }

    /// `*password` is meant for new secrets. The loss of an existing one would not show in a masked preview.
    fn takes(&self, file: &str, row: &KeyRow) -> bool {
        let overrides = matches!(row.side_effect, Some(SideEffect::Overrides(_) | SideEffect::Fills(_)));
        let replaces_secret = row.is_secret && (row.state == KeyState::Differs || overrides);
        match replaces_secret {
            true => self.take.iter().any(|it| it.spells_out(file, row)),
            false => self.take.iter().any(|it| it.matches(file, row)),
        }
    }

    /// Returns `None` for a new key that needs a rule: a secret, or one with a side effect. `leave` beats `remove`, which beats `take`.
    ///
    /// Applied to their own result, the same rules change nothing. So a key that `remove` names is not added either.
    pub fn action(&self, file: &str, row: &KeyRow) -> Option<KeyAction> {
        if self.leave.iter().any(|it| it.touches(file, row)) {
            return Some(KeyAction::Keep);
        }
        if self.remove.iter().any(|it| it.matches_words(file, row)) {
            return Some(if row.state == KeyState::Missing {
                KeyAction::Keep
            } else {
                KeyAction::Remove
            });
        }
        match row.state {
            KeyState::Missing | KeyState::Differs if self.takes(file, row) => Some(KeyAction::Copy),
            KeyState::Missing if row.brings_secret || row.side_effect.is_some() => None,
            KeyState::Missing => Some(KeyAction::Copy),
            KeyState::Differs | KeyState::Extra | KeyState::Spelling | KeyState::Equal => Some(KeyAction::Keep),
        }
    }
}
