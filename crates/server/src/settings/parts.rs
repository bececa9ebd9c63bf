//! Creates the configuration of each crate from the settings.

use super::issuers::IssuerSettings;
use super::member_list::GRPC_PORT_OFFSET;
use super::tree::{AccessMode, RaftSync, Settings};
use anyhow::Context;
use muster_auth::{Mode, TokenSecret, UnsafeTokenSecret};
use muster_model::{Member, MemberId, Networks, PEER_PORT_OFFSET};
use muster_naming::{NamePattern, ProbeTargets};
use muster_net::tls::Tls;
use muster_operations::chat::Chat;
use muster_operations::events::Kinds;
use muster_operations::webhook::Webhook;
use muster_runtime::SourceShare;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::Path;
use std::time::Duration;

fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

/// Reads the login `USER:PASSWORD` from the file that the setting `key` names.
fn read_login(key: &str, path: Option<&Path>) -> anyhow::Result<Option<String>> {
    let Some(path) = path else { return Ok(None) };
    let login = muster_text::read_secret(path).map_err(|error| anyhow::anyhow!("{key} = {error}"))?;
    let name = path.display();
    anyhow::ensure!(login.contains(':'), "{key} = {name}: contains no USER:PASSWORD");
    Ok(Some(login))
}

/// Reads the key that signs requests of the webhook. Every character of UTF-8 belongs to it, except spaces around it: receivers
/// that read the same file have such a key.
fn read_webhook_key(path: &Path) -> anyhow::Result<String> {
    let key = match String::from_utf8(muster_text::read_bytes(path, muster_text::SMALL_BYTES_MAX)?) {
        Ok(text) => text,
        Err(_) => muster_text::read_secret(path)?,
    };
    anyhow::ensure!(!key.trim().is_empty(), "{}: is empty", path.display());
    Ok(key.trim().to_owned())
}

/// The loopback address of the same IP version.
fn loopback_like(ip: IpAddr) -> IpAddr {
    match ip {
        IpAddr::V4(_) => Ipv4Addr::LOCALHOST.into(),
        IpAddr::V6(_) => Ipv6Addr::LOCALHOST.into(),
    }
}

impl Settings {
    pub fn member_id(&self) -> MemberId {
        MemberId(self.id)
    }

    pub fn standalone(&self) -> bool {
        self.members.is_empty()
    }

    /// The address for the other members. Only this machine can reach it if the members prove nothing.
    pub fn peer_listen(&self) -> SocketAddr {
        self.peer_listen.unwrap_or_else(|| {
            let mut address = self.above_listen(PEER_PORT_OFFSET);
            if !address.ip().is_loopback() && !self.may_open_peer_port() {
                address.set_ip(loopback_like(address.ip()));
            }
            address
        })
    }

    /// The address for gRPC clients.
    pub fn grpc_listen(&self) -> SocketAddr {
        self.grpc.listen.unwrap_or_else(|| self.above_listen(GRPC_PORT_OFFSET))
    }

    /// Whether gRPC is accepted on the main port. By default only if that lets nobody in who could not connect otherwise.
    pub fn grpc_on_main_port(&self) -> bool {
        let ip = self.grpc_listen().ip();
        let is_as_reachable = ip == self.listen.ip() || (ip.is_unspecified() && ip.is_ipv4() == self.listen.is_ipv4());
        self.grpc
            .on_main_port
            .unwrap_or(is_as_reachable && !self.tls.demands_less_of_grpc())
    }

    fn above_listen(&self, offset: u16) -> SocketAddr {
        let port = match self.listen.port() {
            0 => 0,
            // `check` has refused ports that would overflow.
            main => main.saturating_add(offset),
        };
        SocketAddr::new(self.listen.ip(), port)
    }

    /// Replaces port 0 of `listen` by the port that the system has chosen, so that clients and members are told the right one.
    pub fn listening_at(&self, bound: SocketAddr) -> Self {
        let mut settings = self.clone();
        // Their ports would follow that of `listen`.
        settings.grpc.listen = Some(self.grpc_listen());
        settings.peer_listen = Some(self.peer_listen());
        settings.listen.set_port(bound.port());
        settings
    }

    /// This node as a member. A node that is alone has the addresses of its listeners, and loopback if those listen on
    /// all addresses.
    pub fn local_member(&self) -> Member {
        if let Some(member) = self.members.find(self.member_id()) {
            return member.clone();
        }
        let reachable = |address: SocketAddr| match address.ip() {
            ip if ip.is_unspecified() => SocketAddr::new(loopback_like(ip), address.port()),
            _ => address,
        };
        Member {
            id: self.member_id(),
            client_address: reachable(self.listen).to_string(),
            peer_address: reachable(self.peer_listen()).to_string(),
        }
    }

    /// The configured members, including this one.
    pub fn configured_members(&self) -> Vec<Member> {
        if self.standalone() {
            vec![self.local_member()]
        } else {
            self.members.members().to_vec()
        }
    }

    /// The FNV-1a hash of the name of the cluster. Calls between members contain it.
    pub fn cluster_hash(&self) -> u64 {
        self.cluster_name
            .bytes()
            .fold(0xcbf2_9ce4_8422_2325, |hash: u64, byte| {
                (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
            })
    }

    /// Whether clients of other machines can connect.
    pub fn is_reachable(&self) -> bool {
        let listeners = [self.listen, self.grpc_listen()];
        listeners
            .iter()
            .chain(&self.eureka.listen)
            .chain(&self.dns.listen)
            .chain(&self.collector.grpc_listen)
            .any(|address| !address.ip().to_canonical().is_loopback())
            || !self.sources.proxies.is_empty()
    }

    pub fn access_mode(&self) -> Mode {
        match self.access.mode {
            Some(AccessMode::Open) => Mode::Open,
            Some(AccessMode::Observe) => Mode::Observe,
            Some(AccessMode::Enforced) => Mode::Enforced,
            None if self.is_reachable() => Mode::Enforced,
            None => Mode::Open,
        }
    }

    /// # Errors
    /// The file with keys for tokens or with the secret of a client cannot be read, or a key is unsafe.
    pub fn auth(&self) -> anyhow::Result<muster_auth::Config> {
        let given = &self.access;
        let token_secrets = self.token_secrets()?;
        Ok(muster_auth::Config {
            mode: self.access_mode(),
            token_ttl: Duration::from_secs(given.token_seconds),
            token_secrets,
            unsafe_token_secret: self.unsafe_token_secret()?,
            issuer: given.issuer.clone(),
            password_grant: given.password_grant,
            jwt_type: match given.plain_jwt_type {
                true => muster_auth::JwtType::Plain,
                false => muster_auth::JwtType::AccessToken,
            },
            issuers: given
                .issuers
                .iter()
                .map(IssuerSettings::config)
                .collect::<Result<_, _>>()?,
            ldap: self.ldap.config()?,
            dns_role: self.dns.listen.is_some().then(|| self.dns.role.clone()),
            gateways: self.source_share().exempt,
            audit_file: given.audit_file.clone(),
            bootstrap_file: Some(self.data_dir.join("bootstrap-token")),
        })
    }

    pub fn console_label(&self) -> muster_console::ClusterLabel {
        // The default name tells no cluster from another.
        let cluster_name = Some(&self.cluster_name).filter(|name| **name != Self::default().cluster_name);
        muster_console::ClusterLabel {
            name: self.console.name.as_ref().or(cluster_name).cloned(),
            colour: self.console.colour.clone(),
        }
    }

    /// The Eureka servers that this cluster replaces.
    ///
    /// # Errors
    /// A file of the settings cannot be read, or contains no login.
    pub fn eureka_servers(&self) -> anyhow::Result<Vec<muster_eureka::Server>> {
        let given = &self.eureka;
        let login = self.eureka_login()?;
        let copies_max = self.source_share().of(self.ephemeral.instances_max);
        let server = |url: &String| {
            let server = muster_eureka::Server::new(url, login.as_deref(), given.peers_authority.as_deref())?;
            Ok(server.with_copies_max(copies_max))
        };
        given.peers.iter().map(server).collect()
    }

    pub(crate) fn token_secrets(&self) -> anyhow::Result<Vec<TokenSecret>> {
        let Some(path) = &self.access.token_secret_file else {
            return Ok(Vec::new());
        };
        let lines = muster_text::read_lines(path).context("access.token_secret_file")?;
        TokenSecret::parse_lines(&lines).with_context(|| format!("access.token_secret_file = {}", path.display()))
    }

    pub(crate) fn unsafe_token_secret(&self) -> anyhow::Result<Option<UnsafeTokenSecret>> {
        let Some(path) = &self.access.unsafe_token_secret_file else {
            return Ok(None);
        };
        let text = muster_text::read_lines(path).context("access.unsafe_token_secret_file")?;
        let secret = UnsafeTokenSecret::parse(&text).map(Some);
        secret.with_context(|| format!("access.unsafe_token_secret_file = {}", path.display()))
    }

    pub(crate) fn eureka_login(&self) -> anyhow::Result<Option<String>> {
        read_login("eureka.peers_login_file", self.eureka.peers_login_file.as_deref())
    }

    pub(crate) fn webhook_key(&self) -> anyhow::Result<Option<String>> {
        let key = self.webhook.key_file.as_deref().map(read_webhook_key);
        key.transpose().context("webhook.key_file")
    }

    /// Returns the webhook that gets the changes of instances, or `None` if `webhook.url_file` is not set.
    ///
    /// # Errors
    /// A file of the settings cannot be read, or contains no address or key. No error contains the address.
    pub fn webhook(&self) -> anyhow::Result<Option<Webhook>> {
        let given = &self.webhook;
        let Some(path) = &given.url_file else {
            return Ok(None);
        };
        let named = || format!("webhook.url_file = {}", path.display());
        let url = muster_text::read_secret(path).context("webhook.url_file")?;
        let key = self.webhook_key()?;
        if let (Some(key), Some(path)) = (&key, &given.key_file)
            && key.contains(['\u{feff}', '\0'])
        {
            tracing::warn!(
                path = %path.display(),
                "a byte order mark or zero bytes are part of the key of the webhook; if the receiver refuses signatures, save the file as plain UTF-8"
            );
        }
        // `check` has refused wrong patterns.
        let services = NamePattern::parse(&given.services).context("webhook.services")?;
        let (key, events) = (
            key.as_deref().map(str::as_bytes),
            given.events.iter().map(|event| event.to_ascii_lowercase()).collect(),
        );
        let webhook = Webhook::new(url.trim(), key, services, events, given.authority.as_deref());
        let mut webhook = webhook.with_context(named)?;
        let kinds = Kinds::parse(given.kinds.iter().map(String::as_str));
        webhook.kinds = kinds.map_err(anyhow::Error::msg).context("webhook.kinds")?;
        webhook.chat = Chat::parse(&given.format)
            .map_err(anyhow::Error::msg)
            .context("webhook.format")?;
        webhook.console_url = Some(self.console_url());
        Ok(Some(webhook))
    }

    fn console_url(&self) -> String {
        let of_issuer = || self.access.issuers.iter().find_map(|issuer| issuer.console_url.clone());
        self.webhook.console_url.clone().or_else(of_issuer).unwrap_or_else(|| {
            let (scheme, address) = (self.tls.http_scheme(), self.local_member().client_address);
            format!("{scheme}://{address}{}/ui/", self.http.prefix.trim_end_matches('/'))
        })
    }

    fn source_share(&self) -> SourceShare {
        SourceShare {
            percent: self.sources.share_percent,
            requests_per_second_max: self.sources.requests_per_second_max,
            // `check` has refused texts that are not networks.
            exempt: Networks::parse(&[&self.sources.exempt[..], &self.sources.proxies].concat()).unwrap_or_default(),
            proxies: Networks::parse(&self.sources.proxies).unwrap_or_default(),
        }
    }

    pub(crate) fn collector(&self) -> Option<muster_collector::Config> {
        let journal = muster_collector::JournalConfig {
            disk: std::sync::Arc::new(muster_storage::RealDisk),
            folder: self.data_dir.join("traces"),
            bytes_max: self.collector.disk_bytes_max.unwrap_or(self.collector.bytes_max as u64),
            // Spans give way long before the registry refuses writes.
            reserve_bytes: self.raft.disk_reserve_bytes.saturating_mul(2),
        };
        self.collector.enabled.then(|| muster_collector::Config {
            bytes_max: self.collector.bytes_max,
            source_share: self.source_share(),
            tag_keys: self.collector.tag_keys.clone(),
            journal: Some(journal).filter(|journal| journal.bytes_max > 0),
        })
    }

    /// `connections_max` can be less than the setting: see [`crate::limits`].
    pub fn http(
        &self,
        connections_max: usize,
        tls: Option<Tls>,
        set_log_level: muster_http::SetLogLevel,
    ) -> muster_http::Config {
        muster_http::Config {
            access: self.access_mode(),
            is_only_local: self.access.mode.is_none() && !self.is_reachable(),
            listen: self.listen,
            also_listen: self.eureka.listen,
            prefix: self.http.prefix.clone(),
            body_bytes_max: self.http.body_bytes_max,
            request_bytes_max: self.http.request_bytes_max,
            connections_max,
            source_share: self.source_share(),
            page_rows_max: muster_http::PAGE_ROWS_MAX,
            allowed_origins: self.http.allowed_origins.clone(),
            // `check` has refused texts that are not networks.
            span_networks: Networks::parse(&self.collector.open_networks).unwrap_or_default(),
            write_timeout: ms(self.http.write_timeout_ms),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            standalone: self.standalone(),
            set_log_level,
            tls,
        }
    }

    /// As [`Settings::http`].
    pub fn grpc(&self, connections_max: usize, tls: Option<Tls>) -> muster_grpc::Config {
        muster_grpc::Config {
            listen: self.grpc_listen(),
            connections_max,
            source_share: self.source_share(),
            message_bytes_max: self.grpc.message_bytes_max,
            write_timeout: ms(self.grpc.write_timeout_ms),
            move_timeout: ms(self.grpc.move_timeout_ms),
            tls,
        }
    }

    /// `None` if DNS is off.
    pub fn dns(&self) -> Option<muster_dns::Config> {
        self.dns.config(self.source_share())
    }

    pub fn udp(&self) -> muster_udp::Config {
        muster_udp::Config {
            listen: self.udp.listen.unwrap_or(self.listen),
            allowed: self.udp.allowed.clone(),
        }
    }

    pub fn consensus(&self) -> muster_consensus::Config {
        muster_consensus::Config {
            data_dir: self.data_dir.join("raft"),
            local: self.local_member(),
            founders: self.configured_members(),
            joins: self.join,
            sync: match self.raft.sync {
                RaftSync::Always => muster_consensus::Sync::Always,
                RaftSync::Never => muster_consensus::Sync::Never,
            },
            heartbeat: ms(self.raft.heartbeat_ms),
            election_min: ms(self.raft.election_min_ms),
            election_max: ms(self.raft.election_max_ms),
            snapshot_every_entries: self.raft.snapshot_every_entries,
            log_bytes_max: self.raft.log_bytes_max,
            disk_reserve_bytes: self.raft.disk_reserve_bytes,
            proposals_waiting_max: self.raft.proposals_waiting_max,
        }
    }

    pub fn persistent(&self) -> muster_persistent::Config {
        muster_persistent::Config {
            // The crate creates the folder `state` there, and its lock.
            data_dir: self.data_dir.clone(),
            checkpoint_every: ms(self.persistent.checkpoint_every_ms),
            sled_cache_bytes: self.persistent.sled_cache_bytes,
        }
    }

    pub fn ephemeral(&self) -> muster_ephemeral::Config {
        muster_ephemeral::Config {
            copy_delay: ms(self.ephemeral.copy_delay_ms),
            digest_every: ms(self.ephemeral.digest_every_ms),
            seen_every: ms(self.ephemeral.seen_every_ms),
            tombstone_kept: ms(self.ephemeral.tombstone_kept_ms),
            instances_max: self.ephemeral.instances_max,
            snapshot_dir: self.ephemeral.warm_copy.then(|| self.data_dir.join("warm")),
            force_open: self.force_open,
            ..Default::default()
        }
    }

    pub fn membership(&self) -> muster_membership::Config {
        muster_membership::Config {
            ping_every: ms(self.membership.ping_every_ms),
            dead_after: ms(self.membership.dead_after_ms),
            skew_warn_ms: self.membership.skew_warn_ms,
        }
    }

    pub fn push(&self) -> muster_push::Config {
        muster_push::Config {
            merge_min: ms(self.push.merge_min_ms),
            merge_max: ms(self.push.merge_max_ms),
            client_bytes_per_second: self.push.client_bytes_per_second,
            node_bytes_per_second: self.push.node_bytes_per_second,
            retries: self.push.retries_ms.iter().copied().map(ms).collect(),
            stream_retries: self.push.stream_retries_ms.iter().copied().map(ms).collect(),
            answer_wait: muster_push::Config::default().answer_wait,
            subscription_kept: ms(self.push.subscription_kept_ms),
            subscriptions_max: self.push.subscriptions_max,
            address_subscriptions_max: self.push.udp_subscriptions_max,
            source_share: self.source_share(),
        }
    }

    /// What is traced, and where the traces go.
    ///
    /// # Errors
    /// `tracing.login_file` cannot be read, or contains no login.
    pub fn tracing(&self) -> anyhow::Result<muster_telemetry::Config> {
        let given = &self.tracing;
        let login = read_login("tracing.login_file", given.login_file.as_deref())?;
        // `check` has refused wrong addresses.
        let collector = |url: &Option<String>| url.as_ref()?.parse().ok();
        Ok(muster_telemetry::Config {
            service_name: given.service_name.clone(),
            address: self.local_member().client_address.parse().ok(),
            traces_per_second: given.traces_per_second,
            zipkin: collector(&given.zipkin),
            otlp: collector(&given.otlp),
            authorization: login.as_deref().map(muster_outbound::basic_authorization),
        })
    }

    pub fn configs(&self) -> muster_config::Limits {
        muster_config::Limits {
            content_bytes_max: self.config_store.content_bytes_max,
            entries_max: self.config_store.entries_max,
            bytes_max: self.config_store.bytes_max,
            namespace_entries_max: self.config_store.namespace_entries_max,
            namespace_bytes_max: self.config_store.namespace_bytes_max,
            history_bytes_max: self.config_store.history_bytes_max,
            listened_max: self.config_store.listened_max,
            relaxed_names: self.naming.relaxed_names,
        }
    }

    pub fn naming(&self) -> muster_naming::Config {
        muster_naming::Config {
            services_max: self.naming.services_max,
            namespaces_max: self.naming.namespaces_max,
            persistent_instances_max: self.naming.persistent_instances_max,
            probes_max: self.naming.probes_max,
            probe_timeout: ms(self.naming.probe_timeout_ms),
            metadata_chars_max: self.naming.metadata_chars_max,
            relaxed_names: self.naming.relaxed_names,
            update_replaces_metadata: self.nacos_api.put_replaces_metadata,
            probe_targets: ProbeTargets {
                networks: Networks::parse(&self.naming.probe_networks).unwrap_or_default(),
                loopback: self.listen.ip().is_loopback(),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_login_for_collectors_is_read_from_a_file() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let mut settings = Settings::default();
        settings.tracing.login_file = Some(file.path().to_owned());
        let authorization = |login: &str| {
            std::fs::write(file.path(), login).unwrap();
            settings.tracing().map(|config| config.authorization.unwrap())
        };
        assert_eq!(authorization("ann:secret\n").unwrap(), "Basic YW5uOnNlY3JldA==");
        let error = format!("{:#}", authorization("password").unwrap_err());
        assert!(error.starts_with("tracing.login_file = "), "{error}");
        assert!(!error.contains("password"), "{error}");
    }

    #[test]
    fn a_standalone_node_is_a_group_of_one() {
        let settings = Settings {
            listen: "0.0.0.0:9000".parse().unwrap(),
            ..Settings::default()
        };
        let founders = settings.consensus().founders;
        assert_eq!(founders.len(), 1);
        assert_eq!(founders[0].client_address, "127.0.0.1:9000");
        assert_eq!(founders[0].peer_address, "127.0.0.1:10001");
    }

    #[test]
    fn grpc_clients_are_answered_1000_above_the_main_port() {
        let mut settings = Settings {
            listen: "0.0.0.0:8858".parse().unwrap(),
            ..Settings::default()
        };
        assert_eq!(settings.grpc_listen().to_string(), "0.0.0.0:9858");
        settings.listen.set_port(0);
        assert_eq!(settings.grpc_listen().port(), 0, "the system chooses both ports");
        settings.grpc.listen = Some("10.0.0.1:7000".parse().unwrap());
        assert_eq!(settings.grpc_listen().to_string(), "10.0.0.1:7000");
    }

    #[test]
    fn a_node_with_port_0_announces_the_port_that_the_system_chose() {
        let settings = Settings {
            listen: "127.0.0.1:0".parse().unwrap(),
            ..Settings::default()
        };
        let bound = settings.listening_at("127.0.0.1:40123".parse().unwrap());
        assert_eq!(bound.local_member().client_address, "127.0.0.1:40123");
        assert_eq!((bound.grpc_listen().port(), bound.peer_listen().port()), (0, 0));
    }

    #[test]
    fn a_member_has_the_address_in_the_list_of_members() {
        let settings = Settings {
            id: 4,
            members: "1@a:8848,4@b:8848/7000".parse().unwrap(),
            ..Settings::default()
        };
        assert_eq!(settings.consensus().founders.len(), 2);
        assert_eq!(settings.local_member().peer_address, "b:7000");
    }

    #[test]
    fn permissions_are_enforced_except_on_loopback_or_if_a_setting_disables_them() {
        let mode = |listen: &str, grpc: Option<&str>, mode| {
            let mut settings = Settings {
                listen: listen.parse().unwrap(),
                ..Settings::default()
            };
            settings.grpc.listen = grpc.map(|grpc| grpc.parse().unwrap());
            settings.access.mode = mode;
            settings.access_mode()
        };
        assert_eq!(mode("127.0.0.1:8848", None, None), Mode::Open);
        assert_eq!(mode("[::1]:8848", None, None), Mode::Open);
        assert_eq!(mode("0.0.0.0:8848", None, None), Mode::Enforced);
        assert_eq!(mode("10.0.0.1:8848", None, None), Mode::Enforced);
        assert_eq!(mode("127.0.0.1:8848", Some("0.0.0.0:9848"), None), Mode::Enforced);
        assert_eq!(mode("0.0.0.0:8848", None, Some(AccessMode::Open)), Mode::Open);
        assert_eq!(mode("127.0.0.1:8848", None, Some(AccessMode::Enforced)), Mode::Enforced);
        let mut with_eureka = Settings {
            listen: "127.0.0.1:8848".parse().unwrap(),
            ..Settings::default()
        };
        with_eureka.eureka.listen = Some("0.0.0.0:8761".parse().unwrap());
        assert_eq!(with_eureka.access_mode(), Mode::Enforced);
        let mut with_dns = Settings::default();
        with_dns.dns.listen = Some("10.0.0.1:8600".parse().unwrap());
        assert_eq!(with_dns.access_mode(), Mode::Enforced);
    }

    #[test]
    fn by_default_the_main_port_takes_no_grpc_clients_that_one_of_the_ports_would_keep_out() {
        use crate::settings::TlsMode::{Mutual, Off, Tls};
        let shares = |change: &dyn Fn(&mut Settings)| {
            let mut settings = Settings::default();
            settings.listen.set_ip([10, 0, 0, 1].into());
            change(&mut settings);
            settings.grpc_on_main_port()
        };
        assert!(shares(&|_| {}) && !shares(&|s| s.grpc.on_main_port = Some(false)));
        assert!(shares(&|s| s.grpc.listen = "0.0.0.0:7000".parse().ok()));
        assert!(!shares(&|s| s.grpc.listen = "127.0.0.1:9848".parse().ok()));
        for (http, grpc, expected) in [
            (Off, Tls, true),
            (Tls, Mutual, true),
            (Tls, Off, false),
            (Mutual, Tls, false),
        ] {
            assert_eq!(
                shares(&|s| (s.tls.http, s.tls.grpc) = (Some(http), Some(grpc))),
                expected
            );
        }
        assert!(!shares(
            &|s| (s.tls.certificate, s.tls.grpc_plaintext_too) = (Some("tls.crt".into()), true)
        ));
    }

    #[test]
    fn clusters_of_other_names_have_other_hashes() {
        let other = Settings {
            cluster_name: "other".to_owned(),
            ..Settings::default()
        };
        assert_ne!(other.cluster_hash(), Settings::default().cluster_hash());
    }

    #[test]
    fn a_named_proxy_turns_access_control_on() {
        let mut settings = Settings::default();
        assert_eq!(settings.access_mode(), Mode::Open);
        settings.sources.proxies = vec!["127.0.0.1".to_owned()];
        assert_eq!(settings.access_mode(), Mode::Enforced);
    }
}
