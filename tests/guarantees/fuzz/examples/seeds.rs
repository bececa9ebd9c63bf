//! Adds the seeds of every target to its corpus: `cargo run -p muster-fuzz --example seeds`.

use muster_fuzz::{TARGETS, corpus, seeds};

fn main() -> std::io::Result<()> {
    for target in TARGETS {
        let mut inputs = corpus::read(&target.corpus())?;
        let seeds = seeds::of(target.name).into_iter().enumerate();
        inputs.extend(seeds.map(|(number, seed)| (format!("seed-{number:02}"), seed)));
        corpus::write(&target.corpus(), &inputs)?;
    }
    Ok(())
}
