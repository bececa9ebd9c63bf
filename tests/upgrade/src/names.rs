//! Relaxed names at a node that has `naming.relaxed_names`, but not yet the feature level for them.

use crate::api::Api;
use crate::nacos;
use crate::program::Program;
use anyhow::ensure;
use muster_testkit::nacos::{FakeNacos, TOKEN};
use muster_testkit::{Http, PATIENCE, eventually};
use serde_json::json;
use std::fs;

pub const SETTING: &str = "--set=naming.relaxed_names=true";
const REMEDY: &str = "finish-upgrade";

fn dump(plain_id: &str) -> String {
    format!(
        "INSERT INTO config_info (data_id, group_id, tenant_id, content) VALUES ('a','G','dev.team','1'),('{plain_id}','G','plain','1');"
    )
}

/// Checks that the imports of the command line and the console take the plain names of a file, and leave the level as it is.
///
/// # Errors
/// Fails if they do not.
pub async fn check_imports(program: &Program, api: &Api) -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let file = folder.path().join("dump.sql");
    fs::write(&file, dump("of-command"))?;
    let said = program.ask(api, &["config", "import", &file.display().to_string()])?;
    ensure!(said.contains("1 created"), "{said}");

    let (url, origin) = (
        format!("http://{}/nacos/ui/import-configs", api.address),
        format!("http://{}", api.address),
    );
    let headers = [
        ("Origin", &*origin),
        ("Content-Type", "multipart/form-data; boundary=b"),
    ];
    let part = "Content-Disposition: form-data; name=\"file\"; filename=\"f\"";
    let body = format!("--b\r\n{part}\r\n\r\n{}\r\n--b--\r\n", dump("of-console"));
    let page = Http::new().request("POST".parse()?, &url, &headers, body).await?;
    let shows_both = page.body.contains(REMEDY) && page.body.contains("of-console");
    ensure!(page.status == 200 && shows_both, "{}: {}", page.status, page.body);

    let refused = api
        .send("POST /nacos/v1/cs/configs?tenant=dev.team&group=G&dataId=a&content=1")
        .await?;
    ensure!(refused.body.contains(REMEDY), "{}", refused.body);
    Ok(())
}

/// Checks that `migrate plan` refuses no relaxed name, because `migrate start` finishes the upgrade and then copies it.
///
/// # Errors
/// Fails if it does, or if `start` does not copy it.
pub async fn check_migration(program: &Program, api: &Api) -> anyhow::Result<()> {
    let (mut fake, login) = (FakeNacos::new("1.4.8"), format!("Bearer {TOKEN}"));
    for target in [
        "/v1/cs/configs?tenant=dev.team&group=G&dataId=a&content=1",
        "/v1/ns/instance?namespaceId=public&groupName=DEFAULT_GROUP&serviceName=Order%20Service&ip=127.0.0.1&port=1&ephemeral=false\
         &weight=1&enabled=true&healthy=true&metadata=%7B%7D",
    ] {
        let (status, body) = fake.http("POST", target, &[("Authorization", &login)]);
        ensure!(status == 200, "{target}: {body}");
    }
    let permission = json!({"role": "ROLE_ADMIN", "resource": "p*:*:*", "action": "r"});
    fake.database.accounts.permissions.push(permission);
    let address = nacos::serve_fake(fake)?;
    for (method, path) in [("POST", "migration/plan"), ("POST", "migration")] {
        let request = format!("{method} /nacos/v3/admin/muster/{path}?from={address}&user=nacos&password=nacos");
        let plan = api.ok(&request).await?.to_string();
        ensure!(plan.contains("dev.team") && !plan.contains(REMEDY), "{plan}");
        ensure!(plan.contains("p*:*:* r is not copied"), "{plan}");
    }
    eventually(PATIENCE, "the link copies the relaxed name", || async {
        let listed = program.ask(api, &["instance", "list", "Order Service"])?;
        ensure!(listed.contains("127.0.0.1:1"), "{listed}");
        Ok(())
    })
    .await
}
