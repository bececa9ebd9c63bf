//! Which users stand for people of an LDAP directory, and which have a password of their own.
//!
//! As in Nacos, the user `LDAP_<name>` holds the roles of the person `<name>`. Nacos gives all these users the same known password, so
//! that password is never a login here. An administrator can give such a user another password, which makes it a local user.

use crate::password::is_bcrypt;
use muster_model::{NACOS_DEFAULT_PASSWORD, NACOS_LDAP_PREFIX};

/// In place of the hash of a user who has no password. Every release refuses all passwords for it.
pub(crate) const NO_PASSWORD: &str = "!";

pub(crate) fn user_of(person: &str) -> String {
    format!("{NACOS_LDAP_PREFIX}{person}")
}

/// Returns the name in the directory, if `user` is named like a person.
pub(crate) fn person_of(user: &str) -> Option<&str> {
    user.strip_prefix(NACOS_LDAP_PREFIX)
}

/// Whether a stored hash belongs to a password of the user's own. Releases before 0.4.0 have copied Nacos's bcrypt hashes for people.
pub(crate) fn is_own_hash(user: &str, hash: &str) -> bool {
    hash != NO_PASSWORD && !(person_of(user).is_some() && is_bcrypt(hash))
}

/// Whether this is the login that Nacos gives every person. After such a login, releases before 0.4.0 have stored a hash of their own.
pub(crate) fn is_shared_login(user: &str, password: &str) -> bool {
    person_of(user).is_some() && password == NACOS_DEFAULT_PASSWORD
}
