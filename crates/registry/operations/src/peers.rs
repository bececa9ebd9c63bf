//! Answers the questions of other members.

use crate::operations::Operations;
use crate::{change_progress, config_listeners, failed_checks, recent_changes, subscriber_counts, subscribers};
use bytes::Bytes;
use muster_model::MemberId;
use muster_naming::Naming;
use muster_transport::{HandlerError, Route};
use std::sync::Arc;

type Respond = fn(&Operations, &Naming, Bytes) -> Result<Bytes, String>;

/// Answers the other members from now on. Before, they hear that this node is not ready.
pub fn serve(operations: &Arc<Operations>, naming: Naming) {
    let transport = &operations.parts.transport;
    // Weak, because `operations` owns the transport, which owns the handlers.
    let weak = Arc::downgrade(operations);
    let parts = move || weak.upgrade().zip(Some(naming.clone())).ok_or(HandlerError::NotReady);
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
}
