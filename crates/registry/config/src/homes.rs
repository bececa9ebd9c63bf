//! Configurations whose home is another site. Only the copies from there may change them.

use crate::{Error, Store};
use muster_config_files::is_dubbo_group;
use muster_model::{ConfigKey, ErrorKind, NamespaceId, matches_wildcards};
use muster_persistent::Persistent;
use std::fmt;

/// The start of the keys `site/follow/SITE/PATTERN`. Their values belong to `muster_sites`.
const FOLLOWS: &str = "site/follow/";
const PATTERN_BYTES_MAX: usize = 256;

/// Selects configurations as a permission does: `namespace:group:config/id`, where `*` stands for any text.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ConfigPattern([String; 3]);

/// Whether some text matches both.
fn overlap(a: &str, b: &str) -> bool {
    fn ends(text: &str) -> Option<(&str, &str)> {
        Some((text.split_once('*')?.0, text.rsplit_once('*')?.1))
    }
    match (ends(a), ends(b)) {
        (None, _) => matches_wildcards(b, a),
        (_, None) => matches_wildcards(a, b),
        (Some(a), Some(b)) => {
            (a.0.starts_with(b.0) || b.0.starts_with(a.0)) && (a.1.ends_with(b.1) || b.1.ends_with(a.1))
        }
    }
}

impl ConfigPattern {
    pub fn parse(text: &str) -> Option<Self> {
        let (namespace, rest) = text.split_once(':').filter(|_| text.len() <= PATTERN_BYTES_MAX)?;
        let (group, id) = rest.split_once(":config/")?;
        let parts = [namespace, group, id];
        let example = parts.join("/").replace('*', "a");
        (ConfigKey::from_name(&example)?.to_string() == example).then(|| Self(parts.map(str::to_owned)))
    }

    /// Also accepts `namespace:group:*`, with which a permission covers services too, and no namespace for `public`.
    pub fn of_permission(text: &str) -> Option<Self> {
        let namespace = if text.starts_with(':') { "public" } else { "" };
        let text = format!("{namespace}{text}");
        Self::parse(&text).or_else(|| Self::parse(&format!("{}:config/*", text.strip_suffix(":*")?)))
    }

    /// Whether it selects `namespace/group/id`. A wildcard never selects the groups of Dubbo.
    pub fn matches(&self, name: &str) -> bool {
        let parts = name.splitn(3, '/');
        self.0
            .iter()
            .zip(parts.clone())
            .all(|(pattern, part)| matches_wildcards(pattern, part))
            && parts.clone().nth(1).is_some_and(|group| self.admits(group))
    }

    /// The patterns of namespace, group and id.
    pub fn parts(&self) -> [&str; 3] {
        self.0.each_ref().map(String::as_str)
    }

    /// The namespace, unless it has a wildcard.
    pub(crate) fn namespace(&self) -> Option<NamespaceId> {
        NamespaceId::parse(&self.0[0]).ok()
    }

    /// Whether some configuration could match both.
    pub fn overlaps(&self, other: &Self) -> bool {
        self.0.iter().zip(&other.0).all(|(a, b)| overlap(a, b)) && self.admits(&other.0[1]) && other.admits(&self.0[1])
    }

    fn admits(&self, group: &str) -> bool {
        !is_dubbo_group(group) || self.0[1] == group
    }
}

impl fmt::Display for ConfigPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [namespace, group, id] = &self.0;
        write!(f, "{namespace}:{group}:config/{id}")
    }
}

/// Says that some configurations have their home at another site.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Follow {
    pub site: String,
    pub pattern: ConfigPattern,
}

impl Follow {
    pub fn all(persistent: &Persistent) -> Vec<Self> {
        let parse = |key: &str| {
            let (site, pattern) = key.strip_prefix(FOLLOWS)?.split_once('/')?;
            Some(Self {
                site: site.to_owned(),
                pattern: ConfigPattern::parse(pattern)?,
            })
        };
        persistent
            .values(FOLLOWS)
            .iter()
            .filter_map(|(key, _)| parse(key))
            .collect()
    }

    /// Its key in the replicated table.
    pub fn key(&self) -> String {
        format!("{FOLLOWS}{}/{}", self.site, self.pattern)
    }
}

impl Store {
    /// Checks that this handle writes for the home of each configuration.
    pub(crate) fn check_home(&self, names: impl IntoIterator<Item = impl fmt::Display>) -> Result<(), Error> {
        let follows = Follow::all(self.persistent());
        if follows.is_empty() && self.site().is_none() {
            return Ok(());
        }
        for name in names.into_iter().map(|name| name.to_string()) {
            let home = follows.iter().find(|follow| follow.pattern.matches(&name));
            let message = match home.map(|follow| &*follow.site) {
                home if home == self.site() => continue,
                Some(site) => ErrorKind::ConfigReadOnly.with(format!(
                    "{name} is read-only here: change it at its home, the site {site}"
                )),
                None => ErrorKind::Conflict.with(format!("{name} is not followed any more")),
            };
            return Err(Error::Invalid(message));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pattern(text: &str) -> ConfigPattern {
        ConfigPattern::parse(text).unwrap()
    }

    #[test]
    fn a_pattern_names_a_namespace_a_group_and_an_id() {
        for wrong in [
            "",
            "*",
            "a:b:*",
            "a:b:naming/c",
            ":b:config/c",
            "a::config/c",
            "a:b:config/",
            "a: b:config/c",
            "a:b:config/c/d",
        ] {
            assert_eq!(ConfigPattern::parse(wrong), None, "{wrong}");
        }
        assert!(pattern("p*:a:b:config/*.yaml").matches("prod/a:b/c.yaml"));
        assert!(!pattern("p*:a:config/*.yaml").matches("prod/a/c.json"));
    }

    #[test]
    fn the_groups_of_dubbo_are_followed_only_by_name() {
        for group in ["mapping", "dubbo", "0cc175b9c0f1b6a831c399e269772661"] {
            let (all, named, name) = (
                pattern("*:*:config/*"),
                pattern(&format!("*:{group}:config/*")),
                format!("a/{group}/c"),
            );
            assert!(!all.matches(&name) && named.matches(&name) && !all.overlaps(&named));
        }
    }

    #[test]
    fn a_wildcard_selects_the_definitions_of_dubbo_in_a_group_of_the_team() {
        assert!(pattern("*:*:config/*").matches("a/DUBBO_GROUP/a.Orders:::provider:shop"));
    }

    #[test]
    fn patterns_overlap_exactly_if_some_text_matches_both() {
        fn words(letters: &str, longest: usize) -> Vec<String> {
            let shorter = if longest == 0 {
                Vec::new()
            } else {
                words(letters, longest - 1)
            };
            let longer = shorter
                .iter()
                .flat_map(|word| letters.chars().map(move |letter| format!("{word}{letter}")));
            longer.chain([String::new()]).collect()
        }
        let (patterns, texts) = (words("ab*", 3), words("ab", 6));
        for a in &patterns {
            for b in &patterns {
                let is_shared = texts
                    .iter()
                    .any(|text| matches_wildcards(a, text) && matches_wildcards(b, text));
                assert_eq!(overlap(a, b), is_shared, "{a} {b}");
            }
        }
    }
}
