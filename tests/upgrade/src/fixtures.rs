//! The files that a release writes: data folders, backups and an export.

use crate::api::Api;
use crate::approval;
use crate::audit;
use crate::baseline;
use crate::checkout;
use crate::content::{self, Content, PARTS, RELAXED_NAMES};
use crate::contexts;
use crate::directory::Directory;
use crate::last_node;
use crate::nacos;
use crate::program::{Program, output};
use crate::site::Site;
use crate::stopped_cluster;
use anyhow::{Context, ensure};
use muster_testkit::{Cluster, PATIENCE, eventually};
use serde_json::json;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The data folder of a node that was killed.
pub const DATA: &str = "data.tar.gz";
const CONTENT: &str = "content.json";
/// The id of the cluster, as the log shows it.
pub const CLUSTER_ID: &str = "cluster-id";
pub const BACKUP: &str = "backup";
pub const ENCRYPTED_BACKUP: &str = "backup.encrypted";
pub const BACKUP_KEY: &str = "backup.key";
pub const EXPORT: &str = "export.jsonl";
/// The folder of a release's second fixture, whose data folder is encrypted with [`STORAGE_KEY`].
pub const ENCRYPTED: &str = "encrypted";
pub const STORAGE_KEY: &str = "storage.key";
/// The folder `backup.dir` with one backup, which is encrypted with [`BACKUP_KEY`].
pub const SCHEDULED: &str = "scheduled.tar.gz";
/// With this flag, a node has the folder of traces.
pub const COLLECTOR: &str = "--set=collector.enabled=true";

/// Lets a release write its files into `folder`, together with what it answers when it has this data.
pub(crate) async fn record(program: &Program, folder: &Path) -> anyhow::Result<()> {
    record_plain(program, folder).await?;
    record_encrypted(program, &folder.join(ENCRYPTED)).await?;
    last_node::record(program, folder).await?;
    stopped_cluster::record(program, &folder.join(stopped_cluster::CLUSTER)).await
}

async fn record_plain(program: &Program, folder: &Path) -> anyhow::Result<()> {
    let (mut cluster, api) = fill(program, &[], folder).await?;
    save_backups(program, &api, folder)?;
    fs::write(folder.join(EXPORT), program.ask(&api, &["export"])?)?;
    contexts::record(program, &api, folder)?;
    let exported = cluster.folder().join("configs");
    baseline::export(program, &api, &exported)?;
    pack(&exported, &folder.join(baseline::FOLDER))?;
    checkout::record(program, &api, folder).await?;
    cluster.kill(1).await?;
    pack(&cluster.node(1).data_dir, &folder.join(DATA))
}

/// Records a node that has encrypted its data folder from its first start, and its scheduled backup.
async fn record_encrypted(program: &Program, folder: &Path) -> anyhow::Result<()> {
    fs::create_dir_all(folder)?;
    for name in [STORAGE_KEY, BACKUP_KEY] {
        fs::write(folder.join(name), program.run(&["key", "new"])?)?;
    }
    let scratch = tempfile::tempdir()?;
    let backups = scratch.path().join("backups");
    let flags = [key_flags(folder), schedule_flags(folder, &backups)].concat();
    let (mut cluster, _) = fill(program, &flags, folder).await?;
    // A node writes no backup while the folder is missing, so the first one has all data.
    fs::create_dir(&backups)?;
    eventually(PATIENCE, "a scheduled backup", || async {
        ensure!(!scheduled_backups(&backups)?.is_empty());
        Ok(())
    })
    .await?;
    cluster.kill(1).await?;
    pack(&backups, &folder.join(SCHEDULED))?;
    pack(&cluster.node(1).data_dir, &folder.join(DATA))
}

/// Starts a node with `flags`, writes all parts, and records its answers in `folder`. Returns the node and its administrator.
async fn fill(program: &Program, flags: &[String], folder: &Path) -> anyhow::Result<(Cluster, Api)> {
    let directory = Directory::start().await?;
    let of_directory = directory.flags();
    let with = |flag| {
        let always = flags.iter().chain(&of_directory).map(String::as_str);
        Vec::from_iter(always.chain([COLLECTOR, RELAXED_NAMES]).chain(flag))
    };
    let mut cluster = program
        .cluster(1, &with(Some("--set=raft.snapshot_every_entries=10")))
        .await?;
    cluster.leader(PATIENCE).await?;
    let mut api = Api::of(&cluster, 1).first_admin().await?;
    nacos::link(&api).await?;
    let site = Site::connect(program, &api).await?;
    let write = async |cluster: &mut Cluster, api: &Api, number| {
        let logins = content::write(api, number).await?;
        site.share(program, api, PARTS[number]).await?;
        directory.enter(api, PARTS[number]).await?;
        write_approvals(cluster, program, api, PARTS[number]).await?;
        anyhow::Ok(logins)
    };
    let mut logins = write(&mut cluster, &api, 0).await?;
    write_snapshot(&cluster, &api).await?;

    restart(&mut cluster, program, &with(None)).await?;
    logins.extend(write(&mut cluster, &api, 1).await?);
    // A node that stops writes its checkpoint.
    restart(
        &mut cluster,
        program,
        &with(Some("--set=persistent.checkpoint_every_ms=600000")),
    )
    .await?;
    api.log_in("nacos").await?;
    logins.extend(write(&mut cluster, &api, 2).await?);

    let mut content = content::read(&api).await?;
    content.extend(logins.into_iter().map(|login| (login, json!({}))));
    save_content(&content, &cluster.node(1).log(), folder)?;
    audit::record(&api, folder).await?;
    Ok((cluster, api))
}

/// Writes the answers of a node, and the cluster id in its log, into `folder`.
pub(crate) fn save_content(content: &Content, log: &str, folder: &Path) -> anyhow::Result<()> {
    let line = |(request, answer)| format!("{}: {answer}", json!(request));
    let lines: Vec<String> = content.iter().map(line).collect();
    fs::write(folder.join(CONTENT), format!("{{\n{}\n}}\n", lines.join(",\n")))?;
    let ids = Vec::from_iter(cluster_ids(log));
    ensure!(ids.len() == 1, "the node has logged the cluster ids {ids:?}");
    Ok(fs::write(folder.join(CLUSTER_ID), format!("{}\n", ids[0]))?)
}

/// Only a node that enforces access control sets a protection, so the node runs in that mode for these writes.
async fn write_approvals(cluster: &mut Cluster, program: &Program, api: &Api, part: &str) -> anyhow::Result<()> {
    let usual = cluster.node(1).flags.clone().unwrap_or_default();
    let enforced = [usual.clone(), vec!["--set=access.mode=enforced".to_owned()]].concat();
    kill_and_start(cluster, api, enforced).await?;
    approval::write(program, api, part).await?;
    kill_and_start(cluster, api, usual).await
}

/// A node that is killed writes no checkpoint.
async fn kill_and_start(cluster: &mut Cluster, api: &Api, flags: Vec<String>) -> anyhow::Result<()> {
    cluster.kill(1).await?;
    cluster.node_mut(1).flags = Some(flags);
    cluster.restart(1).await?;
    api.wait_for_log().await
}

/// Returns the cluster ids that a node has logged while it refused nodes without that id.
pub(crate) fn cluster_ids(log: &str) -> BTreeSet<String> {
    let is_wanted = |line: &&str| line.contains("cluster of this node") && line.contains("is_strict=true");
    let quoted = log.lines().filter(is_wanted).filter_map(|line| line.split('"').nth(1));
    quoted.map(str::to_owned).collect()
}

/// Writes until a snapshot contains everything that was written before.
async fn write_snapshot(cluster: &Cluster, api: &Api) -> anyhow::Result<()> {
    let written = cluster.status(1).await?["applied_index"].as_u64();
    eventually(PATIENCE, "a snapshot", || async {
        for method in ["POST", "DELETE"] {
            api.ok(&format!("{method} /nacos/v1/ns/service?serviceName=filler"))
                .await?;
        }
        ensure!(cluster.status(1).await?["snapshot_index"].as_u64() >= written);
        Ok(())
    })
    .await
}

async fn restart(cluster: &mut Cluster, program: &Program, flags: &[&str]) -> anyhow::Result<()> {
    cluster.stop(1).await?;
    program.install(cluster.node_mut(1), flags);
    cluster.restart(1).await?;
    cluster.leader(PATIENCE).await.map(drop)
}

fn save_backups(program: &Program, api: &Api, folder: &Path) -> anyhow::Result<()> {
    let [plain, encrypted, key] =
        [BACKUP, ENCRYPTED_BACKUP, BACKUP_KEY].map(|name| folder.join(name).display().to_string());
    fs::write(&key, program.run(&["key", "new"])?)?;
    program.ask(api, &["snapshot", "save", &plain])?;
    program
        .ask(api, &["snapshot", "save", &encrypted, "--key", &key])
        .map(drop)
}

pub(crate) fn pack(folder: &Path, archive: &Path) -> anyhow::Result<()> {
    let mut tar = Command::new("tar");
    tar.args(["--owner=0", "--group=0", "--numeric-owner", "-czf"])
        .arg(archive);
    output(tar.arg("-C").arg(folder).arg(".")).map(drop)
}

/// Unpacks an archive such as [`DATA`] into `folder`.
///
/// # Errors
/// Fails if `tar` does.
pub fn unpack(archive: &Path, folder: &Path) -> anyhow::Result<()> {
    fs::create_dir_all(folder)?;
    output(Command::new("tar").arg("-xzf").arg(archive).arg("-C").arg(folder)).map(drop)
}

/// Returns the flags with which a node opens the data folder of `fixture`.
pub fn key_flags(fixture: &Path) -> Vec<String> {
    let key = Some(fixture.join(STORAGE_KEY)).filter(|key| key.exists());
    Vec::from_iter(key.map(|key| format!("--set=storage.key_file={}", key.display())))
}

/// Returns the flags with which a node writes a backup into `backups` each second, under the key of `fixture`.
pub fn schedule_flags(fixture: &Path, backups: &Path) -> Vec<String> {
    vec![
        format!("--set=backup.dir={}", backups.display()),
        format!("--set=backup.key_file={}", fixture.join(BACKUP_KEY).display()),
        "--set=backup.interval_ms=1000".to_owned(),
    ]
}

/// Returns the finished backups in the folder `backup.dir`, sorted by their paths.
///
/// # Errors
/// Fails if the folder cannot be read.
pub fn scheduled_backups(backups: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for series in fs::read_dir(backups)? {
        for file in fs::read_dir(series?.path())? {
            files.push(file?.path());
        }
    }
    files.retain(|file| file.extension().is_some_and(|extension| extension == "backup"));
    files.sort();
    Ok(files)
}

/// Returns what the files of a release contain.
///
/// # Errors
/// Fails if it is not recorded.
pub fn content(release: &Path) -> anyhow::Result<Content> {
    let file = release.join(CONTENT);
    let stored = fs::read(&file).with_context(|| file.display().to_string())?;
    Ok(crate::content::only_stored(serde_json::from_slice(&stored)?))
}
