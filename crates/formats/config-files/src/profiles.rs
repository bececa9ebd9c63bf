//! Configurations that are named after a profile of Spring, such as `pay-dev.yml` and `pay-prod.yml`.

use crate::stages::{is_test_stage, stage};
use muster_model::ConfigKey;
use std::collections::{BTreeMap, BTreeSet};

const SEPARATORS: [char; 3] = ['-', '_', '.'];
const PROFILE_BYTES_MAX: usize = 64;

/// A Data ID in three parts: `pay-`, `dev` and `.yml`.
pub(crate) struct Name<'a> {
    stem: &'a str,
    /// Empty for `pay.yml`, whose stem is `pay`.
    pub(crate) profile: &'a str,
    pub(crate) extension: &'a str,
}

impl<'a> Name<'a> {
    fn split(id: &'a str, is_profile: impl Fn(&str) -> bool) -> Option<Self> {
        id.rfind('.').into_iter().chain([id.len()]).find_map(|end| {
            let mut starts = id[..end].match_indices(SEPARATORS).map(|(at, _)| at + 1);
            let start = starts.find(|start| is_profile(&id[*start..end]))?;
            Some(Self {
                stem: &id[..start],
                profile: &id[start..end],
                extension: &id[end..],
            })
        })
    }

    fn with_usual_profile(key: &'a ConfigKey) -> Option<Self> {
        Self::split(key.id.as_str(), |word| {
            stage(word).is_some() || word == key.namespace.as_str()
        })
    }

    /// Knows the usual profiles, and that of the target in `profiles`.
    pub(crate) fn of(key: &'a ConfigKey, profiles: Option<&Profiles>) -> Self {
        let id = key.id.as_str();
        let paired = profiles.and_then(|it| Self::split(id, |word| word == it.to));
        paired.or_else(|| Self::with_usual_profile(key)).unwrap_or_else(|| {
            let (stem, extension) = id.split_at(id.rfind('.').unwrap_or(id.len()));
            Self {
                stem,
                profile: "",
                extension,
            }
        })
    }

    pub(crate) fn with(&self, profile: &str) -> String {
        [self.stem, profile, self.extension].concat()
    }

    /// Returns `pay` for `pay-dev.yml` and for `pay.yml`.
    pub(crate) fn service(&self) -> &'a str {
        match self.profile {
            "" => self.stem,
            _ => &self.stem[..self.stem.len() - 1],
        }
    }

    /// Returns the extension, with one spelling for YAML.
    pub(crate) fn format(&self) -> &'a str {
        match self.extension {
            ".yaml" => ".yml",
            other => other,
        }
    }
}

pub(crate) fn with_id(key: &ConfigKey, id: &str) -> Option<ConfigKey> {
    ConfigKey::parse(key.namespace.as_str(), key.group.as_str(), id).ok()
}

#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ProfileError {
    #[error("name two different profiles, each with 1 to {PROFILE_BYTES_MAX} letters, digits, dashes or underscores")]
    Invalid,
    #[error("no configuration of the source is named after the profile {0}, as orders-{0}.yaml would be")]
    Unused(String),
    #[error("with the other profile, the name {0} would be too long")]
    TooLong(String),
}

/// Pairs the source's files of one profile with the target's files of another.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Profiles {
    pub from: String,
    pub to: String,
}

impl Profiles {
    /// # Errors
    /// [`ProfileError::Invalid`].
    pub fn new(from: &str, to: &str) -> Result<Self, ProfileError> {
        let is_valid = |name: &str| {
            (1..=PROFILE_BYTES_MAX).contains(&name.len())
                && name.chars().all(|it| it.is_ascii_alphanumeric() || "-_".contains(it))
        };
        if from == to || !is_valid(from) || !is_valid(to) {
            return Err(ProfileError::Invalid);
        }
        Ok(Self {
            from: from.to_owned(),
            to: to.to_owned(),
        })
    }

    #[must_use]
    pub fn reversed(&self) -> Self {
        Self {
            from: self.to.clone(),
            to: self.from.clone(),
        }
    }

    /// Returns `pay-prod.yml` for `pay-dev.yml`, and `*-prod.yml` for the pattern `*-dev.yml`.
    pub fn renamed_id(&self, id: &str) -> Option<String> {
        // The longer profile counts: with `prod` and `pre-prod`, `pay-pre-prod.yml` has the latter.
        let name = Name::split(id, |word| word == self.from || word == self.to)?;
        (name.profile == self.from).then(|| name.with(&self.to))
    }

    /// Returns `None` for a name without the source's profile.
    pub fn renamed(&self, key: &ConfigKey) -> Option<ConfigKey> {
        with_id(key, &self.renamed_id(key.id.as_str())?)
    }

    /// Returns the target of each source that takes part. No two sources get the same target.
    ///
    /// A name without the profile stays, as `common.yml`. It takes no part if it would be its own target (`in_place`), if it is
    /// a paired file in another profile, or if it has the target's profile. So only `pay-dev.yml` is ever the source of `pay-prod.yml`.
    ///
    /// # Errors
    /// [`ProfileError::Unused`], because a typo must not let a check pass, and [`ProfileError::TooLong`].
    pub fn pair(
        &self,
        sources: &BTreeSet<ConfigKey>,
        in_place: bool,
    ) -> Result<BTreeMap<ConfigKey, ConfigKey>, ProfileError> {
        let mut targets = BTreeMap::new();
        for key in sources {
            if let Some(id) = self.renamed_id(key.id.as_str()) {
                targets.insert(key.clone(), with_id(key, &id).ok_or(ProfileError::TooLong(id))?);
            } else if !in_place && !self.is_target(key) && !self.has_sibling(key, sources) {
                targets.insert(key.clone(), key.clone());
            }
        }
        if targets.iter().all(|(source, target)| source == target) {
            return Err(ProfileError::Unused(self.from.clone()));
        }
        Ok(targets)
    }

    /// Whether a file of the target that has no source counts as extra. Those of other profiles do not.
    pub fn is_extra(&self, key: &ConfigKey, sources: &BTreeSet<ConfigKey>, in_place: bool) -> bool {
        self.is_target(key) || !(in_place || self.has_sibling(key, sources))
    }

    /// Returns `test` for `pay-test.yml`, if the target has another profile. To create that file would bring the addresses of test, and
    /// leave `pay-prod.yml` without its keys.
    pub fn unpaired_profile<'a>(&self, key: &'a ConfigKey) -> Option<&'a str> {
        let profile = self.split(key.id.as_str())?.profile;
        (profile != self.to && is_test_stage(profile)).then_some(profile)
    }

    /// Whether a name has the target's profile.
    pub fn is_target(&self, key: &ConfigKey) -> bool {
        self.reversed().renamed_id(key.id.as_str()).is_some()
    }

    fn has_sibling(&self, key: &ConfigKey, sources: &BTreeSet<ConfigKey>) -> bool {
        let name = self.split(key.id.as_str());
        let sibling = name.and_then(|name| with_id(key, &name.with(&self.from)));
        sibling.is_some_and(|it| sources.contains(&it))
    }

    fn split<'a>(&self, id: &'a str) -> Option<Name<'a>> {
        Name::split(id, |word| word == self.from || word == self.to || stage(word).is_some())
    }
}

/// What names say about the environment of a target.
#[derive(Clone, Copy, Default)]
pub(crate) struct Environment<'a> {
    target: Option<&'a ConfigKey>,
    profiles: Option<&'a Profiles>,
}

impl<'a> Environment<'a> {
    pub(crate) fn of(target: &'a ConfigKey, profiles: Option<&'a Profiles>) -> Self {
        Self {
            target: Some(target),
            profiles,
        }
    }

    /// Returns the pairing if it has given the target another name than its source has.
    pub(crate) fn renaming(self) -> Option<&'a Profiles> {
        self.profiles
            .filter(|it| self.target.is_some_and(|key| it.is_target(key)))
    }

    /// Returns the profiles of test that a location of `spring.config.import` names, without those of the target itself.
    /// `nacos:db-dev.yml?group=TEST_GROUP` names `dev` and `test`.
    pub(crate) fn foreign_profiles_in(self, location: &str) -> impl Iterator<Item = String> {
        location.split([':', '?', '&', '=']).filter_map(move |part| {
            // With a separator in front, the whole name can be the profile.
            let name = format!("-{}", part.to_ascii_lowercase().trim_end_matches("_group"));
            let profile = Name::split(&name, |word| self.is_for_tests(word) || self.is_own(word))?.profile;
            (!self.is_own(profile)).then(|| profile.to_owned())
        })
    }

    fn is_for_tests(self, profile: &str) -> bool {
        is_test_stage(profile) || self.profiles.is_some_and(|it| it.from.eq_ignore_ascii_case(profile))
    }

    fn is_own(self, profile: &str) -> bool {
        let paired = self.profiles.map(|it| &*it.to);
        let in_name = self.target.and_then(Name::with_usual_profile).map(|it| it.profile);
        let namespace = self.target.map(|key| key.namespace.as_str());
        let mut own = [paired, in_name, namespace].into_iter().flatten();
        own.any(|it| it.eq_ignore_ascii_case(profile))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys(ids: &str) -> BTreeSet<ConfigKey> {
        ids.split(' ')
            .map(|id| ConfigKey::parse("shop", "G", id).unwrap())
            .collect()
    }

    #[test]
    fn each_target_has_one_source_and_other_profiles_stay_out() {
        let sources = keys("a-dev.yml a-prod.yml a-uat.yml a.yml b_dev c.dev.json d-prod.yml dev-tools.yml udev.yml");
        let targets = |in_place| {
            let pairs = Profiles::new("dev", "prod").unwrap().pair(&sources, in_place).unwrap();
            Vec::from_iter(pairs.values().map(|key| key.id.as_str())).join(" ")
        };
        assert_eq!(
            targets(false),
            "a-prod.yml a.yml b_prod c.prod.json dev-tools.yml udev.yml"
        );
        assert_eq!(targets(true), "a-prod.yml b_prod c.prod.json");
        assert!(Profiles::new("dve", "prod").unwrap().pair(&sources, false).is_err());
    }
}
