//! Reads everything again before `status` says that Nacos is not needed. Nacos pushes no change of details, beta releases or accounts,
//! and its lists do not show them.

use crate::peers::Purpose;
use crate::reader::{Connection, Reader};
use crate::{Error, accounts, listeners, lists};
use std::convert::Infallible;
use std::time::{Duration, Instant};
use tokio::time::{sleep, timeout};

const LOOK_EVERY: Duration = Duration::from_millis(20);
/// A page asks every second, and shows the age of the last pass. That counts for this many times its duration, and at least this long.
const PAGE_KEPT: (u32, Duration) = (10, Duration::from_secs(30));

/// How long a request waits. A pass that began before it may have to end first.
fn patience(purpose: Purpose) -> Duration {
    Duration::from_secs(if purpose == Purpose::Page { 8 } else { 100 })
}

fn counts(pass: Option<(Instant, Instant)>, asked: Instant, purpose: Purpose) -> bool {
    pass.is_some_and(|(begun, ended)| match purpose {
        Purpose::Page => asked < ended + PAGE_KEPT.1.max((ended - begun) * PAGE_KEPT.0),
        Purpose::Command | Purpose::Finish => begun >= asked,
    })
}

/// Has everything read again. Returns whether that has ended in time.
pub(crate) async fn ask(reader: &Reader, purpose: Purpose) -> bool {
    let (asked, passes) = (reader.node.now(), &reader.rechecked);
    if !counts(*passes.borrow(), asked, purpose) {
        reader.recheck.notify_one();
    }
    let can_end = || {
        let health = reader.health.lock();
        health.failure.is_none() && health.configs_failure.is_none() && health.accounts_failure.is_none()
    };
    let waiting = async {
        while !counts(*passes.borrow(), asked, purpose) && can_end() {
            sleep(LOOK_EVERY).await;
        }
    };
    timeout(patience(purpose), waiting).await.is_ok() && counts(*passes.borrow(), asked, purpose)
}

/// Does what [`ask`] asks for, until Nacos fails.
pub(crate) async fn run(link: Connection<'_>) -> Result<Infallible, Error> {
    let Connection {
        reader, node, nacos, ..
    } = link;
    loop {
        reader.recheck.notified().await;
        let begun = node.now();
        if accounts::read(reader, nacos).await.is_err() {
            continue;
        }
        let mut namespaces = reader.namespaces.lock().clone();
        namespaces.extend(nacos.names().await?.into_iter().flat_map(|names| names.into_keys()));
        namespaces.extend(nacos.namespaces().await?.into_iter().map(|(id, _)| id));
        lists::services(link, &namespaces).await?;
        lists::configs(link).await?;
        // It also has each configuration compared.
        let listeners = listeners::search(link).await?;
        *reader.listeners.lock() = listeners;
        let listed = node.now();
        for key in reader.services.lock().keys() {
            reader.due_services.add(key.clone(), listed);
        }
        let added = node.now();
        while !(reader.due_services.is_done(added) && reader.due_configs.is_done(added)) {
            sleep(LOOK_EVERY).await;
        }
        reader.rechecked.send_replace(Some((begun, node.now())));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_gets_only_a_pass_that_began_after_it() {
        let start = muster_runtime::Clock::system().now();
        let at = |seconds| start + Duration::from_secs(seconds);
        for (pass, asked, purpose, is_counted) in [
            ((1, 2), 0, Purpose::Command, true),
            ((1, 2), 2, Purpose::Command, false),
            ((0, 20), 219, Purpose::Page, true),
            ((0, 20), 21, Purpose::Command, false),
            ((0, 20), 21, Purpose::Finish, false),
            ((1, 2), 31, Purpose::Page, true),
        ] {
            assert_eq!(counts(Some((at(pass.0), at(pass.1))), at(asked), purpose), is_counted);
        }
    }
}
