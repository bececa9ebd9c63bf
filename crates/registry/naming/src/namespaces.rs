//! Namespaces: their names and descriptions. Using a namespace does not require to create it.

use crate::metrics::REQUESTS;
use crate::proto::InfoRecord;
use crate::{Context, Error, Naming, rules};
use bytes::Bytes;
use muster_model::{AuditAction, ErrorKind, NamespaceId, NamespaceInfo};
use muster_persistent::{Rejection, Transaction, WriteError};
use prost::Message;
use std::collections::BTreeMap;

/// Start of the keys of namespaces in the replicated key-value table. The id follows.
const PREFIX: &str = "namespace/";

/// A namespace in the list of namespaces.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Namespace {
    /// `None` if the namespace is used but was never created.
    pub info: Option<NamespaceInfo>,
    /// Number of services in it.
    pub services: usize,
}

fn key_of(id: &NamespaceId) -> String {
    format!("{PREFIX}{id}")
}

fn encode(info: NamespaceInfo) -> Bytes {
    let NamespaceInfo { name, description } = info;
    InfoRecord { name, description }.encode_to_vec().into()
}

fn decode(key: &str, value: &[u8]) -> Option<(NamespaceId, NamespaceInfo)> {
    let InfoRecord { name, description } = InfoRecord::decode(value).ok()?;
    let id = NamespaceId::parse(key.strip_prefix(PREFIX)?).ok()?;
    Some((id, NamespaceInfo { name, description }))
}

/// Returns a random id in the form of a UUID, which Nacos gives to namespaces that are created without an id.
pub fn random_namespace_id() -> NamespaceId {
    let bits: u128 = rand::random();
    let id = format!(
        "{:08x}-{:04x}-4{:03x}-{:04x}-{:012x}",
        bits >> 96,
        (bits >> 80) & 0xffff,
        (bits >> 64) & 0xfff,
        0x8000 | ((bits >> 48) & 0x3fff),
        bits & 0xffff_ffff_ffff
    );
    NamespaceId::parse(&id).expect("digits and hyphens are allowed")
}

/// `public` exists without a record, and has no name of its own.
fn refuse_public(id: &NamespaceId) -> Result<(), Error> {
    if *id == NamespaceId::public() {
        return Err(Error::BadNamespace(
            ErrorKind::Invalid.with("the namespace public cannot be changed"),
        ));
    }
    Ok(())
}

impl Naming {
    /// Returns the namespaces that were created or that contain a service, and in which the caller may read something.
    /// `public` always exists.
    ///
    /// # Errors
    /// [`Error::Denied`] if the caller may read nothing at all.
    pub fn list_namespaces(&self, context: &Context) -> Result<BTreeMap<NamespaceId, Namespace>, Error> {
        let mut all = BTreeMap::from([(NamespaceId::public(), Namespace::default())]);
        for (key, stored) in self.persistent().values(PREFIX) {
            if let Some((id, info)) = decode(&key, &stored.value) {
                all.entry(id).or_default().info = Some(info);
            }
        }
        for (id, services) in self.namespaces(context)? {
            all.entry(id).or_default().services = services;
        }
        let visible = self.visible(context);
        all.retain(|id, _| visible.contains_namespace(id));
        Ok(all)
    }

    /// Whether somebody has created a namespace. This needs no permission.
    pub fn is_created(&self, id: &NamespaceId) -> bool {
        self.persistent().value(&format!("{PREFIX}{id}")).is_some()
    }

    /// Gives a namespace a name and a description. It may already contain services.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::NamespaceExists`], [`Error::BadNamespace`], [`Error::Full`], [`Error::Consensus`].
    pub async fn create_namespace(
        &self,
        context: &Context,
        id: &NamespaceId,
        info: NamespaceInfo,
    ) -> Result<(), Error> {
        let answer = self.create_info(context, id, info).await;
        REQUESTS.create_namespace.count(answer)
    }

    /// Replaces name and description of a namespace.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::NamespaceNotFound`], [`Error::BadNamespace`], [`Error::Consensus`].
    pub async fn update_namespace(
        &self,
        context: &Context,
        id: &NamespaceId,
        info: NamespaceInfo,
    ) -> Result<(), Error> {
        let answer = self.replace_info(context, id, Some(info)).await;
        REQUESTS.update_namespace.count(answer)
    }

    /// Deletes name and description of a namespace. Its services stay.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::NamespaceNotFound`], [`Error::Consensus`].
    pub async fn delete_namespace(&self, context: &Context, id: &NamespaceId) -> Result<(), Error> {
        let answer = self.replace_info(context, id, None).await;
        REQUESTS.delete_namespace.count(answer)
    }

    /// Returns the limits that refuse requests when they are reached: the setting, how much is used, and how much may be.
    pub fn utilization(&self) -> [(&'static str, usize, usize); 3] {
        let (config, persistent) = (self.config(), self.persistent());
        [
            ("naming.namespaces_max", persistent.count(PREFIX), config.namespaces_max),
            (
                "naming.services_max",
                crate::metrics::SLOTS.get() as usize,
                config.services_max,
            ),
            (
                "naming.persistent_instances_max",
                persistent.instances_count(),
                config.persistent_instances_max,
            ),
        ]
    }

    /// Checks the id, the name and the description of a new namespace.
    ///
    /// # Errors
    /// [`Error::Name`], [`Error::BadNamespace`].
    pub fn check_namespace(&self, id: &NamespaceId, info: &NamespaceInfo) -> Result<(), Error> {
        self.name_policy().check(id.check_plain())?;
        rules::check_namespace(id, info)
    }

    async fn create_info(&self, context: &Context, id: &NamespaceId, info: NamespaceInfo) -> Result<(), Error> {
        self.check_administration(context)?;
        self.check_namespace(id, &info)?;
        if *id == NamespaceId::public() {
            return Err(Error::NamespaceExists(id.clone()));
        }
        let namespaces_max = self.config().namespaces_max;
        if self.persistent().count(PREFIX) >= namespaces_max {
            let full = format!("the limit of {namespaces_max} namespaces is reached");
            return Err(Error::Full(full));
        }
        let mut change = self.audit(context, AuditAction::CreateNamespace, id);
        let create = Transaction::put_if(key_of(id), None, encode(info));
        match self.persistent().transact(create, context.deadline).await {
            Err(WriteError::Rejected(Rejection::ConditionFailed)) => Err(Error::NamespaceExists(id.clone())),
            written => {
                written?;
                change.done();
                Ok(())
            }
        }
    }

    /// Replaces or deletes the record of a namespace. Tries again if another write comes in between.
    async fn replace_info(
        &self,
        context: &Context,
        id: &NamespaceId,
        info: Option<NamespaceInfo>,
    ) -> Result<(), Error> {
        self.check_administration(context)?;
        info.as_ref().map_or(Ok(()), |info| rules::check_namespace(id, info))?;
        refuse_public(id)?;
        let name = match &info {
            Some(_) => AuditAction::ChangeNamespace,
            None => AuditAction::DeleteNamespace,
        };
        let mut change = self.audit(context, name, id);
        let (key, value) = (key_of(id), info.map(encode));
        loop {
            self.read_barrier(context).await?;
            let Some(revision) = self.persistent().value(&key).map(|held| held.revision) else {
                self.name_policy().check(id.check_plain())?;
                return Err(Error::NamespaceNotFound(id.clone()));
            };
            let write = match &value {
                Some(value) => Transaction::put_if(key.clone(), Some(revision), value.clone()),
                None => Transaction::delete_if(key.clone(), revision),
            };
            match self.persistent().transact(write, context.deadline).await {
                Err(WriteError::Rejected(Rejection::ConditionFailed)) => {}
                written => {
                    written?;
                    change.done();
                    return Ok(());
                }
            }
        }
    }
}
