//! Compares several servers with one scenario.

use crate::turns::in_turns;
use crate::{Started, Traffic};
use anyhow::Result;
use clap::Args;
use muster_benches::load::Outcome;
use muster_benches::peers::{Peer, Running};
use serde_json::json;
use std::collections::BTreeMap;

#[derive(Args)]
pub(crate) struct Beside {
    #[command(flatten)]
    traffic: Traffic,
    #[command(flatten)]
    started: Started,
    #[arg(long, value_enum, value_delimiter = ',', default_values = ["muster", "rnacos", "constant"])]
    peers: Vec<Peer>,
    /// How often each server is measured. The round with the median rate counts
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=20))]
    rounds: u64,
    #[arg(long)]
    json: bool,
}

impl Beside {
    pub(crate) async fn run(self) -> Result<()> {
        self.traffic.scenario.check(self.traffic.protocol)?;
        let measure = async |running: &Running| {
            let outcome = self.traffic.plan_for(running, None).run().await?;
            eprintln!("{}", outcome.row());
            anyhow::Ok(outcome)
        };
        let outcomes = in_turns(&self.started, &self.peers, self.rounds, measure).await?;
        let medians: BTreeMap<Peer, Outcome> = outcomes
            .into_iter()
            .map(|(peer, rounds)| (peer, median(rounds)))
            .collect();
        self.tell(&medians);
        Ok(())
    }

    fn tell(&self, medians: &BTreeMap<Peer, Outcome>) {
        let measure = medians.get(&Peer::Constant).map(|it| it.per_second);
        let ratio = |outcome: &Outcome| measure.map(|constant| outcome.per_second / constant);
        let baseline = medians.get(&Peer::Baseline).map(|it| it.cpu_us_each);
        let cpu_ratio = |outcome: &Outcome| baseline.map(|baseline| outcome.cpu_us_each / baseline);
        if self.json {
            for (peer, outcome) in medians {
                println!(
                    "{}",
                    json!({"peer": peer.name(), "protocol": format!("{:?}", self.traffic.protocol), "of_constant": ratio(outcome),
                        "cpu_of_baseline": cpu_ratio(outcome), "rounds": self.rounds, "outcome": outcome.json()})
                );
            }
            return;
        }
        println!("{:9} of constant {}", "", Outcome::HEAD);
        for (peer, outcome) in medians {
            let ratio = ratio(outcome).map_or("-".to_owned(), |ratio| format!("{ratio:.2}"));
            println!("{:9} {ratio:>11} {}", peer.name(), outcome.row());
        }
        if let Some(ratio) = medians.get(&Peer::Muster).and_then(cpu_ratio) {
            println!("muster needs {ratio:.3} times the CPU time of the baseline for a call");
        }
    }
}

/// Returns the round with the median rate, with the median CPU time of all rounds.
fn median(mut rounds: Vec<Outcome>) -> Outcome {
    let middle = rounds.len() / 2;
    rounds.sort_by(|one, other| one.cpu_us_each.total_cmp(&other.cpu_us_each));
    let cpu_us_each = rounds[middle].cpu_us_each;
    rounds.sort_by(|one, other| one.per_second.total_cmp(&other.per_second));
    Outcome {
        cpu_us_each,
        ..rounds.swap_remove(middle)
    }
}
