//! Remembers whether a majority went on after this node had stopped.
//!
//! A node that starts and reaches no majority is either the last node, or has lost its connections, for example by a wrong setting.
//! The last node must be ready, or a Service of Kubernetes sends it no clients. The other one must not be ready, or a rolling restart
//! stops the next member. Only the last stop tells them apart: a rolling restart stops a node while a majority goes on.
//!
//! So an empty file exists while the node runs, and only such a stop removes it.

use muster_membership::View;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

#[derive(Clone)]
pub(crate) struct LastStop {
    file: PathBuf,
    /// A node that stops before it was ready knows nothing new about the others.
    was_ready: Arc<AtomicBool>,
}

impl LastStop {
    pub(crate) fn in_folder(data_dir: &Path) -> Self {
        Self {
            file: data_dir.join("running"),
            was_ready: Arc::default(),
        }
    }

    /// Also true for a new data folder.
    pub(crate) fn may_have_left_majority(&self) -> bool {
        !self.file.exists()
    }

    pub(crate) async fn note_ready(&self) {
        self.was_ready.store(true, Ordering::Release);
        self.record(false).await;
    }

    pub(crate) async fn note_stopping(&self, view: &View) {
        if self.was_ready.load(Ordering::Acquire) {
            self.record(majority_goes_on(view)).await;
        }
    }

    /// Records what is true if the process ends now. A failure is only logged, because the node works without the file.
    async fn record(&self, leaves_majority: bool) {
        let file = self.file.clone();
        let written = muster_runtime::blocking(move || {
            match leaves_majority {
                true if file.exists() => std::fs::remove_file(&file)?,
                false if !file.exists() => std::fs::write(&file, "")?,
                _ => return Ok(()),
            }
            // The record matters most after a power failure.
            file.parent().map_or(Ok(()), muster_runtime::system::sync_folder)
        });
        if let Err(error) = written.await.map_err(io::Error::from).flatten() {
            tracing::warn!(%error, file = %self.file.display(), "cannot record whether a majority goes on without this node");
        }
    }
}

/// Whether the other members that are ready are a majority without this node.
fn majority_goes_on(view: &View) -> bool {
    let others = view.members.iter().filter(|seen| seen.member.id != view.local);
    others.filter(|seen| seen.alive && seen.ready).count() >= view.majority()
}
