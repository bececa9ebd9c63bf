//! The tokens that `muster login` stores for later commands.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use muster_runtime::files::{self, Existing, Readers};
use serde::Deserialize;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The file in the home folder. A line has a server and its token, or a whole login: `@login ENDS_MS URL,URL TOKEN`.
const FILE: &str = ".muster/tokens";

/// A login at one cluster.
#[derive(Debug, PartialEq)]
pub(crate) struct Login {
    /// At least one, as `--server` takes them.
    pub(crate) servers: Vec<String>,
    pub(crate) token: String,
    pub(crate) ends_ms: u64,
}

impl Login {
    pub(crate) fn is_for(&self, server: &str) -> bool {
        self.servers.iter().any(|own| address(own) == address(server))
    }

    fn parse(line: &str) -> Option<Self> {
        let ["@login", ends_ms, servers, token] = line.split_whitespace().collect::<Vec<_>>()[..] else {
            return None;
        };
        Some(Self {
            servers: servers.split(',').map(str::to_owned).collect(),
            token: token.to_owned(),
            ends_ms: ends_ms.parse().ok()?,
        })
    }

    fn lines(&self) -> impl Iterator<Item = String> {
        let Self { token, ends_ms, .. } = self;
        let servers: Vec<_> = self.servers.iter().map(|server| server.trim()).collect();
        let whole = format!("@login {ends_ms} {} {token}", servers.join(","));
        let each = servers
            .into_iter()
            .map(move |server| format!("{} {token}", address(server)));
        each.chain([whole])
    }
}

/// What a token says about itself. Only a server can verify it.
#[derive(Deserialize)]
pub(crate) struct Claims {
    /// The user.
    pub(crate) sub: String,
    exp: u64,
}

impl Claims {
    pub(crate) fn of(token: &str) -> Option<Self> {
        serde_json::from_slice(&URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()?).ok()
    }

    pub(crate) fn ends_ms(&self) -> u64 {
        self.exp.saturating_mul(1_000)
    }
}

fn file() -> Option<PathBuf> {
    std::env::home_dir().map(|home| home.join(FILE))
}

/// Returns the token for the first of these servers that has one.
pub(crate) fn find(servers: &[String]) -> Option<String> {
    token_in(&muster_text::read_lines(&file()?).ok()?, servers)
}

/// Returns the logins that have not ended.
pub(crate) fn logins(now_ms: u64) -> Vec<Login> {
    let text = file().and_then(|path| muster_text::read_lines(&path).ok());
    let logins = text.iter().flat_map(|text| text.lines()).filter_map(Login::parse);
    logins.filter(|login| login.ends_ms > now_ms).collect()
}

/// Stores a login. Returns where.
pub(crate) fn store(login: &Login) -> io::Result<PathBuf> {
    let path = file().ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, "there is no home folder"))?;
    write(&path, login)?;
    Ok(path)
}

/// Removes a token, for all servers.
pub(crate) fn remove(token: &str) -> io::Result<()> {
    match file().filter(|path| path.exists()) {
        Some(path) => replace_lines(&path, |line| line.split_whitespace().last() == Some(token), []),
        None => Ok(()),
    }
}

/// Returns `host:port`, so that a server is found with and without its scheme.
pub(crate) fn address(server: &str) -> &str {
    let server = server.trim().trim_end_matches('/');
    server.split_once("://").map_or(server, |(_, address)| address)
}

fn token_in(text: &str, servers: &[String]) -> Option<String> {
    let token = |server: &String| {
        let lines = text
            .lines()
            .filter_map(|line| line.trim().split_once(char::is_whitespace));
        let mut tokens = lines.filter(|(held, _)| *held == address(server));
        tokens.next().map(|(_, token)| token.trim().to_owned())
    };
    servers.iter().find_map(token)
}

fn write(path: &Path, login: &Login) -> io::Result<()> {
    let is_replaced = |line: &str| match Login::parse(line) {
        Some(held) => held.servers.iter().any(|server| login.is_for(server)),
        None => line.split_whitespace().next().is_none_or(|server| login.is_for(server)),
    };
    replace_lines(path, is_replaced, login.lines())
}

/// Keeps other commands from changing the files in the folder of `path`, until the result is dropped. Creates that folder.
pub(crate) fn lock_beside(path: &Path) -> io::Result<fs::File> {
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    let file = fs::File::create(path.with_file_name("lock"))?;
    // Some network file systems have no locks.
    let _ = file.lock();
    Ok(file)
}

fn replace_lines(
    path: &Path,
    is_replaced: impl Fn(&str) -> bool,
    new: impl IntoIterator<Item = String>,
) -> io::Result<()> {
    let _alone = lock_beside(path)?;
    let held = match muster_text::read_lines(path) {
        Err(error) if error.is_not_found() => String::new(),
        read => read.map_err(io::Error::other)?,
    };
    let kept = held.lines().filter(|line| !is_replaced(line)).map(str::to_owned);
    let lines: Vec<_> = kept.chain(new).collect();
    // A new file, so that nobody can read a token through one that has other rights.
    files::write(
        path,
        (lines.join("\n") + "\n").as_bytes(),
        Existing::Discard,
        Readers::Owner,
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn each_cluster_keeps_its_own_token_in_a_private_file() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("new/tokens");
        let servers = |names: &[&str]| -> Vec<String> { names.iter().map(|name| (*name).to_owned()).collect() };
        let login = |names: &[&str], token: &str| Login {
            servers: servers(names),
            token: token.to_owned(),
            ends_ms: 7,
        };
        let newest = [login(&["https://c:1"], "second"), login(&["a:1"], "third")];
        write(&path, &login(&["a:1", "b:1"], "first")).unwrap();
        newest.iter().for_each(|login| write(&path, login).unwrap());
        let text = fs::read_to_string(&path).unwrap();
        assert_eq!(text.lines().filter_map(Login::parse).collect::<Vec<_>>(), newest);
        for (server, token) in [
            ("a:1", Some("third")),
            ("http://b:1/", Some("first")),
            ("c:1", Some("second")),
            ("d:1", None),
        ] {
            assert_eq!(token_in(&text, &servers(&[server])).as_deref(), token, "{server}");
        }
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
    }
}
