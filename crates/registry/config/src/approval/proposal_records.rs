//! Proposals in the replicated table.
//!
//! ```text
//! config-proposal/ID               author, note, and the versions that it was made from
//! config-proposal-part/ID/NUMBER   the changes, in pieces, because a content can be longer than a value of the table
//! config-proposal-end/ID           who has approved, rejected or withdrawn it
//! ```
//! No record is ever changed, and ids are random. So an id stands for one content, and the restore of an older backup neither replaces a
//! proposal nor opens it again.

use crate::review::Decision;
use bytes::Bytes;
use muster_model::{ConfigKey, Principal};
use muster_persistent::{
    Condition, ConfigChange, KeyValues, PROPOSALS, ProposalBase, ProposalBody, ProposalEndRecord, ProposalRecord,
    StoredConfig, Transaction, VALUE_BYTES_MAX, VersionMark, Write,
};
use prost::Message;

pub(crate) const FORMAT: u32 = 1;
const PARTS: &str = "config-proposal-part/";
pub(crate) const ENDS: &str = "config-proposal-end/";

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ProposalEnd {
    pub decision: Decision,
    pub by: String,
    pub note: String,
    pub at_ms: u64,
}

impl ProposalEnd {
    fn read(value: &[u8]) -> Option<Self> {
        let ProposalEndRecord {
            decision,
            by,
            note,
            at_ms,
        } = ProposalEndRecord::decode(value).ok()?;
        let known = [Decision::Approved, Decision::Rejected, Decision::Withdrawn];
        let decision = known.into_iter().find(|it| *it as u32 == decision)?;
        Some(Self {
            decision,
            by,
            note,
            at_ms,
        })
    }
}

/// Names an account, whichever login or token it uses. Empty without a login. It is stored, so it must never change.
pub(crate) fn account_of(principal: &Principal) -> String {
    match principal {
        Principal::Anonymous => String::new(),
        Principal::User(name) => format!("user:{name}"),
        Principal::Login(login) => format!("user:{}", login.user),
        Principal::Client(id) => format!("client:{id}"),
        Principal::External(external) => format!("external:{}#{}", external.issuer, external.subject),
        Principal::Bearer(bearer) => account_of(&bearer.subject),
    }
}

/// Returns the versions of a configuration that clients get now.
pub(crate) fn base_in(table: &KeyValues, name: &str) -> ProposalBase {
    let mark = |StoredConfig { record, .. }| VersionMark {
        gray: record.gray.map(|gray| gray.name).unwrap_or_default(),
        version: record.version,
        md5: record.md5,
        modified_ms: record.modified_ms,
    };
    let served = table.config(name).into_iter().chain(table.gray_configs(name));
    ProposalBase {
        name: name.to_owned(),
        versions: served.map(mark).collect(),
    }
}

/// Returns the transaction that stores a new proposal. `body` is an encoded [`ProposalBody`].
pub(crate) fn creation(id: &str, record: &ProposalRecord, body: &[u8]) -> Transaction {
    let mut transaction = Transaction::put_if(format!("{PROPOSALS}{id}"), None, record.encode_to_vec().into());
    for (number, part) in body.chunks(VALUE_BYTES_MAX).enumerate() {
        transaction.writes.push(Write {
            key: format!("{PARTS}{id}/{number:03}"),
            value: Some(Bytes::copy_from_slice(part)),
        });
    }
    transaction
}

/// A proposal without its changes.
pub(crate) struct StoredProposal {
    pub(crate) id: String,
    pub(crate) record: ProposalRecord,
    /// One for each of the record's bases.
    pub(crate) keys: Vec<ConfigKey>,
    pub(crate) end: Option<ProposalEnd>,
    revision: u64,
}

impl StoredProposal {
    /// Returns `None` also for a format that this binary does not know.
    pub(crate) fn read(table: &KeyValues, id: &str) -> Option<Self> {
        let stored = table.get(&format!("{PROPOSALS}{id}"))?;
        let record = ProposalRecord::decode(&*stored.value)
            .ok()
            .filter(|it| it.format == FORMAT)?;
        let end = match table.get(&format!("{ENDS}{id}")) {
            Some(end) => Some(ProposalEnd::read(&end.value)?),
            None => None,
        };
        let keys = record.bases.iter().map(|base| ConfigKey::from_name(&base.name));
        Some(Self {
            id: id.to_owned(),
            keys: keys.collect::<Option<_>>()?,
            record,
            end,
            revision: stored.revision,
        })
    }

    pub(crate) fn all(table: &KeyValues) -> Vec<Self> {
        let ids = table.starting_with(PROPOSALS).map(|(key, _)| &key[PROPOSALS.len()..]);
        ids.filter_map(|id| Self::read(table, id)).collect()
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.record.bases.iter().map(|base| &*base.name)
    }

    /// Returns a configuration that has changed since the proposal was made.
    pub(crate) fn outdated_by(&self, table: &KeyValues) -> Option<&str> {
        let changed = self
            .record
            .bases
            .iter()
            .find(|base| **base != base_in(table, &base.name));
        changed.map(|base| &*base.name)
    }

    pub(crate) fn body(&self, table: &KeyValues) -> Vec<u8> {
        let mut body = Vec::new();
        for (_, part) in table.starting_with(&format!("{PARTS}{}/", self.id)) {
            body.extend_from_slice(&part.value);
        }
        body
    }

    /// Returns `None` if a part is missing or damaged.
    pub(crate) fn changes(&self, table: &KeyValues) -> Option<Vec<(&ConfigKey, ConfigChange)>> {
        let body = self.body(table);
        if body.len() as u64 != self.record.body_bytes {
            return None;
        }
        let with_key = |change: ConfigChange| {
            let place = self.names().position(|name| name == change.name)?;
            Some((&self.keys[place], change))
        };
        let changes = ProposalBody::decode(Bytes::from(body)).ok()?.changes;
        changes.into_iter().map(with_key).collect()
    }

    /// Returns the transaction that ends the proposal if it is still open.
    pub(crate) fn ending(&self, end: &ProposalEnd) -> Transaction {
        let record = ProposalEndRecord {
            decision: end.decision as u32,
            by: end.by.clone(),
            note: end.note.clone(),
            at_ms: end.at_ms,
        };
        let mut transaction = Transaction::put_if(format!("{ENDS}{}", self.id), None, record.encode_to_vec().into());
        // A proposal that was ended and then forgotten has no end either.
        transaction.conditions.push(Condition {
            key: format!("{PROPOSALS}{}", self.id),
            revision: Some(self.revision),
        });
        transaction
    }

    /// Returns the writes that delete all its records.
    pub(crate) fn removal(&self, table: &KeyValues) -> Vec<Write> {
        let id = &self.id;
        let mut keys = vec![format!("{PROPOSALS}{id}"), format!("{ENDS}{id}")];
        keys.extend(
            table
                .starting_with(&format!("{PARTS}{id}/"))
                .map(|(key, _)| key.to_string()),
        );
        keys.into_iter().map(|key| Write { key, value: None }).collect()
    }
}
