//! The parts of a node that sites use.

use crate::{Error, Network};
use muster_auth::Auth;
use muster_naming::copying::Members;
use muster_naming::{Context, Naming};
use muster_persistent::{Persistent, Transaction};
use muster_runtime::Clock;
use muster_transport::Transport;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The time for a request to the leader.
const WITHIN: Duration = Duration::from_secs(5);

pub struct Parts {
    pub naming: Naming,
    pub configs: muster_config::Store,
    pub auth: Auth,
    pub persistent: Persistent,
    pub transport: Arc<dyn Transport>,
    pub clock: Clock,
    pub network: Arc<dyn Network>,
}

impl Parts {
    pub(crate) fn now(&self) -> Instant {
        self.clock.now()
    }

    pub(crate) fn deadline(&self) -> Instant {
        self.now() + WITHIN
    }

    pub(crate) fn context(&self) -> Context {
        Context::unrestricted(self.now(), self.deadline())
    }

    pub(crate) fn members(&self) -> Members<'_> {
        Members {
            naming: &self.naming,
            transport: &*self.transport,
            clock: &self.clock,
        }
    }

    /// Waits until this node has all acknowledged writes. Returns the index of the log.
    pub(crate) async fn catch_up(&self) -> Result<u64, Error> {
        self.persistent
            .read_barrier(self.deadline())
            .await
            .map_err(Error::failed)
    }

    pub(crate) async fn transact(&self, transaction: Transaction) -> Result<(), Error> {
        self.persistent
            .transact(transaction, self.deadline())
            .await
            .map(drop)
            .map_err(Error::failed)
    }
}
