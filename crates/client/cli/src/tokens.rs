//! The logins that `muster login` stores for later commands, with and without a context.
//!
//! Invariant: a token is found only for an endpoint of the cluster that has issued it. Versions up to 0.4.0 have stored no prefix, so
//! their tokens are found for every prefix at an address, until one has accepted them.
//!
//! | a line of the file | has |
//! | --- | --- |
//! | `@login2 ENDS_MS ENDPOINTS TOKEN` | the login of commands without a context |
//! | `@login2 ENDS_MS ENDPOINTS CONTEXT TOKEN` | the login of a context |
//! | `HOST:PORT TOKEN` | a login of a version up to 0.4.0. It is also written for them, but only with the default prefix |
//! | `@login ENDS_MS SERVERS TOKEN` | the end and the schemes of such a login |

use crate::address::{DEFAULT_PREFIX, Endpoint, listed, without_scheme};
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
    /// False for the login of a release. Its endpoints then have the default prefix.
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
        let token = &self.token;
        let kind = if self.is_prefix_known { "@login2" } else { "@login" };
        let start = format!("{kind} {} {}", self.ends_ms, listed(&self.endpoints));
        if let Some(context) = &self.context {
            return vec![format!("{start} {context} {token}")];
        }
        let usual = self.endpoints.iter().filter(|it| it.prefix == DEFAULT_PREFIX);
        let for_releases = usual.map(|it| format!("{} {token}", without_scheme(&it.server)));
        for_releases.chain([format!("{start} {token}")]).collect()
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
        let text = file().ok().and_then(|path| muster_text::read_lines(&path).ok());
        Self::parse(&text.unwrap_or_default(), &Contexts::load().unwrap_or_default())
    }

    /// Changes the file, and moves the logins that version 0.4.0 has stored in contexts into it.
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
        if contexts.all.values().all(|it| it.released_token.is_none()) {
            return Ok(());
        }
        Contexts::update(|contexts| {
            contexts.all.values_mut().for_each(|it| it.released_token = None);
            Ok(())
        })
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

    /// Records that these endpoints have accepted the login of a release. Other prefixes at their addresses no longer get its token.
    pub(crate) fn bind(&mut self, released: &Login, accepted: &[Endpoint]) {
        let is_sibling =
            |endpoint: &Endpoint| !accepted.contains(endpoint) && accepted.iter().any(|it| it.has_server_of(endpoint));
        for held in self.all.iter_mut().filter(|held| held.token == released.token) {
            held.endpoints.retain(|it| !is_sibling(it));
        }
        self.put(Login {
            endpoints: accepted.iter().filter(|it| released.covers(it)).cloned().collect(),
            is_prefix_known: true,
            ..released.clone()
        });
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
        let mut released_lines = Vec::new();
        let mut details = Vec::new();
        for line in text.lines() {
            match line.split_whitespace().collect::<Vec<_>>()[..] {
                [] => {}
                ["@login2", ends, at, token] => logins.put(Login::parse(ends, at, None, token)),
                ["@login2", ends, at, context, token] => logins.put(Login::parse(ends, at, Some(context), token)),
                ["@login", ends, at, token] => details.push(Login::parse(ends, at, None, token)),
                [address, token] if !address.starts_with(['#', '@']) => released_lines.push((address, token)),
                _ => logins.other_lines.push(line.to_owned()),
            }
        }
        // What a release has written is newer: this version would have replaced it.
        for (address, token) in released_lines {
            let login = released_login(address, token, &details, contexts);
            if logins
                .find(None, &login.endpoints)
                .is_none_or(|held| held.token != token)
            {
                logins.put(login);
            }
        }
        logins.take_from(contexts);
        logins
    }

    /// Adds the logins that version 0.4.0 has stored in contexts.
    fn take_from(&mut self, contexts: &Contexts) {
        for (name, context) in &contexts.all {
            let Some(token) = &context.released_token else { continue };
            // That version has copied a token to the other clusters of a proxy, and nothing tells which has issued it.
            if context
                .servers
                .iter()
                .any(|server| released_prefixes(server, token, contexts).len() > 1)
            {
                self.all.retain(|login| login.token != *token);
                continue;
            }
            self.put(Login {
                endpoints: context.endpoints(),
                context: Some(name.clone()),
                token: token.clone(),
                ends_ms: 0,
                is_prefix_known: true,
            });
        }
    }

    fn text(&self) -> String {
        let lines = self.all.iter().flat_map(Login::lines).chain(self.other_lines.clone());
        lines.map(|line| line + "\n").collect()
    }
}

/// Releases have stored no prefix with a token. A context with the same token tells it.
fn released_login(address: &str, token: &str, details: &[Login], contexts: &Contexts) -> Login {
    let detail = details.iter().find(|it| it.token == token);
    let mut known = detail.iter().flat_map(|it| &it.endpoints);
    let with_scheme = known.find(|it| without_scheme(&it.server) == address);
    let server = with_scheme.map_or(address, |it| &it.server);
    let prefix = released_prefixes(address, token, contexts).pop();
    Login {
        endpoints: vec![Endpoint::new(server, prefix.as_deref().unwrap_or(DEFAULT_PREFIX))],
        context: None,
        token: token.to_owned(),
        ends_ms: detail.map_or(0, |it| it.ends_ms),
        is_prefix_known: prefix.is_some(),
    }
}

/// The prefixes of the contexts at `server` in which version 0.4.0 has stored this token. If all are equal, there is one.
fn released_prefixes(server: &str, token: &str, contexts: &Contexts) -> Vec<String> {
    let holders = contexts
        .all
        .values()
        .filter(|it| it.released_token.as_deref() == Some(token));
    let endpoints = holders.flat_map(|it| it.endpoints());
    let at_server = endpoints.filter(|it| without_scheme(&it.server) == without_scheme(server));
    let mut prefixes: Vec<_> = at_server.map(|it| it.prefix).collect();
    prefixes.dedup();
    prefixes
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

pub(crate) fn file() -> anyhow::Result<PathBuf> {
    Ok(std::env::home_dir().context("there is no home folder")?.join(FILE))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;
    use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

    fn token<'l>(logins: &'l Logins, context: Option<&str>, at: &str) -> Option<&'l str> {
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
    fn the_lines_of_version_0_5_0_are_read_and_written() {
        let text = "n:1 t\n@login2 7 https://p:1/prod/nacos,https://n:1 t\n@login2 7 p:1/dev dev u\n# mine\n";
        assert_eq!(Logins::parse(text, &Contexts::default()).text(), text);
    }

    #[test]
    fn the_logins_of_releases_are_found_only_for_their_clusters() {
        let contexts = r#"{"contexts": {
            "prod": {"servers": ["p:1"], "prefix": "/prod/nacos", "token": "of-prod"},
            "one": {"servers": ["q:1"], "prefix": "/one", "token": "copied"},
            "two": {"servers": ["q:1"], "prefix": "/two", "token": "copied"}}}"#;
        let text = "a:1 plain\np:1 of-prod\nn:1 of-prod\n@login 7 p:1,http://n:1 of-prod\nq:1 copied\n";
        let read = Logins::parse(text, &serde_json::from_str(contexts).unwrap());
        let rewritten = Logins::parse(&read.text(), &Contexts::default());
        for (context, at, expected) in [
            (None, "a:1", Some("plain")),
            (None, "a:1/dev/nacos", Some("plain")),
            (None, "p:1/prod/nacos", Some("of-prod")),
            (None, "p:1/dev/nacos", None),
            (None, "p:1", None),
            (None, "n:1", Some("of-prod")),
            (Some("prod"), "p:1/prod/nacos", Some("of-prod")),
            (Some("two"), "q:1/two", None),
            (None, "q:1/two", None),
        ] {
            assert_eq!(token(&read, context, at), expected, "{context:?} {at}");
            assert_eq!(token(&rewritten, context, at), expected, "{context:?} {at}");
        }
    }

    #[test]
    fn the_login_of_a_release_is_bound_for_each_address_on_its_own() {
        for (accepted, sibling) in [("p:1/prod", "p:1"), ("p:1", "p:1/prod")] {
            let mut logins = Logins::parse("p:1 t\nn:1 t\n", &Contexts::default());
            logins.bind(&logins.all[0].clone(), &[Endpoint::parse(accepted)]);
            let logins = Logins::parse(&logins.text(), &Contexts::default());
            let found = [accepted, sibling, "n:1/other"].map(|at| token(&logins, None, at));
            assert_eq!(found, [Some("t"), None, Some("t")]);
        }
    }
}
