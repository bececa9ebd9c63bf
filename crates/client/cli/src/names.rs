//! Parses the names of services and configurations.
//!
//! Both take `NAME`, `GROUP/NAME`, `GROUP@@NAME` and `NAMESPACE/GROUP/NAME`, which is what commands print. The parts of a name override
//! `--group` and `--namespace`.

use crate::connection::Connection;
use crate::namespace_ids::{self, Intent};
use crate::output::note;
use anyhow::bail;
use muster_model::{GroupName, ServiceKey};
use muster_sdk::{Client, Error};

/// The parts that a text names. In a pattern, they can contain `*`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Parts<'t> {
    pub(crate) namespace: Option<&'t str>,
    pub(crate) group: Option<&'t str>,
    pub(crate) name: &'t str,
}

impl<'t> Parts<'t> {
    /// Splits the name of a configuration, or a pattern. No part of it contains `/` or `@@`.
    pub(crate) fn of(text: &'t str) -> Self {
        Self::readings(text)[0]
    }

    /// Returns each way to split a text, that with the most parts first. The name of a service can contain `/`.
    fn readings(text: &'t str) -> Vec<Self> {
        let parts = |namespace, group, name| Self { namespace, group, name };
        if let Some((scope, name)) = text.split_once("@@") {
            return vec![match scope.split_once('/') {
                Some((namespace, group)) => parts(Some(namespace), Some(group), name),
                None => parts(None, Some(scope), name),
            }];
        }
        let mut readings = vec![parts(None, None, text)];
        if let Some((first, rest)) = text.split_once('/') {
            readings.push(parts(None, Some(first), rest));
            readings.extend(
                rest.split_once('/')
                    .map(|(group, name)| parts(Some(first), Some(group), name)),
            );
        }
        readings.reverse();
        readings
    }

    /// Fills in the options of the command.
    pub(crate) fn or_options(self, connection: &'t Connection, default_group: &'t str) -> [&'t str; 3] {
        let group = self.group.or(connection.group.as_ref().map(GroupName::as_str));
        let namespace = self.namespace.unwrap_or(connection.namespace.as_str());
        [namespace, group.unwrap_or(default_group), self.name]
    }
}

/// Returns the service that a text names, and warns if its namespace does not exist.
pub(crate) async fn service(
    text: &str,
    intent: Intent,
    connection: &Connection,
    client: &Client,
) -> anyhow::Result<ServiceKey> {
    if let Some(service) = in_group_with_slash(text, connection, client).await {
        return Ok(service);
    }
    let mut readings = Parts::readings(text);
    let whole = service_key(readings.pop().unwrap_or(Parts::of(text)), connection)?;
    let split = readings
        .into_iter()
        .filter_map(|parts| Some((parts, service_key(parts, connection).ok()?)));
    let service = choose(text, whole, split.collect(), intent, client).await?;
    namespace_ids::check(service.namespace(), intent, connection, client).await?;
    Ok(service)
}

fn service_key(parts: Parts<'_>, connection: &Connection) -> anyhow::Result<ServiceKey> {
    let default_group = GroupName::default_group();
    let [namespace, group, name] = parts.or_options(connection, default_group.as_str());
    Ok(ServiceKey::parse(namespace, group, name)?)
}

/// Tables print a service of the relaxed group `team/a` as `team/a@@orders`, which can also name the namespace `team`.
/// Returns that service, if the text means the group.
async fn in_group_with_slash(text: &str, connection: &Connection, client: &Client) -> Option<ServiceKey> {
    let (group, name) = text.split_once("@@")?;
    if !group.contains('/') {
        return None;
    }
    let printed = ServiceKey::parse(connection.namespace.as_str(), group, name).ok()?;
    let with_namespace = service_key(Parts::of(text), connection).ok();
    means_group(&printed, with_namespace, client).await.then_some(printed)
}

/// Whether the group of `printed` exists, and that of the reading with a namespace does not.
async fn means_group(printed: &ServiceKey, with_namespace: Option<ServiceKey>, client: &Client) -> bool {
    if let Some(other) = with_namespace
        && has_group(&other, client).await.unwrap_or(true)
    {
        return false;
    }
    has_group(printed, client).await.unwrap_or(false)
}

async fn has_group(key: &ServiceKey, client: &Client) -> Result<bool, Error> {
    Ok(client.services(key.namespace(), Some(key.group()), 1, 1).await?.total > 0)
}

/// Returns a namespace or the name of a configuration as one word of a command that people copy. Neither contains a quote.
pub(crate) fn shell_word(name: &impl ToString) -> String {
    let name = name.to_string();
    let is_word = name.chars().all(|c| c.is_alphanumeric() || "-_.:/".contains(c));
    if is_word { name } else { format!("'{name}'") }
}

fn unambiguous(key: &ServiceKey) -> String {
    format!("{}/{}@@{}", key.namespace(), key.group(), key.name())
}

/// Decides whether the slashes belong to the name of the service, by what the cluster has. A write goes on only if one reading fits.
async fn choose(
    text: &str,
    whole: ServiceKey,
    split: Vec<(Parts<'_>, ServiceKey)>,
    intent: Intent,
    client: &Client,
) -> anyhow::Result<ServiceKey> {
    let Some((_, most_parts)) = split.first() else {
        return Ok(whole);
    };
    let or_absent = |found: Result<bool, Error>| match found {
        Err(Error::Refused { status: 400..=404, .. }) => Ok(false),
        // A watch begins also while no server answers.
        Err(_) if intent == Intent::Read => Ok(false),
        found => found,
    };
    let mut fitting = Vec::new();
    for key in std::iter::once(&whole).chain(split.iter().map(|(_, key)| key)) {
        if or_absent(client.service(key).await.map(|_| true))? {
            fitting.push(key);
        }
    }
    let none_exists = fitting.is_empty();
    for (parts, key) in split.iter().filter(|_| none_exists) {
        let has_default_part = parts.namespace == Some("public") || *key.group() == GroupName::default_group();
        if has_default_part || or_absent(has_group(key, client).await)? {
            fitting.push(key);
        }
    }
    let doubt = |one, other| format!("{text} can mean {} or {}", unambiguous(one), unambiguous(other));
    match (&fitting[..], intent) {
        ([], Intent::Create(_)) => bail!("nothing is changed: {}; write one of these", doubt(most_parts, &whole)),
        ([], _) => Ok(whole.clone()),
        ([only], _) => Ok((*only).clone()),
        ([one, other, ..], Intent::Read) => {
            note(format!("{}; this is the first", doubt(one, other)));
            Ok((*one).clone())
        }
        ([one, other, ..], _) => bail!("nothing is changed: {}; write one of these", doubt(one, other)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_name_with_a_slash_and_without_at_signs_has_several_readings() {
        for (text, expected) in [
            ("a", "- - a"),
            ("g@@a/b", "- g a/b"),
            ("n/g@@a", "n g a"),
            ("g/a", "- g a | - - g/a"),
            ("n/g/a/b", "n g a/b | - n g/a/b | - - n/g/a/b"),
        ] {
            let shown = |it: &Parts<'_>| [it.namespace.unwrap_or("-"), it.group.unwrap_or("-"), it.name].join(" ");
            let readings: Vec<_> = Parts::readings(text).iter().map(shown).collect();
            assert_eq!(readings.join(" | "), expected);
        }
    }
}
