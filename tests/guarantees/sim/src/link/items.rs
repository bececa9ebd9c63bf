//! The configurations and persistent instances, as operators read and write them on each side. Each write has a value of its own.

use super::clients::GROUP;
use super::wire::Remote;
use muster_config::{Entry, Expect};
use muster_model::{ConfigDraft, ConfigKey, Instance, Kind, ServiceKey, Weight};
use muster_naming::Context;
use muster_naming::testing::{instance, key, service_in};
use muster_server::core::Core;
use serde_json::Value;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Item {
    /// With namespace and id.
    Config(&'static str, &'static str),
    /// With its host.
    Instance(&'static str),
}

pub(super) const ITEMS: [Item; 7] = [
    Item::Config("public", "a"),
    Item::Config("public", "b"),
    Item::Config("public", "c"),
    Item::Config("dev", "d"),
    Item::Config("dev", "e"),
    Item::Instance("127.1.0.1"),
    Item::Instance("127.1.0.2"),
];

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Change {
    Content(u64),
    /// Of an existing configuration. Otherwise the same as `Content`.
    Details(u64),
    Removal,
}

pub(super) fn service() -> ServiceKey {
    service_in("public", GROUP, "db")
}

/// The content, followed by the details.
pub(super) fn value_of(entry: &Entry) -> String {
    [
        entry.content.as_str(),
        &entry.format,
        &entry.app,
        &entry.description,
        &entry.tags,
    ]
    .join(" ")
}

fn value_of_instance(weight: f64, is_enabled: bool, version: &str) -> String {
    format!("{weight} {is_enabled} {version}")
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// The parameters that name the service `name`, and its only cluster.
pub(super) fn service_form(name: &str) -> Vec<(&'static str, &str)> {
    vec![
        ("namespaceId", "public"),
        ("groupName", GROUP),
        ("serviceName", name),
        ("clusterName", "DEFAULT"),
    ]
}

/// Returns the instances that Nacos lists for a service.
pub(super) fn listed(remote: &Remote, name: &str) -> Vec<Value> {
    let is_v3 = remote.nacos.lock().is_v3();
    let answer = remote.ask(
        "GET",
        if is_v3 {
            "/v3/admin/ns/instance/list"
        } else {
            "/v1/ns/catalog/instances"
        },
        &service_form(name),
    );
    answer
        .get("list")
        .unwrap_or(&answer)
        .as_array()
        .cloned()
        .unwrap_or_default()
}

/// Registers the persistent instances again that Nacos 2.0 lists as ephemeral, as the guide says.
pub(super) fn register_again(remote: &Remote) {
    for it in listed(remote, "db").iter().filter(|it| it["ephemeral"] == true) {
        let mut form = service_form("db");
        let values = ["weight", "enabled", "healthy", "metadata"].map(|name| (name, it[name].to_string()));
        form.extend([("ip", text(&it["ip"])), ("port", "80"), ("ephemeral", "false")]);
        form.extend(values.iter().map(|(name, value)| (*name, &**value)));
        remote.ask("POST", "/v1/ns/instance", &form);
    }
}

impl Item {
    pub(super) fn id(self) -> &'static str {
        match self {
            Item::Config(_, id) | Item::Instance(id) => id,
        }
    }

    /// Its name among the undecided differences.
    pub(super) fn name(self) -> String {
        match self {
            Item::Config(namespace, id) => format!("config/{namespace}/{GROUP}/{id}"),
            Item::Instance(host) => format!("instance/public/{GROUP}@@db {host}:80"),
        }
    }

    pub(super) fn key(self) -> Option<ConfigKey> {
        let Item::Config(namespace, id) = self else { return None };
        ConfigKey::parse(namespace, GROUP, id).ok()
    }

    /// Returns the value after a change of `old`.
    fn changed(self, old: Option<&String>, change: Change) -> Option<String> {
        let (Change::Content(number) | Change::Details(number)) = change else {
            return None;
        };
        let kept = old
            .filter(|_| change == Change::Details(number))
            .and_then(|old| old.split(' ').next());
        let sometimes = |every, text: String| if number % every == 0 { String::new() } else { text };
        Some(match self {
            Item::Instance(_) => value_of_instance(number as f64, number % 3 > 0, &sometimes(4, format!("v{number}"))),
            Item::Config(..) => {
                let (content, format) = (
                    kept.map_or(format!("c{number}"), str::to_owned),
                    ["text", "yaml", "json"][number as usize % 3],
                );
                let (app, tags) = (
                    sometimes(2, format!("app{number}")),
                    sometimes(5, format!("t{number},u")),
                );
                format!("{content} {format} {app} d{number} {tags}")
            }
        })
    }

    pub(super) fn in_muster(self, core: &Core, context: &Context) -> Option<String> {
        let Some(config) = self.key() else {
            let stored = core.persistent.service(&service())?;
            let it = stored.instances.get(&key(&format!("{}:80", self.id())))?;
            return Some(value_of_instance(
                it.weight.get(),
                it.enabled,
                it.metadata.get("version").unwrap_or_default(),
            ));
        };
        core.configs
            .query(context, &config)
            .expect("everything is allowed")
            .as_ref()
            .map(value_of)
    }

    fn tenants(self, remote: &Remote) -> Vec<&'static str> {
        match self {
            Item::Config("public", _) if !remote.nacos.lock().is_v3() => vec!["", "public"],
            Item::Config(namespace, _) => vec![namespace],
            Item::Instance(_) => Vec::new(),
        }
    }

    fn in_tenant(self, remote: &Remote, tenant: &str) -> Option<String> {
        let row = remote.ask(
            "GET",
            "/v1/cs/configs",
            &[
                ("tenant", tenant),
                ("group", GROUP),
                ("dataId", self.id()),
                ("show", "all"),
            ],
        );
        let parts = ["content", "type", "appName", "desc", "configTags"].map(|name| text(&row[name]));
        row.is_object().then(|| parts.join(" "))
    }

    /// Returns its values at Nacos: two if the tenants of the default namespace differ.
    pub(super) fn at_nacos(self, remote: &Remote) -> Vec<String> {
        if let Item::Instance(host) = self {
            let value = |it: &Value| {
                value_of_instance(
                    it["weight"].as_f64().unwrap_or_default(),
                    it["enabled"] == true,
                    text(&it["metadata"]["version"]),
                )
            };
            return listed(remote, "db")
                .iter()
                .filter(|it| it["ip"] == host)
                .map(value)
                .collect();
        }
        let mut values: Vec<_> = self
            .tenants(remote)
            .into_iter()
            .filter_map(|tenant| self.in_tenant(remote, tenant))
            .collect();
        values.dedup();
        values
    }

    pub(super) fn write_at_nacos(self, remote: &Remote, change: Change) {
        let seen = self.at_nacos(remote);
        let new = self.changed(seen.first(), change);
        let parts: Vec<_> = new.iter().flat_map(|new| new.split(' ')).collect();
        if let Item::Instance(host) = self {
            let mut form = service_form("db");
            form.extend([
                ("ip", host),
                ("port", "80"),
                ("ephemeral", "false"),
                ("healthy", "true"),
            ]);
            let metadata = match parts.get(2) {
                None | Some(&"") => "{}".to_owned(),
                Some(version) => format!(r#"{{"version":"{version}"}}"#),
            };
            form.extend(
                ["weight", "enabled"]
                    .into_iter()
                    .zip(parts.clone())
                    .chain([("metadata", &*metadata)]),
            );
            // An earlier edit would override the registration.
            for method in if new.is_some() {
                &["POST", "PUT"][..]
            } else {
                &["DELETE"]
            } {
                remote.ask(method, "/v1/ns/instance", &form);
            }
        }
        let (all, mut tenants) = (self.tenants(remote), self.tenants(remote));
        tenants.retain(|tenant| self.in_tenant(remote, tenant).is_some());
        if tenants.is_empty() && !all.is_empty() {
            tenants = remote
                .random
                .lock()
                .pick(&[&all[..], &all[..1], &all[all.len() - 1..]])
                .to_vec();
        }
        for tenant in tenants {
            let mut form = vec![("tenant", tenant), ("group", GROUP), ("dataId", self.id())];
            form.extend(
                ["content", "type", "appName", "desc", "config_tags"]
                    .into_iter()
                    .zip(parts.clone()),
            );
            remote.ask(if new.is_some() { "POST" } else { "DELETE" }, "/v1/cs/configs", &form);
        }
        tracing::info!(item = self.id(), ?seen, ?new, "written at Nacos");
        remote.ledger.lock().wrote(self.id(), &seen, new.as_deref(), true);
    }

    pub(super) async fn write_in_muster(self, core: &Core, context: &Context, remote: &Remote, change: Change) {
        core.persistent
            .read_barrier(context.deadline)
            .await
            .expect("there is a leader");
        let seen = self.in_muster(core, context);
        let merge_base = || core.persistent.value(&format!("link/common/{}", self.name()));
        let (base, at_nacos) = (merge_base().map(|it| it.revision), self.at_nacos(remote));
        let new = self.changed(seen.as_ref(), change);
        let parts: Vec<_> = new.iter().flat_map(|new| new.split(' ')).map(str::to_owned).collect();
        let is_written = match (self.key(), &parts[..]) {
            (Some(key), parts) => {
                let expect = Expect::unchanged(
                    core.configs
                        .query(context, &key)
                        .expect("everything is allowed")
                        .as_ref(),
                );
                let draft = parts.first().map(|content| ConfigDraft {
                    content: content.clone(),
                    format: parts.get(1).cloned(),
                    app: parts.get(2).cloned(),
                    description: parts.get(3).cloned(),
                    tags: parts.get(4).cloned(),
                    ..ConfigDraft::default()
                });
                match &draft {
                    Some(draft) => core.configs.publish(context, &key, draft, expect).await.is_ok(),
                    None => core.configs.remove_if(context, &key, expect).await.is_ok(),
                }
            }
            (None, [weight, enabled, version]) => {
                let pair = (!version.is_empty()).then(|| ("version".to_owned(), version.clone()));
                let new = Instance {
                    weight: Weight::new(weight.parse().expect("a number")).expect("a weight"),
                    enabled: enabled == "true",
                    metadata: pair.into_iter().collect(),
                    ..instance(&format!("{}:80", self.id()), Kind::Persistent)
                };
                core.naming.register(context, &service(), new).await.is_ok()
            }
            (None, _) => {
                let (service, key) = (service(), key(&format!("{}:80", self.id())));
                core.naming
                    .deregister(context, &service, &key, Kind::Persistent)
                    .await
                    .is_ok()
            }
        };
        tracing::info!(item = self.id(), ?seen, ?new, is_written, "written in muster");
        if is_written && self.key().is_none() {
            // muster has no condition for instances, so this write and one of the link at the same moment can replace each other.
            tokio::time::sleep(std::time::Duration::from_millis(10)).await;
            if let Some(new) = new
                .clone()
                .filter(|new| self.in_muster(core, context).as_ref() != Some(new))
            {
                remote.ledger.lock().overtake(new);
            } else if merge_base().map(|it| it.revision) != base && at_nacos != seen.as_slice() {
                at_nacos
                    .into_iter()
                    .for_each(|copied| remote.ledger.lock().overtake(copied));
            }
        }
        if is_written {
            remote
                .ledger
                .lock()
                .wrote(self.id(), seen.as_slice(), new.as_deref(), false);
        }
    }
}
