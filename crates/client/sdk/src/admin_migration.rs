//! Requests of operators about the link with Nacos. Each method fails with the errors of [`Client`].

use crate::client::Client;
use crate::error::Error;
use crate::servers::{Call, Repeat};
use bytes::Bytes;
use hyper::Method;
use muster_admin_model::migration::{MigrationPlan, MigrationStatus, MovedClients, NacosSource, Side};
use serde::de::DeserializeOwned;
use std::time::Duration;

/// Servers take up to two minutes, because they wait for Nacos.
const TIMEOUT: Duration = Duration::from_secs(125);

impl Client {
    /// Reads a Nacos cluster, and returns what a link would do.
    pub async fn migration_plan(&self, source: &NacosSource) -> Result<MigrationPlan, Error> {
        self.with_source("/plan", source).await
    }

    /// Links the cluster with Nacos, or changes the link. Returns what it has found there.
    pub async fn start_migration(&self, source: &NacosSource) -> Result<MigrationPlan, Error> {
        self.with_source("", source).await
    }

    /// Returns how far the migration is.
    pub async fn migration_status(&self) -> Result<MigrationStatus, Error> {
        self.migration(Method::GET, "", &[]).await
    }

    /// Asks clients of the other side to connect again, and keeps their instances listed meanwhile.
    pub async fn move_clients(&self, to: Side, ids: &[&str]) -> Result<MovedClients, Error> {
        let form = [("to", to.as_str()), ("clients", &ids.join(","))];
        self.migration(Method::POST, "/move", &form).await
    }

    /// Removes the link and the copies.
    pub async fn finish_migration(&self, force: bool) -> Result<(), Error> {
        let form = [("force", if force { "true" } else { "false" })];
        let done: Result<serde_json::Value, _> = self.migration(Method::POST, "/finish", &form).await;
        done.map(drop)
    }

    async fn with_source(&self, path: &str, source: &NacosSource) -> Result<MigrationPlan, Error> {
        let keep = source.keep_minutes.map(|minutes| minutes.to_string());
        let given = [
            ("user", &source.user),
            ("password", &source.password),
            ("prefix", &source.prefix),
            ("keep_minutes", &keep),
        ];
        let given = given
            .into_iter()
            .filter_map(|(name, value)| Some((name, value.as_deref()?)));
        let form: Vec<_> = given.chain([("from", &*source.from)]).collect();
        self.migration(Method::POST, path, &form).await
    }

    async fn migration<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        form: &[(&str, &str)],
    ) -> Result<T, Error> {
        let call = Call {
            repeat: if method == Method::GET {
                Repeat::Harmless
            } else {
                Repeat::IfNotDone
            },
            method,
            path: &format!("/v3/admin/muster/migration{path}"),
            parameters: &[],
            secrets: form,
            content: Bytes::new(),
            timeout: TIMEOUT,
        };
        self.servers.call(call).await?.json()
    }
}
