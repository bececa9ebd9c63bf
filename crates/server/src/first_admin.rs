//! Creates the first administrator from `access.first_admin_password_file`, for installations without a person.

use anyhow::{Context, ensure};
use muster_auth::{AccountError, Auth, FirstPassword, PASSWORD_BYTES_MAX, Request};
use muster_model::Caller;
use muster_runtime::{Backoff, Clock};
use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

const WRITE_WITHIN: Duration = Duration::from_secs(10);

/// # Errors
/// The file cannot be read, or has no password.
pub(crate) fn read_password(path: &Path) -> anyhow::Result<String> {
    let password = muster_text::read_secret(path).context("access.first_admin_password_file")?;
    ensure!(
        (1..=PASSWORD_BYTES_MAX).contains(&password.len()),
        "access.first_admin_password_file: {}",
        AccountError::BadPassword
    );
    Ok(password)
}

/// Tries until the cluster has a user. All nodes do so, and the first one wins.
pub(crate) async fn create(auth: &Auth, password: &FirstPassword, clock: &Clock) {
    let mut retry = Backoff::new(Duration::from_secs(1), Duration::from_secs(30));
    while !auth.has_users() {
        let request = Request {
            caller: Arc::new(Caller::anonymous()),
            source: Ipv4Addr::LOCALHOST.into(),
            deadline: clock.now() + WRITE_WITHIN,
        };
        match auth.create_configured_admin(&request, password).await {
            Ok(()) => return tracing::info!("created the first administrator"),
            Err(AccountError::AdminExists) => return,
            Err(error) => tracing::warn!(%error, "cannot create the first administrator yet"),
        }
        tokio::time::sleep(retry.next_pause()).await;
    }
}
