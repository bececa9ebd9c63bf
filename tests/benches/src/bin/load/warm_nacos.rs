//! Compares the rates of muster with those of a Nacos that has a large heap, and has compiled all that the calls need.
//!
//! Under 64 connections on two cores, the JVM's compiler gets so little CPU time that the rate creeps up for many minutes, and looks
//! stable meanwhile. So Nacos first warms up under few connections, and then under all.

use crate::{Started, Traffic, config_speed};
use anyhow::{Result, ensure};
use clap::Args;
use muster_benches::load::{Protocol, Scenario};
use muster_benches::peers::{Peer, Running, start_nacos};
use muster_benches::usage::compiler_time;
use serde_json::json;
use std::time::{Duration, Instant};

/// The heap of Nacos's own script for a member of a cluster. The compiler's threads stay, so that their CPU time can be read.
const JAVA_OPTIONS: [&str; 4] = ["-Xms2g", "-Xmx2g", "-Xmn1g", "-XX:-UseDynamicNumberOfCompilerThreads"];
const ROUNDS: usize = 3;
/// The compiler is idle if it runs for less than this share of a piece of the warm-up.
const IDLE_SHARE: f64 = 0.04;
/// The rate still rises if a piece is faster than the best one before it by this factor.
const GAIN: f64 = 1.03;
/// A warm-up ends after this many pieces in a row with an idle compiler and no gain.
const CALM_PIECES: usize = 3;

#[derive(Clone, Copy)]
struct Load {
    connections: u32,
    seconds: u64,
}

const WARMING: Load = Load {
    connections: 4,
    seconds: 8,
};
const MEASURED: Load = Load {
    connections: 64,
    seconds: 5,
};

#[derive(Clone, Copy)]
enum Call {
    Of(Scenario, Protocol),
    ConfigRead,
    ConfigWrite,
}

const CALLS: [(&str, Call); 7] = [
    ("heartbeat", Call::Of(Scenario::Beat, Protocol::Http)),
    ("list", Call::Of(Scenario::List, Protocol::Http)),
    ("register", Call::Of(Scenario::Register, Protocol::Http)),
    ("list, gRPC", Call::Of(Scenario::List, Protocol::Grpc)),
    ("register, gRPC", Call::Of(Scenario::Register, Protocol::Grpc)),
    ("read a configuration", Call::ConfigRead),
    ("write a configuration", Call::ConfigWrite),
];

impl Call {
    /// Writes the configurations that the call reads.
    async fn prepare(self, running: &Running) -> Result<()> {
        if matches!(self, Self::ConfigRead) {
            config_speed::rate(running, "read", MEASURED.connections as usize, true, Duration::ZERO).await?;
        }
        Ok(())
    }

    /// Returns the successful calls per second.
    async fn rate(self, running: &Running, load: Load) -> Result<f64> {
        let (connections, time) = (load.connections as usize, Duration::from_secs(load.seconds));
        let (scenario, protocol) = match self {
            Self::Of(scenario, protocol) => (scenario, protocol),
            Self::ConfigRead => return config_speed::rate(running, "read", connections, false, time).await,
            Self::ConfigWrite => return config_speed::rate(running, "written", connections, true, time).await,
        };
        let traffic = Traffic {
            scenario,
            protocol,
            connections: load.connections,
            seconds: load.seconds,
            instances: 10_000,
            per_service: 10,
            services: 100,
        };
        // With other names in each run, Nacos would be busy removing the instances of the earlier ones.
        let outcome = traffic.plan_for(running, None).run_as("warm").await?;
        Ok(outcome.per_second * (1.0 - outcome.refused as f64 / outcome.calls as f64))
    }
}

#[derive(Args)]
pub(crate) struct WarmNacos {
    /// Without nacos, nothing is measured
    #[arg(long, value_enum, value_delimiter = ',', default_values = ["muster", "nacos"])]
    peers: Vec<Peer>,
    #[command(flatten)]
    started: Started,
    #[arg(long)]
    json: bool,
}

impl WarmNacos {
    pub(crate) async fn run(self) -> Result<()> {
        if !self.peers.contains(&Peer::Nacos) {
            return Ok(());
        }
        let nacos: Running = start_nacos(&self.started.starts().compat, None, &JAVA_OPTIONS)
            .await?
            .into();
        for (name, call) in CALLS {
            call.prepare(&nacos).await?;
            let warmed = self.warm_up(&nacos, call, WARMING).await? + self.warm_up(&nacos, call, MEASURED).await?;
            let (mut of_nacos, mut of_muster) = (0.0, 0.0);
            for _ in 0..ROUNDS {
                of_nacos = call.rate(&nacos, MEASURED).await?.max(of_nacos);
                let muster = self.started.start(Peer::Muster).await?;
                call.prepare(&muster).await?;
                of_muster = call.rate(&muster, MEASURED).await?.max(of_muster);
            }
            let figures = json!({"call": name, "muster": of_muster, "nacos": of_nacos, "ratio": of_muster / of_nacos,
                "warming_seconds": warmed.as_secs()});
            crate::print(&figures, self.json);
        }
        Ok(())
    }

    /// Returns the time that it took.
    async fn warm_up(&self, nacos: &Running, call: Call, load: Load) -> Result<Duration> {
        let (pid, begun) = (nacos.pids[0], Instant::now());
        let (mut best, mut calm) = (0.0, 0);
        while calm < CALM_PIECES {
            ensure!(
                begun.elapsed().as_secs() < self.started.warming,
                "Nacos still gets faster; see --warming"
            );
            let (piece, before) = (Instant::now(), compiler_time(pid)?);
            ensure!(!before.is_zero(), "the JVM has no compiler threads of the known names");
            let rate = call.rate(nacos, load).await?;
            let share = (compiler_time(pid)? - before).div_duration_f64(piece.elapsed());
            eprintln!(
                "  warming up: {rate:.0} calls/s, compiling for {:.0} % of the time",
                share * 100.0
            );
            let is_calm = share < IDLE_SHARE && rate < best * GAIN;
            calm = if is_calm { calm + 1 } else { 0 };
            best = rate.max(best);
        }
        Ok(begun.elapsed())
    }
}
