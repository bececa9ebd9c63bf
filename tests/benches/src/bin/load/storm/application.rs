//! An application with Nacos's Java client: its calls, timeouts and retries.
//!
//! It has one connection where Java has one for naming and one for configurations. It repeats a failed call of its start, where Spring
//! would end the process.

use super::fleet::{CONFIGS, Fleet, GROUP, Instances, LISTENED_CONFIGS, USERS, name, number_of, password};
use anyhow::{Context, Result, bail, ensure};
use bytes::Bytes;
use muster_benches::grpc::{self, Client, Event};
use muster_benches::http::Connection;
use muster_benches::load::address_of;
use muster_testkit::encode_as;
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout, timeout_at};

/// For a login, the check of a new connection, and each call.
const TIMEOUT: Duration = Duration::from_secs(3);
const LOGIN_EVERY: Duration = Duration::from_secs(5);
/// The period of the task that repeats registrations and subscriptions.
const REDO_EVERY: Duration = Duration::from_secs(3);
const CHECK_AFTER_SILENCE: Duration = Duration::from_secs(5);
const CHECK_ATTEMPTS: usize = 3;
/// The pause between two servers grows by this with each round, for 50 rounds.
const RECONNECT_STEP: Duration = Duration::from_millis(100);

#[derive(Clone, Copy)]
enum Call {
    Read(usize),
    Listen,
    Register,
    Subscribe(usize),
    Check,
}

pub(super) struct Application {
    fleet: Arc<Fleet>,
    number: usize,
    started: Instant,
    /// Counts up, so the index of the server is a remainder.
    server: usize,
    token: Option<String>,
    /// The MD5 of each configuration, once it is read.
    configs: BTreeMap<usize, Option<String>>,
    lists: BTreeMap<usize, Instances>,
}

impl Application {
    /// Runs until it is dropped.
    pub(super) async fn run(fleet: Arc<Fleet>, number: usize) {
        let mut application = Self {
            configs: (0..LISTENED_CONFIGS)
                .map(|k| ((number * LISTENED_CONFIGS + k) % CONFIGS, None))
                .collect(),
            lists: fleet
                .subscriptions_of(number)
                .map(|service| (service, Instances::default()))
                .collect(),
            started: Instant::now(),
            server: number,
            token: None,
            fleet,
            number,
        };
        if application.fleet.has_logins {
            application.token = Some(application.log_in().await);
        }
        let (mut client, mut calls_at) = (application.connect().await, Instant::now());
        loop {
            // Java takes the next server, whatever has ended the connection.
            let _ = application.work(&mut client, calls_at).await;
            application.fleet.served[number].store(false, Relaxed);
            application.server += 1;
            // The old connection closes only when there is a new one.
            client = application.connect().await;
            calls_at = application.next_redo();
        }
    }

    /// All clients try the servers in the same order.
    async fn log_in(&self) -> String {
        loop {
            for server in &self.fleet.http {
                if let Ok(Ok(token)) = timeout(TIMEOUT, token_of(self.number % USERS, *server)).await {
                    return token;
                }
            }
            self.fleet.failed_logins.fetch_add(1, Relaxed);
            sleep(LOGIN_EVERY).await;
        }
    }

    async fn connect(&mut self) -> Client {
        // One address has too few ports.
        let from = Ipv4Addr::new(127, 0, 1, 1 + (self.number % 250) as u8);
        let (servers, first) = (&self.fleet.grpc, self.server);
        loop {
            let connecting = Client::connect(servers[self.server % servers.len()], Some(from.into()));
            if let Ok(Ok(mut client)) = timeout(TIMEOUT, connecting).await {
                self.fleet.connections.fetch_add(1, Relaxed);
                client.keep_answers();
                return client;
            }
            let round = (self.server - first) / servers.len();
            sleep(RECONNECT_STEP * (round as u32 + 1).min(50)).await;
            self.server += 1;
        }
    }

    fn next_redo(&self) -> Instant {
        let periods = self.started.elapsed().div_duration_f64(REDO_EVERY) as u32;
        self.started + REDO_EVERY * (periods + 1)
    }

    /// Uses a connection until Java would give it up.
    async fn work(&mut self, client: &mut Client, mut calls_at: Instant) -> Result<()> {
        let unread = self.configs.iter().filter(|(_, md5)| md5.is_none());
        let mut due: Vec<_> = unread.map(|(config, _)| Call::Read(*config)).collect();
        due.extend([Call::Listen, Call::Register]);
        due.extend(self.lists.keys().copied().map(Call::Subscribe));
        while !due.is_empty() {
            while self.receive(client, calls_at).await?.is_some() {}
            for call in std::mem::take(&mut due) {
                if !self.call(client, call).await? {
                    self.fleet.failed_calls.fetch_add(1, Relaxed);
                    due.push(call);
                    self.check(client).await?;
                }
            }
            calls_at = self.next_redo();
        }
        loop {
            let has_all = self.lists.values().all(|list| *list == Instances::ALL);
            self.fleet.served[self.number].store(has_all, Relaxed);
            if self
                .receive(client, Instant::now() + CHECK_AFTER_SILENCE)
                .await?
                .is_none()
            {
                self.check(client).await?;
            }
        }
    }

    async fn check(&mut self, client: &mut Client) -> Result<()> {
        for _ in 0..CHECK_ATTEMPTS {
            if let Some(ok) = self.exchange(client, Call::Check).await? {
                ensure!(ok, "the health check was refused");
                return Ok(());
            }
        }
        bail!("no health check was answered")
    }

    /// Returns whether the call has succeeded.
    async fn call(&mut self, client: &mut Client, call: Call) -> Result<bool> {
        if self.exchange(client, call).await? != Some(true) {
            return Ok(false);
        }
        match call {
            Call::Read(config) => {
                let md5 = grpc::text_of(client.last_answer(), "md5");
                self.configs.insert(config, md5.map(str::to_owned));
            }
            Call::Subscribe(service) => self.take_list(service, client.last_answer()),
            Call::Listen | Call::Register | Call::Check => {}
        }
        Ok(true)
    }

    /// Returns whether the answer is a success, and `None` after the timeout.
    async fn exchange(&mut self, client: &mut Client, call: Call) -> Result<Option<bool>> {
        let (asked, deadline) = (client.ask(&self.request(call))?, Instant::now() + TIMEOUT);
        loop {
            match self.receive(client, deadline).await? {
                Some(Event::Answered { request, ok }) if request == asked => return Ok(Some(ok)),
                Some(_) => {}
                None => return Ok(None),
            }
        }
    }

    /// Returns the next event, or `None` at the deadline. Handles what the server sends by itself.
    async fn receive(&mut self, client: &mut Client, deadline: Instant) -> Result<Option<Event>> {
        let event = timeout_at(deadline, client.next()).await.ok().transpose()?;
        if let Some(Event::Push(message)) = &event {
            if let Some(ack) = grpc::push_ack(message) {
                client.answer(&ack);
            }
            if let Some(service) = grpc::text_of(message, "name").and_then(number_of) {
                self.fleet.pushes.fetch_add(1, Relaxed);
                self.take_list(service, message);
            } else if grpc::find(message, b"ConnectResetRequest").is_some() {
                bail!("the server has asked it to move");
            }
        }
        Ok(event)
    }

    fn take_list(&mut self, service: usize, message: &[u8]) {
        let now = Instances::healthy_in(message);
        let before = self.lists.insert(service, now).unwrap_or_default();
        self.fleet.note_list(service, before, now);
    }

    /// Builds the JSON as text, because the generator shares the cores with the servers.
    fn request(&self, call: Call) -> Bytes {
        let config = |number| format!(r#""dataId":"{}","group":"{GROUP}","tenant":"""#, name(number));
        let service = |number| {
            format!(
                r#""namespace":"public","groupName":"{GROUP}","serviceName":"{}""#,
                name(number)
            )
        };
        let (kind, members) = match call {
            Call::Read(number) => ("ConfigQueryRequest", config(number)),
            Call::Listen => {
                let contexts = self.configs.iter().map(|(number, md5)| {
                    format!(
                        r#"{{{},"md5":"{}"}}"#,
                        config(*number),
                        md5.as_deref().unwrap_or_default()
                    )
                });
                let contexts = Vec::from_iter(contexts).join(",");
                (
                    "ConfigBatchListenRequest",
                    format!(r#""listen":true,"configListenContexts":[{contexts}]"#),
                )
            }
            Call::Register => {
                let ((own, port), ip) = (self.fleet.instance_of(self.number), address_of(self.number as u64));
                let state = r#""weight":1.0,"healthy":true,"enabled":true,"ephemeral":true,"clusterName":"DEFAULT""#;
                let metadata = r#"{"preserved.register.source":"SPRING_CLOUD"}"#;
                let instance = format!(r#"{{"ip":"{ip}","port":{port},{state},"metadata":{metadata}}}"#);
                (
                    "InstanceRequest",
                    format!(r#"{},"type":"registerInstance","instance":{instance}"#, service(own)),
                )
            }
            Call::Subscribe(number) => (
                "SubscribeServiceRequest",
                format!(r#"{},"subscribe":true,"clusters":"""#, service(number)),
            ),
            Call::Check => return grpc::health_request(),
        };
        encode_as(self.token.clone(), kind, format!(r#"{{"headers":{{}},{members}}}"#))
    }
}

async fn token_of(user: usize, server: SocketAddr) -> Result<String> {
    let form = format!("password={}", password(user));
    let request = format!(
        "POST /nacos/v1/auth/users/login?username={} HTTP/1.1\r\nHost: {server}\r\n\
         Content-Type: application/x-www-form-urlencoded\r\nContent-Length: {}\r\n\r\n{form}",
        name(user),
        form.len()
    );
    let mut connection = Connection::open(server).await?;
    connection.exchange(request.as_bytes()).await?;
    let token = grpc::text_of(connection.last_answer(), "accessToken");
    token.map(str::to_owned).context("the login was refused")
}
