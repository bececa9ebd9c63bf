//! A replicated change carries the trace of the request that caused it.

use super::cluster::*;
use hyper_util::client::legacy::connect::HttpConnector;
use muster_telemetry::{Config, current, start as start_recorder};
use muster_transport::memory::Network;
use std::sync::Arc;
use tracing::dispatcher::set_default;
use tracing_subscriber::prelude::*;

#[tokio::test(start_paused = true)]
async fn only_the_change_of_a_recorded_request_is_sent_with_a_trace() {
    let nodes = ready_cluster(&Network::new(), 2).await;
    let config = Config {
        traces_per_second: 1,
        zipkin: "http://127.0.0.1:1".parse().ok(),
        ..Config::default()
    };
    let (recorder, _exporters) = start_recorder(HttpConnector::new(), &config, || 0).unwrap();
    let _guard = set_default(&tracing_subscriber::registry().with(recorder.layer()).into());
    let (node, s) = (&nodes[0].store.node, service("a"));
    let peer = node.peers.all()[0].clone();
    // The test does not wait, so the sender does not run.
    let traces_of = |port| {
        nodes[0].store.register(&s, instance(port)).unwrap();
        peer.take_traces()
    };
    let request = tracing::debug_span!("request", endpoint = "register");
    let context: Arc<str> = request.in_scope(current).unwrap().to_string().into();
    assert_eq!(request.in_scope(|| traces_of(1)), [(s.clone(), context)]);
    assert!(request.in_scope(|| traces_of(1)).is_empty(), "nothing has changed");
    assert!(traces_of(2).is_empty(), "this change is outside the request");
}
