// Generated from proto/disk/auth.proto by `cargo xtask proto`. Hash: c7113f8cf10e197c

#![allow(dead_code, unreachable_pub, clippy::all, reason = "generated code")]

#[derive(Clone, PartialEq, ::prost::Message)]
pub(crate) struct UserRecord {
    /// When the password was set, in milliseconds since the epoch. Each new password has a higher value than all before, and
    /// tokens contain it: a token with another value was issued for another password.
    #[prost(uint64, tag = "1")]
    pub password_set_ms: u64,
    #[prost(string, repeated, tag = "2")]
    pub roles: ::prost::alloc::vec::Vec<::prost::alloc::string::String>,
    /// Set since a person of the LDAP directory has logged in as this user. From feature level 5.
    #[prost(message, optional, tag = "3")]
    pub directory: ::core::option::Option<DirectoryRecord>,
    /// Earlier passwords that still log in.
    #[prost(message, repeated, tag = "4")]
    pub kept: ::prost::alloc::vec::Vec<KeptPasswordRecord>,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct KeptPasswordRecord {
    /// The `password_set_ms` of its tokens.
    #[prost(uint64, tag = "1")]
    pub set_ms: u64,
    #[prost(string, tag = "2")]
    pub hash: ::prost::alloc::string::String,
    /// When the password and its tokens end, in milliseconds since the epoch.
    #[prost(uint64, tag = "3")]
    pub until_ms: u64,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct DirectoryRecord {
    /// The roles from groups, sorted.
    #[prost(string, repeated, tag = "1")]
    pub roles: ::prost::alloc::vec::Vec<::prost::alloc::string::String>,
    /// The person was removed or locked, and has not logged in since.
    #[prost(bool, tag = "2")]
    pub has_ended: bool,
    /// The directory's id of the entry. Empty if it is unknown.
    #[prost(bytes = "vec", tag = "3")]
    pub entry_id: ::prost::alloc::vec::Vec<u8>,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct PasswordRecord {
    /// In the format of the algorithm: `$argon2id$…` or `$2a$…`.
    #[prost(string, tag = "1")]
    pub hash: ::prost::alloc::string::String,
}
#[derive(Clone, PartialEq, ::prost::Message)]
pub(crate) struct RoleRecord {
    #[prost(message, repeated, tag = "1")]
    pub permissions: ::prost::alloc::vec::Vec<PermissionRecord>,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct PermissionRecord {
    #[prost(string, tag = "1")]
    pub resource: ::prost::alloc::string::String,
    #[prost(string, tag = "2")]
    pub action: ::prost::alloc::string::String,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct SigningKeyRecord {
    #[prost(bytes = "vec", tag = "1")]
    pub secret: ::prost::alloc::vec::Vec<u8>,
    #[prost(uint64, tag = "2")]
    pub created_ms: u64,
    /// Empty if the secret also verifies.
    #[prost(bytes = "vec", tag = "3")]
    pub public_key: ::prost::alloc::vec::Vec<u8>,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct ClientRecord {
    /// The hashes of its secrets, the newest last.
    #[prost(string, repeated, tag = "1")]
    pub secrets: ::prost::alloc::vec::Vec<::prost::alloc::string::String>,
    #[prost(string, repeated, tag = "2")]
    pub roles: ::prost::alloc::vec::Vec<::prost::alloc::string::String>,
    #[prost(string, repeated, tag = "3")]
    pub scopes: ::prost::alloc::vec::Vec<::prost::alloc::string::String>,
    #[prost(string, repeated, tag = "4")]
    pub audiences: ::prost::alloc::vec::Vec<::prost::alloc::string::String>,
    #[prost(uint64, tag = "5")]
    pub token_seconds: u64,
    /// When the client was registered or lost all its tokens, in milliseconds since the epoch. It only grows, and tokens
    /// contain it.
    #[prost(uint64, tag = "6")]
    pub epoch: u64,
    #[prost(string, repeated, tag = "7")]
    pub grant_types: ::prost::alloc::vec::Vec<::prost::alloc::string::String>,
    #[prost(string, repeated, tag = "8")]
    pub redirect_uris: ::prost::alloc::vec::Vec<::prost::alloc::string::String>,
    /// It has no secret, because it runs where others could read it.
    #[prost(bool, tag = "9")]
    pub is_public: bool,
    /// Its access tokens are stored, and not JSON Web Tokens.
    #[prost(bool, tag = "10")]
    pub is_opaque: bool,
    /// How long a refresh token is valid.
    #[prost(uint64, tag = "11")]
    pub refresh_seconds: u64,
    /// Each refresh token can be used once.
    #[prost(bool, tag = "12")]
    pub rotates_refresh: bool,
    /// Its public keys, as a JSON Web Key Set. Empty: it has none.
    #[prost(string, tag = "13")]
    pub keys: ::prost::alloc::string::String,
    /// Names that other servers are told beside its roles. They allow nothing here. From feature level 3.
    #[prost(string, repeated, tag = "14")]
    pub authorities: ::prost::alloc::vec::Vec<::prost::alloc::string::String>,
    /// It may ask for any scope of other servers. From feature level 3.
    #[prost(bool, tag = "15")]
    pub any_scope: bool,
}
/// What a user allows a client, or a client has for itself, with the tokens that are stored for it.
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct AuthorizationRecord {
    /// The id of the client.
    #[prost(string, tag = "1")]
    pub client: ::prost::alloc::string::String,
    /// Empty: the client itself.
    #[prost(string, tag = "2")]
    pub user: ::prost::alloc::string::String,
    #[prost(string, tag = "3")]
    pub issuer: ::prost::alloc::string::String,
    #[prost(string, repeated, tag = "4")]
    pub audiences: ::prost::alloc::vec::Vec<::prost::alloc::string::String>,
    /// Sorted scopes, separated by spaces.
    #[prost(string, tag = "5")]
    pub scope: ::prost::alloc::string::String,
    /// The epoch of the client when it began.
    #[prost(uint64, tag = "6")]
    pub epoch: u64,
    /// When the password was set that the user had then. 0 without a user.
    #[prost(uint64, tag = "7")]
    pub password_set_ms: u64,
    /// When it began, in milliseconds since the epoch. A later one can have the same key.
    #[prost(uint64, tag = "8")]
    pub began_ms: u64,
    /// The number of its newest token.
    #[prost(uint64, tag = "9")]
    pub tokens: u64,
    /// Absent if access tokens are JSON Web Tokens.
    #[prost(message, optional, tag = "10")]
    pub access: ::core::option::Option<StoredTokenRecord>,
    #[prost(message, optional, tag = "11")]
    pub refresh: ::core::option::Option<StoredTokenRecord>,
    /// The access token before, if it was replaced shortly before its end. It is valid until then.
    #[prost(message, optional, tag = "12")]
    pub replaced: ::core::option::Option<StoredTokenRecord>,
}
/// A token. Its times are in seconds since the epoch.
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct StoredTokenRecord {
    #[prost(uint64, tag = "1")]
    pub number: u64,
    /// The number of the first refresh token that this one comes from.
    #[prost(uint64, tag = "2")]
    pub family: u64,
    #[prost(uint64, tag = "3")]
    pub issued: u64,
    #[prost(uint64, tag = "4")]
    pub expires: u64,
    #[prost(string, tag = "5")]
    pub scope: ::prost::alloc::string::String,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct UsedCodeRecord {
    /// The key of the authorization that came from it.
    #[prost(string, tag = "1")]
    pub authorization: ::prost::alloc::string::String,
    /// When the code expires, in seconds since the epoch.
    #[prost(uint64, tag = "2")]
    pub expires: u64,
}
#[derive(Clone, Copy, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct RevokedTokenRecord {
    /// When the token would have expired, in seconds since the epoch.
    #[prost(uint64, tag = "1")]
    pub expires: u64,
}
