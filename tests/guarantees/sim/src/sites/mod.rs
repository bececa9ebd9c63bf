//! The world `sites`: three clusters read each other, and `west` follows the configurations of `east`.
//!
//! The seed chooses the [`EPISODES`]. These must hold at each node of `west`, at every moment:
//! - It lists the living instances of a service that only `east` has, and never an empty list during a failover.
//! - It lists no copies beside enough local instances, and returns from a failover at most once in 10 s.
//! - A followed configuration never goes back or vanishes, unless a person has agreed.
//!
//! When a drain says "safe", no caller at any site has the instance.
//!
//! Ten seconds after each episode, all sites agree and report no problem.

mod callers;
mod cluster;
mod config_episodes;
mod drain_episodes;
mod episodes;
mod stage;

pub use episodes::EPISODES;
pub(crate) use stage::{seconds, within};

use crate::link::Outcome;
use crate::random::Random;
use anyhow::Context;
use stage::Stage;

pub const WORLD: (&str, &str) = ("sites", "three sites that read each other");
const DRAWN_EPISODES: usize = 3;

/// Runs a seed with these episodes. Without any, the seed draws them.
pub fn run(seed: u64, episodes: &[String]) -> Outcome {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build();
    let mut random = Random::new(seed, "sites");
    let mut episodes: Vec<_> = episodes.iter().map(String::as_str).collect();
    if episodes.is_empty() {
        episodes.extend((0..DRAWN_EPISODES).map(|_| *random.pick(&EPISODES)));
    }
    runtime.expect("a runtime without I/O needs nothing").block_on(async {
        let (stage, begun) = (Stage::new(random), tokio::time::Instant::now());
        let play = async {
            stage.set_up().await?;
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
            ended = stage.beat() => ended,
        };
        Outcome {
            simulated_ms: begun.elapsed().as_millis() as u64,
            summary: episodes.join(","),
            violation: ended.err().map(|error| format!("{error:#}")),
        }
    })
}
