// Generated from proto/disk/persistent.proto by `cargo xtask proto`. Hash: 33aa66b7a4995399

#![allow(dead_code, unreachable_pub, clippy::all, reason = "generated code")]

#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct ServiceKeyRecord {
    #[prost(string, tag = "1")]
    pub namespace: ::prost::alloc::string::String,
    #[prost(string, tag = "2")]
    pub group: ::prost::alloc::string::String,
    #[prost(string, tag = "3")]
    pub name: ::prost::alloc::string::String,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct InstanceKeyRecord {
    #[prost(string, tag = "1")]
    pub host: ::prost::alloc::string::String,
    #[prost(uint32, tag = "2")]
    pub port: u32,
}
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct InstanceRecord {
    #[prost(string, tag = "1")]
    pub host: ::prost::alloc::string::String,
    #[prost(uint32, tag = "2")]
    pub port: u32,
    #[prost(string, tag = "3")]
    pub cluster: ::prost::alloc::string::String,
    #[prost(double, tag = "4")]
    pub weight: f64,
    #[prost(bool, tag = "5")]
    pub enabled: bool,
    #[prost(bool, tag = "6")]
    pub healthy: bool,
    #[prost(btree_map = "string, string", tag = "7")]
    pub metadata: ::prost::alloc::collections::BTreeMap<::prost::alloc::string::String, ::prost::alloc::string::String>,
    /// Set if an operator has changed the instance.
    #[prost(message, optional, tag = "8")]
    pub edited: ::core::option::Option<EditedRecord>,
    /// The id that its client has chosen, if any. From feature level 6.
    #[prost(string, tag = "9")]
    pub own_id: ::prost::alloc::string::String,
}
/// Who has changed an instance, and what its client had registered.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct EditedRecord {
    #[prost(message, optional, tag = "1")]
    pub by: ::core::option::Option<EditorRecord>,
    #[prost(double, tag = "2")]
    pub weight: f64,
    #[prost(bool, tag = "3")]
    pub enabled: bool,
    #[prost(btree_map = "string, string", tag = "4")]
    pub metadata: ::prost::alloc::collections::BTreeMap<::prost::alloc::string::String, ::prost::alloc::string::String>,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct EditorRecord {
    #[prost(string, tag = "1")]
    pub name: ::prost::alloc::string::String,
    #[prost(uint64, tag = "2")]
    pub at_ms: u64,
}
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct ClusterRecord {
    #[prost(string, tag = "1")]
    pub name: ::prost::alloc::string::String,
    /// The type of health checker: 0 TCP, 1 HTTP, 2 none.
    #[prost(uint32, tag = "2")]
    pub checker: u32,
    #[prost(string, tag = "3")]
    pub http_path: ::prost::alloc::string::String,
    #[prost(string, tag = "4")]
    pub http_headers: ::prost::alloc::string::String,
    #[prost(uint32, tag = "5")]
    pub http_expected_code: u32,
    #[prost(uint32, tag = "6")]
    pub check_port: u32,
    #[prost(bool, tag = "7")]
    pub use_instance_port: bool,
    #[prost(btree_map = "string, string", tag = "8")]
    pub metadata: ::prost::alloc::collections::BTreeMap<::prost::alloc::string::String, ::prost::alloc::string::String>,
}
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct SettingsRecord {
    #[prost(float, tag = "1")]
    pub protect_threshold: f32,
    #[prost(btree_map = "string, string", tag = "2")]
    pub metadata: ::prost::alloc::collections::BTreeMap<::prost::alloc::string::String, ::prost::alloc::string::String>,
    /// Sorted by name.
    #[prost(message, repeated, tag = "3")]
    pub clusters: ::prost::alloc::vec::Vec<ClusterRecord>,
    /// The expression of a label selector.
    #[prost(string, optional, tag = "4")]
    pub label_selector: ::core::option::Option<::prost::alloc::string::String>,
}
/// A service without its instances.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct ServiceRecord {
    #[prost(bool, tag = "1")]
    pub created: bool,
    #[prost(message, optional, tag = "2")]
    pub settings: ::core::option::Option<SettingsRecord>,
}
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct SwitchesRecord {
    #[prost(btree_map = "string, string", tag = "1")]
    pub values: ::prost::alloc::collections::BTreeMap<::prost::alloc::string::String, ::prost::alloc::string::String>,
}
/// Tags 10 to 29 are for naming, 30 to 49 are reserved for users, roles and tokens.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct CommandRecord {
    #[prost(fixed64, tag = "1")]
    pub origin: u64,
    #[prost(uint64, tag = "2")]
    pub sequence: u64,
    #[prost(uint64, tag = "3")]
    pub stamp: u64,
    #[prost(uint32, tag = "4")]
    pub format: u32,
    #[prost(string, optional, tag = "5")]
    pub trace: ::core::option::Option<::prost::alloc::string::String>,
    /// Rejects the action if it would replace an instance, settings or a switch. From feature level 4.
    #[prost(bool, tag = "6")]
    pub keeps_existing: bool,
    #[prost(
        oneof = "command_record::Action",
        tags = "10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21"
    )]
    pub action: ::core::option::Option<command_record::Action>,
}
/// Nested message and enum types in `CommandRecord`.
pub mod command_record {
    #[derive(Clone, PartialEq, ::prost::Oneof)]
    pub enum Action {
        #[prost(message, tag = "10")]
        Register(super::RegisterRecord),
        #[prost(message, tag = "11")]
        Deregister(super::DeregisterRecord),
        #[prost(message, tag = "12")]
        Edit(super::EditRecord),
        #[prost(message, tag = "13")]
        CreateService(super::CreateServiceRecord),
        #[prost(message, tag = "14")]
        UpdateService(super::UpdateServiceRecord),
        #[prost(message, tag = "15")]
        DeleteService(super::ServiceKeyRecord),
        #[prost(message, tag = "16")]
        SetCluster(super::SetClusterRecord),
        #[prost(message, tag = "17")]
        SetSwitch(super::SetSwitchRecord),
        #[prost(message, tag = "18")]
        Transact(super::TransactionRecord),
        #[prost(message, tag = "19")]
        Configure(super::ConfigWrite),
        #[prost(message, tag = "20")]
        RestoreConfigs(super::ConfigRestore),
        #[prost(message, tag = "21")]
        CopyConfigs(super::ConfigCopy),
    }
}
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct RegisterRecord {
    #[prost(message, optional, tag = "1")]
    pub service: ::core::option::Option<ServiceKeyRecord>,
    #[prost(message, optional, tag = "2")]
    pub instance: ::core::option::Option<InstanceRecord>,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct DeregisterRecord {
    #[prost(message, optional, tag = "1")]
    pub service: ::core::option::Option<ServiceKeyRecord>,
    #[prost(message, optional, tag = "2")]
    pub key: ::core::option::Option<InstanceKeyRecord>,
}
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct EditRecord {
    #[prost(message, optional, tag = "1")]
    pub service: ::core::option::Option<ServiceKeyRecord>,
    #[prost(message, optional, tag = "2")]
    pub key: ::core::option::Option<InstanceKeyRecord>,
    #[prost(double, optional, tag = "3")]
    pub weight: ::core::option::Option<f64>,
    #[prost(bool, optional, tag = "4")]
    pub enabled: ::core::option::Option<bool>,
    #[prost(bool, optional, tag = "5")]
    pub healthy: ::core::option::Option<bool>,
    /// What to do with `metadata`: 0 nothing, 1 replace, 2 merge, 3 remove its keys.
    #[prost(uint32, tag = "6")]
    pub metadata_edit: u32,
    #[prost(btree_map = "string, string", tag = "7")]
    pub metadata: ::prost::alloc::collections::BTreeMap<::prost::alloc::string::String, ::prost::alloc::string::String>,
    #[prost(bool, tag = "8")]
    pub reset: bool,
    #[prost(message, optional, tag = "9")]
    pub by: ::core::option::Option<EditorRecord>,
}
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct CreateServiceRecord {
    #[prost(message, optional, tag = "1")]
    pub service: ::core::option::Option<ServiceKeyRecord>,
    #[prost(message, optional, tag = "2")]
    pub settings: ::core::option::Option<SettingsRecord>,
}
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct UpdateServiceRecord {
    #[prost(message, optional, tag = "1")]
    pub service: ::core::option::Option<ServiceKeyRecord>,
    #[prost(float, tag = "2")]
    pub protect_threshold: f32,
    #[prost(btree_map = "string, string", tag = "3")]
    pub metadata: ::prost::alloc::collections::BTreeMap<::prost::alloc::string::String, ::prost::alloc::string::String>,
    #[prost(bool, tag = "4")]
    pub or_create: bool,
    /// The expression of a label selector.
    #[prost(string, optional, tag = "5")]
    pub label_selector: ::core::option::Option<::prost::alloc::string::String>,
}
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct SetClusterRecord {
    #[prost(message, optional, tag = "1")]
    pub service: ::core::option::Option<ServiceKeyRecord>,
    #[prost(message, optional, tag = "2")]
    pub cluster: ::core::option::Option<ClusterRecord>,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct SetSwitchRecord {
    #[prost(string, tag = "1")]
    pub entry: ::prost::alloc::string::String,
    #[prost(string, optional, tag = "2")]
    pub value: ::core::option::Option<::prost::alloc::string::String>,
}
/// A key with its value, as stored in snapshots and checkpoints.
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct KeyValueRecord {
    #[prost(string, tag = "1")]
    pub key: ::prost::alloc::string::String,
    #[prost(bytes = "bytes", tag = "2")]
    pub value: ::prost::bytes::Bytes,
    #[prost(uint64, tag = "3")]
    pub revision: u64,
}
/// A transaction on the log.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct TransactionRecord {
    #[prost(message, repeated, tag = "1")]
    pub conditions: ::prost::alloc::vec::Vec<ConditionRecord>,
    #[prost(message, repeated, tag = "2")]
    pub writes: ::prost::alloc::vec::Vec<WriteRecord>,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct ConditionRecord {
    #[prost(string, tag = "1")]
    pub key: ::prost::alloc::string::String,
    #[prost(uint64, optional, tag = "2")]
    pub revision: ::core::option::Option<u64>,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct WriteRecord {
    #[prost(string, tag = "1")]
    pub key: ::prost::alloc::string::String,
    #[prost(bytes = "bytes", optional, tag = "2")]
    pub value: ::core::option::Option<::prost::bytes::Bytes>,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct ResponseRecord {
    #[prost(uint64, tag = "1")]
    pub index: u64,
    #[prost(uint32, tag = "2")]
    pub outcome: u32,
    /// Why the command is unknown. `outcome` is 0 then.
    #[prost(string, tag = "3")]
    pub explanation: ::prost::alloc::string::String,
}
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct BlockRecord {
    #[prost(message, repeated, tag = "1")]
    pub answers: ::prost::alloc::vec::Vec<AnswerRecord>,
}
#[derive(Clone, Copy, PartialEq, Eq, Hash, ::prost::Message)]
pub struct AnswerRecord {
    #[prost(uint64, tag = "1")]
    pub ordinal: u64,
    #[prost(fixed64, tag = "2")]
    pub origin: u64,
    #[prost(uint64, tag = "3")]
    pub sequence: u64,
    #[prost(uint64, tag = "4")]
    pub index: u64,
    #[prost(uint32, tag = "5")]
    pub outcome: u32,
}
#[derive(Clone, Copy, PartialEq, Eq, Hash, ::prost::Message)]
pub struct HeadFrame {
    #[prost(uint64, tag = "1")]
    pub stamp: u64,
    #[prost(uint64, tag = "2")]
    pub answers_ever: u64,
}
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct ServiceFrame {
    #[prost(message, optional, tag = "1")]
    pub key: ::core::option::Option<ServiceKeyRecord>,
    #[prost(message, optional, tag = "2")]
    pub service: ::core::option::Option<ServiceRecord>,
}
#[derive(Clone, Copy, PartialEq, Eq, Hash, ::prost::Message)]
pub struct EndFrame {
    #[prost(uint64, tag = "1")]
    pub frames: u64,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct SealRecord {
    #[prost(uint32, tag = "1")]
    pub version: u32,
    #[prost(uint64, tag = "2")]
    pub term: u64,
    #[prost(uint64, tag = "3")]
    pub leader: u64,
    #[prost(uint64, tag = "4")]
    pub index: u64,
    #[prost(bytes = "bytes", tag = "5")]
    pub note: ::prost::bytes::Bytes,
    #[prost(uint64, tag = "6")]
    pub stamp: u64,
    #[prost(uint64, tag = "7")]
    pub services: u64,
    #[prost(uint64, tag = "8")]
    pub instances: u64,
    #[prost(uint64, tag = "9")]
    pub switches: u64,
    #[prost(uint64, tag = "10")]
    pub answers_ever: u64,
    #[prost(uint64, tag = "11")]
    pub key_values: u64,
}
/// A version of a configuration, as a value of the key-value table. The fields from 9 on need feature level 3.
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct ConfigRecord {
    /// UTF-8.
    #[prost(bytes = "bytes", tag = "1")]
    pub content: ::prost::bytes::Bytes,
    #[prost(string, tag = "2")]
    pub md5: ::prost::alloc::string::String,
    #[prost(string, tag = "3")]
    pub format: ::prost::alloc::string::String,
    #[prost(string, tag = "4")]
    pub app: ::prost::alloc::string::String,
    #[prost(string, tag = "5")]
    pub description: ::prost::alloc::string::String,
    #[prost(string, tag = "6")]
    pub tags: ::prost::alloc::string::String,
    #[prost(uint64, tag = "7")]
    pub created_ms: u64,
    #[prost(uint64, tag = "8")]
    pub modified_ms: u64,
    #[prost(string, tag = "9")]
    pub usage: ::prost::alloc::string::String,
    #[prost(string, tag = "10")]
    pub effect: ::prost::alloc::string::String,
    #[prost(string, tag = "11")]
    pub schema: ::prost::alloc::string::String,
    #[prost(string, tag = "12")]
    pub data_key: ::prost::alloc::string::String,
    #[prost(string, tag = "13")]
    pub author: ::prost::alloc::string::String,
    #[prost(string, tag = "14")]
    pub source: ::prost::alloc::string::String,
    #[prost(string, tag = "15")]
    pub creator: ::prost::alloc::string::String,
    #[prost(string, tag = "16")]
    pub creator_source: ::prost::alloc::string::String,
    /// Counts the writes of the configuration and of its gray versions, from 1.
    #[prost(uint64, tag = "17")]
    pub version: u64,
    /// The number of the version that it has replaced or removed. 0 if there was none.
    #[prost(uint64, tag = "18")]
    pub replaces: u64,
    #[prost(message, optional, tag = "19")]
    pub gray: ::core::option::Option<GrayRecord>,
    /// It records a removal, and has no content.
    #[prost(bool, tag = "20")]
    pub removed: bool,
    /// From feature level 4. A write without one drops that of the version that it replaces.
    #[prost(message, optional, tag = "21")]
    pub annotation: ::core::option::Option<ConfigAnnotation>,
    /// That of its write. From feature level 6.
    #[prost(message, optional, tag = "22")]
    pub review: ::core::option::Option<ConfigReview>,
}
/// Why a version was written, and what it was made from.
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct ConfigAnnotation {
    #[prost(string, tag = "1")]
    pub note: ::prost::alloc::string::String,
    /// The name of the gray version that it has made the main content.
    #[prost(string, tag = "2")]
    pub promoted: ::prost::alloc::string::String,
    /// The number of the version that it has published again.
    #[prost(uint64, tag = "3")]
    pub rolled_back_to: u64,
    /// Only in the record of a gray version.
    #[prost(message, optional, tag = "4")]
    pub base: ::core::option::Option<ConfigBase>,
}
/// The main content at the start of a gray release. Both fields are empty if there was none.
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct ConfigBase {
    #[prost(uint64, tag = "1")]
    pub version: u64,
    #[prost(string, tag = "2")]
    pub md5: ::prost::alloc::string::String,
}
/// Which clients get a gray version. The crate `config` reads the rule.
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct GrayRecord {
    #[prost(string, tag = "1")]
    pub name: ::prost::alloc::string::String,
    #[prost(sint32, tag = "2")]
    pub priority: i32,
    #[prost(string, tag = "3")]
    pub kind: ::prost::alloc::string::String,
    #[prost(string, tag = "4")]
    pub expression: ::prost::alloc::string::String,
}
/// Changes of configurations that happen together or not at all.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct ConfigWrite {
    #[prost(message, repeated, tag = "1")]
    pub changes: ::prost::alloc::vec::Vec<ConfigChange>,
    #[prost(string, tag = "2")]
    pub author: ::prost::alloc::string::String,
    /// The address of the author.
    #[prost(string, tag = "3")]
    pub source: ::prost::alloc::string::String,
    #[prost(uint64, tag = "4")]
    pub at_ms: u64,
    /// The budget of the history. It is part of the command, so that members with different settings prune alike.
    #[prost(uint64, tag = "5")]
    pub history_bytes_max: u64,
    /// Absent if the proposer knows no protection. From feature level 6.
    #[prost(message, optional, tag = "6")]
    pub guard: ::core::option::Option<ConfigGuard>,
    /// From feature level 6.
    #[prost(message, optional, tag = "7")]
    pub review: ::core::option::Option<ConfigReview>,
}
/// Publishes or removes the main content of a configuration, or a gray version.
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct ConfigChange {
    /// namespace/group/id
    #[prost(string, tag = "1")]
    pub name: ::prost::alloc::string::String,
    /// Absent for the main content.
    #[prost(message, optional, tag = "2")]
    pub gray: ::core::option::Option<GrayRecord>,
    /// Absent for a removal. The gray versions are removed with the main content.
    #[prost(message, optional, tag = "3")]
    pub put: ::core::option::Option<ConfigPut>,
    /// Needs feature level 4.
    #[prost(message, optional, tag = "7")]
    pub annotation: ::core::option::Option<ConfigAnnotation>,
    #[prost(oneof = "config_change::Expect", tags = "4, 5, 6")]
    pub expect: ::core::option::Option<config_change::Expect>,
}
/// Nested message and enum types in `ConfigChange`.
pub mod config_change {
    #[derive(Clone, PartialEq, Eq, Hash, ::prost::Oneof)]
    pub enum Expect {
        #[prost(bool, tag = "4")]
        Absent(bool),
        /// Also holds if there is no such version.
        #[prost(string, tag = "5")]
        Md5(::prost::alloc::string::String),
        #[prost(uint64, tag = "6")]
        Revision(u64),
    }
}
/// What is published. An absent field keeps its value.
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct ConfigPut {
    #[prost(bytes = "bytes", tag = "1")]
    pub content: ::prost::bytes::Bytes,
    #[prost(string, tag = "2")]
    pub md5: ::prost::alloc::string::String,
    #[prost(string, optional, tag = "3")]
    pub format: ::core::option::Option<::prost::alloc::string::String>,
    #[prost(string, optional, tag = "4")]
    pub app: ::core::option::Option<::prost::alloc::string::String>,
    #[prost(string, optional, tag = "5")]
    pub description: ::core::option::Option<::prost::alloc::string::String>,
    #[prost(string, optional, tag = "6")]
    pub tags: ::core::option::Option<::prost::alloc::string::String>,
    #[prost(string, optional, tag = "7")]
    pub usage: ::core::option::Option<::prost::alloc::string::String>,
    #[prost(string, optional, tag = "8")]
    pub effect: ::core::option::Option<::prost::alloc::string::String>,
    #[prost(string, optional, tag = "9")]
    pub schema: ::core::option::Option<::prost::alloc::string::String>,
    #[prost(string, optional, tag = "10")]
    pub data_key: ::core::option::Option<::prost::alloc::string::String>,
}
/// Records of configurations from a saved state, as version 0.2.0 restores them. They replace what has the same key.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct ConfigRestore {
    #[prost(message, repeated, tag = "1")]
    pub records: ::prost::alloc::vec::Vec<KeyValueRecord>,
}
/// Records of configurations from a saved state. A key that exists keeps its value. From feature level 4.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct ConfigCopy {
    #[prost(message, repeated, tag = "1")]
    pub records: ::prost::alloc::vec::Vec<KeyValueRecord>,
    /// Nothing is written unless each of these configurations has this as its last number.
    #[prost(btree_map = "string, uint64", tag = "2")]
    pub last_numbers: ::prost::alloc::collections::BTreeMap<::prost::alloc::string::String, u64>,
    #[prost(uint64, tag = "3")]
    pub history_bytes_max: u64,
}
/// The state in which the proposer has allowed a write. In any other state, nothing is written.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct ConfigGuard {
    /// The highest revision of a protection, or 0 if there is none.
    #[prost(uint64, tag = "1")]
    pub protections: u64,
    /// The last number of each configuration that the decision depends on.
    #[prost(btree_map = "string, uint64", tag = "2")]
    pub last_numbers: ::prost::alloc::collections::BTreeMap<::prost::alloc::string::String, u64>,
    /// Is applied together with the write. It ends a proposal.
    #[prost(message, optional, tag = "3")]
    pub transaction: ::core::option::Option<TransactionRecord>,
}
/// Why a write was allowed.
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct ConfigReview {
    /// 1 approved, 2 published draft, 3 emergency, 4 exempt role, 5 undo, 6 copy from a site, 7 copy from Nacos.
    #[prost(uint32, tag = "1")]
    pub kind: u32,
    #[prost(string, tag = "2")]
    pub proposal: ::prost::alloc::string::String,
    /// Who has approved or published the proposal.
    #[prost(string, tag = "3")]
    pub by: ::prost::alloc::string::String,
    /// The reason of an emergency.
    #[prost(string, tag = "4")]
    pub reason: ::prost::alloc::string::String,
}
/// The value of config-protection/PATTERN.
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct ProtectionRecord {
    /// 1.
    #[prost(uint32, tag = "1")]
    pub format: u32,
    #[prost(string, tag = "2")]
    pub reviewers: ::prost::alloc::string::String,
    #[prost(string, repeated, tag = "3")]
    pub exempt: ::prost::alloc::vec::Vec<::prost::alloc::string::String>,
}
/// The value of config-import/NAMESPACE/GROUP/FOLDER/MD5_OF_LOGIN. 0 stands for unknown.
#[derive(Clone, Copy, PartialEq, Eq, Hash, ::prost::Message)]
pub struct ImportRecord {
    /// The time of the latest commit in Git that was imported, in seconds since 1970.
    #[prost(uint64, tag = "1")]
    pub committed: u64,
    /// The newest revision in the .baseline of the last import that has skipped no file.
    #[prost(uint64, tag = "2")]
    pub exported: u64,
}
/// The value of config-proposal/ID.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct ProposalRecord {
    /// 1. It also stands for the body and the end.
    #[prost(uint32, tag = "1")]
    pub format: u32,
    /// The account of the author, without the data of a login. Empty without a login.
    #[prost(string, tag = "2")]
    pub account: ::prost::alloc::string::String,
    #[prost(string, tag = "3")]
    pub author: ::prost::alloc::string::String,
    #[prost(string, tag = "4")]
    pub source: ::prost::alloc::string::String,
    #[prost(string, tag = "5")]
    pub note: ::prost::alloc::string::String,
    #[prost(uint64, tag = "6")]
    pub created_ms: u64,
    #[prost(message, repeated, tag = "7")]
    pub bases: ::prost::alloc::vec::Vec<ProposalBase>,
    #[prost(uint64, tag = "8")]
    pub body_bytes: u64,
}
/// The main content and the gray versions that a configuration had when a change was proposed.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct ProposalBase {
    #[prost(string, tag = "1")]
    pub name: ::prost::alloc::string::String,
    #[prost(message, repeated, tag = "2")]
    pub versions: ::prost::alloc::vec::Vec<VersionMark>,
}
/// Identifies a version also after a restore, which changes all revisions.
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct VersionMark {
    /// Empty for the main content.
    #[prost(string, tag = "1")]
    pub gray: ::prost::alloc::string::String,
    #[prost(uint64, tag = "2")]
    pub version: u64,
    #[prost(string, tag = "3")]
    pub md5: ::prost::alloc::string::String,
    #[prost(uint64, tag = "4")]
    pub modified_ms: u64,
}
/// The values of config-proposal-part/ID/NUMBER, joined.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct ProposalBody {
    #[prost(message, repeated, tag = "1")]
    pub changes: ::prost::alloc::vec::Vec<ConfigChange>,
}
/// The value of config-proposal-end/ID.
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct ProposalEndRecord {
    /// 1 approved, 2 rejected, 3 withdrawn.
    #[prost(uint32, tag = "1")]
    pub decision: u32,
    #[prost(string, tag = "2")]
    pub by: ::prost::alloc::string::String,
    #[prost(string, tag = "3")]
    pub note: ::prost::alloc::string::String,
    #[prost(uint64, tag = "4")]
    pub at_ms: u64,
}
