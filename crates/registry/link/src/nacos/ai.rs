//! The AI registry of Nacos 3, which muster does not have.

use super::server::Nacos;
use muster_model::ConfigKey;

/// Each kind of entry, and the groups in which Nacos stores it. A group that ends with `*` is a prefix.
///
/// The first group with any configuration gives the count. Nacos 3.3 has only the versions of an agent as configurations.
const AI_GROUPS: [(&str, &[&str]); 4] = [
    ("MCP servers", &["mcp-server-versions", "mcp-server"]),
    ("agents", &["agent", "agent-version", "agentspec__*"]),
    ("prompts", &["nacos-ai-prompt", "prompt__*"]),
    ("skills", &["skill-version", "skill_enc.*"]),
];

/// Names what Nacos keeps in these configurations for its AI registry.
pub(crate) fn left_behind<'k>(nacos: &Nacos, keys: impl IntoIterator<Item = &'k ConfigKey>) -> Vec<String> {
    match nacos.is_v3() {
        true => notes(keys.into_iter().map(|key| key.group.as_str()).collect()),
        false => Vec::new(),
    }
}

fn notes(groups: Vec<&str>) -> Vec<String> {
    let count = |pattern: &&str| match pattern.strip_suffix('*') {
        Some(prefix) => groups.iter().filter(|group| group.starts_with(prefix)).count(),
        None => groups.iter().filter(|group| *group == pattern).count(),
    };
    let notes = AI_GROUPS.iter().filter_map(|(what, patterns)| {
        let count = patterns.iter().map(count).find(|count| *count > 0)?;
        Some(format!(
            "{what} stay behind at Nacos, because muster has no AI registry: {count}"
        ))
    });
    notes.collect()
}

#[test]
fn the_agents_of_each_release_of_nacos_are_counted_once() {
    let agents = |count| {
        [format!(
            "agents stay behind at Nacos, because muster has no AI registry: {count}"
        )]
    };
    assert_eq!(notes(vec!["agent", "agent-version", "agent-version"]), agents(1));
    assert_eq!(
        notes(vec!["agent-version", "agent-version", "agents", "skill_tree"]),
        agents(2)
    );
}
