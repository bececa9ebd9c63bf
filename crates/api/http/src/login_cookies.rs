//! Keeps the logins at several clusters on one host apart.
//!
//! Browsers share cookies between all ports of a host. So each cookie of a login is set twice: under a name that only its cluster uses,
//! and under the shared name, which a node reads while it does not know the cluster's id. The port cannot be a part of the name, because a
//! proxy can hide it.

use crate::origins::ORIGIN_COOKIE;
use crate::sender::{SESSION_COOKIE, cookie};
use hyper::header::{self, HeaderMap, HeaderValue};
use muster_auth::Auth;

/// The name that only this cluster uses for a cookie. `None` while the cluster has no id.
pub fn own_name(auth: &Auth, shared_name: &str) -> Option<String> {
    Some(format!("{shared_name}_{:08x}", auth.cluster_id()? as u32))
}

/// Repeats the cookies of this cluster under their shared names. They then count for all later code, because the last cookie of a name does.
pub(crate) fn prefer_own(auth: &Auth, headers: &mut HeaderMap) {
    for shared_name in [SESSION_COOKIE, ORIGIN_COOKIE] {
        if let Some(name) = own_name(auth, shared_name)
            && let Some(value) = cookie(headers, &name)
            && let Ok(repeated) = HeaderValue::from_bytes(format!("{shared_name}={value}").as_bytes())
        {
            headers.append(header::COOKIE, repeated);
        }
    }
}
