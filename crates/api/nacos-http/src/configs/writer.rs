//! Who writes a configuration.

use crate::state::Call;
use muster_model::ConfigKey;
use muster_naming::Context;

/// Returns the context in which the sender writes `keys`. In the mode `open`, its login is checked only if one of them is protected.
pub(super) async fn writer(call: &Call<'_>, keys: &[&ConfigKey]) -> Context {
    if call.auth.hides_logins_from_protections() && call.api.configs.any_needs_proposal(&call.context, keys) {
        return call.context_at_protection().await;
    }
    call.context.clone()
}
