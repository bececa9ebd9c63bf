//! Checks the values of settings, alone and in combination.

use super::issuers::{self, is_url};
use super::log_filter;
use super::member_list::GRPC_PORT_OFFSET;
use super::tree::{RaftSync, Settings};
use muster_model::{InstanceEvent, MemberId, Networks, PEER_PORT_OFFSET};
use muster_naming::NamePattern;
use muster_operations::chat::Chat;
use muster_operations::events::Kinds;
use muster_telemetry::CollectorUrl;
use std::fmt;
use std::net::SocketAddr;

/// A wrong setting, which prevents the start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    pub key: String,
    /// `None` if the value may be a secret or contain a login.
    pub value: Option<String>,
    pub source: String,
    pub why: String,
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Problem {
            key,
            value,
            source,
            why,
        } = self;
        match value {
            Some(value) => write!(f, "{key} = {value} ({source}): {why}"),
            None => write!(f, "{key} ({source}): {why}"),
        }
    }
}

/// The keys with wrong values that were found, and why they are wrong.
#[derive(Default)]
struct Problems(Vec<(&'static str, String)>);

impl Problems {
    fn refuse_if(&mut self, is_wrong: bool, key: &'static str, why: &str) {
        if is_wrong {
            self.0.push((key, why.to_owned()));
        }
    }
}

impl Settings {
    /// Returns the keys with wrong values, and why they are wrong.
    pub fn check(&self) -> Vec<(&'static str, String)> {
        let mut wrong = Problems::default();
        for (key, is_zero) in [
            ("id", self.id == 0),
            ("http.connections_max", self.http.connections_max == 0),
            ("grpc.connections_max", self.grpc.connections_max == 0),
            ("raft.heartbeat_ms", self.raft.heartbeat_ms == 0),
            ("raft.snapshot_every_entries", self.raft.snapshot_every_entries == 0),
            ("raft.proposals_waiting_max", self.raft.proposals_waiting_max == 0),
            (
                "persistent.checkpoint_every_ms",
                self.persistent.checkpoint_every_ms == 0,
            ),
            ("ephemeral.digest_every_ms", self.ephemeral.digest_every_ms == 0),
            ("ephemeral.seen_every_ms", self.ephemeral.seen_every_ms == 0),
            ("ephemeral.instances_max", self.ephemeral.instances_max == 0),
            ("membership.ping_every_ms", self.membership.ping_every_ms == 0),
            ("naming.probes_max", self.naming.probes_max == 0),
        ] {
            wrong.refuse_if(is_zero, key, "must be greater than 0");
        }
        wrong.refuse_if(
            !(100..=60_000).contains(&self.naming.probe_timeout_ms),
            "naming.probe_timeout_ms",
            "must be from 100 to 60000",
        );
        self.check_addresses(&mut wrong);
        self.check_clients(&mut wrong);
        self.check_cluster(&mut wrong);
        self.check_features(&mut wrong);
        let Problems(mut wrong) = wrong;
        wrong.extend(issuers::check(&self.access.issuers, self.access.issuer.as_deref()));
        wrong.extend(self.backup.check(&self.data_dir));
        wrong.extend(self.dns.check());
        wrong.extend(self.drains.check());
        wrong.extend(self.console.check());
        wrong.extend(self.ldap.check());
        wrong.extend(self.pods.check());
        wrong.extend(self.tls.check());
        wrong.extend(self.check_peer());
        wrong
    }

    fn check_addresses(&self, wrong: &mut Problems) {
        wrong.refuse_if(
            !self.members.is_empty() && self.members.find(MemberId(self.id)).is_none(),
            "id",
            "must be the id of one of the `members`",
        );
        if let Some(other) = self.member_at_own_address() {
            let why = format!("is the id of another node: `members` has the address of `listen` under the id {other}");
            wrong.refuse_if(true, "id", &why);
        }
        wrong.refuse_if(
            // A node that knows no other one would start a cluster of its own.
            self.join && self.members.members().len() < 2,
            "join",
            "needs `members`: this node and members of the running cluster",
        );
        wrong.refuse_if(self.cluster_name.is_empty(), "cluster_name", "must not be empty");
        wrong.refuse_if(
            self.peer_listen.is_none() && self.listen.port() > u16::MAX - PEER_PORT_OFFSET,
            "listen",
            "is so high that there is no port + 1001 for the other members: set `peer_listen`",
        );
        wrong.refuse_if(
            self.grpc.listen.is_none() && self.listen.port() > u16::MAX - GRPC_PORT_OFFSET,
            "listen",
            "is so high that there is no port + 1000 for gRPC clients: set `grpc.listen`",
        );
        let (peers, grpc) = (self.peer_listen(), self.grpc_listen());
        wrong.refuse_if(collide(peers, self.listen), "peer_listen", "must differ from `listen`");
        wrong.refuse_if(collide(grpc, self.listen), "grpc.listen", "must differ from `listen`");
        let others = [self.listen, grpc, peers];
        wrong.refuse_if(
            self.eureka
                .listen
                .is_some_and(|own| others.iter().any(|other| collide(own, *other))),
            "eureka.listen",
            "must differ from the other addresses; Eureka clients can also use `listen`",
        );
        wrong.refuse_if(
            self.dns
                .listen
                .is_some_and(|own| others.iter().any(|other| collide(own, *other))),
            "dns.listen",
            "must differ from the other addresses",
        );
        if let Some(own) = self.collector.grpc_listen {
            let is_taken = others
                .iter()
                .chain(&self.eureka.listen)
                .chain(&self.dns.listen)
                .any(|other| collide(own, *other));
            wrong.refuse_if(
                is_taken,
                "collector.grpc_listen",
                "must differ from the other addresses",
            );
            wrong.refuse_if(
                !self.collector.enabled,
                "collector.grpc_listen",
                "needs `collector.enabled`",
            );
        }
        let is_server = |text: &String| is_url(text) && !text.contains('?');
        wrong.refuse_if(
            !self.eureka.peers.iter().all(is_server),
            "eureka.peers",
            "must be addresses such as http://eureka-1:8761/eureka/, without a login; see `eureka.peers_login_file`",
        );
        let (given, other) = match self.grpc.listen {
            Some(_) => ("grpc.listen", "must differ from the address for other members"),
            None => ("peer_listen", "must differ from the address for gRPC clients"),
        };
        // Both ports are 65535 if there is no room for them. That is reported above.
        wrong.refuse_if(collide(grpc, peers) && grpc.port() != u16::MAX, given, other);
    }

    /// Returns the other member whose addresses this node listens on, as after copying the settings without changing `id`.
    fn member_at_own_address(&self) -> Option<MemberId> {
        // A host name in the own entry may lead here too.
        let own = self.members.find(MemberId(self.id))?;
        own.client_address.parse::<SocketAddr>().ok()?;
        let mut others = self.members.members().iter().filter(|member| member.id != own.id);
        let here = others.find(|member| {
            member.client_address.parse() == Ok(self.listen) && member.peer_address.parse() == Ok(self.peer_listen())
        });
        here.map(|member| member.id)
    }

    fn check_clients(&self, wrong: &mut Problems) {
        wrong.refuse_if(
            !(1..=100).contains(&self.sources.share_percent),
            "sources.share_percent",
            "must be from 1 to 100",
        );
        for (key, networks) in [
            ("sources.exempt", &self.sources.exempt),
            ("sources.proxies", &self.sources.proxies),
            ("udp.allowed", &self.udp.allowed),
            ("dns.allowed", &self.dns.allowed),
            ("naming.probe_networks", &self.naming.probe_networks),
            ("collector.open_networks", &self.collector.open_networks),
        ] {
            if let Err(error) = Networks::parse(networks) {
                wrong.refuse_if(true, key, &error.to_string());
            }
        }
        if let Err(error) = self.egress.allowlist() {
            wrong.refuse_if(true, "egress.allowed", &error.to_string());
        }
        wrong.refuse_if(
            self.http.request_bytes_max < 4 * self.http.body_bytes_max,
            "http.request_bytes_max",
            "must be at least four times `http.body_bytes_max`",
        );
        let is_origin = |text: &String| {
            text.split_once("://")
                .is_some_and(|(_, host)| !host.is_empty() && !host.contains(['/', '@']))
        };
        wrong.refuse_if(
            !self.http.allowed_origins.iter().all(is_origin),
            "http.allowed_origins",
            "must be origins such as https://portal.example",
        );

        let prefix = &self.http.prefix;
        let forbidden = |character: char| "?# ".contains(character) || character.is_control();
        let is_path = prefix.starts_with('/') && !prefix.ends_with('/') && !prefix.contains(forbidden);
        let shape = prefix.is_empty() || prefix == "/" || is_path;
        wrong.refuse_if(
            !shape,
            "http.prefix",
            "must be empty or /, or begin with / and not end with it. ?, #, spaces and control characters are not allowed",
        );
        wrong.refuse_if(
            self.http.body_bytes_max < 1024,
            "http.body_bytes_max",
            "must be at least 1024",
        );
        wrong.refuse_if(
            self.http.write_timeout_ms < self.raft.election_max_ms,
            "http.write_timeout_ms",
            "must not be below `raft.election_max_ms`, because writes would fail in every election",
        );

        wrong.refuse_if(
            self.grpc.message_bytes_max < 1024,
            "grpc.message_bytes_max",
            "must be at least 1024",
        );
        wrong.refuse_if(
            !(1_000..=600_000).contains(&self.grpc.move_timeout_ms),
            "grpc.move_timeout_ms",
            "must be between 1000 and 600000",
        );
        wrong.refuse_if(
            self.grpc.write_timeout_ms < self.raft.election_max_ms,
            "grpc.write_timeout_ms",
            "must not be below `raft.election_max_ms`, because writes would fail in every election",
        );

        wrong.refuse_if(
            self.access.token_seconds < 10,
            "access.token_seconds",
            "must be at least 10, because clients would log in all the time",
        );
        wrong.refuse_if(
            !self.access.issuer.iter().all(is_origin),
            "access.issuer",
            "must be a URL without a path, such as https://registry.example",
        );
    }

    fn check_cluster(&self, wrong: &mut Problems) {
        let raft = &self.raft;
        wrong.refuse_if(
            raft.election_min_ms < 3 * raft.heartbeat_ms,
            "raft.election_min_ms",
            "must be at least three times `raft.heartbeat_ms`",
        );
        wrong.refuse_if(
            raft.election_min_ms >= raft.election_max_ms,
            "raft.election_min_ms",
            "must be below `raft.election_max_ms`",
        );
        wrong.refuse_if(
            self.ephemeral.tombstone_kept_ms < 60_000,
            "ephemeral.tombstone_kept_ms",
            "must be at least 60000, because removed instances could come back after a network failure",
        );
        wrong.refuse_if(
            self.membership.dead_after_ms < 3 * self.membership.ping_every_ms,
            "membership.dead_after_ms",
            "must be at least three times `membership.ping_every_ms`",
        );
    }

    fn check_features(&self, wrong: &mut Problems) {
        let push = &self.push;
        wrong.refuse_if(
            push.merge_min_ms > push.merge_max_ms,
            "push.merge_min_ms",
            "must not be greater than `push.merge_max_ms`",
        );
        for (key, budget) in [
            ("push.client_bytes_per_second", push.client_bytes_per_second),
            ("push.node_bytes_per_second", push.node_bytes_per_second),
        ] {
            wrong.refuse_if(
                budget < muster_push::Config::BYTES_PER_SECOND_MIN,
                key,
                "must be at least 10000",
            );
        }
        wrong.refuse_if(
            push.subscription_kept_ms < 90_000,
            "push.subscription_kept_ms",
            "must be at least 90000, because idle clients poll once a minute",
        );
        wrong.refuse_if(
            push.retries_ms.len() > 10,
            "push.retries_ms",
            "must have at most ten values",
        );
        wrong.refuse_if(
            push.stream_retries_ms.len() > 10,
            "push.stream_retries_ms",
            "must have at most ten values",
        );
        wrong.refuse_if(
            !(1..=1_000_000).contains(&self.naming.metadata_chars_max),
            "naming.metadata_chars_max",
            "must be from 1 to 1000000",
        );
        wrong.refuse_if(
            // A longer content may not fit into a request, where one byte can take three or more.
            self.config_store.content_bytes_max > 2 << 20,
            "config_store.content_bytes_max",
            "must be at most 2097152",
        );
        wrong.refuse_if(
            self.collector.bytes_max < 1 << 20,
            "collector.bytes_max",
            "must be at least 1048576",
        );
        wrong.refuse_if(
            matches!(self.collector.disk_bytes_max, Some(1..1_048_576)),
            "collector.disk_bytes_max",
            "must be 0, or at least 1048576",
        );
        if let Err(error) = NamePattern::parse(&self.webhook.services) {
            wrong.refuse_if(true, "webhook.services", &error.to_string());
        }
        wrong.refuse_if(
            !self.webhook.console_url.as_deref().is_none_or(issuers::is_console_url),
            "webhook.console_url",
            "must be a URL such as https://registry.example/nacos/ui/",
        );
        if let Err(why) = Chat::parse(&self.webhook.format) {
            wrong.refuse_if(true, "webhook.format", why);
        }
        if let Err(why) = Kinds::parse(self.webhook.kinds.iter().map(String::as_str)) {
            wrong.refuse_if(true, "webhook.kinds", why);
        }
        let events = InstanceEvent::ALL.map(InstanceEvent::as_str);
        wrong.refuse_if(
            !self
                .webhook
                .events
                .iter()
                .all(|event| events.contains(&event.to_ascii_lowercase().as_str())),
            "webhook.events",
            &format!("must be some of {}", events.join(", ")),
        );
        if let Err(error) = log_filter::parse(&self.log.filter) {
            wrong.refuse_if(true, "log.filter", &error);
        }
        for (key, url) in [
            ("tracing.zipkin", &self.tracing.zipkin),
            ("tracing.otlp", &self.tracing.otlp),
        ] {
            if let Some(Err(error)) = url.as_ref().map(|url| url.parse::<CollectorUrl>()) {
                wrong.refuse_if(true, key, &error.to_string());
            }
        }
        wrong.refuse_if(
            self.tracing.service_name.is_empty(),
            "tracing.service_name",
            "must not be empty",
        );
    }

    /// Returns warnings about settings that are allowed, but may be mistakes.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::from_iter(self.loopback_warning());
        let count = self.members.members().len();
        if count > 0 && count.is_multiple_of(2) {
            warnings.push(format!("{count} members tolerate no more failures than {}", count - 1));
        }
        if self.raft.sync == RaftSync::Never {
            warnings.push("raft.sync is never: a power loss can undo successful writes".to_owned());
        }
        if self.force_open {
            warnings
                .push("force_open is set: lists may be incomplete until clients have sent their heartbeats".to_owned());
        }
        warnings.extend(issuers::warnings(&self.access.issuers));
        warnings.extend(self.timing_warnings());
        warnings.extend(self.ldap.warning());
        warnings.extend(self.tls.warnings());
        if self.peer.plaintext_too {
            warnings.push("peer.plaintext_too is set: connections at the port for members need no proof".to_owned());
        }
        warnings
    }
}

/// Whether two addresses cannot be bound at the same time. For port 0, the system chooses a free port.
fn collide(one: SocketAddr, other: SocketAddr) -> bool {
    let same_ip = one.ip() == other.ip() || one.ip().is_unspecified() || other.ip().is_unspecified();
    one.port() == other.port() && one.port() != 0 && same_ip
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(change: impl FnOnce(&mut Settings)) -> Vec<&'static str> {
        let mut settings = Settings::default();
        change(&mut settings);
        settings.check().into_iter().map(|(key, _)| key).collect()
    }

    #[test]
    fn the_defaults_are_valid() {
        assert_eq!(Settings::default().check(), vec![]);
        assert!(Settings::default().warnings().is_empty());
    }

    #[test]
    fn a_node_joins_only_if_it_knows_another_member() {
        let joining = |members: &str| {
            refused(|settings| {
                settings.join = true;
                settings.members = members.parse().unwrap();
            })
        };
        assert_eq!(joining("1@127.0.0.1:8848"), ["join"]);
        assert_eq!(joining("1@127.0.0.1:8848,2@127.0.0.1:8858"), [""; 0]);
    }

    #[test]
    fn each_rule_names_the_setting_that_it_refuses() {
        assert_eq!(refused(|s| s.id = 0), ["id"]);
        assert_eq!(refused(|s| s.http.prefix = "nacos/".to_owned()), ["http.prefix"]);
        assert_eq!(refused(|s| s.http.prefix = "/a\u{7f}".to_owned()), ["http.prefix"]);
        assert_eq!(refused(|s| s.http.prefix = String::new()), [""; 0]);
        assert_eq!(refused(|s| s.http.prefix = "/".to_owned()), [""; 0]);
        assert_eq!(refused(|s| s.sources.share_percent = 0), ["sources.share_percent"]);
        assert_eq!(
            refused(|s| s.sources.exempt = vec!["10/8".to_owned()]),
            ["sources.exempt"]
        );
        assert_eq!(refused(|s| s.udp.allowed = vec!["host".to_owned()]), ["udp.allowed"]);
        assert_eq!(refused(|s| s.dns.listen = Some(s.listen)), ["dns.listen"]);
        for domain in ["", ".", "a..b", "a b"] {
            assert_eq!(refused(|s| s.dns.domain = domain.to_owned()), ["dns.domain"]);
        }
        let page = |s: &mut Settings| s.http.allowed_origins = vec!["https://a/".to_owned()];
        assert_eq!(refused(page), ["http.allowed_origins"]);
        let issuer = |s: &mut Settings| s.access.issuer = Some("registry.example".to_owned());
        assert_eq!(refused(issuer), ["access.issuer"]);
        let login = |s: &mut Settings| s.access.issuer = Some("https://ann:secret@a".to_owned());
        assert_eq!(refused(login), ["access.issuer"]);
        let peer = |url: &str| refused(|s| s.eureka.peers = vec![url.to_owned()]);
        assert_eq!(peer("http://eureka-1:8761/eureka/"), [""; 0]);
        assert_eq!(peer("http://ann:secret@eureka-1:8761/eureka/"), ["eureka.peers"]);
        assert_eq!(peer("eureka-1:8761"), ["eureka.peers"]);
        assert_eq!(peer("https://eureka-1/eureka/"), [""; 0]);
        assert_eq!(refused(|s| s.raft.election_max_ms = 400), ["raft.election_min_ms"]);
        assert_eq!(
            refused(|s| s.membership.dead_after_ms = 1_000),
            ["membership.dead_after_ms"]
        );
        assert_eq!(
            refused(|s| s.push.subscription_kept_ms = 10_000),
            ["push.subscription_kept_ms"]
        );
        assert_eq!(refused(|s| s.collector.bytes_max = 1_000), ["collector.bytes_max"]);
        assert_eq!(
            refused(|s| s.collector.open_networks = vec!["10.0.0.0/99".to_owned()]),
            ["collector.open_networks"]
        );
        assert_eq!(refused(|s| s.listen.set_port(65_000)), ["listen", "listen"]);
        assert_eq!(refused(|s| s.webhook.services = "(".to_owned()), ["webhook.services"]);
        assert_eq!(
            refused(|s| s.webhook.events = vec!["died".to_owned()]),
            ["webhook.events"]
        );
        assert_eq!(refused(|s| s.webhook.events = vec!["Left".to_owned()]), [""; 0]);
        assert_eq!(
            refused(|s| s.webhook.kinds = vec!["user".to_owned()]),
            ["webhook.kinds"]
        );
        assert_eq!(refused(|s| s.log.filter = "a=b=c".to_owned()), ["log.filter"]);
        let collector = |s: &mut Settings| s.tracing.zipkin = Some("zipkin:9411".to_owned());
        assert_eq!(refused(collector), ["tracing.zipkin"]);
        let secured = |s: &mut Settings| s.tracing.otlp = Some("https://collector".to_owned());
        assert_eq!(refused(secured), [""; 0]);
    }

    #[test]
    fn listeners_on_the_same_port_are_refused() {
        let at = |text: &str| Some(text.parse().unwrap());
        assert_eq!(refused(|s| s.grpc.listen = at("127.0.0.1:8848")), ["grpc.listen"]);
        assert_eq!(refused(|s| s.grpc.listen = at("127.0.0.1:9849")), ["grpc.listen"]);
        assert_eq!(refused(|s| s.grpc.listen = at("0.0.0.0:9849")), ["grpc.listen"]);
        assert_eq!(refused(|s| s.grpc.listen = at("127.0.0.2:9849")), [""; 0]);
        assert_eq!(refused(|s| s.peer_listen = at("127.0.0.1:9848")), ["peer_listen"]);
        assert_eq!(refused(|s| s.peer_listen = at("127.0.0.1:8848")), ["peer_listen"]);
        assert_eq!(refused(|s| s.listen.set_port(0)), [""; 0]);
    }

    #[test]
    fn a_high_main_port_needs_an_explicit_grpc_port() {
        let listen_alone = |s: &mut Settings| {
            s.listen.set_port(64_536);
            s.peer_listen = "127.0.0.1:9849".parse().ok();
        };
        assert_eq!(refused(listen_alone), ["listen"]);
        let given = |s: &mut Settings| {
            listen_alone(s);
            s.grpc.listen = "127.0.0.1:9848".parse().ok();
        };
        assert_eq!(refused(given), [""; 0]);
    }

    #[test]
    fn an_even_number_of_members_causes_a_warning() {
        let settings = Settings {
            members: "1@localhost:1,2@localhost:2".parse().unwrap(),
            ..Settings::default()
        };
        assert_eq!(settings.warnings().len(), 1);
    }

    #[test]
    fn a_node_at_the_address_of_another_member_has_a_copied_id() {
        for (id, listen, expected) in [
            (2, "127.0.0.3:8848", &["id"][..]),
            (3, "127.0.0.3:8848", &[]),
            (2, "0.0.0.0:8848", &[]),
        ] {
            let keys = refused(|settings| {
                (settings.id, settings.listen) = (id, listen.parse().unwrap());
                settings.members = "1@127.0.0.1:8848,2@127.0.0.2:8848,3@127.0.0.3:8848".parse().unwrap();
            });
            assert_eq!(keys, expected, "{id} at {listen}");
        }
    }
}
