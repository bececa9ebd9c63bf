//! All clients use one service. After every change each of them must list the same instances.

use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use serde_json::Value;

use crate::program::{Output, first_port};
use crate::report::{Report, Row};
use crate::scene::{Programs, Scene};
use crate::steps::Client;

/// Clients with pushes see a change at once, others poll every 10 s (`cacheMillis` of Nacos).
const AGREED_WITHIN: Duration = Duration::from_secs(20);

/// Spreads the clients over the nodes. Returns when all wait for commands, and fails if one ends before that.
pub(crate) fn start(scene: &Scene, clients: &[&'static Client]) -> Result<Programs> {
    let addresses = &scene.addresses;
    let mut programs = scene.start(clients, "mixed", |index| {
        vec![addresses[index % addresses.len()].clone()]
    })?;
    // The start of the programs takes seconds, which must not be measured.
    let mut starting = clients.len();
    while starting > 0 {
        match programs.next() {
            None => bail!("{starting} programs have not started in the time of the scenario"),
            Some((who, Output::End)) => {
                let program = &mut programs.all[who];
                let early = format!("the {} program ended too early", program.client.label());
                bail!(program.failure().unwrap_or(early));
            }
            Some((_, Output::Line(line))) => starting -= usize::from(line.get("ask").is_some()),
        }
    }
    Ok(programs)
}

/// The instance that a client registers with `register 70 WEIGHT`, as all list it.
pub(crate) fn host(index: usize, weight: usize) -> String {
    format!("{}/{weight}/true", first_port(index) + 70)
}

/// Each client makes a change in turn, and then all must list it.
pub(crate) fn play(scene: &Scene, clients: &[&'static Client], report: &mut Report) -> Result<()> {
    let clients: Vec<_> = clients.iter().copied().filter(|client| client.mixed).collect();
    let clients = clients.as_slice();
    let mut programs = start(scene, clients)?;
    let mut expected: Vec<String> = Vec::new();
    for (index, client) in clients.iter().enumerate() {
        let step = format!("{}_registers", client.label());
        expected.push(host(index, index + 1));
        change(
            &mut programs,
            clients,
            report,
            &step,
            index,
            &format!("register 70 {}", index + 1),
            &expected,
        );
    }
    expected[0] = host(0, 9);
    change(
        &mut programs,
        clients,
        report,
        "weight_changes",
        0,
        "register 70 9",
        &expected,
    );
    for (index, client) in clients.iter().enumerate() {
        let step = format!("{}_leaves", client.label());
        expected.remove(0);
        change(&mut programs, clients, report, &step, index, "deregister 70", &expected);
    }
    for program in &mut programs.all {
        program.answer("end");
    }
    Ok(())
}

/// Lets one client make a change. Then asks all for their lists until these are as expected.
pub(crate) fn change(
    programs: &mut Programs,
    clients: &[&'static Client],
    report: &mut Report,
    step: &str,
    by: usize,
    command: &str,
    expected: &[String],
) {
    let mut sorted = expected.to_vec();
    sorted.sort();
    let start = Instant::now();
    let (mut result, mut detail) = ("ok", String::new());
    if let Err(error) = send(programs, by, command) {
        (result, detail) = ("fail", error);
    }
    // Some clients ignore an empty list, whatever the server does.
    let mut open: Vec<usize> = (0..clients.len())
        .filter(|&index| clients[index].takes_empty || !sorted.is_empty())
        .collect();
    let mut lists = vec![String::new(); clients.len()];
    while result == "ok" && !open.is_empty() && start.elapsed() < AGREED_WITHIN {
        open.retain(|&index| {
            let listed = send(programs, index, "list");
            let agrees = listed.as_ref() == Ok(&sorted);
            if agrees {
                detail.push_str(&format!(
                    "{} {:.0}, ",
                    clients[index].label(),
                    start.elapsed().as_secs_f64() * 1000.0
                ));
            }
            lists[index] = format!("{listed:?}");
            !agrees
        });
        std::thread::sleep(Duration::from_millis(20));
    }
    if result == "ok" && !open.is_empty() {
        let apart: Vec<_> = open
            .iter()
            .map(|&index| format!("{} lists {}", clients[index].label(), lists[index]))
            .collect();
        (result, detail) = ("fail", format!("expected {sorted:?}, but {}", apart.join("; ")));
    }
    report.push(Row {
        client: "mixed".to_owned(),
        version: String::new(),
        step: step.to_owned(),
        result: result.to_owned(),
        ms: Some(start.elapsed().as_secs_f64() * 1000.0),
        detail: detail.trim_end_matches(", ").to_owned(),
    });
}

/// Sends a command to one client and returns the instances in its answer.
pub(crate) fn send(programs: &mut Programs, index: usize, command: &str) -> Result<Vec<String>, String> {
    programs.all[index].answer(command);
    loop {
        match programs.next() {
            None => return Err("the time of the scenario is over".to_owned()),
            Some((who, Output::End)) if who == index => return Err("its program ended".to_owned()),
            Some((who, Output::Line(line))) if who == index && line.get("done").is_some() => {
                if let Some(error) = line.get("error").and_then(Value::as_str) {
                    return Err(error.to_owned());
                }
                let hosts = line.get("hosts").and_then(Value::as_array).cloned().unwrap_or_default();
                let mut hosts: Vec<_> = hosts.iter().filter_map(Value::as_str).map(str::to_owned).collect();
                hosts.sort();
                return Ok(hosts);
            }
            Some(_) => {}
        }
    }
}
