//! Imports the table `oauth_clients` of Spring Security OAuth.
//!
//! Authorities do not become roles. They were meant for other servers, and `ROLE_ADMIN` would make a client an administrator here.

use super::report::Outcome;
use super::rows::{Import, name};
use muster_sdk::{ChosenSecret, OAuthClientSettings};
use muster_text::tables::{Problem, Row, Table};
use std::collections::BTreeSet;

pub(super) const TABLE: Table = Table {
    name: "oauth_clients",
    columns: &[
        "client_id",
        "resource_ids",
        "client_secret",
        "scope",
        "authorized_grant_types",
        "web_server_redirect_uri",
        "authorities",
        "access_token_validity",
        "refresh_token_validity",
        "additional_information",
        "autoapprove",
    ],
    required: &["client_id", "client_secret"],
};

/// A column with a lifetime in seconds, Spring's default for it, and the longest one that the cluster allows.
type Lifetime = (&'static str, u32, u32);
const ACCESS: Lifetime = ("access_token_validity", 43_200, 86_400);
const REFRESH: Lifetime = ("refresh_token_validity", 2_592_000, 31_536_000);

/// A row, as the cluster can take it.
struct Client<'a> {
    id: &'a str,
    settings: OAuthClientSettings,
    /// What is not as in the row.
    differences: Vec<String>,
}

pub(super) async fn import(import: &mut Import<'_>) -> anyhow::Result<()> {
    let clients = import.parse(&TABLE, parse);
    if clients.is_empty() {
        return Ok(());
    }
    let known = import.client.oauth_clients().await?.into_iter();
    let mut known: BTreeSet<_> = known.map(|held| held.client_id).collect();
    for (place, client) in clients {
        let Client { id, settings, .. } = &client;
        if !known.insert((*id).to_owned()) {
            let what = format!("client {id}: exists already and stays as it is");
            import.report.add(place, Outcome::Skipped, what);
            continue;
        }
        let created = import
            .client
            .create_oauth_client(id, settings.secret.is_none(), settings);
        let refusal = import.send(created).await?;
        let what = match client.differences.is_empty() || refusal.is_some() {
            true => format!("client {id}"),
            false => format!("client {id}: {}", client.differences.join("; ")),
        };
        import.report.clients_created += import.report.add_sent(place, what, refusal.as_deref());
    }
    Ok(())
}

fn parse(row: &Row) -> Result<Client<'_>, Problem> {
    let (id, secret, mut differences) = (name(row, "client_id")?, secret(row)?, Vec::new());
    let given = |words: Vec<String>| (!words.is_empty()).then_some(words);
    let mut redirect_uris = list(row, "web_server_redirect_uri")?;
    for uri in redirect_uris.extract_if(.., |uri| is_without_tls(uri)) {
        differences.push(format!("without the address {uri}, which has no TLS"));
    }
    let mut grant_types = given(list(row, "authorized_grant_types")?);
    let grant_types = grant_types.get_or_insert_with(|| vec!["authorization_code".into(), "refresh_token".into()]);
    grant_types.retain(|grant_type| {
        let why = match grant_type.as_str() {
            "client_credentials" if secret.is_none() => "needs a secret",
            "authorization_code" if redirect_uris.is_empty() => "needs an address for users",
            "client_credentials" | "authorization_code" | "refresh_token" | "password" => return true,
            _ => "muster does not offer",
        };
        differences.push(format!("without the grant type {grant_type}, which {why}"));
        false
    });
    if grant_types.iter().any(|grant_type| grant_type == "password") {
        differences.push("the grant type password needs access.password_grant".to_owned());
    }
    // The cluster would choose one. This one alone gets no token, and the client can still check those of others.
    if grant_types.is_empty() {
        grant_types.push("refresh_token".to_owned());
    }
    let scopes = given(list(row, "scope")?);
    let settings = OAuthClientSettings {
        secret,
        authorities: given(list(row, "authorities")?),
        any_scope: scopes.is_none().then_some(true),
        scopes,
        audiences: given(list(row, "resource_ids")?),
        token_seconds: Some(seconds(row, ACCESS, &mut differences)?),
        refresh_seconds: Some(seconds(row, REFRESH, &mut differences)?),
        grant_types: Some(grant_types.clone()),
        redirect_uris: given(redirect_uris),
        // Spring stores tokens, and gives the same one to a client that asks again.
        opaque: Some(true),
        ..OAuthClientSettings::default()
    };
    Ok(Client {
        id,
        settings,
        differences,
    })
}

/// Reads a column whose values are separated by commas.
fn list(row: &Row, column: &str) -> Result<Vec<String>, Problem> {
    let values = row.optional(column)?.unwrap_or_default().split(',').map(str::trim);
    Ok(values.filter(|value| !value.is_empty()).map(str::to_owned).collect())
}

/// Reads the secret. Spring Security 5 writes the name of the encoder in front of it. `None`: the client is public.
fn secret(row: &Row) -> Result<Option<ChosenSecret>, Problem> {
    let stored = row.optional("client_secret")?.unwrap_or_default();
    let named = stored.strip_prefix('{').and_then(|rest| rest.split_once('}'));
    let is_bcrypt = ["$2a$", "$2b$", "$2y$"].iter().any(|start| stored.starts_with(start));
    let hash = match named {
        Some(("noop", "")) => return Ok(None),
        Some(("noop", plain)) => return Ok(Some(ChosenSecret::Plain(plain.to_owned()))),
        Some(("bcrypt", hash)) => hash,
        Some(_) => "",
        None if is_bcrypt => stored,
        None => return Ok((!stored.is_empty()).then(|| ChosenSecret::Plain(stored.to_owned()))),
    };
    match hash.trim() {
        hash if hash.len() == 60 => Ok(Some(ChosenSecret::Hash(hash.to_owned()))),
        _ => Err(row.problem("client_secret is neither plain nor a hash of bcrypt; write {noop} and the secret there")),
    }
}

fn seconds(row: &Row, (column, default, max): Lifetime, differences: &mut Vec<String>) -> Result<u32, Problem> {
    let Some(text) = row.optional(column)?.map(str::trim).filter(|text| !text.is_empty()) else {
        return Ok(default);
    };
    let seconds: i64 = text
        .parse()
        .map_err(|_| row.problem(format!("{column} is no number")))?;
    // With 0 or less, Spring's tokens never expire.
    let allowed = u32::try_from(seconds)
        .ok()
        .filter(|seconds| (1..=max).contains(seconds));
    Ok(allowed.unwrap_or_else(|| {
        differences.push(format!(
            "{column} is {max}, the most that muster allows, and not {seconds}"
        ));
        max
    }))
}

/// Whether codes would go over the network in plain text. The cluster refuses a client with such an address.
fn is_without_tls(uri: &str) -> bool {
    let is_at = |rest: &str, host| {
        let behind = rest.strip_prefix(host);
        behind.is_some_and(|behind: &str| behind.is_empty() || behind.starts_with([':', '/', '?']))
    };
    let rest = uri.strip_prefix("http://");
    rest.is_some_and(|rest| {
        !["localhost", "127.0.0.1", "[::1]"]
            .into_iter()
            .any(|host| is_at(rest, host))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_text::tables;

    const BCRYPT: &str = "$2a$10$EuWPZHzz32dJN7jexM34MOeYirDdFAZm2kuWj7VEOJhhZkDrxfvUu";

    /// Returns a row with these columns besides its id.
    fn row(columns: &str, values: &str) -> Row {
        let sql = format!("INSERT INTO oauth_clients (client_id, {columns}) VALUES ('shop', {values});");
        tables::read(sql.as_bytes(), &[TABLE]).unwrap().rows.remove(0)
    }

    #[test]
    fn a_secret_is_plain_or_bcrypt_with_or_without_the_name_of_its_encoder() {
        let read = |stored: &str| secret(&row("client_secret", stored)).map_err(|problem| problem.message);
        let (plain, hash) = (ChosenSecret::Plain("s3 cret".into()), ChosenSecret::Hash(BCRYPT.into()));
        for (stored, expected) in [
            ("'s3 cret'", Some(&plain)),
            ("'{noop}s3 cret'", Some(&plain)),
            (&format!("'{BCRYPT}'"), Some(&hash)),
            (&format!("'{{bcrypt}}{BCRYPT}'"), Some(&hash)),
            ("NULL", None),
            ("''", None),
            ("'{noop}'", None),
        ] {
            assert_eq!(read(stored), Ok(expected.cloned()), "{stored}");
        }
        for stored in ["'{MD5}5ebe2294'", "'$2a$10$5ebe2294'", "'{bcrypt}5ebe2294'"] {
            assert!(!read(stored).unwrap_err().contains("5ebe2294"));
        }
    }

    #[test]
    fn empty_columns_mean_what_they_mean_to_spring() {
        let row = row("client_secret, authorities", "'s', 'ROLE_ADMIN, ROLE_SHOP'");
        let Client { settings, .. } = parse(&row).unwrap();
        let expected = OAuthClientSettings {
            token_seconds: Some(43_200),
            refresh_seconds: Some(2_592_000),
            grant_types: Some(vec!["refresh_token".into()]),
            opaque: Some(true),
            secret: Some(ChosenSecret::Plain("s".into())),
            authorities: Some(vec!["ROLE_ADMIN".into(), "ROLE_SHOP".into()]),
            any_scope: Some(true),
            ..OAuthClientSettings::default()
        };
        assert_eq!(settings, expected);
    }

    #[test]
    fn what_the_cluster_does_not_offer_is_left_out_and_reported() {
        let row = row(
            "authorized_grant_types, web_server_redirect_uri, access_token_validity, refresh_token_validity",
            "'implicit,client_credentials,authorization_code', 'http://localhost.example/,http://localhost:80/a', 1, -1",
        );
        let Client {
            settings, differences, ..
        } = parse(&row).unwrap();
        assert_eq!(settings.grant_types.unwrap(), ["authorization_code"]);
        assert_eq!(settings.redirect_uris.unwrap(), ["http://localhost:80/a"]);
        assert_eq!(
            (settings.token_seconds, settings.refresh_seconds),
            (Some(1), Some(31_536_000))
        );
        assert_eq!(differences.len(), 4, "{differences:?}");
    }
}
