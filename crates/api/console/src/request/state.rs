//! What the handlers of the console share.

use crate::services::view::{ServicesPage, ServicesQuery};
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

pub(crate) struct State {
    pub(crate) registered_by: RegisteredBy,
    /// The lists of services that open pages show.
    pub(crate) lists: SharedAnswers<ServicesQuery, ServicesPage>,
    /// `None` if it is off.
    pub(crate) collector: Option<Arc<Collector>>,
    pub(crate) link: Arc<Link>,
}

impl State {
    pub(crate) fn new(collector: Option<Arc<Collector>>, registered_by: RegisteredBy, link: Arc<Link>) -> Self {
        Self {
            registered_by,
            lists: SharedAnswers::new(LISTS_KEPT),
            collector,
            link,
        }
    }

    pub(crate) fn of<'c>(call: &'c Call<'_>) -> &'c Self {
        call.api_state()
    }

    /// The collector, for a page that needs it.
    pub(crate) fn needed_collector(&self) -> Result<&Collector, Failure> {
        let text = "the collector of traces is off; the setting collector.enabled turns it on";
        let off = || Failure::detailed(StatusCode::NOT_FOUND, Code::ResourceNotFound, text);
        self.collector.as_deref().ok_or_else(off)
    }
}
