//! The calls for which muster's own programs must have releases that work together (docs/reference/releases.md).
//!
//! A node refuses these calls from a command, an SDK or a site that is too old, and the SDK sends none to a node that is too old.

use muster_model::Release;

/// Whether only operators and other sites call `path`, which has no prefix. Applications of every release log in, register, subscribe
/// and read configurations.
pub fn is_operator_call(path: &str, is_read: bool) -> bool {
    match path {
        "/v3/auth/user/login" => false,
        "/v1/ns/service" => !is_read,
        "/v1/ns/cluster" | "/v1/ns/operator/switches" | "/v1/console/namespaces" | "/v2/console/namespace" => true,
        _ => path.starts_with("/v3/admin/") || path.starts_with("/v3/auth/"),
    }
}

/// Returns the release in the `User-Agent` of the command line or the SDK.
pub fn release_of_sdk(agent: &str) -> Option<Release> {
    Release::of_version(agent.strip_prefix("muster-sdk:v")?)
}

/// Returns the release in the `User-Agent` of a node of another site.
pub fn release_of_site(agent: &str) -> Option<Release> {
    Release::of_version(agent.strip_prefix("muster/")?)
}
