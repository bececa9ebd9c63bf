//! `muster cluster give-up-writes`: lets the running members elect a leader that lacks acknowledged writes.

use crate::output::{Output, confirm};
use anyhow::bail;
use muster_model::ErrorKind;
use muster_sdk::answers::ClusterStatus;
use muster_sdk::{Client, Error, sentences};
use std::time::Duration;
use tokio::time::Instant;

/// Some members restart first, and load their data.
const LEADER_WITHIN: Duration = Duration::from_secs(60);
const STARTED_WITHIN: Duration = Duration::from_secs(30);
const LOOK_EVERY: Duration = Duration::from_millis(500);

pub(super) async fn run(yes: bool, client: &Client, output: &mut Output) -> anyhow::Result<()> {
    let faults = status_when_started(client).await?.faults;
    let Some(missing) = faults.iter().find(|fault| fault.cause == "missing_writes") else {
        bail!("nothing was changed, because no election waits for missing writes");
    };
    if !yes {
        confirm(&missing.text, "--yes")?;
    }
    client.give_up_writes().await?;
    let Ok(leader) = tokio::time::timeout(LEADER_WITHIN, next_leader(client)).await else {
        bail!(
            "the missing writes are given up, but there is still no leader: run `muster doctor`, and see \"A majority of the nodes is \
             lost\" in the runbook"
        );
    };
    output.done(&format!("gave up the missing writes; member {leader} is the leader"))
}

/// `muster doctor` names this command while the nodes still wait for a leader at their start.
async fn status_when_started(client: &Client) -> Result<ClusterStatus, Error> {
    let end = Instant::now() + STARTED_WITHIN;
    loop {
        match client.cluster_status().await {
            Err(error) if is_starting(&error) && Instant::now() < end => {
                tokio::time::sleep(LOOK_EVERY).await;
            }
            ended => return ended,
        }
    }
}

fn is_starting(error: &Error) -> bool {
    matches!(error, Error::Refused { status: 503, message, .. } if sentences::mentions(message, ErrorKind::Starting))
}

async fn next_leader(client: &Client) -> u64 {
    loop {
        // A node that restarts does not answer.
        if let Some(leader) = client.cluster_status().await.ok().and_then(|status| status.leader) {
            return leader;
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}
