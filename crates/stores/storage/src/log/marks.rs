//! Three small files beside the segments, which show that the log lacks entries at its end.
//!
//! The segments alone cannot show it: a damaged last write looks like an incomplete one, and a log that was cut off looks
//! like a shorter one.
//!
//! | file | written | says |
//! | --- | --- | --- |
//! | `synced` | after each sync of the log, before anything is acknowledged | the vote and the last entry that are on the disk |
//! | `doubt` | before a start removes the end of the log | see [`Doubt`] |
//! | `committed` | while the member catches up | an entry that the cluster has committed, and that the log lacks |
//!
//! A write does not sync `synced`. So the file is exact after a crash of the process, and can be old, damaged or missing after
//! a power failure. It never names more than was on the disk.
//!
//! ```text
//! file = magic[8] flags[1] vote_term[8] vote_leader[8] term[8] leader[8] index[8] crc[4]
//! ```

use super::entry::{Position, Vote};
use crate::disk::{Disk, DiskFile, replace_file};
use std::io;
use std::path::Path;
use std::sync::Arc;

const SYNCED: &str = "synced";
const DOUBT: &str = "doubt";
pub(super) const COMMITTED: &str = "committed";
const MAGIC: &[u8; 8] = b"MUSTEND1";
const LENGTH: usize = 8 + 1 + 5 * 8 + 4;
const HAS_VOTE: u8 = 1;
const VOTE_IS_COMMITTED: u8 = 2;
const HAS_LAST: u8 = 4;

/// The log may have lost entries at its end that this member has acknowledged. The doubt lasts until
/// [`RaftLog::end_doubt`](super::RaftLog::end_doubt), also across restarts.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Doubt {
    /// A lost entry that was certainly synced or committed. Later ones may be lost too. `None` if the lost bytes can be a
    /// write that was never acknowledged.
    pub lost: Option<Position>,
}

/// The content of each file.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Mark {
    pub(super) vote: Option<Vote>,
    pub(super) last: Option<Position>,
}

impl Mark {
    pub(super) fn encode(self) -> [u8; LENGTH] {
        let flag = |is_set, flag| if is_set { flag } else { 0 };
        let (term, leader) = self.vote.map_or((0, 0), |vote| (vote.term, vote.leader));
        let last = self.last.unwrap_or_default();
        let mut bytes = [0; LENGTH];
        bytes[..8].copy_from_slice(MAGIC);
        bytes[8] = flag(self.vote.is_some(), HAS_VOTE)
            | flag(self.vote.is_some_and(|vote| vote.committed), VOTE_IS_COMMITTED)
            | flag(self.last.is_some(), HAS_LAST);
        let numbers = [term, leader, last.term, last.leader, last.index];
        for (field, number) in bytes[9..].as_chunks_mut().0.iter_mut().zip(numbers) {
            *field = number.to_le_bytes();
        }
        let crc = crc32fast::hash(&bytes[..LENGTH - 4]);
        bytes[LENGTH - 4..].copy_from_slice(&crc.to_le_bytes());
        bytes
    }

    fn decode(bytes: &[u8; LENGTH]) -> Option<Self> {
        let (body, crc) = bytes.split_at(LENGTH - 4);
        if !body.starts_with(MAGIC) || crc != crc32fast::hash(body).to_le_bytes() {
            return None;
        }
        let number = |field: usize| u64::from_le_bytes(body[9 + 8 * field..][..8].try_into().expect("eight bytes"));
        Some(Self {
            vote: (body[8] & HAS_VOTE != 0).then(|| Vote {
                term: number(0),
                leader: number(1),
                committed: body[8] & VOTE_IS_COMMITTED != 0,
            }),
            last: (body[8] & HAS_LAST != 0).then(|| Position {
                term: number(2),
                leader: number(3),
                index: number(4),
            }),
        })
    }

    /// Returns `None` if the file is missing, and an empty mark if it is damaged.
    fn load(disk: &dyn Disk, path: &Path) -> io::Result<Option<Self>> {
        let mut bytes = [0; LENGTH];
        match disk.open(path).and_then(|file| file.read_at(0, &mut bytes)) {
            Ok(()) => Ok(Some(Self::decode(&bytes).unwrap_or_default())),
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(Some(Self::default())),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Reads the file `synced`.
    pub(super) fn load_synced(disk: &dyn Disk, folder: &Path) -> io::Result<Self> {
        Ok(Self::load(disk, &folder.join(SYNCED))?.unwrap_or_default())
    }

    /// Replaces the file `synced`, and returns it for the next marks.
    pub(super) fn store_synced(self, disk: &dyn Disk, folder: &Path) -> io::Result<Arc<dyn DiskFile>> {
        replace_file(disk, folder, SYNCED, &self.encode())
    }
}

impl Doubt {
    pub(super) fn load(disk: &dyn Disk, folder: &Path) -> io::Result<Option<Self>> {
        Ok(Mark::load(disk, &folder.join(DOUBT))?.map(|mark| Self { lost: mark.last }))
    }

    pub(super) fn store(self, disk: &dyn Disk, folder: &Path) -> io::Result<()> {
        let mark = Mark {
            vote: None,
            last: self.lost,
        };
        replace_file(disk, folder, DOUBT, &mark.encode()).map(drop)
    }

    pub(super) fn remove(disk: &dyn Disk, folder: &Path) -> io::Result<()> {
        remove(disk, folder, DOUBT)
    }
}

/// Reads the file `committed`. Returns `Some(None)` if it is damaged.
pub(super) fn load_committed(disk: &dyn Disk, folder: &Path) -> io::Result<Option<Option<Position>>> {
    Ok(Mark::load(disk, &folder.join(COMMITTED))?.map(|mark| mark.last))
}

/// Replaces the file `committed`. `None` removes it.
pub(super) fn store_committed(disk: &dyn Disk, folder: &Path, entry: Option<Position>) -> io::Result<()> {
    let mark = Mark {
        vote: None,
        last: entry,
    };
    match entry {
        Some(_) => replace_file(disk, folder, COMMITTED, &mark.encode()).map(drop),
        None => remove(disk, folder, COMMITTED),
    }
}

fn remove(disk: &dyn Disk, folder: &Path, name: &str) -> io::Result<()> {
    match disk.remove(&folder.join(name)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed.and_then(|()| disk.sync_folder(folder)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Written by version 0.2.0.
    const FIXTURE: &[u8; LENGTH] = b"MUSTEND1\x07\
        \x04\0\0\0\0\0\0\0\x02\0\0\0\0\0\0\0\x03\0\0\0\0\0\0\0\x01\0\0\0\0\0\0\0\x09\0\0\0\0\0\0\0\
        \xa1\xb1\x46\x53";

    #[test]
    fn a_stored_mark_is_read_and_a_damaged_one_is_not() {
        let mark = Mark {
            vote: Some(Vote {
                term: 4,
                leader: 2,
                committed: true,
            }),
            last: Some(Position {
                term: 3,
                leader: 1,
                index: 9,
            }),
        };
        assert_eq!(Mark::decode(FIXTURE), Some(mark));
        assert_eq!(&mark.encode(), FIXTURE);
        for at in 0..LENGTH {
            let mut damaged = *FIXTURE;
            damaged[at] ^= 1;
            assert_eq!(Mark::decode(&damaged), None, "byte {at}");
        }
    }
}
