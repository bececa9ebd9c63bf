//! Answers the requests of other members.

use crate::operations::Operations;
use crate::{change_progress, config_listeners, failed_checks, recent_changes, subscriber_counts, subscribers};
use muster_naming::Naming;
use muster_transport::{HandlerError, Rpc, Transport};
use std::sync::Arc;

/// Answers the other members from now on. Before, they hear that this node is not ready.
pub fn serve(operations: &Arc<Operations>, naming: Naming) {
    // Weak, because `operations` owns the transport, which owns the handlers.
    let weak = Arc::downgrade(operations);
    let parts = move || weak.upgrade().zip(Some(naming.clone())).ok_or(HandlerError::NotReady);
    let peers = &*operations.parts.transport;
    answer(peers, &subscribers::RPC, parts.clone(), subscribers::respond);
    answer(
        peers,
        &subscriber_counts::RPC,
        parts.clone(),
        subscriber_counts::respond,
    );
    answer(peers, &recent_changes::RPC, parts.clone(), recent_changes::respond);
    answer(peers, &change_progress::RPC, parts.clone(), change_progress::respond);
    answer(peers, &config_listeners::RPC, parts.clone(), config_listeners::respond);
    failed_checks::RPC.serve(peers, move |_, query| {
        let parts = parts();
        async move {
            let (operations, naming) = parts?;
            let known = failed_checks::respond(&operations, &naming, &query).await;
            known.map_err(HandlerError::Failed)
        }
    });
}

/// Serves a call that is answered at once.
fn answer<Request: 'static, Response: Send + 'static>(
    transport: &dyn Transport,
    rpc: &Rpc<Request, Response>,
    parts: impl Fn() -> Result<(Arc<Operations>, Naming), HandlerError> + Send + Sync + 'static,
    respond: fn(&Operations, &Naming, &Request) -> Result<Response, String>,
) {
    rpc.serve(transport, move |_, request| {
        let response = |(operations, naming): (Arc<_>, _)| respond(&operations, &naming, &request);
        std::future::ready(parts().and_then(|parts| response(parts).map_err(HandlerError::Failed)))
    });
}
