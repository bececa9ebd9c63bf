//! Decides how a configuration is compared: by key, as a whole, or not at all.

use super::comparison::{KeyComparison, Purpose};
use super::error::{KeyError, KeyProblem, Side};
use super::listing::{KeyFormat, Listing};
use crate::profiles::{Environment, Profiles};
use crate::syntax::check_syntax;
use crate::syntax::yaml_tree::{Tree, Value};
use muster_model::{ConfigDraft, ConfigKey};

/// Whether Dubbo's applications publish to this group when they start. They name one after the MD5 of their metadata.
pub fn is_dubbo_group(group: &str) -> bool {
    matches!(group, "mapping" | "dubbo") || group.len() == 32 && group.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Whether Dubbo's applications publish this configuration when they start. With `dubbo.registry.group`, their definitions of
/// interfaces are in a group of the team's choice, with the ids `INTERFACE:VERSION:GROUP:SIDE:APPLICATION`.
pub fn is_written_by_dubbo(group: &str, id: &str) -> bool {
    let mut from_side = id.split(':').skip(3);
    let is_definition = matches!(from_side.next(), Some("provider" | "consumer")) && from_side.next().is_some();
    is_definition || is_dubbo_group(group)
}

/// Why a configuration belongs to its environment, and is neither compared nor brought over.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Exemption {
    #[error("Dubbo's applications write it themselves")]
    Dubbo,
    #[error("a client has encrypted it")]
    Encrypted,
}

impl Exemption {
    pub fn of(key: &ConfigKey, draft: &ConfigDraft) -> Option<Self> {
        if is_written_by_dubbo(key.group.as_str(), key.id.as_str()) {
            return Some(Self::Dubbo);
        }
        let has_data_key = draft.data_key.as_ref().is_some_and(|it| !it.is_empty());
        // Nacos's clients encrypt by this prefix, and Nacos's exports have no data keys.
        (has_data_key || key.id.as_str().starts_with("cipher-")).then_some(Self::Encrypted)
    }
}

pub enum FileComparison {
    Exempt(Exemption),
    ByKey(Box<KeyComparison>),
    /// The format has no keys. Line breaks do not count, because git converts them.
    Whole {
        is_equal: bool,
    },
    Unreadable(KeyError),
}

impl FileComparison {
    /// `key` is that of the target, and `profiles` is the pairing that has found it.
    pub fn new(
        key: &ConfigKey,
        source: &ConfigDraft,
        target: Option<&ConfigDraft>,
        profiles: Option<&Profiles>,
    ) -> Self {
        Self::meant_for(Purpose::Values, key, source, target, profiles)
    }

    pub fn meant_for(
        purpose: Purpose,
        key: &ConfigKey,
        source: &ConfigDraft,
        target: Option<&ConfigDraft>,
        profiles: Option<&Profiles>,
    ) -> Self {
        let sides = || target.into_iter().chain([source]);
        if let Some(exemption) = sides().find_map(|draft| Exemption::of(key, draft)) {
            return Self::Exempt(exemption);
        }
        let present = target.map(|draft| &*draft.content);
        let whole = Self::Whole {
            is_equal: present.is_some_and(|text| text.lines().eq(source.content.lines())),
        };
        let declared = || sides().filter_map(|draft| draft.format.as_deref());
        let format = match KeyFormat::is_undeclared(key, declared()) {
            true => guessed(&source.content).filter(|it| present.is_none_or(|text| guessed(text) == Some(*it))),
            false => KeyFormat::of(key, declared()),
        };
        let Some(format) = format else {
            return whole;
        };
        match KeyComparison::within(
            Environment::of(key, profiles),
            format,
            &source.content,
            present,
            purpose,
        ) {
            Ok(comparison) => Self::ByKey(Box::new(comparison)),
            // Such as a list of routes. If only the target has no keys, it lacks those of the source, which must not pass.
            Err(KeyError {
                side: Side::Source,
                problem: KeyProblem::NoKeys,
                ..
            }) if !has_mapping(&source.content) => whole,
            Err(error) => Self::Unreadable(error),
        }
    }
}

impl KeyFormat {
    /// Whether `new` keeps less than a quarter of the keys of `old`, although these are at least three.
    pub fn loses_most_keys(self, old: &str, new: &str) -> bool {
        let read = |content| Listing::read(self, content, Side::Source).ok();
        let Some((old, new)) = read(old).filter(|it| it.keys.len() >= 3).zip(read(new)) else {
            return false;
        };
        old.keys.iter().filter(|key| new.key(&key.path).is_some()).count() * 4 < old.keys.len()
    }

    /// Whether neither an extension nor a type says what a content is. Spring loads it in the format that the application names.
    pub fn is_undeclared<'a>(key: &ConfigKey, mut declared: impl Iterator<Item = &'a str>) -> bool {
        !key.id.as_str().contains('.') && declared.all(|it| it.is_empty() || it.eq_ignore_ascii_case("text"))
    }
}

fn guessed(content: &str) -> Option<KeyFormat> {
    // JSON is also YAML, but would not stay JSON.
    if content.trim_start().starts_with(['{', '[', '<']) {
        return None;
    }
    if is_properties(content) {
        return Some(KeyFormat::Properties);
    }
    has_mapping(content).then_some(KeyFormat::Yaml)
}

/// Any text is valid as properties, so each line must have a `=`. The padding of Base64 is not enough.
fn is_properties(content: &str) -> bool {
    let Ok(listing) = Listing::read(KeyFormat::Properties, content, Side::Source) else {
        return false;
    };
    let properties = || listing.entries.iter().filter(|entry| entry.parent.is_some());
    properties().all(|entry| listing.lines.text[entry.key.end..entry.value.start].contains('='))
        && properties().any(|entry| listing.lines.get(&entry.value).contains(|it| it != '='))
}

/// Whether it is YAML with keys in at least one document.
fn has_mapping(content: &str) -> bool {
    let text = content.trim_start_matches('\u{feff}');
    let Ok(tree) = check_syntax("yaml", text).and_then(|()| Tree::read(text)) else {
        return false;
    };
    tree.documents
        .iter()
        .any(|root| matches!(tree.nodes[*root].value, Value::Mapping(_)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_definitions_of_dubbo_are_its_own_in_any_group() {
        for id in ["a.Orders:::provider:shop", "a.Orders:1.0:blue:consumer:web"] {
            assert!(is_written_by_dubbo("DUBBO_GROUP", id), "{id}");
        }
        for id in ["orders.yaml", "provider:shop", "a:provider:b:c:d", "a:::provider"] {
            assert!(!is_written_by_dubbo("DUBBO_GROUP", id), "{id}");
        }
    }
}
