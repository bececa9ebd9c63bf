//! Scheduled backups, and what is restored from them.

use crate::access::Operator;
use crate::configs::{expect, run};
use crate::process::{Process, muster};
use muster_testkit::Random;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;

fn start(folder: &Path) -> Process {
    fs::write(folder.join("key"), "7".repeat(64)).unwrap();
    if !folder.join("backups").exists() {
        fs::create_dir(folder.join("backups")).unwrap();
    }
    Process::start(&[
        format!("--set=backup.dir={}/backups", folder.display()),
        format!("--set=backup.key_file={}/key", folder.display()),
        "--set=backup.interval_ms=1000".to_owned(),
        "--set=backup.keep=1".to_owned(),
    ])
}

/// Waits for the backup with this number of configurations.
fn backup_with(node: &mut Process, configs: u64, folder: &Path) -> PathBuf {
    loop {
        let file = PathBuf::from(node.line("backup written")["file"].as_str().unwrap());
        let mut inspect = muster();
        inspect.args(["snapshot", "inspect", "--output=json", "--key=key"]);
        let printed = inspect.arg(&file).current_dir(folder).output().unwrap().stdout;
        // A newer backup may have replaced the file.
        if serde_json::from_slice(&printed).is_ok_and(|it: serde_json::Value| it["records"]["config"] == configs) {
            return file;
        }
    }
}

fn assert_waits_for_its_restore(node: &Process) {
    for target in ["/health/ready", "/nacos/v1/cs/configs?dataId=a&group=DEFAULT_GROUP"] {
        let answer = node.ask("GET", target, "");
        assert!(
            answer.contains(" 503 ") && answer.contains("waits for the backup"),
            "{answer}"
        );
    }
    let login = node.ask("POST", "/nacos/v1/auth/login?username=shop&password=secret", "");
    assert!(login.contains(" 503 "), "{login}");
    let beat = node.ask(
        "PUT",
        "/nacos/v1/ns/instance/beat?serviceName=s&ip=10.0.0.1&port=80",
        "",
    );
    assert!(beat.contains("20404"), "{beat}");
    let listening = "/nacos/v1/cs/configs/listener?Listening-Configs=a%02DEFAULT_GROUP%02d41d%01";
    let poll = node.ask("POST", listening, "");
    assert!(poll.contains(" 200 ") && !poll.contains("DEFAULT_GROUP"), "{poll}");
}

#[test]
fn a_new_cluster_with_the_same_settings_keeps_the_backup_of_the_lost_one_and_restores_it() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let mut lost = start(folder);
    run(&lost, "instance register ledger 10.0.0.1:80 --persistent", true);
    for what in [
        "a --content one",
        "a --content gray --percent 5",
        "b --content two",
        "a --content three --namespace dev --new-namespace",
    ] {
        run(&lost, &format!("config set {what}"), true);
    }
    let file = backup_with(&mut lost, 3, folder);
    drop(lost);

    let mut new = start(folder);
    assert_waits_for_its_restore(&new);
    expect(&new, &[("snapshot start-empty", true, "serves, without")]);
    for count in 1..=2 {
        run(&new, &format!("config set new{count} --content x"), true);
        backup_with(&mut new, count, folder);
    }
    assert!(new.ask("GET", "/nacos/ui/nodes", "").contains("Newest backup"));
    fs::copy(file, new.data_dir().join("old")).unwrap();
    fs::copy(folder.join("key"), new.data_dir().join("key")).unwrap();
    expect(
        &new,
        &[
            ("config import old a", false, "name its key with --key"),
            ("config import old c* --key key", false, "no configuration public/*/c*"),
            (
                "config import old a --key key --dry-run",
                true,
                "gray version is not imported",
            ),
            (
                "config import old --key key --all-namespaces --dry-run",
                true,
                "3 to create",
            ),
            ("config import old DEF*/a --key key --namespace dev", true, "1 created"),
            ("config get a --namespace dev", true, "three"),
            ("config get a", false, ""),
            ("snapshot restore old --key key", true, "1 persistent instance,"),
            ("snapshot diff old --key key", true, "the cluster has everything"),
            ("doctor", true, "the newest backup of member 1 is"),
        ],
    );
}

#[test]
fn new_keys_for_tokens_are_saved_before_the_next_backup_is_due() {
    let folder = tempfile::tempdir().unwrap();
    let mut node = Process::start(&[
        format!("--set=backup.dir={}", folder.path().display()),
        "--set=access.mode=enforced".to_owned(),
    ]);
    let as_admin = |node: &Process, command: &str| {
        let admin = Operator::of(node);
        assert_eq!(admin.runs("login nacos").0, Some(0));
        admin.runs(command)
    };
    assert_eq!(Operator::of(&node).runs("user first-admin").0, Some(0));
    // The second time, the number of keys stays the same.
    for _ in 0..2 {
        assert_eq!(as_admin(&node, "access rotate-key --end-others").0, Some(0));
        // Earlier backups have no key, or one that the cluster lacks.
        loop {
            let file = node.line("backup written")["file"].as_str().unwrap().to_owned();
            let [held, compared] =
                ["inspect", "diff"].map(|it| as_admin(&node, &format!("snapshot {it} {file} -o json")));
            if held.1.contains("auth/key") && compared.0 == Some(0) {
                break;
            }
        }
    }
}

#[test]
fn a_restore_names_the_newer_backup_beside_its_file() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let mut lost = start(folder);
    run(&lost, "config set a --content one", true);
    let first = backup_with(&mut lost, 1, folder);
    // As the last backup of a node that was replaced.
    let older = folder.join("backups/node-2").join(first.file_name().unwrap());
    fs::create_dir(older.parent().unwrap()).unwrap();
    fs::copy(first, &older).unwrap();
    run(&lost, "config set b --content two", true);
    let newest = backup_with(&mut lost, 2, folder);
    drop(lost);

    let new = start(folder);
    let restore = format!("snapshot restore {} --key {}/key", older.display(), folder.display());
    let refusal = run(&new, &restore, false);
    assert!(
        refusal.contains(newest.file_name().unwrap().to_str().unwrap()),
        "{refusal}"
    );
    assert_waits_for_its_restore(&new);
    assert!(run(&new, &format!("{restore} --older"), true).contains("1 configuration"));
}

#[test]
fn a_founder_that_has_crashed_before_it_recorded_the_wait_still_waits_and_a_cluster_in_use_does_not() {
    let setting = ["--set=backup.await_restore=true".to_owned()];
    let mut unused = Process::start(&[]);
    unused.crash_and_start(&setting);
    assert_waits_for_its_restore(&unused);

    let mut used = Process::start(&[]);
    run(&used, "config set a --content one", true);
    used.crash_and_start(&setting);
    assert!(run(&used, "config get a", true).contains("one"));
}

#[test]
fn a_node_that_cannot_write_backups_serves_says_so_and_tries_again() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("backups"), "no folder").unwrap();
    let mut node = start(folder.path());
    assert!(node.line("backup failed")["error"].to_string().contains("backup.dir"));
    run(&node, "config set a --content one", true);
    assert!(run(&node, "doctor", false).contains("the backups of member 1 fail"));
    assert!(node.ask("GET", "/nacos/ui/nodes", "").contains("Backups fail"));
    fs::remove_file(folder.path().join("backups")).unwrap();
    fs::create_dir(folder.path().join("backups")).unwrap();
    backup_with(&mut node, 1, folder.path());
}

#[test]
fn a_setting_for_backups_that_cannot_work_is_refused_by_name() {
    let folder = tempfile::tempdir().unwrap();
    for settings in [
        "keep=3",
        "dir=data/b",
        "dir=b keep=0",
        "dir=b interval_ms=5",
        "dir=b key_file=b/k",
        "dir=b key_file=missing",
    ] {
        let mut server = muster();
        server.args(["server", "--listen=127.0.0.1:0", "--end-with-stdin"]);
        server.args(settings.split(' ').map(|it| format!("--set=backup.{it}")));
        let ended = server.current_dir(&folder).stdin(Stdio::null()).output().unwrap();
        let (said, key) = (
            String::from_utf8_lossy(&ended.stderr),
            settings.rsplit([' ', '=']).nth(1).unwrap(),
        );
        assert!(
            !ended.status.success() && said.contains(&format!("backup.{key}")),
            "{said}"
        );
    }
}

#[test]
fn only_an_administrator_restores_a_backup_that_exceeds_the_memory_for_requests() {
    let old = Process::start(&[]);
    let letters: Vec<_> = Random::new(1)
        .bytes(1_000_000)
        .iter()
        .map(|byte| b'0' + byte % 64)
        .collect();
    fs::write(old.data_dir().join("long"), letters).unwrap();
    run(&old, "config set a long", true);
    run(&old, "snapshot save backup", true);
    fs::write(old.data_dir().join("password"), "secret\n").unwrap();

    let new =
        Process::start(&["--set=http.body_bytes_max=50000", "--set=http.request_bytes_max=200000"].map(str::to_owned));
    for (command, succeeds) in [
        ("snapshot restore backup", false),
        ("snapshot restore backup --token wrong", false),
        ("user first-admin", true),
        ("login nacos", true),
        ("snapshot restore backup", true),
        ("snapshot restore backup", true),
        ("config history a", true),
    ] {
        let mut muster = muster();
        muster.args(command.split(' ')).args(["--server", &new.http]);
        muster.current_dir(old.data_dir()).env("HOME", old.data_dir());
        let password = fs::File::open(old.data_dir().join("password")).unwrap();
        let ended = muster.stdin(password).output().unwrap();
        assert_eq!(ended.status.success(), succeeds, "{command}: {ended:?}");
    }
}

#[test]
fn an_encrypting_node_refuses_plain_backups_and_a_key_in_its_data_folder() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("key"), "7".repeat(64)).unwrap();
    for (flag, text) in [
        ("--set=backup.dir=b", "backup.key_file must be set"),
        ("--data-dir=.", "storage.key_file must be outside"),
    ] {
        let mut server = muster();
        server.args([
            "server",
            "--listen=127.0.0.1:0",
            "--end-with-stdin",
            "--set=storage.key_file=key",
            flag,
        ]);
        let ended = server.current_dir(&folder).stdin(Stdio::null()).output().unwrap();
        assert!(String::from_utf8_lossy(&ended.stderr).contains(text), "{ended:?}");
    }
}

#[test]
fn doctor_names_plain_backups_beside_encrypted_ones() {
    let folder = tempfile::tempdir().unwrap();
    let (dir, key) = (folder.path().join("backups"), folder.path().join("key"));
    fs::create_dir(&dir).unwrap();
    fs::write(&key, "7".repeat(64)).unwrap();
    let settings = [
        format!("dir={}", dir.display()),
        format!("key_file={}", key.display()),
        "interval_ms=1000".to_owned(),
    ];
    let mut node = Process::start(&settings.map(|it| format!("--set=backup.{it}")));
    let first = PathBuf::from(node.line("backup written")["file"].as_str().unwrap());
    run(&node, "snapshot save plain", true);
    for count in 1..=3 {
        run(&node, &format!("config set c{count} --content x"), true);
        backup_with(&mut node, count, folder.path());
        if count == 1 {
            fs::copy(node.data_dir().join("plain"), &first).unwrap();
        }
    }
    assert!(run(&node, "doctor", false).contains("the oldest backup of member 1 is not encrypted"));
}

#[test]
fn an_encrypting_node_records_whether_a_backup_leaves_it_plain() {
    let folder = tempfile::tempdir().unwrap();
    let [key, audit] = ["key", "audit"].map(|name| folder.path().join(name));
    fs::write(&key, "7".repeat(64)).unwrap();
    let mut node = Process::start(&[
        format!("--set=storage.key_file={}", key.display()),
        format!("--set=access.audit_file={}", audit.display()),
    ]);
    crate::configs::run(&node, &format!("snapshot save sealed --key {}", key.display()), true);
    crate::configs::run(&node, "snapshot save plain --plain", true);
    node.line_where(|line| line.to_string().contains("sent as a plain backup"));
    node.stop();
    let events = fs::read_to_string(audit).unwrap();
    for event in ["stores no plain copy", "sent plain, although"] {
        assert_eq!(events.matches(event).count(), 1, "{events}");
    }
}
