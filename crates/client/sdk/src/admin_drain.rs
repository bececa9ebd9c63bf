//! Asks the servers whether disabled instances are safe to stop.

use crate::admin::{named, of_service};
use crate::client::Client;
use crate::error::Error;
use crate::servers::Repeat;
use hyper::Method;
use muster_admin_model::drains::{Blocker, Kind, Overrides, Reason, Verdict};
use muster_model::{InstanceKey, ServiceKey};
use std::time::Duration;
use tokio::time::sleep;

/// How long one request waits until it is safe.
const STEP: Duration = Duration::from_secs(1);

/// Instances of one service that somebody wants to stop. The servers keep no state for it, so any of them can answer.
pub struct Drain {
    client: Client,
    service: ServiceKey,
    addresses: Vec<InstanceKey>,
    caller_cache_s: Option<u64>,
}

impl Client {
    /// Prepares the drain of instances. Call it before you disable them.
    ///
    /// # Errors
    /// [`Error`], also if the server is not muster.
    pub async fn prepare_drain(&self, service: &ServiceKey, addresses: &[InstanceKey]) -> Result<Drain, Error> {
        // Fails now if the server cannot give a verdict later.
        self.subscribers(service).await?;
        Ok(Drain {
            client: self.clone(),
            service: service.clone(),
            addresses: addresses.to_vec(),
            caller_cache_s: None,
        })
    }
}

impl Drain {
    /// Sets how long the load balancers of callers cache a list, in place of the servers' setting `drains.caller_cache_ms`. The time is
    /// rounded up to seconds.
    #[must_use]
    pub fn with_caller_cache(mut self, cache: Duration) -> Self {
        self.caller_cache_s = Some(cache.as_secs().saturating_add(u64::from(cache.subsec_nanos() > 0)));
        self
    }

    /// Returns the verdict. With `waits`, it first waits up to a second for the instances to become safe.
    ///
    /// If no server answers, that is a blocker, too: the drain goes on when one is back.
    ///
    /// # Errors
    /// [`Error::Refused`] with a status of 4xx, which a retry would not change. [`Error::ServerTooOld`].
    pub async fn verdict(&self, overrides: Overrides, waits: bool) -> Result<Verdict, Error> {
        let wait = if waits { STEP } else { Duration::ZERO };
        match self.ask(overrides, wait).await {
            Err(error @ (Error::Refused { status: 400..429, .. } | Error::ServerTooOld { .. })) => Err(error),
            Err(error) => {
                sleep(wait).await;
                let blocker = Blocker::new(Kind::Other, Reason::Silent, "", error.to_string());
                Ok(Verdict::new(0, vec![blocker], Vec::new()))
            }
            verdict => verdict,
        }
    }

    async fn ask(&self, overrides: Overrides, wait: Duration) -> Result<Verdict, Error> {
        let mut parameters = of_service(&self.service);
        parameters.extend(named(&self.addresses));
        parameters.extend([
            ("timeout", wait.as_secs().to_string()),
            ("ignoreMembers", overrides.ignore_members.to_string()),
            ("ignoreSites", overrides.ignore_sites.to_string()),
        ]);
        parameters.extend(self.caller_cache_s.map(|seconds| ("callerCache", seconds.to_string())));
        let (path, timeout) = ("/v3/admin/muster/drain", self.client.timeout + wait);
        let answer = self
            .client
            .call_with_timeout(Method::GET, path, &parameters, Repeat::Harmless, timeout);
        answer.await?.json()
    }
}
