//! Counts the CPU instructions of a call with callgrind, so that the figure does not depend on the load of the machine.
//!
//! The whole server runs under callgrind, with one worker thread, and receives calls on one connection. Its timers do more work the
//! longer the calls take. So the instructions of the idle server are counted as well, and are subtracted for that time. No lease ends
//! meanwhile. Instructions in the kernel do not count.

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use muster_benches::load::{COUNTED_RUN, Protocol, Scenario, Shape, prepare, switch_checks_off};
use muster_benches::peers::{Program, start_program};
use muster_benches::push::now;
use muster_testkit::{Http, free_port, login, muster};
use serde_json::{Map, Value, json};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// The calls that are counted, and whether the server enforces access control.
const PATHS: [(Scenario, Protocol, bool); 10] = [
    (Scenario::Register, Protocol::Http, false),
    (Scenario::Beat, Protocol::Http, false),
    (Scenario::List, Protocol::Http, false),
    (Scenario::Config, Protocol::Http, false),
    (Scenario::Register, Protocol::Grpc, false),
    (Scenario::List, Protocol::Grpc, false),
    (Scenario::Config, Protocol::Grpc, false),
    (Scenario::Beat, Protocol::Http, true),
    (Scenario::List, Protocol::Http, true),
    (Scenario::Register, Protocol::Grpc, true),
];
/// What access control may add to a call.
const LOGIN_PERCENT_MAX: u64 = 5;
/// A multiple of the intervals of a node's frequent timers.
const IDLE: Duration = Duration::from_secs(5);
const PASSWORD: &str = "secret";
const CALLS: u64 = 12_000;
const SHAPE: Shape = Shape {
    instances: 1_000,
    per_service: 10,
    services: 100,
};

#[derive(Args)]
pub(crate) struct Instructions {
    /// The file with the recorded figures
    #[arg(long, default_value = concat!(env!("CARGO_MANIFEST_DIR"), "/instructions.json"))]
    kept: PathBuf,
    /// How much a call may differ from the recorded figure before the check fails, in percent
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=100))]
    margin: u64,
    /// Compare with the recorded figures. Without it, the new figures are recorded
    #[arg(long)]
    check: bool,
    /// How often each call is counted. The median is used
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..=20))]
    rounds: u64,
    /// Leave out the calls with a login. Their recorded figures stay
    #[arg(long)]
    skip_logins: bool,
}

impl Instructions {
    pub(crate) async fn run(self) -> Result<()> {
        let kept = self.check.then(|| self.read()).transpose()?;
        let (mut figures, mut worse) = (Map::new(), Vec::new());
        println!("{:28} {:>12} {:>12} {:>8}", "call", "instructions", "kept", "ratio");
        for (scenario, protocol, with_login) in PATHS {
            if with_login && self.skip_logins {
                continue;
            }
            let name = name(scenario, protocol, with_login);
            let before = kept.as_ref().and_then(|kept| kept.get(&name)?.as_u64());
            ensure!(
                !self.check || before.is_some(),
                "{} has no figure of {name}",
                self.kept.display()
            );
            let each = self.median(scenario, protocol, with_login).await?;
            if !is_within(&name, each, before, self.margin) {
                worse.push(name.clone());
            }
            let open = figures
                .get(&self::name(scenario, protocol, false))
                .and_then(Value::as_u64);
            ensure!(
                open.is_none_or(|open| each * 100 <= open * (100 + LOGIN_PERCENT_MAX)),
                "{name} needs over {LOGIN_PERCENT_MAX} % more instructions than without"
            );
            figures.insert(name, json!(each));
        }
        if !self.check {
            let mut recorded = if self.skip_logins && self.kept.exists() {
                self.read()?
            } else {
                Map::new()
            };
            recorded.extend(figures);
            std::fs::write(&self.kept, format!("{:#}\n", Value::Object(recorded)))?;
        }
        ensure!(
            worse.is_empty(),
            "these calls differ from the recorded figures: {}",
            worse.join(", ")
        );
        Ok(())
    }

    async fn median(&self, scenario: Scenario, protocol: Protocol, with_login: bool) -> Result<u64> {
        let mut counts = Vec::new();
        for _ in 0..self.rounds {
            counts.push(count(scenario, protocol, with_login).await?);
        }
        counts.sort_unstable();
        Ok(counts[counts.len() / 2])
    }

    fn read(&self) -> Result<Map<String, Value>> {
        let text = std::fs::read_to_string(&self.kept).with_context(|| self.kept.display().to_string())?;
        Ok(serde_json::from_str(&text)?)
    }
}

fn name(scenario: Scenario, protocol: Protocol, with_login: bool) -> String {
    let protocol = if protocol == Protocol::Http { "http" } else { "grpc" };
    let login = if with_login { " with a login" } else { "" };
    format!("{} {protocol}{login}", scenario.name())
}

/// Prints a figure beside the recorded one. Returns whether it differs by at most `margin` percent. A much lower figure means that the call no
/// longer does its work, or that new figures must be recorded.
fn is_within(name: &str, each: u64, other: Option<u64>, margin: u64) -> bool {
    let ratio = other.map(|other| each as f64 / other as f64);
    let shown = ratio.map_or("-".to_owned(), |ratio| format!("{ratio:.3}"));
    let other = other.map_or("-".to_owned(), |other| other.to_string());
    println!("{name:28} {each:>12} {other:>12} {shown:>8}");
    ratio.is_none_or(|ratio| (ratio - 1.0).abs() <= margin as f64 / 100.0)
}

/// Stops the expiry of leases. With a login, it also lets all clients of this process act as a user who may read and change every service.
async fn set_up(server: &Program, with_login: bool) -> Result<()> {
    let (http, address) = (Http::new(), server.http.to_string());
    login::act_as(None);
    if !with_login {
        return switch_checks_off(server.http).await;
    }
    let post = async |path: &str, parameters: &[(&str, &str)]| {
        let path = format!("/nacos/v3/auth/{path}");
        http.post(&address, &path, parameters).await?.ok()
    };
    let token = login::bootstrap_token(&http, &address).await?;
    post("user/admin", &[("password", PASSWORD), ("bootstrapToken", &token)]).await?;
    login::act_as(Some(login::log_in(&http, &address, "nacos", PASSWORD).await?));
    switch_checks_off(server.http).await?;
    post("user", &[("username", "load"), ("password", PASSWORD)]).await?;
    post("role", &[("role", "load"), ("username", "load")]).await?;
    let everything = [("role", "load"), ("resource", "public:*:*"), ("action", "rw")];
    post("permission", &everything).await?;
    login::act_as(Some(login::log_in(&http, &address, "load", PASSWORD).await?));
    Ok(())
}

/// Returns the instructions of one call.
async fn count(scenario: Scenario, protocol: Protocol, with_login: bool) -> Result<u64> {
    let port = free_port()?;
    let folder = tempfile::tempdir()?;
    let counts = folder.path().join("counts");
    let mut command = Command::new("valgrind");
    muster_testkit::confine(&mut command)
        // How often several workers wake each other depends on the load of the machine.
        .env("TOKIO_WORKER_THREADS", "1")
        .arg("--tool=callgrind")
        // Otherwise a thread that waits actively can keep the others from running.
        .arg("--fair-sched=yes")
        .arg(format!("--callgrind-out-file={}", counts.display()))
        .arg(muster()?)
        .args(["server", "--id", "1", "--data-dir", "data", "--listen"])
        .arg(format!("127.0.0.1:{port}"))
        .arg("--members")
        .arg(format!("1@127.0.0.1:{port}"))
        .arg(format!(
            "--set=access.mode={}",
            if with_login { "enforced" } else { "open" }
        ));
    let mut server: Program = start_program(command, port).await.context("under valgrind")?;
    set_up(&server, with_login).await?;
    let (process, calls) = (server.pid(), prepare(scenario, protocol, &server, &SHAPE, CALLS).await?);
    // Each dump sets the counters to zero, and writes a file with the next number.
    let dump = || control("--dump", process).map(|()| now());
    let begun = dump()?;
    let connections = calls.await?;
    let called = dump()?;
    tokio::time::sleep(IDLE).await;
    let rested = dump()?;
    if scenario.wants_instances() {
        check_instances(&server).await?;
    }
    drop(connections);
    server.stop().await?;
    let (busy, idle) = (
        read_total(&counts.with_extension("2"))?,
        read_total(&counts.with_extension("3"))?,
    );
    let background = idle as f64 * (called - begun).div_duration_f64(rested - called);
    Ok(busy.saturating_sub(background as u64) / CALLS)
}

/// Fails if the first service lacks instances. Calls about missing instances succeed too, with fewer instructions.
async fn check_instances(server: &Program) -> Result<()> {
    let (address, service) = (server.http.to_string(), format!("{COUNTED_RUN}-0"));
    let query = [("serviceName", service.as_str()), ("healthyOnly", "true")];
    let answer = Http::new().get(&address, "/nacos/v1/ns/instance/list", &query).await?;
    let listed = answer.ok()?.json()?["hosts"].as_array().map_or(0, Vec::len);
    ensure!(
        listed as u64 == SHAPE.per_service,
        "{service} has {listed} healthy instances instead of {}",
        SHAPE.per_service
    );
    Ok(())
}

fn control(what: &str, process: u32) -> Result<()> {
    let done = Command::new("callgrind_control")
        .args([what, &process.to_string()])
        .output()
        .context("callgrind_control, which comes with valgrind")?;
    let said = String::from_utf8_lossy(&done.stdout);
    ensure!(
        done.status.success() && said.contains("OK"),
        "callgrind_control {what}: {said}"
    );
    Ok(())
}

fn read_total(counts: &Path) -> Result<u64> {
    let text = std::fs::read_to_string(counts).context("callgrind has written nothing")?;
    let Some(total) = text.lines().rev().find_map(|line| line.strip_prefix("totals: ")) else {
        bail!("callgrind tells no total");
    };
    Ok(total.trim().parse()?)
}
