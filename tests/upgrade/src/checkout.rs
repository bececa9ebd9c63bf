//! A folder that a release has exported, and whose configuration has got a hotfix since.

use crate::api::Api;
use crate::fixtures::{pack, unpack};
use crate::program::Program;
use anyhow::ensure;
use std::fs;
use std::path::Path;

/// The archive of the checkout.
pub const CHECKOUT: &str = "checkout.tar.gz";
const CONFIG: &str = "/nacos/v1/cs/configs?group=DEFAULT_GROUP&dataId=hotfixed";
/// The file of that configuration, below the home folder.
const FILE: &str = "checkout/DEFAULT_GROUP/hotfixed";
const IMPORT: &str = "config import checkout --policy overwrite";

/// Lets a release import a checkout into which a hotfix was copied.
pub(crate) async fn record(program: &Program, api: &Api, release: &Path) -> anyhow::Result<()> {
    let home = tempfile::tempdir()?;
    let run = |line| program.run_at_home(home.path(), &format!("{line} --server {}", api.address));
    run("login nacos")?;
    api.ok(&format!("POST {CONFIG}&content=exported")).await?;
    run("config export checkout hotfixed")?;
    api.ok(&format!("POST {CONFIG}&content=hotfix")).await?;
    fs::write(home.path().join(FILE), "hotfix")?;
    run(IMPORT)?;
    pack(&home.path().join("checkout"), &release.join(CHECKOUT))
}

/// Checks that an edit of the checkout replaces the hotfix only after a new export. The node of `api` has the
/// data of the release.
///
/// # Errors
/// Names the import that has gone otherwise.
pub async fn check(program: &Program, api: &Api, release: &Path) -> anyhow::Result<()> {
    let home = tempfile::tempdir()?;
    let run = |line| program.run_at_home(home.path(), &format!("{line} --server {}", api.address));
    run("login nacos")?;
    unpack(&release.join(CHECKOUT), &home.path().join("checkout"))?;
    fs::write(home.path().join(FILE), "later")?;

    let early = run(IMPORT);
    let content = api.ok(&format!("GET {CONFIG}")).await?;
    ensure!(
        content == "hotfix" && early.is_err(),
        "before the export: {content} after {early:?}"
    );

    run("config export checkout hotfixed --overwrite")?;
    fs::write(home.path().join(FILE), "later")?;
    run(IMPORT)?;
    let content = api.ok(&format!("GET {CONFIG}")).await?;
    ensure!(content == "later", "after the export: {content}");
    Ok(())
}
