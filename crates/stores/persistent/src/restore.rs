//! Restores a saved state into a cluster that serves.
//!
//! It uses ordinary commands, so the cluster can have any number of members, and other writes can come in between. Each command
//! carries the conditions that it was planned with.
//!
//! A configuration that the cluster does not know is copied with its numbers and its history. Any other one is published as a
//! new version. So what it replaces moves into the history, and no number gets a second content.

use crate::command::Action;
use crate::config_guard::PROTECTIONS;
use crate::conflicts::Conflicts;
use crate::key_values::{Condition, KeyValue, KeyValues, Transaction, Write};
use crate::proto::{ConfigChange, ConfigCopy, ConfigWrite, config_change::Expect};
use crate::saved::SavedState;
use crate::saved_approvals::is_of_proposal;
use crate::saved_configs::{SavedVersion, copies};
use crate::{Persistent, PersistentService, Rejection, WriteError, unfinished};
use futures_util::future::join_all;
use muster_consensus::ProposeError;
use muster_model::ServiceKey;
use muster_runtime::long_work;
use prost::Message;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

/// Number of commands that wait for their answer at the same time.
const COMMANDS_AT_ONCE: usize = 512;
/// A command of this size gets no further record, in bytes.
const COMMAND_BYTES: usize = 1 << 20;
/// A group of this size gets no further configuration. So the first command for a group has a record of each of them.
const GROUP_BYTES: usize = COMMAND_BYTES / 2;

/// What a restore does with data that the cluster has with other content.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RestorePolicy {
    /// Fails with [`Conflicts`].
    Refuse,
    /// Keeps the data of the cluster.
    Skip,
    Overwrite,
}

/// Why a restore has failed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum RestoreError {
    #[error("{0}")]
    Refused(Conflicts),
    #[error(transparent)]
    Write(#[from] WriteError),
}

impl From<ProposeError> for RestoreError {
    fn from(error: ProposeError) -> Self {
        Self::Write(error.into())
    }
}

impl Persistent {
    /// Writes what `saved` contains, and keeps everything else. `signature` has the author of new versions of configurations, and
    /// the budget of their history.
    ///
    /// # Errors
    /// [`RestoreError`]. A part may be written then, and the restore stays among [`KeyValues::unfinished_restores`].
    pub async fn restore(
        &self,
        saved: &SavedState,
        policy: RestorePolicy,
        signature: &ConfigWrite,
        deadline: Instant,
    ) -> Result<(), RestoreError> {
        let restore = Restore {
            persistent: self,
            saved,
            policy,
            signature,
            deadline,
        };
        restore.begin().await?;
        restore.write_protections().await?;
        restore.write_configs().await?;
        restore.write_services().await?;
        let end = unfinished::end(&self.table(), saved.0.stamp.millis(), policy == RestorePolicy::Skip);
        self.transact(end, deadline).await?;
        Ok(())
    }
}

struct Restore<'a> {
    persistent: &'a Persistent,
    saved: &'a SavedState,
    policy: RestorePolicy,
    signature: &'a ConfigWrite,
    deadline: Instant,
}

impl Restore<'_> {
    /// Checks for conflicts, records that the restore has begun, and writes the records that are neither configurations nor protections.
    async fn begin(&self) -> Result<(), RestoreError> {
        loop {
            self.persistent.read_barrier(self.deadline).await?;
            let cluster = self.persistent.saved();
            if self.policy == RestorePolicy::Refuse
                && let Some(conflicts) = long_work(|| Conflicts::before(self.saved, &cluster))
            {
                return Err(RestoreError::Refused(conflicts));
            }
            let with_proposals = self.saved.has_all_proposals_of(&cluster.0.key_values);
            let is_wanted = |key: &str| !key.starts_with(PROTECTIONS) && (with_proposals || !is_of_proposal(key));
            let mut transactions = long_work(|| self.transactions(&cluster.0.key_values, is_wanted));
            let only_missing = self.policy == RestorePolicy::Skip;
            let stamp = self.saved.0.stamp.millis();
            // A repetition keeps the first record, which shows what the restore has written.
            if self.persistent.table().restore_beginning(stamp, only_missing).is_none() {
                let beginning = unfinished::beginning(stamp, only_missing, self.signature.at_ms);
                transactions.insert(0, Action::Transact(beginning));
            }
            if self.write_in_order(transactions).await? {
                return Ok(());
            }
        }
    }

    /// They precede the configurations, so that an interruption leaves none unprotected.
    async fn write_protections(&self) -> Result<(), RestoreError> {
        loop {
            let table = self.persistent.table();
            if self.policy == RestorePolicy::Refuse && self.saved.differing_protection(&table).is_some() {
                return Err(self.refusal());
            }
            let transactions = long_work(|| self.transactions(&table, |key| key.starts_with(PROTECTIONS)));
            if self.write_in_order(transactions).await? {
                return Ok(());
            }
        }
    }

    fn transactions(&self, table: &KeyValues, is_wanted: impl Fn(&str) -> bool) -> Vec<Action> {
        let is_due = |(key, saved): &(&Arc<str>, &KeyValue)| {
            let may_replace = |held: &KeyValue| self.policy != RestorePolicy::Skip && held.value != saved.value;
            is_wanted(key) && SavedVersion::read(key, saved).is_none() && table.get(key).is_none_or(may_replace)
        };
        let due = self.saved.0.key_values.starting_with("").filter(is_due);
        let transaction = |records: Vec<(&Arc<str>, &KeyValue)>| {
            let mut transaction = Transaction::default();
            for (key, saved) in records {
                let (revision, value) = (table.get(key).map(|held| held.revision), Some(saved.value.clone()));
                if self.policy != RestorePolicy::Overwrite {
                    let key = key.to_string();
                    transaction.conditions.push(Condition { key, revision });
                }
                let key = key.to_string();
                transaction.writes.push(Write { key, value });
            }
            Action::Transact(transaction)
        };
        let batches = batches(due, COMMAND_BYTES, |(key, saved)| key.len() + saved.value.len());
        batches.into_iter().map(transaction).collect()
    }

    async fn write_configs(&self) -> Result<(), RestoreError> {
        let configs = long_work(|| self.saved.configs());
        let groups = batches(configs, GROUP_BYTES, |all| all.iter().map(SavedVersion::bytes).sum());
        for group in &groups {
            while !self.write_in_order(self.copies(group)).await? {}
        }
        // These come last, so that the copied history does not displace the versions that they replace.
        for group in &groups {
            while !self.write_in_order(self.publications(group)?).await? {}
        }
        Ok(())
    }

    /// Returns the commands that copy the configurations of `group` that the cluster does not know.
    fn copies(&self, group: &[Vec<SavedVersion<'_>>]) -> Vec<Action> {
        let table = self.persistent.table();
        let (mut records, mut last_numbers) = (Vec::new(), BTreeMap::new());
        for versions in group {
            let name = versions[0].name;
            if table.last_stored_number(name).is_none() {
                let last = table.last_number(name);
                records.extend(copies(versions, last, self.signature.review.as_ref()));
                last_numbers.insert(name.to_owned(), last);
            }
        }
        let copy = |records| {
            Action::CopyConfigs(ConfigCopy {
                records,
                last_numbers: std::mem::take(&mut last_numbers),
                history_bytes_max: self.signature.history_bytes_max,
            })
        };
        let batches = batches(records, COMMAND_BYTES, |it| it.key.len() + it.value.len());
        batches.into_iter().map(copy).collect()
    }

    /// Returns the commands that publish the current versions of `group` that the cluster does not serve.
    fn publications(&self, group: &[Vec<SavedVersion<'_>>]) -> Result<Vec<Action>, RestoreError> {
        let (table, mut changes) = (self.persistent.table(), Vec::new());
        let expect = (self.policy != RestorePolicy::Overwrite).then_some(Expect::Absent(true));
        for version in group.iter().flatten() {
            match (version.is_in(&table), self.policy) {
                (Some(true), _) | (Some(false), RestorePolicy::Skip) => {}
                (Some(false), RestorePolicy::Refuse) => return Err(self.refusal()),
                _ => changes.extend(version.change().map(|change| ConfigChange {
                    expect: expect.clone(),
                    ..change
                })),
            }
        }
        // The restore was allowed as a whole before it began.
        let guard = Some(table.guard([])).filter(|guard| guard.protections > 0);
        let publish = |changes| {
            Action::Configure(ConfigWrite {
                changes,
                guard: guard.clone(),
                ..self.signature.clone()
            })
        };
        let batches = batches(changes, COMMAND_BYTES, Message::encoded_len);
        Ok(batches.into_iter().map(publish).collect())
    }

    async fn write_services(&self) -> Result<(), RestoreError> {
        let SavedState(state) = self.saved;
        let services = state.sorted();
        let created = services.iter().filter(|(_, service)| service.created);
        let create = created.map(|(key, service)| {
            let settings = (*service.settings).clone();
            Action::CreateService((*key).clone(), settings)
        });
        self.write_at_once(create.collect()).await?;
        // Those that existed before still have their own settings.
        let settings = services.iter().flat_map(|(key, service)| settings_of(key, service));
        self.write_at_once(settings.collect()).await?;
        let instances = services.iter().flat_map(|(key, service)| {
            let instances = service.instances.values();
            instances.map(|instance| Action::Register((*key).clone(), (**instance).clone()))
        });
        self.write_at_once(instances.collect()).await?;
        let switches = state.switches.iter();
        let switches = switches.map(|(entry, value)| Action::SetSwitch(entry.clone(), Some(value.clone())));
        self.write_at_once(switches.collect()).await
    }

    /// Returns false if a condition has failed. This member then knows the write that has come in between.
    async fn write_in_order(&self, actions: Vec<Action>) -> Result<bool, RestoreError> {
        for action in actions {
            match self.persistent.write(action, self.deadline).await {
                Ok(_) => {}
                Err(WriteError::Rejected(Rejection::ConditionFailed | Rejection::GuardFailed)) => {
                    self.persistent.read_barrier(self.deadline).await?;
                    return Ok(false);
                }
                Err(error) => return Err(error.into()),
            }
        }
        Ok(true)
    }

    /// Writes actions on services and switches that do not depend on each other. It is not an error if a service already exists.
    async fn write_at_once(&self, actions: Vec<Action>) -> Result<(), RestoreError> {
        let mut actions = actions.into_iter().map(|action| match self.policy {
            RestorePolicy::Overwrite => action,
            RestorePolicy::Refuse | RestorePolicy::Skip => Action::KeepExisting(Box::new(action)),
        });
        while actions.len() > 0 {
            let batch = actions.by_ref().take(COMMANDS_AT_ONCE);
            let written: Vec<_> = batch
                .map(|action| self.persistent.write(action, self.deadline))
                .collect();
            for answer in join_all(written).await {
                match answer {
                    Err(WriteError::Rejected(Rejection::ConditionFailed)) if self.policy == RestorePolicy::Refuse => {
                        self.persistent.read_barrier(self.deadline).await?;
                        return Err(self.refusal());
                    }
                    Ok(_) | Err(WriteError::Rejected(Rejection::ServiceExists(_) | Rejection::ConditionFailed)) => {}
                    Err(error) => return Err(error.into()),
                }
            }
        }
        Ok(())
    }

    fn refusal(&self) -> RestoreError {
        RestoreError::Refused(long_work(|| Conflicts::during(self.saved, &self.persistent.saved())))
    }
}

fn settings_of(key: &ServiceKey, service: &PersistentService) -> Vec<Action> {
    let update = Action::UpdateService {
        service: key.clone(),
        settings: (*service.settings).clone(),
        or_create: true,
    };
    let clusters = service.settings.clusters.iter();
    let clusters = clusters.map(|(name, settings)| Action::SetCluster(key.clone(), name.clone(), settings.clone()));
    std::iter::once(update).chain(clusters).collect()
}

/// Divides `items` into batches. One that has reached `full` bytes gets no further item.
fn batches<T>(items: impl IntoIterator<Item = T>, full: usize, size: impl Fn(&T) -> usize) -> Vec<Vec<T>> {
    let (mut batches, mut bytes) = (Vec::<Vec<T>>::new(), full);
    for item in items {
        if bytes >= full {
            batches.push(Vec::new());
            bytes = 0;
        }
        bytes += size(&item);
        if let Some(batch) = batches.last_mut() {
            batch.push(item);
        }
    }
    batches
}
