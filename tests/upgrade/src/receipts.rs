//! The receipts that the imports of a release leave in the home folder, and the checkout that they belong to.

use crate::api::Api;
use crate::fixtures::{pack, unpack};
use crate::program::Program;
use anyhow::{Context, ensure};
use md5::{Digest, Md5};
use std::fs;
use std::path::{Path, PathBuf};

/// The file of receipts.
pub const RECEIPTS: &str = "receipts.json";
/// The archive of the checkout.
const CHECKOUT: &str = "checkout.tar.gz";
const CONFIG: &str = "/nacos/v1/cs/configs?group=DEFAULT_GROUP&dataId=hotfixed";
/// The file of that configuration, below the home folder.
const FILE: &str = "checkout/DEFAULT_GROUP/hotfixed";
const IMPORT: &str = "config import checkout --policy overwrite";

/// Lets a release import a checkout into which a hotfix was copied. That writes no version, so only the receipt tells of it.
pub(crate) async fn record(program: &Program, api: &Api, release: &Path) -> anyhow::Result<()> {
    let home = tempfile::tempdir()?;
    let run = |line| program.run_at_home(home.path(), &format!("{line} --server {}", api.address));
    run("login nacos")?;
    api.ok(&format!("POST {CONFIG}&content=exported")).await?;
    run("config export checkout hotfixed")?;
    api.ok(&format!("POST {CONFIG}&content=hotfix")).await?;
    fs::write(home.path().join(FILE), "hotfix")?;
    run(IMPORT)?;
    fs::copy(place(home.path())?, release.join(RECEIPTS)).context("the import has left no receipts")?;
    pack(&home.path().join("checkout"), &release.join(CHECKOUT))
}

/// Returns where 0.6.0 keeps the receipts for the checkout in `home`. The name depends on the path, so it cannot be recorded.
fn place(home: &Path) -> anyhow::Result<PathBuf> {
    let checkout = home.join("checkout").canonicalize()?;
    let baseline = fs::read_to_string(checkout.join(".baseline"))?;
    let mut name = Md5::new();
    for field in ["cluster ", "folder "] {
        let id = baseline.lines().find_map(|line| line.strip_prefix(field));
        name.update(id.with_context(|| format!("the baseline has no {field}"))?);
    }
    name.update(checkout.as_os_str().as_encoded_bytes());
    let name = u128::from_be_bytes(name.finalize().into());
    Ok(home.join(format!(".muster/imports/{name:032x}.json")))
}

/// Checks that an edit of the checkout replaces the hotfix with the receipts of a release, and not without them. The node of `api` has the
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

    let without = run(IMPORT);
    let content = api.ok(&format!("GET {CONFIG}")).await?;
    ensure!(content == "hotfix", "without receipts: {content} after {without:?}");

    fs::create_dir_all(home.path().join(".muster/imports"))?;
    fs::copy(release.join(RECEIPTS), place(home.path())?)?;
    run(IMPORT)?;
    let content = api.ok(&format!("GET {CONFIG}")).await?;
    ensure!(content == "later", "with receipts: {content}");
    Ok(())
}
