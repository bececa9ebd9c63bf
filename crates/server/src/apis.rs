//! All APIs of the HTTP server, in both stages of the node.

use crate::doctor::Examiner;
use crate::relay::Relay;
use muster_admin::{Admin, OwnSettings};
use muster_auth::Auth;
use muster_collector::{Collector, Traces};
use muster_config::Store;
use muster_console::{ClusterLabel, Console};
use muster_eureka::LazyEureka;
use muster_http::api::Api;
use muster_http::stage::ServerState;
use muster_link::Link;
use muster_nacos_http::Nacos;
use muster_naming::Naming;
use muster_net::connections::ConnectionList;
use muster_oauth::OAuth;
use muster_operations::balance::Balancer;
use muster_operations::{Dns, Operations};
use muster_runtime::Tasks;
use muster_sites::Sites;
use muster_transport::Transport;
use std::sync::Arc;
use std::time::Duration;

/// The parts of a node that has loaded its state.
pub struct Parts {
    pub naming: Naming,
    pub configs: Store,
    pub auth: Auth,
    pub transport: Arc<dyn Transport>,
    pub link: Arc<Link>,
    pub sites: Arc<Sites>,
    pub eureka: Arc<LazyEureka>,
    /// Whether clients may have lists from an earlier run of this node.
    pub may_have_served: bool,
    /// How long the load balancers of callers cache a list.
    pub caller_cache: Duration,
    pub console_label: ClusterLabel,
    pub settings: OwnSettings,
    pub tasks: Tasks,
    /// Each of these is `None` if it is off.
    pub connections: Option<Arc<dyn ConnectionList>>,
    pub balancer: Option<Arc<Balancer>>,
    pub dns: Option<Arc<dyn Dns>>,
    pub collector: Option<Arc<Collector>>,
}

/// The states of all APIs.
pub struct States {
    pub operations: Arc<Operations>,
    pub nacos: Arc<Nacos>,
    pub eureka: Arc<LazyEureka>,
    admin: Arc<Admin>,
    oauth: Arc<OAuth>,
    console: Arc<Console>,
    traces: Option<Arc<Traces>>,
}

impl States {
    /// Also answers what other members ask for operators from now on.
    pub fn new(server: &Arc<ServerState>, parts: Parts) -> Self {
        let (naming, configs, auth, link) = (parts.naming, parts.configs, parts.auth, parts.link);
        let operations = Arc::new(Operations::new(muster_operations::Parts {
            clock: server.clock.clone(),
            version: server.config.version.clone(),
            transport: parts.transport.clone(),
            naming: naming.clone(),
            configs: configs.clone(),
            polling: parts.eureka.clone(),
            dns: parts.dns,
            balancer: parts.balancer,
            caller_cache: parts.caller_cache,
        }));
        if parts.may_have_served {
            operations.lost_clients.note_restart(server.clock.now());
        }
        muster_operations::peers::serve(&operations);
        parts.sites.attach(&operations);
        let traces = parts.collector.map(|collector| {
            Arc::new(Traces {
                collector,
                server: server.clone(),
                naming: naming.clone(),
                transport: parts.transport,
            })
        });
        let admin = Arc::new(
            Admin::new(
                server.clone(),
                naming.clone(),
                configs.clone(),
                auth.clone(),
                operations.clone(),
                link.clone(),
                parts.sites.clone(),
            )
            .with_settings(parts.settings),
        );
        let (sites, clock) = (parts.sites.clone(), server.clock.clone());
        muster_admin::copy_audit(admin.clone(), &parts.tasks);
        let examiner = Examiner::new(
            admin.clone(),
            naming.clone(),
            configs.clone(),
            sites,
            clock,
            parts.tasks,
        );
        muster_admin::serve_members(&admin);
        let members = Box::new(Relay(admin.clone()));
        let share = &server.config.source_share;
        Self {
            nacos: Arc::new(Nacos::new(
                configs.clone(),
                operations.clone(),
                parts.connections,
                share,
            )),
            eureka: parts.eureka,
            admin,
            oauth: Arc::new(OAuth {
                server: server.clone(),
                auth: auth.clone(),
            }),
            console: Arc::new(Console {
                server: server.clone(),
                naming,
                configs,
                auth,
                operations: operations.clone(),
                link,
                sites: parts.sites,
                traces: traces.clone(),
                registered_by: muster_eureka::registered_by,
                members,
                findings: Box::new(examiner),
                label: parts.console_label,
                lists: muster_console::ServiceLists::default(),
            }),
            operations,
            traces,
        }
    }

    /// The APIs of a node that serves.
    pub fn apis(&self) -> Vec<Api> {
        all(Some(self), self.traces.is_some())
    }
}

/// The APIs of a node that starts. They answer for its health, and refuse the rest in their own formats.
pub fn starting(has_collector: bool) -> Vec<Api> {
    all(None, has_collector)
}

fn all(states: Option<&States>, has_collector: bool) -> Vec<Api> {
    let mut all = muster_nacos_http::apis(states.map(|states| &states.nacos));
    all.extend(muster_admin::apis(states.map(|states| &states.admin)));
    all.extend(muster_oauth::apis(states.map(|states| &states.oauth)));
    all.push(muster_console::api(states.map(|states| &states.console)));
    all.push(muster_eureka::api(states.map(|states| &states.eureka)));
    let traces = states.and_then(|states| states.traces.as_ref());
    all.extend(muster_collector::apis(has_collector, traces));
    all
}
