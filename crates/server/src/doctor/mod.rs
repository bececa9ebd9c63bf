//! The parts of `muster doctor` that need the inside of a node. The rules are in `muster_doctor`.

mod folder;
mod inside;

pub(crate) use inside::Examiner;

use muster_cli::Connection;
use muster_doctor::{Check, Goal, Time, Verdict};
use std::path::PathBuf;

/// The flags of `muster doctor`.
#[derive(clap::Args)]
pub struct DoctorFlags {
    /// Also fail for each gap in the checklist for production
    #[arg(long, conflicts_with = "data_dir")]
    production: bool,
    /// The checks of --production that you have decided against, separated by commas
    #[arg(long, value_name = "CHECKS", value_delimiter = ',', requires = "production")]
    waive: Vec<Check>,
    /// Examine the data folder of a node that does not run
    #[arg(long, value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
    /// The key file, if that folder is encrypted
    #[arg(long, value_name = "FILE", requires = "data_dir")]
    key: Option<PathBuf>,
}

/// Prints a sentence for each problem.
///
/// # Errors
/// There are problems, or nothing could be examined.
pub async fn run(flags: DoctorFlags, connection: &Connection, time: Time) -> anyhow::Result<()> {
    let goal = match flags.production {
        true => Goal::Production { waived: flags.waive },
        false => Goal::Health,
    };
    let verdict = match &flags.data_dir {
        Some(folder) => Verdict {
            problems: folder::examine(folder, flags.key.as_deref())?,
            notes: Vec::new(),
        },
        None => muster_doctor::examine(connection, &goal, time).await?,
    };
    muster_doctor::print(&verdict, connection.output)
}
