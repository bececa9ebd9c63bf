//! The messages between members. The snapshot file contains the same records.
//!
//! The length of every list is checked before it is used, and names are parsed as strictly as those of clients.
//!
//! A later release adds what members must keep of a record to [`WireRecord::extension`]. Other fields that this release does not know
//! are dropped, counted and logged.

use crate::store::merge::Incoming;
use crate::store::record::{Body, Holder, InstanceState, Record, Release, Removal, Version};
use crate::time::MonotonicMs;
use bytes::Bytes;
use muster_model::{
    ClusterName, Edited, Editor, Host, Instance, InstanceKey, Kind, MemberId, Metadata, Registered, ServiceKey, Stamp,
    Weight,
};
use muster_transport::HandlerError;
use prost::Message as _;
use std::collections::HashMap;
use std::sync::{Arc, Once};

/// A batch is full when it has this size. It can be larger by one record.
pub(crate) const BATCH_BYTES: usize = 1 << 20;
/// Largest number of records in a batch. Merging them takes some milliseconds.
pub(crate) const BATCH_RECORDS: usize = 4_096;
/// Largest number of hashes in a message. Each takes 12 bytes.
pub(crate) const HASHES_MAX: usize = 65_536;
/// Larger bodies are refused without decoding them.
const BODY_BYTES_MAX: usize = 16 << 20;
/// Largest [`WireRecord::extension`].
const EXTENSION_BYTES_MAX: usize = 64 << 10;
/// The year 2286. A record with a later stamp is refused.
const STAMP_MS_MAX: u64 = 10_000_000_000_000;

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Batch {
    #[prost(message, repeated, tag = "1")]
    pub(crate) services: Vec<ServiceRecords>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct ServiceRecords {
    #[prost(string, tag = "1")]
    pub(crate) namespace: String,
    #[prost(string, tag = "2")]
    pub(crate) group: String,
    #[prost(string, tag = "3")]
    pub(crate) name: String,
    #[prost(message, repeated, tag = "4")]
    pub(crate) records: Vec<WireRecord>,
    /// The contexts of the recorded requests that have changed the service. The records can be in another batch.
    #[prost(string, repeated, tag = "5")]
    pub(crate) traces: Vec<String>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct WireRecord {
    #[prost(string, tag = "1")]
    pub(crate) host: String,
    #[prost(uint32, tag = "2")]
    pub(crate) port: u32,
    #[prost(fixed64, tag = "3")]
    pub(crate) stamp: u64,
    #[prost(uint64, tag = "4")]
    pub(crate) origin: u64,
    /// 0 listed, 1 deregistered, 2 expired.
    #[prost(uint32, tag = "5")]
    pub(crate) removal: u32,
    /// How long ago the client was last seen. For a tombstone: the age of what the removal is based on.
    #[prost(uint32, tag = "6")]
    pub(crate) idle_ms: u32,
    #[prost(bool, tag = "7")]
    pub(crate) timed_out: bool,
    /// The beat interval, for tombstones only.
    #[prost(uint32, tag = "8")]
    pub(crate) interval_ms: u32,
    /// Empty stands for `DEFAULT`.
    #[prost(string, tag = "9")]
    pub(crate) cluster: String,
    #[prost(double, tag = "10")]
    pub(crate) weight: f64,
    #[prost(bool, tag = "11")]
    pub(crate) disabled: bool,
    #[prost(bool, tag = "12")]
    pub(crate) healthy: bool,
    #[prost(message, repeated, tag = "13")]
    pub(crate) metadata: Vec<MetadataEntry>,
    /// The member whose client connection is the lease; 0 if beats renew it.
    #[prost(uint64, tag = "14")]
    pub(crate) held_by: u64,
    /// The instance was removed because its connection has ended. `removal` is 1 then, so that members of the first
    /// version, which do not know this field, read the record as a deregistration.
    #[prost(bool, tag = "15")]
    pub(crate) released: bool,
    /// For released instances: the version of the registration that has ended. If it is missing, `stamp` and `origin`
    /// are used.
    #[prost(fixed64, tag = "16")]
    pub(crate) registration_stamp: u64,
    #[prost(uint64, tag = "17")]
    pub(crate) registration_origin: u64,
    /// Set if an operator has changed the instance. A released instance is sent completely then.
    #[prost(message, optional, tag = "18")]
    pub(crate) edited: Option<WireEdited>,
    /// Empty if there is none.
    #[prost(string, tag = "19")]
    pub(crate) attachment: String,
    /// [`InstanceState::continues`].
    #[prost(fixed64, tag = "20")]
    pub(crate) continues: u64,
    /// [`InstanceState::is_complete`]. Members before 0.2.0 do not know this field, so it is false in what they send.
    #[prost(bool, tag = "21")]
    pub(crate) is_complete: bool,
    /// For later releases. It stays with the instance until the client registers something else.
    #[prost(bytes = "vec", tag = "22")]
    pub(crate) extension: Vec<u8>,
}

/// Who has changed an instance, and what its client had registered.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct WireEdited {
    #[prost(string, tag = "1")]
    pub(crate) by: String,
    #[prost(uint64, tag = "2")]
    pub(crate) at_ms: u64,
    #[prost(double, tag = "3")]
    pub(crate) weight: f64,
    #[prost(bool, tag = "4")]
    pub(crate) disabled: bool,
    #[prost(message, repeated, tag = "5")]
    pub(crate) metadata: Vec<MetadataEntry>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct MetadataEntry {
    #[prost(string, tag = "1")]
    pub(crate) key: String,
    #[prost(string, tag = "2")]
    pub(crate) value: String,
}

/// Reports which instances have sent a beat to the sender since its last report. With `is_request`: asks when the
/// receiver has last seen these instances.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct LastSeen {
    #[prost(fixed64, repeated, tag = "1")]
    pub(crate) hashes: Vec<u64>,
    /// How long ago each was seen, in the order of `hashes`. Empty in a request.
    #[prost(uint32, repeated, tag = "2")]
    pub(crate) ages_ms: Vec<u32>,
    #[prost(bool, tag = "3")]
    pub(crate) is_request: bool,
    /// Indexes in `hashes` of instances whose lease is a connection, but whose client has sent a beat, too.
    #[prost(uint32, repeated, tag = "4")]
    pub(crate) client_beats: Vec<u32>,
    /// In a response: indexes in the requested hashes of instances whose removal is held.
    #[prost(uint32, repeated, tag = "5")]
    pub(crate) held: Vec<u32>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct DigestRequest {
    /// Tombstones from before this minute are not compared.
    #[prost(uint64, tag = "1")]
    pub(crate) from_minute: u64,
    /// XOR of the digests of all leaves.
    #[prost(fixed64, tag = "2")]
    pub(crate) root: u64,
    /// Empty in the first request: usually the stores are equal and `root` is enough.
    #[prost(fixed64, repeated, tag = "3")]
    pub(crate) leaves: Vec<u64>,
    #[prost(uint32, tag = "4")]
    pub(crate) first_leaf: u32,
    /// The digests include the [details](InstanceState::details) of the records.
    #[prost(bool, tag = "5")]
    pub(crate) with_details: bool,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct DigestResponse {
    #[prost(bool, tag = "1")]
    pub(crate) equal: bool,
    #[prost(message, repeated, tag = "2")]
    pub(crate) lists: Vec<LeafList>,
    /// The first leaf that was not compared, because the response is full; 0 if all leaves were compared.
    #[prost(uint32, tag = "3")]
    pub(crate) next_leaf: u32,
    /// The responding member has dropped tombstones from before this minute early, so they cannot be compared. Usually
    /// 0.
    #[prost(uint64, tag = "4")]
    pub(crate) from_minute: u64,
    /// As in the request. Always false from members before 0.2.0.
    #[prost(bool, tag = "5")]
    pub(crate) with_details: bool,
}

/// The versions of all records that the responding member has in a leaf that differs.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct LeafList {
    #[prost(uint32, tag = "1")]
    pub(crate) leaf: u32,
    #[prost(fixed64, repeated, tag = "2")]
    pub(crate) hashes: Vec<u64>,
    #[prost(fixed64, repeated, tag = "3")]
    pub(crate) stamps: Vec<u64>,
    #[prost(uint64, repeated, tag = "4")]
    pub(crate) origins: Vec<u64>,
    /// The [details](InstanceState::details) of each record. Empty unless the request has asked for them.
    #[prost(bytes = "vec", tag = "5")]
    pub(crate) details: Vec<u8>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct FetchRequest {
    #[prost(fixed64, repeated, tag = "1")]
    pub(crate) hashes: Vec<u64>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct FetchResponse {
    #[prost(message, optional, tag = "1")]
    pub(crate) batch: Option<Batch>,
    /// How many of the requested hashes this response covers, counted from the first one.
    #[prost(uint32, tag = "2")]
    pub(crate) served: u32,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct SnapshotRequest {
    /// The last hash of the previous batch. `None` requests the first batch.
    #[prost(fixed64, optional, tag = "1")]
    pub(crate) after: Option<u64>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct SnapshotResponse {
    /// How far the responding member has loaded its state: 0 empty, 1 has read its snapshot file, 2 ready.
    #[prost(uint32, tag = "1")]
    pub(crate) stage: u32,
    #[prost(message, optional, tag = "2")]
    pub(crate) batch: Option<Batch>,
    /// The last hash of this batch. `None` if it is the last batch.
    #[prost(fixed64, optional, tag = "3")]
    pub(crate) last: Option<u64>,
}

/// Why a message is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum DecodeError {
    #[error("message of {bytes} bytes is too long")]
    TooLong { bytes: usize },
    #[error("malformed message: {0}")]
    Malformed(String),
    #[error("{what} out of bounds")]
    OutOfBounds { what: &'static str },
    #[error("invalid name: {0}")]
    Name(#[from] muster_model::NameError),
}

impl From<DecodeError> for HandlerError {
    fn from(error: DecodeError) -> Self {
        crate::metrics::MALFORMED.inc();
        HandlerError::Failed(error.to_string())
    }
}

pub(crate) fn decode<M: prost::Message + Default>(body: Bytes) -> Result<M, DecodeError> {
    if body.len() > BODY_BYTES_MAX {
        return Err(DecodeError::TooLong { bytes: body.len() });
    }
    let bytes = body.len();
    let message = M::decode(body).map_err(|error| DecodeError::Malformed(error.to_string()))?;
    // All members encode with prost, so only dropped fields make a message shorter.
    if message.encoded_len() < bytes {
        static WARNING: Once = Once::new();
        WARNING.call_once(|| {
            tracing::warn!(
                "a newer member sends fields about ephemeral instances that this node drops; upgrade this node"
            );
        });
        crate::metrics::NOT_UNDERSTOOD.inc();
    }
    Ok(message)
}

pub(crate) fn encode(message: &impl prost::Message) -> Bytes {
    message.encode_to_vec().into()
}

impl LastSeen {
    /// Checks the lengths of the lists.
    pub(crate) fn checked(self) -> Result<Self, DecodeError> {
        let paired = self.is_request || self.hashes.len() == self.ages_ms.len();
        let indexed = self.client_beats.len() <= self.hashes.len()
            && self
                .client_beats
                .iter()
                .all(|index| (*index as usize) < self.hashes.len());
        if self.hashes.len() > HASHES_MAX || !paired || !indexed {
            return Err(DecodeError::OutOfBounds { what: "list of beats" });
        }
        Ok(self)
    }
}

impl LeafList {
    /// Returns hash, version and details of each entry. Fails if the lists have different lengths.
    pub(crate) fn entries(&self) -> Result<impl Iterator<Item = (u64, Version, Option<u8>)> + '_, DecodeError> {
        let count = self.hashes.len();
        if self.stamps.len() != count || self.origins.len() != count || ![0, count].contains(&self.details.len()) {
            return Err(DecodeError::OutOfBounds { what: "leaf list" });
        }
        Ok(self
            .hashes
            .iter()
            .zip(self.stamps.iter().zip(&self.origins))
            .enumerate()
            .map(|(index, (hash, (stamp, origin)))| {
                let version = Version {
                    stamp: Stamp(*stamp),
                    origin: MemberId(*origin),
                };
                (*hash, version, self.details.get(index).copied())
            }))
    }
}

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
        let state = record.state();
        let mut wire = Self {
            host: record.key.host.as_str().to_owned(),
            port: record.key.port.into(),
            stamp: state.version.stamp.0,
            origin: state.version.origin.0,
            idle_ms: now.age_ms(record.lease.last_seen()),
            timed_out: state.timed_out,
            held_by: state.held_by.map_or(0, |holder| holder.member().0),
            continues: state.continues.0,
            is_complete: state.is_complete,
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
                is_complete: self.is_complete,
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
