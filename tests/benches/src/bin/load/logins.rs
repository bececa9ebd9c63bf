//! Measures how long very many services need when they all log in at the same time, and the delay of beats meanwhile.

use crate::Started;
use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use clap::{Args, ValueEnum};
use muster_benches::load::{Outcome, Plan, Protocol, Scenario, Shape, send_each};
use muster_benches::peers::{Peer, Running};
use muster_benches::push::now;
use muster_testkit::{Http, login};
use serde_json::json;
use std::time::Duration;
use tokio::task::JoinSet;

/// The hash of `secret`, as muster stores it.
const HASH: &str = "$argon2id$v=19$m=12288,t=3,p=1$MDEyMzQ1Njc4OWFiY2RlZg$iVMj1ropFCuF4Cj/IlnA+ZNhAh5CbhXPw5IC3Jwq+wY";
/// A password as `muster user create --generate` prints it.
const GENERATED: &str = "muster_7c9e6679f1b34d20a8e5c07d1f6a92b3";
/// They are sent in the URL of a request, which has at most 64 KiB.
const USERS_PER_REQUEST: u64 = 100;
/// Logins at the same time at each server. Those that wait are answered before the server gives up.
const CONNECTIONS: u32 = 60;
const BEATS_FOR: Duration = Duration::from_secs(5);

/// What the services log in with.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, ValueEnum)]
enum Accounts {
    /// All have one user.
    Shared,
    /// Each has a user, whose password somebody has chosen.
    Own,
    /// Each has a user with a generated password.
    Generated,
}

#[derive(Args)]
pub(crate) struct Logins {
    #[arg(value_enum, default_value_t = Accounts::Own)]
    accounts: Accounts,
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u64).range(1..=50_000))]
    services: u64,
    #[command(flatten)]
    started: Started,
}

impl Logins {
    pub(crate) async fn run(mut self) -> Result<()> {
        self.started.settings.push("access.mode=enforced".to_owned());
        let running = self.started.start(Peer::Muster).await?;
        self.create_users(&running).await.context("creating users")?;
        println!("{}\n{}  before", Outcome::HEAD, beats(&running).run().await?.row());
        let begun = now();
        let mut logins = JoinSet::new();
        for (number, server) in (0..).zip(&running.http) {
            let of_server = (number..self.services).step_by(running.http.len());
            let requests = of_server.map(|service| self.login(service)).collect();
            logins.spawn(send_each(*server, requests, CONNECTIONS));
        }
        println!("{}  while the logins begin", beats(&running).run().await?.row());
        while let Some(sent) = logins.join_next().await {
            sent??;
        }
        let seconds = begun.elapsed().as_secs_f64();
        println!("{} services have logged in after {seconds:.1} s", self.services);
        Ok(())
    }

    fn user(&self, service: u64) -> String {
        let number = if self.accounts == Accounts::Shared { 0 } else { service };
        format!("service{number}")
    }

    fn password(&self) -> &'static str {
        if self.accounts == Accounts::Generated {
            GENERATED
        } else {
            "secret"
        }
    }

    fn login(&self, service: u64) -> Bytes {
        post(&format!(
            "v1/auth/login?username={}&password={}",
            self.user(service),
            self.password()
        ))
    }

    async fn create_users(&self, running: &Running) -> Result<()> {
        let users = if self.accounts == Accounts::Shared {
            1
        } else {
            self.services
        };
        if self.accounts == Accounts::Generated {
            let create = |service| {
                let user = self.user(service);
                post(&format!("v3/auth/user?username={user}&password={GENERATED}"))
            };
            return send_each(running.http[0], (0..users).map(create).collect(), CONNECTIONS).await;
        }
        let (http, address) = (Http::new(), running.http[0].to_string());
        for first in (0..users).step_by(USERS_PER_REQUEST as usize) {
            let some = first..users.min(first + USERS_PER_REQUEST);
            let rows: Vec<_> = some
                .map(|service| json!({"username": self.user(service), "password_hash": HASH, "roles": []}))
                .collect();
            let parameters = [("users", json!(rows).to_string())];
            let parameters = parameters.each_ref().map(|(name, value)| (*name, value.as_str()));
            let path = "/nacos/v3/admin/muster/access/users";
            let answer = http.post(&address, path, &parameters).await?.ok()?;
            ensure!(answer.json()?["existing"] == json!([]), "{}", answer.body);
        }
        Ok(())
    }
}

/// A hundred beats a second.
pub(crate) fn beats(running: &Running) -> Plan {
    Plan {
        scenario: Scenario::Beat,
        protocol: Protocol::Http,
        servers: running.http.clone(),
        connections: 10,
        rate: Some(100.0),
        measured: BEATS_FOR,
        warming: None,
        shape: Shape {
            instances: 100,
            per_service: 10,
            services: 10,
        },
        pids: running.pids.clone(),
        shows_progress: false,
    }
}

/// A request of the administrator of the cluster.
fn post(target: &str) -> Bytes {
    let token = login::token().unwrap_or_default();
    format!(
        "POST /nacos/{target} HTTP/1.1\r\nHost: 127.0.0.1\r\nAuthorization: Bearer {token}\r\nContent-Length: 0\r\n\r\n"
    )
    .into()
}
