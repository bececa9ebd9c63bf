//! Protections: which configurations need a reviewer, and who is one.

use crate::reading::history::versions;
use crate::store::reading;
use crate::{ApprovalError, ConfigPattern, Error, Privilege, ProtectionGap, Store};
use muster_access::Context;
use muster_model::{AuditAction, Resource};
use muster_persistent::{KeyValues, PROTECTIONS, ProtectionRecord, Transaction, Write, config_name};
use muster_runtime::long_work;
use prost::Message;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

const FORMAT: u32 = 1;
/// Each write of a configuration is compared with all of them.
const PROTECTIONS_MAX: usize = 100;
const EXEMPT_ROLES_MAX: usize = 20;
/// How far back a plan looks for writers: 30 days.
const RECENT_MS: u64 = 30 * 24 * 3_600_000;
const WRITERS_MAX: usize = 100;

/// Lets the configurations of a pattern change only by approved proposals. If several protections match, all of them apply.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Protection {
    pub pattern: ConfigPattern,
    /// The role that approves.
    pub reviewers: String,
    /// The roles that write without a proposal.
    pub exempt: Vec<String>,
}

impl Protection {
    pub(crate) fn exempts(&self, roles: &[String]) -> bool {
        self.exempt.iter().any(|role| roles.contains(role))
    }

    fn read(key: &str, value: &[u8]) -> Option<Self> {
        // A record that cannot be read still protects. It has no reviewers, until an administrator sets it again.
        let record = ProtectionRecord::decode(value).ok().filter(|it| it.format == FORMAT);
        let ProtectionRecord { reviewers, exempt, .. } = record.unwrap_or_default();
        let pattern = ConfigPattern::parse(key.strip_prefix(PROTECTIONS)?)?;
        Some(Self {
            pattern,
            reviewers,
            exempt,
        })
    }

    pub(crate) fn transaction(&self) -> Transaction {
        let record = ProtectionRecord {
            format: FORMAT,
            reviewers: self.reviewers.clone(),
            exempt: self.exempt.clone(),
        };
        let put = Write {
            key: key_of(&self.pattern),
            value: Some(record.encode_to_vec().into()),
        };
        Transaction {
            conditions: Vec::new(),
            writes: vec![put],
        }
    }
}

fn key_of(pattern: &ConfigPattern) -> String {
    format!("{PROTECTIONS}{pattern}")
}

/// All protections at one moment.
pub(crate) struct Protections(Vec<Protection>);

impl Protections {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn cover(&self, name: &str) -> bool {
        self.0.iter().any(|it| it.pattern.matches(name))
    }

    /// Returns those that cover `namespace/group/id`.
    pub(crate) fn of(&self, name: &str) -> Vec<&Protection> {
        self.0.iter().filter(|it| it.pattern.matches(name)).collect()
    }
}

/// What a protection would affect.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ProtectionPlan {
    /// The number of configurations that match now.
    pub configs: usize,
    /// Who has written them in the last 30 days, as far as the history shows. The latest first.
    pub writers: Vec<RecentWriter>,
    /// The protection with the same pattern.
    pub replaces: Option<Protection>,
    pub gaps: Vec<ProtectionGap>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct RecentWriter {
    /// Empty if it is unknown.
    pub author: String,
    pub writes: u64,
    /// Time, address and configuration of the last write.
    pub last_ms: u64,
    pub last_source: String,
    pub last_name: String,
}

fn recent_writers(table: &KeyValues, names: &BTreeSet<&str>, since_ms: u64) -> Vec<RecentWriter> {
    let mut by_author = BTreeMap::<String, RecentWriter>::new();
    for name in names {
        let entries = versions(table, name).into_iter().map(|version| version.entry);
        for entry in entries.filter(|entry| entry.modified_ms >= since_ms) {
            let writer = by_author.entry(entry.author.clone()).or_default();
            writer.writes += 1;
            if entry.modified_ms >= writer.last_ms {
                *writer = RecentWriter {
                    author: entry.author,
                    writes: writer.writes,
                    last_ms: entry.modified_ms,
                    last_source: entry.source,
                    last_name: (*name).to_owned(),
                };
            }
        }
    }
    let mut writers: Vec<_> = by_author.into_values().collect();
    writers.sort_by_key(|writer| Reverse(writer.last_ms));
    writers.truncate(WRITERS_MAX);
    writers
}

impl Store {
    pub(crate) fn protections_in(&self, table: &KeyValues) -> Protections {
        let stored = table.starting_with(PROTECTIONS);
        let all = stored.filter_map(|(key, it)| Protection::read(key, &it.value));
        Protections(all.collect())
    }

    /// Whether any configuration is protected.
    pub fn has_protections(&self) -> bool {
        !self.protections_in(&self.persistent().table()).is_empty()
    }

    /// Returns the protections, sorted by pattern. One that names a namespace is shown only to those who may read something there.
    ///
    /// # Errors
    /// [`Error::Denied`] if the caller may read no configuration.
    pub fn protections(&self, context: &Context) -> Result<Vec<Protection>, Error> {
        self.check_read(context, Resource::AnyConfig(None))?;
        let as_reader = reading(context);
        let visible = self.rights().visible(&as_reader);
        let Protections(mut all) = self.protections_in(&self.persistent().table());
        all.retain(|it| it.pattern.namespace().is_none_or(|id| visible.contains_namespace(&id)));
        Ok(all)
    }

    /// Whether nobody has the reviewers' role any more.
    pub fn lacks_reviewers(&self, protection: &Protection) -> bool {
        !self.rights().is_role_given(&protection.reviewers)
    }

    /// Checks a protection, and returns what it would affect. Writes nothing.
    ///
    /// # Errors
    /// [`Error::Approval`] unless an administrator asks, access control is enforced, and somebody has each role.
    pub async fn plan_protection(&self, context: &Context, protection: &Protection) -> Result<ProtectionPlan, Error> {
        if !self.rights().is_enforced() {
            return Err(ApprovalError::NotEnforced.into());
        }
        Privilege::OverrideProtections.check(context)?;
        self.persistent().read_barrier(context.deadline).await?;
        self.check_roles(protection)?;
        let table = self.persistent().table();
        let Protections(all) = self.protections_in(&table);
        let replaces = all.iter().find(|it| it.pattern == protection.pattern).cloned();
        if replaces.is_none() && all.len() >= PROTECTIONS_MAX {
            return Err(ApprovalError::TooManyProtections { max: PROTECTIONS_MAX }.into());
        }
        let since_ms = self.clock().wall_ms().saturating_sub(RECENT_MS);
        let gaps = self.protection_gaps(context, &protection.pattern);
        Ok(long_work(|| {
            let matches = |name: &&str| protection.pattern.matches(name);
            let current = table.current_configs().filter_map(|(path, _)| config_name(path));
            let mut names: BTreeSet<_> = current.filter(matches).collect();
            let configs = names.len();
            names.extend(table.config_names_in_history("").into_iter().filter(matches));
            ProtectionPlan {
                configs,
                writers: recent_writers(&table, &names, since_ms),
                replaces,
                gaps,
            }
        }))
    }

    fn check_roles(&self, protection: &Protection) -> Result<(), ApprovalError> {
        if protection.exempt.len() > EXEMPT_ROLES_MAX {
            return Err(ApprovalError::TooManyExemptRoles { max: EXEMPT_ROLES_MAX });
        }
        // With a misspelt role, nobody could approve, or a program would be locked out.
        let mut roles = protection.exempt.iter().chain([&protection.reviewers]);
        match roles.find(|role| !self.rights().is_role_given(role)) {
            Some(role) => Err(ApprovalError::UnknownRole { role: role.clone() }),
            None => Ok(()),
        }
    }

    /// Adds a protection, or replaces the one with the same pattern. When this returns, it holds for the writes through all members.
    ///
    /// # Errors
    /// Those of [`Store::plan_protection`], and [`Error::Consensus`].
    pub async fn protect(&self, context: &Context, protection: &Protection) -> Result<ProtectionPlan, Error> {
        let plan = self.plan_protection(context, protection).await?;
        let mut record = self
            .rights()
            .audit(context, AuditAction::ProtectConfigurations, &protection.pattern);
        self.persistent()
            .transact(protection.transaction(), context.deadline)
            .await?;
        record.done();
        Ok(plan)
    }

    /// Removes the protection with exactly this pattern, in any mode of access control. Its open proposals become drafts.
    ///
    /// # Errors
    /// [`Error::Approval`] unless an administrator asks and the protection exists.
    pub async fn unprotect(&self, context: &Context, pattern: &ConfigPattern) -> Result<(), Error> {
        Privilege::OverrideProtections.check(context)?;
        self.persistent().read_barrier(context.deadline).await?;
        let key = key_of(pattern);
        let Some(stored) = self.persistent().value(&key) else {
            let pattern = pattern.to_string();
            return Err(ApprovalError::NoProtection { pattern }.into());
        };
        let mut record = self
            .rights()
            .audit(context, AuditAction::UnprotectConfigurations, pattern);
        let removal = Transaction::delete_if(key, stored.revision);
        self.persistent().transact(removal, context.deadline).await?;
        record.done();
        Ok(())
    }
}
