//! Leads browsers from the addresses that people type to the console.

use hyper::header::{self, HeaderValue};
use hyper::http::request::Parts;
use hyper::{Method, StatusCode};
use muster_http::reply::Reply;
use muster_http::stage::Stage;

/// Whether a person asks for the start page of the server, with or without the prefix. Programs do not accept HTML, and get the answer of
/// Nacos.
fn is_wanted(head: &Parts, prefix: &str) -> bool {
    let path = head.uri.path();
    let below = path.strip_prefix(prefix.trim_end_matches('/')).unwrap_or(path);
    let accepts = |kind: &HeaderValue| kind.to_str().is_ok_and(|kind| kind.contains("text/html"));
    head.method == Method::GET
        && (path == "/" || ["", "/", "/index.html", "/ui", "/ui/"].contains(&below))
        && head.headers.get_all(header::ACCEPT).iter().any(accepts)
}

/// Redirects to the first page, if a person asks for the start page.
pub(crate) fn welcome(head: &Parts, state: &Stage) -> Option<Reply> {
    let prefix = &state.config.prefix;
    is_wanted(head, prefix).then(|| redirect(head.uri.path(), prefix))
}

/// The target is relative, because a proxy can show the node below a path.
fn redirect(path: &str, prefix: &str) -> Reply {
    let folder = &path[..path.rfind('/').map_or(0, |at| at + 1)];
    let target = format!("{}/ui/services", prefix.trim_end_matches('/'));
    let target = target.strip_prefix(folder).unwrap_or(&target);
    let target = HeaderValue::from_bytes(target.as_bytes()).unwrap_or(HeaderValue::from_static("/"));
    Reply::empty(StatusCode::FOUND)
        .with_header(header::LOCATION, target)
        .with_header(header::VARY, HeaderValue::from_static("Accept"))
}
