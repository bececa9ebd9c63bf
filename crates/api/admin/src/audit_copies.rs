//! Sends the changes in this member's audit to the others. [`muster_auth::AuditReplica`] has the rules.

use crate::relay::{Query, ask_member};
use crate::state::Admin;
use futures_util::future::join_all;
use muster_auth::AuditCursor;
use muster_model::MemberId;
use muster_model::Release;
use muster_operations::ask_members::answering;
use muster_runtime::{TaskKind, Tasks};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Changes in quick succession share a message.
const PAUSE: Duration = Duration::from_millis(100);
/// Without changes, an empty message finds out whether a member has started anew.
const IDLE: Duration = Duration::from_secs(5);

pub fn copy_audit(admin: Arc<Admin>, tasks: &Tasks) {
    tasks.spawn_until_shutdown("audit copies", TaskKind::Contained, async move {
        let mut cursors = BTreeMap::<MemberId, AuditCursor>::new();
        loop {
            let peers = answering(&admin.naming);
            cursors.retain(|id, _| peers.contains_key(id));
            let reached = peers
                .iter()
                .filter(|(id, answers)| answers.is_ok() && takes_copies(&admin, **id));
            let sending = reached.map(|(id, _)| send(&admin, *id, cursors.get(id).copied().unwrap_or_default()));
            let mut has_advanced = false;
            for (id, cursor) in join_all(sending).await.into_iter().flatten() {
                has_advanced |= cursors.insert(id, cursor) != Some(cursor);
            }
            sleep(PAUSE).await;
            if !has_advanced {
                _ = timeout(IDLE, admin.auth.audit_replica().changed()).await;
            }
        }
    });
}

/// An older member would count the message as a failed call.
fn takes_copies(admin: &Admin, id: MemberId) -> bool {
    let known = admin.naming.membership().known();
    let release = known
        .get(&id)
        .and_then(|member| Release::of_version(&member.report.as_ref()?.version));
    release >= Release::of_version("0.8.0")
}

/// Returns the next cursor, if the member has answered.
async fn send(admin: &Admin, id: MemberId, sent: AuditCursor) -> Option<(MemberId, AuditCursor)> {
    let local = admin.naming.membership().view().local;
    let (batch, next) = admin.auth.audit_replica().batch(local.0, sent);
    let run = ask_member(admin, id, &Query::AuditCopies(batch)).await.ok()?;
    Some((id, next.confirmed_by(run)))
}
