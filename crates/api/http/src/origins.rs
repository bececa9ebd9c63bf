//! Decides which web pages may use the API.
//!
//! Browsers send the origin of a page with its requests to other servers. Pages of this node may do everything that its address
//! allows. Pages of other origins may if the settings name them; otherwise they cannot read responses, change anything, or use
//! what is meant for operators. Programs other than browsers send no origin.
//!
//! The owner of a domain can let its name resolve to the address of this node (DNS rebinding). The browser then treats a page of
//! that domain as a page of this node. Where requests need no login, such names are therefore accepted from browsers only if the
//! settings contain them.
//!
//! A proxy can hide the name that the browser uses, and without TLS the browser does not compare the origins itself. Two cookies of the
//! console then tell its pages from others: [`SITE_COOKIE`] before a login, and [`ORIGIN_COOKIE`] after it.

use crate::config::Config;
use crate::endpoint::Endpoint;
use crate::sender::{cookie, session_token};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hyper::Method;
use hyper::header::{self, HeaderMap, HeaderValue};
use hyper::http::request::Parts;
use muster_auth::Mode;
use muster_model::Access;
use ring::digest::{SHA256, digest};
use std::net::Ipv4Addr;

/// Each page of the console sets it. Browsers do not send it with requests that other sites start.
pub const SITE_COOKIE: &str = "muster_site";
/// Has the [`proof`] of the origin at which somebody has signed in.
pub const ORIGIN_COOKIE: &str = "muster_origin";
/// The script of the console sends it. A page of another origin has to ask the node first, which refuses.
const SCRIPT_HEADER: &str = "muster-console";

/// Binds a login to an origin. Other hosts of the same site can set cookies, but they do not know the token.
pub fn proof(token: &str, origin: &str) -> String {
    URL_SAFE_NO_PAD.encode(digest(&SHA256, format!("{origin} {token}").as_bytes()))
}

/// Where a request comes from.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Page {
    /// A page of this node, or a program that is not a browser.
    Own,
    /// Named in the settings.
    Allowed,
    Foreign,
}

impl Page {
    pub(crate) fn of(headers: &HeaderMap, allowed: &[String], access: Mode) -> Self {
        let Some(origin) = headers.get(header::ORIGIN) else {
            return Page::Own;
        };
        if is_allowed(origin, allowed) {
            return Page::Allowed;
        }
        match host(headers) {
            Some(host) if is_at(origin, host) && is_own_name(host, access) => Page::Own,
            _ => Page::Foreign,
        }
    }
}

/// Whether the page that sends this request may do so. `endpoint` is `None` for a path that does not exist.
pub(crate) fn may_send(head: &Parts, endpoint: Option<&Endpoint>, is_page: bool, config: &Config) -> bool {
    let only_reads = matches!(head.method, Method::GET | Method::HEAD);
    if is_page {
        return only_reads || is_console(&head.headers, endpoint, config);
    }
    let is_for_operators = endpoint.is_some_and(|endpoint| matches!(endpoint.access, Access::Admin(_)));
    let page = Page::of(&head.headers, &config.allowed_origins, config.access);
    page != Page::Foreign || (only_reads && !is_for_operators)
}

/// Whether a browser calls a node without logins by a name that a website can control. Programs use any alias of the node.
pub(crate) fn may_be_rebound(headers: &HeaderMap, config: &Config) -> bool {
    let is_browser = || {
        // A script can change `Accept-Language`, but not remove it. It cannot touch the headers `Sec-Fetch-*`, of which a browser sends
        // all or none. Node's `fetch` sends only one.
        let is_node = headers.contains_key("sec-fetch-mode") && !headers.contains_key("sec-fetch-site");
        let agent = headers.get(header::USER_AGENT).and_then(|agent| agent.to_str().ok());
        let is_named = agent.is_some_and(|agent| agent.starts_with("Mozilla/") && !agent.contains("PowerShell/"));
        is_named || headers.contains_key(header::ACCEPT_LANGUAGE) && !is_node
    };
    let is_foreign = |host: &str| {
        let mut allowed = config
            .allowed_origins
            .iter()
            .filter_map(|origin| origin.split_once("://"));
        !is_own_name(host, config.access) && !allowed.any(|(_, it)| name_of(it).eq_ignore_ascii_case(name_of(host)))
    };
    let is_allowed_page = || {
        headers
            .get(header::ORIGIN)
            .is_some_and(|it| is_allowed(it, &config.allowed_origins))
    };
    config.access != Mode::Enforced && is_browser() && host(headers).is_some_and(is_foreign) && !is_allowed_page()
}

/// Whether a page of the console sends the request. Browsers add the cookie of the console by themselves, so nobody else may change
/// something with it. Programs do not use the console, so a request without these headers is refused.
fn is_console(headers: &HeaderMap, endpoint: Option<&Endpoint>, config: &Config) -> bool {
    let (Some(origin), Some(host)) = (headers.get(header::ORIGIN), host(headers)) else {
        return false;
    };
    // Against DNS rebinding, it is not enough that the page comes from the name that it calls.
    let is_trusted_name = is_own_name(host, config.access) || is_allowed(origin, &config.allowed_origins);
    match compare_origin(headers, origin, host) {
        OriginMatch::Other => false,
        OriginMatch::Same if is_trusted_name => true,
        OriginMatch::Same | OriginMatch::Unknown => is_console_behind_proxy(headers, origin, endpoint, config),
    }
}

/// Whether a page comes from the origin to which it sends a request.
enum OriginMatch {
    Same,
    Other,
    /// The origin differs from the header `Host`, which a proxy may have replaced.
    Unknown,
}

fn compare_origin(headers: &HeaderMap, origin: &HeaderValue, host: &str) -> OriginMatch {
    // If the browser uses TLS, it compares the origins itself. It then also detects a page of the same name without TLS, which somebody
    // in the network can have changed.
    match headers.get("sec-fetch-site").map(HeaderValue::as_bytes) {
        Some(b"same-origin") => OriginMatch::Same,
        Some(b"same-site" | b"cross-site") => OriginMatch::Other,
        _ if is_at(origin, host) => OriginMatch::Same,
        _ => OriginMatch::Unknown,
    }
}

/// Recognizes the console by its cookies, because the header `Host` proves nothing.
fn is_console_behind_proxy(
    headers: &HeaderMap,
    origin: &HeaderValue,
    endpoint: Option<&Endpoint>,
    config: &Config,
) -> bool {
    let origin_text = origin.to_str().unwrap_or_default();
    let Some((_, page_host)) = origin_text.split_once("://") else {
        return false;
    };
    let action = Action::of(endpoint);
    let cookies_fit = cookies_fit(headers, origin_text, action);
    if config.access == Mode::Enforced {
        return cookies_fit;
    }

    // In the other modes nothing checks the token, so another host of the site could invent a token and its proof.
    if cookie(headers, SITE_COOKIE).is_none() {
        return false;
    }
    if is_allowed(origin, &config.allowed_origins) {
        return true;
    }
    if !is_own_name(page_host, config.access) {
        return false;
    }
    let is_from_script = headers.contains_key(SCRIPT_HEADER);
    match action {
        Action::Change => is_from_script,
        Action::SignIn | Action::Public => is_from_script || cookies_fit,
    }
}

/// What a form of the console does.
#[derive(Clone, Copy)]
enum Action {
    SignIn,
    /// Anything else that needs no permission, such as signing out.
    Public,
    Change,
}

impl Action {
    fn of(endpoint: Option<&Endpoint>) -> Self {
        match endpoint.filter(|endpoint| endpoint.access == Access::Public) {
            Some(endpoint) if endpoint.path.ends_with("/sign-in") => Self::SignIn,
            Some(_) => Self::Public,
            None => Self::Change,
        }
    }
}

/// A request that uses a login must come from the origin at which the login began. One that uses none must come from the same site.
fn cookies_fit(headers: &HeaderMap, origin: &str, action: Action) -> bool {
    match (action, session_token(headers)) {
        (Action::Change | Action::Public, Some(token)) => cookie(headers, ORIGIN_COOKIE) == Some(&proof(token, origin)),
        // Other hosts of the same site pass, too. They gain nothing, because they can also set the cookie of a login of their own.
        (Action::SignIn, _) | (Action::Public, None) => cookie(headers, SITE_COOKIE).is_some(),
        (Action::Change, None) => false,
    }
}

/// Returns a host without its port.
fn name_of(host: &str) -> &str {
    let parts = host.rsplit_once(':').filter(|(_, port)| !port.ends_with(']'));
    parts.map_or(host, |(name, _)| name)
}

fn is_allowed(origin: &HeaderValue, allowed: &[String]) -> bool {
    allowed.iter().any(|allowed| allowed.as_bytes() == origin.as_bytes())
}

fn host(headers: &HeaderMap) -> Option<&str> {
    headers.get(header::HOST)?.to_str().ok()
}

/// Whether a page of this origin comes from `host`.
fn is_at(origin: &HeaderValue, host: &str) -> bool {
    let asked = origin.to_str().ok().and_then(|origin| origin.split_once("://"));
    asked.is_some_and(|(_, asked)| asked.eq_ignore_ascii_case(host))
}

/// Whether a page that has this host for its own comes from this node. Without logins only an address proves it, and a name without
/// a dot, which nobody can register.
fn is_own_name(host: &str, access: Mode) -> bool {
    let name = name_of(host);
    access == Mode::Enforced || !name.contains('.') || name.parse::<Ipv4Addr>().is_ok()
}

/// Whether a browser asks if a page may send the request.
pub(crate) fn is_preflight(head: &Parts) -> bool {
    head.method == Method::OPTIONS && head.headers.contains_key(header::ACCESS_CONTROL_REQUEST_METHOD)
}

/// Tells the browser that the page may send requests and read the responses.
pub(crate) fn allow(request: &HeaderMap, response: &mut HeaderMap) {
    let Some(origin) = request.get(header::ORIGIN) else {
        return;
    };
    response.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin.clone());
    response.insert(
        header::ACCESS_CONTROL_ALLOW_CREDENTIALS,
        HeaderValue::from_static("true"),
    );
    response.append(header::VARY, HeaderValue::from_static("Origin"));
    if request.contains_key(header::ACCESS_CONTROL_REQUEST_METHOD) {
        response.insert(
            header::ACCESS_CONTROL_ALLOW_METHODS,
            HeaderValue::from_static("GET,HEAD,POST,PUT,PATCH,DELETE"),
        );
        if let Some(wanted) = request.get(header::ACCESS_CONTROL_REQUEST_HEADERS) {
            response.insert(header::ACCESS_CONTROL_ALLOW_HEADERS, wanted.clone());
        }
        response.insert(header::ACCESS_CONTROL_MAX_AGE, HeaderValue::from_static("18000"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page(host: &'static str, origin: &'static str) -> Page {
        page_with(Mode::Open, host, origin)
    }

    fn page_with(access: Mode, host: &'static str, origin: &'static str) -> Page {
        let mut headers = HeaderMap::new();
        headers.insert(header::HOST, HeaderValue::from_static(host));
        headers.insert(header::ORIGIN, HeaderValue::from_static(origin));
        Page::of(&headers, &["https://portal.example".to_owned()], access)
    }

    #[test]
    fn a_page_is_known_by_its_origin() {
        assert_eq!(page("a:8848", "http://A:8848"), Page::Own);
        assert_eq!(page("a:8848", "https://portal.example"), Page::Allowed);
        for foreign in [
            "http://a",
            "http://a:8849",
            "http://a:8848.evil",
            "null",
            "a:8848",
            "portal.example",
            "",
        ] {
            assert_eq!(page("a:8848", foreign), Page::Foreign, "{foreign}");
        }
        assert_eq!(Page::of(&HeaderMap::new(), &[], Mode::Open), Page::Own);
    }

    #[test]
    fn a_public_host_name_is_accepted_only_if_the_node_requires_logins() {
        let own = |access, host, origin| page_with(access, host, origin) == Page::Own;
        assert!(own(Mode::Open, "10.0.0.1:8848", "http://10.0.0.1:8848"));
        assert!(own(Mode::Open, "[::1]:8848", "http://[::1]:8848"));
        for access in [Mode::Open, Mode::Observe, Mode::Enforced] {
            let is_own = own(access, "evil.example:8848", "http://evil.example:8848");
            assert_eq!(is_own, access == Mode::Enforced, "{access:?}");
        }
    }
}
