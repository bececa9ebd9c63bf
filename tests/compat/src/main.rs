//! `cargo xtask compat [NAME ...]`: runs real clients of Nacos, Eureka and Zipkin against real nodes.
//!
//! The client programs are beside `src`, one folder for each language. They print a line of JSON for each step. This command
//! installs them, starts nodes in a network namespace ([`place`]), runs the programs, ends a node while they use it, and prints a
//! table. It fails if a step fails or a required step ([`steps`]) is missing.
#![allow(
    clippy::print_stdout,
    clippy::disallowed_methods,
    reason = "a program for the terminal that waits for other programs, in real time"
)]

mod access;
mod accounts;
mod certificates;
mod folders;
mod mixed;
mod nodes;
mod place;
mod program;
mod reference;
mod report;
mod scene;
mod steps;

use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

use anyhow::{Context, Result, bail, ensure};
use clap::Parser;
use muster_testkit::muster;

use certificates::Certificates;
use folders::{cache, folder};
use nodes::{Nodes, Plan};
use report::Report;
use scene::{Ending, Scene, Victim, Way};
use steps::Client;

/// The port of Nacos and those that `muster dev` adds. gRPC uses each port + 1000, the members + 1001.
const PORTS: &[u16] = &[8848, 8858, 8868];

/// Up to this many clients take their steps in one group. More run in two groups, because they would slow each other down on two cores.
const ONE_GROUP_MAX: usize = 5;

/// On the reference deployment, nginx and TLS need CPU time too. So the second group, which has most of the JVMs, runs in parts.
const REFERENCE_GROUP_MAX: usize = 3;

/// In the order in which they run.
const SCENARIOS: [&str; 9] = [
    "steps",
    "config",
    "mixed",
    "failover",
    "stop",
    "skew",
    "access",
    "tls",
    "migration",
];

/// The port of the Eureka servers that muster replaces, their default one.
const EUREKA_PORT: u16 = 8761;

/// Runs real clients of Nacos, Eureka and Zipkin against three nodes
#[derive(Parser)]
#[command(
    bin_name = "cargo xtask compat",
    after_help = "--release builds the server with optimisations"
)]
struct Options {
    /// Clients: node, java, python, python-1.0, go, go2, python-2, python-3, rust, java-2.0, java-2.4, java-3, spring, dubbo,
    /// eureka-python, eureka-node, zipkin-python, zipkin-node; those that all leaves out: dubbo-2.7, dubbo-modes, zipkin,
    /// zipkin-java, eureka-spring, eureka-spring-2021, eureka-netflix-1.10, eureka-netflix-2.0, eureka-nacos, eureka-server;
    /// scenarios: steps, config, mixed, failover, stop, skew, access, tls, migration; or all
    #[arg(default_value = "all")]
    names: Vec<String>,
    /// Use these three running servers instead of starting some; separated by commas
    #[arg(long, value_delimiter = ',')]
    servers: Vec<String>,
    /// Use this server instead of building one
    #[arg(long)]
    bin: Option<PathBuf>,
    /// Where the nodes listen: 127.0.0.1, as with `muster dev`, or an address of the network namespace
    #[arg(long, default_value = place::ADDRESS)]
    listen: Ipv4Addr,
    /// Enforce access control, and let all clients log in
    #[arg(long, conflicts_with = "servers")]
    login: bool,
    /// Use the reference deployment: all clients log in, and go through its nginx. It has the scenarios steps, config and mixed, and no
    /// collector for Zipkin's clients
    #[arg(long, conflicts_with_all = ["servers", "listen", "login"])]
    reference: bool,
    /// Run only these scenarios
    #[arg(long, value_delimiter = ',')]
    only: Vec<String>,
    /// Also write the table to this file as Markdown
    #[arg(long)]
    markdown: Option<PathBuf>,
    /// The server to start. The command sets this when it runs itself again in the namespace
    #[arg(long, hide = true)]
    inside: Option<PathBuf>,
}

fn main() -> Result<()> {
    let args: &[String] = &std::env::args().skip(1).collect::<Vec<_>>();
    if let Some(("compare", args)) = args.split_first().map(|(first, args)| (first.as_str(), args)) {
        return compare(args);
    }
    let options = Options::parse();
    let mut clients = chosen(&options.names)?;
    if options.reference {
        clients = on_reference(&options, clients)?;
    }
    if options.inside.is_some() {
        if !options.reference {
            place::set_up(&cache())?;
        }
        return play(&options, &clients);
    }
    install(&clients)?;
    if !options.servers.is_empty() {
        ensure!(
            options.servers.len() == 3,
            "--servers takes three addresses, not {}",
            options.servers.len()
        );
        return play(&options, &clients);
    }
    let bin = match &options.bin {
        Some(bin) => bin
            .canonicalize()
            .with_context(|| format!("no server at {}", bin.display()))?,
        None => muster()?.to_owned(),
    };
    if options.reference {
        reference::enter(args, &bin)
    } else {
        place::enter(args, &bin)
    }
}

/// Sends the same requests to muster and to real Nacos and Eureka servers.
fn compare(args: &[String]) -> Result<()> {
    let script = folder().join("compare/compare.py");
    let mut command = Command::new("python3");
    command.arg("-B").arg(&script).arg("--bin").arg(muster()?).args(args);
    let status = command.status().context("cannot run python3")?;
    ensure!(status.success(), "{} failed: {status}", script.display());
    Ok(())
}

/// Returns the named clients. `all`, or only names of scenarios, adds those that run by default.
fn chosen(names: &[String]) -> Result<Vec<&'static Client>> {
    for name in names {
        let known =
            name == "all" || SCENARIOS.contains(&name.as_str()) || steps::clients().any(|client| client.name == name);
        ensure!(known, "no client or scenario {name:?}; see --help");
    }
    let all = names.iter().any(|name| name == "all") || names.iter().all(|name| SCENARIOS.contains(&name.as_str()));
    Ok(steps::clients()
        .filter(|client| all && client.in_all() || names.iter().any(|name| name == client.name))
        .collect())
}

/// Returns the clients that the reference deployment serves. Fails if the options name a client or a scenario that cannot run there.
fn on_reference(options: &Options, mut clients: Vec<&'static Client>) -> Result<Vec<&'static Client>> {
    for name in options.names.iter().chain(&options.only).map(String::as_str) {
        let changes_nodes = SCENARIOS.contains(&name) && !reference::SCENARIOS.contains(&name);
        ensure!(
            !changes_nodes && !steps::needs_collector(name),
            "{name} does not run with --reference; see --help"
        );
    }
    clients.retain(|client| !steps::needs_collector(client.name));
    Ok(clients)
}

fn install(clients: &[&Client]) -> Result<()> {
    let script = folder().join("install.sh");
    let mut names: Vec<_> = clients.iter().map(|client| client.install).collect();
    names.dedup();
    println!("installing {}", names.join(", "));
    let start = Instant::now();
    let status = Command::new("bash")
        .arg(&script)
        .args(&names)
        .status()
        .context("cannot run bash")?;
    ensure!(status.success(), "{} failed: {status}", script.display());
    println!("installed in {:.1} s", start.elapsed().as_secs_f64());
    Ok(())
}

/// Whether a scenario runs: those given by name or `--only`, otherwise all. `mixed` runs by default only with all clients, and `access`
/// only with logins.
fn wanted(options: &Options, scenario: &str, every_client: bool) -> bool {
    if options.reference && !reference::SCENARIOS.contains(&scenario) {
        return false;
    }
    let named: Vec<_> = options
        .names
        .iter()
        .filter(|name| SCENARIOS.contains(&name.as_str()))
        .collect();
    match (options.only.as_slice(), named.as_slice()) {
        ([], []) => match scenario {
            "mixed" => every_client,
            "access" => options.login,
            _ => true,
        },
        ([], named) => named.iter().any(|name| *name == scenario),
        (only, _) => only.iter().any(|name| name == scenario),
    }
}

/// Runs the scenarios one after another and prints the table.
fn play(options: &Options, clients: &[&'static Client]) -> Result<()> {
    scene::clear_logs()?;
    let start = Instant::now();
    let mut report = Report::default();
    let played = play_all(options, clients, &mut report);
    report.print();
    let has_passed = played.is_ok() && report.bad() == 0;
    let logs = if has_passed { scene::logs() } else { scene::keep_logs()? };
    println!(
        "{} steps in {:.0} s; logs in {}",
        report.len(),
        start.elapsed().as_secs_f64(),
        logs.display()
    );
    if let Some(path) = &options.markdown {
        report.write_markdown(path)?;
    }
    played?;
    match report.bad() {
        0 => Ok(()),
        bad => {
            report.print_failed();
            bail!("{bad} of {} steps failed or are missing", report.len())
        }
    }
}

fn play_all(options: &Options, clients: &[&'static Client], report: &mut Report) -> Result<()> {
    let every_client = steps::clients()
        .filter(|client| client.in_all() && client.mixed)
        .all(|client| clients.iter().any(|playing| playing.name == client.name));
    // The clients that have steps in the scenario.
    let taking_part = |scenario: &str, steps: fn(&Client) -> &'static [&'static str]| -> Vec<&'static Client> {
        let playing = wanted(options, scenario, every_client);
        let clients = clients.iter().copied();
        clients.filter(|client| playing && !steps(client).is_empty()).collect()
    };
    let endings = [
        Ending {
            scenario: "failover",
            victim: Victim::Leader,
            way: Way::Kill,
            steps: |client| client.failover,
        },
        Ending {
            scenario: "stop",
            victim: Victim::Leader,
            way: Way::Terminate,
            steps: |client| client.stop,
        },
    ];
    let stepping = taking_part("steps", |client| client.steps);
    let configuring = taking_part("config", |client| client.config);
    let ending = endings.map(|ending| (taking_part(ending.scenario, ending.steps), ending));
    let mixed = wanted(options, "mixed", every_client);
    if mixed || !stepping.is_empty() || !configuring.is_empty() || ending.iter().any(|(group, _)| !group.is_empty()) {
        let (scene, mut nodes) = first_scene(options)?;
        for group in groups(options, &stepping) {
            scene.steps(&group, report)?;
        }
        if !configuring.is_empty() {
            scene.independent("config", &configuring, report, |client| client.config)?;
        }
        if mixed {
            mixed::play(&scene, clients, report)?;
        }
        for (group, ending) in &ending {
            if !group.is_empty()
                && let Some(nodes) = &mut nodes
            {
                scene.ending(nodes, ending, group, report)?;
            }
        }
    }
    let Some(bin) = &options.inside else {
        println!("skipped: scenarios that stop or configure nodes, which this command did not start");
        return Ok(());
    };
    skewed(options, bin, &taking_part("skew", |client| client.skew), report)?;
    if wanted(options, "access", every_client) {
        let clients: Vec<_> = clients.iter().copied().filter(|client| client.mixed).collect();
        accessing(options, bin, &clients, report)?;
    }
    through_tls(options, bin, &taking_part("tls", |client| client.tls), report)?;
    migration(options, bin, &taking_part("migration", steps::migration), report)
}

/// Returns the groups of clients that take their steps at the same time.
fn groups(options: &Options, clients: &[&'static Client]) -> Vec<Vec<&'static Client>> {
    let are_few = clients.len() <= ONE_GROUP_MAX;
    let (first, second): (Vec<_>, Vec<_>) = clients.iter().partition(|client| are_few || client.stop.is_empty());
    let size = if options.reference {
        REFERENCE_GROUP_MAX
    } else {
        usize::MAX
    };
    let mut groups = vec![first];
    groups.extend(second.chunks(size).map(<[_]>::to_vec));
    groups.retain(|group| !group.is_empty());
    groups
}

/// Returns the scene of the scenarios that share a cluster, and its nodes if this command has started them.
fn first_scene(options: &Options) -> Result<(Scene, Option<Nodes>)> {
    match &options.inside {
        None => Ok((Scene::new(options.servers.clone(), Vec::new())?, None)),
        Some(bin) if options.reference => Ok((reference::scene(bin)?, None)),
        Some(bin) => {
            let nodes = Nodes::start(bin, plan(options)?)?;
            Ok((Scene::new(nodes.addresses(), login(options, &nodes)?)?, Some(nodes)))
        }
    }
}

/// Returns what the programs need to log in, if they have to.
fn login(options: &Options, nodes: &Nodes) -> Result<Vec<(String, String)>> {
    if options.login {
        accounts::create(nodes)
    } else {
        Ok(Vec::new())
    }
}

fn plan(options: &Options) -> Result<Plan> {
    let mut settings = vec!["collector.enabled=true".to_owned()];
    let is_named = |client: &str| options.names.iter().any(|name| name == client);
    if is_named("zipkin") || is_named("zipkin-java") {
        settings.push(format!("tracing.zipkin=http://{}:9411", options.listen));
    }
    // A collector for OpenTelemetry, which sends the traces on to the first node.
    if is_named("zipkin-java") {
        settings.push(format!("tracing.otlp=http://{}:4318", options.listen));
    }
    settings.extend(access_setting(options));
    Ok(Plan {
        name: "nodes",
        listen: place::listeners(options.listen, PORTS)?,
        skew_s: &[],
        settings,
    })
}

/// The setting that lets nodes refuse clients without a login, if all clients have one.
fn access_setting(options: &Options) -> Option<String> {
    options.login.then(|| accounts::ENFORCED.to_owned())
}

/// Runs three nodes whose clocks differ. The one ahead stops, so that its clients move to the one behind.
fn skewed(options: &Options, bin: &Path, clients: &[&'static Client], report: &mut Report) -> Result<()> {
    if clients.is_empty() {
        return Ok(());
    }
    let plan = Plan {
        name: "nodes-skewed",
        skew_s: &[0, 5, -5],
        ..plan(options)?
    };
    let mut nodes = Nodes::start(bin, plan)?;
    let ending = Ending {
        scenario: "skew",
        victim: Victim::Node(2),
        way: Way::Terminate,
        steps: |client| client.skew,
    };
    let login = login(options, &nodes)?;
    Scene::new(nodes.addresses(), login)?.ending(&mut nodes, &ending, clients, report)
}

/// Runs three nodes whose logins end soon.
fn accessing(options: &Options, bin: &Path, clients: &[&'static Client], report: &mut Report) -> Result<()> {
    if clients.is_empty() {
        return Ok(());
    }
    let short = format!("access.token_seconds={}", access::LOGIN.as_secs());
    let settings = vec![accounts::ENFORCED.to_owned(), short];
    let plan = Plan {
        name: "nodes-access",
        listen: place::listeners(options.listen, PORTS)?,
        skew_s: &[],
        settings,
    };
    let nodes = Nodes::start(bin, plan)?;
    let login = accounts::create(&nodes)?;
    access::play(&Scene::new(nodes.addresses(), login)?, &nodes, clients, report)
}

/// Runs two standalone nodes that accept gRPC only with TLS. The second requires a client certificate.
fn through_tls(options: &Options, bin: &Path, clients: &[&'static Client], report: &mut Report) -> Result<()> {
    if clients.is_empty() {
        return Ok(());
    }
    let made = Certificates::make(&cache().join("tls"), options.listen)?;
    let start = |name: &'static str, port: u16, more: Vec<String>| {
        let files = [
            format!("tls.certificate={}", made.path("server.pem")),
            format!("tls.key={}", made.path("server.key")),
            // This command checks in plain text whether the node is ready.
            "tls.http_plaintext_too=true".to_owned(),
        ];
        let plan = Plan {
            name,
            listen: place::listeners(options.listen, &[port])?,
            settings: files.into_iter().chain(access_setting(options)).chain(more).collect(),
            skew_s: &[],
        };
        Nodes::start(bin, plan)
    };
    let nodes = start("nodes-tls", PORTS[0], Vec::new())?;
    let authority = format!("tls.client_authority={}", made.path("ca.pem"));
    let asking = start("nodes-tls-mutual", PORTS[1], vec![authority, "tls.http=tls".to_owned()])?;
    let more = [
        ("COMPAT_TLS", nodes.addresses().join(",")),
        ("COMPAT_TLS_MUTUAL", asking.addresses().join(",")),
        ("COMPAT_TLS_CA", made.path("ca.pem")),
        ("NODE_EXTRA_CA_CERTS", made.path("ca.pem")),
        ("COMPAT_TLS_OTHER_CA", made.path("other-ca.pem")),
        ("COMPAT_TLS_CERT", made.path("client.pem")),
        ("COMPAT_TLS_KEY", made.path("client.key")),
    ];
    let mut more = more.map(|(name, value)| (name.to_owned(), value)).to_vec();
    // Both nodes have the same user.
    login(options, &asking)?;
    more.extend(login(options, &nodes)?);
    if options.login {
        // The Rust client reads the certificate authority for its login only from this variable.
        more.push(("SSL_CERT_FILE".to_owned(), made.path("ca.pem")));
    }
    Scene::new(nodes.addresses(), more)?.independent("tls", clients, report, |client| client.tls)
}

/// Runs three nodes that replicate with two Eureka servers. The program starts the servers, ends them for good, and lets their names lead
/// to the nodes.
fn migration(options: &Options, bin: &Path, clients: &[&'static Client], report: &mut Report) -> Result<()> {
    if clients.is_empty() {
        return Ok(());
    }
    let old_login = cache().join("eureka-login");
    std::fs::write(&old_login, "old:secret\n").context("cannot write the login for the Eureka servers")?;
    let servers = ["eureka-1", "eureka-2"].map(|name| format!("{name}:{EUREKA_PORT}"));
    let peers = servers.each_ref().map(|server| format!("http://{server}/eureka/"));
    let settings = [
        format!("eureka.peers={}", peers.join(",")),
        format!("eureka.peers_login_file={}", old_login.display()),
    ];
    let settings = settings.into_iter().chain(access_setting(options)).collect();
    let plan = Plan {
        name: "nodes-migration",
        // Each node has its own address, whatever the options say, because the clients only know this port.
        listen: place::listeners(place::ADDRESS.parse()?, &[EUREKA_PORT; 3])?,
        skew_s: &[],
        settings,
    };
    let nodes = Nodes::start(bin, plan)?;
    let mut more = vec![
        ("COMPAT_EUREKA".to_owned(), servers.join(",")),
        ("COMPAT_HOSTS".to_owned(), place::hosts(&cache()).display().to_string()),
    ];
    more.extend(login(options, &nodes)?);
    if options.login {
        // The user in the addresses that the clients have.
        nodes.operate(&["user", "create", "old"], "secret")?;
        nodes.operate(&["role", "add", "old-clients", "old"], "")?;
        nodes.operate(&["permission", "add", "old-clients", "public:*:*", "rw"], "")?;
    }
    Scene::new(nodes.addresses(), more)?.independent("migration", clients, report, steps::migration)
}
