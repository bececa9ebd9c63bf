//! The world `twins`: two clusters with the same name and the same member ids share one network (G18).
//!
//! With an odd seed, both begin with data folders that have no id, and get their ids when they raise their level. The seed chooses the [`EPISODES`], which are
//! mistakes of operators. Clients write all the time. These must hold at every moment:
//! - No process has a record or an ephemeral instance of a cluster that it does not belong to.
//! - A member that no episode has touched stays ready, and stays a voter at its address.
//!
//! After each episode, every member has every write that its cluster has acknowledged.

mod episodes;
mod stage;

pub use episodes::EPISODES;

use crate::link::Outcome;
use crate::random::Random;
use anyhow::Context;
use stage::Stage;

pub const WORLD: (&str, &str) = (
    "twins",
    "two clusters with the same name, and wiped, copied and moved nodes",
);
const DRAWN_EPISODES: usize = 4;

/// Runs a seed with these episodes. Without any, the seed draws them.
pub fn run(seed: u64, episodes: &[String]) -> Outcome {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build();
    let mut random = Random::new(seed, "twins");
    let mut episodes: Vec<_> = episodes.iter().map(String::as_str).collect();
    if episodes.is_empty() {
        episodes.extend((0..DRAWN_EPISODES).map(|_| *random.pick(&EPISODES)));
    }
    runtime.expect("a runtime without I/O needs nothing").block_on(async {
        let (stage, begun) = (Stage::new(random), tokio::time::Instant::now());
        let play = async {
            stage.set_up(seed % 2 == 1).await?;
            for episode in &episodes {
                tracing::info!(episode, at = ?begun.elapsed(), "episode");
                Box::pin(stage.play(episode))
                    .await
                    .with_context(|| episode.to_string())?;
                stage.settle().await.with_context(|| format!("after {episode}"))?;
            }
            Ok(())
        };
        let ended = tokio::select! {
            ended = Box::pin(play) => ended,
            ended = stage.watch() => ended,
            ended = stage.write() => ended,
        };
        Outcome {
            simulated_ms: begun.elapsed().as_millis() as u64,
            summary: format!("{}; {} acknowledged writes", episodes.join(","), stage.acknowledged()),
            violation: ended.err().map(|error| format!("{error:#}")),
        }
    })
}
