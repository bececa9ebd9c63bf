//! The calls of each scenario.

use crate::grpc;
use anyhow::{Result, bail};
use bytes::Bytes;
use clap::ValueEnum;
use muster_testkit::{encode, login};
use serde_json::json;
use std::net::Ipv4Addr;
use std::sync::LazyLock;
use tokio::net::TcpSocket;

/// Prime steps, so that requests that follow each other are for different services.
const STEP: u64 = 7_919;
/// Of 200 calls of a real day, one is a registration, one a deregistration, and a third are polls: an instance sends a beat every
/// five seconds, and its client polls every ten seconds.
const DAY: usize = 200;
const DAY_POLLS: usize = 66;
const CONFIG_BYTES: usize = 1_000;

/// The port of persistent instances. This process holds it without listening, so health checks are refused and reach nobody else.
static CLOSED_PORT: LazyLock<(u16, TcpSocket)> = LazyLock::new(|| {
    let socket = TcpSocket::new_v4().expect("a socket");
    socket.bind((Ipv4Addr::UNSPECIFIED, 0).into()).expect("a free port");
    (socket.local_addr().expect("it is bound").port(), socket)
});

/// The protocol of the clients.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, ValueEnum)]
pub enum Protocol {
    Http,
    Grpc,
    /// Stores a persistent instance as a key of etcd.
    #[value(skip)]
    Etcd,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, ValueEnum)]
pub enum Scenario {
    /// Registers the same ephemeral instances again and again.
    Register,
    /// Registers persistent instances.
    Persistent,
    /// Heartbeats of 1.x clients.
    Beat,
    /// Queries services with ten instances.
    List,
    /// The calls of 1.x clients on a real day: a beat every 5 s, a poll every 10 s, and 1 % registrations and deregistrations.
    Mixed,
    /// The health check of gRPC clients, which asks only the gRPC server.
    Health,
    /// Heartbeats of Eureka clients.
    Renew,
    /// Reads configurations of 1 KB, as many as there are services.
    Config,
}

/// The size of the load.
#[derive(Clone, Copy, Debug)]
pub struct Shape {
    /// The number of instances for HTTP calls.
    pub instances: u64,
    /// The number of instances in each service, over HTTP.
    pub per_service: u64,
    /// The number of services that a gRPC connection publishes in or queries.
    pub services: u64,
}

impl Scenario {
    pub fn name(self) -> &'static str {
        match self {
            Self::Register => "register",
            Self::Persistent => "persistent",
            Self::Beat => "beat",
            Self::List => "list",
            Self::Mixed => "mixed",
            Self::Health => "health",
            Self::Renew => "renew",
            Self::Config => "config",
        }
    }

    /// # Errors
    /// Fails if the protocol has no such call.
    pub fn check(self, protocol: Protocol) -> Result<()> {
        match (protocol, self) {
            (Protocol::Grpc, Self::Beat | Self::Mixed | Self::Renew) => bail!("gRPC clients send no beats"),
            (Protocol::Grpc, Self::Persistent) => bail!("persistent instances are measured over HTTP"),
            (Protocol::Http, Self::Health) => bail!("HTTP clients have no health check of their connection"),
            _ => Ok(()),
        }
    }

    /// Whether instances must be registered before the scenario.
    pub fn wants_instances(self) -> bool {
        matches!(self, Self::Beat | Self::List | Self::Mixed | Self::Renew)
    }

    /// Returns the requests that register these instances over HTTP.
    pub fn registrations(self, shape: &Shape, run: &str) -> Vec<Bytes> {
        match self {
            Self::Renew => (0..shape.instances)
                .map(|n| self.registration(&format!("{run}-{}", n / shape.per_service), n))
                .collect(),
            _ => Self::Register.requests(Protocol::Http, shape, run, 0),
        }
    }

    /// Returns the request that registers instance number `n` of a service over HTTP.
    pub fn registration(self, service: &str, n: u64) -> Bytes {
        match self {
            Self::Renew => eureka_registration(service, n),
            _ => Self::Register.request(service, n),
        }
    }

    /// Returns an HTTP request about instance number `n` of a service.
    pub fn request(self, service: &str, n: u64) -> Bytes {
        let ip = address_of(n);
        let grouped = format!("DEFAULT_GROUP%40%40{service}");
        let named = format!("namespaceId=public&serviceName={grouped}");
        match self {
            Self::Renew => {
                let (app, login) = (service.to_uppercase(), login::header());
                format!("PUT /eureka/apps/{app}/{ip}:8080?status=UP&lastDirtyTimestamp=1 HTTP/1.1\r\nHost: 127.0.0.1\r\nUser-Agent: Java-EurekaClient/v1.10.18\r\nContent-Length: 0\r\n{login}\r\n")
                    .into()
            }
            Self::Beat => http_text(
                "PUT",
                &format!("instance/beat?{named}&clusterName=DEFAULT&ip={ip}&port=8080"),
            ),
            Self::List => http_text(
                "GET",
                &format!("instance/list?{named}&clusters=&udpPort=0&clientIP=127.9.9.9&healthyOnly=false"),
            ),
            Self::Config => {
                let login = login::header();
                format!("GET /nacos/v1/cs/configs?dataId={service}&group=DEFAULT_GROUP HTTP/1.1\r\nHost: 127.0.0.1\r\nUser-Agent: Nacos-Java-Client:v1.4.6\r\nContent-Length: 0\r\n{login}\r\n")
                    .into()
            }
            Self::Persistent => http_text("POST", &instance(&grouped, &ip, CLOSED_PORT.0, false)),
            _ => http_text("POST", &instance(&grouped, &ip, 8_080, true)),
        }
    }

    /// Returns the requests that a connection repeats, in this order. `run` is a part of the names of services, so that runs do
    /// not share them.
    pub fn requests(self, protocol: Protocol, shape: &Shape, run: &str, connection: u32) -> Vec<Bytes> {
        match protocol {
            Protocol::Http if self == Self::Mixed => day(shape, run, connection),
            Protocol::Http => (0..shape.instances)
                .map(|n| http(self, run, n * STEP % shape.instances, shape.per_service))
                .collect(),
            Protocol::Etcd => (0..shape.instances)
                .map(|n| etcd_put(run, n * STEP % shape.instances, shape.per_service))
                .collect(),
            Protocol::Grpc => (0..shape.services)
                .map(|service| over_grpc(self, run, connection, service))
                .collect(),
        }
    }
}

/// Returns a different address on loopback for each of sixteen million instances.
pub fn address_of(n: u64) -> String {
    format!("127.{}.{}.{}", (n >> 16) & 255, (n >> 8) & 255, n & 255)
}

/// Returns a request about instance number `n`.
fn http(scenario: Scenario, run: &str, n: u64, per_service: u64) -> Bytes {
    scenario.request(&format!("{run}-{}", n / per_service), n)
}

/// Returns a `PutRequest` in a gRPC frame. Key and value are shorter than 128 bytes, so one byte has the length of each.
fn etcd_put(run: &str, n: u64, per_service: u64) -> Bytes {
    let ip = address_of(n);
    let key = format!("/public/DEFAULT_GROUP/{run}-{}/{ip}:8080", n / per_service);
    let value =
        json!({"ip": ip, "port": 8080, "cluster": "DEFAULT", "weight": 1.0, "metadata": {"zone": "a"}}).to_string();
    let message = [
        &[0x0a, key.len() as u8],
        key.as_bytes(),
        &[0x12, value.len() as u8],
        value.as_bytes(),
    ]
    .concat();
    [&[0][..], &(message.len() as u32).to_be_bytes(), &message]
        .concat()
        .into()
}

fn eureka_registration(app: &str, n: u64) -> Bytes {
    let ip = address_of(n);
    let body = json!({ "instance": {
        "instanceId": format!("{ip}:8080"), "hostName": ip, "app": app.to_uppercase(), "ipAddr": ip, "status": "UP",
        "port": { "$": 8080, "@enabled": "true" }, "securePort": { "$": 443, "@enabled": "false" }, "vipAddress": app,
        "dataCenterInfo": { "@class": "com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo", "name": "MyOwn" },
        "metadata": { "zone": "a" }, "lastDirtyTimestamp": "1",
        // Instances that are only fetched send no heartbeats.
        "leaseInfo": { "renewalIntervalInSecs": 30, "durationInSecs": 3_600 },
    } })
    .to_string();
    let (app, length, login) = (app.to_uppercase(), body.len(), login::header());
    format!("POST /eureka/apps/{app} HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\nContent-Length: {length}\r\n{login}\r\n{body}")
        .into()
}

/// Returns the HTTP requests that publish what [`Scenario::Config`] reads over both protocols.
pub(super) fn publications(shape: &Shape, run: &str) -> Vec<Bytes> {
    let count = shape.services.max(shape.instances.div_ceil(shape.per_service));
    (0..count).map(|n| publication(&format!("{run}-{n}"))).collect()
}

fn publication(id: &str) -> Bytes {
    let body = format!("dataId={id}&group=DEFAULT_GROUP&content={}", "x".repeat(CONFIG_BYTES));
    let (length, login) = (body.len(), login::header());
    format!("POST /nacos/v1/cs/configs HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/x-www-form-urlencoded\r\nContent-Length: {length}\r\n{login}\r\n{body}")
        .into()
}

fn instance(service: &str, ip: &str, port: u16, ephemeral: bool) -> String {
    format!(
        "instance?namespaceId=public&serviceName={service}&groupName=DEFAULT_GROUP&clusterName=DEFAULT&ip={ip}&port={port}&weight=1.0&enable=true&healthy=true&ephemeral={ephemeral}&metadata=%7B%22zone%22%3A%22a%22%7D"
    )
}

fn http_text(method: &str, target: &str) -> Bytes {
    let login = login::header();
    format!("{method} /nacos/v1/ns/{target} HTTP/1.1\r\nHost: 127.0.0.1\r\nUser-Agent: Nacos-Java-Client:v1.4.6\r\nContent-Length: 0\r\n{login}\r\n")
        .into()
}

/// Returns beats and polls, and requests that register and deregister an instance of this connection.
fn day(shape: &Shape, run: &str, connection: u32) -> Vec<Bytes> {
    let own = u64::from(connection) % shape.instances;
    let service = format!("DEFAULT_GROUP%40%40{run}-{}", own / shape.per_service);
    let comes = instance(&service, &address_of(own), 9_090, true);
    (0..shape.instances)
        .map(|n| {
            let turn = (n as usize * 7) % DAY;
            let n = n * STEP % shape.instances;
            match turn {
                0 => http_text("POST", &comes),
                1 => http_text("DELETE", &comes),
                2..=DAY_POLLS => http(Scenario::List, run, n, shape.per_service),
                _ => http(Scenario::Beat, run, n, shape.per_service),
            }
        })
        .collect()
}

/// Returns a request of a connection about one of its services.
fn over_grpc(scenario: Scenario, run: &str, connection: u32, service: u64) -> Bytes {
    let name = format!("{run}-{service}");
    match scenario {
        Scenario::Health => grpc::health_request(),
        Scenario::List => encode(
            "ServiceQueryRequest",
            json!({"headers": {}, "namespace": "public", "serviceName": name, "groupName": "DEFAULT_GROUP",
                "cluster": "", "healthyOnly": false, "udpPort": 0, "module": "naming"})
            .to_string(),
        ),
        Scenario::Config => encode(
            "ConfigQueryRequest",
            json!({"headers": {}, "dataId": name, "group": "DEFAULT_GROUP", "tenant": "", "module": "config"})
                .to_string(),
        ),
        _ => grpc::register_request(&name, &address_of(connection.into()), 8_080, &json!({"zone": "a"})),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHAPE: Shape = Shape {
        instances: 1_000,
        per_service: 10,
        services: 3,
    };

    fn count(requests: &[Bytes], begins: &str) -> usize {
        requests.iter().filter(|it| it.starts_with(begins.as_bytes())).count()
    }

    #[test]
    fn every_instance_is_registered_once_in_a_round() {
        let mut requests = Scenario::Register.requests(Protocol::Http, &SHAPE, "r", 0);
        assert_eq!(requests.len(), 1_000);
        requests.sort();
        requests.dedup();
        assert_eq!(requests.len(), 1_000);
    }

    #[test]
    fn a_day_has_two_beats_for_a_poll_and_one_change_in_a_hundred() {
        let requests = Scenario::Mixed.requests(Protocol::Http, &SHAPE, "r", 3);
        assert_eq!(count(&requests, "PUT"), 665);
        assert_eq!(count(&requests, "GET"), 325);
        assert_eq!(count(&requests, "POST"), 5);
        assert_eq!(count(&requests, "DELETE"), 5);
    }

    #[test]
    fn a_connection_publishes_one_instance_in_each_service() {
        let requests = Scenario::Register.requests(Protocol::Grpc, &SHAPE, "r", 258);
        assert_eq!(requests.len(), 3);
        for request in &requests {
            assert!(grpc::find(request, b"127.0.1.2").is_some());
        }
    }

    #[test]
    fn each_heartbeat_is_for_an_instance_that_was_registered() {
        let text = |request: &Bytes| String::from_utf8_lossy(request).into_owned();
        let registered: Vec<_> = Scenario::Renew.registrations(&SHAPE, "r").iter().map(text).collect();
        for heartbeat in Scenario::Renew
            .requests(Protocol::Http, &SHAPE, "r", 0)
            .iter()
            .map(text)
            .take(20)
        {
            let path = heartbeat.split(['/', '?']).collect::<Vec<_>>();
            let (app, id) = (
                format!(" /eureka/apps/{} ", path[3]),
                format!("\"instanceId\":\"{}\"", path[4]),
            );
            assert!(
                registered.iter().any(|one| one.contains(&app) && one.contains(&id)),
                "{heartbeat}"
            );
        }
    }

    #[test]
    fn calls_that_a_protocol_does_not_have_are_refused() {
        assert!(Scenario::Beat.check(Protocol::Grpc).is_err());
        assert!(Scenario::Health.check(Protocol::Http).is_err());
        assert!(Scenario::Register.check(Protocol::Grpc).is_ok());
    }
}
