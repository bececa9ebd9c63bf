//! Asks Git whether a checkout has ever had a content. It only reads, and a machine without Git is no error.

use super::changed_side::InGit;
use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, UNIX_EPOCH};

/// Looks for `content`, which the cluster has stored at `stored_ms`, in all commits of `file` that lead to the checkout.
pub(super) fn find(file: &Path, content: &str, stored_ms: u64) -> InGit {
    try_to_find(file, content, stored_ms).unwrap_or(InGit::Untracked)
}

fn try_to_find(file: &Path, content: &str, stored_ms: u64) -> Option<InGit> {
    let (folder, name) = (file.parent()?, file.file_name()?.to_str()?);
    // Each line has the ids of the file's contents before and after a commit. `-m` includes the results of merges.
    let log = ["log", "--format=", "--raw", "--no-abbrev", "--root", "-m", "--", name];
    let changes = git(folder, &log, "").filter(|changes| !changes.is_empty())?;
    let id = git(folder, &["hash-object", "--stdin"], content)?;
    if changes.split(' ').any(|word| word == id) {
        return Some(InGit::Yes);
    }
    if git(folder, &["rev-parse", "--is-shallow-repository"], "")? == "true" {
        return Some(InGit::Shallow);
    }
    let written = file.metadata().ok()?.modified().ok()?;
    let is_file_newer = written.duration_since(UNIX_EPOCH).ok()? > Duration::from_millis(stored_ms);
    Some(InGit::No { is_file_newer })
}

/// Returns the output, or `None` if the command fails.
fn git(folder: &Path, arguments: &[&str], input: &str) -> Option<String> {
    let mut command = Command::new("git");
    command.arg("--literal-pathspecs").arg("-C").arg(folder).args(arguments);
    let pipes = command.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = pipes.stderr(Stdio::null()).spawn().ok()?;
    let sent = child.stdin.take().map(|mut stdin| stdin.write_all(input.as_bytes()));
    let ended = child.wait_with_output().ok()?;
    let has_succeeded = ended.status.success() && matches!(sent, Some(Ok(())));
    has_succeeded.then(|| String::from_utf8_lossy(&ended.stdout).trim().to_owned())
}
