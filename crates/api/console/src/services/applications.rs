//! The search for the services that an application uses, such as `app:web`.

use crate::map::subscriptions::Subscriptions;
use crate::request::visit::Visit;
use muster_http::failure::Failure;
use muster_naming::OverviewQuery;
use muster_operations::subscribers::Query;

/// Tells a search who subscribes to which service, if it asks for applications. Returns whether the subscribers of all living
/// members are known. The caller has checked the permission.
pub(super) async fn find(call: &Visit, wanted: &mut OverviewQuery) -> Result<bool, Failure> {
    if !wanted.search.needs_subscriptions() {
        return Ok(true);
    }
    let queries = vec![Query::of_namespace(&wanted.namespace)];
    let mut subscriptions = Subscriptions::of_peers(call, queries).await?;
    let tell = || {
        let subscribers = subscriptions.with_local(call).iter();
        let subscribers = subscribers.map(|(key, info)| (&key.service, &*info.app));
        wanted.search.set_subscriptions(subscribers);
    };
    call.server.listings.in_turn(call.context.source, tell).await?;
    Ok(subscriptions.is_complete)
}
