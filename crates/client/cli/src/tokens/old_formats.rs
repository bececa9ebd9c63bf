//! Reads the logins that releases up to 0.4.0 have stored.
//!
//! | where | what |
//! | --- | --- |
//! | the line `HOST:PORT TOKEN` | a login. Releases up to 0.7.0 repeat their logins in this form |
//! | the line `@login ENDS_MS SERVERS TOKEN` | the end and the schemes of such a login |
//! | the field `token` of a context | the login of that context, from 0.4.0 |
//!
//! The lines have no prefix. If no context tells it, their token is found for every prefix at its address, until one has accepted it.

use super::logins::{Login, Logins};
use crate::address::{DEFAULT_PREFIX, Endpoint, listed, without_scheme};
use crate::context_file::Contexts;

/// The lines of a file that have an old format.
#[derive(Default)]
pub(super) struct Lines<'t> {
    /// Each address with its token.
    tokens: Vec<(&'t str, &'t str)>,
    details: Vec<Login>,
}

impl<'t> Lines<'t> {
    /// Takes the words of a line. Returns false if it has no old format.
    pub(super) fn take(&mut self, words: &[&'t str]) -> bool {
        match *words {
            ["@login", ends, at, token] => self.details.push(Login::parse(ends, at, None, token)),
            [address, token] if !address.starts_with(['#', '@']) => self.tokens.push((address, token)),
            _ => return false,
        }
        true
    }
}

impl Logins {
    /// A line with another token than the login at its address is newer: writing that login would have removed the line.
    pub(super) fn add_old_lines(&mut self, old: &Lines<'_>, contexts: &Contexts) {
        for (address, token) in &old.tokens {
            let login = login_of_line(address, token, &old.details, contexts);
            if self
                .find(None, &login.endpoints)
                .is_none_or(|held| held.token != login.token)
            {
                self.put(login);
            }
        }
    }

    /// Records that these endpoints have accepted a login without a prefix. Other prefixes at their addresses no longer get its token.
    pub(crate) fn bind(&mut self, old: &Login, accepted: &[Endpoint]) {
        let is_sibling =
            |endpoint: &Endpoint| !accepted.contains(endpoint) && accepted.iter().any(|it| it.has_server_of(endpoint));
        for held in self.all.iter_mut().filter(|held| held.token == old.token) {
            held.endpoints.retain(|it| !is_sibling(it));
        }
        self.put(Login {
            endpoints: accepted.iter().filter(|it| old.covers(it)).cloned().collect(),
            is_prefix_known: true,
            ..old.clone()
        });
    }

    /// Adds the logins that version 0.4.0 has stored in contexts.
    pub(super) fn add_from_contexts(&mut self, contexts: &Contexts) {
        for (name, context) in &contexts.all {
            let Some(token) = &context.old_token else { continue };
            // That version has copied a token to the other clusters of a proxy, and nothing tells which has issued it.
            if context
                .servers
                .iter()
                .any(|server| prefixes_in_contexts(server, token, contexts).len() > 1)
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
}

/// Removes the tokens from the file of contexts, after the file of logins has got them.
pub(super) fn clear_contexts(read: &Contexts) -> anyhow::Result<()> {
    if read.all.values().all(|it| it.old_token.is_none()) {
        return Ok(());
    }
    Contexts::update(|contexts| {
        contexts.all.values_mut().for_each(|it| it.old_token = None);
        Ok(())
    })
}

/// Today's format needs a prefix, so a login stays in the old one until it is [bound](Logins::bind).
pub(super) fn lines_without_prefix(login: &Login) -> Vec<String> {
    let Login {
        endpoints,
        token,
        ends_ms,
        ..
    } = login;
    let addresses = endpoints
        .iter()
        .map(|it| format!("{} {token}", without_scheme(&it.server)));
    addresses
        .chain([format!("@login {ends_ms} {} {token}", listed(endpoints))])
        .collect()
}

/// The line has no prefix. A context with the same token tells it.
fn login_of_line(address: &str, token: &str, details: &[Login], contexts: &Contexts) -> Login {
    let detail = details.iter().find(|it| it.token == token);
    let mut known = detail.iter().flat_map(|it| &it.endpoints);
    let with_scheme = known.find(|it| without_scheme(&it.server) == address);
    let server = with_scheme.map_or(address, |it| &it.server);
    let prefix = prefixes_in_contexts(address, token, contexts).pop();
    Login {
        endpoints: vec![Endpoint::new(server, prefix.as_deref().unwrap_or(DEFAULT_PREFIX))],
        context: None,
        token: token.to_owned(),
        ends_ms: detail.map_or(0, |it| it.ends_ms),
        is_prefix_known: prefix.is_some(),
    }
}

/// The prefixes of the contexts at `server` in which version 0.4.0 has stored this token. If all are equal, there is one.
fn prefixes_in_contexts(server: &str, token: &str, contexts: &Contexts) -> Vec<String> {
    let holders = contexts
        .all
        .values()
        .filter(|it| it.old_token.as_deref() == Some(token));
    let endpoints = holders.flat_map(|it| it.endpoints());
    let at_server = endpoints.filter(|it| without_scheme(&it.server) == without_scheme(server));
    let mut prefixes: Vec<_> = at_server.map(|it| it.prefix).collect();
    prefixes.dedup();
    prefixes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tokens::tests::token;

    #[test]
    fn logins_in_old_formats_are_found_only_for_their_clusters() {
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
    fn a_login_without_a_prefix_is_bound_for_each_address_on_its_own() {
        for (accepted, sibling) in [("p:1/prod", "p:1"), ("p:1", "p:1/prod")] {
            let mut logins = Logins::parse("p:1 t\nn:1 t\n", &Contexts::default());
            logins.bind(&logins.all[0].clone(), &[Endpoint::parse(accepted)]);
            let logins = Logins::parse(&logins.text(), &Contexts::default());
            let found = [accepted, sibling, "n:1/other"].map(|at| token(&logins, None, at));
            assert_eq!(found, [Some("t"), None, Some("t")]);
        }
    }
}
