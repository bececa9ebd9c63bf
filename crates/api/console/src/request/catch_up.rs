//! Lets a page wait for the writes of other nodes. The visitor's last form may have gone to another one.

use super::visit::asks_again;
use muster_auth::Mode;
use muster_http::call::CheckedRequest;
use muster_model::{Access, Principal};
use muster_naming::Context;
use muster_standing::Standing;
use std::time::Duration;

/// The longest wait of a page.
const WAIT: Duration = Duration::from_millis(500);

/// Waits until this node has the persistent writes that any node has acknowledged.
pub(crate) async fn catch_up(request: &CheckedRequest<'_>) {
    let (server, context) = (request.server, &request.context);
    let is_stranger = server.config.access == Mode::Enforced && context.caller.principal == Principal::Anonymous;
    let is_confirmed = request.naming.standing().current() == Standing::Serving;
    if is_stranger || context.access == Access::Public || asks_again(request.headers) || !is_confirmed {
        return;
    }
    let context = Context {
        deadline: context.deadline.min(server.clock.now() + WAIT),
        ..context.clone()
    };
    // People need the console most when the cluster fails. The page then shows what this node has.
    let _ = request.naming.read_barrier(&context).await;
}
