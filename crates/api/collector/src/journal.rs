//! A copy of the stored spans on the disk of this node, from which it fills its memory after a restart.
//!
//! The folder has files named `NUMBER.spans`. When they exceed their budget, the oldest one is deleted.
//!
//! ```text
//! file     "MSTRSPAN", version: u32, records
//! record   length of the content: u32, CRC-32 of the content: u32, content       (little-endian)
//! content  address of the sender: 16 bytes, a `ListOfSpans` of Zipkin's `zipkin.proto3`
//! ```
//!
//! In version 2, the content is compressed as one block of LZ4.
//!
//! Spans are worth less than the registry. So nothing is synced, no error stops the node, and spans stay only in memory if they arrive
//! too fast or the disk is nearly full.

use crate::formats::zipkin_proto;
use crate::metrics::{DISK_BYTES, UNSAVED};
use muster_storage::{Disk, DiskFile};
use muster_telemetry::zipkin::Span;
use std::collections::VecDeque;
use std::net::{IpAddr, Ipv6Addr};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fmt, io};

/// The start of each file, with the version of the format.
const HEAD: &[u8; 12] = b"MSTRSPAN\x02\0\0\0";
const HEAD_OF_VERSION_1: &[u8; 12] = b"MSTRSPAN\x01\0\0\0";
const SUFFIX: &str = ".spans";
/// The length and the checksum.
const FRAME_BYTES: usize = 8;
const SOURCE_BYTES: usize = 16;
/// A record takes no further span above this length. With its last span, it is below twice the length.
const RECORD_BYTES: usize = 60_000;
/// A file has this part of the budget, so that most spans stay when one is deleted.
const FILE_SHARE: u64 = 8;
/// Each start begins a new file.
const FILES_MAX: usize = 256;
/// Unwritten pages can delay the syncs of the Raft log on the same disk. So a second ends for the journal after this many bytes.
const BYTES_PER_SECOND: usize = 4 << 20;
const SECOND: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub struct JournalConfig {
    pub disk: Arc<dyn Disk>,
    pub folder: PathBuf,
    /// The budget of all files, at least 1 MiB.
    pub bytes_max: u64,
    /// The free space that the journal leaves on the disk. On a small disk, half of the disk counts instead.
    pub reserve_bytes: u64,
}

impl fmt::Debug for JournalConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes in {}", self.bytes_max, self.folder.display())
    }
}

/// The spans of one request, as the contents of records. Each has the number of its spans.
pub(crate) struct Records {
    source: Ipv6Addr,
    contents: Vec<(Vec<u8>, u64)>,
}

impl Records {
    pub(crate) fn of(source: IpAddr) -> Self {
        let source = match source {
            IpAddr::V4(address) => address.to_ipv6_mapped(),
            IpAddr::V6(address) => address,
        };
        let contents = Vec::new();
        Self { source, contents }
    }

    /// Adds a span that [`zipkin_proto::encode`] has written.
    pub(crate) fn add(&mut self, span: &[u8]) {
        match self.contents.last_mut() {
            Some((content, spans)) if content.len() < RECORD_BYTES => {
                content.extend(span);
                *spans += 1;
            }
            _ => self.contents.push(([&self.source.octets(), span].concat(), 1)),
        }
    }
}

pub(crate) struct Journal {
    config: JournalConfig,
    /// The number and the length of each file, the oldest first.
    files: VecDeque<(u64, u64)>,
    last_number: u64,
    /// The newest file, if this process may append to it.
    open: Option<Arc<dyn DiskFile>>,
    /// When the current second has begun, and the bytes that were written in it.
    second: Option<(Instant, usize)>,
    is_failing: bool,
}

impl Journal {
    /// Passes all readable spans with their senders to `replay`, the oldest first.
    pub(crate) fn open(config: JournalConfig, mut replay: impl FnMut(IpAddr, Span)) -> Self {
        let names = config.disk.list(&config.folder).unwrap_or_else(|error| {
            tracing::warn!(%error, folder = %config.folder.display(), "cannot read the stored traces");
            Vec::new()
        });
        let mut journal = Self {
            config,
            files: VecDeque::new(),
            last_number: 0,
            open: None,
            second: None,
            is_failing: false,
        };
        for number in names.iter().filter_map(|name| name.strip_suffix(SUFFIX)?.parse().ok()) {
            let (path, mut length) = (journal.path(number), 0);
            let read = journal.config.disk.open(&path).and_then(|file| {
                length = file.length()?;
                read(&*file, length, &mut replay)
            });
            if let Err(error) = read {
                tracing::warn!(%error, file = %path.display(), "the rest of a file with traces is skipped");
            }
            journal.files.push_back((number, length));
            journal.last_number = journal.last_number.max(number);
        }
        // The budget can be smaller than in the last run.
        let shrunk = journal.make_room(0);
        journal.report(shrunk);
        journal
    }

    fn path(&self, number: u64) -> PathBuf {
        self.config.folder.join(format!("{number:020}{SUFFIX}"))
    }

    fn bytes(&self) -> u64 {
        self.files.iter().map(|(_, length)| length).sum()
    }

    /// Writes the records, unless this second has had its bytes.
    pub(crate) fn append(&mut self, records: Records, now: Instant) {
        let current = self.second.filter(|(begun, _)| now < *begun + SECOND);
        let (begun, mut written) = current.unwrap_or((now, 0));
        // Decided once, so that a long request is saved whole.
        let mut may_write = written < BYTES_PER_SECOND;
        for (content, spans) in records.contents {
            if may_write {
                let content = lz4_flex::block::compress(&content);
                let outcome = self.write(&content);
                may_write = outcome.is_ok();
                written += if may_write { content.len() } else { BYTES_PER_SECOND };
                self.report(outcome);
            }
            UNSAVED.inc_by(if may_write { 0 } else { spans });
        }
        self.second = Some((begun, written));
    }

    fn report(&mut self, outcome: io::Result<()>) {
        DISK_BYTES.set(self.bytes() as i64);
        match (std::mem::replace(&mut self.is_failing, outcome.is_err()), outcome) {
            (false, Err(error)) => tracing::warn!(%error, "cannot save spans; they are kept in memory only"),
            (true, Ok(())) => tracing::info!("spans are saved again"),
            _ => {}
        }
    }

    fn write(&mut self, content: &[u8]) -> io::Result<()> {
        let frame = [content.len() as u32, crc32fast::hash(content)].map(u32::to_le_bytes);
        let record = [frame.as_flattened(), content].concat();
        self.make_room((HEAD.len() + record.len()) as u64)?;
        let file_bytes_max = self.config.bytes_max / FILE_SHARE;
        let has_room = self.files.back().is_some_and(|(_, length)| *length < file_bytes_max);
        // After an error, the file can end with a part of a record. It is not used again.
        let file = match self.open.take().filter(|_| has_room) {
            Some(file) => file,
            None => self.begin_file()?,
        };
        self.check_space()?;
        self.extend(&*file, &record)?;
        self.open = Some(file);
        Ok(())
    }

    fn begin_file(&mut self) -> io::Result<Arc<dyn DiskFile>> {
        self.config.disk.create_folder(&self.config.folder)?;
        self.check_space()?;
        self.last_number = self.last_number.wrapping_add(1);
        let file = self.config.disk.create(&self.path(self.last_number))?;
        self.files.push_back((self.last_number, 0));
        self.extend(&*file, HEAD)?;
        Ok(file)
    }

    /// Appends to the newest file.
    fn extend(&mut self, file: &dyn DiskFile, bytes: &[u8]) -> io::Result<()> {
        let (_, length) = self.files.back_mut().expect("the open file is listed");
        let offset = std::mem::replace(length, *length + bytes.len() as u64);
        file.write_at(offset, bytes)
    }

    /// Fails if the disk is nearly full, and then gives the space of one file back.
    fn check_space(&mut self) -> io::Result<()> {
        let space = self.config.disk.space(&self.config.folder)?;
        if !space.is_below(self.config.reserve_bytes, 2) {
            return Ok(());
        }
        self.delete_oldest()?;
        let text = "the remaining disk space is reserved for the registry";
        Err(io::Error::new(io::ErrorKind::StorageFull, text))
    }

    fn make_room(&mut self, bytes: u64) -> io::Result<()> {
        let is_full = |it: &Self| it.bytes() + bytes > it.config.bytes_max || it.files.len() >= FILES_MAX;
        while !self.files.is_empty() && is_full(self) {
            self.delete_oldest()?;
        }
        Ok(())
    }

    fn delete_oldest(&mut self) -> io::Result<()> {
        let Some((number, _)) = self.files.front() else {
            return Ok(());
        };
        match self.config.disk.remove(&self.path(*number)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => self.files.pop_front(),
        };
        Ok(())
    }
}

/// Reads a file up to its first damaged record.
fn read(file: &dyn DiskFile, length: u64, replay: &mut impl FnMut(IpAddr, Span)) -> io::Result<()> {
    let damaged = |text: &str| io::Error::new(io::ErrorKind::InvalidData, text);
    let mut head = [0; HEAD.len()];
    file.read_at(0, &mut head)?;
    if head != *HEAD && head != *HEAD_OF_VERSION_1 {
        return Err(damaged("it is damaged, or a newer release has written it"));
    }
    let mut offset = HEAD.len() as u64;
    while offset < length {
        let mut frame = [[0; 4]; 2];
        file.read_at(offset, frame.as_flattened_mut())?;
        let [bytes, checksum] = frame.map(u32::from_le_bytes);
        let mut content = vec![0; (bytes as usize).min(2 * RECORD_BYTES)];
        file.read_at(offset + FRAME_BYTES as u64, &mut content)?;
        offset += (FRAME_BYTES + content.len()) as u64;
        let content = Some(content).filter(|it| crc32fast::hash(it) == checksum && it.len() == bytes as usize);
        let content = content.and_then(|content| match head == *HEAD {
            true => lz4_flex::block::decompress(&content, 2 * RECORD_BYTES).ok(),
            false => Some(content),
        });
        let parts = content.as_ref().and_then(|it| it.split_first_chunk::<SOURCE_BYTES>());
        let (source, spans) = parts.ok_or_else(|| damaged("a record is damaged"))?;
        for span in zipkin_proto::decode(spans).map_err(|error| damaged(&error))? {
            replay(Ipv6Addr::from(*source).to_canonical(), span);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trace::testing::{at, span};
    use muster_runtime::Clock;
    use muster_storage::testing::FaultyDisk;
    use serde_json::json;
    use std::path::Path;

    const SOURCE: [u8; 4] = [10, 0, 0, 1];
    const BUDGET: u64 = 1 << 20;
    const FIRST: &str = "traces/00000000000000000001.spans";

    /// Opens the journal, and returns the ids of the spans that it has.
    fn open(disk: &FaultyDisk) -> (Journal, Vec<u64>) {
        let mut ids = Vec::new();
        let journal = Journal::open(config(disk), |_, span| ids.push(span.id.value()));
        (journal, ids)
    }

    fn config(disk: &FaultyDisk) -> JournalConfig {
        JournalConfig {
            disk: Arc::new(disk.clone()),
            folder: "traces".into(),
            bytes_max: BUDGET,
            reserve_bytes: 1_000_000,
        }
    }

    fn save(journal: &mut Journal, span: &Span, now: Instant) {
        let (mut records, mut encoded) = (Records::of(SOURCE.into()), Vec::new());
        zipkin_proto::encode(span, &mut encoded);
        records.add(&encoded);
        journal.append(records, now);
    }

    fn of_size(id: u64, bytes: usize) -> Span {
        // A text that cannot be compressed.
        let letter = |at: usize| char::from(b'0' + (crc32fast::hash(format!("{}", at * at).as_bytes()) % 75) as u8);
        span(json!({ "id": format!("{id:x}"), "tags": { "a": (0..bytes).map(letter).collect::<String>() } }))
    }

    fn used(disk: &FaultyDisk) -> u64 {
        let (folder, mut bytes) = (Path::new("traces"), 0);
        for name in disk.list(folder).unwrap() {
            bytes += disk.read(&folder.join(name)).len() as u64;
        }
        bytes
    }

    #[test]
    fn a_file_of_each_version_is_read() {
        let fixtures: [&[u8]; 2] = [
            include_bytes!("../fixtures/journal-v1.spans"),
            include_bytes!("../fixtures/journal-v2.spans"),
        ];
        let whole = span(json!({
            "traceId": "463ac35c9f6413ad48485a3953bb6124", "parentId": "1", "id": "2", "kind": "SERVER", "name": "get", "timestamp": 5,
            "duration": 3, "localEndpoint": at("shop"), "remoteEndpoint": { "ipv4": "10.0.0.2", "ipv6": "::1", "port": 80 },
            "annotations": [{ "timestamp": 6, "value": "retry" }], "tags": { "error": "late" }, "debug": true, "shared": true,
        }));
        let new = FaultyDisk::new(1);
        save(&mut open(&new).0, &whole, Clock::system().now());
        let written = new.read(FIRST.as_ref());
        for file in fixtures.into_iter().chain([&*written]) {
            let (disk, mut found) = (FaultyDisk::new(1), Vec::new());
            disk.create(FIRST.as_ref()).unwrap().write_at(0, file).unwrap();
            Journal::open(config(&disk), |source, span| found.push((source, span)));
            assert_eq!(found, [(IpAddr::from(SOURCE), whole.clone())]);
        }
    }

    #[test]
    fn damage_at_any_byte_loses_only_the_rest_of_its_file() {
        let (disk, now) = (FaultyDisk::new(1), Clock::system().now());
        for ids in [[1, 2], [3, 4]] {
            let (mut journal, _) = open(&disk);
            ids.into_iter().for_each(|id| save(&mut journal, &of_size(id, 1), now));
        }
        let length = disk.read(FIRST.as_ref()).len();
        for place in 0..length {
            let (flipped, torn) = (disk.copy(), disk.copy());
            flipped.flip(FIRST.as_ref(), place, 0x80);
            torn.edit(FIRST.as_ref(), |bytes| bytes.truncate(place));
            let left: &[u64] = if place < (length + HEAD.len()) / 2 {
                &[3, 4]
            } else {
                &[1, 3, 4]
            };
            for disk in [flipped, torn] {
                save(&mut open(&disk).0, &of_size(5, 1), now);
                assert_eq!(open(&disk).1, [left, &[5]].concat(), "{place}");
            }
        }
    }

    #[test]
    fn the_newest_spans_stay_within_the_budget() {
        let (disk, now) = (FaultyDisk::new(1), Clock::system().now());
        let (mut journal, _) = open(&disk);
        for id in 1..=100 {
            save(&mut journal, &of_size(id, 40_000), now + SECOND * id as u32);
            assert!(used(&disk) <= BUDGET);
        }
        let ids = open(&disk).1;
        assert!(ids.len() >= 20 && ids == (ids[0]..=100).collect::<Vec<_>>(), "{ids:?}");
    }

    #[test]
    fn a_flood_is_written_only_up_to_the_bytes_of_a_second() {
        let (disk, now) = (FaultyDisk::new(1), Clock::system().now());
        let (mut journal, _) = open(&disk);
        (1..=120).for_each(|id| save(&mut journal, &of_size(id, 40_000), now));
        save(&mut journal, &of_size(201, 1), now + SECOND);
        let ids = open(&disk).1;
        let fitting = (BYTES_PER_SECOND / 40_000) as u64;
        assert!(
            matches!(ids[..], [.., last, 201] if last.abs_diff(fitting) <= 1),
            "{ids:?}"
        );
    }

    #[test]
    fn a_disk_that_is_nearly_full_gets_space_back_until_it_has_room_again() {
        let (disk, now) = (FaultyDisk::new(1), Clock::system().now());
        let (mut journal, _) = open(&disk);
        save(&mut journal, &of_size(1, 1), now);
        disk.fill_up_after(500_000);
        save(&mut journal, &of_size(2, 1), now);
        assert_eq!(used(&disk), 0);
        disk.fill_up_after(5_000_000);
        save(&mut journal, &of_size(3, 1), now + SECOND);
        assert_eq!(open(&disk).1, [3]);
    }
}
