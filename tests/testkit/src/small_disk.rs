//! Small disks for nodes, which a test can fill.

use crate::cluster::Cluster;
use anyhow::{Context, ensure};
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// A file system in memory that is mounted at a folder. It is unmounted when this value is dropped.
#[derive(Debug)]
pub struct SmallDisk(PathBuf);

impl SmallDisk {
    /// Mounts an empty disk at `folder`.
    ///
    /// # Errors
    /// Fails without root.
    pub fn at(folder: &Path, mebibytes: u32) -> anyhow::Result<Self> {
        mount(folder, mebibytes).context("a small disk needs root")?;
        Ok(Self(folder.to_owned()))
    }

    /// Stops a node, moves its files to a small disk, and starts it again.
    ///
    /// # Errors
    /// Fails without root, or if the node does not become ready again.
    pub async fn under(cluster: &mut Cluster, node: u64, mebibytes: u32) -> anyhow::Result<Self> {
        cluster.stop(node).await?;
        let folder = cluster.node(node).data_dir.clone();
        let aside = folder.with_extension("aside");
        fs::rename(&folder, &aside)?;
        fs::create_dir(&folder)?;
        let disk = Self::at(&folder, mebibytes)?;
        run(Command::new("cp").arg("-a").arg(aside.join(".")).arg(&disk.0))?;
        cluster.restart(node).await?;
        Ok(disk)
    }

    /// Fills the disk, except for `left_bytes`.
    ///
    /// # Errors
    /// Fails if there was less room before.
    pub fn fill(&self, left_bytes: u64) -> anyhow::Result<()> {
        let mut ballast = fs::File::create(self.ballast())?;
        // The size of a page. No write has room when no page is left.
        while ballast.write_all(&[7; 4_096]).is_ok() {}
        let length = ballast.metadata()?.len();
        ensure!(length > left_bytes, "the disk was full before");
        ballast.set_len(length - left_bytes)?;
        Ok(())
    }

    /// Removes what [`SmallDisk::fill`] has written.
    ///
    /// # Errors
    /// Fails if the disk is not filled.
    pub fn make_room(&self) -> anyhow::Result<()> {
        Ok(fs::remove_file(self.ballast())?)
    }

    fn ballast(&self) -> PathBuf {
        self.0.join("ballast")
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // A lazy unmount, because the node may still run. The folder is removed next.
        let _ = run(Command::new("umount").arg("-l").arg(&self.0));
    }
}

fn mount(folder: &Path, mebibytes: u32) -> anyhow::Result<()> {
    let size = format!("size={mebibytes}m");
    run(Command::new("mount")
        .args(["-t", "tmpfs", "-o", &size, "tmpfs"])
        .arg(folder))
}

fn run(command: &mut Command) -> anyhow::Result<()> {
    let output = command.stdin(Stdio::null()).output();
    let output = output.with_context(|| format!("{command:?}"))?;
    let said = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{command:?}: {}", said.trim());
    Ok(())
}
