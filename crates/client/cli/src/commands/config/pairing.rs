//! `--from-profile` and `--to-profile`, and the hint for those who seem to need them.

use super::command::{ImportArgs, Policy, ProfileArgs};
use super::environments::{Configurations, Stored, list};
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
    let mut has_renamed_document = false;
    for item in &mut bundle.items {
        let source = key_of(item);
        let before = item.draft.content.clone();
        profiles.translate(&source, &mut item.draft);
        has_renamed_document |= item.draft.content != before;
        item.id = targets[&source].id.clone();
    }
    let keys = &mut options.keys;
    for pattern in keys.take.iter_mut().chain(&mut keys.leave).chain(&mut keys.remove) {
        profiles.translate_pattern(pattern);
    }
    if has_renamed_document {
        let renamed: Vec<_> = keys
            .leave
            .iter()
            .filter_map(|it| profiles.for_renamed_document(it))
            .collect();
        keys.leave.extend(renamed);
    }
    Ok(())
}

/// The same for the source of a comparison.
pub(super) fn renamed(
    mut source: Configurations,
    profiles: &Profiles,
    in_place: bool,
) -> Result<Configurations, ProfileError> {
    let targets = profiles.pair(&source.keys().cloned().collect(), in_place)?;
    for (key, stored) in &mut source {
        if let Stored::Present(main) = stored {
            profiles.translate(key, &mut main.draft);
        }
    }
    Ok(source
        .into_iter()
        .filter_map(|(key, stored)| Some((targets.get(&key)?.clone(), stored)))
        .collect())
}

/// Returns a sentence for each source that the target seems to have under another profile. The user's pattern must not hide that file.
pub(super) async fn hints(
    sources: &BTreeSet<ConfigKey>,
    client: &Client,
) -> anyhow::Result<BTreeMap<ConfigKey, String>> {
    let with_profile = sources.iter().filter(|key| base_file(key, None).is_some());
    let mut present = BTreeSet::new();
    for namespace in with_profile.map(|key| &key.namespace).collect::<BTreeSet<_>>() {
        match list(namespace, &ConfigFilter::default(), client).await {
            Ok(found) => present.extend(found.into_keys()),
            // A hint needs no permission that the command itself does not need.
            Err(error) if error.downcast_ref().is_some_and(muster_sdk::Error::is_denied) => {}
            Err(error) => return Err(error),
        }
    }
    let sentences = likely_partners(sources, &present, false).into_iter().filter_map(|(key, profiles)| {
        let partner = profiles.renamed(&key)?.id;
        let Profiles { from, to } = profiles;
        Some((key, format!("its partner in the target seems to be {partner}; to pair them, add --from-profile {from} --to-profile {to}")))
    });
    Ok(sentences.collect())
}
