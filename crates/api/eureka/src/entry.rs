//! One instance, as Eureka clients see it.

use crate::address;
use crate::details::{DURATION_S, Details, INTERVAL_S, Port, Texts};
use crate::status::Status;
use crate::tree::Node;
use muster_model::{Instance, ServiceKey};
use std::sync::Arc;

/// Metadata with this start is meant for Nacos's clients.
const PRESERVED: &str = "preserved.";
/// The metadata in which all protocols look for the times of a lease: interval, timeout and removal.
pub(crate) const LEASE_KEYS: [&str; 3] = [
    "preserved.heart.beat.interval",
    "preserved.heart.beat.timeout",
    "preserved.ip.delete.timeout",
];
/// Metadata that tells Spring's clients of Nacos to use TLS.
pub(crate) const SECURE: (&str, &str) = ("secure", "true");

/// Metadata that marks instances of other protocols for Eureka servers, so that muster does not copy them back.
pub(crate) const OWN_MARK: (&str, &str) = ("registered-at", "muster");

/// What has happened to an instance last.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Action {
    Added,
    Modified,
    Deleted,
}

impl Action {
    fn as_str(self) -> &'static str {
        match self {
            Action::Added => "ADDED",
            Action::Modified => "MODIFIED",
            Action::Deleted => "DELETED",
        }
    }
}

/// An instance of either protocol.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Entry {
    /// The name of the service in upper case.
    pub(crate) app: Arc<str>,
    pub(crate) service: ServiceKey,
    pub(crate) instance: Arc<Instance>,
    /// Whether its pod takes no calls.
    pub(crate) is_withheld: bool,
    pub(crate) details: Details,
    /// Whether an Eureka client has registered it at this site.
    pub(crate) is_own: bool,
    /// Whether it is at its spare [`address`].
    pub(crate) is_standby: bool,
    /// For a standby: whether an operator has closed the address that it shares. See [`Entry::closes_address`].
    pub(crate) is_closed: bool,
    /// Whether others may call it, as far as beats and health checks say.
    pub(crate) is_usable: bool,
    pub(crate) action: Action,
    /// When this id appeared here, in milliseconds since the Unix epoch.
    pub(crate) since_ms: u64,
    /// When it was up for the first time, or 0.
    pub(crate) up_ms: u64,
    pub(crate) changed_ms: u64,
}

/// Says whether a caller may see an entry.
pub(crate) type Filter<'a> = &'a dyn Fn(&Entry) -> bool;

impl Entry {
    pub(crate) fn new(app: &Arc<str>, service: &ServiceKey, instance: &Arc<Instance>, now_ms: u64) -> Self {
        let own = instance.original_attachment().and_then(Details::parse);
        let is_spare = |own: &Details| instance.key.port == 0 && instance.key == address::spare(&own.id);
        let mut entry = Self {
            app: app.clone(),
            service: service.clone(),
            instance: instance.clone(),
            is_withheld: false,
            is_own: own.is_some(),
            is_standby: own.as_ref().is_some_and(is_spare),
            is_closed: false,
            is_usable: instance.healthy,
            details: own.unwrap_or_else(|| of_other_protocol(service, instance, now_ms)),
            action: Action::Added,
            since_ms: now_ms,
            up_ms: 0,
            changed_ms: now_ms,
        };
        if let Some(site) = instance.site() {
            // Sites can use equal ids, such as the names of pods.
            entry.details.id = format!("{}@{site}", entry.details.id);
            (entry.is_own, entry.details.is_elsewhere) = (false, false);
        }
        entry
    }

    /// Whether it is registered at this site.
    pub(crate) fn is_local(&self) -> bool {
        self.instance.site().is_none()
    }

    /// The entry that says that this instance has left.
    pub(crate) fn deleted(&self, now_ms: u64) -> Self {
        Self {
            action: Action::Deleted,
            changed_ms: now_ms,
            ..self.clone()
        }
    }

    /// The status that Eureka clients see. Clients of other protocols can also disable and enable an instance, and that takes
    /// precedence.
    pub(crate) fn status(&self) -> Status {
        let said = self.details.resulting_status();
        let (enabled, has_weight) = match self.is_standby {
            true => (said == Status::Up, !self.is_closed),
            false => (self.instance.enabled, self.instance.weight.get() > 0.0),
        };
        match (enabled, said) {
            (true, _) if !self.is_usable => Status::Down,
            (true, _) if !has_weight => Status::OutOfService,
            // Spring reports the status of its own instance as its health. OUT_OF_SERVICE would fail a probe of that health, so the pod
            // would never become ready. STARTING does not count for the health.
            (true, _) if self.is_withheld => Status::Starting,
            (true, _) => Status::Up,
            (false, Status::Up) => Status::OutOfService,
            (false, said) => said,
        }
    }

    /// The status that an operator has set, with any protocol.
    pub(crate) fn overridden(&self) -> Option<Status> {
        // A process that has drained itself sets no status, which the next process would inherit.
        let enabled = self.instance.as_restarted().enabled;
        let is_switched = !self.is_standby && enabled != (self.details.resulting_status() == Status::Up);
        match is_switched {
            true if enabled => Some(Status::Up).filter(|up| *up != self.details.status),
            true => Some(Status::OutOfService),
            false => self.details.overridden,
        }
    }

    /// Whether an operator has stopped the calls to this address with another protocol, which knows no ids. That holds for all ids at it.
    pub(crate) fn closes_address(&self) -> bool {
        let is_disabled = !self.instance.enabled && self.details.resulting_status() == Status::Up;
        !self.is_standby && (is_disabled || self.is_withheld || self.instance.weight.get() == 0.0)
    }

    /// Whether one of the names in a list of virtual hosts is `name`.
    pub(crate) fn is_named(&self, name: &str, secure: bool) -> bool {
        let texts = &self.details.texts;
        let names = if secure { &texts.secure_vip } else { &texts.vip };
        let mut names = names.iter().flat_map(|names| names.split(','));
        names.any(|one| one.eq_ignore_ascii_case(name))
    }

    /// The names of its virtual hosts of both kinds.
    pub(crate) fn virtual_hosts(&self) -> impl Iterator<Item = &str> {
        let texts = &self.details.texts;
        texts
            .vip
            .iter()
            .chain(&texts.secure_vip)
            .flat_map(|names| names.split(','))
    }

    /// The zone, as Eureka clients find it.
    pub(crate) fn zone(&self) -> Option<&str> {
        let amazon = self.details.amazon.as_ref();
        let amazon = amazon.and_then(|pairs| pairs.get("availability-zone"));
        let metadata = self.metadata().into_iter().find(|(key, _)| *key == "zone");
        amazon.map(String::as_str).or(metadata.map(|(_, zone)| zone))
    }

    /// The metadata of the client. The name of a cluster is the zone for Eureka clients.
    pub(crate) fn metadata(&self) -> Vec<(&str, &str)> {
        let all = self.instance.metadata.iter();
        let is_for_others = |key: &str| match self.is_own {
            true => LEASE_KEYS.contains(&key) || self.details.adds_secure && key == SECURE.0,
            false => key.starts_with(PRESERVED),
        };
        // Old clients read `@class` as the name of a Java class.
        let mut shown: Vec<_> = all
            .filter(|(key, _)| !key.is_empty() && !key.starts_with('@') && !is_for_others(key))
            .collect();
        let cluster = self.instance.cluster.as_str();
        if cluster != "DEFAULT" && self.instance.metadata.get("zone").is_none() {
            shown.push(("zone", cluster));
        }
        shown
    }

    /// All members. Clients of Spring refuse a whole answer that contains another one.
    pub(crate) fn full(&self, is_json: bool) -> Node<'_> {
        let (details, texts) = (&self.details, &self.details.texts);
        let mut members = vec![
            ("instanceId", Node::text(&details.id)),
            ("hostName", Node::text(&details.host)),
            ("app", Node::text(&*self.app)),
            ("ipAddr", Node::text(&details.ip)),
        ];
        push(&mut members, "sid", &texts.sid);
        let overridden = if is_json {
            "overriddenStatus"
        } else {
            "overriddenstatus"
        };
        members.extend([
            ("status", Node::text(self.status().as_str())),
            (
                overridden,
                Node::text(self.overridden().unwrap_or(Status::Unknown).as_str()),
            ),
            ("port", port(details.port)),
            ("securePort", port(details.secure_port)),
            ("countryId", Node::Number(details.country)),
            ("dataCenterInfo", self.data_center()),
            ("leaseInfo", self.lease()),
            ("metadata", Node::Map(self.metadata())),
        ]);
        push(&mut members, "appGroupName", &texts.app_group);
        push(&mut members, "homePageUrl", &texts.home_page);
        push(&mut members, "statusPageUrl", &texts.status_page);
        push(&mut members, "healthCheckUrl", &texts.health_check);
        push(&mut members, "secureHealthCheckUrl", &texts.secure_health_check);
        push(&mut members, "vipAddress", &texts.vip);
        push(&mut members, "secureVipAddress", &texts.secure_vip);
        members.extend([
            ("isCoordinatingDiscoveryServer", Node::text("false")),
            ("lastUpdatedTimestamp", Node::text(self.changed_ms.to_string())),
            ("lastDirtyTimestamp", Node::text(details.dirty_ms.to_string())),
            ("actionType", Node::text(self.action.as_str())),
        ]);
        push(&mut members, "asgName", &texts.asg);
        Node::Object(members)
    }

    /// All members, for an Eureka server outside of this cluster.
    pub(crate) fn for_server(&self) -> Node<'_> {
        let mut node = self.full(true);
        if let (Node::Object(members), false) = (&mut node, self.is_own)
            && let Some((_, Node::Map(pairs))) = members.iter_mut().find(|(name, _)| *name == "metadata")
        {
            pairs.push(OWN_MARK);
        }
        node
    }

    /// The members that a caller of the instance needs.
    pub(crate) fn compact(&self) -> Node<'_> {
        let (details, texts) = (&self.details, &self.details.texts);
        let mut members = vec![
            ("instanceId", Node::text(&details.id)),
            ("app", Node::text(&*self.app)),
            ("ipAddr", Node::text(&details.ip)),
        ];
        push(&mut members, "vipAddress", &texts.vip);
        push(&mut members, "secureVipAddress", &texts.secure_vip);
        members.extend([
            ("dataCenterInfo", self.data_center()),
            ("hostName", Node::text(&details.host)),
            ("status", Node::text(self.status().as_str())),
            ("lastUpdatedTimestamp", Node::Number(self.changed_ms)),
            ("actionType", Node::text(self.action.as_str())),
            ("port", port(details.port)),
            ("securePort", port(details.secure_port)),
        ]);
        Node::Object(members)
    }

    fn data_center(&self) -> Node<'_> {
        match &self.details.amazon {
            None => Node::Object(vec![
                (
                    "@class",
                    Node::text("com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo"),
                ),
                (
                    "name",
                    Node::text(if self.details.is_netflix { "Netflix" } else { "MyOwn" }),
                ),
            ]),
            Some(pairs) => {
                let pairs = pairs.iter().map(|(key, value)| (&**key, &**value));
                Node::Object(vec![
                    ("@class", Node::text("com.netflix.appinfo.AmazonInfo")),
                    ("name", Node::text("Amazon")),
                    ("metadata", Node::Map(pairs.collect())),
                ])
            }
        }
    }

    fn lease(&self) -> Node<'_> {
        let left_ms = if self.action == Action::Deleted {
            self.changed_ms
        } else {
            0
        };
        Node::Object(vec![
            ("renewalIntervalInSecs", Node::Number(self.details.interval_s.into())),
            ("durationInSecs", Node::Number(self.details.duration_s.into())),
            ("registrationTimestamp", Node::Number(self.since_ms)),
            ("lastRenewalTimestamp", Node::Number(self.changed_ms)),
            ("evictionTimestamp", Node::Number(left_ms)),
            ("serviceUpTimestamp", Node::Number(self.up_ms)),
        ])
    }
}

fn push<'a>(members: &mut Vec<(&'static str, Node<'a>)>, name: &'static str, text: &'a Option<String>) {
    members.extend(text.as_deref().map(|text| (name, Node::text(text))));
}

fn port(port: Port) -> Node<'static> {
    Node::Object(vec![
        ("$", Node::Number(port.number.into())),
        ("@enabled", Node::text(port.enabled.to_string())),
    ])
}

/// Describes an instance that a client of another protocol has registered.
fn of_other_protocol(service: &ServiceKey, instance: &Instance, now_ms: u64) -> Details {
    let (host, port) = (instance.key.host.as_str(), instance.key.port);
    let name = service.name().as_str();
    let cluster = match instance.cluster.as_str() {
        "DEFAULT" => String::new(),
        other => format!(":{other}"),
    };
    // A comma ends a name. After it, this service could have the name of another one, whose clients would then call it.
    let vip = Some(name.to_owned()).filter(|name| !name.contains(','));
    let metadata = |key| instance.metadata.get(key).filter(|value| !value.is_empty());
    let is_secure = metadata(SECURE.0) == Some(SECURE.1);
    let scheme = if is_secure { "https" } else { "http" };
    let origin = match host.contains(':') && !host.starts_with('[') {
        true => format!("{scheme}://[{host}]"),
        false => format!("{scheme}://{host}"),
    };
    let management = metadata("management.port").map_or_else(|| port.to_string(), str::to_owned);
    let actuator = format!(
        "{origin}:{management}{}/actuator",
        metadata("management.context-path").unwrap_or_default()
    );
    Details {
        id: format!("{host}:{name}:{port}{cluster}"),
        host: host.to_owned(),
        ip: host.to_owned(),
        dirty_ms: now_ms,
        port: Port {
            number: port,
            enabled: !is_secure,
        },
        secure_port: Port {
            number: if is_secure { port } else { 443 },
            enabled: is_secure,
        },
        interval_s: INTERVAL_S,
        duration_s: DURATION_S,
        country: 1,
        texts: Texts {
            home_page: Some(format!("{origin}:{port}/")),
            status_page: Some(format!("{actuator}/info")),
            health_check: Some(format!("{actuator}/health")),
            vip: vip.clone(),
            secure_vip: vip,
            ..Texts::default()
        },
        ..Details::default()
    }
}
