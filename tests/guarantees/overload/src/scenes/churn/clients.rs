//! Opens and closes connections: over HTTP for one list, over gRPC with the calls of real clients, which are killed at
//! the end.

use super::book::{Book, Desk, Phase};
use anyhow::{Context, Result, ensure};
use muster_testkit::GrpcClient;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::Instant;

const HTTP_WORKERS: usize = 3;
/// The pause of each client: together they open 12 connections a second.
const HTTP_EVERY: Duration = Duration::from_millis(250);

/// gRPC clients at the same time.
const GRPC_WORKERS: usize = 8;
/// Chosen so that about two clients come and leave each second.
const STAYS_S: (usize, usize) = (1, 7);
const SERVICES: usize = 20;
/// Clients send something every five seconds.
const SPEAK_EVERY: Duration = Duration::from_secs(1);

pub(super) fn start(book: &Book, workers: &mut JoinSet<Result<()>>) {
    for worker in 0..HTTP_WORKERS {
        workers.spawn(ask_and_go(Desk::new(book, worker)));
    }
    for worker in 0..GRPC_WORKERS {
        workers.spawn(live_and_die(Desk::new(book, worker), worker));
    }
}

async fn ask_and_go(mut desk: Desk) -> Result<()> {
    while desk.book.phase() == Phase::Churn {
        let service = format!("churned-{}", desk.random.index(SERVICES));
        desk.ask("HTTP connections", &crate::http::list(&service)).await;
        desk.hang_up();
        desk.book.rest(HTTP_EVERY).await;
    }
    Ok(())
}

async fn live_and_die(mut desk: Desk, worker: usize) -> Result<()> {
    while desk.book.phase() == Phase::Churn {
        desk.book.count("gRPC connections");
        let stays = STAYS_S.0 + desk.random.index(STAYS_S.1 - STAYS_S.0);
        let until = Instant::now() + Duration::from_secs(stays as u64);
        if let Err(error) = live(&mut desk, worker, until).await {
            desk.book.error("a gRPC client", &error);
        }
    }
    Ok(())
}

/// A client that publishes to its own service, subscribes to some others, receives pushes, changes its registration, and is
/// killed.
async fn live(desk: &mut Desk, worker: usize, until: Instant) -> Result<()> {
    let nodes = desk.book.grpc.clone();
    let node = nodes[desk.random.index(nodes.len())];
    let mut client = GrpcClient::connect(&node.to_string()).await.context("connect")?;
    let (own, port) = (
        format!("connected-{}", worker % 4),
        1 + desk.random.index(60_000) as u16,
    );
    client.register(&own, &format!("10.5.0.{worker}"), port).await?;
    let listed = client.subscribe(&own).await?;
    ensure!(
        listed.all.contains(&format!("10.5.0.{worker}:{port}")),
        "its own instance is not in {own}"
    );
    while desk.book.phase() == Phase::Churn && Instant::now() < until {
        let service = format!("churned-{}", desk.random.index(SERVICES));
        match desk.random.index(4) {
            0 => drop(client.subscribe(&service).await?),
            1 => unsubscribe(&client, &service).await?,
            2 => drop(client.query(&service).await?),
            _ => client.register(&own, &format!("10.5.0.{worker}"), port).await?,
        }
        desk.book.count("gRPC calls");
        let speak = (Instant::now() + SPEAK_EVERY).min(until);
        while let Ok(heard) = client.next(speak.saturating_duration_since(Instant::now())).await {
            if heard.kind == "NotifySubscriberRequest" {
                desk.book.count("pushes by gRPC");
            }
        }
    }
    Ok(())
}

async fn unsubscribe(client: &GrpcClient, service: &str) -> Result<()> {
    let request = serde_json::json!({
        "headers": {}, "namespace": "public", "serviceName": service, "groupName": "DEFAULT_GROUP",
        "subscribe": false, "clusters": "", "module": "naming",
    });
    client.ok("SubscribeServiceRequest", &request).await.map(drop)
}
