//! Saves and restores the replicated state of a cluster.

use crate::answers::{Restored, UnfinishedRestore};
use crate::client::Client;
use crate::error::Error;
use crate::servers::{Call, Repeat, SNAPSHOT};
use bytes::Bytes;
use hyper::Method;
use std::time::Duration;

const UNFINISHED_RESTORES: &str = "/v3/admin/muster/snapshot/unfinished";

/// Servers wait up to 300 s until everything is written.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(305);

impl Client {
    /// Returns a snapshot of the replicated state, with users and passwords. If `newest` is true, the snapshot contains every acknowledged
    /// write, and the call needs a leader.
    pub async fn snapshot(&self, newest: bool) -> Result<Bytes, Error> {
        self.snapshot_with(newest, true).await
    }

    /// As [`snapshot`](Self::snapshot), for a caller that will not store it unencrypted. An encrypted cluster notes this in its audit.
    pub async fn snapshot_not_stored_plain(&self, newest: bool) -> Result<Bytes, Error> {
        self.snapshot_with(newest, false).await
    }

    async fn snapshot_with(&self, newest: bool, is_stored_plain: bool) -> Result<Bytes, Error> {
        let consistency = if newest { "strong" } else { "local" };
        let parameters = [
            ("consistency", consistency.to_owned()),
            ("storedPlain", is_stored_plain.to_string()),
        ];
        let saved = self.call_with_timeout(Method::GET, SNAPSHOT, &parameters, Repeat::Harmless, SNAPSHOT_TIMEOUT);
        Ok(saved.await?.body)
    }

    /// Writes a snapshot into the cluster, which must be empty unless `overwrite` is set.
    ///
    /// # Errors
    /// [`Error::Refused`] with status 409 if the cluster is not empty.
    pub async fn restore(&self, snapshot: Bytes, overwrite: bool) -> Result<Restored, Error> {
        self.restore_with(snapshot, &[("overwrite", overwrite.to_string())])
            .await
    }

    /// Restores the entries of a snapshot that the cluster does not have, except accounts and switches.
    pub async fn restore_missing(&self, snapshot: Bytes) -> Result<Restored, Error> {
        let parameters = [("onlyMissing", true.to_string())];
        self.restore_with(snapshot, &parameters).await
    }

    /// As [`restore`](Self::restore) with `overwrite`. Unless `exceed_history` is true, the server refuses to
    /// replace more configurations than their history can keep.
    pub async fn restore_overwriting(&self, snapshot: Bytes, exceed_history: bool) -> Result<Restored, Error> {
        let parameters =
            [("overwrite", true), ("exceedHistory", exceed_history)].map(|(name, it)| (name, it.to_string()));
        self.restore_with(snapshot, &parameters).await
    }

    /// As [`restore_overwriting`](Self::restore_overwriting), or with `only_missing` as [`restore_missing`](Self::restore_missing). It also
    /// writes protected configurations, and marks them as an emergency with this `note`.
    pub async fn restore_in_emergency(
        &self,
        snapshot: Bytes,
        only_missing: bool,
        exceed_history: bool,
        note: &str,
    ) -> Result<Restored, Error> {
        let parameters = [
            ("overwrite", true.to_string()),
            ("onlyMissing", only_missing.to_string()),
            ("exceedHistory", exceed_history.to_string()),
            ("emergency", true.to_string()),
            ("note", note.to_owned()),
        ];
        self.restore_with(snapshot, &parameters).await
    }

    /// Lists the restores that run or were interrupted.
    pub async fn unfinished_restores(&self) -> Result<Vec<UnfinishedRestore>, Error> {
        self.get(UNFINISHED_RESTORES, &[]).await?.json()
    }

    /// Forgets the unfinished restores, and returns them. What they have written stays.
    pub async fn dismiss_restores(&self) -> Result<Vec<UnfinishedRestore>, Error> {
        self.call(Method::DELETE, UNFINISHED_RESTORES, &[], Repeat::Harmless)
            .await?
            .json()
    }

    /// Lets a new cluster serve without the restore for which it waits. Returns whether it has waited.
    pub async fn start_empty(&self) -> Result<bool, Error> {
        let path = "/v3/admin/muster/snapshot/awaited";
        self.call(Method::DELETE, path, &[], Repeat::Harmless).await?.json()
    }

    async fn restore_with(&self, snapshot: Bytes, parameters: &[(&'static str, String)]) -> Result<Restored, Error> {
        let call = Call {
            method: Method::POST,
            path: SNAPSHOT,
            parameters,
            secrets: &[],
            content: snapshot,
            repeat: Repeat::IfNotDone,
            timeout: SNAPSHOT_TIMEOUT,
        };
        self.servers.call(call).await?.json()
    }
}
