//! A request for a page: who the visitor is and what it prefers, and the responses for it.

use super::state::Console;
use crate::assets::compressed;
use crate::html::Texts;
use crate::html::frame::{Options, Theme, Visitor};
use crate::html::label::ClusterLabel;
use axum::extract::FromRequestParts;
use hyper::header::{self, HeaderMap, HeaderValue};
use hyper::http::request::Parts;
use hyper::{StatusCode, Uri};
use maud::Html;
use muster_auth::Mode;
use muster_http::describe::Describe;
use muster_http::extract::{self, RawParams};
use muster_http::failure::Failure;
use muster_http::listings;
use muster_http::reply::Reply;
use muster_http::sender::{cookie, session_token};
use muster_model::{Access, Caller, Principal, Resource};
use muster_naming::Context;
use muster_operations::ask_members::answering;
use muster_operations::recent_changes::{LatestChanges, Query, latest};
use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hasher};
use std::ops::Deref;
use std::sync::Arc;

/// Nothing from other servers, no inline script, no frames, and forms only to this node.
const CONTENT_SECURITY: HeaderValue = HeaderValue::from_static(
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; form-action 'self'; \
     frame-ancestors 'none'; base-uri 'none'",
);
pub(crate) const OPTIONS_COOKIE: &str = "muster_options";

/// A request for a page, with the state of the console. The frame of every page needs all of it.
pub(crate) struct Visit {
    console: Arc<Console>,
    pub(crate) context: Context,
    pub(crate) form: RawParams,
    pub(crate) headers: HeaderMap,
    pub(crate) uri: Uri,
}

impl FromRequestParts<Arc<Console>> for Visit {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, console: &Arc<Console>) -> Result<Self, Failure> {
        Ok(Self {
            console: console.clone(),
            context: extract::Caller::from_request_parts(parts, console).await?.context,
            form: RawParams::of(parts),
            headers: parts.headers.clone(),
            uri: parts.uri.clone(),
        })
    }
}

impl Describe for Visit {}

impl Deref for Visit {
    type Target = Console;

    fn deref(&self) -> &Console {
        &self.console
    }
}

impl Visit {
    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name).and_then(|value| value.to_str().ok())
    }

    /// The members whose clients a page lacks: the `silent` ones, and those that count as dead. These may only be cut off, and keep theirs.
    pub(crate) fn missing_members(&self, silent: impl IntoIterator<Item = u64>) -> Vec<u64> {
        let mut missing = BTreeSet::from_iter(silent);
        for (member, answers) in answering(&self.naming) {
            if answers.is_err() {
                missing.insert(member.0);
            }
        }
        missing.into_iter().collect()
    }

    /// A cluster without a name is called by the address that the request names.
    pub(crate) fn label_or_address(&self) -> ClusterLabel {
        let address = || self.header("host").map(str::to_owned);
        ClusterLabel {
            name: self.label.name.clone().or_else(address),
            colour: self.label.colour.clone(),
        }
    }

    /// Returns the latest changes that the visitor may read, `count` at most. It waits for its turn among the long lists.
    pub(crate) async fn latest_changes(&self, query: Query, count: usize) -> Result<LatestChanges, Failure> {
        let turns = &self.server.listings.fair_queue;
        let found = latest(&self.operations, &self.naming, &self.context, turns, query, count);
        found.await.map_err(listings::refused)
    }
}

/// Whether the script of an open page asks. It does so again and again, and accepts an answer that is up to a second old.
pub(crate) fn asks_again(headers: &HeaderMap) -> bool {
    headers.get(header::CACHE_CONTROL).is_some_and(|it| it == "max-age=1")
}

/// Reads what the visitor prefers: from the cookie, and the language otherwise from the browser.
pub(crate) fn options(headers: &HeaderMap) -> Options {
    let accepted = headers.get(header::ACCEPT_LANGUAGE).and_then(|text| text.to_str().ok());
    let usual = Options {
        texts: accepted.and_then(Texts::accepted).unwrap_or_default(),
        ..Options::default()
    };
    let mut parts = cookie(headers, OPTIONS_COOKIE).unwrap_or_default().split('.');
    let mut next = || parts.next().unwrap_or_default();
    Options {
        texts: Texts::of_code(next()).unwrap_or(usual.texts),
        theme: Theme::parse(next()).unwrap_or(usual.theme),
        single_keys: next() != "off",
    }
}

pub(super) fn page_name(call: &Visit) -> &str {
    call.uri.path().rsplit('/').next().unwrap_or_default()
}

/// The URL of this node, with the host and the port that the browser has used.
pub(crate) fn own_address(call: &Visit) -> String {
    format!(
        "{}://{}",
        call.server.scheme(&call.headers),
        call.header("host").unwrap_or_default()
    )
}

/// The address of this page, relative to the folder of the console.
pub(crate) fn here(call: &Visit) -> String {
    let page = page_name(call);
    match call.uri.query() {
        Some(query) => format!("{page}?{query}"),
        None => page.to_owned(),
    }
}

/// Who has signed in, also if access control is off.
pub(super) fn signed_in(call: &Visit) -> Option<Arc<Caller>> {
    call.auth.recheck(session_token(&call.headers)?)
}

pub(crate) fn visitor(call: &Visit) -> Visitor {
    let caller = signed_in(call);
    if let Some(Principal::External(external)) = caller.as_ref().map(|caller| &caller.principal)
        && let Some(session) = &external.session
    {
        return Visitor::External(session.name.to_string());
    }
    match caller.as_ref().and_then(|caller| caller.principal.user()) {
        Some(name) if call.auth.is_person(name) => Visitor::External(name.to_owned()),
        Some(name) => Visitor::User(name.to_owned()),
        None if call.server.config.access == Mode::Open => Visitor::Anybody,
        None => Visitor::SignedOut,
    }
}

/// Whether the visitor may do this. Pages leave out what it may not do; the server checks it again.
pub(crate) fn may(call: &Visit, access: Access, resource: Resource<'_>) -> bool {
    call.server.config.access != Mode::Enforced || call.context.caller.allows(access, resource)
}

/// Whether the visitor may write or propose anywhere, as a clone into another namespace needs.
pub(crate) fn may_clone(call: &Visit) -> bool {
    call.configs.has_protections() || may(call, muster_http::endpoint::WRITE, Resource::Anything)
}

/// The response with a page.
pub(crate) fn page(page: Html) -> Reply {
    Reply::of_type("text/html; charset=utf-8", page.into_string().into())
        .with_header(header::CONTENT_SECURITY_POLICY, CONTENT_SECURITY)
        .with_header(header::CACHE_CONTROL, HeaderValue::from_static("private, no-cache"))
        .with_header(
            header::VARY,
            HeaderValue::from_static("Cookie, Accept-Encoding, Accept-Language"),
        )
        .with_header(header::REFERRER_POLICY, HeaderValue::from_static("same-origin"))
        .with_header(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"))
}

/// Answers 304 if the browser has the page already, and compresses the page otherwise. The script polls every second, and mostly
/// nothing has changed.
pub(crate) fn packed(headers: &HeaderMap, mut reply: Reply) -> Reply {
    // An export can be long.
    if !reply.is_html() {
        return reply;
    }
    let mut hasher = DefaultHasher::new();
    hasher.write(&reply.body);
    let tag = format!("\"{:016x}\"", hasher.finish());
    if headers.get(header::IF_NONE_MATCH).is_some_and(|known| *known == *tag) {
        // With the headers of the page: browsers replace those that they have kept, also the security policy.
        reply.body.clear();
        return reply.with_status(StatusCode::NOT_MODIFIED);
    }
    let accepted = headers.get(header::ACCEPT_ENCODING).and_then(|text| text.to_str().ok());
    if accepted.is_some_and(muster_wire::names_gzip) {
        reply.body = compressed(&reply.body).into();
        reply = reply.with_header(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    }
    match HeaderValue::try_from(tag) {
        Ok(tag) => reply.with_header(header::ETAG, tag),
        Err(_) => reply,
    }
}

/// Redirects to another page after a form. `to` can come from the visitor, so it is used only if it stays in the console.
pub(crate) fn see_other(to: &str) -> Reply {
    let stays = to.split(['?', '#']).next().is_some_and(is_page_name);
    let to = if stays { to } else { "services" };
    let target = HeaderValue::from_bytes(to.as_bytes()).unwrap_or(HeaderValue::from_static("services"));
    Reply::empty(StatusCode::SEE_OTHER).with_header(header::LOCATION, target)
}

fn is_page_name(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'-')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_form_leads_to_pages_of_the_console_only() {
        let target = |to: &str| {
            let response = see_other(to).into_http();
            response.headers()[header::LOCATION].to_str().unwrap().to_owned()
        };
        assert_eq!(
            target("service?name=a%2Fb&q=10.0.0.1:80"),
            "service?name=a%2Fb&q=10.0.0.1:80"
        );
        for foreign in [
            "",
            "//evil.example",
            "https://evil.example",
            "/\\evil.example",
            "javascript:alert(1)",
            "a\nb",
            "\t//evil",
        ] {
            assert_eq!(target(foreign), "services", "{foreign}");
        }
    }
}
