//! Rewrites the segments that have another key than the current one.

use super::record::{self, Encoder, Record};
use super::recover::{LogError, recover};
use super::segment::{decode_headers, segment_name};
use crate::cipher::Encryptor;
use crate::disk::{Disk, replace_file};
use crate::random_id::random_id;
use bytes::Bytes;
use std::io;
use std::path::Path;

/// Recovers the log in `folder`, and then replaces each such segment by one with the same records.
pub(crate) fn convert(disk: &dyn Disk, folder: &Path) -> Result<(), LogError> {
    let keys = disk.keys();
    for (number, old) in recover(disk, folder, 0)?.memtable.segments {
        let changed = || io::Error::other(format!("{} has changed while it was read", old.path.display()));
        let mut bytes = vec![0; old.file.length()? as usize];
        old.file.read_at(0, &mut bytes)?;
        let (header, _, mut at) = decode_headers(&bytes).ok_or_else(changed)?;
        if header.map(|it| it.fingerprint) == keys.fingerprint() {
            continue;
        }
        let (bytes, mut encryptor) = (Bytes::from(bytes), keys.encryptor()?);
        let mut buffer = encryptor.as_ref().map(Encryptor::header).unwrap_or_default();
        let mut new = Encoder {
            segment_id: random_id(),
            buffer: &mut buffer,
        };
        new.header();
        while at < bytes.len() {
            let (found, length) = record::decode(old.id, &bytes.slice(at..)).ok_or_else(changed)?;
            at += length;
            match found {
                // The whole file is synced before it gets its name.
                Record::Batch { .. } => new.batch(new.buffer.len() as u64),
                Record::Entry(entry) => new.entry(&old.decrypt(entry)?, encryptor.as_mut()),
                Record::Vote(vote) => new.vote(vote),
                Record::Truncate { after } => new.truncate(after),
                Record::Purge(upto) => new.purge(upto),
                Record::Committed(upto) => new.committed(upto),
            }
        }
        replace_file(disk, folder, &segment_name(number), &buffer)?;
    }
    Ok(())
}
