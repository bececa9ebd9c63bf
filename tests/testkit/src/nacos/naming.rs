//! Services and instances. All are in the cluster `DEFAULT`.

use super::request::{Answer, Form, Release, text};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The life of an instance without beats.
const LEASE_MS: u64 = 30_000;
/// The life of an empty service, and that of an edit whose client has left.
const KEPT_MS: u64 = 60_000;

/// The namespace, and `group@@name`.
pub(super) type Service = (String, String);
/// A service with `ip:port`, or with the id of a client.
type Key = (Service, String);

/// What Nacos keeps in Raft.
#[derive(Clone, Default)]
pub struct RaftData {
    persistent: BTreeMap<Key, Value>,
    /// They override the registrations at their address.
    edits: BTreeMap<Key, Value>,
    thresholds: BTreeMap<Service, f64>,
}

/// The ephemeral instances of one client in one service.
struct Published {
    instances: Vec<Value>,
    is_batch: bool,
    /// `None` for a connection.
    beaten_ms: Option<u64>,
}

pub(super) struct Naming {
    release: Release,
    pub(super) is_not_found_500: bool,
    pub(super) data: RaftData,
    published: BTreeMap<Key, Published>,
    /// When each service last had an instance.
    services: BTreeMap<Service, u64>,
    /// When the clients of these addresses have left.
    left: BTreeMap<Key, u64>,
    /// The services whose last change was an edit.
    edited: BTreeSet<Service>,
    pub(super) changed: BTreeSet<Service>,
    now_ms: u64,
}

fn address(instance: &Value) -> String {
    format!("{}:{}", text(&instance["ip"]), instance["port"])
}

fn extract<V>(all: &mut BTreeMap<Key, V>, is_meant: impl Fn(&Key, &V) -> bool) -> BTreeMap<Key, V> {
    let (meant, others) = std::mem::take(all).into_iter().partition(|(key, it)| is_meant(key, it));
    *all = others;
    meant
}

impl Naming {
    pub(super) fn new(release: Release) -> Self {
        Self {
            release,
            is_not_found_500: false,
            data: RaftData::default(),
            published: BTreeMap::new(),
            services: BTreeMap::new(),
            left: BTreeMap::new(),
            edited: BTreeSet::new(),
            changed: BTreeSet::new(),
            now_ms: 0,
        }
    }

    pub(super) fn restart(&mut self, data: RaftData) {
        let stored = data.persistent.keys().map(|key| &key.0).chain(data.thresholds.keys());
        *self = Self {
            services: stored.map(|service| (service.clone(), self.now_ms)).collect(),
            data,
            is_not_found_500: self.is_not_found_500,
            now_ms: self.now_ms,
            ..Self::new(self.release)
        };
    }

    pub(super) fn advance(&mut self, now_ms: u64) {
        self.now_ms = now_ms;
        self.withdraw(|_, it| it.beaten_ms.is_some_and(|at| now_ms > at + LEASE_MS));
        for (key, _) in extract(&mut self.left, |_, at| now_ms > *at + KEPT_MS) {
            self.changed.extend(self.data.edits.remove(&key).map(|_| key.0));
        }
        let used = self.published.iter().filter(|(_, it)| !it.instances.is_empty());
        for (service, _) in used.map(|(key, _)| key).chain(self.data.persistent.keys()) {
            self.services.insert(service.clone(), now_ms);
        }
        self.services.retain(|_, used_ms| now_ms <= *used_ms + KEPT_MS);
    }

    fn touch(&mut self, service: &Service) {
        self.services.insert(service.clone(), self.now_ms);
        self.edited.remove(service);
        self.changed.insert(service.clone());
    }

    fn withdraw(&mut self, is_gone: impl Fn(&Key, &Published) -> bool) {
        for ((service, _), published) in extract(&mut self.published, is_gone) {
            self.touch(&service);
            // An edit belongs to an address in a cluster.
            let has_edit = |it: &&Value| !published.is_batch && it["clusterName"] == "DEFAULT";
            for instance in published.instances.iter().filter(has_edit) {
                self.left.insert((service.clone(), address(instance)), self.now_ms);
            }
        }
    }

    pub(super) fn disconnect(&mut self, id: &str) {
        self.withdraw(|key, _| key.1 == id);
    }

    pub(super) fn publish(&mut self, client: &str, service: Service, instances: Vec<Value>, is_batch: bool) {
        self.touch(&service);
        for instance in instances
            .iter()
            .filter(|it| !is_batch && it["clusterName"] == "DEFAULT")
        {
            self.left.remove(&(service.clone(), address(instance)));
        }
        let published = Published {
            instances,
            is_batch,
            beaten_ms: client.ends_with("#true").then_some(self.now_ms),
        };
        self.published.insert((service, client.to_owned()), published);
    }

    pub(super) fn publishers(&self) -> impl Iterator<Item = String> {
        self.published.keys().map(|(_, client)| client.clone())
    }

    pub(super) fn published_by(&self, client: &str) -> Value {
        let row = |(((namespace, name), _), it): (&Key, &Published)| {
            let (group, name) = name.split_once("@@").unwrap();
            let one = it.instances.first().filter(|_| !it.is_batch);
            let at = one.map_or(json!({}), |one| json!({"ip": one["ip"], "port": one["port"]}));
            match self.release.is_v3() {
                true => json!({"namespaceId": namespace, "groupName": group, "serviceName": name, "publisherInfo": at}),
                false => json!({"namespace": namespace, "group": group, "serviceName": name, "registeredInstance": at}),
            }
        };
        self.published
            .iter()
            .filter(|(key, _)| key.1 == client)
            .map(row)
            .collect()
    }

    pub(super) fn instances(&self, service: &Service) -> Vec<Value> {
        let published = self.published.iter().filter(|(key, _)| key.0 == *service);
        let persistent = self.data.persistent.iter().filter(|(key, _)| key.0 == *service);
        let mut listed = Vec::new();
        for registered in published
            .flat_map(|(_, it)| &it.instances)
            .chain(persistent.map(|(_, it)| it))
        {
            let mut instance = registered.clone();
            if let Some(edit) = self.data.edits.get(&(service.clone(), address(registered))) {
                (instance["weight"], instance["enabled"]) = (edit["weight"].clone(), edit["enabled"].clone());
                for (key, value) in edit["metadata"].as_object().into_iter().flatten() {
                    instance["metadata"][key] = value.clone();
                }
            }
            if self.edited.contains(service) && !self.release.is_from([2, 1, 1]) {
                instance["ephemeral"] = true.into();
            }
            // Equal instances of two clients are listed once.
            if !listed.contains(&instance) {
                listed.push(instance);
            }
        }
        listed
    }

    fn not_found(&self, what: &str) -> Answer {
        let text = format!("{what} is not found!");
        match self.release {
            _ if self.is_not_found_500 => (500, format!("caused: {text};")),
            release if release.is_v3() => (404, json!({"data": text}).to_string()),
            release if release.is_from([2, 3, 0]) => (404, text),
            _ => (404, format!("caused: {text};")),
        }
    }

    fn detail(&self, service: &Service) -> Value {
        let threshold = self.data.thresholds.get(service).unwrap_or(&0.0);
        let mut settings = json!({"protectThreshold": threshold, "metadata": {}, "selector": {"type": "none"}});
        let checker = json!({"type": "TCP"});
        let clusters = (!self.instances(service).is_empty()).then_some("DEFAULT").into_iter();
        if self.release.is_v3() {
            settings["clusterMap"] = clusters.map(|name| (name, json!({"healthChecker": checker}))).collect();
            return settings;
        }
        let clusters: Value = clusters
            .map(|name| json!({"name": name, "healthChecker": checker}))
            .collect();
        json!({"service": settings, "clusters": clusters})
    }

    fn summary(&self, service: &Service) -> Value {
        let health = if self.release.is_v3() { "healthy" } else { "valid" };
        let host = |it: Value| {
            let (weight, enabled, metadata) = (&it["weight"], &it["enabled"], &it["metadata"]);
            json!({"ip": it["ip"], "port": it["port"], "weight": weight, "enabled": enabled, "metadata": metadata, health: it["healthy"]})
        };
        let hosts: Value = self.instances(service).into_iter().map(host).collect();
        let (group, name) = service.1.split_once("@@").unwrap();
        json!({"groupName": group, "serviceName": name, "clusterMap": {"DEFAULT": {"hosts": hosts}}})
    }

    fn names(&self) -> Value {
        let mut names = BTreeMap::<_, Vec<_>>::new();
        for (namespace, name) in self.services.keys() {
            let name = if self.release.has_grpc() {
                name
            } else {
                name.rsplit("@@").next().unwrap()
            };
            names.entry(namespace).or_default().push(name);
        }
        let key = if self.release.is_from([2, 2, 0]) {
            "META-INF/services"
        } else {
            "services"
        };
        json!({key: names})
    }

    fn write(&mut self, method: &str, service: Service, form: &Form) -> Answer {
        let parsed = |name| form.get(name).parse::<Value>().unwrap_or_default();
        let instance = json!({
            "ip": form.get("ip"), "port": parsed("port"), "ephemeral": parsed("ephemeral"),
            "clusterName": form.optional("clusterName").unwrap_or("DEFAULT"),
            "weight": parsed("weight").as_f64(), "enabled": parsed("enabled"), "healthy": parsed("healthy"), "metadata": parsed("metadata"),
        });
        let (key, client) = (
            (service.clone(), address(&instance)),
            format!("{}#true", address(&instance)),
        );
        match (method, instance["ephemeral"] == true) {
            ("PUT", _) if self.release.has_grpc() => {
                self.data.edits.insert(key, instance);
                self.changed.insert(service.clone());
                self.edited.insert(service);
            }
            ("DELETE", true) => self.withdraw(|key, _| key.0 == service && key.1 == client),
            (_, true) => self.publish(&client, service, vec![instance], false),
            ("DELETE", false) => {
                self.touch(&service);
                self.data.persistent.remove(&key);
                self.left.insert(key, self.now_ms);
            }
            (_, false) => {
                self.touch(&service);
                self.left.remove(&key);
                self.data.persistent.insert(key, instance);
            }
        }
        self.release.done("ok", "ok".into())
    }

    pub(super) fn http(&mut self, method: &str, path: &str, form: &Form) -> Option<Answer> {
        let (release, namespace) = (self.release, form.get("namespaceId"));
        let name = format!(
            "{}@@{}",
            form.get("groupName"),
            form.get("serviceName").rsplit("@@").next()?
        );
        let service = (namespace.to_owned(), name.clone());
        let exists = self.services.contains_key(&service);
        let path = path.strip_prefix("/v1/ns/").or(path.strip_prefix("/v3/admin/ns/"))?;
        Some(match (method, path) {
            ("GET", "service/names") => release.answer(self.names()),
            ("GET", "catalog/services" | "service/list") => {
                let rows = self
                    .services
                    .keys()
                    .filter(|it| it.0 == namespace)
                    .map(|it| self.summary(it));
                release.answer(if release.is_v3() {
                    form.page(rows.collect())
                } else {
                    rows.collect()
                })
            }
            ("GET", "service") if !exists => {
                let text = format!("service not found, namespace: {namespace}, serviceName: {name}");
                (400, json!({"data": text}).to_string())
            }
            ("GET", "catalog/service" | "catalog/instances" | "instance/list") if !exists => {
                self.not_found(&format!("service {name}"))
            }
            ("GET", "catalog/service" | "service") => release.answer(self.detail(&service)),
            ("GET", "catalog/instances" | "instance/list") => match self.instances(&service) {
                listed if listed.is_empty() && release.has_grpc() => self.not_found("cluster DEFAULT"),
                listed if release.is_v3() => release.answer(listed.into()),
                listed => release.answer(json!({"list": listed})),
            },
            ("PUT", "service") => {
                self.data
                    .thresholds
                    .insert(service, form.get("protectThreshold").parse().unwrap());
                release.done("ok", "ok".into())
            }
            ("PUT", "instance/beat") => {
                let client = format!("{}:{}#true", form.get("ip"), form.get("port"));
                let known = self
                    .published
                    .get_mut(&(service, client))
                    .map(|it| it.beaten_ms = Some(self.now_ms));
                (
                    200,
                    json!({"code": if known.is_some() { 10_200 } else { 20_404 }}).to_string(),
                )
            }
            (_, "instance") => self.write(method, service, form),
            _ => return None,
        })
    }
}
