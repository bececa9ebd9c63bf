//! Keeps a command away from a server that would ignore a part of it, as happens during an upgrade.

use anyhow::ensure;
use muster_sdk::Client;

/// Checks that the server that answers has version 0.3.0 or later. An older one would do what `harm` says.
///
/// # Errors
/// It is older, or does not answer.
pub async fn refuse_old_server(client: &Client, harm: &str) -> anyhow::Result<()> {
    ensure!(
        client.config_limits().await?.is_some(),
        "nothing is changed, because a server before version 0.3.0 has answered, which {harm}; name an upgraded node with --server"
    );
    Ok(())
}
