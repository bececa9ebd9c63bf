//! Values that are made from files, and made again when the files change.

use super::files::{Files, LoadError};
use crate::metrics::TLS_RENEWALS;
use muster_runtime::system::ReloadSignals;
use muster_runtime::{TaskKind, Tasks};
use parking_lot::Mutex;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// How often the files are read. Certificates are renewed days before they expire.
const RELOAD_INTERVAL: Duration = Duration::from_secs(60);

/// A value that is made from the newest usable contents of some files. Cheap to clone.
pub(super) struct Reloadable<T>(Arc<Inner<T>>);

/// Makes the value from the contents of the files.
type Make<T> = dyn Fn(&Files) -> Result<T, LoadError> + Send + Sync;

struct Inner<T> {
    paths: Vec<PathBuf>,
    make: Box<Make<T>>,
    current: Mutex<T>,
    /// The fingerprint of the contents that were read last, usable or not. Only `reload` uses it.
    fingerprint: Mutex<u64>,
}

impl<T> Clone for Reloadable<T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<T: Clone + Send + 'static> Reloadable<T> {
    /// Reads the files.
    pub(super) fn load(
        paths: Vec<PathBuf>,
        make: impl Fn(&Files) -> Result<T, LoadError> + Send + Sync + 'static,
    ) -> Result<Self, LoadError> {
        let files = Files::read(&paths)?;
        let current = make(&files)?;
        files.note_ends();
        Ok(Self(Arc::new(Inner {
            current: Mutex::new(current),
            fingerprint: Mutex::new(files.fingerprint()),
            make: Box::new(make),
            paths,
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
        let files = self.0.paths[0].display();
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

    /// Uses the contents of the files if they have changed, and returns whether they have. Unusable contents are an error only
    /// once, until they change again.
    pub(super) fn reload(&self) -> Result<bool, LoadError> {
        let inner = &*self.0;
        let files = Files::read(&inner.paths);
        let mut seen = inner.fingerprint.lock();
        // A missing file is an error only once, too.
        let fingerprint = files.as_ref().map_or(0, Files::fingerprint);
        if fingerprint == *seen {
            return Ok(false);
        }
        *seen = fingerprint;
        let files = files?;
        let renewed = (inner.make)(&files)?;
        files.note_ends();
        *inner.current.lock() = renewed;
        Ok(true)
    }
}
