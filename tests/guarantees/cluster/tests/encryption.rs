//! Encrypted data folders.

use anyhow::{Result, ensure};
use muster_cluster::{nothing_lost, paths_below, written};
use muster_testkit::{Cluster, PATIENCE, Writer, cluster_prepared, eventually, muster};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;
use std::process::Command;

const SECRET: &str = "hunter2-hunter2";

fn key_file(cluster: &Cluster, node: u64) -> PathBuf {
    cluster.node(node).data_dir.with_extension("key")
}

/// Returns a key file. Each digit stands for a key, and 0 for `none`.
fn lines(keys: &str) -> String {
    let line = |key: char| {
        if key == '0' {
            "none".to_owned()
        } else {
            key.to_string().repeat(64)
        }
    };
    keys.chars().map(|key| line(key) + "\n").collect()
}

pub(crate) async fn cluster_with(keys: &str, arguments: &[&str]) -> Result<Cluster> {
    cluster_prepared(3, arguments, |node| {
        let file = node.data_dir.with_extension("key");
        node.environment
            .push(("MUSTER_STORAGE__KEY_FILE".to_owned(), file.display().to_string()));
        Ok(fs::write(file, lines(keys))?)
    })
    .await
}

fn files(cluster: &Cluster, node: u64) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = paths_below(&cluster.node(node).data_dir).into_iter();
    paths
        .filter_map(|path| Some((path.clone(), fs::read(path).ok()?)))
        .collect()
}

/// Returns the names of the folders of a node in which a file contains `text`.
pub(crate) fn folders_with(cluster: &Cluster, node: u64, text: &str) -> Vec<String> {
    let found = files(cluster, node)
        .into_iter()
        .filter(|(_, bytes)| String::from_utf8_lossy(bytes).contains(text));
    let names = found.filter_map(|(path, _)| Some(path.parent()?.file_name()?.to_str()?.to_owned()));
    names.collect::<BTreeSet<_>>().into_iter().collect()
}

fn run(cluster: &Cluster, line: &str) -> Result<String> {
    let mut command = Command::new(muster()?);
    command.args(line.split(' ')).args(["--server", &cluster.address(1)]);
    let ended = command.current_dir(cluster.folder()).output()?;
    Ok(String::from_utf8([ended.stdout, ended.stderr].concat())?)
}

async fn says(cluster: &Cluster, line: &str, text: &str) -> Result<()> {
    eventually(PATIENCE, text, || async {
        let output = run(cluster, line)?;
        ensure!(output.contains(text), "{output}");
        Ok(())
    })
    .await
}

async fn restart_with(cluster: &mut Cluster, node: u64, keys: &str) -> Result<()> {
    fs::write(key_file(cluster, node), lines(keys))?;
    cluster.stop(node).await?;
    cluster.restart(node).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_is_encrypted_while_it_serves_and_starts_only_with_its_keys() -> Result<()> {
    let mut cluster = cluster_with(
        "0",
        &[
            "--set=raft.snapshot_every_entries=100",
            "--set=persistent.checkpoint_every_ms=1000",
            r#"--set=naming.probe_networks=["127.0.0.0/8"]"#,
        ],
    )
    .await?;
    cluster.voters(PATIENCE).await?;
    run(&cluster, &format!("config set db --content {SECRET}"))?;
    let (address, http) = (cluster.address(1), cluster.http().clone());
    let deleted = [("dataId", "gone"), ("group", "G"), ("content", SECRET)];
    http.post(&address, "/nacos/v1/cs/configs", &deleted).await?.ok()?;
    http.delete(&address, "/nacos/v1/cs/configs", &deleted[..2])
        .await?
        .ok()?;
    let metadata = format!("password={SECRET},preserved.ip.delete.timeout=600000");
    let instance = [
        ("serviceName", "web"),
        ("ip", "127.0.0.1"),
        ("port", "1"),
        ("metadata", &metadata),
    ];
    http.post(&address, "/nacos/v1/ns/instance", &instance).await?.ok()?;
    let writer = Writer::start(&http, &cluster.addresses(), "kept", 1);
    written(&writer, 150).await?;
    eventually(PATIENCE, "the search finds the secret in plain files", || async {
        ensure!(folders_with(&cluster, 3, SECRET) == ["log", "snapshots", "state", "warm"]);
        Ok(())
    })
    .await?;
    cluster.stop(3).await?;

    // It gets a snapshot from a plain leader.
    cluster.empty(3)?;
    fs::write(key_file(&cluster, 3), lines("3"))?;
    cluster.restart(3).await?;
    cluster.voters(PATIENCE).await?;
    says(&cluster, "doctor", "member 2 has a plain data folder").await?;
    for node in [1, 2] {
        restart_with(&mut cluster, node, "1").await?;
        written(&writer, 10).await?;
    }
    fs::write(key_file(&cluster, 1), lines("21"))?;
    says(
        &cluster,
        "cluster status",
        "member 1: the data folder still needs the old key",
    )
    .await?;
    restart_with(&mut cluster, 1, "21").await?;
    let acknowledged = writer.stop().await.0;
    says(&cluster, "snapshot save backup", "--plain").await?;
    assert!(!cluster.folder().join("backup").exists());

    let mut fingerprints = Vec::new();
    for node in cluster.ids() {
        let status = cluster.status(node).await?;
        fingerprints.push(
            status["members"][node as usize - 1]["storage_key"]
                .as_str()
                .unwrap()
                .to_owned(),
        );
    }
    cluster.kill_all().await?;
    for ((node, right), fingerprint) in [(1, "2"), (2, "1"), (3, "3")].into_iter().zip(fingerprints) {
        assert_eq!(folders_with(&cluster, node, SECRET), [""; 0]);
        let (before, file) = (files(&cluster, node), key_file(&cluster, node));
        for wrong in [Some("4"), Some(""), Some("0"), None] {
            wrong.map_or_else(|| fs::remove_file(&file), |keys| fs::write(&file, lines(keys)))?;
            cluster.start(node)?;
            assert_eq!(cluster.node_mut(node).ended(PATIENCE).await?.code(), Some(1));
            let log = cluster.node(node).log();
            assert!(log.lines().last().unwrap().contains(&fingerprint), "{log}");
        }
        assert!(files(&cluster, node) == before);
        fs::write(&file, lines(right))?;
    }

    // It gets a snapshot from a leader with another key.
    cluster.empty(3)?;
    cluster.start_all().await?;
    nothing_lost(&cluster, "kept", &acknowledged).await?;
    says(&cluster, "config get db", SECRET).await?;
    cluster.kill_all().await?;
    assert_eq!(folders_with(&cluster, 3, SECRET), [""; 0]);
    for log in cluster.ids().into_iter().map(|node| cluster.node(node).log()) {
        assert!(!log.contains("is damaged") && !log.contains("differs from"), "{log}");
    }
    Ok(())
}
