//! Recognizes requests that have passed a proxy, and keeps that proxy from shutting out a node that serves.
//!
//! nginx with `proxy_next_upstream http_503` counts each 503 against the node, and by default stops using the node for 10 s. So one request
//! that all running nodes refuse, for lack of a leader or because a limit is reached, would cost all applications their calls (G21).
//!
//! No proxy counts 421, but some clients reach another node only after 503. So a node that serves has one rule for all refusals:
//! **421 if a proxy could count 503 and the client does not need 503, and otherwise 503.**

use hyper::header::{HOST, HeaderMap};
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
    // Before 1.29.7, nginx uses this version by default, and adds no header.
    version == Version::HTTP_10 || has_header_of_proxy(headers)
}

pub(crate) fn has_header_of_proxy(headers: &HeaderMap) -> bool {
    let is_of_proxies =
        |name: &str| OF_PROXIES.contains(&name) || PREFIXES_OF_PROXIES.iter().any(|prefix| name.starts_with(prefix));
    headers.keys().any(|name| is_of_proxies(name.as_str()))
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
pub(crate) struct RefusedRequest {
    pub(crate) way: Way,
    pub(crate) is_post: bool,
    /// The connection comes from one of `sources.proxies`.
    pub(crate) is_proxy_named: bool,
    pub(crate) client: AfterMisdirected,
}

impl RefusedRequest {
    pub(crate) fn status(self) -> StatusCode {
        match self.proxy_could_count_503() && !self.client_needs_503() {
            true => StatusCode::MISDIRECTED_REQUEST,
            false => StatusCode::SERVICE_UNAVAILABLE,
        }
    }

    /// Whether no proxy takes [`Self::status`] for a failure of the node.
    pub(crate) fn is_harmless(self) -> bool {
        !self.proxy_could_count_503() || !self.client_needs_503()
    }

    fn proxy_could_count_503(self) -> bool {
        // nginx does not repeat a POST unless it is told to, and so does not count it.
        self.way != Way::Direct && !self.is_post
    }

    fn client_needs_503(self) -> bool {
        match self.client {
            AfterMisdirected::Repeats => false,
            AfterMisdirected::GivesUp => true,
            // A script may test for 503, or rely on a proxy that is set up for muster to try the next node.
            AfterMisdirected::Unknown => self.way != Way::Proxied || self.is_proxy_named,
        }
    }
}

/// Returns the status to send for a refusal with 503.
pub(crate) fn status_of_refusal(head: &Parts, is_proxy_named: bool, naming: &Naming) -> StatusCode {
    let conduct = naming.conduct();
    if !conduct.serves() || conduct.is_leaving() {
        return StatusCode::SERVICE_UNAVAILABLE;
    }
    let header = |name| head.headers.get(name).and_then(|value| value.to_str().ok());
    let request = RefusedRequest {
        way: Way::of(head.version, &head.headers, naming),
        is_post: head.method == Method::POST,
        is_proxy_named,
        client: Library::of_headers(header("user-agent"), header("client-version")).after_misdirected,
    };
    request.status()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A row of the manual's table: a library, and whether it tries again after 421 and after 503.
    struct Row {
        name: &'static str,
        library: &'static Library,
        repeats_421: bool,
        repeats_503: bool,
    }

    fn table() -> Vec<Row> {
        let page = include_str!("../../../../docs/reference/client-statuses.md");
        let from_head = page
            .lines()
            .skip_while(|line| !line.starts_with("| library | sign | 421 | 503 |"));
        let rows = from_head.skip(2).take_while(|line| line.starts_with('|')).map(|line| {
            let cells: Vec<_> = line.split('|').map(str::trim).collect();
            Row {
                name: cells[1],
                library: library_with(cells[2].trim_matches('`')),
                repeats_421: cells[3] == "again",
                repeats_503: cells[4] == "again",
            }
        });
        let rows = Vec::from_iter(rows);
        assert!(rows.len() > 10, "the table has moved");
        rows
    }

    fn library_with(sign: &str) -> &'static Library {
        match sign.split_once(": ") {
            Some(("Client-Version", version)) => Library::of_headers(None, Some(version)),
            Some(("Accept-Encoding", encodings)) => Library::of_eureka_renewal(false, None, Some(encodings)),
            _ => match sign {
                "lastDirtyTimestamp" => Library::of_eureka_renewal(true, None, None),
                agent => Library::of(agent),
            },
        }
    }

    fn all_requests(client: AfterMisdirected) -> Vec<RefusedRequest> {
        let mut requests = Vec::new();
        for way in [Way::Direct, Way::Unknown, Way::Proxied] {
            for (is_post, is_proxy_named) in [(false, false), (false, true), (true, false), (true, true)] {
                requests.push(RefusedRequest {
                    way,
                    is_post,
                    is_proxy_named,
                    client,
                });
            }
        }
        requests
    }

    #[test]
    fn no_library_that_tries_again_after_503_gets_a_status_that_makes_it_give_up() {
        for row in table().iter().filter(|row| row.repeats_503 && !row.repeats_421) {
            for request in all_requests(row.library.after_misdirected) {
                assert_eq!(request.status(), 503, "{}: {request:?}", row.name);
            }
        }
    }

    #[test]
    fn no_library_that_tries_again_after_421_gets_a_503_that_nginx_would_count() {
        for row in table().iter().filter(|row| row.repeats_421) {
            for request in all_requests(row.library.after_misdirected) {
                let is_counted = request.way != Way::Direct && !request.is_post;
                assert_eq!(
                    request.status(),
                    if is_counted { 421 } else { 503 },
                    "{}: {request:?}",
                    row.name
                );
                assert!(request.is_harmless());
            }
        }
    }

    #[test]
    fn a_script_gets_421_only_through_a_visible_proxy_that_is_not_set_up_for_muster() {
        for request in all_requests(AfterMisdirected::Unknown) {
            let is_misdirected = request.way == Way::Proxied && !request.is_proxy_named && !request.is_post;
            assert_eq!(request.status() == 421, is_misdirected, "{request:?}");
        }
    }
}
