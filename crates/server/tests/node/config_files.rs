//! `muster config watch --out`.

use crate::process::{Process, muster, said};
use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Child, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

/// Accepts every content but `bad`, and notes it.
const RELOAD: &str = "! grep -q bad out && cat out >> loaded";

struct Watcher {
    child: Child,
    lines: Receiver<String>,
}

impl Watcher {
    fn start(node: &Process, folder: &Path, options: &[&str]) -> Self {
        Self::with_command(RELOAD, node, folder, options)
    }

    fn with_command(command: &str, node: &Process, folder: &Path, options: &[&str]) -> Self {
        let mut watch = muster();
        watch.args([
            "config", "watch", "a", "--out", "out", "--exec", command, "--server", &node.http,
        ]);
        watch.args(options).current_dir(folder).env("HOME", folder);
        let mut child = watch.stdin(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        // It may have ended already.
        let _ = writeln!(child.stdin.take().unwrap(), "secret");
        let (printed, (sender, lines)) = (BufReader::new(child.stderr.take().unwrap()), channel());
        std::thread::spawn(move || {
            printed
                .lines()
                .map_while(Result::ok)
                .try_for_each(|line| sender.send(line))
        });
        Self { child, lines }
    }

    fn says(&self, part: &str) {
        let mut said = Vec::new();
        while let Ok(line) = self.lines.recv_timeout(Duration::from_secs(60)) {
            if line.contains(part) {
                return;
            }
            said.push(line);
        }
        panic!("{part:?} is not in {said:?}");
    }
}

impl Drop for Watcher {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Returns whether the command has succeeded, and all that it has printed.
fn config(node: &Process, command: &str) -> (bool, String) {
    let arguments: Vec<_> = ["config", "--server", &node.http]
        .into_iter()
        .chain(command.split(' '))
        .collect();
    let output = said(&arguments);
    (
        output.status.success(),
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap(),
    )
}

#[test]
fn a_watcher_counts_as_having_a_version_only_when_its_command_has_accepted_the_file() {
    let (node, folder) = (Process::start(&[]), tempfile::tempdir().unwrap());
    let read = |name| fs::read_to_string(folder.path().join(name)).unwrap();
    let out = folder.path().join("out");
    fs::write(&out, "0").unwrap();
    fs::set_permissions(&out, fs::Permissions::from_mode(0o640)).unwrap();
    assert!(config(&node, "set a --content 1").0);
    Watcher::start(&node, folder.path(), &[]).says("has never had its content");
    assert_eq!(read("out"), "0");
    let watcher = Watcher::start(&node, folder.path(), &["--overwrite"]);
    watcher.says("is written to");

    let (is_done, printed) = config(&node, "set a --content 2 --wait");
    assert!(is_done && printed.contains("1 of 1 clients"), "{printed}");
    assert_eq!(read("loaded"), "12");
    // Longer than a server remembers a client that does not ask again.
    let (is_done, printed) = config(&node, "set a --content bad --wait --timeout 7");
    assert!(!is_done && printed.contains("0 of "), "{printed}");
    watcher.says("keeps its previous content");
    assert!(config(&node, "rollback a --wait").0);
    assert_eq!(read("loaded"), "122");
    assert!(config(&node, "set a --content 3 --percent 100 --wait").0);
    assert_eq!(read("loaded"), "1223");

    assert!(config(&node, "delete a").0);
    watcher.says("is deleted");
    node.stop();
    watcher.says("trying again");
    assert_eq!(read("out"), "3");
    assert_eq!(fs::metadata(&out).unwrap().permissions().mode() & 0o777, 0o640);
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 2, "no draft is left");
}

#[test]
fn a_file_gets_its_previous_content_back_if_the_command_refuses_the_new_one() {
    let (node, folder) = (Process::start(&[]), tempfile::tempdir().unwrap());
    fs::write(folder.path().join("out"), "good").unwrap();
    assert!(config(&node, "set a --content good").0);
    assert!(config(&node, "set a --content bad").0);
    let watcher = Watcher::start(&node, folder.path(), &[]);
    watcher.says("keeps its previous content");
    // No further attempt follows when the watcher has lost its server.
    node.stop();
    watcher.says("127.0.0.1");
    assert_eq!(fs::read_to_string(folder.path().join("out")).unwrap(), "good");
}

#[test]
fn a_watcher_trusts_neither_the_file_that_it_finds_nor_one_that_was_edited() {
    let (node, folder) = (Process::start(&[]), tempfile::tempdir().unwrap());
    let read = |name| fs::read_to_string(folder.path().join(name)).unwrap();
    fs::write(folder.path().join("out"), "1").unwrap();
    assert!(config(&node, "set a --content 1").0);
    let watcher = Watcher::start(&node, folder.path(), &[]);
    watcher.says("is written to");
    assert_eq!(read("loaded"), "1");

    fs::write(folder.path().join("out"), "edited").unwrap();
    watcher.says("another program has changed");
    watcher.says("is written to");
    assert_eq!([read("out"), read("loaded")], ["1", "11"]);
}

#[test]
fn a_watcher_that_is_stopped_during_its_command_leaves_no_refused_content() {
    let (node, folder) = (Process::start(&[]), tempfile::tempdir().unwrap());
    fs::write(folder.path().join("out"), "good").unwrap();
    assert!(config(&node, "set a --content good").0);
    assert!(config(&node, "set a --content bad").0);
    let mut watcher = Watcher::with_command("kill $PPID; sleep 0.3; false", &node, folder.path(), &[]);
    assert!(watcher.child.wait().unwrap().success());
    assert_eq!(fs::read_to_string(folder.path().join("out")).unwrap(), "good");
}

#[test]
fn a_rollback_is_not_delivered_while_the_command_still_runs_for_the_other_content() {
    let (node, folder) = (Process::start(&[]), tempfile::tempdir().unwrap());
    assert!(config(&node, "set a --content good").0);
    let command = "grep -q good out || { echo running >&2; while [ -e out -a ! -e go ]; do sleep 0.05; done; }";
    let watcher = Watcher::with_command(command, &node, folder.path(), &[]);
    watcher.says("is written to");
    assert!(config(&node, "set a --content slow").0);
    watcher.says("running");
    let (is_done, printed) = config(&node, "rollback a --wait --timeout 1");
    assert!(!is_done && printed.contains("0 of "), "{printed}");
    fs::write(folder.path().join("go"), "").unwrap();
    assert!(config(&node, "set a --content good --wait").0);
    assert_eq!(fs::read_to_string(folder.path().join("out")).unwrap(), "good");
}

#[test]
fn a_command_that_hangs_has_failed() {
    let (node, folder) = (Process::start(&[]), tempfile::tempdir().unwrap());
    assert!(config(&node, "set a --content 1").0);
    let watcher = Watcher::with_command("sleep 5; true", &node, folder.path(), &["--exec-timeout", "1"]);
    watcher.says("has not ended within 1s");
    let (_, printed) = config(&node, "status a");
    assert!(printed.contains("0 of 1"), "{printed}");
}

#[test]
fn a_watcher_logs_in_as_its_user_and_ends_if_it_is_refused() {
    let node = Process::start(&["--set".to_owned(), "access.mode=enforced".to_owned()]);
    let folder = tempfile::tempdir().unwrap();
    let mut anonymous = Watcher::start(&node, folder.path(), &[]);
    anonymous.says("muster login");
    assert_eq!(anonymous.child.wait().unwrap().code(), Some(1));

    let password = folder.path().join("password");
    fs::write(&password, "secret\n").unwrap();
    let mut create = muster();
    create.args(["user", "first-admin", "--server", &node.http]);
    let created = create.stdin(fs::File::open(password).unwrap()).output().unwrap();
    assert!(created.status.success(), "{created:?}");
    Watcher::start(&node, folder.path(), &["--user", "nacos"]).says("does not exist yet");
    assert!(!folder.path().join("out").exists());
}

#[test]
fn a_watcher_that_is_killed_during_its_command_gets_the_accepted_content_back() {
    let (node, folder) = (Process::start(&[]), tempfile::tempdir().unwrap());
    let read = || fs::read_to_string(folder.path().join("out")).unwrap();
    fs::write(folder.path().join("out"), "good").unwrap();
    assert!(config(&node, "set a --content good").0);
    assert!(config(&node, "set a --content bad").0);
    let mut killed = Watcher::with_command("kill -9 $PPID", &node, folder.path(), &[]);
    assert!(!killed.child.wait().unwrap().success());
    assert_eq!(read(), "bad");
    node.stop();

    let empty = Process::start(&[]);
    Watcher::start(&empty, folder.path(), &[]).says("has its previous content again");
    assert_eq!(read(), "good");
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1, "no backup is left");
}

#[test]
fn a_watcher_follows_a_link_that_points_to_a_new_release() {
    let (node, folder) = (Process::start(&[]), tempfile::tempdir().unwrap());
    let path = |name: &str| folder.path().join(name);
    let point_to = |release: &str| {
        fs::create_dir(path(release)).unwrap();
        std::os::unix::fs::symlink(release, path("next")).unwrap();
        fs::rename(path("next"), path("current")).unwrap();
    };
    point_to("first");
    std::os::unix::fs::symlink("current/app.conf", path("out")).unwrap();
    assert!(config(&node, "set a --content 1").0);
    let watcher = Watcher::start(&node, folder.path(), &[]);
    watcher.says("is written to");
    point_to("second");
    watcher.says("is written to");
    assert!(config(&node, "set a --content 2 --wait").0);
    let read = |name| fs::read_to_string(path(name)).unwrap();
    assert_eq!(["first/app.conf", "second/app.conf"].map(read), ["1", "2"]);
}
