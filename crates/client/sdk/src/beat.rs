//! Beats, which keep an ephemeral instance registered.

use crate::client::Client;
use crate::error::Error;
use crate::naming::{INSTANCE, instance_parameters};
use crate::servers::Repeat;
use hyper::Method;
use muster_model::{Instance, ServiceKey};
use serde::Deserialize;
use std::future::Future;
use std::time::Duration;

/// The pause after a failed beat. Several beats fit into the 15 s after which the instance is unhealthy.
const AFTER_FAILURE: Duration = Duration::from_secs(2);
/// The interval until the server sends another one. Nacos's default.
const DEFAULT_INTERVAL: Duration = Duration::from_secs(5);
/// The answer to a beat of an unknown instance (`NamingResponseCode.RESOURCE_NOT_FOUND`).
const UNKNOWN_INSTANCE: u32 = 20404;

/// Something that happened during [`Client::keep_registered`].
#[derive(Debug)]
pub enum BeatEvent {
    /// The instance is registered, and the client sends beats.
    Registered,
    /// The server had lost the instance. The client has registered it again.
    RegisteredAgain,
    /// A beat failed. The client will try again soon.
    Failed(Error),
    /// A beat succeeded after a failure.
    Recovered,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct BeatJson {
    code: u32,
    #[serde(default)]
    client_beat_interval: u64,
}

impl Client {
    /// Registers an ephemeral instance, sends beats until `until` resolves, and then deregisters the instance.
    /// Also learns the other members of the cluster, and uses them when the configured servers fail.
    ///
    /// # Errors
    /// The registration or the deregistration failed. Failures between them go to `on_event`, and the client tries
    /// again.
    pub async fn keep_registered(
        &self,
        service: &ServiceKey,
        instance: &Instance,
        mut on_event: impl FnMut(BeatEvent),
        until: impl Future<Output = ()>,
    ) -> Result<(), Error> {
        self.register(service, instance).await?;
        on_event(BeatEvent::Registered);
        self.learn_members().await;
        tokio::select! {
            () = until => {}
            () = self.beat_forever(service, instance, &mut on_event) => {}
        }
        self.deregister(service, &instance.key, instance.kind).await
    }

    async fn beat_forever(&self, service: &ServiceKey, instance: &Instance, on_event: &mut impl FnMut(BeatEvent)) {
        let mut wait = DEFAULT_INTERVAL.min(instance.timings().interval);
        let mut failing = false;
        loop {
            tokio::time::sleep(wait).await;
            match self.beat(service, instance).await {
                Ok((known, interval)) => {
                    if std::mem::take(&mut failing) {
                        on_event(BeatEvent::Recovered);
                    }
                    if !known {
                        on_event(BeatEvent::RegisteredAgain);
                    }
                    wait = interval;
                    self.learn_members().await;
                }
                Err(error) => {
                    failing = true;
                    on_event(BeatEvent::Failed(error));
                    wait = AFTER_FAILURE;
                }
            }
        }
    }

    /// Sends a beat, and registers the instance again if the server does not know it. Returns whether the server knew
    /// it, and the interval until the next beat.
    async fn beat(&self, service: &ServiceKey, instance: &Instance) -> Result<(bool, Duration), Error> {
        let mut parameters = instance_parameters(service, &instance.key, instance.kind);
        parameters.push(("clusterName", instance.cluster.to_string()));
        let path = format!("{INSTANCE}/beat");
        let answer = self.call(Method::PUT, &path, &parameters, Repeat::Harmless).await?;
        let beat: BeatJson = answer.json()?;
        let known = beat.code != UNKNOWN_INSTANCE;
        if !known {
            self.register(service, instance).await?;
        }
        let interval = match beat.client_beat_interval {
            0 => DEFAULT_INTERVAL,
            ms => Duration::from_millis(ms),
        };
        Ok((known, interval))
    }
}
