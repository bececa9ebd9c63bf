//! Finds out from traces which service calls which, by the rules of Zipkin.

use crate::statistics::percentiles;
use crate::trace::{Trace, has_failed, local_name, remote_name};
use crate::tree::{Node, tree};
use muster_telemetry::zipkin::Kind;
use serde::Serialize;
use std::collections::BTreeMap;

/// The calls from one service to another.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Link {
    pub parent: String,
    pub child: String,
    pub call_count: u64,
    #[serde(skip_serializing_if = "is_zero")]
    pub error_count: u64,
    /// 95 % of the calls took at most this time, in microseconds. Zipkin does not tell it.
    #[serde(skip)]
    pub p95_us: Option<u64>,
}

fn is_zero(count: &u64) -> bool {
    *count == 0
}

/// Counts the calls between services in these traces. The result is sorted by the names.
pub(crate) fn dependencies(traces: &[Trace]) -> Vec<Link> {
    let mut counts: BTreeMap<(String, String), CallTotals> = BTreeMap::new();
    for trace in traces {
        let nodes = tree(trace);
        for call in calls(&nodes) {
            let counted = counts
                .entry((call.parent.to_owned(), call.child.to_owned()))
                .or_default();
            counted.calls += 1;
            counted.errors += u64::from(call.failed);
            counted.durations_us.extend(call.duration_us);
        }
    }
    let link = |((parent, child), counted): (_, CallTotals)| Link {
        parent,
        child,
        call_count: counted.calls,
        error_count: counted.errors,
        p95_us: percentiles(counted.durations_us, [95])[0],
    };
    counts.into_iter().map(link).collect()
}

#[derive(Default)]
struct CallTotals {
    calls: u64,
    errors: u64,
    durations_us: Vec<u64>,
}

struct Call<'n> {
    parent: &'n str,
    child: &'n str,
    failed: bool,
    /// That of the caller, if it is known.
    duration_us: Option<u64>,
}

/// The calls in one trace. A call that both sides have reported counts once.
fn calls(nodes: &[Node]) -> Vec<Call<'_>> {
    let mut calls = Vec::new();
    // For each node, its next ancestor that is one side of a call: local spans can be between them.
    let mut callers: Vec<Option<usize>> = Vec::with_capacity(nodes.len());
    for node in nodes {
        let caller = node.parent.and_then(|parent| match nodes[parent].span.kind {
            Some(_) => Some(parent),
            None => callers[parent],
        });
        callers.push(caller);
        let (local, remote) = (local_name(&node.span), remote_name(&node.span));
        let kind = match node.span.kind {
            // The spans below tell who was called.
            Some(Kind::Client) if node.has_children => continue,
            None if local.is_some() && remote.is_some() => Kind::Client,
            None => continue,
            Some(kind) => kind,
        };
        let (mut parent, child) = match kind {
            Kind::Server | Kind::Consumer => (remote, local),
            Kind::Client | Kind::Producer => (local, remote),
        };
        let (mut failed, mut duration_us) = (has_failed(&node.span), node.span.duration_us);
        // A message has a broker between both sides, so its span names both.
        if let (Kind::Client | Kind::Server, Some(caller)) = (kind, caller)
            && let Some(name) = local_name(&nodes[caller].span)
        {
            if kind == Kind::Server || parent.is_none() {
                parent = Some(name);
            }
            // A service that has reported no span for its own part of the call.
            if let (Kind::Client, Some(local)) = (kind, local)
                && local != name
            {
                calls.push(Call {
                    parent: name,
                    child: local,
                    failed: false,
                    duration_us: None,
                });
            }
            if nodes[caller].span.kind == Some(Kind::Client) && node.parent == Some(caller) {
                failed |= has_failed(&nodes[caller].span);
                duration_us = nodes[caller].span.duration_us.or(duration_us);
            }
        }
        if let (Some(parent), Some(child)) = (parent, child) {
            calls.push(Call {
                parent,
                child,
                failed,
                duration_us,
            });
        }
    }
    calls
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trace::testing::{at, trace};
    use serde_json::{Value, json};

    /// Each link as `parent>child calls/errors`.
    fn links(traces: &[Value]) -> Vec<String> {
        let traces: Vec<_> = traces.iter().cloned().map(trace).collect();
        let links = dependencies(&traces).into_iter();
        links
            .map(|link| {
                format!(
                    "{}>{} {}/{}",
                    link.parent, link.child, link.call_count, link.error_count
                )
            })
            .collect()
    }

    #[test]
    fn a_call_that_both_sides_report_counts_once() {
        // Brave gives both sides one id, OpenTelemetry gives each its own.
        let shared = json!([
            { "id": "1", "kind": "CLIENT", "localEndpoint": at("shop") },
            { "id": "1", "kind": "SERVER", "shared": true, "localEndpoint": at("bank") },
        ]);
        let own = json!([
            { "id": "1", "kind": "CLIENT", "localEndpoint": at("shop"), "remoteEndpoint": at("other-name") },
            { "id": "2", "parentId": "1", "kind": "SERVER", "localEndpoint": at("bank") },
        ]);
        assert_eq!(links(&[shared, own]), ["shop>bank 2/0"]);
    }

    #[test]
    fn a_client_span_without_a_server_span_names_the_other_side() {
        let spans = json!([
            { "id": "1", "kind": "SERVER", "localEndpoint": at("bank") },
            { "id": "2", "parentId": "1", "name": "local", "localEndpoint": at("bank") },
            { "id": "3", "parentId": "2", "kind": "CLIENT", "localEndpoint": at("bank"), "remoteEndpoint": at("db") },
            { "id": "4", "parentId": "2", "localEndpoint": at("bank"), "remoteEndpoint": at("cache") },
            { "id": "5", "parentId": "2", "kind": "CLIENT", "localEndpoint": at("bank") },
        ]);
        assert_eq!(links(&[spans]), ["bank>cache 1/0", "bank>db 1/0"]);
    }

    #[test]
    fn a_server_without_the_span_of_its_client_uses_the_name_that_it_knows() {
        let known = json!([{ "id": "1", "kind": "SERVER", "localEndpoint": at("bank"), "remoteEndpoint": at("shop") }]);
        let unknown = json!([{ "id": "1", "kind": "SERVER", "localEndpoint": at("bank") }]);
        assert_eq!(links(&[known, unknown]), ["shop>bank 1/0"]);
    }

    #[test]
    fn messages_go_through_their_broker() {
        let spans = json!([
            { "id": "1", "kind": "PRODUCER", "localEndpoint": at("shop"), "remoteEndpoint": at("kafka") },
            { "id": "2", "parentId": "1", "kind": "CONSUMER", "localEndpoint": at("mail"), "remoteEndpoint": at("kafka") },
            { "id": "3", "parentId": "1", "kind": "CONSUMER", "localEndpoint": at("mail") },
        ]);
        assert_eq!(links(&[spans]), ["kafka>mail 1/0", "shop>kafka 1/0"]);
    }

    #[test]
    fn an_error_on_either_side_counts_once() {
        let error = json!({ "error": "" });
        let call = |client: &Value, server: &Value| {
            json!([
                { "id": "1", "kind": "CLIENT", "localEndpoint": at("shop"), "tags": client },
                { "id": "2", "parentId": "1", "kind": "SERVER", "localEndpoint": at("bank"), "tags": server },
            ])
        };
        let none = json!({});
        let traces = [
            call(&error, &error),
            call(&error, &none),
            call(&none, &error),
            call(&none, &none),
        ];
        assert_eq!(links(&traces), ["shop>bank 4/3"]);
    }

    #[test]
    fn of_100_calls_the_time_that_95_of_them_need_at_most_is_known() {
        let call = |duration: u64| {
            trace(json!([
                { "id": "1", "kind": "CLIENT", "duration": duration, "localEndpoint": at("shop") },
                { "id": "2", "parentId": "1", "kind": "SERVER", "duration": 1, "localEndpoint": at("bank") },
            ]))
        };
        let p95 = |count: u64| dependencies(&(1..=count).rev().map(call).collect::<Vec<_>>())[0].p95_us;
        assert_eq!([1, 2, 100].map(p95), [Some(1), Some(2), Some(95)]);
        let unknown =
            json!([{ "id": "1", "kind": "CLIENT", "localEndpoint": at("shop"), "remoteEndpoint": at("bank") }]);
        assert_eq!(dependencies(&[trace(unknown)])[0].p95_us, None);
    }

    #[test]
    fn a_service_between_two_others_is_linked_although_it_reports_only_its_own_calls() {
        let spans = json!([
            { "id": "1", "kind": "SERVER", "localEndpoint": at("shop") },
            { "id": "2", "parentId": "1", "kind": "CLIENT", "localEndpoint": at("bank"), "remoteEndpoint": at("db") },
        ]);
        assert_eq!(links(&[spans]), ["bank>db 1/0", "shop>bank 1/0"]);
    }

    #[test]
    fn a_call_of_sleuth_is_one_link_with_a_local_span_between() {
        let spans = json!([
            { "id": "1", "kind": "SERVER", "localEndpoint": at("consumer"), "remoteEndpoint": { "ipv4": "127.0.0.1", "port": 50466 } },
            { "id": "2", "parentId": "1", "name": "hystrix", "localEndpoint": at("consumer") },
            { "id": "3", "parentId": "2", "kind": "CLIENT", "localEndpoint": at("consumer") },
            { "id": "3", "parentId": "2", "kind": "SERVER", "shared": true, "localEndpoint": at("provider") },
        ]);
        assert_eq!(links(&[spans]), ["consumer>provider 1/0"]);
    }
}
