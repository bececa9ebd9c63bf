//! The snapshot format of the state, in files and when a member that has fallen behind receives the state.
//!
//! ```text
//! stream = "MUSTERPS" version:u16 frame*             all numbers little-endian
//! frame  = kind:u8 length:u32 crc32:u32 payload      the checksum is over kind, length and payload
//! kinds    1 head: stamp, answers ever remembered    4 switches
//!          2 a service without its instances         5 a block of answers
//!          3 an instance of the service before it    6 a key with its value
//!                                                    255 end: number of frames before it
//! ```
//! Services and instances are sorted by key, so that equal states have equal bytes. An unknown kind of frame is an error,
//! because ignoring it would lose state.

use crate::PersistentService;
use crate::key_values::{KeyValue, KeyValueRecord};
use crate::proto::{EndFrame, HeadFrame, ServiceFrame};
use crate::record::{DecodeError, InstanceRecord, ServiceRecord, SettingsRecord, SwitchesRecord, present};
use crate::state::ReplicatedState;
use crate::window::{BLOCK, CAPACITY, Window};
use muster_model::{Instance, ServiceKey, Stamp};
use prost::Message;
use std::io::{self, Read, Write};
use std::sync::Arc;

pub(crate) const MAGIC: &[u8; 8] = b"MUSTERPS";
const VERSION: u16 = 1;

const HEAD: u8 = 1;
const SERVICE: u8 = 2;
const INSTANCE: u8 = 3;
const SWITCHES: u8 = 4;
const ANSWERS: u8 = 5;
const KEY_VALUE: u8 = 6;
const END: u8 = 255;

/// Each frame has come in one command, and the largest command has 15 MiB.
const FRAME_BYTES_MAX: u32 = 64 << 20;

/// Number of bytes that are buffered before they are written.
const WRITE_BYTES: usize = 64 * 1024;

/// Writes a snapshot of the state.
pub(crate) fn write(state: &ReplicatedState, sink: &mut dyn Write) -> io::Result<()> {
    let mut frames = FrameWriter::new(sink);
    frames.add(
        HEAD,
        &HeadFrame {
            stamp: state.stamp.0,
            answers_ever: state.window.next(),
        }
        .encode_to_vec(),
    )?;
    let switches = SwitchesRecord {
        values: (*state.switches).clone(),
    };
    frames.add(SWITCHES, &switches.encode_to_vec())?;
    for (key, service) in state.sorted() {
        let frame = ServiceFrame {
            key: Some(key.into()),
            service: Some(head_record(service)),
        };
        frames.add(SERVICE, &frame.encode_to_vec())?;
        for instance in service.instances.values() {
            frames.add(INSTANCE, &InstanceRecord::from(&**instance).encode_to_vec())?;
        }
    }
    for block in 0..CAPACITY / BLOCK {
        frames.add(ANSWERS, &state.window.encode_block(block))?;
    }
    for (key, value) in state.key_values.starting_with("") {
        frames.add(KEY_VALUE, &KeyValueRecord::new(key, value).encode_to_vec())?;
    }
    let count = frames.count;
    frames.add(END, &EndFrame { frames: count }.encode_to_vec())?;
    frames.finish()
}

/// The parts of a state of which there can be millions.
pub(crate) enum Item {
    Service(ServiceKey, PersistentService),
    KeyValue(Arc<str>, KeyValue),
}

/// Gets each item of a snapshot, and the state into which it may insert the item.
pub(crate) type TakeItem<'a> = dyn FnMut(&mut ReplicatedState, Item) -> Result<(), DecodeError> + 'a;

/// Reads a snapshot that [`write()`] has written.
pub(crate) fn read(source: &mut dyn Read) -> io::Result<ReplicatedState> {
    read_items(source, &mut |state, item| {
        match item {
            Item::Service(key, _) if state.service(&key).is_some() => {
                return Err(DecodeError(format!("service {key} comes twice")));
            }
            Item::KeyValue(key, _) if state.key_values.get(&key).is_some() => {
                return Err(DecodeError(format!("key {key} comes twice")));
            }
            Item::Service(key, service) => state.insert(key, service),
            Item::KeyValue(key, value) => state.key_values.insert(key, value),
        }
        Ok(())
    })
}

/// Decodes and checks all frames. The returned state has only the items that `take` has inserted.
pub(crate) fn read_items(source: &mut dyn Read, take: &mut TakeItem<'_>) -> io::Result<ReplicatedState> {
    let mut start = [0; 10];
    source.read_exact(&mut start)?;
    if &start[..8] != MAGIC {
        return Err(invalid("not a snapshot of the replicated state"));
    }
    let version = u16::from_le_bytes([start[8], start[9]]);
    if version != VERSION {
        return Err(unsupported(format!(
            "snapshot version {version}, this node knows {VERSION}"
        )));
    }
    let mut reading = Reading::default();
    loop {
        let (kind, payload) = read_frame(source)?;
        if kind == END {
            let end: EndFrame = decode(&payload, "end")?;
            return reading.finish(end.frames, take).map_err(invalid);
        }
        if !(HEAD..=KEY_VALUE).contains(&kind) {
            return Err(unsupported(format!("frame {kind} is not known")));
        }
        reading.add(kind, payload, take).map_err(invalid)?;
    }
}

/// Encodes a service without its instances.
pub(crate) fn head_record(service: &PersistentService) -> ServiceRecord {
    ServiceRecord {
        created: service.created,
        settings: Some(SettingsRecord::from(&*service.settings)),
    }
}

/// Decodes a service that [`head_record`] has encoded.
pub(crate) fn service_of(record: ServiceRecord) -> Result<PersistentService, DecodeError> {
    Ok(PersistentService {
        created: record.created,
        settings: Arc::new(present(record.settings, "settings")?.try_into()?),
        ..PersistentService::default()
    })
}

/// The part of a snapshot that has been read.
#[derive(Default)]
struct Reading {
    state: ReplicatedState,
    head: Option<HeadFrame>,
    current: Option<(ServiceKey, PersistentService)>,
    answers: Vec<Vec<u8>>,
    frames: u64,
}

impl Reading {
    fn add(&mut self, kind: u8, payload: Vec<u8>, take: &mut TakeItem<'_>) -> Result<(), DecodeError> {
        self.frames += 1;
        match kind {
            HEAD => self.head = Some(decode(&payload, "head")?),
            SERVICE => {
                self.end_service(take)?;
                let frame: ServiceFrame = decode(&payload, "service")?;
                let key = present(frame.key, "service key")?.try_into()?;
                self.current = Some((key, service_of(present(frame.service, "service")?)?));
            }
            INSTANCE => {
                let instance = Instance::try_from(decode::<InstanceRecord>(&payload, "instance")?)?;
                let (_, service) = self
                    .current
                    .as_mut()
                    .ok_or(DecodeError("an instance before any service".to_owned()))?;
                service.instances.insert(Arc::new(instance));
            }
            SWITCHES => self.state.switches = Arc::new(decode::<SwitchesRecord>(&payload, "switches")?.values),
            KEY_VALUE => {
                let (key, value) = decode::<KeyValueRecord>(&payload, "key and value")?.into_pair();
                take(&mut self.state, Item::KeyValue(key, value))?;
            }
            // A snapshot has 32 of them.
            ANSWERS if self.answers.len() as u64 == CAPACITY / BLOCK => {
                return Err(DecodeError("too many answers".to_owned()));
            }
            ANSWERS => self.answers.push(payload),
            other => return Err(DecodeError(format!("frame {other} is not known"))),
        }
        Ok(())
    }

    fn end_service(&mut self, take: &mut TakeItem<'_>) -> Result<(), DecodeError> {
        match self.current.take() {
            Some((key, service)) => take(&mut self.state, Item::Service(key, service)),
            None => Ok(()),
        }
    }

    fn finish(mut self, frames: u64, take: &mut TakeItem<'_>) -> Result<ReplicatedState, DecodeError> {
        self.end_service(take)?;
        let head = present(self.head, "head")?;
        if frames != self.frames {
            return Err(DecodeError(format!("{} frames of {frames}", self.frames)));
        }
        let answers = self.answers.iter().map(Vec::as_slice);
        self.state.window = Arc::new(Window::decode(answers, head.answers_ever)?);
        self.state.stamp = Stamp(head.stamp);
        Ok(self.state)
    }
}

struct FrameWriter<'a> {
    sink: &'a mut dyn Write,
    pending: Vec<u8>,
    count: u64,
}

impl<'a> FrameWriter<'a> {
    fn new(sink: &'a mut dyn Write) -> Self {
        let mut pending = MAGIC.to_vec();
        pending.extend_from_slice(&VERSION.to_le_bytes());
        Self {
            sink,
            pending,
            count: 0,
        }
    }

    fn add(&mut self, kind: u8, payload: &[u8]) -> io::Result<()> {
        let length = u32::try_from(payload.len())
            .ok()
            .filter(|length| *length <= FRAME_BYTES_MAX);
        let length = length.ok_or_else(|| invalid("a frame is too long"))?;
        self.pending.push(kind);
        self.pending.extend_from_slice(&length.to_le_bytes());
        self.pending
            .extend_from_slice(&checksum(kind, length, payload).to_le_bytes());
        self.pending.extend_from_slice(payload);
        self.count += 1;
        if self.pending.len() >= WRITE_BYTES {
            self.sink.write_all(&self.pending)?;
            self.pending.clear();
        }
        Ok(())
    }

    fn finish(self) -> io::Result<()> {
        self.sink.write_all(&self.pending)?;
        self.sink.flush()
    }
}

fn read_frame(source: &mut dyn Read) -> io::Result<(u8, Vec<u8>)> {
    let mut start = [0; 9];
    source.read_exact(&mut start)?;
    let kind = start[0];
    let length = u32::from_le_bytes([start[1], start[2], start[3], start[4]]);
    let crc = u32::from_le_bytes([start[5], start[6], start[7], start[8]]);
    if length > FRAME_BYTES_MAX {
        return Err(invalid("a frame is too long"));
    }
    // Do not allocate `length` bytes up front: it may be wrong.
    let mut payload = Vec::new();
    source.take(length.into()).read_to_end(&mut payload)?;
    if payload.len() as u64 != u64::from(length) {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    if crc != checksum(kind, length, &payload) {
        return Err(invalid("a frame's checksum is wrong"));
    }
    Ok((kind, payload))
}

fn checksum(kind: u8, length: u32, payload: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&[kind]);
    hasher.update(&length.to_le_bytes());
    hasher.update(payload);
    hasher.finalize()
}

fn decode<M: Message + Default>(payload: &[u8], what: &str) -> Result<M, DecodeError> {
    M::decode(payload).map_err(|error| DecodeError::of(what, error))
}

impl From<DecodeError> for io::Error {
    fn from(error: DecodeError) -> Self {
        invalid(error)
    }
}

/// The error for something that only a newer binary understands.
pub(crate) fn unsupported(why: String) -> io::Error {
    io::Error::new(io::ErrorKind::Unsupported, why)
}

fn invalid(why: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why)
}
