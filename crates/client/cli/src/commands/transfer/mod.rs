//! `muster export` and `muster import`: services, persistent instances, configurations and namespaces as text that other programs can read and
//! write. Unlike a snapshot, it contains no users, switches, history or gray versions.

mod import;
mod lines;

pub(crate) use import::{ImportArgs, import};

use crate::commands::config::{all_of, item_of};
use crate::output::Output;
use futures_util::stream::{self, StreamExt};
use lines::{FORMAT, Line, REQUESTS_MAX, find, lines_of};
use muster_model::{NamespaceId, ServiceKey};
use muster_runtime::system;
use muster_sdk::answers::ServiceSummary;
use muster_sdk::{Client, ConfigFilter};

const PAGE_SIZE: u64 = 1_000;

pub(crate) async fn export(client: &Client, output: &mut Output) -> anyhow::Result<()> {
    output.ends_with_reader = true;
    // Configurations have passwords.
    system::make_output_private()?;
    output.json_line(&Line::Export { format: FORMAT })?;
    let namespaces = client.namespaces().await?;
    for namespace in &namespaces {
        if let Some(description) = &namespace.description {
            output.json_line(&Line::Namespace {
                id: namespace.id.clone(),
                name: namespace.name.clone(),
                description: description.clone(),
            })?;
        }
    }
    for namespace in &namespaces {
        export_services(&NamespaceId::parse(&namespace.id)?, client, output).await?;
    }
    export_configs(client, output).await?;
    output.json_line(&Line::End)
}

async fn export_configs(client: &Client, output: &mut Output) -> anyhow::Result<()> {
    let counts = client.config_counts().await?;
    let filter = ConfigFilter {
        with_contents: true,
        ..ConfigFilter::default()
    };
    for id in counts.namespaces.keys() {
        let namespace = NamespaceId::parse(id)?;
        for version in all_of(&namespace, &filter, client).await? {
            output.json_line(&Line::Config(item_of(&namespace, version)))?;
        }
    }
    Ok(())
}

async fn export_services(namespace: &NamespaceId, client: &Client, output: &mut Output) -> anyhow::Result<()> {
    let mut last = None;
    loop {
        let found = client.services_after(namespace, last.as_ref(), PAGE_SIZE).await?;
        let is_last = (found.len() as u64) < PAGE_SIZE;
        if let Some(row) = found.last() {
            last = Some(ServiceKey::parse(&row.namespace, &row.group, &row.name)?);
        }
        let details = stream::iter(found).map(|row| lines_of_row(row, client));
        let mut details = details.buffered(REQUESTS_MAX);
        while let Some(detail) = details.next().await {
            for line in detail? {
                output.json_line(&line)?;
            }
        }
        if is_last {
            return Ok(());
        }
    }
}

async fn lines_of_row(row: ServiceSummary, client: &Client) -> anyhow::Result<Vec<Line>> {
    let lacks_settings = row.has_settings == Some(false);
    if lacks_settings && row.persistent == 0 && row.ephemeral > 0 {
        return Ok(Vec::new());
    }
    let service = ServiceKey::parse(&row.namespace, &row.group, &row.name)?;
    let selector = match lacks_settings {
        true => Ok(None),
        false => client.service_selector(&service).await,
    };
    match find(client, &service).await? {
        Some(detail) => Ok(lines_of(detail, selector?)),
        // It has been deleted since.
        None => Ok(Vec::new()),
    }
}
