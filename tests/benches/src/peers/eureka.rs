//! Spring Cloud's Eureka server in Java, as the compatibility tests install it (`tests/compat/eureka`).

use super::Program;
use crate::push::Http;
use anyhow::{Context, Result, ensure};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The same heap as for Nacos.
const HEAP: [&str; 2] = ["-Xms512m", "-Xmx512m"];
/// Logins are off, as they are for the other servers.
const NO_LOGINS: &str = "--spring.autoconfigure.exclude=org.springframework.boot.autoconfigure.security.servlet.SecurityAutoConfiguration,\
    org.springframework.boot.autoconfigure.security.servlet.SecurityFilterAutoConfiguration,\
    org.springframework.boot.autoconfigure.security.servlet.UserDetailsServiceAutoConfiguration,\
    org.springframework.boot.actuate.autoconfigure.security.servlet.ManagementWebSecurityAutoConfiguration";

/// The absolute path of the folder.
///
/// # Errors
/// Fails if the folder does not contain the server.
pub(super) fn installed(folder: &Path) -> Result<PathBuf> {
    let hint =
        "the Eureka server; `tests/compat/install.sh eureka-server` installs it, --eureka DIR names another folder";
    let folder = folder.canonicalize().context(hint)?;
    ensure!(
        folder.join("classes").exists(),
        "{hint}: {} has no classes",
        folder.display()
    );
    Ok(folder)
}

pub(super) fn command(folder: &Path, port: u16) -> Command {
    let mut command = Command::new("java");
    let path = std::env::join_paths([folder.join("classes"), folder.join("lib").join("*")]);
    command
        .args(HEAP)
        // Spring looks up the name of this machine. No query for it may go to a DNS server.
        .arg("-Djdk.net.hosts.file=/etc/hosts")
        .arg("-cp")
        .arg(path.unwrap_or_default())
        .args(["compat.EurekaServer", NO_LOGINS])
        .args([
            "--eureka.client.register-with-eureka=false",
            "--eureka.client.fetch-registry=false",
            // Otherwise, it also sends each heartbeat to its default address, where no server is.
            "--eureka.instance.hostname=localhost",
            "--logging.level.root=warn",
            // By default, Tomcat closes a connection after 100 requests.
            "--server.tomcat.max-keep-alive-requests=-1",
        ])
        .arg(format!("--server.port={port}"));
    command
}

pub(super) fn is_ready(program: &Program) -> bool {
    let asked = Http::connect(program.http).and_then(|mut http| http.call("GET", "/eureka/apps/"));
    asked.is_ok()
}
