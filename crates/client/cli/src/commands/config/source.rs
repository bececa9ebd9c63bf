//! Reads the source of `muster config import`, selects from it, and puts each configuration into its namespace.

use super::command::{ImportArgs, Policy, SourceOptions};
use super::exported_folder;
use crate::connection::{Connection, Rank};
use crate::names::Parts;
use crate::output::{agrees, is_person, note};
use anyhow::{Context, bail, ensure};
use muster_config_files::{Baseline, Bundle, Limits, has_baseline, has_stamp, read_as, stamped_namespace};
use muster_model::{NamespaceId, matches_wildcards};
use muster_text::Source;
use std::path::Path;

/// Returns the configurations in a backup, or `None` for another file. The path is that of its key. Only the server knows this format.
pub type ReadBackup = fn(&[u8], Option<&Path>) -> anyhow::Result<Option<Bundle>>;

pub(super) struct Selected {
    /// Each configuration is in the namespace that it is imported into.
    pub(super) bundle: Bundle,
    pub(super) baseline: Option<Baseline>,
    /// The namespace that the user has chosen, if the source does not name it itself.
    pub(super) chosen: Option<NamespaceId>,
    /// Whether the source may have other namespaces beside the one that an option or a variable names.
    pub(super) is_limited: bool,
    /// The file, if the source is a zip.
    zip: Vec<u8>,
}

impl Selected {
    /// Whether it is an export of another cluster than the one with this id.
    pub(super) fn is_of_other_cluster(&self, cluster: Option<&str>) -> bool {
        let Some(cluster) = cluster else { return false };
        match &self.baseline {
            Some(baseline) => baseline.cluster.as_ref().is_some_and(|it| it != cluster),
            None => stamped_namespace(&self.zip).is_some_and(|it| !has_stamp(&self.zip, cluster, &it)),
        }
    }

    /// Refuses an export whose import would lose what it knows about its origin.
    pub(super) fn check_origin(
        &self,
        is_of_other_cluster: bool,
        revert: bool,
        options: &ImportArgs,
        connection: &Connection,
    ) -> anyhow::Result<()> {
        ensure!(
            options.policy != Policy::Overwrite || revert || !has_baseline(&self.zip),
            "nothing is written: this is a zip of an exported folder, and only the folder keeps the changes of others; unpack it and \
             import the folder, or add --revert"
        );
        // The current context may have been selected for something else. Work by key is meant to cross clusters, and replaces no value.
        let is_named = connection.sources.cluster.rank >= Rank::Variable;
        if is_of_other_cluster && !is_named && options.policy != Policy::AddKeys {
            let doubt = format!(
                "the files were exported from another cluster than {}",
                connection.cluster()
            );
            let is_meant = !options.dry_run && is_person() && agrees(&format!("{doubt}. Go on?"));
            ensure!(
                is_meant,
                "nothing is written: {doubt}; name the target with --context or --server"
            );
        }
        Ok(())
    }
}

/// See [`destination_of`] for `is_by_key`.
pub(super) fn read(
    options: &SourceOptions,
    is_by_key: bool,
    connection: &Connection,
    read_backup: ReadBackup,
) -> anyhow::Result<Selected> {
    let (source, hints) = (&*options.source, options.dump.hints());
    let name = || source.display().to_string();
    let mut zip = Vec::new();
    let (mut bundle, baseline, is_dump) = if source.is_dir() {
        let (bundle, baseline) = exported_folder::read(source, hints.encoding).with_context(name)?;
        (bundle, baseline, false)
    } else {
        let file = muster_text::read_bytes(Source::argument(source), Limits::LOCAL.bytes)?;
        if let Some(bundle) = read_backup(&file, options.key.as_deref()).with_context(name)? {
            let has_hints = hints.dialect.is_some() || hints.encoding.is_some();
            ensure!(
                !has_hints,
                "{} is no SQL dump, so it takes no --dialect and no --encoding",
                name()
            );
            return select_from_backup(bundle, options, connection);
        }
        let bundle = read_as(&file, Limits::LOCAL, hints).with_context(name)?;
        let is_dump = !file.starts_with(b"PK");
        if !is_dump {
            zip = file;
        }
        (bundle, None, is_dump)
    };
    ensure!(
        is_dump || hints.dialect.is_none(),
        "{} is no SQL dump, so it takes no --dialect",
        name()
    );
    let is_whole = options.pattern.is_none() && options.key.is_none();
    ensure!(is_whole, "{} is no backup, so it takes no pattern and no --key", name());
    apply_group(&mut bundle, connection).with_context(name)?;
    let destination = destination_of(&bundle, is_by_key, connection)?;
    let is_named =
        bundle.origin.as_ref() == Some(&destination) || bundle.namespaces.iter().any(|it| it.id == destination);
    let is_own = is_named
        || bundle
            .items
            .iter()
            .any(|it| it.namespace.as_ref() == Some(&destination));
    let is_named = connection.sources.namespace.rank >= Rank::Variable && connection.namespace != NamespaceId::public();
    let is_limited = is_named && bundle.names_namespaces() && !options.all_namespaces;
    let baseline = baseline
        .map(|it| exported_folder::baseline_for(it, &bundle, &destination))
        .transpose()?;
    bundle.place(&destination);
    Ok(Selected {
        bundle,
        baseline,
        chosen: (!is_own).then_some(destination),
        is_limited,
        zip,
    })
}

/// Returns the namespace for the configurations of `public`, and for those without a namespace.
///
/// A source that names its namespaces goes into them, unless the command line names another one. A variable or the current context may have
/// been set for something else, and would let the export of a test overwrite production. But work `is_by_key` is meant to cross namespaces,
/// and replaces no value.
pub(super) fn destination_of(bundle: &Bundle, is_by_key: bool, connection: &Connection) -> anyhow::Result<NamespaceId> {
    let (chosen, rank) = (&connection.namespace, connection.sources.namespace.rank);
    match &bundle.origin {
        _ if connection.is_namespace_typed() => Ok(chosen.clone()),
        None if bundle.names_namespaces() => Ok(NamespaceId::public()),
        None => Ok(chosen.clone()),
        Some(origin) if origin == chosen || is_by_key && rank != Rank::Default => Ok(chosen.clone()),
        Some(origin) if rank == Rank::Typed => bail!(
            "nothing is changed: the files are from the namespace {origin}, and --context has the namespace {chosen}; choose one with \
             --namespace"
        ),
        Some(origin) => {
            note(format!(
                "using the namespace {origin}, from which the files were exported; --namespace chooses another one"
            ));
            Ok(origin.clone())
        }
    }
}

/// Files without a group get that of `--group`. Of a source with groups, the option selects one.
fn apply_group(bundle: &mut Bundle, connection: &Connection) -> anyhow::Result<()> {
    let Some(group) = &connection.group else {
        return Ok(());
    };
    if bundle.is_flat {
        bundle.items.iter_mut().for_each(|item| item.group = group.clone());
    } else if connection.is_group_typed {
        bundle.items.retain(|item| item.group == *group);
        bundle
            .skipped
            .retain(|it| it.name.rsplit('/').nth(1) == Some(group.as_str()));
        ensure!(
            !bundle.items.is_empty(),
            "--group selects from the groups of the source, and it has no group {group}; `muster config clone --to-group` copies to \
             another group"
        );
    }
    Ok(())
}

fn select_from_backup(
    mut bundle: Bundle,
    options: &SourceOptions,
    connection: &Connection,
) -> anyhow::Result<Selected> {
    let parts = Parts::of(options.pattern.as_deref().unwrap_or("*"));
    let [own, group, id] = parts.or_options(connection, "*");
    let scope = if options.all_namespaces && parts.namespace.is_none() {
        "*"
    } else {
        own
    };
    let wanted = format!("{scope}/{group}/{id}");
    bundle
        .items
        .retain(|item| matches_wildcards(&wanted, &item.key(&connection.namespace).to_string()));
    bundle
        .skipped
        .retain(|skipped| matches_wildcards(&wanted, &skipped.name));
    ensure!(
        bundle != Bundle::default(),
        "the backup has no configuration {wanted}; --namespace or --all-namespaces says where to look"
    );
    Ok(Selected {
        bundle,
        baseline: None,
        chosen: None,
        is_limited: false,
        zip: Vec::new(),
    })
}
