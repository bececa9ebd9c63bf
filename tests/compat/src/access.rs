//! All clients lose the permission to write, and get it back. Then their logins end, and they log in again.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::Result;

use crate::accounts;
use crate::mixed::{change, host, send, start};
use crate::nodes::Nodes;
use crate::report::{Report, Row};
use crate::scene::Scene;
use crate::steps::Client;

/// How long a login lasts. Java clients try to renew it every 5 s in its last tenth, or a minute after a refusal.
pub(crate) const LOGIN: Duration = Duration::from_secs(100);
/// When all nodes know a changed permission.
const KNOWN_WITHIN: Duration = Duration::from_secs(1);

pub(crate) fn play(scene: &Scene, nodes: &Nodes, clients: &[&'static Client], report: &mut Report) -> Result<()> {
    let mut programs = start(scene, clients)?;
    let first_logins_end = Instant::now() + LOGIN;
    // The next logins get tokens of the new key, and those of the old one stay valid.
    accounts::rotate_key(nodes)?;

    accounts::replace_permission(nodes, "rw", "r")?;
    thread::sleep(KNOWN_WITHIN);
    for (index, client) in clients.iter().enumerate() {
        let begun = Instant::now();
        let (result, detail) = match send(&mut programs, index, "register 70 1") {
            Ok(_) => ("fail", "it can register without the permission".to_owned()),
            // A program that has ended or hangs gives an error, too.
            Err(error) if send(&mut programs, index, "list").is_ok() => ("ok", error),
            Err(error) => ("fail", format!("it cannot list either, after: {error}")),
        };
        report.push(Row {
            client: "access".to_owned(),
            version: String::new(),
            step: format!("{}_is_refused", client.label()),
            result: result.to_owned(),
            ms: Some(begun.elapsed().as_secs_f64() * 1000.0),
            detail,
        });
    }

    accounts::replace_permission(nodes, "r", "rw")?;
    thread::sleep(KNOWN_WITHIN);
    // Some clients repeat a refused registration until it succeeds.
    for index in 0..clients.len() {
        let _ = send(&mut programs, index, "deregister 70");
    }
    let mut expected = Vec::new();
    for (index, client) in clients.iter().enumerate() {
        let step = format!("{}_is_allowed", client.label());
        expected.push(host(index, 1));
        change(&mut programs, clients, report, &step, index, "register 70 1", &expected);
    }

    thread::sleep(first_logins_end.saturating_duration_since(Instant::now()) + KNOWN_WITHIN);
    for (index, client) in clients.iter().enumerate() {
        let step = format!("{}_has_logged_in_again", client.label());
        expected[index] = host(index, 2);
        change(&mut programs, clients, report, &step, index, "register 70 2", &expected);
    }
    for program in &mut programs.all {
        program.answer("end");
    }
    Ok(())
}
