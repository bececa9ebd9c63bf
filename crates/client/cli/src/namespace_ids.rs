//! Checks the namespaces that commands name.
//!
//! Servers take every valid id, so a display name or a typo leads into a new, empty namespace. So a write into an unknown
//! namespace needs a consent, and other commands warn.

use crate::connection::Connection;
use crate::output::{confirm, note};
use crate::spelling::nearest;
use anyhow::bail;
use muster_model::NamespaceId;
use muster_sdk::{Client, NamespaceSummary};

/// What a command does in a namespace.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Intent {
    Read,
    /// It changes or deletes what exists.
    Change,
    /// It can put the first service or configuration into the namespace.
    Create(NewNamespace),
}

#[derive(Clone, Copy, Debug, Default, PartialEq, clap::Args)]
pub struct NewNamespace {
    /// Allow a namespace that does not exist yet
    #[arg(long)]
    new_namespace: bool,
}

/// Parses an id. A text that is no plain id is usually a display name, and then the error names the id.
pub(crate) async fn parse(text: &str, client: &Client) -> anyhow::Result<NamespaceId> {
    let parsed = match NamespaceId::parse(text) {
        Ok(id) if id.check_plain().is_ok() => return Ok(id),
        parsed => parsed,
    };
    let all = client.namespace_summaries().await.unwrap_or_default();
    match (parsed, with_name(text, &all)) {
        (_, Some(meant)) if all.iter().all(|it| it.id != text) => bail!("{}", is_name(text, meant)),
        (Ok(id), _) => Ok(id),
        (Err(error), _) => bail!("{text:?} is no namespace: {error}"),
    }
}

/// Finds a namespace that is probably not the one that is meant. A login that may list no namespaces is left to its permissions.
pub(crate) async fn check(
    id: &NamespaceId,
    intent: Intent,
    connection: &Connection,
    client: &Client,
) -> anyhow::Result<()> {
    let needs_consent = match intent {
        Intent::Create(NewNamespace { new_namespace: true }) => return Ok(()),
        _ if *id == NamespaceId::public() => return Ok(()),
        Intent::Create(_) => true,
        Intent::Read | Intent::Change => false,
    };
    let all = match client.namespace_summaries().await {
        Ok(all) => all,
        Err(error) if needs_consent && !error.is_denied() => return Err(error.into()),
        Err(_) => return Ok(()),
    };
    let id = id.as_str();
    let Some(doubt) = doubt(id, &all, connection.token().is_some()) else {
        return Ok(());
    };
    let is_listed = all.iter().any(|it| it.id == id);
    if !is_listed
        && client
            .config_counts()
            .await
            .is_ok_and(|it| it.in_history.iter().any(|it| it == id))
    {
        return Ok(());
    }
    if needs_consent && !is_listed {
        return confirm(doubt, "--new-namespace");
    }
    note(doubt);
    Ok(())
}

/// Parses and checks.
pub(crate) async fn resolve(
    text: &str,
    intent: Intent,
    connection: &Connection,
    client: &Client,
) -> anyhow::Result<NamespaceId> {
    let id = parse(text, client).await?;
    check(&id, intent, connection, client).await?;
    Ok(id)
}

/// Says why `id` is probably not what is meant. With a login, `all` can lack namespaces that the user may not read.
pub(crate) fn doubt(id: &str, all: &[NamespaceSummary], has_login: bool) -> Option<String> {
    let known = all.iter().find(|it| it.id == id);
    match (known, with_name(id, all)) {
        (Some(known), Some(other)) if known.description.is_none() => Some(format!(
            "nobody has created the namespace with the id {id}, and {}",
            is_name(id, other)
        )),
        (Some(_), _) => None,
        (None, Some(meant)) => Some(is_name(id, meant)),
        (None, None) => {
            let spellings = all.iter().flat_map(|it| [(&*it.id, it), (&*it.name, it)]);
            let help = match nearest(id, spellings) {
                Some(near) if near.name == near.id => format!("did you mean {}?", near.id),
                Some(near) => format!("did you mean {}, which has the name {:?}?", near.id, near.name),
                None => "`muster namespace list` shows the others".to_owned(),
            };
            let limit = if has_login { " that you may read" } else { "" };
            Some(format!("there is no namespace {id}{limit}; {help}"))
        }
    }
}

/// Finds another namespace that has this text as its display name.
fn with_name<'a>(text: &str, all: &'a [NamespaceSummary]) -> Option<&'a NamespaceSummary> {
    all.iter()
        .find(|it| it.id != text && it.name != it.id && it.name.eq_ignore_ascii_case(text))
}

fn is_name(text: &str, meant: &NamespaceSummary) -> String {
    format!(
        "{text:?} is the name of the namespace with the id {}; commands and clients need the id",
        meant.id
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_display_name_and_a_typo_lead_to_the_id() {
        let all = [
            ("prod", "prod", true),
            ("7f3a", "dev", true),
            ("9c1b", "trial", true),
            ("trial", "trial", false),
        ];
        let all = all.map(|(id, name, is_created)| {
            let mut namespace = NamespaceSummary::default();
            (namespace.id, namespace.name) = (id.to_owned(), name.to_owned());
            namespace.description = is_created.then(String::new);
            namespace
        });
        for (id, said) in [
            ("Dev", "is the name of the namespace with the id 7f3a"),
            ("prdo", "there is no namespace prdo; did you mean prod?"),
            ("PROD", "did you mean prod?"),
            ("dve", "did you mean 7f3a, which has the name \"dev\"?"),
            (
                "trial",
                "nobody has created the namespace with the id trial, and \"trial\" is the name",
            ),
            ("staging", "`muster namespace list`"),
        ] {
            let doubt = doubt(id, &all, false).unwrap();
            assert!(doubt.contains(said), "{id}: {doubt}");
        }
        assert_eq!((doubt("prod", &all, false), doubt("7f3a", &all, true)), (None, None));
    }
}
