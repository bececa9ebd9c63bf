//! `muster migrate move` and `muster migrate back`.

use super::command::ClientArgs;
use super::print;
use crate::output::{Output, note};
use anyhow::{Context, ensure};
use muster_model::is_same_host;
use muster_sdk::Client;
use muster_sdk::migration::{MOVED_MAX, MigrationClient, MigrationReport, MissingKind, MovedClients, Side};

/// The ids of the connections that register the service with the name of `--app`, and that of `--service`.
#[derive(Default)]
struct Registering {
    app: Vec<String>,
    service: Vec<String>,
}

async fn registering(
    side: Side,
    clients: &[MigrationClient],
    args: &ClientArgs,
    client: &Client,
) -> anyhow::Result<Registering> {
    let mut found = Registering::default();
    if let Some(service) = &args.service {
        found.service = client.clients_of_service(side, service).await?;
    }
    if let Some(app) = args
        .app
        .as_ref()
        .filter(|_| clients.iter().any(|it| it.is_connection && it.app.is_empty()))
    {
        found.app = client.clients_of_service(side, app).await?;
    }
    Ok(found)
}

fn fits_all_options(client: &MigrationClient, args: &ClientArgs, found: &Registering) -> bool {
    let fits_app = match &args.app {
        None => true,
        Some(app) if *app == client.app => true,
        // Spring Cloud Alibaba names no application, but registers a service with its name.
        Some(_) => client.app.is_empty() && found.app.contains(&client.id),
    };
    let fits_host = args.host.as_ref().is_none_or(|host| is_same_host(host, &client.host));
    let fits_service = args.service.is_none() || found.service.contains(&client.id);
    fits_app && fits_host && fits_service
}

/// Returns the connections that the options name. Those of one application on one host stay together.
fn chosen<'c>(clients: &'c [MigrationClient], args: &ClientArgs, found: &Registering) -> Vec<&'c MigrationClient> {
    let connections = clients.iter().filter(|it| it.is_connection);
    let mut named: Vec<_> = connections.filter(|it| fits_all_options(it, args, found)).collect();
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
    let report = client.migration_status().await?;
    let link = report.status.nacos.as_ref().context(print::NO_LINK)?;
    ensure!(link.error.is_none(), "{}", link.error.clone().unwrap_or_default());
    let (clients, side, from, target) = match to {
        Side::Muster => (&link.clients_at_nacos, Side::Nacos, "Nacos", "muster"),
        Side::Nacos => (&link.clients_at_muster, Side::Muster, "muster", "Nacos"),
    };
    if !force {
        check_target(to, &report)?;
    }
    let chosen = chosen(clients, args, &registering(side, clients, args, client).await?);
    if chosen.is_empty() && (args.app.is_some() || args.service.is_some() || args.host.is_some()) {
        // It is no mistake to name clients that have moved already, or that use HTTP.
        let moved = if to == Side::Muster {
            &link.clients_at_muster
        } else {
            &link.clients_at_nacos
        };
        let uses_http = link.clients_at_nacos.iter().any(|it| !it.is_connection) || link.version.starts_with("1.");
        let has_moved = !self::chosen(moved, args, &registering(to, moved, args, client).await?).is_empty();
        ensure!(
            has_moved || uses_http,
            "no client on either side fits these options; `muster migrate status --output json` lists all"
        );
        note(format!("no gRPC client at {from} fits these options"));
    }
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
    match to {
        Side::Muster => name_silent_servers(&report),
        Side::Nacos => Ok(()),
    }
}

/// Refuses a side at which clients could fail.
fn check_target(to: Side, report: &MigrationReport) -> anyhow::Result<()> {
    match to {
        Side::Muster => {
            let lacking = report.reasons(|kind| matches!(kind, MissingKind::Configs | MissingKind::Unread));
            ensure!(
                lacking.is_empty(),
                "{}; see `muster migrate status`, or use --force",
                lacking.join("; ")
            );
        }
        Side::Nacos => ensure!(
            !report.has_unsafe_key,
            "Nacos refuses the tokens of muster, so clients that have logged in at muster can lose their instances; restart the \
             clients instead, or use --force"
        ),
    }
    Ok(())
}

/// Fails if a server of Nacos may have clients that were not asked. One that is down has none.
fn name_silent_servers(report: &MigrationReport) -> anyhow::Result<()> {
    if report.dead_servers > 0 && report.dead_servers == report.unknown_servers.len() {
        report.unknown_servers.iter().for_each(note);
        return Ok(());
    }
    let unknown = report.reasons(|kind| kind == MissingKind::UnknownClients);
    ensure!(
        unknown.is_empty(),
        "some clients may not have moved; {}",
        unknown.join("; ")
    );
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
            client("5", "c", ""),
        ];
        let ids = |app: Option<&str>, host: Option<&str>, share| {
            let (app, host) = (app.map(str::to_owned), host.map(str::to_owned));
            let found = Registering {
                app: ["4", "5"].map(str::to_owned).into(),
                ..Registering::default()
            };
            chosen(
                &clients,
                &ClientArgs {
                    app,
                    service: None,
                    host,
                    share,
                },
                &found,
            )
            .iter()
            .map(|it| it.id.as_str())
            .collect::<Vec<_>>()
        };
        assert_eq!(ids(None, None, Some(1)), ["1", "3"]);
        assert_eq!(ids(None, None, Some(100)), ["1", "3", "2", "4", "5"]);
        assert_eq!(ids(Some("orders"), None, None), ["5"]);
        assert_eq!(ids(Some("x"), Some("b"), None), ["2"]);
    }
}
