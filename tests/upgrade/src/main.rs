//! Runs a released program. `cargo xtask upgrade` builds it, and calls this program in a new network namespace.

use clap::Parser;
use muster_upgrade::program::Program;
use muster_upgrade::rolling;
use std::path::PathBuf;

#[derive(Parser)]
enum Command {
    /// Upgrade a cluster of the previous release to the program of this workspace, and roll it back
    Upgrade { program: PathBuf },
    /// Record the interfaces and the files of a release
    Record {
        version: String,
        program: PathBuf,
        /// The folder with the source code of the release
        source: PathBuf,
    },
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    match Command::parse() {
        Command::Upgrade { program } => rolling::run(&Program::at(&program)).await,
        Command::Record {
            version,
            program,
            source,
        } => muster_upgrade::record(&version, &Program::at(&program), &source).await,
    }
}
