//! `muster migrate move` and `muster migrate back`.

use super::command::ClientArgs;
use super::print;
use crate::output::Output;
use anyhow::{Context, bail, ensure};
use muster_sdk::Client;
use muster_sdk::migration::{MOVED_MAX, MigrationClient, MissingKind, MovedClients, Side};

/// Returns the connections that the options name. Those of one application on one host stay together.
fn chosen<'c>(clients: &'c [MigrationClient], args: &ClientArgs) -> Vec<&'c MigrationClient> {
    let fits = |wanted: &Option<String>, value: &String| wanted.as_ref().is_none_or(|wanted| wanted == value);
    let is_named = |it: &&MigrationClient| it.is_connection && fits(&args.app, &it.app) && fits(&args.host, &it.host);
    let mut named: Vec<_> = clients.iter().filter(is_named).collect();
    named.sort_by(|a, b| (&a.host, &a.app).cmp(&(&b.host, &b.app)));
    let programs: Vec<_> = named.chunk_by(|a, b| (&a.host, &a.app) == (&b.host, &b.app)).collect();
    let count = (programs.len() * usize::from(args.share.unwrap_or(100))).div_ceil(100);
    programs[..count].concat()
}

pub(super) async fn run(
    to: Side,
    args: &ClientArgs,
    force: bool,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    let link = client.migration_status().await?.nacos;
    let link = link.context("there is no link with Nacos; `muster migrate start` creates one")?;
    ensure!(link.error.is_none(), "{}", link.error.unwrap_or_default());
    let (clients, from, target) = match to {
        Side::Muster => (&link.clients_at_nacos, "Nacos", "muster"),
        Side::Nacos => (&link.clients_at_muster, "muster", "Nacos"),
    };
    let mut missing = link.missing.iter();
    if let Some(missing) = missing.find(|it| matches!(it.kind, MissingKind::Configs | MissingKind::Unread)) {
        ensure!(
            force || to == Side::Nacos,
            "{missing}; see `muster migrate status`, or use --force"
        );
    }
    let chosen = chosen(clients, args);
    let (bar, mut all) = (print::progress("moving", chosen.len()), MovedClients::default());
    for group in chosen.chunks(MOVED_MAX) {
        let ids: Vec<_> = group.iter().map(|client| client.id.as_str()).collect();
        let moved = client.move_clients(to, &ids).await?;
        all.moved += moved.moved;
        all.ignored.extend(moved.ignored);
        all.returned.extend(moved.returned);
        bar.inc(group.len() as u64);
    }
    drop(bar);
    output.show(&all, |all, output| {
        for (clients, what) in [
            (
                &all.ignored,
                "These clients ignore the request. They move when they restart, or when Nacos stops:".to_owned(),
            ),
            (
                &all.returned,
                format!("These clients have connected to {from} again. Their address does not lead to {target} yet:"),
            ),
        ] {
            if !clients.is_empty() {
                output.line(&what)?;
                print::clients(clients, output)?;
            }
        }
        Ok(output.line(&format!(
            "{} of {} connections have left {from}",
            all.moved,
            chosen.len()
        ))?)
    })?;
    ensure!(
        all.ignored.is_empty() && all.returned.is_empty(),
        "some clients have not moved"
    );
    let unknown = link.missing.iter().find(|it| it.kind == MissingKind::UnknownClients);
    if let Some(unknown) = unknown.filter(|_| to == Side::Muster) {
        bail!("some clients may not have moved; {unknown}");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_share_has_whole_programs_and_no_http_clients() {
        let client = |id: &str, host: &str, app: &str| MigrationClient {
            id: id.to_owned(),
            host: host.to_owned(),
            app: app.to_owned(),
            is_connection: id != "http",
            ..MigrationClient::default()
        };
        let clients = [
            client("1", "a", "x"),
            client("2", "b", "x"),
            client("3", "a", "x"),
            client("4", "b", "y"),
            client("http", "a", ""),
        ];
        let ids = |app: Option<&str>, host: Option<&str>, share| {
            let (app, host) = (app.map(str::to_owned), host.map(str::to_owned));
            chosen(&clients, &ClientArgs { app, host, share })
                .iter()
                .map(|it| it.id.as_str())
                .collect::<Vec<_>>()
        };
        assert_eq!(ids(None, None, Some(1)), ["1", "3"]);
        assert_eq!(ids(None, None, Some(100)), ["1", "3", "2", "4"]);
        assert_eq!(ids(Some("x"), Some("b"), None), ["2"]);
    }
}
