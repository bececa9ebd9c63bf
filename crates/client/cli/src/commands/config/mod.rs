//! `muster config`: reads, changes and moves configurations.

mod add_keys;
mod batches;
mod command;
mod compare;
mod compare_report;
mod delivery;
mod environments;
mod export;
mod exported_folder;
mod file;
mod gray;
mod import;
mod key_plan;
mod lists;
mod output_file;
mod paging;
mod pairing;
mod planner;
mod proposal;
mod protect;
mod publish;
mod rollback;
mod rollback_plan;
mod source;
mod target;
mod versions;

pub(crate) use batches::{Import, ImportPlan};
pub(crate) use command::{CheckArgs, ConfigCommand, DumpArgs, MaskArgs, WriteArgs};
pub(crate) use import::note_imported_grays;
pub(crate) use lists::{all_of, item_of};
pub(crate) use planner::Planner;
pub use source::ReadBackup;
pub(crate) use target::{key_format, show_diff};

use crate::connection::Connection;
use crate::namespace_ids::{self, Intent};
use crate::output::Output;
use anyhow::ensure;
use command::{ImportArgs, Name, Policy};
use environments::Destination;
use import::Safeguards;
use muster_config_files::Bundle;
use muster_model::NamespaceId;
use muster_sdk::Client;
use target::Target;

pub(crate) async fn run(
    command: ConfigCommand,
    read_backup: ReadBackup,
    connection: &Connection,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    use ConfigCommand as C;
    let intent = match &command {
        C::Set { options, .. } | C::Edit { options, .. } => Intent::Create(options.place),
        C::Import { options, .. } | C::Clone { options, .. } => Intent::Create(options.place),
        _ => Intent::Read,
    };
    let target = async |name: Name| Target::new(&name.id, intent, connection, client).await;
    match command {
        C::List {
            selection,
            all_namespaces,
        } => lists::list(selection, all_namespaces, connection, client, output).await,
        C::Get { name, version } => versions::get(&target(name).await?, version, output).await,
        C::Set {
            name,
            file,
            encoding,
            content,
            options,
        } => {
            let target = target(name).await?;
            let read = file.map(|file| target::read_content(&file, encoding));
            let content = read.transpose()?.or(content);
            publish::set(&target, content.unwrap_or_default(), &options, output).await
        }
        C::Edit { name, yes, options } => publish::edit(&target(name).await?, yes, &options, output).await,
        C::Diff { name, sides, masking } => {
            versions::diff(&target(name).await?, sides, masking, connection, output).await
        }
        C::History { name } => versions::history(&target(name).await?, output).await,
        C::Rollback { name, arguments } => rollback::run(&target(name).await?, arguments, connection, output).await,
        C::Watch {
            name,
            mut file,
            masking,
        } => match file.out.take() {
            // It has not logged in yet, so it cannot list the namespaces.
            Some(path) if file.user.is_some() => {
                file::watch(&target::key_of(&name.id, connection)?, &path, file, connection).await
            }
            Some(path) => file::watch(&target(name).await?.key, &path, file, connection).await,
            None => versions::watch(&target(name).await?, masking, output).await,
        },
        C::Status { name } => delivery::status(&target(name).await?, output).await,
        C::Rollout {
            name,
            percent,
            overrule,
            note,
            waiting,
        } => {
            let mut options = note.options();
            options
                .consents
                .extend(overrule.then_some(muster_model::Consent::Overrule));
            gray::rollout(&target(name).await?, percent, &options, waiting, output).await
        }
        C::Promote { version: it, arguments } => {
            gray::promote(&target(it.name).await?, it.gray, &arguments, it.waiting, output).await
        }
        C::End { version: it, note } => gray::end(&target(it.name).await?, it.gray, &note, it.waiting, output).await,
        C::Protect { arguments } => protect::protect(&arguments, connection, client, output).await,
        C::Unprotect { pattern } => protect::unprotect(&pattern, client, output).await,
        C::Protections => protect::list(client, output).await,
        C::Proposal { command } => proposal::run(command, client, output).await,
        C::Delete {
            name,
            note,
            exceed_history,
        } => publish::delete(&target(name).await?, &note, exceed_history, output).await,
        C::Import {
            source,
            revert,
            mut options,
        } => {
            ensure!(
                !revert || options.policy == Policy::Overwrite,
                "--revert needs --policy overwrite"
            );
            options.checks.overrule |= revert;
            let mut selected = source::read(&source, options.policy == Policy::AddKeys, connection, read_backup)?;
            let cluster = client.config_limits().await?.cluster;
            let is_of_other_cluster = selected.is_of_other_cluster(cluster.as_deref());
            selected.check_origin(is_of_other_cluster, revert, &options, connection)?;
            pairing::rename_items(&mut selected.bundle, &mut options, false)?;
            let is_filled = |id: &&NamespaceId| {
                selected
                    .bundle
                    .items
                    .iter()
                    .any(|it| it.namespace.as_ref() == Some(*id))
            };
            if let Some(id) = selected.chosen.as_ref().filter(is_filled) {
                namespace_ids::check(id, intent, connection, client).await?;
            }
            let safeguards = Safeguards {
                only_namespace: selected.is_limited.then(|| connection.namespace.clone()),
                keeps_changes_of_others: source.source.is_dir() && !revert,
                is_of_other_cluster,
                folder: exported_folder::id_of(&source.source, selected.baseline.as_ref()),
                committed: exported_folder::commit_time(&source.source).unwrap_or(0),
                baseline: selected.baseline,
                ..Safeguards::default()
            };
            let bundle = selected.bundle;
            bring_over(bundle, safeguards, options, client, output).await
        }
        C::Export {
            target,
            selection,
            all_namespaces,
            overwrite,
        } => {
            export::run(
                &target,
                selection,
                all_namespaces,
                overwrite,
                connection,
                client,
                output,
            )
            .await
        }
        C::Compare { arguments } => compare::run(arguments, connection, client, output).await,
        C::Clone {
            selection,
            to,
            to_group,
            mut options,
        } => {
            let destination = Destination::open(&to, intent, connection).await?;
            let bundle = lists::copies(selection, &destination, to_group, &mut options, connection, client).await?;
            // The copies keep the id of their namespace, which another cluster may not have.
            if let (None, Some(item)) = (&destination.namespace, bundle.items.first()) {
                let id = item.key(&connection.namespace).namespace;
                let checked = namespace_ids::check(&id, intent, connection, &destination.client).await;
                destination.explained(checked).await?;
            }
            let safeguards = Safeguards {
                to_context: to.to_context,
                ..Safeguards::default()
            };
            let done = bring_over(bundle, safeguards, options, &destination.client, output).await;
            destination.explained(done).await
        }
    }
}

/// Imports or clones. With every policy, it is [`import::run`] that writes.
async fn bring_over(
    bundle: Bundle,
    safeguards: Safeguards,
    options: ImportArgs,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    if options.policy == Policy::AddKeys {
        return add_keys::run(bundle, safeguards, options, client, output).await;
    }
    let keys = &options.keys;
    ensure!(
        keys.take.is_empty() && keys.leave.is_empty() && keys.remove.is_empty(),
        "--take, --leave and --remove need --policy add-keys"
    );
    import::run(bundle, safeguards, options, client, output).await
}
