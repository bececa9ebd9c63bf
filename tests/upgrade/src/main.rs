//! Runs released programs. `cargo xtask upgrade` builds them, and calls this program in a network namespace without routes.

use clap::Parser;
use muster_upgrade::interfaces::{self, statuses};
use muster_upgrade::program::Program;
use muster_upgrade::rolling;
use std::path::PathBuf;

#[derive(Parser)]
enum Command {
    /// Upgrade clusters of a released program to that of this workspace, and roll them back
    Upgrade { program: PathBuf },
    /// Record only the statuses again, into the folder of a release
    Statuses { program: PathBuf, folder: PathBuf },
    /// Record only the items of the SDK again, from the source code into the folder of a release
    Sdk { source: PathBuf, folder: PathBuf },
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
        Command::Upgrade { program } => rolling::run(&Program::released(&program)?).await,
        Command::Statuses { program, folder } => statuses::record(&Program::released(&program)?, &folder).await,
        Command::Sdk { source, folder } => interfaces::record_sdk(&source, &folder),
        Command::Record {
            version,
            program,
            source,
        } => muster_upgrade::record(&version, &Program::released(&program)?, &source).await,
    }
}
