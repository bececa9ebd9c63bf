//! Answers the questions of other members.

use crate::operations::Operations;
use crate::{change_progress, config_listeners, failed_checks, recent_changes, subscriber_counts, subscribers};
use bytes::Bytes;
use muster_model::MemberId;
use muster_naming::Naming;
use muster_transport::{HandlerError, Route, Transport};
use std::sync::Arc;

type Respond = fn(&Operations, &Naming, Bytes) -> Result<Bytes, String>;

/// Answers the other members, and lets `operations` ask them. Until `naming` returns the service, the node is not ready for them.
pub fn join(
    operations: &Arc<Operations>,
    transport: Arc<dyn Transport>,
    naming: impl Fn() -> Option<Naming> + Clone + Send + Sync + 'static,
) {
    // Weak, because `operations` owns the transport, which owns the handlers.
    let weak = Arc::downgrade(operations);
    let parts = move || weak.upgrade().zip(naming()).ok_or(HandlerError::NotReady);
    let routes: [(Route, Respond); 5] = [
        (Route::Subscribers, subscribers::respond),
        (Route::SubscriberCounts, subscriber_counts::respond),
        (Route::RecentChanges, recent_changes::respond),
        (Route::ChangeProgress, change_progress::respond),
        (Route::ConfigListeners, config_listeners::respond),
    ];
    for (route, respond) in routes {
        let parts = parts.clone();
        let answer = move |body| {
            let (operations, naming) = parts()?;
            respond(&operations, &naming, body).map_err(HandlerError::Failed)
        };
        transport.serve(
            route,
            Arc::new(move |_: MemberId, body: Bytes| std::future::ready(answer(body))),
        );
    }
    let failed_check = move |_: MemberId, body: Bytes| {
        let parts = parts();
        async move {
            let (operations, naming) = parts?;
            let known = failed_checks::respond(&operations, &naming, body).await;
            known.map_err(HandlerError::Failed)
        }
    };
    transport.serve(Route::FailedCheck, Arc::new(failed_check));
    let _ = operations.peers.set(transport);
}
