//! Beats, the most frequent requests.

use crate::metrics::REQUESTS;
use crate::{Context, Error, Naming};
use muster_ephemeral as ephemeral;
use muster_model::{BeatTimings, Instance, InstanceKey, Kind, Metadata, Resource, ServiceKey};
use muster_standing::Requests;
use std::time::Duration;

/// A beat as it arrives.
#[derive(Clone, Debug)]
pub enum Beat {
    /// Contains only the key of the instance.
    Light(InstanceKey),
    /// Contains the whole instance, which is registered if it is unknown.
    Full(Box<Instance>),
}

/// The answer to a beat, with the interval that the client should use.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum BeatAnswer {
    Renewed {
        interval: Duration,
    },
    /// The instance is unknown, and the beat did not register it. The client must register again.
    Unknown {
        interval: Duration,
    },
}

/// Returns the beat interval that an instance sets in its metadata.
fn own_interval(metadata: &Metadata) -> Option<Duration> {
    let own = metadata.get("preserved.heart.beat.interval")?;
    // `BeatTimings` ignores a value that is not a number.
    (!own.is_empty() && own.bytes().all(|byte| byte.is_ascii_digit()))
        .then(|| {
            BeatTimings::from_metadata(metadata)
                .map(|timings| timings.interval)
                .ok()
        })
        .flatten()
}

impl Naming {
    /// Renews the lease of an ephemeral instance. Does not block, and allocates nothing if the instance is known.
    ///
    /// A beat of a persistent instance succeeds and changes nothing, as in Nacos 1.4. If the persistent
    /// instance is unknown, the answer is [`BeatAnswer::Unknown`], because a beat never writes to the Raft log.
    ///
    /// # Errors
    /// [`Error::Denied`]; those of [`Naming::register`], if the beat registers the instance. [`Error::BeatNotShared`]
    /// makes the client try another node. The lease is renewed all the same, for a client that knows no other one.
    pub fn beat(&self, context: &Context, service: &ServiceKey, beat: Beat) -> Result<BeatAnswer, Error> {
        let answer = self
            .check_write(context, Resource::Service(service))
            .and_then(|()| match beat {
                Beat::Light(key) => Ok(self.light(service, &key)),
                Beat::Full(instance) if instance.kind == Kind::Persistent => {
                    Ok(self.beat_persistent(service, &instance.key))
                }
                Beat::Full(instance) => self.full(context, service, *instance),
            });
        // Without a majority, no node is behind, and each takes beats alone (G4).
        if answer.is_ok() && self.ephemeral().are_beat_reports_failing() && self.conduct().requests == Requests::Beats {
            return REQUESTS.beat.count(Err(Error::BeatNotShared));
        }
        REQUESTS.beat.count(answer)
    }

    fn light(&self, service: &ServiceKey, key: &InstanceKey) -> BeatAnswer {
        match self.ephemeral().beat(service, key) {
            ephemeral::Beat::Renewed { interval } => self.renewed(service, key, interval),
            ephemeral::Beat::JustDeregistered => BeatAnswer::Renewed {
                interval: self.default_interval(),
            },
            ephemeral::Beat::Unknown => self.beat_persistent(service, key),
        }
    }

    fn full(&self, context: &Context, service: &ServiceKey, instance: Instance) -> Result<BeatAnswer, Error> {
        match self.ephemeral().beat(service, &instance.key) {
            ephemeral::Beat::Renewed { interval } => Ok(self.renewed(service, &instance.key, interval)),
            ephemeral::Beat::JustDeregistered => Ok(BeatAnswer::Renewed {
                interval: own_interval(&instance.metadata).unwrap_or_else(|| self.default_interval()),
            }),
            ephemeral::Beat::Unknown => {
                let interval = own_interval(&instance.metadata).unwrap_or_else(|| self.default_interval());
                // The permission may be an old one. The client registers again, at another node.
                if !self.conduct().authorizes {
                    return Ok(BeatAnswer::Unknown { interval });
                }
                match self.config().check_instance(&instance) {
                    // Too long to be stored. The client registers again, and that answer says why it fails.
                    Err(Error::MetadataTooLong { .. }) => return Ok(BeatAnswer::Unknown { interval }),
                    checked => checked?,
                }
                self.register_ephemeral(context, service, instance)?;
                Ok(BeatAnswer::Renewed { interval })
            }
        }
    }

    fn beat_persistent(&self, service: &ServiceKey, key: &InstanceKey) -> BeatAnswer {
        let interval = self.default_interval();
        let record = self.persistent().service(service);
        if record.is_some_and(|record| record.instances.contains_key(key)) {
            BeatAnswer::Renewed { interval }
        } else {
            BeatAnswer::Unknown { interval }
        }
    }

    /// The store returns the interval of the instance or the built-in default. They must be told apart only if an operator
    /// has changed the default.
    fn renewed(&self, service: &ServiceKey, key: &InstanceKey, interval: Duration) -> BeatAnswer {
        let switched = self.default_interval();
        let built_in = BeatTimings::default().interval;
        let own = interval != built_in || switched == built_in || {
            let listed = self.ephemeral().instance(service, key);
            listed.is_some_and(|listed| own_interval(&listed.metadata).is_some())
        };
        BeatAnswer::Renewed {
            interval: if own { interval } else { switched },
        }
    }

    fn default_interval(&self) -> Duration {
        self.switch_cache().beat_interval()
    }
}
