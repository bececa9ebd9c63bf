//! The ways in which an OAuth2 client gets tokens.

/// Services get tokens for themselves.
pub const CLIENT_CREDENTIALS: &str = "client_credentials";
/// Users log in at the cluster, which sends them back to the client.
pub const AUTHORIZATION_CODE: &str = "authorization_code";
/// A client gets new tokens of a user who is not there.
pub const REFRESH_TOKEN: &str = "refresh_token";
/// A client asks its users for their passwords. RFC 9700 forbids it, so it only works if the settings of the cluster allow it, too.
pub const PASSWORD: &str = "password";
/// All grant types (RFC 6749).
pub const GRANT_TYPES: [&str; 4] = [CLIENT_CREDENTIALS, AUTHORIZATION_CODE, REFRESH_TOKEN, PASSWORD];
