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
/// The most time for the last message of a node that stops.
const LAST_WAIT: Duration = Duration::from_millis(300);

pub fn copy_audit(admin: Arc<Admin>, tasks: &Tasks) {
    let shutdown = tasks.shutdown().clone();
    tasks.spawn("audit copies", TaskKind::Contained, async move {
        let mut sender = Sender::default();
        let running = async {
            loop {
                let has_advanced = sender.round(&admin).await;
                sleep(PAUSE).await;
                if !has_advanced {
                    _ = timeout(IDLE, admin.auth.audit_replica().changed()).await;
                }
            }
        };
        tokio::select! {
            () = running => {}
            () = shutdown.begun() => {}
        }
        _ = timeout(LAST_WAIT, sender.round(&admin)).await;
    });
}

#[derive(Default)]
struct Sender {
    cursors: BTreeMap<MemberId, AuditCursor>,
    /// The members that were alive in the last round.
    living: Vec<MemberId>,
}

impl Sender {
    /// Sends each living member one message. Returns whether any has had something new.
    async fn round(&mut self, admin: &Admin) -> bool {
        let mut peers = answering(&admin.naming);
        self.cursors.retain(|id, _| peers.contains_key(id));
        peers.retain(|id, answers| answers.is_ok() && takes_copies(admin, *id));
        if self.living.iter().any(|id| !peers.contains_key(id)) {
            self.cursors.values_mut().for_each(AuditCursor::repeat_copies);
        }
        self.living = peers.into_keys().collect();
        let cursor = |id| self.cursors.get(id).copied().unwrap_or_default();
        let answers = join_all(self.living.iter().map(|id| send(admin, *id, cursor(id)))).await;
        let mut has_advanced = false;
        for (id, cursor) in answers.into_iter().flatten() {
            has_advanced |= self.cursors.insert(id, cursor) != Some(cursor);
        }
        has_advanced
    }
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
