//! Sets which subscribers have the right to their service. The others are sent nothing.

use super::Engine;
use super::subscription::Subscription;
use crate::subscription::SubscriptionId;
use crate::{Right, SubscriptionInfo, SubscriptionKey};
use muster_model::{ConnectionId, Principal};
use std::sync::Arc;

/// A subscription whose right is checked while the engine is not locked: the subscriber can have many permissions.
pub(crate) struct RightCheck {
    id: SubscriptionId,
    key: Arc<SubscriptionKey>,
    info: Arc<SubscriptionInfo>,
    right: Right,
}

impl RightCheck {
    fn of(id: SubscriptionId, subscription: &Subscription) -> Self {
        Self {
            id,
            key: subscription.key.clone(),
            info: subscription.info.clone(),
            right: subscription.right,
        }
    }

    pub(crate) fn decide(&mut self, right: &dyn Fn(&SubscriptionKey, &SubscriptionInfo) -> Right) {
        self.right = right(&self.key, &self.info);
    }
}

impl Engine {
    /// Returns the subscriptions whose right can change.
    pub(crate) fn right_checks(&self) -> Vec<RightCheck> {
        let subscriptions = self.subscriptions.iter().filter(|(_, it)| it.right != Right::Ended);
        subscriptions.map(|(id, it)| RightCheck::of(*id, it)).collect()
    }

    /// Transfers the subscriptions that earlier logins of the same subscriber have made on a connection to this login. Returns
    /// them.
    pub(crate) fn renew_login(&mut self, connection: ConnectionId, login: &Principal) -> Vec<RightCheck> {
        let subscriber = login.clone().with_any_token();
        let mut renewed = Vec::new();
        for (_, id) in self.connections.get(&connection).into_iter().flatten() {
            if let Some(subscription) = self.subscriptions.get_mut(id)
                && subscription.info.principal.clone().with_any_token() == subscriber
            {
                Arc::make_mut(&mut subscription.info).principal = login.clone();
                renewed.push(RightCheck::of(*id, subscription));
            }
        }
        renewed
    }

    /// Sets the rights that were decided, except those of subscriptions that have been renewed with another login meanwhile.
    pub(crate) fn set_rights(&mut self, checks: &[RightCheck]) {
        for check in checks {
            let subscription = self.subscriptions.get_mut(&check.id);
            let Some(subscription) = subscription.filter(|it| Arc::ptr_eq(&it.info, &check.info)) else {
                continue;
            };
            let before = std::mem::replace(&mut subscription.right, check.right);
            if before != Right::Held && check.right == Right::Held {
                // The service may have changed meanwhile. The next attempt finds out.
                subscription.dirty = true;
                self.queue_dirty([check.id]);
            }
        }
    }
}
