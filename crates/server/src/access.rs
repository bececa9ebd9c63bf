//! Connects `naming`, which checks permissions, with the accounts of `auth`.

use muster_auth::{AuditEvent, Auth, Mode, Outcome};
use muster_model::{Access, Permissions, Principal, Resource};
use muster_naming::{Context, Rights};
use std::sync::Arc;
use tokio::sync::watch;

/// The rights of the accounts.
pub(crate) struct AccessRights(pub(crate) Auth);

impl Rights for AccessRights {
    fn permissions(&self, principal: &Principal) -> Option<Arc<Permissions>> {
        match self.0.mode() {
            Mode::Open => Some(Arc::new(Permissions::all())),
            Mode::Observe | Mode::Enforced => self.0.permissions(principal),
        }
    }

    fn changes(&self) -> watch::Receiver<u64> {
        self.0.changes()
    }

    fn only_observes(&self) -> bool {
        self.0.mode() == Mode::Observe
    }

    fn is_enforced(&self) -> bool {
        self.0.mode() == Mode::Enforced
    }

    fn roles(&self, principal: &Principal) -> Vec<String> {
        self.0.current_roles(principal)
    }

    fn is_role_given(&self, role: &str) -> bool {
        self.0.is_role_given(role)
    }

    fn record(&self, context: &Context, access: Access, resource: Resource<'_>) {
        self.0.record(AuditEvent {
            principal: context.caller.principal.clone(),
            source: Some(context.source),
            action: match resource {
                // The same permissions cover services and configurations.
                Resource::Config { .. } | Resource::AnyConfig(_) => access.to_string().replace("naming:", "config:"),
                _ => access.to_string(),
            },
            resource: resource.to_string(),
            outcome: match self.0.mode() {
                Mode::Observe => Outcome::Observed,
                Mode::Open | Mode::Enforced => Outcome::Refused,
            },
        });
    }

    fn record_change(&self, context: &Context, change: &str, resource: &str, is_done: bool) {
        let event = AuditEvent {
            principal: context.caller.principal.clone(),
            source: Some(context.source),
            action: change.to_owned(),
            resource: resource.to_owned(),
            outcome: if is_done { Outcome::Done } else { Outcome::Failed },
        };
        match context.access {
            Access::Naming(_) => self.0.record_write(event),
            Access::Public | Access::Authenticated | Access::Admin(_) => self.0.record(event),
        }
    }
}
