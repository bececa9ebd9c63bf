//! The map of a namespace: who subscribes to which service, and what traces show of it.

use super::graph::Graph;
use super::subscriptions::Subscriptions;
use super::view::{MapPage, MapQuery};
use crate::html::frame::Section;
use crate::request::frame::frame;
use crate::request::namespace::listed_namespace;
use crate::request::visit::{Visit, may, page};
use crate::traces::search_view::MissingSpans;
use muster_collector::{Reader, Window};
use muster_http::endpoint::ADMIN_READ;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{GroupName, Resource, ServiceOrder};
use muster_naming::{OverviewQuery, ServiceSearch, SubscriptionCounts};
use muster_operations::subscribers::Query;
use schemars::JsonSchema;
use serde::Deserialize;

/// Calls that are older than a day say little about what depends on what now.
const LOOKBACK_MS: u64 = 86_400_000;

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct MapForm {
    group: Option<String>,
    name: String,
    depth: usize,
}

pub(super) async fn show(call: Visit) -> Result<Reply, Failure> {
    let namespace = listed_namespace(&call)?;
    // Checks the permission first, because the next step queries all members.
    call.naming.check_read(&call.context, Resource::Namespace(&namespace))?;
    let mut subscriptions = Subscriptions::of_peers(&call, vec![Query::of_namespace(&namespace)]).await?;
    let MapForm { group, name, depth } = call.form.parse()?;
    let query = MapQuery {
        namespace: namespace.to_string(),
        group: group.unwrap_or_else(|| GroupName::default_group().to_string()),
        name,
        depth: depth.clamp(1, MapQuery::DEPTH_MAX),
    };
    let everything = OverviewQuery {
        namespace: namespace.clone(),
        search: ServiceSearch::default(),
        state: None,
        order: ServiceOrder::Name,
        offset: 0,
        limit: usize::MAX,
    };
    // Traces tell about all services.
    let collector = call
        .traces
        .as_deref()
        .filter(|_| may(&call, ADMIN_READ, Resource::Cluster));
    let (mut observed, mut missing) = (None, MissingSpans::new());
    if let Some(collector) = collector {
        let window = Window {
            end_ms: call.server.clock.wall_ms(),
            lookback_ms: LOOKBACK_MS,
        };
        let mut reader = Reader::new(collector, call.context.source).await?;
        observed = Some((reader.dependencies(window).await?, reader.services().await?));
        missing = reader.finish();
    }
    let answer = || {
        let subscribers = subscriptions.with_local(&call);
        let mut counts = SubscriptionCounts::new();
        for key in subscribers.keys() {
            *counts.entry(key.service.clone()).or_default() += 1;
        }
        let overview = call.naming.overview(&call.context, &everything, counts.into())?;
        let mut graph = Graph::declared(&overview.services, subscribers);
        if let Some((links, services)) = observed {
            graph.observe(&links, services);
        }
        let shown = match &*query.name {
            "" => graph.most_connected(MapPage::NODES_MAX),
            name => graph.around(&query.group, name, query.depth, MapPage::NODES_MAX),
        };
        let view = MapPage {
            nodes: shown.nodes,
            edges: shown.edges,
            left_out: shown.left_out,
            is_observed: collector.is_some(),
            is_complete: subscriptions.is_complete,
            silent: call.missing_members(subscriptions.silent.iter().copied()),
            missing,
            query: query.clone(),
        };
        Ok(page(view.render(&frame(&call, Some(Section::Map)))))
    };
    call.server.listings.run(call.context.source, answer).await
}
