//! Pairs the configurations of a source with those of a target, for the comparison and for the page of keys.

use super::parts::link_in;
use crate::html::Texts;
use crate::request::visit::Visit;
use maud::{Html, html};
use muster_config::{Entry, Search};
use muster_config_files::{ProfileError, Profiles, likely_partners};
use muster_http::failure::Failure;
use muster_model::{ConfigKey, NamespaceId};
use std::collections::{BTreeMap, BTreeSet};

const SUGGESTIONS_MAX: usize = 5;

pub(super) struct Suggestion {
    pub(super) sentence: String,
    /// `None` if no profiles pair the two files.
    pub(super) profiles: Option<Profiles>,
}

#[derive(Clone)]
pub(super) struct Pairing {
    /// `None` for an uploaded export.
    pub(super) from: Option<NamespaceId>,
    pub(super) into: NamespaceId,
    pub(super) profiles: Option<Profiles>,
}

impl Pairing {
    fn is_in_place(&self) -> bool {
        self.from.as_ref() == Some(&self.into)
    }

    /// Whether each file would be compared with itself.
    pub(super) fn is_void(&self) -> bool {
        self.is_in_place() && self.profiles.is_none()
    }

    /// Takes the profiles from the form, and returns the target of each source that takes part. All have the namespace of the target.
    pub(super) fn pair(
        &mut self,
        call: &Visit,
        sources: &BTreeSet<ConfigKey>,
    ) -> Result<BTreeMap<ConfigKey, ConfigKey>, ProfileError> {
        match typed_profiles(call) {
            ("", "") => Ok(sources.iter().map(|key| (key.clone(), key.clone())).collect()),
            (from, to) => {
                let in_place = self.is_in_place();
                self.profiles.insert(Profiles::new(from, to)?).pair(sources, in_place)
            }
        }
    }

    pub(super) fn is_extra(&self, key: &ConfigKey, sources: &BTreeSet<ConfigKey>) -> bool {
        self.profiles
            .as_ref()
            .is_none_or(|it| it.is_extra(key, sources, self.is_in_place()))
    }

    /// Returns a sentence with an example for each pairing that the visitor has probably meant, and one for each other likely partner.
    pub(super) fn suggestions(
        &self,
        texts: Texts,
        pairs: &BTreeMap<ConfigKey, ConfigKey>,
        present: &BTreeSet<ConfigKey>,
    ) -> Vec<Suggestion> {
        let targets = pairs.values().cloned().collect();
        let mut suggestions = Vec::<Suggestion>::new();
        for (key, partner) in likely_partners(&targets, present, self.profiles.as_ref(), self.is_in_place()) {
            let is_repeated =
                partner.profiles.is_some() && suggestions.iter().any(|it| it.profiles == partner.profiles);
            if !is_repeated && suggestions.len() < SUGGESTIONS_MAX {
                suggestions.push(Suggestion {
                    sentence: texts.likely_partner(key.id.as_str(), partner.key.id.as_str()),
                    profiles: partner.profiles,
                });
            }
        }
        suggestions
    }

    pub(super) fn with(&self, profiles: Option<&Profiles>) -> Self {
        Self {
            profiles: profiles.cloned(),
            ..self.clone()
        }
    }

    pub(super) fn reversed(&self) -> Self {
        Self {
            from: Some(self.into.clone()),
            into: self.home().clone(),
            profiles: self.profiles.as_ref().map(Profiles::reversed),
        }
    }

    /// The namespace of the page.
    pub(super) fn home(&self) -> &NamespaceId {
        self.from.as_ref().unwrap_or(&self.into)
    }

    /// What the page calls the source and the target.
    pub(super) fn labels(&self, texts: Texts) -> [String; 2] {
        let from = self.from.as_ref().map_or(texts.the_export(), NamespaceId::as_str);
        let label = |place: &str, profile: &str| {
            if place == profile {
                place.to_owned()
            } else {
                texts.place_with_profile(place, profile)
            }
        };
        match &self.profiles {
            Some(it) => [label(from, &it.from), label(self.into.as_str(), &it.to)],
            None => [from.to_owned(), self.into.to_string()],
        }
    }

    pub(super) fn profile_parameters(&self) -> [(&str, &str); 2] {
        let (from, to) = self.profiles.as_ref().map_or(("", ""), |it| (&it.from, &it.to));
        [("from_profile", from), ("to_profile", to)]
    }

    pub(super) fn link_to_comparison(&self) -> String {
        let [from, to] = self.profile_parameters();
        link_in(
            "compare-configs",
            self.home(),
            &[("with", self.into.as_str()), from, to],
        )
    }

    /// `selection` is the parameter that names the sources.
    pub(super) fn link_to_keys(&self, selection: (&str, &str)) -> String {
        let [from, to] = self.profile_parameters();
        link_in(
            "config-keys",
            self.home(),
            &[selection, ("into", self.into.as_str()), from, to],
        )
    }
}

fn typed_profiles(call: &Visit) -> (&str, &str) {
    let field = |name| call.form.optional(name).unwrap_or_default();
    // The button of a suggestion names both, and beats the fields.
    field("pair")
        .split_once(':')
        .unwrap_or((field("from_profile"), field("to_profile")))
}

pub(super) fn profile_fields(call: &Visit, texts: Texts) -> Html {
    let (from, to) = typed_profiles(call);
    let fields = [
        ("from_profile", texts.source_profile(), from, "dev"),
        ("to_profile", texts.target_profile(), to, "prod"),
    ];
    html! { @for (name, label, value, example) in fields {
        // With a new id, the script replaces the field, and with it what was typed.
        label { b { (label) } input id={ (name) "-" (value) } name=(name) value=(value) placeholder=(texts.profile_is(example)) autocomplete="off" spellcheck="false"; }
    } }
}

pub(super) fn moved(key: &ConfigKey, namespace: &NamespaceId) -> ConfigKey {
    ConfigKey {
        namespace: namespace.clone(),
        ..key.clone()
    }
}

/// Returns what the visitor may read in `namespace`, under the keys that it would have in `into`.
pub(super) fn listed(
    call: &Visit,
    namespace: &NamespaceId,
    into: &NamespaceId,
) -> Result<BTreeMap<ConfigKey, Entry>, Failure> {
    let found = call
        .configs
        .search(&call.context, &Search::all(namespace.clone()), 0, usize::MAX)?;
    Ok(found
        .entries
        .into_iter()
        .map(|(key, entry)| (moved(&key, into), entry))
        .collect())
}
