//! Finds the file of the target that was probably meant, when a content goes to a file with a similar name.

use crate::profiles::{Name, Profiles};
use crate::stages::{is_test_stage, stage};
use muster_model::ConfigKey;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Partner {
    pub key: ConfigKey,
    /// The pairing that leads to it. `None` if the names differ in more than the profile.
    pub profiles: Option<Profiles>,
}

/// Returns the likely partner of each of `targets`, the names that the sources get with `profiles`. `present` are the files that the
/// target lists, and `in_place` says that the sources are among them.
///
/// A partner has the same name, except for a usual profile, the separator before it, and `.yml` or `.yaml`. Of several, the one that is
/// closest to production counts.
pub fn likely_partners(
    targets: &BTreeSet<ConfigKey>,
    present: &BTreeSet<ConfigKey>,
    profiles: Option<&Profiles>,
    in_place: bool,
) -> BTreeMap<ConfigKey, Partner> {
    let families = Families::of(present, profiles);
    let mut partners = BTreeMap::new();
    for key in targets {
        let target = File::of(key, profiles);
        // The pairing counts only for the names that it has made.
        let pairing = profiles.filter(|it| it.is_target(key));
        let is_present = present.contains(key);
        if is_present && pairing.is_some() {
            // The user has named this profile, and the file exists.
            continue;
        }
        let Some(best) = families.likeliest_for(&target, pairing) else {
            continue;
        };
        // If both sides have both files, each is paired by its name.
        let is_mirrored = !in_place && is_present && targets.contains(best.key);
        if best.key != key && !is_mirrored {
            partners.insert(key.clone(), best.as_partner_of(&target, pairing));
        }
    }
    partners
}

/// The files of the target, by their [`family`].
struct Families<'a>(BTreeMap<(String, bool), Vec<File<'a>>>);

impl<'a> Families<'a> {
    fn of(present: &'a BTreeSet<ConfigKey>, profiles: Option<&Profiles>) -> Self {
        let mut families = BTreeMap::<_, Vec<_>>::new();
        for key in present {
            let file = File::of(key, profiles);
            families.entry(family(key, &file.name)).or_default().push(file);
        }
        Self(families)
    }

    /// Returns the file that was most likely meant by `target`. It can be the target itself.
    fn likeliest_for(&self, target: &File<'_>, pairing: Option<&Profiles>) -> Option<&File<'a>> {
        let relatives = self.0.get(&family(target.key, &target.name))?;
        let fits_pairing = |file: &&File<'_>| pairing.is_none_or(|it| may_be_meant(it, file.name.profile));
        let candidates = relatives.iter().filter(fits_pairing);
        candidates.max_by_key(|file| Rank::of(file, target))
    }
}

struct File<'a> {
    key: &'a ConfigKey,
    name: Name<'a>,
}

impl<'a> File<'a> {
    fn of(key: &'a ConfigKey, profiles: Option<&Profiles>) -> Self {
        Self {
            key,
            name: Name::of(key, profiles),
        }
    }

    fn as_partner_of(&self, target: &File<'_>, pairing: Option<&Profiles>) -> Partner {
        let source_profile = pairing.map_or(target.name.profile, |it| &it.from);
        let differs_only_in_profile = target.name.with(self.name.profile) == self.key.id.as_str();
        let profiles = Profiles::new(source_profile, self.name.profile).ok();
        Partner {
            key: self.key.clone(),
            profiles: profiles.filter(|_| differs_only_in_profile),
        }
    }
}

/// The greatest is the likely partner. The fields count in their order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    /// Grows towards production. A profile that is no usual stage is the namespace's or the user's own, and beats all.
    stage: usize,
    /// At the same stage, a target that exists needs no partner.
    is_target: bool,
    has_same_extension: bool,
}

impl Rank {
    fn of(file: &File<'_>, target: &File<'_>) -> Self {
        Self {
            stage: stage(file.name.profile).unwrap_or(usize::MAX),
            is_target: file.key == target.key,
            has_same_extension: file.name.extension == target.name.extension,
        }
    }
}

/// `pay.yml` is not in the family of `pay-prod.yml`, because an application loads both.
fn family(key: &ConfigKey, name: &Name<'_>) -> (String, bool) {
    let path = format!("{}/{}/{}{}", key.namespace, key.group, name.service(), name.format());
    (path, name.profile.is_empty())
}

/// Whether somebody who has named the target's profile can have meant another. `prd` can stand for `prod`, and `uat` cannot.
fn may_be_meant(named: &Profiles, other: &str) -> bool {
    let is_unknown = stage(&named.to).is_none();
    other != named.from && (is_unknown || is_test_stage(&named.to) == is_test_stage(other))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns each partner with the profiles that pair it. The source's profile is `dev`.
    fn partners(targets: &str, present: &str, to: Option<&str>) -> String {
        let [targets, present] = [targets, present].map(|ids| {
            let keys = ids.split(' ').map(|id| ConfigKey::parse("shop", "G", id).unwrap());
            keys.collect()
        });
        let profiles = to.map(|to| Profiles::new("dev", to).unwrap());
        let found = likely_partners(&targets, &present, profiles.as_ref(), false);
        let describe = |partner: Partner| match partner.profiles {
            Some(Profiles { from, to }) => format!("{} {from}:{to}", partner.key.id),
            None => partner.key.id.to_string(),
        };
        found.into_values().map(describe).collect()
    }

    #[test]
    fn a_partner_differs_only_in_a_usual_profile_or_the_spelling_of_its_name() {
        for (targets, present, expected) in [
            ("a-dev.yml", "a-prod.yml a-uat.yml", "a-prod.yml dev:prod"),
            ("a-dev.yml", "a-dev.yml a-prod.yml", "a-prod.yml dev:prod"),
            ("a-dev.yml", "a-prod.yaml", "a-prod.yaml"),
            ("a-dev.yml", "a_prod.yml", "a_prod.yml"),
            ("a.yml", "a.yaml", "a.yaml"),
            ("a.yml", "a.yaml a.yml", ""),
            ("a-dev.yml", "a-api.yml a.yml a-prod.json", ""),
            ("a-api.yml", "a-prod.yml", ""),
            ("a-dev.yml a-prod.yml", "a-dev.yml a-prod.yml", ""),
        ] {
            assert_eq!(partners(targets, present, None), expected, "{targets}: {present}");
        }
    }

    #[test]
    fn a_mistyped_profile_has_a_partner_and_a_new_environment_has_none() {
        for (to, present, expected) in [
            ("prd", "a-dev.yml a-prod.yml", "a-prod.yml dev:prod"),
            ("prdo", "a-dev.yml a-prod.yml", "a-prod.yml dev:prod"),
            ("prod", "a-prod.yaml", "a-prod.yaml"),
            ("prod", "a-dev.yml a-uat.yml", ""),
            ("uat", "a-dev.yml a-prod.yml", ""),
            ("prd", "a-prd.yml a-prod.yml", ""),
        ] {
            let found = partners(&format!("a-{to}.yml"), present, Some(to));
            assert_eq!(found, expected, "{to}: {present}");
        }
    }
}
