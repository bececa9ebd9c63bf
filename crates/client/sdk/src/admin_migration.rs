//! Requests of operators about the link with Nacos. Each method fails with the errors of [`Client`].

use crate::client::Client;
use crate::error::Error;
use crate::servers::{Call, Repeat};
use bytes::Bytes;
use hyper::Method;
use muster_admin_model::migration::{
    Conflict, Difference, MigrationPlan, MigrationReport, MovedClients, NacosSource, Side, Undecided,
};
use serde::de::DeserializeOwned;
use std::time::Duration;

/// Servers take up to two minutes, because they wait for Nacos.
const TIMEOUT: Duration = Duration::from_secs(125);

impl Client {
    /// Reads a Nacos cluster, and returns what a link with it would copy or refuse. Changes nothing.
    ///
    /// `plain_grpc` is for a Nacos that has HTTPS, and gRPC without TLS.
    pub async fn migration_plan(&self, source: &NacosSource, plain_grpc: bool) -> Result<MigrationPlan, Error> {
        self.with_source("/plan", source, plain_grpc).await
    }

    /// Links this cluster with Nacos, or changes the settings of the link. Returns what the link has found in Nacos.
    ///
    /// `plain_grpc` is for a Nacos that has HTTPS, and gRPC without TLS. The link's token and copies then travel unencrypted.
    pub async fn start_migration(&self, source: &NacosSource, plain_grpc: bool) -> Result<MigrationPlan, Error> {
        self.with_source("", source, plain_grpc).await
    }

    /// Returns the progress of the migration, with the differences that wait for a decision.
    pub async fn migration_status(&self) -> Result<MigrationReport, Error> {
        self.migration(Method::GET, "", &[]).await
    }

    /// Resolves [undecided](MigrationReport::undecided) differences by keeping the data of the side `keep`, and waits until that data is
    /// copied to the other side. The server refuses differences that have changed since they were listed.
    pub async fn resolve_migration(&self, keep: Side, differences: &[&Undecided]) -> Result<(), Error> {
        let lines: Vec<_> = differences
            .iter()
            .map(|it| format!("{} {}", it.state, it.name))
            .collect();
        self.resolve_lines(keep, &lines).await
    }

    /// Accepts that Nacos has won these [conflicts](MigrationReport::conflicts), so that they are no longer listed.
    pub async fn accept_migration_conflicts(&self, conflicts: &[&Conflict]) -> Result<(), Error> {
        let lines: Vec<_> = conflicts.iter().map(|it| format!("{} {}", it.state, it.name)).collect();
        self.resolve_lines(Side::Nacos, &lines).await
    }

    /// Returns both sides of the conflict or the undecided difference with this name, with the time and the author of each change.
    pub async fn migration_difference(&self, name: &str) -> Result<Difference, Error> {
        self.migration(Method::GET, "/difference", &[("difference", name)])
            .await
    }

    async fn resolve_lines(&self, keep: Side, lines: &[String]) -> Result<(), Error> {
        let form = [("keep", keep.as_str()), ("differences", &lines.join("\n"))];
        let done: Result<serde_json::Value, _> = self.migration(Method::POST, "/resolve", &form).await;
        done.map(drop)
    }

    /// Replaces the user and password with which the link logs in to Nacos.
    pub async fn change_migration_login(&self, user: &str, password: &str) -> Result<(), Error> {
        let form = [("user", user), ("password", password)];
        let done: Result<serde_json::Value, _> = self.migration(Method::POST, "/login", &form).await;
        done.map(drop)
    }

    /// Returns the connection ids of the clients at `side` that register `service`, which is `name` or `group@@name`.
    pub async fn clients_of_service(&self, side: Side, service: &str) -> Result<Vec<String>, Error> {
        let form = [("side", side.as_str()), ("service", service)];
        self.migration(Method::GET, "/clients", &form).await
    }

    /// Asks the clients with these connection ids to reconnect, so that they move to the side `to`. Their instances stay listed meanwhile.
    pub async fn move_clients(&self, to: Side, ids: &[&str]) -> Result<MovedClients, Error> {
        let form = [("to", to.as_str()), ("clients", &ids.join(","))];
        self.migration(Method::POST, "/move", &form).await
    }

    /// Ends the migration: removes the link and the copied ephemeral instances. Without `force`, the server refuses unless it is safe to
    /// switch Nacos off.
    pub async fn finish_migration(&self, force: bool) -> Result<(), Error> {
        let form = [("force", if force { "true" } else { "false" })];
        let done: Result<serde_json::Value, _> = self.migration(Method::POST, "/finish", &form).await;
        done.map(drop)
    }

    async fn with_source(&self, path: &str, source: &NacosSource, plain_grpc: bool) -> Result<MigrationPlan, Error> {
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
        let mut form: Vec<_> = given.chain([("from", &*source.from)]).collect();
        form.extend(plain_grpc.then_some(("plain_grpc", "true")));
        self.migration(Method::POST, path, &form).await
    }

    async fn migration<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        form: &[(&str, &str)],
    ) -> Result<T, Error> {
        self.slow_call(method, &format!("migration{path}"), form).await
    }

    /// Calls a route of the admin API that waits for another cluster. A write has its parameters in the body.
    pub(crate) async fn slow_call<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        form: &[(&str, &str)],
    ) -> Result<T, Error> {
        let (repeat, query, secrets) = match method {
            Method::GET => (Repeat::Harmless, form, &[][..]),
            _ => (Repeat::IfNotDone, &[][..], form),
        };
        let query: Vec<_> = query.iter().map(|(name, value)| (*name, (*value).to_owned())).collect();
        let call = Call {
            repeat,
            method,
            path: &format!("/v3/admin/muster/{path}"),
            parameters: &query,
            secrets,
            content: Bytes::new(),
            timeout: TIMEOUT,
        };
        self.servers.call(call).await?.json()
    }
}
