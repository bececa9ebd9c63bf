//! The logins that `muster login` stores for later commands, with and without a context.
//!
//! Invariant: a token is found only for an endpoint of the cluster that has issued it. [`old_formats`] has the one exception.
//!
//! | a line of the file | has |
//! | --- | --- |
//! | `@login2 ENDS_MS ENDPOINTS TOKEN` | the login of commands without a context |
//! | `@login2 ENDS_MS ENDPOINTS CONTEXT TOKEN` | the login of a context |

mod logins;
mod old_formats;

pub(crate) use logins::{Login, Logins};

use crate::address::listed;
use crate::context_file::{Contexts, lock_beside};
use anyhow::Context as _;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use muster_runtime::files::{self, Existing, Readers};
use serde::Deserialize;
use std::path::PathBuf;

/// The file in the home folder.
const FILE: &str = ".muster/tokens";

impl Login {
    pub(crate) fn user(&self) -> Option<String> {
        Claims::of(&self.token).map(|claims| claims.sub)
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
    use crate::address::Endpoint;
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
