//! The records of access control, as stored in the replicated key-value table.

pub(crate) use crate::proto::{
    AuthorizationRecord, ClientRecord, DirectoryRecord, KeptPasswordRecord, PasswordRecord, PermissionRecord,
    RevokedTokenRecord, RoleRecord, SigningKeyRecord, StoredTokenRecord, UsedCodeRecord, UserRecord,
};
use muster_runtime::CLOCK_ERROR_MS_MAX;

/// The role that may do everything, as Nacos calls it.
pub const ADMIN_ROLE: &str = "ROLE_ADMIN";
/// Maximum length of the names of users and roles in bytes. Nacos stores 50 characters.
pub const NAME_BYTES_MAX: usize = 200;
/// Maximum length of a password in bytes.
pub const PASSWORD_BYTES_MAX: usize = 1_024;
/// The highest cost of bcrypt that is accepted: 2^14 rounds take about a second. Nacos uses 10.
pub(crate) const BCRYPT_COST_MAX: u32 = 14;

/// Start of the keys of users. The name follows.
pub(crate) const USERS: &str = "auth/user/";
/// Start of the keys of roles. The name follows.
pub(crate) const ROLES: &str = "auth/role/";
/// Start of the keys that sign tokens. An id follows.
pub(crate) const SIGNING_KEYS: &str = "auth/key/";
/// Start of the keys of OAuth2 clients. The id follows.
pub(crate) const CLIENTS: &str = "auth/client/";
/// Start of the keys that sign OAuth2 tokens. An id follows.
pub(crate) const OAUTH_KEYS: &str = "auth/oauth-key/";
/// Start of the keys of revoked OAuth2 tokens. The id of the client, a slash and the id of the token follow.
pub(crate) const REVOKED_TOKENS: &str = "auth/revoked-token/";
/// Start of the keys of logins that were ended. The hash of the user and that of the token follow.
pub(crate) const ENDED_LOGINS: &str = "auth/ended-login/";
/// Start of the keys that sign what only this cluster reads. A number follows.
pub(crate) const SEAL_KEYS: &str = "auth/seal-key/";
/// Start of the keys of authorizations. Issuing tokens changes them, so they do not count as a change of rights: whatever ends one also
/// adds a revoked token.
pub(crate) const AUTHORIZATIONS: &str = "auth/authorization/";
/// Start of the keys of authorization codes that were used. The id of the code follows.
pub(crate) const USED_CODES: &str = "auth/used-code/";
/// Start of the keys of password hashes. The name of the user follows. They are separate records, so that a new hash of the same
/// password does not count as a change of rights.
pub(crate) const PASSWORDS: &str = "auth/password/";

pub(crate) fn user_key(name: &str) -> String {
    format!("{USERS}{name}")
}

pub(crate) fn password_key(user: &str) -> String {
    format!("{PASSWORDS}{user}")
}

pub(crate) fn role_key(name: &str) -> String {
    format!("{ROLES}{name}")
}

pub(crate) fn client_key(id: &str) -> String {
    format!("{CLIENTS}{id}")
}

/// Whether a change of this key can change what somebody may do.
pub(crate) fn concerns_rights(key: &str) -> bool {
    [
        USERS,
        ROLES,
        SIGNING_KEYS,
        CLIENTS,
        OAUTH_KEYS,
        REVOKED_TOKENS,
        ENDED_LOGINS,
    ]
    .iter()
    .any(|start| key.starts_with(start))
}

impl UserRecord {
    pub(crate) fn new(password_set_ms: u64, roles: Vec<String>) -> Self {
        Self {
            password_set_ms,
            roles,
            directory: None,
            kept: Vec::new(),
        }
    }

    /// Returns the `password_set_ms` for a new password. No token of the user has it.
    pub(crate) fn next_set_ms(&self, now_ms: u64) -> u64 {
        let of_kept = self.kept.iter().map(|kept| kept.set_ms);
        now_ms.max(of_kept.fold(self.password_set_ms, u64::max) + 1)
    }
}

impl RevokedTokenRecord {
    /// The time until which the record is needed, in seconds since the epoch. The clock of another member can be behind, and the token
    /// would be valid there again.
    pub(crate) fn needed_until(&self) -> u64 {
        self.expires.saturating_add(CLOCK_ERROR_MS_MAX / 1_000)
    }
}
