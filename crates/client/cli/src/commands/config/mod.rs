//! `muster config`: reads, changes and moves configurations.

mod add_keys;
mod checkout;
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
mod import_plan;
mod key_plan;
mod lists;
mod output_file;
mod paging;
mod pairing;
mod proposal;
mod protect;
mod publish;
mod rollback;
mod rollback_goal;
mod rollback_plan;
mod source;
mod target;
mod versions;

pub(crate) use command::{ConfigCommand, DumpArgs, MaskArgs, WriteArgs};
pub(crate) use import::{check_history, note_imported_grays};
pub(crate) use import_plan::BATCH_BYTES;
pub(crate) use lists::{all_of, item_of};
pub use source::ReadBackup;
pub(crate) use target::show_diff;

use crate::connection::Connection;
use crate::namespace_ids::{self, Intent};
use crate::output::Output;
use anyhow::ensure;
use command::{ImportArgs, Name, Policy};
use environments::Destination;
use exported_folder::ExportedFolder;
use import_plan::{Masks, Safeguards};
use muster_config_files::{Bundle, Item};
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
        C::Set { options, .. } | C::Edit { options, .. } if !options.dry_run => Intent::Create,
        C::Import { options, .. } | C::Clone { options, .. } if !options.dry_run => Intent::Create,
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
            content,
            options,
        } => {
            let target = target(name).await?;
            let Some(file) = file else {
                return publish::set(&target, content.unwrap_or_default(), None, &options, output).await;
            };
            let content = target::read_content(&file)?;
            let mark = exported_folder::mark_of_file(&file, &target.key, client).await;
            publish::set(&target, content, mark, &options, output).await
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
            note,
            waiting,
        } => gray::rollout(&target(name).await?, percent, &note, waiting, output).await,
        C::Promote { version: it, arguments } => {
            gray::promote(&target(it.name).await?, it.gray, &arguments, it.waiting, output).await
        }
        C::End { version: it, note } => gray::end(&target(it.name).await?, it.gray, &note, it.waiting, output).await,
        C::Protect { arguments } => protect::protect(&arguments, connection, client, output).await,
        C::Unprotect { pattern } => protect::unprotect(&pattern, client, output).await,
        C::Protections => protect::list(client, output).await,
        C::Proposal { command } => proposal::run(command, client, output).await,
        C::Delete { name, note } => publish::delete(&target(name).await?, &note, output).await,
        C::Import {
            source,
            no_check,
            allow_mask,
            revert,
            mut options,
        } => {
            ensure!(
                !revert || options.policy == Policy::Overwrite,
                "--revert needs --policy overwrite"
            );
            let source::Selected {
                mut bundle,
                destination,
                names_namespaces,
            } = source::read(&source, connection, read_backup)?;
            import::check(&bundle, &source.source, no_check)?;
            pairing::rename_items(&mut bundle, &mut options, false)?;
            let fills = |it: &Item| it.key(&connection.namespace).namespace == connection.namespace;
            if bundle.items.iter().any(fills) && bundle.namespaces.iter().all(|it| it.id != connection.namespace) {
                namespace_ids::check(&connection.namespace, intent, connection, client).await?;
            }
            let folder = ExportedFolder::open(&source.source, revert, connection, client).await?;
            if let Some(folder) = folder.as_ref().filter(|_| !names_namespaces) {
                folder.confirm_move_by_context(connection)?;
            }
            let is_limited = !source.all_namespaces && destination != NamespaceId::public();
            let safeguards = Safeguards {
                only_namespace: is_limited.then_some(destination),
                masks: Masks::of(&source.source, allow_mask),
                folder,
                preview: None,
                to_context: None,
            };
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
