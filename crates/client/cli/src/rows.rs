//! Formats what several commands print: names of services, tables of instances, and the causes of changes.

use crate::output::{Output, Table, or_dash, pairs, yes_or_no};
use muster_model::{GroupName, Host, InstanceKey, NameError, Withheld};
use muster_sdk::answers::{AskedMember, Change, InstanceDetail};
use std::io::{self, IsTerminal};

/// The most characters of an instance's metadata in a table on a terminal.
const METADATA_CHARS_MAX: usize = 200;

/// The name in the form that all commands accept.
pub(crate) fn name_of(group: &str, name: &str) -> String {
    if group == GroupName::default_group().as_str() {
        name.to_owned()
    } else {
        format!("{group}@@{name}")
    }
}

pub(crate) fn key_of(instance: &InstanceDetail) -> Result<InstanceKey, NameError> {
    Ok(InstanceKey::new(Host::parse(&instance.ip)?, instance.port))
}

pub(crate) fn address_of(instance: &InstanceDetail) -> String {
    format!("{}:{}", instance.ip, instance.port)
}

/// Returns a line for each member that does not answer, and may know `what`.
pub(crate) fn silent(members: &[AskedMember], what: &str) -> impl Iterator<Item = String> {
    members.iter().filter_map(move |member| {
        let error = member.error.as_ref()?;
        let id = member.id;
        Some(format!("member {id}, which may know {what}, does not answer: {error}"))
    })
}

/// Why an instance has changed.
pub(crate) fn cause_of(change: &Change) -> &str {
    match (change.cause.as_str(), change.event.as_str()) {
        ("request", "left") => "deregistered",
        ("request", _) => "registered",
        ("edit", _) => "edited",
        ("lease", "healthy") => "beats again",
        ("lease", _) => "no beats",
        ("connection", _) => "connection ended",
        ("health_check", _) => "health check",
        (other, _) => other,
    }
}

/// Who has asked for a change, with the address unless that is all that is known.
pub(crate) fn who(change: &Change) -> Option<String> {
    let by = change.by.as_ref()?;
    Some(match &change.source {
        Some(source) if source != by => format!("{by} at {source}"),
        _ => by.clone(),
    })
}

pub(crate) fn print_rows(instances: &[InstanceDetail], output: &mut Output) -> anyhow::Result<()> {
    let mut table = Table::new(&[
        "ADDRESS",
        "CLUSTER",
        "KIND",
        "HEALTHY",
        "ENABLED",
        "WEIGHT",
        "CHANGED BY",
        "METADATA",
    ]);
    for instance in instances {
        table.row(vec![
            address_of(instance),
            instance.cluster.clone(),
            instance.kind.clone(),
            yes_or_no(instance.healthy),
            enabled_cell(instance),
            instance.weight.to_string(),
            or_dash(instance.edited.as_ref().map(|edited| &edited.by)),
            metadata_cell(pairs(instance.metadata.iter()), io::stdout().is_terminal()),
        ]);
    }
    output.table(&table)
}

pub(crate) fn enabled_cell(instance: &InstanceDetail) -> String {
    if instance.metadata.contains_key(Withheld::NOTE) {
        return "withheld".to_owned();
    }
    yes_or_no(instance.enabled)
}

/// Files and pipes get all of it, because scripts search it.
fn metadata_cell(text: String, is_terminal: bool) -> String {
    let end = text.char_indices().nth(METADATA_CHARS_MAX).map(|(end, _)| end);
    match end.filter(|_| is_terminal) {
        Some(end) => format!("{}... (-o json shows all)", &text[..end]),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_metadata_is_cut_only_on_a_terminal() {
        let (fitting, long) = ("ä".repeat(METADATA_CHARS_MAX), "ä".repeat(16_000));
        assert_eq!(metadata_cell(fitting.clone(), true), fitting);
        assert_eq!(
            metadata_cell(long.clone(), true),
            format!("{fitting}... (-o json shows all)")
        );
        assert_eq!(metadata_cell(long.clone(), false), long);
    }
}
