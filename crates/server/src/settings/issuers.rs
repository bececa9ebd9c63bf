//! The settings for external issuers of tokens.

use super::section::section;
use anyhow::Context;
use muster_auth::{ConsoleClient, IssuerConfig, RoleRule};
use std::path::PathBuf;
use std::time::Duration;

section! {
    /// An identity provider or another server whose access tokens are accepted. Each issuer has a section of its own.
    IssuerSettings {
        /// The URL of the issuer, exactly as in the claim `iss` of its tokens, such as `https://login.example/realms/shop`.
        url: String = String::new(),
        /// The names of this cluster at the issuer. The claim `aud` of a token must contain one of them.
        audiences: Vec<String> = vec!["muster".to_owned()],
        /// Which tokens have which roles, each as `claim=value -> role`, such as `groups=platform -> ROLE_ADMIN`. For a claim inside
        /// of another one, write both names with a dot: `realm_access.roles=shop -> shop-team`.
        roles: Vec<String> = Vec::new(),
        /// The URL or file of the public keys (a JSON Web Key Set). Default: the `jwks_uri` in the metadata of the issuer, which must be
        /// on the same server.
        keys: Option<String> = None,
        /// A PEM file with the certificate authority of the issuer. Default: the public authorities that this machine
        /// knows.
        authority: Option<PathBuf> = None,
        /// The id of the console as a client of the issuer. With it, people can
        /// [sign in to the console](../operations/access-control.md#sign-in-with-an-identity-provider) there.
        client_id: Option<String> = None,
        /// A file with the secret of that client. Unset: it is a public client.
        client_secret_file: Option<PathBuf> = None,
        /// The URL of the console in browsers, such as `https://registry.example/nacos/ui/`. The redirect URI of the client is this URL
        /// followed by `sign-in-callback`.
        console_url: Option<String> = None,
        /// How the form to sign in calls the issuer. Default: its host.
        name: Option<String> = None,
        /// The scopes that the console asks for. Some issuers name groups only with a scope such as `groups`.
        scopes: Vec<String> = vec!["openid".to_owned(), "profile".to_owned()],
        /// The URL at which the console gets tokens. Default: the `token_endpoint` in the metadata of the issuer, which must be on the same
        /// server.
        token_url: Option<String> = None,
        /// The time that a login to the console lasts. Changes of an account at the issuer count from the next login on.
        session_seconds: u64 = 3_600,
    }
}

impl IssuerSettings {
    /// `check` has refused rules that cannot be parsed.
    pub(super) fn config(&self) -> anyhow::Result<IssuerConfig> {
        Ok(IssuerConfig {
            url: self.url.clone(),
            audiences: self.audiences.clone(),
            roles: self.roles.iter().filter_map(|rule| RoleRule::parse(rule)).collect(),
            keys: self.keys.clone(),
            authority: self.authority.clone(),
            console: self.console()?,
        })
    }

    fn console(&self) -> anyhow::Result<Option<ConsoleClient>> {
        let (Some(id), Some(console_url)) = (&self.client_id, &self.console_url) else {
            return Ok(None);
        };
        let secret = self
            .client_secret_file
            .as_deref()
            .map(muster_text::read_secret)
            .transpose();
        let host = self.url.split('/').nth(2).unwrap_or_default();
        Ok(Some(ConsoleClient {
            name: self.name.as_deref().unwrap_or(host).to_owned(),
            id: id.clone(),
            secret: secret.context("access.issuers: client_secret_file")?,
            console_url: format!("{}/", console_url.trim_end_matches('/')),
            scopes: self.scopes.clone(),
            token_url: self.token_url.clone(),
            session_ttl: Duration::from_secs(self.session_seconds),
        }))
    }

    /// What is wrong with the settings for the console.
    fn console_problem(&self) -> Option<&'static str> {
        let Some(id) = &self.client_id else {
            let has_others = self.client_secret_file.is_some() || self.console_url.is_some();
            return has_others.then_some("`client_secret_file` and `console_url` need `client_id`");
        };
        let rules = [
            (!id.is_empty(), "`client_id` must not be empty"),
            (
                self.console_url.as_deref().is_some_and(is_console_url),
                "`client_id` needs a `console_url` such as https://registry.example/nacos/ui/",
            ),
            (
                !self.roles.is_empty(),
                "`client_id` needs `roles`, because nobody can sign in without a role",
            ),
            (
                self.scopes.iter().any(|scope| scope == "openid"),
                "`scopes` must contain openid",
            ),
            (
                self.token_url.as_deref().is_none_or(is_url),
                "`token_url` must be a URL",
            ),
            (
                (60..=86_400).contains(&self.session_seconds),
                "`session_seconds` must be from 60 to 86400",
            ),
        ];
        rules.into_iter().find(|(is_right, _)| !is_right).map(|(_, why)| why)
    }

    fn problem(&self) -> Option<String> {
        let keys = self.keys.as_deref().unwrap_or_default();
        if !is_url(&self.url) {
            return Some("`url` must be a URL such as https://login.example".to_owned());
        }
        if self.audiences.is_empty() {
            return Some(format!("{}: `audiences` must not be empty", self.url));
        }
        // `https:` and `ann:secret@host` are no folders.
        if !is_url(keys) && keys.split('/').next().is_some_and(|start| start.contains([':', '@'])) {
            return Some(format!("{}: `keys` must be a URL or a file", self.url));
        }
        if let Some(why) = self.console_problem() {
            return Some(format!("{}: {why}", self.url));
        }
        let wrong = self.roles.iter().find(|rule| RoleRule::parse(rule).is_none())?;
        Some(format!(
            "{}: the role '{wrong}' must be `claim=value -> role`",
            self.url
        ))
    }

    fn reads_plaintext(&self) -> bool {
        self.keys.as_ref().unwrap_or(&self.url).starts_with("http://")
    }
}

pub(super) fn is_url(text: &str) -> bool {
    let rest = text.strip_prefix("https://").or_else(|| text.strip_prefix("http://"));
    let is_clean = |rest: &str| !rest.contains(['@', '#', ' ']) && !rest.contains(char::is_control);
    rest.is_some_and(|rest| !rest.is_empty() && !rest.starts_with(['/', '?', ':']) && is_clean(rest))
}

pub(super) fn is_console_url(url: &str) -> bool {
    is_url(url) && !url.contains('?') && url.trim_end_matches('/').ends_with("/ui")
}

/// Returns what is wrong with the issuers. `own` is the URL of this cluster.
pub(super) fn check(issuers: &[IssuerSettings], own: Option<&str>) -> Vec<(&'static str, String)> {
    let mut wrong: Vec<_> = issuers.iter().filter_map(IssuerSettings::problem).collect();
    // The others are reported already. Their texts may contain a login.
    let with_url = issuers.iter().enumerate().filter(|(_, issuer)| is_url(&issuer.url));
    for (index, issuer) in with_url {
        let url = issuer.url.as_str();
        if issuers[..index].iter().any(|other| other.url == url) {
            wrong.push(format!("{url} is there twice"));
        }
        if own == Some(url) {
            wrong.push(format!("{url} is this cluster itself, see `access.issuer`"));
        }
    }
    wrong.into_iter().map(|why| ("access.issuers", why)).collect()
}

pub(super) fn warnings(issuers: &[IssuerSettings]) -> impl Iterator<Item = String> {
    let plaintext = issuers.iter().filter(|issuer| issuer.reads_plaintext());
    plaintext.map(|issuer| {
        let url = &issuer.url;
        format!("the keys of the issuer {url} are read without TLS: whoever can change them on the way can log in as anybody")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn issuer(url: &str) -> IssuerSettings {
        IssuerSettings {
            url: url.to_owned(),
            ..IssuerSettings::default()
        }
    }

    #[test]
    fn an_issuer_needs_only_its_url() {
        for url in [
            "https://login.example",
            "https://login.example:8443/realms/shop/",
            "http://[::1]:80",
        ] {
            assert!(check(&[issuer(url)], None).is_empty(), "{url}");
        }
        for url in [
            "",
            "login.example",
            "https://",
            "https:///a",
            "https://a@b",
            "https://a b",
            "ftp://a",
        ] {
            assert_eq!(check(&[issuer(url)], None).len(), 1, "{url}");
        }
    }

    #[test]
    fn wrong_rules_and_repeated_issuers_are_refused() {
        let good = issuer("https://a");
        let with = |change: fn(&mut IssuerSettings)| {
            let mut issuer = good.clone();
            change(&mut issuer);
            check(&[issuer], None).len()
        };
        assert_eq!(with(|issuer| issuer.roles = vec!["groups=a -> b".to_owned()]), 0);
        assert_eq!(with(|issuer| issuer.roles = vec!["groups=a".to_owned()]), 1);
        assert_eq!(with(|issuer| issuer.audiences.clear()), 1);
        assert_eq!(with(|issuer| issuer.keys = Some("/etc/keys.json".to_owned())), 0);
        assert_eq!(with(|issuer| issuer.keys = Some("ftp://a/keys".to_owned())), 1);
        assert_eq!(with(|issuer| issuer.keys = Some("ann:secret@a/keys".to_owned())), 1);
        assert_eq!(check(&[good.clone(), good.clone()], None).len(), 1);
        assert_eq!(check(&[good], Some("https://a")).len(), 1);
    }

    #[test]
    fn a_client_for_the_console_needs_its_url_and_roles_and_does_not_print_its_secret() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), "top-secret\n").unwrap();
        let good = IssuerSettings {
            client_id: Some("console".to_owned()),
            client_secret_file: Some(file.path().to_owned()),
            console_url: Some("https://b/nacos/ui".to_owned()),
            roles: vec!["groups=a -> b".to_owned()],
            ..issuer("https://a/realms/shop")
        };
        assert_eq!(good.problem(), None);
        let config = good.config().unwrap();
        assert!(!format!("{config:?}").contains("top-secret"));
        let client = config.console.unwrap();
        assert_eq!(
            [client.name, client.console_url, client.secret.unwrap()],
            ["a", "https://b/nacos/ui/", "top-secret"]
        );
        let changes: [fn(&mut IssuerSettings); 5] = [
            |issuer| issuer.client_id = None,
            |issuer| issuer.console_url = Some("https://b".to_owned()),
            |issuer| issuer.roles.clear(),
            |issuer| issuer.scopes.clear(),
            |issuer| issuer.session_seconds = 0,
        ];
        for change in changes {
            let mut issuer = good.clone();
            change(&mut issuer);
            assert!(issuer.problem().is_some(), "{issuer:?}");
        }
    }

    #[test]
    fn keys_that_are_read_without_tls_cause_a_warning() {
        let from_file = IssuerSettings {
            keys: Some("keys.json".to_owned()),
            ..issuer("http://a")
        };
        let issuers = [issuer("https://a"), issuer("http://b"), from_file];
        let warnings: Vec<_> = warnings(&issuers).collect();
        assert!(warnings.len() == 1 && warnings[0].contains("http://b"), "{warnings:?}");
    }
}
