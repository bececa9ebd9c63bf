//! Configurations in a folder, for example in git.
//!
//! The files are `GROUP/id`, as in an unpacked export. If `.metadata.yml` lists namespaces, they are `NAMESPACE/GROUP/id`. In a folder
//! without subfolders, the files belong to the default group. Hidden files count only if the metadata lists them.

use crate::bundle::{Bundle, CONTENT_BYTES_MAX, Collector, Error, Limits, own_text_of, text_of};
use crate::metadata::{self, Metadata, NEW_FILE, OLD_FILE};
use crate::paths::{decoded, in_folder, plain_in_folder};
use muster_model::{ErrorKind, GroupName};
use muster_runtime::files::{self, Existing, Readers};
use muster_text::Encoding;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::{fs, io};

/// Reads a folder. `encoding` is that of the files that are not UTF-8.
///
/// # Errors
/// Fails if a file cannot be read, or if the folder exceeds the limits or is empty.
pub fn read_folder(folder: &Path, limits: Limits, encoding: Option<Encoding>) -> Result<Bundle, Error> {
    let mut metadata = read_metadata(folder, limits, encoding)?;
    let mut paths = Vec::new();
    walk(folder, "", limits, &mut paths)?;
    let exists = |path: &String| folder.join(path).is_file();
    paths.extend(listed_files(&metadata).filter_map(|path| {
        let plain = plain_in_folder(&path);
        [Some(path), plain].into_iter().flatten().find(exists)
    }));
    let paths = BTreeSet::from_iter(paths);

    let mut collector = Collector::default();
    for fields in &metadata.namespaces {
        let field = |name: &str| fields.get(name).map_or("", String::as_str);
        collector.declare(field("id"), field("name"), field("desc"));
    }
    let has_namespaces = !metadata.namespaces.is_empty();
    let is_flat = !has_namespaces && !paths.iter().any(|path| path.contains('/'));
    let (default_group, mut bytes) = (GroupName::default_group(), 0);
    for written in &paths {
        let path = &decoded(written);
        let (namespace, group, id) = match path.split('/').collect::<Vec<_>>()[..] {
            [id] if is_flat => (None, default_group.as_str(), id),
            [group, id] if !has_namespaces => (None, group, id),
            [namespace, group, id] if has_namespaces => (Some(namespace), group, id),
            _ => {
                let start = if has_namespaces { "NAMESPACE/" } else { "" };
                collector.skip(
                    path,
                    ErrorKind::EntryPathInvalid.with(format!("the path is not {start}GROUP/ID")),
                );
                continue;
            }
        };
        let file = folder.join(written);
        let length = fs::metadata(&file).map_err(unreadable(&file))?.len();
        if length > CONTENT_BYTES_MAX as u64 {
            return Err(Error::content_too_large(path));
        }
        bytes += length;
        limits.check(0, bytes)?;
        match text_of(&fs::read(&file).map_err(unreadable(&file))?, encoding) {
            Ok(content) => collector.add(namespace, group, id, metadata.take_draft(path, group, id, content)),
            Err(reason) => collector.skip(path, reason),
        }
    }
    Ok(Bundle {
        is_flat,
        ..collector.finish()?
    })
}

fn read_metadata(folder: &Path, limits: Limits, encoding: Option<Encoding>) -> Result<Metadata, Error> {
    let text = |name: &str| {
        let file = Some(folder.join(name)).filter(|file| file.is_file())?;
        let bytes = fs::read(&file).map_err(unreadable(&file));
        Some(bytes.and_then(|bytes| own_text_of(&bytes, encoding).map_err(|error| Error::Metadata(error.text))))
    };
    match (text(NEW_FILE), text(OLD_FILE)) {
        (Some(text), _) => Metadata::parse_of_folder(&text?, limits),
        (None, Some(text)) => Metadata::parse_old(&text?, limits),
        (None, None) => Ok(Metadata::default()),
    }
}

/// Collects the paths of the visible files. A folder that is too deep counts as a file, so that it is reported.
fn walk(folder: &Path, prefix: &str, limits: Limits, paths: &mut Vec<String>) -> Result<(), Error> {
    for entry in fs::read_dir(folder).map_err(unreadable(folder))? {
        let entry = entry.map_err(unreadable(folder))?;
        let name = entry.file_name().to_string_lossy().into_owned();
        let (path, file) = (format!("{prefix}{name}"), entry.path());
        match (file.is_dir(), prefix.matches('/').count()) {
            _ if name.starts_with('.') || name == "__MACOSX" => {}
            (true, 0..3) => walk(&file, &format!("{path}/"), limits, paths)?,
            (false, _) if !file.is_file() => {}
            _ => paths.push(path),
        }
        limits.check(paths.len(), 0)?;
    }
    Ok(())
}

/// Returns the paths of the files that the metadata lists.
fn listed_files(metadata: &Metadata) -> impl Iterator<Item = String> {
    let complete = metadata
        .listed
        .keys()
        .filter(|path| !path.split('/').any(str::is_empty));
    complete.map(|path| in_folder(path))
}

/// Returns the same text for all paths of one file. The usual file systems of Windows and macOS ignore case.
fn file_of(path: &str) -> String {
    if cfg!(any(windows, target_os = "macos")) {
        path.to_lowercase()
    } else {
        path.to_owned()
    }
}

fn unreadable(path: &Path) -> impl Fn(io::Error) -> Error + '_ {
    move |error| Error::Unreadable(ErrorKind::FileUnreadable.with(format!("cannot read {}: {error}", path.display())))
}

/// A file whose content [`write_folder`] would destroy.
#[derive(Debug)]
pub struct ReplacedFile {
    /// `GROUP/ID` or `NAMESPACE/GROUP/ID`.
    pub name: String,
    pub content: Vec<u8>,
    pub is_removed: bool,
}

/// Returns the files that [`write_folder`] would change or remove.
///
/// # Errors
/// Fails if the folder cannot be read.
pub fn replaced_files(folder: &Path, bundle: &Bundle) -> Result<Vec<ReplacedFile>, Error> {
    let earlier = read_metadata(folder, Limits::LOCAL, None)?;
    let mut new: BTreeMap<_, _> = listed_files(&earlier).map(|path| (path, None)).collect();
    for item in &bundle.items {
        let path = in_folder(&item.path(!bundle.namespaces.is_empty()));
        new.insert(path, Some(item.draft.content.as_bytes()));
    }
    let mut replaced = Vec::new();
    for (path, new) in new {
        let file = Some(folder.join(&path)).filter(|file| file.is_file());
        let content = file
            .map(|file| fs::read(&file).map_err(unreadable(&file)))
            .transpose()?;
        replaced.extend(
            content
                .filter(|content| new != Some(content))
                .map(|content| ReplacedFile {
                    name: decoded(&path),
                    content,
                    is_removed: new.is_none(),
                }),
        );
    }
    Ok(replaced)
}

/// Writes a folder that [`read_folder`] reads. It has a level for namespaces if the bundle declares any.
///
/// Files that an earlier export has listed and that the bundle lacks are removed. Other files stay.
///
/// # Errors
/// Fails if two names are those of one file, or if the folder cannot be written.
pub fn write_folder(folder: &Path, bundle: &Bundle) -> Result<(), Error> {
    let paths = bundle.items.iter().map(|item| item.path(!bundle.namespaces.is_empty()));
    let paths: Vec<_> = paths.map(|path| in_folder(&path)).collect();
    let mut files = BTreeSet::new();
    for path in &paths {
        if !files.insert(file_of(path)) {
            return Err(Error::Unwritable(format!(
                "{path} is the same file as another path: export a zip"
            )));
        }
    }
    let earlier = read_metadata(folder, Limits::LOCAL, None)?;
    let obsolete = listed_files(&earlier).filter(|path| !files.contains(&file_of(path)));

    for (path, item) in paths.iter().zip(&bundle.items) {
        write_if_changed(folder, path, &item.draft.content)?;
    }
    for path in obsolete {
        remove_if_present(&folder.join(path))?;
    }
    // The list comes last. After a failure, the earlier list still names the files that the next export must remove.
    write_if_changed(folder, NEW_FILE, &metadata::write_for_folder(bundle))
}

/// An unchanged file keeps its time of modification. Only its owner can read a written file, because contents have passwords.
fn write_if_changed(folder: &Path, path: &str, text: &str) -> Result<(), Error> {
    let file = folder.join(path);
    if fs::read(&file).is_ok_and(|held| held == text.as_bytes()) {
        return Ok(());
    }
    fs::create_dir_all(file.parent().unwrap_or(folder)).map_err(|error| unwritable(&file, error))?;
    files::write(&file, text.as_bytes(), Existing::Discard, Readers::Owner).map_err(|error| unwritable(&file, error))
}

fn remove_if_present(file: &Path) -> Result<(), Error> {
    if !file.is_file() {
        return Ok(());
    }
    fs::remove_file(file).map_err(|error| unwritable(file, error))
}

fn unwritable(file: &Path, error: std::io::Error) -> Error {
    Error::Unwritable(format!("cannot write {}: {error}", file.display()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bundle::Item;
    use muster_model::{ConfigDraft, ConfigKey};

    fn folder_with(files: &[&str]) -> tempfile::TempDir {
        let folder = tempfile::tempdir().unwrap();
        for file in files.iter().map(|path| folder.path().join(path)) {
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, "a: 1").unwrap();
        }
        folder
    }

    fn paths_in(files: &[&str]) -> (Vec<String>, Vec<String>) {
        let bundle = read_folder(folder_with(files).path(), Limits::LOCAL, None).unwrap();
        let items = bundle.items.iter().map(|item| item.path(false)).collect();
        (items, bundle.skipped.into_iter().map(|it| it.name).collect())
    }

    fn bundle_of(keys: &[(&str, &str, &str)]) -> Bundle {
        let mut collector = Collector::default();
        collector.declare("dev", "Development", "for tests");
        for (namespace, group, id) in keys {
            let draft = ConfigDraft {
                content: "\u{feff}a\r\n".to_owned(),
                format: Some("json".to_owned()),
                tags: Some("a,b".to_owned()),
                ..ConfigDraft::default()
            };
            collector.add(Some(namespace), group, id, draft);
        }
        collector.finish().unwrap()
    }

    #[test]
    fn a_file_with_the_name_of_the_metadata_is_read_as_version_0_2_0_wrote_it() {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("G")).unwrap();
        fs::write(folder.path().join("G/.meta.yml"), "a: 1").unwrap();
        fs::write(
            folder.path().join(NEW_FILE),
            "metadata:\n- {group: G, dataId: .meta.yml}\n",
        )
        .unwrap();
        let bundle = read_folder(folder.path(), Limits::LOCAL, None).unwrap();
        assert_eq!(bundle.items[0].draft.content, "a: 1");
    }

    #[test]
    fn the_named_encoding_is_that_of_the_files_that_are_not_utf8_and_an_ambiguous_file_is_not_read() {
        let folder = folder_with(&["G/a", "G/b", "G/c"]);
        fs::write(folder.path().join("G/a"), "\u{914d}").unwrap();
        fs::write(folder.path().join("G/b"), b"\xc5\xe4").unwrap();
        fs::write(folder.path().join("G/c"), b"\xc4\xbf\xc2\xbc").unwrap();
        let read = |label: &str| read_folder(folder.path(), Limits::LOCAL, label.parse().ok()).unwrap();
        assert_eq!((read("").unreadable(), &*read("").skipped[0].name), (1, "G/b"));
        assert_eq!((read("gbk").unreadable(), &*read("gbk").skipped[0].name), (1, "G/c"));
        let contents = Vec::from_iter(read("gbk").items.into_iter().map(|it| it.draft.content));
        assert_eq!(contents, ["\u{914d}"; 2]);
    }

    #[test]
    fn subfolders_are_groups_and_other_files_are_reported() {
        let (items, skipped) = paths_in(&["G/a.yml", "README.md", ".git/HEAD", "G/.a.swp", "G/old/b"]);
        assert_eq!(items, ["G/a.yml"]);
        assert_eq!(skipped, ["G/old/b", "README.md"]);
    }

    #[test]
    fn files_of_a_folder_without_subfolders_belong_to_the_default_group() {
        assert_eq!(paths_in(&["a.yml", ".git/HEAD"]).0, ["DEFAULT_GROUP/a.yml"]);
    }

    #[test]
    fn an_export_is_read_back_and_the_next_one_removes_only_its_own_files() {
        let folder = folder_with(&[".gitignore"]);
        for keys in [
            &[("dev", "G", ".hidden"), ("public", "G", "b")][..],
            &[("public", "G", "b")],
        ] {
            write_folder(folder.path(), &bundle_of(keys)).unwrap();
            assert_eq!(read_folder(folder.path(), Limits::LOCAL, None), Ok(bundle_of(keys)));
        }
        assert!(folder.path().join(".gitignore").exists());
        assert!(!folder.path().join("dev/G/.hidden").exists());
    }

    #[test]
    fn names_that_no_file_can_have_are_exported_inside_the_folder() {
        let outer = folder_with(&[]);
        let folder = outer.path().join("export");
        let mut bundle = bundle_of(&[
            ("dev", ".git", "config"),
            ("dev", "G", ".metadata.yml"),
            ("dev", "G", "a"),
        ]);
        let accepted = bundle.items.clone();
        for (group, id) in [("..", "x"), ("G", ".."), (".", ".")] {
            let key = ConfigKey::parse("dev", group, id).unwrap();
            bundle.items.push(Item::new(key, accepted[0].draft.clone()));
        }
        write_folder(&folder, &bundle).unwrap();
        assert_eq!(fs::read_dir(outer.path()).unwrap().count(), 1);
        assert!(folder.join("dev/%2E%2E/x").is_file() && !folder.join("dev/.git").exists());
        let read = read_folder(&folder, Limits::LOCAL, None).unwrap();
        assert!(read.items.len() == 3 && accepted.iter().all(|item| read.items.contains(item)));
        let skipped: Vec<_> = read.skipped.iter().map(|it| &*it.name).collect();
        assert_eq!(skipped, ["dev/../x", "dev/./.", "dev/G/.."]);

        write_folder(&folder, &bundle_of(&[("dev", "G", "a")])).unwrap();
        assert!(!folder.join("dev/%2E%2E/x").exists());
    }

    #[test]
    fn a_list_that_names_files_outside_of_the_folder_neither_reads_nor_removes_them() {
        let outer = folder_with(&["other", "export/G/a"]);
        let (folder, root) = (outer.path().join("export"), serde_json::json!(outer.path()));
        let list = format!("metadata:\n- {{group: .., dataId: other}}\n- {{group: {root}, dataId: other}}");
        fs::write(folder.join(NEW_FILE), list).unwrap();
        let read = read_folder(&folder, Limits::LOCAL, None).unwrap();
        assert_eq!((read.items.len(), read.skipped.len()), (1, 0));
        write_folder(&folder, &read).unwrap();
        assert!(outer.path().join("other").exists());
    }
}
