//! The AI registry of Nacos 3, which muster does not have.

use super::server::Nacos;
use muster_model::ConfigKey;

/// The groups in which Nacos 3 stores one configuration for each entry of its AI registry.
const AI_GROUPS: [(&str, &str); 2] = [("mcp-server-versions", "MCP servers"), ("agent", "agents")];

/// Names what Nacos keeps in these configurations for its AI registry.
pub(crate) fn left_behind<'k>(nacos: &Nacos, keys: impl IntoIterator<Item = &'k ConfigKey> + Clone) -> Vec<String> {
    let notes = AI_GROUPS.iter().filter(|_| nacos.is_v3()).filter_map(|(group, what)| {
        let count = keys
            .clone()
            .into_iter()
            .filter(|key| key.group.as_str() == *group)
            .count();
        (count > 0).then(|| format!("{what} stay behind at Nacos, because muster has no AI registry: {count}"))
    });
    notes.collect()
}
