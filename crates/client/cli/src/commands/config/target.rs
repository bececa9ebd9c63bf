//! The configuration that a command names, and its contents.

use super::command::MaskArgs;
use crate::Format;
use crate::connection::Connection;
use crate::missing::Missing;
use crate::names::{Parts, shell_word};
use crate::namespace_ids::{self, Intent};
use crate::output::Output;
use anyhow::{Context, anyhow};
use muster_config_files::unified_diff;
use muster_model::{ConfigKey, ErrorKind, GroupName};
use muster_sdk::configs::{ConfigVersion, GrayRelease};
use muster_sdk::{Client, Error};
use muster_text::Source;
use std::path::Path;

/// Nacos's limit. The servers check their own.
const CONTENT_BYTES_MAX: usize = 10 << 20;

pub(super) struct Target<'a> {
    pub(super) key: ConfigKey,
    pub(super) client: &'a Client,
}

impl<'a> Target<'a> {
    /// Parses a name, and warns if its namespace does not exist.
    pub(super) async fn new(
        text: &str,
        intent: Intent,
        connection: &Connection,
        client: &'a Client,
    ) -> anyhow::Result<Self> {
        let key = key_of(text, connection)?;
        namespace_ids::check(&key.namespace, intent, connection, client).await?;
        Ok(Self { key, client })
    }

    /// Returns a version from the history, or the main content.
    pub(super) async fn version(&self, number: Option<u64>) -> anyhow::Result<ConfigVersion> {
        match number {
            Some(number) => Ok(self.client.config_version(&self.key, number).await?),
            None => self
                .client
                .config(&self.key, false)
                .await?
                .main
                .with_context(|| self.missing()),
        }
    }

    pub(super) fn missing(&self) -> Missing {
        Missing::Config(self.key.clone())
    }

    /// Explains why a write with a condition has failed.
    pub(super) fn refused(&self, error: Error) -> anyhow::Error {
        match error.kind() {
            Some(ErrorKind::ConfigChanged) => anyhow!(error).context(format!(
                "nothing is published; `muster config diff {}` shows what somebody else has changed",
                shell_word(&self.key)
            )),
            _ => error.into(),
        }
    }
}

pub(super) fn key_of(text: &str, connection: &Connection) -> anyhow::Result<ConfigKey> {
    let default_group = GroupName::default_group();
    let [namespace, group, id] = Parts::of(text).or_options(connection, default_group.as_str());
    Ok(ConfigKey::parse(namespace, group, id)?)
}

pub(super) fn read_content(file: &Path) -> anyhow::Result<String> {
    Ok(muster_text::read(Source::argument(file), CONTENT_BYTES_MAX)?)
}

pub(super) fn content_of(version: Option<&ConfigVersion>) -> &str {
    version.map_or("", |version| &version.value.content)
}

/// The name of a gray version. Empty for the main content.
pub(super) fn name_of(version: &ConfigVersion) -> &str {
    version.gray.as_ref().map_or("", |gray| &gray.name)
}

/// The name of a gray version, and the clients that it selects.
pub(super) fn described(GrayRelease { name, rule, expression }: &GrayRelease) -> String {
    format!("{name} ({expression}{})", if rule == "share" { " %" } else { "" })
}

/// Returns the command that ends a gray version.
pub(super) fn end_command(key: &ConfigKey, gray: &GrayRelease) -> String {
    let ConfigKey { namespace, group, id } = key;
    format!(
        "muster config end {group}/{id} {} --namespace {}",
        gray.name,
        shell_word(namespace)
    )
}

/// Returns the difference in the unified format. Prints it, unless the output is JSON.
pub(crate) fn show_diff(old: &str, new: &str, masking: MaskArgs, output: &mut Output) -> anyhow::Result<String> {
    let text = unified_diff(old, new, masking.secrets());
    if output.format == Format::Table {
        output.text(&text)?;
        if old != new && old.lines().eq(new.lines()) {
            output.line("only the line breaks differ")?;
        }
    }
    Ok(text)
}
