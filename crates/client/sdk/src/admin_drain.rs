//! Asks the servers whether disabled instances are safe to stop.

use crate::admin::{named, of_service};
use crate::client::Client;
use crate::error::Error;
use crate::servers::Repeat;
use hyper::Method;
use muster_admin_model::Confirmations;
use muster_admin_model::drains::{Blocker, Kind, Overrides, Reason, Verdict};
use muster_admin_model::sites::site_of;
use muster_model::{InstanceKey, ServiceKey};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long one request waits until it is safe.
const STEP: Duration = Duration::from_secs(1);

/// Instances of one service that somebody wants to stop. The servers keep no state for it, so any of them can answer.
pub struct Drain {
    client: Client,
    service: ServiceKey,
    addresses: Vec<InstanceKey>,
    caller_cache_s: Option<u64>,
    /// For servers up to version 0.3.0, which give no verdict.
    confirmations: Confirmations,
}

impl Client {
    /// Prepares the drain of instances. Call it before you disable them.
    ///
    /// # Errors
    /// [`Error`], also if the server is not muster.
    pub async fn prepare_drain(&self, service: &ServiceKey, addresses: &[InstanceKey]) -> Result<Drain, Error> {
        let mut confirmations = Confirmations::default();
        confirmations.begin(&self.subscribers(service, addresses).await?);
        Ok(Drain {
            client: self.clone(),
            service: service.clone(),
            addresses: addresses.to_vec(),
            caller_cache_s: None,
            confirmations,
        })
    }
}

impl Drain {
    /// Sets how long the load balancers of callers cache a list, in place of the servers' setting `drains.caller_cache_ms`. The time is
    /// rounded up to seconds. With it, [`verdict`](Self::verdict) fails at a server before version 0.5.0.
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
    /// [`Error::Refused`] with a status of 4xx, which a retry would not change. [`Error::BadAnswer`] if the server does not
    /// know [`with_caller_cache`](Self::with_caller_cache).
    pub async fn verdict(&mut self, overrides: Overrides, waits: bool) -> Result<Verdict, Error> {
        let wait = if waits { STEP } else { Duration::ZERO };
        let answer = match self.ask(overrides, wait).await {
            Err(error) if error.is_not_found() => self.judge_here(overrides, wait).await,
            answer => answer,
        };
        match answer {
            Err(error @ Error::Refused { status: 400..429, .. }) => Err(error),
            Err(error) => {
                sleep(wait).await;
                let blocker = Blocker::new(Kind::Other, Reason::Silent, "", error.to_string());
                Ok(Verdict::new(0, vec![blocker], Vec::new()))
            }
            // The server has not waited for that time, so its "safe" would be false.
            Ok(verdict) if verdict.caller_cache != self.caller_cache_s => Err(Error::BadAnswer {
                server: "the cluster".to_owned(),
                reason: "a node before version 0.5.0 cannot wait for the caches of callers".to_owned(),
            }),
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

    /// The adapter for servers up to version 0.3.0. It cannot ignore members.
    async fn judge_here(&mut self, overrides: Overrides, wait: Duration) -> Result<Verdict, Error> {
        let end = Instant::now() + wait;
        let missing = loop {
            let members = self.client.subscribers(&self.service, &self.addresses).await?;
            let missing = self.confirmations.look(&members, Instant::now());
            if missing.is_empty() || Instant::now() >= end {
                break missing;
            }
            sleep(STEP / 10).await;
        };
        let blocker = |text: String| match () {
            () if text.starts_with("the site") => Blocker::new(Kind::Site, Reason::Other, "", text),
            () if self.confirmations.polling => Blocker::new(Kind::Poller, Reason::Other, "", text),
            () => Blocker::new(Kind::Other, Reason::Other, "", text),
        };
        let (mut blockers, mut unconfirmed): (Vec<_>, _) = (missing.into_iter().map(blocker).collect(), Vec::new());
        for address in &self.confirmations.left {
            let Some(site) = site_of(address) else {
                let text = format!("subscriber {address} has left without confirming");
                unconfirmed.push(Blocker::new(Kind::Subscriber, Reason::Left, address, text));
                continue;
            };
            let site = Blocker::new(
                Kind::Site,
                Reason::Silent,
                site,
                format!("the site {site} has not confirmed"),
            );
            match overrides.ignore_sites {
                true => unconfirmed.push(site),
                false => blockers.push(site),
            }
        }
        if !blockers.is_empty() {
            tokio::time::sleep_until(end).await;
        }
        Ok(Verdict::new(self.confirmations.confirmed, blockers, unconfirmed))
    }
}
