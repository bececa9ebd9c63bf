//! The kinds of events that the stream and the webhook can carry, and those about configurations.

use muster_config::{Changes, Operation, Version};
use muster_model::ConfigKey;
use serde_json::{Value, json};

/// Which changes a receiver wants.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Kinds {
    pub instance: bool,
    pub config: bool,
}

impl Kinds {
    /// For a receiver that does not say it.
    pub const DEFAULT: Self = Self {
        instance: true,
        config: false,
    };

    /// # Errors
    /// What the names must be.
    pub fn parse<'a>(names: impl IntoIterator<Item = &'a str>) -> Result<Self, &'static str> {
        let names: Vec<_> = names.into_iter().map(|name| name.trim().to_ascii_lowercase()).collect();
        if names.is_empty() || names.iter().any(|name| name != "instance" && name != "config") {
            return Err("must be instance, config, or both");
        }
        Ok(Self {
            instance: names.iter().any(|name| name == "instance"),
            config: names.iter().any(|name| name == "config"),
        })
    }
}

/// Waits for the next writes, and for ever if they are not followed.
pub async fn next_writes(changes: Option<&mut Changes>) -> Vec<(ConfigKey, Version)> {
    match changes {
        Some(changes) => changes.next().await,
        None => std::future::pending().await,
    }
}

/// The event about a write of a configuration. It never has the content.
pub fn config_event((key, version): &(ConfigKey, Version)) -> Value {
    let entry = &version.entry;
    let known = |text: &str| Some(text.to_owned()).filter(|text| !text.is_empty());
    json!({
        "id": format!("config-{:x}-{}-{:x}", entry.id, entry.version, entry.modified_ms),
        "time_ms": entry.modified_ms,
        "namespace": key.namespace.as_str(),
        "group": key.group.as_str(),
        "name": key.id.as_str(),
        "event": match version.operation {
            Operation::Removed => "config_removed",
            _ => "config_published",
        },
        "version": entry.version,
        "gray": entry.gray.as_ref().map(|gray| &gray.name),
        "by": known(&entry.author),
        "source": known(&entry.source),
        "note": known(&entry.note),
    })
}
