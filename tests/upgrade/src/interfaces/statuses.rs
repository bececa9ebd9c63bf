//! Requests to each route of a release, valid and invalid, with the status and the code of each answer.

use super::answers::{METHODS, prepare};
use super::{Interfaces, requests};
use crate::program::Program;
use crate::standalone::Standalone;
use anyhow::Context;
use muster_testkit::Answer;
use std::fs;
use std::path::Path;

/// Has a line `REQUEST => OUTCOME` for each request, in the order of sending.
const FILE: &str = "statuses.txt";
/// The parameters that name something that must exist.
const NAMES: [&str; 6] = ["serviceName", "dataId", "namespaceId", "clientId", "client_id", "role"];
/// Parameters of configurations that the OpenAPI document does not list.
const UNLISTED: [(&str, &str); 2] = [
    ("GET", "tag=unknown"),
    ("POST", "use=longer-than-the-32-characters-of-nacos"),
];

/// Writes what a released program answers into the folder that has its interfaces.
pub(crate) async fn record(program: &Program, release: &Path) -> anyhow::Result<()> {
    let requests = requests_of(&Interfaces::read(release)?);
    let answered = requests.iter().zip(outcomes(program, &requests).await?);
    // A later program may offer more.
    let offered = answered.filter(|(_, outcome)| !outcome.starts_with("501"));
    let lines: Vec<_> = offered
        .map(|(request, outcome)| format!("{request} => {outcome}\n"))
        .collect();
    Ok(fs::write(release.join(FILE), lines.concat())?)
}

/// Sends the requests of a release to `program`. Returns `status REQUEST => OUTCOME, now OUTCOME` for each that has another answer.
///
/// # Errors
/// Fails if the node does not answer, or if the file cannot be read.
pub async fn changed(program: &Program, release: &Path) -> anyhow::Result<Vec<String>> {
    let file = fs::read_to_string(release.join(FILE))?;
    let recorded: Option<Vec<_>> = file.lines().map(|line| line.split_once(" => ")).collect();
    let recorded = recorded.context("a line has no outcome")?;
    let requests: Vec<_> = recorded.iter().map(|&(request, _)| request.to_owned()).collect();
    let both = recorded.into_iter().zip(outcomes(program, &requests).await?);
    let changed = both.filter(|((_, before), now)| before != now);
    Ok(changed
        .map(|((request, before), now)| format!("status {request} => {before}, now {now}"))
        .collect())
}

fn requests_of(released: &Interfaces) -> Vec<String> {
    let mut routes: Vec<_> = released
        .names("route")
        .filter_map(|route| route.split_once(' '))
        .collect();
    // A stream of events has no end.
    routes.retain(|(_, path)| !path.ends_with("/events"));
    routes.sort_by_key(|&(method, path)| (path, METHODS.iter().position(|known| *known == method)));
    let mut all = Vec::new();
    for (number, (method, path)) in routes.into_iter().enumerate() {
        let query = |unknown: &[&str]| {
            let pair = |name: &String| match requests::value(path, name)? {
                // With a number, because an earlier request can create what it names.
                _ if unknown.contains(&name.as_str()) => Some(format!("{name}=unknown{number}")),
                value => Some(format!("{name}={value}")),
            };
            let names = &released.0[&format!("route {method} {path}")];
            names.iter().filter_map(pair).collect::<Vec<_>>().join("&")
        };
        let mut queries = vec![String::new(), query(&NAMES), query(&[])];
        queries.dedup();
        if path.ends_with("/cs/config") || path.ends_with("/cs/configs") {
            let unlisted = UNLISTED.iter().filter(|(with, _)| *with == method);
            queries.extend(unlisted.map(|(_, pair)| format!("{}&{pair}", query(&[]))));
        }
        let path = path.replace(['{', '}'], "");
        all.extend(queries.iter().map(|query| format!("{method} {path}?{query}")));
    }
    let of_eureka = requests::UNDOCUMENTED
        .iter()
        .filter(|request| request.contains("/eureka/"));
    all.extend(of_eureka.flat_map(|&request| [request.replacen("CART", "UNKNOWN", 1), request.to_owned()]));
    all.dedup();
    all
}

async fn outcomes(program: &Program, sent: &[String]) -> anyhow::Result<Vec<String>> {
    let standalone = Standalone::empty(program, &[]).await?;
    let api = prepare(&standalone).await?;
    let (mut all, mut last_path) = (Vec::new(), "");
    for request in sent {
        let path = request.split([' ', '?']).nth(1).context("no path")?;
        requests::set_up(&api, |part| path != last_path && path.contains(part)).await?;
        last_path = path;
        all.push(outcome(&api.send(request).await.context(request.clone())?));
    }
    Ok(all)
}

/// Returns the status, and the code if the answer is JSON and has one. OAuth2 calls its code `error`.
fn outcome(answer: &Answer) -> String {
    let json = answer.json().ok();
    let code = json.as_ref().and_then(|json| {
        json.get("code")
            .or_else(|| json.get("error_description").and(json.get("error")))
    });
    code.map_or_else(|| answer.status.to_string(), |code| format!("{} {code}", answer.status))
}
