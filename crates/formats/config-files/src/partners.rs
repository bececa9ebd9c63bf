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
    let mut families = BTreeMap::<_, Vec<_>>::new();
    for key in present {
        let name = Name::of(key, profiles);
        families.entry(family(key, &name)).or_default().push((key, name));
    }
    let partner_of = |key: &ConfigKey| {
        let name = Name::of(key, profiles);
        let pairing = profiles.filter(|it| it.is_target(key));
        let is_present = present.contains(key);
        if is_present && pairing.is_some() {
            return None;
        }
        let candidates = families.get(&family(key, &name))?.iter();
        let (partner, other) = candidates
            .filter(|(_, other)| pairing.is_none_or(|it| may_be_meant(it, other.profile)))
            .max_by_key(|(file, other)| {
                let closeness = stage(other.profile).unwrap_or(usize::MAX);
                (closeness, *file == key, other.extension == name.extension)
            })?;
        // If both sides have both files, each is paired by its name.
        let is_mirrored = !in_place && is_present && targets.contains(partner);
        if *partner == key || is_mirrored {
            return None;
        }
        let from = pairing.map_or(name.profile, |it| &it.from);
        let is_pairable = name.with(other.profile) == partner.id.as_str();
        Some(Partner {
            key: (*partner).clone(),
            profiles: Profiles::new(from, other.profile).ok().filter(|_| is_pairable),
        })
    };
    let pairs = targets.iter().map(|key| Some((key.clone(), partner_of(key)?)));
    pairs.flatten().collect()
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
