// Generated from proto/peer/operations.proto by `cargo xtask proto`. Hash: 39f0c7103ca9d3f4

#![allow(dead_code, unreachable_pub, clippy::all, reason = "generated code")]

/// Selects services. As in Nacos, group and name match if they contain the text.
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct SubscribersQuery {
    #[prost(string, tag = "1")]
    pub namespace: ::prost::alloc::string::String,
    #[prost(string, tag = "2")]
    pub group: ::prost::alloc::string::String,
    #[prost(string, tag = "3")]
    pub name: ::prost::alloc::string::String,
    /// Selects only the service with exactly this group and name. The head of the response describes its list.
    #[prost(bool, tag = "4")]
    pub exact: bool,
    /// The response says whether clients still see an instance with one of these addresses.
    #[prost(string, repeated, tag = "5")]
    pub addresses: ::prost::alloc::vec::Vec<::prost::alloc::string::String>,
    /// If not empty, selects only subscribers at this IP address.
    #[prost(string, tag = "7")]
    pub ip: ::prost::alloc::string::String,
    /// The response to an exact query has the facts for a drain of `addresses`, and no records.
    #[prost(bool, tag = "8")]
    pub drain: bool,
    /// Always set with `drain`, and never read. Without it, a member of the previous release would delay the drain by a round of polls.
    #[prost(bool, tag = "9")]
    pub needs_only_last_poll: bool,
}
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct SubscribersHead {
    /// Whether some subscribers were left out.
    #[prost(bool, tag = "1")]
    pub cut: bool,
    /// The time of the newest list.
    #[prost(uint64, tag = "2")]
    pub newest_ms: u64,
    /// Whether clients may still get one of the addresses: from the newest list, from a cached DNS answer, or while they move.
    #[prost(bool, tag = "3")]
    pub shows: bool,
    /// If the query asks for it.
    #[prost(message, optional, tag = "6")]
    pub drain: ::core::option::Option<DrainFacts>,
}
/// What one member knows about the users of some instances. Times count from the moment of the response, so clocks may differ.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct DrainFacts {
    /// Whether its newest list offers one of the instances.
    #[prost(bool, tag = "1")]
    pub is_listed: bool,
    /// Since when its lists offer none. Absent if they never did.
    #[prost(uint64, optional, tag = "2")]
    pub withdrawn_ms_ago: ::core::option::Option<u64>,
    /// When it has restarted, or has seen a member leave. Nobody knows the clients that these had.
    #[prost(uint64, optional, tag = "3")]
    pub lost_ms_ago: ::core::option::Option<u64>,
    /// How long resolvers may still use its DNS answers with the instances.
    #[prost(uint64, tag = "4")]
    pub cached_for_ms: u64,
    /// How old the lists of Eureka clients can be when they get them. Absent if it has no such clients.
    #[prost(uint64, optional, tag = "5")]
    pub eureka_lag_ms: ::core::option::Option<u64>,
    /// Whether subscribers may be on their way to another member.
    #[prost(bool, tag = "6")]
    pub is_moving: bool,
    /// Whether it may have had clients that it has not recorded.
    #[prost(bool, tag = "7")]
    pub has_unknown: bool,
    /// Whether `clients` lacks some, because there are too many.
    #[prost(bool, tag = "8")]
    pub is_cut: bool,
    /// The subscribers on connections that have confirmed. `clients` has only those of them that may have replaced one which has left.
    #[prost(uint64, tag = "9")]
    pub confirmed: u64,
    /// How often it tells subscribers without a connection to poll.
    #[prost(uint64, tag = "10")]
    pub poll_every_ms: u64,
    #[prost(message, repeated, tag = "11")]
    pub clients: ::prost::alloc::vec::Vec<DrainClient>,
    #[prost(message, optional, tag = "12")]
    pub caches: ::core::option::Option<DrainCaches>,
    /// Whether none of its Eureka clients has the cache of a load balancer.
    #[prost(bool, tag = "13")]
    pub is_eureka_uncached: bool,
}
/// The subscribers of one member that may use a list for longer than their client has it.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct DrainCaches {
    /// Of the callers that are not new, only the last one to confirm, and one without a connection.
    #[prost(message, repeated, tag = "1")]
    pub callers: ::prost::alloc::vec::Vec<CachingCaller>,
    /// How long Dubbo's callers may still hold the change back.
    #[prost(uint64, tag = "2")]
    pub dubbo_delay_ms: u64,
}
/// A subscriber that may have the cache of a load balancer.
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct CachingCaller {
    #[prost(message, optional, tag = "1")]
    pub client: ::core::option::Option<DrainClient>,
    /// It has had a list without the instances for at least this time. Absent if it has no connection.
    #[prost(uint64, optional, tag = "2")]
    pub confirmed_ms_ago: ::core::option::Option<u64>,
    /// It has never got the instances from this member.
    #[prost(bool, tag = "3")]
    pub is_new: bool,
    #[prost(uint64, tag = "4")]
    pub subscribed_ms_ago: u64,
}
/// A client as one member knows it. Several members can know the same one.
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct DrainClient {
    #[prost(enumeration = "DrainClientKind", tag = "1")]
    pub kind: i32,
    #[prost(string, tag = "2")]
    pub address: ::prost::alloc::string::String,
    #[prost(string, tag = "3")]
    pub clusters: ::prost::alloc::string::String,
    #[prost(string, tag = "4")]
    pub agent: ::prost::alloc::string::String,
    #[prost(string, tag = "5")]
    pub app: ::prost::alloc::string::String,
    /// Whether it has acknowledged a list without the instances.
    #[prost(bool, tag = "6")]
    pub has_acked: bool,
    /// Whether its last poll was answered with such a list.
    #[prost(bool, tag = "7")]
    pub was_answered: bool,
    /// Its last request or ack, or the end of its connection.
    #[prost(uint64, tag = "8")]
    pub seen_ms_ago: u64,
    /// One number: its last poll. On a connection, the start of the subscription.
    #[prost(uint64, repeated, tag = "9")]
    pub asked_ms_ago: ::prost::alloc::vec::Vec<u64>,
    /// For a client that only polls: when it began to ask without a long pause.
    #[prost(uint64, tag = "10")]
    pub since_ms_ago: u64,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct SubscriberRecord {
    #[prost(string, tag = "1")]
    pub group: ::prost::alloc::string::String,
    #[prost(string, tag = "2")]
    pub name: ::prost::alloc::string::String,
    #[prost(string, tag = "3")]
    pub target: ::prost::alloc::string::String,
    #[prost(string, tag = "4")]
    pub clusters: ::prost::alloc::string::String,
    #[prost(string, tag = "5")]
    pub agent: ::prost::alloc::string::String,
    #[prost(string, tag = "6")]
    pub app: ::prost::alloc::string::String,
    #[prost(bool, tag = "7")]
    pub connected: bool,
    #[prost(uint64, optional, tag = "8")]
    pub acked_ms: ::core::option::Option<u64>,
    #[prost(uint32, tag = "9")]
    pub failures: u32,
    #[prost(message, optional, tag = "10")]
    pub last_push: ::core::option::Option<PushRecord>,
    #[prost(bool, tag = "11")]
    pub is_too_large: bool,
    /// With the address that the client reports, if that is not the target.
    #[prost(string, optional, tag = "12")]
    pub shown: ::core::option::Option<::prost::alloc::string::String>,
    #[prost(bool, tag = "13")]
    pub loses_fragments: bool,
}
/// The newest list that was pushed to a subscriber.
#[derive(Clone, Copy, PartialEq, Eq, Hash, ::prost::Message)]
pub struct PushRecord {
    #[prost(uint64, tag = "1")]
    pub list_ms: u64,
    #[prost(uint32, tag = "2")]
    pub attempts: u32,
    #[prost(uint64, optional, tag = "3")]
    pub sent_after_us: ::core::option::Option<u64>,
    #[prost(uint64, optional, tag = "4")]
    pub acked_after_us: ::core::option::Option<u64>,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct CountsQuery {
    #[prost(string, tag = "1")]
    pub namespace: ::prost::alloc::string::String,
    #[prost(bool, tag = "2")]
    pub with_times: bool,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct CountRecord {
    #[prost(string, tag = "1")]
    pub group: ::prost::alloc::string::String,
    #[prost(string, tag = "2")]
    pub name: ::prost::alloc::string::String,
    #[prost(uint64, tag = "3")]
    pub subscribers: u64,
    /// When the service has changed last, for a query with_times.
    #[prost(uint64, optional, tag = "4")]
    pub changed_ms: ::core::option::Option<u64>,
}
/// Selects changes.
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct ChangesQuery {
    #[prost(string, tag = "1")]
    pub namespace: ::prost::alloc::string::String,
    /// If empty, changes in all groups.
    #[prost(string, tag = "2")]
    pub group: ::prost::alloc::string::String,
    /// If empty, changes of all services.
    #[prost(string, tag = "3")]
    pub name: ::prost::alloc::string::String,
    /// Older changes are left out.
    #[prost(uint64, tag = "4")]
    pub since_ms: u64,
    /// The most changes in the answer.
    #[prost(uint64, tag = "5")]
    pub limit: u64,
}
#[derive(Clone, Copy, PartialEq, Eq, Hash, ::prost::Message)]
pub struct ChangesHead {
    #[prost(uint64, tag = "1")]
    pub complete_since_ms: u64,
}
/// The id of a change.
#[derive(PartialOrd, Ord, Clone, Copy, PartialEq, Eq, Hash, ::prost::Message)]
pub struct IdRecord {
    /// The index in the Raft log, or the stamp of an ephemeral change.
    #[prost(fixed64, tag = "1")]
    pub number: u64,
    /// The member that has made an ephemeral change. 0 for a change in the Raft log.
    #[prost(uint64, tag = "2")]
    pub origin: u64,
}
/// A change of an instance.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct ChangeRecord {
    #[prost(message, optional, tag = "1")]
    pub id: ::core::option::Option<IdRecord>,
    #[prost(uint64, tag = "2")]
    pub time_ms: u64,
    #[prost(string, tag = "3")]
    pub group: ::prost::alloc::string::String,
    #[prost(string, tag = "4")]
    pub name: ::prost::alloc::string::String,
    #[prost(string, tag = "5")]
    pub address: ::prost::alloc::string::String,
    #[prost(string, tag = "6")]
    pub event: ::prost::alloc::string::String,
    #[prost(string, tag = "7")]
    pub cause: ::prost::alloc::string::String,
    /// Who has asked for it: a principal, or an address if nobody had logged in.
    #[prost(string, optional, tag = "8")]
    pub by: ::core::option::Option<::prost::alloc::string::String>,
    /// Where the request came from. Only the member knows it that has handled the request.
    #[prost(string, optional, tag = "9")]
    pub source: ::core::option::Option<::prost::alloc::string::String>,
    /// The first values that have changed.
    #[prost(message, repeated, tag = "10")]
    pub values: ::prost::alloc::vec::Vec<ChangedValue>,
}
/// The weight of an instance or a value of its metadata, before and after a change.
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct ChangedValue {
    /// The key in the metadata. `None` for the weight.
    #[prost(string, optional, tag = "1")]
    pub key: ::core::option::Option<::prost::alloc::string::String>,
    #[prost(string, optional, tag = "2")]
    pub before: ::core::option::Option<::prost::alloc::string::String>,
    #[prost(string, optional, tag = "3")]
    pub after: ::core::option::Option<::prost::alloc::string::String>,
}
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct ProgressQuery {
    #[prost(message, repeated, tag = "1")]
    pub changes: ::prost::alloc::vec::Vec<ChangeRef>,
}
/// The newest change of a service.
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct ChangeRef {
    #[prost(string, tag = "1")]
    pub namespace: ::prost::alloc::string::String,
    #[prost(string, tag = "2")]
    pub group: ::prost::alloc::string::String,
    #[prost(string, tag = "3")]
    pub name: ::prost::alloc::string::String,
    #[prost(message, optional, tag = "4")]
    pub id: ::core::option::Option<IdRecord>,
    /// The instance that has changed.
    #[prost(string, tag = "5")]
    pub address: ::prost::alloc::string::String,
}
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct ProgressResponse {
    /// In the order of the query.
    #[prost(message, repeated, tag = "1")]
    pub progress: ::prost::alloc::vec::Vec<Progress>,
}
/// How far a change has got.
#[derive(Clone, Copy, PartialEq, Eq, Hash, ::prost::Message)]
pub struct Progress {
    /// The subscribers of the service.
    #[prost(uint64, tag = "1")]
    pub subscribers: u64,
    /// Those that have confirmed a list with the change.
    #[prost(uint64, tag = "2")]
    pub confirmed: u64,
    /// The time until the last of them had confirmed it, in microseconds. Each member counts from the moment when it
    /// learned of the change. `None` if it was pushed to nobody, or if the list has changed again since.
    #[prost(uint64, optional, tag = "3")]
    pub slowest_us: ::core::option::Option<u64>,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct FailedCheckQuery {
    #[prost(string, tag = "1")]
    pub namespace: ::prost::alloc::string::String,
    #[prost(string, tag = "2")]
    pub group: ::prost::alloc::string::String,
    #[prost(string, tag = "3")]
    pub name: ::prost::alloc::string::String,
    #[prost(string, tag = "4")]
    pub address: ::prost::alloc::string::String,
}
/// The last health check of an instance, if it has failed.
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct FailedCheck {
    /// Empty if the check has passed, or if the member has not checked the instance.
    #[prost(string, tag = "1")]
    pub error: ::prost::alloc::string::String,
    /// The time since the check.
    #[prost(uint64, tag = "2")]
    pub ago_ms: u64,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct ConfigListenersQuery {
    /// Empty for all configurations.
    #[prost(string, tag = "1")]
    pub key: ::prost::alloc::string::String,
    #[prost(string, optional, tag = "2")]
    pub address: ::core::option::Option<::prost::alloc::string::String>,
}
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct ConfigListenersResponse {
    #[prost(message, repeated, tag = "1")]
    pub listeners: ::prost::alloc::vec::Vec<ConfigListener>,
}
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct ConfigListener {
    #[prost(string, tag = "1")]
    pub key: ::prost::alloc::string::String,
    #[prost(string, tag = "2")]
    pub md5: ::prost::alloc::string::String,
    #[prost(string, tag = "3")]
    pub address: ::prost::alloc::string::String,
    #[prost(string, tag = "4")]
    pub app: ::prost::alloc::string::String,
    #[prost(string, tag = "5")]
    pub agent: ::prost::alloc::string::String,
    #[prost(string, tag = "6")]
    pub tag: ::prost::alloc::string::String,
    #[prost(btree_map = "string, string", tag = "7")]
    pub labels: ::prost::alloc::collections::BTreeMap<::prost::alloc::string::String, ::prost::alloc::string::String>,
    /// The time since its request to listen.
    #[prost(uint64, tag = "8")]
    pub age_ms: u64,
    /// The time since its long poll has ended, if it is between two polls.
    #[prost(uint64, optional, tag = "9")]
    pub away_ms: ::core::option::Option<u64>,
}
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, ::prost::Enumeration)]
#[repr(i32)]
pub enum DrainClientKind {
    Connected = 0,
    /// Its connection has ended.
    Left = 1,
    /// It polls, and gets pushes by UDP.
    Datagrams = 2,
    /// It only polls.
    Polls = 3,
}
impl DrainClientKind {
    /// String value of the enum field names used in the ProtoBuf definition.
    ///
    /// The values are not transformed in any way and thus are considered stable
    /// (if the ProtoBuf definition does not change) and safe for programmatic use.
    pub fn as_str_name(&self) -> &'static str {
        match self {
            Self::Connected => "CONNECTED",
            Self::Left => "LEFT",
            Self::Datagrams => "DATAGRAMS",
            Self::Polls => "POLLS",
        }
    }
    /// Creates an enum from field names used in the ProtoBuf definition.
    pub fn from_str_name(value: &str) -> ::core::option::Option<Self> {
        match value {
            "CONNECTED" => Some(Self::Connected),
            "LEFT" => Some(Self::Left),
            "DATAGRAMS" => Some(Self::Datagrams),
            "POLLS" => Some(Self::Polls),
            _ => None,
        }
    }
}
