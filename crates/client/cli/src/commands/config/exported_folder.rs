//! What an exported folder says about itself: where it is from, and which of its files are edited.

use anyhow::{anyhow, ensure};
use muster_config_files::{
    BASELINE_FILE, Baseline, Bundle, Fingerprint, Item, Limits, METADATA_FILE, md5_of, read_folder,
};
use muster_model::{ErrorKind, NamespaceId};
use muster_sdk::plans::FolderFile;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Returns the export that `source` is, or of which it is a namespace or a group, and the path from there to `source`.
fn enclosing_export(source: &Path) -> Option<(PathBuf, PathBuf)> {
    let is_export = |folder: &&Path| {
        [BASELINE_FILE, METADATA_FILE]
            .iter()
            .any(|name| folder.join(name).is_file())
    };
    let source = source.canonicalize().ok()?;
    let export = source.ancestors().take(3).find(is_export)?;
    Some((export.to_owned(), source.strip_prefix(export).ok()?.to_owned()))
}

/// Reads a folder, or a part of an export with the groups and details that it has there. A damaged `.baseline` is an error.
pub(super) fn read(
    source: &Path,
    encoding: Option<muster_text::Encoding>,
) -> anyhow::Result<(Bundle, Option<Baseline>)> {
    let (export, part) = enclosing_export(source).unwrap_or_else(|| (source.to_owned(), PathBuf::new()));
    let baseline = Baseline::read(&export).map_err(|error| anyhow!("{error}; repair the file, or export again"))?;
    let mut bundle = read_folder(&export, Limits::LOCAL, encoding)?;
    let namespaces = baseline.as_ref().map(Baseline::namespaces).unwrap_or_default();
    if !bundle.names_namespaces() && namespaces.len() == 1 {
        bundle.origin = namespaces.into_iter().next();
    }
    // A dump can have blank rows. But an export has no blank file, so this one was emptied, and its change would be lost.
    for blank in bundle
        .skipped
        .iter_mut()
        .filter(|it| baseline.is_some() && it.reason.kind == ErrorKind::Empty)
    {
        blank.reason.kind = ErrorKind::FileUnreadable;
    }
    if part != Path::new("") {
        keep_part(&mut bundle, &part)?;
    }
    Ok((bundle, baseline))
}

/// A part has one namespace, so the command line can name another one for it.
fn keep_part(bundle: &mut Bundle, part: &Path) -> anyhow::Result<()> {
    let is_in_part = |path: &str| Path::new(path).starts_with(part);
    bundle
        .items
        .retain(|item| is_in_part(&item.path(item.namespace.is_some())));
    bundle.skipped.retain(|skipped| is_in_part(&skipped.name));
    bundle.namespaces.clear();
    for item in &mut bundle.items {
        bundle.origin = item.namespace.take().or(bundle.origin.take());
    }
    match bundle.items.is_empty() && bundle.skipped.is_empty() {
        true => Err(muster_config_files::Error::Empty.into()),
        false => Ok(()),
    }
}

/// Files that move to another namespace of their export are not those that were exported from it. So they count as another folder.
pub(super) fn baseline_for(baseline: Baseline, bundle: &Bundle, destination: &NamespaceId) -> anyhow::Result<Baseline> {
    let origin = bundle.origin.clone().unwrap_or_else(NamespaceId::public);
    let exported = baseline.namespaces();
    if origin == *destination || !exported.contains(&origin) || !exported.contains(destination) {
        return Ok(baseline);
    }
    ensure!(
        bundle.origin.is_some(),
        "nothing is written: the files of public would go into {destination}, which the export has too; import the subfolder of one namespace"
    );
    let id = md5_of(format!("{}/{origin}", baseline.folder).as_bytes());
    Ok(Baseline::new(baseline.cluster, id[..12].to_owned()))
}

/// The id with which the versions from a folder are marked. All folders without a `.baseline` share one. Other sources have none.
pub(super) fn id_of(source: &Path, baseline: Option<&Baseline>) -> String {
    match baseline {
        Some(baseline) => baseline.folder.clone(),
        None if source.is_dir() => "unnamed".to_owned(),
        None => String::new(),
    }
}

/// The time of the commit that is checked out at `source`, if that is a folder in a clone and Git is installed.
pub(super) fn commit_time(source: &Path) -> Option<u64> {
    let mut git = Command::new("git");
    git.args(["log", "-1", "--no-show-signature", "--format=%ct"]);
    let answer = git.current_dir(source).output().ok()?;
    String::from_utf8(answer.stdout).ok()?.trim().parse().ok()
}

/// Compares a file with the version that was exported from its configuration in the cluster with this id.
pub(super) fn file_of(item: &Item, baseline: Option<&Baseline>, cluster: Option<&str>) -> FolderFile {
    let key = item.key(&NamespaceId::public());
    let baseline = baseline.filter(|it| it.cluster.is_some() && it.cluster.as_deref() == cluster);
    // Git on Windows converts the line endings of a checkout, which is no edit.
    let mut converted = item.draft.clone();
    converted.content = converted.content.replace("\r\n", "\n");
    let is_exported = |draft| baseline.is_some_and(|it| it.is_unedited(&key, Fingerprint::of(draft)));
    FolderFile {
        exported: baseline.and_then(|it| it.revision_of(&key)),
        is_edited: !is_exported(&item.draft) && !is_exported(&converted),
    }
}
