//! What the handlers of the console share.

use crate::{ServicesPage, ServicesQuery};
use hyper::StatusCode;
use muster_collector::Collector;
use muster_http::call::Call;
use muster_http::code::Code;
use muster_http::failure::Failure;
use muster_link::Link;
use muster_model::Instance;
use muster_operations::shared_answers::SharedAnswers;
use std::sync::Arc;
use std::time::Duration;

/// How long open pages use the same list of services. They ask every 800 ms, and show a change within a second.
const LISTS_KEPT: Duration = Duration::from_millis(200);

/// Names the protocol that has registered an instance, if it can tell from the instance.
pub type RegisteredBy = fn(&Instance) -> Option<&'static str>;

pub(super) struct State {
    pub(super) registered_by: RegisteredBy,
    /// The lists of services that open pages show.
    pub(super) lists: SharedAnswers<ServicesQuery, ServicesPage>,
    /// `None` if it is off.
    pub(super) collector: Option<Arc<Collector>>,
    pub(super) link: Arc<Link>,
}

impl State {
    pub(super) fn new(collector: Option<Arc<Collector>>, registered_by: RegisteredBy, link: Arc<Link>) -> Self {
        Self {
            registered_by,
            lists: SharedAnswers::new(LISTS_KEPT),
            collector,
            link,
        }
    }

    pub(super) fn of<'c>(call: &'c Call<'_>) -> &'c Self {
        call.api_state()
    }

    /// The collector, for a page that needs it.
    pub(super) fn needed_collector(&self) -> Result<&Collector, Failure> {
        let text = "the collector of traces is off; the setting collector.enabled turns it on";
        let off = || Failure::detailed(StatusCode::NOT_FOUND, Code::ResourceNotFound, text);
        self.collector.as_deref().ok_or_else(off)
    }
}
