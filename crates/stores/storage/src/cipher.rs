//! Keys and nonces: AES-256-GCM, with a key that HKDF derives from the operator's key and a random salt.
//!
//! ```text
//! header = "MUSTENC1" fingerprint[8] salt[32] crc[4]      the crc tells damage from a wrong key
//! record = number[8] ciphertext tag[16]
//! nonce  = number[8] is_last[4]                           little-endian
//! ```
//! Only an [`Encryptor`] encrypts. Each has a new salt, numbers its messages, and cannot be copied or loaded from a disk. So no pair of
//! key and nonce repeats.

use rand::TryRng;
use rand::rngs::SysRng;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce};
use ring::hkdf::{HKDF_SHA256, Salt};
use std::sync::Arc;
use std::{fmt, io};

const MAGIC: &[u8; 8] = b"MUSTENC1";
pub(crate) const HEADER_BYTES: usize = 8 + 8 + 32 + 4;
pub(crate) const TAG_BYTES: usize = 16;
const PURPOSE: &[u8] = b"muster data folder";

/// Names a key, and reveals nothing of it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Fingerprint(pub(crate) u64);

impl Fingerprint {
    pub fn from_bytes(bytes: [u8; 8]) -> Self {
        Self(u64::from_be_bytes(bytes))
    }

    pub fn to_bytes(self) -> [u8; 8] {
        self.0.to_be_bytes()
    }
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// A secret of the operator, for any number of files.
#[derive(Clone)]
pub struct Key {
    secret: [u8; 32],
    fingerprint: Fingerprint,
}

impl Key {
    pub fn new(secret: [u8; 32]) -> Self {
        let (extracted, mut derived) = (Salt::new(HKDF_SHA256, &[]).extract(&secret), [0; 32]);
        let expanded = extracted.expand(&[b"muster key fingerprint"], HKDF_SHA256);
        expanded
            .and_then(|it| it.fill(&mut derived))
            .expect("the length of a hash");
        let fingerprint = Fingerprint(u64::from_be_bytes(derived[..8].try_into().expect("eight bytes")));
        Self { secret, fingerprint }
    }

    pub fn fingerprint(&self) -> Fingerprint {
        self.fingerprint
    }

    /// Returns the key of one file.
    pub fn derive(&self, salt: &[u8], purpose: &[u8]) -> LessSafeKey {
        let (extracted, info) = (Salt::new(HKDF_SHA256, salt).extract(&self.secret), [purpose]);
        LessSafeKey::new(
            extracted
                .expand(&info, &AES_256_GCM)
                .expect("the length of a hash")
                .into(),
        )
    }
}

/// Gets the salt and the nonce of each encrypted message.
type Observer = fn([u8; 32], [u8; NONCE_LEN]);

/// The keys of a member. All of them decrypt.
#[derive(Clone, Default)]
pub struct Keys {
    current: Option<Key>,
    others: Vec<Key>,
    observer: Option<Observer>,
}

impl Keys {
    /// New files are encrypted with `current`, and are plain without it.
    pub fn new(current: Option<Key>, others: Vec<Key>) -> Self {
        Self {
            current,
            others,
            observer: None,
        }
    }

    #[cfg(any(test, feature = "testing"))]
    pub(crate) fn observed_by(self, observer: Observer) -> Self {
        Self {
            observer: Some(observer),
            ..self
        }
    }

    pub fn current(&self) -> Option<&Key> {
        self.current.as_ref()
    }

    /// The fingerprint of the key that encrypts.
    pub fn fingerprint(&self) -> Option<Fingerprint> {
        self.current().map(Key::fingerprint)
    }

    pub fn all(&self) -> impl Iterator<Item = &Key> {
        self.current.iter().chain(&self.others)
    }

    pub fn find(&self, fingerprint: Fingerprint) -> Option<&Key> {
        self.all().find(|key| key.fingerprint == fingerprint)
    }

    /// Returns `None` if new files are plain.
    pub(crate) fn encryptor(&self) -> io::Result<Option<Encryptor>> {
        let Some(key) = &self.current else { return Ok(None) };
        let mut header = Header {
            fingerprint: key.fingerprint,
            salt: [0; 32],
        };
        SysRng.try_fill_bytes(&mut header.salt).map_err(io::Error::other)?;
        Ok(Some(Encryptor {
            key: Arc::new(key.derive(&header.salt, PURPOSE)),
            header,
            next: 0,
            observer: self.observer,
        }))
    }

    /// The error for a missing key is of no kind that means damage.
    pub(crate) fn decryptor(&self, Header { fingerprint, salt }: &Header) -> io::Result<Decryptor> {
        let missing = || io::Error::other(format!("the key with the fingerprint {fingerprint} is missing"));
        Ok(Decryptor(Arc::new(
            self.find(*fingerprint).ok_or_else(missing)?.derive(salt, PURPOSE),
        )))
    }
}

/// The start of everything that is encrypted.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Header {
    pub(crate) fingerprint: Fingerprint,
    salt: [u8; 32],
}

impl Header {
    /// Returns `None` for plain bytes, and for a damaged header. No reader of plain files accepts the latter.
    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let (body, crc) = bytes.get(..HEADER_BYTES)?.split_last_chunk()?;
        let (fingerprint, salt) = body.strip_prefix(MAGIC)?.split_first_chunk()?;
        (*crc == crc32fast::hash(body).to_le_bytes()).then_some(Self {
            fingerprint: Fingerprint(u64::from_be_bytes(*fingerprint)),
            salt: salt.try_into().ok()?,
        })
    }
}

fn nonce(number: u64, is_last: bool) -> [u8; NONCE_LEN] {
    let mut nonce = [0; NONCE_LEN];
    nonce[..8].copy_from_slice(&number.to_le_bytes());
    nonce[8] = is_last.into();
    nonce
}

pub(crate) struct Encryptor {
    key: Arc<LessSafeKey>,
    header: Header,
    next: u64,
    observer: Option<Observer>,
}

impl Encryptor {
    pub(crate) fn header(&self) -> Vec<u8> {
        let mut bytes = [&MAGIC[..], &self.header.fingerprint.0.to_be_bytes(), &self.header.salt].concat();
        bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
        bytes
    }

    pub(crate) fn decryptor(&self) -> Decryptor {
        Decryptor(self.key.clone())
    }

    /// Appends a record to `output`. Only the same `context` decrypts it.
    pub(crate) fn record(&mut self, context: &[u8], plain: &[u8], output: &mut Vec<u8>) {
        output.reserve(8 + plain.len() + TAG_BYTES);
        output.extend(self.next.to_le_bytes());
        self.message(false, context, plain, output);
    }

    /// Appends ciphertext and tag to `output`. Messages are numbered from 0.
    pub(crate) fn message(&mut self, is_last: bool, context: &[u8], plain: &[u8], output: &mut Vec<u8>) {
        let (start, nonce) = (output.len(), nonce(self.next, is_last));
        self.next += 1;
        if let Some(observe) = self.observer {
            observe(self.header.salt, nonce);
        }
        output.extend_from_slice(plain);
        let nonce = Nonce::assume_unique_for_key(nonce);
        let tag = self
            .key
            .seal_in_place_separate_tag(nonce, Aad::from(context), &mut output[start..]);
        output.extend_from_slice(tag.expect("a message is shorter than 64 GiB").as_ref());
    }
}

#[derive(Clone)]
pub(crate) struct Decryptor(Arc<LessSafeKey>);

impl Decryptor {
    pub(crate) fn record(&self, context: &[u8], record: &[u8]) -> io::Result<Vec<u8>> {
        let (number, message) = record.split_first_chunk().ok_or_else(damaged)?;
        self.message(u64::from_le_bytes(*number), false, context, message.to_vec())
    }

    pub(crate) fn message(
        &self,
        number: u64,
        is_last: bool,
        context: &[u8],
        mut bytes: Vec<u8>,
    ) -> io::Result<Vec<u8>> {
        let nonce = Nonce::assume_unique_for_key(nonce(number, is_last));
        let opened = self.0.open_in_place(nonce, Aad::from(context), &mut bytes);
        let length = opened.ok().ok_or_else(damaged)?.len();
        bytes.truncate(length);
        Ok(bytes)
    }
}

pub(crate) fn damaged() -> io::Error {
    io::Error::new(
        io::ErrorKind::InvalidData,
        "the encrypted data is damaged or incomplete",
    )
}
