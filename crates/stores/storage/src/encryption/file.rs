//! Encrypted files that are written once, from start to end. The first sync completes such a file.
//!
//! ```text
//! file = header block* last       a block is 64 KiB of ciphertext and a tag; the last one is shorter, and can have only a tag
//! ```

use crate::cipher::{Decryptor, Encryptor, HEADER_BYTES, Header, Keys, TAG_BYTES, damaged};
use crate::disk::{Disk, DiskFile, Space};
use parking_lot::Mutex;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

pub(super) const BLOCK_BYTES: usize = 64 << 10;
const STORED_BYTES: usize = BLOCK_BYTES + TAG_BYTES;

/// Whether `stored` is an encrypted file of a data folder.
pub fn is_encrypted_file(stored: &[u8]) -> bool {
    Header::decode(stored).is_some()
}

/// Returns the content of an encrypted file of a data folder, such as a diverged state.
///
/// # Errors
/// Its key is missing, or it is damaged.
pub fn decrypt_file(keys: &Keys, stored: &[u8]) -> io::Result<Vec<u8>> {
    let decryptor = keys.decryptor(&Header::decode(stored).ok_or_else(damaged)?)?;
    let mut plain = Vec::with_capacity(plain_length(stored.len() as u64)? as usize);
    for (number, block) in (0..).zip(stored[HEADER_BYTES..].chunks(STORED_BYTES)) {
        plain.extend(decrypt_block(&decryptor, number, block.to_vec())?);
    }
    Ok(plain)
}

fn decrypt_block(decryptor: &Decryptor, number: u64, block: Vec<u8>) -> io::Result<Vec<u8>> {
    decryptor.message(number, block.len() < STORED_BYTES, &[], block)
}

fn plain_length(stored: u64) -> io::Result<u64> {
    let blocks = stored.saturating_sub(HEADER_BYTES as u64);
    let last = (blocks % STORED_BYTES as u64).checked_sub(TAG_BYTES as u64);
    Ok(blocks / STORED_BYTES as u64 * BLOCK_BYTES as u64 + last.ok_or_else(damaged)?)
}

pub(super) fn read_header(file: &dyn DiskFile) -> io::Result<Option<Header>> {
    let mut bytes = [0; HEADER_BYTES];
    match file.read_at(0, &mut bytes) {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(None),
        read => read.map(|()| Header::decode(&bytes)),
    }
}

struct EncryptedFile {
    file: Arc<dyn DiskFile>,
    decryptor: Decryptor,
    state: Mutex<State>,
}

enum State {
    Writing(Writer),
    Complete,
    Failed,
}

struct Writer {
    encryptor: Encryptor,
    /// The plain bytes that fill no block yet.
    rest: Vec<u8>,
    length: u64,
    stored: u64,
}

impl EncryptedFile {
    fn append(&self, state: &mut State, bytes: &[u8], is_last: bool) -> io::Result<()> {
        let State::Writing(mut writer) = std::mem::replace(state, State::Failed) else {
            return Err(written_once());
        };
        writer.rest.extend_from_slice(bytes);
        writer.length += bytes.len() as u64;
        let mut output = Vec::new();
        let whole = writer.rest.len() / BLOCK_BYTES * BLOCK_BYTES;
        for block in writer.rest[..whole].chunks(BLOCK_BYTES) {
            writer.encryptor.message(false, &[], block, &mut output);
        }
        writer.rest.drain(..whole);
        if is_last {
            writer.encryptor.message(true, &[], &writer.rest, &mut output);
        }
        if !output.is_empty() {
            if writer.stored == 0 {
                output.splice(..0, writer.encryptor.header());
            }
            self.file.write_at(writer.stored, &output)?;
            writer.stored += output.len() as u64;
        }
        *state = if is_last {
            State::Complete
        } else {
            State::Writing(writer)
        };
        Ok(())
    }
}

fn written_once() -> io::Error {
    io::Error::other("an encrypted file is written once, from start to end")
}

impl DiskFile for EncryptedFile {
    fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let mut state = self.state.lock();
        match &*state {
            State::Writing(writer) if writer.length == offset => self.append(&mut state, bytes, false),
            _ if bytes.is_empty() => Ok(()),
            _ => Err(written_once()),
        }
    }

    fn read_at(&self, offset: u64, mut buffer: &mut [u8]) -> io::Result<()> {
        let (stored, size) = (self.file.length()?, BLOCK_BYTES as u64);
        let (length, end) = (plain_length(stored)?, offset.saturating_add(buffer.len() as u64));
        if end > length {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        // Only the last block proves that the file ends here, even if it is empty.
        let blocks = if end == length {
            end / size + 1
        } else {
            end.div_ceil(size)
        };
        for number in offset / size..blocks {
            let start = HEADER_BYTES as u64 + number * STORED_BYTES as u64;
            let mut block = vec![0; (stored - start).min(STORED_BYTES as u64) as usize];
            self.file.read_at(start, &mut block)?;
            let plain = decrypt_block(&self.decryptor, number, block)?;
            let wanted = &plain[offset.saturating_sub(number * size) as usize..];
            let (filled, rest) = buffer.split_at_mut(wanted.len().min(buffer.len()));
            filled.copy_from_slice(&wanted[..filled.len()]);
            buffer = rest;
        }
        Ok(())
    }

    fn length(&self) -> io::Result<u64> {
        plain_length(self.file.length()?)
    }

    fn set_length(&self, _: u64) -> io::Result<()> {
        Err(written_once())
    }

    fn sync(&self) -> io::Result<()> {
        let mut state = self.state.lock();
        if !matches!(*state, State::Complete) {
            self.append(&mut state, &[], true)?;
        }
        self.file.sync()
    }

    fn reload(&self) -> io::Result<()> {
        self.file.reload()
    }
}

/// Encrypts new files, and opens plain and encrypted ones.
pub(super) struct EncryptedDisk {
    pub(super) disk: Arc<dyn Disk>,
    pub(super) keys: Keys,
    /// The folders whose files pass unchanged: they hold no data of users, or their owner encrypts it.
    pub(super) exempt: [PathBuf; 2],
}

impl EncryptedDisk {
    fn is_exempt(&self, path: &Path) -> bool {
        self.exempt.iter().any(|folder| path.parent() == Some(folder))
    }
}

impl Disk for EncryptedDisk {
    fn create(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        if !self.is_exempt(path)
            && let Some(encryptor) = self.keys.encryptor()?
        {
            return Ok(Arc::new(EncryptedFile {
                file: self.disk.create(path)?,
                decryptor: encryptor.decryptor(),
                state: Mutex::new(State::Writing(Writer {
                    encryptor,
                    rest: Vec::new(),
                    length: 0,
                    stored: 0,
                })),
            }));
        }
        self.disk.create(path)
    }

    fn open(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        let file = self.disk.open(path)?;
        if !self.is_exempt(path)
            && let Some(header) = read_header(&*file)?
        {
            return Ok(Arc::new(EncryptedFile {
                file,
                decryptor: self.keys.decryptor(&header)?,
                state: Mutex::new(State::Complete),
            }));
        }
        Ok(file)
    }

    fn keys(&self) -> Keys {
        self.keys.clone()
    }

    fn list(&self, folder: &Path) -> io::Result<Vec<String>> {
        self.disk.list(folder)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.disk.remove(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.disk.rename(from, to)
    }

    fn create_folder(&self, path: &Path) -> io::Result<()> {
        self.disk.create_folder(path)
    }

    fn sync_folder(&self, folder: &Path) -> io::Result<()> {
        self.disk.sync_folder(folder)
    }

    fn space(&self, folder: &Path) -> io::Result<Space> {
        self.disk.space(folder)
    }

    fn pause(&self) -> Duration {
        self.disk.pause()
    }

    fn sync_delay(&self) -> Duration {
        self.disk.sync_delay()
    }
}
