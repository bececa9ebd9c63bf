//! Registers, changes and removes persistent instances.

use super::book::{Book, Desk, Phase};
use crate::http::Spec;
use anyhow::Result;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::Instant;

const WORKERS: usize = 3;
const INSTANCES_EACH: usize = 40;
const SERVICES: usize = 10;
/// The pause of each worker: together 18 writes a second, each of some 4 KB in the log. So a segment of 64 MiB is full after a
/// quarter of an hour, and so is the memory for the newest entries.
const CHANGE_EVERY: Duration = Duration::from_millis(166);
/// Less than the limit of 1,024 characters, each of four bytes.
const METADATA_CHARS: usize = 1_000;

pub(super) fn start(book: &Book, workers: &mut JoinSet<Result<()>>) {
    for worker in 0..WORKERS {
        workers.spawn(change(Desk::new(book, worker), worker));
    }
}

async fn change(mut desk: Desk, worker: usize) -> Result<()> {
    let mut all: Vec<(Spec, bool)> = (0..INSTANCES_EACH)
        .map(|number| {
            let service = format!("persistent-{}", (worker * INSTANCES_EACH + number) % SERVICES);
            let spec = Spec::persistent(&service, &format!("10.4.{worker}.{number}"), 80);
            (spec, false)
        })
        .collect();
    while desk.book.phase() == Phase::Churn {
        let next = Instant::now() + CHANGE_EVERY;
        let chosen = desk.random.index(all.len());
        let (spec, is_there) = &mut all[chosen];
        if *is_there && desk.random.percent(20) {
            *is_there = !desk.deregister("persistent deregistrations", spec).await;
        } else {
            spec.metadata = long_metadata(desk.random.number());
            *is_there |= desk.register("persistent registrations", spec).await;
        }
        desk.book.rest(next.saturating_duration_since(Instant::now())).await;
    }
    Ok(())
}

fn long_metadata(number: u64) -> String {
    // The 16 characters after U+1F400, each of four bytes.
    let sign = char::from_u32(0x1f400 + (number % 16) as u32).unwrap_or('x');
    format!(
        r#"{{"n":"{number:020}","k":"{}"}}"#,
        sign.to_string().repeat(METADATA_CHARS - 22)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metadata_is_long_and_within_the_limit() {
        let json: serde_json::Value = serde_json::from_str(&long_metadata(7)).unwrap();
        let chars: usize = json
            .as_object()
            .unwrap()
            .iter()
            .map(|(key, value)| key.chars().count() + value.as_str().unwrap().chars().count())
            .sum();
        assert!((900..=1_024).contains(&chars), "{chars}");
    }
}
