//! The format of `muster export`: one JSON object on each line.

use anyhow::{Context, ensure};
use muster_model::{ClusterName, Host, Instance, InstanceKey, Kind, ServiceKey, Weight};
use muster_sdk::Client;
use muster_sdk::answers::{ClusterDetail, InstanceDetail, ServiceDetail};
use muster_sdk::configs::ConfigItem;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io::{BufRead, Read};

/// The version of the format. Version 1 has no configurations and no selectors.
pub(crate) const FORMAT: u32 = 2;

/// The largest configuration fits, also if JSON needs six bytes for each of its bytes.
const LINE_BYTES_MAX: u64 = 16 << 20;

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(tag = "type", rename_all = "lowercase", deny_unknown_fields)]
pub(crate) enum Line {
    /// The first line.
    Export { format: u32 },
    Namespace {
        id: String,
        name: String,
        description: String,
    },
    /// A service with settings.
    Service {
        namespace: String,
        group: String,
        name: String,
        protect_threshold: f64,
        metadata: BTreeMap<String, String>,
        /// Those with settings.
        clusters: Vec<ClusterDetail>,
        /// The expression of its label selector.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        selector: Option<String>,
    },
    /// A persistent instance.
    Instance {
        namespace: String,
        group: String,
        name: String,
        ip: String,
        port: u16,
        cluster: String,
        weight: f64,
        enabled: bool,
        healthy: bool,
        metadata: BTreeMap<String, String>,
    },
    /// The main content of a configuration.
    Config(ConfigItem),
    /// The last line. Without it, the file is incomplete.
    End,
}

/// Requests at the same time. The rest of the file, or of the services, waits.
pub(super) const REQUESTS_MAX: usize = 32;

pub(super) async fn find(client: &Client, service: &ServiceKey) -> anyhow::Result<Option<ServiceDetail>> {
    match client.service(service).await {
        Err(error) if error.is_not_found() => Ok(None),
        found => Ok(Some(found?)),
    }
}

pub(super) fn service_has_settings(service: &ServiceDetail) -> bool {
    service.protect_threshold != 0.0 || !service.metadata.is_empty() || service.clusters.iter().any(has_settings)
}

/// Returns the lines about a service: its settings if it has any, and its persistent instances.
pub(crate) fn lines_of(service: ServiceDetail, selector: Option<String>) -> Vec<Line> {
    let is_set_up = service_has_settings(&service);
    let mut clusters = service.clusters;
    clusters.retain(has_settings);
    let (namespace, group, name) = (service.namespace, service.group, service.name);
    let mut lines = Vec::new();
    if is_set_up || selector.is_some() || service.instances.is_empty() {
        lines.push(Line::Service {
            namespace: namespace.clone(),
            group: group.clone(),
            name: name.clone(),
            protect_threshold: service.protect_threshold,
            metadata: service.metadata,
            clusters,
            selector,
        });
    }
    let persistent = service.instances.into_iter().filter(|one| one.kind == "persistent");
    lines.extend(persistent.map(|one| Line::Instance {
        namespace: namespace.clone(),
        group: group.clone(),
        name: name.clone(),
        ip: one.ip,
        port: one.port,
        cluster: one.cluster,
        weight: one.weight,
        enabled: one.enabled,
        healthy: one.healthy,
        metadata: one.metadata,
    }));
    lines
}

/// Whether a cluster of a service differs from one without settings.
fn has_settings(cluster: &ClusterDetail) -> bool {
    let is_tcp = cluster.checker["type"] == "TCP";
    !is_tcp || cluster.check_port != 80 || !cluster.use_instance_port || !cluster.metadata.is_empty()
}

impl Line {
    /// The service that the line is about.
    pub(crate) fn service(&self) -> anyhow::Result<Option<ServiceKey>> {
        match self {
            Line::Service {
                namespace, group, name, ..
            }
            | Line::Instance {
                namespace, group, name, ..
            } => Ok(Some(ServiceKey::parse(namespace, group, name)?)),
            _ => Ok(None),
        }
    }

    /// The instance that the line is about.
    pub(crate) fn instance(&self) -> anyhow::Result<Option<Instance>> {
        let Line::Instance {
            ip,
            port,
            cluster,
            weight,
            enabled,
            healthy,
            metadata,
            ..
        } = self
        else {
            return Ok(None);
        };
        let mut instance = Instance::new(InstanceKey::new(Host::parse(ip)?, *port), Kind::Persistent);
        instance.cluster = ClusterName::parse(cluster)?;
        instance.weight = Weight::new(*weight)?;
        instance.enabled = *enabled;
        instance.healthy = *healthy;
        instance.metadata = metadata.clone().into_iter().collect();
        Ok(Some(instance))
    }

    /// Whether the cluster has the same instance already.
    pub(crate) fn equals(&self, known: &InstanceDetail) -> bool {
        match self {
            Line::Instance {
                cluster,
                weight,
                enabled,
                metadata,
                ..
            } => {
                // Without the health, which the checks of the cluster change.
                (cluster, metadata) == (&known.cluster, &known.metadata)
                    && (*weight, *enabled) == (known.weight, known.enabled)
            }
            _ => false,
        }
    }
}

/// Reads the lines one after the other, with their numbers. The first line must be that of an export.
pub(crate) struct Lines<R> {
    input: R,
    number: u64,
    is_at_start: bool,
}

impl<R: BufRead> Lines<R> {
    pub(crate) fn new(input: R) -> Self {
        Self {
            input,
            number: 0,
            is_at_start: true,
        }
    }

    fn read(&mut self) -> anyhow::Result<Option<Line>> {
        let mut text = Vec::new();
        while text.trim_ascii().is_empty() {
            text.clear();
            self.number += 1;
            let mut limited = self.input.by_ref().take(LINE_BYTES_MAX);
            let length = limited.read_until(b'\n', &mut text)?;
            if length == 0 {
                return Ok(None);
            }
            ensure!((length as u64) < LINE_BYTES_MAX, "the line is longer than 16 MiB");
        }
        let line = serde_json::from_slice(&text);
        if std::mem::take(&mut self.is_at_start) {
            let is_export = matches!(line, Ok(Line::Export { format: 1..=FORMAT }));
            ensure!(
                is_export,
                "this is no file that this version of `muster export` has written"
            );
        }
        Ok(Some(line.context("not a line of an export")?))
    }
}

impl<R: BufRead> Iterator for Lines<R> {
    type Item = (u64, anyhow::Result<Line>);

    fn next(&mut self) -> Option<Self::Item> {
        let line = self.read().transpose()?;
        Some((self.number, line))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn lines_of(service: ServiceDetail) -> Vec<Line> {
        super::lines_of(service, None)
    }

    fn detail(clusters: &serde_json::Value, instances: &serde_json::Value) -> ServiceDetail {
        let detail = json!({
            "namespace": "public", "group": "G", "name": "s", "revision": 1, "stamp_ms": 1, "protect_threshold": 0.0,
            "protection": {"http": false, "grpc": false, "reason": null}, "metadata": {}, "clusters": clusters,
            "instances": instances, "subscribers": 0,
        });
        serde_json::from_value(detail).unwrap()
    }

    fn cluster(port: u16) -> serde_json::Value {
        json!({"name": "c", "checker": {"type": "TCP"}, "check_port": port, "use_instance_port": true, "metadata": {}})
    }

    fn instance(kind: &str) -> serde_json::Value {
        json!({"ip": "10.0.0.1", "port": 80, "cluster": "c", "kind": kind, "weight": 2.5, "enabled": false, "healthy": true,
            "metadata": {"a": "b"}, "edited": null})
    }

    #[test]
    fn an_export_contains_persistent_instances_and_settings_that_are_not_the_default() {
        let lines = lines_of(detail(
            &json!([cluster(80)]),
            &json!([instance("persistent"), instance("ephemeral")]),
        ));
        assert_eq!(lines.len(), 1);
        assert!(lines[0].equals(&serde_json::from_value(instance("persistent")).unwrap()));
        assert_eq!(
            lines_of(detail(&json!([cluster(80)]), &json!([instance("ephemeral")]))).len(),
            0
        );
        let with_port = lines_of(detail(&json!([cluster(81)]), &json!([instance("ephemeral")])));
        assert!(matches!(&with_port[..], [Line::Service { clusters, .. }] if clusters.len() == 1));
        let empty = lines_of(detail(&json!([]), &json!([])));
        assert!(
            matches!(empty[..], [Line::Service { .. }]),
            "the service was created explicitly"
        );
    }

    #[test]
    fn each_line_is_read_as_it_was_written() {
        let mut lines = vec![
            Line::Export { format: FORMAT },
            Line::Namespace {
                id: "dev".into(),
                name: "Development".into(),
                description: String::new(),
            },
        ];
        lines.extend(lines_of(detail(
            &json!([cluster(81)]),
            &json!([instance("persistent")]),
        )));
        lines.push(Line::End);
        let texts: Vec<_> = lines.iter().map(|line| serde_json::to_string(line).unwrap()).collect();
        let text = texts.join("\n");
        let read: Vec<_> = Lines::new(text.as_bytes())
            .map(|(_, line)| serde_json::to_string(&line.unwrap()).unwrap())
            .collect();
        assert_eq!(read, texts);
        let registered = lines[3].instance().unwrap().unwrap();
        assert_eq!((registered.weight.get(), registered.enabled), (2.5, false));
    }

    #[test]
    fn other_files_and_wrong_lines_are_refused_with_their_number() {
        for (text, number) in [
            ("{}\n", 1),
            ("\r\n{\"type\":\"export\",\"format\":1}\r\n \r\nx", 4),
            ("{\"type\":\"export\",\"format\":3}\n", 1),
            ("{\"type\":\"export\",\"format\":1}\n{\"type\":\"end\"}\nx", 3),
            (
                "{\"type\":\"export\",\"format\":1}\n{\"type\":\"namespace\",\"id\":\"a\"}",
                2,
            ),
        ] {
            let wrong = Lines::new(text.as_bytes()).find(|(_, line)| line.is_err());
            assert_eq!(wrong.map(|(number, _)| number), Some(number), "{text}");
        }
    }
}
