//! Runs the parts of the benchmark, each in processes of its own, and keeps their figures in `tests/benches/results`.

use crate::java::JAVA_CLIENT;
use crate::page::{self, Column};
use crate::{Started, WARMING_SECONDS};
use anyhow::{Context, Result, ensure};
use clap::{Args, ValueEnum};
use muster_benches::peers::Peer;
use serde_json::{Value, json};
use std::path::Path;
use std::process::{Command, Stdio};

/// A table of the page.
struct Part {
    name: &'static str,
    /// The label and the arguments of each run. It prints a line of JSON for each row.
    runs: &'static [(&'static str, &'static str)],
    /// The heading of the labels.
    label: &'static str,
    columns: &'static [Column],
    plot: Option<page::Plot>,
}

/// The arguments of git that print the last commit which has changed the server.
const LAST_CHANGE: &str = "log -1 --abbrev=8 --format=%h -- crates proto Cargo.toml Cargo.lock";
const SERVER: Column = ("server", "/peer");
const CALLS: &[Column] = &[
    SERVER,
    ("calls/s", "/outcome/per_second"),
    ("share of the constant's rate", "/of_constant"),
    ("CPU µs per call", "/outcome/server_cpu_us_per_call"),
];
const CONFIGURATIONS: &[Column] = &[
    SERVER,
    ("writes/s", "/writes_per_second"),
    ("reads/s", "/reads_per_second"),
    ("until 1,000 listeners know, median ms", "/all_told_p50_ms"),
    ("socket writes alone, ms", "/floor_ms"),
    ("until they have the content, p99 ms", "/content_p99_ms"),
];
const JAVA_CLIENTS: &[Column] = &[
    SERVER,
    ("phase", "/phase"),
    ("CPU s", "/cpu_s"),
    ("CPU %", "/cpu_percent"),
    ("MiB", "/mib"),
    ("median ms", "/p50_ms"),
    ("p99 ms", "/p99_ms"),
];
const PERSISTENT_WRITES: &[Column] = &[
    SERVER,
    ("writes/s", "/per_second"),
    ("p99 ms", "/p99_ms"),
    ("CPU µs per write", "/cpu_us_each"),
    ("steady writes/s", "/steady_per_second"),
    ("steady median ms", "/steady_p50_ms"),
    ("steady p99 ms", "/steady_p99_ms"),
];

const PARTS: &[Part] = &[
    Part {
        name: "calls",
        runs: &[
            ("heartbeat", "beside beat --peers muster,rnacos,constant"),
            ("list", "beside list --peers muster,rnacos,constant"),
            ("register", "beside register --peers muster,rnacos,constant"),
            (
                "list, gRPC",
                "beside list --protocol grpc --peers muster,rnacos,constant",
            ),
            (
                "register, gRPC",
                "beside register --protocol grpc --peers muster,rnacos,constant",
            ),
            ("renew, Eureka", "beside renew --peers muster,eureka,constant"),
        ],
        label: "call",
        columns: CALLS,
        plot: Some((1, "Throughput of one node (higher is better)")),
    },
    Part {
        name: "warm-nacos",
        runs: &[("", "warm-nacos --peers muster,nacos")],
        label: "",
        columns: &[
            ("call", "/call"),
            ("muster, calls/s", "/muster"),
            ("Nacos, calls/s", "/nacos"),
            ("ratio", "/ratio"),
            ("Nacos's warm-up, s", "/warming_seconds"),
        ],
        plot: None,
    },
    Part {
        name: "pushes",
        runs: &[
            ("gRPC, three nodes", "grpc-push --nodes 3 --changes 500"),
            ("UDP, three nodes", "push-delay --nodes 3"),
            ("gRPC, one node", "grpc-push --changes 50 --peers muster,nacos,rnacos"),
        ],
        label: "subscriber",
        columns: &[
            SERVER,
            ("same node, median ms", "/places/0/p50_ms"),
            ("same node, p99 ms", "/places/0/p99_ms"),
            ("other node, p99 ms", "/places/1/p99_ms"),
        ],
        plot: None,
    },
    Part {
        name: "subscribers",
        runs: &[(
            "9,000",
            "grpc-push --subscribers 9000 --changes 10 --interval-ms 700 --peers muster,rnacos",
        )],
        label: "gRPC subscribers",
        columns: &[
            SERVER,
            ("until the last has it, median ms", "/all_told_p50_ms"),
            ("socket writes alone, ms", "/floor_ms"),
            ("server's CPU µs per push", "/server_cpu_us_per_push"),
        ],
        plot: None,
    },
    Part {
        name: "udp-subscribers",
        runs: &[("10,000", "fan-out --nodes 3 --rounds 11")],
        label: "UDP subscribers",
        columns: &[
            ("until the last has it, median ms", "/all_ms"),
            ("a loop of `sendto` alone, ms", "/sendto_ms"),
            ("missed pushes", "/missed"),
        ],
        plot: None,
    },
    Part {
        name: "large-list",
        runs: &[("3,000", "large-push --nodes 3 --changes 300 --interval-ms 300")],
        label: "instances",
        columns: &[
            ("bytes of the list", "/list_bytes"),
            ("notice, median ms", "/datagram_p50_ms"),
            ("notice, p99 ms", "/datagram_p99_ms"),
            ("list, median ms", "/list_p50_ms"),
            ("list, p99 ms", "/list_p99_ms"),
        ],
        plot: None,
    },
    Part {
        name: "deployment",
        runs: &[("", "deployment --seconds 20 --peers muster,nacos,rnacos")],
        label: "",
        columns: &[
            SERVER,
            ("client", "/kind"),
            ("KB/s", "/kb_per_s"),
            ("first change, ms", "/first_ms"),
            ("removal, median ms", "/removal_p50_ms"),
            ("removal, longest ms", "/removal_max_ms"),
            ("small service, p99 ms", "/small_p99_ms"),
            ("client's CPU s", "/cpu_s"),
        ],
        plot: Some((2, "Traffic to one subscriber (lower is better)")),
    },
    Part {
        name: "persistent",
        runs: &[
            ("three", "import --nodes 3 --peers muster,etcd"),
            (
                "three, without health checks",
                "import --nodes 3 --no-checks --peers muster,etcd",
            ),
        ],
        label: "nodes",
        columns: PERSISTENT_WRITES,
        plot: Some((1, "Persistent writes at three nodes (higher is better)")),
    },
    Part {
        name: "persistent-one-node",
        runs: &[("", "import --peers muster,rnacos")],
        label: "",
        columns: PERSISTENT_WRITES,
        plot: None,
    },
    Part {
        name: "configs",
        runs: &[
            ("one node", "config-speed --peers muster,rnacos"),
            ("three nodes", "config-speed --nodes 3"),
        ],
        label: "cluster",
        columns: CONFIGURATIONS,
        plot: Some((1, "Configuration writes (higher is better)")),
    },
    Part {
        name: "config-memory",
        runs: &[
            ("1,000 of 100 KB", "configs --peers muster,baseline,rnacos"),
            (
                "100,000 of 2 KB",
                "configs --configs 100000 --bytes 2000 --peers muster,baseline,rnacos",
            ),
            ("1,000 of 1 KB", "configs --bytes 1000 --rounds 1000"),
        ],
        label: "configurations",
        columns: &[
            SERVER,
            ("writes", "/writes"),
            ("peak MiB", "/peak_mib"),
            ("afterwards", "/settled_mib"),
            ("after a restart", "/restarted_mib"),
            ("snapshot MiB", "/snapshot_mib"),
        ],
        plot: None,
    },
    Part {
        name: "memory",
        runs: &[
            ("ephemeral", "memory --watched 0 --peers muster,rnacos"),
            ("persistent", "restart"),
        ],
        label: "a million instances",
        columns: &[
            SERVER,
            ("MiB", "/full_mib"),
            ("start after a kill, s", "/start_after_kill_s"),
        ],
        plot: None,
    },
    Part {
        name: "soak",
        runs: &[("", "soak")],
        label: "",
        columns: &[
            ("node", "/node"),
            ("operations", "/operations"),
            ("MiB at the end", "/mib"),
            ("of these, history", "/history_mib"),
            ("peak MiB", "/peak_mib"),
            ("growth in an hour: MiB", "/mib_per_hour"),
            ("open files", "/files_per_hour"),
            ("data folder, MiB", "/disk_mib_per_hour"),
            ("log, MiB", "/log_mib_per_hour"),
        ],
        plot: None,
    },
    Part {
        name: "week",
        runs: &[("", "week --writes 1209600 --rest-seconds 780 --peers muster,baseline")],
        label: "",
        columns: &[
            SERVER,
            ("phase", "/phase"),
            ("writes so far", "/writes"),
            ("MiB", "/mib"),
            ("peak MiB", "/peak_mib"),
            ("of these, program", "/program_mib"),
            ("history", "/history_mib"),
            ("tombstones", "/tombstones"),
            ("largest data folder, MiB", "/folder_mib"),
            ("sled at the end, MiB", "/sled_mib"),
        ],
        plot: None,
    },
    Part {
        name: "storm",
        runs: &[
            ("10", "storm --nodes 3 --logins --peers muster,baseline"),
            ("120", "storm --nodes 3 --logins --only-start --start-seconds 120"),
            (
                "10",
                "storm --nodes 3 --logins --only-start --clients 1000 --peers muster,baseline",
            ),
        ],
        label: "start within, s",
        columns: &[
            SERVER,
            ("clients", "/clients"),
            ("phase", "/phase"),
            ("duration, s", "/seconds"),
            ("failed logins", "/failed_logins"),
            ("failed calls", "/failed_calls"),
            ("unlisted", "/unlisted"),
            ("elections", "/elections"),
            ("CPU s", "/cpu_seconds"),
            ("peak MiB", "/peak_mib"),
        ],
        plot: None,
    },
    Part {
        name: "storm-one-node",
        runs: &[
            ("", "storm --only-start --clients 2000 --peers muster,nacos,rnacos"),
            ("", "storm --set http.connections_max=500 --peers muster,nacos,rnacos"),
        ],
        label: "",
        columns: &[
            SERVER,
            ("clients", "/clients"),
            ("phase", "/phase"),
            ("duration, s", "/seconds"),
            ("not served", "/unserved"),
            ("failed calls", "/failed_calls"),
            ("unlisted", "/unlisted"),
            ("CPU s", "/cpu_seconds"),
            ("peak MiB", "/peak_mib"),
        ],
        plot: None,
    },
    Part {
        name: "java",
        runs: &[("", "java --peers muster,nacos,rnacos")],
        label: "",
        columns: JAVA_CLIENTS,
        plot: None,
    },
    Part {
        name: "busy",
        runs: &[
            ("", "busy --peers muster,rnacos"),
            ("", "busy --clients 10000 --set http.connections_max=500"),
            ("", "busy --clients 18000 --set http.connections_max=500"),
        ],
        label: "",
        columns: &[
            SERVER,
            ("clients", "/clients"),
            ("pushes/s", "/pushes_per_second"),
            ("CPU %", "/cpu_percent"),
            ("KiB each", "/kib_each"),
            ("push p99 ms", "/push_p99_ms"),
            ("reconnects", "/reconnects"),
        ],
        plot: None,
    },
    Part {
        name: "scale",
        runs: &[
            ("", "scale --nodes 3 --thousands 100 --seconds 40"),
            ("", "scale --nodes 7 --thousands 100 --seconds 40"),
            ("", "scale --nodes 3"),
        ],
        label: "",
        columns: &[
            ("nodes", "/nodes"),
            ("instances", "/instances"),
            ("idle: CPU %", "/idle/cpu_percent"),
            ("traffic KB/s", "/idle/traffic_kb_per_s"),
            ("changing: CPU %", "/busy/cpu_percent"),
            ("traffic KB/s", "/busy/traffic_kb_per_s"),
            ("disk KB/s", "/busy/disk_kb_per_s"),
            ("peak MiB", "/after/peak_mib"),
            ("restart s", "/back_s"),
        ],
        plot: None,
    },
    Part {
        name: "fleet",
        runs: &[("", "fleet --percent 10 --minutes 2"), ("", "fleet")],
        label: "",
        columns: &[
            ("gRPC clients", "/grpc_clients"),
            ("with heartbeats", "/beating_clients"),
            ("minutes", "/minutes"),
            ("missing", "/missing"),
            ("pushes/s", "/pushes_per_second"),
            ("p99 ms", "/push_p99_ms"),
            ("CPU % of the nodes", "/cpu_percent"),
            ("peak MiB of a node", "/peak_mib"),
            ("growth MiB", "/growth_mib"),
            ("KiB per client that moved", "/moved_kib_each"),
        ],
        plot: None,
    },
    // The profile-guided build takes long, so no other table needs it.
    Part {
        name: "guided-calls",
        runs: &[
            ("heartbeat", "beside beat --peers muster,guided,rnacos,constant"),
            ("list", "beside list --peers muster,guided,rnacos,constant"),
            ("register", "beside register --peers muster,guided,rnacos,constant"),
            (
                "list, gRPC",
                "beside list --protocol grpc --peers muster,guided,rnacos,constant",
            ),
        ],
        label: "call",
        // Without the rate, which the part `calls` gives.
        columns: &[SERVER, CALLS[2], CALLS[3]],
        plot: None,
    },
    Part {
        name: "guided-configs",
        runs: &[("", "config-speed --peers muster,guided,rnacos")],
        label: "",
        columns: CONFIGURATIONS,
        plot: None,
    },
    Part {
        name: "guided-java",
        runs: &[("", "java --peers muster,guided,rnacos")],
        label: "",
        columns: JAVA_CLIENTS,
        plot: None,
    },
];

#[derive(Args)]
pub(crate) struct All {
    /// The parts to run. Default: all, which takes about three hours. The others keep their figures
    #[arg(value_parser = clap::builder::PossibleValuesParser::new(PARTS.iter().map(|part| part.name)))]
    parts: Vec<String>,
    /// Runs nothing, and writes the page from the kept figures
    #[arg(long)]
    page: bool,
    /// Arguments for the last run of each part, such as `fleet -- --percent 30`
    #[arg(last = true, requires = "parts")]
    last: Vec<String>,
    #[command(flatten)]
    started: Started,
}

impl All {
    pub(crate) fn run(self) -> Result<()> {
        std::fs::create_dir_all("tests/benches/results")?;
        for part in PARTS {
            let file = format!("tests/benches/results/{}.json", part.name);
            if !self.page && (self.parts.is_empty() || self.parts.iter().any(|name| name == part.name)) {
                let result = self.measure(part).context(part.name)?;
                std::fs::write(&file, format!("{result:#}\n")).with_context(|| file.clone())?;
            }
            if Path::new(&file).exists() {
                let result: Value = serde_json::from_slice(&std::fs::read(&file)?).with_context(|| file.clone())?;
                page::write(part.name, part.label, part.columns, part.plot, &result)?;
            }
        }
        Ok(())
    }

    fn measure(&self, part: &Part) -> Result<Value> {
        let (program, mut rows, mut skipped) = (std::env::current_exe()?, Vec::new(), Vec::new());
        let commit = output(Command::new("git").args(LAST_CHANGE.split(' ')))?;
        for (number, (label, arguments)) in (1..).zip(part.runs) {
            let mut command = Command::new(&program);
            match arguments.split_once(" --peers ") {
                Some((before, peers)) => command
                    .args(before.split(' '))
                    .args(["--peers", &self.present(peers, &mut skipped)?]),
                None => command.args(arguments.split(' ')),
            };
            command.arg("--json");
            let Started {
                rnacos, etcd, eureka, ..
            } = &self.started;
            command
                .arg("--rnacos")
                .arg(rnacos)
                .arg("--etcd")
                .arg(etcd)
                .arg("--eureka")
                .arg(eureka);
            if let Some(baseline) = &self.started.baseline {
                command.arg("--baseline").arg(baseline);
            }
            if self.started.warming != WARMING_SECONDS {
                command.args(["--warming", &self.started.warming.to_string()]);
            }
            if part.name == "deployment" && Path::new(JAVA_CLIENT).exists() {
                command.args(["--java", JAVA_CLIENT]);
            }
            if number == part.runs.len() {
                command.args(&self.last);
            }
            eprintln!("load {arguments}");
            for line in output(&mut command)?.lines() {
                println!("{line}");
                let mut row: Value = serde_json::from_str(line)?;
                row["label"] = (*label).into();
                if row["peer"].is_null() {
                    row["peer"] = Peer::Muster.name().into();
                }
                rows.push(row);
            }
        }
        let mut words = vec![part.name.to_owned()];
        if self.started.warming != WARMING_SECONDS {
            words.push(format!("--warming {}", self.started.warming));
        }
        if !self.last.is_empty() {
            words.push(format!("-- {}", self.last.join(" ")));
        }
        Ok(
            json!({"command": words.join(" "), "commit": commit.trim(), "machine": machine()?, "skipped": skipped, "rows": rows}),
        )
    }

    /// Returns the peers that are installed, and adds the others to `skipped`.
    fn present(&self, peers: &str, skipped: &mut Vec<&str>) -> Result<String> {
        let mut present = Vec::new();
        for name in peers.split(',') {
            let peer = Peer::from_str(name, false).map_err(anyhow::Error::msg)?;
            match self.started.check(&[peer]) {
                Ok(()) => present.push(name),
                Err(_) if skipped.contains(&peer.name()) => {}
                Err(error) => {
                    eprintln!("skipped: {error:#}");
                    skipped.push(peer.name());
                }
            }
        }
        Ok(present.join(","))
    }
}

fn output(command: &mut Command) -> Result<String> {
    let output = command.stderr(Stdio::inherit()).output()?;
    ensure!(output.status.success(), "{command:?}: {}", output.status);
    Ok(String::from_utf8(output.stdout)?)
}

fn machine() -> Result<String> {
    let info = std::fs::read_to_string("/proc/cpuinfo")?;
    let model = info
        .lines()
        .find_map(|line| line.strip_prefix("model name")?.split_once(": "));
    let cores = std::thread::available_parallelism()?;
    Ok(format!(
        "{cores} cores of {}",
        model.map_or(std::env::consts::ARCH, |(_, name)| name)
    ))
}
