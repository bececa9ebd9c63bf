//! `muster migrate`: replaces a running Nacos.

mod command;
mod moves;
mod print;
mod resolve;
mod start;

pub(crate) use command::MigrateCommand;

use crate::output::Output;
use muster_sdk::Client;
use muster_sdk::migration::Side;

pub(crate) async fn run(command: MigrateCommand, client: &Client, output: &mut Output) -> anyhow::Result<()> {
    match command {
        MigrateCommand::Plan(source) => start::plan(source, client, output).await,
        MigrateCommand::Start { source, keep_minutes } => start::start(source, keep_minutes, client, output).await,
        MigrateCommand::Status { all, check } => {
            let report = client.migration_status().await?;
            output.show(&report, |report, output| print::status(report, all, output))?;
            anyhow::ensure!(!check || print::is_safe(&report), "it is not safe to switch Nacos off");
            Ok(())
        }
        MigrateCommand::Diff { names, masking } => resolve::diff(&names, masking, client, output).await,
        MigrateCommand::Resolve {
            keep,
            names,
            yes,
            masking,
        } => resolve::run(keep, &names, yes, masking, client, output).await,
        MigrateCommand::Login { user } => {
            client
                .change_migration_login(&user, &start::password_of(&user)?)
                .await?;
            output.done("the link uses the new login")
        }
        MigrateCommand::Move { clients, force } => moves::run(Side::Muster, &clients, force, client, output).await,
        MigrateCommand::Back { clients, force } => moves::run(Side::Nacos, &clients, force, client, output).await,
        MigrateCommand::Finish { force } => {
            // Nothing names these any more after the end of the link.
            let report = client.migration_status().await.unwrap_or_default();
            client.finish_migration(force).await?;
            let conflicts = report.conflicts.iter().map(print::conflict);
            conflicts
                .chain(report.left_behind.clone())
                .for_each(crate::output::note);
            if force {
                for reason in report.reasons(|_| true) {
                    crate::output::note(format!("the link was still needed; {reason}"));
                }
            }
            if report.has_unsafe_key {
                crate::output::note(
                    "the key in access.unsafe_token_secret_file counts until the last token of Nacos has expired; keep the setting until \
                     `muster doctor` no longer names it",
                );
            }
            output.done("the link is removed")
        }
    }
}
