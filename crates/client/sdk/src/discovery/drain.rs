//! Ends a registration without failed calls.

use super::instance::Instance;
use super::registration::Registration;
use crate::admin_drain::Drain;
use crate::client::Client;
use crate::config::Config;
use crate::error::Error;
use crate::servers::Address;
use muster_admin_model::drains::{Blocker, Kind, Overrides, PATIENCE};
use muster_model::{GroupName, Host, InstanceKey, NameError, NamespaceId, ServiceKey, ServiceName};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// The default of `NamingBuilder::drain_wait`.
const WAIT: Duration = Duration::from_secs(15);
/// The longest wait for a blocker that names its end, as long as that of `muster instance drain`.
const WAIT_MAX: Duration = Duration::from_secs(120);
/// The time for the verdict that follows the end of the last blocker.
const LAST_VERDICT: Duration = Duration::from_secs(3);

/// The result of a drain: whether the subscribers have confirmed that they no longer list the instance.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Drained {
    /// Every connected subscriber has confirmed a list without the instance.
    Confirmed {
        /// The number of subscribers.
        subscribers: usize,
    },
    /// Some subscribers have not confirmed the new list in time.
    Unconfirmed {
        /// What is missing, one sentence for each subscriber or server.
        missing: Vec<String>,
    },
    /// The registry does not report confirmations, so the client waited for this duration instead.
    Waited(Duration),
}

impl Registration {
    /// Takes the instances out of use, and then deregisters them.
    ///
    /// First it disables the instances. Then it waits until all subscribers have a list without them, as `muster instance drain` does:
    ///
    /// - With muster, the wait usually takes milliseconds.
    /// - Clients that poll need 32 s, and so do all clients shortly after a node was restarted or removed.
    /// - Callers in Java need 36 s more, because Spring Cloud's load balancer caches the list.
    /// - Other servers, such as Nacos, do not report confirmations, so the wait always takes 15 s.
    ///
    /// [`NamingBuilder::drain_wait`](crate::NamingBuilder::drain_wait) changes how long this function waits.
    ///
    /// Go on serving until this returns. Then finish the calls in progress, and stop.
    ///
    /// # Errors
    /// [`Error::Refused`], [`Error::Unreachable`]: the registry has not confirmed that the instances are disabled or deregistered. It
    /// removes them at the latest when the connection closes.
    pub async fn drain(mut self) -> Result<Drained, Error> {
        let wait = self.handle.drain_wait;
        let watched = self.watched().await;
        for instance in &mut self.instances {
            instance.enabled = false;
        }
        self.replace().await?;
        let drained = match watched {
            Ok(watched) => confirmed_within(watched, wait).await,
            Err(reason) => {
                let wait = wait.unwrap_or(WAIT);
                tracing::info!(service = %self.service, reason, "the registry does not tell what subscribers have confirmed");
                sleep(wait).await;
                Drained::Waited(wait)
            }
        };
        self.deregister().await?;
        Ok(drained)
    }

    /// Finds out whether the registry tells what the subscribers of the service have confirmed.
    async fn watched(&self) -> Result<Drain, String> {
        let connection = self.handle.connection.lock().clone();
        let server = connection.server.ok_or("there is no connection")?;
        let token = self.handle.login.token(&server, None).await;
        let token = token.map_err(|failure| format!("{failure:?}"))?;
        let servers = self.handle.addresses.borrow().iter().map(Address::url).collect();
        let client = Client::new(&Config {
            servers,
            tls: self.handle.tls.clone(),
            token: token.as_deref().map(str::to_owned),
            ..Config::default()
        });
        let wrong = |error: NameError| error.to_string();
        let service = ServiceKey::new(
            NamespaceId::parse(&self.handle.client.namespace).map_err(wrong)?,
            GroupName::parse(self.service.group()).map_err(wrong)?,
            ServiceName::parse(self.service.name()).map_err(wrong)?,
        );
        let address = |instance: &Instance| {
            let (host, port) = instance.address(&connection.local_ip);
            Ok(InstanceKey::new(Host::parse(&host).map_err(wrong)?, port))
        };
        let addresses: Vec<_> = self.instances.iter().map(address).collect::<Result<_, String>>()?;
        let client = client.map_err(|error| error.to_string())?;
        client
            .prepare_drain(&service, &addresses)
            .await
            .map_err(|error| error.to_string())
    }
}

/// Returns how long to wait in all for these blockers, which remain after `elapsed`. `own` is what the program says.
fn patience(own: Option<Duration>, blockers: &[Blocker], elapsed: Duration) -> Duration {
    if let Some(own) = own {
        return own;
    }
    let needed = |blocker: &Blocker| match (blocker.ends_in_ms, blocker.kind) {
        (Some(ms), _) => (elapsed + Duration::from_millis(ms) + LAST_VERDICT).clamp(PATIENCE, WAIT_MAX),
        (None, Kind::Poller | Kind::Site) => PATIENCE,
        (None, _) => WAIT,
    };
    blockers.iter().map(needed).max().unwrap_or(WAIT)
}

async fn confirmed_within(drain: Drain, own: Option<Duration>) -> Drained {
    let (begun, mut wait) = (Instant::now(), patience(own, &[], Duration::ZERO));
    let mut missing = Vec::new();
    // The first request does not wait, so that even a short `drain_wait` tells what is missing.
    let mut answer = Ok(drain.verdict(Overrides::default(), false).await);
    while let Ok(verdict) = answer {
        match verdict {
            Ok(verdict) if verdict.safe_to_stop => {
                let subscribers = verdict.confirmed;
                return Drained::Confirmed { subscribers };
            }
            Ok(verdict) => {
                wait = wait.max(patience(own, &verdict.blockers, begun.elapsed()));
                missing = verdict.blockers.iter().map(ToString::to_string).collect();
            }
            // The instance must go on serving, because subscribers may not have its change yet.
            Err(error) => {
                missing = vec![error.to_string()];
                sleep(wait.saturating_sub(begun.elapsed())).await;
                break;
            }
        }
        answer = timeout(
            wait.saturating_sub(begun.elapsed()),
            drain.verdict(Overrides::default(), true),
        )
        .await;
    }
    Drained::Unconfirmed { missing }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_admin_model::drains::Reason;

    #[test]
    fn a_drain_waits_longer_for_clients_that_poll_unless_the_program_says_how_long() {
        let seconds = |own: Option<u64>, kind| {
            let blocker = Blocker::new(kind, Reason::NotConfirmed, "", String::new());
            patience(own.map(Duration::from_secs), &[blocker], Duration::ZERO).as_secs()
        };
        let all = [(None, Kind::Subscriber), (None, Kind::Poller), (Some(5), Kind::Poller)];
        assert_eq!(all.map(|(own, kind)| seconds(own, kind)), [15, 45, 5]);
    }

    #[test]
    fn a_drain_waits_for_the_end_that_a_blocker_names_but_not_for_ever() {
        let seconds = |ends_in_s: u64| {
            let mut blocker = Blocker::new(Kind::Poller, Reason::Cached, "", String::new());
            blocker.ends_in_ms = Some(ends_in_s * 1_000);
            patience(None, &[blocker], Duration::from_secs(10)).as_secs()
        };
        assert_eq!([1, 58, 600].map(seconds), [45, 71, 120]);
    }
}
