//! Puts the spans of a trace under their parents.

use crate::trace::local_name;
use muster_telemetry::SpanId;
use muster_telemetry::zipkin::{Kind, Span};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// A span in the tree of its trace.
#[derive(Clone, Debug)]
pub struct Node {
    pub span: Arc<Span>,
    /// The place of the parent in the list. It is before this node.
    pub parent: Option<usize>,
    /// The number of its ancestors.
    pub depth: usize,
    pub has_children: bool,
}

/// Returns the spans so that each comes after its parent, and children of the same span in the order of their times. A span whose
/// parent is missing begins a tree of its own.
pub fn tree(trace: &[Arc<Span>]) -> Vec<Node> {
    let mut children = vec![Vec::new(); trace.len()];
    let mut roots = Vec::new();
    for (place, parent) in parents(trace).into_iter().enumerate() {
        match parent {
            Some(parent) => children[parent].push(place),
            None => roots.push(place),
        }
    }
    let start = |place: &usize| trace[*place].timestamp_us.unwrap_or(u64::MAX);
    roots.sort_by_key(start);
    // Wrong spans can be ancestors of each other. Any of them can begin the tree.
    roots.extend(0..trace.len());
    let mut nodes: Vec<Node> = Vec::with_capacity(trace.len());
    let mut seen = vec![false; trace.len()];
    for root in roots {
        let mut waiting: Vec<(usize, Option<usize>)> = vec![(root, None)];
        while let Some((place, parent)) = waiting.pop() {
            if std::mem::replace(&mut seen[place], true) {
                continue;
            }
            let own = nodes.len();
            let mut depth = 0;
            if let Some(parent) = parent {
                let parent: &mut Node = &mut nodes[parent];
                parent.has_children = true;
                depth = parent.depth + 1;
            }
            nodes.push(Node {
                span: trace[place].clone(),
                parent,
                depth,
                has_children: false,
            });
            let mut below = std::mem::take(&mut children[place]);
            below.sort_by_key(start);
            waiting.extend(below.into_iter().rev().map(|child| (child, Some(own))));
        }
    }
    nodes
}

/// The place of the parent of each span.
///
/// The server's half of a call can have the id of the client's half. Its parent is then the client's half, and what the server does
/// belongs to the server's half.
fn parents(trace: &[Arc<Span>]) -> Vec<Option<usize>> {
    let calls = trace.iter().filter(|span| span.kind == Some(Kind::Client));
    let calls: HashSet<SpanId> = calls.map(|span| span.id).collect();
    // Not every client marks the server's half.
    let is_half = |span: &Span| span.shared || (span.kind == Some(Kind::Server) && calls.contains(&span.id));
    let mut spans: HashMap<SpanId, usize> = HashMap::new();
    let mut servers: HashMap<(SpanId, Option<&str>), usize> = HashMap::new();
    for (place, span) in trace.iter().enumerate() {
        if is_half(span) {
            servers.entry((span.id, local_name(span))).or_insert(place);
        } else {
            spans.entry(span.id).or_insert(place);
        }
    }
    let parent = |span: &Arc<Span>| {
        let client = spans.get(&span.id).filter(|_| is_half(span));
        let above = || {
            let parent = span.parent_id?;
            servers.get(&(parent, local_name(span))).or_else(|| spans.get(&parent))
        };
        client.or_else(above).copied()
    };
    trace.iter().map(parent).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trace::testing::{at, trace};
    use serde_json::{Value, json};

    /// The name and the depth of each span.
    fn shape(spans: Value) -> Vec<(String, usize)> {
        let nodes = tree(&trace(spans));
        for (place, node) in nodes.iter().enumerate() {
            assert!(
                node.parent
                    .is_none_or(|parent| parent < place && nodes[parent].has_children)
            );
        }
        let shape = nodes
            .into_iter()
            .map(|node| (node.span.name.clone().unwrap(), node.depth));
        shape.collect()
    }

    fn expected(shape: &[(&str, usize)]) -> Vec<(String, usize)> {
        shape.iter().map(|(name, depth)| ((*name).to_owned(), *depth)).collect()
    }

    #[test]
    fn children_follow_their_parents_in_the_order_of_time() {
        let spans = json!([
            { "id": "4", "parentId": "3", "name": "deep", "timestamp": 6 },
            { "id": "3", "parentId": "1", "name": "second", "timestamp": 5 },
            { "id": "2", "parentId": "1", "name": "first", "timestamp": 2 },
            { "id": "1", "name": "root", "timestamp": 1 },
        ]);
        assert_eq!(
            shape(spans),
            expected(&[("root", 0), ("first", 1), ("second", 1), ("deep", 2)])
        );
    }

    #[test]
    fn a_shared_server_span_is_recognized_without_its_flag() {
        let spans = json!([
            { "id": "1", "name": "serve", "kind": "SERVER", "localEndpoint": at("bank"), "timestamp": 1 },
            { "id": "1", "name": "call", "kind": "CLIENT", "localEndpoint": at("shop"), "timestamp": 2 },
        ]);
        assert_eq!(shape(spans), expected(&[("call", 0), ("serve", 1)]));
    }

    #[test]
    fn children_of_a_shared_span_belong_to_the_span_of_their_own_service() {
        let spans = json!([
            { "id": "1", "name": "call", "kind": "CLIENT", "localEndpoint": at("shop"), "timestamp": 1 },
            { "id": "1", "name": "serve", "kind": "SERVER", "shared": true, "localEndpoint": at("bank"), "timestamp": 2 },
            { "id": "2", "parentId": "1", "name": "query", "localEndpoint": at("bank"), "timestamp": 3 },
            { "id": "3", "parentId": "1", "name": "connect", "localEndpoint": at("shop"), "timestamp": 4 },
        ]);
        assert_eq!(
            shape(spans),
            expected(&[("call", 0), ("serve", 1), ("query", 2), ("connect", 1)])
        );
    }

    #[test]
    fn spans_without_a_parent_or_in_a_cycle_are_shown_once() {
        let spans = json!([
            { "id": "1", "parentId": "9", "name": "orphan", "timestamp": 5 },
            { "id": "2", "parentId": "3", "name": "egg", "timestamp": 1 },
            { "id": "3", "parentId": "2", "name": "hen", "timestamp": 1 },
        ]);
        assert_eq!(shape(spans), expected(&[("orphan", 0), ("egg", 0), ("hen", 1)]));
    }
}
