//! Registers instances that nobody removes: an acknowledged one must stay.

use super::{Stage, weight_of};
use muster_history::{Operation, Value};
use std::time::Duration;
use tokio::task::JoinSet;

const CLIENTS: u32 = 4;
/// After this many registrations a client continues with another service, so that lists stay short.
const PER_SERVICE: u32 = 60;

pub(super) fn start(stage: &Stage, tasks: &mut JoinSet<()>) {
    for number in 0..CLIENTS {
        tasks.spawn(writer(stage.clone(), number));
    }
    tasks.spawn(reader(stage.clone()));
}

async fn writer(stage: Stage, number: u32) {
    let (client, mut random) = stage.client();
    for count in 0.. {
        if !stage.is_active() {
            return;
        }
        let service = format!("set-{}", count / PER_SERVICE);
        stage.uses(&service);
        let tag = stage.tag();
        let operation = Operation::Register {
            instance: format!("10.65.{number}.{}:80", count % PER_SERVICE + 1),
            value: Value {
                weight: weight_of(tag),
                tag,
            },
        };
        let place = stage.place(&mut random);
        client.write(&place, &service, operation).await;
        stage.pause(random.between_ms(5, 40)).await;
    }
}

async fn reader(stage: Stage) {
    let (client, mut random) = stage.client();
    while stage.is_active() {
        let services: Vec<_> = stage
            .services()
            .into_iter()
            .filter(|it| it.starts_with("set-"))
            .collect();
        if !services.is_empty() {
            let service = &services[random.index(services.len())];
            let place = stage.place(&mut random);
            if random.once_in(2) {
                client.strong_read(&place, service).await;
            } else {
                client.local_read(&place, service).await;
            }
        }
        stage.pause(Duration::from_millis(150)).await;
    }
}
