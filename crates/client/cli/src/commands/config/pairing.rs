//! `--from-profile` and `--to-profile`, and the hint for those who seem to need them.

use super::command::{ImportArgs, Policy, ProfileArgs};
use super::environments::{Configurations, list};
use anyhow::ensure;
use muster_config_files::{Bundle, Item, Partner, ProfileError, Profiles, likely_partners};
use muster_model::{ConfigKey, NamespaceId};
use muster_sdk::{Client, ConfigFilter};
use std::collections::{BTreeMap, BTreeSet};

impl ProfileArgs {
    pub(super) fn parse(&self) -> Result<Option<Profiles>, ProfileError> {
        let both = self.from_profile.as_ref().zip(self.to_profile.as_ref());
        both.map(|(from, to)| Profiles::new(from, to)).transpose()
    }
}

/// A pattern can name a pair by either file. This returns the filter for the side that has the profile `to`.
pub(super) fn renamed_filter(filter: &ConfigFilter, profiles: Option<Profiles>) -> ConfigFilter {
    let renamed = profiles.and_then(|it| it.renamed_id(&filter.id));
    ConfigFilter {
        id: renamed.unwrap_or_else(|| filter.id.clone()),
        ..filter.clone()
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

/// Returns a sentence for each of `targets` in whose place another file was probably meant.
pub(super) fn hints(
    targets: &BTreeSet<ConfigKey>,
    present: &BTreeSet<ConfigKey>,
    profiles: Option<&Profiles>,
) -> BTreeMap<ConfigKey, String> {
    let sentence = |partner: Partner| {
        let remedy = match partner.profiles {
            Some(Profiles { from, to }) => format!("to pair them, use --from-profile {from} --to-profile {to}"),
            None => "to pair them, give the source's file the same extension and separator".to_owned(),
        };
        format!("its partner in the target seems to be {}; {remedy}", partner.key.id)
    };
    let partners = likely_partners(targets, present, profiles, false).into_iter();
    partners.map(|(key, partner)| (key, sentence(partner))).collect()
}
