//! `muster instance`: registers, lists, watches and changes instances.

use crate::clock_face::time_of_day;
use crate::command::{EditCommand, InstanceCommand, metadata};
use crate::connection::Connection;
use crate::output::{Output, Table, note, pairs, yes_or_no};
use crate::rows::{address_of, name_of, print_rows, silent};
use crate::{Format, drain, edit, why};
use anyhow::bail;
use muster_model::{Instance, InstanceKey, Kind, ServiceKey};
use muster_runtime::Clock;
use muster_sdk::answers::{Found, InstanceDetail, Protection, ServiceDetail};
use muster_sdk::{BeatEvent, Client, Listed};
use serde_json::json;
use std::collections::BTreeMap;
use std::time::Duration;

pub(crate) async fn run(
    command: InstanceCommand,
    connection: &Connection,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    match command {
        InstanceCommand::Register {
            service,
            address,
            persistent,
            weight,
            cluster,
            metadata: given,
            disabled,
            ..
        } => {
            let service = connection.service(&service)?;
            let kind = if persistent { Kind::Persistent } else { Kind::Ephemeral };
            let mut instance = Instance::new(address, kind);
            instance.weight = weight;
            instance.cluster = cluster;
            instance.metadata = metadata(given);
            instance.enabled = !disabled;
            register(&service, &instance, client, output).await
        }
        InstanceCommand::Deregister {
            service,
            address,
            persistent,
        } => {
            let service = connection.service(&service)?;
            let kind = if persistent {
                Kind::Persistent
            } else {
                kind_of(client, &service, &address).await?
            };
            client.remove_instance(&service, &address, kind).await?;
            output.done(&format!("deregistered {address} from {service}"))
        }
        // For a script, a service that does not exist has no instances. A person has probably mistyped its name.
        InstanceCommand::List { service, healthy_only } if output.format == Format::Json => {
            let mut instances = client.instances(&connection.service(&service)?).await?;
            instances.retain(|instance| instance.healthy || !healthy_only);
            output.json(&instances)
        }
        InstanceCommand::List { service, healthy_only } => {
            let mut found = find_service(client, &connection.service(&service)?).await?;
            found.instances.retain(|instance| instance.healthy || !healthy_only);
            print_instances(&found, output)
        }
        InstanceCommand::Watch { service, clusters } => {
            output.ends_with_reader = true;
            let watch = client.watch(connection.service(&service)?, &clusters);
            tokio::select! {
                ended = watch_forever(watch, output) => ended,
                () = stop_requested() => Ok(()),
            }
        }
        InstanceCommand::Why { service, address } => {
            why::run(&connection.service(&service)?, &address, client, output).await
        }
        InstanceCommand::Find { host } => {
            let found = client.find(&host).await?;
            output.show(&found, print_found)
        }
        InstanceCommand::Drain { targets, .. } if targets.dry_run => {
            let command = EditCommand::Disable { targets };
            edit::run(command, connection, client, output).await
        }
        InstanceCommand::Drain {
            targets,
            timeout,
            ignore_sites,
            ignore_members,
        } => {
            let overrides = muster_sdk::drains::Overrides {
                ignore_members,
                ignore_sites,
            };
            drain::run(
                targets,
                Duration::from_secs(timeout),
                overrides,
                connection,
                client,
                output,
            )
            .await
        }
        InstanceCommand::Edit(command) => edit::run(command, connection, client, output).await,
    }
}

async fn kind_of(client: &Client, service: &ServiceKey, address: &InstanceKey) -> anyhow::Result<Kind> {
    let found = find_service(client, service).await?;
    let mut instances = found.instances.iter();
    match instances.find(|one| address_of(one) == address.to_string()) {
        Some(instance) if instance.kind == "persistent" => Ok(Kind::Persistent),
        Some(_) => Ok(Kind::Ephemeral),
        None => bail!("service {service} has no instance {address}"),
    }
}

async fn register(
    service: &ServiceKey,
    instance: &Instance,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    let address = &instance.key;
    if instance.kind == Kind::Persistent {
        client.add_instance(service, instance).await?;
        return output.done(&format!("registered {address} in {service}, persistent"));
    }
    let say = |event: BeatEvent| match event {
        BeatEvent::Registered => {
            let said = output.done(&format!(
                "registered {address} in {service}; press Ctrl-C to deregister it"
            ));
            if let Err(error) = said {
                note(format_args!("{error:#}"));
            }
        }
        BeatEvent::RegisteredAgain => note(format_args!("the server had lost {address}, registered it again")),
        BeatEvent::Failed(error) => note(format_args!("beat failed: {error}")),
        BeatEvent::Recovered => note("beats succeed again"),
    };
    client.keep_registered(service, instance, say, stop_requested()).await?;
    output.done(&format!("deregistered {address} from {service}"))
}

pub(crate) async fn stop_requested() {
    match muster_runtime::system::StopSignals::listen() {
        Ok(mut signals) => signals.next().await,
        Err(_) => std::future::pending().await,
    }
}

async fn watch_forever(mut watch: muster_sdk::Watch, output: &mut Output) -> anyhow::Result<()> {
    let clock = Clock::system();
    let mut before: BTreeMap<String, Instance> = BTreeMap::new();
    let mut was_protected = false;
    let mut first = true;
    loop {
        let listed = match watch.next().await {
            Ok(listed) => listed,
            // A refused request fails again. Other errors may go away.
            Err(error @ muster_sdk::Error::Refused { status: 400..=499, .. }) => return Err(error.into()),
            Err(error) => {
                note(format_args!("{error}; trying again"));
                continue;
            }
        };
        let time = time_of_day(clock.wall_ms());
        let now = by_address(&listed);
        let lines = match output.format {
            Format::Table => changes(&before, &now),
            Format::Json => Vec::new(),
        };
        match output.format {
            Format::Json => output.json_line(&as_json(&time, &listed))?,
            Format::Table if first => output.line(&format!("{time}  {} instances", now.len()))?,
            Format::Table => {}
        }
        for line in lines {
            output.line(&format!("{time}  {line}"))?;
        }
        if listed.protected != was_protected && output.format == Format::Table {
            output.line(&format!("{time}  {}", protection_change(listed.protected)))?;
        }
        was_protected = listed.protected;
        before = now;
        first = false;
    }
}

fn protection_change(protected: bool) -> &'static str {
    if protected {
        "too few instances are healthy: clients now see all as healthy"
    } else {
        "enough instances are healthy: clients see the true health again"
    }
}

fn by_address(listed: &Listed) -> BTreeMap<String, Instance> {
    let instances = listed.instances.iter();
    instances
        .map(|instance| (instance.key.to_string(), instance.clone()))
        .collect()
}

/// Returns a line for each instance that was added, changed or removed.
fn changes(before: &BTreeMap<String, Instance>, now: &BTreeMap<String, Instance>) -> Vec<String> {
    let gone = before.keys().filter(|address| !now.contains_key(*address));
    let mut lines: Vec<_> = gone.map(|address| format!("- {address}")).collect();
    for (address, instance) in now {
        match before.get(address) {
            None => lines.push(format!("+ {address}  {}", describe(instance))),
            Some(old) if old != instance => lines.push(format!("~ {address}  {}", describe(instance))),
            Some(_) => {}
        }
    }
    lines
}

fn describe(instance: &Instance) -> String {
    format!(
        "{} {} weight {} cluster {} metadata {}",
        instance.kind,
        if instance.healthy { "healthy" } else { "unhealthy" },
        instance.weight.get(),
        instance.cluster,
        pairs(instance.metadata.iter()),
    )
}

fn as_json(time: &str, listed: &Listed) -> serde_json::Value {
    let instances: Vec<_> = listed.instances.iter().map(detail_of).collect();
    json!({ "time": time, "stamp_ms": listed.stamp_ms, "protected": listed.protected, "instances": instances })
}

fn detail_of(instance: &Instance) -> InstanceDetail {
    InstanceDetail {
        ip: instance.key.host.to_string(),
        port: instance.key.port,
        cluster: instance.cluster.to_string(),
        kind: instance.kind.to_string(),
        weight: instance.weight.get(),
        enabled: instance.enabled,
        healthy: instance.healthy,
        metadata: instance
            .metadata
            .iter()
            .map(|(k, v)| (k.to_owned(), v.to_owned()))
            .collect(),
        edited: None,
    }
}

/// Returns the service, or an error that says that it does not exist.
pub(crate) async fn find_service(client: &Client, service: &ServiceKey) -> anyhow::Result<ServiceDetail> {
    match client.service(service).await {
        Err(error) if error.is_not_found() => bail!("service {service} does not exist"),
        found => Ok(found?),
    }
}

fn print_found(found: &Found, output: &mut Output) -> anyhow::Result<()> {
    let mut table = Table::new(&[
        "NAMESPACE",
        "SERVICE",
        "ADDRESS",
        "KIND",
        "HEALTHY",
        "ENABLED",
        "WEIGHT",
    ]);
    for row in &found.instances {
        table.row(vec![
            row.namespace.clone(),
            name_of(&row.group, &row.name),
            address_of(&row.instance),
            row.instance.kind.clone(),
            yes_or_no(row.instance.healthy),
            yes_or_no(row.instance.enabled),
            row.instance.weight.to_string(),
        ]);
    }
    output.table(&table)?;
    if found.cut {
        output.line("there are more")?;
    }
    for line in silent(&found.members, "more instances") {
        output.line(&line)?;
    }
    Ok(())
}

/// Prints the instances with their true health, and a note if clients see another one.
pub(crate) fn print_instances(service: &ServiceDetail, output: &mut Output) -> anyhow::Result<()> {
    print_rows(&service.instances, output)?;
    match note_on_protection(service) {
        Some(note) => Ok(output.line(&note)?),
        None => Ok(()),
    }
}

/// Explains which clients see all instances as healthy, if any do and some are not.
fn note_on_protection(service: &ServiceDetail) -> Option<String> {
    let Protection { http, grpc, reason } = &service.protection;
    let clients = match (http, grpc) {
        _ if service.instances.iter().all(|instance| instance.healthy) => return None,
        (true, true) => "clients see",
        (true, false) => "HTTP clients see",
        (false, true) => "gRPC clients see",
        (false, false) => return None,
    };
    let reason = reason.as_deref().unwrap_or("the protection threshold is reached");
    Some(format!("{clients} all instances as healthy: {reason}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_model::{Host, InstanceKey};

    fn instances(hosts: &[(&str, bool)]) -> BTreeMap<String, Instance> {
        let of = |(host, healthy): &(&str, bool)| {
            let mut instance = Instance::new(InstanceKey::new(Host::parse(host).unwrap(), 80), Kind::Ephemeral);
            instance.healthy = *healthy;
            (instance.key.to_string(), instance)
        };
        hosts.iter().map(of).collect()
    }

    #[test]
    fn a_watch_prints_added_changed_and_removed_instances() {
        let lines = changes(
            &instances(&[("a", true), ("b", true), ("c", true)]),
            &instances(&[("a", true), ("b", false), ("d", true)]),
        );
        assert_eq!(lines.len(), 3, "{lines:?}");
        assert_eq!(lines[0], "- c:80");
        assert!(lines[1].starts_with("~ b:80  ephemeral unhealthy"), "{lines:?}");
        assert!(lines[2].starts_with("+ d:80"), "{lines:?}");
    }

    fn service(http: bool, grpc: bool, healthy: [bool; 2]) -> ServiceDetail {
        let instance = |healthy| InstanceDetail {
            ip: "10.0.0.1".to_owned(),
            port: 80,
            cluster: "DEFAULT".to_owned(),
            kind: "ephemeral".to_owned(),
            weight: 1.0,
            enabled: true,
            healthy,
            metadata: BTreeMap::new(),
            edited: None,
        };
        ServiceDetail {
            namespace: "public".to_owned(),
            group: "DEFAULT_GROUP".to_owned(),
            name: "svc".to_owned(),
            revision: 1,
            stamp_ms: 1,
            protect_threshold: 0.5,
            protection: Protection {
                http,
                grpc,
                reason: None,
            },
            metadata: BTreeMap::new(),
            clusters: Vec::new(),
            instances: healthy.map(instance).into(),
            subscribers: 0,
        }
    }

    #[test]
    fn a_note_says_which_clients_see_dead_instances_as_healthy() {
        for (http, grpc, healthy, clients) in [
            (true, true, [true, false], Some("clients see")),
            (true, false, [true, false], Some("HTTP clients see")),
            (false, true, [true, false], Some("gRPC clients see")),
            (false, false, [true, false], None),
            (true, true, [true, true], None),
        ] {
            let expected =
                clients.map(|who| format!("{who} all instances as healthy: the protection threshold is reached"));
            assert_eq!(note_on_protection(&service(http, grpc, healthy)), expected);
        }
    }
}
