//! What the handlers of the console share.

use super::service_list::{ServicesPage, ServicesQuery};
use crate::html::label::ClusterLabel;
use futures_util::future::BoxFuture;
use hyper::StatusCode;
use muster_admin_model::audit::Filter;
use muster_admin_model::envelopes::AccessEvents;
use muster_admin_model::logins::Logins;
use muster_auth::Auth;
use muster_collector::Traces;
use muster_config::Store;
use muster_http::code::Code;
use muster_http::failure::Failure;
use muster_http::stage::ServerState;
use muster_link::Link;
use muster_model::{Instance, ServiceKey};
use muster_naming::Naming;
use muster_operations::Operations;
use muster_operations::activity::Activity;
use muster_operations::ask_members::Answers;
use muster_operations::latest_edits::LatestEdit;
use muster_operations::shared_answers::SharedAnswers;
use muster_operations::verdicts::Outline;
use muster_sites::Sites;
use std::sync::Arc;
use std::time::Duration;

/// How long open pages use the same list of services. They ask every 800 ms, and show a change within a second.
const LISTS_KEPT: Duration = Duration::from_millis(200);

/// Names the protocol that has registered an instance, if it can tell from the instance.
pub type RegisteredBy = fn(&Instance) -> Option<&'static str>;

/// Asks all members for what each of them knows alone. The caller checks the permission.
pub trait Members: Send + Sync {
    /// The running clients of a user.
    fn logins<'a>(&'a self, user: &'a str) -> BoxFuture<'a, Logins>;
    /// The newest `count` events of access control at each member.
    fn events(&self, filter: Filter) -> BoxFuture<'_, Answers<AccessEvents>>;
    fn activity(&self) -> BoxFuture<'_, Answers<Activity>>;
    /// The latest edit of a service that the person `by` has made at each member.
    fn latest_edit<'a>(&'a self, by: &'a str, service: &'a ServiceKey) -> BoxFuture<'a, Answers<Option<LatestEdit>>>;
}

/// What `muster doctor` says about the cluster.
pub trait Findings: Send + Sync {
    /// Returns `None` while the cluster is being examined.
    fn latest(&self, audience: Audience) -> BoxFuture<'_, Option<Examination>>;
}

/// The result of one examination of the cluster.
#[derive(Clone, Debug)]
pub struct Examination {
    pub at_ms: u64,
    /// The cluster that was examined.
    pub outline: Outline,
    /// A sentence for each problem.
    pub problems: Vec<String>,
}

/// Who reads the findings.
#[derive(Clone, Copy)]
pub enum Audience {
    Administrator,
    /// May read the state of the cluster, but perhaps not the names of services, configurations and users.
    Operator,
}

/// The state of the console. Handlers reach it through their `Visit`.
pub struct Console {
    pub server: Arc<ServerState>,
    pub naming: Naming,
    pub configs: Store,
    pub auth: Auth,
    pub operations: Arc<Operations>,
    pub link: Arc<Link>,
    pub sites: Arc<Sites>,
    /// `None` if the collector is off.
    pub traces: Option<Arc<Traces>>,
    pub registered_by: RegisteredBy,
    pub members: Box<dyn Members>,
    pub findings: Box<dyn Findings>,
    pub label: ClusterLabel,
    pub lists: ServiceLists,
}

/// The lists of services that open pages show.
pub struct ServiceLists(pub(crate) SharedAnswers<ServicesQuery, ServicesPage>);

impl Default for ServiceLists {
    fn default() -> Self {
        Self(SharedAnswers::new(LISTS_KEPT))
    }
}

impl Console {
    /// The traces, for a page that needs them.
    pub(crate) fn needed_traces(&self) -> Result<&Traces, Failure> {
        let text = "the collector of traces is off; the setting collector.enabled turns it on";
        let off = || Failure::detailed(StatusCode::NOT_FOUND, Code::ResourceNotFound, text);
        self.traces.as_deref().ok_or_else(off)
    }
}
