//! Reads certificates and keys.

use super::validity;
use muster_certificates::{
    Flaw, authorities, certificates, chain_of, ends_at, flaw_of_authorities, flaw_of_server, private_key,
};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::{fs, io};
use tokio_rustls::rustls;
use tokio_rustls::rustls::RootCertStore;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};

/// Why certificates and keys cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    #[error("{path}: {cause}")]
    Read { path: PathBuf, cause: io::Error },
    #[error(transparent)]
    File(#[from] muster_certificates::Error),
    #[error("certificate {certificate} and key {key}: {source}")]
    Pair {
        certificate: PathBuf,
        key: PathBuf,
        source: rustls::Error,
    },
    #[error("{path}: line {line} is not a key of 64 hexadecimal digits, such as `muster key new` prints")]
    ClusterKey { path: PathBuf, line: usize },
    #[error("{path}: holds no key. `muster key new` prints one")]
    NoClusterKey { path: PathBuf },
    #[error("{path}: cannot derive certificates: {source}")]
    Derive { path: PathBuf, source: rcgen::Error },
    #[error("{0:?} is not a DNS name")]
    Name(String),
    /// The file can be used, but peers would refuse its certificate.
    #[error("{path}: {flaw}")]
    Flawed { path: PathBuf, flaw: Flaw },
}

impl LoadError {
    /// Returns the file to repair.
    pub fn path(&self) -> Option<&Path> {
        match self {
            Self::Read { path, .. }
            | Self::Pair { certificate: path, .. }
            | Self::ClusterKey { path, .. }
            | Self::NoClusterKey { path }
            | Self::Derive { path, .. }
            | Self::Flawed { path, .. } => Some(path),
            Self::File(error) => Some(&error.path),
            Self::Name(_) => None,
        }
    }
}

/// Why peers would refuse the certificates in some files.
pub(super) type Flaws = Vec<(PathBuf, Flaw)>;

/// The contents of files.
pub(super) struct Files(BTreeMap<PathBuf, File>);

struct File {
    contents: Vec<u8>,
    is_public: bool,
    /// Whether a key was read from it.
    is_secret: Cell<bool>,
    /// When its certificates end, if it has any and they were read.
    end: Cell<Option<u64>>,
}

impl Files {
    pub(super) fn read(paths: &[PathBuf]) -> Result<Self, LoadError> {
        let read = |path: &PathBuf| {
            let file = File {
                contents: muster_text::read_small(path)?,
                is_public: muster_runtime::system::is_public(&fs::metadata(path)?),
                is_secret: Cell::new(false),
                end: Cell::new(None),
            };
            Ok((path.clone(), file))
        };
        let read = |path| {
            read(path).map_err(|cause| LoadError::Read {
                path: path.clone(),
                cause,
            })
        };
        paths.iter().map(read).collect::<Result<_, _>>().map(Self)
    }

    /// A hash that changes with the contents. It reveals no secret.
    pub(super) fn fingerprint(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        self.0.values().for_each(|file| file.contents.hash(&mut hasher));
        hasher.finish()
    }

    /// Shows in the metrics when the certificates end, and warns of keys that every user of the machine can read. Called when the files
    /// are used, because new ones can be refused.
    pub(super) fn note_use(&self) {
        for (path, file) in &self.0 {
            if let Some(end) = file.end.get() {
                validity::note(path, end);
            }
            if file.is_secret.get() && file.is_public {
                tracing::warn!(file = %path.display(), "every user of this machine can read this key; run chmod 600");
            }
        }
    }

    /// The contents of one of the files that were read.
    fn contents(&self, path: &Path) -> &[u8] {
        self.0.get(path).map_or(&[], |file| &file.contents)
    }

    /// As [`Files::contents`], for a file with a key.
    pub(super) fn secret(&self, path: &Path) -> &[u8] {
        if let Some(file) = self.0.get(path) {
            file.is_secret.set(true);
        }
        self.contents(path)
    }

    /// A key, and its certificate with those that prove it, in the order of TLS. All are needed, so the first end counts.
    pub(super) fn chain_and_key(
        &self,
        path: &Path,
        key_path: &Path,
    ) -> Result<(Vec<CertificateDer<'static>>, PrivateKeyDer<'static>), LoadError> {
        let found = certificates(path, self.contents(path))?;
        self.set_end(path, ends(&found).min());
        let key = private_key(key_path, self.secret(key_path))?;
        Ok((chain_of((key_path, &key), (path, found))?, key))
    }

    fn set_end(&self, path: &Path, end: Option<u64>) {
        if let Some(file) = self.0.get(path) {
            file.end.set(end);
        }
    }

    /// The certificate authorities that are trusted. One is enough, so the last end counts: a new authority is added long
    /// before the old one is removed.
    pub(super) fn authorities(&self, path: &Path) -> Result<RootCertStore, LoadError> {
        let found = certificates(path, self.contents(path))?;
        self.set_end(path, ends(&found).max());
        Ok(authorities(path, &found)?)
    }

    /// Returns the flaw of the certificate of a server. `None` also if the files cannot be used at all.
    pub(super) fn flaw_of_server(&self, path: &Path, key_path: &Path, now_seconds: u64) -> Option<(PathBuf, Flaw)> {
        let (chain, _) = self.chain_and_key(path, key_path).ok()?;
        Some((path.to_owned(), flaw_of_server(&chain, now_seconds)?))
    }

    /// As [`Files::flaw_of_server`], for the trusted authorities.
    pub(super) fn flaw_of_authorities(&self, path: &Path, now_seconds: u64) -> Option<(PathBuf, Flaw)> {
        let found = certificates(path, self.contents(path)).ok()?;
        Some((path.to_owned(), flaw_of_authorities(&found, now_seconds)?))
    }
}

/// Returns when each certificate ends.
fn ends(certificates: &[CertificateDer<'static>]) -> impl Iterator<Item = u64> {
    certificates.iter().filter_map(|one| ends_at(one))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{Authority, Folder};

    #[test]
    fn a_chain_ends_with_its_first_certificate_and_a_list_of_authorities_with_its_last() {
        let authority = Authority::generate();
        let folder = Folder::with(&authority.server());
        let (expired, valid) = (authority.expired_member("a"), authority.pem());
        folder.write("all.crt", &format!("{}{valid}", expired.certificate));
        folder.write("all.key", &expired.key);
        let (path, key) = (folder.path("all.crt"), folder.path("all.key"));
        let files = Files::read(&[path.clone(), key.clone()]).unwrap();
        files.chain_and_key(&path, &key).unwrap();
        assert_eq!(files.0[&path].end.get(), Some(1_577_836_800));
        files.authorities(&path).unwrap();
        assert!(files.0[&path].end.get() > Some(1_577_836_800));
    }
}
