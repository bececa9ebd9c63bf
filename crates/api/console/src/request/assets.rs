//! The routes of the style sheet and the scripts.

use super::state::Console;
use crate::assets::{Asset, EDITOR, EDITOR_PATH, SCRIPT, SCRIPT_PATH, STYLE, STYLE_PATH};
use bytes::Bytes;
use hyper::header::{self, HeaderMap, HeaderValue};
use muster_http::call::Handler::{self, Always};
use muster_http::endpoint::{Endpoint, PUBLIC};
use muster_http::reply::Reply;

pub(crate) static ENDPOINTS: &[Endpoint<Handler<Console>>] = &[
    Endpoint::get(STYLE_PATH, PUBLIC, Always(|_, headers| asset(&STYLE, headers)))
        .named("ui_style", "Returns the style sheet"),
    Endpoint::get(SCRIPT_PATH, PUBLIC, Always(|_, headers| asset(&SCRIPT, headers)))
        .named("ui_script", "Returns the script"),
    Endpoint::get(EDITOR_PATH, PUBLIC, Always(|_, headers| asset(&EDITOR, headers)))
        .named("ui_editor", "Returns the editor"),
];

fn asset(asset: &'static Asset, headers: &HeaderMap) -> Reply {
    let accepted = headers.get(header::ACCEPT_ENCODING).and_then(|text| text.to_str().ok());
    let reply = if accepted.is_some_and(|accepted| accepted.contains("gzip")) {
        Reply::of_type(asset.content_type, Bytes::from_static(&asset.gzip))
            .with_header(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"))
    } else {
        Reply::of_type(asset.content_type, Bytes::from_static(asset.plain))
    };
    // The path changes with the content.
    reply
        .with_header(
            header::CACHE_CONTROL,
            HeaderValue::from_static("public, max-age=31536000, immutable"),
        )
        .with_header(header::VARY, HeaderValue::from_static("Accept-Encoding"))
}
