//! Reads all pages of a list of configurations, which can change meanwhile.

use anyhow::ensure;
use muster_model::NamespaceId;
use muster_sdk::configs::ListedConfig;
use muster_sdk::{Client, ConfigFilter};

/// How often a list starts again because configurations were added or removed.
const RESTARTS_MAX: usize = 5;

pub(super) async fn listed(
    namespace: &NamespaceId,
    filter: &ConfigFilter,
    client: &Client,
) -> anyhow::Result<Vec<ListedConfig>> {
    let (mut all, mut restarts) = (Vec::<ListedConfig>::new(), 0);
    loop {
        // A page begins with the last configuration of the one before. That shows whether the offsets have moved.
        let last = all.pop();
        let page = client.config_page(namespace, filter, all.len()).await?;
        let name = |it: &ListedConfig| (it.main.group.clone(), it.main.id.clone());
        if last.is_some() && last.as_ref().map(name) != page.configs.first().map(name) {
            ensure!(
                restarts < RESTARTS_MAX,
                "configurations are being added or deleted; try again later"
            );
            (all, restarts) = (Vec::new(), restarts + 1);
            continue;
        }
        let is_last = page.configs.len() <= 1;
        all.extend(page.configs);
        if is_last || all.len() as u64 >= page.total {
            return Ok(all);
        }
    }
}
