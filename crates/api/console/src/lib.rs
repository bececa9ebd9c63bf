//! The web console, below `/ui/`.
//!
//! Each page or area has a folder with its `routes.rs`, its handlers, its views and its `texts.rs`. The main page of a folder is
//! in `handlers.rs` and `view.rs`; a smaller page has both in one file. `html` and `request` have what all pages share.
//!
//! A handler reads the parameters, calls the same functions as the admin API, and fills a view, whose pure function `render`
//! returns the HTML. A visitor is an ordinary caller with the same permissions. `maud` escapes every text, so names and metadata
//! of hostile clients are shown as they are.
//!
//! Every page works without the script. The content security policy allows no inline script and no `style` attribute.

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
mod switches;
mod traces;

use muster_collector::Collector;
use muster_http::api::{Api, Login};
use muster_http::endpoint::Endpoint;
use muster_link::Link;
use request::state::State;
use request::{failure, visit};
use std::sync::{Arc, LazyLock};

pub use request::state::RegisteredBy;

static ENDPOINTS: LazyLock<Vec<Endpoint>> = LazyLock::new(|| {
    [
        services::routes::ENDPOINTS,
        connect::routes::ENDPOINTS,
        service::routes::ENDPOINTS,
        namespaces::routes::ENDPOINTS,
        instances::routes::ENDPOINTS,
        changes::routes::ENDPOINTS,
        configs::routes::ENDPOINTS,
        map::routes::ENDPOINTS,
        traces::routes::ENDPOINTS,
        nodes::routes::ENDPOINTS,
        migration::routes::ENDPOINTS,
        switches::routes::ENDPOINTS,
        access::routes::ENDPOINTS,
        session::routes::ENDPOINTS,
        assets::ENDPOINTS,
    ]
    .concat()
});

/// The pages of the console. Those about traces need a `collector`.
pub fn api(collector: Option<Arc<Collector>>, registered_by: RegisteredBy, link: Arc<Link>) -> Api {
    Api::new(&ENDPOINTS, failure::DIALECT, Login::Session)
        .with_state(Arc::new(State::new(collector, registered_by, link)))
        .claims(&["/ui"])
        .finishes(|call, handled| Ok(visit::packed(&call.headers, failure::shown(call, handled)?)))
        .fallback(session::welcome::welcome)
}
