//! The routes of the style sheet and the scripts.

use super::state::Console;
use crate::assets::{Asset, EDITOR, EDITOR_PATH, SCRIPT, SCRIPT_PATH, STYLE, STYLE_PATH};
use bytes::Bytes;
use hyper::Method;
use hyper::header::{self, HeaderMap, HeaderValue};
use hyper::http::request::Parts;
use muster_http::call::Handler::{self, Always};
use muster_http::endpoint::{Endpoint, PUBLIC};
use muster_http::reply::Reply;
use muster_http::stage::Stage;

pub(crate) static ENDPOINTS: &[Endpoint<Handler<Console>>] = &[
    Endpoint::get(STYLE_PATH, PUBLIC, Always(|_, headers| lasting(&STYLE, headers)))
        .named("ui_style", "Returns the style sheet"),
    Endpoint::get(SCRIPT_PATH, PUBLIC, Always(|_, headers| lasting(&SCRIPT, headers)))
        .named("ui_script", "Returns the script"),
    Endpoint::get(EDITOR_PATH, PUBLIC, Always(|_, headers| lasting(&EDITOR, headers)))
        .named("ui_editor", "Returns the editor"),
];

/// Answers a path with the hash of another version with the file of this node. During an upgrade, a load balancer sends the requests of
/// one page to nodes of both versions, and a slightly different file is better than none.
pub(crate) fn of_other_version(head: &Parts, stage: &Stage) -> Option<Reply> {
    let prefix = stage.config.prefix.trim_end_matches('/');
    let path = head.uri.path().strip_prefix(prefix)?;
    let mut assets = [&STYLE, &SCRIPT, &EDITOR].into_iter();
    let asset = assets.find(|asset| head.method == Method::GET && asset.is_version_at(path))?;
    // A browser that kept it would use the wrong file after the upgrade, too.
    Some(content(asset, &head.headers).not_cached())
}

/// The path changes with the content, so browsers keep the file.
fn lasting(asset: &'static Asset, headers: &HeaderMap) -> Reply {
    let for_a_year = HeaderValue::from_static("public, max-age=31536000, immutable");
    content(asset, headers).with_header(header::CACHE_CONTROL, for_a_year)
}

fn content(asset: &'static Asset, headers: &HeaderMap) -> Reply {
    let accepted = headers.get(header::ACCEPT_ENCODING).and_then(|text| text.to_str().ok());
    let reply = if accepted.is_some_and(muster_wire::names_gzip) {
        Reply::of_type(asset.content_type, Bytes::from_static(&asset.gzip))
            .with_header(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"))
    } else {
        Reply::of_type(asset.content_type, Bytes::from_static(*asset.plain))
    };
    reply.with_header(header::VARY, HeaderValue::from_static("Accept-Encoding"))
}
