//! Access control: users, OAuth2 clients, roles, permissions, passwords and tokens.
//!
//! ```text
//! http, grpc ──credentials──> Auth ──> Caller { principal, permissions }
//!                              │ reads
//!                              └─────> replicated key-value table `auth/…` (muster_persistent)
//! ```
//! - [`Auth::caller`] finds out who sends a request, and what they may do. It answers from memory: a verified token is remembered until
//!   somebody changes a user, a role or a permission.
//! - [`Auth::login`] checks a password and issues a token. A token is signed and stored nowhere, so logins cost no replication.
//! - [`Auth::issue_token`] does the same for OAuth2 clients. The rights of such a token are those of the client, limited by its scope.
//! - [`Auth::approve`] lets a user authorize an OAuth2 client, and [`Auth::exchange_code`] gives that client tokens for the user. Only
//!   refresh tokens are stored, unless the client is set to use opaque access tokens, which are stored, too.
//! - A change is replicated by Raft, and every member then sees it after some milliseconds. [`Auth::changes`] reports it, so that open
//!   streams can be checked again.
//! - Tokens of external issuers are accepted, too. [`IssuerConfig`] names a trusted issuer and the roles that its tokens get.
//!   [`Auth::begin_provider_login`] lets people sign in to the console through such an issuer.
//! - With [`LdapConfig`], a name without a local user logs in at an LDAP directory, and gets a token of the user `LDAP_<name>`. Each member
//!   periodically asks the directory about these people, and ends the tokens of those who were removed or locked.
//! - Hashing passwords is slow on purpose. It runs on a few threads, whose priority is low while many passwords are wrong. A caller that guesses passwords is refused with
//!   [`LoginError::TooManyAttempts`].
//! - [`Auth::record`] adds changes and refused requests to the audit log.
//!
//! A token contains the time when the password of its user was set. A new password therefore revokes all tokens of that user, unless
//! [`OldLogins::Keep`] keeps the old password for a while. [`Auth::running_clients`] says who still uses it. [`Auth::log_out`] revokes a
//! single token.

mod access_token;
mod accounts;
mod assertion;
mod attempts;
mod audit;
mod audit_copies;
mod audit_store;
mod auth;
mod authorizations;
mod client_login;
mod client_table;
mod clients;
mod document;
mod error;
mod expiring;
mod first_admin;
mod grant_types;
mod hashing;
mod issuers;
mod jwk;
mod jwt;
mod key_readings;
mod keyring;
mod last_token;
mod ldap;
mod ldap_login;
mod ldap_rows;
mod ldap_users;
mod login;
mod login_attempt;
mod logouts;
mod manage;
mod manage_clients;
mod metrics;
mod nacos_tokens;
mod oauth;
mod open_mode;
mod password;
mod people;
mod proto;
mod provider;
mod provider_login;
mod provider_session;
mod records;
mod redirects;
mod roles;
mod rotation;
mod running_clients;
mod sealed;
mod secret;
mod signing_keys;
mod stored_secret;
mod table;
#[cfg(test)]
mod tests;
mod token;
mod token_cache;
mod user_tokens;
mod users;

pub use access_token::{AccessClaims, JwtType, PublicKey};
pub use accounts::{Grant, ImportedUser, User};
pub use audit::{AuditEntry, AuditEvent, AuditOrigin, Outcome};
pub use audit_copies::{AuditBatch, AuditCursor, AuditReplica};
pub use auth::{Auth, Config, Credentials, Mode};
pub use authorizations::Authorization;
pub use client_table::{ClientInfo, ClientKind, ConnectedClients, HttpRequest, PlainConnection};
pub use clients::{ChosenSecret, OAuthClient, OAuthClientEdit};
pub use error::{AccountError, LoginError, OAuthError, ProviderError, TokenFault};
pub use first_admin::{FIRST_ADMIN, FirstPassword};
pub use grant_types::{AUTHORIZATION_CODE, CLIENT_CREDENTIALS, GRANT_TYPES, PASSWORD, REFRESH_TOKEN};
pub use issuers::{ConsoleClient, IssuerConfig, RoleRule};
pub use last_token::LastToken;
pub use ldap::{GroupRule, LdapConfig};
pub use login::{NO_TOKEN, Session};
pub use manage::Request;
pub use muster_ldap::Servers as LdapCheck;
pub use nacos_tokens::{LINK_KEY, NacosKey};
pub use oauth::{AccessToken, AuthenticatedClient, TokenRequest};
pub use password::generate_password;
pub use provider_login::{Callback, ProviderRedirect};
pub use records::{ADMIN_ROLE, NAME_BYTES_MAX, PASSWORD_BYTES_MAX};
pub use rotation::{KEEP_DEFAULT, OldLogins};
pub use running_clients::{LoginState, RunningClient};
pub use secret::{TokenSecret, TokenSecretError, UnsafeTokenSecret};
pub use stored_secret::{SECRETS_RENEWED_EVERY, SITES_KEY};
pub use user_tokens::{AuthorizationRequest, CodeExchange};
