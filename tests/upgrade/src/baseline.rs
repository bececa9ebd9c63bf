//! A folder of configurations that a release has exported, with its file `.baseline`.

use crate::api::Api;
use crate::program::Program;
use anyhow::ensure;
use std::fs;
use std::path::Path;

/// The archive of the folder.
pub const FOLDER: &str = "configs.tar.gz";
const CONFIG: &str = "/nacos/v1/cs/configs?tenant=log&group=SHOP&dataId";

pub(crate) fn export(program: &Program, api: &Api, folder: &Path) -> anyhow::Result<()> {
    program.ask(
        api,
        &["config", "export", &folder.display().to_string(), "--all-namespaces"],
    )?;
    ensure!(folder.join(".baseline").exists(), "the export has no .baseline");
    Ok(())
}

/// Checks that an import of `folder` publishes an edited file, and keeps a later change in the cluster. Only `.baseline` tells the two
/// apart. The node of `api` has the data of the release.
///
/// # Errors
/// Names the configuration with a wrong content.
pub async fn check(program: &Program, api: &Api, folder: &Path) -> anyhow::Result<()> {
    // An import refuses the copies of another site.
    program.ask(api, &["site", "unfollow", "east"])?;
    fs::write(folder.join("log/SHOP/app.yaml"), "city: edited")?;
    api.ok(&format!("POST {CONFIG}=undone&content=later")).await?;
    let folder = folder.display().to_string();
    // The node lacks the setting for the relaxed names of the folder.
    let import = [
        "config",
        "import",
        &folder,
        "--policy=overwrite",
        "--all-namespaces",
        "--skip-unreadable",
    ];
    let outcome = program.ask(api, &import);
    ensure!(
        outcome.as_ref().is_err_and(|it| it.to_string().contains("1 skipped")),
        "{outcome:?}"
    );
    for (id, expected) in [("app.yaml", "city: edited"), ("undone", "later")] {
        let content = api.ok(&format!("GET {CONFIG}={id}")).await?;
        ensure!(content == expected, "after the import, {id} is {content}");
    }
    Ok(())
}
