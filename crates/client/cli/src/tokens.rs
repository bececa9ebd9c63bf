//! The logins that `muster login` stores for later commands, with and without a context.
//!
//! Invariant: a token is found only for an endpoint of the cluster that has issued it. [`old_formats`] has the one exception.
//!
//! | a line of the file | has |
//! | --- | --- |
//! | `@login2 ENDS_MS ENDPOINTS TOKEN` | the login of commands without a context |
//! | `@login2 ENDS_MS ENDPOINTS CONTEXT TOKEN` | the login of a context |

mod old_formats;

use crate::address::{Endpoint, listed};
use crate::context_file::{Contexts, lock_beside};
use anyhow::Context as _;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use muster_runtime::files::{self, Existing, Readers};
use serde::Deserialize;
use std::path::PathBuf;

/// The file in the home folder.
const FILE: &str = ".muster/tokens";

/// A login at one cluster.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Login {
    /// At least one.
    pub(crate) endpoints: Vec<Endpoint>,
    /// Each context has its own login, so that two contexts can use one cluster as different users.
    pub(crate) context: Option<String>,
    pub(crate) token: String,
    /// 0 if it is unknown.
    pub(crate) ends_ms: u64,
    /// False for a login in an old format. Its endpoints then have the default prefix.
    pub(crate) is_prefix_known: bool,
}

impl Login {
    pub(crate) fn is_for(&self, endpoints: &[Endpoint]) -> bool {
        endpoints.iter().any(|it| self.covers(it))
    }

    fn covers(&self, endpoint: &Endpoint) -> bool {
        let mut at_server = self.endpoints.iter().filter(|it| it.has_server_of(endpoint));
        at_server.any(|it| !self.is_prefix_known || it.prefix == endpoint.prefix)
    }

    pub(crate) fn user(&self) -> Option<String> {
        Claims::of(&self.token).map(|claims| claims.sub)
    }

    pub(crate) fn for_context(&self, name: &str, endpoints: Vec<Endpoint>) -> Self {
        Self {
            endpoints,
            context: Some(name.to_owned()),
            is_prefix_known: true,
            ..self.clone()
        }
    }

    fn parse(ends_ms: &str, endpoints: &str, context: Option<&str>, token: &str) -> Self {
        Self {
            endpoints: endpoints.split(',').map(Endpoint::parse).collect(),
            context: context.map(str::to_owned),
            token: token.to_owned(),
            ends_ms: ends_ms.parse().unwrap_or(0),
            is_prefix_known: true,
        }
    }

    fn lines(&self) -> Vec<String> {
        if !self.is_prefix_known {
            return old_formats::lines_without_prefix(self);
        }
        let start = format!("@login2 {} {}", self.ends_ms, listed(&self.endpoints));
        vec![match &self.context {
            Some(context) => format!("{start} {context} {}", self.token),
            None => format!("{start} {}", self.token),
        }]
    }
}

/// The content of the file.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Logins {
    pub(crate) all: Vec<Login>,
    /// Comments, and the lines of later versions.
    other_lines: Vec<String>,
}

impl Logins {
    /// A file that cannot be read has no logins: the command may need none.
    pub(crate) fn load() -> Self {
        Self::parse(&stored_text(), &Contexts::load().unwrap_or_default())
    }

    /// As [`Self::load`], and converts the files if they have logins in old formats.
    pub(crate) fn load_and_convert() -> Self {
        let logins = Self::load();
        if logins.text() != stored_text() {
            // If the home folder cannot be written, each command reads the old formats again.
            let _ = Self::update(|_| {});
        }
        logins
    }

    /// Changes the file, and writes all its logins in today's format.
    pub(crate) fn update(change: impl FnOnce(&mut Self)) -> anyhow::Result<()> {
        let path = file()?;
        // Without a folder that can be written, only a real change fails.
        let alone = lock_beside(&path);
        let before = match path.exists() {
            true => muster_text::read_lines(&path)?,
            false => String::new(),
        };
        // A script without contexts does not depend on their file.
        let contexts = Contexts::load().unwrap_or_default();
        let mut logins = Self::parse(&before, &contexts);
        change(&mut logins);
        let text = logins.text();
        if text != before {
            // A new file, so that nobody can read a token through one that has other rights.
            files::write(&path, text.as_bytes(), Existing::Discard, Readers::Owner)
                .with_context(|| format!("cannot write {}", path.display()))?;
        }
        drop(alone);
        old_formats::clear_contexts(&contexts)
    }

    /// Returns the login for the first of these endpoints that has one. A context has only its own login: the last one at its servers can
    /// be that of another user.
    pub(crate) fn find(&self, context: Option<&str>, endpoints: &[Endpoint]) -> Option<&Login> {
        let candidates = || self.all.iter().filter(|login| login.context.as_deref() == context);
        let best_at = |endpoint| {
            candidates()
                .filter(|it| it.covers(endpoint))
                .max_by_key(|it| it.is_prefix_known)
        };
        endpoints.iter().find_map(best_at)
    }

    /// Replaces the login of the same context, or else those at the same endpoints.
    pub(crate) fn put(&mut self, mut login: Login) {
        if let Some(name) = &login.context {
            self.remove_of_context(name);
        } else {
            for held in self.all.iter_mut().filter(|held| held.context.is_none()) {
                held.endpoints.retain(|it| !login.endpoints.contains(it));
                if held.token == login.token && held.is_prefix_known == login.is_prefix_known {
                    login.endpoints.append(&mut held.endpoints);
                }
            }
        }
        self.all.push(login);
        self.all.retain(|held| !held.endpoints.is_empty());
    }

    pub(crate) fn remove_of_context(&mut self, name: &str) {
        self.all.retain(|login| login.context.as_deref() != Some(name));
    }

    pub(crate) fn parse(text: &str, contexts: &Contexts) -> Self {
        let mut logins = Self::default();
        let mut old = old_formats::Lines::default();
        for line in text.lines() {
            match line.split_whitespace().collect::<Vec<_>>()[..] {
                [] => {}
                ["@login2", ends, at, token] => logins.put(Login::parse(ends, at, None, token)),
                ["@login2", ends, at, context, token] => logins.put(Login::parse(ends, at, Some(context), token)),
                ref words if old.take(words) => {}
                _ => logins.other_lines.push(line.to_owned()),
            }
        }
        logins.add_old_lines(&old, contexts);
        logins.add_from_contexts(contexts);
        logins
    }

    fn text(&self) -> String {
        let lines = self.all.iter().flat_map(Login::lines).chain(self.other_lines.clone());
        lines.map(|line| line + "\n").collect()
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

fn stored_text() -> String {
    let text = file().ok().and_then(|path| muster_text::read_lines(&path).ok());
    text.unwrap_or_default()
}

pub(crate) fn file() -> anyhow::Result<PathBuf> {
    Ok(std::env::home_dir().context("there is no home folder")?.join(FILE))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;
    use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

    pub(super) fn token<'l>(logins: &'l Logins, context: Option<&str>, at: &str) -> Option<&'l str> {
        logins.find(context, &[Endpoint::parse(at)]).map(|it| &*it.token)
    }

    #[test]
    fn after_random_logins_each_endpoint_has_the_token_of_its_own_last_one() {
        let places = [
            "a:1",
            "a:1/",
            "a:1/prod/nacos",
            "a:1/dev/nacos",
            "https://b:1",
            "[::1]:1/x",
        ];
        let mut logins = Logins::default();
        let mut model = BTreeMap::new();
        for step in 0..200 {
            let random = BuildHasherDefault::<DefaultHasher>::default().hash_one(step) as usize;
            let at = [places[random % 6], places[random / 6 % 6]];
            logins.put(Login::parse("7", &at.join(","), None, &format!("t{step}")));
            model.extend(at.map(|place| (place, format!("t{step}"))));
            logins = Logins::parse(&logins.text(), &Contexts::default());
            for place in places {
                assert_eq!(
                    token(&logins, None, place),
                    model.get(place).map(String::as_str),
                    "step {step}"
                );
            }
        }
    }

    #[test]
    fn the_file_keeps_its_logins_and_comments_and_loses_repetitions_in_the_old_format() {
        let text = "@login2 7 https://p:1/prod/nacos,https://n:1 t\n@login2 7 p:1/dev dev u\n# mine\n";
        assert_eq!(
            Logins::parse(&format!("n:1 t\n{text}"), &Contexts::default()).text(),
            text
        );
    }
}
