//! Runs one node: the listeners for clients, and the core behind them.

mod start;
mod stop;

pub(crate) use stop::AfterStop;

use crate::settings::Settings;
use start::Node;
use std::future::Future;

/// Runs a node until `asked_to_stop` resolves, and then stops it gracefully.
///
/// # Errors
/// The node cannot start, or a required part has failed.
pub(crate) async fn run(settings: Settings, asked_to_stop: impl Future<Output = ()>) -> anyhow::Result<AfterStop> {
    let node = Node::start(&settings).await?;
    let ended = tokio::select! {
        () = asked_to_stop => {
            tracing::info!("stopping");
            Ok(())
        }
        failed = node.core.fails() => Err(failed),
    };
    stop::stop(node, ended).await
}
