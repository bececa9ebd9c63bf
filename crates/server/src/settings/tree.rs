//! Declares all settings, in sections.

use super::backup::BackupSettings;
use super::console::ConsoleSettings;
use super::dns::DnsSettings;
use super::drains::DrainsSettings;
use super::egress::EgressSettings;
use super::issuers::IssuerSettings;
use super::ldap::LdapSettings;
use super::member_list::MemberList;
use super::peer::PeerSettings;
use super::pods::PodsSettings;
use super::section::section;
use super::sites::SitesSettings;
use super::tls::TlsSettings;
use serde::{Deserialize, Serialize};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

/// The main HTTP port, the same as Nacos's.
const MAIN_PORT: u16 = 8848;

fn ms(duration: Duration) -> u64 {
    duration.as_millis() as u64
}

/// When the Raft log is synced to disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum RaftSync {
    #[default]
    Always,
    Never,
}

/// Whether permissions count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum AccessMode {
    Open,
    Observe,
    Enforced,
}

/// The format of log lines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    #[default]
    Text,
    Json,
}

section! {
    /// The node.
    Settings {
        /// The number of this node in the cluster. It must never change, while the address may.
        id: u64 = 1,
        /// The name of the cluster. Members refuse calls from members of a cluster with another name.
        cluster_name: String = "muster".to_owned(),
        /// The folder for all data: `raft` (log, vote, snapshots), `state` (the replicated state), `audit.segments`,
        /// `warm` (a copy of the ephemeral instances, for a restart of the whole cluster) and `addresses` (for a start without DNS).
        data_dir: PathBuf = PathBuf::from("data"),
        /// The address for HTTP clients. By default only this machine can connect.
        listen: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), MAIN_PORT),
        /// The address for the other members. Default: the address of `listen` with its port + 1001, or loopback while
        /// the section `[peer]` has neither a key nor certificates. Clients need no access to it.
        peer_listen: Option<SocketAddr> = None,
        /// The members of a new cluster, including this one, each as `id@host:port` with its main port. Append `/port`
        /// if its port for members is not the main port + 1001. The list must be the same on all of them. Empty: this
        /// node is alone. The list counts at the first start, and when the log is damaged. Later, `muster cluster add` and `muster cluster
        /// remove` change the members. For a node that joins a running cluster, the list has this node and members of the cluster.
        members: MemberList = MemberList::default(),
        /// Let a node with an empty data folder add itself to the running cluster, as `muster cluster add` does. Before a node
        /// stops for good, run `muster cluster remove`, or create an empty file `leave` in its data folder. Otherwise it still
        /// counts for the majority.
        join: bool = false,
        /// Answer clients without waiting for a majority, and become ready without one. Only for disasters: lists may be
        /// incomplete until clients have sent their heartbeats.
        force_open: bool = false,
        /// The time that a starting node waits for a Raft leader, if it reaches a majority. After that it answers clients with the persistent
        /// data on its disk. With a log in doubt, it waits 50 % longer.
        leader_wait_ms: u64 = 10_000,
        sources: SourceSettings = SourceSettings::default(),
        egress: EgressSettings = EgressSettings::default(),
        http: HttpSettings = HttpSettings::default(),
        grpc: GrpcSettings = GrpcSettings::default(),
        eureka: EurekaSettings = EurekaSettings::default(),
        dns: DnsSettings = DnsSettings::default(),
        tls: TlsSettings = TlsSettings::default(),
        access: AccessSettings = AccessSettings::default(),
        ldap: LdapSettings = LdapSettings::default(),
        peer: PeerSettings = PeerSettings::default(),
        udp: UdpSettings = UdpSettings::default(),
        storage: StorageSettings = StorageSettings::default(),
        raft: RaftSettings = RaftSettings::default(),
        persistent: PersistentSettings = PersistentSettings::default(),
        ephemeral: EphemeralSettings = EphemeralSettings::default(),
        membership: MembershipSettings = MembershipSettings::default(),
        push: PushSettings = PushSettings::default(),
        naming: NamingSettings = NamingSettings::default(),
        nacos_api: NacosApiSettings = NacosApiSettings::default(),
        drains: DrainsSettings = DrainsSettings::default(),
        console: ConsoleSettings = ConsoleSettings::default(),
        pods: PodsSettings = PodsSettings::default(),
        config_store: ConfigStoreSettings = ConfigStoreSettings::default(),
        backup: BackupSettings = BackupSettings::default(),
        collector: CollectorSettings = CollectorSettings::default(),
        webhook: WebhookSettings = WebhookSettings::default(),
        sites: SitesSettings = SitesSettings::default(),
        log: LogSettings = LogSettings::default(),
        tracing: TracingSettings = TracingSettings::default(),
        shutdown: ShutdownSettings = ShutdownSettings::default(),
    }
}

section! {
    /// How much the clients of one address may use, so that they leave the rest to others. An IPv6 network of 64 bits counts
    /// as one address.
    SourceSettings {
        /// The largest part of each limit for one address, in percent: of connections, of requests that wait until a configuration
        /// changes, of subscriptions, of the memory for requests, and of instances that are copied from an Eureka server. 100: no such
        /// limit.
        share_percent: usize = 50,
        /// The most requests of one address in a second, counted on each node, separately for HTTP and gRPC. Further ones are refused:
        /// over HTTP with status 429, over gRPC with Nacos's code 503. Heartbeats and health checks are always answered. Clients behind a
        /// proxy, a gateway or NAT have one address together: leave room for all of them, also when they start at the same time, or add
        /// the address to `exempt`. After a reconnect, a Go client registers each instance only once: if that is refused, the instance
        /// is missing until the client connects again or is restarted. 0: no limit.
        requests_per_second_max: u32 = 0,
        /// The networks without these limits, as CIDR blocks. Add the addresses of proxies and gateways through which many
        /// clients connect. Failed logins from there count for each user separately. By default the programs of this machine, but not
        /// a [sidecar](../operations/proxies.md#sidecars-and-other-proxies-on-the-machine).
        exempt: Vec<String> = muster_runtime::Locality::local_networks(),
        /// The proxies that tell the addresses of their clients, as CIDR blocks. Each must add to `X-Forwarded-For`, or use the PROXY
        /// protocol: otherwise its clients can choose their addresses. Audit, limits and lists then have the client. The proxies
        /// themselves are exempt.
        proxies: Vec<String> = Vec::new(),
    }
}

section! {
    /// The HTTP server.
    HttpSettings {
        /// The prefix of all Nacos paths.
        prefix: String = "/nacos".to_owned(),
        /// The largest body of a request. Requests with configurations, imports or spans have higher limits of their own.
        body_bytes_max: usize = 1024 * 1024,
        /// The memory in bytes for long requests that have not arrived completely or are not answered, such as long polls for many
        /// configurations. When it is used up, long requests are answered 503. Requests below 8 KiB do not count, nor does the one backup of up to 4 GiB that an
        /// administrator restores.
        request_bytes_max: usize = 256 * 1024 * 1024,
        /// The most open connections. A new one replaces one that is idle or slow. If there is none, requests are answered 503,
        /// except those for `/health/live`, `/health/ready` and `/metrics`.
        connections_max: usize = 50_000,
        /// The web pages of other servers that may use the API, such as `https://portal.example`. Other pages can change
        /// nothing and read nothing.
        allowed_origins: Vec<String> = Vec::new(),
        /// The longest time for a persistent write. After that the answer is that there is no leader, or that the
        /// outcome is unknown.
        write_timeout_ms: u64 = 5_000,
    }
}

section! {
    /// The gRPC server, for Nacos clients 2.x and 3.x.
    GrpcSettings {
        /// The address for gRPC clients. Default: the address of `listen` with its port + 1000, which is where clients
        /// connect. If you change it, set `nacos.server.grpc.port.offset` in the clients.
        listen: Option<SocketAddr> = None,
        /// Accept gRPC at the address of `listen`, too, with the same TLS and limits. See [one port](client-examples.md#one-port). Default: yes,
        /// unless `grpc.listen` names another IP address than `listen`, or `[tls]` demands less of gRPC clients than of HTTP clients.
        on_main_port: Option<bool> = None,
        /// The most open connections. Each client has one. Further connections are closed at once.
        connections_max: usize = 50_000,
        /// The largest message of a client. A larger one ends the connection. Nacos:
        /// `nacos.remote.server.grpc.sdk.max-inbound-message-size`.
        message_bytes_max: usize = 10 * 1024 * 1024,
        /// The longest time for a persistent write, as `http.write_timeout_ms`. Clients wait 3 s for all attempts
        /// together.
        write_timeout_ms: u64 = 2_500,
        /// The time that a client has to connect to another node when this one stops or is not ready. A node that stops waits for at most
        /// two thirds of `shutdown.grpc_ms`.
        move_timeout_ms: u64 = 10_000,
    }
}

section! {
    /// Eureka clients. They use the HTTP server at `/eureka`.
    EurekaSettings {
        /// One more address for the HTTP server, such as `0.0.0.0:8761`. For clients whose configuration shall not change.
        listen: Option<SocketAddr> = None,
        /// The addresses of Eureka servers that this cluster replaces, such as `http://eureka-1:8761/eureka/`. While they are in this
        /// list, both sides have the instances of the other. Use the same list on all nodes.
        peers: Vec<String> = Vec::new(),
        /// A file with `USER:PASSWORD` for these servers.
        peers_login_file: Option<PathBuf> = None,
        /// A PEM file with the certificate authority of these servers. Unset: the authorities of this machine.
        peers_authority: Option<PathBuf> = None,
    }
}

section! {
    /// Access control: users, roles and permissions.
    AccessSettings {
        /// `enforced`: callers need permissions. `open`: everybody may do everything. `observe`: as `open`, and `muster access
        /// report` lists what would be refused. Users, roles and permissions are protected in every mode. Default: `open` if only this
        /// machine can connect, else `enforced`.
        mode: Option<AccessMode> = None,
        /// The time that a login lasts. Nacos: `nacos.core.auth.plugin.nacos.token.expire.seconds`.
        token_seconds: u64 = muster_auth::Config::default().token_ttl.as_secs(),
        /// A file with the key of Nacos servers that serve the same clients, so that both accept the tokens of the other: the value
        /// of Nacos's setting that ends in `token.secret.key`. Tokens of keys on further lines are accepted, too. Without it, muster
        /// creates and replicates a key.
        token_secret_file: Option<PathBuf> = None,
        /// A file with the token key of a Nacos that still has its default key, or another one that strangers know. Its tokens count only
        /// for the requests of applications, from `muster migrate start` until the link has ended and they have expired. Meanwhile,
        /// whoever knows the key can read and change services and configurations. muster never signs with it.
        unsafe_token_secret_file: Option<PathBuf> = None,
        /// The URL of this cluster for OAuth2 clients, such as `https://registry.example`. It is in all tokens, and other servers check
        /// it. Clients that sign with a private key need it, too. Default: the URL that a client has used.
        issuer: Option<String> = None,
        /// Let OAuth2 clients that have the grant type `password` exchange passwords of users for tokens. RFC 9700 forbids it, because
        /// such clients see the passwords. Only for old applications.
        password_grant: bool = false,
        /// Give the JSON Web Tokens of OAuth2 clients the type `JWT`, which Spring Security expects by default, and not `at+jwt`, which
        /// RFC 9068 demands.
        plain_jwt_type: bool = false,
        /// Other servers whose tokens are accepted (OpenID Connect), each as a section `[[access.issuers]]`. Use the same on all
        /// nodes.
        issuers: Vec<IssuerSettings> = Vec::new(),
        /// A file with the password of the first administrator, `nacos`. If the cluster has no users, the node creates this one. A later
        /// change of the file changes no password.
        first_admin_password_file: Option<PathBuf> = None,
        /// A file to which the events of `muster audit` are written, as lines of JSON. Repeated refusals get few lines.
        audit_file: Option<PathBuf> = None,
    }
}

section! {
    /// Push by UDP, for Nacos clients 1.x.
    UdpSettings {
        /// The address that sends pushes and receives acks. Default: the address of `listen`.
        listen: Option<SocketAddr> = None,
        /// The networks that pushes may go to, as CIDR blocks. Empty: all networks.
        allowed: Vec<String> = Vec::new(),
    }
}

section! {
    /// Raft, which replicates persistent instances and settings of services.
    RaftSettings {
        /// `always`: a write succeeds only when a majority has synced it to disk. `never`: only for benchmarks, because
        /// a power loss can undo successful writes.
        sync: RaftSync = RaftSync::Always,
        /// The interval between two heartbeats of the leader.
        heartbeat_ms: u64 = 100,
        /// A member starts an election if it has not heard from the leader for a random time. This is the shortest such
        /// time.
        election_min_ms: u64 = 500,
        /// The longest such time.
        election_max_ms: u64 = 1_000,
        /// The number of log entries after which a node writes a snapshot. It can then delete older entries.
        snapshot_every_entries: u64 = 200_000,
        /// The size of the log in bytes above which a node writes a snapshot and deletes older entries.
        log_bytes_max: u64 = 256 * 1024 * 1024,
        /// The free disk space in bytes below which persistent writes are refused. Ephemeral instances are not affected. On a
        /// disk of less than four times this size, a quarter of the disk counts instead.
        disk_reserve_bytes: u64 = 256 * 1024 * 1024,
        /// The most writes that wait on this node. Further writes are refused.
        proposals_waiting_max: usize = 10_000,
    }
}

section! {
    /// The replicated state on disk.
    PersistentSettings {
        /// The interval at which changes are written to the checkpoint and synced. Newer changes are in the Raft log.
        checkpoint_every_ms: u64 = 5_000,
        /// The memory for the cache of the checkpoint.
        sled_cache_bytes: u64 = 16 * 1024 * 1024,
    }
}

section! {
    /// Ephemeral instances and their copies on the other members.
    EphemeralSettings {
        /// The shortest pause between two messages with changes to the same member. After a longer pause, a change is
        /// sent at once.
        copy_delay_ms: u64 = ms(muster_ephemeral::Config::default().copy_delay),
        /// The interval at which a member compares its instances with another one.
        digest_every_ms: u64 = ms(muster_ephemeral::Config::default().digest_every),
        /// The interval at which members tell each other which instances have sent heartbeats.
        seen_every_ms: u64 = ms(muster_ephemeral::Config::default().seen_every),
        /// How long a removal is remembered. A member that missed it cannot bring the instance back in this time.
        tombstone_kept_ms: u64 = ms(muster_ephemeral::Config::default().tombstone_kept),
        /// The most instances in all services together. Each 2 KiB of metadata of an instance count as one more. Further
        /// registrations are refused.
        instances_max: usize = muster_ephemeral::Config::default().instances_max,
        /// Whether to keep a copy in `data_dir`, for a restart of the whole cluster.
        warm_copy: bool = true,
    }
}

section! {
    /// [Encryption](../features/encryption.md) of the data folder.
    StorageSettings {
        /// A file outside of `data_dir` with keys of `muster key new`, one in each line. The first encrypts, and all decrypt. A first line
        /// `none` goes back to plain files. A start rewrites the files that have another key. Unset: the files are plain.
        key_file: Option<PathBuf> = None,
    }
}

section! {
    /// Detection of failed members.
    MembershipSettings {
        /// The interval between two pings to each member.
        ping_every_ms: u64 = ms(muster_membership::Config::default().ping_every),
        /// A member without an answer for this time is considered dead. At least three pings.
        dead_after_ms: u64 = ms(muster_membership::Config::default().dead_after),
        /// If the clocks of two members differ by more than this, there is a warning in the log.
        skew_warn_ms: u64 = muster_membership::Config::default().skew_warn_ms,
    }
}

section! {
    /// Pushes to subscribers.
    PushSettings {
        /// The first change of a service is pushed at once. This is the pause before its next push, which then contains
        /// all changes of that time.
        merge_min_ms: u64 = ms(muster_push::Config::default().merge_min),
        /// The longest pause between two pushes of a service that changes all the time.
        merge_max_ms: u64 = ms(muster_push::Config::default().merge_max),
        /// The bytes per second that one client is pushed, before compression. Lists that change more often are merged. The first
        /// change after a quiet time is not delayed, and lists of up to 16 KiB have this budget a second time.
        client_bytes_per_second: u64 = muster_push::Config::default().client_bytes_per_second,
        /// The same for all clients of this node together, after compression.
        node_bytes_per_second: u64 = muster_push::Config::default().node_bytes_per_second,
        /// The pauses before each repetition of a UDP push without an ack.
        retries_ms: Vec<u64> = muster_push::Config::default().retries.into_iter().map(ms).collect(),
        /// The same for pushes to gRPC clients. After these repetitions, the pauses grow from 1 to 30 s while the client is connected.
        stream_retries_ms: Vec<u64> = muster_push::Config::default().stream_retries.into_iter().map(ms).collect(),
        /// How long the subscription of a UDP client lasts after its last request or ack. At least 90 s.
        subscription_kept_ms: u64 = ms(muster_push::Config::default().subscription_kept),
        /// The most subscriptions of gRPC clients on this node. Further ones are refused.
        subscriptions_max: usize = muster_push::Config::default().subscriptions_max,
        /// The most subscriptions of UDP clients on this node. Clients beyond that poll more often.
        udp_subscriptions_max: usize = muster_push::Config::default().address_subscriptions_max,
    }
}

section! {
    /// Services and health checks.
    NamingSettings {
        /// The most services in memory, including those that do not exist but have subscribers.
        services_max: usize = muster_naming::Config::default().services_max,
        /// The most namespaces that can be created. Those that clients use without creating them do not count.
        namespaces_max: usize = muster_naming::Config::default().namespaces_max,
        /// The most persistent instances in the cluster. Further registrations are refused.
        persistent_instances_max: usize = muster_naming::Config::default().persistent_instances_max,
        /// The most health checks of persistent instances that run at the same time. At most a quarter of the limit of open files is used.
        probes_max: usize = muster_naming::Config::default().probes_max,
        /// The time that a TCP or HTTP health check may take, from 100 to 60,000. Three checks in a row that take longer make an instance
        /// unhealthy, so a longer time also keeps a dead machine listed for longer. Use the same on all nodes.
        probe_timeout_ms: u64 = ms(muster_naming::Config::default().probe_timeout),
        /// The most characters in the metadata of a persistent instance, a cluster or a service. An ephemeral
        /// instance may have 16 times as many. Nacos: `nacos.naming.service.metadata.length`.
        metadata_chars_max: usize = muster_naming::Config::default().metadata_chars_max,
        /// Accepts the names of services, groups and namespaces that Nacos refuses since 2.3, such as Chinese ones, `Order Service`
        /// and `dev.team`. Set it on all nodes. Stored names can be read and deleted without it. Nacos:
        /// `nacos.core.param.check.enabled=false`.
        relaxed_names: bool = false,
        /// The networks that health checks may connect to, as CIDR blocks. Others are not checked, and their instances are
        /// unhealthy. Empty: all networks, except link-local addresses, and except this machine if `listen` is not on loopback.
        probe_networks: Vec<String> = Vec::new(),
    }
}

section! {
    /// Requests of Nacos's HTTP API.
    NacosApiSettings {
        /// As in Nacos, the `metadata` of a `PUT` of an instance takes the place of all earlier edits of the metadata, so a label that it
        /// leaves out is removed. Keys that the client has registered stay. With `false`, each `PUT` adds to the earlier ones.
        /// All nodes need the same value.
        put_replaces_metadata: bool = true,
    }
}

section! {
    /// The configuration store. Set the same limits on all nodes, because the node that receives a request checks them.
    ConfigStoreSettings {
        /// The longest content of a configuration, in bytes. At most 2,097,152.
        content_bytes_max: usize = muster_config::Limits::default().content_bytes_max,
        /// The most configurations in the cluster.
        entries_max: usize = muster_config::Limits::default().entries_max,
        /// The largest size of all configurations together. They are in the memory of each node.
        bytes_max: usize = muster_config::Limits::default().bytes_max,
        /// The most configurations in one namespace.
        namespace_entries_max: usize = muster_config::Limits::default().namespace_entries_max,
        /// The largest size of the configurations in one namespace.
        namespace_bytes_max: usize = muster_config::Limits::default().namespace_bytes_max,
        /// The memory for earlier versions of configurations. The largest history shrinks first. One configuration keeps at most 100
        /// versions and an eighth of this size.
        history_bytes_max: usize = muster_config::Limits::default().history_bytes_max,
        /// The most configurations that clients of this node listen to, counted for each client.
        listened_max: usize = muster_config::Limits::default().listened_max,
    }
}

section! {
    /// The collector of traces. Clients send the spans of Zipkin, OpenTelemetry and SkyWalking to the main port. See [collector](../features/traces-of-services.md).
    CollectorSettings {
        /// Whether this node stores traces.
        enabled: bool = false,
        /// The memory for spans, approximately. When it is full, the oldest traces are deleted.
        bytes_max: usize = muster_collector::Config::default().bytes_max,
        /// The disk space for a copy of the spans, from which the node loads them after a restart. 0: no copy. Default: as `bytes_max`.
        disk_bytes_max: Option<u64> = None,
        /// The address for spans over gRPC, from SkyWalking and OpenTelemetry, such as `0.0.0.0:11800`. It uses TLS if the port for Nacos's
        /// gRPC does, and takes a quarter of `http.connections_max`.
        grpc_listen: Option<SocketAddr> = None,
        /// The networks whose clients may send spans without a login, as CIDR blocks. They cannot read traces. A proxy has one address
        /// for all its clients.
        open_networks: Vec<String> = Vec::new(),
        /// The tags whose values Zipkin's API lists for a search.
        tag_keys: Vec<String> = Vec::new(),
    }
}

section! {
    /// A server of yours that gets the changes of instances and configurations. See [events](../features/events.md#webhook). Use the same on all nodes.
    WebhookSettings {
        /// A file with the URL of the server, such as `https://hooks.example/muster`. It is in a file because such a URL is often a
        /// secret. Unset: nothing is sent.
        url_file: Option<PathBuf> = None,
        /// A PEM file with the certificate authority of the server. Unset: the authorities of this machine.
        authority: Option<PathBuf> = None,
        /// A file with a key that signs the requests.
        key_file: Option<PathBuf> = None,
        /// `json` for your own program, or `slack`, `dingtalk`, `wecom` or `feishu` for plain messages to a [chat](../features/events.md#chats).
        format: String = "json".to_owned(),
        /// The address at which people open the console, such as `https://registry.example/nacos/ui/`. Messages to a chat link to their
        /// proposals there. Unset: the `console_url` of an issuer, or else the address of the node that sends.
        console_url: Option<String> = None,
        /// Whose changes are sent: any of `instance`, `config` and `proposal`.
        kinds: Vec<String> = vec!["instance".to_owned()],
        /// The services whose changes are sent: a regular expression that matches a part of `NAMESPACE/GROUP/SERVICE`, such as
        /// `^public/`. Empty: all.
        services: String = String::new(),
        /// The events of instances that are sent, such as `joined`, `left`, `healthy` and `unhealthy`. Empty: all.
        events: Vec<String> = Vec::new(),
    }
}

section! {
    /// The log.
    LogSettings {
        /// The log levels in the format of `RUST_LOG`: `info`, or `info,muster_push=debug`. If this is not set, the
        /// variable `RUST_LOG` counts. The shipped program has no messages of the level `trace`, so `trace` is the same as `debug`.
        filter: String = "info".to_owned(),
        /// `text` or `json`.
        format: LogFormat = LogFormat::Text,
    }
}

section! {
    /// Distributed tracing. Without the address of a collector it is off. See [tracing](../features/traces-of-muster.md).
    TracingSettings {
        /// The address of a collector that takes Zipkin's format, version 2, such as `http://zipkin.example:9411`.
        zipkin: Option<String> = None,
        /// The address of a collector that takes OpenTelemetry's format (OTLP over HTTP), such as `http://collector.example:4318`.
        otlp: Option<String> = None,
        /// A PEM file with the certificate authority of these collectors. Unset: the authorities of this machine.
        authority: Option<PathBuf> = None,
        /// A file with `USER:PASSWORD` for these collectors, which is sent as `Authorization: Basic`.
        login_file: Option<PathBuf> = None,
        /// The name of this cluster in the traces.
        service_name: String = "muster".to_owned(),
        /// The most traces that a node begins in a second, for each kind of request. Requests that belong to a trace are recorded if
        /// their sender says so, up to 100 in a second, or this number if it is more.
        traces_per_second: u32 = 10,
    }
}

section! {
    /// The longest time for each step of a graceful stop. The sum should be below the time after which the supervisor
    /// kills the process (60 s with the files in `deploy/`). A node that leaves the cluster needs up to 10 s more.
    ShutdownSettings {
        /// Ask gRPC clients to connect to another member, a few at a time, and wait until they have.
        grpc_ms: u64 = 15_000,
        /// Finish running requests.
        http_ms: u64 = 5_000,
        /// Send pending pushes.
        push_ms: u64 = 1_000,
        /// Send pending changes of ephemeral instances to the other members, and save the instances to disk.
        ephemeral_ms: u64 = 5_000,
        /// Transfer leadership to another member.
        leadership_ms: u64 = 3_000,
        /// Sync and close the Raft log.
        log_ms: u64 = 5_000,
        /// End all other tasks.
        tasks_ms: u64 = 3_000,
    }
}
