//! Recognizes requests that have passed a proxy, and keeps that proxy from shutting out a node that serves.
//!
//! nginx with `proxy_next_upstream http_503` counts each 503 against the node, and by default stops using the node for 10 s. So one request
//! that all running nodes refuse, for lack of a leader or because a limit is reached, would cost all applications their calls (G21).
//!
//! So a node that serves refuses with 421, which no proxy counts, unless the client may rely on 503 to reach another node.

use hyper::header::{HOST, HeaderMap, USER_AGENT};
use hyper::http::request::Parts;
use hyper::{Method, StatusCode, Version};
use muster_naming::Naming;
use muster_wire::{AfterMisdirected, Library};

/// Headers that a proxy adds. The sender of such a request is somebody else than the connection says.
const OF_PROXIES: [&str; 3] = ["forwarded", "via", "x-real-ip"];
/// Istio before 1.10 and Linkerd before 2.11 connect from 127.0.0.1, and add no `X-Forwarded-For`. Istio's Envoy adds
/// `X-Forwarded-Proto`, and Linkerd adds `l5d-client-id`.
const PREFIXES_OF_PROXIES: [&str; 3] = ["x-forwarded-", "x-envoy-", "l5d-"];

/// Whether a request shows that it has passed a proxy.
pub(crate) fn shows_proxy(version: Version, headers: &HeaderMap) -> bool {
    let is_of_proxies =
        |name: &str| OF_PROXIES.contains(&name) || PREFIXES_OF_PROXIES.iter().any(|prefix| name.starts_with(prefix));
    // With its defaults, nginx adds no header, but it uses this version.
    version == Version::HTTP_10 || headers.keys().any(|name| is_of_proxies(name.as_str()))
}

/// How a request has reached this node, as far as its head tells.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Way {
    /// The client has named the member address of this node.
    Direct,
    /// Another name of this node, a TCP balancer, or a proxy that adds no header.
    Unknown,
    Proxied,
}

impl Way {
    pub(crate) fn of(version: Version, headers: &HeaderMap, naming: &Naming) -> Self {
        let host = headers.get(HOST).and_then(|host| host.to_str().ok());
        let view = naming.membership().view();
        let mut own = view.members.iter().filter(|seen| seen.member.id == view.local);
        let names_this_node = own.any(|seen| host == Some(&*seen.member.client_address));
        match (shows_proxy(version, headers), names_this_node) {
            (true, _) => Self::Proxied,
            (false, true) => Self::Direct,
            (false, false) => Self::Unknown,
        }
    }
}

/// A request that a node refuses although it serves.
#[derive(Clone, Copy, Debug)]
struct RefusedRequest {
    way: Way,
    is_post: bool,
    /// The connection comes from one of `sources.proxies`.
    is_proxy_named: bool,
    client: AfterMisdirected,
}

impl RefusedRequest {
    fn status(self) -> StatusCode {
        let is_misdirected = match (self.way, self.client) {
            (Way::Direct, _) => false,
            // nginx does not repeat a POST unless it is told to, and so does not count it.
            _ if self.is_post => false,
            (_, AfterMisdirected::Repeats) => true,
            (_, AfterMisdirected::GivesUp) | (Way::Unknown, _) => false,
            // A named proxy is set up for muster, with `max_fails=0`. Scripts rely on it to try the next node after 503.
            (Way::Proxied, AfterMisdirected::Unknown) => !self.is_proxy_named,
        };
        match is_misdirected {
            true => StatusCode::MISDIRECTED_REQUEST,
            false => StatusCode::SERVICE_UNAVAILABLE,
        }
    }
}

/// Returns the status to send for a refusal with 503.
pub(crate) fn status_of_refusal(head: &Parts, is_proxy_named: bool, naming: &Naming) -> StatusCode {
    let conduct = naming.conduct();
    if !conduct.serves() || conduct.is_leaving() {
        return StatusCode::SERVICE_UNAVAILABLE;
    }
    let agent = head.headers.get(USER_AGENT).and_then(|agent| agent.to_str().ok());
    let request = RefusedRequest {
        way: Way::of(head.version, &head.headers, naming),
        is_post: head.method == Method::POST,
        is_proxy_named,
        client: Library::of_headers(agent, None).after_misdirected,
    };
    request.status()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_gets_421_where_a_proxy_could_count_it_and_nobody_relies_on_503() {
        for (way, facts, status) in [
            (Way::Direct, "repeats", 503),
            (Way::Unknown, "", 503),
            (Way::Unknown, "repeats", 421),
            (Way::Proxied, "", 421),
            (Way::Proxied, "gives up", 503),
            (Way::Proxied, "post repeats", 503),
            (Way::Proxied, "named", 503),
            (Way::Proxied, "named repeats", 421),
        ] {
            let request = RefusedRequest {
                way,
                is_post: facts.contains("post"),
                is_proxy_named: facts.contains("named"),
                client: match facts {
                    "gives up" => AfterMisdirected::GivesUp,
                    _ if facts.contains("repeats") => AfterMisdirected::Repeats,
                    _ => AfterMisdirected::Unknown,
                },
            };
            assert_eq!(request.status(), status, "{request:?}");
        }
    }
}
