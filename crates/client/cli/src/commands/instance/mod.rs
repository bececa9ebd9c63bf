//! `muster instance`: registers, lists, watches and changes instances.

mod drain;
pub(crate) mod edit;
mod selection;
mod values;
mod why;

use crate::clock_face::time_of_day;
use crate::connection::Connection;
use crate::missing::{find_service, note_if_elsewhere};
use crate::namespace_ids::{Intent, NewNamespace};
use crate::output::{Output, Table, counted, note, pairs, yes_or_no};
use crate::rows::{address_of, enabled_cell, name_of, print_rows, silent};
use crate::signals::stop_requested;
use crate::{Format, names};
use anyhow::bail;
use clap::Subcommand;
use edit::EditCommand;
use muster_model::{ClusterName, Instance, InstanceKey, Kind, ServiceKey, Weight};
use muster_runtime::Clock;
use muster_sdk::answers::{Found, InstanceDetail, Protection, ServiceDetail};
use muster_sdk::{BeatEvent, Client, Listed};
use selection::Targets;
use serde_json::json;
use std::collections::BTreeMap;
use std::time::Duration;
use values::{address, cluster, metadata, new_address, pair, weight};

#[derive(Clone, Debug, Subcommand)]
pub enum InstanceCommand {
    /// Register an instance. An ephemeral one stays registered until you press Ctrl-C
    ///
    /// If the server fails, the command continues with the other members of the cluster. If your login may not read the state of
    /// the cluster, name all servers with --server.
    Register {
        /// The service: NAME, GROUP/NAME, GROUP@@NAME or NAMESPACE/GROUP/NAME
        service: String,
        /// The address: host:port
        #[arg(value_parser = new_address)]
        address: InstanceKey,
        /// Keep the instance registered while this command runs (the default)
        #[arg(long, conflicts_with = "persistent")]
        ephemeral: bool,
        /// Keep the instance registered until it is deregistered
        #[arg(long)]
        persistent: bool,
        /// The share of requests, relative to the other instances: 0 to 10000
        #[arg(long, default_value = "1", value_parser = weight)]
        weight: Weight,
        /// The cluster of the instance inside the service
        #[arg(long, default_value = "DEFAULT", value_parser = cluster)]
        cluster: ClusterName,
        /// A key=value pair. Can be repeated
        #[arg(long = "metadata", value_parser = pair)]
        metadata: Vec<(String, String)>,
        /// Register it as disabled, so that clients do not see it
        #[arg(long)]
        disabled: bool,
        #[command(flatten)]
        place: NewNamespace,
    },
    /// Deregister an instance
    Deregister {
        /// The service: NAME, GROUP/NAME, GROUP@@NAME or NAMESPACE/GROUP/NAME
        service: String,
        /// The address: host:port
        #[arg(value_parser = address)]
        address: InstanceKey,
        /// Deregister only a persistent instance, and succeed if there is none
        #[arg(long)]
        persistent: bool,
    },
    /// List the instances of a service, including disabled and unhealthy ones
    List {
        /// The service: NAME, GROUP/NAME, GROUP@@NAME or NAMESPACE/GROUP/NAME
        service: String,
        /// List only healthy instances
        #[arg(long)]
        healthy_only: bool,
    },
    /// Print each change of the instances that clients see, until you press Ctrl-C
    Watch {
        /// The service: NAME, GROUP/NAME, GROUP@@NAME or NAMESPACE/GROUP/NAME
        service: String,
        /// Only these clusters of the service, separated by commas
        #[arg(long, value_delimiter = ',', value_parser = cluster)]
        clusters: Vec<ClusterName>,
    },
    /// Say whether clients use an instance and why, and who has registered it
    Why {
        /// The service: NAME, GROUP/NAME, GROUP@@NAME or NAMESPACE/GROUP/NAME
        service: String,
        /// The address: host:port
        #[arg(value_parser = address)]
        address: InstanceKey,
    },
    /// Find all instances of a host, in all namespaces
    Find {
        /// The host, or host:port
        host: String,
    },
    /// Disable instances, and wait until no caller uses them, so that they can be stopped
    Drain {
        #[command(flatten)]
        targets: Targets,
        /// How long to wait, in seconds
        #[arg(long, default_value_t = 120)]
        timeout: u64,
        /// Succeed although another site cannot confirm, for example because it is lost. It first gets up to 45 s, and the
        /// time of --caller-cache
        #[arg(long)]
        ignore_sites: bool,
        /// Succeed although a member is down. Its clients first get 32 s to turn to another one
        #[arg(long)]
        ignore_members: bool,
        /// How long the load balancers of callers cache a list, in seconds, or 0 if they do not [default: the servers' setting
        /// `drains.caller_cache_ms`, which is 35 s as in Spring Cloud]
        #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(..=600))]
        caller_cache: Option<u64>,
    },
    #[command(flatten)]
    Edit(EditCommand),
}

pub(crate) async fn run(
    command: InstanceCommand,
    connection: &Connection,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    let named = async |text: &str, intent| names::service(text, intent, connection, client).await;
    match command {
        InstanceCommand::Register {
            service,
            address,
            persistent,
            weight,
            cluster,
            metadata: given,
            disabled,
            place,
            ..
        } => {
            let service = named(&service, Intent::Create(place)).await?;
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
            let service = named(&service, Intent::Change).await?;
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
            let mut instances = client.instances(&named(&service, Intent::Read).await?).await?;
            instances.retain(|instance| instance.healthy || !healthy_only);
            output.json(&instances)
        }
        InstanceCommand::List { service, healthy_only } => {
            let mut found = find_service(client, &named(&service, Intent::Read).await?).await?;
            let count = found.instances.len();
            found.instances.retain(|instance| instance.healthy || !healthy_only);
            print_instances(&found, output)?;
            match (found.instances.len(), count) {
                (0, 0) => {
                    note("the service exists, but no instance is registered; `muster changes` shows which have left")
                }
                (0, _) => note(format!(
                    "the service has {}, and none is healthy",
                    counted(count, "instance")
                )),
                _ => {}
            }
            Ok(())
        }
        InstanceCommand::Watch { service, clusters } => {
            output.ends_with_reader = true;
            let service = named(&service, Intent::Read).await?;
            note_if_elsewhere(&service, connection, client).await;
            let watch = client
                .watch(service, &clusters)
                .by(muster_sdk::drains::WATCH_APP)
                .on_poll_only(note_poll_only);
            tokio::select! {
                ended = watch_forever(watch, output) => ended,
                () = stop_requested() => Ok(()),
            }
        }
        InstanceCommand::Why { service, address } => {
            why::run(&named(&service, Intent::Read).await?, &address, client, output).await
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
            caller_cache,
        } => {
            let overrides = muster_sdk::drains::Overrides {
                ignore_members,
                ignore_sites,
            };
            drain::run(
                targets,
                Duration::from_secs(timeout),
                overrides,
                caller_cache.map(Duration::from_secs),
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
    match instances.find(|one| address.is_at(&address_of(one))) {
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
            Format::Table if first => output.line(&format!("{time}  {}", counted(now.len(), "instance")))?,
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

fn note_poll_only(reason: Option<&str>) {
    match reason {
        Some(reason) => note(format_args!(
            "this watch only polls, and shows changes seconds late, because {reason}"
        )),
        None => note(format_args!("this watch gets pushes again")),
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
            enabled_cell(&row.instance),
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
