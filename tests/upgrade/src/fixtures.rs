//! The files that a release writes: a data folder, backups and an export.

use crate::api::{Api, WITHIN};
use crate::content::{self, Content};
use crate::nacos;
use crate::program::{Program, output};
use anyhow::{Context, ensure};
use muster_testkit::{Cluster, eventually};
use serde_json::json;
use std::fs;
use std::path::Path;
use std::process::Command;

/// The data folder of a node that was killed.
const DATA: &str = "data.tar.gz";
const CONTENT: &str = "content.json";
pub const BACKUP: &str = "backup";
pub const ENCRYPTED_BACKUP: &str = "backup.encrypted";
pub const BACKUP_KEY: &str = "backup.key";
pub const EXPORT: &str = "export.jsonl";
/// With this flag, a node has the folder of traces.
pub const COLLECTOR: &str = "--set=collector.enabled=true";

/// Lets a release write its files into `folder`, together with what it answers when it has this data.
pub(crate) async fn record(program: &Program, folder: &Path) -> anyhow::Result<()> {
    let has_records = program.has_records();
    let with = |flag| Vec::from_iter(program.has_level_3().then_some(COLLECTOR).into_iter().chain(flag));
    let mut cluster = program
        .cluster(1, &with(Some("--set=raft.snapshot_every_entries=10")))
        .await?;
    cluster.leader(WITHIN).await?;
    let mut api = if has_records {
        Api::first_admin(&cluster).await?
    } else {
        Api::of(&cluster, 1)
    };
    if program.has_level_3() {
        nacos::link(&api).await?;
    }
    let mut logins = content::write(&api, 0, program).await?;
    write_snapshot(&cluster, &api).await?;

    restart(&mut cluster, program, &with(None)).await?;
    logins.extend(content::write(&api, 1, program).await?);
    // A node that stops writes its checkpoint.
    restart(
        &mut cluster,
        program,
        &with(Some("--set=persistent.checkpoint_every_ms=600000")),
    )
    .await?;
    if has_records {
        api.log_in("nacos").await?;
    }
    logins.extend(content::write(&api, 2, program).await?);

    let mut content = content::read(&api, program).await?;
    content.extend(logins.into_iter().map(|login| (login, json!({}))));
    let line = |(request, answer)| format!("{}: {answer}", json!(request));
    let lines: Vec<String> = content.iter().map(line).collect();
    fs::write(folder.join(CONTENT), format!("{{\n{}\n}}\n", lines.join(",\n")))?;
    if program.has_command("snapshot") {
        save_backups(program, &api, folder)?;
    }
    if program.has_command("export") {
        fs::write(folder.join(EXPORT), program.ask(&api, &["export"])?)?;
    }
    cluster.kill(1).await?;
    let mut tar = Command::new("tar");
    tar.args(["--owner=0", "--group=0", "--numeric-owner", "-czf"])
        .arg(folder.join(DATA));
    output(tar.arg("-C").arg(&cluster.node(1).data_dir).arg(".")).map(drop)
}

/// Writes until a snapshot contains everything that was written before.
async fn write_snapshot(cluster: &Cluster, api: &Api) -> anyhow::Result<()> {
    let written = cluster.status(1).await?["applied_index"].as_u64();
    eventually(WITHIN, "a snapshot", || async {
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
    cluster.leader(WITHIN).await.map(drop)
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

/// Unpacks the data folder of a release into `folder`.
///
/// # Errors
/// Fails if `tar` does.
pub fn unpack(release: &Path, folder: &Path) -> anyhow::Result<()> {
    fs::create_dir_all(folder)?;
    output(
        Command::new("tar")
            .arg("-xzf")
            .arg(release.join(DATA))
            .arg("-C")
            .arg(folder),
    )
    .map(drop)
}

/// Returns what the files of a release contain.
///
/// # Errors
/// Fails if it is not recorded.
pub fn content(release: &Path) -> anyhow::Result<Content> {
    let file = release.join(CONTENT);
    let stored = fs::read(&file).with_context(|| file.display().to_string())?;
    Ok(crate::content::without_config_ids(serde_json::from_slice(&stored)?))
}
