//! Converts records to and from batches. Names are parsed as strictly as those of clients.

use super::messages::DecodeError;
use crate::proto::{Batch, MetadataEntry, ServiceRecords, WireEdited, WireRecord};
use crate::store::merge::Incoming;
use crate::store::record::{Body, Holder, InstanceState, Record, Release, Removal, Version};
use crate::time::MonotonicMs;
use muster_model::{
    ClusterName, Edited, Editor, Host, Instance, InstanceKey, Kind, MemberId, Metadata, Registered, ServiceKey, Stamp,
    Weight,
};
use prost::Message as _;
use std::collections::HashMap;
use std::sync::Arc;

/// A batch is full when it has this size. It can be larger by one record.
pub(crate) const BATCH_BYTES: usize = 1 << 20;
/// Largest number of records in a batch. Merging them takes some milliseconds.
pub(crate) const BATCH_RECORDS: usize = 4_096;
/// Largest [`WireRecord::extension`].
const EXTENSION_BYTES_MAX: usize = 64 << 10;
/// The year 2286. A record with a later stamp is refused.
const STAMP_MS_MAX: u64 = 10_000_000_000_000;

/// Collects records into a batch, grouped by service.
#[derive(Default)]
pub(crate) struct BatchBuilder {
    batch: Batch,
    /// Index of each service in the batch.
    services: HashMap<ServiceKey, usize>,
    bytes: usize,
    records: usize,
}

impl BatchBuilder {
    /// Takes records until the batch is full.
    pub(crate) fn of<'a>(records: &mut impl Iterator<Item = &'a Arc<Record>>, now: MonotonicMs) -> Self {
        let mut builder = Self::default();
        while !builder.is_full()
            && let Some(record) = records.next()
        {
            builder.add(record, now);
        }
        builder
    }

    pub(crate) fn is_full(&self) -> bool {
        self.bytes >= BATCH_BYTES || self.records >= BATCH_RECORDS
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.records == 0
    }

    pub(crate) fn records(&self) -> usize {
        self.records
    }

    /// Adds the current state of a record.
    pub(crate) fn add(&mut self, record: &Record, now: MonotonicMs) {
        let wire = WireRecord::of(record, now);
        self.bytes += wire.encoded_len() + 4;
        self.records += 1;
        self.part(&record.service).records.push(wire);
    }

    /// Adds the context of a request that has changed a service.
    pub(crate) fn add_trace(&mut self, service: &ServiceKey, context: &str) {
        self.part(service).traces.push(context.to_owned());
    }

    /// Returns the part of the batch for a service.
    fn part(&mut self, service: &ServiceKey) -> &mut ServiceRecords {
        let index = *self.services.entry(service.clone()).or_insert_with(|| {
            let records = ServiceRecords {
                namespace: service.namespace().as_str().to_owned(),
                group: service.group().as_str().to_owned(),
                name: service.name().as_str().to_owned(),
                ..ServiceRecords::default()
            };
            self.bytes += records.encoded_len() + 4;
            self.batch.services.push(records);
            self.batch.services.len() - 1
        });
        &mut self.batch.services[index]
    }

    pub(crate) fn batch(self) -> Batch {
        self.batch
    }
}

impl WireRecord {
    fn of(record: &Record, now: MonotonicMs) -> Self {
        let state = record.lock_state();
        let mut wire = Self {
            host: record.key.host.as_str().to_owned(),
            port: record.key.port.into(),
            stamp: state.version.stamp.0,
            origin: state.version.origin.0,
            idle_ms: now.age_ms(record.lease.last_seen()),
            timed_out: state.timed_out,
            held_by: state.held_by.map_or(0, |holder| holder.member().0),
            continues: state.continues.0,
            is_complete: true,
            extension: state.extension.as_deref().map_or_else(Vec::new, |bytes| bytes.to_vec()),
            ..Self::default()
        };
        match &state.body {
            Body::Tombstone(removal) => {
                wire.removal = match removal {
                    Removal::Deregistered | Removal::Released(_) => 1,
                    Removal::Expired => 2,
                };
                if let Removal::Released(release) = removal {
                    wire.released = true;
                    wire.registration_stamp = release.registration.stamp.0;
                    wire.registration_origin = release.registration.origin.0;
                    if let Some(edited) = &release.edited {
                        wire.set_instance(edited);
                    }
                }
                wire.interval_ms = record.lease.interval_ms();
            }
            Body::Listed(instance) => wire.set_instance(instance),
        }
        wire
    }

    fn set_instance(&mut self, instance: &Instance) {
        if instance.cluster.as_str() != "DEFAULT" {
            self.cluster = instance.cluster.as_str().to_owned();
        }
        self.weight = instance.weight.get();
        self.disabled = !instance.enabled;
        self.healthy = instance.healthy;
        self.metadata = entries(&instance.metadata);
        self.edited = instance.edited.as_deref().map(WireEdited::of);
        self.attachment = instance.attachment.as_deref().unwrap_or_default().to_owned();
    }

    /// Returns the instance, without the fields that it is made of.
    fn take_instance(&mut self, key: &InstanceKey) -> Result<Arc<Instance>, DecodeError> {
        Ok(Arc::new(Instance {
            key: key.clone(),
            kind: Kind::Ephemeral,
            cluster: if self.cluster.is_empty() {
                ClusterName::default_cluster()
            } else {
                ClusterName::parse(&self.cluster)?
            },
            weight: weight(self.weight)?,
            enabled: !self.disabled,
            healthy: self.healthy,
            metadata: metadata(std::mem::take(&mut self.metadata)),
            edited: self.edited.take().map(WireEdited::parse).transpose()?.map(Arc::new),
            attachment: (!self.attachment.is_empty()).then(|| std::mem::take(&mut self.attachment).into()),
        }))
    }

    fn parse(mut self, service: &ServiceKey, now: MonotonicMs) -> Result<Incoming, DecodeError> {
        let out_of_bounds = |what| DecodeError::OutOfBounds { what };
        let port = u16::try_from(self.port).map_err(|_| out_of_bounds("port"))?;
        let key = InstanceKey::new(Host::parse(&self.host)?, port);
        let stamp = Stamp(self.stamp);
        if stamp.millis() > STAMP_MS_MAX {
            return Err(out_of_bounds("stamp"));
        }
        let version = Version {
            stamp,
            origin: MemberId(self.origin),
        };
        // Such a write would supersede registrations that were made after it.
        if Stamp(self.continues) > stamp {
            return Err(out_of_bounds("continued life"));
        }
        if self.extension.len() > EXTENSION_BYTES_MAX {
            return Err(out_of_bounds("extension"));
        }
        let body = match self.removal {
            0 => Body::Listed(self.take_instance(&key)?),
            1 if self.released => {
                let registration = Version {
                    stamp: Stamp(self.registration_stamp),
                    origin: MemberId(self.registration_origin),
                };
                let registration = if registration == Version::default() {
                    version
                } else {
                    registration
                };
                // Such a release would rank above writes that were made after it.
                if registration > version {
                    return Err(out_of_bounds("released registration"));
                }
                let edited = match self.edited {
                    Some(_) => Some(self.take_instance(&key)?),
                    None => None,
                };
                Body::Tombstone(Removal::Released(Box::new(Release { registration, edited })))
            }
            1 => Body::Tombstone(Removal::Deregistered),
            2 => Body::Tombstone(Removal::Expired),
            _ => return Err(out_of_bounds("kind of removal")),
        };
        let is_tombstone = matches!(body, Body::Tombstone(_));
        Ok(Incoming {
            service: service.clone(),
            key,
            state: InstanceState {
                version,
                body,
                held_by: Holder::new(MemberId(self.held_by)).filter(|_| !is_tombstone),
                timed_out: self.timed_out && !is_tombstone,
                continues: Stamp(self.continues),
                extension: (!self.extension.is_empty()).then(|| Arc::new(self.extension.into())),
            },
            seen: now.minus_ms(self.idle_ms.into()),
            interval_ms: is_tombstone.then_some(self.interval_ms),
        })
    }
}

impl WireEdited {
    fn of(Edited { by, registered }: &Edited) -> Self {
        Self {
            by: by.name.to_string(),
            at_ms: by.at_ms,
            weight: registered.weight.get(),
            disabled: !registered.enabled,
            metadata: entries(&registered.metadata),
        }
    }

    fn parse(self) -> Result<Edited, DecodeError> {
        Ok(Edited {
            by: Editor {
                name: self.by.into(),
                at_ms: self.at_ms,
            },
            registered: Registered {
                weight: weight(self.weight)?,
                enabled: !self.disabled,
                metadata: metadata(self.metadata),
            },
        })
    }
}

fn entries(metadata: &Metadata) -> Vec<MetadataEntry> {
    let entry = |(key, value): (&str, &str)| MetadataEntry {
        key: key.to_owned(),
        value: value.to_owned(),
    };
    metadata.iter().map(entry).collect()
}

fn metadata(entries: Vec<MetadataEntry>) -> Metadata {
    entries.into_iter().map(|entry| (entry.key, entry.value)).collect()
}

fn weight(number: f64) -> Result<Weight, DecodeError> {
    Weight::new(number).map_err(|_| DecodeError::OutOfBounds { what: "weight" })
}

impl ServiceRecords {
    pub(crate) fn key(&self) -> Result<ServiceKey, DecodeError> {
        Ok(ServiceKey::parse(&self.namespace, &self.group, &self.name)?)
    }
}

impl Batch {
    /// Parses all records. Fails if one of them is invalid.
    pub(crate) fn parse(self, now: MonotonicMs) -> Result<Vec<Incoming>, DecodeError> {
        let count: usize = self.services.iter().map(|service| service.records.len()).sum();
        if count > BATCH_RECORDS {
            return Err(DecodeError::OutOfBounds {
                what: "number of records",
            });
        }
        let mut all = Vec::with_capacity(count);
        for service in self.services {
            let key = service.key()?;
            for record in service.records {
                all.push(record.parse(&key, now)?);
            }
        }
        Ok(all)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::replication::messages::{decode, encode};
    use crate::store::lease::{Lease, lease_timings};
    use crate::tests::cluster::{instance, key, service};
    use muster_model::InstanceEdit;

    const NOW: MonotonicMs = MonotonicMs(1 << 40);

    fn record(body: Body, held_by: u64) -> Record {
        let version = Version {
            stamp: Stamp::from_millis(1_700_000_000_000),
            origin: MemberId(2),
        };
        let state = InstanceState::new(version, body, Holder::new(MemberId(held_by)));
        let lease = Lease::new(lease_timings(&instance(1), held_by > 0), NOW);
        Record::new(service("a"), key(1), 7, 7, lease, state)
    }

    fn encoded(record: &Record) -> (WireRecord, Incoming) {
        let wire = WireRecord::of(record, NOW);
        let read = wire.clone().parse(&record.service, NOW).unwrap();
        (wire, read)
    }

    #[test]
    fn the_holder_of_a_record_is_sent_with_it() {
        for held_by in [0, 3] {
            let record = record(Body::Listed(Arc::new(instance(1))), held_by);
            let (wire, read) = encoded(&record);
            assert_eq!(wire.held_by, held_by);
            assert_eq!(read.state, record.state());
        }
    }

    #[test]
    fn the_attachment_of_an_instance_is_sent_with_it() {
        let mut attached = instance(1);
        attached.attachment = Some("text of a protocol".into());
        let record = record(Body::Listed(Arc::new(attached)), 0);
        let (_, read) = encoded(&record);
        assert_eq!(read.state, record.state());
    }

    #[test]
    fn a_member_that_does_not_know_releases_reads_a_deregistration() {
        let registration = Version {
            stamp: Stamp(77),
            origin: MemberId(3),
        };
        let released = Removal::Released(Box::new(Release {
            registration,
            edited: None,
        }));
        for (removal, number) in [(Removal::Deregistered, 1), (Removal::Expired, 2), (released, 1)] {
            let record = record(Body::Tombstone(removal), 0);
            let (mut wire, read) = encoded(&record);
            assert_eq!(read.state, record.state());
            wire.released = false;
            assert_eq!(wire.removal, number);
        }
    }

    #[test]
    fn an_operators_edit_is_sent_with_a_listed_and_with_a_released_instance() {
        let edit = InstanceEdit {
            enabled: Some(false),
            weight: Some(Weight::new(3.0).unwrap()),
            by: Some(Editor {
                name: "user:anna".into(),
                at_ms: 5,
            }),
            ..InstanceEdit::default()
        };
        let edited = Arc::new(edit.apply(&instance(1)));
        assert!(edited.edited.is_some());
        let release = Release {
            registration: Version {
                stamp: Stamp(77),
                origin: MemberId(3),
            },
            edited: Some(edited.clone()),
        };
        for body in [
            Body::Listed(edited),
            Body::Tombstone(Removal::Released(Box::new(release))),
        ] {
            let record = record(body, 0);
            assert_eq!(encoded(&record).1.state, record.state());
        }
    }

    #[test]
    fn a_release_of_a_newer_registration_is_refused() {
        let record = record(Body::Tombstone(Removal::Released(Box::default())), 0);
        let mut wire = WireRecord::of(&record, NOW);
        wire.registration_stamp = wire.stamp + 1;
        assert!(wire.parse(&record.service, NOW).is_err());
    }

    #[test]
    fn a_record_that_continues_a_later_life_or_has_too_long_an_extension_is_refused() {
        let record = record(Body::Listed(Arc::new(instance(1))), 0);
        let mut wire = WireRecord::of(&record, NOW);
        wire.continues = wire.stamp + 1;
        assert!(wire.parse(&record.service, NOW).is_err());
        let mut wire = WireRecord::of(&record, NOW);
        wire.extension = vec![0; EXTENSION_BYTES_MAX + 1];
        assert!(wire.parse(&record.service, NOW).is_err());
    }

    #[test]
    fn a_message_with_a_field_of_a_later_release_is_read_and_counted() {
        let wire = WireRecord::of(&record(Body::Listed(Arc::new(instance(1))), 0), NOW);
        let field_99 = b"\x98\x06\x01";
        let counted = crate::metrics::NOT_UNDERSTOOD.get();
        let read: WireRecord = decode([&encode(&wire)[..], field_99].concat().into()).unwrap();
        assert_eq!(read, wire);
        assert!(crate::metrics::NOT_UNDERSTOOD.get() > counted);
    }

    /// These are the bytes of the first version, and one field that it skips. Members of that version still run during an upgrade.
    #[test]
    fn the_encoding_of_a_record_without_a_connection_has_not_changed() {
        let record = record(Body::Listed(Arc::new(instance(1))), 0);
        let bytes = encode(&WireRecord::of(&record, NOW));
        let mut expected = b"\x0a\x0810.1.0.1\x10\x01\x19".to_vec();
        expected.extend(Stamp::from_millis(1_700_000_000_000).0.to_le_bytes());
        expected.extend(b"\x20\x02\x51");
        expected.extend(1f64.to_le_bytes());
        expected.extend(b"\x60\x01");
        expected.extend(b"\xa8\x01\x01");
        assert_eq!(bytes, expected);
    }
}
