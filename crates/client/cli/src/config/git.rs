//! Asks git which contents a file has had.

use md5::{Digest, Md5};
use std::path::Path;
use std::process::Command;

/// Each commit costs a process.
const COMMITS_MAX: &str = "--max-count=20";

/// When a file has stopped having a content.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum Replaced {
    /// The time of the next commit, rounded down to a second.
    AtMs(u64),
    SinceLastCommit,
}

/// Searches the last commits of a file for the content with this MD5. `None` also without git, and outside of a repository.
pub(super) fn find_content(folder: &Path, path: &str, md5: &str) -> Option<Replaced> {
    let path = format!("./{path}");
    let log = git(folder, &["rev-list", "--timestamp", COMMITS_MAX, "HEAD", "--", &path])?;
    let mut replaced = Replaced::SinceLastCommit;
    for line in str::from_utf8(&log).ok()?.lines() {
        let (seconds, commit) = line.split_once(' ')?;
        let content = git(folder, &["cat-file", "blob", &format!("{commit}:{path}")]);
        if content.is_some_and(|content| format!("{:x}", Md5::digest(content)) == md5) {
            return Some(replaced);
        }
        replaced = Replaced::AtMs(seconds.parse::<u64>().ok()?.saturating_mul(1_000));
    }
    None
}

fn git(folder: &Path, arguments: &[&str]) -> Option<Vec<u8>> {
    let mut git = Command::new("git");
    git.arg("--literal-pathspecs").arg("-C").arg(folder).args(arguments);
    // A partial clone would fetch old contents, with commands that the repository's settings can name.
    git.env("GIT_NO_LAZY_FETCH", "1").env("GIT_ALLOW_PROTOCOL", "");
    let output = git.output().ok()?;
    output.status.success().then_some(output.stdout)
}
