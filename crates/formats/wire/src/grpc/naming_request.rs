//! The naming requests of clients, decoded and checked.

use super::instance::{Batch, InstanceJson, nowhere};
use crate::Refusal;
use crate::json::{DecodeError, Scalar, decode_object};
use crate::names::{attempt, check_cluster_filter, service_key};
use muster_model::{GroupName, Instance, InstanceKey, Kind, NamespaceId, RegistrationAttempt, ServiceKey};
use serde::Deserialize;
use std::borrow::Cow;

/// Why a request was refused before it reached the naming service.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RequestError {
    /// Answered by an `ErrorResponse` with code 502.
    #[error("unreadable: {0}")]
    Decode(#[from] DecodeError),
    /// The `type` inside the request is unknown. Answered by an `ErrorResponse` with code 400.
    #[error("Unsupported request type {0}")]
    UnsupportedType(String),
    /// A value is absent or wrong. Answered by a response of the expected type with code 400.
    #[error("Param check invalid:{0}")]
    Refused(Refusal),
}

impl From<Refusal> for RequestError {
    fn from(refusal: Refusal) -> Self {
        RequestError::Refused(refusal)
    }
}

fn namespace(text: &Scalar<'_>) -> Result<NamespaceId, Refusal> {
    let parse = |text: Cow<'_, str>| NamespaceId::parse(&text);
    Ok(text.nonblank().map_or_else(|| Ok(NamespaceId::public()), parse)?)
}

fn group(text: &Scalar<'_>) -> Result<GroupName, Refusal> {
    let parse = |text: Cow<'_, str>| GroupName::parse(&text);
    Ok(text.nonblank().map_or_else(|| Ok(GroupName::default_group()), parse)?)
}

fn service(names: (&Scalar<'_>, &Scalar<'_>, &Scalar<'_>)) -> Result<ServiceKey, Refusal> {
    let name = names.2.nonblank().ok_or(Refusal::Required("serviceName"))?;
    service_key(namespace(names.0)?, group(names.1)?, &name)
}

fn clusters(text: &Scalar<'_>) -> Result<Box<str>, Refusal> {
    let clusters = text.text().unwrap_or_default();
    check_cluster_filter(&clusters)?;
    Ok(clusters.into())
}

/// `InstanceRequest` and `PersistentInstanceRequest`.
#[derive(Clone, Debug, PartialEq)]
pub struct InstanceRequest {
    pub service: ServiceKey,
    pub act: InstanceAct,
}

#[derive(Clone, Debug, PartialEq)]
pub enum InstanceAct {
    Register(Box<Instance>),
    /// Only the address counts. Go sends the instance with weight 0 and all flags false.
    Deregister(InstanceKey),
}

pub(super) const REGISTER: &str = "registerInstance";
pub(super) const DEREGISTER: &str = "deregisterInstance";
pub(super) const BATCH_REGISTER: &str = "batchRegisterInstance";

impl InstanceAct {
    /// The `type` of the request, which the response repeats.
    pub fn type_name(&self) -> &'static str {
        match self {
            InstanceAct::Register(_) => REGISTER,
            InstanceAct::Deregister(_) => DEREGISTER,
        }
    }
}

impl InstanceRequest {
    /// Decodes the JSON of the request. The instance gets `kind`, and `ephemeral` in the JSON is ignored, as in Nacos.
    /// Older Python clients therefore get ephemeral instances where they ask for persistent ones.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn decode(body: &[u8], kind: Kind) -> Result<Self, RequestError> {
        #[derive(Deserialize, Default)]
        #[serde(rename_all = "camelCase", default, bound(deserialize = "'de: 'a"))]
        struct Json<'a> {
            namespace: Scalar<'a>,
            service_name: Scalar<'a>,
            group_name: Scalar<'a>,
            r#type: Scalar<'a>,
            instance: Option<InstanceJson<'a>>,
        }
        let json: Json<'_> = decode_object(body)?;
        let service = service((&json.namespace, &json.group_name, &json.service_name))?;
        let act = match json.r#type.text().as_deref() {
            Some(REGISTER) => {
                let instance = json.instance.ok_or(Refusal::Required("instance"))?;
                InstanceAct::Register(Box::new(instance.instance(kind)?))
            }
            Some(DEREGISTER) => {
                let key = json.instance.map_or_else(|| Ok(nowhere()), |instance| instance.key())?;
                InstanceAct::Deregister(key)
            }
            other => return Err(unsupported(other)),
        };
        Ok(Self { service, act })
    }
}

/// Reads what a request tries to register, however wrong its values are. A batch is described by its first instance. `None` for a
/// deregistration, and if the JSON is unreadable.
pub fn attempted_registration(body: &[u8]) -> Option<RegistrationAttempt> {
    #[derive(Deserialize, Default)]
    #[serde(rename_all = "camelCase", default, bound(deserialize = "'de: 'a"))]
    struct Json<'a> {
        namespace: Scalar<'a>,
        service_name: Scalar<'a>,
        group_name: Scalar<'a>,
        r#type: Scalar<'a>,
        instance: Option<InstanceJson<'a>>,
        instances: Batch<'a>,
    }
    let json: Json<'_> = decode_object(body).ok()?;
    if json.r#type.text().as_deref() == Some(DEREGISTER) {
        return None;
    }
    let instance = json.instance.iter().chain(json.instances.0.iter().flatten()).next()?;
    let sent = [
        &json.namespace,
        &json.group_name,
        &json.service_name,
        &instance.ip,
        &instance.port,
    ];
    let texts = sent.map(Scalar::nonblank);
    Some(attempt(texts.each_ref().map(Option::as_deref)))
}

pub(super) fn unsupported(name: Option<&str>) -> RequestError {
    // `null` is how Java prints an absent value. The text is cut, because a client may send a long one.
    RequestError::UnsupportedType(name.unwrap_or("null").chars().take(64).collect())
}

/// `BatchInstanceRequest`. It replaces all instances that the connection has registered in the service.
#[derive(Clone, Debug, PartialEq)]
pub struct BatchInstanceRequest {
    pub service: ServiceKey,
    pub instances: Vec<Instance>,
}

impl BatchInstanceRequest {
    /// Decodes the JSON of the request.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn decode(body: &[u8]) -> Result<Self, RequestError> {
        #[derive(Deserialize, Default)]
        #[serde(rename_all = "camelCase", default, bound(deserialize = "'de: 'a"))]
        struct Json<'a> {
            namespace: Scalar<'a>,
            service_name: Scalar<'a>,
            group_name: Scalar<'a>,
            r#type: Scalar<'a>,
            instances: Batch<'a>,
        }
        let json: Json<'_> = decode_object(body)?;
        let service = service((&json.namespace, &json.group_name, &json.service_name))?;
        if json.r#type.text().as_deref() != Some(BATCH_REGISTER) {
            return Err(unsupported(json.r#type.text().as_deref()));
        }
        let instances = json.instances.0.ok_or(Refusal::Required("instances"))?;
        if instances.iter().any(|one| one.ephemeral.flag() == Ok(Some(false))) {
            return Err(Refusal::Text("a batch takes only ephemeral instances".to_owned()).into());
        }
        let instances = instances.into_iter().map(|one| one.instance(Kind::Ephemeral));
        Ok(Self {
            service,
            instances: instances.collect::<Result<_, _>>()?,
        })
    }
}

/// `ServiceQueryRequest`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServiceQueryRequest {
    pub service: ServiceKey,
    /// The text as sent.
    pub clusters: Box<str>,
    pub healthy_only: bool,
}

impl ServiceQueryRequest {
    /// Decodes the JSON of the request.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn decode(body: &[u8]) -> Result<Self, RequestError> {
        #[derive(Deserialize, Default)]
        #[serde(rename_all = "camelCase", default, bound(deserialize = "'de: 'a"))]
        struct Json<'a> {
            namespace: Scalar<'a>,
            service_name: Scalar<'a>,
            group_name: Scalar<'a>,
            cluster: Scalar<'a>,
            healthy_only: Scalar<'a>,
            /// Python writes it this way.
            health_only: Scalar<'a>,
        }
        let json: Json<'_> = decode_object(body)?;
        let healthy_only = match json.healthy_only.flag()? {
            Some(healthy_only) => Some(healthy_only),
            None => json.health_only.flag()?,
        };
        Ok(Self {
            service: service((&json.namespace, &json.group_name, &json.service_name))?,
            clusters: clusters(&json.cluster)?,
            healthy_only: healthy_only.unwrap_or(false),
        })
    }
}

/// `ServiceListRequest`. Its selector is ignored, as in Nacos.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServiceListRequest {
    pub namespace: NamespaceId,
    pub group: GroupName,
    /// The number of names before the page.
    pub offset: usize,
    pub limit: usize,
}

/// The most names on one page. With names of usual length these are 4 MiB, the limit of the Rust SDK.
pub const PAGE_NAMES_MAX: usize = 50_000;

impl ServiceListRequest {
    /// Decodes the JSON of the request.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn decode(body: &[u8]) -> Result<Self, RequestError> {
        #[derive(Deserialize, Default)]
        #[serde(rename_all = "camelCase", default, bound(deserialize = "'de: 'a"))]
        struct Json<'a> {
            namespace: Scalar<'a>,
            group_name: Scalar<'a>,
            page_no: Scalar<'a>,
            page_size: Scalar<'a>,
        }
        let json: Json<'_> = decode_object(body)?;
        // Page numbers below 1 mean the first page, as in Nacos. Without a size, the page is empty.
        let page = i64::from(json.page_no.int()?.unwrap_or(1)).max(1);
        let size = i64::from(json.page_size.int()?.unwrap_or(0)).max(0);
        Ok(Self {
            namespace: namespace(&json.namespace)?,
            group: group(&json.group_name)?,
            offset: usize::try_from((page - 1).saturating_mul(size)).unwrap_or(usize::MAX),
            limit: usize::try_from(size).unwrap_or(0).min(PAGE_NAMES_MAX),
        })
    }
}

/// `SubscribeServiceRequest`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SubscribeServiceRequest {
    pub service: ServiceKey,
    /// The text as sent.
    pub clusters: Box<str>,
    pub subscribe: bool,
}

impl SubscribeServiceRequest {
    /// Decodes the JSON of the request.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn decode(body: &[u8]) -> Result<Self, RequestError> {
        #[derive(Deserialize, Default)]
        #[serde(rename_all = "camelCase", default, bound(deserialize = "'de: 'a"))]
        struct Json<'a> {
            namespace: Scalar<'a>,
            service_name: Scalar<'a>,
            group_name: Scalar<'a>,
            clusters: Scalar<'a>,
            subscribe: Scalar<'a>,
        }
        let json: Json<'_> = decode_object(body)?;
        Ok(Self {
            service: service((&json.namespace, &json.group_name, &json.service_name))?,
            clusters: clusters(&json.clusters)?,
            subscribe: json.subscribe.flag()?.unwrap_or(false),
        })
    }
}

#[cfg(test)]
mod tests;
