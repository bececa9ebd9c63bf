//! Ends a registration without failed calls.

use super::instance::Instance;
use super::registration::Registration;
use crate::answers::MemberSubscribers;
use crate::client::Client;
use crate::config::Config;
use crate::error::Error;
use crate::servers::Address;
use muster_admin_model::Confirmations;
use muster_admin_model::sites::site_of;
use muster_model::{GroupName, Host, InstanceKey, NameError, NamespaceId, ServiceKey, ServiceName};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The pause between two questions to the registry grows from 50 ms to 1 s. For each question, all its members search their
/// subscribers. Most subscribers confirm within milliseconds, but Eureka clients need 30 s.
const PAUSE_MIN: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// The default of `NamingBuilder::drain_wait`.
const WAIT: Duration = Duration::from_secs(15);
/// The default if Eureka clients use the registry, or may at another site. They ask for changes every 30 s.
const POLLED_WAIT: Duration = Duration::from_secs(45);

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
    /// - If Eureka clients use the registry, it takes about 32 s, because they poll for changes every 30 s. It can take as long shortly
    ///   after a node was started or removed.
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
            Ok(watched) => watched.confirmed_within(wait).await,
            Err(reason) => {
                let wait = wait_for(wait, false);
                tracing::info!(service = %self.service, reason, "the registry does not tell what subscribers have confirmed");
                sleep(wait).await;
                Drained::Waited(wait)
            }
        };
        self.deregister().await?;
        Ok(drained)
    }

    /// Finds out whether the registry tells what the subscribers of the service have confirmed.
    async fn watched(&self) -> Result<DrainTarget, String> {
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
        let mut watched = DrainTarget {
            client: client.map_err(|error| error.to_string())?,
            service,
            addresses: self.instances.iter().map(address).collect::<Result<_, String>>()?,
            confirmations: Confirmations::default(),
        };
        let before = watched.subscribers().await?;
        watched.confirmations.begin(&before);
        Ok(watched)
    }
}

/// Returns how long to wait for subscribers. `own` is what the program says.
fn wait_for(own: Option<Duration>, is_polled: bool) -> Duration {
    own.unwrap_or(if is_polled { POLLED_WAIT } else { WAIT })
}

/// Returns the pause before the next question to the registry: a tenth of the time since the first one.
fn pause(waited: Duration) -> Duration {
    (waited / 10).clamp(PAUSE_MIN, PAUSE_MAX)
}

/// Instances whose subscribers muster tells.
struct DrainTarget {
    client: Client,
    service: ServiceKey,
    addresses: Vec<InstanceKey>,
    confirmations: Confirmations,
}

impl DrainTarget {
    async fn subscribers(&self) -> Result<Vec<MemberSubscribers>, String> {
        let subscribers = self.client.subscribers(&self.service, &self.addresses).await;
        subscribers.map_err(|error| error.to_string())
    }

    async fn confirmed_within(mut self, wait: Option<Duration>) -> Drained {
        let (begun, mut has_sites) = (Instant::now(), false);
        loop {
            let missing = match self.subscribers().await {
                Ok(members) => {
                    has_sites = members
                        .iter()
                        .flat_map(|it| &it.subscribers)
                        .any(|it| site_of(&it.address).is_some());
                    self.confirmations.look(&members, Instant::now())
                }
                // The registry has told them before, so it is asked again.
                Err(reason) => vec![reason],
            };
            if missing.is_empty() {
                let subscribers = self.confirmations.confirmed;
                let sites = self.confirmations.unconfirmed_sites();
                let missing: Vec<_> = sites.map(|site| format!("the site {site} has not confirmed")).collect();
                return match missing.is_empty() {
                    true => Drained::Confirmed { subscribers },
                    false => Drained::Unconfirmed { missing },
                };
            }
            let waited = begun.elapsed();
            let left = wait_for(wait, self.confirmations.polling || has_sites).saturating_sub(waited);
            if left.is_zero() {
                return Drained::Unconfirmed { missing };
            }
            sleep(pause(waited).min(left)).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_drain_waits_longer_for_eureka_clients_unless_the_program_says_how_long() {
        let seconds = |own: Option<u64>, is_polled| wait_for(own.map(Duration::from_secs), is_polled).as_secs();
        assert_eq!(
            [seconds(None, false), seconds(None, true), seconds(Some(5), true)],
            [15, 45, 5]
        );
    }

    #[test]
    fn a_drain_that_takes_long_asks_the_registry_less_often() {
        let pause_ms = |waited_ms| pause(Duration::from_millis(waited_ms)).as_millis();
        assert_eq!([0, 500, 5_000, 30_000].map(pause_ms), [50, 50, 500, 1_000]);
    }
}
