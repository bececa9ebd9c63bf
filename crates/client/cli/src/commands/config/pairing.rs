//! `--from-profile` and `--to-profile`, and the hint for those who seem to need them.

use super::command::{ImportArgs, Policy, ProfileArgs};
use super::environments::{Configurations, list};
use anyhow::ensure;
use muster_config_files::{Bundle, Item, ProfileError, Profiles, base_file, likely_partners};
use muster_model::{ConfigKey, NamespaceId};
use muster_sdk::{Client, ConfigFilter};
use std::collections::{BTreeMap, BTreeSet};

impl ProfileArgs {
    pub(super) fn parse(&self) -> Result<Option<Profiles>, ProfileError> {
        let both = self.from_profile.as_ref().zip(self.to_profile.as_ref());
        both.map(|(from, to)| Profiles::new(from, to)).transpose()
    }
}

/// Gives the items and the patterns of an import or a clone the names of the target.
pub(super) fn rename_items(bundle: &mut Bundle, options: &mut ImportArgs, in_place: bool) -> anyhow::Result<()> {
    let Some(profiles) = options.profiles.parse()? else {
        return Ok(());
    };
    ensure!(
        options.policy == Policy::AddKeys,
        "--from-profile and --to-profile need --policy add-keys"
    );
    let key_of = |item: &Item| item.key(&NamespaceId::public());
    let targets = profiles.pair(&bundle.items.iter().map(key_of).collect(), in_place)?;
    bundle.items.retain(|item| targets.contains_key(&key_of(item)));
    for item in &mut bundle.items {
        item.id = targets[&key_of(item)].id.clone();
    }
    let keys = &mut options.keys;
    for pattern in keys.take.iter_mut().chain(&mut keys.leave).chain(&mut keys.remove) {
        pattern.rename_file(&profiles);
    }
    Ok(())
}

/// The same for the source of a comparison.
pub(super) fn renamed(
    source: Configurations,
    profiles: &Profiles,
    in_place: bool,
) -> Result<Configurations, ProfileError> {
    let targets = profiles.pair(&source.keys().cloned().collect(), in_place)?;
    Ok(source
        .into_iter()
        .filter_map(|(key, stored)| Some((targets.get(&key)?.clone(), stored)))
        .collect())
}

/// Returns the names that the target lists in the namespaces of `keys`. The user's pattern must not hide a partner or a neighbour.
pub(super) async fn names_beside(keys: &BTreeSet<ConfigKey>, client: &Client) -> anyhow::Result<BTreeSet<ConfigKey>> {
    let mut present = BTreeSet::new();
    for namespace in keys.iter().map(|key| &key.namespace).collect::<BTreeSet<_>>() {
        match list(namespace, &ConfigFilter::default(), client).await {
            Ok(found) => present.extend(found.into_keys()),
            // The command itself needs only the permissions for its own files.
            Err(error) if error.downcast_ref().is_some_and(muster_sdk::Error::is_denied) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(present)
}

/// Returns the sources that are named after a profile which the options do not pair. All have the names of their targets.
pub(super) fn unpaired<'a>(
    sources: impl Iterator<Item = &'a ConfigKey>,
    profiles: Option<&Profiles>,
) -> BTreeSet<ConfigKey> {
    let is_unpaired = |key: &&ConfigKey| match profiles {
        Some(profiles) => profiles.unpaired_profile(key).is_some(),
        None => base_file(key, None).is_some(),
    };
    sources.filter(is_unpaired).cloned().collect()
}

/// Returns a sentence for each source that the target seems to have under another profile.
pub(super) fn hints(unpaired: &BTreeSet<ConfigKey>, present: &BTreeSet<ConfigKey>) -> BTreeMap<ConfigKey, String> {
    let sentences = likely_partners(unpaired, present, false).into_iter().filter_map(|(key, profiles)| {
        let partner = profiles.renamed(&key)?.id;
        let Profiles { from, to } = profiles;
        Some((key, format!("its partner in the target seems to be {partner}; to pair them, add --from-profile {from} --to-profile {to}")))
    });
    sentences.collect()
}
