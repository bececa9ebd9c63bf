//! Finds the files that an application loads together, by their names.

use crate::profiles::{Name, Profiles, with_id};
use muster_model::ConfigKey;
use std::collections::{BTreeMap, BTreeSet};

/// By Spring's convention, all services load the files with this name.
const SHARED_NAME: &str = "application";

/// Where a neighbour stands. An application loads `pay`, `pay.yml` and `pay-prod.yml`, and the later ones win.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Layer {
    /// Such as `application-prod.yml`. It loses too, but only the application knows whether it is loaded.
    Shared,
    /// It loses against the file.
    Base,
    /// It wins over the file.
    Profile,
}

pub struct Neighbours<'a> {
    present: &'a BTreeSet<ConfigKey>,
    profiles: Option<&'a Profiles>,
    by_base: BTreeMap<ConfigKey, Vec<&'a ConfigKey>>,
}

impl<'a> Neighbours<'a> {
    /// `present` are the files that the target lists.
    pub fn new(present: &'a BTreeSet<ConfigKey>, profiles: Option<&'a Profiles>) -> Self {
        let mut by_base = BTreeMap::<_, Vec<_>>::new();
        for key in present {
            for base in bases(key, &Name::of(key, profiles)) {
                by_base.entry(base).or_default().push(key);
            }
        }
        Self {
            present,
            profiles,
            by_base,
        }
    }

    /// Returns the listed neighbours of `key`. The usual base file, `pay.yml`, is among them even if the user may not list it.
    pub fn of(&self, key: &ConfigKey) -> Vec<(Layer, ConfigKey)> {
        let name = Name::of(key, self.profiles);
        let is_usual = |base: &ConfigKey| base.id.as_str().ends_with(name.extension);
        let below = bases(key, &name).filter(|base| is_usual(base) || self.present.contains(base));
        let above = self.by_base.get(key).into_iter().flatten();

        let mut found: Vec<_> = below.map(|base| (Layer::Base, base)).collect();
        found.extend(above.map(|&file| (Layer::Profile, file.clone())));
        found.extend(self.shared(key, &name).into_iter().map(|file| (Layer::Shared, file)));
        found
    }

    fn shared(&self, key: &ConfigKey, name: &Name<'_>) -> BTreeSet<ConfigKey> {
        if name.service() == SHARED_NAME {
            return BTreeSet::new();
        }
        let profile = match (name.profile, self.profiles) {
            ("", Some(profiles)) => &profiles.to,
            (own, _) => own,
        };
        let extensions = match name.format() {
            ".yml" => vec![".yml", ".yaml"],
            other => vec![other],
        };
        let ids = extensions.into_iter().flat_map(|extension| {
            [
                format!("{SHARED_NAME}{extension}"),
                format!("{SHARED_NAME}-{profile}{extension}"),
            ]
        });
        let files = ids.filter_map(|id| with_id(key, &id));
        files.filter(|file| self.present.contains(file)).collect()
    }
}

/// Returns `pay` and `pay.yml` for `pay-prod.yml`, and `pay` for `pay.yml`.
fn bases(key: &ConfigKey, name: &Name<'_>) -> impl Iterator<Item = ConfigKey> {
    let ids = BTreeSet::from([name.service().to_owned(), [name.service(), name.extension].concat()]);
    let files = ids.into_iter().filter_map(move |id| with_id(key, &id));
    files.filter(move |file| file != key)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_application_loads_its_bare_name_its_base_file_and_the_shared_files() {
        let key = |id| ConfigKey::parse("shop", "G", id).unwrap();
        let present = "pay pay-prod.yml mail-prod.yml application-dev.yml application-prod.yaml";
        let present = present.split(' ').map(key).collect();
        for (id, expected) in [
            ("pay-prod.yml", "Base pay, Base pay.yml, Shared application-prod.yaml"),
            ("pay.yml", "Base pay, Profile pay-prod.yml"),
            ("pay", "Profile pay-prod.yml"),
            ("mail-prod.properties", "Base mail.properties"),
            ("application-prod.yaml", "Base application.yaml"),
        ] {
            let found = Neighbours::new(&present, None).of(&key(id));
            let names = found.iter().map(|(layer, file)| format!("{layer:?} {}", file.id));
            assert_eq!(Vec::from_iter(names).join(", "), expected, "{id}");
        }
    }
}
