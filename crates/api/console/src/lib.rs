//! The web console, below `/ui/`.
//!
//! Each page or area has a folder with its `routes.rs`, its handlers, its views and its `texts.rs`. The main page of a folder is
//! in `handlers.rs` and `view.rs`; a smaller page has both in one file. `html` and `request` have what all pages share.
//!
//! A handler parses the parameters into a struct, calls the same functions as the admin API, and fills a view, whose pure function `render`
//! returns the HTML. A visitor is an ordinary caller with the same permissions. `maud` escapes every text, so names and metadata
//! of hostile clients are shown as they are.
//!
//! No page and no action depends on the node that serves it, because a load balancer sends each request to another node. A page first
//! waits for the writes that other nodes have acknowledged. For what each node knows alone, it asks all [`Members`], and names those
//! whose part is missing.
//!
//! Every page works without JavaScript. The content security policy allows no inline script and no `style` attribute.

mod access;
mod assets;
mod changes;
mod configs;
mod connect;
mod html;
mod instances;
mod map;
mod migration;
mod namespaces;
mod nodes;
mod request;
mod service;
mod services;
mod session;
mod sites;
mod switches;
mod traces;

use axum::extract::Request;
use axum::middleware::{Next, from_fn_with_state};
use muster_http::api::{Api, Login};
use muster_http::extract::outcome;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_http::routes::Routes;
use request::failure;
use request::visit::{self, Visit};
use std::sync::Arc;

/// A page of this length is compressed where it delays no other request.
const LONG_PAGE_BYTES: usize = 256 << 10;

pub use html::label::ClusterLabel;
pub use request::state::{Audience, Console, Examination, Findings, Members, RegisteredBy, ServiceLists};

/// The pages of the console. `state` is `None` while the node starts.
pub fn api(state: Option<&Arc<Console>>) -> Api {
    let routes = Routes::new()
        .merge(services::routes::routes())
        .merge(connect::routes::routes())
        .merge(service::routes::routes())
        .merge(namespaces::routes::routes())
        .merge(instances::routes::routes())
        .merge(changes::routes::routes())
        .merge(configs::routes::routes())
        .merge(map::routes::routes())
        .merge(traces::routes::routes())
        .merge(nodes::routes::routes())
        .merge(migration::routes::routes())
        .merge(sites::routes())
        .merge(switches::routes::routes())
        .merge(access::routes::routes())
        .merge(session::routes::routes())
        .table(request::assets::ENDPOINTS)
        .layer(|console| from_fn_with_state(console.clone(), finish));
    Api::new(routes, state, failure::DIALECT, Login::Session)
        .claims(&["/ui"])
        .waits_for(|request| Box::pin(request::catch_up::catch_up(request)))
        .fallback(|head, stage| {
            session::welcome::welcome(head, stage).or_else(|| request::assets::of_other_version(head, stage))
        })
}

/// Shows the failure of a handler as a page, and compresses the page.
async fn finish(visit: Visit, request: Request, next: Next) -> Result<Reply, Failure> {
    let only_reads = request.method() == hyper::Method::GET;
    let handled = outcome(next.run(request).await).await;
    let mut reply = failure::shown(&visit, handled)?;
    if only_reads {
        reply = session::with_site(&visit, reply);
    }
    if reply.body.len() < LONG_PAGE_BYTES {
        return Ok(visit::packed(&visit.headers, reply));
    }
    // The turn of an expensive endpoint ends when its handler first waits.
    tokio::task::yield_now().await;
    Ok(muster_runtime::long_work(|| visit::packed(&visit.headers, reply)))
}
