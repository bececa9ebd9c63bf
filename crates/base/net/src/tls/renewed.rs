//! Values that are made from files, and made again when the files change.
//!
//! Invariant: new files never make a node worse. They replace the ones in use only if they can be read, and bring no new flaw.

use super::files::{Files, Flaws, LoadError};
use crate::metrics::TLS_RENEWALS;
use muster_certificates::Flaw;
use muster_runtime::system::ReloadSignals;
use muster_runtime::{Clock, TaskKind, Tasks};
use parking_lot::Mutex;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// How often the files are read. Certificates are renewed days before they expire.
const RELOAD_INTERVAL: Duration = Duration::from_secs(60);

/// A value that is made from the newest usable contents of some files. Cheap to clone.
pub(super) struct Reloadable<T>(Arc<Inner<T>>);

/// Names some files, and makes a value from their contents.
pub(super) trait Source: Send + Sync + 'static {
    type Value;

    fn paths(&self) -> Vec<PathBuf>;

    fn make(&self, files: &Files) -> Result<Self::Value, LoadError>;

    /// Returns why peers would refuse the value at this time.
    fn flaws(&self, files: &Files, now_seconds: u64) -> Flaws;
}

struct Inner<T> {
    source: Box<dyn Source<Value = T>>,
    current: Mutex<T>,
    /// Only `reload` uses it.
    seen: Mutex<Seen>,
}

struct Seen {
    in_use: Files,
    /// The fingerprint of the contents that were refused last, so that they are an error only once.
    refused: Option<u64>,
}

fn now_seconds() -> u64 {
    Clock::system().wall_ms() / 1_000
}

/// Returns what is wrong with the files of `source` now, without using them.
pub(super) fn check(source: &impl Source) -> Vec<LoadError> {
    let paths = source.paths();
    // One by one, so that each missing file is named.
    let unreadable: Vec<_> = paths.chunks(1).filter_map(|path| Files::read(path).err()).collect();
    let Ok(files) = Files::read(&paths) else {
        return unreadable;
    };
    if let Err(error) = source.make(&files) {
        return vec![error];
    }
    let mut flaws = source.flaws(&files, now_seconds());
    // A member needs to trust only the issuers of the other members.
    flaws.retain(|(_, flaw)| !matches!(flaw, Flaw::UnlistedIssuer(_)));
    let flaws = flaws.into_iter();
    flaws.map(|(path, flaw)| LoadError::Flawed { path, flaw }).collect()
}

/// Returns a flaw of the `new` files that makes them worse than those `in_use`.
fn new_flaw(in_use: &Flaws, new: Flaws) -> Option<(PathBuf, Flaw)> {
    new.into_iter().find(|(path, flaw)| {
        let mut of_file = in_use.iter().filter(|(old_path, _)| old_path == path);
        !of_file.any(|(_, old)| excuses(old, flaw))
    })
}

/// Whether a file with the flaw `new` is no worse than the one in use, which has the flaw `old`.
fn excuses(old: &Flaw, new: &Flaw) -> bool {
    match (old, new) {
        // Every peer refuses the certificate in use.
        (Flaw::Expired(_), _) => true,
        // A flaw that the node has worked with so far may not matter to its peers.
        (Flaw::NotYetValid(_), Flaw::NotYetValid(_))
        | (Flaw::Unfit(_), Flaw::Unfit(_))
        | (Flaw::Issuer(_), Flaw::Issuer(_))
        | (Flaw::UnlistedIssuer(_), Flaw::UnlistedIssuer(_))
        | (Flaw::Authorities(_), Flaw::Authorities(_)) => true,
        _ => false,
    }
}

impl<T> Clone for Reloadable<T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<T: Clone + Send + 'static> Reloadable<T> {
    /// Reads the files. It accepts flaws, because a start has no better files.
    pub(super) fn load(source: impl Source<Value = T>) -> Result<Self, LoadError> {
        let files = Files::read(&source.paths())?;
        let current = source.make(&files)?;
        files.note_use();
        Ok(Self(Arc::new(Inner {
            source: Box::new(source),
            current: Mutex::new(current),
            seen: Mutex::new(Seen {
                in_use: files,
                refused: None,
            }),
        })))
    }

    pub(super) fn current(&self) -> T {
        self.0.current.lock().clone()
    }

    /// Reads the files every minute until shutdown, and uses what has changed.
    pub(super) fn follow_files(&self, tasks: &Tasks) {
        let renewed = self.clone();
        tasks.spawn_until_shutdown("tls files", TaskKind::Contained, async move {
            // SIGHUP asks for an immediate check.
            let mut hangup = ReloadSignals::listen().ok();
            loop {
                tokio::select! {
                    Some(()) = async { hangup.as_mut()?.next().await } => {}
                    () = tokio::time::sleep(RELOAD_INTERVAL) => {}
                }
                let renewed = renewed.clone();
                // After a panic the old value stays in use until the next time.
                let _ = muster_runtime::blocking(move || renewed.reload_and_log()).await;
            }
        });
    }

    fn reload_and_log(&self) {
        let paths = self.0.source.paths();
        let files = paths[0].display();
        match self.reload() {
            Ok(false) => {}
            Ok(true) => {
                TLS_RENEWALS.with_label_values(&["renewed"]).inc();
                tracing::info!(%files, "the TLS files have changed; new connections use the new ones");
            }
            Err(error) => {
                TLS_RENEWALS.with_label_values(&["refused"]).inc();
                tracing::error!(%error, "the new TLS files cannot be used; the old ones stay in use");
            }
        }
    }

    /// Uses the contents of the files if they have changed, and returns whether they have. Refused contents are an error only
    /// once, until they change again.
    pub(super) fn reload(&self) -> Result<bool, LoadError> {
        self.reload_at(now_seconds())
    }

    pub(super) fn reload_at(&self, now_seconds: u64) -> Result<bool, LoadError> {
        let files = Files::read(&self.0.source.paths());
        // A missing file is an error only once, too.
        let fingerprint = files.as_ref().map_or(0, Files::fingerprint);
        let mut seen = self.0.seen.lock();
        let refused_before = seen.refused.take();
        if fingerprint == seen.in_use.fingerprint() {
            return Ok(false);
        }
        // Refused contents are tried again, because a certificate can become valid.
        let Err(error) = files.and_then(|files| self.replace(&mut seen.in_use, files, now_seconds)) else {
            return Ok(true);
        };
        seen.refused = Some(fingerprint);
        if refused_before == Some(fingerprint) {
            return Ok(false);
        }
        Err(error)
    }

    fn replace(&self, in_use: &mut Files, new: Files, now_seconds: u64) -> Result<(), LoadError> {
        let source = &self.0.source;
        let renewed = source.make(&new)?;
        if let Some((path, flaw)) = new_flaw(&source.flaws(in_use, now_seconds), source.flaws(&new, now_seconds)) {
            return Err(LoadError::Flawed { path, flaw });
        }
        new.note_use();
        *self.0.current.lock() = renewed;
        *in_use = new;
        Ok(())
    }
}
