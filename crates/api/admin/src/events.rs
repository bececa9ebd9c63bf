//! The changes of instances and configurations as server-sent events.

use crate::changes::{Filter, query};
use crate::extract::Scope;
use crate::state::Admin;
use axum::extract::State;
use bytes::Bytes;
use futures_util::stream;
use hyper::StatusCode;
use muster_config::{Changes, Proposal, ProposalEvents, Store};
use muster_http::code::Code;
use muster_http::endpoint::{Answer, Endpoint, READ};
use muster_http::extract::{Caller, Params, RawParams};
use muster_http::failure::Failure;
use muster_http::metrics::HTTP_REFUSED;
use muster_http::reply::Reply;
use muster_http::routes::Routes;
use muster_http::stage::ServerState;
use muster_model::NamespaceId;
use muster_naming::{ChangeStream, Context, Naming, RequestedChange};
use muster_operations::events::{Kinds, config_event, next_proposals, next_writes, proposal_event};
use muster_operations::recent_changes::{self, Change, Query};
use muster_runtime::Permit;
use muster_wire::Refusal;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;

pub(crate) fn routes() -> Routes<Admin> {
    Routes::new().route(
        Endpoint::get("/v3/admin/muster/events", READ, follow)
            .named(
                "admin_events",
                "Sends the changes of instances or configurations as server-sent events, as they happen",
            )
            .answers(Answer::Events),
    )
}

/// After this time without an event, a comment is sent. So proxies keep the connection, and the node notices a dead client.
const QUIET_MAX: Duration = Duration::from_secs(15);

#[derive(Deserialize, JsonSchema)]
struct WantedKinds {
    /// instance, config, proposal, or several with commas; instance if absent
    kinds: Option<String>,
}

/// Sends the changes that one client wants and may read.
struct Follower {
    /// `None` if the client wants no changes of instances.
    changes: Option<ChangeStream>,
    writes: Option<Changes>,
    proposals: Option<ProposalEvents>,
    /// The start of the names of the wanted configurations.
    prefix: String,
    configs: Store,
    query: Query,
    namespace: NamespaceId,
    naming: Naming,
    context: Context,
    /// When the stream was opened. Older changes are read in turn with long lists.
    opened_ms: u64,
    server: Arc<ServerState>,
    _permit: Permit,
}

async fn follow(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    form: RawParams,
    scope: Scope,
    Params(filter): Params<Filter>,
    Params(WantedKinds { kinds }): Params<WantedKinds>,
) -> Result<Reply, Failure> {
    let kinds = kinds.map_or(Ok(Kinds::DEFAULT), |kinds| Kinds::parse(kinds.split(',')));
    let kinds = kinds.map_err(|why| Refusal::Text(format!("kinds {why}")))?;
    let query = query(&admin.naming, &caller, &form, &scope, &filter)?;
    let refused = |text: &str| Failure::detailed(StatusCode::SERVICE_UNAVAILABLE, Code::Server, text);
    if admin.server.stopping.has_begun() {
        return Err(Failure::stopping("the node is stopping"));
    }
    let permit = admin.event_streams.take(caller.source, 1).map_err(|_| {
        HTTP_REFUSED.with_label_values(&["event_streams"]).inc();
        refused("this node has reached its limit of event streams, for all or for your address")
    })?;
    let prefix = match &scope.group {
        Some(group) => format!("{}/{group}/", scope.namespace),
        None => format!("{}/", scope.namespace),
    };
    let since_ms = Some(query.since_ms).filter(|since_ms| *since_ms > 0);
    let follower = Follower {
        changes: kinds.instance.then(|| admin.naming.watch_changes(since_ms.is_some())),
        writes: kinds
            .config
            .then(|| admin.configs.watch_changes(prefix.clone(), since_ms)),
        proposals: kinds.proposal.then(|| admin.configs.watch_proposals(since_ms)),
        prefix,
        configs: admin.configs.clone(),
        query,
        namespace: scope.namespace,
        naming: admin.naming.clone(),
        context: caller.context.clone(),
        opened_ms: admin.server.clock.wall_ms(),
        server: admin.server.clone(),
        _permit: permit,
    };
    let events = stream::unfold(Some(follower), |follower| async move {
        let mut follower = follower?;
        match follower.next().await {
            Ok(events) => Some((events, Some(follower))),
            Err(reason) => Some((event("end", &json!({ "reason": reason })).into(), None)),
        }
    });
    Ok(Reply::events(events))
}

fn event(name: &str, data: &serde_json::Value) -> String {
    format!("event: {name}\ndata: {data}\n\n")
}

impl Follower {
    /// Returns the events of those changes that the client wants and may read.
    fn events(&self, changes: Vec<RequestedChange>) -> String {
        let visible = self.naming.visible(&self.context);
        let wanted = changes
            .into_iter()
            .filter(|(change, _)| self.query.selects(change) && visible.contains(&change.service));
        wanted
            .map(|(change, request)| {
                event(
                    change.event.as_str(),
                    &recent_changes::event(&Change::new(change, request)),
                )
            })
            .collect()
    }

    fn shows(&self, proposal: &Proposal) -> bool {
        let is_wanted = proposal
            .keys
            .iter()
            .any(|key| key.to_string().starts_with(&self.prefix));
        is_wanted && self.configs.shows_all(&self.context, &proposal.keys)
    }

    /// Returns the next events. The error says why there are no more.
    async fn next(&mut self) -> Result<Bytes, &'static str> {
        let quiet = tokio::time::sleep(QUIET_MAX);
        tokio::pin!(quiet);
        loop {
            let next_changes = async { Some(self.changes.as_mut()?.next().await) };
            let next = async {
                // Not biased, so that no kind holds up the others.
                tokio::select! {
                    Some(changes) = next_changes => (changes, Vec::new(), Vec::new()),
                    writes = next_writes(self.writes.as_mut()) => (Ok(Vec::new()), writes, Vec::new()),
                    proposals = next_proposals(self.proposals.as_mut()) => (Ok(Vec::new()), Vec::new(), proposals),
                }
            };
            let next = tokio::select! {
                biased;
                () = self.server.stopping.begun() => return Err("the node is stopping"),
                next = next => Some(next),
                () = &mut quiet => None,
            };
            if !self.naming.conduct().authorizes {
                return Err("the node is behind the others");
            }
            // They can have changed at any time since the client was identified.
            self.naming.renew_rights(&mut self.context);
            if !self.naming.visible(&self.context).contains_namespace(&self.namespace) {
                return Err("the client may not read these changes any more");
            }
            let Some((changes, writes, proposals)) = next else {
                return Ok(Bytes::from_static(b":\n\n"));
            };
            let changes = changes.map_err(|_| "changes were missed, because the client reads too slowly")?;
            let is_old = |(change, _): &RequestedChange| change.stamp.millis() < self.opened_ms;
            let mut events = if changes.first().is_some_and(is_old) {
                let source = self.context.source;
                let events = self.server.listings.in_turn(source, || self.events(changes)).await;
                events.map_err(|_| "the node is busy with long lists")?
            } else {
                self.events(changes)
            };
            let writes = writes.iter().filter(|(key, _)| self.configs.shows(&self.context, key));
            let proposals = proposals.iter().filter(|proposal| self.shows(proposal));
            for data in writes.map(config_event).chain(proposals.map(proposal_event)) {
                events += &event(data["event"].as_str().unwrap_or_default(), &data);
            }
            if !events.is_empty() {
                return Ok(events.into());
            }
        }
    }
}
