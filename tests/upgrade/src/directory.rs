//! A real LDAP directory, so that a release stores the users of people who have logged in.

use crate::api::{Api, PASSWORD};
use crate::content::PARTS;
use crate::program::output;
use crate::workspace;
use anyhow::{Context, ensure};
use muster_testkit::{PATIENCE, eventually, free_port};
use serde_json::json;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use tempfile::TempDir;
use tokio::net::TcpStream;

const BASE: &str = "dc=example";

/// Returns the person of a part who stays in the directory.
pub fn staying(part: &str) -> String {
    format!("{part}-stays")
}

fn leaving(part: &str) -> String {
    format!("{part}-leaves")
}

/// A `slapd` on loopback, with two people and their group for each part. It ends when this value is dropped.
pub struct Directory {
    slapd: Child,
    address: String,
    folder: TempDir,
}

impl Directory {
    /// # Errors
    /// Fails if `slapd` is missing or does not listen.
    pub async fn start() -> anyhow::Result<Self> {
        let folder = tempfile::tempdir()?;
        let schema = installed("etc/ldap/schema/core.schema")?;
        // This backend needs no module, and keeps each entry in a file.
        let settings = format!(
            "include {}\ndatabase ldif\ndirectory db\nsuffix {BASE}\n",
            schema.display()
        );
        fs::create_dir(folder.path().join("db"))?;
        fs::write(folder.path().join("slapd.conf"), settings)?;
        fs::write(folder.path().join("entries.ldif"), entries())?;
        output(slapd(folder.path())?.args(["-T", "add", "-f", "slapd.conf", "-l", "entries.ldif"]))?;

        let address = format!("127.0.0.1:{}", free_port()?);
        let mut command = slapd(folder.path())?;
        // With `-d`, it stays in the foreground.
        command.args(["-f", "slapd.conf", "-d", "0", "-h", &format!("ldap://{address}")]);
        let slapd = command.stdin(Stdio::null()).spawn()?;
        let directory = Self { slapd, address, folder };
        eventually(PATIENCE, "slapd listens", || async {
            anyhow::Ok(TcpStream::connect(&directory.address).await?)
        })
        .await?;
        Ok(directory)
    }

    /// Returns the flags with which a node uses this directory.
    pub fn flags(&self) -> Vec<String> {
        let roles = PARTS.map(|part| format!("cn={part},{BASE} -> {part}-readers"));
        vec![
            format!("--set=ldap.url=ldap://{}", self.address),
            format!("--set=ldap.base_dn={BASE}"),
            format!("--set=ldap.roles={}", json!(roles)),
            "--set=ldap.plaintext=true".to_owned(),
            "--set=ldap.check_seconds=1".to_owned(),
            "--set=ldap.timeout_ms=10000".to_owned(),
        ]
    }

    /// Lets the people of a part log in. One gets a further role from `admin`, and the other one is removed from the directory.
    pub(crate) async fn enter(&self, admin: &Api, part: &str) -> anyhow::Result<()> {
        let (staying, leaving) = (staying(part), leaving(part));
        for person in [&staying, &leaving] {
            admin.clone().log_in(person).await?;
        }
        let give_role = format!("POST /nacos/v1/auth/roles?username=LDAP_{staying}&role={part}-given");
        admin.ok(&give_role).await?;

        fs::remove_file(self.folder.path().join(format!("db/{BASE}/uid={leaving}.ldif")))?;
        let list = format!("GET /nacos/v3/auth/user/list?pageNo=1&pageSize=1&username=LDAP_{leaving}");
        eventually(PATIENCE, "the node has stored the removal", || async {
            let listed = admin.ok(&list).await?;
            ensure!(listed["data"]["pageItems"][0]["ldap_roles"] == json!([]), "{listed}");
            Ok(())
        })
        .await
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.slapd.kill();
        let _ = self.slapd.wait();
    }
}

fn entries() -> String {
    let mut entries = vec![format!(
        "dn: {BASE}\nobjectClass: organization\nobjectClass: dcObject\ndc: example\no: example\n"
    )];
    for part in PARTS {
        let people = [staying(part), leaving(part)];
        for name in &people {
            entries.push(format!(
                "dn: uid={name},{BASE}\nobjectClass: person\nobjectClass: uidObject\n\
                 uid: {name}\ncn: {name}\nsn: {name}\nuserPassword: {PASSWORD}\n"
            ));
        }
        let members = people.map(|name| format!("member: uid={name},{BASE}\n")).concat();
        entries.push(format!(
            "dn: cn={part},{BASE}\nobjectClass: groupOfNames\ncn: {part}\n{members}"
        ));
    }
    entries.join("\n")
}

/// Returns the folder into which `tests/integrations/ldap/install.sh` unpacks the packages that the machine lacks.
fn unpacked() -> PathBuf {
    workspace().join("tests/integrations/ldap/.cache/root")
}

/// Finds a file of Debian's package `slapd`.
fn installed(file: &str) -> anyhow::Result<PathBuf> {
    let places = [unpacked().join(file), Path::new("/").join(file)];
    let found = places.into_iter().find(|place| place.exists());
    found.with_context(|| format!("/{file} is missing: run tests/integrations/ldap/install.sh"))
}

fn slapd(folder: &Path) -> anyhow::Result<Command> {
    let libraries = unpacked().join(format!("usr/lib/{}-linux-gnu", std::env::consts::ARCH));
    let mut command = Command::new(installed("usr/sbin/slapd")?);
    command.current_dir(folder).env("LD_LIBRARY_PATH", libraries);
    Ok(command)
}
