//! Safeguards during an upgrade: a server can ignore a part of a command, and a command can end the way back.

use anyhow::{bail, ensure};
use muster_sdk::{Client, Error};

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

/// Explains the status 404 with which a server before version 0.5.0 would refuse a protection or a proposal.
pub(crate) async fn needs_approvals(client: &Client) -> anyhow::Result<()> {
    match client.protections().await {
        Err(Error::Refused { status: 404 | 501, .. }) => {
            bail!("protections and proposals need a server of version 0.5.0 or later")
        }
        answer => Ok(answer.map(drop)?),
    }
}
