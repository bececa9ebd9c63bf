//! Counts the CPU instructions of a call with callgrind. They are the same whatever else the machine does.
//!
//! The whole server runs under callgrind. When it has started and the services exist, its counters are set to zero. Then it
//! receives calls on one connection. All instructions outside the kernel count, also those of background work, so two runs differ
//! by a few percent.
//!
//! Some calls are made a second time, by a user who has logged in, to a server that enforces access control.

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use muster_benches::load::{Protocol, Scenario, Shape, send};
use muster_benches::peers::{Program, start_program};
use muster_testkit::{Http, free_port, login, muster};
use serde_json::{Map, Value, json};
use std::path::{Path, PathBuf};
use std::process::Command;

const PATHS: [(Scenario, Protocol); 5] = [
    (Scenario::Register, Protocol::Http),
    (Scenario::Beat, Protocol::Http),
    (Scenario::List, Protocol::Http),
    (Scenario::Register, Protocol::Grpc),
    (Scenario::List, Protocol::Grpc),
];
/// Those that are measured with access control, too.
const WITH_LOGIN: [(Scenario, Protocol); 3] = [
    (Scenario::Beat, Protocol::Http),
    (Scenario::List, Protocol::Http),
    (Scenario::Register, Protocol::Grpc),
];
/// How much more a call with access control may cost, in percent.
const LOGIN_MARGIN: u64 = 3;
const PASSWORD: &str = "secret";
const CALLS: u64 = 6_000;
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
    /// How much more a call may cost than recorded before the check fails, in percent
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u64).range(1..=100))]
    margin: u64,
    /// Compare with the recorded figures. Without it, the new figures are recorded
    #[arg(long)]
    check: bool,
    /// How often each call is counted. The lowest figure is used, because background work only adds instructions
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..=20))]
    rounds: u64,
    /// Leave out the calls with a login
    #[arg(long)]
    skip_logins: bool,
}

impl Instructions {
    pub(crate) async fn run(self) -> Result<()> {
        let kept = self.check.then(|| self.read()).transpose()?;
        let (mut figures, mut worse) = (Map::new(), Vec::new());
        println!("{:20} {:>12} {:>12} {:>8}", "call", "instructions", "kept", "ratio");
        for (scenario, protocol) in PATHS {
            let name = name(scenario, protocol);
            let each = self.each(scenario, protocol, false).await?;
            let before = kept.as_ref().and_then(|kept| kept.get(&name)?.as_u64());
            ensure!(
                !self.check || before.is_some(),
                "{} has no figure of {name}",
                self.kept.display()
            );
            if !is_within(&name, each, before, self.margin) {
                worse.push(name.clone());
            }
            figures.insert(name, json!(each));
        }
        if !self.skip_logins {
            println!(
                "{:20} {:>12} {:>12} {:>8}",
                "with a login", "instructions", "without", "ratio"
            );
            for (scenario, protocol) in WITH_LOGIN {
                let name = name(scenario, protocol);
                let open = figures.get(&name).and_then(Value::as_u64);
                let each = self.each(scenario, protocol, true).await?;
                if !is_within(&name, each, open, LOGIN_MARGIN) {
                    worse.push(format!("{name} with a login"));
                }
            }
        }
        if !self.check {
            std::fs::write(&self.kept, format!("{:#}\n", Value::Object(figures)))?;
        }
        ensure!(worse.is_empty(), "too expensive: {}", worse.join(", "));
        Ok(())
    }

    /// Returns the instructions of one call.
    async fn each(&self, scenario: Scenario, protocol: Protocol, with_login: bool) -> Result<u64> {
        let mut lowest = u64::MAX;
        for _ in 0..self.rounds {
            lowest = lowest.min(total(scenario, protocol, with_login).await?);
        }
        Ok(lowest / CALLS)
    }

    fn read(&self) -> Result<Map<String, Value>> {
        let text = std::fs::read_to_string(&self.kept).with_context(|| self.kept.display().to_string())?;
        Ok(serde_json::from_str(&text)?)
    }
}

fn name(scenario: Scenario, protocol: Protocol) -> String {
    let protocol = if protocol == Protocol::Http { "http" } else { "grpc" };
    format!("{} {protocol}", scenario.name())
}

/// Prints a figure beside the recorded one. Returns whether it is at most `margin` percent higher.
fn is_within(name: &str, each: u64, other: Option<u64>, margin: u64) -> bool {
    let ratio = other.map(|other| each as f64 / other as f64);
    let shown = ratio.map_or("-".to_owned(), |ratio| format!("{ratio:.3}"));
    let other = other.map_or("-".to_owned(), |other| other.to_string());
    println!("{name:20} {each:>12} {other:>12} {shown:>8}");
    ratio.is_none_or(|ratio| ratio <= 1.0 + margin as f64 / 100.0)
}

/// Lets all clients of this process log in as a user who may read and change every service.
async fn log_in(server: &Program) -> Result<()> {
    let (http, address) = (Http::new(), server.http.to_string());
    let post = async |path: &str, parameters: &[(&str, &str)]| {
        let path = format!("/nacos/v3/auth/{path}");
        http.post(&address, &path, parameters).await?.ok()
    };
    post("user/admin", &[("password", PASSWORD)]).await?;
    login::act_as(Some(login::log_in(&http, &address, "nacos", PASSWORD).await?));
    post("user", &[("username", "load"), ("password", PASSWORD)]).await?;
    post("role", &[("role", "load"), ("username", "load")]).await?;
    let everything = [("role", "load"), ("resource", "public:*:*"), ("action", "rw")];
    post("permission", &everything).await?;
    login::act_as(Some(login::log_in(&http, &address, "load", PASSWORD).await?));
    Ok(())
}

/// Returns the instructions of a server for some calls, with or without a login.
async fn total(scenario: Scenario, protocol: Protocol, with_login: bool) -> Result<u64> {
    let port = free_port()?;
    let folder = tempfile::tempdir()?;
    let counts = folder.path().join("counts");
    let mut command = Command::new("valgrind");
    muster_testkit::confine(&mut command)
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
    login::act_as(None);
    if with_login {
        log_in(&server).await.context("the login")?;
    }
    let process = server.pid();
    send(scenario, protocol, &server, &SHAPE, CALLS, || {
        control("--zero", process)
    })
    .await?;
    control("--dump", process)?;
    server.stop().await?;
    // The first dump has the figures. The end of the process writes another one.
    read_total(&counts.with_extension("1"))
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
