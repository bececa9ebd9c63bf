//! `muster login`, `logout`, `whoami` and `version`.

use crate::connection::{Connection, DEFAULT_PREFIX, Origin};
use crate::context_file::{Context, Contexts};
use crate::options::{DEFAULT_SERVER, is_server_in_environment};
use crate::output::{Output, counted, note, or_dash};
use crate::password;
use crate::tokens::{self, Claims, Login};
use anyhow::{Context as _, ensure};
use muster_runtime::Clock;
use muster_sdk::Client;
use serde_json::json;
use std::io::{self, IsTerminal};

/// What a server answers if it does not know the user and lets everybody in.
const NO_TOKEN: &str = "AUTH_DISABLED";

pub(crate) async fn login(
    user: &str,
    connection: &Connection,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    let login = client.login(user, &password::read("Password")?).await?;
    ensure!(login.token != NO_TOKEN, "unknown user or wrong password");
    let mut stored = Login {
        servers: connection.server.clone(),
        token: login.token,
        ends_ms: Clock::system()
            .wall_ms()
            .saturating_add(login.ttl_seconds.saturating_mul(1_000)),
    };
    // A second user in a context must not change the user of the scripts that name these servers.
    let user_of = |token: &str| Claims::of(token).map(|claims| claims.sub);
    let is_other = |held: String| {
        let valid = Claims::of(&held).filter(|claims| claims.ends_ms() > Clock::system().wall_ms());
        valid.is_some_and(|claims| Some(claims.sub) != user_of(&stored.token))
    };
    let place = match connection.context() {
        Some(name) if tokens::find(&connection.server).is_some_and(is_other) => format!("the context {name}"),
        _ => {
            connection.add_members(&mut stored).await;
            tokens::store(&stored)
                .context("cannot store the login")?
                .display()
                .to_string()
        }
    };
    let is_person = io::stdin().is_terminal();
    let remembered = Contexts::update(|contexts| remember(contexts, user, &stored.token, connection, is_person));
    let remark = match (remembered, &connection.origin) {
        (Ok(remark), _) => remark,
        (Err(error), Origin::Context(_)) => return Err(error.context("cannot store the login")),
        (Err(error), _) => Some(format!("no context has this login: {error:#}")),
    };
    let minutes = counted(login.ttl_seconds / 60, "minute");
    output.done(&format!("logged in for {minutes}; the token is in {place}"))?;
    remark.into_iter().for_each(note);
    Ok(())
}

/// Gives the login to the context of the command. A login with `--server` finds or makes one. Returns what the user has to know.
fn remember(
    contexts: &mut Contexts,
    user: &str,
    token: &str,
    connection: &Connection,
    is_person: bool,
) -> anyhow::Result<Option<String>> {
    if let Origin::Context(name) = &connection.origin {
        contexts.get(name)?.token = Some(token.to_owned());
        return Ok(None);
    }
    let user_of = |context: &Context| context.token.as_deref().and_then(Claims::of).map(|claims| claims.sub);
    // A proxy can serve several clusters at one address.
    let has_path = |context: &Context| context.prefix.as_deref().unwrap_or(DEFAULT_PREFIX) == connection.prefix;
    let fits = |context: &Context| {
        context.has(&connection.server) && has_path(context) && user_of(context).is_none_or(|held| held == user)
    };
    let fitting = contexts
        .all
        .iter()
        .filter(|(_, context)| fits(context))
        .map(|(name, _)| name);
    // The current one, or else the first.
    let known = fitting
        .min_by_key(|name| Some(*name) != contexts.current.as_ref())
        .cloned();
    // Otherwise the next command finds the cluster anyway.
    let needs_context = connection.origin == Origin::Named && !is_server_in_environment();
    let Some(name) = known.or_else(|| needs_context.then(|| free_name(contexts, user, connection))) else {
        return Ok(None);
    };
    let context = contexts
        .all
        .entry(name.clone())
        .or_insert_with(|| connection.as_context());
    context.token = Some(token.to_owned());
    if !needs_context || contexts.current.as_ref() == Some(&name) {
        return Ok(None);
    }
    // A script must redirect neither its own later commands nor those of its user.
    if !is_person {
        let target = match &contexts.current {
            Some(current) => format!("use the context {current}"),
            None => format!("go to {DEFAULT_SERVER}"),
        };
        return Ok(Some(format!(
            "commands without --server still {target}; `muster context use {name}` selects this cluster"
        )));
    }
    Ok(Some(format!(
        "commands without --server now use the context {}",
        contexts.current.insert(name)
    )))
}

fn free_name(contexts: &Contexts, user: &str, connection: &Connection) -> String {
    let server = tokens::address(&connection.server[0]);
    let names = [server.to_owned(), format!("{user}@{server}")].into_iter();
    let mut names = names.chain((2..).map(|number| format!("{user}@{server}-{number}")));
    names.find(|name| !contexts.all.contains_key(name)).unwrap_or_default()
}

/// Ends the login on the servers, and removes all stored copies of its token.
pub(crate) async fn logout(connection: &Connection, client: &Client, output: &mut Output) -> anyhow::Result<()> {
    let servers = connection.server.join(",");
    let Some(token) = connection.token() else {
        return output.done(&format!("not logged in at {servers}"));
    };
    let ended = client.logout(&token).await;
    tokens::remove(&token).context("cannot remove the stored login")?;
    let cleared = Contexts::update(|contexts| {
        let all = contexts.all.iter_mut();
        let names = all.filter_map(|(name, it)| it.token.take_if(|held| *held == token).map(|_| name.clone()));
        Ok(names
            .filter(|name| Some(&**name) != connection.context())
            .collect::<Vec<_>>())
    });
    match cleared {
        Ok(others) if others.is_empty() => {}
        Ok(others) => note(format!("these contexts have had the same login: {}", others.join(", "))),
        Err(error) => note(format!("a context may still have this login: {error:#}")),
    }
    const STAYS: &str = "the token is no longer stored, but it stays valid until it expires";
    match ended {
        Ok(()) => {}
        // It has ended already.
        Err(error) if error.is_denied() => {}
        Err(error) if error.is_not_found() => note(format!("{STAYS}, because the server has a version before 0.4.0")),
        Err(error) => return Err(error).context(STAYS),
    }
    output.done(&format!("logged out of {servers}"))
}

pub(crate) async fn whoami(connection: &Connection, client: &Client, output: &mut Output) -> anyhow::Result<()> {
    let claims = connection.token().as_deref().and_then(Claims::of);
    let (principal, is_admin, mode) = match client.identity().await {
        Ok(it) => (it.principal, Some(it.is_admin), Some(it.access_mode)),
        // A server before version 0.4.0 only shows whether it lets the token in.
        Err(error) if error.is_not_found() => {
            client.metrics().await?;
            let principal = claims
                .as_ref()
                .map_or("anonymous".to_owned(), |it| format!("user:{}", it.sub));
            (principal, None, None)
        }
        Err(error) => return Err(error.into()),
    };
    let (ends_ms, context) = (claims.as_ref().map(Claims::ends_ms), connection.context());
    let result = json!({
        "principal": principal, "is_admin": is_admin, "login_ends_ms": ends_ms, "access_mode": mode, "context": context,
        "servers": connection.server, "namespace": connection.namespace.as_str(),
    });
    let minutes = ends_ms.map(|ms| ms.saturating_sub(Clock::system().wall_ms()) / 60_000);
    let rows = [
        (
            "who",
            principal + if is_admin == Some(true) { " (administrator)" } else { "" },
        ),
        (
            "login ends",
            or_dash(minutes.map(|minutes| format!("in {}", counted(minutes, "minute")))),
        ),
        ("access mode", or_dash(mode)),
        ("context", or_dash(context)),
        ("servers", connection.server.join(",")),
        ("namespace", connection.namespace.to_string()),
    ];
    output.show(&result, |_, output| {
        Ok(rows
            .iter()
            .try_for_each(|(name, value)| output.line(&format!("{name:11}  {value}")))?)
    })
}

/// Succeeds also if no server answers, because people run it to see whether muster is installed.
pub(crate) async fn version(only_client: bool, client: &Client, output: &mut Output) -> anyhow::Result<()> {
    let own = env!("CARGO_PKG_VERSION");
    let server = match only_client {
        true => None,
        false => Some(client.server_version().await),
    };
    let known = server.as_ref().and_then(|server| server.as_ref().ok());
    output.show(&json!({ "client": own, "server": known }), |_, output| {
        output.line(&format!("client  {own}"))?;
        Ok(known.map_or(Ok(()), |version| output.line(&format!("server  {version}")))?)
    })?;
    if let Some(Err(error)) = server {
        note(format!("the version of the server is unknown: {error}"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::Options;

    fn at(url: &str) -> Connection {
        let mut options = Options::default();
        options.server = vec![url.to_owned()];
        options.resolve().unwrap().0
    }

    #[test]
    fn only_the_login_of_a_person_selects_a_context() {
        let mut contexts = Contexts::default();
        remember(&mut contexts, "ann", "token", &at("a:1"), false).unwrap();
        assert_eq!((contexts.all.len(), contexts.current.as_deref()), (1, None));
        remember(&mut contexts, "ann", "token", &at("a:1"), true).unwrap();
        assert_eq!((contexts.all.len(), contexts.current.as_deref()), (1, Some("a:1")));
    }

    #[test]
    fn clusters_at_two_paths_of_one_proxy_get_a_context_each() {
        let mut contexts = Contexts::default();
        remember(&mut contexts, "ann", "of-prod", &at("a:1/prod/nacos"), true).unwrap();
        remember(&mut contexts, "ann", "of-dev", &at("a:1/dev/nacos"), true).unwrap();
        let current = &contexts.all[contexts.current.as_deref().unwrap()];
        assert_eq!(current.prefix.as_deref(), Some("/dev/nacos"));
        assert_eq!(contexts.all["a:1"].token.as_deref(), Some("of-prod"));
    }
}
