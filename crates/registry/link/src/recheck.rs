//! Reads everything again before `status` says that Nacos is not needed. Nacos pushes no change of details, beta releases or accounts,
//! and its lists do not show them.

use crate::peers::Purpose;
use crate::reader::{Connection, Reader};
use crate::{Error, accounts, lists};
use std::convert::Infallible;
use std::time::{Duration, Instant};
use tokio::time::{sleep, timeout};

const LOOK_EVERY: Duration = Duration::from_millis(20);
/// A pass that is too long to wait for counts for this many times its duration, so that a later request finds it.
const KEPT_TIMES: u32 = 10;
/// For a page, each pass counts that long, and at least for this time.
const PAGE_KEPT_MIN: Duration = Duration::from_secs(30);

/// How long a request waits. A pass that began before it may have to end first.
fn patience(purpose: Purpose) -> Duration {
    Duration::from_secs(if purpose == Purpose::Finish { 70 } else { 8 })
}

fn counts(pass: Option<(Instant, Instant)>, asked: Instant, purpose: Purpose) -> bool {
    pass.is_some_and(|(begun, ended)| {
        let kept = match ended - begun {
            took if purpose == Purpose::Page => PAGE_KEPT_MIN.max(took * KEPT_TIMES),
            took if took > patience(purpose) / 2 => took * KEPT_TIMES,
            _ => return begun >= asked,
        };
        asked < ended + kept
    })
}

/// Has everything read again. Returns whether that has ended in time.
pub(crate) async fn ask(reader: &Reader, purpose: Purpose) -> bool {
    let (asked, mut passes) = (reader.node.now(), reader.rechecked.subscribe());
    if !counts(*passes.borrow(), asked, purpose) {
        reader.recheck.notify_one();
    }
    timeout(patience(purpose), passes.wait_for(|pass| counts(*pass, asked, purpose)))
        .await
        .is_ok()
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
        let listed = node.now();
        for key in reader.services.lock().keys() {
            reader.due_services.add(key.clone(), listed);
        }
        for key in reader.configs.lock().keys() {
            reader.due_configs.add(key.clone(), listed);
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
    fn a_pass_counts_for_later_commands_only_if_it_is_too_long_to_wait_for() {
        let start = muster_runtime::Clock::system().now();
        let at = |seconds| start + Duration::from_secs(seconds);
        for (pass, asked, purpose, is_counted) in [
            ((1, 2), 0, Purpose::Command, true),
            ((1, 2), 2, Purpose::Command, false),
            ((0, 20), 219, Purpose::Command, true),
            ((0, 20), 220, Purpose::Command, false),
            ((0, 20), 21, Purpose::Finish, false),
            ((1, 2), 31, Purpose::Page, true),
        ] {
            assert_eq!(counts(Some((at(pass.0), at(pass.1))), at(asked), purpose), is_counted);
        }
    }
}
