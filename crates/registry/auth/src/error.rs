//! Why a login or a change of users, roles and permissions fails.

use muster_consensus::ProposeError;
use muster_model::{ErrorKind, HasKind, PermissionError};
use muster_persistent::{Rejection, WriteError};
use std::time::Duration;

/// Why a login or a token is refused. The texts do not reveal which users exist.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum LoginError {
    /// The user does not exist, or the password is wrong.
    #[error("unknown user or wrong password")]
    Refused,
    /// Not signed by this cluster, or revoked.
    #[error("the token is invalid or revoked, log in again")]
    TokenInvalid,
    #[error("the token has expired, log in again")]
    TokenExpired,
    /// The token names an external issuer that this cluster trusts.
    #[error("the token of {issuer} is refused: {fault}")]
    ExternalToken { issuer: String, fault: TokenFault },
    #[error("too many failed logins, try again in {} s", .retry_after.as_secs() + 1)]
    TooManyAttempts { retry_after: Duration },
    #[error("too many logins are waiting")]
    Busy,
    /// The password of a person of the LDAP directory is right. With the user of that person.
    #[error("the user {0} has no role; an administrator gives it one with: muster role add ROLE '{0}'")]
    NoRole(String),
    #[error("the LDAP directory cannot check passwords now; muster doctor says why")]
    DirectoryUnavailable,
    /// A token needs a write that fails: that of the first key, or that of the user of a person.
    #[error("no token can be signed: {0}")]
    NoKey(AccountError),
}

/// Why a person cannot sign in to the console at an identity provider. Anybody may read the texts.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ProviderError {
    #[error("there is no such identity provider")]
    Unknown,
    /// The cookie of the attempt is missing, or belongs to another one.
    #[error("this browser has not begun this login, or it took too long; try again")]
    NotBegun,
    /// The log has the reason.
    #[error("the identity provider does not answer as expected; see the log of this node")]
    Unavailable,
    /// With the error code of OAuth2.
    #[error("the identity provider has refused the login: {0}")]
    Refused(String),
    #[error("the ID token of the identity provider is refused: {0}")]
    Token(String),
    #[error("your account has no role here; ask an administrator")]
    NoRole,
    #[error("too many role rules apply to your account; ask an administrator")]
    TooManyRules,
    #[error(transparent)]
    Login(#[from] LoginError),
}

/// What is wrong with a token of an external issuer.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum TokenFault {
    #[error("it is not an access token")]
    Kind,
    #[error("its algorithm is not accepted")]
    Algorithm,
    #[error("it is for other servers, which its claim `aud` names")]
    Audience,
    #[error("its claim `sub`, `exp` or `nbf` is missing or wrong")]
    Claims,
    #[error("it is not valid yet")]
    NotYet,
    /// The issuer does not publish the key, or the keys cannot be read.
    #[error("it is signed with an unknown key")]
    Key,
    #[error("its signature is wrong")]
    Signature,
}

/// Why an OAuth2 client does not get what it asks for.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum OAuthError {
    /// The client does not exist, or the secret is wrong.
    #[error("unknown client or wrong secret")]
    InvalidClient,
    #[error(
        "a client assertion needs the id of the client in `iss` and `sub`, and the URL of access.issuer in `aud`. It is valid once, for a minute after `iat`; without `iat`, `exp` must be within ten minutes"
    )]
    InvalidAssertion,
    #[error("the client may not get this scope")]
    InvalidScope,
    #[error("the client may not get tokens for this resource")]
    InvalidTarget,
    #[error("the token was issued to another client")]
    ForeignToken,
    #[error("the client may not use this grant type")]
    UnauthorizedClient,
    /// A code or refresh token is unknown, was used, has expired, or belongs to something else.
    #[error("the code or refresh token is invalid, or was used")]
    InvalidGrant,
    /// The hash of the secret that RFC 7636 demands is missing, or no SHA-256.
    #[error("code_challenge must be the SHA-256 of code_verifier, with the method S256")]
    BadChallenge,
    /// The login of the user failed.
    #[error(transparent)]
    Login(#[from] LoginError),
    #[error("too many wrong secrets, try again in {} s", .retry_after.as_secs() + 1)]
    TooManyAttempts { retry_after: Duration },
    /// There is no key to sign a token with, or it cannot be read.
    #[error("no token can be signed")]
    NoKey,
    #[error(transparent)]
    Account(#[from] AccountError),
}

/// Why users, clients, roles or permissions were not changed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum AccountError {
    #[error("only administrators may do this, log in as one")]
    Denied,
    #[error("the name of a {0} must have 1 to {max} bytes, no control characters, and no space at either end", max = crate::NAME_BYTES_MAX)]
    BadName(&'static str),
    #[error("a password or secret must have 1 to {max} bytes", max = crate::PASSWORD_BYTES_MAX)]
    BadPassword,
    #[error("Nacos gives this password to all users whose names begin with LDAP_; choose another one")]
    SharedPassword,
    #[error("the hash of the password or secret is neither bcrypt with a cost of at most {max} nor argon2id", max = crate::records::BCRYPT_COST_MAX)]
    BadHash,
    #[error("old logins can be kept for one second to 30 days")]
    BadKeepTime,
    #[error("the user has {0} old passwords already; end its old logins first")]
    TooManyKept(usize),
    #[error("user '{0}' already exists")]
    UserExists(String),
    #[error("user '{0}' not found")]
    UserNotFound(String),
    #[error("this person logs in as the user '{0}'; give the role to that one")]
    OtherSpelling(String),
    #[error("the name '{0}' is that of a person of the LDAP directory, who could no longer log in; choose another one")]
    NameOfPerson(String),
    #[error("role '{0}' not found, give it to a user or client first")]
    RoleNotFound(String),
    #[error("user '{user}' already has the role '{role}'")]
    HasRole { user: String, role: String },
    #[error("'{user}' is the last administrator, give the role {role} to another user first; people of an LDAP directory do not count", user = .0, role = crate::ADMIN_ROLE)]
    LastAdmin(String),
    #[error("the role {role} cannot be deleted", role = crate::ADMIN_ROLE)]
    AdminRole,
    #[error("the id of a client must have 1 to 200 letters, digits and . _ ~ -")]
    BadClientId,
    #[error("a scope or audience must have visible ASCII characters without quotes and backslashes")]
    BadScope,
    #[error("such tokens must be valid for {min} to {max} s")]
    BadTokenSeconds { min: u64, max: u64 },
    #[error("the grant type '{0}' is none of {list}", list = crate::GRANT_TYPES.join(", "))]
    BadGrantType(String),
    /// A code that is sent over the network without TLS could be read by others.
    #[error(
        "'{0}' is not a valid redirect URI: it must begin with https://, http://127.0.0.1, http://localhost or the scheme of an application such as com.example.shop:, and must not contain #"
    )]
    BadRedirectUri(String),
    #[error("a client with the grant type authorization_code needs a redirect URI")]
    NoRedirectUri,
    #[error("a public client has no secret and no keys, so it cannot use client_credentials")]
    PublicClient,
    /// Nobody should send a private key.
    #[error("the keys of a client must be a JSON Web Key Set of at most 4 KiB, with public keys only")]
    BadKeys,
    #[error("client '{0}' already exists")]
    ClientExists(String),
    #[error("client '{0}' not found")]
    ClientNotFound(String),
    #[error("there is already an administrator")]
    AdminExists,
    #[error("send the token from the file bootstrap-token in the data folder of this node")]
    NoBootstrapToken,
    #[error(transparent)]
    Permission(#[from] PermissionError),
    #[error("the limit of {max} {what} is reached")]
    Full { what: &'static str, max: usize },
    #[error("the replicated key-value table is full")]
    TableFull,
    #[error("too many logins are waiting")]
    Busy,
    #[error(transparent)]
    Propose(#[from] ProposeError),
    #[error("{0}")]
    Internal(String),
}

impl From<WriteError> for AccountError {
    fn from(error: WriteError) -> Self {
        match error {
            WriteError::Propose(error) => AccountError::Propose(error),
            WriteError::Rejected(Rejection::TableFull) => AccountError::TableFull,
            WriteError::Rejected(rejection) => AccountError::Internal(rejection.to_string()),
        }
    }
}

impl HasKind for LoginError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Refused => ErrorKind::WrongPassword,
            Self::TokenInvalid => ErrorKind::TokenInvalid,
            Self::TokenExpired => ErrorKind::TokenExpired,
            Self::ExternalToken { .. } => ErrorKind::ExternalTokenRefused,
            Self::TooManyAttempts { .. } => ErrorKind::TooManyLogins,
            Self::Busy => ErrorKind::Busy,
            Self::NoRole(_) => ErrorKind::NoRole,
            Self::DirectoryUnavailable => ErrorKind::LdapUnavailable,
            Self::NoKey(error) => error.kind(),
        }
    }
}

impl HasKind for ProviderError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Unknown => ErrorKind::ProviderUnknown,
            Self::NotBegun => ErrorKind::ProviderLoginNotBegun,
            Self::Unavailable => ErrorKind::ProviderUnavailable,
            Self::Refused(_) => ErrorKind::ProviderRefused,
            Self::Token(_) => ErrorKind::ProviderTokenRefused,
            Self::NoRole => ErrorKind::ProviderGivesNoRole,
            Self::TooManyRules => ErrorKind::TooManyRoleRules,
            Self::Login(error) => error.kind(),
        }
    }
}

impl HasKind for AccountError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Denied => ErrorKind::AdminOnly,
            Self::NoBootstrapToken => ErrorKind::NoPermission,
            Self::BadPassword => ErrorKind::PasswordLength,
            Self::UserExists(_) | Self::ClientExists(_) => ErrorKind::AlreadyExists,
            Self::UserNotFound(_) | Self::RoleNotFound(_) | Self::ClientNotFound(_) => ErrorKind::NotFound,
            Self::LastAdmin(_) => ErrorKind::LastAdmin,
            Self::HasRole { .. } | Self::AdminExists => ErrorKind::Conflict,
            Self::BadName(_)
            | Self::SharedPassword
            | Self::BadHash
            | Self::BadKeepTime
            | Self::OtherSpelling(_)
            | Self::NameOfPerson(_)
            | Self::AdminRole
            | Self::BadClientId
            | Self::BadScope
            | Self::BadTokenSeconds { .. }
            | Self::BadGrantType(_)
            | Self::BadRedirectUri(_)
            | Self::NoRedirectUri
            | Self::PublicClient
            | Self::BadKeys
            | Self::Permission(_) => ErrorKind::Invalid,
            Self::Full { .. } | Self::TableFull | Self::TooManyKept(_) => ErrorKind::LimitReached,
            Self::Busy => ErrorKind::Busy,
            Self::Propose(error) => error.kind(),
            Self::Internal(_) => ErrorKind::Internal,
        }
    }
}
