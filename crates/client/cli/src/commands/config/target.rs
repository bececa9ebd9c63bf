//! The configuration that a command names, and its contents.

use super::command::MaskArgs;
use crate::Format;
use crate::connection::Connection;
use crate::missing::Missing;
use crate::names::{Parts, shell_word};
use crate::namespace_ids::{self, Intent};
use crate::output::Output;
use anyhow::Context;
use muster_config_files::{KeyFormat, changed_keys, format_of, unified_diff};
use muster_model::{ConfigKey, GroupName};
use muster_sdk::Client;
use muster_sdk::configs::{ConfigVersion, GrayRelease};
use muster_text::Source;
use std::path::Path;

/// Nacos's limit. The servers check their own.
const CONTENT_BYTES_MAX: usize = 10 << 20;

pub(super) struct Target<'a> {
    pub(super) key: ConfigKey,
    pub(super) client: &'a Client,
}

impl<'a> Target<'a> {
    /// Parses a name, and checks that its namespace exists.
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
                .config(&self.key)
                .await?
                .main
                .with_context(|| self.missing()),
        }
    }

    pub(super) fn key_format(&self, version: Option<&ConfigVersion>) -> Option<KeyFormat> {
        key_format(self.key.id.as_str(), version.and_then(|it| it.value.format.as_deref()))
    }

    pub(super) fn missing(&self) -> Missing {
        Missing::Config(self.key.clone())
    }
}

pub(super) fn key_of(text: &str, connection: &Connection) -> anyhow::Result<ConfigKey> {
    let default_group = GroupName::default_group();
    let [namespace, group, id] = Parts::of(text).or_options(connection, default_group.as_str());
    Ok(ConfigKey::parse(namespace, group, id)?)
}

pub(super) fn read_content(file: &Path, encoding: Option<muster_text::Encoding>) -> anyhow::Result<String> {
    Ok(muster_text::read(Source::argument(file), CONTENT_BYTES_MAX, encoding)?)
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

/// Returns the difference in the unified format, or only its keys if the output [hides values](Output::hides_values).
pub(super) fn diff_of(
    format: Option<KeyFormat>,
    old: &str,
    new: &str,
    masking: MaskArgs,
    hides_values: bool,
) -> String {
    match hides_values && !masking.show_secrets {
        true => changed_keys(format, old, new),
        false => unified_diff(old, new, masking.secrets()),
    }
}

/// Returns the format in which a configuration has keys, if there is one. `declared` is its type.
pub(crate) fn key_format(name: &str, declared: Option<&str>) -> Option<KeyFormat> {
    KeyFormat::named(format_of(name)).or(KeyFormat::named(declared.unwrap_or_default()))
}

/// As [`diff_of`]. Also prints the difference, unless the output is JSON.
pub(crate) fn show_diff(
    format: Option<KeyFormat>,
    old: &str,
    new: &str,
    masking: MaskArgs,
    output: &mut Output,
) -> anyhow::Result<String> {
    let text = diff_of(format, old, new, masking, output.hides_values);
    if output.format == Format::Table {
        output.text(&text)?;
        if old != new && old.lines().eq(new.lines()) {
            output.line("only the line breaks differ")?;
        }
    }
    Ok(text)
}
