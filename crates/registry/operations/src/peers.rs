//! Answers the requests of other members.

use crate::operations::Operations;
use crate::{change_progress, config_listeners, failed_checks, moves, recent_changes, subscriber_counts, subscribers};
use muster_naming::Naming;
use muster_transport::{HandlerError, Rpc, Transport};
use std::sync::Arc;

/// Answers the other members from now on. Before, they hear that this node is not ready.
pub fn serve(operations: &Arc<Operations>) {
    // Weak, because `operations` owns the transport, which owns the handlers.
    let weak = Arc::downgrade(operations);
    let current = move || weak.upgrade().ok_or(HandlerError::NotReady);
    let peers = &*operations.parts.transport;
    answer(peers, &subscribers::RPC, current.clone(), subscribers::respond);
    let for_counts = current.clone();
    subscriber_counts::RPC.serve(peers, move |_, query| {
        let operations = for_counts();
        async move {
            let naming = operations?.parts.naming.clone();
            let facts = muster_runtime::blocking(move || subscriber_counts::respond(&naming, &query)).await;
            let facts = facts.map_err(|error| HandlerError::Failed(error.to_string()))?;
            facts.map_err(HandlerError::Failed)
        }
    });
    answer(peers, &recent_changes::RPC, current.clone(), recent_changes::respond);
    answer(peers, &change_progress::RPC, current.clone(), change_progress::respond);
    answer(
        peers,
        &config_listeners::RPC,
        current.clone(),
        config_listeners::respond,
    );
    answer(peers, &moves::RPC, current.clone(), moves::respond);
    failed_checks::RPC.serve(peers, move |_, query| {
        let operations = current();
        async move {
            let operations = operations?;
            let known = failed_checks::respond(&operations, &operations.parts.naming, &query).await;
            known.map_err(HandlerError::Failed)
        }
    });
}

/// Serves a call that is answered at once.
fn answer<Request: 'static, Response: Send + 'static>(
    transport: &dyn Transport,
    rpc: &Rpc<Request, Response>,
    current: impl Fn() -> Result<Arc<Operations>, HandlerError> + Send + Sync + 'static,
    respond: fn(&Operations, &Naming, &Request) -> Result<Response, String>,
) {
    rpc.serve(transport, move |_, request| {
        let response = |operations: Arc<Operations>| respond(&operations, &operations.parts.naming, &request);
        std::future::ready(current().and_then(|operations| response(operations).map_err(HandlerError::Failed)))
    });
}
