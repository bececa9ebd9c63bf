//! Asks Git about a checkout. It only reads. Without Git, or outside a repository, each function returns `None`.

use super::seen::{Ancestry, Commit};
use muster_config_files::md5_of;
use std::collections::HashSet;
use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};

/// A version from an older commit is still found by its content.
const COMMITS_MAX: &str = "--max-count=20000";
const COMMITS_OF_FILE_MAX: &str = "--max-count=100";

/// A commit that has changed a file.
pub(crate) struct FileCommit {
    /// The time of the author, because a rebase must not make an old content look new.
    pub(crate) time_s: u64,
    pub(crate) md5: String,
}

/// Returns the head, if it has the file or folder `name` exactly as it is.
pub(crate) fn commit_of(folder: &Path, name: &str) -> Option<Commit> {
    let changes = text(
        folder,
        &["status", "--porcelain", "--untracked-files=normal", "--", name],
    )?;
    head(folder).filter(|_| is_tracked(folder, name) && changes.is_empty())
}

pub(crate) fn is_tracked(folder: &Path, name: &str) -> bool {
    text(folder, &["ls-files", "--", name]).is_some_and(|listed| !listed.is_empty())
}

pub(crate) fn ancestry(folder: &Path) -> Option<Ancestry> {
    let (mut ids, mut cut_parents) = (HashSet::new(), Vec::new());
    for line in text(folder, &["rev-list", "--parents", COMMITS_MAX, "HEAD", "--"])?.lines() {
        let id = id_of(line)?;
        ids.insert(id);
        if line.contains(' ') {
            continue;
        }
        // At the end of a shallow clone, only the commit itself names its parents.
        let commit = text(folder, &["cat-file", "commit", line])?;
        let header = commit.lines().take_while(|line| !line.is_empty());
        for parent in header.filter_map(|line| id_of(line.strip_prefix("parent ")?)) {
            ids.insert(parent);
            cut_parents.push((id, parent));
        }
    }
    Some(Ancestry {
        head: head(folder)?,
        ids,
        cut_parents,
    })
}

/// Returns the last commits of a tracked file, newest first.
pub(crate) fn log(file: &Path) -> Option<Vec<FileCommit>> {
    let (folder, name) = (file.parent()?, file.file_name()?.to_str()?);
    let listed = text(
        folder,
        &[
            "rev-list",
            "--format=%at %H",
            "--date-order",
            COMMITS_OF_FILE_MAX,
            "HEAD",
            "--",
            name,
        ],
    )?;
    let formatted = listed.lines().filter(|line| !line.starts_with("commit "));
    let commits: Vec<_> = formatted.filter_map(|line| line.split_once(' ')).collect();
    let wanted: Vec<_> = commits.iter().map(|(_, hash)| format!("{hash}:./{name}\n")).collect();
    let contents = git(folder, &["cat-file", "--batch=%(objectsize)"], &wanted.concat())?;

    let (mut log, mut rest) = (Vec::new(), &contents[..]);
    for (time_s, _) in commits {
        let (header, after) = rest.split_at(rest.iter().position(|byte| *byte == b'\n')? + 1);
        rest = after;
        // The commit that deletes the file has no size and no content.
        if let Ok(bytes) = String::from_utf8_lossy(header).trim().parse::<usize>() {
            let md5 = md5_of(rest.get(..bytes)?);
            log.push(FileCommit {
                time_s: time_s.parse().ok()?,
                md5,
            });
            rest = rest.get(bytes + 1..)?;
        }
    }
    (!log.is_empty()).then_some(log)
}

/// Returns the times of the commits with the content `md5`, which has `replaced` another one in the cluster.
///
/// A commit from before the first one with the replaced content gets the time 0, because the clock of its author can be ahead.
pub(crate) fn times_of(log: &[FileCommit], md5: &str, replaced: Option<&str>) -> Vec<u64> {
    let first_replaced = log.iter().rposition(|it| Some(it.md5.as_str()) == replaced);
    let is_earlier = |place: usize| first_replaced.is_some_and(|first| place > first);
    let commits = log.iter().enumerate().filter(|(_, it)| it.md5 == md5);
    commits
        .map(|(place, it)| if is_earlier(place) { 0 } else { it.time_s })
        .collect()
}

fn head(folder: &Path) -> Option<Commit> {
    let line = text(folder, &["rev-list", "--timestamp", "--max-count=1", "HEAD", "--"])?;
    let (time_s, hash) = line.split_once(' ')?;
    Some(Commit {
        id: id_of(hash)?,
        time_s: time_s.parse().ok()?,
    })
}

fn id_of(hash: &str) -> Option<u64> {
    u64::from_str_radix(hash.get(..12)?, 16).ok()
}

fn text(folder: &Path, arguments: &[&str]) -> Option<String> {
    Some(String::from_utf8_lossy(&git(folder, arguments, "")?).into_owned())
}

/// Returns the output, or `None` if the command fails.
fn git(folder: &Path, arguments: &[&str], input: &str) -> Option<Vec<u8>> {
    let mut command = Command::new("git");
    // `git status` would refresh the index and start a monitor, and a partial clone would download old contents.
    command.env("GIT_OPTIONAL_LOCKS", "0").env("GIT_NO_LAZY_FETCH", "1");
    command.args(["-c", "core.fsmonitor=", "-c", "protocol.allow=never"]);
    command.arg("--literal-pathspecs").arg("-C").arg(folder).args(arguments);
    let pipes = command.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = pipes.stderr(Stdio::null()).spawn().ok()?;
    let mut stdin = child.stdin.take()?;
    let ended = std::thread::scope(|scope| {
        // Git answers while it reads, so both pipes could be full.
        scope.spawn(move || stdin.write_all(input.as_bytes()));
        child.wait_with_output().ok()
    })?;
    ended.status.success().then_some(ended.stdout)
}
