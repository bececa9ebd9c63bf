//! `muster server`: reads the flags, runs a node, and stops it after a signal.

use crate::log_queue::STDERR;
use crate::next_start::{self, Load};
use crate::node::AfterStop;
use crate::reload::Reload;
use crate::settings::{Layers, LoadError, Settings, print_effective};
use crate::signals::StopRequests;
use crate::{logging, names, node};
use anyhow::Context;
use clap::Args;
use muster_outbound::{Connector, Options};
use muster_runtime::{Clock, system};
use muster_telemetry::Exporters;
use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::sync::Arc;
use std::time::Duration;

/// The exit code after the second request to stop, the same as after SIGINT.
const EXIT_INTERRUPTED: i32 = 130;
/// The longest time for sending the last traces.
const LAST_TRACES_WITHIN: Duration = Duration::from_secs(2);
/// The longest time for writing the last lines of the log. A blocked reader must not keep the process from ending.
const LAST_LINES_WITHIN: Duration = Duration::from_secs(3);
/// The same after the second request to stop.
const LAST_LINES_IN_A_HURRY: Duration = Duration::from_millis(300);

/// The flags of `muster server`. They override the file and the environment.
#[derive(Clone, Debug, Default, Args)]
pub struct ServerFlags {
    /// A TOML file with settings
    #[arg(long, env = "MUSTER_CONFIG", value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// The number of this node in the cluster [default: 1]
    #[arg(long)]
    pub id: Option<String>,
    /// The folder for all data [default: data]
    #[arg(long, value_name = "DIR")]
    pub data_dir: Option<String>,
    /// The address for HTTP clients [default: 127.0.0.1:8848]
    #[arg(long, value_name = "HOST:PORT")]
    pub listen: Option<String>,
    /// The address for other members [default: main port + 1001]
    #[arg(long, value_name = "HOST:PORT")]
    pub peer_listen: Option<String>,
    /// The address for gRPC clients [default: main port + 1000]
    #[arg(long, value_name = "HOST:PORT")]
    pub grpc_listen: Option<String>,
    /// The address that sends UDP pushes [default: main port]
    #[arg(long, value_name = "HOST:PORT")]
    pub udp_listen: Option<String>,
    /// A PEM file with the certificate of the server. HTTP and gRPC then use TLS
    #[arg(long, value_name = "FILE")]
    pub tls_certificate: Option<String>,
    /// A PEM file with the private key of the certificate
    #[arg(long, value_name = "FILE")]
    pub tls_key: Option<String>,
    /// A PEM file with the certificate authority of clients. Clients then need one
    #[arg(long, value_name = "FILE")]
    pub tls_client_authority: Option<String>,
    /// All members of a new cluster, including this one: 1@host:port,2@host:port,3@host:port
    #[arg(long)]
    pub members: Option<String>,
    /// A file with the shared key of the cluster, which `muster key new` prints
    #[arg(long, value_name = "FILE")]
    pub cluster_key: Option<String>,
    /// The name of the cluster, which must be the same on all members [default: muster]
    #[arg(long, value_name = "NAME")]
    pub cluster_name: Option<String>,
    /// The prefix of all Nacos paths [default: /nacos]
    #[arg(long)]
    pub prefix: Option<String>,
    /// Answer clients without waiting for a majority, and become ready without one
    #[arg(long)]
    pub force_open: bool,
    /// The log levels in the format of RUST_LOG [default: info]
    #[arg(long, value_name = "LEVELS")]
    pub log: Option<String>,
    /// The format of the log: text or json [default: text]
    #[arg(long, value_name = "FORMAT")]
    pub log_format: Option<String>,
    /// Any setting, such as raft.heartbeat_ms=200. Can be repeated
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = key_and_value)]
    pub set: Vec<(String, String)>,
    /// Print all settings and where each comes from, and exit
    #[arg(long)]
    pub print_config: bool,
    /// Stop at the end of standard input
    #[arg(long, hide = true)]
    pub end_with_stdin: bool,
}

fn key_and_value(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or("not key=value")?;
    Ok((key.trim().to_owned(), value.to_owned()))
}

impl ServerFlags {
    fn layers(&self, environment: impl IntoIterator<Item = (OsString, OsString)>) -> Result<Layers, LoadError> {
        let mut layers = Layers::default().with_name_service();
        if let Some(path) = &self.config {
            layers = layers.file(path)?;
        }
        layers = layers.raw_environment(environment)?;
        let named = [
            ("--id", "id", &self.id),
            ("--data-dir", "data_dir", &self.data_dir),
            ("--listen", "listen", &self.listen),
            ("--peer-listen", "peer_listen", &self.peer_listen),
            ("--grpc-listen", "grpc.listen", &self.grpc_listen),
            ("--udp-listen", "udp.listen", &self.udp_listen),
            ("--tls-certificate", "tls.certificate", &self.tls_certificate),
            ("--tls-key", "tls.key", &self.tls_key),
            (
                "--tls-client-authority",
                "tls.client_authority",
                &self.tls_client_authority,
            ),
            ("--members", "members", &self.members),
            ("--cluster-key", "peer.cluster_key", &self.cluster_key),
            ("--cluster-name", "cluster_name", &self.cluster_name),
            ("--prefix", "http.prefix", &self.prefix),
            ("--log", "log.filter", &self.log),
            ("--log-format", "log.format", &self.log_format),
        ];
        for (flag, key, value) in named {
            if let Some(value) = value {
                layers = layers.flag(flag, key, value);
            }
        }
        if self.force_open {
            layers = layers.flag("--force-open", "force_open", "true");
        }
        for (key, value) in &self.set {
            layers = layers.flag("--set", key, value);
        }
        Ok(layers)
    }
}

/// Runs a node until a signal stops it. Fails if a setting is wrong, the node cannot start, or a required part has failed.
pub async fn run(flags: ServerFlags) -> ExitCode {
    let _last_lines = LastLines;
    let Err(error) = run_node(flags).await else {
        return ExitCode::SUCCESS;
    };
    STDERR.push(format!("muster: {error:#}\n").into_bytes());
    ExitCode::FAILURE
}

/// Waits for the log when it is dropped, so also during a panic.
struct LastLines;

impl Drop for LastLines {
    fn drop(&mut self) {
        STDERR.flush(LAST_LINES_WITHIN);
    }
}

async fn run_node(flags: ServerFlags) -> anyhow::Result<()> {
    let layers = flags.layers(std::env::vars_os())?;
    if flags.print_config {
        use std::io::Write;
        muster_cli::Stdout.write_all(print_effective(&layers.load()?, &layers).as_bytes())?;
        return Ok(());
    }
    // Before the other settings, in which the addresses to listen at can be names.
    if let Some(data_dir) = layers.data_dir() {
        names::restore(&data_dir);
    }
    let settings = layers.load_to_run()?;
    muster_egress::restrict(settings.egress.allowlist()?);
    // Later, a package upgrade may have replaced the file, and the system then reports another path.
    let program = std::env::current_exe();
    let clock = Clock::system();
    let connector =
        Connector::new(Options::external(settings.tracing.authority.as_deref())).context("tracing.authority")?;
    let started = muster_telemetry::start(connector, &settings.tracing()?, move || clock.wall_us());
    let (recorder, mut exporters) = started.unzip();
    let log_levels = logging::start(&settings.log, recorder)?;
    for warning in settings.warnings() {
        tracing::warn!("{warning}");
    }
    crate::metrics::HIDDEN_FROM_MEMBERS.set(settings.is_hidden_from_members().into());
    let reload = Reload::new(settings.clone(), log_levels)?;
    let (settings_file, end_with_stdin) = (flags.config.clone(), flags.end_with_stdin);
    let load: Load = Arc::new(move || flags.layers(std::env::vars_os())?.load_to_run());
    let watching = next_start::watch(settings.clone(), settings_file, load.clone());
    let ended = tokio::select! {
        ended = run_until_stopped(settings, end_with_stdin) => ended,
        () = reload.run(load) => unreachable!("this future never ends"),
        () = watching => unreachable!("this future never ends"),
        () = export(exporters.as_mut()) => unreachable!("this future never ends"),
    };
    if let Some(exporters) = exporters {
        exporters.finish(LAST_TRACES_WITHIN).await;
    }
    match ended? {
        AfterStop::Exit => Ok(()),
        AfterStop::Restart => {
            Err(program.map_or_else(|error| error, |program| restart(&program))).context("cannot start again")
        }
    }
}

/// Replaces this process by a new one with the same id and arguments, so that a node heals with any supervisor and without
/// one. Returns only if that fails.
fn restart(program: &Path) -> io::Error {
    STDERR.flush(LAST_LINES_WITHIN);
    system::replace_process(Command::new(program).args(std::env::args_os().skip(1)))
}

async fn export(exporters: Option<&mut Exporters<Connector>>) {
    match exporters {
        Some(exporters) => exporters.run().await,
        None => std::future::pending().await,
    }
}

async fn run_until_stopped(settings: Settings, end_with_stdin: bool) -> anyhow::Result<AfterStop> {
    let (requests, counting) = StopRequests::listen(end_with_stdin)?;
    let (first, second) = (requests.clone(), requests.clone());
    tokio::select! {
        ended = node::run(settings, async move { first.wait_for(1).await }) => {
            ended.map(|next| if requests.is_requested() { AfterStop::Exit } else { next })
        }
        () = async move { second.wait_for(2).await } => {
            tracing::warn!("second request to stop, exiting at once");
            STDERR.flush(LAST_LINES_IN_A_HURRY);
            std::process::exit(EXIT_INTERRUPTED);
        }
        () = counting => unreachable!("this future never ends"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_help_names_the_defaults_of_the_settings() {
        let command = ServerFlags::augment_args(clap::Command::new("server"));
        let defaults = Settings::default();
        for (flag, default) in [
            ("id", defaults.id.to_string()),
            ("data_dir", defaults.data_dir.display().to_string()),
            ("listen", defaults.listen.to_string()),
            ("cluster_name", defaults.cluster_name),
            ("prefix", defaults.http.prefix),
        ] {
            let flag = command
                .get_arguments()
                .find(|argument| argument.get_id() == flag)
                .unwrap();
            let help = flag.get_help().unwrap().to_string();
            assert!(help.ends_with(&format!("[default: {default}]")), "{help}");
        }
    }

    #[test]
    fn every_flag_reaches_its_setting() {
        let flags = ServerFlags {
            id: Some("2".into()),
            data_dir: Some("d".into()),
            listen: Some("127.0.0.1:1".into()),
            peer_listen: Some("127.0.0.1:2".into()),
            grpc_listen: Some("127.0.0.1:4".into()),
            udp_listen: Some("127.0.0.1:3".into()),
            tls_certificate: Some("c".into()),
            tls_key: Some("k".into()),
            tls_client_authority: Some("a".into()),
            members: Some("1@a:1,2@b:1".into()),
            cluster_key: Some("cluster.key".into()),
            cluster_name: Some("c".into()),
            prefix: Some("/p".into()),
            log: Some("debug".into()),
            log_format: Some("json".into()),
            force_open: true,
            set: vec![("raft.sync".into(), "never".into())],
            ..ServerFlags::default()
        };
        let settings = flags.layers([]).unwrap().load().unwrap();
        let defaults = Settings::default();
        assert_eq!(settings.id, 2);
        assert_ne!(settings.data_dir, defaults.data_dir);
        assert_eq!(settings.listen.port(), 1);
        assert_eq!(settings.peer_listen.map(|address| address.port()), Some(2));
        assert_eq!(settings.grpc_listen().port(), 4);
        let tls = settings.tls.grpc_config().unwrap();
        assert_eq!(
            [tls.certificate, tls.key, tls.client_authority.unwrap()],
            ["c", "k", "a"].map(PathBuf::from)
        );
        assert_eq!(settings.udp.listen.map(|address| address.port()), Some(3));
        assert_eq!(settings.members.members().len(), 2);
        assert!(settings.peer.members_config().is_some());
        assert_eq!(
            (settings.cluster_name.as_str(), settings.http.prefix.as_str()),
            ("c", "/p")
        );
        assert_ne!(settings.log, defaults.log);
        assert!(settings.force_open);
        assert_ne!(settings.raft.sync, defaults.raft.sync);
    }
}
