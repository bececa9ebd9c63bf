//! Configurations that are named after a profile of Spring, such as `pay-dev.yml` and `pay-prod.yml`.

use crate::stages::{is_same_stage, is_test_stage, stage};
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

    /// Whether a file of the target that has no source counts as extra. Those of other profiles do not, nor does one that the other side
    /// has under the same name.
    pub fn is_extra(&self, key: &ConfigKey, sources: &BTreeSet<ConfigKey>, in_place: bool) -> bool {
        if in_place {
            return self.is_target(key);
        }
        !sources.contains(key) && (self.is_target(key) || !self.has_sibling(key, sources))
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

/// Whether an imported file belongs to the environment of the target. The worst comes last.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Fit {
    Fits,
    /// It can be a file of another environment, but the names do not tell.
    Doubtful,
    Foreign,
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

    /// Returns the profiles that a location of `spring.config.import` names. `nacos:db-dev.yml?group=TEST_GROUP` names `dev` and `test`.
    pub(crate) fn profiles_in(self, location: &str) -> Vec<String> {
        let location = location.to_ascii_lowercase();
        let (path, query) = location.split_once('?').unwrap_or((&location, ""));
        let file = path.rsplit([':', '/']).next().unwrap_or(path);
        let group = query.split('&').find_map(|it| it.strip_prefix("group="));
        let group = group.map(|it| it.trim_end_matches("_group"));
        let names = [file].into_iter().chain(group);
        names
            .filter_map(|name| self.profile_of(name))
            .map(str::to_owned)
            .collect()
    }

    /// Returns `dev` for `db-dev.yml`, `dev.yml` and `dev`.
    fn profile_of(self, name: &str) -> Option<&str> {
        let is_paired = |word: &str| {
            let mut paired = self.profiles.into_iter().flat_map(|it| [&it.from, &it.to]);
            paired.any(|it| it.eq_ignore_ascii_case(word))
        };
        let is_profile = |word: &str| is_paired(word) || stage(word).is_some();
        let without_extension = name.rsplit_once('.').map_or(name, |(stem, _)| stem);
        if is_profile(without_extension) {
            return Some(without_extension);
        }
        Name::split(name, is_profile).map(|it| it.profile)
    }

    /// Judges the import of a file that has `profile` in its name or its group.
    pub(crate) fn fit_of(self, profile: &str) -> Fit {
        if self.profiles.is_some_and(|it| it.from.eq_ignore_ascii_case(profile)) {
            return Fit::Foreign;
        }
        let own = self.own_profiles();
        if !is_test_stage(profile) || own.iter().any(|it| is_same_stage(it, profile)) {
            return Fit::Fits;
        }
        // A namespace can have the name `dev` also in the cluster for tests. So only a later stage proves that the file is foreign.
        let is_later = own.iter().any(|it| stage(it) > stage(profile));
        match self.profiles.is_some() || is_later {
            true => Fit::Foreign,
            false => Fit::Doubtful,
        }
    }

    /// Returns the paired profile, that in the Data ID, and the stages among the words of the namespace: `test` for `shop-test`.
    fn own_profiles(self) -> Vec<&'a str> {
        let mut own = Vec::from_iter(self.profiles.map(|it| &*it.to));
        if let Some(key) = self.target {
            own.extend(Name::with_usual_profile(key).map(|it| it.profile));
            let words = key.namespace.as_str().split(SEPARATORS);
            own.extend(words.filter(|word| stage(word).is_some()));
        }
        own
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
    fn a_file_that_both_sides_have_is_not_extra() {
        let profiles = Profiles::new("dev", "prod").unwrap();
        let key = ConfigKey::parse("shop", "G", "d-prod.yml").unwrap();
        assert!(!profiles.is_extra(&key, &keys("a-dev.yml d-prod.yml"), false));
        assert!(profiles.is_extra(&key, &keys("a-dev.yml"), false));
        assert!(profiles.is_extra(&key, &keys("a-dev.yml d-prod.yml"), true));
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
