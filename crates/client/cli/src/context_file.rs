//! The file with the contexts: the clusters that a user has named.

use crate::address::{DEFAULT_PREFIX, Endpoint};
use anyhow::{Context as _, bail, ensure};
use muster_runtime::files::{self, Existing, Readers};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The file in the home folder.
const FILE: &str = ".muster/contexts.json";
const FORMAT: u32 = 1;

/// A cluster, with the user's way into it.
#[derive(Clone, Default, PartialEq, Deserialize, Serialize)]
#[serde(default)]
pub(crate) struct Context {
    /// Each is `host:port` or `https://host:port`.
    pub(crate) servers: Vec<String>,
    /// Whether the user has typed `http://` for the servers without TLS.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) allows_plain_passwords: bool,
    pub(crate) prefix: Option<String>,
    pub(crate) ca: Option<PathBuf>,
    pub(crate) client_certificate: Option<PathBuf>,
    pub(crate) client_key: Option<PathBuf>,
    pub(crate) namespace: Option<String>,
    /// Release 0.4.0 has stored a login here. `tokens::old_formats` reads it, and moves it to the other logins.
    #[serde(rename = "token", skip_serializing_if = "Option::is_none")]
    pub(crate) old_token: Option<String>,
}

impl Context {
    pub(crate) fn prefix(&self) -> &str {
        self.prefix.as_deref().unwrap_or(DEFAULT_PREFIX)
    }

    pub(crate) fn endpoints(&self) -> Vec<Endpoint> {
        Endpoint::all(&self.servers, self.prefix())
    }

    /// Whether all of these belong to the cluster of the context, and so may get its token.
    pub(crate) fn has(&self, endpoints: &[Endpoint]) -> bool {
        let own = self.endpoints();
        // The scheme counts, too: a token for a server with TLS is not sent without.
        endpoints
            .iter()
            .all(|it| own.contains(it) && self.servers.contains(&it.server))
    }
}

/// The content of the file.
#[derive(Default, PartialEq, Deserialize, Serialize)]
#[serde(default)]
pub(crate) struct Contexts {
    format: u32,
    /// The context of commands that name neither a context nor a server.
    pub(crate) current: Option<String>,
    #[serde(rename = "contexts")]
    pub(crate) all: BTreeMap<String, Context>,
}

impl Contexts {
    pub(crate) fn load() -> anyhow::Result<Self> {
        std::env::home_dir().map_or_else(|| Ok(Self::default()), |home| Self::read(&home.join(FILE)))
    }

    /// Changes the file, unless `change` fails or changes nothing.
    pub(crate) fn update<T>(change: impl FnOnce(&mut Self) -> anyhow::Result<T>) -> anyhow::Result<T> {
        let path = std::env::home_dir().context("there is no home folder")?.join(FILE);
        // Without a folder that can be written, only a real change fails.
        let _alone = lock_beside(&path);
        let mut contexts = Self::read(&path)?;
        let before = serde_json::to_vec(&contexts)?;
        let result = change(&mut contexts)?;
        if serde_json::to_vec(&contexts)? != before {
            contexts
                .write(&path)
                .with_context(|| format!("cannot write {}", path.display()))?;
        }
        Ok(result)
    }

    pub(crate) fn get(&self, name: &str) -> anyhow::Result<&Context> {
        if let Some(context) = self.all.get(name) {
            return Ok(context);
        }
        match self.all.keys().map(String::as_str).collect::<Vec<_>>().join(", ") {
            names if names.is_empty() => bail!("there is no context {name:?}; `muster context add` makes one"),
            names => bail!("there is no context {name:?}, only {names}"),
        }
    }

    fn read(path: &Path) -> anyhow::Result<Self> {
        // Also if the home folder cannot be entered, as for the users of services.
        if !path.exists() {
            return Ok(Self::default());
        }
        let contexts = serde_json::from_str::<Self>(&muster_text::read_lines(path)?);
        // The error of the parser can quote a token.
        let contexts = contexts.map_err(|error| {
            anyhow::anyhow!(
                "line {} of {} is not valid: correct or delete the file",
                error.line(),
                path.display()
            )
        })?;
        ensure!(
            contexts.format <= FORMAT,
            "a newer version of muster has written {}",
            path.display()
        );
        Ok(contexts)
    }

    fn write(&mut self, path: &Path) -> anyhow::Result<()> {
        self.format = FORMAT;
        path.parent().map_or(Ok(()), fs::create_dir_all)?;
        let text = serde_json::to_string_pretty(self)? + "\n";
        // A new file, so that nobody can read a token through one that has other rights.
        Ok(files::write(path, text.as_bytes(), Existing::Discard, Readers::Owner)?)
    }
}

/// Keeps other commands from changing the files in the folder of `path`, until the result is dropped. Creates that folder.
pub(crate) fn lock_beside(path: &Path) -> io::Result<fs::File> {
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    let file = fs::File::create(path.with_file_name("lock"))?;
    // Some network file systems have no locks.
    let _ = file.lock();
    Ok(file)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    /// As version 0.4.0 writes it.
    const FORMAT_1: &str = r#"{
  "format": 1,
  "current": "prod",
  "contexts": {
    "prod": {
      "servers": [
        "https://a:443"
      ],
      "prefix": "/registry/nacos",
      "ca": "/etc/ca.crt",
      "client_certificate": "/etc/ann.crt",
      "client_key": "/etc/ann.key",
      "namespace": "shop",
      "token": "a.b.c"
    }
  }
}
"#;

    #[test]
    fn the_first_format_is_read_and_written_into_a_private_file() {
        let folder = tempfile::tempdir().unwrap();
        let (old, new) = (folder.path().join("old"), folder.path().join("new/contexts.json"));
        fs::write(&old, FORMAT_1).unwrap();
        Contexts::read(&old).unwrap().write(&new).unwrap();
        assert_eq!(fs::read_to_string(&new).unwrap(), FORMAT_1);
        assert_eq!(fs::metadata(&new).unwrap().permissions().mode() & 0o777, 0o600);
    }

    #[test]
    fn a_damaged_or_newer_file_is_refused_without_its_tokens() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("contexts.json");
        for (text, reason) in [
            (r#"{"contexts": "secret"}"#, "line 1 of"),
            (r#"{"format": 2}"#, "newer version"),
        ] {
            fs::write(&path, text).unwrap();
            let said = format!("{:#}", Contexts::read(&path).err().unwrap());
            assert!(said.contains(reason) && !said.contains("secret"), "{said}");
        }
    }
}
