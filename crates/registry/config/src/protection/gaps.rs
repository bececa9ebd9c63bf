//! What a protection leaves open, although it reaches the same applications.
//!
//! Spring Cloud Alibaba loads `orders`, `orders.yaml` and `orders-PROFILE.yaml` of one group, and each overrides those before it.

use crate::{ConfigPattern, Store};
use muster_access::Context;
use muster_model::{ConfigKey, matches_wildcards};
use muster_persistent::config_name;
use muster_runtime::long_work;
use std::collections::BTreeSet;
use std::fmt;

/// The most open files that are named, and the most patterns that are advised for new ones.
const NAMED_MAX: usize = 20;
const SPRING_EXTENSIONS: [&str; 5] = ["yaml", "yml", "properties", "json", "xml"];

/// A way to change what applications get without a reviewer. `pattern` would close it. Names are `namespace/group/id`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ProtectionGap {
    /// A wildcard does not match the groups of Dubbo.
    DubboGroups { pattern: String },
    /// An existing file of a profile overrides a protected one.
    Override { open: String, protected: String },
    /// An existing file is loaded before a protected one, and can add keys.
    Base { open: String, protected: String },
    /// Any writer can create the file of a profile.
    NewProfiles { pattern: String },
}

impl fmt::Display for ProtectionGap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::DubboGroups { pattern } => write!(
                f,
                "Dubbo's groups stay open, because providers write them when they start; for its rules and settings, also protect \
                 '{pattern}', and exempt the providers' role"
            ),
            Self::Override { open, protected } => {
                write!(
                    f,
                    "{open} stays open, and overrides {protected} where Spring loads both"
                )
            }
            Self::Base { open, protected } => {
                write!(
                    f,
                    "{open} stays open, and adds keys to {protected} where Spring loads both"
                )
            }
            Self::NewProfiles { pattern } => write!(
                f,
                "any writer can create the file of a Spring profile, which overrides a protected one; also protect '{pattern}'"
            ),
        }
    }
}

fn split_extension(name: &str) -> Option<(&str, &str)> {
    name.rsplit_once('.')
        .filter(|(_, extension)| SPRING_EXTENSIONS.contains(extension))
}

/// Returns the names that Spring can load before `name`. An application and a profile can both have a `-` in their names.
fn loaded_before(name: &str) -> Vec<String> {
    let Some((stem, _)) = split_extension(name) else {
        return Vec::new();
    };
    let mut names = vec![stem.to_owned()];
    for (place, _) in stem.match_indices('-') {
        let (application, profile) = stem.split_at(place);
        if !profile.contains('/') {
            names.push(application.to_owned());
            names.extend(SPRING_EXTENSIONS.map(|extension| format!("{application}.{extension}")));
        }
    }
    names
}

/// `others` says whether another protection covers a name. A `*` in a name stands for itself, so only a wildcard covers it.
fn gaps_of(pattern: &ConfigPattern, existing: &BTreeSet<&str>, others: impl Fn(&str) -> bool) -> Vec<ProtectionGap> {
    let is_open = |name: &str| !pattern.matches(name) && !others(name);
    let mut gaps = open_files(pattern, existing, is_open);
    gaps.extend(open_profiles(pattern, existing, is_open));
    gaps.extend(open_dubbo_groups(pattern, is_open));
    gaps
}

/// Finds the existing open files that Spring loads together with a protected one.
fn open_files(
    pattern: &ConfigPattern,
    existing: &BTreeSet<&str>,
    is_open: impl Fn(&str) -> bool,
) -> Vec<ProtectionGap> {
    let [namespace, group, id] = pattern.parts();
    let own_name = format!("{namespace}/{group}/{id}");

    let mut gaps = Vec::new();
    for &later in existing {
        for earlier in loaded_before(later) {
            let exists = existing.contains(&*earlier);
            // The file that the pattern spells out counts even before it is created.
            let is_protected = (exists || earlier == own_name) && pattern.matches(&earlier);
            if is_protected && is_open(later) {
                gaps.push(ProtectionGap::Override {
                    open: later.to_owned(),
                    protected: earlier,
                });
            } else if exists && pattern.matches(later) && is_open(&earlier) {
                gaps.push(ProtectionGap::Base {
                    open: earlier,
                    protected: later.to_owned(),
                });
            }
        }
    }
    gaps.truncate(NAMED_MAX);
    gaps
}

/// Finds the protected files for which any writer can create the file of a profile.
fn open_profiles(
    pattern: &ConfigPattern,
    existing: &BTreeSet<&str>,
    is_open: impl Fn(&str) -> bool,
) -> Vec<ProtectionGap> {
    let [namespace, group, id] = pattern.parts();
    let protected = existing.iter().filter(|name| pattern.matches(name));
    let ids = protected.filter_map(|name| name.rsplit('/').next()).chain([id]);

    let mut advised = BTreeSet::new();
    for (stem, extension) in ids.filter_map(split_extension) {
        let is_of_profile = stem.ends_with("-prod") || stem.ends_with("-production");
        if !is_of_profile && is_open(&format!("{namespace}/{group}/{stem}-*.{extension}")) {
            advised.insert(format!("{namespace}:{group}:config/{stem}-*.{extension}"));
        }
    }
    let named = advised.into_iter().take(NAMED_MAX);
    named.map(|pattern| ProtectionGap::NewProfiles { pattern }).collect()
}

/// Finds out whether the pattern seems to cover Dubbo's group, which stays open nevertheless.
fn open_dubbo_groups(pattern: &ConfigPattern, is_open: impl Fn(&str) -> bool) -> Option<ProtectionGap> {
    let [namespace, group, id] = pattern.parts();
    let is_gap = matches_wildcards(group, "dubbo") && is_open(&format!("{namespace}/dubbo/{id}"));
    is_gap.then(|| ProtectionGap::DubboGroups {
        pattern: format!("{namespace}:dubbo:config/{id}"),
    })
}

impl Store {
    /// Says what stays open if `pattern` is protected beside the present protections. It names only files that the caller may read.
    pub fn protection_gaps(&self, context: &Context, pattern: &ConfigPattern) -> Vec<ProtectionGap> {
        let table = self.persistent().table();
        let protections = self.protections_in(&table);
        let is_shown = |name: &&str| ConfigKey::from_name(name).is_some_and(|key| self.shows(context, &key));
        long_work(|| {
            let names = table.current_configs().filter_map(|(path, _)| config_name(path));
            gaps_of(pattern, &names.filter(is_shown).collect(), |name| {
                protections.cover(name)
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gap_is_named_unless_a_protection_covers_it() {
        let (base, profile) = ("p-1/G/orders.yaml", "p-1/G/orders-prod.yaml");
        let existing = BTreeSet::from([
            base,
            profile,
            "p-1/H/orders-prod.yaml",
            "p-1/G/ordersx.yaml",
            "p-1/G/rules",
        ]);
        let gaps = |pattern: &str, other: &str| {
            let [pattern, other] = [pattern, other].map(|text| ConfigPattern::parse(text).unwrap());
            gaps_of(&pattern, &existing, |name| other.matches(name))
        };
        let (none, dubbo, profiles) = ("x:x:config/x", "p-1:dubbo:config/*", "p-1:G:config/orders-*.yaml");
        assert_eq!(
            gaps("p-1:*:config/*", none),
            [ProtectionGap::DubboGroups { pattern: dubbo.into() }]
        );
        assert_eq!(gaps("p-1:*:config/*", dubbo), []);
        assert_eq!(
            gaps("p-1:G:config/orders.yaml", none),
            [
                ProtectionGap::Override {
                    open: profile.into(),
                    protected: base.into()
                },
                ProtectionGap::NewProfiles {
                    pattern: profiles.into()
                }
            ]
        );
        assert_eq!(gaps("p-1:G:config/orders.yaml", profiles), []);
        assert_eq!(
            gaps(profiles, none),
            [ProtectionGap::Base {
                open: base.into(),
                protected: profile.into()
            }]
        );
        for closed in ["p-1:G:config/orders*", "p-1:G:config/*.yaml", "p-1:G:config/rules"] {
            assert_eq!(gaps(closed, none), [], "{closed}");
        }
    }
}
