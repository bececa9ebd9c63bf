//! Handles the requests that query services and subscribe to them.

use super::failure::{Failure, HandlerResult, require_naming};
use crate::call::Call;
use muster_naming::ServiceFilter;
use muster_push::{SubscribeOutcome, SubscriptionInfo, SubscriptionKey, Target};
use muster_wire::Library;
use muster_wire::grpc::{
    InfoFilter, ServiceListRequest, ServiceQueryRequest, SubscribeServiceRequest, answer_time_ms,
    nameless_subscribe_response, query_service_response, readable_by, service_list_response,
    subscribe_service_response, subscription_time_ms,
};

/// Characters kept of the `app` header.
const APP_CHARS_MAX: usize = 128;

/// How the names of Dubbo's interfaces begin. A consumer queries several spellings of a name, of which most never exist, and an error
/// for any of them fails its subscription.
const DUBBO_INTERFACE: &str = "providers:";

/// `ServiceQueryRequest`. The list of an unknown service is empty, unless this node has started alone and cannot know that.
pub(super) fn instances(call: &Call<'_>) -> HandlerResult {
    let request = ServiceQueryRequest::decode(call.json)?;
    call.record_service(&request.service);
    let snapshot = call.naming.snapshot(&call.context, &request.service)?;
    let is_of_dubbo = request.service.name().as_str().starts_with(DUBBO_INTERFACE);
    if call.naming.standing().may_be_unknown(&snapshot) && !is_of_dubbo {
        // Libraries that poll keep their list after an error.
        return Err(Failure::unavailable(
            "this node has started without a majority, and has not heard of this service",
        ));
    }
    if call.connection.library().polls_subscriptions {
        let push = call.naming.push();
        push.queried(&request.service, call.connection.id, &snapshot);
    }
    let filter = InfoFilter {
        clusters: &request.clusters,
        healthy_only: request.healthy_only,
    };
    let time_ms = answer_time_ms(&snapshot, call.received_ms);
    Ok(query_service_response(&snapshot, &filter, time_ms))
}

/// `ServiceListRequest`. Returns a page of the names in one group, sorted, so that pages do not overlap.
pub(super) async fn services(call: &Call<'_>) -> HandlerResult {
    let request = ServiceListRequest::decode(call.json)?;
    let filter = ServiceFilter {
        namespace: request.namespace,
        group: Some(request.group),
    };
    let read = || {
        let naming = call.naming;
        naming.services(&call.context, &filter, request.offset, request.limit)
    };
    let page = call.fair_queue.run(call.context.source, read).await;
    let page = page.map_err(|error| Failure::full(&error.to_string()))??;
    let names: Vec<&str> = page.services.iter().map(|service| service.name().as_str()).collect();
    Ok(service_list_response(page.total, &names))
}

/// `SubscribeServiceRequest`, which also ends a subscription. There is one per connection and service. Another cluster filter
/// replaces it, and unsubscribing ignores the filter.
pub(super) fn subscribe(call: &Call<'_>) -> HandlerResult {
    let request = SubscribeServiceRequest::decode(call.json)?;
    call.record_service(&request.service);
    let info = info(call);
    let (earliest_ms, keeps_own_list) = (info.earliest_ms, info.keeps_own_list);
    let snapshot = if request.subscribe {
        require_naming(call)?;
        let key = SubscriptionKey {
            service: request.service,
            clusters: request.clusters.clone(),
            target: Target::Connection {
                id: call.connection.id,
                peer: call.connection.peer,
            },
        };
        let (snapshot, subscribed) = call.naming.subscribe(&call.context, key, info)?;
        if subscribed == SubscribeOutcome::Refused {
            return Err(Failure::full("this node has reached its limit of subscriptions"));
        }
        snapshot
    } else {
        call.naming.unsubscribe(call.connection.id, &request.service);
        call.naming.snapshot(&call.context, &request.service)?
    };
    let filter = InfoFilter {
        clusters: &request.clusters,
        healthy_only: false,
    };
    let (library, standing) = (call.connection.library(), call.naming.standing());
    let may_be_unknown = library.skips_nameless_lists && standing.may_be_unknown(&snapshot);
    let may_refill = keeps_own_list && standing.may_refill(&snapshot);
    // An error would keep applications from starting, and an empty list would replace the copies of those that run.
    if may_be_unknown || may_refill {
        return Ok(nameless_subscribe_response());
    }
    let time_ms = subscription_time_ms(&snapshot, call.received_ms, library).max(earliest_ms);
    Ok(readable_by(
        library,
        subscribe_service_response(&snapshot, &filter, time_ms),
    ))
}

/// Returns the details for listings. The application is in the setup, or in the header of Go and Python clients.
fn info(call: &Call<'_>) -> SubscriptionInfo {
    let mut app = call.connection.app();
    if app.is_empty() {
        let header = call.headers.get("app").map_or("unknown", String::as_str);
        app = header.chars().take(APP_CHARS_MAX).collect::<String>().into();
    }
    let agent = call.connection.version();
    SubscriptionInfo {
        earliest_ms: match Library::of(&agent).ignores_older_lists {
            true => call.naming.before_next_list_ms(),
            false => 0,
        },
        agent,
        app,
        principal: call.context.caller.principal.clone(),
        datagram_bytes_max: usize::MAX,
        reads_answer_first: false,
        delays_beat_after_change: false,
        fetches_gzip: false,
        takes_deltas: call.connection.takes_deltas(),
        // This matters after each start of a node. Programs that only borrow the version of Java's library do not send this header.
        keeps_own_list: call.connection.library().skips_nameless_lists && call.headers.contains_key("app"),
        reported_ip: call.connection.reported_ip(),
        source: call.connection.peer.ip(),
    }
}
